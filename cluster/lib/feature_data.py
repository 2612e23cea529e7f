"""Test data for upgrades from 0.3.0 on: what the optional features store, including work that is not done yet.

It is a cluster of its own, whose nodes have data disks and a key of encryption. It imports from itself and replicates to
itself, so that it needs no other store.
"""

import base64
import contextlib
import datetime
import json
import random
import shutil
import struct
import subprocess
import tarfile
import tempfile
from pathlib import Path

from .cluster import BINARY, QUICK, digest, started
from .dataset import text
from .disks import add_disks, start_again
from .identities import Key, allow, deny, policy, policy_file
from .inventory import CUSTOMER_KEY, inventory, line, optional
from .moves import add_remote
from .receiver import ALL_EVENTS, subscribe
from .releases import BASE_PORT, RELEASES, pack, release_ports, write_secrets
from .sites import accept, root_key

NODES = (1, 2, 3)
SETTINGS = QUICK | {
    # An example key, not secret.
    "TRIOLET_ENCRYPTION_STATIC_KEY": "default:" + base64.b64encode(bytes(range(32))).decode(),
    "TRIOLET_ENCRYPTION_CUSTOMER_KEYS_WITHOUT_TLS": "true",
}
# Example credentials, not secret.
BOB = ("EXAMPLEBOB", "example-secret-of-bob")
FAR_FUTURE = datetime.datetime(2100, 1, 1, tzinfo=datetime.UTC)


@contextlib.contextmanager
def running(directory, program=BINARY, version=None, recording="features"):
    """Three nodes with two data disks each: empty ones, or those that a release has recorded."""
    write_secrets(directory)
    options = {"base_port": BASE_PORT, "binary": program, "environment": SETTINGS, "keep_data": True}
    with release_ports(), contextlib.contextmanager(started)(directory, **options) as cluster:
        for node in NODES:
            cluster.kill(node)
            shutil.rmtree(cluster.data(node))
            cluster.disks[node] = [directory / f"n{node}/disk{number}" for number in (1, 2)]
            for disk in cluster.disks[node]:
                disk.mkdir()
        if recording == "features":
            cluster.node_environment[1] = {"TRIOLET_WEBSITE_LISTEN": f"127.0.0.1:{cluster.website_port(1)}"}
        if version:
            with tarfile.open(RELEASES / f"{version}.{recording}.tar.xz") as archive:
                archive.extractall(directory)
        start_again(cluster, *NODES)
        yield cluster


def write_content(cluster, s3):
    for node in NODES:
        add_disks(cluster, node)
    cluster.wait_for_keys()
    cluster.command("code", "enable", "4+2", "--no-default")
    s3.create_bucket(Bucket="coded")
    cluster.command("bucket", "set", "coded", "--code", "4+2")
    # Only objects above 256 KiB are coded.
    s3.put_object(Bucket="coded", Key="random", Body=random.Random(1).randbytes(270_000))
    s3.put_object(Bucket="coded", Key="text", Body=text(1, 9 << 20))

    cluster.command("bucket", "create", "encrypted", "--encrypt")
    for size in 100, 20_000:
        name, body = {"Bucket": "encrypted"}, text(size, size)
        s3.put_object(**name, Key=f"sse-s3/{size}", Body=body)
        s3.put_object(**name, Key=f"sse-kms/{size}", Body=body, ServerSideEncryption="aws:kms", SSEKMSKeyId="default")
        s3.put_object(**name, Key=f"sse-c/{size}", Body=body, **CUSTOMER_KEY)
        s3.copy_object(Bucket="coded", Key=f"copy-{size}", CopySource=f"encrypted/sse-s3/{size}")
    upload = {"Bucket": "encrypted", "Key": "open"}
    s3.upload_part(
        **upload, UploadId=s3.create_multipart_upload(**upload)["UploadId"], PartNumber=1, Body=text(2, 20_000)
    )

    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    for mode in "GOVERNANCE", "COMPLIANCE":
        s3.put_object(Bucket="locked", Key=mode, Body=mode, ObjectLockMode=mode, ObjectLockRetainUntilDate=FAR_FUTURE)
    s3.put_object(Bucket="locked", Key="held", Body="held", ObjectLockLegalHoldStatus="ON")
    # So many versions are moved to archive pages.
    for number in range(40):
        s3.put_object(Bucket="locked", Key="archived", Body=str(number))
    rule = {"DefaultRetention": {"Mode": "GOVERNANCE", "Years": 1}}
    s3.put_object_lock_configuration(
        Bucket="locked", ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", "Rule": rule}
    )


def write_snapshots_and_jobs(cluster, s3):
    s3.create_bucket(Bucket="snapshots")
    for seed, name in enumerate(["first", "second"]):
        for key in "replaced", f"folder/{name}":
            s3.put_object(Bucket="snapshots", Key=key, Body=text(seed, 20_000))
        cluster.command("snapshot", "create", "snapshots", "--name", name)
    cluster.command("fork", "create", "snapshots", "fork", "--snapshot", "first")
    move = [cluster.binary, "mv", "--recursive", "s3://snapshots/folder", "s3://snapshots/moved"]
    subprocess.run(move, env=Key.root(cluster).variables, check=True, capture_output=True)


def write_appends_and_planes(cluster, s3):
    """Writes logs that have grown by appends, a join of them, and numbers that are stored in byte planes."""
    s3.create_bucket(Bucket="appends")
    for bucket, key, sizes in [
        ("appends", "inline", [100] * 3),
        # So many small pieces are merged.
        ("appends", "merged", [20_000] + [300] * 80),
        ("appends", "pieces", [300_000] * 3),
        ("encrypted", "appended", [20_000] * 3),
    ]:
        for number, size in enumerate(sizes):
            s3.put_object(Bucket=bucket, Key=key, Body=text(number, size), WriteOffsetBytes=sum(sizes[:number]))
    names = [f"s3://appends/{key}" for key in ("inline", "pieces", "merged", "pieces", "joined")]
    subprocess.run([cluster.binary, "concat", *names], env=Key.root(cluster).variables, check=True, capture_output=True)

    numbers = random.Random(2)
    for code in "efd":
        weights = struct.pack(f"<10000{code}", *(numbers.gauss(0, 0.02) for _ in range(10_000)))
        s3.put_object(Bucket="appends", Key=f"planes/{code}", Body=weights)


def write_site(cluster, s3):
    """Publishes a site with a domain, and then uploads a draft."""
    s3.create_bucket(Bucket="site")
    cluster.command("website", "enable", "site", "--public")
    s3.put_object(Bucket="site", Key="index.html", Body="published", ContentType="text/html")
    cluster.command("website", "publish", "site")
    cluster.command("website", "add-domain", "site", "www.example.com")
    s3.put_object(Bucket="site", Key="index.html", Body="draft", ContentType="text/html")


def write_identities(cluster):
    secret = cluster.directory / "bob"
    secret.touch(0o600)
    secret.write_text(BOB[1])
    readers = policy_file(cluster, allow("s3:Get*", "coded/*"), deny("s3:GetObject", "coded/text"))
    for command in [
        f"key create --user bob --access-key {BOB[0]} --secret-file {secret}",
        f"key create --user carol --expires 20000d --policy-file {readers}",
        "user disable carol",
        f"policy set readers {readers}",
        f"policy set from-minio {readers} --minio",
        "group add team bob carol",
        "policy attach readers --group team",
        f"issuer set example https://issuer.example --client-secret-file {secret}",
        "role set staff --issuer example --audience triolet --claim groups=staff --policy readers",
        "quota set --bucket coded --bytes 1GiB",
    ]:
        cluster.command(*command.split())


def write_rollbacks_and_managed_users(cluster, s3):
    """Leaves a rollback whose key has failed as `WidensAccess`, one that restores rights, and a withdrawn user."""
    name, is_open = {"Bucket": "guarded", "Key": "a"}, {"StringEquals": {"s3:ExistingObjectTag/class": "open"}}
    s3.create_bucket(Bucket="guarded")
    denial = deny("s3:GetObjectAcl", "guarded/*", Principal="*", Condition=is_open)
    s3.put_bucket_policy(Bucket="guarded", Policy=policy(denial))
    s3.put_object(**name, Body=text(5, 20_000), Tagging="class=closed")
    cluster.command("snapshot", "create", "guarded", "--name", "old")
    s3.put_object(**name, Body=text(6, 20_000))
    rollback = ["snapshot", "rollback", "guarded", "old", "--yes"]
    refused = cluster.command(*rollback, check=False)
    assert refused.returncode == 1 and "--restore-rights" in refused.stdout + refused.stderr, refused
    cluster.command(*rollback, "--restore-rights")
    cluster.command("key", "grant", BOB[0], "guarded", "--snapshots")

    file = cluster.directory / "managed.json"
    for names in ["dora", "emil"], ["dora"]:
        users = [{"name": user, "policies": ["readers"]} for user in names]
        file.write_text(
            json.dumps({"format": 2, "keys": [], "buckets": [], "quotas": [], "identities": {"users": users}})
        )
        cluster.command("settings", "import", str(file), "--managed-as", "chart")


def write_pending_work(cluster, s3):
    """Leaves an event that no receiver takes, a key that a paused replication has not sent, and an open import."""
    s3.create_bucket(Bucket="source")
    s3.put_object(Bucket="source", Key="sent", Body=text(3, 20_000))
    add_remote(cluster, cluster.endpoint(1), accept(cluster, "target"), name="second")
    cluster.command("replication", "set", "source", "--to", "second/target", "--deletions", "--points")
    cluster.command("replication", "status", "source", "--wait")
    cluster.command("replication", "pause", "source")
    add_remote(cluster, cluster.endpoint(1), root_key(cluster), name="old")
    cluster.command("import", "old/source", "imported", "--yes")
    cluster.command("webhook", "set", "receiver", "http://127.0.0.1:9/", "--bucket", "source")
    subscribe(s3, "source", {"Id": "all", "QueueArn": "arn:aws:sqs:::receiver", "Events": ALL_EVENTS})
    s3.put_object(Bucket="source", Key="pending", Body=text(4, 20_000))


def describe_buckets(cluster, but=()):
    """The inventory, and a further line of JSON for the settings of each bucket and each object of a snapshot.

    Buckets whose names begin with `but` are left out."""
    s3, lines = cluster.s3(1, attempts=4), inventory(cluster, but)
    for bucket in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"] if not bucket["Name"].startswith(but)]:
        calls = [
            "bucket_encryption",
            "object_lock_configuration",
            "bucket_notification_configuration",
            "bucket_replication",
        ]
        lines.append(
            line(bucket=bucket, **{name: optional(getattr(s3, f"get_{name}"), Bucket=bucket) for name in calls})
        )
        for report in cluster.command("snapshot", "list", bucket, "--json").stdout.splitlines():
            snapshot = f"{bucket}--{json.loads(report)['name']}"
            for entry in s3.list_objects_v2(Bucket=snapshot)["Contents"]:
                body = s3.get_object(Bucket=snapshot, Key=entry["Key"])["Body"].read()
                lines.append(
                    line(key=f"{snapshot}/{entry['Key']}", modified=entry["LastModified"], sha256=digest(body))
                )
    return lines


def exported(cluster):
    cluster.command("settings", "export", str(cluster.directory / "export"))
    return json.loads((cluster.directory / "export").read_text())


def describe(cluster):
    """What `describe_buckets` finds, and a line for each kind of the cluster's settings."""
    lines, export = describe_buckets(cluster), exported(cluster)
    for domain in export.get("domains") or []:
        lines.append(line(**domain, page=cluster.visit(domain["domain"]).body.decode()))
    return lines + [line(**{part: export[part]}) for part in ("keys", "identities", "remotes", "webhooks", "quotas")]


def record(program, version):
    with tempfile.TemporaryDirectory() as name:
        with running(Path(name), program) as cluster:
            s3 = cluster.s3(1)
            write_content(cluster, s3)
            write_snapshots_and_jobs(cluster, s3)
            write_appends_and_planes(cluster, s3)
            write_site(cluster, s3)
            write_identities(cluster)
            write_rollbacks_and_managed_users(cluster, s3)
            write_pending_work(cluster, s3)
            lines = describe(cluster)
            for process in cluster.served.values():
                process.terminate()
                process.wait()
        pack(Path(name), RELEASES / f"{version}.features.tar.xz")
    (RELEASES / f"{version}.features.txt").write_text("".join(line + "\n" for line in lines))
