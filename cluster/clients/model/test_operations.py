"""docs/reference/operations.md covers botocore's service model, and nodes behave as documented."""

import datetime
import hashlib
import itertools
import json
from base64 import b64encode
from functools import cached_property

import botocore
import pytest
from botocore.exceptions import ClientError
from lib.cluster import enable_acls, started
from service_model import PAGE, ServiceModel, differences, read_table

MODEL = ServiceModel.installed()
OPERATIONS = read_table("Operations")
PARAMETERS = read_table("Parameters")

CONTENT = b"hello world"
ETAG = f'"{hashlib.md5(CONTENT).hexdigest()}"'
OTHER_ETAG = f'"{"0" * 32}"'
PAST, FUTURE = (datetime.datetime(year, 1, 1, tzinfo=datetime.timezone.utc) for year in (2000, 2100))
# A new bucket takes no public grantee.
GRANTEE = 'uri="http://acs.amazonaws.com/groups/s3/LogDelivery"'
GRANTS = ("GrantFullControl", "GrantRead", "GrantReadACP", "GrantWrite", "GrantWriteACP")

# Valid values by member name; functions create required resources. `Request.sample` has the others.
VALUES = (
    {
        "AllowedMethods": ["GET"],
        "Body": CONTENT,
        "Bucket": lambda request: request.new_name() if request.operation == "CreateBucket" else request.bucket,
        "ChecksumType": "FULL_OBJECT",
        "ContentLength": len(CONTENT),
        "ContinuationToken": lambda request: request.continuation_token(),
        "CopySource": lambda request: request.source,
        "CopySourceRange": "bytes=0-4",
        "Expires": FUTURE,
        "IfMatchLastModifiedTime": lambda request: request.last_modified(),
        "IfMatchSize": len(CONTENT),
        "Key": lambda request: request.key,
        "LifecycleConfiguration": {"Rules": [{"Prefix": "x", "Status": "Enabled", "Expiration": {"Days": 1}}]},
        "MpuObjectSize": len(CONTENT),
        "MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": ETAG}]},
        "LegalHold": {"Status": "OFF"},
        "ObjectLockConfiguration": {"ObjectLockEnabled": "Enabled"},
        "ObjectOwnership": "ObjectWriter",
        "Retention": {"Mode": "GOVERNANCE", "RetainUntilDate": FUTURE},
        "Policy": lambda request: json.dumps(
            {
                "Version": "2012-10-17",
                "Statement": [
                    {
                        "Effect": "Deny",
                        "Principal": "*",
                        "Action": "s3:GetObject",
                        "Resource": f"arn:aws:s3:::{request.bucket}/x",
                    }
                ],
            }
        ),
        "PublicAccessBlockConfiguration": {"BlockPublicAcls": False},
        "Range": "bytes=0-4",
        "RenameSource": lambda request: f"/{request.source}",
        "UploadId": lambda request: request.upload_id(),
        "VersionId": "null",
        "VersionIdMarker": "null",
        "VersioningConfiguration": {"Status": "Enabled"},
        "WebsiteRedirectLocation": "/x",
    }
    | {name: GRANTEE for name in GRANTS}
    | {name: ETAG for name in ("CopySourceIfMatch", "DestinationIfMatch", "IfMatch", "SourceIfMatch")}
    | {name: OTHER_ETAG for name in ("CopySourceIfNoneMatch", "SourceIfNoneMatch")}
    | {name: lambda request: request.none_match() for name in ("DestinationIfNoneMatch", "IfNoneMatch")}
)

# Required members that the model does not mark, and operations without any.
NEEDED = {
    "ChecksumType": ["ChecksumAlgorithm"],
    "CompleteMultipartUpload": ["MultipartUpload"],
    "PutBucketAcl": ["ACL"],
    "PutBucketLifecycle": ["LifecycleConfiguration"],
    "PutBucketLifecycleConfiguration": ["LifecycleConfiguration"],
    "PutObject": ["Body"],
    "PutObjectAcl": ["ACL"],
    "PutObjectLegalHold": ["LegalHold"],
    "PutObjectLockConfiguration": ["ObjectLockConfiguration"],
    "PutObjectRetention": ["Retention"],
    "UploadPart": ["Body"],
    "VersionIdMarker": ["KeyMarker"],
}

CHECKSUM_BYTES = {
    "CRC32": 4,
    "CRC32C": 4,
    "CRC64NVME": 8,
    "MD5": 16,
    "SHA1": 20,
    "SHA256": 32,
    "SHA512": 64,
    "XXHASH3": 8,
    "XXHASH64": 8,
    "XXHASH128": 16,
}
# Invalid values with their expected status: a success would mean that they are ignored.
WRONG = {f"Checksum{name}": (b64encode(bytes(count)).decode(), 400) for name, count in CHECKSUM_BYTES.items()} | {
    "ContentMD5": (b64encode(bytes(16)).decode(), 400),
    "ExpectedBucketOwner": ("111111111111", 403),
    "ExpectedSourceBucketOwner": ("111111111111", 403),
}


class Request:
    """A request with valid values, in a new bucket."""

    numbers = itertools.count(1)

    def __init__(self, s3, operation):
        self.s3 = s3
        self.operation = operation
        self.names_type = False

    def send(self, member=None):
        """Status, code and message of the response to a valid request with one more member."""
        self.names_type = member == "ChecksumType"
        members = MODEL.members(self.operation)
        names = [*MODEL.required(self.operation), *NEEDED.get(self.operation, [])]
        if member:
            names += [member, *NEEDED.get(member, [])]
        if member in GRANTS:
            # S3 accepts only one of the two.
            names = [name for name in names if name != "ACL"] + ["ObjectOwnership"]
        values = {name: self.sample(name, members[name]["shape"]) for name in names if name in members}
        if member in WRONG:
            values[member] = WRONG[member][0]
        try:
            answer = getattr(self.s3, botocore.xform_name(self.operation))(**values)
            return answer["ResponseMetadata"]["HTTPStatusCode"], "", ""
        except ClientError as error:
            status = error.response["ResponseMetadata"]["HTTPStatusCode"]
            return status, error.response["Error"]["Code"], error.response["Error"]["Message"]

    def sample(self, name, shape):
        """A value of a shape of the model; `name` is that of the member."""
        shape = MODEL.shapes[shape]
        if name == "Tagging" and shape["type"] == "string":
            return "x=x"
        if name in VALUES:
            return VALUES[name](self) if callable(VALUES[name]) else VALUES[name]
        if "enum" in shape:
            return shape["enum"][0]
        if shape["type"] == "structure":
            members = shape["members"]
            chosen = list(members)[:1] if shape.get("union") else shape.get("required", [])
            return {member: self.sample(member, members[member]["shape"]) for member in chosen}
        if shape["type"] == "list":
            return [self.sample("", shape["member"]["shape"])]
        if shape["type"] == "timestamp":
            return FUTURE if name.endswith("UnmodifiedSince") else PAST
        if shape["type"] == "string":
            return "x" * shape.get("min", 1)
        return {"blob": b"x", "boolean": True, "integer": 1, "long": 1, "map": {"x": "x"}}[shape["type"]]

    # Resources for values

    def new_name(self):
        return f"operations-{next(self.numbers)}"

    @cached_property
    def bucket(self):
        name = self.new_name()
        self.s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=self.operation == "PutObjectLockConfiguration")
        enable_acls(self.s3, name)
        return name

    @cached_property
    def key(self):
        self.s3.put_object(Bucket=self.bucket, Key="o", Body=CONTENT)
        if self.operation.endswith(("ObjectLegalHold", "ObjectRetention")):
            self.s3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration=VALUES["VersioningConfiguration"])
            self.s3.put_object_lock_configuration(
                Bucket=self.bucket, ObjectLockConfiguration=VALUES["ObjectLockConfiguration"]
            )
            self.s3.put_object_retention(Bucket=self.bucket, Key="o", Retention=VALUES["Retention"])
            self.s3.put_object_legal_hold(Bucket=self.bucket, Key="o", LegalHold=VALUES["LegalHold"])
        return "o"

    @cached_property
    def source(self):
        self.s3.put_object(Bucket=self.bucket, Key="source", Body=CONTENT)
        return f"{self.bucket}/source"

    def last_modified(self):
        return self.s3.head_object(Bucket=self.bucket, Key=self.key)["LastModified"]

    def upload_id(self):
        """An upload with one part."""
        upload = {"Bucket": self.bucket, "Key": self.key}
        # A completion may name a checksum type only if the upload was created with one.
        checksum = {"ChecksumAlgorithm": "CRC32", "ChecksumType": "FULL_OBJECT"} if self.names_type else {}
        upload["UploadId"] = self.s3.create_multipart_upload(**upload, **checksum)["UploadId"]
        self.s3.upload_part(**upload, PartNumber=1, Body=CONTENT)
        return upload["UploadId"]

    def none_match(self):
        """Writes accept only `*`, which requires that the object does not exist."""
        if MODEL.operations[self.operation]["http"]["method"] != "PUT" and self.operation != "CompleteMultipartUpload":
            return OTHER_ETAG
        self.s3.delete_object(Bucket=self.bucket, Key=self.key)
        return "*"

    def continuation_token(self):
        if "Bucket" in MODEL.members(self.operation):
            assert self.key and self.source
            return self.s3.list_objects_v2(Bucket=self.bucket, MaxKeys=1)["NextContinuationToken"]
        for _ in range(2):
            self.s3.create_bucket(Bucket=self.new_name())
        return self.s3.list_buckets(MaxBuckets=1)["ContinuationToken"]


def row_of(rows, name):
    return next(row for row in rows if row.covers(name))


def is_accepted(operation, status):
    """Most settings of a new bucket are missing: S3 also responds with 404."""
    return status < 400 or status == 404 and "Key" not in MODEL.members(operation)


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    """A client of one node; buckets may remain there."""
    for cluster in started(tmp_path_factory.mktemp("operations"), nodes=1):
        # WriteGetObjectResponse would use another host.
        yield cluster.s3(1, attempts=1, inject_host_prefix=False)


@pytest.mark.parametrize(
    "rows, names",
    [(OPERATIONS, set(MODEL.operations)), (PARAMETERS, MODEL.all_parameters())],
    ids=["operations", "parameters"],
)
@pytest.mark.quick
def test_page_names_what_the_model_has(rows, names):
    assert f"botocore {botocore.__version__}" in PAGE.read_text()
    lacking, unknown = differences(rows, names)
    assert lacking == [], f"botocore {botocore.__version__} has them, and the page does not"
    assert unknown == [], f"the page has them, and botocore {botocore.__version__} does not"
    assert [name for name in sorted(names) if sum(row.covers(name) for row in rows) > 1] == []
    assert [row.names for row in rows if row.answer == "differs" and not row.difference] == []


@pytest.mark.parametrize("operation", sorted(MODEL.operations))
def test_operation(s3, operation):
    row = row_of(OPERATIONS, operation)
    status, code, message = Request(s3, operation).send()
    if row.answer == "501":
        assert (status, code) == (501, "NotImplemented")
        assert MODEL.subresource(operation).replace("-", "").lower() in message.lower(), message
    elif row.answer == "same":
        assert is_accepted(operation, status), (status, code, message)
    else:
        assert status != 501 or "501" in row.difference, message


@pytest.mark.parametrize(
    "operation", [name for name in sorted(MODEL.operations) if row_of(OPERATIONS, name).answer != "501"]
)
def test_parameters(s3, operation):
    if not is_accepted(operation, Request(s3, operation).send()[0]):
        pytest.skip("the page says why it is refused")
    wrong = []
    for member, name in MODEL.parameters(operation).items():
        row = row_of(PARAMETERS, name)
        if row.answer == "differs" and not row.difference.startswith("ignored"):
            continue
        answer = status, _, message = Request(s3, operation).send(member)
        if row.answer == "501":
            is_right = status == 501 and (operation.startswith("Head") or name.lower() in message.lower())
        elif (operation, member) == ("CompleteMultipartUpload", "IfNoneMatch"):
            # The object was deleted during the upload.
            is_right = status == 409
        elif member in WRONG:
            # It is unknown whether S3 checks other algorithms than CRC64NVME for uploads created without one.
            is_known = operation != "CompleteMultipartUpload" or member in ("ChecksumCRC64NVME", "ExpectedBucketOwner")
            is_right = status == WRONG[member][1] if is_known else status < 500
        else:
            is_right = is_accepted(operation, status)
        if not is_right:
            wrong.append((name, row.answer, *answer))
    assert wrong == []
