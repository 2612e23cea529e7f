"""Every way to write an object and to read one, for the table of test_ways_and_rules.py."""

import base64
import hashlib
import json
import re
import uuid
from functools import cached_property

import urllib3
from botocore.exceptions import ClientError
from lib.cluster import create_bucket_with_acls, wait_until
from lib.fast import Refused
from lib.identities import Key, allow, new_policy, policy_file
from lib.moves import add_remote

# The content is too long to be inline.
BODY = b"content " * 4_000
CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "c" * 32}
# A command refuses in words, for which the table has these names.
COMMAND_REFUSALS = {
    "free disk space": "StorageFull",
    "quota of the target is used up": "QuotaExceeded",
    "finish that import": "ImportIsOpen",
    "NeedsCustomerKey": "NeedsCustomerKey",
}


class Scene:
    """The bucket of one cell. Alice owns it and has enabled ACLs, and Bob writes or reads its key `object`.

    `holder` has the statements for Bob: the policy of the bucket, of his user, of his key, or of his session."""

    def __init__(self, node, holder="bucket"):
        self.holder = holder
        self.node, self.root, self.alice, self.bob = node, node.root, node.alice, node.bob
        self.bucket = f"b{uuid.uuid4().hex}"
        self.name = {"Bucket": self.bucket, "Key": "object"}
        # A fork has the written object in another bucket.
        self.result = dict(self.name)
        # The size of the object before the write; None if it is absent.
        self.old_size = None
        create_bucket_with_acls(self.alice.s3, self.bucket)
        if holder == "user":
            self.policy = new_policy(node, allow("s3:*"))
            self.bob = Key.create(node, policies=[self.policy])
        else:
            self.set_bucket_policy([allow("s3:*")])

    def set_policy(self, *statements):
        """Each statement is for Bob: an effect, the actions, and optionally a condition."""
        common = allow("s3:*", self.bucket, f"{self.bucket}/*")
        document = [common | dict(zip(("Effect", "Action", "Condition"), statement)) for statement in statements]
        own = [*document, allow("s3:*", "bobs/*")]
        if self.holder == "bucket":
            self.set_bucket_policy(document)
        elif self.holder == "user":
            new_policy(self.node, *own, name=self.policy)
        elif self.holder == "key":
            self.bob = Key.create(self.node, "bob", "--policy-file", policy_file(self.node, *own))
        else:
            self.bob = self.node.bob.session(*own)

    def set_bucket_policy(self, statements):
        document = [statement | {"Principal": {"CanonicalUser": self.bob.id}} for statement in statements]
        self.root.put_bucket_policy(Bucket=self.bucket, Policy=json.dumps({"Statement": document}))

    def snapshot(self, name):
        self.alice.request("PUT", f"/{self.bucket}", headers={"x-tigris-snapshot": f"true; name={name}"})

    def source(self, **properties):
        self.bob.s3.put_object(Bucket=self.bucket, Key="source", Body=BODY, **properties)
        return f"{self.bucket}/source"

    @cached_property
    def upstream(self):
        """The bucket from which a move comes; the node is its own remote."""
        name = f"{self.bucket}-upstream"
        create_bucket_with_acls(self.root, name)
        return name

    def run_import(self):
        self.run_command("import", f"{self.node.remote}/{self.upstream}", self.bucket, "--owner", "alice", "--yes")

    def run_command(self, *arguments):
        result = self.node.command(*arguments, check=False)
        if result.returncode != 0:
            # Only the report of an import names a cause on the standard output.
            output = result.stderr + (result.stdout if arguments[0] == "import" else "")
            codes = [code for words, code in COMMAND_REFUSALS.items() if words in output]
            assert len(codes) == 1, output
            raise Refused(503, f"<Code>{codes[0]}</Code>".encode())

    def run_job(self, **elements):
        document = "".join(f"<{name}>{value}</{name}>" for name, value in elements.items())
        started = self.bob.request("POST", f"/{self.bucket}", {"triolet-job": ""}, f"<Job>{document}</Job>".encode())

        def ended():
            job = self.bob.request("GET", "/", {"triolet-job": re.search("<Id>(.*?)<", started)[1]})
            return re.search("<State>(Done|Failed)", job) and job

        if problem := re.search("<Code>.*?</Code>", wait_until(ended, "the job does not end")):
            raise Refused(200, problem[0].encode())


def refusal(attempt):
    """The error code with which an attempt fails, under one name for all ways; None for a success."""
    try:
        attempt()
        return None
    except ClientError as error:
        code = error.response["Error"]["Code"]
    except Refused as error:
        code = re.search("<Code>(.*?)<", str(error))[1]
    return {"403": "AccessDenied", "400": "InvalidRequest", "SlowDown": "StorageFull"}.get(code, code)


def way(table, name, *entries):
    """Adds a function to a table of ways. `entries` are the operations and kinds of jobs that it covers."""

    def add(function):
        function.entries = entries
        table[name] = function
        return function

    return add


# A way to write prepares what it needs before the rule exists, and returns the write itself. That write
# tries to give `object` the properties, which are parameters of PutObject.
WRITES = {}


@way(WRITES, "put", "PutObject")
def put(scene, properties):
    return lambda: scene.bob.s3.put_object(**scene.name, Body=BODY, **properties)


@way(WRITES, "append")
def append(scene, properties):
    """The object is older than the rule, and the request repeats none of its properties but a customer's key."""
    put(scene, properties)()
    scene.old_size = len(BODY)
    customer = {name: properties[name] for name in CUSTOMER if name in properties}
    return lambda: scene.bob.s3.put_object(**scene.name, Body=b"more", WriteOffsetBytes=len(BODY), **customer)


@way(WRITES, "form", "PostObject")
def form(scene, properties):
    members = scene.root.meta.service_model.operation_model("PutObject").input_shape.members
    fields = {members[name].serialization["name"]: value for name, value in properties.items()}
    if "ACL" in properties:
        fields["acl"] = fields.pop("x-amz-acl")
    if "Tagging" in properties:
        key, value = fields.pop("x-amz-tagging").split("=")
        fields["tagging"] = f"<Tagging><TagSet><Tag><Key>{key}</Key><Value>{value}</Value></Tag></TagSet></Tagging>"
    if key := properties.get("SSECustomerKey", "").encode():
        for suffix, value in ("key", key), ("key-md5", hashlib.md5(key).digest()):
            fields[f"x-amz-server-side-encryption-customer-{suffix}"] = base64.b64encode(value).decode()
    conditions = [{name: value} for name, value in fields.items()]

    def write():
        post = scene.bob.s3.generate_presigned_post(**scene.name, Fields=fields, Conditions=conditions)
        answer = urllib3.request("POST", post["url"], fields=post["fields"] | {"file": ("file", BODY)}, retries=False)
        if answer.status != 204:
            raise Refused(answer.status, answer.data)

    return write


@way(WRITES, "copy", "CopyObject")
def copy(scene, properties):
    source = scene.source()
    return lambda: scene.bob.s3.copy_object(**scene.name, CopySource=source, TaggingDirective="REPLACE", **properties)


def begin_upload(s3, name, properties, source=None):
    """Opens an upload and stores its only part; returns its completion."""
    upload = name | {"UploadId": s3.create_multipart_upload(**name, **properties)["UploadId"]}
    part = upload | {"PartNumber": 1} | {name: properties[name] for name in CUSTOMER if name in properties}
    if source:
        etag = s3.upload_part_copy(**part, CopySource=source)["CopyPartResult"]["ETag"]
    else:
        etag = s3.upload_part(**part, Body=BODY)["ETag"]

    def complete(s3=s3):
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
        return upload["UploadId"]

    return complete


@way(WRITES, "upload", "CreateMultipartUpload", "UploadPart")
def upload(scene, properties):
    return lambda: begin_upload(scene.bob.s3, scene.name, properties)()


@way(WRITES, "part-copy", "UploadPartCopy")
def part_copy(scene, properties):
    source = scene.source()
    return lambda: begin_upload(scene.bob.s3, scene.name, properties, source)()


@way(WRITES, "completion", "CompleteMultipartUpload")
def completion(scene, properties):
    """The upload and its part are older than the rule."""
    complete = begin_upload(scene.bob.s3, scene.name, properties)
    return lambda: complete(scene.bob.s3)


@way(WRITES, "rename", "RenameObject")
def rename(scene, properties):
    source = scene.source(**properties)
    return lambda: scene.bob.s3.rename_object(**scene.name, RenameSource=f"/{source}")


@way(WRITES, "job", "copy", "move")
def job(scene, properties):
    scene.source(**properties)
    return lambda: scene.run_job(Operation="Move", Key="source", TargetKey="object")


@way(WRITES, "rollback", "rollback")
def rollback(scene, properties):
    put(scene, properties)()
    scene.snapshot("good")
    scene.root.delete_object(**scene.name)
    return lambda: scene.run_command("snapshot", "rollback", scene.bucket, "good", "--yes")


@way(WRITES, "import")
def import_(scene, properties):
    scene.root.put_object(Bucket=scene.upstream, Key="object", Body=BODY, **properties)
    return scene.run_import


@way(WRITES, "fork", "fork")
def fork(scene, properties):
    put(scene, properties)()
    scene.result["Bucket"] += "-fork"
    headers = {"x-tigris-fork-source-bucket": scene.bucket}
    return lambda: scene.alice.request("PUT", f"/{scene.result['Bucket']}", headers=headers)


@way(WRITES, "remote-copy")
def remote_copy(scene, properties):
    """The bucket is the target of a replication, and Bob is the user of its source."""
    node, source = scene.node, f"{scene.bucket}-source"
    customer = {name: properties[name] for name in CUSTOMER if name in properties}
    create_bucket_with_acls(scene.root, source)
    node.command("replication", "accept", scene.bucket, "--user", scene.bob.name)
    remote = add_remote(node, node.endpoint(1), (scene.bob.access_key, scene.bob.secret_key))
    node.command("replication", "set", source, "--to", f"{remote}/{scene.bucket}", "--no-deletions", "--yes")
    node.command("replication", "pause", source)
    scene.root.put_object(Bucket=source, Key="object", Body=BODY, **properties)

    def outcome():
        status = scene.root.head_object(Bucket=source, Key="object", **customer)["ReplicationStatus"]
        if status != "PENDING":
            return "sent" if status == "COMPLETED" else node.command("replication", "failed", source).stdout
        # A key that may write nothing fails the probe of the target, before any object is tried.
        report = node.command("replication", "status", source, check=False).stdout
        return "takes no remote copies from this key" in report and " 403 AccessDenied"

    def write():
        # The rule may have given Bob another key.
        if scene.holder == "key":
            add_remote(node, node.endpoint(1), (scene.bob.access_key, scene.bob.secret_key), name=remote)
        node.command("replication", "resume", source)
        failed = wait_until(outcome, "the object is neither sent nor refused")

        node.command("replication", "delete", source, "--yes")
        node.command("remote", "delete", remote)
        if failed != "sent":
            code = "NeedsCustomerKey" if failed.startswith("CustomerKey") else re.search(r" \d{3} (\w+)", failed)[1]
            raise Refused(503, f"<Code>{code}</Code>".encode())

    return write


# A way to read gets the name of the object. Those that copy it write to the bucket `bobs`.
READS = {}


@way(READS, "get", "GetObject")
def get(scene, name):
    assert scene.bob.s3.get_object(**name)["Body"].read() == BODY


@way(READS, "version")
def get_version(scene, name):
    get(scene, name | {"VersionId": "null"})


@way(READS, "head", "HeadObject")
def head(scene, name):
    scene.bob.s3.head_object(**name)


@way(READS, "attributes", "GetObjectAttributes")
def attributes(scene, name):
    scene.bob.s3.get_object_attributes(**name, ObjectAttributes=["ETag"])


@way(READS, "tags", "GetObjectTagging")
def tags(scene, name):
    scene.bob.s3.get_object_tagging(**name)


@way(READS, "copy")
def copy_out(scene, name):
    scene.bob.s3.copy_object(Bucket="bobs", Key=scene.bucket, CopySource=name)


@way(READS, "part-copy")
def part_copy_out(scene, name):
    begin_upload(scene.bob.s3, {"Bucket": "bobs", "Key": scene.bucket}, {}, source=name)()


def in_snapshot(read):
    return lambda scene, name: read(scene, name | {"Bucket": f"{scene.bucket}--old"})


for name, read in list(READS.items()):
    way(READS, f"snapshot-{name}")(in_snapshot(read))


@way(READS, "snapshot-header")
def get_by_header(scene, _):
    scene.bob.request("GET", f"/{scene.bucket}/object", headers={"x-tigris-snapshot-version": "old"})


@way(READS, "part", "GetPart")
def get_part(scene, _):
    scene.bob.request("GET", f"/{scene.bucket}/object", {"part": "", "uploadId": scene.upload, "partNumber": "1"})


@way(READS, "job")
def job_out(scene, _):
    scene.run_job(Operation="Copy", Key="object", TargetBucket="bobs", TargetKey=f"{scene.bucket}-job")


@way(READS, "fork")
def fork_out(scene, _):
    scene.bob.request("PUT", f"/{scene.bucket}-fork", headers={"x-tigris-fork-source-bucket": scene.bucket})


# This way comes last, since it moves the object.
@way(READS, "rename")
def rename_out(scene, _):
    scene.bob.s3.rename_object(Bucket=scene.bucket, Key="moved", RenameSource="object")
