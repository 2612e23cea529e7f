"""Records a cluster of format 7 with all its features, in the middle of their work, for the test of the migration.

    cd cluster && ../.build-clients/venv/bin/python -m lib.format7_data PROGRAM

PROGRAM is built from the commit in Tests/Support/Releases/0.3.0~format7.commit; the commands here are its own.
"""

import base64
import json
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from . import feature_data
from .cloud import KEY, Cloud
from .cluster import Cluster, code, wait_until
from .dataset import text
from .moves import MIB, add_remote
from .receiver import ALL_EVENTS, subscribe
from .releases import BASE_PORT, RELEASES, pack
from .sites import root_key

VERSION = "0.3.0~format7"
# The recording names the address of the other store.
CLOUD_PORT = BASE_PORT + 90
TOKEN = "example-token-of-the-receiver"
SOURCE = {f"{number:02}": text(number, 20_000) for number in range(40)}
ROLLED_BACK_KEYS = 1_500


def fill(cloud: Cloud) -> None:
    """Gives the other store the objects that are imported."""
    for key, body in SOURCE.items():
        cloud.put(f"source/{key}", body)


def write_replications(cluster: Cluster, s3: Any, cloud: Cloud) -> None:
    """Two paused replications, with remote copies and each kind of pending change; `theirs` has failed."""
    add_remote(cluster, cluster.endpoint(1), root_key(cluster), name="self")
    s3.create_bucket(Bucket="target")
    s3.put_object(Bucket="target", Key="theirs", Body="theirs")
    cloud.put("target/theirs", b"theirs")
    for bucket, remote in ("to-triolet", "self"), ("to-cloud", "cloud"):
        s3.create_bucket(Bucket=bucket)
        cluster.command("replicate", bucket, "--to", f"{remote}/target", "--deletions")
        for key in "theirs", "kept", "replaced", "deleted", "tagged":
            s3.put_object(Bucket=bucket, Key=key, Body=text(1, 20_000))
        for key, status in (
            ("theirs", "FAILED"),
            *((key, "COMPLETED") for key in ("kept", "replaced", "deleted", "tagged")),
        ):
            wait_until(lambda: s3.head_object(Bucket=bucket, Key=key)["ReplicationStatus"] == status, "a replication")
        cluster.command("replication", "pause", bucket)
        s3.put_object(Bucket=bucket, Key="replaced", Body="new")
        s3.delete_object(Bucket=bucket, Key="deleted")
        s3.put_object_tagging(Bucket=bucket, Key="tagged", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
        s3.copy_object(Bucket=bucket, Key="copied", CopySource=f"{bucket}/kept")

    # A part that is copied in a replicated bucket names its source.
    for key, more in ("plain", {}), ("encrypted", {"ServerSideEncryption": "AES256"}):
        s3.put_object(Bucket="to-triolet", Key=f"whole-{key}", Body=text(2, 6 * MIB), **more)
        upload = {"Bucket": "to-triolet", "Key": f"open-{key}"}
        upload["UploadId"] = s3.create_multipart_upload(**upload, **more)["UploadId"]
        s3.upload_part_copy(**upload, PartNumber=1, CopySource=f"to-triolet/whole-{key}")


def write_events(cluster: Cluster, s3: Any) -> None:
    """A dead letter for the webhook `brief`, and an event that waits for `patient`."""
    token = cluster.directory / "token"
    token.touch(0o600)
    token.write_text(TOKEN)
    for name, retries in ("brief", "1s"), ("patient", "24h"):
        s3.create_bucket(Bucket=name)
        options = "--bucket", name, "--bearer-file", str(token), "--retry-for", retries
        cluster.command("webhook", "add", name, f"http://127.0.0.1:{CLOUD_PORT + 1}/{name}", *options)
        subscribe(s3, name, {"Id": "all", "QueueArn": f"arn:aws:sqs:::{name}", "Events": ALL_EVENTS})
        s3.put_object(Bucket=name, Key="event", Body="1")
    wait_until(lambda: "event" in cluster.command("events", "list", "brief", "brief").stdout, "a dead letter")


def interrupt_jobs(cluster: Cluster, s3: Any, cloud: Cloud) -> None:
    """Ends the nodes during an import and a rollback, whose buckets begin with `busy-`."""
    s3.create_bucket(Bucket="busy-rollback")
    keys = [str(number) for number in range(ROLLED_BACK_KEYS)]
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(lambda key: s3.put_object(Bucket="busy-rollback", Key=key, Body="good"), keys))
        cluster.command("snapshot", "create", "busy-rollback", "--name", "good")
        list(threads.map(lambda key: s3.delete_object(Bucket="busy-rollback", Key=key), keys))
    admin = ["--yes", "--admin", f"127.0.0.1:{BASE_PORT + 1}"]
    cloud.trait = lambda request: time.sleep(50) if (request.method, request.key) == ("GET", "39") else None
    commands = [subprocess.Popen([cluster.binary, "import", "cloud/source", "busy-import", *admin])]
    wait_until(lambda: code(s3.head_object, Bucket="busy-import", Key="00") is None, "the import")
    commands.append(subprocess.Popen([cluster.binary, "snapshot", "rollback", "busy-rollback", "good", *admin]))
    wait_until(lambda: s3.list_objects_v2(Bucket="busy-rollback", MaxKeys=1)["KeyCount"], "the rollback")
    for process in *cluster.served.values(), *commands:
        process.kill()
        process.wait()


def record(program: str) -> None:
    with tempfile.TemporaryDirectory() as name:
        with feature_data.running(Path(name), program, recording="work") as cluster, Cloud(CLOUD_PORT) as cloud:
            s3 = cluster.s3(1)
            feature_data.write_content(cluster, s3)
            feature_data.write_snapshots_and_jobs(cluster, s3)
            feature_data.write_identities(cluster)
            fill(cloud)
            add_remote(cluster, cloud.origin, KEY, name="cloud")
            cluster.command("import", "cloud/source", "imported", "--yes")
            write_replications(cluster, s3, cloud)
            write_events(cluster, s3)
            found = {
                "buckets": feature_data.describe_buckets(cluster),
                "export": feature_data.exported(cluster),
                "cloud": {
                    path: (headers, base64.b64encode(body).decode())
                    for path, (headers, body) in cloud.objects.items()
                    if path.startswith("target/")
                },
            }
            interrupt_jobs(cluster, s3, cloud)
        pack(Path(name), RELEASES / f"{VERSION}.work.tar.xz")
    (RELEASES / f"{VERSION}.work.json").write_text(json.dumps(found, indent=1) + "\n")


if __name__ == "__main__":
    record(sys.argv[1])
