"""One init script of the real `mc`, twice on MinIO and twice on `triolet server`; then the same requests to both."""

import json
import os
import subprocess

import boto3
import pytest
from lib.cluster import code, wait_until
from lib.identities import allow, deny, policy
from lib.moves import client
from lib.receiver import Receiver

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
    # Provisioning tools read before they write, and remove what is no longer wanted.
    "admin user add s jörg@example.org/x:y secret-of-jörg",
    "admin policy create s example:ops narrow.json",
    "admin group add s Storage-Users jörg@example.org/x:y",
    "admin policy attach s example:ops diagnostics --group Storage-Users",
    "admin user ls s",
    "admin policy ls s",
    "admin group ls s",
    "admin policy entities s",
    "admin policy entities s --user reader --user app --group staff --policy readonly",
    "admin user policy s app",
    "admin policy detach s home --user home",
    "admin group disable s staff",
    "admin group enable s staff",
    "admin group enable s absent",
    "quota set s/data --size 1GiB",
    "quota info s/data",
    "quota clear s/data",
    "quota set s/absent --size 1GiB",
    "admin user svcacct add s app --access-key nightly --secret-key nightly-secret",
    "admin user svcacct edit s nightly --secret-key another-secret --policy narrow.json",
    "admin accesskey edit s nightly --name night",
    "admin user svcacct disable s nightly",
    "admin accesskey enable s nightly",
    "admin user svcacct ls s app",
    "admin accesskey ls s app",
    "admin accesskey ls s --all",
    "admin user svcacct rm s nightly",
    "admin user svcacct rm s nightly",
    "admin policy rm s example:ops",
    "admin group rm s Storage-Users",
    "admin user rm s jörg@example.org/x:y",
    "admin user rm s absent",
    "admin group rm s Storage-Users",
    "admin group rm s absent",
    "admin policy rm s example:ops",
    "admin policy rm s absent",
    "admin policy rm s readonly",
]
# docs/reference/mc-admin.md has the reasons. For a request and a store, these keys are allowed it only there.
DIFFERENCES = {
    ("list buckets", "Triolet"): ["home", "writer", "none"],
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
def test_an_init_script_gives_the_rights_that_it_gives_on_minio(store, program, minio, start_triolet, tmp_path):
    """An init script with [`mc admin`](mc-admin.md), beside MinIO 2025-01-20"""
    store.note("mc (Debian 13)", "2025-04-03")

    for name, statements in POLICIES.items():
        (tmp_path / f"{name}.json").write_text(policy(*statements))
    their_lines, theirs = observe(minio, program("minio-client"), tmp_path)
    with start_triolet(tmp_path / "own") as origin:
        our_lines, ours = observe(origin, program("minio-client"), tmp_path)
    differences = {}
    for (title, name), is_allowed in ours.items():
        if is_allowed != theirs[title, name]:
            differences.setdefault((title, "Triolet" if is_allowed else "MinIO"), []).append(name)
    assert differences == DIFFERENCES and len(ours) == 250
    assert [(ours, theirs) for ours, theirs in zip(our_lines, their_lines) if ours != theirs] == []


@pytest.mark.on_request
def test_a_receiver_gets_the_events_that_it_gets_from_minio(store, program, start_minio, start_triolet, tmp_path):
    """`mc event add --ignore-existing` twice, and [the records](events.md#receivers-for-minio) beside those of MinIO 2025-01-20"""
    store.note("mc (Debian 13)", "2025-04-03")

    def received(start, folder):
        with Receiver(tmp_path) as receiver:
            webhook = {"MINIO_NOTIFY_WEBHOOK_ENABLE_APP": "on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_APP": receiver.url}
            with start(tmp_path / folder, **webhook) as origin:
                variables = {"HOME": str(tmp_path), "MC_HOST_s": origin.replace("//", "//admin:password@")}
                add = "event add --ignore-existing s/data arn:minio:sqs::APP:webhook --event put,delete --prefix users/*/in/"
                for line in "mb s/data", add, add:
                    subprocess.run([program("minio-client"), *line.split()], env=variables, check=True)
                s3, name = client(origin, ("admin", "password")), {"Bucket": "data", "Key": "users/ann/in/a b+ü"}
                s3.put_object(Bucket="data", Key="users/in/other")
                s3.put_object(
                    **name, Body=b"x", ContentType="text/plain", CacheControl="no-cache", Metadata={"order-id": "1"}
                )
                s3.copy_object(Bucket="data", Key="users/bob/in/copy", CopySource=name)
                s3.put_object(Bucket="data", Key="users/bob/in/empty")
                s3.delete_object(**name)
                wait_until(lambda: len(receiver.deliveries()) >= 4, "the events do not arrive")
            found = {}
            for event in receiver.deliveries():
                record, body = event.record, json.loads(event.body)
                constants = (
                    record["eventSource"],
                    record["eventVersion"],
                    record["userIdentity"],
                    record["s3"]["bucket"],
                )
                shape = set(record), set(record["s3"]), set(record["requestParameters"]), set(record["source"])
                found[body["EventName"], body["Key"]] = event.name, event.object | {"sequencer": ""}, constants, shape
            return found

    assert received(start_triolet, "own") == received(start_minio, "minio")
