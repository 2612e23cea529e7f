"""What was written for MinIO works with the name of our image."""

import io
import json
import os
import subprocess
import urllib.request

import pytest
from conftest import IMAGE, client, output, status, take_down, wait_until

PORT = 16500

# As projects write it for their tests and demos: keys, console, a health check, and a folder for a bucket.
COMPOSE = f"""
services:
  store:
    image: {IMAGE}
    entrypoint: sh
    command: -c 'mkdir -p /data/loki-data && minio server /data --console-address ":9001" --address ":9000"'
    environment:
      MINIO_ROOT_USER: loki
      MINIO_ROOT_PASSWORD: supersecret
      MINIO_PROMETHEUS_AUTH_TYPE: public
      MINIO_UPDATE: "off"
    ports: ["127.0.0.1:{PORT}:9000", "127.0.0.1:{PORT + 1}:9001"]
    volumes: ["data:/data"]
    healthcheck:
      test: ["CMD", "curl", "-f", "http://localhost:9000/minio/health/live"]
      interval: 2s
volumes:
  data:
"""


def test_compose_file(tmp_path):
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    try:
        output("podman-compose", "--project-name", "trioletminio", "up", "--detach", cwd=tmp_path)
        url = f"http://127.0.0.1:{PORT}/minio/health"
        for check in ("live", "ready", "cluster"):
            wait_until(lambda: status(f"{url}/{check}") == 200, check)
        assert status(f"http://127.0.0.1:{PORT + 1}/") == 200
        s3 = client(PORT, "loki", "supersecret")
        wait_until(lambda: s3.list_buckets()["Buckets"], "the bucket")
        s3.put_object(Bucket="loki-data", Key="chunk", Body=b"log")
        assert s3.get_object(Bucket="loki-data", Key="chunk")["Body"].read() == b"log"
        name = output("podman", "ps", "--filter", "name=trioletminio", "--format", "{{.Names}}").strip()
        output("podman", "exec", name, "curl", "-f", "http://localhost:9000/minio/health/live")
        output("podman", "exec", name, "mc", "ready", "local")
        log = output("podman", "logs", name)
        for option in ("MINIO_ROOT_USER", "--console-address", "MINIO_UPDATE"):
            assert log.count(f'"option":"{option}"') == 1, log
        assert "supersecret" not in log
    finally:
        take_down("trioletminio", cwd=tmp_path)


# The store and the commands of the init container in the styles of four kinds of projects: the service, the commands
# that work, those that get 501, and the status of an anonymous list.
STYLES = {
    "table format": (
        {"command": ["server", "/data", "--console-address", ":9001"], "environment": {"MINIO_DOMAIN": "store"}},
        ["mb s/files", "rm -r --force s/files", "mb --ignore-existing s/files", "anonymous set public s/files"],
        [],
        200,
    ),
    "backend": ({"command": 'server --console-address ":9001" /data'}, ["mb s/files"], [], 403),
    "web application": (
        {
            "entrypoint": ["/bin/sh", "-c", "minio server /data --address ':9000' --console-address ':9001' & wait"],
            "environment": {"MINIO_API_CORS_ALLOW_ORIGIN": "*"},
        },
        [
            "mb s/files",
            "anonymous set download s/files",
            "admin user svcacct add s admin",
            "admin user svcacct list s admin",
        ],
        [],
        200,
    ),
    "chart": (
        {
            "entrypoint": [
                "/bin/sh",
                "-ce",
                "/usr/bin/docker-entrypoint.sh minio server /data -S /etc/minio/certs/ --address :9000",
            ],
            "environment": {"MINIO_PROMETHEUS_AUTH_TYPE": "public"},
        },
        [
            "mb s/files",
            "version enable s/files",
            "version suspend s/files",
            "anonymous set upload s/files",
            "anonymous set none s/files",
            "mb --with-lock s/locked",
            "retention set --default compliance 30d s/locked",
            "admin user add s console console123",
            "admin policy attach s readwrite --user=console",
        ],
        ["admin config get s region"],
        403,
    ),
}


@pytest.mark.parametrize("style", STYLES)
def test_services_and_their_init_commands(tmp_path, style):
    program = os.environ["TEST_MC"]
    if not os.path.exists(program):
        pytest.skip("MinIO's client could not be downloaded")
    service, commands, refused, anonymous = STYLES[style]
    environment = service.get("environment", {}) | {"MINIO_ROOT_USER": "admin", "MINIO_ROOT_PASSWORD": "password"}
    service = service | {"image": IMAGE, "environment": environment, "ports": [f"127.0.0.1:{PORT}:9000"]}
    (tmp_path / "compose.yaml").write_text(json.dumps({"services": {"store": service}}))
    url, mc = f"http://127.0.0.1:{PORT}", [program, "--config-dir", tmp_path / "mc"]
    try:
        output("podman-compose", "--project-name", "trioletminio", "up", "--detach", cwd=tmp_path)
        wait_until(lambda: status(f"{url}/minio/health/ready") == 200, "the store")
        # A health check that needs no curl.
        output("podman", "exec", "trioletminio_store_1", "timeout", "5s", "bash", "-c", ":> /dev/tcp/127.0.0.1/9000")
        for line in (f"alias set s {url} admin password", "ready s", *commands):
            output(*mc, *line.split())
        for line in refused:
            done = subprocess.run([*mc, *line.split()], capture_output=True, text=True)
            assert done.returncode == 1 and "not implemented" in done.stderr, done.stderr
        assert status(f"{url}/files") == anonymous
        preflight = {"Origin": "http://localhost:3000", "Access-Control-Request-Method": "PUT"}
        assert status(urllib.request.Request(f"{url}/files/k", headers=preflight, method="OPTIONS")) == 204
    finally:
        take_down("trioletminio", cwd=tmp_path)


@pytest.fixture
def socket(tmp_path):
    """The Docker-compatible interface of podman."""
    path = tmp_path / "podman.sock"
    service = subprocess.Popen(["podman", "system", "service", "--time=0", f"unix://{path}"])
    wait_until(path.exists, "podman's socket")
    yield f"unix://{path}"
    service.terminate()
    service.wait()


def test_testcontainers(socket, monkeypatch):
    monkeypatch.setenv("DOCKER_HOST", socket)
    # It would need an image of its own.
    monkeypatch.setenv("TESTCONTAINERS_RYUK_DISABLED", "true")
    # Also if these tests themselves run in a container.
    monkeypatch.setenv("TESTCONTAINERS_CONNECTION_MODE", "docker_host")
    from testcontainers.community.minio import MinioContainer

    with MinioContainer(IMAGE) as container:
        store = container.get_client()
        store.make_bucket("test")
        store.put_object("test", "a", io.BytesIO(b"Hello World"), length=11)
        assert store.get_object("test", "a").data == b"Hello World"
