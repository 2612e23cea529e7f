"""Start, stop, crash and restart of clusters."""

import contextlib
import json
import os
import resource
import signal
import stat
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError
from lib.cluster import Cluster, content, digest, started, wait_until


@pytest.fixture
def configured(tmp_path):
    cluster = Cluster(
        tmp_path / "configured",
        environment={
            "TRIOLET_BUCKETS": "raw,processed",
            "TRIOLET_ROOT_ACCESS_KEY": "operator",
            "TRIOLET_ROOT_SECRET_KEY": "the-operators-secret",
        },
    )
    try:
        cluster.up()
        yield cluster
    finally:
        cluster.down()


def buckets(s3):
    return sorted(bucket["Name"] for bucket in s3.list_buckets()["Buckets"])


def test_keys_and_buckets_from_the_environment(configured, time_limit):
    cluster = configured
    assert cluster.keys()["AWS_ACCESS_KEY_ID"] == "operator"
    s3 = cluster.s3(2)
    wait_until(lambda: buckets(s3) == ["processed", "raw"], "the buckets are not created", within=time_limit(20))


def test_what_was_stored_survives_a_stop(fresh_cluster, checks_limits):
    cluster = fresh_cluster
    data = content(5, 9_000_000)
    cluster.s3(1).create_bucket(Bucket="life")
    cluster.s3(1).put_object(Bucket="life", Key="object", Body=data)
    started = time.monotonic()
    cluster.down()
    if checks_limits:
        assert time.monotonic() - started < 20, "stopping takes too long without requests in flight"
    status = cluster.cluster("status", "--json", check=False)
    assert status.returncode == 3
    states = [json.loads(line)["state"] for line in status.stdout.splitlines()]
    assert states == ["down", "down", "down"]
    cluster.up()
    for node in (1, 2, 3):
        found = cluster.s3(node).get_object(Bucket="life", Key="object")["Body"].read()
        assert digest(found) == digest(data)
    for node in (1, 2, 3):
        assert any(line["msg"] == "node stopped" for line in cluster.log(node))


def test_a_rolling_restart_that_waits_for_readiness(fresh_cluster):
    """With `/health/ready` as the only signal, a rolling restart causes no client error, even without retries."""
    cluster = fresh_cluster
    clients = {node: cluster.s3(node, attempts=1) for node in range(1, 4)}
    clients[1].create_bucket(Bucket="rolling")
    clients[1].put_object(Bucket="rolling", Key="kept", Body=b"kept")

    def restart(away):
        cluster.restart(away)
        wait_until(lambda: cluster.readiness(away) == "ready", f"n{away} does not come back")

    with ThreadPoolExecutor(1) as aside:
        for away in [1, 2, 3] * 2:
            others = [node for node in clients if node != away]
            cluster.kill(away)
            back = None
            turns = 0
            # The other nodes send requests to the stopped one until it is ready.
            while back is None or not back.done():
                s3 = clients[others[turns % 2]]
                s3.put_object(Bucket="rolling", Key=f"{away}-{turns}", Body=b"x")
                assert s3.get_object(Bucket="rolling", Key="kept")["Body"].read() == b"kept"
                turns += 1
                if turns == 40:
                    back = aside.submit(restart, away)
            back.result()


def test_secrets_are_for_the_owner_only(cluster):
    for name in ("access_key", "secret_key", "peer_secret"):
        mode = stat.S_IMODE(os.stat(cluster.directory / name).st_mode)
        assert mode == 0o600, name
    secret = (cluster.directory / "secret_key").read_text().strip()
    for node in (1, 2, 3):
        assert secret not in (cluster.directory / f"n{node}" / "log").read_text()


def test_a_wrong_key_is_refused(cluster):
    s3 = cluster.s3(1)
    s3._request_signer._credentials.secret_key = "wrong"
    with pytest.raises(ClientError) as refusal:
        s3.list_buckets()
    assert refusal.value.response["Error"]["Code"] == "SignatureDoesNotMatch"


def test_one_data_directory_serves_one_node(cluster):
    second = cluster.run("serve", "--config", str(cluster.directory / "n1" / "triolet.yaml"), check=False)
    assert second.returncode == 1
    assert "is in use by another node" in second.stderr


def test_reports_of_the_admin_port(cluster):
    expected = {"ready": True, "nodes": 3, "nodes_up": 3}
    wait_until(lambda: expected.items() <= json.loads(cluster.admin(2, "/v1/cluster")).items(), "a node is not up")
    layout = json.loads(cluster.admin(3, "/v1/layout"))
    assert len(layout["partitions"]) == 256
    assert all(sorted(nodes) == [0, 1, 2] for nodes in layout["partitions"])
    names = sorted(node["name"] for node in json.loads(cluster.admin(1, "/v1/nodes"))["nodes"])
    assert names == ["n1", "n2", "n3"]


# Crashes (docs/operate/troubleshoot.md)


@pytest.fixture
def node(tmp_path):
    """A stopped node, with the variable that the systemd unit sets."""
    for node in started(tmp_path / "crash", nodes=1, environment={"SWIFT_BACKTRACE": "enable=no"}):
        node.kill(1)
        yield node


def serve(node):
    process = node.serve(1)
    resource.prlimit(process.pid, resource.RLIMIT_CORE, (0, 0))
    wait_until(lambda: node.readiness(1) == "ready", "the node does not serve")
    return process


def test_a_crash_logs_its_signal_and_addresses(node, time_limit):
    for number in signal.SIGILL, signal.SIGSEGV, signal.SIGABRT:
        process = serve(node)
        process.send_signal(number)
        assert process.wait(time_limit(1)) == -number
        report = [line for line in node.log(1) if line["msg"] == "the node has crashed"][-1]
        assert report["signal"] == number.name
    # The first address is that of the handler, and the others are behind the signal's frame.
    first, *others = report["addresses"].split()
    symbols = subprocess.check_output(["nm", "--print-size", node.binary], text=True).splitlines()
    start, size = next(
        [int(word, 16) for word in line.split()[:2]] for line in symbols if line.endswith(" report_crash")
    )
    assert start < int(first, 16) < start + size and len(others) >= 2


def test_a_crash_ends_the_process_although_its_log_takes_nothing(node, time_limit):
    log = node.directory / "n1" / "log"
    log.unlink()
    os.mkfifo(log)
    pipe = os.open(log, os.O_RDWR | os.O_NONBLOCK)
    try:
        process = serve(node)
        with contextlib.suppress(BlockingIOError):
            while os.write(pipe, b"\n"):
                pass
        process.send_signal(signal.SIGILL)
        assert process.wait(time_limit(1)) == 128 + signal.SIGILL
    finally:
        os.close(pipe)
        log.unlink()
        log.touch()
