"""What a limited key, a stolen key, a hostile object and a hostile page can do (docs/operate/security.md)."""

import contextlib
import gzip
import hmac
import json
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection

import pytest
from lib.browser import address, admin_token, new_key, request, root_key, sign_in
from lib.cluster import code, create_bucket_with_acls, started, wait_until
from lib.held import Held, outlast_authorization, plain_head
from playwright.sync_api import expect

MARK = "localStorage.setItem('ran', 'yes')"


def grant(cluster, key, bucket, **permissions):
    cluster.set_up("PUT", f"/keys/{key[0]}/grants/{bucket}", permissions)


def test_a_limited_key_sees_no_other_bucket_and_no_page_of_the_cluster(tabs, cluster):
    s3, key = cluster.s3(1), new_key(cluster, "reader")
    for bucket in ("granted", "hidden"):
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key="file", Body=f"content of {bucket}".encode())
    grant(cluster, key, "granted", read=True)
    tab = tabs(address(cluster)).sign_in(key)
    expect(tab.page.get_by_role("navigation").get_by_role("link")).to_have_text(["Buckets", "Jobs"])
    expect(tab.page.locator("tbody a.folder")).to_have_text(["granted"])
    tab.click("granted")
    tab.click("file")
    tab.sees("content of granted")
    tab.open("nodes")
    tab.sees("needs the admin token")
    assert tab.errors == []
    tab.click("Buckets")
    tab.click("Open by name")
    tab.fill(Name="hidden")
    tab.click("Open")
    tab.sees("Access Denied.*Ask the bucket")
    tab.expect_refusals(403)

    token = tab.page.evaluate("localStorage['triolet.session']")
    assert request(tab.origin + "/s3/granted/new", "PUT", token, body="x")[0] == 403
    for kind in ("links", "downloads"):
        url = json.loads(request(f"{tab.origin}/api/{kind}", "POST", token, {"bucket": "hidden", "key": "file"})[2])[
            "url"
        ]
        assert request(url if kind == "links" else tab.origin + url)[0] == 403


def test_no_path_of_the_admin_api_opens_to_root_without_the_admin_token(cluster):
    origin = address(cluster, 2)
    _, token = sign_in(origin, root_key(cluster))
    paths = json.loads(cluster.admin(1, "/v1/openapi.json"))["paths"]
    for path, methods in paths.items():
        for method in map(str.upper, methods):
            url = origin + path.replace("{", "").replace("}", "")
            assert [request(url, method, given)[0] for given in (token, None, admin_token(cluster))] == [
                403,
                401,
                401,
            ], (method, path)


def test_policies_see_the_address_and_the_transport_of_the_browser(cluster):
    s3, key = cluster.s3(1), new_key(cluster, "remote")
    s3.create_bucket(Bucket="office")
    _, token = sign_in(address(cluster), key)
    for condition, status in [
        ({"IpAddress": {"aws:SourceIp": "127.0.0.1"}}, 200),
        ({"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}, 403),
        ({"Bool": {"aws:SecureTransport": "true"}}, 403),
    ]:
        statement = {
            "Effect": "Allow",
            "Principal": "*",
            "Action": "s3:ListBucket",
            "Resource": "arn:aws:s3:::office",
            "Condition": condition,
        }
        s3.put_bucket_policy(Bucket="office", Policy=json.dumps({"Statement": statement}))
        forged = {"X-Forwarded-For": "10.0.0.1", "X-Forwarded-Proto": "https"}
        assert request(address(cluster) + "/s3/office", token=token, **forged)[0] == status


def test_hostile_names_metadata_and_content_run_nothing(admin, cluster):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="hostile")
    markup = f'<img src=x onerror="{MARK}">'
    objects = {
        markup: ("text/html", f"<script>{MARK}</script>"),
        "image.svg": (
            "image/svg+xml",
            f'<svg xmlns="http://www.w3.org/2000/svg" onload="{MARK}"><script>{MARK}</script></svg>',
        ),
        "script.js": ("text/javascript", MARK),
        "..": ("text/plain", "dots"),
        "a/../script.js": ("text/plain", "another object"),
        "line\nbreak \u202egnp.exe ?#%2F": (markup, "odd"),
    }
    for key, (kind, body) in objects.items():
        s3.put_object(
            Bucket="hostile",
            Key=key,
            Body=body.encode(),
            ContentType=kind,
            ContentDisposition="inline",
            Metadata={"note": markup},
        )
    admin.open("browse", bucket="hostile")
    admin.sees(r"line\\u000abreak \\u202egnp.exe")
    token = admin.page.evaluate("localStorage['triolet.session']")
    for key, (_, body) in objects.items():
        admin.open("object", bucket="hostile", key=key)
        expect(
            admin.page.locator("img.preview") if key == "image.svg" else admin.page.locator("pre").filter(has_text=body)
        ).to_be_visible()
        place = {"bucket": "hostile", "key": key}
        url = json.loads(request(admin.origin + "/api/downloads", "POST", token, place)[2])["url"]
        with admin.page.expect_download() as download:
            admin.page.evaluate("url => location.href = url", url)
        assert download.value.path().read_text() == body
        # Playwright resolves dots in a path as browsers do.
        assert (
            admin.context.request.get(
                json.loads(request(admin.origin + "/api/links", "POST", token, place)[2])["url"]
            ).text()
            == body
        )
    assert admin.page.evaluate("localStorage.ran") is None and admin.errors == []

    # Even a fault in a page could neither insert markup nor load a stored script.
    assert "TrustedHTML" in admin.page.evaluate(
        "() => { try { document.body.innerHTML = '<b>' } catch (error) { return error.message } }"
    )
    url = json.loads(
        request(admin.origin + "/api/downloads", "POST", token, {"bucket": "hostile", "key": "script.js"})[2]
    )["url"]
    assert admin.page.evaluate("url => import(url).then(() => 'loaded', () => 'refused')", url) == "refused"
    admin.errors.clear()
    headers = request(admin.origin + "/s3/hostile/image.svg?response-content-type=text/html", token=token)[1]
    assert (
        headers.get_all("Content-Type") == ["application/octet-stream"]
        and "sandbox" in headers["Content-Security-Policy"]
    )


def test_a_download_has_the_stored_bytes_of_an_encoded_object(admin, cluster):
    s3, packed = cluster.s3(1), gzip.compress(b"text " * 100)
    s3.create_bucket(Bucket="encoded")
    s3.put_object(Bucket="encoded", Key="log", Body=packed, ContentEncoding="gzip")
    admin.open("object", bucket="encoded", key="log")
    admin.sees("Encodinggzip")
    with admin.page.expect_download() as download:
        admin.click("Download")
    assert download.value.path().read_bytes() == packed


def test_a_page_of_the_s3_port_can_neither_use_nor_read_nor_frame_the_console(admin, cluster):
    s3 = cluster.s3(1)
    create_bucket_with_acls(s3, "lure")
    s3.put_object(Bucket="lure", Key="page", Body=b"<body>", ContentType="text/html", ACL="public-read")
    s3.put_object(Bucket="lure", Key="victim", Body=b"private")
    lure, statuses = admin.context.new_page(), []
    lure.on("response", lambda answer: statuses.append((answer.url, answer.status)))
    lure.goto(f"{cluster.endpoint(1)}/lure/page")
    outcomes = lure.evaluate(
        """async (origin) => {
        const attempt = (path, options) => fetch(origin + path, { credentials: "include", ...options }).then((answer) => answer.text(), () => "");
        const frame = Object.assign(document.createElement("iframe"), { src: origin });
        await new Promise((resolve) => { frame.onload = resolve; document.body.append(frame) });
        return [
            document.cookie, JSON.stringify({ ...localStorage }).slice(1, -1), await attempt("/s3/lure/victim"), await attempt("/v1/keys"),
            await attempt("/s3/lure/victim", { method: "DELETE" }),
            await attempt("/v1/keys", { method: "POST", mode: "no-cors", body: '{"user": "intruder"}' }),
            await attempt("/s3/lure?triolet-job", { method: "POST", mode: "no-cors", body: "<Job><Operation>Delete</Operation><Prefix/></Job>" }),
        ];
    }""",
        admin.origin,
    )
    assert outcomes == [""] * 7 and admin.context.cookies() == []
    assert not any(url.endswith("app.js") for url, _ in statuses)
    assert code(s3.head_object, Bucket="lure", Key="victim") is None and "intruder" not in cluster.admin(1, "/v1/keys")
    token = admin.page.evaluate("localStorage['triolet.session']")
    assert request(admin.origin + "/api/session", Cookie=f"triolet.session={token}")[0] == 401


def test_a_session_works_on_every_node_and_ends_everywhere(tabs, fresh_cluster):
    cluster = fresh_cluster
    key = new_key(cluster, "anna")

    def statuses(token):
        return {request(address(cluster, node) + "/s3/", token=token)[0] for node in (1, 2, 3)}

    tab = tabs(address(cluster)).sign_in(key)
    ended, (_, other) = tab.page.evaluate("localStorage['triolet.session']"), sign_in(address(cluster), key)
    download = json.loads(request(tab.origin + "/api/downloads", "POST", ended, {"bucket": "absent", "key": "a"})[2])[
        "url"
    ]
    assert statuses(ended) == {200} and statuses(download.split("/")[-1]) == {401}
    tab.click("Sign out")
    tab.sees("Sign in to Triolet")
    for node in (1, 2, 3):
        cluster.restart(node)
    assert statuses(ended) == {401} and statuses(other) == {200} and request(tab.origin + download)[0] == 401

    tab.sign_in(key).click("Jobs")
    cluster.command("key", "delete", key[0], "--yes")
    tab.sees("Your session has ended")
    tab.expect_refusals(401, 403)
    wait_until(lambda: statuses(other) == {401}, "the session outlives its key")

    # The previous secret stays valid for S3 clients, but its sessions end.
    _, root = sign_in(address(cluster), root_key(cluster))
    secret = cluster.directory / "secret_key"
    secret.rename(cluster.directory / "secret_key.previous")
    secret.touch(0o600)
    secret.write_text("a-new-secret-of-root\n")
    cluster.command("secret", "rotate", "root")
    assert statuses(root) == {401}

    # A session lasts as long as the cluster secret of its time is valid.
    _, before = sign_in(address(cluster), root_key(cluster))
    secret = cluster.directory / "peer_secret"
    previous = secret.rename(cluster.directory / "peer_secret.previous")
    secret.touch(0o600)
    secret.write_text("a new secret of the cluster\n")
    cluster.command("secret", "rotate", "cluster")
    _, after = sign_in(address(cluster), root_key(cluster))
    assert statuses(before) == statuses(after) == {200}
    previous.unlink()
    cluster.command("secret", "rotate", "cluster")
    assert statuses(before) == {401}
    wait_until(lambda: statuses(after) == {200}, "the nodes do not connect again")


def test_sessions_expire_and_guesses_are_limited(tmp_path):
    for cluster in started(tmp_path, nodes=1, environment={"TRIOLET_CONSOLE_SESSION_LIFETIME": "1h"}):
        origin, key = address(cluster), new_key(cluster, "mallory")

        issued = json.loads(bytes.fromhex(sign_in(origin, key)[1].split(".")[0]))

        def made(age, cluster_secret):
            claims = json.dumps(issued | {"issued": int(time.time()) - age}).encode()
            own, shared = (
                hmac.digest(text.encode(), b"triolet console session", "sha256") for text in (key[1], cluster_secret)
            )
            signing = hmac.digest(own, hmac.digest(shared, b"", "sha256"), "sha256")
            return f"{claims.hex()}.{hmac.digest(signing, claims, 'sha256').hex()}"

        secret = (cluster.directory / "peer_secret").read_text().strip()
        tokens = [made(3_500, secret), made(3_700, secret), made(-86_400, secret), made(0, "")]
        assert [request(origin + "/s3/", token=token)[0] for token in tokens] == [200, 401, 401, 401]

        def guess_admin_token(number, guess):
            """Each guess comes from another address."""
            connection = HTTPConnection(origin.removeprefix("http://"), source_address=(f"127.0.2.{number}", 0))
            body = json.dumps({"access_key": key[0], "secret_key": key[1], "admin_token": guess})
            connection.request("POST", "/api/session", body, {"Content-Type": "application/json"})
            with contextlib.closing(connection):
                return connection.getresponse().status

        guesses = enumerate([*map(str, range(10)), admin_token(cluster)], 1)
        assert [guess_admin_token(*guess) for guess in guesses] == [403] * 10 + [429]
        with ThreadPoolExecutor(8) as pool:
            statuses = list(pool.map(lambda guess: sign_in(origin, (key[0], str(guess)))[0], range(40)))
        assert sorted(statuses) == [401] * 10 + [429] * 30 and sign_in(origin, key)[0] == 429


def test_sign_ins_that_never_end_keep_out_no_other_address(cluster):
    head = b"POST /api/session HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: 4000\r\n\r\n{"
    with contextlib.ExitStack() as held:
        for number in range(400):
            connection = held.enter_context(
                socket.create_connection(("127.0.0.1", cluster.base_port + 23), 10, (f"127.0.0.{9 + number % 2}", 0))
            )
            with contextlib.suppress(OSError):
                connection.sendall(head)
        assert sign_in(address(cluster, 3), root_key(cluster))[0] == 200


def test_requests_of_one_user_that_never_end_keep_out_no_other_user(cluster):
    _, token = sign_in(address(cluster, 2), new_key(cluster, "greedy"))
    head = f"POST /api/links HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {token}\r\nContent-Type: application/json\r\n"
    with contextlib.ExitStack() as held:
        statuses = []
        for number in range(260):
            source = (f"127.0.3.{1 + number % 8}", 0)
            connection = held.enter_context(socket.create_connection(("127.0.0.1", cluster.base_port + 13), 60, source))
            connection.sendall(f"{head}Content-Length: 4000\r\nExpect: 100-continue\r\n\r\n".encode())
            statuses.append(connection.recv(12)[-3:])
        assert set(statuses) == {b"100", b"503"}
        _, other = sign_in(address(cluster, 2), root_key(cluster))
        assert request(address(cluster, 2) + "/api/buckets", token=other)[0] == 200


def test_requests_without_a_session_cause_few_and_short_lines_in_the_log(tmp_path):
    for cluster in started(tmp_path, nodes=1):
        for _ in range(300):
            assert request(address(cluster) + "/long" + "a" * 30_000, "POST")[0] == 404
        lengths = [len(line["target"]) for line in cluster.log(1) if line["component"] == "audit"]
        assert set(lengths) == {1_024} and 100 <= len(lengths) < 300


def hold_requests(cluster, token, bucket):
    """Begins a request to S3, to the admin API and for a link, and keeps the end of each body."""
    host = address(cluster).removeprefix("http://")
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    requests = [
        ("PUT", f"/s3/{bucket}/held", b"late"),
        ("POST", f"/v1/buckets/{bucket}/snapshots", b'{"name": "held"}'),
        ("POST", "/api/links", json.dumps({"bucket": bucket, "key": "held"}).encode()),
    ]
    return [Held(host, plain_head(host, method, path, headers, body), body) for method, path, body in requests]


@pytest.mark.parametrize("ending", ["sign-out", "deletion"])
def test_no_held_request_outlasts_its_session(cluster, ending):
    name = f"held-{ending}"
    key = new_key(cluster, name)
    cluster.s3(1, access_key=key[0], secret_key=key[1]).create_bucket(Bucket=name)
    _, token = sign_in(address(cluster), key, admin_token(cluster))
    held = hold_requests(cluster, token, name)
    if ending == "sign-out":
        assert request(address(cluster, 2) + "/api/session", "DELETE", token)[0] == 204
    else:
        cluster.command("key", "delete", key[0], "--yes")
    outlast_authorization()
    assert [each.finish()[0] for each in held] == [403, 401, 401]


def test_the_expiry_of_a_session_ends_no_request_that_began_in_time(tmp_path):
    for cluster in started(tmp_path / "short", nodes=1, environment={"TRIOLET_CONSOLE_SESSION_LIFETIME": "4s"}):
        cluster.s3(1).create_bucket(Bucket="bucket")
        _, token = sign_in(address(cluster), root_key(cluster), admin_token(cluster))
        held = hold_requests(cluster, token, "bucket")
        wait_until(lambda: request(address(cluster) + "/api/session", token=token)[0] == 401, "it does not expire")
        assert [each.finish()[0] for each in held] == [200, 201, 200]
