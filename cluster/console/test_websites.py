"""The tutorial of web sites with MkDocs and Chromium, and the card of a site in the console."""

import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from lib.browser import address, new_key
from lib.cluster import BINARY, REPOSITORY, started, wait_until
from playwright.sync_api import expect


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    yield from started(tmp_path_factory.mktemp("websites"), websites=True)


def files_of(folder):
    return {f"/{file.relative_to(folder)}": file.read_bytes() for file in folder.rglob("*") if file.is_file()}


def test_the_tutorial_deploys_a_site_and_no_visitor_sees_a_half_uploaded_build(cluster, browser, tmp_path):
    page = (REPOSITORY / "docs/tutorials/web-site.md").read_text()
    build, deploy, rebuild, upload, publish = re.findall(r"```sh\n(.*?)```", page, re.DOTALL)
    variables = cluster.keys() | {"PATH": f"{Path(sys.executable).parent}:{os.defpath}", "HOME": str(tmp_path)}
    variables["AWS_ENDPOINT_URL"] = cluster.endpoint(1)

    def shell(script):
        command = f'triolet() {{ "{BINARY}" "$@" --admin 127.0.0.1:{cluster.base_port + 1}; }}\n{script}'
        return subprocess.check_output(["bash", "-ec", command], cwd=tmp_path, env=variables, text=True)

    def differences(files, absent):
        """The answers of all nodes that are not those of a build; `absent` are the files of the other one."""
        expected = {path: (404, files["/404.html"]) for path in absent} | {p: (200, b) for p, b in files.items()}
        answers = {(path, node): cluster.visit("blog.localhost", path, node) for path in expected for node in (1, 2, 3)}
        return [place for place, answer in answers.items() if (answer.status, answer.body) != expected[place[0]]]

    shell(build)
    shell(deploy)
    first = files_of(tmp_path / "site")
    tab, problems = browser.new_page(), []
    tab.on("pageerror", lambda error: problems.append(error))
    # A navigation aborts the requests of the page before.
    tab.on("requestfailed", lambda request: "ERR_ABORTED" in request.failure or problems.append(request.url))
    tab.on("response", lambda response: response.status >= 400 and problems.append(response.url))
    origin = f"http://blog.localhost:{cluster.website_port(2)}"
    tab.goto(f"{origin}/about")
    assert tab.url == f"{origin}/about/"
    tab.goto(origin)
    expect(tab.locator("h1")).to_have_text("First edition")
    # The style sheets apply, and the search runs a worker that fetches its index.
    expect(tab.locator(".navbar").first).to_have_css("position", re.compile("sticky|fixed"))
    tab.get_by_role("link", name="Search").click()
    results = tab.locator("#mkdocs-search-results")

    def search():
        tab.locator("#mkdocs-search-query").fill("")
        tab.locator("#mkdocs-search-query").press_sequentially("edition")
        return "First edition" in results.inner_text()

    wait_until(search, "the search finds nothing")

    shell(rebuild)
    second = files_of(tmp_path / "site")
    assert first["/index.html"] != second["/index.html"] and set(first) - set(second) and set(second) - set(first)
    with ThreadPoolExecutor(1) as pool:
        uploading = pool.submit(shell, upload)
        while not uploading.done():
            assert differences(first, second) == []
        uploading.result()
    assert differences(first, second) == []
    go_back = re.search("go back with: (.*)", shell(publish))[1]
    assert differences(second, first) == []
    # This is no reload: the browser would take a page without `no-cache` from its cache.
    tab.goto(f"{origin}/news/")
    tab.goto(origin)
    expect(tab.locator("h1")).to_have_text("Second edition")
    shell(go_back)
    assert differences(first, second) == []
    tab.goto(f"{origin}/about/")
    tab.goto(origin)
    expect(tab.locator("h1")).to_have_text("First edition")
    assert problems == []
    tab.close()


def test_an_administrator_sets_up_publishes_and_ends_a_site(admin, cluster):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="shop")
    s3.put_object(Bucket="shop", Key="index.html", Body=b"first")

    def press(*names):
        for name in names:
            admin.click(name)
        expect(admin.page.locator("dialog")).to_have_count(0)

    admin.open("settings", bucket="shop")
    admin.click("Set up web site")
    admin.check("Make all objects public")
    admin.click("Save")
    admin.sees("veryone can then read every object of shop")
    assert cluster.visit("shop.localhost").status == 404
    press("Go on anyway")
    admin.expect_refusals(428)
    admin.sees(f"http://shop.localhost:{cluster.website_port(1)}/")
    admin.click("Add domain")
    admin.fill(Domain="shop.example")
    press("Add")
    admin.sees("http://shop.example:")

    admin.click("Publish web site")
    admin.sees("stays on the site until the next publish")
    press("Publish")
    admin.sees("The snapshot site-")
    s3.put_object(Bucket="shop", Key="index.html", Body=b"second")
    assert cluster.visit("shop.example").body == b"first"
    press("Unpublish web site", "Unpublish")
    admin.sees("The present objects")
    assert cluster.visit("shop.example").body == b"second"
    admin.click("Publish web site")
    admin.top.get_by_label("Snapshot", exact=True).select_option(index=1)
    press("Publish")
    admin.sees("The snapshot site-")
    assert cluster.visit("shop.example").body == b"first"

    press("Remove shop.example", "Remove")
    expect(admin.page.locator("body")).not_to_contain_text("shop.example")
    admin.click("Disable web site")
    admin.click("Disable")
    admin.sees("stays published")
    press("Close")
    admin.sees("None. A web site")
    assert [cluster.visit(host).status for host in ("shop.example", "shop.localhost")] == [404, 404]


def test_an_owner_edits_the_configuration_without_the_admin_token(tabs, cluster):
    key = new_key(cluster, "author")
    cluster.s3(1, 1, *key).create_bucket(Bucket="moved")
    tab = tabs(address(cluster)).sign_in(key)
    tab.open("settings", bucket="moved")
    tab.click("Edit website XML")
    redirect = "<RedirectAllRequestsTo><HostName>b.example</HostName></RedirectAllRequestsTo>"
    tab.fill(Configuration=f"<WebsiteConfiguration>{redirect}</WebsiteConfiguration>")
    tab.click("Save")
    tab.sees("An administrator can publish it")
    assert cluster.visit("moved.localhost", "/a").getheader("Location") == "http://b.example/a"
