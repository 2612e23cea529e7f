"""One init script of the real `mc`, twice on MinIO and twice on `triolet server`; then the same requests to both."""

import os
import subprocess

import boto3
import pytest
from lib.cluster import BINARY, code
from lib.identities import allow, deny, policy, server

POLICIES = {
    "app": [allow("s3:*", "data/*"), deny(["s3:GetObject", "s3:DeleteObject"], "data/secret")],
    "home": [
        allow("s3:ListBucket", "data", Condition={"StringLike": {"s3:prefix": "${aws:username}/*"}}),
        allow(["s3:GetObject", "s3:PutObject", "s3:DeleteObject"], "data/${aws:username}/*"),
    ],
    "narrow": [allow(["s3:GetObject", "s3:DeleteObject", "s3:GetObjectTagging", "s3:ListBucket"])],
}
USERS = ["app", "home", "reader", "writer", "full", "none", "gone"]
ACCOUNTS = ["app-all", "app-narrow", "root-narrow"]
SCRIPT = [
    "admin info s",
    "mb --ignore-existing s/data s/other",
    *(f"admin user add s {user} {user}-secret" for user in USERS),
    "admin policy create s app app.json",
    "admin policy create s home home.json",
    "admin group add s staff home",
    "admin policy attach s home --group staff",
    "admin policy attach s app --user app",
    "admin policy attach s readonly --user reader",
    "admin policy attach s writeonly --user writer",
    "admin policy attach s consoleAdmin --user full",
    "admin policy attach s readwrite --user gone",
    "admin policy attach s readwrite --user none",
    "admin policy detach s readwrite --user none",
    "admin policy attach s absent --user none",
    "admin user disable s gone",
    "admin user svcacct info s app-all",
    "admin user svcacct add s app --access-key app-all --secret-key app-all-secret",
    "admin user svcacct add s app --access-key app-narrow --secret-key app-narrow-secret --policy narrow.json",
    "admin accesskey create s --access-key root-narrow --secret-key root-narrow-secret --policy narrow.json",
    "admin accesskey create s app --name generated --expiry-duration 24h",
    "admin user svcacct info s app-narrow",
    "admin user info s app",
    "admin user info s home",
    "admin user info s absent",
    "admin policy info s app",
    "admin policy info s absent",
]
# docs/reference/mc-admin.md has the reasons. For a request and a store, these keys are allowed it only there.
DIFFERENCES = {
    ("list buckets", "Triolet"): ["home", "writer", "none"],
    ("get version", "MinIO"): ["reader"],
    ("get secret version", "MinIO"): ["reader"],
    ("get absent", "MinIO"): ["reader"],
}


def requests(s3, name):
    own = {"Key": f"{name}/file"}
    return {
        "get": (s3.get_object, {"Key": "open"}),
        "get secret": (s3.get_object, {"Key": "secret"}),
        "get version": (s3.get_object, {"Key": "open", "VersionId": "null"}),
        "get secret version": (s3.get_object, {"Key": "secret", "VersionId": "null"}),
        "get absent": (s3.get_object, {"Key": "absent"}),
        "get other": (s3.get_object, {"Bucket": "other", "Key": "open"}),
        "get tags": (s3.get_object_tagging, {"Key": "open", "VersionId": "null"}),
        "put": (s3.put_object, {"Key": "new"}),
        "put own": (s3.put_object, own),
        "get own": (s3.get_object, own),
        "upload": (s3.create_multipart_upload, own),
        "copy": (s3.copy_object, own | {"CopySource": "data/open"}),
        "copy secret": (s3.copy_object, own | {"CopySource": "data/secret"}),
        "delete version": (s3.delete_object, own | {"VersionId": "null"}),
        "delete": (s3.delete_object, own),
        "delete secret version": (s3.delete_object, {"Key": "secret", "VersionId": "null"}),
        "list": (s3.list_objects_v2, {}),
        "list own": (s3.list_objects_v2, {"Prefix": f"{name}/"}),
        "list versions": (s3.list_object_versions, {}),
        "head bucket": (s3.head_bucket, {}),
        "location": (s3.get_bucket_location, {}),
        "versioning": (s3.get_bucket_versioning, {}),
        "delete policy": (s3.delete_bucket_policy, {}),
        "create bucket": (s3.create_bucket, {"Bucket": f"of-{name}"}),
        "list buckets": (lambda Bucket: s3.list_buckets(), {}),
    }


def observe(origin, mc, directory):
    """Returns whether each line of the script succeeds, and whether each request is allowed."""

    def client(key, secret):
        return boto3.client("s3", "us-east-1", endpoint_url=origin, aws_access_key_id=key, aws_secret_access_key=secret)

    variables = {
        "HOME": str(directory),
        "PATH": os.environ["PATH"],
        "MC_HOST_s": origin.replace("//", "//admin:password@"),
    }
    lines = [
        (line, subprocess.run([mc, *line.split()], env=variables, cwd=directory).returncode) for line in SCRIPT * 2
    ]
    root, allowed = client("admin", "password"), {}
    for name in USERS + ACCOUNTS:
        for bucket, key in ("data", "open"), ("data", "secret"), ("data", f"{name}/file"), ("other", "open"):
            root.put_object(Bucket=bucket, Key=key)
        for title, (call, parameters) in requests(client(name, f"{name}-secret"), name).items():
            answer = code(call, **{"Bucket": "data"} | parameters)
            assert answer in (None, "NoSuchKey", "AccessDenied", "InvalidAccessKeyId", "403"), (name, title)
            allowed[title, name] = answer in (None, "NoSuchKey")
    return lines, allowed


@pytest.mark.on_request
def test_an_init_script_gives_the_rights_that_it_gives_on_minio(store, program, minio, tmp_path):
    """An init script with [`mc admin`](mc-admin.md), beside MinIO 2025-01-20"""
    store.note("mc (Debian 13)", "2025-04-03")

    def triolet(port):
        variables = ["MINIO_ROOT_USER=admin", "MINIO_ROOT_PASSWORD=password", "TRIOLET_CONSOLE_LISTEN=none"]
        variables += [f"TRIOLET_ADMIN_LISTEN=127.0.0.1:{port + 1}", f"TRIOLET_PEER_LISTEN=127.0.0.1:{port + 2}"]
        return ["env", *variables, BINARY, "server", tmp_path / "data", "--address", f"127.0.0.1:{port}"]

    for name, statements in POLICIES.items():
        (tmp_path / f"{name}.json").write_text(policy(*statements))
    their_lines, theirs = observe(minio, program("minio-client"), tmp_path)
    with server(triolet, "/minio/health/ready", tmp_path) as origin:
        our_lines, ours = observe(origin, program("minio-client"), tmp_path)
    differences = {}
    for (title, name), is_allowed in ours.items():
        if is_allowed != theirs[title, name]:
            differences.setdefault((title, "Triolet" if is_allowed else "MinIO"), []).append(name)
    assert differences == DIFFERENCES and len(ours) == 250
    assert our_lines == their_lines
