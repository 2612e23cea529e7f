"""Copies, overwrites and deletes during node failures: afterwards every object has its expected content
through every pair of nodes, and deleting everything frees the disks.

STORM_KILLS sets its length: 3 with every change, 30 by hand (docs/internals/testing.md).
"""

import collections
import hashlib
import os
import random
import threading
import time

import pytest
from botocore.exceptions import BotoCoreError, ClientError
from lib.cluster import Cluster, content, digest, wait_until

KILLS = int(os.environ.get("STORM_KILLS", "3"))
# The clients complete so many operations before each kill, and again before the restart.
OPERATIONS = 50
WORKERS, SLOTS = 4, 6
BUCKET = "storm"
MIB = 1 << 20
# Preallocated space of a node (docs/decisions/0004-volumes.md).
PREALLOCATED = 64 * MIB
# Inline; one chunk; several chunks.
SIZES = [200, 20_000, 700_000, 9 * MIB]
WEIGHTS = [4, 4, 3, 1]
# Attempts at an operation before its outcome counts as unknown.
ATTEMPTS = 6
QUICK = {
    "TRIOLET_TUNING_RELEASE_GRACE": "1s",
    "TRIOLET_TUNING_COLLECTION_INTERVAL": "1s",
    "TRIOLET_TUNING_ORPHAN_INTERVAL": "1s",
    "TRIOLET_TUNING_ORPHAN_AGE": "10s",
    "TRIOLET_TUNING_REPAIR_INTERVAL": "10s",
}


class Unknown(Exception):
    """The outcome of an operation is unknown."""


class Bodies:
    """Possible contents by digest; they are generated again when needed."""

    def __init__(self):
        self.made = {}
        # Digests by ETag, recorded before the object is visible.
        self.by_etag = {}

    def new(self, seed, size):
        data = content(seed, size)
        self.note(data, lambda: content(seed, size), hashlib.md5(data).hexdigest())
        return data

    def note(self, data, make, etag=None):
        self.made[digest(data)] = make
        if etag:
            self.by_etag[etag] = digest(data)

    def of(self, hash):
        return self.made[hash]()


class Worker(threading.Thread):
    """Writes its own keys and copies from the keys of all workers.

    A retried write may take effect again later: its key is not used any more and replaced by a new
    one. A key of unknown content must have one of its possible contents.
    """

    def __init__(self, cluster, bodies, number, stop, others):
        super().__init__(name=f"worker {number}")
        self.clients = [cluster.s3(node, attempts=2) for node in range(1, cluster.nodes + 1)]
        self.bodies, self.number, self.stop = bodies, number, stop
        self.others = others
        self.random = random.Random(number)
        self.names = {slot: 0 for slot in range(SLOTS)}
        # Digests of this worker's keys; None for a deleted key.
        self.holds = {}
        # Possible digests of keys with unknown content.
        self.may_hold = {}
        self.counts = collections.Counter()
        self.failure = None
        self.turns = 0

    def key(self, slot):
        return f"w{self.number}/{slot}-{self.names[slot]}"

    def run(self):
        try:
            while not self.stop.is_set():
                self.turns += 1
                self.turn(self.turns)
        except Exception as failure:  # The test reports it.
            self.failure = failure

    def turn(self, turn):
        slot = self.random.randrange(SLOTS)
        key = self.key(slot)
        full = [other for other, hash in self.holds.items() if hash]
        kind = self.random.choice(["put", "copy", "copy", "foreign", "foreign", "self", "parts", "delete", "get"])
        if kind in ("self", "get") and not self.holds.get(key) or not full:
            kind = "put"
        before, self.tries = self.holds.get(key), 0
        try:
            self.holds[key] = getattr(self, f"do_{kind}")(turn, key, full)
            self.counts[kind] += 1
        except Unknown as unknown:
            self.counts["unknown"] += 1
            results = unknown.args[0]
            self.may_hold[key] = None if results is None else {before, *results}
            self.holds.pop(key, None)
        if self.tries > 1:
            self.names[slot] += 1

    def live(self):
        return {self.key(slot) for slot in range(SLOTS)}

    def attempt(self, operation, results=frozenset()):
        """Runs an operation with retries through other nodes."""
        first = self.random.randrange(len(self.clients))
        self.tries = max(self.tries, 1)
        for attempt in range(ATTEMPTS):
            try:
                return operation(self.clients[(first + attempt) % len(self.clients)])
            except ClientError as error:
                status = error.response["ResponseMetadata"]["HTTPStatusCode"]
                if status < 500:
                    raise
            except BotoCoreError:
                pass
            self.tries += 1
            self.counts["retried"] += 1
            time.sleep(0.1 * attempt)
        raise Unknown(results)

    def do_put(self, turn, key, _):
        size = self.random.choices(SIZES, WEIGHTS)[0] + turn % 50
        data = self.bodies.new(turn * WORKERS + self.number, size)
        self.attempt(lambda s3: s3.put_object(Bucket=BUCKET, Key=key, Body=data), {digest(data)})
        return digest(data)

    def do_copy(self, _, key, full):
        source = self.random.choice([other for other in full if other != key] or full)
        if source == key:
            return self.holds[key]
        mode = self.random.choice(["reference", "reference", "independent"])
        return self.copy(source, key, mode)

    def do_self(self, turn, key, _):
        return self.copy(key, key, "reference", MetadataDirective="REPLACE", Metadata={"turn": str(turn)})

    def do_foreign(self, _, key, __):
        """Copies a key of another worker; the ETag in the response identifies the copied version."""
        keys = sorted(self.random.choice(self.others).live() - {key})
        source = self.random.choice(keys)
        before = self.holds.get(key)
        try:
            answer = self.attempt(lambda s3: self.send_copy(s3, source, key), None)
        except ClientError as error:
            assert error.response["Error"]["Code"] == "NoSuchKey", f"{source} to {key}: {error}"
            if self.tries > 1:
                raise Unknown(None) from error
            return before
        if self.tries > 1:
            raise Unknown(None)  # The first attempt may have copied another version.
        return self.bodies.by_etag[answer["CopyObjectResult"]["ETag"].strip('"')]

    def copy(self, source, key, mode, **options):
        hash = self.holds[source]
        self.attempt(lambda s3: self.send_copy(s3, source, key, mode, **options), {hash})
        self.counts[mode] += 1
        return hash

    @staticmethod
    def send_copy(s3, source, key, mode="reference", **options):
        def ask(request, **_):
            request.headers["x-triolet-copy-mode"] = mode

        s3.meta.events.register_first("before-sign.s3.CopyObject", ask)
        try:
            source = {"Bucket": BUCKET, "Key": source}
            return s3.copy_object(Bucket=BUCKET, Key=key, CopySource=source, **options)
        finally:
            s3.meta.events.unregister("before-sign.s3.CopyObject", ask)

    def do_parts(self, turn, key, full):
        """Uploads an object of one new part and copied ranges of other objects."""
        own = self.bodies.new(turn * WORKERS + self.number, 5 * MIB + turn)
        large = [source for source in full if len(self.bodies.of(self.holds[source])) > 6 * MIB]
        ranges, pieces = [], [own]
        for source in large[:1]:
            whole = self.bodies.of(self.holds[source])
            first = self.random.randrange(MIB)
            ranges.append((source, first, first + 5 * MIB - 1))
            pieces.append(whole[first : first + 5 * MIB])
        source = self.random.choice(full)
        whole = self.bodies.of(self.holds[source])
        last = self.random.randrange(len(whole))
        ranges.append((source, 0, last))
        pieces.append(whole[: last + 1])
        data = b"".join(pieces)
        hash = digest(data)
        seed, hashes = turn * WORKERS + self.number, [self.holds[source] for source, _, _ in ranges]
        bounds = [(first, last) for _, first, last in ranges]

        def make():
            parts = [content(seed, 5 * MIB + turn)]
            for hash, (first, last) in zip(hashes, bounds):
                parts.append(self.bodies.of(hash)[first : last + 1])
            return b"".join(parts)

        created = self.attempt(lambda s3: s3.create_multipart_upload(Bucket=BUCKET, Key=key))
        name = {"Bucket": BUCKET, "Key": key, "UploadId": created["UploadId"]}
        etags = [self.attempt(lambda s3: s3.upload_part(**name, PartNumber=1, Body=own))["ETag"]]
        for number, (source, first, last) in enumerate(ranges, 2):
            answer = self.attempt(
                lambda s3: s3.upload_part_copy(
                    **name,
                    PartNumber=number,
                    CopySourceRange=f"bytes={first}-{last}",
                    CopySource={"Bucket": BUCKET, "Key": source},
                )
            )
            etags.append(answer["CopyPartResult"]["ETag"])
        # The ETag of a part copied by reference is not its MD5.
        sums = b"".join(bytes.fromhex(etag.strip('"')) for etag in etags)
        self.bodies.note(data, make, f"{hashlib.md5(sums).hexdigest()}-{len(etags)}")
        parts = [{"PartNumber": number, "ETag": etag} for number, etag in enumerate(etags, 1)]
        self.attempt(
            lambda s3: s3.complete_multipart_upload(**name, MultipartUpload={"Parts": parts}),
            {hash},
        )
        return hash

    def do_delete(self, _, key, __):
        self.attempt(lambda s3: s3.delete_object(Bucket=BUCKET, Key=key), {None})

    def do_get(self, _, key, __):
        answer = self.attempt(lambda s3: digest(s3.get_object(Bucket=BUCKET, Key=key)["Body"].read()))
        assert answer == self.holds[key], f"{key}: wrong content"
        return answer


def found(s3, key):
    """The digest of a key's content; None if it does not exist."""
    try:
        return digest(s3.get_object(Bucket=BUCKET, Key=key)["Body"].read())
    except ClientError as error:
        assert error.response["Error"]["Code"] == "NoSuchKey", f"{key}: {error}"
        return None


def check(cluster, bodies, workers, nodes):
    clients = [cluster.s3(node, attempts=2) for node in nodes]
    for worker in workers:
        certain = {key: {hash} for key, hash in worker.holds.items()}
        for number, (key, hashes) in enumerate(sorted((worker.may_hold | certain).items())):
            if hashes is None:
                hashes = {None, *bodies.made}
            hash = found(clients[number % len(nodes)], key)
            assert hash in hashes, f"{key} through n{nodes[number % len(nodes)]}"


def kill_in_turn(cluster, workers):
    """Kills one node after the other, each after all nodes are ready again."""

    def turns():
        assert [worker.failure for worker in workers if worker.failure] == []
        return sum(worker.turns for worker in workers)

    def wait_for_operations():
        goal = turns() + OPERATIONS
        wait_until(lambda: turns() >= goal, "the clients make no progress")

    for kill in range(KILLS):
        node = 1 + kill % cluster.nodes
        wait_for_operations()
        cluster.kill(node)
        wait_for_operations()
        cluster.restart(node)
        wait_until(
            lambda: all(cluster.readiness(node) == "ready" for node in range(1, cluster.nodes + 1)),
            "a killed node is not ready after its restart",
        )
    wait_for_operations()


def empty(cluster):
    """Deletes all objects and aborts all uploads."""
    s3 = cluster.s3(1, attempts=5)
    for page in s3.get_paginator("list_multipart_uploads").paginate(Bucket=BUCKET):
        for upload in page.get("Uploads", []):
            s3.abort_multipart_upload(Bucket=BUCKET, Key=upload["Key"], UploadId=upload["UploadId"])
    for page in s3.get_paginator("list_objects_v2").paginate(Bucket=BUCKET):
        for entry in page.get("Contents", []):
            s3.delete_object(Bucket=BUCKET, Key=entry["Key"])


def volume_bytes(cluster):
    """Disk space of the volumes of all nodes, in bytes."""
    return sum(
        path.stat().st_blocks * 512
        for node in range(1, cluster.nodes + 1)
        for path in cluster.data(node).rglob("volume-*")
    )


@pytest.fixture
def storm_cluster(tmp_path):
    cluster = Cluster(tmp_path / "storm", environment=QUICK)
    try:
        cluster.up()
        yield cluster
    finally:
        cluster.down()


@pytest.mark.soak
def test_a_storm_of_copies_and_kills(storm_cluster):
    cluster, bodies = storm_cluster, Bodies()
    cluster.s3(1).create_bucket(Bucket=BUCKET)
    stop = threading.Event()
    workers = []
    for number in range(WORKERS):
        workers.append(Worker(cluster, bodies, number, stop, workers))
    for worker in workers:
        worker.start()
    try:
        kill_in_turn(cluster, workers)
    finally:
        stop.set()
        for worker in workers:
            worker.join(timeout=300)
    counts = sum((worker.counts for worker in workers), collections.Counter())
    print(f"{KILLS} kills: {dict(sorted(counts.items()))}; {volume_bytes(cluster) >> 20} MiB of volumes")
    assert [worker.failure for worker in workers if worker.failure] == []
    assert counts["copy"] > 0 and counts["parts"] > 0

    # Every pair of nodes has all objects.
    for away in range(1, cluster.nodes + 1):
        nodes = [node for node in range(1, cluster.nodes + 1) if node != away]
        cluster.kill(away)
        check(cluster, bodies, workers, nodes)
        cluster.restart(away)
        wait_until(lambda: cluster.readiness(away) == "ready", f"n{away} is not ready")

    empty(cluster)
    wait_until(lambda: cluster.total("triolet_chunks_stored") == 0, "chunks without an object", within=180)
    wait_until(lambda: volume_bytes(cluster) <= cluster.nodes * PREALLOCATED, "the disk space is not freed")
    print(f"all deleted: no chunk, {volume_bytes(cluster) >> 20} MiB of volumes")
    cluster.s3(2).delete_bucket(Bucket=BUCKET)
