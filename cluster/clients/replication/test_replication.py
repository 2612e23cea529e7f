"""Replication between two Triolets (docs/reference/replication.md). matrix/test_moves.py has other targets."""

import contextlib
import datetime
import os
import random
import re
import subprocess

import pytest
from lib.cluster import BINARY, REPOSITORY, code, content, started, wait_until
from lib.fast import Refused
from lib.identities import Key
from lib.moves import MIB, history
from lib.sites import Link

CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}


def in_days(days):
    return datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(days=days)


def without_times(versions):
    """Under object lock all versions of a key but the first have the time of their arrival."""
    return {
        name: [(is_latest, *rest, described | {"LastModified": None}) for is_latest, _, *rest, described in entries]
        for name, entries in versions.items()
    }


@pytest.mark.quick
def test_existing_objects_and_then_changes_arrive_as_they_are(pair):
    pair.put("old", Metadata={"a": "b" * 2047}, ContentType="text/plain", CacheControl="no-cache", Tagging="a=b%20c")
    pair.put("deleted")
    assert "does not survive overwrites" in pair.start()
    for key in "a/../b", "/lead", "a b+\u00e9%?", "folder/":
        pair.put(key, "")
    pair.put("secret", content(1, 50_000), ServerSideEncryption="AES256", ChecksumAlgorithm="SHA256")
    pair.put("cold", StorageClass="REDUCED_REDUNDANCY")
    pair.assert_equal()
    assert pair.header("old") == "COMPLETED"
    assert pair.there.head_object(**pair.at("old"))["ReplicationStatus"] == "REPLICA"
    pair.here.delete_object_tagging(**pair.at("old"))
    pair.put("cold", "2")
    pair.assert_equal()
    pair.here.delete_object(**pair.at("deleted"))
    assert pair.compare() == {} and "deleted" in pair.keys(pair.there)


def test_parts_keep_their_sizes_and_checksums(pair):
    pair.start()
    pair.upload("plain", {1: 5 * MIB + 1, 7: 9})
    pair.upload("one", {1: 9}, ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")
    pair.upload("secret", {1: 5 * MIB, 2: 9}, ChecksumAlgorithm="SHA256", ServerSideEncryption="AES256")
    pair.upload("empty", {1: 0})
    pair.upload("whole", {1: 5 * MIB, 2: 9}, ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")
    pair.assert_equal()
    for key in "plain", "secret", "whole":
        pair.copy(key, f"copy of {key}")
        pair.copy(key, f"SHA-1 of {key}", ChecksumAlgorithm="SHA1")
    pair.assert_equal()


@pytest.mark.parametrize("count", [3, pytest.param(100, marks=pytest.mark.soak)])
def test_copies_moves_and_renames_send_no_content(pair, first, count):
    """With 100 objects the folder has 1 GiB, and the bound is 1 MiB."""
    body, keys = content(1, (1 << 30) // 100), range(count)
    pair.start("--deletions")
    for index in keys:
        pair.put(f"a/{index}", body + bytes([index]))
    assert pair.settle() == {} and pair.link.bytes > count * len(body)

    def job(verb, source, target):
        variables = first.keys() | {"AWS_ENDPOINT_URL": first.endpoint(1)}
        subprocess.run(
            [BINARY, verb, "-r", f"s3://{pair.bucket}/{source}/", f"s3://{pair.bucket}/{target}/"],
            env=variables,
            check=True,
        )

    ways = {
        "CopyObject": lambda: [pair.copy(f"a/{index}", f"b/{index}") for index in keys],
        "UploadPartCopy": lambda: [pair.here.copy(pair.at(f"a/{index}"), pair.bucket, f"c/{index}") for index in keys],
        "triolet cp": lambda: job("cp", "c", "d"),
        "triolet mv": lambda: job("mv", "d", "e"),
        "RenameObject": lambda: [
            pair.here.rename_object(**pair.at(f"f/{index}"), RenameSource=f"b/{index}") for index in keys
        ],
    }
    for name, way in ways.items():
        pair.link.bytes = 0
        way()
        assert pair.settle() == {}
        print(name, pair.link.bytes, "bytes")
        assert pair.link.bytes < MIB, name

    # The target has other content under the source's name.
    pair.command("pause")
    pair.put("a/0", body + b"x")
    pair.copy("a/0", "0")
    pair.put("a/0", "later")
    pair.command("resume")
    pair.assert_equal()


def test_versions_and_locks_arrive_and_nothing_destroys_them(pair):
    pair.keep_versions(pair.here, locks=True)
    assert "lose their locks" in pair.start(check=False)
    pair.keep_versions(pair.there, locks=True)
    # These are more than a record holds without archive pages.
    for number in range(80):
        pair.put("long", str(number))
    old = pair.put("locked", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=in_days(1))
    assert "overwrites" not in pair.start("--deletions")
    newer, only = pair.put("locked", "2"), pair.put("only")
    assert pair.settle() == {}
    pair.here.put_object_retention(**old, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": in_days(2)})
    pair.here.put_object_legal_hold(**old, LegalHold={"Status": "ON"})
    assert pair.settle() == {}
    arrived = history(pair.there, pair.bucket)
    assert without_times(arrived) == without_times(history(pair.here, pair.bucket))

    pair.here.put_object_retention(**old, Retention={}, BypassGovernanceRetention=True)
    pair.here.delete_object(**newer)
    pair.here.delete_object(**only)
    assert pair.compare() == {} and history(pair.there, pair.bucket) == arrived
    pair.here.delete_object(**pair.at("locked"))
    assert pair.settle() == {} and pair.keys(pair.there) == ["long", "only"] and pair.versions("locked") == ["1", "2"]


def test_a_key_that_may_not_change_the_mode_of_a_retention_still_extends_it(pair):
    pair.keep_versions(locks=True)
    version, end = pair.put("a", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=in_days(1)), in_days(2)
    pair.start()
    assert pair.settle() == {}
    pair.here.put_object_retention(
        **version, Retention={"Mode": "COMPLIANCE", "RetainUntilDate": end}, BypassGovernanceRetention=True
    )
    assert pair.settle() == {}
    assert pair.there.get_object_retention(**pair.at("a"))["Retention"]["RetainUntilDate"] == end


def test_a_dead_target_blocks_no_write_and_its_objects_expire_only_here(pair, first):
    pair.start("--deletions", folder="/site 1")
    assert pair.settle() == {}
    pair.link.is_cut = True
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
    pair.here.put_bucket_lifecycle_configuration(Bucket=pair.bucket, LifecycleConfiguration={"Rules": [rule]})
    # An outbox of events would be full.
    for number in range(260):
        pair.put("busy", str(number))
    wait_until(lambda: first.total("triolet_replication_lag_seconds", bucket=pair.bucket) >= 6, "no lag is reported")
    # On a slow machine that sample may be older than the last write.
    wait_until(lambda: first.total("triolet_replication_lag_bytes", bucket=pair.bucket) == 3, "the lag is not 3 bytes")
    assert pair.header("busy") == "PENDING" and pair.status().error
    assert re.search(f"target: +{pair.bucket} .* s, 3 bytes", first.command("status", check=False).stdout)
    pair.link.is_cut = False
    wait_until(lambda: not pair.keys(pair.here), "the object does not expire")
    assert pair.compare() == {} and pair.replicas() == {"site 1/busy": "259"}


def test_what_clients_wrote_at_the_target_is_a_conflict_and_stays(pair):
    pair.start("--deletions")
    for key in "written", "deleted", "lost", "moved", "raced", "tagged":
        pair.put(key)
    assert pair.settle() == {}
    for key in "written", "deleted", "own":
        pair.there.put_object(**pair.at(key), Body="theirs")
    pair.there.rename_object(**pair.at("renamed"), RenameSource="lost")
    pair.there.put_object_tagging(**pair.at("tagged"), Tagging={"TagSet": [{"Key": "by", "Value": "them"}]})
    # This write has the ETag of the replica, and comes between the sender's read and its write.
    pair.link.inspect = lambda data: (
        re.match(rb"PUT \S+/raced ", data) and pair.there.put_object(**pair.at("raced"), Body="1")
    )
    for key in "renamed", "raced":
        pair.put(key, "2")
    pair.here.rename_object(**pair.at("written"), RenameSource="moved")
    pair.here.delete_object(**pair.at("deleted"))
    pair.put("customer", **CUSTOMER)
    conflicts = dict.fromkeys(["written", "deleted", "renamed", "raced"], "Conflict")
    del conflicts["deleted"]
    assert pair.compare() == conflicts | {"customer": "CustomerKey"} and pair.status().held == 2
    assert pair.replicas() == dict.fromkeys(["written", "deleted", "own"], "theirs") | dict.fromkeys(
        ["lost", "moved", "raced", "renamed", "tagged"], "1"
    )
    assert pair.there.get_object_tagging(**pair.at("tagged"))["TagSet"]
    assert pair.header("written") == "FAILED" and pair.status().failed == 4
    pair.command("release", "--yes")
    assert pair.settle() == conflicts | {"customer": "CustomerKey", "deleted": "Conflict"}
    assert pair.replicas()["deleted"] == "theirs" and "moved" not in pair.replicas()

    for key in [*conflicts, "deleted", "own", "tagged"]:
        pair.there.delete_object(**pair.at(key))
    pair.link.inspect = lambda data: None
    pair.here.delete_object(**pair.at("customer"))
    wait_until(lambda: pair.compare() == {}, "keys stay failed")
    pair.assert_equal()


def test_keys_that_a_quota_refuses_count_in_the_lag_and_are_sent_later(pair, second):
    second.command("quota", "set", "--bucket", pair.bucket, "--bytes", "1KiB")
    second.wait_for_steps("measure-quotas", 2)
    pair.put("large", content(1, MIB))
    pair.put("small")
    pair.start()
    assert pair.settle() == {"large": "Refused"} and pair.status().lag_bytes == MIB
    assert "Quota" in pair.command("failed")[0].detail
    second.command("quota", "remove", "--bucket", pair.bucket)
    wait_until(lambda: pair.header("large") == "COMPLETED", "it is not tried again")


def test_owners_write_only_the_rules_that_an_administrator_has_left_to_them(pair):
    rule = {
        "ID": "r",
        "Priority": 1,
        "Filter": {"Prefix": "in/"},
        "Status": "Enabled",
        "Destination": {"Bucket": f"arn:aws:s3:::{pair.bucket}"},
        "DeleteMarkerReplication": {"Status": "Disabled"},
    }

    def put_rule(**more):
        return code(
            pair.here.put_bucket_replication,
            Bucket=pair.bucket,
            ReplicationConfiguration={"Role": "any", "Rules": [rule | more]},
        )

    assert put_rule() == "InvalidRequest"
    pair.start()
    assert put_rule() == code(pair.here.delete_bucket_replication, Bucket=pair.bucket) == "AccessDenied"
    assert code(pair.here.delete_bucket, Bucket=pair.bucket) == "BucketNotEmpty"
    pair.command("delete")

    pair.start("--delegate")
    pair.put("in/a")
    pair.put("out")
    assert put_rule(Destination={"Bucket": "arn:aws:s3:::other"}) == "InvalidArgument"
    assert put_rule(DeleteMarkerReplication={"Status": "Enabled"}) == "AccessDenied"
    assert put_rule(Filter={"Tag": {"Key": "a", "Value": "b"}}) == "NotImplemented"
    disabled = {"Status": "Disabled"}
    assert put_rule(ExistingObjectReplication=disabled) == "NotImplemented"
    assert put_rule(SourceSelectionCriteria={"SseKmsEncryptedObjects": disabled}) == "NotImplemented"
    assert put_rule(Prefix="out") == "MalformedXML"
    text = f"<Rule><Status>Enabled</Status><Filter>in/</Filter><Destination><Bucket>arn:aws:s3:::{pair.bucket}</Bucket></Destination></Rule>"
    document = f"<ReplicationConfiguration>{text}</ReplicationConfiguration>".encode()
    with pytest.raises(Refused, match="MalformedXML"):
        Key.root(pair.cluster).request("PUT", f"/{pair.bucket}", {"replication": ""}, document)
    assert put_rule(Filter={"Prefix": "in/", "And": {}}) is None
    assert "--delegate" in pair.start(check=False), "the end of the rules needs --yes"
    assert pair.here.get_bucket_replication(Bucket=pair.bucket)["ReplicationConfiguration"]["Rules"] == [rule]
    assert pair.settle() == {} and pair.replicas() == {"in/a": "1"} and pair.header("out") is None
    pair.command("pause")
    pair.here.delete_bucket_replication(Bucket=pair.bucket)
    assert put_rule() is None and pair.status().state == "paused"


def test_imported_settings_are_paused(pair, first, tmp_path):
    pair.start()
    first.command("settings", "export", str(tmp_path / "settings"))
    pair.command("delete", "--yes")
    first.command("settings", "import", str(tmp_path / "settings"), "--entry", f"bucket/{pair.bucket}")
    pair.put("a")
    assert "stays paused" in pair.start()
    wait_until(lambda: first.total("triolet_replication_lag_seconds", bucket=pair.bucket) >= 2, "no lag is reported")
    assert pair.replicas() == {}
    assert pair.command("delete", check=False) == [], "it needs --yes"
    pair.command("resume")
    pair.assert_equal()


@pytest.mark.parametrize("cause", ["new rule", "imported settings", "failed request"])
def test_no_comparison_replaces_the_tags_or_the_hold_of_the_target(pair, first, tmp_path, cause):
    pair.keep_versions(locks=True)
    pair.put("a", Tagging="by=us", ObjectLockLegalHoldStatus="OFF")
    pair.start()
    assert pair.settle() == {}
    theirs = [{"Key": "by", "Value": "them"}]
    pair.there.put_object_tagging(**pair.at("a"), Tagging={"TagSet": theirs})
    pair.there.put_object_legal_hold(**pair.at("a"), LegalHold={"Status": "ON"})
    reads = []

    def inspect(data):
        if re.match(rb"HEAD \S+/a ", data):
            reads.append(data)
            if cause == "failed request" and len(reads) == 1:
                raise ConnectionResetError

    pair.link.inspect = inspect
    if cause == "new rule":
        pair.command("delete", "--yes")
        pair.start()
    elif cause == "imported settings":
        first.command("settings", "export", str(tmp_path / "settings"))
        pair.command("delete", "--yes")
        first.command("settings", "import", str(tmp_path / "settings"), "--entry", f"bucket/{pair.bucket}")
        pair.command("resume")
    else:
        pair.command("compare")
    assert pair.settle() == {} and reads
    assert pair.there.get_object_tagging(**pair.at("a"))["TagSet"] == theirs
    assert pair.there.get_object_legal_hold(**pair.at("a"))["LegalHold"] == {"Status": "ON"}
    pair.here.delete_object_tagging(**pair.at("a"))
    assert pair.settle() == {} and pair.there.get_object_tagging(**pair.at("a"))["TagSet"] == []


def test_a_cut_link_and_a_killed_sender_lose_nothing(pair):
    pair.survive_outage(3)


def test_the_tutorial_fails_over_in_the_middle_of_a_backup_and_goes_back(second, tmp_path):
    page = (REPOSITORY / "docs/tutorials/second-site.md").read_text()
    prepare, replicate, back_up, fail_over, restore, *way_back = re.findall(r"```sh\n(.*?)```", page, re.DOTALL)
    (tmp_path / "Documents").write_bytes(content(1, 3 * MIB))
    addresses = {"site2": second.endpoint(1)}

    def run(cluster, script, **more):
        variables = cluster.keys() | {"PATH": os.defpath, "HOME": str(tmp_path), "RESTIC_PASSWORD": "horse", **more}
        script = re.sub(r"https://(site\d):7330", lambda match: addresses[match[1]], script)
        alias = f'triolet() {{ {BINARY} "$@" --directory {cluster.directory}; }}\n'
        return subprocess.check_output(["bash", "-ec", alias + script], cwd=tmp_path, env=variables, text=True)

    def new_key(output, site):
        key, secret = re.findall(r"key: +(\S+)", output)
        (tmp_path / f"{site}.secret").touch(0o600)
        (tmp_path / f"{site}.secret").write_text(secret)
        return key

    key = new_key(run(second, prepare), "site2")
    with Link(second.endpoint(1)) as link, contextlib.contextmanager(started)(tmp_path / "lost", nodes=1) as lost:
        addresses |= {"site1": lost.endpoint(1), "site2": link.origin}
        run(lost, replicate + back_up, KEY=key)
        # The small files of the next backup arrive, and its data does not.
        link.rate = 100_000
        (tmp_path / "Documents").write_bytes(random.Random(2).randbytes(8 * MIB))
        run(lost, back_up.splitlines()[1])
        listed = {"Bucket": "backups", "Prefix": "laptop/snapshots/"}
        wait_until(lambda: second.s3(1).list_objects_v2(**listed)["KeyCount"] == 2, "nothing of the backup arrives")
        lost.kill(1)
    addresses["site2"] = second.endpoint(1)
    run(second, fail_over + restore)
    assert (tmp_path / "restored/Documents").read_bytes() == content(1, 3 * MIB)
    with contextlib.contextmanager(started)(tmp_path / "rebuilt", nodes=1) as rebuilt:
        addresses["site1"] = rebuilt.endpoint(1)
        run(second, way_back[1], KEY=new_key(run(rebuilt, way_back[0]), "site1"))
        assert "2 / 2 snapshots" in run(rebuilt, way_back[2])
        run(second, "triolet replication delete backups --yes")


def test_an_object_that_grows_arrives_as_it_is_and_an_append_at_the_target_is_no_replica(pair):
    pair.start()
    for key, properties in ("plain", {}), ("secret", {"ServerSideEncryption": "AES256"}):
        pair.put(key, content(1, 50_000), Tagging="k=v", **properties)
        for number in range(10):
            pair.put(key, "0123456789", WriteOffsetBytes=50_000 + 10 * number)
    pair.assert_equal()
    pair.there.put_object(**pair.at("plain"), Body="there", WriteOffsetBytes=50_100)
    assert "ReplicationStatus" not in pair.there.head_object(**pair.at("plain"))
