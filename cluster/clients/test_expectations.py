"""What particular programs expect of S3: Mountpoint, DuckDB, Terraform, backup programs, and MinIO as a sender."""

import base64
import datetime
import hashlib
import json
import uuid

import pytest
import urllib3
from lib.cluster import code, new_key, started
from lib.fast import FastClient, Refused
from ways import CUSTOMER, begin_upload, refusal

SSE_C = "x-amz-server-side-encryption-customer-"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    directory = tmp_path_factory.mktemp("expectations")
    settings = {
        "TRIOLET_ENCRYPTION_KEY_FILE": new_key(directory / "keys"),
        "TRIOLET_ENCRYPTION_CUSTOMER_KEYS_WITHOUT_TLS": "true",
    }
    for node in started(directory / "node", nodes=1, environment=settings):
        node.wait_for_keys()
        yield node


@pytest.fixture(scope="module")
def s3(node):
    return node.s3(1, attempts=1, signature_version="s3v4")


@pytest.fixture
def bucket(s3):
    name = f"b{uuid.uuid4().hex}"
    s3.create_bucket(Bucket=name)
    return name


def send(node, *request, region="local", **options):
    return FastClient(node.host(1), node.keys() | {"AWS_DEFAULT_REGION": region}).request(*request, **options)


def test_a_rename_source_without_a_leading_slash_is_the_literal_key(s3, bucket):
    s3.put_object(Bucket=bucket, Key="report", Body=b"other")
    rename = {"Bucket": bucket, "Key": "new", "RenameSource": f"{bucket}/report"}
    with pytest.raises(s3.exceptions.ClientError, match=f"NoSuchKey.*send /{bucket}/report"):
        s3.rename_object(**rename)
    s3.put_object(Bucket=bucket, Key=f"{bucket}/report", Body=b"meant")
    s3.rename_object(**rename)
    assert s3.get_object(Bucket=bucket, Key="new")["Body"].read() == b"meant"


def test_what_minio_would_take_for_stored_is_refused(node, s3, bucket):
    with pytest.raises(Refused, match="NotImplemented"):
        send(node, "PUT", f"/{bucket}/a.tar", headers={"x-amz-meta-snowball-auto-extract": "true"})
    replica, version = {"x-minio-source-replication-request": "true"}, {"versionId": str(uuid.uuid4())}
    for method, query in ("PUT", {}), ("POST", {"uploads": ""}), ("DELETE", {}):
        with pytest.raises(Refused, match="NotImplemented.*mc mirror"):
            send(node, method, f"/{bucket}/a", version | query, headers=replica)
    assert refusal(lambda: send(node, "GET", f"/{bucket}/a", version, headers=replica)) == "NoSuchVersion"
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0

    # A batch job on a bucket without versions sends these.
    checksum = {"x-amz-checksum-crc32": "dYPmEQ==-2", "x-amz-checksum-type": "COMPOSITE"}
    send(node, "POST", f"/{bucket}/a", {"uploads": ""}, headers=replica | checksum)
    assert s3.list_multipart_uploads(Bucket=bucket)["Uploads"][0]["ChecksumAlgorithm"] == "CRC32"


def test_clients_find_the_region_or_need_none(node, bucket):
    send(node, "PUT", f"/{bucket}/key", region="")
    anonymous = urllib3.request("HEAD", f"{node.endpoint(1)}/{bucket}")
    assert (anonymous.status, anonymous.headers["x-amz-bucket-region"]) == (403, node.keys()["AWS_REGION"])


def test_a_copy_onto_itself_applies_the_default_encryption(s3, bucket):
    name = {"Bucket": bucket, "Key": "old"}
    s3.put_object(**name, Body=b"content")
    for rule, expected in [
        ({"BlockedEncryptionTypes": {"EncryptionType": ["SSE-C"]}}, "InvalidRequest"),
        ({"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}, None),
    ]:
        s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
        assert code(s3.copy_object, **name, CopySource=name) == expected
    answer = s3.get_object(**name)
    assert (answer["ServerSideEncryption"], answer["Body"].read()) == ("AES256", b"content")


def test_the_holder_of_a_link_adds_a_customer_key_only_if_the_link_signs_the_algorithm(s3, bucket):
    name, key = {"Bucket": bucket, "Key": "key"}, CUSTOMER["SSECustomerKey"].encode()
    secret = {f"{SSE_C}key": base64.b64encode(key), f"{SSE_C}key-md5": base64.b64encode(hashlib.md5(key).digest())}
    headers = secret | {f"{SSE_C}algorithm": "AES256"}
    for added in secret, headers:
        assert urllib3.request("PUT", s3.generate_presigned_url("put_object", name), headers=added).status == 403
    link = s3.generate_presigned_url("put_object", name | {"SSECustomerAlgorithm": "AES256"})
    assert urllib3.request("PUT", link, body=b"secret", headers=headers).status == 200
    assert s3.get_object(**name, **CUSTOMER)["Body"].read() == b"secret"


def test_a_completion_with_another_customer_key_is_refused_also_when_it_is_repeated(s3, bucket):
    name = {"Bucket": bucket, "Key": "key"}
    upload = name | {"UploadId": s3.create_multipart_upload(**name, **CUSTOMER)["UploadId"]}
    etag = s3.upload_part(**upload, **CUSTOMER, PartNumber=1, Body=b"x")["ETag"]
    upload |= {"MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": etag}]}} | CUSTOMER
    for objects in 0, 1:
        assert code(s3.complete_multipart_upload, **upload | {"SSECustomerKey": "d" * 32}) == "InvalidRequest"
        assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == objects
        s3.complete_multipart_upload(**upload)


def test_an_absent_feature_can_be_switched_off_but_not_on(node, s3, bucket):
    for setting, root, off, on in [
        ("accelerate", "AccelerateConfiguration", "<Status>Suspended</Status>", "<Status>Enabled</Status>"),
        ("logging", "BucketLoggingStatus", "", "<LoggingEnabled/>"),
        ("notification", "NotificationConfiguration", "", "<EventBridgeConfiguration/>"),
        ("requestPayment", "RequestPaymentConfiguration", "<Payer>BucketOwner</Payer>", "<Payer>Requester</Payer>"),
    ]:
        send(node, "PUT", f"/{bucket}", {setting: ""}, f"<{root}>{off}</{root}>".encode())
        with pytest.raises(Refused, match="NotImplemented"):
            send(node, "PUT", f"/{bucket}", {setting: ""}, f"<{root}>{on}</{root}>".encode())
    for call in s3.delete_bucket_website, s3.delete_bucket_replication:
        assert [code(call, Bucket=name) for name in (bucket, "absent")] == [None, "NoSuchBucket"]


def test_only_a_bucket_that_exists_has_a_dash_beside_a_dot(node, s3, bucket, tmp_path):
    for name in "a-.b", "a.-b":
        assert code(s3.create_bucket, Bucket=name) == "InvalidBucketName"
        for command in ("bucket", "create"), ("fork", "create", bucket):
            assert f"{name} has a dash beside a dot" in node.command(*command, name, check=False).stderr

    # The settings of an older cluster bring such a bucket along.
    file = tmp_path / "settings.json"
    node.command("settings", "export", str(file))
    file.write_text(file.read_text().replace(bucket, "old-.name"))
    node.command("settings", "import", str(file), "--entry", "bucket/old-.name")
    s3.create_bucket(Bucket="old-.name")
    s3.put_object(Bucket="old-.name", Key="key")


def test_a_read_grant_sees_locks_and_a_backup_grant_sets_them_but_ends_none(node, s3):
    def client(permission):
        new = json.loads(node.command("key", "create", "--user", permission, "--json").stdout)
        assert permission in node.command("key", "grant", new["key"]["id"], "vault", f"--{permission}").stdout
        return node.s3(1, 1, new["key"]["id"], new["secret_key"])

    def retention(year):
        return {"Mode": "GOVERNANCE", "RetainUntilDate": datetime.datetime(year, 1, 1, tzinfo=datetime.timezone.utc)}

    vault, name = {"Bucket": "vault"}, {"Bucket": "vault", "Key": "key"}
    s3.create_bucket(**vault, ObjectLockEnabledForBucket=True)
    reader, backup = client("read"), client("backup")
    backup.delete_object(**name, VersionId=backup.put_object(**name)["VersionId"])
    lock = {f"ObjectLock{member}": value for member, value in retention(2100).items()}
    begin_upload(backup, name, lock | {"ObjectLockLegalHoldStatus": "ON"})()
    backup.put_object_retention(**name, Retention=retention(2101))
    for user in reader, backup:
        assert user.get_bucket_versioning(**vault)["Status"] == "Enabled"
        assert user.get_object_lock_configuration(**vault)["ObjectLockConfiguration"]
        assert user.get_object_retention(**name)["Retention"] == retention(2101)
        assert user.get_object_legal_hold(**name)["LegalHold"] == {"Status": "ON"}
    assert code(reader.put_object_retention, **name, Retention=retention(2102)) == "AccessDenied"
    assert code(backup.put_object_legal_hold, **name, LegalHold={"Status": "OFF"}) == "AccessDenied"

    s3.put_object_legal_hold(**name, LegalHold={"Status": "OFF"})
    bypass = name | {"BypassGovernanceRetention": True, "VersionId": s3.head_object(**name)["VersionId"]}
    assert code(backup.put_object_retention, **bypass, Retention=retention(2099)) == "AccessDenied"
    assert code(backup.delete_object, **bypass) == "AccessDenied"
    assert code(backup.delete_bucket_policy, **vault) == "AccessDenied"


def test_a_header_on_several_lines_is_read_back_whole(s3, bucket):
    link = s3.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "key"})
    lines = urllib3.HTTPHeaderDict([("Cache-Control", "private"), ("Cache-Control", "no-store")])
    assert urllib3.request("PUT", link, headers=lines).status == 200
    assert s3.head_object(Bucket=bucket, Key="key")["CacheControl"] == "private,no-store"
