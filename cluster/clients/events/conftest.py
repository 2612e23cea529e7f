"""Fixtures of the tests of events."""

import json
import uuid

import pytest
from lib.cluster import new_key, started, wait_until
from lib.receiver import Receiver, subscribe


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Three nodes that encrypt all objects and secrets, and whose days take a second."""
    directory = tmp_path_factory.mktemp("events")
    settings = {
        "TRIOLET_ENCRYPTION_KEY_FILE": new_key(directory / "keys"),
        "TRIOLET_ENCRYPTION_ALL": "true",
        "TRIOLET_LIFECYCLE_DAY": "1s",
    }
    for cluster in started(directory / "cluster", environment=settings):
        cluster.s3(1).create_bucket(Bucket="probes")
        cluster.wait_until_writable("probes")
        yield cluster


class Subscription:
    """A new bucket that sends all its events to a receiver."""

    def __init__(self, cluster, receiver):
        self.cluster, self.receiver, self.s3 = cluster, receiver, cluster.s3(1, attempts=1)
        self.bucket = f"b{uuid.uuid4().hex}"
        self.secret = receiver.add_to(cluster)
        self.s3.create_bucket(Bucket=self.bucket)
        subscribe(self.s3, self.bucket, receiver.rule())

    def put(self, key, **parameters):
        return self.s3.put_object(Bucket=self.bucket, Key=key, **parameters)

    def wait_for(self, count):
        wait_until(lambda: len(self.receiver.events()) >= count, f"{count} events do not arrive")
        return self.receiver.events()

    def command(self, verb, *options, **keywords):
        return self.cluster.command("events", verb, self.bucket, self.receiver.name, *options, **keywords)

    def status(self):
        result = self.cluster.command("events", "status", "--json", check=False)
        reports = list(map(json.loads, result.stdout.splitlines()))
        assert result.returncode == 3 * any(it["dead_letters"] > 0 or bool(it.get("error")) for it in reports)
        return next(it for it in reports if (it["bucket"], it["webhook"]) == (self.bucket, self.receiver.name))


@pytest.fixture
def feed(cluster, tmp_path):
    with Receiver(tmp_path) as receiver:
        subscription = Subscription(cluster, receiver)
        yield subscription
        # A later receiver may get the same port.
        cluster.command("webhook", "delete", receiver.name, "--yes", check=False)
