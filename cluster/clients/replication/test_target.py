"""What a bucket takes from the sender of a replication, and from all others (rule REPL-9)."""

import base64
import contextlib
import datetime
import hashlib
import json
import re
import struct
import time

import pytest
from lib.cluster import REPOSITORY, code, wait_until
from lib.fast import FastClient, Refused
from lib.identities import Key, allow, deny, new_policy, unique
from lib.sites import accept

SHA256 = 5


def replica(etag="chosen", checksum=None, replaces=False):
    """The header of a replica from 1970, whose mark is all zeros."""
    checksums = struct.pack(">IBI32sH", 1, SHA256, 32, checksum, 0) if checksum else bytes(4)
    head = b"\1" + bytes(32) + struct.pack(">Q?I", 86_400_000_000, False, len(etag)) + etag.encode()
    tail = b"\1" + bytes(16) if replaces else b"\0"
    return {"x-triolet-replica": base64.b64encode(head + checksums + tail).decode()}


def target(site, *options):
    """A new bucket, and the key of its source."""
    bucket = unique("target")
    return bucket, Key(site, *accept(site, bucket, *options))


def status(key, method, path, **more):
    try:
        key.request(method, path, **more)
    except Refused as refusal:
        return int(re.search(r"\d{3}", str(refusal))[0])
    return 200


def test_only_the_accepted_user_writes_replicas(second):
    (bucket, source), (other, _) = target(second), target(second)
    almighty = Key.create(second, policies=[new_policy(second, allow("s3:*"))])
    for key, name in (almighty, bucket), (Key.root(second), bucket), (source, other):
        assert status(key, "PUT", f"/{name}/new", headers=replica()) == 403
    s3 = second.s3(1)
    s3.put_object(Bucket=bucket, Key="own")
    for name, etag, expected in ("own", "chosen", 412), ("new", "a b", 400), ("new", "", 400), ("new", "chosen", 200):
        assert status(source, "PUT", f"/{bucket}/{name}", headers=replica(etag)) == expected
    found = s3.head_object(Bucket=bucket, Key="new")
    assert (found["ETag"], found["LastModified"].year) == ('"chosen"', 1970)

    second.command(
        "policy", "attach", new_policy(second, deny("s3:*", f"{bucket}/no/*")), "--user", f"source-of-{bucket}"
    )
    wait_until(lambda: status(source, "PUT", f"/{bucket}/no/a", headers=replica()) == 403, "a Deny does not bind it")
    second.command("replication", "revoke", bucket)
    wait_until(lambda: status(source, "GET", f"/{bucket}/new") == 403, "the rights outlast the consent")
    assert status(source, "PUT", f"/{bucket}/late", headers=replica()) == 403
    assert "exists" in second.command("replication", "accept", bucket, check=False).stderr


def test_the_key_of_a_source_can_do_nothing_else(second):
    bucket, source = target(second, "--object-lock")
    at = {"Bucket": bucket, "Key": "own"}
    version = second.s3(1).put_object(**at, Body="1")["VersionId"]
    upload = source.s3.create_multipart_upload(**at)["UploadId"]
    part = {"PartNumber": 1, "ETag": source.s3.upload_part(**at, UploadId=upload, PartNumber=1)["ETag"]}
    calls = [
        (source.s3.put_object, at),
        (source.s3.copy_object, at | {"Key": "copy", "CopySource": at}),
        (source.s3.complete_multipart_upload, at | {"UploadId": upload, "MultipartUpload": {"Parts": [part]}}),
        (source.s3.delete_object, at),
        (source.s3.delete_object, at | {"VersionId": version}),
        (source.s3.put_object_acl, at | {"ACL": "public-read"}),
        (source.s3.put_object_tagging, at | {"Tagging": {"TagSet": []}}),
        (source.s3.put_object_legal_hold, at | {"LegalHold": {"Status": "OFF"}}),
        (source.s3.create_bucket, {"Bucket": unique("own")}),
        (source.s3.delete_bucket_lifecycle, {"Bucket": bucket}),
        (source.s3.put_bucket_versioning, {"Bucket": bucket, "VersioningConfiguration": {"Status": "Suspended"}}),
    ]
    assert [code(call, **parameters) for call, parameters in calls] == ["AccessDenied"] * len(calls)
    assert source.s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "own"}]})["Errors"]
    assert second.s3(1).head_object(**at)["VersionId"] == version


def test_accept_may_be_repeated_and_takes_nothing_away(second):
    bucket, _ = target(second, "--object-lock")
    assert accept(second, bucket) is None
    assert (
        f"{bucket} takes remote copies from source-of-{bucket}, and has object lock"
        in second.command("replication").stdout
    )
    assert "revoke" in second.command("replication", "accept", bucket, "--user", "other", check=False).stderr
    rule = second.s3(1).get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"][0]
    assert rule["AbortIncompleteMultipartUpload"] == {"DaysAfterInitiation": 7}


def test_the_header_of_a_replica_has_to_be_signed(second):
    bucket, source = target(second)
    line = "".join(f"{name}: {value}\r\n" for name, value in replica().items()).encode()
    with contextlib.closing(FastClient(source.host, source.variables)) as client:
        signed = client.head
        client.head = lambda *request: signed(*request)[:-2] + line + b"\r\n"
        with pytest.raises(Refused, match="403"):
            client.request("PUT", f"/{bucket}/a")


def test_under_object_lock_only_the_first_version_of_a_key_keeps_its_time(second):
    bucket, source = target(second, "--object-lock")
    path, s3, good = f"/{bucket}/a", second.s3(1), hashlib.md5(b"good").hexdigest()
    source.request("PUT", path, body=b"good", headers=replica(good))
    began = datetime.datetime.fromtimestamp(int(time.time()), datetime.UTC)
    source.request("PUT", path, body=b"evil", headers=replica(good, replaces=True))
    source.request("DELETE", path, headers=replica("", replaces=True))
    source.request("PUT", path, body=b"evil", headers=replica(good))
    source.request("DELETE", path, headers=replica("", replaces=True))
    upload = source.s3.create_multipart_upload(Bucket=bucket, Key="a")["UploadId"]
    etag = source.s3.upload_part(Bucket=bucket, Key="a", UploadId=upload, PartNumber=1, Body="evil")["ETag"]
    body = (
        f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
    )
    source.request("POST", path, parameters={"uploadId": upload}, body=body.encode(), headers=replica(good))
    listed = s3.list_object_versions(Bucket=bucket)
    *later, first = listed["Versions"]
    assert (first["LastModified"].year, first["ETag"], len(later)) == (1970, f'"{good}"', 3)
    assert all(version["LastModified"] >= began for version in later + listed["DeleteMarkers"])
    assert all(good not in version["ETag"] for version in later)


def test_a_target_shows_only_checksums_that_it_has_computed(second):
    bucket, source = target(second)
    source.request("PUT", f"/{bucket}/a", body=b"evil", headers=replica(checksum=hashlib.sha256(b"good").digest()))
    assert "ChecksumSHA256" not in second.s3(1).head_object(Bucket=bucket, Key="a", ChecksumMode="ENABLED")


def test_the_policy_for_other_stores_denies_the_destruction_of_versions():
    """With MinIO's meaning `s3:DeleteObject` covers versions; matrix/test_moves.py tries the real one."""
    page = (REPOSITORY / "docs/tutorials/second-site.md").read_text()
    statements = json.loads(re.search(r"```json\n(.*?)```", page, re.DOTALL)[1])["Statement"]
    assert any(it["Effect"] == "Deny" and "s3:DeleteObjectVersion" in it["Action"] for it in statements)
