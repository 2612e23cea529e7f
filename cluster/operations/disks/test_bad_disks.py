"""A disk that hangs, is slow, returns or is drained is only that disk's problem (docs/protocol/disks.md)."""

import contextlib
import json
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from lib.cluster import QUICK, code, content, wait_until
from lib.disks import disk_list, start_again, with_disks

MIB = 1 << 20
HANG = -1


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    path = tmp_path_factory.mktemp("library") / "bad_disk.so"
    subprocess.run(["cc", "-O1", "-shared", "-fPIC", "-o", path, Path(__file__).with_name("bad_disk.c")], check=True)
    return path


@pytest.fixture
def cluster(tmp_path, library):
    """Three nodes with two data disks each, and an empty bucket; `delayed` makes a disk bad."""
    control = tmp_path / "delay"
    settings = {"TRIOLET_TUNING_DISK_RESERVE": "16MiB", "LD_PRELOAD": str(library), "BAD_DISK_FILE": str(control)}

    @contextlib.contextmanager
    def delayed(milliseconds, directory, bad_sector=-1):
        control.write_text(f"{milliseconds} {bad_sector} {directory}\n")
        try:
            yield
        finally:
            control.unlink()

    with with_disks(tmp_path, 2, QUICK | settings) as cluster:
        cluster.delayed = delayed
        cluster.s3(1).create_bucket(Bucket="bucket")
        yield cluster


def put(cluster, keys, size=MIB):
    s3 = cluster.s3(1, attempts=1)
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket="bucket", Key=str(key), Body=content(key, size)), keys))


def check(cluster, keys, size=MIB):
    s3 = cluster.s3(1, attempts=1)
    with ThreadPoolExecutor(8) as pool:
        bodies = pool.map(lambda key: s3.get_object(Bucket="bucket", Key=str(key))["Body"].read(), keys)
        assert all(body == content(key, size) for key, body in zip(keys, bodies))


def output(cluster, *arguments, node=1):
    done = cluster.command(*arguments, node=node, check=False)
    return done.stdout + done.stderr


@pytest.mark.parametrize("is_coded", [False, True])
def test_a_disk_that_hangs_stops_no_request_and_lets_no_other_node_stop(cluster, is_coded):
    if is_coded:
        cluster.command("code", "enable", "4+2", "--default")
    # The reads of the disk exceed its memory.
    put(cluster, range(24), 4 * MIB)
    wait_until(lambda: cluster.may_stop(3), "all copies are stored")
    disk = cluster.disks[1][0]
    with cluster.delayed(HANG, disk):
        check(cluster, range(24), 4 * MIB)
        put(cluster, range(100, 116))
        check(cluster, range(100, 116))
        assert "a disk of n1 does not answer" in output(cluster, "may-stop", node=3)
        assert f"the disk {disk} of n1 does not answer" in output(cluster, "status")
        # All of that has ended before the disk is given up.
        assert [(report["state"], report["speed"]) for report in disk_list(cluster, 1)][0] == ("active", "stalled")
    wait_until(lambda: cluster.may_stop(3), "the disk answers again")


def test_may_stop_finds_an_idle_disk_that_hangs(cluster):
    for directory in (cluster.disks[1][0], cluster.data(1)):
        wait_until(lambda: cluster.may_stop(3), "all disks answer")
        with cluster.delayed(HANG, directory):
            assert not cluster.may_stop(3)


@pytest.mark.system
def test_may_stop_finds_an_idle_file_system_that_is_frozen(tmp_path):
    with with_disks(tmp_path, 1, QUICK | {"TRIOLET_TUNING_DISK_RESERVE": "16MiB"}, image_size="256M") as cluster:
        wait_until(lambda: cluster.may_stop(3), "all disks answer")
        subprocess.run(["fsfreeze", "--freeze", cluster.disks[1][0]], check=True)
        try:
            assert "a disk of n1 does not answer" in output(cluster, "may-stop", node=3)
        finally:
            subprocess.run(["fsfreeze", "--unfreeze", cluster.disks[1][0]], check=True)


def test_a_slow_disk_is_named_and_avoided(cluster):
    put(cluster, range(16))
    disk = cluster.disks[1][0]
    with cluster.delayed(400, disk):

        def is_named():
            check(cluster, range(16))
            return f"the disk {disk} of n1 is slow" in output(cluster, "status")

        wait_until(is_named, "status names the disk")
        assert cluster.node_total(1, "triolet_disk_latency_max_seconds", disk="1") >= 0.4
        assert cluster.node_total(1, "triolet_disk_slow", disk="1") == 1
        before = disk_list(cluster, 1)[0]["chunks"]
        put(cluster, range(100, 116))
        assert disk_list(cluster, 1)[0]["chunks"] == before


def test_content_is_unknown_and_not_lost_until_the_disks_that_return_are_scanned(cluster):
    for node in (1, 2, 3):
        cluster.command("disk", "drain", str(cluster.disks[node][1]), node=node)
    s3 = cluster.s3(1, attempts=1)
    put(cluster, range(24))
    upload = {"Bucket": "bucket", "Key": "open"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etag = s3.upload_part(**upload, PartNumber=1, Body=content(1, MIB))["ETag"]
    upload["MultipartUpload"] = {"Parts": [{"PartNumber": 1, "ETag": etag}]}

    def restart(rename):
        for node in (1, 2, 3):
            cluster.kill(node)
            rename(cluster.disks[node][0], cluster.disks[node][0].with_suffix(".away"))
        start_again(cluster, 1, 2, 3)

    restart(lambda disk, away: disk.rename(away))
    wait_until(lambda: cluster.status()["content"].get("lost_chunks") == 25, "the loss is counted")
    for work, result in ("repair", " missing"), ("scrub", "has not read these failed disks"):
        done = cluster.command(work, "start", "--wait", "1m", check=False)
        assert done.returncode == 3 and result in done.stdout + done.stderr
    # The server also knows a node by its id in capitals.
    node = json.loads(cluster.admin(1, "/v1/nodes"))["nodes"][0]["id"].upper()
    assert cluster.command("scrub", "start", "--node", node, "--wait", "1m", check=False).returncode == 3
    # Each scan reads at least 64 times, and so outlasts the checks.
    with cluster.delayed(700, cluster.disks[1][0].parent):
        restart(lambda disk, away: away.rename(disk))
        assert cluster.status()["content"].get("lost_chunks") is None
        assert code(s3.get_object, Bucket="bucket", Key="0") == "ServiceUnavailable"
        assert code(s3.complete_multipart_upload, **upload) == "ServiceUnavailable"
        assert "is being scanned" in output(cluster, "repair", "lost")
        assert "is being scanned" in output(cluster, "may-stop")
        assert "still being scanned" in output(cluster, "disk", "forget", str(cluster.disks[1][0]))
        assert f"the disk {cluster.disks[1][0]} of n1 is being scanned" in output(cluster, "status")
        put(cluster, [100])
    wait_until(lambda: cluster.status()["content"].get("lost_chunks") == 0, "the scans have ended")
    check(cluster, [*range(24), 100])
    s3.complete_multipart_upload(**upload)


def test_automatic_additions_undo_neither_a_drain_nor_its_end(cluster):
    def states_after_restart():
        cluster.kill(1)
        start_again(cluster, 1)
        return sorted(report["state"] for report in disk_list(cluster, 1))

    cluster.environment |= {"TRIOLET_NODE_ADD_DISKS": "automatic"}
    put(cluster, range(8))
    disk = str(cluster.disks[1][0])
    cluster.command("disk", "drain", disk)
    assert states_after_restart() == ["active", "draining"]
    wait_until(lambda: cluster.command("disk", "forget", disk, check=False).returncode == 0, "the disk is drained")
    assert states_after_restart() == ["active", "unused"]
    cluster.command("disk", "add", disk)
    assert states_after_restart() == ["active", "active"]


def has_time_left(cluster, kind):
    tasks = [task for node in cluster.status()["nodes"] for task in node["status"]["tasks"] if task["kind"] == kind]
    return any(task.get("seconds_left") and task.get("bytes_per_second") for task in tasks)


@pytest.mark.slow
def test_a_drain_shows_its_time_left_and_goes_on_after_a_kill(cluster):
    put(cluster, range(48), 4 * MIB)
    wait_until(lambda: cluster.may_stop(3), "all copies are stored")
    with cluster.delayed(600, cluster.disks[1][1]):
        cluster.command("disk", "drain", str(cluster.disks[1][0]))
        wait_until(lambda: has_time_left(cluster, "drain"), "status has the time left")
        cluster.kill(1)
    start_again(cluster, 1)
    wait_until(lambda: [report["chunks"] for report in disk_list(cluster, 1)] == [0, 48], "the disk is empty")
    check(cluster, range(48), 4 * MIB)


def test_a_sector_that_fails_slowly_stops_neither_a_scrub_nor_a_drain(cluster):
    put(cluster, range(24))
    wait_until(lambda: cluster.may_stop(3), "all copies are stored")
    disk = cluster.disks[1][0]
    # The disk counts as stalled before it reports the error.
    with cluster.delayed(2_500, disk, bad_sector=MIB // 2):
        cluster.command("disk", "drain", str(disk))
        assert "scrub ended" in output(cluster, "scrub", "start", "--node", "n1", "--wait", "2m")
        wait_until(lambda: [report["chunks"] for report in disk_list(cluster, 1)] == [0, 24], "the disk is empty")
    check(cluster, range(24))


@pytest.mark.slow
def test_a_rebuild_is_counted_before_its_end_and_shows_its_time_left(cluster):
    put(cluster, range(240))
    wait_until(lambda: cluster.may_stop(3), "all copies are stored")
    with cluster.delayed(900, cluster.disks[1][1]):
        shutil.rmtree(cluster.disks[1][0])
        wait_until(lambda: has_time_left(cluster, "repair"), "status has the time left")
        assert cluster.status()["content"]["missing_replicas"] > 0
    wait_until(lambda: disk_list(cluster, 1)[1]["chunks"] == 240, "the other disk has all chunks")


def test_status_says_that_the_metadata_needs_an_ssd(cluster):
    def is_named():
        put(cluster, range(16), 10)
        return "put node.data on an SSD" in output(cluster, "status")

    with cluster.delayed(10, cluster.data(1)):
        wait_until(is_named, "status names the slow syncs")
