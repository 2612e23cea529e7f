"""Cost of copies, measured by the nodes' metrics."""

import statistics
import time

import pytest
from lib.cluster import QUICK, QUIET, content, digest, started, wait_until
from lib.identities import Key
from lib.many_copies import copy_all, run_s5cmd, wait_until_nothing_is_left

MEBIBYTE = 1 << 20


@pytest.fixture
def quiet_cluster(tmp_path):
    yield from started(tmp_path / "quiet", environment=QUIET)


class Body:
    """A large body of repeated blocks that is never completely in memory."""

    def __init__(self, part, repetitions):
        self.part = part
        self.size = len(part) * repetitions
        self.position = 0

    def __len__(self):
        return self.size

    def read(self, count=-1):
        if count < 0:
            count = MEBIBYTE
        start = self.position % len(self.part)
        count = min(count, len(self.part) - start, self.size - self.position)
        self.position += count
        return self.part[start : start + count]

    def seek(self, offset, whence=0):
        base = {0: 0, 1: self.position, 2: self.size}[whence]
        self.position = base + offset
        return self.position

    def tell(self):
        return self.position


class Spent:
    """Changes of metrics over all nodes during a block."""

    def __init__(self, cluster):
        self.cluster = cluster

    def __enter__(self):
        # The reply to a hedged read may still be in flight after the response to a GET.
        name = "triolet_peer_body_bytes_total"
        known = None
        while (now := self.cluster.total(name)) != known:
            known = now
            time.sleep(0.05)
        self.before = self.cluster.metrics()
        self.started = time.monotonic()
        return self

    def __exit__(self, *_):
        self.seconds = time.monotonic() - self.started
        self.after = self.cluster.metrics()

    def __call__(self, name, **labels):
        def total(samples):
            return sum(value for found, those, value in samples if found == name and labels.items() <= those.items())

        return total(self.after) - total(self.before)


def moved(spent):
    """Chunk bytes moved through coordinators, between nodes and to disks."""
    return {
        "through coordinators": spent("triolet_coordinator_chunk_bytes_total"),
        "on the peer network": spent("triolet_peer_body_bytes_total"),
        "pulled": spent("triolet_node_chunk_bytes_pulled_total"),
        "written": spent("triolet_node_chunk_bytes_written_total"),
    }


@pytest.mark.parametrize("mebibytes", [256, pytest.param(1024, marks=pytest.mark.soak)])
def test_copy_by_reference_moves_no_content(quiet_cluster, mebibytes):
    cluster = quiet_cluster
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="copy-reference")
    body = Body(content(1, 16 * MEBIBYTE), mebibytes // 16)
    s3.put_object(Bucket="copy-reference", Key="large", Body=body, ContentLength=len(body))
    cluster.wait_until_replicated()
    source = {"Bucket": "copy-reference", "Key": "large"}

    times, messages = [], []
    s3 = cluster.s3(2)
    # On a busy machine hedged requests count, too, so it may take more copies. CoordinatorTests check the exact cost.
    while len(messages) < 9 or sum(count <= 20 for count in messages) < 5:
        assert len(messages) < 100, f"{messages} messages for a copy each"
        with Spent(cluster) as spent:
            s3.copy_object(Bucket="copy-reference", Key=f"copy-{len(messages)}", CopySource=source)
        times.append(spent.seconds)
        assert set(moved(spent).values()) == {0}, moved(spent)
        messages.append(spent("triolet_node_messages_total"))
    print(f"copy of {mebibytes} MiB by reference: median {statistics.median(times) * 1000:.1f} ms")
    # A copy onto itself keeps the content (Ceph 70746).
    for number in range(3):
        with Spent(cluster) as spent:
            s3.copy_object(
                Bucket="copy-reference",
                Key="copy-8",
                CopySource={"Bucket": "copy-reference", "Key": "copy-8"},
                MetadataDirective="REPLACE",
                Metadata={"number": str(number)},
            )
        assert set(moved(spent).values()) == {0}, moved(spent)
    head = cluster.s3(3).head_object(Bucket="copy-reference", Key="copy-8")
    assert head["ContentLength"] == len(body)
    tail = cluster.s3(3).get_object(Bucket="copy-reference", Key="copy-8", Range=f"bytes=-{MEBIBYTE}")
    assert tail["Body"].read() == body.part[-MEBIBYTE:]
    for key in ["large"] + [f"copy-{number}" for number in range(9)]:
        s3.delete_object(Bucket="copy-reference", Key=key)


def test_independent_copy_moves_each_chunk_once(fresh_cluster):
    cluster = fresh_cluster
    cluster.s3(1).create_bucket(Bucket="copy-independent")
    # One node lacks the source, so that it must pull its replica from another node.
    cluster.kill(3)
    data = content(2, 64 * MEBIBYTE)
    before = cluster.node_total(1, "triolet_node_chunk_bytes_written_total")
    cluster.s3(1).put_object(Bucket="copy-independent", Key="source", Body=data)
    stored = cluster.node_total(1, "triolet_node_chunk_bytes_written_total") - before
    assert 0 < stored < len(data), "half of the bytes can be compressed"
    cluster.restart(3)

    with Spent(cluster) as spent:
        answer = cluster.s3(2).copy_object(
            Bucket="copy-independent",
            Key="target",
            CopySource={"Bucket": "copy-independent", "Key": "source"},
            StorageClass="REDUCED_REDUNDANCY",
        )
    headers = answer["ResponseMetadata"]["HTTPHeaders"]
    assert headers["x-triolet-copy-mode"] == "independent"
    found = moved(spent)
    assert found["through coordinators"] == 0, found
    # Its counters restarted at zero. It pulls for the copy or for repair, and may do so after the response.
    pulled = wait_until(lambda: cluster.node_total(3, "triolet_node_chunk_bytes_pulled_total"), "node 3 pulls nothing")
    assert pulled <= 2 * stored, (found, pulled, stored)
    sent = spent("triolet_peer_body_bytes_total", direction="sent")
    assert sent <= 2 * stored, (found, stored)
    assert sent > 0 or found["pulled"] == 0, (found, stored)
    print(f"independent copy of 64 MiB: {sent / MEBIBYTE:.1f} MiB between nodes, {spent.seconds:.3f} s")
    for node in (1, 2, 3):
        answer = cluster.s3(node).get_object(Bucket="copy-independent", Key="target")
        assert digest(answer["Body"].read()) == digest(data)
    cluster.s3(1).delete_object(Bucket="copy-independent", Key="source")
    answer = cluster.s3(3).get_object(Bucket="copy-independent", Key="target")
    assert digest(answer["Body"].read()) == digest(data), "an independent copy survives its source"


@pytest.mark.slow
def test_256_clients_copy_one_object_through_all_nodes_and_leave_nothing(tmp_path):
    """cluster/bench/many-copies is the long form."""
    # A manifest has room for 60 such keys, so 2,500 copies need a second level of children.
    source, copies, body = "t" * 1_000, 2_500, content(1, 100_000)
    for cluster in started(tmp_path, environment=QUICK):
        key = Key.create(cluster)
        cluster.command("bucket", "create", "mail")
        cluster.command("key", "grant", key.access_key, "mail", "--read", "--write")
        key.s3.put_object(Bucket="mail", Key=source, Body=body)
        copy_all(cluster, key, f"mail/{source}", range(copies))
        assert cluster.total("triolet_s3_requests_total", code="500") == 0
        key.s3.delete_object(Bucket="mail", Key=source)
        for number in 0, copies - 1:
            assert key.s3.get_object(Bucket="mail", Key=f"{source}-{number}")["Body"].read() == body
        assert cluster.total("triolet_chunks_stored") == 3
        run_s5cmd(cluster, key, ["rm s3://mail/*"])
        wait_until_nothing_is_left(cluster, 240)
