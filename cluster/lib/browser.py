"""The console of a cluster in Debian's Chromium, and by plain requests."""

import contextlib
import json
import os
import re
import urllib.error
import urllib.request
from urllib.parse import urlencode

from playwright.sync_api import expect, sync_playwright

# In milliseconds; other tests share the processors.
PATIENCE = int(os.environ.get("CONSOLE_PATIENCE", 60_000))
expect.set_options(timeout=PATIENCE)


@contextlib.contextmanager
def chromium():
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path="/usr/bin/chromium")


def address(cluster, node=1):
    return f"http://127.0.0.1:{cluster.base_port + 10 * (node - 1) + 3}"


def root_key(cluster):
    keys = cluster.keys()
    return keys["AWS_ACCESS_KEY_ID"], keys["AWS_SECRET_ACCESS_KEY"]


def admin_token(cluster):
    return cluster.admin_token()


def new_key(cluster, user):
    new = json.loads(cluster.command("key", "create", "--user", user, "--json").stdout)
    return new["key"]["id"], new["secret_key"]


def request(url, method="GET", token=None, body=None, **headers):
    """Returns status, headers and body; `body` is sent as JSON."""
    headers = {"Content-Type": "application/json"} | headers | ({"Authorization": f"Bearer {token}"} if token else {})
    data = None if body is None else json.dumps(body).encode()
    try:
        answer = urllib.request.urlopen(urllib.request.Request(url, data, headers, method=method), timeout=60)
    except urllib.error.HTTPError as error:
        answer = error
    return answer.status, answer.headers, answer.read()


def sign_in(origin, key, token=None):
    """Returns the status, and the token of the session."""
    status, _, body = request(
        origin + "/api/session", "POST", body={"access_key": key[0], "secret_key": key[1], "admin_token": token}
    )
    return status, json.loads(body).get("token")


class Console:
    """One tab. `errors` are the errors and warnings in the browser's log, `requests` the addresses that were requested."""

    def __init__(self, browser, origin, **options):
        self.origin = origin
        self.context = browser.new_context(**{"locale": "en-GB"} | options)
        self.context.set_default_timeout(PATIENCE)
        self.page = self.context.new_page()
        self.errors, self.requests = [], []
        self.page.on("console", lambda line: line.type in ("error", "warning") and self.errors.append(line.text))
        self.page.on("pageerror", lambda error: self.errors.append(str(error)))
        self.page.on("request", lambda sent: self.requests.append(sent.url))

    def sign_in(self, key, token=""):
        self.page.goto(self.origin)
        self.fill(**{"Access key": key[0], "Secret key": key[1], "Admin token": token})
        self.page.keyboard.press("Enter")
        expect(self.page.get_by_role("button", name="Sign out")).to_be_visible()
        return self

    def open(self, page, **parameters):
        self.page.goto(f"{self.origin}/#/{page}?{urlencode(parameters)}")

    @property
    def top(self):
        """The dialog that is open, or the page."""
        return self.page.locator("dialog[open]:last-of-type, body:not(:has(dialog[open]))")

    def click(self, name):
        self.top.get_by_role("button", name=name, exact=True).or_(
            self.top.get_by_role("link", name=name, exact=True)
        ).first.click()

    def fill(self, **values):
        for label, value in values.items():
            self.top.get_by_label(label, exact=True).fill(value)

    def choose(self, **values):
        for label, value in values.items():
            self.top.get_by_label(label, exact=True).select_option(value)

    def check(self, label):
        self.top.get_by_label(label, exact=True).check()

    def sees(self, text):
        expect(self.page.locator("body")).to_contain_text(re.compile(text))

    def expect_refusals(self, *statuses):
        """Removes the lines that Chromium logs for every response with one of these statuses."""
        self.errors[:] = [line for line in self.errors if not any(f"status of {status}" in line for status in statuses)]
