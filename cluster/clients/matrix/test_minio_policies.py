"""Generated policies and requests, sent to MinIO and to Triolet: docs/reference/mc-admin.md, "Policies".

POLICY_SEED and POLICY_PAIRS choose other pairs, and more of them.
"""

import collections
import fnmatch
import itertools
import json
import os
import random
import re
import subprocess
from importlib.metadata import version

import boto3
import policy_cases as cases
import pytest
from lib.cluster import new_key
from lib.fast import Refused
from lib.identities import allow, policy
from minio import MinioAdmin
from minio.credentials import StaticProvider
from minio.error import MinioAdminException
from policy_cases import GROUP, USER, Subject

SEED, PAIRS = int(os.environ.get("POLICY_SEED", 1)), int(os.environ.get("POLICY_PAIRS", 20_000))
REQUESTS_PER_POLICY = 25
NOTHING = [{"Effect": "Allow", "Action": ["admin:ServerInfo"]}]
ACCOUNT, SECRET = "account", "secret-of-a-user"


def admin_of(origin, *key):
    return MinioAdmin(endpoint=origin.removeprefix("http://"), credentials=StaticProvider(*key), secure=False)


class Store(Subject):
    def __init__(self, origin, mc, directory):
        super().__init__(origin)
        self.file = directory / "policy.json"
        self.admin = admin_of(origin, "admin", "password")
        self.admin.user_add(USER, SECRET)
        self.admin.group_add(GROUP, [USER])
        variables = {"HOME": str(directory), "MC_HOST_s": origin.replace("//", "//admin:password@")}
        words = ["admin", "user", "svcacct", "add", "s", USER, "--access-key", ACCOUNT, "--secret-key", SECRET]
        subprocess.run([mc, *words], env=variables, check=True, stdout=subprocess.DEVNULL)
        for name, holder in ("own", {"user": USER}), ("shared", {"group": GROUP}):
            self.set(name, NOTHING)
            self.admin.attach_policy([name], **holder)

    def set(self, name, statements):
        self.file.write_text(policy(*statements))
        self.admin.policy_add(name, str(self.file))

    def publish(self, statements):
        """Gives the bucket `data` a policy as an import leaves it, or none."""
        marked = [
            each | {"Principal": {"AWS": ["*"]}, "Sid": f"FromMinIO{number}"} for number, each in enumerate(statements)
        ]
        self.send(
            self.root, "PUT" if marked else "DELETE", "/data", {"policy": ""}, body=policy(*marked) if marked else ""
        )

    def sender(self, kind, narrowing):
        """No key, the user's own key, or a session or a service account with the statements `narrowing`."""
        if kind == "anonymous":
            return cases.AnonymousClient(self.origin)
        if kind == "user":
            return cases.client(self.origin, USER, SECRET)
        if kind == "session":
            keys = {"aws_access_key_id": USER, "aws_secret_access_key": SECRET}
            sts = boto3.client("sts", "us-east-1", endpoint_url=self.origin, **keys)
            new = sts.assume_role(
                RoleArn="arn:aws:iam::0:role/anything", RoleSessionName="test", Policy=policy(*narrowing)
            )
            return cases.client(
                self.origin, *(new["Credentials"][name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken"))
            )
        self.file.write_text(policy(*narrowing))
        self.admin.update_service_account(access_key=ACCOUNT, policy_file=str(self.file))
        return cases.client(self.origin, ACCOUNT, SECRET)


def valid_statements(generator, minio):
    while True:
        statements = cases.statements(generator)
        try:
            minio.set("trial", statements)
        except MinioAdminException:
            continue
        if len(policy(*statements)) < 1_800:
            return statements


def public_statements(generator, minio):
    while True:
        statements = cases.statements(generator, cases.RESOURCES_OF_BUCKET) + generator.choice(
            [[], [allow(["s3:*"], "data", "data/*")]]
        )
        try:
            minio.publish(statements)
            return statements
        except Refused:
            continue


def reason(kind, request, statements):
    """The row of the docs that explains why only Triolet refuses a request; None if there is none."""
    if kind == "anonymous" and "x-amz-object-lock-mode" in request.headers:
        return "a request without a key sets no retention"
    denied = [pattern for each in statements if each["Effect"] == "Deny" for pattern in each.get("Action", [])]
    has_other_action = re.search("Version|Acl|Website|Logging|Accelerate|RequestPayment|Cors", request.action)
    if has_other_action and any(fnmatch.fnmatchcase(f"s3:{request.action}", pattern) for pattern in denied):
        return "a Deny binds under the action of S3, too"
    if request.action == "ListBucketVersions" and any(each["Effect"] == "Deny" for each in statements):
        return "a Deny binds under the action of S3, too"
    conditions = json.dumps([each.get("Condition") for each in statements])
    has_object = "x-amz-copy-source" in request.headers or request.query.keys() & {
        "uploadId",
        "tagging",
        "attributes",
        "acl",
    }
    if has_object and re.search("ObjectTag|storage-class", conditions):
        return "a condition also has to hold for the object itself"
    return None


def prepare(generator, stores):
    """Gives both stores the same new policies; returns the kind of sender, its clients, its statements and the bucket's."""
    own, shared, narrowing = (valid_statements(generator, stores[0]) for _ in range(3))
    # MinIO refuses a session whose policy has NotAction (findings/minio-session-notaction.sh).
    narrowing = [each for each in narrowing if "Action" in each] or [allow(["s3:GetObject"])]
    kind = generator.choice(["user", "user", "session", "account", "anonymous"])
    shared = generator.choice([shared, NOTHING, [allow(["s3:*"])]])
    if kind != "user" and generator.random() < 0.5:
        own = [allow(["s3:*"])]
        narrowing = narrowing + generator.choice([[], own])
    # The bucket's policy is also there for some users, and must not concern them.
    public = public_statements(generator, stores[0]) if kind == "anonymous" or generator.random() < 0.2 else []
    for each in stores:
        each.set("own", own)
        each.set("shared", shared)
        each.publish(public)
    statements = public if kind == "anonymous" else own + shared + (narrowing if kind != "user" else [])
    return kind, [each.sender(kind, narrowing) for each in stores], statements, public


@pytest.mark.on_request
def test_generated_policies_allow_what_they_allow_in_minio(store, program, minio, start_triolet, tmp_path):
    """20,000 generated [policies and requests](mc-admin.md#policies), beside MinIO 2025-01-20"""
    store.note("minio-py", version("minio"))
    generator, counts, unexplained = random.Random(SEED), collections.Counter(), []
    with start_triolet(tmp_path / "own", TRIOLET_ENCRYPTION_KEY_FILE=new_key(tmp_path / "keys")) as origin:
        stores = [Store(each, program("minio-client"), tmp_path) for each in (minio, origin)]
        for _ in range(PAIRS // REQUESTS_PER_POLICY):
            kind, senders, statements, public = prepare(generator, stores)
            requests = iter(lambda: cases.request(generator), None)
            if public:
                requests = (each for each in requests if each.method == "GET" or "policy" not in each.query)
            if kind == "anonymous":
                requests = (each for each in requests if each.bucket == "data")
            for request in itertools.islice(requests, REQUESTS_PER_POLICY):
                theirs, ours = (each.outcome(sender, request) for each, sender in zip(stores, senders))
                if ours == theirs:
                    counts["denied in both" if ours in ("denied", set()) else "allowed in both"] += 1
                elif row := ours == "denied" and reason(kind, request, statements):
                    counts[row] += 1
                else:
                    unexplained.append([str(theirs), str(ours), kind, vars(request), statements])
            for sender in senders:
                sender.close()
    print(dict(counts))
    (tmp_path / "differences.json").write_text(json.dumps(unexplained))
    assert len(unexplained) == 0, f"MinIO, Triolet, sender, request and policies are in {tmp_path}/differences.json"
    assert min(counts["allowed in both"], counts["denied in both"]) > PAIRS // 4
