"""A rollback, a fork or a snapshot gives no user more than the present bucket does."""

import shutil

import pytest
from lib.cluster import code, started
from lib.identities import Key, allow, deny, new_policy, policy, unique

pytestmark = pytest.mark.quick

DENIED = "AccessDenied"


def roll_back(node, bucket, *options, check=True):
    return node.command("snapshot", "rollback", bucket, "old", "--yes", *options, check=check)


def test_a_rollback_restores_only_the_grants_that_a_key_still_has(node, s3, anonymous, old_bucket):
    names = {key: {"Bucket": old_bucket, "Key": key} for key in ("closed", "deleted", "replaced")}
    for name in names.values():
        s3.put_object(**name, Body=b"old", ACL="public-read")
    node.command("snapshot", "create", old_bucket, "--name", "old")
    s3.put_object_acl(**names["closed"], ACL="private")
    s3.delete_object(**names["deleted"])
    s3.put_object(**names["replaced"], Body=b"new", ACL="public-read")

    def public():
        assert {s3.get_object(**name)["Body"].read() for name in names.values()} == {b"old"}
        return {key for key, name in names.items() if code(anonymous.get_object, **name) is None}

    roll_back(node, old_bucket)
    assert public() == {"replaced"}
    roll_back(node, old_bucket, "--restore-rights")
    assert public() == set(names)


def test_a_rollback_leaves_a_key_whose_old_tags_would_open_it(node, s3, anonymous, bucket):
    name, is_open = {"Bucket": bucket, "Key": "a"}, {"StringEquals": {"s3:ExistingObjectTag/class": "open"}}
    statement = allow("s3:GetObject", f"{bucket}/*", Principal="*", Condition=is_open)
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    s3.put_object(**name, Tagging="class=open")
    node.command("snapshot", "create", bucket, "--name", "old")
    s3.delete_object_tagging(**name)
    refused = roll_back(node, bucket, check=False)
    assert refused.returncode == 1 and "--restore-rights" in refused.stdout + refused.stderr
    assert code(anonymous.get_object, **name) == DENIED
    roll_back(node, bucket, "--restore-rights")
    anonymous.get_object(**name)


def test_a_rollback_keeps_an_object_encrypted(node, s3, bucket):
    name = {"Bucket": bucket, "Key": "a"}
    s3.put_object(**name, Body=b"old" * 10_000)
    node.command("snapshot", "create", bucket, "--name", "old")
    s3.put_object(**name, Body=b"new", ServerSideEncryption="AES256")
    roll_back(node, bucket)
    restored = s3.get_object(**name)
    assert (restored["ServerSideEncryption"], restored["Body"].read()) == ("AES256", b"old" * 10_000)


def test_a_fork_keeps_the_denials_of_its_source_and_no_allow(node, s3, anonymous, bucket, tmp_path):
    for key in "open/a", "secret/a", "hidden/a":
        s3.put_object(Bucket=bucket, Key=key)
    reader = Key.create(node, policies=["readonly", new_policy(node, deny("s3:GetObject", f"{bucket}/hidden/*"))])
    statements = [
        allow("s3:GetObject", f"{bucket}/open/*", Principal="*"),
        deny("s3:GetObject", f"{bucket}/secret/*", Principal={"CanonicalUser": reader.id}),
    ]
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(*statements))
    fork, second = unique("fork"), unique("fork")

    def outcomes(key, name):
        return [code(key.s3.get_object, Bucket=name, Key=key_name) for key_name in ("open/a", "secret/a", "hidden/a")]

    for source, target in (bucket, fork), (fork, second):
        node.command("fork", "create", source, target)
        assert outcomes(reader, target) == [None, DENIED, DENIED]
        assert code(anonymous.get_object, Bucket=target, Key="open/a") == DENIED

    node.down()
    shutil.copytree(node.data(1), tmp_path / "copy")
    node.up()
    for new in started(tmp_path / "recovered", nodes=1, environment=node.environment):
        new.kill(1)
        settings = str(new.directory / "n1/triolet.yaml")
        new.run("recover", "--config", settings, "--from", str(tmp_path / "copy"), "--accept-data-loss")
        new.restart(1)
        assert outcomes(Key(new, reader.access_key, reader.secret_key), second) == [None, DENIED, DENIED]


def test_reading_snapshots_is_a_right_of_its_own(node, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a")
    node.command("snapshot", "create", bucket, "--name", "old")
    s3.delete_object(Bucket=bucket, Key="a")
    old = {"Bucket": f"{bucket}--old"}
    for grants, expected in [
        (["--read"], DENIED),
        (["--backup"], DENIED),
        (["--snapshots"], DENIED),
        (["--read", "--snapshots"], None),
        (["--owner"], None),
    ]:
        user = Key.create(node)
        node.command("key", "grant", user.access_key, bucket, *grants)
        assert code(user.s3.get_object, **old, Key="a") == code(user.s3.list_objects_v2, **old) == expected, grants
