"""Responses that start before their result is known, and how clients handle them.

A copy to another storage class stores chunks on other nodes. Pausing two nodes (SIGSTOP) makes it arbitrarily slow; the
coordinating node then starts its response after 2.5 seconds, as long as the copy makes some progress. Errors before
that: test_early_errors.py.
"""

import http.client
import time

import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import BotoCoreError, ClientError
from lib.cluster import content, digest, started
from lib.drivers import DRIVERS
from lib.faults import StandStill, repeat

MEBIBYTE = 1 << 20
BUCKET = "late"
# The response has started before the nodes stop permanently.
LATE_ERROR = {"seconds": 8, "then_for_good": True}
SOURCE = content(21, 192 * MEBIBYTE)
# Copies that are to fail have the source so many times; below 1 GiB, from which s3cmd copies in parts.
LONG = 5
REDUCED = "REDUCED_REDUNDANCY"


@pytest.fixture(scope="module")
def slow_cluster(tmp_path_factory):
    for cluster in started(tmp_path_factory.mktemp("late")):
        s3 = cluster.s3(1)
        s3.create_bucket(Bucket=BUCKET)
        s3.put_object(Bucket=BUCKET, Key="source", Body=SOURCE)
        repeat(s3, BUCKET, "source", "long", LONG)
        yield cluster


def prepared(client):
    """A client without retries and without multipart copies."""
    client.extra = {"AWS_MAX_ATTEMPTS": "1"}
    if isinstance(client, DRIVERS["aws"]):
        client.configure(multipart_threshold="4GB")
    return client


def copy(client, verb, source, target):
    """Copies or moves to another storage class, through node 1."""
    if isinstance(client, DRIVERS["aws"]):
        verb = {"copy": "cp", "move": "mv"}[verb]
        client.aws(
            1, verb, "--storage-class", REDUCED, f"s3://{BUCKET}/{source}", f"s3://{BUCKET}/{target}"
        )
    elif isinstance(client, DRIVERS["rclone"]):
        verb = {"copy": "copyto", "move": "moveto"}[verb]
        client.rclone(
            1, "--low-level-retries=1", f"--s3-storage-class={REDUCED}", verb,
            f"triolet:{BUCKET}/{source}", f"triolet:{BUCKET}/{target}",
        )
    elif isinstance(client, DRIVERS["s3cmd"]):
        verb = {"copy": "cp", "move": "mv"}[verb]
        client.s3cmd(
            1, f"--storage-class={REDUCED}", verb, f"s3://{BUCKET}/{source}",
            f"s3://{BUCKET}/{target}",
        )
    else:
        s3 = client.cluster.s3(1, attempts=1)
        s3.copy_object(
            Bucket=BUCKET,
            Key=target,
            CopySource={"Bucket": BUCKET, "Key": source},
            StorageClass=REDUCED,
        )
        if verb == "move":
            s3.delete_object(Bucket=BUCKET, Key=source)


def wait_until_responsive(cluster):
    """Waits until the paused nodes respond again."""
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        try:
            for node in (1, 2, 3):
                cluster.s3(node, attempts=1).put_object(Bucket=BUCKET, Key="probe", Body=b"x")
            return
        except ClientError:
            time.sleep(0.5)
    raise AssertionError("the cluster does not recover")


def head(cluster, key):
    try:
        return cluster.s3(2).head_object(Bucket=BUCKET, Key=key)
    except ClientError as error:
        assert error.response["Error"]["Code"] == "404"
        return None


@pytest.mark.parametrize("name", sorted(DRIVERS))
def test_late_success_is_accepted(slow_cluster, tmp_path, name):
    client = prepared(DRIVERS[name](slow_cluster, tmp_path / "home"))
    started = time.monotonic()
    with StandStill(slow_cluster, seconds=6):
        copy(client, "copy", "source", f"{name}-copy")
    assert time.monotonic() - started > 4, "the copy was not slow enough for a late response"
    found = slow_cluster.s3(2).get_object(Bucket=BUCKET, Key=f"{name}-copy")
    assert found["StorageClass"] == REDUCED
    assert digest(found["Body"].read()) == digest(SOURCE)
    wait_until_responsive(slow_cluster)


@pytest.mark.parametrize("name", sorted(DRIVERS))
def test_broken_response_is_a_failure_and_a_move_keeps_its_source(
    slow_cluster, tmp_path, name
):
    client = prepared(DRIVERS[name](slow_cluster, tmp_path / "home"))
    key = f"{name}-to-move"
    # By reference: fast.
    slow_cluster.s3(1).copy_object(
        Bucket=BUCKET, Key=key, CopySource={"Bucket": BUCKET, "Key": "long"}
    )
    errors = (AssertionError, BotoCoreError, ClientError)
    with StandStill(slow_cluster, **LATE_ERROR), pytest.raises(errors) as failure:
        copy(client, "move", key, f"{name}-moved")
    print(f"{name}: {str(failure.value).splitlines()[-1][:300]}")
    wait_until_responsive(slow_cluster)
    assert head(slow_cluster, key)["ContentLength"] == LONG * len(SOURCE)
    assert head(slow_cluster, f"{name}-moved") is None


def raw_copy(cluster, source, target):
    """Sends a signed CopyObject to node 1 and returns the connection with the unread response."""
    keys = cluster.keys()
    request = AWSRequest(
        "PUT",
        f"{cluster.endpoint(1)}/{BUCKET}/{target}",
        headers={
            "x-amz-copy-source": f"{BUCKET}/{source}",
            "x-amz-storage-class": REDUCED,
            "x-amz-content-sha256": "UNSIGNED-PAYLOAD",
        },
    )
    credentials = Credentials(keys["AWS_ACCESS_KEY_ID"], keys["AWS_SECRET_ACCESS_KEY"])
    SigV4Auth(credentials, "s3", keys["AWS_DEFAULT_REGION"]).add_auth(request)
    connection = http.client.HTTPConnection(cluster.host(1), timeout=60)
    connection.request("PUT", f"/{BUCKET}/{target}", headers=dict(request.headers) | {
        "Content-Length": "0"
    })
    return connection


DECLARATION = b'<?xml version="1.0" encoding="UTF-8"?>\n'


def test_raw_response_of_a_late_success(slow_cluster):
    started = time.monotonic()
    with StandStill(slow_cluster, seconds=12):
        answer = raw_copy(slow_cluster, "source", "raw").getresponse()
        assert answer.status == 200
        begun = time.monotonic() - started
        body = answer.read()
    assert 2.5 < begun < time.monotonic() - started - 0.5, "the response starts before the copy ends"
    assert body.startswith(DECLARATION)
    rest = body.removeprefix(DECLARATION).lstrip(b" ")
    assert rest.startswith(b"<CopyObjectResult xmlns=") and rest.endswith(b"</CopyObjectResult>")
    wait_until_responsive(slow_cluster)


def test_raw_response_of_a_late_error(slow_cluster):
    body = b""
    with StandStill(slow_cluster, **LATE_ERROR):
        answer = raw_copy(slow_cluster, "long", "raw-error").getresponse()
        assert answer.status == 200
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            while data := answer.read1(65536):
                body += data
            raise AssertionError(f"the answer ends as if it were whole: {body}")
    rest = body.removeprefix(DECLARATION).lstrip(b" ")
    assert rest.startswith(b"<Error><Code>") and rest.endswith(b"</Error>"), body
    wait_until_responsive(slow_cluster)
    assert head(slow_cluster, "raw-error") is None


def test_a_node_crash_during_a_late_response_resets_the_connection(slow_cluster):
    with StandStill(slow_cluster, seconds=30):
        answer = raw_copy(slow_cluster, "long", "raw-reset").getresponse()
        assert answer.status == 200
        slow_cluster.kill(1)
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            answer.read()
    slow_cluster.restart(1)
    wait_until_responsive(slow_cluster)
    found = head(slow_cluster, "raw-reset")
    assert found is None or found["ContentLength"] == LONG * len(SOURCE)
