"""Every step of docs/operate/backup.md."""

import hashlib
import json
import os
import re
import shutil
import subprocess

import pytest
from lib.cluster import QUICK, REPOSITORY, Cluster, code, content, new_key, small_disks, started, wait_until
from lib.disks import start_again, wait_for_repair, with_disks
from lib.sites import Link, Pair

MIB = 1 << 20
POLICY = {
    "Version": "2012-10-17",
    "Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::plain/*"}],
}
RULES = {"Rules": [{"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 7}}]}
# Keys that are no paths are among them.
PLAIN = {"empty": 0, "a": 100, "a/b": 20_000, "../up": 5, "folder/": 0, "large": 9 * MIB, "ä ö": 1_000}


def fill(cluster):
    s3 = cluster.s3(1)
    for bucket in ("plain", "versions"):
        s3.create_bucket(Bucket=bucket)
    s3.put_bucket_policy(Bucket="plain", Policy=json.dumps(POLICY))
    s3.put_bucket_lifecycle_configuration(Bucket="plain", LifecycleConfiguration=RULES)
    s3.put_bucket_versioning(Bucket="versions", VersioningConfiguration={"Status": "Enabled"})
    for key, size in PLAIN.items():
        s3.put_object(
            Bucket="plain",
            Key=key,
            Body=content(size, size),
            Metadata={"kind": "test"},
            Tagging="a=b",
            ContentType="text/x",
        )
    for number in range(3):
        s3.copy_object(Bucket="plain", Key=f"copy-{number}", CopySource="plain/large")
    upload = {"Bucket": "plain", "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etags = [s3.upload_part(**upload, PartNumber=number, Body=content(number, 5 * MIB))["ETag"] for number in (1, 2)]
    s3.complete_multipart_upload(
        **upload, MultipartUpload={"Parts": [{"PartNumber": n + 1, "ETag": e} for n, e in enumerate(etags)]}
    )
    ids = [s3.put_object(Bucket="versions", Key="state", Body=content(n, 40 * n))["VersionId"] for n in range(80)]
    s3.delete_object(Bucket="versions", Key="state", VersionId=ids[5])
    s3.put_object(Bucket="versions", Key="hidden", Body=b"old")
    s3.delete_object(Bucket="versions", Key="hidden")
    s3.put_object(Bucket="plain", Key="deleted", Body=b"gone")
    s3.delete_object(Bucket="plain", Key="deleted")
    cluster.command("key", "create", "--user", "alice")
    cluster.command("quota", "set", "--user", "alice", "--bytes", "1GB")


def inventory(s3):
    """All that a client sees of the two buckets."""
    found = {}
    for bucket in ("plain", "versions"):
        listed = s3.list_object_versions(Bucket=bucket)
        found[bucket] = listed.get("DeleteMarkers"), listed["Versions"]
        for version in listed["Versions"]:
            name = {"Bucket": bucket, "Key": version["Key"], "VersionId": version["VersionId"]}
            got = s3.get_object(**name)
            found[tuple(name.values())] = (
                hashlib.md5(got["Body"].read()).hexdigest(),
                got["Metadata"],
                got["ContentType"],
                got.get("TagCount"),
            )
    return found


def settings(cluster, path):
    cluster.command("settings", "export", str(path))
    assert path.stat().st_mode & 0o077 == 0
    return json.loads(path.read_text())


def checksums(directory):
    return {path: hashlib.md5(path.read_bytes()).digest() for path in directory.rglob("*") if path.is_file()}


@pytest.fixture(scope="module")
def backup(tmp_path_factory):
    """Copies of three nodes, taken one after another while clients write; and what clients saw before."""
    directory = tmp_path_factory.mktemp("backup")
    for cluster in started(directory / "old", keep_data=True):
        fill(cluster)
        seen, exported = inventory(cluster.s3(2)), settings(cluster, directory / "settings.json")
        s3 = cluster.s3(1)
        s3.create_bucket(Bucket="night")
        for number in range(100):
            s3.put_object(Bucket="night", Key=f"a/long/common/prefix/{number:03}", Body=content(number, 4_000))
        cluster.wait_until_replicated()
        for node in (1, 2, 3):
            cluster.kill(node)
            subprocess.run(["cp", "-a", "--sparse=always", cluster.data(node), directory / f"n{node}"], check=True)
            cluster.restart(node)
            # The object is stored inline, since the next node could get a row and be killed before it gets the chunk.
            cluster.s3(node).put_object(Bucket="night", Key=f"after-{node}", Body=content(node, 4_000))
    return {
        "cluster": cluster,
        "copies": [directory / f"n{node}" for node in (1, 2, 3)],
        "seen": seen,
        "settings": exported,
    }


def recover(cluster, copies, *arguments):
    config = cluster.directory / "n1/triolet.yaml"
    return cluster.run("recover", "--config", str(config), "--from", *map(str, copies), *arguments, check=False)


def test_commands_end_without_the_destructors_of_libraries(backup, tmp_path):
    """Those of RocksDB abort the process if another thread is closing a database."""
    command = [backup["cluster"].binary, "salvage", backup["copies"][0], "--to", tmp_path / "out"]
    loader = subprocess.run(command, env={"LD_DEBUG": "files"}, capture_output=True, text=True).stderr
    assert "calling init" in loader and "calling fini" not in loader


def test_a_plain_start_of_the_copies_is_refused_for_good(backup):
    cluster = backup["cluster"]
    for node, copy in enumerate(backup["copies"], 1):
        shutil.rmtree(cluster.data(node))
        subprocess.run(["cp", "-a", "--sparse=always", copy, cluster.data(node)], check=True)
    processes = [cluster.serve(node) for node in (1, 2, 3)]
    try:
        assert processes[0].wait(60) == 5
        assert cluster.serve(1).wait(60) == 5
    finally:
        cluster.down()
    assert (cluster.directory / "n1/log").read_text().count("triolet recover --help") == 2
    assert "belongs to the old cluster" in recover(cluster, backup["copies"], "--accept-data-loss").stderr


@pytest.mark.parametrize("count", [3, 1], ids=["copies of one night", "a lost majority"])
def test_recover_forms_a_new_cluster_with_all_that_clients_saw(backup, fresh_cluster, tmp_path, count):
    cluster, copies = fresh_cluster, backup["copies"][-count:]
    before = checksums(copies[0] / "rows")
    cluster.kill(1)
    statement = recover(cluster, copies)
    assert (
        statement.returncode == 2 and "may be missing" in statement.stdout and "--accept-data-loss" in statement.stderr
    )
    assert ("too few replicas are left" in statement.stdout) == (count == 1)
    for _ in range(2):
        done = recover(cluster, copies, "--accept-data-loss")
        assert done.returncode == (3 if count == 1 else 0), done.stdout + done.stderr
    cluster.restart(1)

    s3 = cluster.s3(3)
    seen = json.loads(
        json.dumps(list(backup["seen"].items()), default=str).replace(
            backup["cluster"].keys()["AWS_ACCESS_KEY_ID"], "root"
        )
    )
    assert (
        json.loads(
            json.dumps(list(inventory(s3).items()), default=str).replace(cluster.keys()["AWS_ACCESS_KEY_ID"], "root")
        )
        == seen
    )
    assert s3.get_object(Bucket="plain", Key="parts", PartNumber=2)["Body"].read() == content(2, 5 * MIB)
    restored = settings(cluster, tmp_path / "settings.json")
    restored["buckets"] = [bucket for bucket in restored["buckets"] if bucket["name"] != "night"]
    assert restored == backup["settings"]
    assert cluster.status()["saved_bytes"] > 26 * MIB, "copies by reference share their content again"
    assert checksums(copies[0] / "rows") == before


@pytest.mark.quick
def test_salvage_writes_files_and_lists_what_is_missing(backup, cluster, tmp_path):
    damaged = tmp_path / "damaged"
    subprocess.run(["cp", "-a", "--sparse=always", backup["copies"][2], damaged], check=True)
    needle = content(2, 5 * MIB)[:64]
    for volume in (damaged / "chunks").glob("volume-*"):
        with open(volume, "r+b") as file:
            place = file.read(64 * MIB).find(needle)
            file.seek(0)
            file.write(b"no header")
            if place >= 0:
                file.seek(place)
                file.write(b"damage")
    alone = cluster.run("salvage", str(damaged), "--to", str(tmp_path / "alone"), check=False)
    assert alone.returncode == 3, alone.stdout + alone.stderr
    assert [line for line in alone.stdout.splitlines() if line.startswith("missing")] == [
        "missing: plain/parts: the content of version null"
    ]

    # Another directory has that chunk, though its own metadata is gone.
    subprocess.run(["cp", "-a", "--sparse=always", backup["copies"][1], tmp_path / "chunks-only"], check=True)
    shutil.rmtree(tmp_path / "chunks-only/rows")
    folder = tmp_path / "whole"
    both = cluster.run("salvage", str(damaged), str(tmp_path / "chunks-only"), "--to", str(folder), check=False)
    assert "metadata unreadable" in both.stdout and "missing:" not in both.stdout
    assert both.returncode == 3 and "too few directories" in both.stderr
    index = [json.loads(line) for line in (folder / "index.jsonl").read_text().splitlines()]
    files = {
        (line["bucket"], line["key"], line["version"]): line
        for line in index
        if line.get("file") and line["bucket"] != "night"
    }
    hashes = {name: hashlib.md5((folder / line["file"]).read_bytes()).hexdigest() for name, line in files.items()}
    assert hashes == {name: seen[0] for name, seen in backup["seen"].items() if isinstance(name, tuple)}
    assert files["plain", "large", "null"]["file"] == "objects/plain/large"
    assert files["plain", "../up", "null"]["file"].startswith("other/plain/")
    assert files["plain", "a", "null"]["tags"] == {"a": "b"}
    assert "is not empty" in cluster.run("salvage", str(damaged), "--to", str(folder), check=False).stderr
    assert "is in use" in cluster.run("salvage", str(cluster.data(1)), "--to", str(tmp_path / "x"), check=False).stderr


def test_salvage_fails_if_the_directories_lack_whole_partitions(tmp_path):
    for cluster in started(tmp_path, nodes=4):
        cluster.s3(1).create_bucket(Bucket="empty")
        cluster.down()
        result = cluster.run("salvage", str(cluster.data(1)), check=False)
        assert result.returncode == 3 and "partitions are missing, without a list" in result.stderr
        assert "too few" in cluster.run("salvage", str(cluster.data(1)), str(cluster.data(2)), check=False).stderr
        cluster.run("salvage", *(str(cluster.data(node)) for node in (1, 2, 3)))


def test_a_damaged_log_is_reported_and_a_damaged_directory_is_not_written(backup, cluster, tmp_path):
    damaged = tmp_path / "damaged"
    subprocess.run(["cp", "-a", "--sparse=always", backup["copies"][2], damaged], check=True)
    with open(max((damaged / "rows").glob("*.log"), key=lambda log: log.stat().st_size), "r+b") as log:
        log.seek(100_000)
        log.write(b"damage")
    salvaged = cluster.run("salvage", str(damaged), "--to", str(tmp_path / "files"), check=False)
    assert salvaged.returncode == 3 and "some rows were skipped" in salvaged.stdout, salvaged.stdout + salvaged.stderr

    shutil.rmtree(damaged / "rows")
    refused = recover(cluster, [damaged, backup["copies"][0]], "--node-data", str(damaged), "--accept-data-loss")
    assert refused.returncode == 2 and "choose an empty directory" in refused.stderr
    assert not (damaged / "rows").exists()


def test_salvage_continues_behind_a_damaged_table(backup, cluster, tmp_path):
    damaged = tmp_path / "damaged"
    subprocess.run(["cp", "-a", "--sparse=always", backup["copies"][2], damaged], check=True)
    # A start moves the rows from the log to tables.
    ports = [argument for name in ("s3", "admin", "peer") for argument in (f"--{name}-listen", "127.0.0.1:0")]
    with subprocess.Popen([cluster.binary, "serve", "--node-data", damaged, *ports], stderr=subprocess.PIPE) as node:
        next(line for line in node.stderr if b"node started" in line)
        node.kill()
    table = max((damaged / "rows").glob("*.sst"), key=lambda table: table.stat().st_size)
    with open(table, "r+b") as file:
        file.seek(table.stat().st_size // 2)
        file.write(b"damage")
    alone = cluster.run("salvage", str(damaged), "--to", str(tmp_path / "alone"), check=False)
    assert alone.returncode == 3 and "some rows were skipped" in alone.stdout, alone.stdout + alone.stderr
    assert (tmp_path / "alone/index.jsonl").read_text().count("long/common/prefix") >= 2 * 98, "only one block is lost"
    both = cluster.run("salvage", str(damaged), str(backup["copies"][1]), "--to", str(tmp_path / "both"), check=False)
    assert "missing:" not in both.stdout
    assert len([line for line in open(tmp_path / "both/index.jsonl") if '"night"' not in line]) == 92


def test_salvage_writes_to_a_bucket_and_settings_are_imported(backup, fresh_cluster, tmp_path):
    cluster, s3 = fresh_cluster, fresh_cluster.s3(1)
    path = backup["copies"][0].parent / "settings.json"
    for expected in "imported 1 keys, 2 buckets, 1 quotas", "the cluster has all":
        assert expected in cluster.command("settings", "import", str(path)).stdout
    assert settings(cluster, tmp_path / "again.json") == backup["settings"]
    assert json.loads(s3.get_bucket_policy(Bucket="plain")["Policy"]) == POLICY

    s3.create_bucket(Bucket="rescue")
    s3.put_bucket_versioning(Bucket="rescue", VersioningConfiguration={"Status": "Enabled"})
    cluster.environment = cluster.keys()
    cluster.run("salvage", *map(str, backup["copies"][1:]), "--to", "s3://rescue/old", "--part-size", "5MiB")
    for key, size in PLAIN.items():
        got = s3.get_object(Bucket="rescue", Key=f"old/plain/{key}")
        assert (got["Body"].read(), got["Metadata"], got["TagCount"]) == (content(size, size), {"kind": "test"}, 1)
    listed = s3.list_object_versions(Bucket="rescue", Prefix="old/versions/")
    assert (len(listed["Versions"]), len(listed["DeleteMarkers"])) == (80, 1)


def copy_parts(s3, key, sources):
    """Makes an object of part copies, each given as its source and range."""
    upload = {"Bucket": "parts", "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    parts = []
    for number, (source, start, end) in enumerate(sources, 1):
        copied = s3.upload_part_copy(
            **upload, PartNumber=number, CopySource=f"parts/{source}", CopySourceRange=f"bytes={start}-{end - 1}"
        )
        parts.append({"PartNumber": number, "ETag": copied["CopyPartResult"]["ETag"]})
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})


@pytest.mark.system
def test_recover_shares_parts_again_and_goes_on_behind_what_does_not_fit(tmp_path):
    data = os.urandom(8 * MIB)
    for old in started(tmp_path / "old", nodes=1, keep_data=True):
        s3, _ = old.user("bob")
        s3.create_bucket(Bucket="parts")
        for key, body in {
            "source": data,
            "deleted": data[::-1],
            "huge": os.urandom(90 * MIB),
            "small": b"small",
        }.items():
            s3.put_object(Bucket="parts", Key=key, Body=body)
        copy_parts(s3, "repeated", [("source", 0, 8 * MIB)] * 20)
        copy_parts(
            s3,
            "two-sources",
            [
                ("source", 100, 6 * MIB + 7),
                ("deleted", 0, 8 * MIB),
                ("repeated", 7 * MIB, 30 * MIB),
                ("deleted", 0, 8 * MIB),
            ],
        )
        s3.delete_object(Bucket="parts", Key="deleted")
    expected = {
        "repeated": data * 20,
        "source": data,
        "small": b"small",
        "two-sources": data[100 : 6 * MIB + 7] + data[::-1] + (data * 4)[7 * MIB : 30 * MIB] + data[::-1],
    }

    settings = {"TRIOLET_TUNING_DISK_RESERVE": "16MiB"} | QUICK
    with small_disks(Cluster(tmp_path / "new", 1, settings, old.base_port), "80m") as new:
        new.kill(1)
        done = recover(new, [old.data(1)], "--accept-data-loss")
        assert (
            done.returncode == 3 and done.stdout.count("missing: ") == 1 and "missing: parts/huge: " in done.stdout
        ), done
        new.restart(1)
        # The client of the old cluster works: its key is restored.
        assert code(s3.head_object, Bucket="parts", Key="huge") == "404"
        for key, body in expected.items():
            assert s3.get_object(Bucket="parts", Key=key)["Body"].read() == body, key
            s3.delete_object(Bucket="parts", Key=key)
        wait_until(
            lambda: new.total("triolet_chunks_stored_bytes") == 0, "shared chunks are freed with their last object"
        )


def test_salvage_names_a_volume_that_it_cannot_read(backup, cluster, tmp_path):
    subprocess.run(["cp", "-a", "--sparse=always", backup["copies"][0], tmp_path / "n1"], check=True)
    volume = max((tmp_path / "n1/chunks").iterdir(), key=lambda path: path.stat().st_blocks)
    volume.unlink()
    volume.symlink_to("absent")
    done = cluster.run("salvage", str(tmp_path / "n1"), "--to", str(tmp_path / "out"), check=False)
    assert done.returncode == 3 and f"Unreadable in {tmp_path}/n1/chunks: {volume.name}" in done.stdout


def run_block(name, cluster, node, backup, suffix=""):
    """Runs a block of commands of the page as on the machine of a node; only the paths and systemd differ."""
    page = (REPOSITORY / "docs/operate/backup.md").read_text()
    script = re.search(rf"```sh {name}\n(.*?)\n *```", page, re.S)[1] + suffix
    paths = {
        "/backup/n1": f"{backup}/n{node}",
        "/backup/": f"{backup}/",
        "/var/lib/triolet": cluster.data(node),
        "/srv/disk*": " ".join(map(str, cluster.disks[node])),
        "/etc/triolet/keys": cluster.environment["TRIOLET_ENCRYPTION_KEY_FILE"],
        "/etc/triolet/": f"{cluster.directory}/n{node}/",
        "sudo -u triolet ": "",
    }
    script = re.sub("|".join(map(re.escape, paths)), lambda match: str(paths[match[0]]), script)
    (program := backup.parent / "triolet").write_text(f"""#!/bin/sh
    case $1 in salvage | recover) exec {cluster.binary} "$@" ;; esac
    exec {cluster.binary} "$@" --admin 127.0.0.1:{cluster.base_port + 10 * (node - 1) + 1}
    """)
    program.chmod(0o755)
    prelude = f'set -e -o pipefail; PATH={program.parent}:$PATH; systemctl() {{ echo "systemctl $1"; read -r; }}\n'
    variables = cluster.variables() | {"TRIOLET_NODE_DISKS": ",".join(map(str, cluster.disks[node]))}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with subprocess.Popen(["bash", "-c", prelude + script], env=variables, text=True, bufsize=1, **pipes) as shell:
        lines = []
        for line in shell.stdout:
            lines.append(line)
            if line == "systemctl stop\n":
                cluster.served[node].terminate()
                cluster.served.pop(node).wait()
            elif line == "systemctl start\n":
                cluster.serve(node)
            if line.startswith("systemctl "):
                shell.stdin.write("\n")
    return shell.returncode, "".join(lines)


@pytest.mark.slow
def test_the_commands_of_the_page_restore_coded_encrypted_objects_that_changed_meanwhile(tmp_path):
    settings = QUICK | {
        "TRIOLET_ENCRYPTION_KEY_FILE": new_key(tmp_path / "keys"),
        "TRIOLET_TUNING_DISK_RESERVE": "16MiB",
    }
    (backup := tmp_path / "backup").mkdir()
    keys = [(bucket, f"k{number}") for bucket in ("first", "second") for number in range(4)]

    def write(generation):
        for index, (bucket, key) in enumerate(keys):
            old.s3(1).put_object(Bucket=bucket, Key=key, Body=content(10 * generation + index, MIB))

    def succeed(*arguments):
        status, output = run_block(*arguments)
        assert status == 0, output

    with with_disks(tmp_path / "old", 2, settings) as old:
        old.command("code", "enable", "4+2", "--default")
        for bucket in ("first", "second"):
            wait_until(lambda: not old.command("bucket", "create", bucket, "--encrypt", check=False).returncode, bucket)
        write(0)
        old.s3(1).put_object(Bucket="first", Key="still", Body=content(99, 3 * MIB))
        succeed("before", old, 1, backup)
        for node in (1, 2, 3):
            write(node)
            # A write that a node answers late leaves a handoff copy, which only a repair round removes.
            wait_for_repair(old)
            # Only the snapshot keeps replaced content, so each later generation is in one copy. An object has 6 chunks.
            chunks = 6 * (2 * len(keys) + 1)
            wait_until(lambda: old.total("triolet_chunks_stored") == chunks, "replaced content is deleted")
            succeed("node", old, node, backup)
        status, output = run_block("after", old, 1, backup)
        assert output.count("missing:") == output.count("takes its place") == len(keys), output
        assert old.command("snapshot", "list", "first", "--json").stdout == ""

    with with_disks(tmp_path / "new", 2, settings, adding=[2]) as new:
        new.kill(1)
        status, plan = run_block("restore", new, 1, backup)
        assert status == 2 and plan.count("takes its place") == len(keys), plan
        status, refusal = run_block("restore", new, 1, backup, " --accept-data-loss")
        assert status == 2 and f"{new.disks[3][0]} of n3" in refusal, refusal
        new.command("disk", "add", *map(str, new.disks[3]), node=3)
        status, output = run_block("restore", new, 1, backup, " --accept-data-loss")
        assert output.count("missing:") == output.count("takes its place"), output
        start_again(new, 1)
        s3 = new.s3(2)
        assert s3.get_object(Bucket="first", Key="still")["Body"].read() == content(99, 3 * MIB)
        for index, (bucket, key) in enumerate(keys):
            got = s3.get_object(Bucket=bucket, Key=key)
            assert got["ServerSideEncryption"] == "AES256" and got["Body"].read() == content(index, MIB)
        assert not any(list((new.data(node) / "chunks").glob("volume-*")) for node in (1, 2, 3))


def test_a_recovered_cluster_is_paused_and_replaces_no_later_replica(cluster, tmp_path):
    with Link(cluster.endpoint(1)) as link:
        for old in started(tmp_path / "old", nodes=1):
            pair = Pair(old, link, cluster)
            pair.put("a", "old")
            pair.start()
            old.kill(1)
            subprocess.run(["cp", "-a", "--sparse=always", old.data(1), tmp_path / "copy"], check=True)
            old.restart(1)
            pair.put("a", "later")
            assert pair.settle() == {}
        for pair.cluster in started(tmp_path / "new", nodes=1):
            pair.cluster.kill(1)
            assert recover(pair.cluster, [tmp_path / "copy"], "--accept-data-loss").returncode == 0
            pair.cluster.restart(1)
            assert pair.status().state == "paused"
            pair.command("resume")
            assert pair.settle() == {"a": "NewerAtTarget"} and pair.replicas() == {"a": "later"}
