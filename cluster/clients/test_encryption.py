"""Encryption at rest through boto3, aws-cli, rclone and the commands (docs/operate/encryption.md)."""

import base64
import hashlib
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from lib.cluster import code, content, new_key, started, wait_until

MIB = 1 << 20
SIZES = {"empty": 0, "inline": 5_000, "chunk": 300_000, "parts": 6 * MIB}


def customer(key, prefix=""):
    return {f"{prefix}SSECustomerAlgorithm": "AES256", f"{prefix}SSECustomerKey": key * 32}


# What a request sends to write, to read, and to read as the source of a copy; and what a response says.
MODES = {
    "plain": ({}, {}, {}, None),
    "s3": ({"ServerSideEncryption": "AES256"}, {}, {}, "AES256"),
    "kms": ({"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "alias/billing"}, {}, {}, "alias/billing"),
    "c": (customer("c"), customer("c"), customer("c", "CopySource"), "customer"),
    "d": (customer("d"), customer("d"), customer("d", "CopySource"), "customer"),
}


def reported(response):
    return (
        "customer"
        if "SSECustomerAlgorithm" in response
        else response.get("SSEKMSKeyId", response.get("ServerSideEncryption"))
    )


def write(s3, bucket, key, body, mode="plain"):
    """Bodies of more than 5 MiB are uploaded in two parts, and completed without a key."""
    names, (new, read, _, _) = {"Bucket": bucket, "Key": key}, MODES[mode]
    if len(body) <= 5 * MIB:
        return s3.put_object(**names, Body=body, **new)
    names["UploadId"] = s3.create_multipart_upload(**names, **new)["UploadId"]
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**names, PartNumber=number, Body=part, **read)["ETag"]}
        for number, part in enumerate([body[: 5 * MIB], body[5 * MIB :]], 1)
    ]
    return s3.complete_multipart_upload(**names, MultipartUpload={"Parts": parts})


def read(s3, bucket, key, mode="plain", **more):
    return s3.get_object(Bucket=bucket, Key=key, **MODES[mode][1], **more)["Body"].read()


def moved(response):
    return int(response["ResponseMetadata"]["HTTPHeaders"]["x-triolet-copy-bytes-moved"])


def states(cluster):
    return {(key["name"], key["version"]): key["state"] for key in cluster.status().get("encryption_keys") or []}


def encrypting(directory):
    for name in ("default", "billing"):
        keys = new_key(directory / "keys", name)
    environment = {
        "TRIOLET_ENCRYPTION_KEY_FILE": keys,
        "TRIOLET_ENCRYPTION_CUSTOMER_KEYS_WITHOUT_TLS": "true",
        "TRIOLET_TUNING_RELEASE_GRACE": "1s",
        "TRIOLET_TUNING_CHANGE_DEADLINE": "5s",
        "TRIOLET_TUNING_RECORD_VERSIONS": "8",
    }
    for cluster in started(directory / "cluster", environment=environment):
        wait_until(lambda: set(states(cluster).values()) == {"current"}, "the keys become active")
        cluster.key_file = Path(keys)
        cluster.s3(1).create_bucket(Bucket="plain")
        cluster.command("bucket", "create", "secret", "--encrypt")
        yield cluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    yield from encrypting(tmp_path_factory.mktemp("encryption"))


@pytest.fixture
def own_cluster(tmp_path):
    yield from encrypting(tmp_path)


@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("source", ["plain", "s3", "kms", "c"])
def test_copies_move_bytes_only_to_or_from_plain(cluster, source, size):
    s3, other, body = cluster.s3(1), cluster.s3(2), content(1, SIZES[size])
    md5 = f'"{hashlib.md5(body).hexdigest()}"'
    written = write(s3, "plain", "source", body, source)
    # boto3 reads no header of SSE-C from the response to a completion.
    assert reported(written) == MODES[source][3] or (source, size) == ("c", "parts")
    assert size == "parts" or (written["ETag"] == md5) == (source != "c")
    for target in ("plain", "s3", "kms", "d"):
        copied = s3.copy_object(
            Bucket="plain", Key="target", CopySource="plain/source", **MODES[source][2], **MODES[target][0]
        )
        stays = target == "plain" and source in ("s3", "kms")
        is_recoded = not stays and (source == "plain") != (target == "plain")
        assert moved(copied) == (len(body) if is_recoded else 0)
        head = other.head_object(Bucket="plain", Key="target", **MODES[target][1])
        assert reported(head) == reported(copied) == MODES[source if stays else target][3]
        assert size == "parts" or (head["ETag"] == md5) == (target != "d")
        assert read(other, "plain", "target", target, ChecksumMode="ENABLED") == body
        assert not body or read(other, "plain", "target", target, Range="bytes=4001-") == body[4001:]


@pytest.mark.parametrize("way", ["c", "c s3", "c d", "c d s3", "s3 c", "plain c", "c s3 d"])
def test_the_etag_of_parts_follows_from_the_bytes_after_any_customer_keys(cluster, way):
    s3, body, (mode, *later) = cluster.s3(1), content(3, 6 * MIB), way.split()
    digests = [hashlib.md5(part) for part in (body[: 5 * MIB], body[5 * MIB :])]
    etag = f'"{hashlib.md5(b"".join(digest.digest() for digest in digests)).hexdigest()}-2"'
    source = {"Bucket": "plain", "CopySource": "plain/way"}
    assert (write(s3, "plain", "way", body, mode)["ETag"] == etag) == (mode != "c")
    for target in later:
        copied = s3.copy_object(**source, Key="way", **MODES[mode][2], **MODES[target][0])
        assert moved(copied) == (len(body) if mode == "plain" else 0)
        mode = target
    for target in "plain", "s3":
        copied = s3.copy_object(**source, Key="end", **MODES[mode][2], **MODES[target][0])
        assert copied["CopyObjectResult"]["ETag"] == etag
        upload = {"Key": "joined", "UploadId": s3.create_multipart_upload(Bucket="plain", Key="joined")["UploadId"]}
        part = s3.upload_part_copy(
            Bucket="plain", **upload, PartNumber=1, CopySource="plain/end", CopySourceRange=f"bytes=0-{5 * MIB - 1}"
        )
        assert part["CopyPartResult"]["ETag"] == f'"{digests[0].hexdigest()}"'
        s3.abort_multipart_upload(Bucket="plain", **upload)


@pytest.mark.parametrize("target", ["plain", "s3", "d"])
@pytest.mark.parametrize("source", ["plain", "s3", "c"])
def test_part_copies_beside_uploaded_parts_give_the_right_bytes(cluster, source, target):
    s3, body, names = cluster.s3(1), content(2, 12 * MIB), {"Bucket": "plain", "Key": "joined"}
    write(s3, "plain", "source", body, source)
    upload = names | {"UploadId": s3.create_multipart_upload(**names, **MODES[target][0])["UploadId"]}
    own = upload | MODES[target][1]

    def copy(number, first, last):
        return s3.upload_part_copy(
            **own,
            PartNumber=number,
            CopySource="plain/source",
            CopySourceRange=f"bytes={first}-{last - 1}",
            **MODES[source][2],
        )["CopyPartResult"]["ETag"]

    etags = [
        copy(1, 77, 7 * MIB),
        s3.upload_part(**own, PartNumber=2, Body=body[: 5 * MIB])["ETag"],
        copy(3, 9 * MIB, 9 * MIB + 5),
    ]
    s3.delete_object(Bucket="plain", Key="source")
    s3.complete_multipart_upload(
        **upload, MultipartUpload={"Parts": [{"PartNumber": n, "ETag": e} for n, e in enumerate(etags, 1)]}
    )
    expected = body[77 : 7 * MIB] + body[: 5 * MIB] + body[9 * MIB : 9 * MIB + 5]
    assert reported(s3.head_object(**names, **MODES[target][1])) == MODES[target][3]
    assert read(cluster.s3(3), "plain", "joined", target) == expected
    s3.copy_object(Bucket="secret", Key="joined", CopySource="plain/joined", **MODES[target][2])
    assert read(cluster.s3(2), "secret", "joined") == expected


@pytest.mark.quick
def test_wrong_and_missing_keys_are_refused(cluster):
    s3, names = cluster.s3(1, attempts=1), {"Bucket": "plain", "Key": "guarded"}
    write(s3, "plain", "guarded", b"data", "c")
    copy = {"Bucket": "plain", "Key": "none", "CopySource": "plain/guarded"}
    assert code(s3.get_object, **names) == code(s3.copy_object, **copy) == "InvalidRequest"
    assert (
        code(s3.get_object, **names, **customer("d"))
        == code(s3.copy_object, **copy, **customer("d", "CopySource"))
        == "AccessDenied"
    )
    assert code(s3.head_object, **names) == "400"
    assert code(s3.put_object, **names, ServerSideEncryption="aws:kms", SSEKMSKeyId="other") == "InvalidArgument"
    assert code(s3.put_object, **names, ServerSideEncryption="AES256", **customer("c")) == "InvalidArgument"
    part = names | {"PartNumber": 1, "UploadId": s3.create_multipart_upload(**names, **customer("c"))["UploadId"]}
    assert code(s3.upload_part, **part) == code(s3.upload_part, **part, **customer("d")) == "InvalidRequest"
    upload = names | {"Key": "summed"}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **customer("c"), ChecksumAlgorithm="CRC32")["UploadId"]
    s3.upload_part(**upload, **customer("c"), PartNumber=1, Body=b"4711", ChecksumAlgorithm="CRC32")
    assert "ChecksumCRC32" not in s3.list_parts(**upload)["Parts"][0]
    # For ListParts boto3 neither encodes the key nor adds its MD5.
    key, md5 = (base64.b64encode(value).decode() for value in (b"c" * 32, hashlib.md5(b"c" * 32).digest()))
    (listed,) = s3.list_parts(**upload, SSECustomerAlgorithm="AES256", SSECustomerKey=key, SSECustomerKeyMD5=md5)[
        "Parts"
    ]
    claim = {name: listed[name] for name in ("PartNumber", "ETag", "ChecksumCRC32")}
    assert "ChecksumCRC32" not in s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [claim]})
    assert "Contents" in s3.list_objects_v2(Bucket="plain") and read(s3, "plain", "guarded", "c") == b"data"


def test_a_policy_that_demands_encryption_allows_encrypted_uploads_in_parts(cluster):
    root, (user, user_id) = cluster.s3(1), cluster.user("careful")
    root.create_bucket(Bucket="demanding")
    statement = {
        "Principal": {"CanonicalUser": user_id},
        "Action": "s3:PutObject",
        "Resource": "arn:aws:s3:::demanding/*",
    }
    root.put_bucket_policy(
        Bucket="demanding",
        Policy=json.dumps(
            {
                "Statement": [
                    statement | {"Effect": "Allow"},
                    statement
                    | {
                        "Effect": "Deny",
                        "Condition": {"StringNotEquals": {"s3:x-amz-server-side-encryption": "AES256"}},
                    },
                ]
            }
        ),
    )
    assert (
        code(user.put_object, Bucket="demanding", Key="o")
        == code(user.create_multipart_upload, Bucket="demanding", Key="o")
        == "AccessDenied"
    )
    assert reported(write(user, "demanding", "o", content(3, 6 * MIB), "s3")) == "AES256"


@pytest.mark.quick
def test_real_programs_encrypt_and_their_copies_are_free(cluster, tmp_path):
    def run(script):
        variables = cluster.keys() | {
            "PATH": f"{Path(sys.executable).parent}:{os.defpath}",
            "HOME": str(tmp_path),
            "AWS_ENDPOINT_URL": cluster.endpoint(1),
        }
        subprocess.run(
            ["bash", "-ec", cluster.cluster_env("rclone", 2) + script], cwd=tmp_path, env=variables, check=True
        )

    (tmp_path / "file").write_bytes(content(4, 40 * MIB + 1))
    run("aws s3 cp --sse --quiet file s3://plain/cli; rclone copyto --s3-upload-cutoff 5M file triolet:secret/rclone")
    before = cluster.total("triolet_coordinator_chunk_bytes_total", direction="written")
    run("aws s3 cp --quiet s3://plain/cli s3://secret/cli; aws s3 cp --quiet s3://secret/cli s3://plain/again")
    assert cluster.total("triolet_coordinator_chunk_bytes_total", direction="written") == before
    assert reported(cluster.s3(3).head_object(Bucket="plain", Key="again")) == "AES256"
    run(f"""aws s3 cp --quiet s3://plain/again back; cmp file back; rclone cat triolet:secret/rclone | cmp file
        export RCLONE_S3_SSE_CUSTOMER_ALGORITHM=AES256 RCLONE_S3_SSE_CUSTOMER_KEY={"c" * 32}
        rclone copyto file triolet:plain/c1; rclone moveto triolet:plain/c1 triolet:plain/c2; rclone cat triolet:plain/c2 | cmp file""")


def test_disks_show_nothing_and_backups_need_the_keys(own_cluster, tmp_path):
    cluster, s3 = own_cluster, own_cluster.s3(1)
    bodies = {(bucket, key): os.urandom(size) for bucket in ("plain", "secret") for key, size in SIZES.items() if size}
    for (bucket, key), body in bodies.items():
        write(s3, bucket, key, body)
    write(s3, "plain", "customer", bodies["secret", "parts"], "c")
    access = json.loads(cluster.command("key", "create", "--user", "u", "--json").stdout)
    cluster.down()

    disks = [cluster.data(node) for node in (1, 2, 3)]
    stored = b"".join(
        file.read_bytes() for disk in disks for file in disk.rglob("*") if file.is_file() and file.name != "ballast"
    )
    for (bucket, key), body in bodies.items():
        assert all((marker in stored) == (bucket == "plain") for marker in (body[1000:1016], body[-1016:-1000])), (
            bucket,
            key,
        )
    keys = [line.split()[2] for line in cluster.key_file.read_text().splitlines()]
    secrets = [
        *map(bytes.fromhex, keys),
        *map(str.encode, keys),
        b"c" * 32,
        base64.b64encode(b"c" * 32),
        access["secret_key"].encode(),
    ]
    assert not any(secret in stored for secret in secrets)
    del stored

    blind = cluster.run("salvage", *map(str, disks), "--to", str(tmp_path / "blind"), check=False)
    assert (
        blind.returncode == 3 and "without these keys" in blind.stdout and blind.stdout.count("missing: secret/") == 3
    )
    seeing = cluster.run(
        "salvage",
        str(disks[0]),
        str(disks[1]),
        "--to",
        str(tmp_path / "out"),
        "--key-file",
        str(cluster.key_file),
        check=False,
    )
    assert seeing.stdout.count("missing: ") == 1 and "SSE-C" in seeing.stdout
    assert all((tmp_path / "out/objects" / bucket / key).read_bytes() == body for (bucket, key), body in bodies.items())

    copies = [shutil.move(disk, tmp_path / f"old{number}") for number, disk in enumerate(disks)]
    for node in (2, 3):
        cluster.serve(node)
    cluster.run(
        "recover",
        "--config",
        str(cluster.directory / "n1/triolet.yaml"),
        "--from",
        *map(str, copies),
        "--accept-data-loss",
    )
    s3 = cluster.s3(2)
    assert all(read(s3, bucket, key) == body for (bucket, key), body in bodies.items())
    assert read(s3, "plain", "customer", "c") == bodies["secret", "parts"]
    assert reported(s3.put_object(Bucket="secret", Key="new")) == "AES256"
    cluster.s3(3, 1, access["key"]["id"], access["secret_key"]).list_buckets()


def test_a_rotation_covers_archived_versions_uploads_and_secrets(own_cluster):
    cluster, s3, names = own_cluster, own_cluster.s3(1), {"Bucket": "secret", "Key": "o"}
    s3.put_bucket_versioning(Bucket="secret", VersioningConfiguration={"Status": "Enabled"})
    versions = {
        s3.put_object(**names, Body=content(number, 200 * number))["VersionId"]: content(number, 200 * number)
        for number in range(40)
    }
    s3.put_object(Bucket="plain", Key="named", ServerSideEncryption="aws:kms", SSEKMSKeyId="alias/default")
    upload = names | {"UploadId": s3.create_multipart_upload(**names)["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}
    user, _ = cluster.user("rotated")
    cluster.command("webhook", "add", "rotated", "http://127.0.0.1:1", "--bucket", "secret")
    listed = s3.list_object_versions(Bucket="secret")["Versions"]
    first = cluster.key_file.read_text()

    new_key(cluster.key_file)
    wait_until(lambda: states(cluster)["default", 1] == "retired", "the old key is retired")
    cluster.key_file.write_text(cluster.key_file.read_text().split("\n", 1)[1])
    for node in (1, 2, 3):
        cluster.kill(node)
        cluster.restart(node)
    assert s3.list_object_versions(Bucket="secret")["Versions"] == listed
    assert all(read(s3, "secret", "o", VersionId=version) == body for version, body in versions.items())
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    assert read(s3, "secret", "o") == b"part"
    assert reported(s3.head_object(Bucket="plain", Key="named")) == "alias/default"
    user.list_buckets()
    assert "rotated" in cluster.command("webhook", "list").stdout

    cluster.key_file.write_text(first)
    wait_until(
        lambda: "missing or wrong" in cluster.readiness(1) and "default 2" in cluster.readiness(1),
        "the node names the key it lacks",
    )
    assert code(cluster.s3(1, attempts=1).get_object, **names) == "ServiceUnavailable"


def test_encryption_of_all_permits_a_copy_onto_itself_only_for_a_plain_object(tmp_path):
    """A library's move onto the same name ends at that refusal, and would otherwise delete the object."""
    settings = {"TRIOLET_ENCRYPTION_KEY_FILE": new_key(tmp_path / "keys")}
    for node in started(tmp_path / "all", nodes=1, environment=settings):
        s3 = node.s3(1)
        s3.create_bucket(Bucket="bucket")
        s3.put_object(Bucket="bucket", Key="old", Body=b"plain")
        node.environment["TRIOLET_ENCRYPTION_ALL"] = "true"
        node.restart(1)
        wait_until(lambda: not code(s3.put_object, Bucket="bucket", Key="new"), "no key is current")

        def copy(key, version="", **more):
            return code(s3.copy_object, Bucket="bucket", Key=key, CopySource=f"bucket/{key}{version}", **more)

        assert [copy("new"), copy("old"), copy("old")] == ["InvalidRequest", None, "InvalidRequest"]
        assert reported(s3.head_object(Bucket="bucket", Key="old")) == "AES256"
        assert [copy("new", "?versionId=null"), copy("new", ServerSideEncryption="AES256")] == [None, None]
        rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
        s3.put_bucket_encryption(Bucket="bucket", ServerSideEncryptionConfiguration={"Rules": [rule]})
        assert copy("new") is None
