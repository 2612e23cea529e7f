"""deploy/compose.yaml: three nodes behind a load balancer, one of them killed."""

import json
import os
import subprocess
import urllib.parse
import urllib.request

import pytest
from conftest import REPOSITORY, client, output, status, take_down, wait_until

PORT = 16600
# Not the default ports, which a local cluster may use, and an early first scrape.
REPLACEMENTS = {
    ":7330:7330": f":{PORT}:7330",
    ":9090:9090": f":{PORT + 1}:9090",
    "scrape_interval: 15s": "scrape_interval: 3s",
}
SECRETS = {
    "PEER_SECRET": "peer-secret-of-the-test",
    "ROOT_SECRET_KEY": "root-secret-of-the-test",
    "ADMIN_TOKEN": "admin-token-of-the-test",
    "TRIOLET_IMAGE": "localhost/triolet",
    "HAPROXY_IMAGE": "localhost/haproxy",
    "PROMETHEUS_IMAGE": "localhost/prometheus",
}


@pytest.fixture
def compose(tmp_path):
    """Starts the services; returns a function for further commands."""
    (tmp_path / "monitoring").mkdir()
    for name in ("compose.yaml", "haproxy.cfg", "prometheus.yml", "monitoring/alerts.yml"):
        text = (REPOSITORY / "deploy" / name).read_text()
        for old, new in REPLACEMENTS.items():
            text = text.replace(old, new)
        (tmp_path / name).write_text(text)
    (tmp_path / ".env").write_text("".join(f"{name}={value}\n" for name, value in SECRETS.items()))
    command = ["podman-compose", "--project-name", "triolettest"]

    def call(*arguments):
        return output(*command, *arguments, cwd=tmp_path, env={**os.environ, **SECRETS})

    try:
        call("up", "--detach")
        yield call
    finally:
        take_down("triolettest", cwd=tmp_path, env={**os.environ, **SECRETS})


def nodes_up():
    """The nodes that Prometheus can scrape."""
    query = urllib.parse.quote('up{job="triolet"} == 1')
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{PORT + 1}/api/v1/query?query={query}") as answer:
            found = json.load(answer)["data"]["result"]
    except OSError:
        return set()
    return {series["metric"]["instance"] for series in found}


def test_clients_are_served_while_a_node_is_down(compose):
    url = f"http://127.0.0.1:{PORT}/minio/health/cluster"
    wait_until(lambda: status(url) == 200, "the cluster")
    s3 = client(PORT, "root", SECRETS["ROOT_SECRET_KEY"])
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key="before", Body=b"1")
    wait_until(lambda: len(nodes_up()) == 3, "three nodes in Prometheus")

    name = next(
        name
        for name in output("podman", "ps", "--format", "{{.Names}}").split()
        if name.startswith("triolettest") and name.replace("-", "_").endswith("_n2_1")
    )
    for node in ("n1", "n2", "n3"):
        health = ["podman", "exec", name.replace("n2", node), "triolet", "health"]
        wait_until(lambda: subprocess.run(health, capture_output=True).returncode == 0, node)
    output("podman", "kill", name)
    for number in range(20):
        s3.put_object(Bucket="photos", Key=f"during-{number}", Body=b"2")
        assert s3.get_object(Bucket="photos", Key="before")["Body"].read() == b"1"
    assert output("podman", "inspect", "--format", "{{.State.Running}}", name) == "false\n"
