"""HAProxy in front of a node, configured as in docs/operate/load-balancer.md."""

import contextlib
import http.client
import json
import socket
import ssl
import struct
import subprocess

import pytest
from lib.cluster import content, started, wait_until
from lib.faults import paused
from test_tls import make_certificate

PROXY, CLIENT, STRANGER = "127.0.0.9", "127.0.0.5", "127.0.0.6"
CLAIMS = {"X-Forwarded-For": CLIENT, "Forwarded": f"for={CLIENT}"}
POLICY = {
    "Version": "2012-10-17",
    "Statement": [
        {
            "Effect": "Allow",
            "Principal": "*",
            "Action": "s3:GetObject",
            "Resource": "arn:aws:s3:::office/*",
            "Condition": {"IpAddress": {"aws:SourceIp": CLIENT}},
        }
    ],
}
# The setting `s3.proxy_header`, HAProxy's lines and options of the server, and whether the node has TLS.
WAYS = {
    "x-forwarded-for": ("x-forwarded-for", "mode http\n option forwardfor", "", False),
    "forwarded": ("forwarded", "mode http\n http-request add-header Forwarded for=%[src]", "", False),
    "proxy-v1": ("proxy-protocol", "mode tcp", "send-proxy check inter 100ms", False),
    "proxy-v2-tls": ("proxy-protocol", "mode tcp", "send-proxy-v2 check inter 100ms", True),
}


@contextlib.contextmanager
def haproxy(directory, lines, server):
    """Runs HAProxy on a free port, which it yields."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        settings = directory / "haproxy.cfg"
        settings.write_text(
            f"global\n maxconn 100\nlisten s3\n bind fd@{listener.fileno()}\n {lines}\n"
            f" timeout connect 10s\n timeout client 60s\n timeout server 60s\n timeout check 10s\n"
            f" server n1 {server} source {PROXY} fall 100\n"
        )
        with subprocess.Popen(["/usr/sbin/haproxy", "-db", "-f", settings], pass_fds=[listener.fileno()]) as process:
            try:
                yield listener.getsockname()[1]
            finally:
                process.kill()


def get(port, source, authority, headers):
    options = {"timeout": 30, "source_address": (source, 0)}
    if authority:
        context = ssl.create_default_context(cafile=authority)
        connection = http.client.HTTPSConnection("127.0.0.1", port, context=context, **options)
    else:
        connection = http.client.HTTPConnection("127.0.0.1", port, **options)
    with contextlib.closing(connection):
        connection.request("GET", "/office/plan", headers=headers)
        return connection.getresponse().status


@pytest.mark.parametrize("way", WAYS)
def test_policies_and_the_log_see_the_client(way, tmp_path):
    header, lines, options, has_tls = WAYS[way]
    environment, authority = {"TRIOLET_S3_TRUSTED_PROXIES": PROXY, "TRIOLET_S3_PROXY_HEADER": header}, None
    if has_tls:
        files = make_certificate(tmp_path / "tls")
        environment |= {"TRIOLET_TLS_CERT": str(files / "cert.pem"), "TRIOLET_TLS_KEY": str(files / "key.pem")}
        authority = files / "ca.pem"
    running = contextlib.contextmanager(started)(tmp_path / "cluster", nodes=1, environment=environment)
    with running as cluster, haproxy(tmp_path, lines, f"{cluster.host(1)} {options}") as port:
        s3 = cluster.s3(1, authority=authority, endpoint=f"http{'s' * has_tls}://127.0.0.1:{port}")
        s3.create_bucket(Bucket="office")
        s3.put_bucket_policy(Bucket="office", Policy=json.dumps(POLICY))
        s3.put_object(Bucket="office", Key="plan", Body=content(1, 3 << 20))
        assert s3.get_object(Bucket="office", Key="plan")["Body"].read() == content(1, 3 << 20)

        assert get(port, CLIENT, authority, {}) == 200
        assert get(port, STRANGER, authority, CLAIMS) == 403
        assert get(cluster.base_port, STRANGER, authority, CLAIMS) == 403

        def remotes():
            return [line["remote"].split(":")[0] for line in cluster.log(1) if line.get("op") == "GetObject"]

        wait_until(lambda: len(remotes()) == 4, "the log has all requests")
        assert sorted(remotes()) == ["127.0.0.1", CLIENT, STRANGER, STRANGER]
        assert [line for line in cluster.log(1) if line.get("op") == "Unknown"] == [], "health checks are logged"

        if header == "proxy-protocol":
            with contextlib.suppress(OSError):
                assert get(cluster.base_port, PROXY, authority, CLAIMS) == 400
            wait_until(
                lambda: any(
                    "no PROXY header" in line.get("cause", "") and line["remote"].startswith(PROXY)
                    for line in cluster.log(1)
                ),
                "the log names a proxy without the header",
            )


def test_a_connection_that_was_reset_before_its_accept_is_not_served(tmp_path):
    """Health checks of HAProxy end that way; the socket has no address then."""
    with contextlib.contextmanager(started)(tmp_path / "cluster", nodes=1) as cluster:
        s3 = cluster.s3(1)
        with paused(cluster, 1):
            with socket.create_connection(("127.0.0.1", cluster.base_port)) as connection:
                connection.sendall(b"GET /office/plan HTTP/1.1\r\nHost: localhost\r\n\r\n")
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        s3.list_buckets()
    assert [line["op"] for line in cluster.log(1) if line["msg"] == "request"] == ["ListBuckets"]
