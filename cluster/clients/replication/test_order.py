"""Replication takes nothing away from its target, and hides no failure (rules REPL-7, REPL-10 and REPL-11)."""

import base64
import contextlib
import datetime
import itertools
import re
import struct
import threading
import time

import pytest
from lib.cluster import content, started, wait_until
from lib.identities import Key
from lib.moves import MIB, add_remote
from lib.sites import Pair, accept


def limit(site, bucket, size="1KiB"):
    site.command("quota", "set", "--bucket", bucket, "--bytes", size)
    site.wait_for_steps("measure-quotas", 2)


def outlast_a_deletion(pair):
    """Returns once the sender has had the time to pass a deletion on, if nothing held it."""
    pair.put("witness", "")
    wait_until(lambda: "witness" in pair.keys(pair.there), "the sender does not run")
    time.sleep(3)


@pytest.mark.parametrize("end", ["room", "release"])
def test_a_refused_write_holds_later_deletions_visibly(pair, first, second, end):
    pair.start("--deletions")
    pair.put("pack")
    assert pair.settle() == {}
    limit(second, pair.bucket)
    pair.put("merged", content(1, MIB))
    pair.here.delete_object(**pair.at("pack"))
    assert pair.settle() == {"merged": "Refused"} and pair.status().held == 1
    wait_until(lambda: first.total("triolet_replication_held_deletions", bucket=pair.bucket) == 1, "no metric")
    assert "deletions that wait for writes which have failed: 1" in first.command("status", check=False).stdout
    outlast_a_deletion(pair)
    assert pair.keys(pair.there) == ["pack", "witness"]
    if end == "room":
        second.command("quota", "remove", "--bucket", pair.bucket)
        wait_until(lambda: pair.keys(pair.there) == ["merged", "witness"], "the deletion does not follow")
    else:
        assert pair.command("release", check=False) == [], "it needs --yes"
        pair.command("release", "--yes")
        assert pair.settle() == {"merged": "Refused"} and pair.keys(pair.there) == ["witness"]


@pytest.mark.parametrize("removal", ["deleted", "replaced"])
def test_a_write_that_is_never_sent_passes_its_hold_on(pair, second, removal):
    pair.start("--deletions")
    pair.put("dump0")
    assert pair.settle() == {}
    limit(second, pair.bucket)
    pair.command("pause")
    for number in 1, 2, 3:
        pair.put(f"dump{number}", content(number, MIB))
        if number == 1 or removal == "deleted":
            pair.here.delete_object(**pair.at(f"dump{number - 1}"))
        else:
            pair.put(f"dump{number - 1}", "")
        time.sleep(1.2)
    pair.command("resume")
    assert pair.settle() == {"dump3": "Refused"}
    outlast_a_deletion(pair)
    assert "dump0" in pair.keys(pair.there)
    second.command("quota", "remove", "--bucket", pair.bucket)
    wait_until(lambda: "dump0" not in pair.keys(pair.there), "the deletion does not follow")
    assert "dump3" in pair.keys(pair.there)


@pytest.mark.slow
def test_hot_keys_and_short_lived_objects_hold_no_deletion_for_ever(pair):
    pair.start("--deletions")
    pair.put("old")
    assert pair.settle() == {}
    is_over = threading.Event()

    def churn():
        for number in itertools.takewhile(lambda _: not is_over.wait(0.05), itertools.count()):
            pair.put(f"hot{number % 2}")
            for key in "lock", f"probe{number}":
                pair.put(key)
                pair.here.delete_object(**pair.at(key))

    writer = threading.Thread(target=churn)
    writer.start()
    try:
        time.sleep(1)
        pair.here.delete_object(**pair.at("old"))
        wait_until(lambda: "old" not in pair.keys(pair.there), "the deletion starves", within=120)
        assert writer.is_alive()
    finally:
        is_over.set()
        writer.join()
    pair.assert_equal()


def test_across_buckets_a_deletion_waits_only_for_copies_of_its_object(pair, first, second):
    other = Pair(first, pair.link, second)
    for side in pair, other:
        side.start("--deletions")
    for key in "moved", "deleted":
        pair.put(key, "12")
    assert pair.settle() == other.settle() == {}
    other.command("pause")
    other.here.copy_object(**other.at("moved"), CopySource=pair.at("moved"))
    for key in "moved", "deleted":
        pair.here.delete_object(**pair.at(key))
    wait_until(lambda: "deleted" not in pair.keys(pair.there), "another bucket holds an unrelated deletion")
    wait_until(lambda: pair.status().awaiting_copies == 1, "the status does not say why it waits")
    assert pair.keys(pair.there) == ["moved"]
    limit(second, other.bucket, "1")
    other.command("resume")
    assert pair.command("status", "--wait", check=False)[0].held == 1 and pair.keys(pair.there) == ["moved"]
    second.command("quota", "remove", "--bucket", other.bucket)
    wait_until(lambda: not pair.keys(pair.there), "the deletion does not follow")
    assert other.replicas() == {"moved": "12"}
    other.command("delete", "--yes")


@pytest.mark.parametrize("end", ["sent", "destroyed", "skipped"])
def test_a_refused_version_stays_a_failure(pair, second, end):
    pair.keep_versions()
    limit(second, pair.bucket)
    pair.start()
    refused = pair.put("dump", "x" * 2_000)
    assert pair.settle() == {"dump": "Refused"}
    pair.put("dump", "2")
    assert pair.compare() == {"dump": "Refused"}
    assert pair.here.head_object(**refused)["ReplicationStatus"] == "FAILED"
    if end == "sent":
        second.command("quota", "remove", "--bucket", pair.bucket)
        wait_until(lambda: pair.compare() == {}, "it is not tried again")
        assert pair.versions("dump") == ["x" * 2_000, "2"]
        return
    if end == "skipped":
        assert pair.command("skip", "dump", check=False) == [], "it needs --yes"
        pair.command("skip", "dump", "--yes")
        second.command("quota", "remove", "--bucket", pair.bucket)
        assert pair.compare() == {"dump": "Skipped"} and pair.command("status", "--wait")[0].skipped == 1
        assert pair.here.head_object(**refused)["ReplicationStatus"] == "FAILED" and pair.header("dump") == "COMPLETED"
    pair.here.delete_object(**refused)
    assert pair.settle() == {} and pair.versions("dump") == ["2"]


def test_an_object_whose_delete_marker_is_removed_is_sent_at_once(pair):
    pair.keep_versions()
    pair.start("--deletions")
    pair.put("a")
    marker = pair.here.delete_object(**pair.at("a"))["VersionId"]
    assert pair.settle() == {} and pair.replicas() == {}
    pair.here.delete_object(**pair.at("a"), VersionId=marker)
    assert pair.settle() == {} and pair.replicas() == {"a": "1"}


@pytest.mark.parametrize("loss", ["emptied", "replaced"])
def test_the_wait_succeeds_only_once_a_target_that_lost_its_objects_has_them_again(pair, second, loss):
    for key in "abcdef":
        pair.put(key)
    pair.start()
    assert pair.settle() == {}
    for key in "abcdef":
        pair.there.delete_object(**pair.at(key))
    if loss == "replaced":
        pair.there.delete_bucket(Bucket=pair.bucket)
        accept(second, pair.bucket, "--user", pair.user)
        # The sample finds these again, so only the bucket's identity can show the loss.
        for key in "abc":
            pair.put(key)
    report = pair.command("status", "--wait")[0]
    assert pair.keys(pair.there) == list("abcdef") and report.contact and report.compared


def test_a_target_that_returns_from_an_outage_with_older_contents_is_compared(pair):
    for key in "abcdef":
        pair.put(key)
    pair.start()
    assert pair.settle() == {}
    for key in "xyz":
        pair.put(key)
    assert pair.settle() == {}
    pair.link.is_cut = True
    pair.put("during")
    wait_until(lambda: pair.status().error, "the outage is not noticed")
    for key in "xyz":
        pair.there.delete_object(**pair.at(key))
    pair.link.is_cut = False
    wait_until(lambda: pair.keys(pair.there) == pair.keys(pair.here), "it is not compared")


def test_a_comparison_replaces_other_content_under_the_right_mark(pair, second):
    pair.put("a", "good")
    pair.start()
    assert pair.settle() == {}
    mark = base64.b64decode(
        pair.there.head_object(**pair.at("a"))["ResponseMetadata"]["HTTPHeaders"]["x-triolet-replica"]
    )
    etag = pair.here.head_object(**pair.at("a"))["ETag"].strip('"').encode()
    attributes = b"\1" + mark + struct.pack(">Q?I", 0, False, len(etag)) + etag + bytes(4) + b"\1" + mark[8:24]
    header = {"x-triolet-replica": base64.b64encode(attributes).decode()}
    for body in b"evil", b"longer":
        Key(second, *pair.source_key).request("PUT", f"/{pair.bucket}/a", body=body, headers=header)
        assert pair.compare() == {} and pair.replicas() == {"a": "good"}


def test_an_empty_backlog_is_no_success_while_the_target_is_away(pair, first):
    pair.start()
    assert pair.settle() == {}
    pair.link.is_cut = True
    wait_until(lambda: pair.status().error, "an idle sender does not notice")
    assert re.search(f"target: +{pair.bucket} .*lag: unknown", first.command("status", check=False).stdout)
    waiter = threading.Thread(target=pair.command, args=("status", "--wait"))
    waiter.start()
    waiter.join(2)
    assert waiter.is_alive()
    pair.link.is_cut = False
    waiter.join()


def test_a_new_cluster_with_the_old_settings_replaces_no_replica(pair, first, tmp_path):
    pair.start("--deletions")
    pair.put("config", "old")
    assert pair.settle() == {}
    first.command("settings", "export", str(tmp_path / "settings"))
    with contextlib.contextmanager(started)(tmp_path / "new", nodes=1) as new:
        new.command("settings", "import", str(tmp_path / "settings"))
        new.s3(1).put_object(**pair.at("config"), Body="new")
        new.command("replication", "resume", pair.bucket)
        assert new.command("replication", "status", pair.bucket, "--wait", check=False).returncode == 3
        assert "Conflict" in new.command("replication", "failed", pair.bucket).stdout
    assert pair.replicas() == {"config": "old"}


def test_a_remote_that_gets_another_key_sends_nothing(pair, first):
    pair.start()
    assert pair.settle() == {}
    add_remote(first, pair.link.origin, pair.key, name=pair.remote)
    wait_until(lambda: "takes no remote copies" in (pair.status().error or ""), "the root key is accepted")
    pair.put("a")
    assert pair.header("a") == "PENDING" and pair.replicas() == {}


def test_locks_are_dropped_only_after_a_confirmation(pair):
    pair.start()
    pair.keep_versions(pair.here, locks=True)
    end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
    pair.put("a", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=end)
    assert pair.settle() == {"a": "Refused"}
    assert "--yes" in pair.start(check=False)
    assert "remote copies have no locks" in pair.start("--yes")
    wait_until(lambda: pair.replicas() == {"a": "1"}, "the object is not sent")


def test_the_command_needs_a_choice_about_deletions(pair, first):
    result = first.command("replication", "add", pair.bucket, "--to", f"{pair.remote}/{pair.bucket}", check=False)
    assert result.returncode == 2 and "--no-deletions" in result.stderr


def test_content_never_flows_faster_than_the_limit_of_bandwidth(pair):
    assert "at least 64KiB" in pair.start("--bandwidth", "1KiB", check=False)
    for number, size in enumerate([MIB] + [300_000] * 2 + [20_000] * 20):
        pair.put(f"k{number}", content(number, size))
    began = time.monotonic()
    pair.start("--bandwidth", "512KiB")
    assert pair.settle() == {}
    # Load can only lower the rate.
    assert (MIB + 1_000_000) / (time.monotonic() - began + 0.1) <= 512 << 10
    assert "at most" in pair.start() and "at most" not in pair.start("--bandwidth", "0")
    pair.assert_equal()
