"""Responses that start before their result is known, and how clients handle them.

A copy to another storage class stores chunks on other nodes. A gate withholds their replies, and the coordinating node
starts its response after 2.5 seconds. Errors before that: test_early_errors.py.
"""

import contextlib
import http.client
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import BotoCoreError, ClientError
from lib.cluster import content, digest, started, wait_until
from lib.drivers import DRIVERS
from lib.faults import DECLARATION, paused, read_until_spaces
from lib.relay import PullGate, relayed

MEBIBYTE = 1 << 20
BUCKET = "late"
SOURCE = content(21, 24 * MEBIBYTE)
REDUCED = "REDUCED_REDUNDANCY"


@pytest.fixture(scope="module")
def gated_cluster(tmp_path_factory):
    for cluster in started(tmp_path_factory.mktemp("late")):
        s3 = cluster.s3(1)
        s3.create_bucket(Bucket=BUCKET)
        s3.put_object(Bucket=BUCKET, Key="source", Body=SOURCE)
        with relayed(cluster, (2, 3), PullGate()) as gate:
            cluster.gate = gate
            yield cluster


@pytest.fixture
def slow_cluster(gated_cluster):
    """The cluster without a copy of an earlier test."""
    gated_cluster.wait_until_writable(BUCKET)
    wait_until(lambda: gated_cluster.total("triolet_copy_in_progress") == 0, "a copy does not end")
    return gated_cluster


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
        client.aws(1, verb, "--storage-class", REDUCED, f"s3://{BUCKET}/{source}", f"s3://{BUCKET}/{target}")
    elif isinstance(client, DRIVERS["rclone"]):
        verb = {"copy": "copyto", "move": "moveto"}[verb]
        client.rclone(
            1,
            "--low-level-retries=1",
            f"--s3-storage-class={REDUCED}",
            verb,
            f"triolet:{BUCKET}/{source}",
            f"triolet:{BUCKET}/{target}",
        )
    elif isinstance(client, DRIVERS["s3cmd"]):
        verb = {"copy": "cp", "move": "mv"}[verb]
        client.s3cmd(
            1,
            f"--storage-class={REDUCED}",
            verb,
            f"s3://{BUCKET}/{source}",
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


def wait_for_late_response(cluster):
    """Waits until the response to a client's copy has begun; the gate is closed.

    A test cannot see the connections of other programs. So it sends a copy after the client's: when that has received
    spaces, the earlier one has, too."""
    wait_until(lambda: cluster.node_total(1, "triolet_copy_in_progress") > 0, "the copy does not begin")
    with contextlib.closing(raw_copy(cluster, "source", "witness")) as connection:
        read_until_spaces(connection.getresponse())


def head(cluster, key):
    try:
        return cluster.s3(2).head_object(Bucket=BUCKET, Key=key)
    except ClientError as error:
        assert error.response["Error"]["Code"] == "404"
        return None


@pytest.mark.parametrize("name", sorted(DRIVERS))
def test_late_success_is_accepted(slow_cluster, tmp_path, name):
    client = prepared(DRIVERS[name](slow_cluster, tmp_path / "home"))
    with ThreadPoolExecutor(1) as pool, slow_cluster.gate.closed():
        copying = pool.submit(copy, client, "copy", "source", f"{name}-copy")
        wait_for_late_response(slow_cluster)
        assert not copying.done()
    copying.result()
    found = slow_cluster.s3(2).get_object(Bucket=BUCKET, Key=f"{name}-copy")
    assert found["StorageClass"] == REDUCED
    assert digest(found["Body"].read()) == digest(SOURCE)


@pytest.mark.parametrize("name", sorted(DRIVERS))
def test_broken_response_is_a_failure_and_a_move_keeps_its_source(slow_cluster, tmp_path, name):
    client = prepared(DRIVERS[name](slow_cluster, tmp_path / "home"))
    key = f"{name}-to-move"
    # By reference: fast.
    slow_cluster.s3(1).copy_object(Bucket=BUCKET, Key=key, CopySource={"Bucket": BUCKET, "Key": "source"})
    errors = (AssertionError, BotoCoreError, ClientError)
    with ThreadPoolExecutor(1) as pool, slow_cluster.gate.closed():
        moving = pool.submit(copy, client, "move", key, f"{name}-moved")
        wait_for_late_response(slow_cluster)
        assert not moving.done()
        with paused(slow_cluster, 2, 3), pytest.raises(errors) as failure:
            moving.result()
    print(f"{name}: {str(failure.value).splitlines()[-1][:300]}")
    slow_cluster.wait_until_writable(BUCKET)
    assert head(slow_cluster, key)["ContentLength"] == len(SOURCE)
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
    connection.request("PUT", f"/{BUCKET}/{target}", headers=dict(request.headers) | {"Content-Length": "0"})
    return connection


@pytest.mark.quick
def test_raw_response_of_a_late_success(slow_cluster, checks_limits):
    started = time.monotonic()
    with slow_cluster.gate.closed():
        answer = raw_copy(slow_cluster, "source", "raw").getresponse()
        assert answer.status == 200
        if checks_limits:
            assert time.monotonic() - started > 2.5
        body = read_until_spaces(answer)
        assert head(slow_cluster, "raw") is None, "the response starts before the copy ends"
    body += answer.read()
    slow_cluster.s3(1).delete_object(Bucket=BUCKET, Key="raw")
    assert body.startswith(DECLARATION)
    rest = body.removeprefix(DECLARATION).lstrip(b" ")
    assert rest.startswith(b"<CopyObjectResult xmlns=") and rest.endswith(b"</CopyObjectResult>")


def test_raw_response_of_a_late_error(slow_cluster):
    body = b""
    with slow_cluster.gate.closed():
        answer = raw_copy(slow_cluster, "source", "raw-error").getresponse()
        assert answer.status == 200
        with paused(slow_cluster, 2, 3), pytest.raises((http.client.IncompleteRead, ConnectionError)):
            while data := answer.read1(65536):
                body += data
            raise AssertionError(f"the answer ends as if it were whole: {body}")
    rest = body.removeprefix(DECLARATION).lstrip(b" ")
    assert rest.startswith(b"<Error><Code>") and rest.endswith(b"</Error>"), body
    slow_cluster.wait_until_writable(BUCKET)
    assert head(slow_cluster, "raw-error") is None


def test_a_node_crash_during_a_late_response_resets_the_connection(slow_cluster):
    with slow_cluster.gate.closed():
        answer = raw_copy(slow_cluster, "source", "raw-reset").getresponse()
        assert answer.status == 200
        slow_cluster.kill(1)
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            answer.read()
    slow_cluster.restart(1)
    slow_cluster.wait_until_writable(BUCKET)
    found = head(slow_cluster, "raw-reset")
    assert found is None or found["ContentLength"] == len(SOURCE)
