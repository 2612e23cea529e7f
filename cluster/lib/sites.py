"""Replication to a second site: the link between the two, the commands, and what has to arrive."""

import contextlib
import json
import os
import random
import re
import socket
import socketserver
import subprocess
import threading
import time
from types import SimpleNamespace
from urllib.parse import urlsplit

from .cluster import code, content, wait_until
from .identities import Key, unique
from .moves import MIB, add_remote, client, describe, rclone_remote, upload
from .relay import forward


class Link(socketserver.ThreadingTCPServer):
    """A TCP relay that counts the `bytes` of both directions. `inspect` gets all that goes to the target.

    Each connection carries at most `rate` bytes a second to the target, and each request takes `delay` seconds longer.
    """

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, origin):
        super().__init__(("127.0.0.1", 0), None)
        self.target, self.origin = origin, f"http://127.0.0.1:{self.server_address[1]}"
        self.bytes, self.is_cut, self.inspect, self.lock = 0, False, lambda data: None, threading.Lock()
        self.rate, self.delay = None, 0

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def finish_request(self, dialer, _):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", urlsplit(self.target).port)) as store:
            forward(self, dialer, store)

    def connection(self, dialer, store):
        return lambda: self.copy(dialer, store, is_request=True), lambda: self.copy(store, dialer, is_request=False)

    def copy(self, source, target, is_request):
        while data := source.recv(1 << 14 if self.rate else 1 << 18):
            if is_request and self.rate:
                time.sleep(len(data) / self.rate)
            if not is_request and self.delay and data.startswith(b"HTTP/1.1 "):
                time.sleep(self.delay)
            if self.is_cut:
                return
            if is_request:
                self.inspect(data)
            with self.lock:
                self.bytes += len(data)
            target.sendall(data)


def root_key(cluster):
    root = Key.root(cluster)
    return root.access_key, root.secret_key


def accept(cluster, bucket, *options):
    """Makes a bucket a target. Returns the key of its source, or None if the user has had one."""
    new = json.loads(cluster.command("replication", "accept", bucket, "--json", *options).stdout).get("key")
    return new and (new["key"]["id"], new["secret_key"])


class Pair:
    """A new bucket of a cluster (`here`), and one with the same name at the store behind a `Link` (`there`).

    `target` is that store's cluster, or the root key of another store.
    """

    def __init__(self, cluster, link, target, bucket=None):
        self.cluster, self.link, self.bucket, self.user = cluster, link, bucket or unique("sent"), unique("source")
        self.target = target
        self.key = target if isinstance(target, tuple) else root_key(target)
        self.here, self.there = cluster.s3(1), client(link.target, self.key)
        for s3 in self.here, self.there:
            s3.create_bucket(Bucket=self.bucket)
        self.source_key = target if self.key is target else accept(target, self.bucket, "--user", self.user)
        self.remote = add_remote(cluster, link.origin, self.source_key, name=unique("site"))

    def at(self, key):
        return {"Bucket": self.bucket, "Key": key}

    def keep_versions(self, *sides, locks=False):
        for s3 in sides or (self.here, self.there):
            s3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": "Enabled"})
            if locks:
                s3.put_object_lock_configuration(
                    Bucket=self.bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"}
                )

    def put(self, key, body="1", **more):
        """Returns the parameters that name the new version."""
        answer = self.here.put_object(**self.at(key), Body=body, **more)
        return self.at(key) | {name: answer[name] for name in answer.keys() & {"VersionId"}}

    def upload(self, key, sizes, **more):
        upload(client(self.cluster.endpoint(1), root_key(self.cluster)), self.at(key), sizes, **more)

    def copy(self, source, key, **more):
        self.here.copy_object(**self.at(key), CopySource=self.at(source), **more)

    def start(self, *options, folder="", check=True):
        """Returns all output of the command; there are recovery points only with an option that asks for them."""
        target = f"{self.remote}/{self.bucket}{folder}"
        choice = [] if "--deletions" in options else ["--no-deletions"]
        choice += [] if any(option.startswith("--points") for option in options) else ["--no-points"]
        result = self.cluster.command("replication", "add", self.bucket, "--to", target, *choice, *options, check=check)
        return result.stdout + result.stderr

    def command(self, verb, *options, **keywords):
        result = self.cluster.command("replication", verb, self.bucket, "--json", *options, **keywords)
        return [
            SimpleNamespace(**{"error": None, "sender": None} | json.loads(line)) for line in result.stdout.splitlines()
        ]

    def status(self):
        result = self.cluster.command("replication", "status", self.bucket, "--json", check=False)
        report = SimpleNamespace(**{"error": None, "sender": None} | json.loads(result.stdout))
        has_stopped = vars(report).get("points", {}).get("stopped")
        assert result.returncode == (3 if report.failed or report.error or has_stopped else 0), result.stderr
        return report

    def settle(self):
        """Waits until the target has all that can be sent, and returns the problems of the failed keys."""
        assert self.command("status", "--wait", check=False)[0].state == "active"
        return {entry.key: entry.problem for entry in self.command("failed")}

    def points(self):
        """The names of the target's recovery points, oldest first."""
        return re.findall(r"point-\S+", self.target.command("snapshot", "list", self.bucket).stdout)

    def promote(self, *options, **keywords):
        return self.target.command("replication", "promote", self.bucket, *options, **keywords)

    def compare(self):
        self.command("compare")
        return self.settle()

    def header(self, key):
        return self.here.head_object(**self.at(key)).get("ReplicationStatus")

    def keys(self, s3, bucket=None):
        pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket or self.bucket)
        return [entry["Key"] for page in pages for entry in page.get("Contents", [])]

    def replicas(self, snapshot=None):
        """The bodies at the target, or in one of its snapshots."""
        bucket = f"{self.bucket}--{snapshot}" if snapshot else self.bucket
        keys = self.keys(self.there, bucket)
        return {key: self.there.get_object(Bucket=bucket, Key=key)["Body"].read().decode() for key in keys}

    def versions(self, key):
        """The bodies of a key at the target, oldest first."""
        listed = self.there.list_object_versions(Bucket=self.bucket, Prefix=key).get("Versions", [])
        return [
            self.there.get_object(**self.at(key), VersionId=it["VersionId"])["Body"].read().decode()
            for it in listed[::-1]
        ]

    def assert_equal(self):
        """Another Triolet has all that clients see."""
        assert self.settle() == {}
        assert self.keys(self.there) == self.keys(self.here)
        names = ["Checksum", "ObjectParts", "StorageClass"]
        for key in self.keys(self.here):
            assert describe(self.there, self.bucket, key) == describe(self.here, self.bucket, key), key
            ours, theirs = (
                s3.get_object_attributes(**self.at(key), ObjectAttributes=names) for s3 in (self.here, self.there)
            )
            assert [theirs.get(name) for name in names] == [ours.get(name) for name in names], key

    def survive_outage(self, seconds):
        """Cuts the link under load, kills the sender while it catches up, and lets rclone judge. Returns the writes."""
        self.start("--deletions")
        assert self.settle() == {}
        sender = int(wait_until(lambda: self.status().sender, "no node sends")[1:])
        draw, writes = random.Random(1), 0
        for self.link.is_cut, duration in (False, 1), (True, seconds), (False, 2):
            end = time.monotonic() + duration
            while time.monotonic() < end:
                key, other = (f"k{draw.randrange(10 * seconds)}" for _ in range(2))
                if writes % 500 == 0:
                    self.upload(key, {1: 5 * MIB, 2: 1 + writes})
                elif writes % 7 == 0:
                    self.here.delete_object(**self.at(key))
                elif writes % 5 == 0 and key != other:
                    assert code(self.copy, source=other, key=key) in (None, "NoSuchKey")
                else:
                    self.put(key, content(writes, draw.choice([0, 100, 100_000])))
                writes += 1
        self.cluster.kill(sender)
        try:
            self.command("status", "--wait", node=sender % 3 + 1, check=False)
        finally:
            self.cluster.restart(sender)
        wait_until(lambda: self.settle() == {}, "keys stay failed")
        sides = (self.cluster.endpoint(1), root_key(self.cluster)), (self.link.target, self.key)
        remotes = [rclone_remote(*side) + self.bucket for side in sides]
        subprocess.run(["rclone", "check", "--download", *remotes], env={"PATH": os.defpath}, check=True)
        return writes
