"""Upgrades: the current program serves the data and the peer requests of each release.

The rolling upgrade runs only if TEST_OLD_BINARY is the path of a release's program: `cluster/test upgrade` builds one.
"""

import json
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from lib import copy_data, feature_data, frames
from lib.cluster import BINARY, QUICK, code, content, started, wait_until
from lib.dataset import ALICE
from lib.identities import Key
from lib.inventory import fingerprint, inventory
from lib.many_copies import copy_all, run_s5cmd, wait_until_nothing_is_left
from lib.receiver import Receiver
from lib.releases import BASE_PORT, RELEASES, release_ports, unpack

OLD_BINARY = os.environ.get("TEST_OLD_BINARY")
VERSIONS = sorted(path.stem for path in RELEASES.glob("*.jsonl"))
assert VERSIONS, f"no data of any release in {RELEASES}"


@pytest.fixture(params=VERSIONS)
def version(request):
    return request.param


@pytest.fixture
def upgraded(version, tmp_path):
    """Nodes of the current program with the data of a release; they collect garbage and search orphans."""
    unpack(version, tmp_path)
    with release_ports():
        yield from started(tmp_path, base_port=BASE_PORT, environment=QUICK)


def digests(lines):
    """Fingerprints of the current versions by key."""
    entries = [json.loads(line) for line in lines]
    return {entry["key"]: entry.get("sha256") for entry in entries if entry.get("latest")}


def complete(s3, bucket, upload):
    """Completes an upload; its metadata has the expected fingerprint."""
    name = {"Bucket": bucket, "Key": upload["Key"]}
    parts = s3.list_parts(**name, UploadId=upload["UploadId"])["Parts"]
    kept = ("PartNumber", "ETag", "ChecksumSHA256")
    parts = [{field: part[field] for field in kept if field in part} for part in parts]
    s3.complete_multipart_upload(**name, UploadId=upload["UploadId"], MultipartUpload={"Parts": parts})
    found = s3.get_object(**name)
    body = found["Body"].read()
    assert fingerprint(len(body), lambda a, b: body[a:b]) == found["Metadata"]["fingerprint"]


def change(clients):
    """Changes objects of the release; returns the changed keys with the keys whose content they have now."""
    first, second, third = clients

    def copy(s3, bucket, source, target, **options):
        s3.copy_object(Bucket=bucket, Key=target, CopySource={"Bucket": bucket, "Key": source}, **options)

    for upload in second.list_multipart_uploads(Bucket="uploads")["Uploads"]:
        complete(third, "uploads", upload)
    # The manifest of this source has the maximum number of references.
    copy(first, "copies", "source", "new-copy")
    first.delete_object(Bucket="copies", Key="source")
    copy(second, "copies", "survivor", "copy-000", StorageClass="REDUCED_REDUNDANCY")
    copy(third, "uploads", "many-parts", "source")
    second.rename_object(Bucket="objects", Key="noise-200", RenameSource="/objects/text")
    copy(third, "versions", "key", "hidden")
    return {
        "copies/new-copy": "copies/source",
        "copies/source": None,
        "copies/copy-000": "copies/survivor",
        "uploads/source": "uploads/many-parts",
        "objects/noise-200": "objects/text",
        "objects/text": None,
        "versions/hidden": "versions/key",
    }


def delete_everything(s3):
    for bucket in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]:
        pages = s3.get_paginator("list_object_versions").paginate(Bucket=bucket)
        found = [entry for page in pages for entry in page.get("Versions", []) + page.get("DeleteMarkers", [])]
        with ThreadPoolExecutor(8) as threads:
            list(
                threads.map(
                    lambda entry: s3.delete_object(Bucket=bucket, Key=entry["Key"], VersionId=entry["VersionId"]),
                    found,
                )
            )
        s3.delete_bucket(Bucket=bucket)


def test_data_of_a_release_is_read_and_changed(upgraded, version):
    expected = (RELEASES / f"{version}.jsonl").read_text().splitlines()
    assert inventory(upgraded) == expected

    access_key, secret_key = ALICE
    alice = upgraded.s3(2, access_key=access_key, secret_key=secret_key)
    assert [bucket["Name"] for bucket in alice.list_buckets()["Buckets"]] == ["alice"]
    alice.head_object(Bucket="copies", Key="source")  # Allowed by a grant.

    clients = [upgraded.s3(node, attempts=4) for node in (1, 2, 3)]
    # The layout of the release gets a code; its content stays replicated.
    wait_until(
        lambda: upgraded.command("code", "enable", "4+2", "--default", check=False).returncode == 0,
        "the code is enabled",
    )
    clients[0].create_bucket(Bucket="coded")
    clients[0].put_object(Bucket="coded", Key="new", Body=content(1, 1 << 20))
    changed = change(clients)
    upgraded.down()
    upgraded.up()
    lines = inventory(upgraded)
    before, after = digests(expected), digests(lines)
    assert {key: after.get(key) for key in changed} == {key: before.get(source) for key, source in changed.items()}
    missing = set(expected) - set(lines)
    untouched = [
        entry for entry in map(json.loads, missing) if "upload" not in entry and entry.get("key") not in changed
    ]
    assert untouched == []
    assert clients[1].get_object(Bucket="coded", Key="new")["Body"].read() == content(1, 1 << 20)

    # Chunks are deleted with their last reference: all references of the release were read correctly.
    delete_everything(clients[0])
    wait_until(lambda: upgraded.total("triolet_chunks_stored") == 0, "chunks without an object", within=120)


@pytest.mark.parametrize("release", [path.name.split(".features")[0] for path in RELEASES.glob("*.features.txt")])
def test_the_features_of_a_release_keep_their_data_and_finish_their_work(release, tmp_path):
    with feature_data.running(tmp_path, version=release) as cluster, Receiver(tmp_path) as receiver:
        assert feature_data.describe(cluster) == (RELEASES / f"{release}.features.txt").read_text().splitlines()
        s3, bob = cluster.s3(2, attempts=4), cluster.s3(3, 4, *feature_data.BOB)
        assert [code(bob.get_object, Bucket="coded", Key=key) for key in ("random", "text")] == [None, "AccessDenied"]
        for version in s3.list_object_versions(Bucket="locked", Prefix="COMPLIANCE")["Versions"]:
            name = {"Bucket": "locked", "Key": version["Key"], "VersionId": version["VersionId"]}
            assert code(s3.delete_object, **name) == "AccessDenied"

        cluster.command("snapshot", "rollback", "snapshots", "first", "--yes")
        assert [entry["Key"] for entry in s3.list_objects_v2(Bucket="snapshots")["Contents"]] == [
            "folder/first",
            "replaced",
        ]
        cluster.command("replication", "resume", "source")
        cluster.command("replication", "status", "source", "--wait")
        cluster.command("import", "finish", "imported")
        assert (
            len({s3.head_object(Bucket=bucket, Key="pending")["ETag"] for bucket in ("source", "target", "imported")})
            == 1
        )
        cluster.command("webhook", "set", "receiver", receiver.url)
        cluster.command("webhook", "resend", "source", "receiver")
        wait_until(lambda: [event.key for event in receiver.events()] == ["pending"], "the event is not delivered")


@pytest.mark.parametrize("release", [path.name.split(".copies")[0] for path in RELEASES.glob("*.copies.tar.xz")])
def test_an_object_with_thousands_of_copies_is_copied_renamed_extended_and_restored(release, tmp_path):
    with copy_data.running(tmp_path, version=release) as cluster:
        s3, root, body = cluster.s3(1, attempts=1), Key.root(cluster), copy_data.BODY
        name, source = {"Bucket": copy_data.BUCKET}, f"{copy_data.BUCKET}/{copy_data.SOURCE}"
        copy_all(cluster, root, source, range(500))
        s3.rename_object(**name, Key="renamed", RenameSource=f"/{copy_data.BUCKET}/00000")
        s3.put_object(**name, Key="00001", Body=b"more", WriteOffsetBytes=len(body))
        cluster.command("snapshot", "create", copy_data.BUCKET, "--name", "good")
        s3.delete_object(**name, Key=copy_data.SOURCE)
        cluster.command("snapshot", "rollback", copy_data.BUCKET, "good", "--yes", "--no-undo")
        found = [s3.get_object(**name, Key=key)["Body"].read() for key in (copy_data.SOURCE, "renamed", "00001")]
        assert found == [body, body, body + b"more"]

        cluster.command("snapshot", "delete", copy_data.BUCKET, "good", "--yes")
        run_s5cmd(cluster, root, [f"rm s3://{copy_data.BUCKET}/*"])
        wait_until_nothing_is_left(cluster, 240)


def test_a_directory_of_a_development_build_is_refused_and_left_untouched(fresh_cluster):
    cluster, data = fresh_cluster, fresh_cluster.data(1)
    cluster.down()

    def files():
        return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in data.rglob("*")}

    for text, message in [
        (None, "before release 0.2.0"),
        ("5", "before release 0.2.0"),
        ("200", "has format 200"),
        ("?", "damaged"),
    ]:
        (data / "format").write_text(text) if text else (data / "format").unlink()
        before = files()
        for command in (
            ["serve", "--config", cluster.directory / "n1/triolet.yaml"],
            ["salvage", data, "--to", cluster.directory / "out"],
        ):
            result = cluster.run(*map(str, command), check=False)
            assert (
                result.returncode == 5
                and message in result.stderr
                and "Nothing in the directory was changed" in result.stderr
            )
        assert files() == before
    (data / "format").write_text((cluster.data(2) / "format").read_text())
    cluster.up()


def test_recorded_frames_of_a_release_get_its_replies(version):
    exchanges = json.loads(frames.recording(version).read_text())
    assert exchanges
    replies = frames.replay(version, BINARY, exchanges)
    for exchange, reply in zip(exchanges, replies, strict=True):
        assert frames.is_expected(reply, exchange), (exchange, reply)


class Load:
    """Clients that put, copy, get, list and delete, each request on the next node in service.

    Only a request to a node that has left service meanwhile is retried; any other error ends the test.
    """

    def __init__(self, cluster):
        self.clients = {node: cluster.s3(node, attempts=1) for node in (1, 2, 3)}
        self.drained = None
        self.stopped = threading.Event()
        self.sizes = {}
        self.requests = []
        self.retried = []

    def call(self, operation, **arguments):
        nodes = list(self.clients.keys() - {self.drained})
        node = nodes[len(self.requests) % len(nodes)]
        self.requests.append(operation)
        try:
            response = getattr(self.clients[node], operation)(Bucket="rolling", **arguments)
            return response["Body"].read() if "Body" in response else response
        except Exception as error:
            if node != self.drained:
                raise
            self.retried.append(f"{operation}: {error}")
            return self.call(operation, **arguments)

    def run(self, size):
        while not self.stopped.is_set():
            key, source = f"{size}/{len(self.sizes)}/copy", f"{size}/source"
            body = content(key, size)
            self.call("put_object", Key=source, Body=body)
            self.call("copy_object", Key=key, CopySource=f"rolling/{source}")
            self.call("delete_object", Key=source)
            assert self.call("get_object", Key=key) == body, key
            listed = self.call("list_objects_v2", Prefix=key.removesuffix("copy"), Delimiter="/")
            assert [entry["Key"] for entry in listed["Contents"]] == [key]
            self.sizes[key] = size


@pytest.fixture
def old_cluster(tmp_path):
    yield from started(tmp_path, binary=OLD_BINARY)


@pytest.mark.on_request
@pytest.mark.skipif(not OLD_BINARY, reason="TEST_OLD_BINARY is not set")
def test_rolling_upgrade_under_load(old_cluster):
    cluster, load = old_cluster, Load(old_cluster)
    load.call("create_bucket")
    with ThreadPoolExecutor() as threads:
        workers = [threads.submit(load.run, size) for size in (100, 20_000, 300_000, 5_000_000)]

        def wait_for_objects():
            goal = len(load.sizes) + 60
            wait_until(
                lambda: len(load.sizes) >= goal or any(w.result() for w in workers if w.done()),
                "clients make no progress",
            )

        try:
            wait_for_objects()
            cluster.binary, cluster.environment = BINARY, QUICK
            for node in (1, 2, 3):
                program = cluster.process(node) / "exe"
                assert program.samefile(OLD_BINARY)
                load.drained = node
                os.kill(cluster.pid(node), signal.SIGTERM)
                wait_until(lambda: not program.exists(), f"n{node} does not stop")
                wait_for_objects()
                cluster.serve(node)
                wait_until(lambda: cluster.readiness(node) == "ready", f"n{node} is not ready")
                load.drained = None
                wait_for_objects()
        finally:
            load.stopped.set()
    for worker in workers:
        worker.result()
    print(f"{len(load.requests)} requests, {len(load.sizes)} objects, retried: {load.retried}")
    for key, size in load.sizes.items():
        assert load.call("get_object", Key=key) == content(key, size), key
