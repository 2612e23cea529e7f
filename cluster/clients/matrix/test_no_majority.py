"""Renames with two of three nodes paused: a client that ignores the error would delete the object.

GDAL checks only the status of a response, and pyarrow waits 3 seconds for its first byte.
"""

import functools
import os
import subprocess

import pytest
from botocore.exceptions import ClientError
from lib.cluster import content, digest, started, wait_until
from lib.faults import paused

BUCKET = "renames"
SOURCE = content(5, 300_000)
# Debian's package is for Debian's Python.
PYTHON = "/usr/bin/python3"
# GDAL caches metadata, so that the rename starts with the copy.
RENAME = """
import sys
from osgeo import gdal
gdal.UseExceptions()
assert gdal.VSIStatL(sys.argv[1]) is not None
print("ready", flush=True)
sys.stdin.readline()
try:
    renamed = gdal.Rename(*sys.argv[1:]) == 0
except RuntimeError as error:
    print(error)
    renamed = False
sys.exit(0 if renamed else 3)
"""


@pytest.fixture(scope="module")
def broken(tmp_path_factory):
    """A cluster for this module."""
    for cluster in started(tmp_path_factory.mktemp("no-majority")):
        cluster.s3(1).create_bucket(Bucket=BUCKET)
        yield cluster


def rename_by_gdal(cluster, old, new):
    """A function that renames an object and returns whether GDAL reports success."""
    own = cluster.keys() | {
        "AWS_S3_ENDPOINT": cluster.host(1),
        "AWS_HTTPS": "NO",
        "AWS_VIRTUAL_HOSTING": "FALSE",
        "AWS_REGION": cluster.keys()["AWS_DEFAULT_REGION"],
    }
    paths = [f"/vsis3/{BUCKET}/{key}" for key in (old, new)]
    process = subprocess.Popen(
        [PYTHON, "-c", RENAME, *paths],
        env=dict(os.environ) | own,
        text=True,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    )
    assert process.stdout.readline() == "ready\n"

    def rename():
        output, _ = process.communicate("\n", timeout=60)
        assert process.returncode in (0, 3), output
        return process.returncode == 0

    return rename


def rename_by_pyarrow(cluster, old, new, checks_limits):
    fs = pytest.importorskip("pyarrow.fs")
    keys = cluster.keys()
    files = fs.S3FileSystem(
        access_key=keys["AWS_ACCESS_KEY_ID"],
        secret_key=keys["AWS_SECRET_ACCESS_KEY"],
        region=keys["AWS_DEFAULT_REGION"],
        endpoint_override=cluster.host(1),
        scheme="http",
        retry_strategy=fs.AwsStandardS3RetryStrategy(max_attempts=1),
    )

    def rename():
        try:
            files.move(f"{BUCKET}/{old}", f"{BUCKET}/{new}")
            return True
        except OSError as error:
            if checks_limits:
                # It got a response before its timeout.
                assert "NETWORK_CONNECTION" not in str(error), error
            return False

    return rename


def check(cluster, prepare, name):
    s3 = cluster.s3(2, attempts=3)
    old, new = f"{name}-old", f"{name}-new"
    # Node 1 is never paused; the others refuse writes for a second after the pause of an earlier test.
    cluster.s3(1, attempts=3).put_object(Bucket=BUCKET, Key=old, Body=SOURCE)
    rename = prepare(cluster, old, new)
    with paused(cluster, 2, 3):
        assert not rename()
    wait_until(lambda: is_there(s3, old), "the source is there")
    assert prepare(cluster, old, new)()
    assert is_there(s3, new)


def is_there(s3, key):
    try:
        found = s3.get_object(Bucket=BUCKET, Key=key)["Body"].read()
    except ClientError:
        return False
    assert digest(found) == digest(SOURCE)
    return True


@pytest.fixture
def note(record_property):
    """Records the client for the report."""

    def note(client, version):
        for name, value in ("client", client), ("version", version), ("over", "HTTP"):
            record_property(name, value)

    return note


def test_rename_by_gdal(broken, note):
    """`VSIRename` without a majority of nodes fails, and the object stays"""
    command = [PYTHON, "-c", "from osgeo import gdal; print(gdal.__version__)"]
    found = subprocess.run(command, capture_output=True, text=True) if os.access(PYTHON, os.X_OK) else None
    if found is None or found.returncode:
        pytest.skip("GDAL is not installed")
    note("GDAL (Debian)", found.stdout.strip())
    check(broken, rename_by_gdal, "gdal")


def test_rename_by_pyarrow(broken, note, checks_limits):
    """`move` without a majority of nodes fails, and the object stays"""
    note("pyarrow", pytest.importorskip("pyarrow").__version__)
    check(broken, functools.partial(rename_by_pyarrow, checks_limits=checks_limits), "pyarrow")
