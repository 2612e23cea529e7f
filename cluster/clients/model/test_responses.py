"""Each member of a response in botocore's model is sent, or docs/reference/operations.md lists it as absent.

A tour calls every operation so that it has the most to say, and compares what it reads back with what it has set."""

import datetime
import json

import botocore
import pytest
from lib.cluster import code, create_bucket_with_acls, new_key, started
from lib.moves import add_remote
from lib.sites import accept
from service_model import ServiceModel, read_table

MODEL = ServiceModel.installed()
ALGORITHMS = MODEL.shapes["ChecksumAlgorithm"]["enum"]
FUTURE = datetime.datetime(2100, 1, 1, tzinfo=datetime.timezone.utc)
ARN = "arn:aws:kms:us-east-1:111122223333:key/default"
BUCKET = {"Bucket": "tour"}
TAG = {"Key": "k", "Value": "v"}
KMS = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": ARN, "BucketKeyEnabled": True}
CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "c" * 32}
ATTRIBUTES = {
    "CacheControl": "no-cache",
    "ContentDisposition": "inline",
    "ContentEncoding": "gzip",
    "ContentLanguage": "de",
    "ContentType": "text/plain",
    "Expires": FUTURE,
    "Metadata": {"a": "b"},
    "StorageClass": "REDUCED_REDUNDANCY",
    "WebsiteRedirectLocation": "/x",
    "ObjectLockMode": "GOVERNANCE",
    "ObjectLockRetainUntilDate": FUTURE,
    "ObjectLockLegalHoldStatus": "ON",
}
SIZES = {"ObjectSizeGreaterThan": 1, "ObjectSizeLessThan": 9}
FILTERS = [
    {"Prefix": "x"},
    {"Tag": TAG},
    *({name: size} for name, size in SIZES.items()),
    {"And": {"Prefix": "x", "Tags": [TAG]} | SIZES},
]
OLD_VERSIONS = {"NoncurrentVersionExpiration": {"NoncurrentDays": 3, "NewerNoncurrentVersions": 2}}


def rules(*parts):
    return {"Rules": [{"ID": f"rule {number}", "Status": "Enabled"} | part for number, part in enumerate(parts)]}


def lock(**period):
    return {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE"} | period}}


def encryption(blocked=None, **default):
    rule = {"BucketKeyEnabled": "KMSMasterKeyID" in default}
    rule |= {"ApplyServerSideEncryptionByDefault": default} if default else {}
    return {"Rules": [rule | ({"BlockedEncryptionTypes": {"EncryptionType": [blocked]}} if blocked else {})]}


# The documents of each setting; the last one stays for the rest of the tour.
SUBSCRIPTION = {
    "Id": "s",
    "Events": ["s3:ObjectCreated:*"],
    "Filter": {"Key": {"FilterRules": [{"Name": "prefix", "Value": "p"}]}},
}
SETTINGS = {
    "BucketVersioning": [{"Status": "Suspended"}, {"Status": "Enabled"}],
    "ObjectLockConfiguration": [lock(Days=1), lock(Years=1), {"ObjectLockEnabled": "Enabled"}],
    "BucketCors": [
        {
            "CORSRules": [
                {
                    "ID": "c",
                    "AllowedHeaders": ["A"],
                    "AllowedMethods": ["GET"],
                    "AllowedOrigins": ["*"],
                    "ExposeHeaders": ["ETag"],
                    "MaxAgeSeconds": 0,
                }
            ]
        }
    ],
    "BucketWebsite": [
        {"RedirectAllRequestsTo": {"HostName": "a.example", "Protocol": "https"}},
        {
            "IndexDocument": {"Suffix": "index.html"},
            "ErrorDocument": {"Key": "404.html"},
            "RoutingRules": [
                {
                    "Condition": {"KeyPrefixEquals": "a/", "HttpErrorCodeReturnedEquals": "404"},
                    "Redirect": {"HostName": "a.example", "Protocol": "http", "ReplaceKeyPrefixWith": "b/"},
                },
                {"Redirect": {"HttpRedirectCode": "302", "ReplaceKeyWith": "c"}},
            ],
        },
    ],
    "BucketEncryption": [
        encryption(SSEAlgorithm="aws:kms"),
        *(
            encryption(SSEAlgorithm="aws:kms", KMSMasterKeyID=key)
            for key in (ARN, "arn:aws:kms:default", "alias/aws/s3")
        ),
        encryption("SSE-C", SSEAlgorithm="AES256"),
        encryption("SSE-C"),
        encryption("NONE"),
    ],
    "BucketLifecycleConfiguration": [
        rules(
            {"Prefix": "x", "Expiration": {"Date": FUTURE}},
            {"Prefix": "y", "Expiration": {"ExpiredObjectDeleteMarker": True}},
        ),
        rules(*({"Filter": each} | OLD_VERSIONS for each in FILTERS)),
        rules({"Filter": {}, "Expiration": {"Days": 9}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 7}}),
    ],
    "BucketLogging": [{}],
    "BucketNotificationConfiguration": [
        *(
            {f"{kind}Configurations": [SUBSCRIPTION | {f"{kind}Arn": "arn:aws:sqs:::app"}]}
            for kind in ("Queue", "Topic", "LambdaFunction")
        ),
        {},
    ],
    "BucketOwnershipControls": [{"Rules": [{"ObjectOwnership": "BucketOwnerPreferred"}]}],
    "BucketPolicy": [
        json.dumps({"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "*"}]})
    ],
    "BucketRequestPayment": [{"Payer": "BucketOwner"}],
    "BucketTagging": [{"TagSet": [TAG]}],
    "PublicAccessBlock": [
        dict.fromkeys(MODEL.shapes["PublicAccessBlockConfiguration"]["members"], is_on) for is_on in (True, False)
    ],
}


def set_and_read(s3, setting, document, **name):
    """Puts a document, and requires the same from its get."""
    member = MODEL.shapes[MODEL.operations[f"Put{setting}"]["input"]["shape"]]["payload"]
    getattr(s3, botocore.xform_name(f"Put{setting}"))(**name, **{member: document})
    answer = getattr(s3, botocore.xform_name(f"Get{setting}"))(**name)
    for header in "ResponseMetadata", "TransitionDefaultMinimumObjectSize", "VersionId":
        answer.pop(header, None)
    assert answer.get(member, answer) == document


def visit_replication(node, s3):
    name = {"Bucket": "sent"}
    s3.create_bucket(**name)
    target = add_remote(node, node.endpoint(1), accept(node, "sent")) + "/sent/copy"
    node.command("replication", "add", "sent", "--to", target, "--no-deletions", "--delegate", "--yes")
    rule = {
        "ID": "r",
        "Priority": 1,
        "Filter": {"Prefix": "k"},
        "Status": "Enabled",
        "Destination": {"Bucket": "arn:aws:s3:::sent"},
        "DeleteMarkerReplication": {"Status": "Disabled"},
    }
    set_and_read(s3, "BucketReplication", {"Role": "any", "Rules": [rule]}, **name)
    for call in s3.put_object, s3.head_object, s3.get_object:
        call(**name, Key="k")


def visit_buckets(s3):
    create_bucket_with_acls(s3, BUCKET["Bucket"])
    s3.put_bucket_acl(**BUCKET, ACL="public-read")
    s3.create_bucket(Bucket="tour-2")
    for setting, documents in SETTINGS.items():
        for document in documents:
            set_and_read(s3, setting, document, **BUCKET)
            if "Lifecycle" in setting:
                s3.get_bucket_lifecycle(**BUCKET)
    for call in s3.head_bucket, s3.get_bucket_acl, s3.get_bucket_location, s3.get_bucket_policy_status:
        call(**BUCKET)
    s3.list_buckets(MaxBuckets=1, Prefix="tour")


def visit_object(s3, algorithm, written, key):
    """Writes in all ways, with a checksum and the parameters `written`; `key` are those of SSE-C."""
    name, checksum = BUCKET | {"Key": "a/object"}, f"Checksum{algorithm}"
    source = {"CopySource": "tour/source"}
    new = name | written | key | {"ChecksumAlgorithm": algorithm, "Tagging": "k=v"}
    context = {"SSEKMSEncryptionContext": "e30="} if written else {}

    def read(**part):
        for call in s3.get_object, s3.head_object:
            answer = call(**name, **key, **part, ChecksumMode="ENABLED")
            assert {member: answer.get(member) for member in written} == written
        if not key:
            s3.get_object_attributes(**name, ObjectAttributes=MODEL.shapes["ObjectAttributes"]["enum"])

    # The server computes the checksum, since botocore alone lacks most algorithms.
    value = {
        checksum: s3.copy_object(**new, **context, **source, MetadataDirective="REPLACE")["CopyObjectResult"][checksum]
    }
    read()
    assert s3.put_object(**new, **context, **value, Body=b"content")[checksum] == value[checksum]
    read()
    created = s3.create_multipart_upload(**new, **context)
    upload = name | {"UploadId": created["UploadId"]}
    part = upload | key | {"PartNumber": 1}
    s3.upload_part_copy(**part, **source)
    etag = s3.upload_part(**part, **value, Body=b"content")["ETag"]
    listed = s3.list_parts(**upload)
    assert (listed["AbortRuleId"], listed["AbortDate"]) == ("rule 0", created["AbortDate"])
    if not key:
        s3.get_part(**part, ChecksumMode="ENABLED")
        s3.get_part(**part, Range="bytes=0-1")
    done = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag} | value]})
    assert done.get("SSEKMSKeyId") == written.get("SSEKMSKeyId")
    if not key:
        s3.get_part(**part)
    read(PartNumber=1)


def visit_versions(s3):
    name = BUCKET | {"Key": "source"}
    set_and_read(s3, "ObjectTagging", {"TagSet": [TAG]}, **name)
    set_and_read(s3, "ObjectRetention", {"Mode": "GOVERNANCE", "RetainUntilDate": FUTURE}, **name)
    set_and_read(s3, "ObjectLegalHold", {"Status": "ON"}, **name)
    locked = s3.delete_object_tagging(**name)["VersionId"]
    s3.get_object_acl(**name)
    marker = s3.delete_object(**BUCKET, Key="gone")["VersionId"]
    s3.delete_objects(
        **BUCKET,
        Delete={
            "Objects": [{"Key": "source", "VersionId": locked}, {"Key": "gone", "VersionId": marker}, {"Key": "gone"}]
        },
    )
    for call, more in (
        (s3.get_object, {}),
        (s3.head_object, {}),
        (s3.get_object_attributes, {"ObjectAttributes": ["ETag"]}),
    ):
        assert code(call, **BUCKET, Key="gone", **more) in ("NoSuchKey", "404")


def visit_lists(s3):
    s3.list_object_annotations(**BUCKET, Key="source", AnnotationPrefix="a")
    for key in "a/open", "open":
        s3.create_multipart_upload(**BUCKET, Key=key, ChecksumAlgorithm="CRC32")
    query = BUCKET | {"Prefix": "", "Delimiter": "/", "EncodingType": "url"}
    s3.list_multipart_uploads(**query)
    for limit in 1, 2, 100:
        s3.list_objects(**query, MaxKeys=limit)
        s3.list_object_versions(**query, MaxKeys=limit)
    token = s3.list_objects_v2(**query, MaxKeys=1, StartAfter="0")["NextContinuationToken"]
    s3.list_objects_v2(**query, ContinuationToken=token, FetchOwner=True)


def paths(path, value):
    yield path
    for item in value if isinstance(value, list) else [value]:
        for member, below in item.items() if isinstance(item, dict) else ():
            yield from paths(f"{path}.{member}", below)


@pytest.fixture(scope="module")
def sent(tmp_path_factory):
    """The paths of all members that a node has sent during the tour."""
    directory, found = tmp_path_factory.mktemp("responses"), set()
    settings = {
        "TRIOLET_ENCRYPTION_KEY_FILE": new_key(directory / "keys"),
        "TRIOLET_ENCRYPTION_CUSTOMER_KEYS_WITHOUT_TLS": "true",
    }

    def record(model, parsed, http_response, **_):
        found.update(paths(model.name, parsed))
        # botocore reads no member from an error, which is the only answer about a delete marker.
        if "x-amz-delete-marker" in http_response.headers:
            found.add(f"{model.name}.DeleteMarker")

    for node in started(directory / "node", nodes=1, environment=settings):
        node.wait_for_keys()
        node.command("webhook", "add", "app", "http://127.0.0.1:1", "--bucket", "*")
        s3 = node.s3(1)
        s3.meta.events.register("after-call.s3", record)
        visit_buckets(s3)
        visit_replication(node, s3)
        s3.put_object(**BUCKET, Key="source", Body=b"content", ACL="public-read")
        s3.create_bucket(Bucket="appends")
        s3.put_object(Bucket="appends", Key="log", Body=b"content", WriteOffsetBytes=0)
        for algorithm in ALGORITHMS:
            visit_object(s3, algorithm, ATTRIBUTES | KMS, {})
        visit_object(s3, "CRC32", {}, CUSTOMER)
        visit_versions(s3)
        visit_lists(s3)
        yield found


def test_a_member_is_either_sent_or_listed_as_absent(sent):
    operations = [name for row in read_table("Operations") if row.answer != "501" for name in row.names]
    members = set().union(*map(MODEL.outputs, operations))
    rows = read_table("Responses")
    named = {name: {path for path in members if f".{name}." in f".{path}."} for row in rows for name in row.names}
    absent = {path for row in rows if row.answer == "absent" for name in row.names for path in named[name]}
    assert sorted(members - sent - absent) == [], "they are neither sent nor listed"
    assert sorted(absent & sent) == [], "they are listed as absent, but sent"
    assert [name for name, found in named.items() if not found] == [], "the model does not have them"
