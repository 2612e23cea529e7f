"""Sizes of buckets and users, and their quotas."""

import json
import os
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError
from lib.cluster import QUICK, code, content, started, wait_until

MIB = 1 << 20
NOTHING = dict.fromkeys(
    ["objects", "bytes", "old_versions", "old_bytes", "uploads", "upload_bytes", "delete_markers"], 0
)


def usage(cluster, bucket, node=1):
    return json.loads(cluster.admin(node, f"/v1/buckets/{bucket}")).get("usage")


def is_refused(call, **parameters):
    try:
        call(**parameters)
    except ClientError as error:
        assert error.response["Error"]["Code"] == "QuotaExceeded", error
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 403
        return True
    return False


def wait_until_accepted(call, **parameters):
    """Makes a write that fits the quota. An earlier write may count twice until the next measurement."""
    wait_until(lambda: not is_refused(call, **parameters), f"{call.__name__} is refused")


def wait_for_quota(s3, bucket):
    """Until a node refuses 1 GiB, of which it gets only the head."""
    url = s3.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "probe"})
    host, path = url.removeprefix("http://").split("/", 1)

    def refuses():
        with socket.create_connection(host.split(":"), timeout=20) as connection:
            head = f"PUT /{path} HTTP/1.1\r\nHost: {host}\r\nContent-Length: {1 << 30}\r\nExpect: 100-continue\r\n\r\n"
            connection.sendall(head.encode())
            return connection.recv(12) == b"HTTP/1.1 403"

    wait_until(refuses, "the body is refused before it is sent")


def test_sizes_count_versions_uploads_and_copies_also_after_a_crash(fresh_cluster, time_limit):
    cluster = fresh_cluster
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="sizes")
    s3.put_bucket_versioning(Bucket="sizes", VersioningConfiguration={"Status": "Enabled"})
    versions = [s3.put_object(Bucket="sizes", Key="many", Body=b"x" * 10)["VersionId"] for _ in range(100)]
    s3.delete_object(Bucket="sizes", Key="many", VersionId=versions[3])
    s3.put_object(Bucket="sizes", Key="large", Body=content(1, MIB))
    s3.copy_object(Bucket="sizes", Key="copy", CopySource="sizes/large")
    s3.delete_object(Bucket="sizes", Key="large")
    upload = {"Bucket": "sizes", "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"p" * 500)["ETag"]
    expected = {
        "objects": 2,
        "bytes": MIB + 10,
        "old_versions": 99,
        "old_bytes": MIB + 980,
        "uploads": 1,
        "upload_bytes": 500,
        "delete_markers": 1,
    }
    wait_until(lambda: usage(cluster, "sizes", 2) == expected, "sizes")
    headers = s3.head_bucket(Bucket="sizes")["ResponseMetadata"]["HTTPHeaders"]
    assert (headers["x-rgw-object-count"], headers["x-rgw-bytes-used"]) == ("101", str(2 * MIB + 990))
    assert "99            1.0 MiB" in cluster.command("bucket", "list").stdout

    for node in (1, 2, 3):
        cluster.kill(node)
    cluster.up()
    wait_until(lambda: usage(cluster, "sizes", 3) == expected, "sizes after the crash")
    wait_until(
        lambda: cluster.node_total(2, "triolet_usage_bytes", scope="user", name="root") == 2 * MIB + 1_490, "metrics"
    )
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    expected |= {"objects": 3, "bytes": MIB + 510, "uploads": 0, "upload_bytes": 0}
    wait_until(lambda: usage(cluster, "sizes") == expected, "parts count no longer", within=time_limit(10))


@pytest.mark.quick
def test_every_kind_of_write_is_refused_and_deletes_make_room(cluster):
    s3 = cluster.s3(1, signature_version="s3v4")
    s3.create_bucket(Bucket="limited")
    s3.put_object(Bucket="limited", Key="first", Body=content(1, 2 * MIB))
    cluster.command("quota", "set", "--bucket", "limited", "--bytes", "3MiB", "--objects", "2", node=2)
    wait_for_quota(s3, "limited")
    target = {"Bucket": "limited", "Key": "second"}
    upload = target | {"UploadId": s3.create_multipart_upload(**target)["UploadId"]}
    assert is_refused(s3.put_object, **target, Body=content(2, 2 * MIB))
    assert is_refused(s3.copy_object, **target, CopySource="limited/first")
    assert is_refused(s3.upload_part, **upload, PartNumber=1, Body=content(2, 2 * MIB))
    assert is_refused(s3.upload_part_copy, **upload, PartNumber=1, CopySource="limited/first")
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]
    wait_until_accepted(s3.put_object, Bucket="limited", Key="small", Body=b"")
    assert is_refused(s3.put_object, Bucket="limited", Key="third", Body=b"")
    complete = upload | {"MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": etag}]}}
    assert is_refused(s3.complete_multipart_upload, **complete)
    assert s3.list_objects_v2(Bucket="limited")["KeyCount"] == 2
    assert cluster.node_total(1, "triolet_s3_refused_total", error="QuotaExceeded") >= 6
    warning = "bucket limited uses 100 % of its quota"
    wait_until(lambda: warning in cluster.command("status", check=False).stdout, "status does not warn")

    s3.delete_object(Bucket="limited", Key="small")
    wait_until_accepted(s3.complete_multipart_upload, **complete)
    cluster.command("quota", "remove", "--bucket", "limited")
    wait_until_accepted(s3.copy_object, **target, CopySource="limited/first")


def test_the_quota_of_a_user_covers_new_buckets_and_concurrent_writers(cluster):
    key = json.loads(cluster.command("key", "create", "--user", "thrifty", "--json").stdout)
    s3 = cluster.s3(3, access_key=key["key"]["id"], secret_key=key["secret_key"], signature_version="s3v4")
    assert cluster.command("quota", "set", "--user", "no-such-user", "--bytes", "1MB", check=False).returncode == 4
    cluster.command("quota", "set", "--user", "thrifty", "--bytes", "1MB")
    s3.create_bucket(Bucket="thrifty-0")
    wait_for_quota(s3, "thrifty-0")
    s3.create_bucket(Bucket="thrifty-1")

    def put(number):
        return is_refused(s3.put_object, Bucket=f"thrifty-{number % 2}", Key=f"{number}", Body=b"x" * 100_000)

    with ThreadPoolExecutor(16) as pool:
        stored = 40 - sum(pool.map(put, range(40)))
    # A write that a measurement includes while it is in flight counts twice for a second.
    assert 5 <= stored <= 10

    def used():
        lines = [json.loads(line) for line in cluster.command("quota", "list", "--json").stdout.splitlines()]
        return next(line["usage"] for line in lines if line["quota"].get("user") == "thrifty")

    wait_until(lambda: used() == NOTHING | {"objects": stored, "bytes": stored * 100_000}, "the usage is wrong")
    cluster.command("quota", "remove", "--user", "thrifty")


@pytest.fixture(scope="module")
def quick(tmp_path_factory):
    yield from started(tmp_path_factory.mktemp("quick"), nodes=1, environment=QUICK)


def limited(cluster, bucket, *limits):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket=bucket)
    cluster.command("quota", "set", "--bucket", bucket, "--bytes", "10MiB", *limits)
    wait_for_quota(s3, bucket)
    return s3


def test_replaced_parts_are_freed_while_their_upload_is_open(quick):
    s3 = limited(quick, "replaced")
    upload = {"Bucket": "replaced", "Key": "key"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    for _ in range(4):
        body = os.urandom(6 * MIB)
        etag = s3.upload_part(**upload, PartNumber=1, Body=body)["ETag"]
        wait_until(lambda: usage(quick, "replaced")["upload_bytes"] == 6 * MIB, "one part counts")
        wait_until(lambda: quick.total("triolet_chunks_stored_bytes") < 7 * MIB, "the replaced part is freed")
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert s3.get_object(Bucket="replaced", Key="key")["Body"].read() == body


def test_a_write_that_does_not_grow_the_bucket_passes_its_quota(quick):
    s3 = limited(quick, "same-size", "--objects", "1")
    name = {"Bucket": "same-size", "Key": "key"}
    s3.put_object(**name, Body=content(1, 9 * MIB))
    wait_until(lambda: usage(quick, "same-size")["bytes"] == 9 * MIB, "the object counts")
    s3.put_object(**name, Body=content(2, 9 * MIB))
    s3.copy_object(**name, CopySource=name, MetadataDirective="REPLACE", Metadata={"new": "value"})
    assert is_refused(s3.put_object, **name, Body=content(3, 11 * MIB))
    assert is_refused(s3.put_object, Bucket="same-size", Key="other", Body=b"")


def test_markers_and_uploads_count_but_a_live_version_can_always_be_hidden(quick):
    s3 = limited(quick, "markers", "--objects", "3")
    s3.put_bucket_versioning(Bucket="markers", VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket="markers", Key="live", Body=b"x")
    for number in (0, 1):
        wait_until_accepted(s3.delete_object, Bucket="markers", Key=f"absent-{number}")
    assert all(is_refused(s3.delete_object, Bucket="markers", Key=f"absent-{number}") for number in (2, 3))
    assert s3.delete_object(Bucket="markers", Key="live")["DeleteMarker"]
    assert is_refused(s3.delete_object, Bucket="markers", Key="live")
    s3 = limited(quick, "uploads", "--objects", "3")
    for _ in range(3):
        wait_until_accepted(s3.create_multipart_upload, Bucket="uploads", Key="key")
    assert is_refused(s3.create_multipart_upload, Bucket="uploads", Key="key")


def test_a_user_has_as_many_buckets_as_its_quota_allows(quick):
    s3, _ = quick.user("carol")
    quick.command("quota", "set", "--user", "carol", "--buckets", "0")
    assert code(s3.create_bucket, Bucket="carol-0") == "TooManyBuckets"
    quick.command("quota", "set", "--user", "carol", "--buckets", "2")
    with ThreadPoolExecutor(6) as pool:
        codes = list(pool.map(lambda n: code(s3.create_bucket, Bucket=f"carol-{n}"), range(6)))
    assert (codes.count(None), codes.count("TooManyBuckets")) == (2, 4)


def test_an_import_restores_buckets_beyond_their_owners_quota(quick, tmp_path):
    s3, _ = quick.user("dave")
    s3.create_bucket(Bucket="dave-0")
    quick.command("quota", "set", "--user", "dave", "--buckets", "0")
    quick.command("settings", "export", str(tmp_path / "settings"))
    s3.delete_bucket(Bucket="dave-0")
    quick.command("settings", "import", str(tmp_path / "settings"), "--entry", "bucket/dave-0")
    assert code(s3.head_bucket, Bucket="dave-0") is None
