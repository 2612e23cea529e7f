"""Copies of one object by s5cmd, through all nodes at once: for `cluster/bench/many-copies` and its test."""

import os
import subprocess
import sys
from pathlib import Path

from .cluster import Cluster, wait_until
from .identities import Key
from .rows import change_rows

S5CMD = Path(sys.executable).with_name("s5cmd")
CLIENTS = 256
MANIFEST_ROW = 0x20
# A row begins with its seal and two ballots. The register's value follows: version, flags (docs/format/metadata.md).
FLAGS_OFFSET, TOMBSTONE_FLAG = 5 + 2 * 16 + 1, 1


def run_s5cmd(cluster: Cluster, key: Key, commands: list[str], retries: int = 10) -> None:
    """Spreads commands and CLIENTS over the nodes. Tests need the retries, since a node on a busy machine sheds load."""
    processes = []
    for index in range(cluster.nodes):
        script = cluster.directory / f"s5cmd-{index}"
        script.write_text("".join(f"{command}\n" for command in commands[index :: cluster.nodes]))
        workers = len(range(index, CLIENTS, cluster.nodes))
        options = [
            f"--endpoint-url={cluster.endpoint(index + 1)}",
            f"--numworkers={workers}",
            f"--retry-count={retries}",
        ]
        variables = os.environ | key.variables | {"AWS_REGION": "local"}
        processes.append(subprocess.Popen([S5CMD, *options, "--log=error", "run", script], env=variables))
    assert [process.wait() for process in processes] == [0] * cluster.nodes, "s5cmd has got errors"


def copy_all(cluster: Cluster, key: Key, source: str, numbers: range, retries: int = 10) -> None:
    """Copies the object BUCKET/KEY to BUCKET/KEY-NUMBER."""
    run_s5cmd(cluster, key, [f"cp s3://{source} s3://{source}-{number}" for number in numbers], retries)


def live_manifests(cluster: Cluster) -> int:
    """Counts the manifests that are no tombstones on a majority of the nodes, which have to be stopped."""
    found: list[bytes] = []

    def collect(key: bytes, row: bytes) -> None:
        if key[0] == MANIFEST_ROW and len(row) > FLAGS_OFFSET and not row[FLAGS_OFFSET] & TOMBSTONE_FLAG:
            found.append(key)

    for node in range(1, cluster.nodes + 1):
        change_rows(cluster.data(node), collect)
    return sum(2 * found.count(key) > cluster.nodes for key in set(found))


def wait_until_nothing_is_left(cluster: Cluster, seconds: int) -> None:
    """Waits for the garbage collection of a cluster without objects, and stops it."""
    wait_until(lambda: cluster.total("triolet_chunks_stored") == 0, "chunks without an object", seconds)

    def has_no_manifest() -> bool:
        cluster.up()
        cluster.wait_for_steps("collect-garbage", 2)
        cluster.down()
        return live_manifests(cluster) == 0

    wait_until(has_no_manifest, "manifests without an object", seconds)
