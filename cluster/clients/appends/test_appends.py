"""Appends by x-amz-write-offset-bytes: docs/reference/appends.md."""

import io
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
import urllib3
from lib.cluster import code, content, wait_until
from lib.fast import Refused
from lib.identities import Key, allow, deny, new_policy
from lib.lossy import LossyProxy
from minio import Minio

START = content(1, 50_000)
CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "c" * 32}
HEADER = "x-amz-write-offset-bytes"


def read(s3, name, **more):
    return s3.get_object(**name, **more)["Body"].read()


@pytest.mark.quick
def test_boto3_aws_cli_and_minio_py_append(nodes, s3, log, tmp_path):
    assert s3.put_object(**log, Body=START, WriteOffsetBytes=0)["Size"] == len(START)
    answer = s3.put_object(**log, Body=b"boto3", WriteOffsetBytes=len(START))
    head = s3.head_object(**log)
    assert (answer["Size"], answer["ETag"]) == (head["ContentLength"], head["ETag"])

    root = Key.root(nodes)
    (tmp_path / "line").write_bytes(b" aws-cli")
    command = [Path(sys.executable).parent / "aws", "s3api", "put-object", "--bucket", log["Bucket"], "--key", "log"]
    command += ["--body", tmp_path / "line", "--write-offset-bytes", str(answer["Size"]), "--if-match", answer["ETag"]]
    output = subprocess.run(command, env={"PATH": os.defpath} | root.variables, check=True, stdout=subprocess.PIPE)
    assert json.loads(output.stdout)["Size"] == len(START) + 13

    minio = Minio(nodes.host(2), access_key=root.access_key, secret_key=root.secret_key, secure=False)
    minio.append_object(bucket_name=log["Bucket"], object_name="log", data=io.BytesIO(b" minio-py"), length=9)
    assert read(s3, log) == START + b"boto3 aws-cli minio-py"


def test_an_append_without_bytes_only_creates_an_object(s3, log):
    s3.put_object(**log, Body=b"", WriteOffsetBytes=0)
    with pytest.raises(s3.exceptions.ClientError, match="InvalidArgument.*: Request body cannot be empty"):
        s3.put_object(**log, Body=b"", WriteOffsetBytes=0)


def test_a_refused_append_changes_nothing(nodes, s3, log):
    assert code(s3.put_object, **log, Body=b"x", WriteOffsetBytes=1) == "NoSuchKey"
    etag = s3.put_object(**log, Body=START, Metadata={"a": "b"}, Tagging="k=v")["ETag"]
    for change, expected in [
        ({"WriteOffsetBytes": 0}, "InvalidWriteOffset"),
        ({"WriteOffsetBytes": len(START) - 1}, "InvalidWriteOffset"),
        ({"WriteOffsetBytes": len(START) + 1}, "InvalidWriteOffset"),
        ({"WriteOffsetBytes": -1}, "InvalidArgument"),
        ({"WriteOffsetBytes": 1 << 64}, "InvalidArgument"),
        ({"Body": b""}, "InvalidArgument"),
        ({"IfMatch": '"0"'}, "PreconditionFailed"),
        ({"IfNoneMatch": "*"}, "PreconditionFailed"),
        ({"ChecksumCRC32": "AAAAAA=="}, "BadDigest"),
        ({"ContentMD5": "A" * 22 + "=="}, "BadDigest"),
        ({"Metadata": {"a": "c"}}, "InvalidRequest"),
        ({"Tagging": "k=w"}, "InvalidRequest"),
        ({"ACL": "public-read"}, "InvalidRequest"),
        ({"StorageClass": "REDUCED_REDUNDANCY"}, "InvalidRequest"),
        ({"ServerSideEncryption": "AES256"}, "InvalidRequest"),
        (CUSTOMER, "InvalidRequest"),
    ]:
        assert code(s3.put_object, **log | {"Body": b"x", "WriteOffsetBytes": len(START)} | change) == expected, change

    # Any other request that ignored the offset would replace the object.
    path, offset = f"/{log['Bucket']}/log", {HEADER: str(len(START))}
    for method, query, headers in [
        ("PUT", {}, offset | {"x-amz-copy-source": path, "x-amz-metadata-directive": "REPLACE"}),
        ("POST", {"uploads": ""}, offset),
        ("PUT", offset, {}),
    ]:
        with pytest.raises(Refused, match="NotImplemented|InvalidRequest"):
            Key.root(nodes).request(method, path, query, headers=headers)
    assert (read(s3, log), s3.head_object(**log)["ETag"]) == (START, etag)


@pytest.mark.parametrize("size", [10, len(START)])
@pytest.mark.parametrize("encryption", [{}, {"ServerSideEncryption": "AES256"}, CUSTOMER], ids=["plain", "S3", "C"])
def test_the_object_keeps_its_properties_but_no_checksum_of_its_old_bytes(s3, log, size, encryption):
    key, expected = CUSTOMER if encryption is CUSTOMER else {}, START[:size]
    properties = {"ContentType": "text/csv", "Metadata": {"a": "b"}, "StorageClass": "REDUCED_REDUNDANCY"}
    s3.put_object(
        **log, **properties, **encryption, Body=expected, Tagging="k=v", ACL="public-read", ChecksumAlgorithm="SHA256"
    )
    grants = s3.get_object_acl(**log)["Grants"]
    for number in range(20):
        piece = content(number, 1_000)
        s3.put_object(**log, **key, Body=piece, WriteOffsetBytes=len(expected), ContentType="other/type")
        expected += piece
    found = s3.get_object(**log, **key, ChecksumMode="ENABLED")
    assert found["Body"].read() == expected
    for name, value in (properties | encryption).items():
        assert found.get(name) == (None if name == "SSECustomerKey" else value)
    assert s3.get_object_tagging(**log)["TagSet"] == [{"Key": "k", "Value": "v"}]
    assert s3.get_object_acl(**log)["Grants"] == grants
    assert read(s3, log, **key, Range=f"bytes={size - 3}-{size + 9_500}") == expected[size - 3 : size + 9_501]
    assert read(s3, log, **key, PartNumber=1) == expected
    assert "ChecksumSHA256" not in found
    if key:
        for other in {}, CUSTOMER | {"SSECustomerKey": "d" * 32}:
            assert code(s3.put_object, **log, **other, Body=b"x", WriteOffsetBytes=len(expected))


def test_the_crc64_of_an_object_covers_what_is_appended(nodes, s3, log):
    root, path = Key.root(nodes), f"/{log['Bucket']}"
    root.request("PUT", f"{path}/log", body=START)
    s3.put_object(**log, Body=b"more", WriteOffsetBytes=len(START))
    root.request("PUT", f"{path}/whole", body=START + b"more")
    ours, whole = (s3.head_object(**log | {"Key": key}, ChecksumMode="ENABLED") for key in ("log", "whole"))
    assert ours["ChecksumCRC64NVME"] == whole["ChecksumCRC64NVME"]


def test_a_user_who_may_not_read_an_object_learns_nothing_by_an_append(nodes, s3, log):
    s3.put_object(**log, Body=START)
    s3.put_object(**log | {"Key": "secret"}, Body=START, Tagging="class=secret")
    files = f"{log['Bucket']}/*"
    hidden = deny("s3:GetObject", files, Condition={"StringEquals": {"s3:ExistingObjectTag/class": "secret"}})
    writer = Key.create(nodes, policies=[new_policy(nodes, allow("s3:PutObject", files))]).s3
    reader = Key.create(nodes, policies=[new_policy(nodes, allow(["s3:Put*", "s3:Get*"], files), hidden)]).s3
    for user, key in (writer, "log"), (writer, "absent"), (reader, "secret"):
        for offset in 1, len(START):
            assert code(user.put_object, **log | {"Key": key}, Body=b"x", WriteOffsetBytes=offset) == "AccessDenied"
    writer.put_object(**log | {"Key": "new"}, Body=b"x", WriteOffsetBytes=0)
    reader.put_object(**log, Body=b"x", WriteOffsetBytes=len(START))
    assert urllib3.request("PUT", f"{nodes.endpoint(1)}/{log['Bucket']}/log", headers={HEADER: "1"}).status == 403


def test_an_append_gives_no_right_that_a_put_would_not(nodes, s3, log):
    files, more = f"{log['Bucket']}/*", {"Body": b"x", "WriteOffsetBytes": 1}
    user = Key.create(nodes, policies=[new_policy(nodes, allow(["s3:PutObject", "s3:GetObject"], files))]).s3
    for body in b"", b"x":
        s3.put_object(**log, Body=body, ACL="public-read")
        assert code(user.put_object, **log, Body=b"x", WriteOffsetBytes=len(body)) == "AccessDenied"
    s3.put_object(**log, Body=b"x", Tagging="k=right")
    assert {code(user.put_object, **log, **more, Tagging=f"k={guess}") for guess in ("right", "no")} == {"AccessDenied"}
    s3.put_object(**log, **more, Tagging="k=right")

    # The owner of an object reads all that is appended to it.
    planter = Key.create(nodes)
    s3.put_bucket_acl(Bucket=log["Bucket"], GrantWrite=f"id={planter.id}")
    planter.s3.put_object(**log)
    assert code(s3.put_object, **log, Body=b"secret", WriteOffsetBytes=0) == "AccessDenied"
    planter.s3.put_object(**log, Body=b"x", WriteOffsetBytes=0)
    assert code(s3.put_object, **log, **more, ACL="private") == "InvalidRequest"


def test_a_quota_counts_the_new_bytes_and_an_old_object_that_a_snapshot_keeps(nodes, s3, log):
    size, root = len(START), Key.root(nodes)
    s3.put_object(**log, Body=START)
    nodes.command("quota", "set", "--bucket", log["Bucket"], "--bytes", str(2 * size + 1_000), "--objects", "2")
    nodes.wait_for_steps("measure-quotas", 2)
    for name in "first", "second":
        for _ in range(20):
            size = s3.put_object(**log, Body=b"x", WriteOffsetBytes=size)["Size"]
        assert code(s3.put_object, **log, Body=START * 2, WriteOffsetBytes=size) == "QuotaExceeded"
        root.request("PUT", f"/{log['Bucket']}", headers={"x-tigris-snapshot": f"true; name={name}"})
        nodes.wait_for_steps("measure-quotas", 2)
    assert code(s3.put_object, **log, Body=b"x", WriteOffsetBytes=size) == "QuotaExceeded"


def test_an_append_whose_answer_is_lost_succeeds_once(nodes, s3, log):
    s3.put_object(**log, Body=START)
    with LossyProxy(nodes) as proxy:
        proxy.after_loss = lambda: s3.put_object(**log, Body=b"line", WriteOffsetBytes=len(START) + 4)
        lossy = nodes.s3(1, attempts=4, endpoint=proxy.endpoint)
        answer = lossy.put_object(**log, Body=b"line", WriteOffsetBytes=len(START))
        [(_, _, _, headers)] = proxy.lost
    assert (answer["ETag"], answer["Size"]) == (headers["ETag"], len(START) + 4)
    assert read(s3, log) == START + b"lineline"


def test_copies_snapshots_and_forks_keep_their_bytes_and_grow_apart(nodes, s3, log):
    root, bucket = Key.root(nodes), log["Bucket"]

    def grow(name, expected, mark):
        for _ in range(10):
            s3.put_object(**name, Body=mark, WriteOffsetBytes=len(expected))
            expected += mark
        return expected

    old = grow(log, b"", START)
    copy, fork, snapshot = log | {"Key": "copy"}, log | {"Bucket": f"{bucket}-fork"}, log | {"Bucket": f"{bucket}--old"}
    s3.copy_object(**copy, CopySource=log)
    root.request("PUT", f"/{bucket}", headers={"x-tigris-snapshot": "true; name=old"})
    root.request("PUT", f"/{fork['Bucket']}", headers={"x-tigris-fork-source-bucket": bucket})
    wait_until(lambda: not code(s3.put_object, **fork | {"Key": "probe"}), "the fork does not end")
    assert code(s3.put_object, **snapshot, Body=b"x", WriteOffsetBytes=len(old))
    grown = [(name, grow(name, old, mark)) for name, mark in [(log, b"log"), (copy, b"copy"), (fork, b"fork")]]
    for name, expected in grown:
        assert read(s3, name) == expected
        s3.delete_object(**name)
        nodes.wait_for_steps("collect-garbage", 3)
    assert read(s3, snapshot) == old
