"""Writes of forked processes take effect, although their SDK gives them the same invocation ids."""

import subprocess
import sys
import uuid

import pytest
from lib.cluster import code, started
from lib.fast import FastClient

# Each task runs in a new child of a process that has used the SDK, and so repeats the ids of the others.
MOVER = """
import multiprocessing, os, sys
from pyarrow import fs

def connect():
    return fs.S3FileSystem(endpoint_override=sys.argv[1], scheme="http")

def move(number):
    s3, (source, target) = connect(), (f"forked/{folder}/{number % 4}" for folder in ("staging", "latest"))
    with s3.open_output_stream(source) as stream:
        stream.write(b"file %d" % number)
    s3.move(source, target)
    with s3.open_input_stream(target) as stream:
        return stream.read() == b"file %d" % number and s3.get_file_info(source).type == fs.FileType.NotFound

connect().get_file_info("forked/absent")
with multiprocessing.get_context("fork").Pool(4, maxtasksperchild=1) as pool:
    print(sum(sum(pool.map(move, range(first, first + 4), 1)) for first in range(0, 200, 4)), flush=True)
os._exit(0)
"""


@pytest.mark.slow
def test_a_forking_pool_of_pyarrow_moves_200_files_over_four_keys(cluster):
    cluster.s3(1).create_bucket(Bucket="forked")
    environment = cluster.variables() | cluster.keys() | {"AWS_EC2_METADATA_DISABLED": "true"}
    done = subprocess.run(
        [sys.executable, "-c", MOVER, cluster.host(1)], env=environment, capture_output=True, text=True, timeout=300
    )
    assert done.stdout == "200\n", done.stderr


def is_executed_twice(cluster, headers):
    """Whether the second of two equal deletions removes what was written between them."""
    s3, name = cluster.s3(1), {"Bucket": f"twice-{uuid.uuid4().hex}", "Key": "key"}
    s3.create_bucket(Bucket=name["Bucket"])
    client = FastClient(cluster.host(1), cluster.keys())
    for _ in range(2):
        s3.put_object(**name, Body=b"x")
        client.request(
            "DELETE",
            f"/{name['Bucket']}/key",
            headers={"amz-sdk-invocation-id": "7b3c2f0e-2c1d-4e55-9a61-0d5f6c1b8e42"} | headers,
        )
    return code(s3.head_object, **name) == "404"


@pytest.mark.parametrize(
    ("agent", "attempt", "executes"),
    [
        ("Botocore/1.43.11", 1, True),
        ("Botocore/1.43.11", 2, False),
        ("my-program", None, False),
        ("aws-sdk-cpp/1.11.920", 2, True),
        ("aws-sdk-rust/1.3.7", 2, True),
        ("unknown-sdk/1", 2, True),
    ],
)
def test_only_a_later_attempt_with_a_unique_id_is_a_retry(cluster, agent, attempt, executes):
    headers = {"user-agent": agent} | ({"amz-sdk-request": f"attempt={attempt}; max=3"} if attempt else {})
    assert is_executed_twice(cluster, headers) == executes


def test_recognition_can_be_turned_off(tmp_path):
    for cluster in started(tmp_path, nodes=1, environment={"TRIOLET_S3_RECOGNIZE_RETRIES": "false"}):
        assert is_executed_twice(cluster, {})
