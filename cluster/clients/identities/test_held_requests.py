"""The table of ways and rules in time: each request with a body is held, while its right ends (docs/protocol/authorization.md)."""

import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import urllib3
from lib.cluster import REPOSITORY, code, create_bucket_with_acls, new_key, started, wait_until
from lib.fast import FastClient, Refused
from lib.held import Download, Held, outlast_authorization, plain_head
from lib.identities import Key, allow, deny, new_policy, policy, policy_file, unique
from lib.moves import add_remote
from lib.receiver import Receiver
from lib.sites import accept


def xml(*names_and_text):
    *names, text = names_and_text
    return "".join([*(f"<{name}>" for name in names), text, *(f"</{name}>" for name in reversed(names))])


TAGS = xml("Tagging", "TagSet", "Tag", xml("Key", "a") + xml("Value", "b"))
PUBLIC = xml("Grantee", "URI", "http://acs.amazonaws.com/groups/global/AllUsers") + xml("Permission", "READ")
ACL = xml("AccessControlPolicy", "<Owner/>" + xml("AccessControlList", "Grant", PUBLIC))
ENABLED = xml("Status", "Enabled") + "<Filter/>"
GOVERNANCE = xml("Mode", "GOVERNANCE")

# Each request with a body, by its method and target. BUCKET, UPLOAD and WEBHOOK stand for those of the scene.
REQUESTS = {
    "PUT /BUCKET/short": "inline",
    "PUT /BUCKET/object": "chunks" * 10_000,
    "POST /BUCKET": "the file of a form" * 100,
    "PUT /BUCKET/parts?partNumber=2&uploadId=UPLOAD": "part",
    "POST /BUCKET/parts?uploadId=UPLOAD": xml(
        "CompleteMultipartUpload", "Part", xml("PartNumber", "1") + xml("ETag", "d41d8cd98f00b204e9800998ecf8427e")
    ),
    "POST /BUCKET?delete=": xml("Delete", "Object", "Key", "object"),
    "POST /BUCKET?triolet-job=": xml("Job", xml("Operation", "Delete") + xml("Prefix", "object")),
    "PUT /BUCKET/object?acl=": ACL,
    "PUT /BUCKET/object?tagging=": TAGS,
    "PUT /BUCKET/object?legal-hold=": xml("LegalHold", "Status", "ON"),
    "PUT /BUCKET/object?retention=": xml("Retention", GOVERNANCE + xml("RetainUntilDate", "2099-01-01T00:00:00Z")),
    "PUT /BUCKET-new": "<CreateBucketConfiguration/>",
    "PUT /BUCKET-fork": "<CreateBucketConfiguration/>",
    "PUT /BUCKET?acl=": ACL,
    "PUT /BUCKET?tagging=": TAGS,
    "PUT /BUCKET?policy=": policy(allow("s3:GetObject", "BUCKET/*", Principal="*")),
    "PUT /BUCKET?cors=": xml("CORSConfiguration", "CORSRule", xml("AllowedOrigin", "*") + xml("AllowedMethod", "GET")),
    "PUT /BUCKET?lifecycle=": xml("LifecycleConfiguration", "Rule", ENABLED + xml("Expiration", "Days", "1")),
    "PUT /BUCKET?versioning=": xml("VersioningConfiguration", "Status", "Enabled"),
    "PUT /BUCKET?website=": xml("WebsiteConfiguration", "IndexDocument", "Suffix", "index.html"),
    "PUT /BUCKET?ownershipControls=": xml("OwnershipControls", "Rule", "ObjectOwnership", "BucketOwnerEnforced"),
    "PUT /BUCKET?publicAccessBlock=": xml("PublicAccessBlockConfiguration", "BlockPublicAcls", "true"),
    "PUT /BUCKET?encryption=": xml(
        "ServerSideEncryptionConfiguration", "Rule", "ApplyServerSideEncryptionByDefault", "SSEAlgorithm", "AES256"
    ),
    "PUT /BUCKET?object-lock=": xml(
        "ObjectLockConfiguration",
        xml("ObjectLockEnabled", "Enabled") + xml("Rule", "DefaultRetention", GOVERNANCE + xml("Days", "1")),
    ),
    "PUT /BUCKET?notification=": xml(
        "NotificationConfiguration", "QueueConfiguration", xml("Queue", "WEBHOOK") + xml("Event", "s3:ObjectCreated:*")
    ),
    "PUT /BUCKET?replication=": xml(
        "ReplicationConfiguration",
        "Rule",
        xml("ID", "own") + ENABLED + xml("Destination", "Bucket", "arn:aws:s3:::replicas"),
    ),
}
# These take only a document that changes nothing.
WITHOUT_EFFECT = {"PutBucketAccelerateConfiguration", "PutBucketLogging", "PutBucketRequestPayment"}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    directory = tmp_path_factory.mktemp("held")
    settings = {"TRIOLET_ENCRYPTION_KEY_FILE": new_key(directory / "keys")}
    for node in started(directory / "cluster", nodes=1, environment=settings):
        node.root = Key.root(node)
        node.remote = add_remote(node, node.endpoint(1), accept(node, "replicas"))
        probe = {"Bucket": "replicas", "Key": "probe", "ServerSideEncryption": "AES256"}
        wait_until(lambda: not code(node.root.s3.put_object, **probe), "no key is current")
        with Receiver(directory) as node.receiver:
            node.receiver.add_to(node)
            yield node


def signed_head(key, method, target, body=b"", headers=()):
    path, _, query = target.partition("?")
    return FastClient(key.host, key.variables).head(method, path, query, body, dict(headers))


def user_with_all_rights(node):
    name = new_policy(node, allow("s3:*"))
    user = Key.create(node, policies=[name])
    user.policy = name
    return user


class Scene:
    """The bucket of one held request. Only the owner may fork a bucket; root owns the others."""

    def __init__(self, node, sender, line):
        self.node, self.sender, self.line, self.bucket = node, sender, line, unique("held")
        self.s3, self.name = node.root.s3, {"Bucket": self.bucket}
        self.create()

    def create(self):
        has_lock = bool(re.search("legal-hold|retention|object-lock", self.line))
        owner = self.sender.s3 if "fork" in self.line else self.s3
        create_bucket_with_acls(owner, self.bucket, ObjectLockEnabledForBucket=has_lock)
        self.version = owner.put_object(**self.name, Key="object", Body=b"good").get("VersionId", "null")
        self.upload = self.s3.create_multipart_upload(**self.name, Key="parts")["UploadId"]
        self.s3.upload_part(**self.name, Key="parts", UploadId=self.upload, PartNumber=1)
        if "replication" in self.line:
            target = f"{self.node.remote}/replicas/{self.bucket}"
            self.node.command("replication", "add", self.bucket, "--to", target, "--no-deletions", "--delegate")

    def replace(self):
        self.s3.delete_object(**self.name, Key="object", VersionId=self.version)
        self.s3.delete_bucket(**self.name)
        self.create()

    def set_policy(self, actions):
        statement = deny(actions, self.bucket, f"{self.bucket}/*", Principal="*")
        self.s3.put_bucket_policy(**self.name, Policy=policy(statement))

    def fill(self, text):
        webhook = self.node.receiver.rule()["QueueArn"]
        return text.replace("BUCKET", self.bucket).replace("UPLOAD", self.upload).replace("WEBHOOK", webhook)

    def hold(self):
        method, target = self.fill(self.line).split()
        host, body = self.sender.host, self.fill(REQUESTS[self.line]).encode()
        if self.line == "POST /BUCKET":
            fields = self.sender.s3.generate_presigned_post(self.bucket, "object")["fields"]
            body, kind = urllib3.encode_multipart_formdata(fields | {"file": ("file", body)})
            return Held(host, plain_head(host, method, target, {"Content-Type": kind}, body), body, kept=500)
        headers = {"x-tigris-fork-source-bucket": self.bucket} if "fork" in self.line else {}
        return Held(host, signed_head(self.sender, method, target, body, headers), body)

    def state(self):
        """All that the request could change, as root reads it."""

        def read(path, parameters):
            try:
                return self.node.root.request("GET", path, parameters)
            except Refused as refusal:
                return refusal.status

        path, _, query = self.fill(self.line).split()[1].partition("?")
        return (
            read(path, {query[:-1]: ""} if query.endswith("=") else {}),
            read(f"/{self.bucket}", {"versions": ""}),
            read(f"/{self.bucket}/parts", {"uploadId": self.upload}),
            self.bucket in read("/", {"triolet-job": ""}),
        )


def in_each(step, items):
    with ThreadPoolExecutor(8) as pool:
        return list(pool.map(step, items))


def outcomes(node, sender, event):
    """Holds all requests during `event(scenes)`, and returns the error code of each, or "ok"."""
    sender.s3.list_buckets()
    scenes = in_each(lambda line: Scene(node, sender, line), REQUESTS)
    held = [scene.hold() for scene in scenes]
    outlast_authorization()
    event(scenes)
    found = {}
    for scene, request in zip(scenes, held):
        before = scene.state()
        status, text = request.finish()
        error = re.search("<Code>(.*?)<", text)
        assert (scene.state() == before) == bool(error), f"{scene.line} has answered {status} {text}"
        found[scene.line] = error[1] if error else "ok"
    return found


def all_get(outcome):
    return dict.fromkeys(REQUESTS, outcome)


# No rule of another bucket decides the creation of a new one.
CREATES = {"PUT /BUCKET-new": "ok"}


def test_a_new_rule_that_does_not_concern_a_held_request_lets_it_finish(node):
    user = user_with_all_rights(node)

    def change_rules(scenes):
        node.command("policy", "set", user.policy, policy_file(node, allow("s3:*"), deny("s3:*", "other")))
        in_each(lambda scene: scene.set_policy("s3:GetBucketLocation"), scenes)

    assert outcomes(node, user, change_rules) == all_get("ok")


@pytest.mark.parametrize("is_session", [False, True], ids=["key", "session"])
def test_no_held_request_outlasts_its_key(node, is_session):
    user = user_with_all_rights(node)
    ending = ("user", "disable", user.name) if is_session else ("key", "delete", user.access_key, "--yes")
    sender = user.session() if is_session else user
    assert outcomes(node, sender, lambda _: node.command(*ending)) == all_get("InvalidAccessKeyId")


def test_no_held_request_outlasts_the_policy_of_its_user(node):
    user = user_with_all_rights(node)
    denial = "policy", "set", user.policy, policy_file(node, deny("s3:*"))
    assert outcomes(node, user, lambda _: node.command(*denial)) == all_get("AccessDenied")


def test_no_held_request_passes_a_new_policy_of_its_bucket(node):
    found = outcomes(node, user_with_all_rights(node), lambda scenes: in_each(lambda s: s.set_policy("s3:*"), scenes))
    # No bucket policy keeps the owner, who could replace it, from a fork.
    assert found == all_get("AccessDenied") | CREATES | {"PUT /BUCKET-fork": "ok"}


@pytest.mark.parametrize("is_root", [False, True], ids=["user", "root"])
def test_no_held_request_acts_on_a_later_bucket_of_its_name(node, is_root):
    """The sender has all rights to the new bucket, too, so only the id can refuse it."""
    sender = node.root if is_root else user_with_all_rights(node)

    def replace(scenes):
        in_each(Scene.replace, scenes)
        # A short put of root that has taken less than a second is repeated in the new bucket.
        time.sleep(0.4)

    found = outcomes(node, sender, replace)
    if is_root:
        # A short put of root has relied on a cached bucket, which may have been gone before it began.
        found = {line: outcome.replace("SlowDown", "NoSuchBucket") for line, outcome in found.items()}
    assert found == all_get("NoSuchBucket") | CREATES


def test_a_new_operation_with_a_body_needs_its_row(node):
    def route(method, target, is_of_object):
        return method, is_of_object, re.sub(r"partNumber.*|uploadId.*|=$", "", target.partition("?")[2])

    rows = re.findall(
        r"^\| ([\w, ]+) \| (?:same|differs) ", (REPOSITORY / "docs/reference/operations.md").read_text(), re.M
    )
    model = node.root.s3.meta.service_model
    names = set(", ".join(rows).split(", ")) & set(model.operation_names) - WITHOUT_EFFECT
    with_body = [o.http for o in map(model.operation_model, names) if "payload" in o.input_shape.serialization]
    needed = {route(http["method"], http["requestUri"], "{Key" in http["requestUri"]) for http in with_body}
    assert len(needed) > 15
    assert needed <= {route(*line.split(), line.count("/") > 1) for line in REQUESTS}


def hold_put(user, bucket, headers=()):
    return Held(user.host, signed_head(user, "PUT", f"/{bucket}/held", b"late", headers), b"late")


def test_a_held_put_needs_the_rights_for_all_its_headers_at_its_end(node):
    user = user_with_all_rights(node)
    scene = Scene(node, user, "object-lock")
    headers = {"x-amz-object-lock-legal-hold": "ON"}, {"x-amz-tagging": "a=b"}, {"x-amz-acl": "public-read"}, {}
    held = [hold_put(user, scene.bucket, more) for more in headers]
    scene.set_policy(["s3:PutObjectLegalHold", "s3:PutObjectTagging"])
    scene.s3.put_public_access_block(**scene.name, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    outlast_authorization()
    assert [request.finish()[0] for request in held] == [403, 403, 403, 200]


def test_long_transfers_end_with_their_right_but_not_with_their_link(node):
    s3, bucket, content = node.root.s3, unique("long"), bytes(32 << 20)
    create_bucket_with_acls(s3, bucket)
    s3.put_object(Bucket=bucket, Key="kept", Body=content)
    revoked = "policy", "tag", "list", "deleted", "hidden"
    for key in *revoked, "replaced":
        s3.copy_object(Bucket=bucket, Key=key, CopySource=f"{bucket}/kept", ACL="public-read")
    user, thief = user_with_all_rights(node), user_with_all_rights(node)
    host = user.host

    def link(operation, key):
        return user.s3.generate_presigned_url(operation, {"Bucket": bucket, "Key": key}, 5).split(host)[1]

    upload = Held(host, plain_head(host, "PUT", link("put_object", "new"), body=b"late"), b"late")
    stolen = Held(host, signed_head(thief, "PUT", f"/{bucket}/stolen", b"late"), b"late", kept=2)
    lasting = [
        Download(host, plain_head(host, "GET", path)) for path in (link("get_object", "kept"), f"/{bucket}/replaced")
    ]
    ending = [Download(host, plain_head(host, "GET", f"/{bucket}/{key}")) for key in revoked]
    ending.append(Download(host, signed_head(thief, "GET", f"/{bucket}/kept")))

    node.command("key", "delete", thief.access_key, "--yes")
    secret = {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}}
    statements = deny("s3:GetObject", f"{bucket}/policy"), deny("s3:GetObject", f"{bucket}/*", Condition=secret)
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(*(statement | {"Principal": "*"} for statement in statements)))
    s3.put_object_tagging(Bucket=bucket, Key="tag", Tagging={"TagSet": [{"Key": "class", "Value": "secret"}]})
    s3.put_object_acl(Bucket=bucket, Key="list", ACL="private")
    s3.put_object(Bucket=bucket, Key="replaced", Body=b"new", ACL="public-read")
    s3.put_object(Bucket=bucket, Key="hidden", Body=b"private")
    s3.delete_object(Bucket=bucket, Key="deleted")

    wait_until(lambda: all(download.is_reset() for download in ending), "a download goes on")
    # The timeout of a reader that takes nothing would have ended these, too.
    assert all(download.finish() == content for download in lasting)
    assert all(download.finish() is None for download in ending)
    assert upload.finish()[0] == 200
    # An upload is refused before its body ends.
    stolen.rest = stolen.rest[:1]
    assert stolen.finish()[0] == 403
