"""What the port of web sites answers: docs/reference/websites.md."""

import os
import signal
import socket
import subprocess
import sys
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from lib.cluster import code, content, create_bucket_with_acls, started, wait_until
from lib.held import Download, plain_head
from lib.identities import unique

INDEX = {"IndexDocument": {"Suffix": "index.html"}}


@pytest.mark.quick
def test_a_site_has_index_and_error_documents_and_redirects(site):
    for key in "index.html", "docs/index.html", "a b+c.txt":
        site.put(key, ContentType="text/html")
    site.put("moved", WebsiteRedirectLocation="https://example.com/a b")
    assert site.outcome("/?any=100%") == (200, "index.html")
    assert site.outcome("/docs/") == (200, "docs/index.html")
    assert site.outcome("/docs?a=1") == (302, "/docs/?a=1")
    assert site.outcome("/a%20b+c.txt") == (200, "a b+c.txt")
    assert site.outcome("/moved") == (301, "https://example.com/a%20b")
    status, page = site.outcome("/absent")
    assert status == 404 and "<li>Code: NoSuchKey</li>" in page
    site.put("404.html", ContentType="text/html")
    assert site.outcome("/absent", Range="bytes=0-1", If_None_Match="*") == (404, "404.html")
    head = site.visit("/absent", method="HEAD")
    assert (head.status, head.getheader("Content-Length"), head.getheader("Content-Type")) == (404, "8", "text/html")


def test_rules_apply_in_order_before_a_read_or_after_its_error(site):
    site.put("old/kept")
    site.put("here")
    rules = [
        {"Condition": {"KeyPrefixEquals": "old/"}, "Redirect": {"ReplaceKeyPrefixWith": "new/"}},
        {"Condition": {"KeyPrefixEquals": "old"}, "Redirect": {"ReplaceKeyWith": "gone", "HttpRedirectCode": "307"}},
        {
            "Condition": {"HttpErrorCodeReturnedEquals": "404"},
            "Redirect": {"HostName": "b.example", "Protocol": "https"},
        },
    ]
    site.configure(**INDEX, RoutingRules=rules)
    assert site.s3.get_bucket_website(Bucket=site.bucket)["RoutingRules"] == rules
    assert site.outcome("/old/kept?x") == (301, f"http://{site.host}/new/kept?x")
    assert site.outcome("/older", X_Forwarded_Proto="https") == (307, f"https://{site.host}/gone")
    assert site.outcome("/here") == (200, "here")
    assert site.outcome("/there") == (301, "https://b.example/there")
    site.command("enable", "--error", "other.html")
    assert site.s3.get_bucket_website(Bucket=site.bucket)["RoutingRules"] == rules

    site.configure(RedirectAllRequestsTo={"HostName": "b.example"})
    assert site.outcome("//c.example/@d?e") == (301, "http://b.example//c.example/%40d?e")
    site.s3.delete_bucket_website(Bucket=site.bucket)
    assert code(site.s3.get_bucket_website, Bucket=site.bucket) == "NoSuchWebsiteConfiguration"
    assert site.visit("/here").getheader("x-amz-error-code") == "NoSuchWebsiteConfiguration"


@pytest.mark.parametrize("size", [100, 50_000, 5_000_000])
@pytest.mark.parametrize("is_published", [False, True])
def test_ranges_and_conditions_hold_with_and_without_the_cache(site, size, is_published):
    body = content(1, size)
    etag = site.put("file", body, ContentEncoding="gzip", CacheControl="max-age=5")["ETag"]
    if is_published:
        site.publish()
    for _ in range(2):
        part = site.visit("/file", Range="bytes=10-19")
        assert (part.status, part.body, part.getheader("Content-Range")) == (206, body[10:20], f"bytes 10-19/{size}")
        whole = site.visit("/file", Range="bytes=10-19", If_Range='"other"')
        assert (whole.status, whole.getheader("ETag"), whole.body == body) == (200, etag, True)
        assert (whole.getheader("Content-Encoding"), whole.getheader("Cache-Control")) == ("gzip", "max-age=5")
        beyond = site.visit("/file", Range=f"bytes={size}-")
        assert (beyond.status, beyond.getheader("Content-Range")) == (416, f"bytes */{size}")
        assert site.visit("/file", If_None_Match=etag).status == 304
        assert site.visit("/file", If_Modified_Since=whole.getheader("Last-Modified")).status == 304
        assert site.visit("/file", If_Match='"other"').status == 412


def test_a_page_is_read_once_and_an_overwrite_shows_at_once(site, cluster):
    def chunk_bytes_read():
        return cluster.total("triolet_coordinator_chunk_bytes_total", [2], direction="read")

    for seed in 1, 2:
        body = content(seed, 60_000)
        site.put("page", body)
        first = chunk_bytes_read()
        assert site.visit("/page").body == body
        second = chunk_bytes_read()
        assert all(site.visit("/page").body == body for _ in range(20))
        assert chunk_bytes_read() == second > first
    site.s3.delete_object(Bucket=site.bucket, Key="page")
    assert site.visit("/page").status == 404


def test_nothing_of_a_request_comes_back_unescaped_or_chooses_a_host(site):
    for folder in "/b.example", "\\b.example", "a\r\nX: y", "<b>":
        site.put(f"{folder}/index.html")
    assert [site.outcome(path) for path in ("//b.example", "/\\b.example", "/a%0D%0AX:%20y", '/<b>?"<i>')] == [
        (302, "/%2Fb.example/"),
        (302, "/%5Cb.example/"),
        (302, "/a%0D%0AX%3A%20y/"),
        (302, "/%3Cb%3E/?%22%3Ci%3E"),
    ]
    answers = [
        site.visit("/<i>x"),
        site.visit("/%3Ci%3E%ff"),
        site.visit("/<i>" + "x" * 2_000),
        site.visit("/<b>/", Range="bytes=999-", X="<i>"),
        site.visit("/", method="OPTIONS", Origin="<i>", Access_Control_Request_Method="<i>"),
        site.cluster.visit("<i>.localhost"),
    ]
    assert [answer.status for answer in answers] == [404, 400, 400, 416, 403, 404]
    for answer in answers:
        assert b"<i>" not in answer.body and "<i>" not in str(answer.headers)
        assert answer.getheader("Content-Security-Policy") == "default-src 'none'"
    site.configure(**INDEX, RoutingRules=[{"Redirect": {"ReplaceKeyPrefixWith": ""}}])
    for path in "//b.example", "/@b.example", f"http://{site.host}//b.example":
        assert urlsplit(site.outcome(path)[1]).netloc == site.host
    assert site.visit("http://b.example/x").status == 404


def test_only_reads_are_answered_and_only_the_rules_of_the_bucket_allow_other_origins(site):
    site.put("font")
    for method in "PUT", "POST", "DELETE":
        refused = site.visit("/font", method=method)
        assert (refused.status, refused.getheader("Allow")) == (405, "GET, HEAD, OPTIONS")
    origin = {"Origin": "https://a.example"}
    preflight = {"method": "OPTIONS", "Access_Control_Request_Method": "GET"} | origin
    # The S3 port of this cluster allows every origin by default.
    assert site.visit("/font", **origin).getheader("Access-Control-Allow-Origin") is None
    assert site.visit("/font", **preflight).status == 403
    rule = {"AllowedOrigins": ["https://a.example"], "AllowedMethods": ["GET"]}
    site.s3.put_bucket_cors(Bucket=site.bucket, CORSConfiguration={"CORSRules": [rule]})
    answers = site.visit("/font", **preflight), site.visit("/font", **origin), site.visit("/absent", **origin)
    allowed = [(answer.status, answer.getheader("Access-Control-Allow-Origin")) for answer in answers]
    assert allowed == [(status, "https://a.example") for status in (200, 200, 404)]


def test_a_domain_belongs_to_one_bucket_and_not_to_its_name(site, cluster, new_site):
    domain, other = f"www.{unique('a')}.example", new_site(cluster)
    site.put("index.html")
    site.command("add-domain", domain.upper())
    site.command("add-domain", domain)
    assert [cluster.visit(f"{domain}.:80", node=node).status for node in (1, 2, 3)] == [200] * 3
    assert f"the bucket {site.bucket} has the domain" in other.command("add-domain", domain, check=False).stderr
    assert "invalid domain" in other.command("add-domain", "*.example", check=False).stderr

    site.s3.delete_object(Bucket=site.bucket, Key="index.html")
    site.s3.delete_bucket(Bucket=site.bucket)
    stranger, _ = cluster.user(unique("stranger"))
    create_bucket_with_acls(stranger, site.bucket)
    stranger.put_bucket_website(Bucket=site.bucket, WebsiteConfiguration=INDEX)
    stranger.put_object(Bucket=site.bucket, Key="index.html", Body=b"taken", ACL="public-read")
    assert (site.visit().status, cluster.visit(domain).status) == (200, 404)
    assert f"the domain {domain} answers 404" in cluster.command("website", "list").stderr
    exported = cluster.directory / unique("settings")
    cluster.command("settings", "export", str(exported))
    assert domain not in exported.read_text()
    other.command("add-domain", domain)
    assert cluster.visit(domain).status == 403
    cluster.command("website", "remove-domain", domain)
    assert cluster.visit(domain).status == 404


def test_aws_cli_and_s3cmd_configure_a_site(site, cluster, tmp_path):
    keys = cluster.keys()
    variables = keys | {"AWS_ENDPOINT_URL": cluster.endpoint(1), "HOME": str(tmp_path)}
    aws = [Path(sys.executable).with_name("aws"), "s3", "website", f"s3://{site.bucket}"]
    subprocess.run([*aws, "--index-document", "a.html", "--error-document", "b.html"], env=variables, check=True)
    s3cmd = ["s3cmd", "--no-ssl", f"--host={cluster.host(1)}", f"--host-bucket={cluster.host(1)}"]
    s3cmd += [f"--access_key={keys['AWS_ACCESS_KEY_ID']}", f"--secret_key={keys['AWS_SECRET_ACCESS_KEY']}"]
    assert "b.html" in subprocess.check_output([*s3cmd, "ws-info", f"s3://{site.bucket}"], text=True)
    subprocess.run([*s3cmd, "ws-create", "--ws-index=c.html", f"s3://{site.bucket}"], check=True)
    site.put("c.html")
    assert site.outcome() == (200, "c.html")
    subprocess.run([*s3cmd, "ws-delete", f"s3://{site.bucket}"], check=True)
    assert site.visit().status == 404


def test_the_port_is_off_by_default_and_shares_the_request_slots_of_s3(tmp_path, new_site):
    for node in started(tmp_path, nodes=1, environment={"TRIOLET_S3_REQUESTS": "8"}):
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.1", node.website_port(1)))
        site = new_site(node, "--public")
        assert "set website.listen" in site.command("enable").stderr
        assert "runs without web sites" in node.cluster("up", "--websites", check=False).stderr
        node.down()
        node.websites = True
        node.up()
        site.put("large", content(1, 20 << 20))
        address = f"127.0.0.1:{node.website_port(1)}"
        downloads = []
        with pytest.raises(AssertionError, match="SlowDown"):
            for _ in range(8):
                downloads.append(Download(address, plain_head(site.host, "GET", "/large")))
        assert 0 < len(downloads) < 8 and site.visit(node=1).getheader("Retry-After") == "1"
        site.put("signed requests go on")
        for download in downloads:
            download.finish()
        wait_until(lambda: node.total("triolet_s3_requests_total", op="Website") == len(downloads), "none is counted")
        wait_until(
            lambda: any(line.get("op") == "Website" and line["key"] == "large" for line in node.log(1)), "no line"
        )


def test_a_stop_gives_visitors_and_clients_of_s3_one_timeout_together(tmp_path, new_site):
    for node in started(tmp_path, nodes=1, websites=True):
        site, body = new_site(node, "--public"), content(1, 20 << 20)
        site.put("large", body)
        download = Download(f"127.0.0.1:{node.website_port(1)}", plain_head(site.host, "GET", "/large"))
        os.kill(node.pid(1), signal.SIGTERM)

        def is_closed(port):
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) != 0

        # If the S3 port waited for the other one, the download would have been cut by then.
        wait_until(lambda: is_closed(node.base_port), "the S3 port stays open")
        assert download.finish() == body


def test_a_path_in_raw_utf8_names_its_key(site):
    site.put("größe/index.html")
    with socket.create_connection(("127.0.0.1", site.cluster.website_port(1)), timeout=60) as link:
        link.sendall(f"GET /größe/ HTTP/1.1\r\nHost: {site.host}\r\nConnection: close\r\n\r\n".encode())
        answer = link.makefile("rb").read().decode()
    assert answer.startswith("HTTP/1.1 200") and answer.endswith("größe/index.html")
