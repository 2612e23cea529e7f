"""Encryption between nodes: what a recording of the peer ports shows, and a change of the mode node by node."""

import os

import pytest
from lib.cluster import wait_until
from lib.relay import Recording, relayed


@pytest.fixture
def recording(fresh_cluster):
    with relayed(fresh_cluster, (1, 2, 3), Recording()) as relay:
        yield relay


def is_readable(cluster, recording):
    """Whether the traffic between nodes shows the content or the name of new objects."""
    marker = os.urandom(16).hex()
    before = sum(map(len, recording.streams))
    for size in (100, 10_000, 300_000):
        body = os.urandom(size) + marker.encode() + os.urandom(size)
        cluster.s3(1).put_object(Bucket="wire", Key=marker, Body=body)
        assert cluster.s3(2).get_object(Bucket="wire", Key=marker)["Body"].read() == body
    assert sum(map(len, recording.streams)) - before > 600_000
    return any(marker.encode() in stream for stream in recording.streams)


def test_tls_is_switched_on_node_by_node_and_then_hides_everything(fresh_cluster, recording):
    cluster = fresh_cluster
    cluster.s3(1).create_bucket(Bucket="wire")
    assert is_readable(cluster, recording), "on loopback TLS is off"
    for mode in ("preferred", "required"):
        for node in (1, 2, 3):
            cluster.kill(node)
            cluster.environment = {"TRIOLET_PEER_TLS": mode}
            cluster.serve(node)
            cluster.environment = {}
            wait_until(lambda: cluster.readiness(node) == "ready", f"node {node} is ready with {mode}")
            cluster.s3(node).put_object(Bucket="wire", Key="during", Body=os.urandom(9 << 20))
    assert not is_readable(cluster, recording)
    assert (
        cluster.total("triolet_peer_connections_total", tls="true")
        > 0
        == cluster.total("triolet_peer_connections_total", tls="false")
    )
