"""Exactly once: a write whose answer was lost takes effect once, and its retry gets the true answer."""

import hashlib
import os
import random
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError
from lib.fast import FastClient, Refused
from lib.lossy import LossyProxy

WRITERS = 32
ROUNDS = int(os.environ.get("TEST_ROUNDS", 40))
METRIC = "triolet_s3_requests_deduplicated_total"


@pytest.fixture
def s3(cluster):
    return cluster.s3(1)


@pytest.fixture
def bucket(s3):
    name = f"retries-{uuid.uuid4().hex[:8]}"
    s3.create_bucket(Bucket=name)
    return name


@pytest.fixture
def proxy(cluster):
    with LossyProxy(cluster) as proxy:
        yield proxy


def read(s3, bucket, key):
    try:
        return s3.get_object(Bucket=bucket, Key=key)["Body"].read()
    except s3.exceptions.NoSuchKey:
        return None


def etag(body):
    return f'"{hashlib.md5(body).hexdigest()}"'


# What each write leaves of the keys "old", which has b"old" before, and "new".
WRITES = {
    "PutObject": (
        lambda s3, bucket: s3.put_object(Bucket=bucket, Key="new", Body=b"new", IfNoneMatch="*"),
        (b"old", b"new"),
    ),
    "CopyObject": (
        lambda s3, bucket: s3.copy_object(
            Bucket=bucket,
            Key="new",
            CopySource=f"{bucket}/old",
            IfNoneMatch="*",
            CopySourceIfMatch=etag(b"old"),
        ),
        (b"old", b"old"),
    ),
    "DeleteObject": (
        lambda s3, bucket: s3.delete_object(Bucket=bucket, Key="old", IfMatch=etag(b"old")),
        (None, None),
    ),
    "RenameObject": (
        lambda s3, bucket: s3.rename_object(
            Bucket=bucket, Key="new", RenameSource=f"/{bucket}/old", DestinationIfNoneMatch="*"
        ),
        (None, b"old"),
    ),
}


@pytest.mark.parametrize("meanwhile", ["nothing", "still running", "overwritten"])
@pytest.mark.parametrize("operation", WRITES)
def test_a_conditional_write_succeeds_although_its_answer_is_lost(cluster, s3, bucket, proxy, operation, meanwhile):
    write, expected = WRITES[operation]
    s3.put_object(Bucket=bucket, Key="old", Body=b"old")
    proxy.overlaps = meanwhile == "still running"
    if meanwhile == "overwritten":
        expected = (b"newer", b"newer")
        proxy.after_loss = lambda: [s3.put_object(Bucket=bucket, Key=key, Body=b"newer") for key in ("old", "new")]
    before = cluster.total(METRIC, op=operation)
    answer = write(cluster.s3(1, attempts=4, endpoint=proxy.endpoint), bucket)
    [(_, _, status, headers)] = proxy.lost
    assert (read(s3, bucket, "old"), read(s3, bucket, "new")) == expected
    if operation == "CopyObject":
        assert answer["CopyObjectResult"]["ETag"] == etag(b"old")
    # A first try that comes after its retry is executed again, and its condition refuses it.
    if not proxy.overlaps:
        assert (status, headers["ETag"]) == (answer["ResponseMetadata"]["HTTPStatusCode"], answer.get("ETag"))
        assert cluster.total(METRIC, op=operation) == before + 1


def test_lost_answers_leave_one_version_for_each_write_and_no_open_upload(cluster, s3, bucket, proxy):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    lossy, name = cluster.s3(1, endpoint=proxy.endpoint), {"Bucket": bucket, "Key": "key"}
    upload = name | {"UploadId": lossy.create_multipart_upload(**name)["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}
    answers = [
        lossy.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]}, IfNoneMatch="*"),
        lossy.put_object(**name, Body=b"put"),
        lossy.delete_object(**name),
    ]
    listed = s3.list_object_versions(Bucket=bucket)
    assert len(proxy.lost) == 4
    assert [entry["VersionId"] for entry in listed["DeleteMarkers"] + listed["Versions"]] == [
        answer["VersionId"] for answer in reversed(answers)
    ]
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


@pytest.mark.quick
def test_a_client_token_names_one_rename(cluster, s3, bucket):
    s3.put_object(Bucket=bucket, Key="old", Body=b"old")
    rename = {"Bucket": bucket, "Key": "new", "RenameSource": f"/{bucket}/old", "ClientToken": "token"}
    s3.rename_object(**rename)
    cluster.s3(2).rename_object(**rename)
    for other in ({"Key": "other"}, {"DestinationIfNoneMatch": "*"}):
        with pytest.raises(ClientError, match="IdempotencyParameterMismatch") as refused:
            s3.rename_object(**rename | other)
        assert refused.value.response["ResponseMetadata"]["HTTPStatusCode"] == 400


class Writer:
    """Sends a request under one id through one node after the other, until an answer is not lost."""

    def __init__(self, cluster, keys, number):
        self.number = self.turn = number
        self.nodes = [FastClient(cluster.host(node), keys) for node in (1, 2, 3)]
        self.random = random.Random(number)
        # Half of the writers send equal content.
        self.body = b"equal" if number % 2 else b"writer %d" % number

    def send(self, method, path, headers, body=b"", loses_first=False):
        headers = headers | {"amz-sdk-invocation-id": str(uuid.uuid4())}
        for attempt in range(100):
            self.turn += 1
            try:
                self.nodes[self.turn % 3].request(method, path, body=body, headers=headers)
                status = 200
            except Refused as error:
                status = error.status
            is_lost = self.random.random() < 0.5 or (loses_first and attempt == 0)
            if status < 500 and not is_lost:
                return status
        raise AssertionError("no answer")


def test_exactly_one_of_32_writers_gets_the_lock(cluster, s3, bucket):
    keys, path = cluster.keys(), f"/{bucket}/lock"
    writers = [Writer(cluster, keys, number) for number in range(WRITERS)]

    def lock(writer):
        headers = {"if-none-match": "*", "x-amz-meta-writer": str(writer.number)}
        return writer.send("PUT", path, headers, writer.body)

    with ThreadPoolExecutor(WRITERS) as threads:
        for _ in range(ROUNDS):
            random.shuffle(writers)
            statuses = list(threads.map(lock, writers))
            assert sorted(statuses) == [200] + [412] * (WRITERS - 1)
            winner = writers[statuses.index(200)]
            found = s3.get_object(Bucket=bucket, Key="lock")
            assert (found["Metadata"], found["Body"].read()) == ({"writer": str(winner.number)}, winner.body)
            assert winner.send("DELETE", path, {"if-match": found["ETag"]}, loses_first=True) == 200
