"""Fixtures of the tests of `triolet cp` with local files."""

import contextlib
import http.client
import os
import subprocess
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from lib.cluster import BINARY, HANG_SECONDS


class Program:
    """Runs triolet in the working directory; it gets nothing but `variables`."""

    def __init__(self, variables):
        self.variables = variables

    def start(self, *arguments, stderr=subprocess.STDOUT):
        # A shell starts its background jobs with SIGINT ignored, and the program would inherit that.
        command = ["/usr/bin/env", "--default-signal", BINARY, *arguments]
        return subprocess.Popen(command, env=self.variables, stdout=subprocess.PIPE, stderr=stderr, text=True)

    def __call__(self, *arguments, exits=0):
        """Returns both output streams as one text."""
        with self.start(*arguments) as process:
            try:
                output, _ = process.communicate(timeout=HANG_SECONDS)
            finally:
                process.kill()
        assert process.returncode == exits, output
        return output


class Exchange(BaseHTTPRequestHandler):
    """One request through the proxy. A hook may change `body`, and after `forward()` the fields of the response."""

    protocol_version = "HTTP/1.1"

    def serve(self):
        self.body = bytearray(self.rfile.read(int(self.headers.get("Content-Length", 0))))
        self.status = None
        self.server.seen.append(self)
        self.server.hook(self)
        if self.status is None:
            self.forward()
        if self.status == "lost":
            self.close_connection = True
            return
        self.send_response_only(self.status)
        for name, value in ({"content-length": len(self.answer)} | self.fields | {"connection": "close"}).items():
            self.send_header(name, value)
        with contextlib.suppress(ConnectionError):
            self.end_headers()
            self.wfile.write(self.answer)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

    def forward(self):
        with contextlib.closing(http.client.HTTPConnection(self.server.host, timeout=HANG_SECONDS)) as node:
            node.request(self.command, self.path, self.body, dict(self.headers))
            response = node.getresponse()
            self.respond(response.status, bytearray(response.read()))
        self.fields = {name.lower(): value for name, value in response.getheaders()}
        self.fields.pop("transfer-encoding", None)

    def respond(self, status, answer=b""):
        self.status = status
        self.fields = {}
        self.answer = answer


@pytest.fixture
def triolet(cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Program({"PATH": os.defpath} | cluster.keys())


@pytest.fixture
def s3(cluster):
    return cluster.s3(2)


@pytest.fixture
def bucket(s3):
    name = f"files-{uuid.uuid4().hex[:8]}"
    s3.create_bucket(Bucket=name)
    return name


@pytest.fixture
def proxy(cluster, triolet):
    """Stands between `triolet` and node 1. It calls `hook` with each `Exchange`, and keeps them in `seen`."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Exchange) as server:
        server.host = cluster.host(1)
        server.seen = []
        server.hook = lambda exchange: None
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        triolet.variables["AWS_ENDPOINT_URL"] = f"http://127.0.0.1:{server.server_port}"
        yield server
        server.shutdown()
