"""What may fail now, and what is lost (docs/operate/status.md, docs/operate/repair.md, docs/operate/disks.md)."""

import json
import shutil

import pytest
from lib.cluster import QUICK, code, content, started, wait_until
from lib.disks import start_again, wait_for_repair, with_disks

MIB = 1 << 20
SETTINGS = QUICK | {"TRIOLET_TUNING_DISK_RESERVE": "16MiB"}


@pytest.fixture
def coded(tmp_path):
    """Three nodes with one data disk each, and an empty coded bucket."""
    with with_disks(tmp_path, 1, SETTINGS) as cluster:
        cluster.command("code", "enable", "4+2", "--default")
        cluster.s3(1).create_bucket(Bucket="coded")
        yield cluster


def unplug(cluster, *nodes):
    """Restarts nodes without their disks."""
    for node in nodes:
        cluster.kill(node)
        disk = cluster.disks[node][0]
        disk.rename(disk.with_suffix(".away"))
        disk.mkdir()
    start_again(cluster, *nodes)


def test_a_deficit_outlasts_restarts_and_other_nodes_take_the_chunks_of_a_node_without_disks(coded):
    coded.s3(1).put_object(Bucket="coded", Key="k", Body=content(1, 3 * MIB))
    wait_for_repair(coded)
    # The node has no other disk, so its chunks stay missing.
    unplug(coded, 2)
    for _ in range(2):
        assert coded.command("repair", "status", check=False).returncode == 3
        assert coded.status(3)["content"].get("missing_replicas") != 0
        for node in (1, 2, 3):
            coded.kill(node)
        start_again(coded, 1, 2, 3)
    # Repair uses the other nodes, until the stripe survives the loss of either.
    wait_until(
        lambda: "writes would need n2" in coded.command("may-stop", check=False).stdout,
        "repair uses the room of other nodes",
    )
    coded.kill(1)
    assert coded.s3(2).get_object(Bucket="coded", Key="k")["Body"].read() == content(1, 3 * MIB)


def test_reports_that_lack_a_disk_or_a_node_say_so(coded):
    def failure(*arguments):
        result = coded.command(*arguments, check=False)
        return result.returncode == 3 and result.stderr

    assert not failure("disk") and not failure("scrub", "status")
    coded.kill(3)
    assert "lacks the disks of n3" in failure("disk")
    start_again(coded, 3)
    unplug(coded, 2)
    assert "has not read these failed disks" in failure("scrub", "status")


def test_lost_content_is_listed_blocks_no_stop_and_returns_with_its_forgotten_disk(coded):
    s3 = coded.s3(1, attempts=1)
    s3.put_object(Bucket="coded", Key="a\nb", Body=content(1, 3 * MIB))
    upload = {"Bucket": "coded", "Key": "open"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etag = s3.upload_part(**upload, PartNumber=1, Body=content(2, 3 * MIB))["ETag"]
    upload["MultipartUpload"] = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
    wait_for_repair(coded)
    assert coded.command("repair", "lost").stdout == ""

    unplug(coded, 1, 2)
    wait_until(lambda: coded.status()["content"].get("lost_bytes") == 6 * MIB, "the loss is counted")
    assert "6.0 MiB in 2 chunks cannot be read" in coded.command("status", check=False).stdout
    wait_until(lambda: coded.total("triolet_chunks_unreadable") == 2, "the metrics have the loss")
    listed = coded.command("repair", "lost", check=False)
    assert listed.returncode == 3 and len(listed.stdout.splitlines()) == 2 and "part 1 of upload" in listed.stdout
    items = map(json.loads, coded.command("repair", "lost", "--json", check=False).stdout.splitlines())
    assert sorted(item["key"] for item in items) == ["a\nb", "open"]
    assert code(s3.complete_multipart_upload, **upload) == "InvalidPart"
    assert coded.may_stop(3)
    coded.kill(2)
    assert code(s3.complete_multipart_upload, **upload) == "ServiceUnavailable"
    start_again(coded, 2)

    disk = coded.disks[2][0]
    refusal = coded.command("disk", "forget", str(disk), node=2, check=False)
    assert refusal.returncode == 2 and "only copy of 6.0 MiB" in refusal.stderr
    coded.command("disk", "forget", str(disk), "--yes", node=2)
    disk.rmdir()
    disk.with_suffix(".away").rename(disk)
    coded.command("disk", "add", str(disk), node=2)
    coded.kill(2)
    start_again(coded, 2)
    wait_until(lambda: coded.status()["content"].get("lost_chunks") == 0, "the warning ends with its cause")
    assert coded.command("repair", "lost").stdout == ""
    s3.complete_multipart_upload(**upload)
    assert s3.get_object(Bucket="coded", Key="open")["Body"].read() == content(2, 3 * MIB)


def test_an_older_state_of_a_disk_is_repaired_without_a_command(coded):
    def stored():
        return coded.node_total(2, "triolet_chunks_stored")

    disk, s3 = coded.disks[2][0], coded.s3(1)
    s3.put_object(Bucket="coded", Key="old", Body=content(1, MIB))
    coded.kill(2)
    shutil.copytree(disk, disk.with_suffix(".old"))
    start_again(coded, 2)
    s3.put_object(Bucket="coded", Key="new", Body=content(2, MIB))
    wait_for_repair(coded)
    before = stored()
    coded.kill(2)
    shutil.rmtree(disk)
    disk.with_suffix(".old").rename(disk)
    start_again(coded, 2)
    assert any("volumes lack chunks" in line["msg"] for line in coded.log(2))
    wait_until(lambda: coded.may_stop(1), "the disk is repaired")
    assert stored() == before
    coded.kill(1)
    assert coded.s3(2).get_object(Bucket="coded", Key="new")["Body"].read() == content(2, MIB)


def test_disks_on_one_file_system_get_advice_and_count_once(tmp_path):
    with with_disks(tmp_path, 2, SETTINGS) as cluster:
        cluster.wait_until_healthy()
        status = cluster.status()
        assert [warning["is_advice"] for warning in status["warnings"]] == [True] * 3
        assert "on one file system" in status["warnings"][0]["text"]
        assert {node["status"]["disk_bytes"] for node in status["nodes"]} == {shutil.disk_usage(tmp_path).total}


def test_a_slow_download_outlasts_its_object_and_then_frees_it(tmp_path):
    for cluster in started(tmp_path, environment=QUICK | {"TRIOLET_TUNING_RELEASE_GRACE": "4s"}):
        s3, body = cluster.s3(1), content(1, 48 * MIB)
        s3.create_bucket(Bucket="slow")
        for key in ("read", "unread"):
            s3.put_object(Bucket="slow", Key=key, Body=body)
        cluster.wait_until_replicated()
        before = cluster.total("triolet_chunks_stored")
        stream = s3.get_object(Bucket="slow", Key="read")["Body"]
        first = stream.read(MIB)
        for key in ("read", "unread"):
            s3.delete_object(Bucket="slow", Key=key)
        wait_until(lambda: cluster.total("triolet_chunks_stored") <= before / 2, "the unread object is freed")
        cluster.wait_for_steps("collect-garbage", 3)
        assert first + stream.read() == body
        wait_until(lambda: cluster.total("triolet_chunks_stored") == 0, "the object is freed after its download")


@pytest.mark.slow
def test_slow_downloads_keep_no_more_than_the_quota(tmp_path):
    for cluster in started(tmp_path, environment=QUICK | {"TRIOLET_TUNING_RELEASE_GRACE": "4s"}):
        s3 = cluster.s3(1)
        s3.create_bucket(Bucket="slow")
        streams = []
        for number in range(3):
            s3.put_object(Bucket="slow", Key=f"k{number}", Body=content(number, 32 * MIB))
            streams.append(s3.get_object(Bucket="slow", Key=f"k{number}")["Body"])
            streams[-1].read(MIB)
        cluster.command("quota", "set", "--bucket", "slow", "--bytes", "40MiB")
        for number in range(3):
            s3.delete_object(Bucket="slow", Key=f"k{number}")
        wait_until(lambda: cluster.total("triolet_chunks_stored") == 3 * 8, "only the oldest download keeps its object")
        assert streams[0].read() == content(0, 32 * MIB)[MIB:]
