"""One table: every way to write and to read an object (ways.py), against every rule.

Each row is a rule. Its `cells` name the ways for each outcome, and `exempt` those for which the rule does not
decide, with their outcome and the reason. Every cell is executed, also an exempt one."""

import json
import re
import shutil
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace

import pytest
import urllib3
from lib.cluster import REPOSITORY, code, new_key, started, wait_until
from lib.identities import Key, allow, new_policy, policy
from lib.identities import deny as denial
from lib.moves import add_remote
from lib.receiver import Receiver, subscribe
from lib.sites import accept
from ways import BODY, CUSTOMER, READS, WRITES, Scene, begin_upload, refusal

SSE = "s3:x-amz-server-side-encryption"
ARN = "arn:aws:kms:us-east-1:111122223333:key/billing"
BILLING = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "alias/billing"}
PUBLIC = {"ACL": "public-read"}
FOR_OWNER = {"ACL": "bucket-owner-full-control"}
ONLY_BILLING = {"StringNotEquals": {f"{SSE}-aws-kms-key-id": ARN}}
OK, DENIED = "ok", "AccessDenied"


@dataclass
class Rule:
    name: str
    # These functions of a scene impose the rule.
    steps: list
    cells: dict
    exempt: list = field(default_factory=list)
    # The object has, or is to get, these parameters of PutObject.
    properties: dict = field(default_factory=dict)
    # This function returns the outcome of a write that has succeeded.
    observe: Callable = lambda scene: OK
    # This function of a scene runs while its bucket is still empty.
    begin: Callable = lambda scene: None
    # This function of the node returns once the rule is in force.
    settle: Callable = lambda node: None
    # The rule covers these kinds of bucket documents.
    documents: tuple = ()
    # This user has written the object that is read.
    writer: str = "alice"
    # See Scene.
    holder: str = "bucket"

    def expected(self):
        groups = [*self.cells.items(), *((outcome, ways) for ways, outcome, _ in self.exempt)]
        return [(way, outcome) for outcome, ways in groups for way in ways.split() if self.applies_to(way)]

    def applies_to(self, way):
        """A remote cannot have the key of a session."""
        return (way, self.holder) != ("remote-copy", "session")


# Imposing a rule


def deny(actions, *condition):
    return lambda scene: scene.set_policy(("Allow", "s3:*"), ("Deny", actions, *condition))


def allow_reading(*statements):
    """Bob may list, write and delete, but reads only by these statements or by an ACL."""
    return lambda scene: scene.set_policy(
        ("Allow", ["s3:List*", "s3:Put*", "s3:Delete*", "s3:ReadSnapshot"]), *statements
    )


def tag(value):
    tags = {"TagSet": [{"Key": "class", "Value": value}]}
    return lambda scene: scene.root.put_object_tagging(**scene.name, Tagging=tags)


def encrypt_by_default(scene):
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "billing"}}
    scene.root.put_bucket_encryption(Bucket=scene.bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})


def block_customer_keys(scene):
    rule = {"BlockedEncryptionTypes": {"EncryptionType": ["SSE-C"]}}
    scene.root.put_bucket_encryption(Bucket=scene.bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})


def retain_by_default(scene):
    scene.root.put_bucket_versioning(Bucket=scene.bucket, VersioningConfiguration={"Status": "Enabled"})
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
    scene.root.put_object_lock_configuration(Bucket=scene.bucket, ObjectLockConfiguration=lock)


def block(setting):
    return lambda scene: scene.root.put_public_access_block(
        Bucket=scene.bucket, PublicAccessBlockConfiguration={setting: True}
    )


def enforce_ownership(scene):
    controls = {"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}
    scene.root.put_bucket_ownership_controls(Bucket=scene.bucket, OwnershipControls=controls)


def make_private(scene):
    for entry in listing(scene, scene.bucket):
        scene.root.put_object_acl(Bucket=scene.bucket, Key=entry["Key"], ACL="private")


def deny_carol_by_bucket(scene):
    """Carol may read all buckets."""
    statements = json.loads(scene.root.get_bucket_policy(Bucket=scene.bucket)["Policy"])["Statement"]
    scene.carol = scene.node.carol
    statements.append(denial("s3:GetObject", f"{scene.bucket}/*", Principal={"CanonicalUser": scene.carol.id}))
    scene.root.put_bucket_policy(Bucket=scene.bucket, Policy=json.dumps({"Statement": statements}))


def deny_carol_by_user(scene):
    hidden = new_policy(scene.node, denial("s3:GetObject", f"{scene.bucket}/*"))
    scene.carol = Key.create(scene.node, policies=["readonly", hidden])


def take_snapshot(scene):
    scene.before = listing(scene, scene.bucket)
    scene.snapshot("before")


def subscribe_to_all(scene):
    subscribe(scene.alice.s3, scene.bucket, scene.node.receiver.rule())


def replicate(scene):
    scene.node.command(
        "replication", "set", scene.bucket, "--to", f"site2/replicas/{scene.bucket}", "--no-deletions", "--yes"
    )
    scene.node.command("replication", "status", scene.bucket, "--wait")


def use_up_quota(node):
    node.command("quota", "set", "--user", "alice", "--bytes", "1", "--objects", "1")
    node.undo = lambda: (node.command("quota", "remove", "--user", "alice"), node.wait_for_steps("measure-quotas", 2))
    node.wait_for_steps("measure-quotas", 2)


def fill_disk(node):
    """A reserve above the free space makes a node full, without the right to mount."""

    def restart(reserve, expected):
        node.environment["TRIOLET_TUNING_DISK_RESERVE"] = reserve
        node.restart(1)
        wait_until(lambda: code(node.root.put_object, Bucket="bobs", Key="probe") == expected, "the reserve applies")

    free = shutil.disk_usage(node.directory).free
    node.undo = lambda: restart("256MiB", None)
    restart(str(free * 8 // 7), "SlowDown")


# Observing a written object


def header(name, otherwise):
    return lambda scene: scene.root.head_object(**scene.result).get(name, otherwise)


def visibility(scene):
    answer = urllib3.request("HEAD", f"{scene.node.endpoint(1)}/{scene.result['Bucket']}/object")
    return {200: "public", 403: "private"}[answer.status]


def visibility_to_carol(scene):
    return code(scene.carol.s3.get_object, **scene.result) or "readable"


def owner(scene):
    reader = scene.root if code(scene.alice.s3.head_object, **scene.result) else scene.alice.s3
    return reader.get_object_acl(**scene.result)["Owner"]["DisplayName"]


def listing(scene, bucket):
    return scene.root.list_objects_v2(Bucket=bucket).get("Contents", [])


def size(scene):
    """The size of the written object; None if it is absent."""
    if code(scene.root.head_object, **scene.result) == "404":
        return None
    return next(entry["Size"] for entry in listing(scene, scene.result["Bucket"]) if entry["Key"] == "object")


def snapshot_state(scene):
    return "unchanged" if listing(scene, f"{scene.bucket}--before") == scene.before else "changed"


def event_of_the_write(scene):
    """The events of a key are in order, so a deletion after the write shows if that had none."""
    bucket, receiver = scene.result["Bucket"], scene.node.receiver
    subscribe(scene.root, bucket, receiver.rule())
    scene.root.delete_object(**scene.result)
    names = wait_until(
        lambda: [event.name for event in receiver.events() if (event.bucket, event.key) == (bucket, "object")],
        "no event",
    )
    return "none" if names[0] == "ObjectRemoved:Delete" else names[0].removeprefix("ObjectCreated:")


def state_of_the_replica(scene):
    scene.node.command("replication", "status", scene.bucket, "--wait")
    scene.node.command("replication", "delete", scene.bucket, "--yes")
    replica = {"Bucket": "replicas", "Key": "{Bucket}/{Key}".format(**scene.result)}
    if refused := code(scene.root.head_object, **replica):
        return refused
    return "sent" if scene.root.head_object(**replica)["ContentLength"] == size(scene) else "stale"


def state_after_a_run(scene):
    """Whether the object survives a run of the import which finds newer content for its key."""
    scene.root.put_object(Bucket=scene.upstream, Key="object", Body=b"newer")
    scene.run_import()
    return {BODY: "kept", BODY + b"more": "kept", b"newer": "replaced"}[
        scene.root.get_object(**scene.result)["Body"].read()
    ]


# The table of writes

NEW_OBJECTS = "put form copy upload part-copy"
REQUESTS = f"{NEW_OBJECTS} append"
ABOVE_POLICIES = [
    ("rollback import", OK, "only the admin API starts it, and no policy binds that"),
    ("fork", OK, "the owner writes a new bucket, whose policy binds only later requests"),
]
ROLLBACK_ABOVE_QUOTA = ("rollback", OK, "an administrator must be able to undo what has filled the quota")
NO_CUSTOMER_KEY = ("import remote-copy", "NeedsCustomerKey", "it cannot read the source")
NO_GRANTS = ("job fork import remote-copy", "private", "it copies no grants")

NO_LOST_GRANTS = ("rollback", "private", "it restores no grant that the key has lost")
# The rule is that nothing becomes readable to any user who could not read it before, unless the request says so.
PRIVACY = "nothing becomes readable"

WRITE_RULES = [
    Rule(f"{PRIVACY}: by default", [], {"private": " ".join(WRITES)}, observe=visibility),
    Rule(
        f"{PRIVACY}: the object was public once",
        [make_private],
        {"private": "append rename job rollback fork import remote-copy"},
        [(f"{NEW_OBJECTS} completion", "public", "the request says so")],
        properties=PUBLIC,
        observe=visibility,
    ),
    Rule(
        f"{PRIVACY}: ACLs are disabled, as in a new bucket",
        [enforce_ownership],
        {
            "AccessControlListNotSupported": NEW_OBJECTS,
            "private": "append completion rename job rollback fork import remote-copy",
        },
        properties=PUBLIC,
        observe=visibility,
    ),
    *(
        Rule(f"{PRIVACY}: {name} denies it", [step], {DENIED: " ".join(WRITES)}, observe=visibility_to_carol)
        for name, step in [("the bucket's policy", deny_carol_by_bucket), ("the reader's policy", deny_carol_by_user)]
    ),
    Rule(
        "control: a public object",
        [],
        {"public": f"{REQUESTS} completion rename"},
        [NO_GRANTS, NO_LOST_GRANTS],
        properties=PUBLIC,
        observe=visibility,
    ),
    Rule(
        "policy: denies writes",
        [deny("s3:PutObject")],
        {DENIED: f"{REQUESTS} completion rename job remote-copy"},
        ABOVE_POLICIES,
        documents=("policy",),
    ),
    Rule(
        "policy: denies SSE-C",
        [deny("s3:PutObject", {"Null": {f"{SSE}-customer-algorithm": "false"}})],
        {DENIED: f"{REQUESTS} completion rename job"},
        [("rollback fork", OK, "no policy binds it"), NO_CUSTOMER_KEY],
        properties=CUSTOMER,
    ),
    Rule(
        "policy: demands the key that the object has",
        [deny("s3:PutObject", ONLY_BILLING)],
        {OK: f"{REQUESTS} completion rename job"},
        [*ABOVE_POLICIES, ("remote-copy", DENIED, "it gets the default key of its target, not that of its source")],
        properties=BILLING,
    ),
    Rule(
        "policy: demands another key",
        [deny("s3:PutObject", ONLY_BILLING)],
        {DENIED: f"{REQUESTS} completion rename job remote-copy"},
        ABOVE_POLICIES,
        properties={"ServerSideEncryption": "aws:kms"},
    ),
    Rule(
        "policy: demands the default key, which an older object or upload does not get",
        [encrypt_by_default, deny("s3:PutObject", ONLY_BILLING)],
        {OK: f"{NEW_OBJECTS} job remote-copy", DENIED: "append completion rename"},
        ABOVE_POLICIES,
    ),
    Rule(
        "policy: demands the tag that the object has",
        [deny("s3:PutObject", {"StringNotEquals": {"s3:RequestObjectTag/class": "good"}})],
        {OK: f"{REQUESTS} completion rename job remote-copy"},
        ABOVE_POLICIES,
        properties={"Tagging": "class=good"},
    ),
    Rule(
        "policy: demands another tag",
        [deny("s3:PutObject", {"StringNotEquals": {"s3:RequestObjectTag/class": "good"}})],
        {DENIED: f"{REQUESTS} completion rename job remote-copy"},
        ABOVE_POLICIES,
        properties={"Tagging": "class=evil"},
    ),
    Rule(
        "policy: demands the ACL that the object has",
        [deny("s3:PutObject", {"StringNotEquals": {"s3:x-amz-acl": "bucket-owner-full-control"}})],
        {OK: f"{REQUESTS} completion rename"},
        [*ABOVE_POLICIES, ("job remote-copy", DENIED, NO_GRANTS[2])],
        properties=FOR_OWNER,
    ),
    Rule(
        "policy: denies a public ACL",
        [deny("s3:PutObject", {"StringEquals": {"s3:x-amz-acl": "public-read"}})],
        {DENIED: f"{REQUESTS} completion rename"},
        [*ABOVE_POLICIES, ("job remote-copy", OK, NO_GRANTS[2])],
        properties=PUBLIC,
    ),
    Rule(
        "quota",
        [],
        {"QuotaExceeded": f"{REQUESTS} completion job remote-copy fork import"},
        [ROLLBACK_ABOVE_QUOTA, ("rename", OK, "it frees as much as it takes")],
        settle=use_up_quota,
    ),
    Rule(
        "quota: a snapshot keeps the source",
        [take_snapshot],
        {"QuotaExceeded": f"{REQUESTS} completion rename job remote-copy fork import"},
        [ROLLBACK_ABOVE_QUOTA],
        settle=use_up_quota,
    ),
    Rule(
        "default encryption",
        [encrypt_by_default],
        {"aws:kms": f"{NEW_OBJECTS} job import remote-copy rollback", "InvalidRequest": "append"},
        [
            ("completion", "plain", "the creation of an upload decides its encryption, as in S3"),
            ("rename fork", "plain", "it stores no content, but names bytes that are older than the default"),
        ],
        observe=header("ServerSideEncryption", "plain"),
        documents=("encryption",),
    ),
    Rule(
        "blocked SSE-C",
        [block_customer_keys],
        {DENIED: f"{REQUESTS} completion job"},
        [("rename rollback fork", OK, "the object is older than the rule, and stays as it was"), NO_CUSTOMER_KEY],
        properties=CUSTOMER,
    ),
    Rule(
        "lock",
        [retain_by_default],
        {"COMPLIANCE": f"{NEW_OBJECTS} completion job remote-copy rollback"},
        [
            ("append", "InvalidRequest", "a bucket with versions has no appends"),
            ("rename", "NotImplemented", "a bucket with versions has no renames"),
            ("fork", "unlocked", "a new bucket has no lock, and the source keeps its versions"),
            ("import", "unlocked", "a version arrives with the retention that it had"),
        ],
        observe=header("ObjectLockMode", "unlocked"),
        documents=("objectLock",),
    ),
    Rule(
        "public access block",
        [block("BlockPublicAcls")],
        {DENIED: f"{REQUESTS} completion rename", "private": "rollback"},
        [NO_GRANTS],
        properties=PUBLIC,
        observe=visibility,
        documents=("publicAccessBlock",),
    ),
    Rule(
        "ownership: the writer",
        [],
        {"bob": f"{REQUESTS} completion rename job rollback", "alice": "fork import remote-copy"},
        observe=owner,
    ),
    Rule(
        "ownership: enforced",
        [enforce_ownership],
        {"alice": f"{REQUESTS} completion rename job remote-copy rollback fork import"},
        observe=owner,
        documents=("ownershipControls",),
    ),
    Rule(
        "full disk",
        [],
        {"StorageFull": f"{REQUESTS} completion rename job remote-copy rollback fork import"},
        settle=fill_disk,
    ),
    Rule(
        "snapshots",
        [take_snapshot],
        {"unchanged": f"{REQUESTS} completion rename job remote-copy rollback fork import"},
        observe=snapshot_state,
    ),
    Rule(
        "events",
        [subscribe_to_all],
        {
            "Put": "put append remote-copy",
            "Post": "form",
            "Copy": "copy rename job rollback",
            "CompleteMultipartUpload": "upload part-copy completion",
        },
        [("fork", "none", "a new bucket has no subscription"), ("import", "none", "the other store has announced it")],
        observe=event_of_the_write,
        documents=("notification",),
    ),
    Rule(
        "replication",
        [replicate],
        {"sent": f"{REQUESTS} completion rename job rollback import"},
        [
            ("fork", "404", "a new bucket has no target"),
            ("remote-copy", "404", "a target sends none on, so that there is no loop"),
        ],
        observe=state_of_the_replica,
        documents=("replication",),
    ),
    Rule(
        "open import: a run keeps what was written here",
        [],
        {"kept": f"{REQUESTS} completion rename job remote-copy fork", "ImportIsOpen": "rollback"},
        [("import", "replaced", "a run follows the source for what an earlier run has brought")],
        begin=Scene.run_import,
        observe=state_after_a_run,
        documents=("upstream",),
    ),
]

# The table of reads. The snapshot is older than each rule.

LIVE = "get version head attributes part"
OLD = "snapshot-get snapshot-version snapshot-head snapshot-attributes snapshot-header"
COPIES = "copy part-copy"
OLD_COPIES = "snapshot-copy snapshot-part-copy"
BUCKET = f"{LIVE} tags {COPIES} job rename"
SNAPSHOT = f"{OLD} snapshot-tags {OLD_COPIES}"
NO_FORK = ("fork", DENIED, "only the bucket's owner forks it")
OWN_ACTION = ("tags snapshot-tags", OK, "tags have actions of their own")
CURRENT = (
    "get head attributes part copy part-copy job rename",
    OK,
    "it reads the current object, and names no version",
)

READ_RULES = [
    Rule("control: all is allowed", [], {OK: f"{BUCKET} {SNAPSHOT}"}, [NO_FORK]),
    Rule(
        "policy: allows all but snapshots",
        [lambda scene: scene.set_policy(("Allow", ["s3:Get*", "s3:List*", "s3:Put*", "s3:Delete*"]))],
        {OK: BUCKET, DENIED: SNAPSHOT},
        [NO_FORK],
    ),
    Rule("policy: allows no read", [allow_reading()], {DENIED: f"{BUCKET} {SNAPSHOT}"}, [NO_FORK]),
    Rule(
        "policy: denies current objects",
        [deny("s3:GetObject")],
        {DENIED: f"{CURRENT[0]} {OLD} {OLD_COPIES}"},
        [NO_FORK, OWN_ACTION, ("version", OK, "a named version has an action of its own, as in S3")],
        documents=("policy",),
    ),
    Rule(
        "policy: denies the version",
        [deny("s3:GetObjectVersion", {"StringEquals": {"s3:VersionId": "null"}})],
        {DENIED: f"version {OLD} {OLD_COPIES}"},
        [NO_FORK, OWN_ACTION, CURRENT],
    ),
    Rule(
        "policy: denies a tag that the object has got",
        [tag("secret"), deny("s3:Get*", {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}})],
        {DENIED: f"{BUCKET} {SNAPSHOT}"},
        [NO_FORK],
    ),
    *(
        Rule(
            f"policy: allows a tag that the object has {verb}",
            [tag(now), allow_reading(("Allow", "s3:Get*", {"StringEquals": {"s3:ExistingObjectTag/class": "open"}}))],
            {outcome: f"{BUCKET} {SNAPSHOT}"},
            [NO_FORK],
            properties={"Tagging": "class=open"},
        )
        for verb, now, outcome in [("kept", "open", OK), ("lost", "secret", DENIED)]
    ),
    Rule(
        "quota",
        [],
        {"QuotaExceeded": "rename"},
        [NO_FORK, (f"{LIVE} tags {COPIES} job {SNAPSHOT}", OK, "it adds nothing to the source's bucket")],
        settle=use_up_quota,
    ),
    Rule(
        "default encryption",
        [encrypt_by_default],
        {},
        [NO_FORK, (f"{BUCKET} {SNAPSHOT}", OK, "the default concerns only new content")],
        documents=("encryption",),
    ),
    Rule(
        "encryption: the reader lacks the customer's key",
        [],
        {"InvalidRequest": f"{LIVE} {COPIES} {OLD} {OLD_COPIES}"},
        [
            NO_FORK,
            ("tags snapshot-tags", OK, "tags are not encrypted"),
            ("job rename", OK, "it carries the content under the same key"),
        ],
        properties=CUSTOMER,
    ),
    Rule(
        "lock",
        [retain_by_default, lambda scene: scene.root.put_object_legal_hold(**scene.name, LegalHold={"Status": "ON"})],
        {"NotImplemented": "rename"},
        [NO_FORK, (f"{LIVE} tags {COPIES} job {SNAPSHOT}", OK, "a lock only prevents destruction")],
        documents=("objectLock",),
    ),
    Rule(
        "snapshots: they keep no grant",
        [allow_reading()],
        {OK: BUCKET, DENIED: SNAPSHOT},
        [NO_FORK],
        properties=PUBLIC,
    ),
    Rule(
        "public access block",
        [allow_reading(), block("IgnorePublicAcls")],
        {DENIED: f"{BUCKET} {SNAPSHOT}"},
        [NO_FORK],
        properties=PUBLIC,
        documents=("publicAccessBlock",),
    ),
    Rule("ownership: the writer", [allow_reading()], {OK: f"{BUCKET} {SNAPSHOT}"}, [NO_FORK], writer="bob"),
    Rule(
        "ownership: enforced",
        [allow_reading(), enforce_ownership],
        {DENIED: f"{BUCKET} {SNAPSHOT}"},
        [NO_FORK],
        writer="bob",
        documents=("ownershipControls",),
    ),
    Rule(
        "full disk",
        [],
        {"StorageFull": f"{COPIES} job rename {OLD_COPIES}"},
        [NO_FORK, (f"{LIVE} tags {OLD} snapshot-tags", OK, "it writes nothing")],
        settle=fill_disk,
    ),
    Rule(
        "events",
        [subscribe_to_all],
        {},
        [NO_FORK, (f"{BUCKET} {SNAPSHOT}", OK, "a read raises no event")],
        documents=("notification",),
    ),
    Rule(
        "replication",
        [replicate],
        {},
        [NO_FORK, (f"{BUCKET} {SNAPSHOT}", OK, "a read sends nothing")],
        documents=("replication",),
    ),
    Rule(
        "open import",
        [],
        {},
        [NO_FORK, (f"{BUCKET} {SNAPSHOT}", OK, "what is here can be read at once")],
        begin=Scene.run_import,
        documents=("upstream",),
    ),
]

# Each rule of a bucket's policy, but one, has the same cells in the policy of a user and in that of a session.
for rules in WRITE_RULES, READ_RULES:
    rules += [
        replace(rule, name=f"{holder}'s {rule.name}", holder=holder)
        for rule in rules
        if rule.name.startswith("policy:")
        for holder in ("user", "session")
        if (holder, rule.properties) != ("user", FOR_OWNER)
    ]

WRITE_RULES += [
    Rule(
        "user's policy: demands the ACL that the object has",
        [deny("s3:PutObject", {"StringNotEquals": {"s3:x-amz-acl": "bucket-owner-full-control"}})],
        {OK: f"{NEW_OBJECTS} completion"},
        [
            *ABOVE_POLICIES,
            ("append rename job", DENIED, "the object belongs to the bucket's owner, and so has no such grant"),
            ("remote-copy", DENIED, NO_GRANTS[2]),
        ],
        properties=FOR_OWNER,
        holder="user",
    ),
    Rule(
        "session's policy: allows no tags",
        [lambda scene: scene.set_policy(("Allow", ["s3:Get*", "s3:List*", "s3:Delete*", "s3:PutObject"]))],
        {DENIED: f"{REQUESTS} rename job"},
        [*ABOVE_POLICIES, ("completion", OK, "the creation of the upload has set the tags")],
        properties={"Tagging": "class=open"},
        holder="session",
    ),
    Rule(
        "user's policy: the bucket's owner gets the object",
        [],
        {"alice": " ".join(WRITES)},
        observe=owner,
        holder="user",
    ),
    Rule(
        "user's policy: quota",
        [],
        {"QuotaExceeded": f"{REQUESTS} completion job remote-copy fork import"},
        [ROLLBACK_ABOVE_QUOTA, ("rename", OK, "it frees as much as it takes")],
        settle=use_up_quota,
        holder="user",
    ),
    Rule(
        "key's policy: allows no write",
        [lambda scene: scene.set_policy(("Allow", ["s3:Get*", "s3:List*", "s3:Delete*"]))],
        {DENIED: f"{REQUESTS} completion rename job remote-copy"},
        ABOVE_POLICIES,
        holder="key",
    ),
]
READ_RULES += [
    Rule(
        f"{holder}'s policy: limits {right}",
        [allow_reading()],
        {DENIED: f"{BUCKET} {SNAPSHOT}"},
        [NO_FORK],
        holder=holder,
        **source,
    )
    for holder in ("key", "session")
    for right, source in [("ownership", {"writer": "bob"}), ("an ACL", {"properties": PUBLIC})]
]

# What the sources have, and the tables need not have.
NO_WAYS = {
    "delete": "this kind of job neither reads nor creates an object",
    "ListObjectAnnotations": "its list is always empty; identities/test_policies.py tests who may get it",
}
NO_RULES = {
    "cors": "only browsers enforce it",
    "lifecycle": "it acts on stored versions, whichever way has written them",
    "tagging": "the tags of a bucket decide nothing",
    "resync": "it only says how far a replication has come",
    "acceptedSource": "it gives one user the permission for the way remote-copy: replication/test_target.py",
    "pointTarget": "it refuses every way alike, inside the change: replication/test_points.py",
    "rounds": "it only says how far a replication has come",
    "snapshotSchedule": "it only creates snapshots",
    "website": "it grants nothing; the visits of a site, which have no key, have their table in websites/test_rights.py",
    "publication": "it only chooses what such a visit reads",
    "origins": "they only name the bucket's sources for the policies of users: privacy/test_old_states.py",
    "code": "it decides how new chunks are stored, and refuses nothing",
}


@pytest.fixture(scope="module")
def shared_node(tmp_path_factory):
    directory = tmp_path_factory.mktemp("rules")
    new_key(directory / "keys")
    settings = {
        "TRIOLET_ENCRYPTION_KEY_FILE": new_key(directory / "keys", "billing"),
        "TRIOLET_ENCRYPTION_CUSTOMER_KEYS_WITHOUT_TLS": "true",
    }
    for node in started(directory / "cluster", nodes=1, environment=settings):
        node.root, node.alice, node.bob = node.s3(1, attempts=1), Key.create(node, "alice"), Key.create(node, "bob")
        node.carol = Key.create(node, "carol", policies=["readonly"])
        node.bob.s3.create_bucket(Bucket="bobs")
        add_remote(node, node.endpoint(1), accept(node, "replicas"), name="site2")
        root = Key.root(node)
        node.remote = add_remote(node, node.endpoint(1), (root.access_key, root.secret_key))
        wait_until(lambda: not code(node.root.put_object, Bucket="bobs", Key="probe", **BILLING), "no key is current")
        with Receiver(directory) as node.receiver:
            node.receiver.add_to(node)
            yield node


@pytest.fixture
def node(shared_node):
    shared_node.undo = lambda: None
    yield shared_node
    shared_node.undo()


def in_each(step, scenes):
    # A setting that binds writes takes a second, which the buckets spend together.
    with ThreadPoolExecutor(len(scenes)) as pool:
        list(pool.map(step, scenes))


def impose(rule, scenes):
    for step in rule.steps:
        in_each(step, scenes)
    rule.settle(scenes[0].node)


@pytest.mark.parametrize("rule", WRITE_RULES, ids=lambda rule: rule.name)
def test_every_way_to_write_obeys(node, rule):
    scenes = {way: Scene(node, rule.holder) for way in WRITES if rule.applies_to(way)}
    in_each(rule.begin, scenes.values())
    writes = {way: WRITES[way](scene, rule.properties) for way, scene in scenes.items()}
    impose(rule, list(scenes.values()))
    outcomes = {}
    for way, scene in scenes.items():
        refused = refusal(writes[way])
        assert (size(scene) == scene.old_size) == bool(refused), f"{way} has answered {refused}"
        outcomes[way] = refused or rule.observe(scene)
    assert outcomes == dict(rule.expected())


@pytest.mark.parametrize("rule", READ_RULES, ids=lambda rule: rule.name)
def test_every_way_to_read_obeys(node, rule):
    scene = Scene(node, rule.holder)
    rule.begin(scene)
    scene.upload = begin_upload(getattr(node, rule.writer).s3, scene.name, rule.properties)()
    scene.snapshot("old")
    impose(rule, [scene])
    outcomes = {way: refusal(lambda: read(scene, dict(scene.name))) or OK for way, read in READS.items()}
    assert outcomes == dict(rule.expected())


def source_text(pattern):
    return "".join(file.read_text() for file in REPOSITORY.glob(f"Sources/{pattern}.swift"))


def cases_of(declaration):
    """The names of the cases of the first enumeration in a declaration of the module StoreModel."""
    body = re.search(rf"{declaration}.*?enum (.*?)\}}", source_text("Core/StoreModel/**/*"), re.S)[1]
    return set(re.findall(r"case (\w+) =", body))


@pytest.mark.quick
def test_a_new_way_or_rule_needs_its_cells():
    text = source_text("API/S3Gateway/**/*") + source_text("Features/*/API/**/*")
    operations = re.findall(r'S3Operation\(\s*"(\w+)",(.*?)\) \{', text, re.S)
    marks = r'"s3:PutObject"|effect: \.(creates|renames|prepares)Object|authority: \.object\(\.read\)'
    entries = {name for name, text in operations if re.search(marks, text)} | cases_of("struct JobDefinition:")
    assert entries == {entry for way in [*WRITES.values(), *READS.values()] for entry in way.entries} | set(NO_WAYS)
    for rules, ways in (WRITE_RULES, WRITES), (READ_RULES, READS):
        assert cases_of("struct BucketDocument:") == {kind for rule in rules for kind in rule.documents} | set(NO_RULES)
        for rule in rules:
            assert sorted(way for way, _ in rule.expected()) == sorted(filter(rule.applies_to, ways)), rule.name
            assert all(reason for _, _, reason in rule.exempt), rule.name


# Rules that only some ways can meet


@pytest.mark.parametrize(("source", "expected"), [(BILLING, None), ({}, DENIED), (CUSTOMER, DENIED)])
def test_a_copy_without_headers_is_judged_by_the_encryption_that_it_keeps(node, source, expected):
    scene = Scene(node)
    copy = {"CopySource": scene.source(**source)} | {f"CopySource{n}": v for n, v in source.items() if n in CUSTOMER}
    deny("s3:PutObject", {"Null": {SSE: "true", f"{SSE}-customer-algorithm": "true"}})(scene)
    assert code(scene.bob.s3.copy_object, **scene.name, **copy) == expected


@pytest.mark.parametrize(
    ("source", "upload", "expected"), [(BILLING, {}, DENIED), ({}, {}, None), (BILLING, BILLING, None)]
)
def test_a_part_copy_is_judged_by_the_encryption_that_it_gives_a_plain_upload(node, source, upload, expected):
    scene = Scene(node)
    name = scene.source(**source)
    deny("s3:PutObject", {"StringEquals": {SSE: "AES256"}})(scene)
    assert refusal(lambda: begin_upload(scene.bob.s3, scene.name, upload, name)()) == expected


@pytest.mark.parametrize("way", OLD_COPIES.split())
def test_a_policy_against_copies_from_a_bucket_covers_its_snapshots(node, way):
    scene = Scene(node)
    WRITES["put"](scene, {})()
    scene.snapshot("old")
    node.undo = lambda: node.root.delete_bucket_policy(Bucket="bobs")
    for pattern, expected in (f"{scene.bucket}/*", DENIED), (f"{scene.bucket}--*", DENIED), ("other/*", None):
        statement = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "*"}
        statement["Condition"] = {"StringLike": {"s3:x-amz-copy-source": pattern}}
        node.root.put_bucket_policy(Bucket="bobs", Policy=json.dumps({"Statement": statement}))
        assert refusal(lambda: READS[way](scene, scene.name)) == expected


@pytest.mark.parametrize("action", ["s3:ListBucket", "s3:ListBucketVersions"])
def test_a_snapshot_shows_which_keys_it_lacks_only_to_users_who_may_list_it(node, action):
    scene = Scene(node)
    scene.snapshot("old")
    s3, old = scene.bob.s3, f"{scene.bucket}--old"
    assert code(s3.get_object, Bucket=old, Key="absent") == "NoSuchKey"
    deny(action)(scene)
    assert code(s3.get_object, Bucket=old, Key="absent") == code(s3.list_objects_v2, Bucket=old) == DENIED


def test_a_denied_tag_hides_the_parts_of_an_open_upload(node):
    scene = Scene(node)
    scene.upload = node.root.create_multipart_upload(**scene.name, Tagging="class=secret")["UploadId"]
    node.root.upload_part(**scene.name, UploadId=scene.upload, PartNumber=1, Body=b"x")
    READS["part"](scene, scene.name)
    deny("s3:GetObject", {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}})(scene)
    assert refusal(lambda: READS["part"](scene, scene.name)) == DENIED


def test_an_access_list_lets_only_the_owner_destroy_a_version(node):
    scene = Scene(node)
    node.root.delete_bucket_policy(Bucket=scene.bucket)
    node.root.put_bucket_acl(Bucket=scene.bucket, ACL="public-read-write")
    node.root.put_bucket_versioning(Bucket=scene.bucket, VersioningConfiguration={"Status": "Enabled"})
    s3 = scene.bob.s3
    first, second = ({"Key": "object", "VersionId": s3.put_object(**scene.name)["VersionId"]} for _ in range(2))
    assert code(s3.delete_object, Bucket=scene.bucket, **first) == DENIED
    assert s3.delete_objects(Bucket=scene.bucket, Delete={"Objects": [first]})["Errors"][0]["Code"] == DENIED
    assert refusal(lambda: scene.run_job(Operation="Delete", Prefix="", Versions="true")) == DENIED
    assert s3.delete_object(**scene.name)["DeleteMarker"]
    scene.alice.s3.delete_object(Bucket=scene.bucket, **first)
    scene.set_policy(("Allow", "s3:DeleteObjectVersion"))
    s3.delete_object(Bucket=scene.bucket, **second)


def test_the_creation_of_a_bucket_ignores_no_stated_setting(node):
    scene = Scene(node)
    s3, name = scene.alice.s3, {"Bucket": scene.bucket}
    s3.put_bucket_acl(**name, ACL="public-read")
    for other in {"ACL": "private"}, {"GrantRead": f"id={scene.bob.id}"}, {"ObjectOwnership": "BucketOwnerEnforced"}:
        assert code(s3.create_bucket, **name, **other) == "BucketAlreadyOwnedByYou"
    for same in {}, PUBLIC, {"ObjectOwnership": "ObjectWriter"}:
        s3.create_bucket(**name, **same)
    assert len(s3.get_bucket_acl(**name)["Grants"]) == 2
    for other in {"x-amz-acl": "public-read"}, {"x-amz-object-ownership": "BucketOwnerPreferred"}:
        headers = other | {"x-tigris-fork-source-bucket": scene.bucket}
        assert refusal(lambda: scene.alice.request("PUT", "/never", headers=headers)) == "NotImplemented"
    tags = (
        b"<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags></CreateBucketConfiguration>"
    )
    headers = {"x-tigris-fork-source-bucket": scene.bucket}
    assert refusal(lambda: scene.alice.request("PUT", "/never", body=tags, headers=headers)) == "NotImplemented"


def test_a_fork_has_the_public_access_block_of_its_source(node):
    scene = Scene(node)
    block("BlockPublicPolicy")(scene)
    WRITES["fork"](scene, {})()
    fork = scene.result["Bucket"]
    public = policy(allow("s3:GetObject", f"{fork}/*", Principal="*"))
    assert code(scene.alice.s3.put_bucket_policy, Bucket=fork, Policy=public) == DENIED


def test_a_full_node_issues_and_revokes_sessions(node):
    """The node restarts on the way, which ends no session."""
    user = Key.create(node)
    earlier = user.session()
    fill_disk(node)
    sessions = earlier, user.session()
    assert [code(session.s3.list_buckets) for session in sessions] == [None, None]
    node.command("user", "disable", user.name)
    assert [code(session.s3.list_buckets) for session in sessions] == ["InvalidToken"] * 2
