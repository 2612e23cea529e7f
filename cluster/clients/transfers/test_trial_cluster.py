"""Without an endpoint and a key, the commands on `s3://` use the cluster in `.triolet`, and no other."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest
from lib.cluster import HANG_SECONDS, started

NOTICE = "using the trial cluster in .triolet"


@pytest.fixture
def newcomer(triolet, cluster, tmp_path):
    """The program without any setting of AWS, beside a `.triolet` that describes the shared cluster."""
    shutil.copytree(cluster.directory, ".triolet", ignore=shutil.ignore_patterns("data", "log"))
    triolet.variables = {"HOME": str(tmp_path)}
    return triolet


@pytest.mark.quick
def test_each_command_uses_the_trial_cluster_and_says_so_once(newcomer):
    Path("a").write_bytes(b"1")
    newcomer("bucket", "create", "trial")
    # The first node counts as stopped.
    os.remove(".triolet/n1/pid")
    for line in (
        "cp a s3://trial",
        "mv s3://trial/a s3://trial/b",
        "cp s3://trial/b .",
        "rm s3://trial/b",
        "ls",
        "job list",
    ):
        assert newcomer(*line.split()).count(NOTICE) == 1
    assert Path("b").read_bytes() == b"1"


@pytest.mark.parametrize(
    "variables, profile",
    [
        ({"AWS_ACCESS_KEY_ID": "a"}, ""),
        ({"AWS_SECRET_ACCESS_KEY": "a"}, ""),
        ({"AWS_WEB_IDENTITY_TOKEN_FILE": "a"}, ""),
        ({"AWS_ENDPOINT_URL": "http://127.0.0.1:1"}, ""),
        ({"AWS_PROFILE": "default"}, ""),
        ({}, "aws_access_key_id = a"),
        ({}, "sso_session = a"),
        ({}, "endpoint_url = http://127.0.0.1:1"),
    ],
)
def test_half_a_configuration_is_not_completed_from_the_trial_cluster(newcomer, variables, profile):
    Path(".aws").mkdir()
    Path(".aws/config").write_text(f"[default]\n{profile}\n")
    newcomer.variables |= variables
    assert NOTICE not in newcomer("ls", exits=2)


def test_the_root_key_of_an_installed_node_is_never_used(newcomer, cluster):
    shutil.rmtree(".triolet")
    newcomer.variables["TRIOLET_CONFIG"] = str(cluster.directory / "n1/triolet.yaml")
    assert cluster.keys()["AWS_SECRET_ACCESS_KEY"] in newcomer("env")
    assert "no S3 endpoint" in newcomer("ls", exits=2)
    Path(".triolet").symlink_to(cluster.directory)
    assert "is a link" in newcomer("ls", exits=2)


def test_the_copy_of_a_folder_neither_publishes_nor_replaces_the_trial_cluster(newcomer, s3, bucket):
    Path(".triolet-left.partial").touch()
    assert "2 failed" in newcomer("cp", "-r", ".", f"s3://{bucket}", exits=1)
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0
    s3.put_object(Bucket=bucket, Key=".triolet/access_key", Body=b"theirs")
    assert "is reserved" in newcomer("cp", "-r", f"s3://{bucket}", ".", exits=1)
    assert Path(".triolet/access_key").read_bytes() != b"theirs"


@pytest.mark.parametrize("client, prefix", [("aws", "AWS"), ("rclone", "RCLONE_CONFIG_TRIOLET")])
def test_a_shell_takes_the_printed_keys_literally(newcomer, client, prefix):
    secret = "it's $HOME; `echo` '\u0301"
    Path(".triolet/secret_key").write_text(secret)
    script = newcomer("env", "--for", client) + f'printf %s "${prefix}_SECRET_ACCESS_KEY"'
    assert subprocess.check_output(["sh", "-c", script], text=True) == secret


@pytest.fixture
def trial(triolet, tmp_path):
    """Three nodes of its own in `.triolet`."""
    triolet.variables = {}
    yield from started(tmp_path / ".triolet")


def test_an_upload_outlasts_the_death_of_its_node(triolet, trial):
    trial.s3(2).create_bucket(Bucket="photos")
    Path("file").write_bytes(b"1")
    os.kill(trial.pid(1), signal.SIGSTOP)
    with triolet.start("cp", "file", "s3://photos") as process:
        notice = process.stdout.readline()
        trial.kill(1)
        assert (NOTICE in notice, process.wait(HANG_SECONDS)) == (True, 0)
    assert trial.s3(2).get_object(Bucket="photos", Key="file")["Body"].read() == b"1"


def test_nothing_is_sent_to_the_ports_of_a_stopped_cluster(newcomer):
    for file in Path(".triolet").glob("n*/pid"):
        file.unlink()
    assert "triolet cluster up" in newcomer("ls", exits=3)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a folder away")
def test_the_cluster_of_another_user_is_not_used(newcomer):
    os.chown(".triolet", 12345, 12345)
    assert "another user" in newcomer("ls", exits=2)
