"""Inventory of everything clients can read from a cluster, as comparable text."""

import hashlib
import json
import re
from concurrent.futures import ThreadPoolExecutor

from botocore.exceptions import ClientError

MEBIBYTE = 1 << 20
# Larger objects are read in ranges of RANGE_BYTES, evenly spaced.
WHOLE_BYTES_MAX = 32 * MEBIBYTE
RANGES = 16
RANGE_BYTES = 64 << 10
BUCKET_SETTINGS = [
    "versioning",
    "policy",
    "cors",
    "lifecycle_configuration",
    "tagging",
    "ownership_controls",
]
OBJECT_FIELDS = re.compile(
    "ContentType|CacheControl|ContentDisposition|ContentEncoding|ContentLanguage|ExpiresString"
    "|Metadata|WebsiteRedirectLocation|StorageClass|Checksum.*|ServerSideEncryption|SSEKMSKeyId|ObjectLock.*"
)
# The objects below sse-c/ have this example key.
CUSTOMER_KEY = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "an example key of thirty-2 bytes"}


def ranges(size):
    """The ranges of an object that `fingerprint` covers, as (start, end)."""
    if size <= WHOLE_BYTES_MAX:
        return [(0, size)] if size else []
    last = size - RANGE_BYTES
    starts = [last * index // (RANGES - 1) for index in range(RANGES)]
    return [(start, start + RANGE_BYTES) for start in starts]


def fingerprint(size, read):
    """SHA-256 of the content, or of `ranges` of a large one; `read(start, end)` returns bytes."""
    sha256 = hashlib.sha256()
    for start, end in ranges(size):
        data = read(start, end)
        assert len(data) == end - start
        sha256.update(data)
    return sha256.hexdigest()


def line(**entry):
    """One entry without empty fields, so that releases without those fields compare equal."""
    entry = {name: value for name, value in entry.items() if value}
    return json.dumps(entry, default=lambda time: time.isoformat())


def inventory(cluster, but=()):
    """One line of JSON for each key of a user, bucket, version, delete marker and open upload.

    Buckets whose names begin with `but` are left out."""
    clients = [cluster.s3(node, attempts=4) for node in range(1, cluster.nodes + 1)]
    s3 = clients[0]
    lines = [line(user_key=key) for key in user_keys(cluster)]
    for number, bucket in enumerate(s3.list_buckets()["Buckets"]):
        name = bucket["Name"]
        if name.startswith(but):
            continue
        lines.append(bucket_line(clients[number % len(clients)], name, bucket["CreationDate"]))
        pages = s3.get_paginator("list_object_versions").paginate(Bucket=name, PaginationConfig={"PageSize": 100})
        found = [entry for page in pages for entry in entries(page)]
        with ThreadPoolExecutor(8) as threads:
            lines += threads.map(
                lambda item: version_line(clients[item[0] % len(clients)], name, item[1]),
                enumerate(found),
            )
        current = [entry["Key"] for entry in found if entry["IsLatest"] and "Size" in entry]
        pages = s3.get_paginator("list_objects_v2").paginate(Bucket=name)
        assert [item["Key"] for page in pages for item in page.get("Contents", [])] == current
        uploads = s3.list_multipart_uploads(Bucket=name).get("Uploads", [])
        lines += [upload_line(s3, name, upload) for upload in uploads]
    return lines


def entries(page):
    """Versions and delete markers of one page, by key, newest first."""
    return sorted(
        page.get("Versions", []) + page.get("DeleteMarkers", []),
        key=lambda entry: (entry["Key"], not entry["IsLatest"], -entry["LastModified"].timestamp()),
    )


def user_keys(cluster):
    address = f"127.0.0.1:{cluster.base_port + 1}"
    for text in cluster.run("key", "list", "--admin", address, "--json").stdout.splitlines():
        key = json.loads(text)
        yield {field: key.get(field) for field in ("id", "name", "user", "created")}


def optional(operation, **parameters):
    """The result of an operation; None if the resource does not exist."""
    try:
        result = operation(**parameters)
    except ClientError as error:
        if error.response["ResponseMetadata"]["HTTPStatusCode"] != 404:
            raise
        return None
    del result["ResponseMetadata"]
    return result


def access_list(answer):
    """The grants of an ACL; None if only the owner has access."""
    owner = answer["Owner"]["ID"]
    grants = [
        [grant["Grantee"].get("ID") or grant["Grantee"]["URI"], grant["Permission"]] for grant in answer["Grants"]
    ]
    return grants if grants != [[owner, "FULL_CONTROL"]] else None


def bucket_line(s3, bucket, created):
    acl = s3.get_bucket_acl(Bucket=bucket)
    settings = {name: optional(getattr(s3, f"get_bucket_{name}"), Bucket=bucket) for name in BUCKET_SETTINGS}
    return line(
        bucket=bucket,
        created=created,
        owner=acl["Owner"]["ID"],
        access=access_list(acl),
        public_access_block=optional(s3.get_public_access_block, Bucket=bucket),
        **settings,
    )


def version_line(s3, bucket, entry):
    key, version = entry["Key"], entry["VersionId"]
    listed = {
        "key": f"{bucket}/{key}",
        "version": version,
        "latest": entry["IsLatest"],
        "owner": entry["Owner"]["ID"],
        "modified": entry["LastModified"],
    }
    if "Size" not in entry:
        return line(**listed, delete_marker=True)
    name = {"Bucket": bucket, "Key": key, "VersionId": version}
    is_large = entry["Size"] > WHOLE_BYTES_MAX
    customer_key = CUSTOMER_KEY if key.startswith("sse-c/") else {}
    found = (s3.head_object if is_large else s3.get_object)(**name, **customer_key, ChecksumMode="ENABLED")
    assert (found["ContentLength"], found["ETag"]) == (entry["Size"], entry["ETag"])

    def read(start, end):
        part = s3.get_object(**name, Range=f"bytes={start}-{end - 1}") if is_large else found
        return part["Body"].read()

    parts = {}
    if "-" in found["ETag"]:
        first = s3.head_object(**name, PartNumber=1)
        parts = {"parts": first.get("PartsCount"), "first_part": first["ContentLength"]}
    return line(
        **listed,
        size=entry["Size"],
        etag=entry["ETag"],
        sha256=fingerprint(entry["Size"], read),
        tags="TagCount" in found and s3.get_object_tagging(**name)["TagSet"],
        access=access_list(s3.get_object_acl(**name)),
        **parts,
        **{field: value for field, value in found.items() if OBJECT_FIELDS.fullmatch(field)},
    )


def upload_line(s3, bucket, upload):
    name = {"Bucket": bucket, "Key": upload["Key"], "UploadId": upload["UploadId"]}
    parts = [
        {field: part[field] for field in ("PartNumber", "Size", "ETag", "LastModified")}
        for part in s3.list_parts(**name).get("Parts", [])
    ]
    return line(
        upload=f"{bucket}/{upload['Key']}",
        id=upload["UploadId"],
        initiated=upload["Initiated"],
        parts=parts,
        storage_class=upload["StorageClass"],
    )
