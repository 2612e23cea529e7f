"""Object lock through boto3, restic, rclone and the commands (docs/operate/object-lock.md)."""

import json
import os
import re
import socket
import subprocess
import sys
import time
from datetime import datetime, timedelta, timezone
from pathlib import Path

import pytest
import urllib3
from lib.cluster import BINARY, REPOSITORY, code, content, started, wait_until


def later(**delta):
    return (datetime.now(timezone.utc) + timedelta(**delta)).replace(microsecond=0)


def default(mode, **period):
    return {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": mode, **period}}}


def retained(mode, until):
    return {"ObjectLockMode": mode, "ObjectLockRetainUntilDate": until}


def put(s3, bucket, key="o", **lock):
    """Writes a version; returns its names."""
    return {
        "Bucket": bucket,
        "Key": key,
        "VersionId": s3.put_object(Bucket=bucket, Key=key, Body=b"data", **lock)["VersionId"],
    }


def lock_of(s3, **names):
    return {name: value for name, value in s3.head_object(**names).items() if name.startswith("ObjectLock")}


def allow(s3, bucket, user, *statements):
    """Sets a policy of pairs of actions and conditions."""
    s3.put_bucket_policy(
        Bucket=bucket,
        Policy=json.dumps(
            {
                "Statement": [
                    {
                        "Effect": "Allow",
                        "Principal": {"CanonicalUser": user},
                        "Resource": f"arn:aws:s3:::{bucket}/*",
                        "Action": [f"s3:{action}" for action in actions.split()],
                    }
                    | ({"Condition": condition} if condition else {})
                    for actions, condition in statements
                ]
            }
        ),
    )


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """A cluster of its own: locked versions cannot be cleaned up."""
    yield from started(tmp_path_factory.mktemp("locks"))


@pytest.fixture
def bucket(cluster, request):
    name = re.sub("[^a-z]+", "-", request.node.name)[5:50].strip("-")
    cluster.s3(1).create_bucket(Bucket=name, ObjectLockEnabledForBucket=True)
    return name


def test_lock_needs_versioning_and_neither_is_switched_off(cluster):
    s3, names = cluster.s3(1), {"Bucket": "existing"}
    s3.create_bucket(**names)
    assert code(s3.create_bucket, **names, ObjectLockEnabledForBucket=True) == "BucketAlreadyOwnedByYou"
    assert code(s3.put_object, **names, Key="o", ObjectLockLegalHoldStatus="ON") == "InvalidRequest"
    assert code(s3.create_multipart_upload, **names, Key="o", ObjectLockLegalHoldStatus="ON") == "InvalidRequest"
    assert (
        code(s3.put_object_lock_configuration, **names, ObjectLockConfiguration=default("GOVERNANCE", Days=1))
        == "InvalidBucketState"
    )
    s3.put_bucket_versioning(**names, VersioningConfiguration={"Status": "Enabled"})
    old = put(s3, "existing")
    for period in ({"Days": 0}, {"Years": 101}):
        assert (
            code(s3.put_object_lock_configuration, **names, ObjectLockConfiguration=default("GOVERNANCE", **period))
            == "InvalidRetentionPeriod"
        )
    s3.put_object_lock_configuration(**names, ObjectLockConfiguration=default("GOVERNANCE", Years=1))
    assert cluster.s3(2).get_object_lock_configuration(**names)["ObjectLockConfiguration"] == default(
        "GOVERNANCE", Years=1
    )
    assert (
        code(s3.put_bucket_versioning, **names, VersioningConfiguration={"Status": "Suspended"}) == "InvalidBucketState"
    )
    assert code(s3.get_object_retention, **old) == "NoSuchObjectLockConfiguration"
    assert "GOVERNANCE for 1 year" in cluster.command("bucket", "info", "existing").stdout


@pytest.mark.parametrize("kind", ["own", "default"])
@pytest.mark.quick
def test_put_copy_upload_and_form_lock_their_versions(cluster, kind):
    s3, until, bucket = cluster.s3(2), later(days=3), f"writes-{kind}"
    cluster.command("bucket", "create", bucket, "--object-lock")
    source = put(s3, bucket, "source", **retained("COMPLIANCE", later(days=9)), ObjectLockLegalHoldStatus="ON")
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=default("GOVERNANCE", Days=1))
    lock = retained("COMPLIANCE", until) | {"ObjectLockLegalHoldStatus": "ON"} if kind == "own" else {}
    fields = (
        {
            "x-amz-object-lock-mode": "COMPLIANCE",
            "x-amz-object-lock-retain-until-date": until.isoformat(),
            "x-amz-object-lock-legal-hold": "ON",
        }
        if lock
        else {}
    )
    put(s3, bucket, "put", **lock)
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=source, **lock)
    upload = {
        "Bucket": bucket,
        "Key": "upload",
        "UploadId": s3.create_multipart_upload(Bucket=bucket, Key="upload", **lock)["UploadId"],
    }
    s3.complete_multipart_upload(
        **upload,
        MultipartUpload={
            "Parts": [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}]
        },
    )
    form = s3.generate_presigned_post(
        bucket, "form", Fields=dict(fields), Conditions=[{name: value} for name, value in fields.items()]
    )
    assert (
        urllib3.PoolManager().request("POST", form["url"], fields=form["fields"] | {"file": ("f", b"x")}).status == 204
    )
    for key in ("put", "copy", "upload", "form"):
        found = lock_of(s3, Bucket=bucket, Key=key)
        if not lock:
            assert abs(found.pop("ObjectLockRetainUntilDate") - later(days=1)) < timedelta(minutes=1)
        assert found == (lock or {"ObjectLockMode": "GOVERNANCE"}), key


def test_root_destroys_no_version_under_compliance_by_any_path(cluster, bucket):
    s3, until = cluster.s3(1), later(days=1)
    # So many that the first ones are in archive pages.
    versions = [put(s3, bucket, **retained("COMPLIANCE", until)) for _ in range(150)]
    bypass = {"BypassGovernanceRetention": True}
    for version in (versions[0], versions[-1]):
        assert code(s3.delete_object, **version, **bypass) == "AccessDenied"
        for new in (
            {},
            {"Mode": "COMPLIANCE", "RetainUntilDate": later(hours=1)},
            {"Mode": "GOVERNANCE", "RetainUntilDate": later(days=2)},
        ):
            assert code(s3.put_object_retention, **version, Retention=new, **bypass) == "AccessDenied"
        s3.put_object_retention(
            **version, Retention={"Mode": "COMPLIANCE", "RetainUntilDate": until + timedelta(microseconds=999_999)}
        )
        s3.put_object_retention(**version, Retention={"Mode": "COMPLIANCE", "RetainUntilDate": until})
    entries = [{"Key": "o", "VersionId": version["VersionId"]} for version in versions]
    assert [
        error["Code"] for error in s3.delete_objects(Bucket=bucket, Delete={"Objects": entries}, **bypass)["Errors"]
    ] == ["AccessDenied"] * 150
    variables = cluster.keys() | {"AWS_ENDPOINT_URL": cluster.endpoint(2)}
    job = subprocess.run(
        [BINARY, "rm", "--recursive", "--versions", f"s3://{bucket}"], env=variables, capture_output=True, text=True
    )
    assert job.returncode != 0 and "ObjectLocked" in job.stdout + job.stderr
    assert code(s3.delete_bucket, Bucket=bucket) == "BucketNotEmpty"
    assert cluster.command("bucket", "delete", bucket, "--yes", check=False).returncode != 0
    assert s3.delete_object(Bucket=bucket, Key="o")["DeleteMarker"]
    report = json.loads(cluster.command("bucket", "locks", bucket, "--json").stdout)
    assert report["locked"] == report["compliance"] == {"versions": 150, "bytes": 600}
    assert report["retained_until"] == until.timestamp()
    assert cluster.total("triolet_object_lock_refusals_total") >= 158


@pytest.mark.quick
def test_a_retention_ends_and_a_legal_hold_outlasts_it(cluster, bucket):
    s3 = cluster.s3(3)
    assert code(s3.put_object, Bucket=bucket, Key="o", **retained("COMPLIANCE", later(seconds=-5))) == "InvalidArgument"
    assert code(s3.put_object, Bucket=bucket, Key="o", ObjectLockMode="COMPLIANCE") == "InvalidArgument"
    until = later(seconds=10)
    held, free = (
        put(s3, bucket, **retained("COMPLIANCE", until), ObjectLockLegalHoldStatus="ON"),
        put(s3, bucket, **retained("COMPLIANCE", until)),
    )
    wait_until(lambda: code(s3.delete_object, **free) is None, "the retention does not end")
    assert time.time() >= until.timestamp()
    assert code(s3.delete_object, **held, BypassGovernanceRetention=True) == "AccessDenied"
    s3.put_object_legal_hold(**held, LegalHold={"Status": "OFF"})
    s3.delete_object(**held)


def test_each_part_of_a_lock_needs_its_permission(cluster, bucket):
    s3, (user, user_id) = cluster.s3(1), cluster.user("locker")
    version = put(s3, bucket, **retained("GOVERNANCE", later(days=1)), ObjectLockLegalHoldStatus="OFF")
    plain = ("PutObject GetObject GetObjectVersion DeleteObjectVersion", None)
    allow(s3, bucket, user_id, plain)
    assert lock_of(user, **version) == {}
    assert {
        code(user.put_object, Bucket=bucket, Key="o", **retained("COMPLIANCE", later(days=1))),
        code(user.put_object, Bucket=bucket, Key="o", ObjectLockLegalHoldStatus="ON"),
        code(user.put_object_legal_hold, **version, LegalHold={"Status": "ON"}),
        code(user.put_object_retention, **version, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": later(days=2)}),
        code(user.get_object_retention, **version),
        code(user.get_object_legal_hold, **version),
        code(user.delete_object, **version, BypassGovernanceRetention=True),
    } == {"AccessDenied"}

    limits = {
        "NumericLessThanEquals": {"s3:object-lock-remaining-retention-days": 10},
        "NumericGreaterThanEquals": {"s3:object-lock-remaining-retention-days": 10},
        "StringEquals": {"s3:object-lock-mode": "GOVERNANCE"},
    }
    allow(
        s3,
        bucket,
        user_id,
        plain,
        ("PutObjectRetention", limits),
        ("GetObjectRetention BypassGovernanceRetention", None),
    )
    for mode, days, refusal in [
        ("GOVERNANCE", 9.1, "AccessDenied"),
        ("GOVERNANCE", 10, None),
        ("GOVERNANCE", 10.1, "AccessDenied"),
        ("GOVERNANCE", 11, "AccessDenied"),
        ("COMPLIANCE", 10, "AccessDenied"),
    ]:
        assert code(user.put_object, Bucket=bucket, Key="p", **retained(mode, later(days=days))) == refusal
        retention = {"Mode": mode, "RetainUntilDate": later(days=days)}
        assert (
            code(user.put_object_retention, **version, Retention=retention, BypassGovernanceRetention=True) == refusal
        )
    assert lock_of(user, **version).keys() == {"ObjectLockMode", "ObjectLockRetainUntilDate"}
    assert code(user.delete_object, **version) == "AccessDenied"
    user.delete_object(**version, BypassGovernanceRetention=True)


@pytest.mark.parametrize("subresource", ["retention", "legal-hold"])
def test_a_stranger_is_refused_before_the_body_arrives(cluster, bucket, subresource):
    address = urllib3.util.parse_url(cluster.endpoint(1))
    with socket.create_connection((address.host, address.port), timeout=10) as connection:
        connection.sendall(
            f"PUT /{bucket}/o?{subresource} HTTP/1.1\r\nHost: {address.netloc}\r\nContent-Length: 100\r\n\r\n".encode()
        )
        assert connection.recv(12) == b"HTTP/1.1 403"


@pytest.mark.slow
def test_the_tutorial_restores_a_backup_after_an_attack_with_the_root_key(cluster, tmp_path):
    def run(script, check=True, **more):
        variables = cluster.keys() | {
            "PATH": f"{Path(sys.executable).parent}:{os.defpath}",
            "HOME": str(tmp_path),
            "AWS_ENDPOINT_URL": cluster.endpoint(1),
            "RESTIC_PASSWORD": "correct horse",
            "RESTIC_REPOSITORY": f"s3:{cluster.endpoint(2)}/vault/laptop",
        }
        return subprocess.run(
            ["bash", "-ec", cluster.cluster_env("rclone", 3) + script], cwd=tmp_path, env=variables | more, check=check
        )

    create, extend, restore = re.findall(
        r"```sh\n(.*?)```", (REPOSITORY / "docs/tutorials/locked-backups.md").read_text(), re.DOTALL
    )
    (tmp_path / "file").write_bytes(content(1, 3 << 20))
    run(create + "restic init; restic backup file")
    # Dates of retentions and of versions have whole seconds.
    after_backup = later(seconds=2)
    wait_until(lambda: later() >= after_backup, "the clock stands still")
    run(extend)
    before = later()
    wait_until(lambda: later(seconds=-1) >= before, "the clock stands still")

    s3 = cluster.s3(1)
    s3.put_object_lock_configuration(Bucket="vault", ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    run(
        "restic forget latest --prune; echo ransom | rclone rcat triolet:vault/laptop/config; rclone delete triolet:vault/laptop/keys"
    )
    for attack in ("backend cleanup-hidden triolet:vault", "purge triolet:vault"):
        run(f"rclone --retries 1 {attack}", check=False)
    run("rclone delete triolet:vault")
    assert "Contents" not in s3.list_objects_v2(Bucket="vault")

    run(restore, BEFORE=before.strftime("%FT%TZ"))
    assert (tmp_path / "restored/file").read_bytes() == content(1, 3 << 20)
