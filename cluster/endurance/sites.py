"""The two clusters with all their features turned on, and the ways to reach them while nodes fail."""

import contextlib
import json
import os
import random
import re
import subprocess
import threading
import time
from collections import Counter

import boto3
from botocore.config import Config
from botocore.exceptions import (
    ClientError,
    ConnectionClosedError,
    EndpointConnectionError,
    HTTPClientError,
    IncompleteReadError,
)
from botocore.exceptions import ConnectionError as ConnectError
from lib.cluster import BINARY, new_key, started
from lib.disks import with_disks
from lib.identities import Key, allow, new_policy
from lib.moves import MIB, add_remote
from lib.receiver import Receiver, subscribe
from lib.sites import accept, root_key

from .model import Object

NODES = (1, 2, 3, 4)
# The buckets that the clients write: one coded and encrypted, one with versions, locks and recovery points, and one
# with replicas. The first two are sent to the second site.
CODED, HISTORY, PLAIN = BUCKETS = ("coded", "history", "plain")
REPLICATED = (CODED, HISTORY)
# Both sites have this bucket. Clients copy from it, and import it.
LIBRARY = "library"
LIBRARY_OBJECTS = {f"a/k{seed}": Object(((seed, size),)) for seed, size in enumerate([500, 70_000, 4 * MIB + 1])}
# No fault lasts so many seconds, so a longer wait is a hang.
HANG_SECONDS = 900
# What the commands print after a fault, and while another client rolls the same bucket back.
EXPLANATIONS = r"cannot connect|no response|no end|\b503\b|Unavailable|may or may not|still rolls the bucket back"
SETTINGS = {
    "TRIOLET_ENCRYPTION_CUSTOMER_KEYS_WITHOUT_TLS": "true",
    "TRIOLET_LIFECYCLE_DAY": "5s",
    "TRIOLET_PEER_TLS": "required",
    "TRIOLET_TUNING_ORPHAN_AGE": "2m",
    "TRIOLET_TUNING_ORPHAN_INTERVAL": "10s",
    "TRIOLET_TUNING_RECORD_VERSIONS": "8",
    "TRIOLET_TUNING_RELEASE_GRACE": "10s",
    "TRIOLET_TUNING_SCRUB_PERIOD": "30m",
}
LIFECYCLE = [
    {"Filter": {"Tag": {"Key": "t", "Value": "expire"}}, "Expiration": {"Days": 1}},
    {"Filter": {"Prefix": ""}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 120}},
    {
        "Filter": {"Prefix": "ledger/"},
        "NoncurrentVersionExpiration": {"NoncurrentDays": 1},
        "Expiration": {"ExpiredObjectDeleteMarker": True},
    },
]


class Unknown(Exception):
    """A request or a command has failed in a way that a fault explains. It may still take effect."""


@contextlib.contextmanager
def excusing_faults():
    """Raises `Unknown` for a broken connection, for 503, and for the 500 that says so. Other errors are violations."""
    try:
        yield
    except (ConnectError, HTTPClientError, IncompleteReadError) as error:
        raise Unknown(type(error).__name__) from error
    except ClientError as error:
        is_overloaded = error.response["Error"]["Code"] in ("503", "ServiceUnavailable", "SlowDown")
        if not is_overloaded and "may or may not have been made" not in str(error):
            raise
        raise Unknown(f"{error.operation_name}: {error.response['Error']['Message']}") from error


def is_explained(error):
    """Whether a fault or another client explains why a request or a command of an episode has failed."""
    is_command = str(error).startswith(("cp:", "mv:", "snapshot:", "fork:"))
    return not is_command or re.search(EXPLANATIONS, str(error))


def persist(action):
    """Repeats an action until its outcome is known, and returns its result."""
    deadline = time.monotonic() + HANG_SECONDS
    while True:
        try:
            with excusing_faults():
                return action()
        except Unknown as error:
            assert time.monotonic() < deadline, f"an action fails for {HANG_SECONDS} s: {error}"
            time.sleep(1)


class Sites:
    """`first` has four nodes with two disks each. `second` has one node, and is its target and the source of imports."""

    def __init__(self, directory, stack):
        self.key_file = directory / "keys"
        self.counts = Counter()
        self.lock = threading.Lock()
        self.session = boto3.Session()
        settings = SETTINGS | {"TRIOLET_ENCRYPTION_KEY_FILE": new_key(self.key_file)}
        self.first = stack.enter_context(with_disks(directory, 2, settings, nodes=len(NODES)))
        settings = SETTINGS | {"TRIOLET_ENCRYPTION_KEY_FILE": new_key(directory / "second-keys")}
        running = contextlib.contextmanager(started)
        self.second = stack.enter_context(running(directory / "second", nodes=1, environment=settings))
        self.receiver = stack.enter_context(Receiver(directory))
        for cluster in self.first, self.second:
            cluster.wait_for_keys()
        self.root = Key.root(self.first)
        self.here = self.client(self.root)
        self.there = self.second.s3(1)
        self.create_buckets()
        self.user = Key.create(self.first, "application")
        rights = new_policy(self.first, allow("s3:*"))
        self.first.command("group", "add", "applications", self.user.name)
        self.first.command("policy", "attach", rights, "--group", "applications")
        self.first.command("quota", "set", "--bucket", CODED, "--bytes", "100GiB")
        self.replicate()

    def create_buckets(self):
        command = self.first.command
        command("code", "enable", "4+2", "--default")
        command("bucket", "create", CODED, "--encrypt")
        command("bucket", "create", HISTORY, "--encrypt", "--object-lock")
        command("bucket", "create", PLAIN)
        command("bucket", "set", PLAIN, "--code", "replicas")
        command("snapshot", "schedule", HISTORY, "--every", "1m", "--keep-last", "3")
        self.receiver.add_to(self.first)
        for bucket in BUCKETS:
            subscribe(self.here, bucket, self.receiver.rule(prefix="w"))
            rules = [rule | {"Status": "Enabled"} for rule in LIFECYCLE]
            self.here.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})
        for s3 in self.here, self.there:
            s3.create_bucket(Bucket=LIBRARY)
            for name, fixed in LIBRARY_OBJECTS.items():
                s3.put_object(Bucket=LIBRARY, Key=name, Body=fixed.body)

    def replicate(self):
        origin = self.second.endpoint(1)
        add_remote(self.first, origin, root_key(self.second), name="old")
        add_remote(self.first, origin, accept(self.second, CODED, "--user", "first"), name="second")
        accept(self.second, HISTORY, "--user", "first", "--versions", "--object-lock")
        for bucket, points in (CODED, ["--no-points"]), (HISTORY, ["--points", "--points-every", "10s"]):
            self.first.command("replication", "set", bucket, "--to", f"second/{bucket}", "--deletions", *points)

    def count(self, name, amount=1):
        with self.lock:
            self.counts[name] += amount

    def client(self, key, service="s3"):
        """A boto3 client that sends each try to a random node. Its timeout is shorter than some freezes.

        It retries only after a broken connection. After a timeout the first try may still be executed, even after its
        retry (docs/reference/retries.md), so the outcome stays unknown."""

        def limit_retries(caught_exception, **_):
            return None if isinstance(caught_exception, (ConnectionClosedError, EndpointConnectionError)) else False

        def choose_node(request, **_):
            request.url = re.sub(r"^http://[^/]+", self.first.endpoint(random.choice(NODES)), request.url)

        config = Config(retries={"total_max_attempts": 4, "mode": "standard"}, connect_timeout=5, read_timeout=12)
        with self.lock:
            client = self.session.client(
                service,
                "local",
                endpoint_url=self.first.endpoint(1),
                aws_access_key_id=key.access_key,
                aws_secret_access_key=key.secret_key,
                aws_session_token=key.token,
                config=config,
            )
        client.meta.events.register(f"before-sign.{service}", choose_node)
        client.meta.events.register_first(f"needs-retry.{service}", limit_retries)
        return client

    def run(self, *arguments, variables=None, codes=(0,)):
        """Runs the program, and returns its output. Raises `Unknown` for an exit code that is not among `codes`."""
        try:
            result = subprocess.run(
                [BINARY, *map(str, arguments)],
                env={"PATH": os.defpath} | (variables or {}),
                capture_output=True,
                text=True,
                timeout=180,
            )
        except subprocess.TimeoutExpired as error:
            raise Unknown(f"{arguments[0]}: no end") from error
        assert result.returncode >= 0, f"triolet {arguments} has crashed: {result.stderr}"
        # The exit code 3 also stands for a node that does not answer; the command then prints no report.
        if result.returncode not in codes or result.returncode == 3 and not result.stdout:
            raise Unknown(f"{arguments[0]}: " + " ".join((result.stdout + result.stderr).split())[-300:])
        return result.stdout

    def any_node(self):
        """A random node that has a process, if there is one."""
        return random.choice(list(self.first.served) or NODES)

    def command(self, *arguments, node=None, **options):
        """Runs a command with the admin port of a node of the first site, by default a random one."""
        port = self.first.peer_port(node or self.any_node()) - 1
        return self.run(*arguments, "--admin", f"127.0.0.1:{port}", **options)

    def report(self, *arguments, **options):
        """The objects that a command prints with `--json`."""
        return [json.loads(line) for line in self.command(*arguments, "--json", **options).splitlines()]

    def second_command(self, *arguments):
        return self.run(*arguments, "--admin", f"127.0.0.1:{self.second.base_port + 1}")

    def job(self, key, *arguments, **options):
        endpoint = self.first.endpoint(self.any_node())
        return self.run(*arguments, "--endpoint-url", endpoint, variables=key.variables, **options)
