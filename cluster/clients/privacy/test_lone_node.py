"""A node that is started without a word on secrets keeps them to its own user."""

import contextlib
import http.server
import json
import os
import pty
import stat
import subprocess
import threading

import pytest
import urllib3
from lib.cluster import BINARY, wait_until
from lib.ports import PortBlock

pytestmark = pytest.mark.quick

ENVIRONMENT = {"PATH": os.defpath}
send = urllib3.PoolManager(retries=False).request


def triolet(*words):
    return subprocess.run([BINARY, *words], env=ENVIRONMENT, capture_output=True, text=True, timeout=60)


@contextlib.contextmanager
def serving(data, output):
    """Yields the admin address. The umask would let all users read new files."""
    with contextlib.closing(PortBlock.reserve()) as ports:
        s3, admin, peer = (f"127.0.0.1:{ports.base + offset}" for offset in range(3))
        flags = ["--s3-listen", s3, "--admin-listen", admin, "--peer-listen", peer, "--console-listen", "none"]
        command = [BINARY, "serve", "--print-new-key", "--node-data", data, *flags]
        with subprocess.Popen(command, env=ENVIRONMENT, stdout=output, stderr=output, umask=0) as process:
            try:
                assert triolet("health", "--wait", "--admin", admin).returncode == 0
                yield admin
            finally:
                process.terminate()


@pytest.fixture(scope="module")
def lone(tmp_path_factory):
    folder = tmp_path_factory.mktemp("lone")
    with open(folder / "log", "w") as log, serving(folder / "data", log) as admin:
        yield folder, admin


def test_the_admin_port_needs_a_token_that_commands_find(lone):
    folder, admin = lone
    for method, path in ("GET", "/v1/settings"), ("GET", "/v1/keys"), ("POST", "/v1/keys"):
        assert send(method, f"http://{admin}{path}", json={} if method == "POST" else None).status == 401
    for path in "/health/live", "/health/ready", "/metrics":
        assert send("GET", f"http://{admin}{path}").status == 200
    token = (folder / "data/admin_token").read_text().strip()
    assert send("GET", f"http://{admin}/v1/keys", headers={"Authorization": f"Bearer {token}"}).status == 200
    assert triolet("key", "create", "--admin", admin).returncode == 0


def test_secrets_are_only_in_files_of_the_nodes_user(lone):
    folder, admin = lone
    assert triolet("settings", "export", folder / "data/export", "--admin", admin).returncode == 0
    files = [folder / "data" / name for name in ("admin_token", "root_key", "session_secret", "export")]
    assert {stat.S_IMODE(file.stat().st_mode) for file in files} == {0o600}
    log = (folder / "log").read_text()
    assert "triolet env" in log and not any(file.read_text().split()[-1] in log for file in files[:3])


def test_a_terminal_gets_the_new_root_key(tmp_path):
    ours, theirs = pty.openpty()
    with serving(tmp_path, theirs):
        secret, shown = (tmp_path / "root_key").read_text().split()[-1], bytearray()
        wait_until(lambda: shown.extend(os.read(ours, 1 << 16)) or secret.encode() in shown, "the key is not shown")
    os.close(ours)
    os.close(theirs)


def test_a_program_on_another_port_does_not_get_the_token(lone):
    _, admin = lone
    received = []

    class Relay(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            received.append(self.headers["Authorization"])
            answer = send("GET", f"http://{admin}{self.path}")
            self.send_response(answer.status)
            self.send_header("Content-Length", len(answer.data))
            self.end_headers()
            self.wfile.write(answer.data)

    with http.server.HTTPServer(("127.0.0.1", 0), Relay) as relay:
        threading.Thread(target=relay.serve_forever).start()
        refused = triolet("key", "list", "--admin", f"127.0.0.1:{relay.server_port}")
        relay.shutdown()
    assert refused.returncode == 2 and received == [None, None]


def test_the_trial_cluster_prints_its_link_only_on_request(node):
    assert "#session" not in node.cluster("up").stdout and "#session=" in node.cluster("console").stdout
    assert send("GET", f"http://127.0.0.1:{node.base_port + 1}/v1/settings").status == 401


def test_a_new_remote_on_another_machine_needs_tls_or_consent(node, tmp_path):
    (tmp_path / "secret").touch(0o600)
    (tmp_path / "secret").write_text("long-enough")
    key = ["--access-key", "key", "--secret-file", str(tmp_path / "secret")]
    refused = node.command("remote", "set", "far", "http://store.invalid:9000", *key, check=False)
    assert refused.returncode == 2 and "--allow-http" in refused.stderr
    assert json.loads(node.admin(1, "/v1/remotes")) == {"remotes": []}
