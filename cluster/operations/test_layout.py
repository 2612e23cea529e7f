"""Replacement of a node while the cluster serves."""

import json
import shutil

import pytest
from lib.cluster import content, digest, started, wait_until

BUCKET = "ring"
MIB = 1 << 20
# Inline; a chunk and a bit more; several chunks.
SIZES = {f"small-{number:02}": 3_000 + number for number in range(20)}
SIZES |= {f"middle-{number}": MIB for number in range(8)}
SIZES |= {f"large-{number}": 9 * MIB for number in range(2)}


def seed(key):
    return sorted(SIZES).index(key)


def fill(cluster):
    cluster.s3(1).create_bucket(Bucket=BUCKET)
    for number, (key, size) in enumerate(SIZES.items()):
        body = content(seed(key), size)
        cluster.s3(1 + number % 3).put_object(Bucket=BUCKET, Key=key, Body=body)
    cluster.wait_until_replicated()


def assert_serves(cluster, *nodes):
    for node in nodes:
        s3 = cluster.s3(node, attempts=5)
        for key, size in SIZES.items():
            body = s3.get_object(Bucket=BUCKET, Key=key)["Body"].read()
            assert digest(body) == digest(content(seed(key), size)), f"{key} through n{node}"
        assert s3.list_objects_v2(Bucket=BUCKET)["KeyCount"] == len(SIZES)


def layout(cluster, *arguments, check=True, node=1):
    address = f"127.0.0.1:{cluster.base_port + 10 * (node - 1) + 1}"
    return cluster.run("layout", *arguments, "--admin", address, "--json", check=check)


def shown(cluster):
    return json.loads(layout(cluster, "show").stdout)


def states(report):
    return sorted((node["name"], node["state"]) for node in report["nodes"])


def empty(cluster, node):
    cluster.kill(node)
    shutil.rmtree(cluster.data(node))
    cluster.serve(node)
    wait_until(lambda: "not a member" in (cluster.readiness(node) or ""), "the emptied node still counts as a member")


@pytest.mark.quick
def test_an_emptied_node_is_replaced(fresh_cluster):
    """After the replacement, the new node has all rows and chunks: another node may fail."""
    cluster = fresh_cluster
    fill(cluster)
    assert states(shown(cluster)) == [("n1", "member"), ("n2", "member"), ("n3", "member")]
    empty(cluster, 2)
    before = wait_until(lambda: len((report := shown(cluster))["nodes"]) == 4 and report, "the new node is not listed")
    assert states(before) == [
        ("n1", "member"),
        ("n2", "member"),
        ("n2", "waiting"),
        ("n3", "member"),
    ]
    assert [node["up"] for node in before["nodes"] if node["name"] == "n2"] == [False, True]

    for wrong in (["replace", "n3"], ["replace", "n9"], ["add", "n1"], ["remove", "n9", "--yes"]):
        refusal = layout(cluster, *wrong, check=False)
        assert refusal.returncode == 4 and "404" in refusal.stderr, refusal.stderr
    assert layout(cluster, "remove", "n2", check=False).returncode == 2
    assert layout(cluster, "replace", "n2", node=2, check=False).returncode == 3, "the node is not a member"
    assert shown(cluster)["epoch"] == before["epoch"], "a refused change was applied"

    after = json.loads(layout(cluster, "replace", "n2").stdout)
    assert after["state"] == "stable" and after["epoch"] == before["epoch"] + 2
    assert states(after) == [("n1", "member"), ("n2", "left"), ("n2", "member"), ("n3", "member")]
    assert all(node["partitions"] == 256 for node in after["nodes"] if node["state"] == "member")
    wait_until(lambda: cluster.readiness(2) == "ready", "the new node does not serve")
    # The layout change completed only after the new node had all chunks: no need to wait for repair.
    stored = [cluster.node_total(node, "triolet_chunks_stored") for node in (1, 2, 3)]
    assert stored[1] > 0 and stored[0] == stored[1] == stored[2], stored
    assert_serves(cluster, 1, 2, 3)

    # Without one of the old nodes, every majority needs the new node.
    cluster.kill(1)
    wait_until(lambda: cluster.readiness(2) == "ready", "no quorum without n1")
    assert_serves(cluster, 2, 3)
    cluster.s3(2, attempts=5).put_object(Bucket=BUCKET, Key="new", Body=b"new")
    assert cluster.s3(3).get_object(Bucket=BUCKET, Key="new")["Body"].read() == b"new"


def test_a_node_with_a_cluster_of_its_own_is_not_added(fresh_cluster, tmp_path):
    (tmp_path / "other").mkdir()
    shutil.copy(fresh_cluster.directory / "peer_secret", tmp_path / "other")
    for other in started(tmp_path / "other", nodes=1):
        other.s3(1).create_bucket(Bucket="own")
        refused = layout(fresh_cluster, "add", f"127.0.0.1:{other.peer_port(1)}", check=False)
        assert refused.returncode == 4 and "a node of another cluster" in refused.stderr
        assert [bucket["Name"] for bucket in other.s3(1).list_buckets()["Buckets"]] == ["own"]
