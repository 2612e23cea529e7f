"""New buckets have no ACLs, and in others a right to write is none to publish. No restriction is ignored."""

import pytest
from lib.admin import call
from lib.cluster import code, wait_until
from lib.identities import Key, allow, deny, policy, policy_file, unique

pytestmark = pytest.mark.quick

DENIED = "AccessDenied"
PUBLIC = {"ACL": "public-read"}


def advice(node):
    status = node.status()
    assert status["health"] == "ok"
    return " ".join(warning["text"] for warning in status["warnings"])


def test_every_way_to_create_a_bucket_disables_acls(node, s3, bucket, old_bucket):
    by_command, target, fork = unique("command"), unique("target"), unique("fork")
    node.command("bucket", "create", by_command)
    node.command("replication", "accept", target)
    node.command("fork", "create", old_bucket, fork)
    for name in bucket, by_command, target, fork:
        (rule,) = s3.get_bucket_ownership_controls(Bucket=name)["OwnershipControls"]["Rules"]
        block = s3.get_public_access_block(Bucket=name)["PublicAccessBlockConfiguration"]
        assert rule == {"ObjectOwnership": "BucketOwnerEnforced"}
        assert {setting for setting, is_on in block.items() if is_on} == {"BlockPublicAcls", "IgnorePublicAcls"}


def test_a_new_bucket_takes_private_acls_and_a_public_policy(s3, anonymous, bucket):
    name = {"Bucket": bucket, "Key": "a"}
    for acl in "private", "bucket-owner-full-control":
        s3.put_object(**name, ACL=acl)
        s3.put_object_acl(**name, ACL=acl)
    for put in s3.put_object, s3.put_object_acl:
        assert code(put, **name, **PUBLIC) == "AccessControlListNotSupported"
    assert code(s3.create_bucket, Bucket=unique("open"), **PUBLIC) == "InvalidBucketAclWithObjectOwnership"
    refused = code(s3.create_bucket, Bucket=unique("open"), ObjectOwnership="ObjectWriter", **PUBLIC)
    assert refused == "InvalidBucketAclWithBlockPublicAccessError"
    assert code(anonymous.get_object, **name) == DENIED
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(allow("s3:GetObject", f"{bucket}/*", Principal="*")))
    anonymous.get_object(**name)


def test_a_grant_to_write_gives_no_right_to_read_or_publish(node, old_bucket):
    user, name = Key.create(node), {"Bucket": old_bucket, "Key": "a"}
    node.command("key", "grant", user.access_key, old_bucket, "--write")
    user.s3.put_object(**name, ACL="private")
    assert code(user.s3.get_object, **name) == DENIED
    for grant in PUBLIC, {"ACL": "authenticated-read"}, {"GrantRead": f"id={user.id}"}:
        calls = user.s3.put_object, user.s3.put_object_acl, user.s3.create_multipart_upload
        assert {code(put, **name, **grant) for put in calls} == {DENIED}


def test_a_grant_to_write_changes_no_tag_by_which_a_policy_decides(node, s3, anonymous, bucket):
    is_open = {"StringEquals": {"s3:ExistingObjectTag/public": "yes"}}
    statement = allow("s3:GetObject", f"{bucket}/*", Principal="*", Condition=is_open)
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    user, name = Key.create(node), {"Bucket": bucket, "Key": "a"}
    node.command("key", "grant", user.access_key, bucket, "--write", "--backup")
    user.s3.put_object(**name, Tagging="other=tag")
    tags = {"TagSet": [{"Key": "public", "Value": "yes"}]}
    assert (
        code(user.s3.put_object_tagging, **name, Tagging=tags) == code(user.s3.delete_object_tagging, **name) == DENIED
    )
    for write in user.s3.put_object, user.s3.create_multipart_upload:
        assert code(write, **name, Tagging="public=yes") == DENIED
    copy = {"CopySource": f"{bucket}/a", "TaggingDirective": "REPLACE", "Tagging": "public=yes"}
    assert code(user.s3.copy_object, Bucket=bucket, Key="b", **copy) == code(anonymous.get_object, **name) == DENIED
    node.command("key", "grant", user.access_key, bucket, "--owner")
    user.s3.put_object_tagging(**name, Tagging=tags)
    anonymous.get_object(**name)


def test_a_grant_to_write_completes_no_public_upload(node, s3, old_bucket):
    user, name = Key.create(node), {"Bucket": old_bucket, "Key": "a"}
    node.command("key", "grant", user.access_key, old_bucket, "--write", "--owner")
    name["UploadId"] = user.s3.create_multipart_upload(**name, **PUBLIC)["UploadId"]
    parts = [{"PartNumber": 1, "ETag": user.s3.upload_part(**name, PartNumber=1)["ETag"]}]
    node.command("key", "revoke", user.access_key, old_bucket, "--owner")
    assert code(user.s3.complete_multipart_upload, **name, MultipartUpload={"Parts": parts}) == DENIED


def test_a_user_who_may_no_longer_write_has_no_right_to_its_objects(node, s3, old_bucket):
    user, name = Key.create(node), {"Bucket": old_bucket, "Key": "a"}
    s3.put_bucket_acl(Bucket=old_bucket, GrantWrite=f"id={user.id}")
    user.s3.put_object(**name)
    user.s3.get_object(**name)
    s3.put_bucket_acl(Bucket=old_bucket, ACL="private")
    assert code(user.s3.get_object, **name) == code(user.s3.put_object_acl, **name, **PUBLIC) == DENIED


def test_write_in_an_acl_reaches_only_ones_own_uploads(node, s3, old_bucket):
    user, name = Key.create(node), {"Bucket": old_bucket, "Key": "a"}
    s3.put_bucket_acl(Bucket=old_bucket, GrantWrite=f"id={user.id}")
    own, other = (name | {"UploadId": client.create_multipart_upload(**name)["UploadId"]} for client in (user.s3, s3))
    assert code(user.s3.abort_multipart_upload, **other) == code(user.s3.list_parts, **other) == DENIED
    user.s3.abort_multipart_upload(**own)


def test_status_names_the_buckets_that_have_public_acls(node, s3, old_bucket):
    name = {"Bucket": old_bucket, "Key": "a"}
    s3.put_object(**name)
    assert old_bucket not in advice(node)
    for put, arguments in (s3.put_object_acl, name), (s3.put_bucket_acl, {"Bucket": old_bucket}):
        put(**arguments, **PUBLIC)
        wait_until(lambda: old_bucket in advice(node), "the public ACL is not named")
        put(**arguments, ACL="private")
        wait_until(lambda: old_bucket not in advice(node), "the bucket is still named")


VOID = {
    "no KMS": deny("kms:Decrypt"),
    "no MFA": deny("s3:*", Condition={"Bool": {"aws:MultiFactorAuthPresent": "false"}}),
    "no session tags": deny("s3:*", Condition={"StringEquals": {"aws:PrincipalTag/team": "guests"}}),
    "no TLS": deny("s3:*", Condition={"NumericLessThan": {"s3:TlsVersion": "1.2"}}),
    "an encoded source": deny("s3:PutObject", Condition={"StringLike": {"s3:x-amz-copy-source": "b/a%20b*"}}),
    "aliases below a path": allow(
        "s3:PutObject", Condition={"StringLike": {"s3:x-amz-server-side-encryption-aws-kms-key-id": "alias/team/*"}}
    ),
}


@pytest.mark.parametrize("statement", VOID.values(), ids=VOID)
def test_a_restriction_that_never_binds_is_refused_in_every_policy(node, s3, bucket, statement):
    file = policy_file(node, statement)
    for command in ("policy", "set", "void", file), ("key", "create", "--policy-file", file):
        refused = node.command(*command, check=False)
        assert refused.returncode == 2 and "Statement 1" in refused.stderr
    assert code(lambda: Key.root(node).session(statement)) == "MalformedPolicyDocument"
    of_bucket = statement | {"Principal": "*", "Resource": f"arn:aws:s3:::{bucket}/*"}
    assert code(s3.put_bucket_policy, Bucket=bucket, Policy=policy(of_bucket)) == "MalformedPolicy"


def test_a_deny_that_names_a_user_with_the_wrong_account_is_refused(node, s3, bucket):
    user = Key.create(node)
    for arn, expected in [
        (user.sts.get_caller_identity()["Arn"], None),
        (f"arn:aws:iam:::user/{user.name}", None),
        (f"arn:aws:iam::123456789012:user/{user.name}", "MalformedPolicy"),
    ]:
        statement = deny("s3:GetObject", f"{bucket}/*", Principal={"AWS": arn})
        assert code(s3.put_bucket_policy, Bucket=bucket, Policy=policy(statement)) == expected


def test_such_a_policy_of_an_older_release_stays_in_force_and_is_named(node, s3, bucket):
    stored = {"name": unique("void"), "document": policy(allow("s3:GetObject"), VOID["no MFA"])}
    document = {"format": 2, "keys": [], "buckets": [], "quotas": [], "identities": {"policies": [stored]}}
    assert call(node, "PUT", "/settings", document | {"entries": ["*"]})[0] == 204
    s3.put_object(Bucket=bucket, Key="a")
    Key.create(node, policies=[stored["name"]]).s3.get_object(Bucket=bucket, Key="a")
    assert f"never binds: policy {stored['name']}" in advice(node)
