"""Test data for upgrades: every kind of object, version, upload, setting and user."""

import itertools
import json
import random
import time
from concurrent.futures import ThreadPoolExecutor

from .cluster import create_bucket_with_acls, wait_until
from .inventory import MEBIBYTE, fingerprint, inventory

# Example credentials, not secret.
ALICE = ("EXAMPLEALICE", "example-secret-of-alice")
CHUNK = 4 * MEBIBYTE
# Age at which nodes erase tombstones, in seconds (`CoordinatorSettings.tombstoneAge`).
TOMBSTONE_SECONDS = 600
POLICY = {
    "Version": "2012-10-17",
    "Statement": [
        {
            "Sid": "PublicRead",
            "Effect": "Allow",
            "Principal": "*",
            "Action": "s3:GetObject",
            "Resource": "arn:aws:s3:::settings/public/*",
            "Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}},
        }
    ],
}
# Lifecycle rules that never match the data set.
LIFECYCLE = [
    {
        "ID": "temporary",
        "Status": "Enabled",
        "Filter": {"And": {"Prefix": "tmp/", "Tags": [{"Key": "keep", "Value": "no"}]}},
        "Expiration": {"Days": 30},
    },
    {
        "ID": "versions",
        "Status": "Disabled",
        "Filter": {"Prefix": ""},
        "NoncurrentVersionExpiration": {"NoncurrentDays": 2, "NewerNoncurrentVersions": 5},
        "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 7},
    },
]
ODD_KEYS = [
    "a//b",
    "../a",
    "/a",
    "a/",
    "a b+c&d=e?f#g%41",
    "ä/ü\u0308/😀",
    "quote'\"<>&",
    "\x01\x7f",
    "k" * 1_024,
]


def repeated(block, start, size):
    start %= len(block)
    return (block * (size // len(block) + 2))[start : start + size]


NOISE = random.Random(0).randbytes(40_009)


def noise(seed, size):
    """Bytes that xz can compress, and the store with its window of 32 KiB cannot."""
    return repeated(NOISE, seed * 7_919, size)


def text(seed, size):
    """Bytes that compress well. The period is odd, so that no two chunks of an object are equal."""
    return repeated(f"object {seed} says the same again and again ".encode().ljust(127, b"."), 0, size)


def reader(parts):
    """Reads ranges of the parts' content, for `fingerprint`."""

    def read(start, end):
        data = b""
        for part in parts:
            data += part[max(start, 0) : max(end, 0)]
            start, end = start - len(part), end - len(part)
        return data

    return read


class Writer:
    """Writes through all nodes in turn and records the fingerprint of each version."""

    def __init__(self, cluster, written):
        self.cluster = cluster
        self.written = written
        self.bodies = {}
        self.clients = {
            mode: itertools.cycle([self.client(node, mode) for node in range(1, cluster.nodes + 1)])
            for mode in ("automatic", "reference", "independent")
        }

    def client(self, node, mode):
        def ask(params, **_):
            params["headers"]["x-triolet-copy-mode"] = mode

        s3 = self.cluster.s3(node, request_checksum_calculation="when_required")
        s3.meta.events.register("before-call.s3.CopyObject", ask)
        s3.meta.events.register("before-call.s3.UploadPartCopy", ask)
        return s3

    @property
    def s3(self):
        return next(self.clients["automatic"])

    def put(self, bucket, key, body, **options):
        answer = self.s3.put_object(Bucket=bucket, Key=key, Body=body, **options)
        self.bodies[bucket, key] = body
        self.wrote(bucket, key, answer, [body])
        return answer.get("VersionId")

    def wrote(self, bucket, key, answer, parts):
        digest = fingerprint(sum(map(len, parts)), reader(parts))
        self.written[f"{bucket}/{key}", answer.get("VersionId", "null")] = digest

    def copy(self, bucket, source, key, mode="reference", **options):
        answer = next(self.clients[mode]).copy_object(
            Bucket=bucket, Key=key, CopySource={"Bucket": bucket, "Key": source}, **options
        )
        assert answer["ResponseMetadata"]["HTTPHeaders"]["x-triolet-copy-mode"] == mode
        self.bodies[bucket, key] = self.bodies[bucket, source]
        self.wrote(bucket, key, answer, [self.bodies[bucket, source]])

    def delete(self, bucket, key, version="null"):
        self.s3.delete_object(Bucket=bucket, Key=key, VersionId=version)
        del self.written[f"{bucket}/{key}", version]

    def upload(self, bucket, key, parts, is_completed=True, **options):
        """Uploads parts: bytes, or (source, start, end, mode) for a part copy.

        The metadata stores the fingerprint, so that a test can complete the upload and check the object."""
        bodies = [
            part if isinstance(part, bytes) else memoryview(self.bodies[bucket, part[0]])[part[1] : part[2]]
            for part in parts
        ]
        digest = fingerprint(sum(map(len, bodies)), reader(bodies))
        name = {"Bucket": bucket, "Key": key}
        name["UploadId"] = self.s3.create_multipart_upload(**name, Metadata={"fingerprint": digest}, **options)[
            "UploadId"
        ]
        algorithm = {name: options[name] for name in options if name == "ChecksumAlgorithm"}
        with ThreadPoolExecutor(8) as threads:
            sent = list(
                threads.map(
                    lambda number, part: self.part(name | {"PartNumber": number}, part, algorithm),
                    range(1, len(parts) + 1),
                    parts,
                )
            )
        if is_completed:
            answer = self.s3.complete_multipart_upload(**name, MultipartUpload={"Parts": sent})
            self.wrote(bucket, key, answer, bodies)

    def part(self, name, part, algorithm):
        if isinstance(part, bytes):
            answer = self.s3.upload_part(**name, Body=part, **algorithm)
        else:
            source, first, end, mode = part
            answer = next(self.clients[mode]).upload_part_copy(
                **name,
                CopySource={"Bucket": name["Bucket"], "Key": source},
                CopySourceRange=f"bytes={first}-{end - 1}",
            )
            made = answer["ResponseMetadata"]["HTTPHeaders"]["x-triolet-copy-mode"]
            assert mode in (made, "automatic")
            answer = answer["CopyPartResult"]
        kept = ("ETag", "ChecksumCRC32", "ChecksumSHA256")
        return {"PartNumber": name["PartNumber"]} | {field: answer[field] for field in kept if field in answer}


def write_objects(writer):
    bucket = "objects"
    create_bucket_with_acls(writer.s3, bucket)
    for size in (0, 200, 16 << 10, (16 << 10) + 1, 30_000, CHUNK, CHUNK + 1):
        writer.put(bucket, f"noise-{size}", noise(size, size))
    writer.put(bucket, "text", text(1, 4 * CHUNK))
    writer.put(bucket, "reduced", noise(2, CHUNK + 2), StorageClass="REDUCED_REDUNDANCY")
    writer.put(
        bucket,
        "headers",
        b"headers",
        ContentType="text/plain",
        CacheControl="no-cache",
        ContentDisposition="attachment",
        ContentEncoding="identity",
        ContentLanguage="de",
        Expires="Thu, 01 Jan 2026 00:00:00 GMT",
        WebsiteRedirectLocation="/elsewhere",
        Metadata={"colour": "blue", "empty": ""},
        Tagging="kind=cat&name=M%C3%AFa",
        ACL="public-read",
    )
    for number, key in enumerate(ODD_KEYS):
        writer.put(bucket, key, noise(number, 100))
    # Copies get the requested checksum, which the store computes.
    for algorithm in ("CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"):
        writer.copy(bucket, "noise-30000", algorithm, ChecksumAlgorithm=algorithm)
    writer.put(bucket, "old-name", noise(3, 30_000))
    writer.s3.rename_object(Bucket=bucket, Key="new-name", RenameSource=f"/{bucket}/old-name")
    writer.written["objects/new-name", "null"] = writer.written.pop(("objects/old-name", "null"))


def write_copies(writer):
    bucket = "copies"
    writer.s3.create_bucket(Bucket=bucket)
    writer.put(bucket, "source", noise(4, 20_000))
    # A manifest has up to 224 references; further versions use child manifests.
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(lambda number: writer.copy(bucket, "source", f"copy-{number:03}"), range(240)))
    writer.copy(bucket, "copy-239", "copy-of-copy")
    writer.copy(bucket, "source", "independent", mode="independent")
    writer.put(bucket, "deleted-source", noise(5, CHUNK + 5))
    writer.copy(bucket, "deleted-source", "survivor")
    writer.copy(bucket, "deleted-source", "reduced", "independent", StorageClass="REDUCED_REDUNDANCY")
    writer.delete(bucket, "deleted-source")


def write_uploads(writer):
    bucket = "uploads"
    writer.s3.create_bucket(Bucket=bucket)
    writer.put(bucket, "source", text(6, 4 * CHUNK))
    first, last = noise(7, 5 * MEBIBYTE), b"the last part"
    writer.upload(bucket, "parts", [first, last])
    for kind in ("COMPOSITE", "FULL_OBJECT"):
        writer.upload(bucket, kind, [first, last], ChecksumAlgorithm="CRC32", ChecksumType=kind)
    pieces = [
        ("source", 0, 2 * CHUNK, "reference"),
        ("source", 1_000, 2 * CHUNK - 1_000, "automatic"),
        ("source", CHUNK, 3 * CHUNK, "independent"),
    ]
    writer.upload(bucket, "copied-parts", [*pieces, last])
    # More segments than fit into the object's record, or into the row of its manifest.
    ranges = [("source", first * CHUNK, (first + 2) * CHUNK, "reference") for first in (0, 1, 2, 1)]
    writer.upload(bucket, "many-parts", ranges * 105)
    writer.upload(bucket, "open", [first, *pieces, last], is_completed=False)
    writer.upload(bucket, "open", [last], is_completed=False, ChecksumAlgorithm="SHA256")


def write_versions(writer):
    for bucket in ("versions", "suspended"):
        writer.s3.create_bucket(Bucket=bucket)
        for key in ("key", "hidden"):
            writer.put(bucket, key, b"before there were versions")
        set_versioning(writer, bucket, "Enabled")
        versions = [writer.put(bucket, "key", noise(size, size)) for size in (300, 30_000, CHUNK + 7)]
        writer.delete(bucket, "key", versions[0])
        for key in ("hidden", "absent"):
            writer.s3.delete_object(Bucket=bucket, Key=key)
    set_versioning(writer, "suspended", "Suspended")
    writer.put("suspended", "key", noise(8, 30_008))
    writer.s3.delete_object(Bucket="suspended", Key="hidden")
    del writer.written["suspended/hidden", "null"]


def set_versioning(writer, bucket, status):
    writer.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


def write_settings(writer):
    name = {"Bucket": "settings"}
    writer.s3.create_bucket(**name, ObjectOwnership="ObjectWriter")
    writer.s3.delete_public_access_block(**name)
    writer.s3.put_bucket_policy(**name, Policy=json.dumps(POLICY))
    writer.s3.put_bucket_cors(
        **name,
        CORSConfiguration={
            "CORSRules": [
                {
                    "AllowedMethods": ["GET", "PUT"],
                    "AllowedOrigins": ["https://*.example.com"],
                    "AllowedHeaders": ["*"],
                    "ExposeHeaders": ["ETag"],
                    "MaxAgeSeconds": 60,
                }
            ]
        },
    )
    writer.s3.put_bucket_lifecycle_configuration(**name, LifecycleConfiguration={"Rules": LIFECYCLE})
    writer.s3.put_bucket_tagging(**name, Tagging={"TagSet": [{"Key": "team", "Value": "blue"}]})
    writer.s3.put_bucket_acl(**name, ACL="authenticated-read")
    writer.s3.put_public_access_block(
        **name,
        PublicAccessBlockConfiguration={
            "BlockPublicAcls": True,
            "IgnorePublicAcls": False,
            "BlockPublicPolicy": True,
            "RestrictPublicBuckets": False,
        },
    )
    writer.put("settings", "object", b"an object among settings")


def write_users(writer):
    cluster, (access_key, secret_key) = writer.cluster, ALICE
    secret = cluster.directory / "alice"
    secret.touch(mode=0o600)
    secret.write_text(secret_key)
    admin = ("--admin", f"127.0.0.1:{cluster.base_port + 1}")
    cluster.run(
        "key",
        "create",
        "--user",
        "alice",
        "--name",
        "laptop",
        "--access-key",
        access_key,
        "--secret-file",
        str(secret),
        *admin,
    )
    secret.unlink()
    alice = cluster.s3(2, access_key=access_key, secret_key=secret_key)
    alice.create_bucket(Bucket="alice")
    body = noise(9, 20_009)
    writer.wrote("alice", "hers", alice.put_object(Bucket="alice", Key="hers", Body=body), [body])
    cluster.run("key", "grant", access_key, "copies", "--read", *admin)


def write_garbage(writer, bucket):
    """Leaves one object, and garbage of deleted ones, of an aborted upload and of a deleted bucket."""
    writer.s3.create_bucket(Bucket=bucket)
    for key in ("deleted", "object"):
        writer.put(bucket, key, noise(10, 30_010))
        writer.delete(bucket, key)
    writer.upload(bucket, "aborted", [noise(11, 30_011)], is_completed=False)
    upload = writer.s3.list_multipart_uploads(Bucket=bucket)["Uploads"][0]["UploadId"]
    writer.s3.abort_multipart_upload(Bucket=bucket, Key="aborted", UploadId=upload)
    writer.s3.delete_bucket(Bucket=bucket)
    writer.s3.create_bucket(Bucket=bucket)
    for seed in (12, 13):
        writer.put(bucket, "object", noise(seed, 30_000 + seed))


def write(cluster):
    """Writes everything and returns its inventory; `cluster` must collect garbage immediately (QUICK)."""
    written = {}
    writer = Writer(cluster, written)
    write_garbage(writer, "collected")
    chunks = len(written) * cluster.nodes
    wait_until(lambda: cluster.total("triolet_chunks_stored") == chunks, "garbage is not collected")
    write_objects(writer)
    write_copies(writer)
    write_uploads(writer)
    write_versions(writer)
    write_settings(writer)
    write_users(writer)
    # Erased tombstones leave floors.
    time.sleep(TOMBSTONE_SECONDS)
    wait_until(lambda: cluster.total("triolet_tombstones_erased_total"), "tombstones are not erased")
    cluster.down()
    # With the default settings garbage stays for a minute: for the next version to collect.
    cluster.environment = {}
    cluster.up()
    write_garbage(Writer(cluster, written), "garbage")
    lines = inventory(cluster)
    found = {(entry["key"], entry["version"]): entry["sha256"] for entry in map(json.loads, lines) if "sha256" in entry}
    assert found == written
    return lines
