"""A node that is put back to a snapshot does not vote (docs/protocol/registers.md, "Rollback detection")."""

import shutil
import subprocess

from lib.cluster import code, wait_until
from lib.faults import paused


def wait_for_heartbeats(cluster, node):
    """Until the node has got heartbeats that were sent after this call."""

    def count():
        return cluster.node_total(node, "triolet_node_messages_total", kind="heartbeat")

    before = count()
    for number in range(10_000):
        cluster.s3(1).put_object(Bucket="bucket", Key="tick", Body=b"%d" % number)
        if count() >= before + 3:
            return


def test_a_snapshot_of_a_running_node_is_refused_also_after_its_peers_restart(fresh_cluster, tmp_path):
    cluster = fresh_cluster
    s3 = cluster.s3(1)
    # A write is acknowledged when a majority has it. Without node 3, node 2 is a part of that majority.
    cluster.kill(3)
    s3.create_bucket(Bucket="bucket")
    with paused(cluster, 2):
        subprocess.run(["cp", "-a", "--sparse=always", cluster.data(2), tmp_path / "snapshot"], check=True)
    wait_until(lambda: not code(s3.put_object, Bucket="bucket", Key="key", Body=b"new"), "node 2 does not resume")
    wait_for_heartbeats(cluster, 1)
    for node in (1, 2):
        cluster.kill(node)

    shutil.rmtree(cluster.data(2))
    shutil.copytree(tmp_path / "snapshot", cluster.data(2))
    for node in (1, 3):
        cluster.serve(node)
    wait_until(lambda: cluster.readiness(1) == cluster.readiness(3) == "ready", "the others are ready")
    for _ in range(2):
        assert cluster.serve(2).wait(60) == 5
    assert "triolet layout replace" in (cluster.directory / "n2/log").read_text()
    assert cluster.s3(3).get_object(Bucket="bucket", Key="key")["Body"].read() == b"new"
    # The snapshot is still a backup.
    assert (
        "found: 1 buckets"
        in cluster.run("salvage", str(tmp_path / "snapshot"), "--to", str(tmp_path / "out"), check=False).stdout
    )
