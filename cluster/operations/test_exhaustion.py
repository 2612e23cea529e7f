"""Resource exhaustion and crashes caused by one client do not affect other clients."""

import contextlib
import os
import resource
import signal
import socket

import pytest
from lib.cluster import content, digest, wait_until
from test_peer_port import is_closed

SILENT = 1_100
# Less than a node's idle timeout.
PATIENT = {"attempts": 1, "read_timeout": 30}


def assert_serves(s3, bucket):
    for number in range(10):
        data = content(number, 10_000)
        s3.put_object(Bucket=bucket, Key="k", Body=data)
        assert digest(s3.get_object(Bucket=bucket, Key="k")["Body"].read()) == digest(data)


def test_silent_connections(cluster):
    """Repeated batches of 1,100 idle connections do not block a port"""
    s3 = cluster.s3(1, **PATIENT)
    s3.create_bucket(Bucket="silent")
    base = cluster.base_port
    for port in (base, base + 1, base + 2, base):
        silent = [socket.create_connection(("127.0.0.1", port), source_address=("127.0.0.2", 0)) for _ in range(SILENT)]
        try:
            assert_serves(s3, "silent")
            assert_serves(cluster.s3(1, **PATIENT), "silent")
            assert cluster.readiness(1) == "ready"
            for name in ("s3", "admin", "peer"):
                assert cluster.node_total(1, "triolet_connections_open", port=name) <= 1_024
        finally:
            for connection in silent:
                connection.close()
    for name in ("s3", "admin", "peer"):
        dropped = cluster.node_total(1, "triolet_connections_dropped_total", port=name)
        assert dropped > 0, name


def test_pipelining_without_reading(fresh_cluster):
    """A node stops answering a client that reads no responses, instead of buffering them"""
    request, count = b"GET / HTTP/1.1\r\nHost: x\r\nPadding: " + b"x" * 500 + b"\r\n\r\n", 100_000
    with socket.create_connection(("127.0.0.1", fresh_cluster.base_port), timeout=3) as client:
        with pytest.raises(TimeoutError):
            for _ in range(count):
                client.sendall(request)
        # The buffers of the sockets take some megabytes of responses.
        assert fresh_cluster.node_total(1, "triolet_s3_requests_total") < count / 2


def test_crash(fresh_cluster, time_limit):
    """A trap ends a node immediately: its connections close, and no requests are sent to it"""
    cluster = fresh_cluster
    s3 = cluster.s3(1, **PATIENT)
    s3.create_bucket(Bucket="crash")
    with socket.create_connection(("127.0.0.1", cluster.base_port + 10)) as client:
        os.kill(cluster.pid(2), signal.SIGTRAP)
        assert is_closed(client, within=time_limit(8))
    assert_serves(s3, "crash")
    log = (cluster.directory / "n2" / "log").read_text(errors="replace")
    # The node writes one line of its own, and the Swift runtime writes no report.
    assert log.count("crashed") == log.count('"msg":"the node has crashed"') == 1 and "Backtrace" not in log
    cluster.restart(2)
    wait_until(lambda: cluster.readiness(2) == "ready", "n2 does not serve again")
    assert_serves(cluster.s3(2, **PATIENT), "crash")


def test_open_files(cluster):
    """Connections do not exhaust a node's file descriptors, even if its shell has a low limit"""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, hard))
    try:
        cluster.restart(3)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
    assert resource.prlimit(cluster.pid(3), resource.RLIMIT_NOFILE)[0] >= min(hard, 2_048)


def test_tasks_run_on_event_loops(cluster):
    """The program as it is linked leaves libdispatch's pool idle, whose threads then end (decision 3)"""

    def pool():
        names = []
        for file in cluster.process(1).glob("task/*/comm"):
            # A thread may end after it was listed.
            with contextlib.suppress(OSError):
                names.append(file.read_text())
        assert any(name.startswith("NIO") for name in names)
        # A thread of the pool has the last 15 bytes of its queue's label as its name.
        return [name for name in names if name.endswith("default-qos\n")]

    wait_until(lambda: not pool(), "tasks keep the threads of libdispatch busy")
