"""What arrives in a move, and how it meets the other features: docs/reference/import.md."""

import datetime
import hashlib
import shutil
import time

import pytest
from lib.cluster import code, content, wait_until
from lib.identities import Key, allow, deny, policy
from lib.moves import MIB, add_remote

NAMES = [
    "a b+c%20",
    "a",
    "a/b",
    "a//b",
    "/lead",
    "dot/../dot",
    "folder/",
    "caf\u00e9",
    "cafe\u0301",
    "q?x=1#y&<z>",
    "l\nf",
    "k" * 1024,
]
CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}
TAGS = {"TagSet": [{"Key": "new", "Value": "tag"}]}


def in_days(days):
    return datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(days)


@pytest.mark.quick
def test_objects_arrive_as_they_were_although_the_node_dies_and_the_source_is_cut_off(move):
    move.put(*NAMES)
    move.put("empty", body=b"")
    headers = {"ContentType": "text/x", "ContentEncoding": "gzip", "CacheControl": "no-store", "Expires": in_days(1)}
    move.put("described", Metadata={"a": "b c"}, Tagging="k=v&l=", ChecksumAlgorithm="SHA256", **headers)
    move.upload("composite", {1: 5 * MIB, 3: 5 * MIB + 1, 7: 9}, ChecksumAlgorithm="SHA1")
    move.upload(
        "whole",
        {1: 5 * MIB, 2: 9},
        ChecksumAlgorithm="CRC32",
        ChecksumType="FULL_OBJECT",
        ServerSideEncryption="AES256",
    )
    move.upload("one part", {1: 9})
    report = move.run_with_faults()
    assert (report.copied_keys, report.verified_by_md5, report.problems) == (len(NAMES) + 5, len(NAMES) + 5, {})
    move.assert_equal()
    for key, part in ("described", 1), ("composite", 2), ("whole", 2), ("one part", 1):
        for selection in {}, {"PartNumber": part}:
            old, new = (
                s3.head_object(**move.at(key), ChecksumMode="ENABLED", **selection) for s3 in (move.old, move.new)
            )
            assert new | {"ResponseMetadata": 0} == old | {"ResponseMetadata": 0}
    assert move.finish().unchanged_keys == report.copied_keys


def test_a_plan_changes_nothing_and_names_what_cannot_be_undone(new_move, new):
    move = new_move(new, ObjectLockEnabledForBucket=True)
    move.put("locked", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=in_days(9), ChecksumAlgorithm="CRC32")
    move.put("secret", **CUSTOMER)
    move.old.put_bucket_policy(
        Bucket=move.bucket, Policy=policy(allow("s3:GetObject", f"{move.bucket}/*", Principal="*"))
    )
    plan = move.command(move.source, status=2)
    for text in (
        "2 keys, 12 bytes",
        "room here",
        "PUBLIC",
        "1 locked for good",
        "secret: NeedsCustomerKey",
        "Version ids",
        "--versions",
        "--yes",
    ):
        assert text in plan
    assert code(move.new.head_bucket, Bucket=move.bucket) == "404"


def test_a_later_run_moves_only_what_differs_and_leaves_the_changes_of_clients(move):
    move.put("same", "changed", "tagged", "vanished", "written", "deleted", "edited", "renamed", "upload")
    move.run()
    move.new.put_object(**move.at("written"), Body="here")
    move.new.put_object_tagging(**move.at("edited"), Tagging=TAGS)
    move.new.delete_objects(Bucket=move.bucket, Delete={"Objects": [{"Key": "deleted"}, {"Key": "early"}]})
    move.new.rename_object(**move.at("target"), RenameSource="renamed")
    # Neither an open upload nor a refused write makes a key a client's.
    move.new.create_multipart_upload(**move.at("upload"))
    assert code(move.new.put_object, **move.at("changed"), IfNoneMatch="*") == "PreconditionFailed"
    time.sleep(1)  # The source's new objects are younger than all here.
    move.put("changed", "added", "written", "deleted", "early", "target", "upload", body="later")
    move.old.put_object_tagging(**move.at("tagged"), Tagging=TAGS)
    move.old.delete_object(**move.at("vanished"))

    before = move.contents()
    local = dict.fromkeys(["written", "deleted", "edited", "early", "renamed", "target"], "WrittenHere") | {
        "vanished": "Vanished"
    }
    differing = dict.fromkeys(["changed", "tagged", "upload"], "Differs") | {"added": "NotImported"}
    assert move.run("--check", status=1).problems == local | differing
    assert move.contents() == before
    move.tap.downloads()
    assert move.run().problems == local
    assert move.tap.downloads() == ["added", "changed", "upload", "vanished"]
    after = before | dict.fromkeys(["added", "changed", "upload"], "later")
    assert move.contents() == after
    assert move.new.get_object_tagging(**move.at("tagged"))["TagSet"] == TAGS["TagSet"]
    assert (move.finish().vanished_keys, move.contents()) == (1, after)
    for command in [move.source, "--yes"], [move.source, "--check"], ["finish", move.source]:
        assert "no run follows" in move.command(*command, status=1)


@pytest.mark.parametrize("has_versions", [False, True])
def test_a_tag_here_does_not_silently_keep_newer_content_out(move, has_versions):
    if has_versions:
        move.keep_versions()
    move.put("a")
    move.run("--versions")
    move.new.put_object_tagging(**move.at("a"), Tagging=TAGS)
    time.sleep(1)  # Times are compared in seconds.
    move.put("a", body="later")
    assert move.finish(status=1).problems == {"a": "Outdated"}
    move.new.put_object(**move.at("a"), Body="later")
    # The later version of the source stays behind, although its content is here.
    if has_versions:
        assert move.finish(status=1).problems == {"a": "VersionsLeftBehind"}
    assert move.finish(*["--accept-loss"] * has_versions).local_keys == (0 if has_versions else 1)


def test_versions_arrive_in_order_and_once(move):
    move.put("null", "replaced")
    move.keep_versions()
    for number in range(3):
        move.put("null", "hidden", "undeleted", "reverted", body=content(number, 3000), Tagging=f"n={number}")
        move.old.delete_object(**move.at("hidden"))
    marker, newest = move.old.delete_object(**move.at("undeleted")), move.put("reverted")
    for _ in range(2):
        move.run("--versions")
        move.assert_equal_history()
    move.old.delete_object(**move.at("undeleted"), VersionId=marker["VersionId"])
    move.old.delete_object(**move.at("reverted"), VersionId=newest["VersionId"])
    move.put("hidden")
    move.keep_versions("Suspended")
    move.put("replaced", body="again")
    move.old.delete_object(**move.at("null"))
    assert move.run().problems == {"reverted": "Vanished"}
    assert "--yes" in move.command("finish", move.bucket, "--delete", status=2)
    assert move.finish("--delete", "--yes").deleted_keys == 1
    move.assert_equal_history()


def test_a_header_in_latin_1_arrives_as_its_text(move):
    move.put("menu")
    move.tap.tamper = lambda answer: answer.headers.update({"content-disposition": "Caf\xe9"})
    move.run()
    assert move.new.head_object(**move.at("menu"))["ContentDisposition"].encode("latin-1") == "Caf\xe9".encode()


def test_a_deny_that_is_not_valid_here_stops_the_import_until_the_bucket_has_its_own(move):
    def document(*statements):
        return policy(*[statement | {"Principal": "*"} for statement in statements])

    closed = deny("s3:GetObject", f"{move.bucket}/*")
    foreign = document(closed | {"Condition": {"Unknown": {"aws:SourceVpc": "a"}}}).encode()
    move.tap.tamper = lambda answer: "?policy" in answer.path and vars(answer).update(status=200, body=foreign)
    assert "has a Deny" in move.command(move.source, "--yes", status=1)
    move.new.create_bucket(Bucket=move.bucket)
    for statement, status in (allow("s3:PutObject", f"{move.bucket}/*"), 1), (closed, 0):
        move.new.put_bucket_policy(Bucket=move.bucket, Policy=document(statement))
        move.command(move.source, "--yes", status=status)


def test_an_import_under_another_name_drops_no_deny_without_a_word(move):
    assert "allow nothing in this bucket" in move.command(move.source, "renamed", "--dry-run")
    condition = {"StringLike": {"s3:x-amz-copy-source": f"{move.bucket}/secret/*"}}
    statement = deny("s3:PutObject", f"{move.bucket}/*", Principal="*", Condition=condition)
    move.old.put_bucket_policy(Bucket=move.bucket, Policy=policy(statement))
    assert "has a Deny" in move.command(move.source, "renamed", "--yes", status=1)
    move.run()


def test_locks_arrive_and_follow_the_source_without_a_default_retention(new_move, new):
    move = new_move(new, ObjectLockEnabledForBucket=True)
    move.put("free")
    move.put("held", ObjectLockLegalHoldStatus="ON", ChecksumAlgorithm="CRC32")
    move.put("kept", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=in_days(1), ChecksumAlgorithm="CRC32")
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 5}}}
    move.old.put_object_lock_configuration(Bucket=move.bucket, ObjectLockConfiguration=lock)
    move.run("--versions")
    move.assert_equal_history()
    assert move.new.get_object_lock_configuration(Bucket=move.bucket)["ObjectLockConfiguration"] == lock
    move.old.put_object_retention(**move.at("kept"), Retention={"Mode": "COMPLIANCE", "RetainUntilDate": in_days(2)})
    move.old.put_object_legal_hold(**move.at("held"), LegalHold={"Status": "OFF"})
    assert move.run().copied_keys == 2

    def unlock(answer):
        for name in "mode", "retain-until-date":
            answer.headers.pop(f"x-amz-object-lock-{name}", None)

        if "?retention" in answer.path:
            answer.status = status

    move.tap.tamper = unlock
    for status, problem in (200, "ObjectLocked"), (403, "SourceDenied"):
        assert move.run(status=1).problems == {"kept": problem}, status
    move.assert_equal_history()


def test_settings_arrive_under_another_name_and_lifecycle_rules_wait_for_the_finish(move, new):
    move.put("old")
    rules = [{"ID": "r", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}]
    cors = [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]
    move.old.put_bucket_lifecycle_configuration(Bucket=move.bucket, LifecycleConfiguration={"Rules": rules})
    move.old.put_bucket_cors(Bucket=move.bucket, CORSConfiguration={"CORSRules": cors})
    move.old.put_bucket_policy(
        Bucket=move.bucket, Policy=policy(allow("s3:GetObject", f"{move.bucket}/*", Principal="*"))
    )
    move.bucket = "another-name"
    move.run(move.bucket)
    assert move.new.get_bucket_cors(Bucket=move.bucket)["CORSRules"] == cors
    assert move.new.get_bucket_lifecycle_configuration(Bucket=move.bucket)["Rules"] == rules
    move.new.create_bucket(Bucket="control")
    move.new.put_bucket_lifecycle_configuration(Bucket="control", LifecycleConfiguration={"Rules": rules})
    move.new.put_object(Bucket="control", Key="younger")
    wait_until(lambda: code(move.new.head_object, Bucket="control", Key="younger"), "no rule acts")
    assert Key(new).s3.get_object(**move.at("old"))["Body"].read() == b"old"
    move.old.delete_bucket_lifecycle(Bucket=move.source.split("/")[1])
    assert "lifecycle differs" in move.command(move.source, "--check")
    assert "rules have changed" in move.command("finish", move.bucket, status=1)
    move.finish("--accept-old-lifecycle")
    wait_until(lambda: not move.listed(move.new), "the rule does not act after the finish")
    move.new.delete_bucket(Bucket=move.bucket)


def test_encrypted_objects_stay_encrypted_and_a_finish_refuses_while_keys_fail(move, new):
    for key in "both", "only-old":
        move.put(key, body="confidential text", ServerSideEncryption="aws:kms", SSEKMSKeyId=key)
    move.put("customer", **CUSTOMER)
    assert move.run(status=1).problems == {"customer": "NeedsCustomerKey"}
    assert [move.new.head_object(**move.at(key))["SSEKMSKeyId"] for key in ("both", "only-old")] == ["both", "default"]
    secrets = b"confidential text", (new.directory / f"{move.remote}.secret").read_bytes()
    for file in [*new.data(1).rglob("*.log"), *new.data(1).rglob("*.sst"), new.directory / "n1/log"]:
        assert not any(secret in file.read_bytes() for secret in secrets), file
    assert "--accept-loss" in move.command("finish", move.bucket, status=1)
    assert move.finish("--accept-loss").unchanged_keys == 2


def test_the_target_is_empty_and_its_owner_is_named(move, new):
    move.put("a")
    user = Key.create(new)
    user.s3.create_bucket(Bucket=move.bucket)
    user.s3.put_object(**move.at("own"))
    assert "not empty" in move.command(move.source, "--yes", "--owner", user.name, status=1)
    user.s3.delete_object(**move.at("own"))
    assert f"belongs to {user.name}" in move.command(move.source, "--yes", status=1)
    move.run("--owner", user.name)
    assert user.s3.get_object(**move.at("a"))["Body"].read() == b"a"
    user.s3.delete_object(**move.at("a"))
    assert code(user.s3.delete_bucket, Bucket=move.bucket) == "BucketNotEmpty"
    assert "is open" in new.command("remote", "delete", move.remote, check=False).stderr
    new.command("remote", "delete", move.remote, "--yes")
    move.command("abandon", move.bucket, "--yes")
    user.s3.delete_bucket(Bucket=move.bucket)


def test_a_slow_run_shows_its_time_left_and_can_be_cancelled(move):
    move.put("long", body=content(1, 12 * MIB))
    move.run("--no-wait", "--bandwidth", "64KiB")
    wait_until(lambda: getattr(move.status(), "seconds_left", 0) > 0, "no time left is shown")
    assert "has a run" in move.command("finish", move.bucket, status=1)
    assert (move.report("cancel", move.bucket).state, move.contents()) == ("cancelled", {})
    assert move.run().copied_bytes == 12 * MIB


def test_a_snapshot_keeps_what_a_later_run_replaces_and_a_rollback_waits_for_the_finish(move, new):
    move.put("a")
    move.run()
    new.command("snapshot", "create", move.bucket, "--name", "first")
    move.put("a", "b", body="later")
    move.run()
    rollback = "snapshot", "rollback", move.bucket, "first", "--yes"
    assert "finish that import" in new.command(*rollback, check=False).stderr
    move.finish()
    new.command(*rollback)
    assert move.contents() == {"a": "a"}


def test_an_opaque_etag_stays_and_is_not_taken_for_an_md5(move):
    body = content(1, 100_000)
    move.put("a", body=body)
    move.tap.tamper = lambda answer: answer.headers.update(etag='"opaque"')
    assert move.run().verified_by_checksum == 1
    assert move.new.copy_object(**move.at("b"), CopySource=move.at("a"))["CopyObjectResult"]["ETag"] == '"opaque"'
    upload = move.at("c") | {"UploadId": move.new.create_multipart_upload(**move.at("c"))["UploadId"]}
    etag = move.new.upload_part_copy(**upload, PartNumber=1, CopySource=move.at("b"))["CopyPartResult"]["ETag"]
    assert len(bytes.fromhex(etag.strip('"'))) == hashlib.md5().digest_size
    move.new.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert move.new.get_object(**move.at("c"))["Body"].read() == body


def test_a_quota_a_full_disk_and_missing_keys_lose_nothing(new_move, single):
    move = new_move(single)
    move.put("a", body=content(1, MIB))
    single.command("quota", "set", "--bucket", move.bucket, "--bytes", "1kB")
    single.restart(1)
    output = move.command(move.source, "--yes", status=1)
    assert "TOO LITTLE" in output and "quota" in output
    single.command("quota", "set", "--bucket", move.bucket, "--bytes", "1GB")
    if (free := shutil.disk_usage(single.directory).free) < 800 << 30:
        single.environment["TRIOLET_TUNING_DISK_RESERVE"] = str(free * 8 // 7)
        single.restart(1)
        assert "disk space" in move.finish("--accept-loss", status=1).failure
        assert code(move.new.delete_object, **move.at("a")) == "SlowDown"
    single.environment.clear()
    single.restart(1)
    move.put("encrypted", ServerSideEncryption="AES256")
    assert move.run(status=1).problems == {"encrypted": "NeedsClusterKeys"}
    assert list(move.listed(move.new)) == ["a"]


def test_all_buckets_move_over_tls_and_a_backup_has_the_remote(single, new, tmp_path):
    single.run("dev-cert", "--directory", str(tmp_path))
    for bucket in "all-one", "all-two":
        single.s3(1).create_bucket(Bucket=bucket)
        single.s3(1).put_object(Bucket=bucket, Key="k")
    single.environment = {"TRIOLET_TLS_CERT": str(tmp_path / "cert.pem"), "TRIOLET_TLS_KEY": str(tmp_path / "key.pem")}
    single.restart(1)
    root, origin, trust = Key.root(single), f"https://{single.host(1)}", ["--ca-file", str(tmp_path / "ca.pem")]
    key = root.access_key, root.secret_key
    assert "trusted certificate" in add_remote(new, origin, key, check=False).stderr
    assert "SignatureDoesNotMatch" in add_remote(new, origin, (key[0], "wrong-secret"), *trust, check=False).stderr
    remote = add_remote(new, origin, key, *trust)
    assert "delete it first" in add_remote(new, new.endpoint(1), key, name=remote, check=False).stderr
    assert key[1] not in new.command("remote", "list", "--json").stdout
    new.command("import", remote, "--all", "--yes")

    new.command("settings", "export", str(tmp_path / "backup"))
    new.command("remote", "delete", remote, "--yes")
    new.command("settings", "import", str(tmp_path / "backup"), "--entry", f"remote/{remote}")
    assert new.command("import", "finish", remote, "--all").stdout.count("1 unchanged") == 2
    new.command("settings", "import", str(tmp_path / "backup"), "--entry", "*")
    assert "finished" in new.command("import", "status", "all-one").stdout
