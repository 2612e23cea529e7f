"""Users, groups and named policies: docs/operate/policies.md."""

import json
import shutil

import pytest
from lib.cluster import code, new_key, started, wait_until
from lib.fast import Refused
from lib.identities import Key, allow, deny, new_policy, policy, policy_file, unique

DENIED = "AccessDenied"


def rights(key, bucket):
    calls = {
        "get": (key.s3.get_object, {"Key": "open"}),
        "put": (key.s3.put_object, {"Key": "new"}),
        "list": (key.s3.list_objects_v2, {}),
    }
    return [name for name, (call, more) in calls.items() if not code(call, Bucket=bucket, **more)]


def listed(key):
    return {entry["Name"] for entry in key.s3.list_buckets()["Buckets"]}


@pytest.mark.quick
def test_a_built_in_policy_counts_on_other_nodes_as_soon_as_it_is_attached(cluster, bucket):
    user = Key.create(cluster)
    for name, expected in {"readonly": ["get"], "writeonly": ["put"], "readwrite": ["get", "put", "list"]}.items():
        cluster.command("policy", "attach", name, "--user", user.name)
        assert rights(user, bucket) == expected and (bucket in listed(user)) == ("list" in expected)
        cluster.command("policy", "detach", name, "--user", user.name)
        assert rights(user, bucket) == []


def test_a_user_who_may_only_write_cannot_read_or_share_its_objects(cluster, bucket):
    user, name = Key.create(cluster, policies=["writeonly"]), {"Bucket": bucket, "Key": "dropped"}
    user.s3.put_object(**name, ACL="private")
    assert code(user.s3.get_object, **name) == code(user.s3.put_object_acl, **name, ACL="public-read") == DENIED
    for grant in {"ACL": "public-read"}, {"GrantRead": f"id={user.id}"}:
        assert (
            code(user.s3.put_object, **name, **grant)
            == code(user.s3.create_multipart_upload, **name, **grant)
            == DENIED
        )


def test_one_policy_of_a_group_gives_each_member_a_home(cluster, bucket):
    alice, bob, group = Key.create(cluster), Key.create(cluster), unique("group")
    cluster.command("group", "add", group, alice.name, bob.name)
    homes = new_policy(cluster, allow("s3:*", bucket + "/${aws:username}/*"))
    cluster.command("policy", "attach", homes, "--group", group)
    name = {"Bucket": bucket, "Key": f"{alice.name}/notes"}
    alice.s3.put_object(**name)
    assert (code(alice.s3.get_object, **name), code(bob.s3.get_object, **name)) == (None, DENIED)
    assert group in cluster.command("policy", "detach", homes, "--user", alice.name, check=False).stderr
    cluster.command("group", "remove", group, alice.name)
    assert code(alice.s3.get_object, **name) == DENIED


def test_any_deny_wins_except_against_root_and_that_of_a_bucket_against_its_owners_change_of_it(cluster, root, bucket):
    user, own = Key.create(cluster, policies=["readwrite"]), unique("own")
    user.s3.create_bucket(Bucket=own)
    closed = policy(deny("s3:*", Principal="*"))
    root.s3.put_bucket_policy(Bucket=bucket, Policy=closed)
    assert (rights(user, bucket), rights(root.session(), bucket), rights(root, bucket)) == (
        [],
        [],
        ["get", "put", "list"],
    )
    assert code(user.s3.delete_bucket_policy, Bucket=bucket) == DENIED

    for document in closed, policy(allow("s3:*", Principal="*")):
        user.s3.put_bucket_policy(Bucket=own, Policy=document)
    cluster.command("policy", "attach", new_policy(cluster, deny("s3:*")), "--user", user.name)
    assert rights(user, own) == [] and code(user.s3.delete_bucket_policy, Bucket=own) == DENIED
    assert code(user.s3.create_bucket, Bucket=unique("new")) == code(user.s3.list_buckets) == DENIED


def test_an_owner_who_may_not_change_the_buckets_policy_does_not_shed_it_by_a_fork(cluster):
    user, own = Key.create(cluster), unique("own")
    user.s3.create_bucket(Bucket=own)
    user.s3.put_bucket_policy(Bucket=own, Policy=policy(deny("s3:GetObject", f"{own}/secret", Principal="*")))
    fork = {"x-tigris-fork-source-bucket": own}
    user.request("PUT", "/" + unique("fork"), headers=fork)
    cluster.command("policy", "attach", new_policy(cluster, deny("s3:*BucketPolicy")), "--user", user.name)
    with pytest.raises(Refused, match=DENIED):
        user.request("PUT", "/" + unique("fork"), headers=fork)


def test_a_disabled_group_allows_nothing_and_still_denies(cluster, bucket):
    user, group = Key.create(cluster, policies=["readonly"]), unique("group")
    cluster.command("group", "add", group, user.name)
    cluster.command("policy", "attach", new_policy(cluster, allow("s3:*"), deny("s3:GetObject")), "--group", group)
    assert rights(user, bucket) == ["put", "list"]
    cluster.command("group", "disable", group)
    assert rights(user, bucket) == []


def test_an_import_of_settings_enables_nothing_that_was_disabled_since(node, tmp_path):
    user = Key.create(node)
    for command in [
        f"group add team {user.name}",
        "issuer set corp https://corp.example",
        "role set staff --issuer corp --audience a --claim groups=staff",
        f"settings export {tmp_path}/export",
        f"user disable {user.name}",
        "group disable team",
        "role disable staff",
    ]:
        node.command(*command.split())
    before = node.admin(1, "/v1/identities")
    node.command("settings", "import", str(tmp_path / "export"))
    assert node.admin(1, "/v1/identities") == before
    assert code(user.s3.list_buckets) == "InvalidAccessKeyId"


def test_the_policy_of_a_key_narrows_ownership_and_grants(cluster, bucket):
    user, own = Key.create(cluster), unique("own")
    for name in own, unique("hidden"):
        user.s3.create_bucket(Bucket=name)
    file = policy_file(
        cluster, allow(["s3:ListBucket", "s3:GetObject"], own, bucket + "/*"), allow("s3:CreateBucket", own + "-*")
    )
    narrow = Key.create(cluster, user.name, "--policy-file", file)
    assert (rights(narrow, bucket), rights(narrow, own), listed(narrow)) == ([], ["list"], {own})
    cluster.command("key", "grant", user.access_key, bucket, "--owner")
    assert rights(narrow, bucket) == rights(narrow.session(allow("s3:*")), bucket) == ["get"]
    assert (
        code(narrow.s3.delete_bucket_policy, Bucket=own)
        == code(narrow.s3.create_bucket, Bucket=unique("new"))
        == DENIED
    )
    for setting in {"ACL": "public-read-write"}, {"ObjectLockEnabledForBucket": True}:
        assert code(narrow.s3.create_bucket, Bucket=own + "-2", **setting) == DENIED
    narrow.s3.create_bucket(Bucket=own + "-2")


def test_no_policy_makes_the_bucket_of_another_user_look_like_ones_own(cluster, root, bucket):
    user, taken = Key.create(cluster, policies=["readwrite"]), unique("taken")
    Key.create(cluster).s3.create_bucket(Bucket=taken)
    for key in root, user:
        assert [code(key.s3.create_bucket, Bucket=name) for name in (bucket, taken)] == [None, "BucketAlreadyExists"]


def test_a_key_expires(cluster):
    key = Key.create(cluster, None, "--expires", "3s")
    assert wait_until(lambda: code(key.s3.list_buckets), "the key stays valid") == "InvalidAccessKeyId"
    Key.create(cluster, key.name, "--expires", "90d").s3.list_buckets()
    assert cluster.command("key", "create", "--expires", "2020-01-01", check=False).returncode == 2


def test_explain_names_the_statement_that_decides(cluster, root, bucket):
    name = new_policy(
        cluster,
        allow("s3:GetObject"),
        deny("s3:*", "*/secret", Sid="Secrets"),
        allow("s3:ListBucket", Condition={"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}),
    )
    user = Key.create(cluster, policies=[name])
    narrow = Key.create(cluster, user.name, "--policy-file", policy_file(cluster, allow("s3:PutObject")))
    cluster.command("key", "grant", user.access_key, bucket, "--write")
    for (sender, action, key, *more), expected in {
        (user.name, "s3:GetObject", "open"): f"allowed by statement 1 of the policy {name}",
        (user.name, "PutObject", "secret"): f"denied by statement 2 (Secrets) of the policy {name}",
        (user.name, "s3:PutObject", "new"): "allowed by statement 1 (TrioletWrite) of the bucket's policy",
        (user.name, "s3:ListBucket", ""): "denied by default",
        (user.name, "s3:ListBucket", "", "--context", "aws:SourceIp=10.1.1.1"): "allowed by statement 3",
        (user.name, "s3:CreateBucket", ""): "allowed by the user's right to create buckets",
        (narrow.access_key, "s3:GetObject", "open"): "denied by the key's policy, which does not allow it",
        ("root", "s3:DeleteBucket", ""): "allowed by the root key",
    }.items():
        assert cluster.command("policy", "explain", sender, action, f"s3://{bucket}/{key}", *more).stdout.startswith(
            expected
        )


def test_a_wrong_change_says_why_and_changes_nothing(cluster):
    name = new_policy(cluster, deny("s3:*"))
    user = Key.create(cluster, policies=[name]).name
    before = cluster.admin(1, "/v1/identities")
    role = "role set r --issuer absent --audience a --claim"
    for command, expected in {
        f"policy delete {name} --yes": f"the user {user} needs the policy {name}",
        f"policy set readonly {policy_file(cluster, allow('s3:*'))}": "built in",
        f"policy set p {policy_file(cluster, deny('s3:GetObjekt'))}": "invalid action",
        f"policy set p {policy_file(cluster, allow('s3:*', Principal={'CanonicalUser': 'x'}))}": "remove the Principal",
        f"policy attach readonly absent --user {user}": "no such policy",
        "policy attach readonly --user root": "applies to root",
        "user disable absent": "no such user",
        f"group add team {user} absent": "no such user",
        "issuer set plain http://issuer.example": "only on loopback",
        f"{role} sub=?*": "not every token matches",
        f"{role} sub=x": "no such issuer",
    }.items():
        assert expected in cluster.command(*command.split(), check=False).stderr
    assert cluster.admin(1, "/v1/identities") == before


@pytest.fixture
def node(tmp_path):
    """One node with encryption, an audit file, and the user `filed` in its users file."""
    (tmp_path / "users").write_text("users: [{name: filed, keys: [{access_key: FILED, secret_key: filed-secret}]}]")
    (tmp_path / "secret").write_text("the-client-secret")
    for name in "users", "secret":
        (tmp_path / name).chmod(0o600)
    settings = {
        "TRIOLET_USERS_FILE": str(tmp_path / "users"),
        "TRIOLET_ENCRYPTION_KEY_FILE": new_key(tmp_path / "keys"),
        "TRIOLET_LOG_AUDIT_FILE": str(tmp_path / "audit"),
        "TRIOLET_LOG_LEVEL": "error",
        "TRIOLET_TUNING_RELEASE_GRACE": "1s",
        "TRIOLET_TUNING_CHANGE_DEADLINE": "5s",
    }
    yield from started(tmp_path / "node", nodes=1, environment=settings)


def test_a_user_of_the_users_file_has_policies_and_can_be_disabled(node):
    user = Key(node, "FILED", "filed-secret")
    node.s3(1).create_bucket(Bucket="roots")
    node.command("policy", "attach", "writeonly", "--user", "filed")
    assert rights(user, "roots") == ["put"]
    node.command("user", "disable", "filed")
    assert "users file" in node.command("user", "delete", "filed", "--yes", check=False).stderr
    assert code(user.s3.list_buckets) == "InvalidAccessKeyId"


def test_identities_remotes_and_webhooks_outlive_a_rotation_an_export_and_a_recovery(node, tmp_path):
    def exported(cluster):
        cluster.command("settings", "export", str(tmp_path / "export"))
        return json.loads((tmp_path / "export").read_text())

    def key_states():
        return sorted(key["state"] for key in node.status().get("encryption_keys") or [])

    wait_until(lambda: key_states() == ["current"], "no key is current")
    name = new_policy(node, deny("s3:Delete*"))
    Key.create(node, "alice", "--expires", "9d", "--policy-file", policy_file(node, allow("s3:Get*")), policies=[name])
    for command in [
        "group add team alice filed",
        "user disable alice",
        f"key create --user bob --access-key BOB --secret-file {tmp_path}/secret",
        f"issuer set corp https://corp.example --scope groups --client-secret-file {tmp_path}/secret",
        f"role set staff --issuer corp --audience a --claim groups=staff --policy {name} --console cluster",
        f"remote set old http://{node.host(1)} --access-key BOB --secret-file {tmp_path}/secret",
        f"webhook set app http://127.0.0.1:9/ --bucket * --bearer-file {tmp_path}/secret",
    ]:
        node.command(*command.split())
    before, old_keys = exported(node), (tmp_path / "keys").read_text()
    assert before["format"] == 2 and before["identities"]["issuers"][0]["client_secret"] == "the-client-secret"
    assert before["remotes"][0]["secret_key"] == before["webhooks"][0]["token"] == "the-client-secret"
    assert "the-client-secret" not in node.admin(1, "/v1/identities")
    new_key(tmp_path / "keys")
    wait_until(lambda: key_states() == ["current", "retired"], "the old key stays in use")
    node.kill(1)
    (tmp_path / "keys").write_text((tmp_path / "keys").read_text().removeprefix(old_keys))
    assert not any(b"the-client-secret" in file.read_bytes() for file in node.data(1).glob("rows/*"))

    shutil.move(node.data(1), tmp_path / "copy")
    without_keys = node.run("salvage", str(tmp_path / "copy"), check=False)
    assert without_keys.returncode == 3 and "encrypted: 2 remotes and webhooks" in without_keys.stdout
    node.run(
        "recover",
        "--config",
        str(node.directory / "n1/triolet.yaml"),
        "--from",
        str(tmp_path / "copy"),
        "--accept-data-loss",
    )
    node.restart(1)
    assert exported(node) == before
    for other in started(tmp_path / "other", nodes=1):
        for _ in range(2):
            other.command("settings", "import", str(tmp_path / "export"))
        assert exported(other) == before


def test_the_audit_log_has_each_change_and_issued_key_and_no_secret(node, tmp_path):
    user = Key.create(
        node, "alice", "--access-key", "ALICE", "--secret-file", str(tmp_path / "secret"), policies=["readonly"]
    )
    session = user.session()
    node.command("issuer", "set", "corp", "https://corp.example", "--client-secret-file", str(tmp_path / "secret"))
    node.command("user", "disable", "absent", check=False)
    node.command("user", "list")
    for verb in "export", "import":
        node.command("settings", verb, str(tmp_path / "export"))
    text = (tmp_path / "audit").read_text()
    lines = [line for line in map(json.loads, text.splitlines()) if "entry" not in line]
    assert [(line["actor"], line["action"], line["status"], line.get("access_key")) for line in lines] == [
        ("admin token", "createKey", 201, "ALICE"),
        ("admin token", "changeIdentity", 204, None),
        ("alice", "AssumeRole", 200, session.access_key),
        ("admin token", "setIdentities", 204, None),
        ("admin token", "changeIdentity", 404, None),
        ("admin token", "exportSettings", 200, None),
        # An import reads the present settings for its plan.
        ("admin token", "exportSettings", 200, None),
        ("admin token", "importSettings", 204, None),
    ]
    assert {
        "target": "/v1/identities/users/alice",
        "detail": '{"attach":["readonly"]}',
        "remote": "127.0.0.1",
    }.items() < lines[1].items()
    assert not any(secret in text for secret in (user.secret_key, session.secret_key, session.token))

    # A line that the file cannot take goes to the node's log.
    (tmp_path / "audit").unlink()
    (tmp_path / "audit").symlink_to("/dev/full")
    node.command("user", "disable", "alice")
    assert node.log(1)[-2]["detail"] == '{"disabled":true}'


def test_the_empty_list_of_annotations_needs_its_action_and_an_object(cluster, root, bucket):
    user = Key.create(cluster, policies=[new_policy(cluster, allow("s3:ListObjectAnnotations", f"{bucket}/open"))])
    assert user.s3.list_object_annotations(Bucket=bucket, Key="open")["Annotations"] == []
    assert code(user.s3.list_object_annotations, Bucket=bucket, Key="secret") == "AccessDenied"
    assert code(root.s3.list_object_annotations, Bucket=bucket, Key="absent") == "NoSuchKey"
