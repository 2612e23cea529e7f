"""Snapshots, rollbacks and forks through unmodified clients and the commands (docs/reference/snapshots.md)."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import tigris_boto3_ext as tigris
import urllib3
from lib.cluster import BINARY, REPOSITORY, code, content, new_key, started, wait_until
from lib.fast import FastClient
from ways import begin_upload


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    directory = tmp_path_factory.mktemp("snapshots")
    key_file = new_key(directory / "keys")
    settings = {
        "TRIOLET_ENCRYPTION_KEY_FILE": key_file,
        "TRIOLET_TUNING_COLLECTION_INTERVAL": "1s",
        "TRIOLET_TUNING_RELEASE_GRACE": "1s",
        "TRIOLET_TUNING_CHANGE_DEADLINE": "5s",
    }
    for cluster in started(directory / "cluster", environment=settings):
        cluster.key_file = Path(key_file)
        wait_until(lambda: key_states(cluster) == ["current"], "the cluster has its format and its key")
        yield cluster


@pytest.fixture
def bucket(cluster, request):
    name = re.sub("[^a-z]+", "-", request.node.name)[5:35].strip("-")
    cluster.s3(1).create_bucket(Bucket=name)
    return name


@pytest.fixture
def shell(cluster, tmp_path):
    def run(script, wait=True):
        variables = cluster.keys() | {
            "PATH": f"{Path(sys.executable).parent}:{os.defpath}",
            "HOME": str(tmp_path),
            "AWS_ENDPOINT_URL": cluster.endpoint(1),
            "RESTIC_PASSWORD": "correct horse",
        }
        command = [
            "bash",
            "-ec",
            f'triolet() {{ "{BINARY}" "$@" --admin 127.0.0.1:{cluster.base_port + 1}; }}\n'
            + cluster.cluster_env("rclone", 1)
            + script,
        ]
        if not wait:
            return subprocess.Popen(command, cwd=tmp_path, env=variables)
        return subprocess.run(
            command, cwd=tmp_path, env=variables, check=True, stdout=subprocess.PIPE, text=True
        ).stdout

    return run


def create_snapshot(cluster, bucket, name):
    """Waits until all nodes answer the barrier in time; until then the command exits with 3, and creates nothing."""

    def is_created():
        done = cluster.command("snapshot", "create", bucket, "--name", name, check=False)
        assert done.returncode in (0, 3), done.stderr
        return done.returncode == 0

    wait_until(is_created, "the cluster stays unavailable")


def key_states(cluster):
    return [key["state"] for key in cluster.status().get("encryption_keys") or []]


def objects(s3, bucket):
    return {
        entry["Key"]: s3.get_object(Bucket=bucket, Key=entry["Key"])["Body"].read()
        for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])
    }


def put(s3, bucket, bodies, **options):
    for key, body in bodies.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body, **options)


def names(cluster, bucket):
    return [
        json.loads(line).get("name")
        for line in cluster.command("snapshot", "list", bucket, "--json").stdout.splitlines()
    ]


@pytest.mark.quick
def test_the_tutorial_undoes_a_deletion_of_everything(cluster, shell, tmp_path):
    bodies = {f"{number % 3}/{number}.jpg": content(number, 1 + number * 3000) for number in range(30)}
    s3 = cluster.s3(2)
    s3.create_bucket(Bucket="photos")
    put(s3, "photos", bodies)
    shell(re.findall(r"```sh\n(.*?)```", (REPOSITORY / "docs/tutorials/undo-a-deletion.md").read_text(), re.DOTALL)[0])
    assert objects(s3, "photos") == bodies


def test_clients_read_a_snapshot_as_a_bucket_also_while_a_node_is_down(cluster, bucket, shell, tmp_path):
    from pyarrow import fs

    s3, bodies = cluster.s3(1), {"a/large": content(1, 9 << 20), "small": b"old"}
    put(s3, bucket, bodies)
    create_snapshot(cluster, bucket, "nightly")
    put(s3, bucket, {"small": b"new", "later": b"new"})
    s3.delete_object(Bucket=bucket, Key="a/large")
    cluster.kill(3)
    try:
        refused = cluster.command("snapshot", "create", bucket, check=False)
        assert refused.returncode != 0 and "no reply came from n3" in refused.stderr
        shell(f"aws s3 sync s3://{bucket}--nightly aws; rclone copy triolet:{bucket}--nightly rclone")
        for client in ("aws", "rclone"):
            assert {
                str(path.relative_to(tmp_path / client)): path.read_bytes()
                for path in (tmp_path / client).rglob("*")
                if path.is_file()
            } == bodies
        keys = cluster.keys()
        arrow = fs.S3FileSystem(
            access_key=keys["AWS_ACCESS_KEY_ID"],
            secret_key=keys["AWS_SECRET_ACCESS_KEY"],
            endpoint_override=cluster.endpoint(2),
            region="us-east-1",
        )
        assert arrow.open_input_file(f"{bucket}--nightly/a/large").read() == bodies["a/large"]
        assert objects(s3, f"{bucket}--nightly") == bodies
        cluster.command("fork", "create", bucket, "degraded", "--snapshot", "nightly")
        cluster.command("snapshot", "rollback", bucket, "nightly", "--no-undo", "--yes")
        assert objects(s3, bucket) == objects(s3, "degraded") == bodies
    finally:
        cluster.restart(3)


def test_a_snapshot_refuses_every_write_and_a_copy_out_of_it_is_free(cluster, bucket, shell):
    s3, alias, body = cluster.s3(1), f"{bucket}--one", content(2, 20 << 20)
    put(s3, bucket, {"o": body})
    create_snapshot(cluster, bucket, "one")
    s3.delete_object(Bucket=bucket, Key="o")
    for call, more in (
        (s3.put_object, {"Key": "o"}),
        (s3.delete_object, {"Key": "o"}),
        (s3.create_multipart_upload, {"Key": "o"}),
        (s3.delete_objects, {"Delete": {"Objects": [{"Key": "o"}]}}),
        (s3.delete_bucket, {}),
        (s3.create_bucket, {}),
        (s3.put_object_tagging, {"Key": "o", "Tagging": {"TagSet": []}}),
        (s3.put_bucket_acl, {"ACL": "public-read"}),
        (s3.copy_object, {"Key": "p", "CopySource": f"{alias}/o"}),
    ):
        assert code(call, Bucket=alias, **more) == "AccessDenied", call
    assert code(s3.delete_bucket, Bucket=bucket) == "BucketNotEmpty"
    assert code(s3.get_object, Bucket=f"{bucket}--other", Key="o") == "NoSuchBucket"
    assert alias not in [entry["Name"] for entry in s3.list_buckets()["Buckets"]]
    # A third replica may still be written.
    stored = 3 * max(cluster.node_total(node, "triolet_chunks_stored") for node in (1, 2, 3))
    shell(f"aws s3 cp s3://{alias}/o s3://{bucket}/parts")
    s3.copy_object(Bucket=bucket, Key="whole", CopySource=f"{alias}/o")
    assert 0 < cluster.total("triolet_chunks_stored") <= stored and objects(s3, bucket) == {
        "parts": body,
        "whole": body,
    }


@pytest.mark.quick
def test_the_library_of_tigris_creates_lists_reads_forks_and_deletes(cluster):
    s3, _ = cluster.user("tigris")
    tigris.create_snapshot_bucket(s3, "tigris")
    assert tigris.has_snapshot_enabled(s3, "tigris")
    put(s3, "tigris", {"o": b"old"})
    version = tigris.get_snapshot_version(tigris.create_snapshot(s3, "tigris", snapshot_name="first"))
    assert code(lambda: tigris.create_snapshot(s3, "tigris", snapshot_name="first")) == "InvalidBucketState"
    put(s3, "tigris", {"o": b"new", "p": b"new"})
    assert [entry["Name"] for entry in tigris.list_snapshots(s3, "tigris")["Buckets"]] == [f"{version}; name=first"]
    assert tigris.get_object_from_snapshot(s3, "tigris", "o", version)["Body"].read() == b"old"
    assert tigris.list_objects_from_snapshot(s3, "tigris", version)["KeyCount"] == 1
    assert (
        urllib3.request("GET", s3.generate_presigned_url("get_object", {"Bucket": "tigris--first", "Key": "o"})).data
        == b"old"
    )
    tigris.create_fork(s3, "tigris-then", "tigris", snapshot_version=version)
    tigris.create_fork(s3, "tigris-now", "tigris")
    assert objects(s3, "tigris-then") == {"o": b"old"} and objects(s3, "tigris-now") == {"o": b"new", "p": b"new"}
    info = tigris.get_bucket_info(s3, "tigris-then")
    assert (info["fork_source_bucket"], info["fork_source_snapshot"]) == ("tigris", version)
    # Without its header this would be a copy, and the source would stay.
    assert code(lambda: tigris.rename_object(s3, "tigris", "o", "q")) == "NotImplemented"
    tigris.delete_snapshot(s3, "tigris", version)
    assert tigris.list_snapshots(s3, "tigris").get("Buckets", []) == []


def test_a_retried_request_gets_its_first_snapshot(cluster, bucket):
    s3, versions = cluster.s3(1), []
    for attempt in (1, 2):

        def resend(request, attempt=attempt, **_):
            request.headers["amz-sdk-invocation-id"] = "0b8f3d5e-7c1a-4f6b-9e2d-3a4c5b6d7e8f"
            request.headers["amz-sdk-request"] = f"attempt={attempt}; max=3"

        s3.meta.events.register("before-send.s3.CreateBucket", resend)
        versions.append(tigris.get_snapshot_version(tigris.create_snapshot(s3, bucket, snapshot_name="once")))
    assert versions[0] == versions[1]


def test_a_snapshot_needs_the_rights_for_old_versions_and_no_key_deletes_a_protected_one(cluster):
    (owner, _), (reader, reader_id), (stranger, _) = (cluster.user(name) for name in ("owner", "reader", "stranger"))
    owner.create_bucket(Bucket="guarded", ObjectOwnership="ObjectWriter")
    stranger.create_bucket(Bucket="loot")
    owner.put_object(Bucket="guarded", Key="o", Body=b"secret", GrantRead=f"id={reader_id}")
    version = json.loads(cluster.command("snapshot", "create", "guarded", "--name", "kept", "--json").stdout)["version"]

    def policy(*statements):
        owner.put_bucket_policy(
            Bucket="guarded",
            Policy=json.dumps(
                {
                    "Statement": [
                        {
                            "Effect": effect,
                            "Principal": {"CanonicalUser": reader_id},
                            "Action": action,
                            "Resource": ["arn:aws:s3:::guarded", "arn:aws:s3:::guarded/*"],
                        }
                        for effect, action in [*statements, ("Allow", "s3:ReadSnapshot")]
                    ]
                }
            ),
        )
        return code(reader.get_object, Bucket="guarded--kept", Key="o")

    assert policy(("Allow", "s3:GetObject")) == "AccessDenied"
    assert policy(("Allow", "s3:GetObjectVersion"), ("Deny", "s3:GetObject")) == "AccessDenied"
    assert policy(("Allow", "s3:GetObjectVersion")) is None
    for client in (reader, stranger):
        for attack in (
            lambda: tigris.create_snapshot(client, "guarded"),
            lambda: tigris.list_snapshots(client, "guarded"),
            lambda: tigris.create_fork(client, "stolen", "guarded", version),
            lambda: client.list_objects_v2(Bucket="guarded--kept"),
        ):
            assert code(attack) == "AccessDenied"
    assert code(stranger.copy_object, Bucket="loot", Key="o", CopySource="guarded--kept/o") == "AccessDenied"
    assert code(stranger.create_bucket, Bucket="guarded--kept") == "AccessDenied"
    # Clients would read these buckets instead of later snapshots.
    for name in ("guarded--nightly", "not-yet--auto-20300101-000000"):
        assert code(stranger.create_bucket, Bucket=name) == "InvalidBucketState"
    assert code(owner.create_bucket, Bucket="guarded--auto-parts") is None
    for client in (owner, cluster.s3(1)):
        assert code(lambda: tigris.delete_snapshot(client, "guarded", version)) == "AccessDenied"
    unsigned = owner.generate_presigned_url("get_object", {"Bucket": "guarded", "Key": "o"})
    assert urllib3.request("GET", unsigned, headers={"X-Tigris-Snapshot-Version": version}).status == 403


def test_a_schedule_creates_snapshots_and_deletes_only_its_own(cluster, bucket):
    create_snapshot(cluster, bucket, "by-hand")
    cluster.command("snapshot", "schedule", bucket, "--every", "1s", "--keep-last", "2")
    seen = set()
    wait_until(lambda: seen.update(names(cluster, bucket)) or len(seen) > 4, "four snapshots were scheduled")
    wait_until(lambda: len(names(cluster, bucket)) == 3, "old ones are deleted")
    cluster.kill(3)
    try:
        wait_until(lambda: cluster.total("triolet_snapshot_overdue_seconds", nodes=[1, 2]) > 0, "a snapshot is overdue")
    finally:
        cluster.restart(3)
    wait_until(lambda: cluster.total("triolet_snapshot_overdue_seconds") == 0, "the schedule has caught up")
    cluster.command("snapshot", "schedule", bucket, "--off")
    assert names(cluster, bucket)[0] == "by-hand"


@pytest.mark.slow
def test_snapshots_during_a_backup_of_restic_pass_its_check(cluster, bucket, shell, tmp_path):
    for number in range(12):
        (tmp_path / f"file{number}").write_bytes(content(number, 2 << 20))
    restic = f"restic --no-cache -q -r s3:{cluster.endpoint(2)}/{bucket}"
    shell(f"{restic} init")
    backups = shell(
        f"for n in $(seq 200); do [ ! -e stop ] || break; {restic} backup --pack-size 4 --limit-upload 8000 file*; date > file0; done",
        wait=False,
    )
    s3 = cluster.s3(1)
    wait_until(lambda: "Contents" in s3.list_objects_v2(Bucket=bucket, Prefix="locks/"), "the backup runs")

    def listed():
        return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]]

    for taken in range(6):
        create_snapshot(cluster, bucket, f"s{taken}")
        known = listed()
        wait_until(lambda: listed() != known, "the backup makes no progress")
    assert backups.poll() is None
    (tmp_path / "stop").touch()
    assert backups.wait() == 0
    assert len({len(s3.list_objects_v2(Bucket=f"{bucket}--s{number}")["Contents"]) for number in range(6)}) > 1
    shell("".join(f"{restic}--s{number} check --no-lock --read-data\n" for number in range(6)))


def test_encrypted_objects_stay_encrypted_and_readable_after_their_key_is_retired(cluster, bucket):
    s3, bodies = cluster.s3(1), {"inline": b"secret", "chunks": content(3, 100_000)}
    put(s3, bucket, bodies, ServerSideEncryption="AES256")
    create_snapshot(cluster, bucket, "before")
    put(s3, bucket, {"inline": b"plain", "chunks": b"plain"})
    create_snapshot(cluster, bucket, "plain")
    put(s3, bucket, {"inline": b"rewrapped"}, ServerSideEncryption="AES256")
    create_snapshot(cluster, bucket, "last")
    new_key(cluster.key_file)
    wait_until(lambda: "retired" in key_states(cluster), "the old key is retired")
    cluster.key_file.write_text(cluster.key_file.read_text().split("\n", 1)[1])
    for node in (1, 2, 3):
        cluster.kill(node)
        cluster.restart(node)
    assert objects(s3, f"{bucket}--before") == bodies
    # The rotation has changed no object since the last snapshot.
    assert "deleted 0 keys" in cluster.command("snapshot", "rollback", bucket, "last", "--yes").stdout
    cluster.command("snapshot", "rollback", bucket, "before", "--yes")
    cluster.command("fork", "create", bucket, "encrypted")
    for name in (bucket, "encrypted"):
        assert (
            objects(s3, name) == bodies
            and s3.head_object(Bucket=name, Key="chunks")["ServerSideEncryption"] == "AES256"
        )


def test_salvage_takes_a_snapshot_from_copies_of_different_times(tmp_path):
    for cluster in started(tmp_path / "cluster"):
        s3, body = cluster.s3(1), content(4, 50_000)
        s3.create_bucket(Bucket="moving")
        put(s3, "moving", {"0": body})
        wait_until(
            lambda: cluster.command("snapshot", "create", "moving", "--name", "backup", check=False).returncode == 0,
            "the cluster has its format",
        )
        for node in (1, 2, 3):
            cluster.s3(node).rename_object(Bucket="moving", Key=str(node), RenameSource=f"/moving/{node - 1}")
            cluster.kill(node)
            shutil.copytree(cluster.data(node), tmp_path / f"copy{node}")
            cluster.restart(node)
        copies = [str(tmp_path / f"copy{node}") for node in (1, 2, 3)]
        assert (
            "not restored (see --snapshot): backup."
            in cluster.run("salvage", *copies, "--to", str(tmp_path / "live"), check=False).stdout
        )
        cluster.run("salvage", *copies, "--snapshot", "moving/backup", "--to", str(tmp_path / "out"))
        assert {path.name: path.read_bytes() for path in (tmp_path / "out/objects/moving").iterdir()} == {"0": body}
        for node in (1, 2, 3):
            cluster.kill(node)
            shutil.rmtree(cluster.data(node))
        for node in (2, 3):
            cluster.serve(node)
        cluster.run(
            "recover",
            "--config",
            str(cluster.directory / "n1/triolet.yaml"),
            "--from",
            *copies,
            "--snapshot",
            "moving/backup",
            "--accept-data-loss",
        )
        assert objects(cluster.s3(2), "moving") == {"0": body}


def test_a_rollback_shows_its_plan_and_refuses_writers_until_another_node_has_ended_it(cluster, bucket):
    s3, name = cluster.s3(2, attempts=5), {"Bucket": bucket, "Key": "sales/kept"}
    put(s3, bucket, {"sales/kept": b"old", "sales/t/1.metadata.json": b""})
    create_snapshot(cluster, bucket, "before")
    put(s3, bucket, {"sales/kept": b"new", "sales_eu/key": b"new"})
    fast = FastClient(cluster.host(1), cluster.keys())
    for number in range(1_200):
        fast.request("PUT", f"/{bucket}/sales/t/{number}")
    complete = begin_upload(s3, {"Bucket": bucket, "Key": "sales/upload"}, {})

    command = ["snapshot", "rollback", bucket, "before", "--prefix"]
    plan = cluster.command(*command, "sales", check=False)
    assert plan.returncode == 2 and "Iceberg" in plan.stderr
    assert re.search(
        r"\nsales/ +1 +0\nsales/t/ +0 +1200\n.all. +1 +1200\n.* is from 20.*\nStop the clients", plan.stdout
    )
    assert cluster.command(*command, "sales/", "--dry-run", "--yes").stdout == plan.stdout
    assert cluster.command(*command, "sale", "--yes", check=False).returncode == 4

    def admin(node, method, path, **options):
        port = int(cluster.host(node).split(":")[1]) + 1
        return urllib3.request(
            method, f"http://127.0.0.1:{port}/v1/buckets/{bucket}/{path}", headers=cluster.admin_headers(), **options
        ).json()

    # Without its runner the job stands still until the takeover.
    job = admin(1, "POST", "rollback", json={"snapshot": "before", "prefix": "sales", "undo": False})
    cluster.kill(1)
    try:
        for write in complete, lambda: s3.put_object(**name), lambda: s3.put_object_acl(**name, ACL="private"):
            with pytest.raises(s3.exceptions.ClientError, match=f"RollbackInProgress.*{job['id']}") as refused:
                write()
            assert refused.value.response["ResponseMetadata"]["RetryAttempts"] == 0
        deleted = s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "sales/kept"}, {"Key": "other"}]})
        assert [(error["Key"], error["Code"]) for error in deleted["Errors"]] == [("sales/kept", "RollbackInProgress")]
        s3.head_object(**name)
        wait_until(lambda: admin(3, "GET", "job").get("state") == "done", "another node ends the job")
        complete()
    finally:
        cluster.restart(1)
    found = objects(s3, bucket)
    assert sorted(found) == ["sales/kept", "sales/t/1.metadata.json", "sales/upload", "sales_eu/key"]
    assert found["sales/kept"] == b"old"
