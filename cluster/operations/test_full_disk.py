"""Nodes on small file systems that fill (docs/protocol/full-disk.md)."""

import contextlib
import itertools
import json
import os
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
from lib.cluster import QUICK, Cluster, code, small_disks, wait_until
from lib.receiver import Receiver, subscribe
from lib.sites import Link, Pair

MIB = 1 << 20
SETTINGS = QUICK | {"TRIOLET_TUNING_DISK_RESERVE": "16MiB"}
FULL = "SlowDown"


def fill(s3, prefix, size):
    """Writes objects until a whole round of them is refused; returns their contents by key."""
    stored = {}
    with ThreadPoolExecutor(8) as pool:
        for first in itertools.count(0, 16):
            bodies = {f"{prefix}{number}": os.urandom(size) for number in range(first, first + 16)}
            codes = list(pool.map(lambda key: code(s3.put_object, Bucket="fill", Key=key, Body=bodies[key]), bodies))
            assert set(codes) <= {None, FULL}
            stored |= {key: body for (key, body), refusal in zip(bodies.items(), codes) if refusal is None}
            if None not in codes:
                return stored


def fill_from_outside(directory):
    with contextlib.suppress(OSError), open(directory / "filler", "ab", buffering=0) as file:
        while True:
            file.write(bytes(4_096))
    assert shutil.disk_usage(directory).free == 0


def delete(s3, keys):
    for first in range(0, len(keys), 1_000):
        assert "Errors" not in s3.delete_objects(
            Bucket="fill", Delete={"Objects": [{"Key": key} for key in keys[first : first + 1_000]]}
        )


def wait_for_room(s3):
    wait_until(
        lambda: code(s3.put_object, Bucket="fill", Key="again", Body=os.urandom(MIB)) is None, "deletions make room"
    )


@pytest.mark.parametrize("nodes", [1, 3])
@pytest.mark.system
def test_full_nodes_refuse_new_rows_and_go_on_reading_and_deleting(tmp_path, nodes):
    with small_disks(Cluster(tmp_path, nodes, SETTINGS), "64m") as cluster:
        s3 = cluster.s3(1, attempts=1)
        s3.create_bucket(Bucket="fill")
        stored = fill(s3, "large", MIB) | fill(s3, "small", 16_000)
        name = {"Bucket": "fill", "Key": "large0"}
        for call, parameters in [
            (s3.copy_object, {"Bucket": "fill", "Key": "copy", "CopySource": name}),
            (s3.put_object_tagging, name | {"Tagging": {"TagSet": [{"Key": "a", "Value": "b"}]}}),
            (s3.create_multipart_upload, name),
            (s3.create_bucket, {"Bucket": "other"}),
        ]:
            wait_until(lambda: code(call, **parameters) == FULL, f"{call.__name__} is refused", within=5)
        wait_until(
            lambda: "of its reserve of 16.0 MiB" in json.dumps(cluster.status()), "the status reports the reserve"
        )

        for node in range(1, nodes + 1):
            assert cluster.readiness(node) == "ready" and shutil.disk_usage(cluster.data(node)).free > 8 * MIB
        for node in range(1, nodes + 1):
            cluster.kill(node)
        cluster.up()
        assert all(s3.get_object(Bucket="fill", Key=key)["Body"].read() == body for key, body in stored.items())
        delete(s3, list(stored))
        wait_for_room(s3)


@pytest.mark.system
def test_deleted_small_objects_give_their_space_back(tmp_path):
    with small_disks(Cluster(tmp_path, 1, SETTINGS), "56m") as cluster:
        s3 = cluster.s3(1, attempts=1)
        s3.create_bucket(Bucket="fill")
        delete(s3, list(fill(s3, "small", 16_000)))
        wait_for_room(s3)


@pytest.mark.parametrize("is_running", [True, False], ids=["while it runs", "while it is down"])
@pytest.mark.system
def test_a_node_frees_space_on_a_disk_that_another_program_has_filled(tmp_path, is_running):
    with small_disks(Cluster(tmp_path, 1, SETTINGS), "96m") as cluster:
        s3 = cluster.s3(1, attempts=1)
        s3.create_bucket(Bucket="fill")
        keys = [str(number) for number in range(40)]
        for key in keys:
            s3.put_object(Bucket="fill", Key=key, Body=os.urandom(MIB))
        s3.put_object(Bucket="fill", Key="kept", Body=b"kept")
        if not is_running:
            cluster.kill(1)
        fill_from_outside(cluster.data(1))
        cluster.up()
        for key in keys:
            wait_until(lambda: code(s3.delete_object, Bucket="fill", Key=key) is None, "a deletion succeeds")
        wait_for_room(s3)
        assert s3.get_object(Bucket="fill", Key="kept")["Body"].read() == b"kept"
        wait_until((cluster.data(1) / "ballast").exists, "the ballast returns")


@pytest.mark.system
def test_one_full_node_of_three_stops_no_write(tmp_path):
    with small_disks(Cluster(tmp_path, 3, SETTINGS), "64m", nodes=[1]) as cluster:
        clients = [cluster.s3(node, attempts=1) for node in (1, 2, 3)]
        clients[0].create_bucket(Bucket="fill")
        for number in range(180):
            if number == 120:
                fill_from_outside(cluster.data(1))
            body = os.urandom((MIB, 16_000)[number % 2])
            clients[number % 3].put_object(Bucket="fill", Key=str(number), Body=body)
            assert clients[0].get_object(Bucket="fill", Key=str(number))["Body"].read() == body
        assert cluster.readiness(1) == "ready"


@pytest.mark.system
def test_a_full_disk_refuses_a_rollback_and_has_room_again_without_its_snapshot(tmp_path):
    with small_disks(Cluster(tmp_path, 1, SETTINGS), "96m") as cluster:
        s3 = cluster.s3(1, attempts=1)
        s3.create_bucket(Bucket="fill")
        stored = {str(number): os.urandom(MIB) for number in range(40)}
        for key, body in stored.items():
            s3.put_object(Bucket="fill", Key=key, Body=body)
        wait_until(
            lambda: cluster.command("snapshot", "create", "fill", "--name", "all", check=False).returncode == 0,
            "the cluster has its format",
        )
        fill_from_outside(cluster.data(1))
        for key in stored:
            wait_until(lambda: code(s3.delete_object, Bucket="fill", Key=key) is None, "a deletion succeeds")
        wait_until(lambda: code(s3.put_object, Bucket="fill", Key="small", Body=b"data") == FULL, "the disk is full")
        assert "free disk space" in cluster.command("snapshot", "rollback", "fill", "all", "--yes", check=False).stderr
        assert s3.get_object(Bucket="fill--all", Key="0")["Body"].read() == stored["0"]
        cluster.command("snapshot", "delete", "fill", "all", "--yes")
        wait_for_room(s3)


@pytest.mark.system
def test_a_full_node_is_emptied_while_its_receiver_is_down_and_loses_no_event(tmp_path):
    with small_disks(Cluster(tmp_path / "cluster", 1, SETTINGS), "64m") as cluster, Receiver(tmp_path) as receiver:
        s3 = cluster.s3(1, attempts=1)
        s3.create_bucket(Bucket="fill")
        receiver.add_to(cluster)
        subscribe(s3, "fill", receiver.rule(prefix="large"))
        receiver.kill()
        stored = fill(s3, "large", MIB)
        (cluster.data(1) / "filler").write_bytes(bytes(6 * MIB))
        delete(s3, list(stored))
        wait_for_room(s3)
        receiver.start()
        wait_until(lambda: len(receiver.events()) >= 2 * len(stored), "events are lost")
        assert sorted(event.key for event in receiver.events()) == sorted(2 * list(stored))


@pytest.mark.system
def test_a_full_node_gets_its_second_site_and_is_emptied_while_that_is_away(cluster, tmp_path):
    with small_disks(Cluster(tmp_path / "full", 1, SETTINGS), "64m") as full, Link(cluster.endpoint(1)) as link:
        pair, s3 = Pair(full, link, cluster, bucket="fill"), full.s3(1, attempts=1)
        stored = fill(s3, "large", 5 * MIB)
        (full.data(1) / "filler").write_bytes(bytes(6 * MIB))
        pair.start("--deletions")
        pair.assert_equal()
        link.is_cut = True
        delete(s3, list(stored))
        wait_for_room(s3)
        link.is_cut = False
        pair.assert_equal()


@pytest.mark.system
def test_every_bucket_has_a_sender_while_one_node_of_three_is_full(cluster, tmp_path):
    with small_disks(Cluster(tmp_path / "full", 3, SETTINGS), "64m") as first, Link(cluster.endpoint(1)) as link:
        pairs = [Pair(first, link, cluster) for _ in range(12)]

        def is_full():
            fill_from_outside(first.data(3))
            return "n3 is full" in first.command("status", check=False).stdout

        wait_until(is_full, "n3 is not reported as full")
        for pair in pairs:
            is_full()
            pair.start()
            pair.put("a")
        for pair in pairs:
            wait_until(lambda pair=pair: pair.replicas() == {"a": "1"}, "a bucket has no sender")
