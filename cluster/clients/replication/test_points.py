"""Recovery points and promotion (docs/protocol/replication.md); the simulation tests the races."""

import base64
import contextlib
import re
import shutil
import socket
import struct
import subprocess
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest
from lib.cluster import code, content, started, wait_until
from lib.fast import FastClient
from lib.identities import Key, unique
from lib.moves import MIB, add_remote
from lib.sites import Link, Pair, accept
from test_target import replica, status

# With this option only `status --wait` begins a further round.
ON_REQUEST = "--deletions", "--points-every", "24h"


def wait(pair):
    """Returns the name of a point with all earlier writes."""
    assert pair.command("status", "--wait")[0].verified
    return pair.points()[-1]


@pytest.mark.quick
def test_a_promotion_returns_to_the_newest_point_and_ends_the_replication(pair):
    pair.put("kept"), pair.put("replaced"), pair.put("deleted")
    output = pair.cluster.command(
        "replication", "add", pair.bucket, "--to", f"{pair.remote}/{pair.bucket}", "--deletions"
    )
    assert "recovery point every 60 s" in output.stdout and "damaged" not in output.stdout
    point, state = wait(pair), {"kept": "1", "replaced": "1", "deleted": "1"}
    pair.put("replaced", "2"), pair.put("new"), pair.here.delete_object(**pair.at("deleted"))
    later = {"kept": "1", "new": "1", "replaced": "2"}
    wait_until(lambda: pair.keys(pair.there) == list(later), "changes wait for the next point")
    assert pair.replicas(point) == state

    plan = pair.promote(check=False)
    assert plan.returncode == 2 and point in plan.stdout and re.search(r"state of \d+ s ago", plan.stdout)
    assert pair.replicas() == later
    undo = re.search(r"undo-\S+", pair.promote("--yes").stdout)[0]
    assert (pair.replicas(), pair.replicas(undo)) == (state, later)
    pair.there.put_object(**pair.at("own"), Body="2")

    pair.put("late")
    waited = pair.cluster.command("replication", "status", pair.bucket, "--wait", check=False)
    assert waited.returncode == 3 and "promoted" in waited.stderr
    assert pair.replicas() == state | {"own": "2"}
    assert (
        "for good" in pair.target.command("replication", "accept", pair.bucket, "--user", pair.user, check=False).stderr
    )


def test_only_its_source_changes_a_target(pair, second, monkeypatch):
    pair.put("a")
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
    pair.there.put_bucket_lifecycle_configuration(Bucket=pair.bucket, LifecycleConfiguration={"Rules": [rule]})
    pair.start(*ON_REQUEST)
    point, at = wait(pair), pair.at("a")
    with pytest.raises(Exception, match=f"AccessDenied.*triolet replication promote {pair.bucket}"):
        pair.there.put_object(**pair.at("b"))
    for call, more in [
        (pair.there.delete_object, {}),
        (pair.there.create_multipart_upload, {}),
        (pair.there.copy_object, {"CopySource": at, "MetadataDirective": "REPLACE"}),
        (pair.there.put_object_tagging, {"Tagging": {"TagSet": [{"Key": "a", "Value": "b"}]}}),
    ]:
        assert code(call, **at, **more) == "AccessDenied", call
    assert pair.there.delete_objects(Bucket=pair.bucket, Delete={"Objects": [{"Key": "a"}]})["Errors"]
    for name, value in second.keys().items():
        monkeypatch.setenv(name, value)
    for refused in (
        second.command("snapshot", "rollback", pair.bucket, point, "--yes", check=False),
        second.run("rm", "-r", f"s3://{pair.bucket}", "--endpoint-url", second.endpoint(1), check=False),
    ):
        assert refused.returncode and "promote" in refused.stderr
    assert "only recovery points" in pair.start("--deletions", check=False)

    # A drill disturbs nothing, and outlasts the lifecycle rule's day.
    second.command("fork", "create", pair.bucket, f"{pair.bucket}-drill", "--snapshot", point)
    pair.there.put_object(Bucket=f"{pair.bucket}-drill", Key="a", Body="drill")
    time.sleep(3)
    assert (wait(pair), pair.replicas()) == (point, {"a": "1"})
    assert "DELETE current objects" in pair.promote(check=False).stdout


def test_a_point_follows_expiry_destruction_and_tags(pair):
    pair.keep_versions()
    rule = {"Status": "Enabled", "Filter": {"Prefix": "expiring"}, "Expiration": {"Days": 4}}
    pair.here.put_bucket_lifecycle_configuration(Bucket=pair.bucket, LifecycleConfiguration={"Rules": [rule]})
    pair.start(*ON_REQUEST)
    pair.put("two", "old"), pair.put("expiring")
    versions = pair.put("two", "new"), pair.put("one")
    wait(pair)
    for version in versions:
        pair.here.delete_object(**version)
    tags = [{"Key": "a", "Value": "b"}]
    pair.here.put_object_tagging(**pair.at("two"), Tagging={"TagSet": tags})
    wait_until(lambda: pair.keys(pair.here) == ["two"], "the object does not expire")
    point = wait(pair)
    assert pair.replicas(point) == {"two": "old"}
    assert pair.there.get_object_tagging(Bucket=f"{pair.bucket}--{point}", Key="two")["TagSet"] == tags
    assert pair.versions("two") == ["old", "new", "old"]


def test_a_key_that_cannot_be_sent_prevents_points_and_holds_no_other(pair):
    pair.start("--deletions", "--points-every", "1s")
    point = wait(pair)
    pair.put("secret", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32), pair.put("plain")
    assert pair.settle() == {"secret": "CustomerKey"}
    wait_until(lambda: '"secret"' in pair.status().points.get("obstacle", ""), "the status does not name the key")
    wait_until(lambda: pair.replicas() == {"plain": "1"}, "the other key waits")
    assert pair.points() == [point]
    pair.here.delete_object(**pair.at("secret"))
    wait_until(lambda: not pair.status().failed, "the key stays failed")
    assert pair.replicas(wait(pair)) == {"plain": "1"}


def test_both_sites_show_the_age_of_the_newest_point(pair, first, second):
    pair.start("--deletions", "--points-every", "1s")
    point = wait(pair)

    def ages():
        gauge = "triolet_replication_point_age_seconds"
        return [site.total(gauge, bucket=pair.bucket) for site in (first, second)]

    # An unchanged bucket renews its point.
    time.sleep(4)
    wait_until(lambda: max(ages()) < 4, "the point ages although it is current")
    assert pair.points() == [point]
    pair.link.is_cut = True
    wait_until(lambda: min(ages()) >= 4, "the point does not age")
    for site in first, second:
        lines = site.command("status", check=False).stdout.splitlines()
        assert any(pair.bucket in line and "recovery point is" in line for line in lines)
        assert site.total("triolet_replication_point_interval_seconds", bucket=pair.bucket) >= 1
    assert "triolet_replication_points_differed" in {name for name, _, _ in first.metrics([1, 2, 3])}
    assert "recovery point is" in second.command("replication", "status", pair.bucket).stdout


def test_a_target_without_points_says_so(pair):
    pair.there.put_object(**pair.at("own"))
    assert "has objects already" in pair.start("--deletions", "--points", check=False)
    output = pair.cluster.command(
        "replication", "add", pair.bucket, "--to", f"{pair.remote}/{pair.bucket}", "--deletions"
    )
    assert "has objects already" in output.stdout and "damaged, not just behind" in output.stdout
    assert "--current" in pair.promote("--yes", check=False).stderr
    assert "damaged" in pair.promote("--current", "--yes").stdout
    assert pair.command("status", "--wait", check=False)[0].state == "promoted"


def test_neither_a_schedule_nor_a_new_consent_takes_the_place_of_points(pair, second):
    accept(second, pair.bucket, "--keep-last", "12")
    pair.start(*ON_REQUEST)
    wait(pair)
    for _ in range(100):
        second.set_up("POST", f"/buckets/{pair.bucket}/snapshots", {})
    second.command("replication", "revoke", pair.bucket)
    accept(second, pair.bucket, "--user", pair.user)
    pair.link.is_cut = True
    thief = Thief(pair)
    for _ in range(11):
        thief.take_point()
    assert len(pair.points()) == 12
    assert "undo-" in pair.promote("--yes").stdout


def test_a_source_that_is_set_up_again_waits_for_the_administrator(pair, second):
    pair.put("newer")
    pair.start(*ON_REQUEST)
    point = wait(pair)
    pair.command("delete", "--yes")
    pair.here.delete_object(**pair.at("newer")), pair.put("older")
    assert "--again" in pair.start(*ON_REQUEST)
    wait_until(lambda: "--again" in (pair.command("status", check=False)[0].error or ""), "the status has no reason")
    assert pair.replicas() == {"newer": "1"}
    accept(second, pair.bucket, "--again", "--keep-last", "1", "--keep-hourly", "0", "--keep-daily", "0")
    assert pair.replicas(wait(pair)) == {"older": "1"}
    assert pair.replicas(point) == {"newer": "1"}


@pytest.mark.parametrize("is_resting", [True, False])
def test_a_source_on_an_older_copy_of_its_disk_sends_nothing(second, tmp_path, is_resting):
    with contextlib.contextmanager(started)(tmp_path / "source", nodes=1) as source, Link(second.endpoint(1)) as link:
        pair = Pair(source, link, second)
        pair.start(*ON_REQUEST)
        wait(pair)
        if not is_resting:
            pair.put("kept")
            wait_until(lambda: "kept" in pair.replicas(), "the write does not arrive")
        source.kill(1)
        subprocess.run(["cp", "-a", source.data(1), tmp_path / "copy"], check=True)
        source.restart(1)
        pair.put("lost")
        wait_until(lambda: "lost" in pair.replicas(), "the write does not arrive")
        source.kill(1)
        shutil.rmtree(source.data(1))
        (tmp_path / "copy").rename(source.data(1))
        source.restart(1)
        pair.put("new")
        wait_until(lambda: "--again" in (pair.command("status", check=False)[0].error or ""), "the source goes on")
        assert "new" not in pair.replicas()
        accept(second, pair.bucket, "--again")
        assert list(pair.replicas(wait(pair))) == pair.keys(pair.here)


def test_a_promoted_bucket_sends_all_its_objects_onwards(pair, first, second):
    pair.put("a")
    pair.start(*ON_REQUEST)
    wait(pair)
    back = unique("back")
    add = "replication", "add", pair.bucket, "--deletions", "--to"
    remote = add_remote(second, first.endpoint(1), accept(first, back), name=unique("site"))
    assert "promote" in second.command(*add, f"{remote}/{back}", check=False).stderr
    pair.promote("--yes")
    second.command(*add, f"{remote}/{back}", "--points")
    second.command("replication", "status", pair.bucket, "--wait")
    first.command("replication", "promote", back, "--yes")
    assert pair.here.get_object(Bucket=back, Key="a")["Body"].read() == b"1"
    second.command("replication", "delete", pair.bucket, "--yes")


def test_a_promotion_needs_only_a_quorum(first, second):
    with Link(first.endpoint(1)) as link:
        pair = Pair(second, link, first)
        pair.put("a")
        pair.start(*ON_REQUEST)
        point = wait(pair)
        first.kill(3)
        try:
            pair.put("a", "2")
            wait_until(lambda: pair.replicas() == {"a": "2"}, "a node that is down holds the changes")
            refused = pair.promote("--yes", check=False)
            assert refused.returncode and "--no-undo" in refused.stderr and "is lost" in refused.stdout
            pair.put("b")
            wait_until(lambda: "b" in pair.replicas(), "a promotion that was refused has ended the replication")
            pair.promote("--yes", "--no-undo")
            assert pair.replicas() == {"a": "1"}
            pair.there.put_object(**pair.at("a"), Body="3")
            assert "promotion" in first.command("snapshot", "delete", pair.bucket, point, "--yes", check=False).stderr
        finally:
            first.restart(3)
        wait_until(
            lambda: not first.command("snapshot", "delete", pair.bucket, point, "--yes", check=False).returncode,
            "it stays",
        )
        assert pair.replicas() == {"a": "3"}
        pair.command("delete", "--yes")


class Thief:
    """Has the key of a source, and speaks its protocol."""

    def __init__(self, pair):
        self.key, self.path = Key(pair.target, *pair.source_key), f"/{pair.bucket}"
        probe = self.key.request("GET", self.path, {"replica-target": ""})
        self.identity = int(re.search(r"<Identity>(\d+)", probe)[1])
        profile = base64.b64decode(re.search(r"<Points>([^<]+)", probe)[1])
        self.source, self.incarnation, self.epoch = struct.unpack_from(">QQQ", profile, 2)

    def ask(self, step, epoch):
        request = struct.pack(">BQQQQIQ", step, self.source, self.incarnation, epoch, self.identity, 60, 0)
        headers = {"x-triolet-replica": base64.b64encode(request).decode()}
        return status(self.key, "POST", self.path, parameters={"replica-target": ""}, headers=headers)

    def take_point(self):
        assert [self.ask(1, self.epoch + 1), self.ask(1, self.epoch + 2), self.ask(2, self.epoch + 2)] == [200] * 3
        self.epoch += 2


@pytest.mark.parametrize("count", [25, pytest.param(1_000, marks=pytest.mark.soak)])
def test_a_stolen_key_changes_no_point_and_displaces_no_hourly_one(pair, count):
    tickets = []
    pair.link.inspect = lambda data: tickets.extend(re.findall(rb"(?i)x-triolet-replica-ticket: (\d+)", data))
    pair.put("a")
    pair.start(*ON_REQUEST)
    point = wait(pair)
    pair.link.is_cut = True
    thief = Thief(pair)
    old = {"x-triolet-replica-ticket": tickets[0].decode()}
    assert status(thief.key, "PUT", f"{thief.path}/late", headers=replica() | old) == 412
    assert status(thief.key, "PUT", f"{thief.path}/late", headers=replica()) == 403
    assert status(thief.key, "PUT", f"{thief.path}--{point}/a", headers=replica() | old) != 200
    assert status(thief.key, "DELETE", f"{thief.path}--{point}") != 200
    assert thief.ask(2, thief.epoch - 2) == thief.ask(1, thief.epoch - 1) == 409
    for _ in range(count):
        thief.take_point()
    # The test may run into the next hour.
    assert pair.points()[0] == point and len(pair.points()) in (11, 12)
    assert pair.replicas(point) == {"a": "1"}


def test_copies_and_moves_send_no_content(pair):
    pair.start(*ON_REQUEST)
    pair.put("a", content(1, 8 * MIB))
    wait(pair)
    before = pair.link.bytes
    pair.copy("a", "b"), pair.copy("a", "c")
    pair.here.delete_object(**pair.at("a"))
    wait(pair)
    assert pair.keys(pair.there) == ["b", "c"] and pair.link.bytes - before < MIB // 4


@pytest.mark.parametrize(
    "objects", [100, pytest.param(1_000, marks=pytest.mark.slow), pytest.param(100_000, marks=pytest.mark.soak)]
)
def test_the_requests_of_a_point_follow_the_changes_and_not_the_size(pair, objects):
    def fill(first):
        with contextlib.closing(FastClient(pair.cluster.host(1), variables)) as writer:
            for number in range(first, objects, 16):
                writer.request("PUT", f"/{pair.bucket}/{number}")

    variables = pair.cluster.keys()
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(fill, range(16)))
    pair.start(*ON_REQUEST)
    wait_until(lambda: pair.points(), "the initial sync does not end", within=1_800)
    wait(pair)
    requests = []
    pair.link.inspect = lambda data: requests.extend(re.findall(rb"^([A-Z]+) (/\S*) HTTP/1.1", data))
    for number in range(5):
        pair.put(f"new{number}"), pair.here.delete_object(**pair.at(str(number)))
    wait(pair)
    # Probes follow the time, and the samples of `status --wait` are at most five keys.
    counts = Counter(method.decode() for method, path in requests if method != b"GET" or b"replica-target" not in path)
    print(f"{objects} objects: {dict(counts)}")
    assert counts.pop("HEAD") <= 25 and counts == {"PUT": 5, "DELETE": 5, "POST": 3}


def test_headers_in_latin_1_and_metadata_that_looks_encoded_reach_a_point(pair):
    pair.start(*ON_REQUEST)
    url = urlsplit(pair.here.generate_presigned_url("put_object", pair.at("menu")))
    head = f"PUT {url.path}?{url.query} HTTP/1.1\r\nHost: {url.netloc}\r\nContent-Disposition: Caf\xe9\r\n"
    with socket.create_connection((url.hostname, url.port)) as connection:
        # A head may arrive in several reads.
        connection.sendall(head.encode("latin-1"))
        time.sleep(0.1)
        connection.sendall(b"Content-Length: 1\r\n\r\n1")
        assert connection.recv(12) == b"HTTP/1.1 200"
    words = {"twice": "=?UTF-8?Q?a?=", "padded": " a "}
    encoded = {name: f"=?UTF-8?B?{base64.b64encode(text.encode()).decode()}?=" for name, text in words.items()}
    pair.put("words", Metadata=encoded)
    wait(pair)
    assert pair.there.head_object(**pair.at("menu"))["ContentDisposition"].encode("latin-1") == "Caf\xe9".encode()
    assert pair.there.head_object(**pair.at("words"))["Metadata"] == encoded


def test_points_that_have_stopped_are_a_failure_in_every_status(pair):
    pair.start("--deletions", "--points-every", "2s")
    wait(pair)
    pair.target.command("quota", "set", "--bucket", pair.bucket, "--bytes", "1kB")
    wait_until(lambda: pair.put("large", "x" * 2_000) and pair.status().points.get("stopped"), "the points go on")
    assert "stopped" in pair.cluster.command("replication", "status", check=False).stdout
    status = pair.cluster.command("status", check=False)
    assert status.returncode == 3 and "recovery point" in status.stdout
