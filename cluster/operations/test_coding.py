"""Erasure-coded buckets and several disks a node (docs/operate/erasure-coding.md, docs/operate/disks.md).

CODED_MIB is the size of the large objects; `cluster/test coding` runs these tests with 1 GiB, and prints their figures.
"""

import fcntl
import hashlib
import http.client
import itertools
import json
import os
import re
import resource
import shutil
import struct
import subprocess
import threading
import time

import pytest
from lib.cluster import QUICK, Cluster, content, wait_until
from lib.disks import disk_list, start_again, stripes, wait_for_repair, with_disks
from lib.drivers import AwsCli

MIB = 1 << 20
SIZE = int(os.environ.get("CODED_MIB", 40)) * MIB
SETTINGS = QUICK | {"TRIOLET_TUNING_DISK_RESERVE": "16MiB"}


def stored(cluster, nodes=None):
    return cluster.total("triolet_chunks_stored_bytes", nodes)


def sha256(s3, bucket, key):
    digest = hashlib.sha256()
    for piece in s3.get_object(Bucket=bucket, Key=key)["Body"].iter_chunks(4 * MIB):
        digest.update(piece)
    return digest.hexdigest()


def enable(cluster):
    assert "any one node" in cluster.command("code", "enable", "4+2", "--default").stdout
    cluster.s3(1).create_bucket(Bucket="coded")


@pytest.fixture(scope="module")
def large(tmp_path_factory):
    """A file of random bytes, and its SHA-256."""
    path, digest = tmp_path_factory.mktemp("large") / "random", hashlib.sha256()
    with open(path, "wb") as file:
        for _ in range(SIZE // MIB):
            file.write(piece := os.urandom(MIB))
            digest.update(piece)
    yield path, digest.hexdigest()
    path.unlink()


def put(s3, path, bucket, key):
    with open(path, "rb") as file:
        s3.put_object(Bucket=bucket, Key=key, Body=file)


@pytest.fixture(scope="module")
def coded(tmp_path_factory, large):
    """Three nodes with two disks each, and the large file in the bucket "coded": as "put", and as "parts" by aws-cli."""
    directory = tmp_path_factory.mktemp("coded")
    with with_disks(directory, 2, SETTINGS) as cluster:
        enable(cluster)
        cluster.aws = AwsCli(cluster, directory)
        put(cluster.s3(1), large[0], "coded", "put")
        cluster.aws.put(2, large[0], "coded", "parts")
        wait_for_repair(cluster)
        yield cluster


def check(cluster, node, large, keys=("put", "parts")):
    assert [sha256(cluster.s3(node), "coded", key) for key in keys] == [large[1]] * len(keys)


def wait_for_spread(cluster, node):
    """Waits until both disks of a node have one chunk of each stripe; short stripes may make a difference."""

    def is_even():
        first, second = (report["chunks"] for report in disk_list(cluster, node))
        return abs(first - second) <= 2

    wait_until(is_even, "the chunks of each stripe are moved apart", 120)


@pytest.mark.quick
def test_coded_objects_take_half_the_space_and_are_read_with_each_node_down(coded, large):
    print(f"\nbytes per byte: {stored(coded) / (2 * SIZE):.3f}")
    assert stored(coded) <= 2 * 1.55 * SIZE
    assert not any(list((coded.data(node) / "chunks").glob("volume-*")) for node in (1, 2, 3))
    for node in (1, 2, 3):
        coded.kill(node)
        check(coded, node % 3 + 1, large)
        assert coded.node_total(node % 3 + 1, "triolet_degraded_reads_total") > 0
        start_again(coded, node)


@pytest.mark.slow
def test_copies_of_aws_cli_stay_free_between_both_forms(coded, large):
    s3 = coded.s3(1)
    s3.create_bucket(Bucket="plain")
    assert "stored as replicas" in coded.command("bucket", "set", "plain", "--code", "replicas").stdout
    put(s3, large[0], "plain", "source")
    wait_for_repair(coded)
    copies = [
        ("coded/put", "coded/a"),
        ("coded/put", "plain/b"),
        ("plain/b", "coded/c"),
        ("coded/parts", "plain/d"),
        ("plain/source", "coded/e"),
    ]
    for is_down in (False, True):
        if is_down:
            coded.kill(3)
        for source, target in copies:
            before = stored(coded, [1, 2])
            coded.aws.aws(1, "cp", f"s3://{source}", f"s3://{target}")
            assert stored(coded, [1, 2]) - before < MIB / 2, (source, target)
    check(coded, 2, large, ["c", "e"])
    start_again(coded, 3)
    for name in [target for _, target in copies] + ["plain/source"]:
        s3.delete_object(Bucket=name.split("/")[0], Key=name.split("/")[1])
    wait_until(lambda: stored(coded) <= 2 * 1.55 * SIZE, "the replicated content is deleted", 120)


def test_two_directories_of_three_restore_everything(coded, large, tmp_path):
    coded.down()
    places = {node: [str(path) for path in [coded.data(node), *coded.disks[node]]] for node in (1, 2, 3)}
    try:
        for first, second in itertools.combinations(places, 2):
            coded.run("salvage", *places[first], *places[second], "--to", str(tmp_path / "files"))
            for key in ("put", "parts"):
                with open(tmp_path / "files/objects/coded" / key, "rb") as file:
                    assert hashlib.file_digest(file, "sha256").hexdigest() == large[1]
            shutil.rmtree(tmp_path / "files")
        alone = coded.run("salvage", *places[1], "--to", str(tmp_path / "files"), check=False)
        assert alone.returncode == 3 and "missing: coded/put" in alone.stdout
        no_disks = coded.run("salvage", places[1][0], places[2][0], "--to", str(tmp_path / "none"), check=False)
        assert no_disks.returncode == 3 and "node.disks" in no_disks.stdout

        new = Cluster(tmp_path / "new")
        new.up()
        try:
            new.kill(1)
            new.run(
                "recover",
                "--config",
                str(new.directory / "n1/triolet.yaml"),
                "--from",
                *places[1],
                *places[3],
                "--accept-data-loss",
            )
            new.restart(1)
            check(new, 1, large)
            wait_for_repair(new)
            assert stored(new) <= 2 * 1.55 * SIZE
        finally:
            new.down()
            shutil.rmtree(new.directory)
    finally:
        start_again(coded, 1, 2, 3)


def test_a_disk_that_is_not_mounted_is_not_written_and_returns_without_second_copies(coded, large):
    wait_for_repair(coded)
    disk, before = coded.disks[2][0], stored(coded, [2])
    coded.kill(2)
    disk.rename(disk.with_name("away"))
    disk.mkdir()
    start_again(coded, 2)
    assert [report["state"] for report in disk_list(coded, 2)] == ["failed", "active"]
    assert "has lost the disk" in coded.command("status", check=False).stdout
    assert coded.node_total(2, "triolet_disk_in_service", disk="1") == 0
    # No command starts this repair.
    wait_until(lambda: stored(coded, [2]) == before, "the chunks are repaired onto the other disk", 120)
    assert list(disk.iterdir()) == []

    coded.kill(2)
    disk.rmdir()
    disk.with_name("away").rename(disk)
    start_again(coded, 2)
    wait_for_spread(coded, 2)
    wait_until(lambda: stored(coded, [2]) == before, "no chunk is counted twice")
    # Each disk may have preallocated 64 MiB.
    wait_until(
        lambda: (
            sum(file.stat().st_blocks * 512 for path in coded.disks[2] for file in path.iterdir())
            < before + 2 * 65 * MIB
        ),
        "no chunk is stored twice",
    )


def test_a_disk_emptied_at_two_nodes_loses_nothing(coded, large):
    wait_for_repair(coded)
    before = stored(coded)
    for node in (1, 3):
        coded.kill(node)
        for file in coded.disks[node][1].iterdir():
            file.unlink()
    start_again(coded, 1, 3)
    check(coded, 2, large)
    for node in (1, 3):
        coded.command("disk", "forget", str(coded.disks[node][1]), node=node)
        coded.command("disk", "add", str(coded.disks[node][1]), node=node)
    wait_for_repair(coded)
    for node in (1, 3):
        wait_for_spread(coded, node)
    # The orphan search and garbage collection must delete none of the repaired chunks.
    for worker in ("search-orphans", "collect-garbage"):
        coded.wait_for_steps(worker, 3)
    assert stored(coded) == before and coded.status()["health"] == "ok"
    coded.kill(2)
    check(coded, 1, large)
    start_again(coded, 2)


def test_commands_refuse_what_would_lose_content(coded, tmp_path):
    def refusal(*arguments):
        result = coded.command(*arguments, check=False)
        assert result.returncode != 0
        return result.stderr

    first, second = map(str, coded.disks[1])
    assert "needs at least 3 nodes" in refusal("layout", "remove", "n3", "--yes")
    assert "valid: 4+2" in refusal("code", "enable", "2+1")
    assert "valid: 4+2, replicas, default" in refusal("bucket", "set", "coded", "--code", "8+3")
    assert "is not in node.disks" in refusal("disk", "add", str(tmp_path))
    assert "drain first" in refusal("disk", "forget", first)
    before = stored(coded, [1])
    coded.command("disk", "drain", first)
    assert "add one first" in refusal("disk", "drain", second)
    wait_until(lambda: coded.command("disk", "forget", first, check=False).returncode == 0, "the disk is drained", 120)
    assert stored(coded, [1]) == before and not list(coded.disks[1][0].glob("volume-*"))
    assert json.loads(coded.command("bucket", "info", "coded", "--json").stdout)["code"] == "4+2"


def pull(disk):
    """Makes every further access to an ext4 file system fail, as if its device were gone (EXT4_IOC_SHUTDOWN, no flush)."""
    descriptor = os.open(disk, os.O_RDONLY)
    fcntl.ioctl(descriptor, 0x8004587D, struct.pack("I", 2))
    os.close(descriptor)


@pytest.mark.system
def test_a_disk_that_dies_while_idle_is_noticed_and_the_other_nodes_take_its_chunks(tmp_path):
    with with_disks(tmp_path, 2, SETTINGS, "200M") as cluster:
        enable(cluster)
        cluster.s3(1).put_object(Bucket="coded", Key="k", Body=content(1, 3 * MIB))
        wait_for_repair(cluster)
        # The first scrub of a new node would find the failure.
        cluster.command("scrub", "start", "--node", "n2", "--wait", "2m")
        assert cluster.may_stop()
        for disk in cluster.disks[2]:
            pull(disk)
        wait_until(
            lambda: {report["state"] for report in disk_list(cluster, 2)} == {"failed"}, "the disks are out of service"
        )
        wait_until(
            lambda: "writes would need n2" in cluster.command("may-stop", check=False).stdout,
            "the other nodes have taken the chunks",
        )
        assert "2 replicas of chunks are missing" in cluster.command("status", check=False).stdout
        cluster.kill(1)
        assert cluster.s3(3).get_object(Bucket="coded", Key="k")["Body"].read() == content(1, 3 * MIB)
        start_again(cluster, 1)

        first = cluster.disks[2][0]
        cluster.command("disk", "forget", str(first), node=2)
        wait_until(
            lambda: subprocess.run(["umount", first], capture_output=True).returncode == 0, "the node releases the disk"
        )
        cluster.command("disk", "add", str(first), node=2)
        wait_for_repair(cluster)
        wait_until(cluster.may_stop, "the node may stop")


def test_disks_stay_in_service_while_the_node_can_open_no_file(tmp_path):
    with with_disks(tmp_path, 1, SETTINGS) as cluster:
        process = cluster.served[2].pid
        limits = resource.prlimit(process, resource.RLIMIT_NOFILE)
        # The node cannot accept a connection while the limit is in force.
        admin = http.client.HTTPConnection("127.0.0.1", cluster.base_port + 11, timeout=60)

        def checks():
            admin.request("GET", "/metrics")
            return float(
                re.search(r'worker_steps_total{worker="watch-disk"} (\S+)', admin.getresponse().read().decode())[1]
            )

        checks()
        resource.prlimit(process, resource.RLIMIT_NOFILE, (0, limits[1]))
        # That job runs every 10 s, and the disks are checked every 5 s.
        goal = checks() + 2
        wait_until(lambda: checks() >= goal, "the node does not check its disks")
        resource.prlimit(process, resource.RLIMIT_NOFILE, limits)
        assert [report["state"] for report in disk_list(cluster, 2)] == ["active"]


@pytest.mark.system
def test_clients_notice_no_pulled_disk_killed_node_or_full_disk(tmp_path, large):
    with with_disks(tmp_path, 4, SETTINGS, f"{SIZE // MIB // 2 + 200}M") as cluster:
        enable(cluster)
        for key in ("put", "parts"):
            put(cluster.s3(1), large[0], "coded", key)
        s3, written, failures = cluster.s3(1, attempts=2), {}, []

        def under_load(fault):
            """Runs the fault while a client writes and reads; returns the time of the fault."""

            def load():
                while not done.wait(0.05):
                    key, seed = f"k{len(written) % 20}", len(written)
                    try:
                        s3.put_object(Bucket="coded", Key=key, Body=content(seed, 3 * MIB))
                        written[seed] = key
                        assert s3.get_object(Bucket="coded", Key=key)["Body"].read() == content(seed, 3 * MIB)
                    except Exception as error:
                        failures.append(error)

            done, client = threading.Event(), threading.Thread(target=load)
            client.start()
            try:
                count = len(written)
                wait_until(lambda: len(written) > count or failures, "the client begins")
                began = time.monotonic()
                fault()
                count = len(written)
                wait_until(lambda: len(written) > count + 12 or failures, "the client goes on")
            finally:
                done.set()
                client.join()
            assert failures == []
            return began

        def report(name, began):
            wait_for_repair(cluster)
            print(f"\n{name}: {stripes(cluster)} after {time.monotonic() - began:.1f} s")

        lost = cluster.disks[2][0]
        began = under_load(lambda: pull(lost))
        wait_until(lambda: disk_list(cluster, 2)[0]["state"] == "failed", "the disk is out of service")
        wait_until(lambda: "a node has lost chunks" in str(cluster.log(3)), "another node starts a repair round")
        report("a disk pulled", began)
        wait_until(
            lambda: subprocess.run(["umount", lost], capture_output=True).returncode == 0, "the node releases the disk"
        )

        under_load(lambda: cluster.kill(3))
        began = time.monotonic()
        start_again(cluster, 3)
        report("a node killed and started again", began)

        full = cluster.disks[1][0]
        began = under_load(
            lambda: subprocess.run(
                ["fallocate", "-l", str(shutil.disk_usage(full).free * 99 // 100), full / ".filler"], check=False
            )
        )
        report("a disk full", began)
        assert {report["state"] for report in disk_list(cluster, 1)} == {"active"}

        cluster.kill(1)
        check(cluster, 2, large)
        reader = cluster.s3(3)
        for key, seed in {key: seed for seed, key in written.items()}.items():
            assert reader.get_object(Bucket="coded", Key=key)["Body"].read() == content(seed, 3 * MIB)
