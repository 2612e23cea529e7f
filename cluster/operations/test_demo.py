"""The program's own demonstrations: `triolet demo`, its local cluster, and the workloads of `triolet bench`."""

import contextlib
import fcntl
import os
import re
import shutil
import socket
import subprocess
import zlib
from pathlib import Path

import pytest
from lib.cluster import BINARY, HANG_SECONDS, REPOSITORY, Cluster, wait_until
from lib.ports import are_free

WORKLOADS = """
    put:1KiB:16 get:1KiB:64 head:1KiB:256 copy:1KiB:16 copy:1KiB:1 delete:1KiB:16 overwrite:1KiB:64
    put:64KiB:64 get:64KiB:64 copy:64KiB:64 mix:4KiB:32:put=2+get=5+head=1+copy=2
    put:64MiB:2:6 get:64MiB:2:12 copy:64MiB:8:100 copy:1GiB:1:20 copy-parts:64MiB:4:32 copy-independent:64MiB:2:4
    list:3000 list-folder:3000:4 list-prefixes:3000
"""


def run_demo(cluster, *options):
    return cluster.run("demo", "--directory", str(cluster.directory), "--base-port", str(cluster.base_port), *options)


@pytest.mark.quick
def test_the_demo_ends_with_equal_copies_of_a_real_file_and_a_folder(tmp_path):
    folder = REPOSITORY / "docs/tutorials"
    demo = run_demo(Cluster(tmp_path), "--once", "--folder", str(folder))
    assert "All 4 copies equal the original." in demo.stdout
    compared = re.findall(rf"^(\w+) .* {len(os.listdir(folder))} files equal +[\d.]+ s$", demo.stdout, re.MULTILINE)
    assert compared == ["COPY", "SNAPSHOT", "ROLLBACK"] and "0 files left" in demo.stdout
    # Four lines follow without --once, and a screen has 24.
    lines = (demo.stderr + demo.stdout).replace(str(tmp_path), ".triolet").splitlines()
    assert len(lines) <= 20 and max(map(len, lines)) <= 80
    # Zstandard and zlib compress a program about equally. The lower bound allows for a node whose replicas are late.
    shown = float(re.search(r"compressed to ([\d.]+) MiB", demo.stdout)[1]) * 2**20
    assert 0.62 < shown / len(zlib.compress(Path(BINARY).read_bytes(), 1)) < 1.5, demo.stdout


def test_a_second_demo_runs_its_own_program_and_keeps_what_the_user_has_stored(tmp_path):
    cluster = Cluster(tmp_path / "cluster", binary=shutil.copy(BINARY, tmp_path))
    try:
        run_demo(cluster, "--nodes", "1", "--size", "1MiB")
        mine = [{"Bucket": "demo", "Key": "original"}, {"Bucket": "demo-1", "Key": "folder/mine"}]
        for name in mine:
            cluster.s3(1).put_object(**name, Body=b"mine")
        cluster.binary = BINARY
        assert "ROLLBACK  demo-2/" in run_demo(cluster, "--size", "1MiB").stdout
        assert (cluster.process(1) / "exe").samefile(BINARY)
        assert [cluster.s3(1).get_object(**name)["Body"].read() for name in mine] == [b"mine", b"mine"]
    finally:
        cluster.down()


# The first tier runs the debug program, and the tier full the release program.
@pytest.mark.parametrize("tier", [pytest.param("first", marks=pytest.mark.quick), "full"])
def test_only_an_unoptimized_program_says_so_and_is_not_packaged(cluster, tier):
    is_debug = b"UNSAFE_TRIOLET_LOSES_DATA" in Path(BINARY).read_bytes()
    bench = ["bench", "--directory", str(cluster.directory), "--bucket", "one-put", "put:1KiB:1:1"]
    demo = ["demo", "--directory", "/dev/null/cannot-start"]
    for command in ["version"], ["--version"], bench, demo:
        assert cluster.run(*command, check=command != demo).stderr.count("unoptimized") == is_debug
    assert any("unoptimized" in line["msg"] for line in cluster.log(1)) == is_debug
    assert subprocess.run([REPOSITORY / "deploy/check-program", BINARY]).returncode == is_debug
    for script in ("package", "release") if is_debug else ():
        result = subprocess.run([REPOSITORY / "deploy" / script, "--program", BINARY], capture_output=True, text=True)
        assert result.returncode == 1 and "not a release build" in result.stderr


def test_after_a_taken_port_another_base_port_works(tmp_path):
    blocked = Cluster(tmp_path, nodes=2)
    other = Cluster(tmp_path, nodes=2)
    with socket.create_server(("127.0.0.1", blocked.peer_port(2))):
        try:
            with pytest.raises(AssertionError, match="another program listens"):
                blocked.up()
            other.up()
            assert other.readiness(1) == "ready"
        finally:
            other.down()


def test_commands_that_start_one_cluster_at_once_take_turns(tmp_path):
    cluster = Cluster(tmp_path)
    up = [BINARY, "cluster", "up", "--directory", tmp_path, "--base-port", str(cluster.base_port)]

    def is_at_the_lock(command):
        assert command.poll() is None and not any(tmp_path.iterdir()), "a command has ignored the lock"
        with contextlib.suppress(FileNotFoundError):
            return any(file.readlink() == tmp_path for file in Path(f"/proc/{command.pid}/fd").iterdir())

    lock = os.open(tmp_path, os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    commands = [subprocess.Popen(up, env=cluster.variables()) for _ in range(4)]
    try:
        wait_until(lambda: all(map(is_at_the_lock, commands)), "a command does not open the directory")
    finally:
        os.close(lock)
        statuses = [command.wait(HANG_SECONDS) for command in commands]
        cluster.down()
    assert statuses == [0] * 4
    assert are_free(cluster.base_port, 30), "a node has outlived `cluster down`"


@pytest.mark.soak
def test_no_operation_of_any_workload_fails_or_gets_a_wrong_answer(fresh_cluster, checks_limits):
    workloads = [workload.split(":") for workload in WORKLOADS.split()]
    if not checks_limits:
        # A node whose answers take seconds refuses the requests of a user beyond eight.
        for fields in workloads:
            if len(fields) > 2:
                fields[2] = str(min(int(fields[2]), 8))
    bench = [BINARY, "bench", "--directory", fresh_cluster.directory, "--time", "2s"]
    if not checks_limits:
        # A register remembers 16 changes. On a busy machine a node may miss more of another node's writes
        # to the same key, and then rightly reports an unknown outcome, which the benchmark does not retry.
        contended = [fields for fields in workloads if fields[0] == "overwrite"]
        workloads = [fields for fields in workloads if fields not in contended]
        subprocess.run([*bench, *map(":".join, contended)], check=True, timeout=900)
    subprocess.run([*bench, "--all-nodes", *map(":".join, workloads)], check=True, timeout=900)


def test_bench_refuses_to_delete_a_bucket_that_it_has_not_created(cluster):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="results")
    s3.put_object(Bucket="results", Key="mine", Body=b"mine")
    bench = ["bench", "--directory", str(cluster.directory), "--bucket", "results", "put:1KiB:1:2"]
    refused = cluster.run(*bench, check=False)
    assert refused.returncode == 1 and "the bucket results exists" in refused.stderr
    cluster.run(*bench, "--keep")
    assert s3.get_object(Bucket="results", Key="mine")["Body"].read() == b"mine"


def test_a_local_cluster_neither_replaces_nor_erases_the_files_of_others(tmp_path):
    cluster = Cluster(tmp_path, nodes=1)
    others = [tmp_path / name for name in ("notes.txt", "peer_secret", "n1/notes.txt", "n1/data/photo.jpg")]
    for file in others:
        file.parent.mkdir(exist_ok=True)
        file.touch(0o600)
        file.write_text("a secret of sixteen bytes or more")
    refused = cluster.cluster("up", "--base-port", str(cluster.base_port), check=False)
    assert refused.returncode == 2 and "n1/data exists" in refused.stderr
    others.pop().unlink()
    cluster.up()
    assert "stays" in cluster.cluster("down", "--erase").stdout
    assert set(tmp_path.rglob("*")) == {*others, tmp_path / "n1"}

    cluster = Cluster(tmp_path / "own", nodes=1)
    cluster.up()
    cluster.cluster("down", "--erase")
    assert not cluster.directory.exists()


def test_dev_cert_replaces_a_key_only_if_it_is_asked_to(cluster, tmp_path):
    (tmp_path / "key.pem").write_text("mine")
    refused = cluster.run("dev-cert", "--directory", str(tmp_path), check=False)
    assert refused.returncode == 2 and "key.pem exists" in refused.stderr
    assert [path.read_text() for path in tmp_path.iterdir()] == ["mine"]
    cluster.run("dev-cert", "--directory", str(tmp_path), "--replace")
    assert "PRIVATE KEY" in (tmp_path / "key.pem").read_text()
