"""Policies judge the tags, ACL and storage class that a copy or a rename really gives its target."""

import json
import uuid

import pytest
from lib.cluster import code, create_bucket_with_acls

PUBLIC, GOOD, EVIL = {"ACL": "public-read"}, {"Tagging": "class=good"}, {"Tagging": "class=evil"}
REQUIRES_TAG = ("Deny", "s3:PutObject", "target", {"StringNotEquals": {"s3:RequestObjectTag/class": "good"}})
REQUIRES_PUBLIC = ("Deny", "s3:PutObject", "target", {"StringNotEquals": {"s3:x-amz-acl": "public-read"}})
ALLOWS_TAG = ("Allow", "s3:PutObject", "target", {"StringEquals": {"s3:RequestObjectTag/class": "good"}})

# A statement, the source, the operation and its headers, and whether it is allowed.
CASES = [
    (("Deny", "s3:PutObjectAcl", "target", {}), PUBLIC, "rename", {}, False),
    (("Deny", "s3:PutObjectAcl", "target", {}), {}, "rename", {}, True),
    (("Deny", "s3:PutObjectAcl", "target", {}), PUBLIC, "copy", {}, True),
    (REQUIRES_PUBLIC, {}, "rename", {"x-amz-acl": "public-read"}, False),
    (REQUIRES_PUBLIC, PUBLIC, "rename", {}, True),
    (
        ("Deny", "s3:PutObject", "target", {"StringLike": {"s3:x-amz-grant-write-acp": "*AllUsers*"}}),
        {"GrantWriteACP": "uri=http://acs.amazonaws.com/groups/global/AllUsers"},
        "rename",
        {},
        False,
    ),
    (
        ("Deny", "s3:PutObject", "target", {"StringEquals": {"s3:x-amz-storage-class": "REDUCED_REDUNDANCY"}}),
        {"StorageClass": "REDUCED_REDUNDANCY"},
        "rename",
        {"x-amz-storage-class": "STANDARD"},
        False,
    ),
    (("Deny", "s3:GetObjectTagging", "source", {}), EVIL, "copy", {"x-amz-tagging-directive": "REPLACE"}, True),
    (REQUIRES_TAG, EVIL, "copy", {"x-amz-tagging": "class=good", "x-amz-tagging-directive": "REPLACE"}, True),
] + [
    (statement, source, operation, headers, is_allowed)
    for operation in ("copy", "rename")
    for statement, source, headers, is_allowed in [
        (("Deny", "s3:PutObjectTagging", "target", {}), EVIL, {}, False),
        (("Deny", "s3:PutObjectTagging", "target", {}), {}, {"x-amz-tagging": "ignored=yes"}, True),
        (("Deny", "s3:GetObjectTagging", "source", {}), EVIL, {}, False),
        (("Deny", "s3:GetObjectTagging", "source", {}), {}, {}, True),
        (REQUIRES_TAG, EVIL, {"x-amz-tagging": "class=good"}, False),
        (REQUIRES_TAG, GOOD, {}, True),
        (ALLOWS_TAG, EVIL, {"x-amz-tagging": "class=good"}, False),
        (ALLOWS_TAG, GOOD, {}, True),
    ]
]


@pytest.fixture(scope="module")
def users(cluster):
    return cluster.s3(1), *cluster.user("heir")


def bucket_with(users, statement):
    root, _, user = users
    bucket = f"inherited-{uuid.uuid4().hex}"
    create_bucket_with_acls(root, bucket)
    statements = [("Allow", "s3:*", "source", {}), statement] + [("Allow", "s3:*", "target", {})] * (
        statement[0] == "Deny"
    )
    root.put_bucket_policy(
        Bucket=bucket,
        Policy=json.dumps(
            {
                "Statement": [
                    {
                        "Effect": effect,
                        "Principal": {"CanonicalUser": user},
                        "Action": action,
                        "Resource": f"arn:aws:s3:::{bucket}/{key}",
                    }
                    | ({"Condition": condition} if condition else {})
                    for effect, action, key, condition in statements
                ]
            }
        ),
    )
    return bucket


@pytest.mark.parametrize(("statement", "source", "operation", "headers", "is_allowed"), CASES)
@pytest.mark.quick
def test_a_copy_or_rename_is_judged_as_the_put_of_the_same_object(
    users, statement, source, operation, headers, is_allowed
):
    (root, s3, _), bucket = users, bucket_with(users, statement)
    root.put_object(Bucket=bucket, Key="source", Body=b"x", **source)

    def add_headers(request, **_):
        for name, value in headers.items():
            request.headers[name] = value

    s3.meta.events.register("before-sign.s3", add_headers)
    try:
        call, name = (s3.copy_object, "CopySource") if operation == "copy" else (s3.rename_object, "RenameSource")
        answer = code(call, Bucket=bucket, Key="target", **{name: f"/{bucket}/source"})
    finally:
        s3.meta.events.unregister("before-sign.s3", add_headers)
    assert (answer, code(root.head_object, Bucket=bucket, Key="target")) == (
        (None, None) if is_allowed else ("AccessDenied", "404")
    )


def test_a_required_acl_header_does_not_cover_another_list_in_the_body(users):
    (root, s3, _), bucket = (
        users,
        bucket_with(users, ("Allow", "s3:PutObjectAcl", "target", {"StringEquals": {"s3:x-amz-acl": "private"}})),
    )
    name = {"Bucket": bucket, "Key": "target"}
    root.put_object(**name, Body=b"x")
    grant = {
        "Grantee": {"Type": "Group", "URI": "http://acs.amazonaws.com/groups/global/AllUsers"},
        "Permission": "READ",
    }
    assert (
        code(s3.put_object_acl, **name, ACL="private", AccessControlPolicy={"Grants": [grant]}) == "UnexpectedContent"
    )
    s3.put_object_acl(**name, ACL="private")


def test_a_copy_does_not_reveal_a_delete_marker_of_another_user(cluster):
    root, (stranger, _) = cluster.s3(1), cluster.user("stranger")
    root.create_bucket(Bucket="marked")
    root.put_bucket_versioning(Bucket="marked", VersioningConfiguration={"Status": "Enabled"})
    source = {
        "Bucket": "marked",
        "Key": "gone",
        "VersionId": root.delete_object(Bucket="marked", Key="gone")["VersionId"],
    }
    stranger.create_bucket(Bucket="strangers")
    assert code(stranger.copy_object, Bucket="strangers", Key="x", CopySource=source) == "AccessDenied"
    assert code(root.copy_object, Bucket="marked", Key="x", CopySource=source) == "InvalidRequest"
