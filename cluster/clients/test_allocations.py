"""A signed HEAD makes few heap allocations at the node that receives it."""

import subprocess
import sys
import time
from pathlib import Path

import pytest

from cluster import QUIET, content, started, wait_until
from fast import FastClient

# 79.7 on an idle machine. Timers add up to four on a slow one.
ALLOCATIONS_MAX = 84
REQUESTS = 500
ROUNDS = 5
KEY = "photos/2026/cat.jpg"


@pytest.fixture
def quiet_cluster(tmp_path):
    yield from started(tmp_path / "quiet", environment=QUIET)


def test_allocations_of_a_head(quiet_cluster, tmp_path):
    cluster = quiet_cluster
    library, counter = tmp_path / "allocations.so", tmp_path / "allocations"
    source = Path(__file__).with_name("allocations.c")
    subprocess.run(["cc", "-O1", "-Wall", "-shared", "-fPIC", "-o", library, source], check=True)
    counter.write_bytes(bytes(8))
    # Before the restart, after which a replica refuses writes for up to a second.
    cluster.s3(1).create_bucket(Bucket="counted")
    cluster.s3(1).put_object(Bucket="counted", Key=KEY, Body=content(1, 1024))
    time.sleep(0.5)
    cluster.kill(1)
    cluster.environment = QUIET | {"LD_PRELOAD": str(library), "ALLOCATIONS_FILE": str(counter)}
    cluster.serve(1)
    cluster.environment = QUIET
    wait_until(lambda: cluster.readiness(1) == "ready", "node 1 is ready")
    client = FastClient(cluster.host(1), cluster.keys())

    def allocations_of(work):
        before = int.from_bytes(counter.read_bytes(), sys.byteorder)
        work()
        return int.from_bytes(counter.read_bytes(), sys.byteorder) - before

    def heads():
        for _ in range(REQUESTS):
            client.request("HEAD", f"/counted/{KEY}")

    # After its start a node computes the digests of its rows.
    wait_until(lambda: allocations_of(lambda: time.sleep(0.3)) < REQUESTS, "node 1 is idle")
    # Other background work and hedged requests only add to a round.
    allocations = min(allocations_of(heads) for _ in range(ROUNDS)) / REQUESTS
    client.close()
    print(f"allocations of a HEAD: {allocations:.1f}")
    assert allocations >= 1, "the counter is not loaded"
    assert allocations <= ALLOCATIONS_MAX
