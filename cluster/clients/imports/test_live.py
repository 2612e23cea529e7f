"""Clients use a bucket before its objects have arrived: docs/reference/import.md, "Live imports"."""

import shutil

import pytest
from botocore.exceptions import BotoCoreError
from lib.cluster import code, content, wait_until
from lib.identities import Key, allow, deny, policy
from lib.moves import MIB, add_remote, describe

LONG = content(1, 4 * MIB + 1)
DOWN = "ServiceUnavailable"
TAGS = {"TagSet": [{"Key": "k", "Value": "new"}]}


def read(s3, name, **more):
    return s3.get_object(**name, **more)["Body"].read()


def test_objects_look_the_same_before_and_after_they_arrive(move):
    move.put("short", "a//b", "../c", "f/", Metadata={"a": "b"}, Tagging="k=v")
    move.put("long", body=LONG, Tagging="k=v", ContentType="text/x", ServerSideEncryption="AES256")
    move.upload("parts", {1: 5 * MIB, 2: 9})
    assert "LIVE" in move.command(move.source, "--live", "--dry-run")
    move.begin_live()
    assert "live, until" in move.command("status", move.bucket)
    move.assert_equal()
    assert read(move.new, move.at("long"), Range="bytes=-9", VersionId="null") == LONG[-9:]
    assert read(move.new, move.at("parts"), PartNumber=2) == content(2, 9)
    assert code(move.new.get_object, **move.at("absent")) == "NoSuchKey"
    report = move.finish()
    assert (report.unchanged_keys, report.copied_keys) == (4, 2)
    move.tap.is_cut = True
    move.assert_equal()
    assert code(move.new.get_object, **move.at("absent")) == "NoSuchKey"


def test_lists_are_those_of_an_ordinary_bucket(move):
    move.assert_merged_lists(queries=40)


def test_conditions_and_copies_see_the_source(move):
    etag = move.put("put", "delete", "batch", "target", "complete", "copy", "part", body="old")["ETag"]
    move.begin_live()
    s3, at = move.new, move.at
    upload = at("complete") | {"UploadId": s3.create_multipart_upload(**at("complete"))["UploadId"]}
    part = s3.upload_part_copy(**upload, PartNumber=1, CopySource=at("part"))["CopyPartResult"]
    upload["MultipartUpload"] = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
    writes = [
        (s3.put_object, at("put") | {"Body": "new"}),
        (s3.copy_object, at("target") | {"CopySource": at("copy")}),
        (s3.complete_multipart_upload, upload),
    ]
    for write, request in writes:
        assert code(write, **request, IfNoneMatch="*") == "PreconditionFailed"
    assert move.tap.downloads() == ["copy", "part"]
    for write, request in [*writes, (s3.delete_object, at("delete"))]:
        assert code(write, **request, IfMatch='"0"') == "PreconditionFailed"
        write(**request, IfMatch=etag)
    batch = s3.delete_objects(Bucket=move.bucket, Delete={"Objects": [{"Key": "batch", "ETag": '"0"'}]})
    assert batch["Errors"][0]["Code"] == "PreconditionFailed"
    assert code(s3.copy_object, **at("x"), CopySource=at("delete")) == "NoSuchKey"
    for key in "delete", "absent":
        s3.put_object(**at(key), Body="new", IfNoneMatch="*")
    assert move.finish().local_keys == 4
    assert [key for key, text in move.contents().items() if text == "new"] == ["absent", "delete", "put"]


def test_an_append_extends_the_object_of_the_source(move):
    move.put("log", "other", body=LONG, Tagging="k=v")
    move.put("grown", body=LONG)
    move.put("grown", body="more", WriteOffsetBytes=len(LONG))
    move.begin_live()
    s3, at = move.new, move.at
    for offset in 0, 1:
        assert code(s3.put_object, **at("other"), Body="x", WriteOffsetBytes=offset) == "InvalidWriteOffset"
    s3.put_object(**at("log"), Body="more", WriteOffsetBytes=len(LONG))
    move.finish()
    assert [read(s3, at(key)) for key in ("log", "grown", "other")] == [LONG + b"more", LONG + b"more", LONG]
    assert s3.get_object_tagging(**at("log"))["TagSet"] == [{"Key": "k", "Value": "v"}]
    assert describe(s3, move.bucket, "grown") == describe(move.old, move.bucket, "grown")


def test_a_source_that_fails_gives_503_for_what_only_it_knows(move, new):
    move.put("there", "arrived", "deleted", "replaced")
    move.begin_live()
    s3, at = new.s3(2, attempts=1), move.at
    s3.head_object(**at("arrived"))
    for status, body in (403, "AccessDenied"), (404, "NoSuchBucket"), (404, ""), (None, None):
        error = f"<Error><Code>{body}</Code></Error>".encode()
        move.tap.tamper = lambda answer: vars(answer).update(status=status, body=error)
        move.tap.is_cut = status is None
        for key in "there", "absent":
            assert code(s3.get_object, **at(key)) == code(s3.put_object, **at(key), IfNoneMatch="*") == DOWN
            assert code(s3.copy_object, **at("x"), CopySource=at(key)) == DOWN
            assert code(s3.put_object_tagging, **at(key), Tagging=TAGS) == DOWN
        assert code(s3.list_objects_v2, Bucket=move.bucket) == code(s3.list_object_versions, Bucket=move.bucket) == DOWN
    assert new.node_total(2, "triolet_upstream_errors_total") == 40
    s3.delete_object(**at("deleted"))
    s3.copy_object(**at("replaced"), CopySource=at("arrived"))
    assert (read(s3, at("replaced")), code(s3.get_object, **at("deleted"))) == (b"arrived", "NoSuchKey")


def test_a_wrong_answer_reaches_no_client_as_a_success(move, new):
    move.put("a", "b")
    move.put("long", body=LONG)
    move.begin_live()
    s3, at = new.s3(2, attempts=1), move.at
    move.tap.tamper = lambda answer: setattr(answer, "body", answer.body.replace(b"<Key>a<", b"<Key>z<"))
    assert code(s3.list_objects_v2, Bucket=move.bucket) == DOWN
    assert "in order" in move.command(move.source, "unordered", "--live", "--yes", status=1)
    move.tap.tamper = lambda answer: answer.status == 206 and answer.headers.update(etag='"other"')
    assert code(s3.get_object, **at("long")) == DOWN
    move.tap.tamper = lambda answer: setattr(answer, "body", answer.body[: 3 * MIB])
    with pytest.raises(BotoCoreError):
        read(s3, at("long"))

    def break_off(answer):
        answer.headers.setdefault("content-length", str(len(answer.body)))
        answer.body = answer.body[: 3 * MIB]

    move.tap.tamper = break_off
    assert read(s3, at("long")) == LONG


def test_a_name_that_could_be_another_is_requested_only_if_the_source_lists_it(move):
    move.begin_live()
    move.tap.requests.clear()
    for key in "/x", "x//y", "x/../y", "x\\y", "x/":
        assert code(move.new.get_object, **move.at(key)) == "NoSuchKey"
    assert ["list-type" in path for _, path in move.tap.requests] == [True] * 5


def test_strangers_do_not_reach_the_source_and_policies_see_its_tags(move, new):
    move.put("secret", body=LONG, Tagging="k=secret")
    move.put("open", body=LONG)
    user = Key.create(new)
    move.begin_live()
    move.tap.requests.clear()
    own = {"Bucket": f"{move.bucket}-own", "Key": "k"}
    user.s3.create_bucket(Bucket=own["Bucket"])
    part = own | {"UploadId": user.s3.create_multipart_upload(**own)["UploadId"], "PartNumber": 1}
    for name in move.at("open"), move.at("absent"):
        assert code(user.s3.get_object, **name) == code(user.s3.copy_object, **own, CopySource=name) == "AccessDenied"
        assert code(user.s3.upload_part_copy, **part, CopySource=name) == "AccessDenied"
    assert move.tap.requests == []
    secret = {"StringEquals": {"s3:ExistingObjectTag/k": "secret"}}
    rules = allow("s3:*", f"{move.bucket}/*"), deny("s3:GetObject", f"{move.bucket}/*", Condition=secret)
    new.s3(1).put_bucket_policy(Bucket=move.bucket, Policy=policy(*(rule | {"Principal": "*"} for rule in rules)))
    assert code(user.s3.get_object, **move.at("secret")) == "AccessDenied"
    assert code(user.s3.copy_object, **move.at("x"), CopySource=move.at("secret")) == "AccessDenied"
    assert move.tap.downloads() == []
    user.s3.put_object_tagging(**move.at("open"), Tagging=TAGS)
    assert move.new.get_object_tagging(**move.at("open"))["TagSet"] == TAGS["TagSet"]
    assert read(user.s3, move.at("open")) == LONG


def test_what_sees_only_our_keys_waits_for_the_finish(move, new):
    move.put("a")
    move.begin_live()
    s3, bucket = move.new, {"Bucket": move.bucket}
    rename = move.at("b") | {"RenameSource": "a"}
    versioning = bucket | {"VersioningConfiguration": {"Status": "Enabled"}}
    assert code(s3.rename_object, **rename) == code(s3.put_bucket_versioning, **versioning) == "InvalidBucketState"
    with pytest.raises(Exception, match="InvalidBucketState"):
        job = b"<Job><Operation>Delete</Operation><Prefix></Prefix></Job>"
        Key.root(new).request("POST", f"/{move.bucket}", {"triolet-job": ""}, job)
    assert "live" in new.command("snapshot", "create", move.bucket, check=False).stderr
    assert code(s3.delete_bucket, **bucket) == "BucketNotEmpty"
    new.kill(2)
    move.finish("--no-wait")
    wait_until(lambda: move.status().state == "sealing", "the finish waits for the node")
    move.tap.is_cut = True
    assert move.contents() == {"a": "a"}
    new.restart(2)
    assert move.status("--watch").state == "done"
    s3.rename_object(**rename)
    s3.put_bucket_versioning(**versioning)


def test_only_a_new_move_without_versions_can_be_live(move):
    move.run()
    assert "has not begun live" in move.command(move.source, "--live", "--yes", status=1)
    move.keep_versions()
    assert "without versions" in move.command(move.source, "versioned", "--live", "--yes", status=1)


@pytest.mark.parametrize("has_old_versions", [False, True])
def test_a_suspended_source_moves_as_its_current_objects(move, has_old_versions):
    if has_old_versions:
        move.keep_versions()
        move.put("a", "gone", body="old")
    move.keep_versions("Suspended")
    move.put("a", "b", "gone")
    move.old.delete_object(**move.at("gone"))
    assert "choose one" in move.command(move.source, "--live", "--versions", "--yes", status=1)
    plan = move.command(move.source, "--live", "--dry-run")
    assert ("OLD VERSIONS" in plan) == has_old_versions and "2 keys" in plan
    move.begin_live()
    assert move.contents() == {"a": "a", "b": "b"} and code(move.new.get_object, **move.at("gone")) == "NoSuchKey"
    assert "Status" not in move.new.get_bucket_versioning(Bucket=move.bucket)
    if has_old_versions:
        assert move.finish(status=1).problems == {"a": "HasOldVersions", "gone": "HasOldVersions"}
    assert move.finish(*["--accept-loss"] * has_old_versions).state == "done"
    move.tap.is_cut = True
    assert move.contents() == {"a": "a", "b": "b"}


def test_a_full_quota_or_disk_prevents_no_read(new_move, single):
    move = new_move(single)
    move.put("a", "b", "c")
    move.begin_live()
    single.command("quota", "set", "--bucket", move.bucket, "--objects", "1")
    move.new.head_object(**move.at("a"))
    single.restart(1)
    single.wait_for_steps("measure-quotas", 1)
    assert describe(move.new, move.bucket, "b") == describe(move.old, move.bucket, "b")
    assert code(move.new.put_object_tagging, **move.at("b"), Tagging=TAGS) == "QuotaExceeded"
    move.new.delete_object(**move.at("c"))
    single.command("quota", "remove", "--bucket", move.bucket)
    if (free := shutil.disk_usage(single.directory).free) < 800 << 30:
        single.environment["TRIOLET_TUNING_DISK_RESERVE"] = str(free * 8 // 7)
        single.restart(1)
    assert move.contents() == {"a": "a", "b": "b"}


def test_a_bucket_that_has_become_its_own_source_fails_and_loses_nothing(new_move, single):
    """That happens if the old store's host name is given to the new one."""
    move, root = new_move(single), Key.root(single)
    move.put("a")
    move.begin_live()
    single.command("remote", "delete", move.remote, "--yes")
    add_remote(single, single.endpoint(1), (root.access_key, root.secret_key), name=move.remote)
    s3 = single.s3(1, attempts=1)
    assert code(s3.get_object, **move.at("a")) == code(s3.list_objects_v2, Bucket=move.bucket) == DOWN
