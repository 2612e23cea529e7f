"""A node whose clock is far off is not ready, and says so."""

import subprocess
from pathlib import Path

import pytest
from lib.cluster import started, wait_until

SOURCE = Path(__file__).resolve().parents[2] / "Tests/Chaos/triolet-chaos/clock/clock.c"


@pytest.fixture
def own_cluster(tmp_path):
    yield from started(tmp_path / "clocks")


def test_a_node_with_a_wrong_clock_is_not_ready(own_cluster, tmp_path):
    cluster, library = own_cluster, tmp_path / "clock.so"
    subprocess.run(["cc", "-O1", "-shared", "-fPIC", "-o", library, SOURCE, "-ldl"], check=True)

    def restart(seconds):
        cluster.kill(3)
        cluster.environment = {"LD_PRELOAD": str(library), "CHAOS_SKEW": str(seconds)}
        cluster.serve(3)
        cluster.environment = {}

    def near(name, node, seconds):
        return abs(cluster.node_total(node, f"triolet_clock_{name}_seconds") - seconds) < 2

    def warns(text):
        return any(text in line["msg"] and line["level"] == "warning" for line in cluster.log(3))

    restart(-1_200)
    wait_until(lambda: "s behind the other nodes" in (cluster.readiness(3) or ""), "node 3 names its clock")
    assert near("skew", 3, -1_200)
    wait_until(lambda: warns("the clock is over 5 minutes off"), "node 3 warns")
    wait_until(lambda: near("spread", 1, 1_200), "node 1 has read the clock")
    assert near("skew", 1, 0) and cluster.readiness(1) == "ready"

    restart(-120)
    wait_until(lambda: warns("the clock differs from the other nodes"), "node 3 warns again")
    wait_until(lambda: cluster.readiness(3) == "ready", "node 3 is ready")
    assert cluster.s3(3).list_buckets()["Buckets"] == []
