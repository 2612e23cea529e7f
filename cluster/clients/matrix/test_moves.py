"""Moves from real stores and replication to them, judged by real clients. MinIO and Garage come from conda-forge, which needs `micromamba`."""

import base64
import contextlib
import datetime
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import other_stores
import pyarrow
import pytest
from lib.cluster import REPOSITORY, code, content, new_key, started
from lib.identities import Key
from lib.moves import MIB, Move, Tap, add_remote, client, rclone_remote
from lib.sites import Link, Pair
from store import Program, Store

deltalake = pytest.importorskip("deltalake")
PEERS = {"Garage": other_stores.Garage, "SeaweedFS": other_stores.SeaweedFS}
VERSIONS = {
    "Triolet": "0.4.0",
    "MinIO": "2025-01-20",
    "Garage": other_stores.GARAGE_VERSION,
    "SeaweedFS": other_stores.SEAWEEDFS_VERSION,
}


@pytest.fixture(params=["Triolet", *(pytest.param(name, marks=pytest.mark.on_request) for name in ("MinIO", *PEERS))])
def source(request, tmp_path):
    """The name, the origin and the key of a store. The test's node gets the `cluster` of a Triolet."""
    name = request.param
    if name == "MinIO":
        yield name, request.getfixturevalue("minio"), ("admin", "password")
    elif name == "Triolet":
        for cluster in started(tmp_path / "old", nodes=1):
            root, request.node.cluster = Key.root(cluster), cluster
            yield name, cluster.endpoint(1), (root.access_key, root.secret_key)
    else:
        if name == "Garage" and not shutil.which("micromamba"):
            pytest.skip("micromamba is not installed")
        peer = PEERS[name](tmp_path)
        with contextlib.ExitStack() as stack:
            stack.callback(peer.stop)
            peer.start()
            yield name, peer.endpoints()[0], peer.keys()


class Side:
    """The variables of clients for one of the two stores."""

    def __init__(self, origin, key):
        self.origin = origin
        self.options = {
            "AWS_ENDPOINT_URL": origin,
            "AWS_ACCESS_KEY_ID": key[0],
            "AWS_SECRET_ACCESS_KEY": key[1],
            "AWS_REGION": "us-east-1",
            "AWS_ALLOW_HTTP": "true",
        }
        self.remote = rclone_remote(origin, key)

    def variables(self):
        return self.options | {"AWS_DEFAULT_REGION": "us-east-1", "RESTIC_PASSWORD": "password"}

    def restic(self, program, directory, bucket, *arguments):
        return Program(self, directory, program("restic"))(
            "--no-cache", "-r", f"s3:{self.origin}/{bucket}/backup", *arguments
        )

    def append(self, table, number):
        deltalake.write_deltalake(table, pyarrow.table({"n": [number]}), mode="append", storage_options=self.options)

    def rows(self, table, time):
        found = deltalake.DeltaTable(table, storage_options=self.options)
        found.load_as_version(time)
        return sorted(found.to_pyarrow_table()["n"].to_pylist())


def test_move(source, fresh_cluster, program, tmp_path, record_property):
    """[Import](../reference/import.md) with a killed node and an outage: `rclone check`, `aws s3 sync`, `restic check`, time travel"""
    name, origin, key = source
    store = Store(fresh_cluster, "moves", record_property)
    store.note(f"{name} as a source", VERSIONS[name])
    old, new = Side(origin, key), Side(store.endpoint(), (store.access_key, store.secret_key))
    (tmp_path / "files").mkdir()
    with Tap(origin) as tap:
        move = Move(fresh_cluster, tap, key)
        bucket, table = move.bucket, f"s3://{move.bucket}/table"

        def restic(side, *arguments):
            return side.restic(program, tmp_path, bucket, *arguments)

        def sync(side, *places):
            return Program(side, tmp_path, program("aws"))("s3", "sync", *places)

        for file, size in {"a b+c%20": 10, "caf\u00e9": 20_000, "empty": 0, "parts": 9 * MIB}.items():
            (tmp_path / "files" / file).write_bytes(content(size, size))
        # With MinIO an upload beside that of an empty file has got an answer without an ETag.
        sync(old, "files", f"s3://{bucket}/files", "--exclude", "empty")
        sync(old, "files", f"s3://{bucket}/files")
        restic(old, "init")
        restic(old, "backup", "files")
        for number in range(4):
            old.append(table, number)
        move.put("described", Metadata={"a": "b"}, Tagging="k=v", ContentType="text/x", ChecksumAlgorithm="SHA256")
        move.upload("gaps", {1: 5 * MIB, 3: 5 * MIB + 1, 7: 9})
        sync(old, f"s3://{bucket}/table", "download")

        report = move.run_with_faults()
        assert (report.problems, report.copied_keys) == ({}, len(move.listed(move.old)))
        assert report.verified_by_md5 == report.copied_keys
        assert move.finish("--trust-lists").unchanged_keys == report.copied_keys

    move.assert_equal()
    Program(new, tmp_path, program("rclone"))("check", "--download", old.remote + bucket, new.remote + bucket)
    assert sync(new, "files", f"s3://{bucket}/files") == sync(new, f"s3://{bucket}/table", "download") == ""
    assert "no errors" in restic(new, "check", "--read-data")
    commits = [time for key, (*_, time) in move.listed(move.old).items() if key.endswith(".json")]
    for time in commits + [time - datetime.timedelta(milliseconds=1) for time in commits]:
        assert new.rows(table, time) == old.rows(table, time)


@pytest.mark.on_request
def test_pages(source, fresh_cluster, record_property):
    """Import of several pages of keys, and of a key whose versions fill more than one"""
    name, origin, key = source
    Store(fresh_cluster, "moves", record_property).note(f"{name} as a source", VERSIONS[name])
    with Tap(origin) as tap, ThreadPoolExecutor(8) as pool:
        move = Move(fresh_cluster, tap, key)
        # Stores that list folders first have these in another order than S3.
        keys = [f"{number}{end}" for number in range(350) for end in ("/x", "-x", "!/y z")]
        if name != "Garage":
            move.keep_versions()
            for number in range(1020):
                move.put("200-x", body=str(number))
        list(pool.map(move.put, keys))
        for deleted in keys[::100]:
            move.old.delete_object(**move.at(deleted))
        move.put(keys[0])
        move.run("--versions")
        report = move.finish("--trust-lists")
        assert (report.copied_keys, report.problems, report.unchanged_keys) == (
            0,
            {},
            1040 if name == "Garage" else 1050,
        )
        assert move.listed(move.new) == move.listed(move.old)
        if name != "Garage":
            move.assert_equal_history()


@pytest.mark.on_request
def test_neighbours(source, fresh_cluster, record_property):
    """Import of a folder whose neighbour `logs-old/` fills a page, after the source has lost its cached list"""
    name, origin, key = source
    Store(fresh_cluster, "moves", record_property).note(f"{name} as a source", VERSIONS[name])

    def forget(found):
        marker, tag, _ = base64.b64decode(found[1]).partition(b"[minio_cache:v2")
        return b"<NextContinuationToken>" + base64.b64encode(marker + tag + b"]")

    with Tap(origin) as tap, ThreadPoolExecutor(8) as pool:
        move = Move(fresh_cluster, tap, key)
        keys = ["logs0", "z", *(f"{folder}/{number}" for folder in ("logs-old", "logs") for number in range(1100))]
        list(pool.map(move.put, keys))
        if name != "SeaweedFS":
            move.begin_live()
            assert list(move.listed(move.new)) == sorted(keys)
        if name == "MinIO":
            token = re.compile(b"<NextContinuationToken>([^<]+)")
            tap.tamper = lambda answer: setattr(answer, "body", token.sub(forget, answer.body))
        assert move.run().copied_keys == len(keys)
        if name != "Garage":
            move.keep_versions()
            assert move.run("with-versions", "--versions").copied_keys == len(keys)


@pytest.mark.on_request
def test_live_lists(source, fresh_cluster, record_property):
    """Lists during a live import equal those of an ordinary bucket; SeaweedFS is refused"""
    name, origin, key = source
    Store(fresh_cluster, "moves", record_property).note(f"{name} as a source", VERSIONS[name])
    with Tap(origin) as tap:
        move = Move(fresh_cluster, tap, key)
        if name == "SeaweedFS":
            assert "does not list its keys in order" in move.command(move.source, "--live", "--yes", status=1)
        else:
            move.assert_merged_lists(queries=300)


@pytest.mark.parametrize(
    "source",
    ["Triolet", *(pytest.param(name, marks=pytest.mark.on_request) for name in ("MinIO", "Garage"))],
    indirect=True,
)
def test_live_move(source, fresh_cluster, program, tmp_path, record_property):
    """restic and a Delta writer work through a [live import](../reference/import.md#live-imports), its finish and a killed node"""
    name, origin, key = source
    store = Store(fresh_cluster, "moves", record_property)
    store.note(f"{name} as a source", VERSIONS[name])
    old, new = Side(origin, key), Side(fresh_cluster.endpoint(3), (store.access_key, store.secret_key))
    with Tap(origin) as tap, ThreadPoolExecutor(2) as pool:
        move = Move(fresh_cluster, tap, key)
        table = f"s3://{move.bucket}/table"

        def restic(side, *arguments):
            output = side.restic(program, tmp_path, move.bucket, *arguments)
            assert "retrying" not in output
            return output

        def back_up(side, number):
            (tmp_path / "file").write_bytes(content(0, 9 * MIB) + content(number, MIB))
            restic(side, "backup", "file")

        def finish():
            fresh_cluster.kill(2)
            move.finish("--trust-lists", "--bandwidth", "3MiB", "--no-wait")
            fresh_cluster.restart(2)
            first = fresh_cluster.command("import", "status", move.bucket, "--watch", "--json", node=1, check=False)
            # A node that returns during the search for lost content voids that search, and the finish asks for another.
            if "during the search for lost content" in first.stdout:
                return move.finish("--trust-lists")
            return move.status("--watch")

        restic(old, "init")
        back_up(old, 1)
        for number in range(3):
            old.append(table, number)
        before = move.listed(move.old)
        move.begin_live()
        assert "no errors" in restic(new, "check", "--read-data")
        back_up(new, 2)
        new.append(table, 3)
        ending = pool.submit(finish)
        pruning = pool.submit(lambda: (back_up(new, 3), restic(new, "forget", "--keep-last", "1", "--prune")))
        commits = 4
        while not ending.done():
            new.append(table, commits)
            commits += 1
        pruning.result()
        assert ending.result().failed_keys == 0
        tap.is_cut = True
        assert "no errors" in restic(new, "check", "--read-data")
        assert new.rows(table, commits - 1) == list(range(commits))
        after = move.listed(move.new)
        assert all(after[key] == entry for key, entry in before.items() if key.startswith("table/"))
        assert sum(key.startswith("backup/snapshots/") for key in after) == 1
        assert move.listed(move.old) == before


def key_of_the_tutorial(program, origin, bucket, directory):
    """Gives a MinIO a user with the policy of docs/tutorials/second-site.md."""
    page = (REPOSITORY / "docs/tutorials/second-site.md").read_text()
    (directory / "policy").write_text(re.search(r"```json\n(.*?)```", page, re.DOTALL)[1].replace("backups", bucket))
    variables = {"MC_HOST_site2": origin.replace("//", "//admin:password@"), "HOME": str(directory)}
    for line in (
        "user add site2 site1 password",
        "policy create site2 send policy",
        "policy attach site2 send --user site1",
    ):
        subprocess.run([program("minio-client"), "admin", *line.split()], cwd=directory, env=variables, check=True)
    return "site1", "password"


@pytest.mark.on_request
def test_replication(source, tmp_path, record_property, request):
    """[Replication](../reference/replication.md): conflicts, encryption; `rclone check` after two minutes without a link and a killed node"""
    name, origin, key = source
    settings = {"TRIOLET_ENCRYPTION_KEY_FILE": new_key(tmp_path / "keys")}
    with contextlib.contextmanager(started)(tmp_path / "first", environment=settings) as cluster, Link(origin) as link:
        Store(cluster, "probes", record_property).note(f"{name} as a target", VERSIONS[name])
        target = getattr(request.node, "cluster", key)
        pair = Pair(cluster, link, target)
        if name != "Garage":
            pair.keep_versions()
        if name == "MinIO":
            weak = key_of_the_tutorial(request.getfixturevalue("program"), origin, pair.bucket, tmp_path)
            pair.remote = add_remote(cluster, link.origin, weak)
        pair.start("--deletions")
        for body in "12":
            for written in "kept", "edited", "gone", "a b+\u00e9%":
                pair.put(written, body, Metadata={"a": "b"}, Tagging="t=a%20b")
            pair.upload("parts", {1: 5 * MIB, 2: int(body)}, ChecksumAlgorithm="CRC32")
            assert pair.settle() == {}
        assert pair.there.head_object(**pair.at("parts"))["ETag"] == pair.here.head_object(**pair.at("parts"))["ETag"]

        # Both writes of the target's client take the metadata of a replica along.
        pair.there.copy_object(**pair.at("copied"), CopySource=pair.at("kept"))
        pair.there.put_object(
            **pair.at("edited"), Body="x", Metadata=pair.there.head_object(**pair.at("edited"))["Metadata"]
        )
        pair.put("copied")
        pair.here.delete_objects(Bucket=pair.bucket, Delete={"Objects": [{"Key": "edited"}, {"Key": "gone"}]})
        pair.here.put_object_tagging(**pair.at("kept"), Tagging={"TagSet": [{"Key": "t", "Value": "new"}]})
        pair.put("secret", ServerSideEncryption="AES256")
        pair.upload("secret-parts", {1: 5 * MIB, 2: 1}, ServerSideEncryption="AES256")
        pair.put("folder/")
        pair.put("../out")
        pair.settle()
        pair.command("release", "--yes")
        problems = pair.settle()
        assert pair.compare() == problems
        for secret in "secret", "secret-parts":
            if name == "MinIO":
                assert pair.there.head_object(**pair.at(secret))["ServerSideEncryption"] == "AES256"
            else:
                assert problems.pop(secret) == "Refused" and secret not in pair.keys(pair.there)
        unsupported = dict.fromkeys([] if name == "Triolet" else ["folder/", "../out"], "UnsupportedKey")
        assert problems == {"copied": "Conflict", "edited": "Conflict"} | unsupported
        assert "gone" not in pair.keys(pair.there)
        if name != "Garage":
            pair.put("gone", "3")
            pair.settle()
            assert pair.versions("gone") == list("12123" if name == "SeaweedFS" else "123")
            assert pair.there.get_object_tagging(**pair.at("kept"))["TagSet"][0]["Value"] == "new"
        if name == "MinIO":
            oldest = pair.there.list_object_versions(Bucket=pair.bucket, Prefix="gone")["Versions"][-1]["VersionId"]
            assert code(client(origin, weak).delete_object, **pair.at("gone"), VersionId=oldest) == "AccessDenied"
        print(name, Pair(cluster, link, target).survive_outage(120), "writes")
