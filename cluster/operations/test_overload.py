"""Overloaded nodes (limited to a tenth of a core) refuse requests early: otherwise clients with a timeout of a few
seconds would retry, and the nodes would store everything several times."""

import collections
import os
import signal
import subprocess
import threading
import time
from contextlib import ExitStack, contextmanager

import pytest
from botocore.exceptions import BotoCoreError, ClientError
from lib.cluster import content, started, wait_until

BUCKET = "overload"
DATA = content(3, 1 << 20)
WRITERS = 48
SECONDS = 25
# Timeout of the clients: they retry slower requests.
TIMEOUT = 5


@pytest.fixture
def cluster(tmp_path):
    for cluster in started(tmp_path / "overload"):
        s3 = cluster.s3(1)
        s3.create_bucket(Bucket=BUCKET)
        # Each stored upload is visible as a version.
        s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
        yield cluster


@contextmanager
def held(pid):
    """Limits a process to a tenth of a core."""
    limiter = subprocess.Popen(
        ["cpulimit", "--pid", str(pid), "--limit", "10"],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    try:
        yield
    finally:
        limiter.terminate()
        limiter.wait(timeout=10)
        # The process may have ended while it was paused.
        os.kill(pid, signal.SIGCONT)


class Writer(threading.Thread):
    """Stores one object after the other, each with retries until it is acknowledged or the time is over."""

    def __init__(self, cluster, number, stop):
        super().__init__(daemon=True)
        self.s3 = cluster.s3(1 + number % cluster.nodes, attempts=1, read_timeout=TIMEOUT)
        self.number = number
        self.stop = stop
        self.stored = []
        self.counts = collections.Counter()

    def run(self):
        turn = 0
        while not self.stop.is_set():
            key = f"{self.number}/{turn}"
            if self.put(key):
                self.stored.append(key)
                turn += 1

    def put(self, key):
        try:
            self.s3.put_object(Bucket=BUCKET, Key=key, Body=DATA)
            self.counts["stored"] += 1
            return True
        except ClientError as error:
            self.counts[error.response["Error"]["Code"]] += 1
            self.stop.wait(1)
        except BotoCoreError:
            self.counts["failed"] += 1
        return False


def versions(cluster):
    """Number of versions of each key."""
    counts = collections.Counter()
    for page in cluster.s3(1).get_paginator("list_object_versions").paginate(Bucket=BUCKET):
        counts.update(version["Key"] for version in page.get("Versions", []))
    return counts


@pytest.mark.soak
def test_an_overloaded_cluster_refuses_instead_of_storing_twice(cluster):
    stop = threading.Event()
    writers = [Writer(cluster, number, stop) for number in range(WRITERS)]
    with ExitStack() as limits:
        for node in range(1, cluster.nodes + 1):
            limits.enter_context(held(cluster.pid(node)))
        for writer in writers:
            writer.start()
        time.sleep(SECONDS)
        stop.set()
        for writer in writers:
            writer.join(timeout=TIMEOUT + 5)
    wait_until(
        lambda: all(cluster.readiness(node) == "ready" for node in (1, 2, 3)),
        "the nodes are not ready",
    )
    counts = sum((writer.counts for writer in writers), collections.Counter())
    found = versions(cluster)
    stored = {key for writer in writers for key in writer.stored}
    repeated = sum(found.values()) - len(found)
    print(f"{dict(counts)}; {len(found)} keys, {repeated} stored more than once")
    codes = {"SlowDown", "ServiceUnavailable", "InternalError"}
    assert set(counts) <= {"stored", "failed"} | codes
    assert stored and stored <= set(found)
    assert repeated <= len(found) / 5
