"""Cases 101 to 106: slow and failing copies, node failures and disconnected clients.

Copies by reference are too fast to disturb. These are independent copies; a gate in front of two nodes delays them.
"""

import contextlib
import http.client
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ConnectionClosedError
from lib.cluster import content, digest, wait_until
from lib.drivers import AwsCli
from lib.faults import DECLARATION, paused, read_until_spaces
from lib.relay import PullGate, relayed
from mounts import S3fs
from world import World, cases_cluster

MIB = 1 << 20
LARGE = content(101, 24 * MIB)
REDUCED = {"x_amz_storage_class": "REDUCED_REDUNDANCY"}


@pytest.fixture(scope="module")
def gated(tmp_path_factory):
    """A cluster whose nodes 2 and 3 are behind its `gate`."""
    for cluster in cases_cluster(tmp_path_factory.mktemp("gated")):
        with relayed(cluster, (2, 3), PullGate()) as gate:
            cluster.gate = gate
            yield cluster


@pytest.fixture
def world(request):
    """A world with S/large of 24 MiB; in the cluster `gated` if the test uses that."""
    world = World(request.getfixturevalue("gated" if "gated" in request.fixturenames else "broken"))
    world.writer.put(world.S, "large", LARGE).succeeds()
    world.large = f"/{world.S}/large"
    yield world
    wait_until(lambda: world.cluster.total("triolet_copy_in_progress") == 0, "a copy does not end")
    for bucket in (world.S, world.D):
        for key in world.reader.get(bucket).texts("Key"):
            world.reader.delete(bucket, key)


def begun(world, key="c"):
    """Sends an independent copy to node 1; returns the connection with the unread response."""
    return world.alice(1).send(
        "PUT",
        f"/{world.D}/{key}",
        {"x-amz-copy-source": f"{world.S}/large", "x-amz-storage-class": "REDUCED_REDUNDANCY"},
    )


def is_old_or_whole(world, key="c", old=None):
    """Checks that D/key is absent, has `old`, or the complete source."""
    found = world.reader.get(world.D, key)
    if found.status == 404:
        assert old is None
    else:
        assert found.succeeds().body in (LARGE, old)


def test_101_slow_copy_is_kept_alive(world, gated, checks_limits):
    """A slow copy starts its response after 2.5 s and sends whitespace every 10 s"""
    s3 = world.s3(1, read_timeout=8 if checks_limits else 60)
    with ThreadPoolExecutor(1) as pool, gated.gate.closed():
        by_boto3 = pool.submit(
            s3.copy_object,
            Bucket=world.D,
            Key="boto3",
            StorageClass="REDUCED_REDUNDANCY",
            CopySource={"Bucket": world.S, "Key": "large"},
        )
        wait_until(lambda: gated.node_total(1, "triolet_copy_in_progress") == 1, "the copy of boto3 does not begin")
        times = [time.monotonic()]
        response = begun(world).getresponse()
        assert response.status == 200
        times.append(time.monotonic())
        body = b""
        for _ in range(3 if checks_limits else 1):
            body += read_until_spaces(response)
            times.append(time.monotonic())
    body += response.read()
    assert by_boto3.result()["CopyObjectResult"]["ETag"]
    if checks_limits:
        assert 2.4 < times[1] - times[0] < 8
        assert times[-1] - times[0] > 14, "the copy was not slow enough"
        assert max(later - earlier for earlier, later in zip(times, times[1:])) < 10
    assert body.startswith(DECLARATION)
    rest = body.removeprefix(DECLARATION)
    assert rest.startswith(b"  "), "several signs of life"
    assert rest.lstrip(b" ").startswith(b"<CopyObjectResult xmlns=")
    world.cluster.wait_until_writable(world.S)
    for key in ("c", "boto3"):
        assert digest(world.bytes_of(world.D, key)) == digest(LARGE)


@pytest.mark.parametrize("mounts", [False, pytest.param(True, marks=pytest.mark.system)])
def test_102_failure_behind_the_beginning_of_an_answer(world, gated, tmp_path, mounts):
    """A copy that fails after its 200 breaks the connection: boto3 raises, moves of aws-cli and s3fs keep the source"""
    for key in ("aws", "s3fs"):
        world.copier.copy(world.large, world.S, key).copied()
    world.writer.put(world.D, "old", b"old").succeeds()
    aws = AwsCli(world.cluster, tmp_path / "aws")
    aws.extra = {
        "AWS_MAX_ATTEMPTS": "1",
        "AWS_ACCESS_KEY_ID": "AKIAALICE",
        "AWS_SECRET_ACCESS_KEY": "alices-secret",
    }
    aws.configure(multipart_threshold="4GB")
    options = ("-o", "storage_class=reduced_redundancy", "-o", "retries=1")
    mount = S3fs(world, tmp_path, world.S, 1, *options) if mounts else contextlib.nullcontext()

    def moved_by_aws():
        with pytest.raises(AssertionError):
            aws.aws(
                1,
                "mv",
                "--storage-class",
                "REDUCED_REDUNDANCY",
                f"s3://{world.S}/aws",
                f"s3://{world.D}/aws",
            )

    def moved_by_s3fs():
        result = subprocess.run(["mv", mount.path / "s3fs", mount.path / "moved"], capture_output=True, timeout=120)
        assert result.returncode != 0

    def copied_by_boto3():
        with pytest.raises(ConnectionClosedError):
            world.s3(1).copy_object(
                Bucket=world.D,
                Key="boto3",
                StorageClass="REDUCED_REDUNDANCY",
                CopySource={"Bucket": world.S, "Key": "large"},
            )

    clients = [moved_by_aws, *([moved_by_s3fs] if mounts else []), copied_by_boto3]
    with mount, ThreadPoolExecutor(3) as pool, gated.gate.closed():
        others = []
        # The program that starts most slowly is first, so that no copy times out while it waits for the others.
        for client in clients:
            others.append(pool.submit(client))
            wait_until(lambda: gated.node_total(1, "triolet_copy_in_progress") >= len(others), "a copy does not begin")
        # This copy is the last one, so the responses of all have begun when it gets spaces.
        answer = begun(world, "old").getresponse()
        body = read_until_spaces(answer)
        with paused(gated, 2, 3):
            with pytest.raises((http.client.IncompleteRead, ConnectionError)):
                while data := answer.read1(65536):
                    body += data
                raise AssertionError(f"the answer ends as if it were whole: {body}")
            for other in others:
                other.result()
    assert answer.status == 200
    rest = body.removeprefix(DECLARATION).lstrip(b" ")
    assert rest.startswith(b"<Error><Code>") and rest.endswith(b"</Error>"), body
    assert b"xmlns" not in body
    world.cluster.wait_until_writable(world.S)
    for key in ("aws", "s3fs"):
        assert world.head(world.S, key)["content-length"] == str(len(LARGE))
    world.is_absent(world.S, "moved")
    for key in ("aws", "boto3"):
        world.is_absent(world.D, key)
    assert world.bytes_of(world.D, "old") == b"old"


def test_103_node_dies_behind_the_beginning_of_an_answer(world, gated):
    """A node crash after the 200 resets the connection; a retry through another node succeeds"""
    world.writer.put(world.D, "c", b"old").succeeds()
    with gated.gate.closed():
        answer = begun(world).getresponse()
        assert answer.status == 200
        world.cluster.kill(1)
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            answer.read()
    wait_until(lambda: world.reader.head(world.D, "c").status == 200, "others answer")
    is_old_or_whole(world, old=b"old")
    wait_until(
        lambda: world.alice(2).copy(world.large, world.D, "c", **REDUCED).status == 200,
        "another node makes the copy",
    )
    assert digest(world.bytes_of(world.D, "c")) == digest(LARGE)
    world.cluster.restart(1)
    world.cluster.wait_until_writable(world.S)


def test_104_node_away_during_a_copy(world, time_limit):
    """Copies succeed with a node down, which gets its replicas after its restart"""
    cluster = world.cluster
    cluster.kill(3)
    data = content(104, 9 * MIB)
    world.writer.put(world.S, "s", data).succeeds()
    answer = world.copier.copy(f"{world.S}/s", world.D, "c", x_triolet_copy_mode="independent").copied()
    assert answer.headers["x-triolet-copy-mode"] == "independent"
    world.copier.copy(f"{world.S}/s", world.D, "d").copied()
    cluster.restart(3)
    # Three nodes, three replicas: every node has all STANDARD objects.
    world.writer.delete(world.S, "large").succeeds(204)

    def is_repaired():
        stored = [cluster.node_total(node, "triolet_chunks_stored") for node in (1, 2, 3)]
        return stored[0] > 0 and len(set(stored)) == 1

    wait_until(is_repaired, "repair brings back three replicas", within=time_limit(30))
    cluster.kill(1)
    for key in "cd":
        wait_until(lambda: world.reader.head(world.D, key).status == 200, "node 3 answers")
        assert world.bytes_of(world.D, key) == data
    cluster.restart(1)
    world.cluster.wait_until_writable(world.S)


def test_105_no_majority(world, time_limit):
    """Without a majority a copy fails, changes nothing and leaks nothing"""
    world.writer.put(world.D, "c", b"old").succeeds()
    before = world.stored_bytes()
    for node in (2, 3):
        world.cluster.kill(node)
    for headers in ({}, REDUCED):
        answer = world.alice(1).copy(world.large, world.D, "c", **headers)
        if answer.status == 200:
            assert answer.root.tag == "Error"
        else:
            assert answer.status in (500, 503) and answer.root.tag == "Error"
    for node in (2, 3):
        world.cluster.restart(node)
    world.cluster.wait_until_writable(world.S)
    assert world.bytes_of(world.D, "c") == b"old"
    world.wait_until_freed(before, within=time_limit(30))
    world.writer.delete(world.S, "large").succeeds(204)
    world.wait_until_freed(before - 3 * len(LARGE) // 2, within=time_limit(30))


def test_106_client_goes_away_during_a_copy(world, gated, time_limit):
    """A disconnected client leaves the old or the complete new object, and no references"""
    before = world.stored_bytes()
    with gated.gate.closed():
        connection = begun(world)
        assert connection.getresponse().status == 200
        connection.sock.shutdown(socket.SHUT_RDWR)
        connection.close()
    world.cluster.wait_until_writable(world.S)
    wait_until(lambda: world.cluster.total("triolet_copy_in_progress") == 0, "the copy is given up")
    is_old_or_whole(world)
    world.writer.delete(world.D, "c").succeeds(204)
    world.wait_until_freed(before, within=time_limit(30))
    world.writer.delete(world.S, "large").succeeds(204)
    world.wait_until_freed(before - 3 * len(LARGE) // 2, within=time_limit(30))
