"""The container image: any user, a read-only root, one node or three."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import IMAGE, client, output, status, wait_until

PORT = 16400


def test_size():
    assert int(output("podman", "image", "inspect", "--format", "{{.Size}}", IMAGE)) < 200_000_000


def test_default_user_with_keys_and_buckets_from_the_environment(run):
    container = run(
        options=[
            "--env=TRIOLET_ROOT_ACCESS_KEY=admin",
            "--env=TRIOLET_ROOT_SECRET_KEY=secret-of-the-test",
            "--env=TRIOLET_BUCKETS=photos,backups",
            f"--publish=127.0.0.1:{PORT + 1}:7330",
        ]
    )
    wait_until(lambda: status(f"http://127.0.0.1:{PORT + 1}/minio/health/ready") == 200, "the node")
    s3 = client(PORT + 1, "admin", "secret-of-the-test")
    buckets = s3.list_buckets()["Buckets"]
    assert [bucket["Name"] for bucket in buckets] == ["backups", "photos"]
    assert container.run("grep ^Uid: /proc/1/status").split()[1:] == ["7330"] * 4
    assert "secret-of-the-test" not in container.logs()


def test_any_user_with_a_read_only_root(run, tmp_path):
    container = run(options=["--user", "12345:54321", "--read-only", "--publish", f"127.0.0.1:{PORT}:7330"])
    access_key, secret_key = container.keys()
    environment = {
        **os.environ,
        "AWS_ACCESS_KEY_ID": access_key,
        "AWS_SECRET_ACCESS_KEY": secret_key,
        "AWS_DEFAULT_REGION": "local",
        "AWS_ENDPOINT_URL": f"http://127.0.0.1:{PORT}",
    }
    wait_until(lambda: status(f"http://127.0.0.1:{PORT}/minio/health/ready") == 200, "the node")

    def aws(*arguments):
        return output(Path(sys.executable).with_name("aws"), "s3", *arguments, env=environment, cwd=tmp_path)

    (tmp_path / "a").write_bytes(os.urandom(100_000))
    aws("mb", "s3://photos")
    aws("cp", "a", "s3://photos/a")
    aws("cp", "s3://photos/a", "s3://photos/b")
    aws("cp", "s3://photos/b", "b")
    assert (tmp_path / "a").read_bytes() == (tmp_path / "b").read_bytes()
    assert access_key in output("podman", "exec", container.id, "triolet", "key", "list")
    request = ["curl", "--silent", "http://127.0.0.1:7331/v1/settings"]
    assert "missing or wrong admin token" in output("podman", "exec", container.id, *request)
    assert "ready" in output("podman", "exec", container.id, "triolet", "health")
    output("podman", "healthcheck", "run", container.id)
    output("podman", "stop", "--time", "120", container.id)
    state = json.loads(output("podman", "inspect", container.id))[0]["State"]
    assert state["ExitCode"] == 0


def test_a_volume_of_another_user_is_an_error_with_its_solution(tmp_path):
    tmp_path.chmod(0o700)
    done = subprocess.run(
        ["podman", "run", "--rm", "--user", "12345", "--volume", f"{tmp_path}:/data", IMAGE],
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert done.returncode == 1
    assert "it belongs to user 0, this process runs as user 12345" in done.stderr
    assert "chown -R 12345:0 /data" in done.stderr


def test_three_nodes_in_one_container(run):
    ports = [f"--publish=127.0.0.1:{PORT + 10 * node}:{7320 + 10 * node}" for node in (1, 2, 3)]
    container = run("cluster", options=ports)
    keys = container.keys()
    first, _, third = (client(PORT + 10 * node, *keys) for node in (1, 2, 3))
    first.create_bucket(Bucket="photos")
    output("podman", "exec", container.id, "triolet", "cluster", "kill", "2", "--directory", "/data")
    first.put_object(Bucket="photos", Key="a", Body=b"content")
    assert third.get_object(Bucket="photos", Key="a")["Body"].read() == b"content"


@pytest.mark.parametrize("command", [["minio", "server", "/data"], ["server", "/data"]])
def test_wrong_options_of_minio_are_named(command):
    done = subprocess.run(
        ["podman", "run", "--rm", "--env", "MINIO_KMS_KES_KEY_NAME=key", IMAGE, *command],
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert done.returncode == 2 and "MINIO_KMS_KES_KEY_NAME is not supported" in done.stderr
