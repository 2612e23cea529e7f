"""Keys with very many versions or uploads, and lists over very many deleted objects.

MANY_VERSIONS sets the size: 1,200 with every change, 100,000 by hand. With `-s` the tests print the times of
docs/reports/versions.md.
"""

import os
import re
import subprocess
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from statistics import median

import pytest
from lib.cluster import content, started, wait_until
from lib.fast import FastClient
from lib.rows import change_rows

COUNT = int(os.environ.get("MANY_VERSIONS", "1200"))
BUCKET = "many"
# Bytes before the content of a row.
SEAL = 5
SETTINGS = {
    "TRIOLET_TUNING_RELEASE_GRACE": "1s",
    "TRIOLET_TUNING_COLLECTION_INTERVAL": "1s",
    "TRIOLET_LIFECYCLE_DAY": "1s",
}


@pytest.fixture
def plain(tmp_path):
    for cluster in started(tmp_path / "cluster", environment=SETTINGS):
        cluster.s3(1).create_bucket(Bucket=BUCKET)
        yield cluster


@pytest.fixture
def versioned(plain):
    plain.s3(1).put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    return plain


def client(cluster, node=1):
    return FastClient(cluster.host(node), cluster.keys())


def in_parallel(cluster, work, items):
    """Calls `work(client, item)` on 16 connections to the first node."""
    own, keys = threading.local(), cluster.keys()

    def connect():
        own.client = FastClient(cluster.host(1), keys)

    with ThreadPoolExecutor(16, initializer=connect) as threads:
        return list(threads.map(lambda item: work(own.client, item), items))


def timed(times, work, *arguments):
    start = time.perf_counter()
    result = work(*arguments)
    times.append(time.perf_counter() - start)
    return result


def body(number):
    return content(number, 65_536 if number % 2 else 100)


def elements(name, document):
    return re.findall(f"<{name}>([^<]*)</{name}>", document.decode())


def listed(s3, kind):
    """All ids of the key `key`; `kind` is "Version" or "Upload"."""
    ids, parameters = [], {f"{kind.lower()}s": "", "prefix": "key"}
    while True:
        page = s3.list(BUCKET, **parameters)
        ids += elements(f"{kind}Id", page)
        if elements("IsTruncated", page) == ["false"]:
            return ids
        parameters |= {"key-marker": "key", f"{kind.lower()}-id-marker": ids[-1]}


def delete(s3, entries):
    """DeleteObjects of (key, version id or None)."""
    for start in range(0, len(entries), 1000):
        objects = "".join(
            f"<Object><Key>{key}</Key>{f'<VersionId>{version}</VersionId>' if version else ''}</Object>"
            for key, version in entries[start : start + 1000]
        )
        document = f"<Delete><Quiet>true</Quiet>{objects}</Delete>".encode()
        assert elements("Message", s3.request("POST", f"/{BUCKET}", {"delete": ""}, document)) == []


def check_empty(cluster):
    """No chunk is left, and no row of an object, an upload or a manifest but tombstones."""
    start = time.monotonic()
    wait_until(lambda: cluster.total("triolet_chunks_stored") == 0, "chunks stay", within=1800)
    print(f"no chunks after {time.monotonic() - start:.0f} s more")
    cluster.wait_for_steps("collect-garbage", 4)
    wait_until(lambda: cluster.total("triolet_garbage_waiting_rows") == 0, "garbage stays")
    cluster.down()
    live = []
    for node in (1, 2, 3):
        change_rows(cluster.data(node), lambda key, row: live.append(key) if key[0] < 0x40 and is_live(row) else None)
    assert [key for key in set(live) if live.count(key) > 1] == []


def is_live(row):
    """Whether a sealed row has a value other than a tombstone (docs/format/metadata.md)."""
    return any(row[SEAL + 16 : SEAL + 32]) and not row[SEAL + 33] & 1


@pytest.mark.slow
def test_versions_are_listed_read_and_deleted(versioned):
    s3, compared = client(versioned), min(1000, COUNT // 10)
    ids = [s3.put(BUCKET, "key", body(number)) for number in range(COUNT - compared)]
    short = [s3.put(BUCKET, "short", body(number)) for number in range(20)]
    many, few = [], []
    for number in range(COUNT - compared, COUNT):
        ids.append(timed(many, s3.put, BUCKET, "key", body(number)))
        short.append(timed(few, s3.put, BUCKET, "short", body(number)))
        delete(s3, [("short", short.pop(0))])
    for first, size in enumerate(("100 B", "64 KiB")):
        one, other = median(many[first::2]), median(few[first::2])
        print(f"PUT {size}: {one * 1e3:.2f} ms with {COUNT} versions, {other * 1e3:.2f} ms with 20: {one / other:.2f}")

    other, times = client(versioned, 2), []
    assert timed(times, listed, other, "Version") == ids[::-1]
    for number in (start + odd for start in range(0, COUNT, COUNT // 100) for odd in (0, 1)):
        assert timed(times, other.request, "GET", f"/{BUCKET}/key", {"versionId": ids[number]}) == body(number)
    timed(times, delete, other, [("key", version) for version in reversed(ids)])
    print(
        f"listed in {times[0]:.1f} s, GET by id {median(times) * 1e3:.2f} ms, deleted {COUNT / times[-1]:.0f} a second"
    )
    delete(other, [("short", version) for version in short])
    check_empty(versioned)


def test_versions_of_many_writers_expire(versioned):
    times = []
    ids = timed(times, in_parallel, versioned, lambda s3, number: s3.put(BUCKET, "key", body(number)), range(COUNT))
    s3 = client(versioned, 3)
    assert sorted(listed(s3, "Version")) == sorted(ids)
    rule = {
        "Status": "Enabled",
        "Filter": {},
        "Expiration": {"Days": 1},
        "NoncurrentVersionExpiration": {"NoncurrentDays": 1},
    }
    versioned.s3(1).put_bucket_lifecycle_configuration(Bucket=BUCKET, LifecycleConfiguration={"Rules": [rule]})

    def is_empty():
        return not elements("Key", s3.list(BUCKET, **{"versions": "", "max-keys": "1"}))

    timed(times, wait_until, is_empty, "versions do not expire", 600)
    print(f"16 writers: {COUNT / times[0]:.0f} PUTs a second; expired {COUNT / times[1]:.0f} a second")
    check_empty(versioned)


def create_upload(s3, _=None):
    named = {"amz-sdk-invocation-id": str(uuid.uuid4())}
    return elements("UploadId", s3.request("POST", f"/{BUCKET}/key", {"uploads": ""}, headers=named))[0]


def test_open_uploads_of_one_key(plain):
    times = []
    ids = timed(times, in_parallel, plain, create_upload, range(COUNT // 10))
    assert timed(times, listed, client(plain, 2), "Upload") == sorted(set(ids)) == sorted(ids)
    print(f"{len(ids)} uploads created in {times[0]:.1f} s, listed in {times[1]:.2f} s")
    in_parallel(plain, lambda s3, upload: s3.request("DELETE", f"/{BUCKET}/key", {"uploadId": upload}), ids)
    plain.s3(3).delete_bucket(Bucket=BUCKET)


def test_lists_skip_objects_and_tombstones(plain):
    keys = [f"{number:06}" for number in range(COUNT)]
    in_parallel(plain, lambda s3, key: s3.put(BUCKET, key, b"x"), [*keys, "last"])
    s3 = client(plain)
    upload = create_upload(s3)

    def rows_read_by_a_list():
        before = plain.total("triolet_node_list_rows_read_total")
        assert elements("UploadId", s3.list(BUCKET, uploads="")) == [upload]
        return plain.total("triolet_node_list_rows_read_total") - before

    # The third replica may store the upload, or read it for a list, after the client's response.
    wait_until(lambda: rows_read_by_a_list() == 3, "a list does not read one row of each replica")

    plain.kill(3)
    times = []
    timed(times, delete, s3, [(key, None) for key in keys])
    wait_until(
        lambda: all(plain.node_total(node, "triolet_tombstones_settled_total") >= COUNT for node in (1, 2)),
        "the tombstones are not settled",
    )
    before = plain.node_total(1, "triolet_meta_rounds_total", phase="scan")
    assert elements("Key", timed(times, s3.request, "GET", f"/{BUCKET}", {"max-keys": "1"})) == ["last"]
    rounds = plain.node_total(1, "triolet_meta_rounds_total", phase="scan") - before
    print(
        f"deleted {COUNT / times[0]:.0f} keys a second; then max-keys=1: {rounds:.0f} rounds, {times[1] * 1e3:.0f} ms"
    )
    assert 1 <= rounds <= 3


def test_state_and_lock_file_of_terraform(versioned):
    """The requests of `terraform apply` with `use_lockfile`."""
    s3, rounds, times = client(versioned), COUNT // 20, []
    state, lock = f"/{BUCKET}/key", f"/{BUCKET}/lock"

    def request(method, path, body=b"", **headers):
        return s3.request(method, path, body=body, headers={"amz-sdk-invocation-id": str(uuid.uuid4()), **headers})

    def apply(old, new):
        request("PUT", lock, new[:200], **{"if-none-match": "*"})
        s3.list(BUCKET, prefix="env:/")
        assert request("GET", state) == old
        request("PUT", state, new)
        assert request("GET", lock) == new[:200]
        request("DELETE", lock)

    request("PUT", state, content(0, 300_000))
    for number in range(rounds):
        timed(times, apply, content(number, 300_000), content(number + 1, 300_000))
    first, last = sum(times[:100]), sum(times[-100:])
    print(f"{rounds} rounds: the first 100 {first:.2f} s, the last {last:.2f} s: {last / first:.2f}")
    assert len(listed(s3, "Version")) == rounds + 1


def test_restic_prunes_a_versioned_bucket(versioned, tmp_path):
    variables = (
        os.environ
        | versioned.keys()
        | {
            "RESTIC_REPOSITORY": f"s3:{versioned.endpoint(1)}/{BUCKET}",
            "RESTIC_PASSWORD": "example",
        }
    )

    def restic(*arguments):
        return subprocess.check_output(["restic", "--no-cache", *arguments], env=variables, text=True)

    restic("init")
    for number in range(2):
        (tmp_path / "file").write_bytes(content(number, COUNT * 1000))
        restic("backup", str(tmp_path / "file"))
    restic("forget", "--keep-last", "1", "--prune")
    assert "no errors were found" in restic("check", "--read-data")
    assert versioned.s3(2).list_object_versions(Bucket=BUCKET, Prefix="data/")["DeleteMarkers"]
