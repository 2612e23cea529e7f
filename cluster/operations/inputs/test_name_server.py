"""A cluster whose nodes know each other by name outlasts a silent name server: docs/protocol/network.md, "Names"."""

import os
import socket
import struct
import subprocess
import sys
import threading
from pathlib import Path

import pytest
from lib.cluster import BINARY, Cluster, wait_until

pytestmark = pytest.mark.system


class NameServer:
    """Answers each question for an IPv4 address with 127.0.0.1, unless it `is_silent`."""

    def __init__(self):
        self.is_silent, self.socket = False, socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            query, sender = self.socket.recvfrom(512)
            question = query[12 : query.index(0, 12) + 5]
            answers = [struct.pack(">3HIH4B", 0xC00C, 1, 1, 0, 4, 127, 0, 0, 1)] if question[-3] == 1 else []
            head = query[:2] + struct.pack(">5H", 0x8180, 1, len(answers), 0, 0)
            if not self.is_silent:
                self.socket.sendto(b"".join([head, question, *answers]), sender)


def test_nodes_find_each_other_at_their_last_addresses(tmp_path):
    """Runs `main` in a network of its own, which has only the loopback interface."""
    (tmp_path / "resolv.conf").write_text("nameserver 127.0.0.1\n")
    script = 'ip link set lo up && mount --bind "$3/resolv.conf" /etc/resolv.conf && exec "$@"'
    command = ["unshare", "--mount", "--net", "sh", "-c", script, "sh", sys.executable, __file__, tmp_path]
    variables = os.environ | {"PYTHONPATH": str(Path(__file__).parents[2]), "TEST_BINARY": BINARY}
    subprocess.run(command, env=variables, check=True)


def main(folder):
    names, cluster = NameServer(), Cluster(folder / "cluster")
    try:
        cluster.up()
        for node in 1, 2, 3:
            cluster.command("layout", "set", f"n{node}", "--address", f"n{node}.test:{cluster.peer_port(node)}")
        for is_silent in False, True:
            names.is_silent = is_silent
            cluster.down()
            for node in 1, 2, 3:
                # Both versions of IP, as in the chart.
                cluster.node_environment[node] = {
                    "TRIOLET_S3_LISTEN": f"[::]:{cluster.base_port + 10 * (node - 1)}",
                    "TRIOLET_PEER_LISTEN": f"[::]:{cluster.peer_port(node)}",
                    "TRIOLET_PEER_ADVERTISE": f"n{node}.test:{cluster.peer_port(node)}",
                    "TRIOLET_PEER_SEEDS": ",".join(f"n{seed}.test:{cluster.peer_port(seed)}" for seed in (1, 2, 3)),
                }
                cluster.serve(node)
            wait_until(lambda: all(cluster.readiness(node) == "ready" for node in (1, 2, 3)), "a node is not ready")
            cluster.s3(1).create_bucket(Bucket=f"silent-{is_silent}".lower())
            files = [cluster.data(node) / "addresses" for node in (1, 2, 3)]
            wait_until(
                lambda files=files: all(file.exists() and file.read_text().count(".test") >= 2 for file in files),
                "the addresses are not stored",
            )
        wait_until(lambda: "name server (DNS)" in cluster.command("status", check=False).stdout, "status is silent")
    finally:
        cluster.down()


if __name__ == "__main__":
    main(Path(sys.argv[1]))
