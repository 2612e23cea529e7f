"""`triolet import --users`, with exports in MinIO's form; matrix/test_from_minio.py has a real one."""

import io
import json
import re
import zipfile

from lib.cluster import code
from lib.identities import Key, allow, deny, policy, policy_file, unique

FILES = "policies", "users", "groups", "svcaccts", "user_mappings", "group_mappings"
UNKNOWN = json.loads(policy(allow("s3:*"), deny("s3:*", Condition={"StringEquals": {"aws:unknown": "x"}})))


def export(**files):
    with zipfile.ZipFile(buffer := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        for name, entries in (dict.fromkeys(FILES, {}) | files).items():
            if entries is not None:
                archive.writestr(f"iam-assets/{name}.json", json.dumps(entries))
    return buffer.getvalue()


def serve(move, archive):
    move.tap.tamper = lambda answer: vars(answer).update(status=200, body=archive)


def account(parent, **more):
    return {
        "parent": parent,
        "secretKey": "password",
        "status": "on",
        "claims": {"sa-policy": "inherited-policy"},
    } | more


def test_no_name_is_merged_and_no_key_loses_a_restriction(move, new):
    move.new.create_bucket(Bucket="existing")
    Key.create(new, "taken")
    new.command("policy", "set", "shared", policy_file(new, allow("s3:*")))
    new.command("group", "add", "admins", "taken")
    new.command("policy", "attach", "shared", "--group", "admins")
    user = {"secretKey": "password", "status": "enabled"}
    narrow = json.loads(policy(allow("s3:GetObject", "other/*")))
    archive = export(
        policies={"lists": json.loads(policy(allow("s3:ListBucket", "exist*"))), "shared": narrow, "unknown": UNKNOWN},
        users=dict.fromkeys(["ann", "bob", "cat", "dan", "taken", "root", "e@x.org"], user)
        | {"off": user | {"status": "disabled"}},
        groups={
            "admins": {"members": ["bob"]},
            "odd": {"members": ["cat"]},
            "paused": {"members": ["dan"], "status": "disabled"},
        },
        user_mappings=dict.fromkeys(["ann", "cat", "taken", "off", "e@x.org"], {"policy": "lists,deleted"}),
        group_mappings={"admins": {"policy": "shared"}, "odd": {"policy": "unknown"}, "paused": {"policy": "lists"}},
        svcaccts={
            "inherits": account("e@x.org"),
            "narrow": account("ann", sessionPolicy=narrow),
            "unknown": account("ann", sessionPolicy=UNKNOWN),
            "stopped": account("ann", status="off"),
            "expired": account("ann", expiration="2020-01-01T00:00:00Z"),
            "of-taken": account("taken"),
            "of-ldap": account("uid=x"),
        },
    )

    def outcomes(*keys):
        return {code(Key(new, key, "password").s3.list_objects_v2, Bucket="existing") for key in keys}

    serve(move, archive)
    plan = move.command(move.remote, "--users", status=2)
    assert "The policy lists of ann, cat, e@x.org, off reaches existing buckets: existing." in plan
    assert plan.count("reaches") == 1 and "password" not in plan
    assert outcomes("ann") == {"InvalidAccessKeyId"}
    assert "--accept-wider-rights" in move.command(move.remote, "--users", "--yes", status=1)
    assert outcomes("ann") == {"InvalidAccessKeyId"}
    move.command(move.remote, "--users", "--yes", "--accept-wider-rights")
    assert outcomes("ann", "e@x.org", "inherits") == {None}
    new.command("key", "delete", "inherits", "--yes")
    assert json.loads(move.command(move.remote, "--users", "--yes", "--json"))["keys"] == []
    assert outcomes("bob", "dan", "narrow") == {"AccessDenied"}
    assert outcomes(
        "cat", "off", "taken", "root", "unknown", "stopped", "expired", "of-taken", "of-ldap", "inherits"
    ) == {"InvalidAccessKeyId"}
    serve(move, export(users={"ann": user, "bob": user | {"status": "disabled"}}, svcaccts={"expired": account("ann")}))
    plan = move.command(move.remote, "--users", "--dry-run")
    assert sorted(re.findall(r"(\S+) works here, but", plan)) == ["bob", "dan", "e@x.org", "narrow"]


def test_an_import_does_not_finish_while_a_user_may_do_more_than_at_the_source(move, new):
    name, user = unique("user"), {"secretKey": "password", "status": "enabled"}
    policies = {name: json.loads(policy(allow("s3:*", move.bucket))), "other": json.loads(policy(deny("s3:PutObject")))}

    def source_has(users, attached):
        archive = export(policies=policies, users=users, user_mappings={name: {"policy": attached}})
        move.tap.tamper = lambda answer: "export" in answer.path and vars(answer).update(status=200, body=archive)

    source_has({name: user}, name)
    move.command(move.source, "--users", "--yes")
    for users, attached, reason in [
        ({}, name, "is deleted, disabled or changed"),
        ({name: user}, "", "has other policies"),
        ({name: user}, f"{name},other", "has other policies"),
    ]:
        source_has(users, attached)
        assert reason in move.command("finish", move.bucket, status=1)
        assert reason in move.command(move.remote, "--users", "--yes", status=1)
    new.command("user", "disable", name)
    move.finish()


def test_the_denials_of_a_user_follow_a_bucket_to_its_new_name(move, new):
    name, renamed = unique("user"), unique("renamed")
    rights = json.loads(policy(allow("s3:GetObject"), deny("s3:GetObject", f"{move.bucket}/secret")))
    users = {name: {"secretKey": "password", "status": "enabled"}}
    archive = export(policies={name: rights}, users=users, user_mappings={name: {"policy": name}})
    move.tap.tamper = lambda answer: "export" in answer.path and vars(answer).update(status=200, body=archive)
    move.put("open", "secret")
    move.command(move.source, renamed, "--users", "--accept-wider-rights", "--yes")
    s3 = Key(new, name, "password").s3
    assert [code(s3.get_object, Bucket=renamed, Key=key) for key in ("open", "secret")] == [None, "AccessDenied"]


def test_an_export_that_is_incomplete_or_too_long_is_refused(move):
    for archive in b"", export()[:-1], export()[40:], export(group_mappings=None), export(users={"a": " " * (5 << 20)}):
        serve(move, archive)
        assert "invalid or too long" in move.command(move.remote, "--users", "--yes", status=1)


def test_a_key_of_an_older_minio_stays_disabled_unless_its_expiry_is_revealed(move, new):
    user, name = {"secretKey": "password", "status": "enabled"}, unique("old")
    archive = export(users={name: user}, svcaccts={name + "-key": account(name, claims=None)})

    def answers(status):
        def tamper(answer):
            vars(answer).update(status=200 if "export" in answer.path else status, body=archive)

        move.tap.tamper = tamper

    answers(503)
    assert new.command("import", move.remote, "--users", "--yes", check=False).returncode != 0
    assert code(Key(new, name, "password").s3.list_buckets) == "InvalidAccessKeyId"
    answers(200)
    assert "does not reveal its expiry" in move.command(move.remote, "--users", "--yes")
    assert [code(Key(new, key, "password").s3.list_buckets) for key in (name, name + "-key")] == [
        None,
        "InvalidAccessKeyId",
    ]
