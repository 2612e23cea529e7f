"""What an administrator has deleted or revoked does not come back unasked."""

import json
import time

import pytest
from lib.admin import call
from lib.cluster import code
from lib.identities import NO_ROLE, Key, allow, deny, new_policy, policy, role_arn, unique

pytestmark = pytest.mark.quick

DENIED = "AccessDenied"


def reads(key, bucket):
    return code(key.s3.list_objects_v2, Bucket=bucket) is None


def test_a_user_that_is_created_again_is_another_one(node, bucket):
    old, own = Key.create(node), unique("own")
    old.s3.create_bucket(Bucket=own)
    node.command("key", "grant", old.access_key, bucket, "--read")
    # A user outlives its last key.
    node.command("key", "delete", old.access_key, "--yes")
    same = Key.create(node, old.name)
    assert same.id == old.id and reads(same, own) and reads(same, bucket)

    node.command("user", "delete", old.name, "--yes")
    new = Key.create(node, old.name)
    assert new.id != old.id and not reads(new, own) and not reads(new, bucket)
    assert new.s3.list_buckets()["Buckets"] == []

    assert "another user" in node.command("user", "set", old.name, "--id", old.id, check=False).stderr
    heir = unique("heir")
    node.command("user", "set", heir, "--id", old.id)
    heir = Key.create(node, heir)
    assert reads(heir, own) and reads(heir, bucket)
    node.command("key", "revoke", old.id, bucket, "--read")
    assert not reads(heir, bucket)


def test_an_unknown_role_is_refused_unless_it_is_a_placeholder_or_the_call_has_a_policy(node):
    sts, named = Key.create(node).sts, {"RoleSessionName": "test"}
    for arn in (
        role_arn("gone"),
        "arn:aws:iam::123456789012:role/gone",
        "arn:minio:iam:::role/gone",
        "a-name-without-an-arn",
    ):
        assert code(sts.assume_role, RoleArn=arn, **named) == DENIED, arn
    sts.assume_role(RoleArn="arn:aws:iam::123456789012:role/any", Policy=policy(allow("s3:GetObject")), **named)
    issued = sts.assume_role(RoleArn=NO_ROLE, DurationSeconds=900, **named)
    assert 590 < issued["Credentials"]["Expiration"].timestamp() - time.time() <= 600


def test_an_import_of_settings_applies_only_named_entries(node, s3, bucket, tmp_path):
    file = str(tmp_path / "settings.json")
    deleted = Key.create(node, policies=["readwrite"])
    revoked = Key.create(node)
    node.command("key", "grant", revoked.access_key, bucket, "--read")
    group = unique("group")
    node.command("group", "add", group, deleted.name)
    node.command("policy", "attach", new_policy(node, deny("s3:*", bucket)), "--group", group)
    node.command("settings", "export", file)
    assert "has all" in node.command("settings", "import", file).stdout
    node.command("user", "delete", deleted.name, "--yes")
    node.command("key", "revoke", revoked.access_key, bucket, "--read")
    entries = [f"key/{deleted.access_key}", f"user/{deleted.name}", f"group/{group}", f"bucket/{bucket}"]

    def run(*names, options=()):
        return node.command("settings", "import", file, *(f"--entry={name}" for name in names), *options, check=False)

    plan = json.loads(run(options=["--dry-run", "--json"]).stdout)["changes"]
    assert [change["entry"] for change in plan] == entries and plan[3]["fields"] == ["policy"]
    assert run().returncode == run("bucket/mistyped").returncode == run("*", options=["--dry-run"]).returncode + 2 == 2
    assert call(node, "PUT", "/settings", json.load(open(file)))[0] == 409
    # Without its group the user would lack a Deny.
    assert f"also name {entries[1]}, {entries[2]}" in run(entries[0]).stderr
    assert code(deleted.s3.list_buckets) == "InvalidAccessKeyId" and not reads(revoked, bucket)

    assert run(*entries[:3]).returncode == 0
    assert code(deleted.s3.list_buckets) is None and not reads(deleted, bucket) and not reads(revoked, bucket)
    assert run("bucket/*").returncode == 0 and reads(revoked, bucket)


def test_an_import_of_settings_takes_over_no_other_bucket_of_the_same_name(node, s3, anonymous, bucket, tmp_path):
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(allow("s3:GetObject", f"{bucket}/*", Principal="*")))
    node.command("settings", "export", str(tmp_path / "settings"))
    s3.delete_bucket(Bucket=bucket)
    other = Key.create(node).s3
    other.create_bucket(Bucket=bucket)
    other.put_object(Bucket=bucket, Key="a")
    command = "settings", "import", str(tmp_path / "settings"), "--entry", f"bucket/{bucket}"
    assert "owner, policy; BECOMES PUBLIC" in node.command(*command, "--dry-run").stdout
    assert "is another bucket" in node.command(*command, check=False).stderr
    assert code(anonymous.get_object, Bucket=bucket, Key="a") == DENIED


def test_what_leaves_a_managed_file_loses_its_access(node, s3, bucket, tmp_path):
    s3.put_object(Bucket=bucket, Key="secret")
    member, named, outsider = (Key.create(node) for _ in range(3))
    name = unique("managed")
    statements = allow("s3:*"), deny("s3:GetObject", f"{bucket}/secret")
    identities = {
        "policies": [{"name": name, "document": policy(*statements)}],
        "users": [{"name": named.name, "policies": ["readwrite"]}],
        "groups": [{"name": name, "members": [member.name], "policies": ["readwrite"]}],
        "issuers": [{"name": name, "url": f"https://{name}.invalid"}],
        "roles": [{"name": name, "issuer": name, "audience": "a", "claims": ["sub=a"], "policies": ["readwrite"]}],
    }

    def provide(manager=name, check=True, **entries):
        file = tmp_path / "managed.json"
        file.write_text(json.dumps({"format": 2, "keys": [], "buckets": [], "quotas": []} | entries))
        return node.command("settings", "import", str(file), "--managed-as", manager, check=check)

    def access():
        role = code(Key.root(node).sts.assume_role, RoleArn=role_arn(name), RoleSessionName="test") is None
        webhook = name in node.command("webhook", "list").stdout
        return [reads(member, bucket), reads(named, bucket), role, webhook]

    webhooks = [{"name": name, "url": "http://127.0.0.1:9/", "buckets": [bucket]}]
    provide(identities=identities, webhooks=webhooks)
    node.command("policy", "attach", name, "readonly", "--user", outsider.name)
    assert access() == [True] * 4 and reads(outsider, bucket)
    assert f"is managed as {name}" in provide("other", check=False, identities=identities).stderr
    for withdrawals in 6, 0:
        assert provide().stdout.count("withdrawn: ") == withdrawals
        assert access() == [False] * 4 and not reads(outsider, bucket)
        assert code(outsider.s3.get_object, Bucket=bucket, Key="secret") == DENIED
    provide(identities=identities, webhooks=webhooks)
    assert access() == [True] * 4

    # What an administrator has disabled stays so.
    node.command("user", "disable", named.name)
    provide()
    provide(identities=identities)
    assert access() == [True, False, True, False]
