"""Writes that wait at a frozen node while their client writes anew: docs/protocol/registers.md, "Abandoned writes"."""

import json
import subprocess
import time
from http.client import HTTPResponse

import pytest
from lib.cluster import code, wait_until
from lib.fast import FastClient
from lib.faults import paused
from lib.held import connect, plain_head
from lib.identities import Key

TAGS = b"<Tagging><TagSet><Tag><Key>age</Key><Value>old</Value></Tag></TagSet></Tagging>"
NEW_TAGS = [{"Key": "age", "Value": "new"}]
# Method, path, query, body and headers.
REQUESTS = [
    ("PUT", "/state/put", "", b"old", {}),
    ("PUT", "/state/chunk", "", b"old" * 10_000, {}),
    ("DELETE", "/state/deleted", "", b"", {}),
    ("PUT", "/state/copied", "", b"", {"x-amz-copy-source": "/state/source"}),
    ("PUT", "/state/renamed", "renameObject=", b"", {"x-amz-rename-source": "/state/source"}),
    ("PUT", "/state/tagged", "tagging=", TAGS, {}),
    ("PUT", "/state", "tagging=", TAGS, {}),
]
KEYS = ["put", "chunk", "deleted", "copied", "renamed", "tagged"]


def status(link):
    with link, HTTPResponse(link) as response:
        response.begin()
        return response.status


@pytest.mark.parametrize("is_proxied", [False, True], ids=["closed", "kept open by a proxy"])
def test_a_node_that_continues_executes_no_write_that_has_waited_for_it(fresh_cluster, is_proxied):
    cluster, s3 = fresh_cluster, fresh_cluster.s3(2, attempts=4)
    s3.create_bucket(Bucket="state")
    s3.put_object(Bucket="state", Key="source", Body=b"old")
    pooled = cluster.s3(1, attempts=1)
    pooled.head_bucket(Bucket="state")
    signer = FastClient(cluster.host(1), cluster.keys())
    # The node has accepted half of the connections before it freezes.
    links = [connect(cluster.host(1)) for _ in REQUESTS]
    with paused(cluster, 1):
        began = time.monotonic()
        links += [connect(cluster.host(1)) for _ in REQUESTS]
        for link, (method, path, query, body, headers) in zip(links, REQUESTS * 2, strict=True):
            link.sendall(signer.head(method, path, query, body, headers) + body)
        links.append(connect(admin := f"127.0.0.1:{cluster.base_port + 1}"))
        body = json.dumps({"name": "late"}).encode()
        links[-1].sendall(plain_head(admin, "POST", "/v1/buckets", cluster.admin_headers(), body) + body)
        if not is_proxied:
            for link in links:
                link.close()
        for key in KEYS:
            s3.put_object(Bucket="state", Key=key, Body=b"new", Tagging="age=new")
        s3.put_bucket_tagging(Bucket="state", Tagging={"TagSet": NEW_TAGS})
        # Without the end of its connections, the node has to notice that it has stood still.
        time.sleep(max(0, began + 2.5 - time.monotonic()) if is_proxied else 0)
    if is_proxied:
        assert [status(link) for link in links] == [503] * 2 * len(REQUESTS) + [408]

    # The node accepts connections in their order, and closes those that have waited, also the idle one.
    signer.request("HEAD", "/state")
    signer.close()
    wait_until(
        lambda: cluster.node_total(1, "triolet_connections_open", port="s3") <= (not is_proxied),
        "an old connection stays open",
    )
    for key in KEYS:
        assert s3.get_object(Bucket="state", Key=key)["Body"].read() == b"new", key
    assert s3.get_object_tagging(Bucket="state", Key="tagged")["TagSet"] == NEW_TAGS
    assert s3.get_bucket_tagging(Bucket="state")["TagSet"] == NEW_TAGS
    assert code(s3.head_bucket, Bucket="late") == "404"
    wait_until(lambda: not code(pooled.put_object, Bucket="state", Key="later"), "the node refuses new writes")


def test_commands_outlast_a_pause_of_their_node(fresh_cluster):
    cluster, s3 = fresh_cluster, fresh_cluster.s3(1)
    s3.create_bucket(Bucket="state")
    s3.put_object(Bucket="state", Key="old", Body=b"old")
    commands = [
        ["bucket", "create", "other", "--admin", f"127.0.0.1:{cluster.base_port + 21}"],
        ["mv", "s3://state/old", "s3://state/new"],
    ]
    variables = Key.root(cluster).variables
    with paused(cluster, 3):
        processes = [subprocess.Popen([cluster.binary, *command], env=variables) for command in commands]
        time.sleep(3)
    assert [process.wait() for process in processes] == [0, 0]
    assert [code(s3.head_bucket, Bucket="other"), code(s3.head_object, Bucket="state", Key="new")] == [None, None]
