"""Without a majority, copies and completions fail with status 503 before their response starts.

Some clients ignore an error after a 200, and a move then deletes its source. GDAL and pyarrow: test_no_majority.py of
the matrix.
"""

import io

import pytest
import urllib3
from botocore.exceptions import ClientError
from lib.cluster import content, digest, started
from lib.faults import paused
from minio import Minio
from minio.commonconfig import CopySource
from minio.error import S3Error, ServerError

BUCKET = "early"
SOURCE = content(7, 300_000)
PART = content(8, 6 << 20)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    for cluster in started(tmp_path_factory.mktemp("early")):
        s3 = cluster.s3(1)
        s3.create_bucket(Bucket=BUCKET)
        s3.put_object(Bucket=BUCKET, Key="source", Body=SOURCE)
        yield cluster


class Boto3:
    """A client without retries."""

    def __init__(self, cluster):
        self.s3 = cluster.s3(1, attempts=1)

    def copy(self, source, target):
        self.s3.copy_object(Bucket=BUCKET, Key=target, CopySource={"Bucket": BUCKET, "Key": source})

    def delete(self, key):
        self.s3.delete_object(Bucket=BUCKET, Key=key)

    def begin(self, key):
        """A function that completes an upload of one part."""
        name = {"Bucket": BUCKET, "Key": key}
        name["UploadId"] = self.s3.create_multipart_upload(**name)["UploadId"]
        tag = self.s3.upload_part(**name, PartNumber=1, Body=PART)["ETag"]
        parts = {"Parts": [{"PartNumber": 1, "ETag": tag}]}
        return lambda: self.s3.complete_multipart_upload(**name, MultipartUpload=parts)


class MinioPy:
    """Without retries of urllib3; minio-py has five by default."""

    def __init__(self, cluster):
        keys = cluster.keys()
        self.minio = Minio(
            cluster.host(1),
            keys["AWS_ACCESS_KEY_ID"],
            keys["AWS_SECRET_ACCESS_KEY"],
            secure=False,
            region=keys["AWS_DEFAULT_REGION"],
            http_client=urllib3.PoolManager(retries=False, timeout=60),
        )

    def copy(self, source, target):
        self.minio.copy_object(BUCKET, target, CopySource(BUCKET, source))

    def delete(self, key):
        self.minio.remove_object(BUCKET, key)

    def begin(self, key):
        """A function that completes an upload of one part: part of `put_object` in minio-py."""
        upload = self.minio._create_multipart_upload(BUCKET, key, {})
        tag = self.minio._upload_part(BUCKET, key, PART, {}, upload, 1)
        part = type("Part", (), {"part_number": 1, "etag": tag})
        return lambda: self.minio._complete_multipart_upload(BUCKET, key, upload, [part])


CLIENTS = {"boto3": Boto3, "minio": MinioPy}


FAILURES = (ClientError, S3Error, ServerError)


def code(error):
    if isinstance(error, ServerError):
        # Responses to HEAD have no error document.
        return "ServiceUnavailable" if error.status_code == 503 else error.status_code
    return error.response["Error"]["Code"] if isinstance(error, ClientError) else error.code


def is_there(cluster, key, data):
    found = cluster.s3(2).get_object(Bucket=BUCKET, Key=key)["Body"].read()
    assert digest(found) == digest(data)


@pytest.mark.parametrize("name", CLIENTS)
def test_move_without_a_majority_keeps_its_source(cluster, name):
    client = CLIENTS[name](cluster)
    client.copy("source", f"{name}-old")

    def move():
        client.copy(f"{name}-old", f"{name}-new")
        client.delete(f"{name}-old")

    # The bucket is cached in the first attempt, and not in the second.
    with paused(cluster, 2, 3):
        for _ in range(2):
            with pytest.raises(FAILURES) as failure:
                move()
            assert code(failure.value) == "ServiceUnavailable"
    cluster.wait_until_writable(BUCKET)
    is_there(cluster, f"{name}-old", SOURCE)
    move()
    is_there(cluster, f"{name}-new", SOURCE)


@pytest.mark.parametrize("name", CLIENTS)
def test_completion_without_a_majority_fails(cluster, name):
    complete = CLIENTS[name](cluster).begin(f"{name}-parts")
    with paused(cluster, 2, 3), pytest.raises(FAILURES) as failure:
        complete()
    assert code(failure.value) == "ServiceUnavailable"
    cluster.wait_until_writable(BUCKET)
    complete()
    is_there(cluster, f"{name}-parts", PART)


def test_upload_of_minio_py_in_parts_fails_without_a_majority(cluster):
    client = MinioPy(cluster)
    with paused(cluster, 2, 3), pytest.raises(FAILURES):
        client.minio.put_object(BUCKET, "whole", io.BytesIO(PART), len(PART), part_size=5 << 20)
    cluster.wait_until_writable(BUCKET)
