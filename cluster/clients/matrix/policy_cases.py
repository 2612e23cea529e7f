"""Generates policies for MinIO, and requests of every operation that MinIO and Triolet share."""

import base64
import collections
import contextlib
import hashlib
import re
from dataclasses import dataclass, field

import urllib3
from lib.fast import FastClient, Refused

USER, GROUP = "ann", "staff"
# The first bucket has versions and object lock.
BUCKETS = ["data", "data-dev", "other"]
KEYS = {"open": "", "secret": "class=secret", "team/a": "class=open&Team=a", "team/": "", f"{USER}/file": ""}

OBJECT_ACTIONS = """GetObject GetObjectVersion PutObject DeleteObject DeleteObjectVersion GetObjectTagging PutObjectTagging
    DeleteObjectTagging GetObjectVersionTagging PutObjectVersionTagging DeleteObjectVersionTagging GetObjectAttributes
    GetObjectVersionAttributes AbortMultipartUpload ListMultipartUploadParts GetObjectRetention PutObjectRetention
    GetObjectLegalHold PutObjectLegalHold BypassGovernanceRetention""".split()
BUCKET_ACTIONS = """ListBucket ListBucketVersions ListBucketMultipartUploads ListAllMyBuckets GetBucketLocation CreateBucket
    DeleteBucket GetBucketPolicy PutBucketPolicy DeleteBucketPolicy GetBucketPolicyStatus GetBucketTagging PutBucketTagging
    GetBucketVersioning PutBucketVersioning GetLifecycleConfiguration PutLifecycleConfiguration GetEncryptionConfiguration
    PutEncryptionConfiguration GetBucketNotification PutBucketNotification GetBucketObjectLockConfiguration
    PutBucketObjectLockConfiguration GetReplicationConfiguration PutReplicationConfiguration GetBucketCors PutBucketCors
    DeleteBucketCors HeadBucket""".split()
PATTERNS = "* * * Get* Put* List* Delete* *Object GetObject* GetBucket* *Tagging *Bucket*".split()
USUAL = "ListBucket GetObject PutObject DeleteObject".split()
RESOURCES = """* * * */* data data/ data/* data* data*/* data-dev data-dev/* *-dev *-dev/* other other/* oth?r oth?r/* new*
    data/team data/team/* */team/* data/team/a */secret data/open data/????  */${aws:username}/* data/${aws:userid}/*
    data/${ldap:username}/* data/${unknown}/* */*e* data/*/a""".split()
RESOURCES_OF_BUCKET = "data data data/* data/* data/* data/ data/team/* data/secret data/???? data/*/a".split()
CONDITIONS = [
    ("StringLike StringNotLike", "s3:prefix", ["team/*", "${aws:username}/*", "*", ""]),
    ("StringEquals StringNotEquals ForAllValues:StringEquals", "s3:prefix", ["", "team/"]),
    ("StringEquals StringNotEquals", "s3:delimiter", ["/"]),
    (
        "NumericLessThanEquals NumericGreaterThan NumericNotEquals NumericGreaterThanIfExists",
        "s3:max-keys",
        ["5", "1000"],
    ),
    ("Null", "s3:prefix s3:max-keys s3:versionid aws:Referer s3:x-amz-storage-class", ["true", "false"]),
    ("Null", "s3:x-amz-copy-source s3:x-amz-server-side-encryption s3:RequestObjectTagKeys", ["true", "false"]),
    ("StringEquals StringNotEquals", "s3:versionid", ["", "null"]),
    ("StringEquals StringNotEquals StringEqualsIgnoreCase", "aws:username aws:userid", [USER, "ANN", "bob"]),
    ("StringEquals StringNotEquals", "aws:principaltype", ["User", "AssumedRole"]),
    (
        "StringEquals StringNotEquals ForAnyValue:StringEquals ForAllValues:StringEquals",
        "aws:groups",
        [GROUP, "guests"],
    ),
    ("StringLike StringNotLike", "aws:Referer aws:UserAgent", ["*", "https://app*"]),
    ("BinaryEquals", "aws:username", ["YW5u", "Ym9i"]),
    ("IpAddress NotIpAddress", "aws:SourceIp", ["127.0.0.0/8", "10.0.0.0/8"]),
    ("Bool", "aws:SecureTransport", ["true", "false"]),
    ("DateLessThan DateGreaterThan", "aws:CurrentTime", ["2020-01-01T00:00:00Z", "2099-01-01T02:00:00+02:00"]),
    ("StringEquals StringNotEquals", "s3:signatureversion s3:authType", ["AWS4-HMAC-SHA256", "REST-HEADER"]),
    ("StringEquals StringNotEquals", "s3:x-amz-storage-class", ["REDUCED_REDUNDANCY"]),
    ("StringLike StringNotLike", "s3:x-amz-copy-source", ["*team/*", "*open"]),
    ("StringEquals StringNotEquals", "s3:ExistingObjectTag/class s3:ExistingObjectTag/team", ["secret", "open", "a"]),
    ("StringEquals StringNotEquals", "s3:RequestObjectTag/class", ["secret", "open"]),
    (
        "ForAllValues:StringEquals ForAnyValue:StringEquals ForAllValues:StringNotEquals",
        "s3:RequestObjectTagKeys",
        ["class"],
    ),
]


def statement(random, effect, resources):
    def some(choices, most):
        return sorted({random.choice(choices) for _ in range(random.randint(1, most))})

    actions = random.choice([USUAL, some(PATTERNS, 2), some(PATTERNS, 2), some(OBJECT_ACTIONS + BUCKET_ACTIONS, 20)])
    made = {
        "Effect": effect,
        "NotAction" if random.random() < 0.1 else "Action": [f"s3:{action}" for action in actions],
        "NotResource" if random.random() < 0.1 else "Resource": [f"arn:aws:s3:::{name}" for name in some(resources, 3)],
    }
    if random.random() < 0.4:
        operators, keys, values = random.choice(CONDITIONS)
        made["Condition"] = {random.choice(operators.split()): {random.choice(keys.split()): random.choice(values)}}
    return made


def statements(random, resources=RESOURCES):
    """The statements of one policy, which MinIO may refuse: it allows each condition only for some actions."""
    effects = ["Allow"] * random.randint(1, 3) + ["Deny"] * random.choice([0, 0, 1, 1, 2])
    return [statement(random, effect, resources) for effect in effects]


@dataclass
class Request:
    """`action` is the one that the request has in S3. In its texts `VERSION` and `UPLOAD` stand for ids."""

    action: str
    method: str
    bucket: str
    key: str = ""
    query: dict = field(default_factory=dict)
    headers: dict = field(default_factory=dict)
    body: str = ""


def setting_requests(bucket):
    tags = "<Tagging><TagSet><Tag><Key>class</Key><Value>open</Value></Tag></TagSet></Tagging>"
    rule = (
        "<ID>r</ID><Status>Enabled</Status><Filter><Prefix>x</Prefix></Filter><Expiration><Days>9</Days></Expiration>"
    )
    encryption = (
        "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault>"
    )
    cors = "<CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule>"
    policy = (
        '{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":{"AWS":["*"]},"Action":["s3:GetObject"],'
    )
    documents = {
        "policy": ("BucketPolicy", policy + f'"Resource":["arn:aws:s3:::{bucket}/none"]}}]}}'),
        "tagging": ("BucketTagging", tags),
        "lifecycle": (
            "LifecycleConfiguration",
            f"<LifecycleConfiguration><Rule>{rule}</Rule></LifecycleConfiguration>",
        ),
        "encryption": (
            "EncryptionConfiguration",
            f"<ServerSideEncryptionConfiguration><Rule>{encryption}</Rule></ServerSideEncryptionConfiguration>",
        ),
        "cors": ("BucketCors", f"<CORSConfiguration>{cors}</CORSConfiguration>"),
    }
    for name, (subject, body) in documents.items():
        yield Request(f"Get{subject}", "GET", bucket, query={name: ""})
        yield Request(f"Put{subject}", "PUT", bucket, query={name: ""}, body=body)
        yield Request("DeleteBucketPolicy" if name == "policy" else f"Put{subject}", "DELETE", bucket, query={name: ""})
    for pair in """acl:BucketAcl location:BucketLocation versioning:BucketVersioning notification:BucketNotification
        object-lock:BucketObjectLockConfiguration replication:ReplicationConfiguration policyStatus:BucketPolicyStatus
        website:BucketWebsite logging:BucketLogging accelerate:AccelerateConfiguration
        requestPayment:BucketRequestPayment""".split():
        name, subject = pair.split(":")
        yield Request(f"Get{subject}", "GET", bucket, query={name: ""})
    yield Request("PutReplicationConfiguration", "DELETE", bucket, query={"replication": ""})
    yield Request(
        "PutBucketNotification", "PUT", bucket, query={"notification": ""}, body="<NotificationConfiguration/>"
    )
    for acl in "private", "public-read":
        yield Request("PutBucketAcl", "PUT", bucket, query={"acl": ""}, headers={"x-amz-acl": acl})
    body = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    yield Request("PutBucketVersioning", "PUT", "data", query={"versioning": ""}, body=body)
    body = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
    yield Request("PutBucketObjectLockConfiguration", "PUT", "data", query={"object-lock": ""}, body=body)


def bucket_requests(random, bucket):
    choices = {"prefix": ["", "team/", f"{USER}/"], "delimiter": ["/"], "max-keys": ["5", "1000"]}
    query = {name: random.choice(values) for name, values in choices.items() if random.random() < 0.5}
    yield Request("ListBucket", "GET", bucket, query=query)
    yield Request("ListBucket", "GET", bucket, query=query | {"list-type": "2"})
    yield Request("ListBucketVersions", "GET", bucket, query=query | {"versions": ""})
    yield Request("ListBucketMultipartUploads", "GET", bucket, query={"uploads": ""})
    yield Request("ListBucket", "HEAD", bucket)
    yield Request("ListAllMyBuckets", "GET", "")
    yield Request("DeleteBucket", "DELETE", bucket)
    headers = random.choice([{}, {"x-amz-acl": "public-read"}, {"x-amz-bucket-object-lock-enabled": "true"}])
    yield Request("CreateBucket", "PUT", "new", headers=headers)


def object_requests(random, bucket, key):
    version = {"versionId": "VERSION"} if bucket == "data" and key != "team/" and random.random() < 0.5 else {}
    old = "Version" if version else ""
    choices = {
        "x-amz-acl": ["public-read", "private", "bucket-owner-full-control"],
        "x-amz-tagging": ["class=open", "class=secret", "other=x"],
        "x-amz-storage-class": ["REDUCED_REDUNDANCY"],
    }
    new = {name: random.choice(values) for name, values in choices.items() if random.random() < 0.3}
    source = f"{random.choice(BUCKETS)}/{random.choice([name for name in KEYS if name not in (key, 'team/')])}"
    copy = {"x-amz-copy-source": source}
    tags = f"<Tagging><TagSet><Tag><Key>class</Key><Value>{random.choice(['open', 'secret'])}</Value></Tag></TagSet></Tagging>"
    for method in "GET", "HEAD":
        yield Request(f"GetObject{old}", method, bucket, key, version)
        yield Request("GetObject", method, bucket, key + "-absent")
    yield Request("PutObject", "PUT", bucket, key, headers=new)
    yield Request(f"DeleteObject{old}", "DELETE", bucket, key, version)
    yield Request(
        "DeleteObject", "POST", bucket, query={"delete": ""}, body=f"<Delete><Object><Key>{key}</Key></Object></Delete>"
    )
    if key.endswith("/"):
        return
    replaces = {"x-amz-tagging-directive": "REPLACE"} if "x-amz-tagging" in new else {}
    yield Request("PutObject", "PUT", bucket, key, headers=new | copy | replaces)
    yield Request(f"GetObject{old}Tagging", "GET", bucket, key, version | {"tagging": ""})
    yield Request(f"PutObject{old}Tagging", "PUT", bucket, key, version | {"tagging": ""}, body=tags)
    yield Request(f"DeleteObject{old}Tagging", "DELETE", bucket, key, version | {"tagging": ""})
    headers = {"x-amz-object-attributes": "ETag"}
    yield Request(f"GetObject{old}Attributes", "GET", bucket, key, version | {"attributes": ""}, headers)
    yield Request("GetObjectAcl", "GET", bucket, key, {"acl": ""})
    yield Request(
        "PutObjectAcl", "PUT", bucket, key, {"acl": ""}, {"x-amz-acl": random.choice(["private", "public-read"])}
    )
    upload = {"uploadId": "UPLOAD"}
    yield Request("PutObject", "POST", bucket, key, {"uploads": ""}, new)
    yield Request("PutObject", "PUT", bucket, key, upload | {"partNumber": "2"}, random.choice([{}, copy]))
    part = f"<Part><PartNumber>1</PartNumber><ETag>{hashlib.md5(b'x').hexdigest()}</ETag></Part>"
    yield Request(
        "PutObject", "POST", bucket, key, upload, body=f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>"
    )
    yield Request("ListMultipartUploadParts", "GET", bucket, key, upload)
    yield Request("AbortMultipartUpload", "DELETE", bucket, key, upload)
    if bucket != "data":
        return
    date = "2099-01-01T00:00:00Z"
    yield Request("GetObjectRetention", "GET", bucket, key, {"retention": ""})
    yield Request("GetObjectLegalHold", "GET", bucket, key, {"legal-hold": ""})
    body = f"<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>{date}</RetainUntilDate></Retention>"
    yield Request("PutObjectRetention", "PUT", bucket, key, {"retention": ""}, body=body)
    yield Request(
        "PutObjectLegalHold", "PUT", bucket, key, {"legal-hold": ""}, body="<LegalHold><Status>OFF</Status></LegalHold>"
    )
    lock = {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": date}
    yield Request("PutObject", "PUT", bucket, key, headers=lock)
    headers = {"x-amz-bypass-governance-retention": "true"}
    yield Request("DeleteObjectVersion", "DELETE", bucket, key, {"versionId": "VERSION"}, headers)


def request(random):
    bucket = random.choice(BUCKETS + ["data"])
    objects = object_requests(random, bucket, random.choice(list(KEYS)))
    made = random.choice(
        list(random.choice([objects] * 5 + [bucket_requests(random, bucket), setting_requests(bucket)]))
    )
    if random.random() < 0.2:
        made.headers = made.headers | {"referer": "https://app.example/"}
    return made


def client(origin, access_key, secret_key, token=None):
    keys = {"AWS_ACCESS_KEY_ID": access_key, "AWS_SECRET_ACCESS_KEY": secret_key, "AWS_SESSION_TOKEN": token}
    return FastClient(origin.removeprefix("http://"), keys | {"AWS_DEFAULT_REGION": "us-east-1"})


class AnonymousClient(FastClient):
    def __init__(self, origin):
        super().__init__(origin.removeprefix("http://"), collections.defaultdict(str))

    def head(self, *request):
        return re.sub(b"(Authorization|x-amz-content-sha256|x-amz-date): .*\n", b"", super().head(*request))


class Subject:
    """A store with the buckets and objects, which it restores after each request that has changed them."""

    def __init__(self, origin):
        self.origin, self.root, self.versions = origin, client(origin, "admin", "password"), {}
        for bucket in BUCKETS:
            self.send(
                self.root,
                "PUT",
                f"/{bucket}",
                headers={"x-amz-bucket-object-lock-enabled": str(bucket == "data").lower()},
            )
            for key in KEYS:
                self.put(bucket, key)

    @staticmethod
    def send(sender, method, path, query=None, headers=None, body=""):
        """Returns the body of a success; the MD5 is sent because some operations demand it."""
        digest = (
            {"content-md5": base64.b64encode(hashlib.md5(body.encode()).digest()).decode()}
            if method == "PUT" or body
            else {}
        )
        if "x-amz-copy-source" in (headers or {}):
            digest = {}
        try:
            return sender.request(method, path, query, body.encode(), digest | (headers or {})).decode()
        except Refused:
            sender.close()  # A store may end the connection after an error.
            raise

    def put(self, bucket, key):
        self.send(self.root, "PUT", f"/{bucket}/{key}", headers={"x-amz-tagging": KEYS[key]} if KEYS[key] else {})
        self.versions[bucket, key] = self.root.version

    def restore(self, bucket, key):
        if bucket == "data":
            listed = self.send(self.root, "GET", "/data", {"versions": "", "prefix": key})
            for version in re.findall(f"<Key>{key}</Key>(?:(?!<Key>).)*?<VersionId>(.*?)<", listed):
                self.send(
                    self.root,
                    "DELETE",
                    f"/data/{key}",
                    {"versionId": version},
                    {"x-amz-bypass-governance-retention": "true"},
                )
        self.put(bucket, key)

    def outcome(self, sender, request):
        """What the request has got or done: `denied`, `allowed`, `public`, or the names of the listed buckets."""
        bucket, key, query = request.bucket, request.key, dict(request.query)
        path = f"/{bucket}/{key}" if key else f"/{bucket}"
        if "versionId" in query:
            query["versionId"] = self.versions[bucket, key]
        if request.action == "DeleteObjectVersion" and "x-amz-bypass-governance-retention" in request.headers:
            body = (
                "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate></Retention>"
            )
            self.send(self.root, "PUT", path, {"retention": ""}, body=body)
        if "uploadId" in query:
            query["uploadId"] = re.search("<UploadId>(.*?)<", self.send(self.root, "POST", path, {"uploads": ""}))[1]
            self.send(self.root, "PUT", path, {"uploadId": query["uploadId"], "partNumber": "1"}, body="x")
        try:
            answer = self.send(sender, request.method, path, query, request.headers, request.body)
            outcome = "denied" if "<Code>AccessDenied" in answer else "allowed"
        except Refused as refusal:
            answer, outcome = "", self.judge(request, refusal)
        if request.action == "ListAllMyBuckets":
            return set(re.findall("<Name>(.*?)<", answer))
        if (
            outcome == "allowed"
            and "x-amz-acl" in request.headers
            and urllib3.request("GET", self.origin + path).status == 200
        ):
            outcome = "public"
        self.undo(request, path, query.get("uploadId") or "".join(re.findall("<UploadId>(.*?)<", answer)), outcome)
        return outcome

    @staticmethod
    def judge(request, refusal):
        """An error that follows the authorization counts as `allowed`."""
        is_grant = request.headers.get("x-amz-acl") == "public-read" and "acl" in request.query
        if refusal.status == 403 or is_grant or "WORM" in str(refusal):
            return "denied"
        expected = refusal.status in (404, 409) or "cors" in request.query or "NoSuchObjectLock" in str(refusal)
        assert expected or "encryption" in request.query, (request, refusal)
        return "allowed"

    def undo(self, request, path, upload, outcome):
        if upload and request.key:
            with contextlib.suppress(Refused):
                self.send(self.root, "DELETE", path, {"uploadId": upload})
        if (
            request.method in ("GET", "HEAD")
            or outcome == "denied"
            and "x-amz-bypass-governance-retention" not in request.headers
        ):
            return
        if request.key or "delete" in request.query:
            self.restore(request.bucket, request.key or re.search("<Key>(.*?)<", request.body)[1])
        elif request.action == "CreateBucket":
            self.send(self.root, "DELETE", path)
        elif request.method == "PUT" and request.query.keys() & {
            "policy",
            "tagging",
            "lifecycle",
            "encryption",
            "cors",
        }:
            with contextlib.suppress(Refused):
                self.send(self.root, "DELETE", path, request.query)
