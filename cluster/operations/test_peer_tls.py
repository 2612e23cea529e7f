"""Encryption between nodes: what a capture of the peer ports shows, and a change of the mode node by node."""

import contextlib
import os
import socket
import threading

import pytest

from lib.cluster import started, wait_until

ETH_P_IP = 0x0800


@pytest.fixture
def own_cluster(tmp_path):
    yield from started(tmp_path / "tls")


@contextlib.contextmanager
def captured(cluster):
    """Yields a list that gets the TCP packets from and to the peer ports."""
    ports, packets, over = {cluster.peer_port(node).to_bytes(2, "big") for node in (1, 2, 3)}, [], threading.Event()
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_IP)) as capture:
        capture.bind(("lo", ETH_P_IP))
        capture.settimeout(0.2)

        def read():
            while not over.is_set():
                with contextlib.suppress(TimeoutError):
                    packet = capture.recv(1 << 17)
                    if {packet[20:22], packet[22:24]} & ports:
                        packets.append(packet)

        reader = threading.Thread(target=read)
        reader.start()
        try:
            yield packets
        finally:
            over.set()
            reader.join()


def is_readable(cluster):
    """Whether a capture shows the content or the name of new objects; it may lose packets, so there are many."""
    marker, s3 = os.urandom(16).hex(), cluster.s3(1)
    with captured(cluster) as packets:
        for size in [100, 10_000, 300_000] * 10:
            body = os.urandom(size) + marker.encode() + os.urandom(size)
            s3.put_object(Bucket="wire", Key=marker, Body=body)
            assert cluster.s3(2).get_object(Bucket="wire", Key=marker)["Body"].read() == body
    assert len(packets) > 30
    return any(marker.encode() in packet for packet in packets)


def test_tls_is_switched_on_node_by_node_and_then_hides_everything(own_cluster):
    cluster = own_cluster
    cluster.s3(1).create_bucket(Bucket="wire")
    assert is_readable(cluster), "on loopback TLS is off"
    for mode in ("preferred", "required"):
        for node in (1, 2, 3):
            cluster.kill(node)
            cluster.environment = {"TRIOLET_PEER_TLS": mode}
            cluster.serve(node)
            cluster.environment = {}
            wait_until(lambda: cluster.readiness(node) == "ready", f"node {node} is ready with {mode}")
            cluster.s3(node).put_object(Bucket="wire", Key="during", Body=os.urandom(9 << 20))
    assert not is_readable(cluster)
    assert cluster.total("triolet_peer_connections_total", tls="true") > 0 == cluster.total("triolet_peer_connections_total", tls="false")
