"""Replication, import and salvage with what Amazon, R2, B2 and Google document: docs/reference/replication.md, "Targets"."""

import base64
import gzip
import hashlib
import subprocess
import time
from collections import Counter

import pytest
from lib.cloud import KEY, Answer, Cloud, refusal
from lib.cluster import BINARY, content, started, wait_until
from lib.identities import unique
from lib.moves import MIB, add_remote, upload

NOT_IMPLEMENTED = refusal(501, "NotImplemented")
UNSUPPORTED_HEADER = refusal(400, "InvalidArgument", "Unsupported header received for this API call.")


class Site:
    """A new bucket, and a hosted store as a remote."""

    def __init__(self, cluster, cloud):
        self.cluster, self.cloud, self.s3, self.bucket = cluster, cloud, cluster.s3(1), unique("b")
        self.remote = add_remote(cluster, cloud.origin, KEY)
        self.s3.create_bucket(Bucket=self.bucket)

    def put(self, key, body=b"1", **more):
        self.s3.put_object(Bucket=self.bucket, Key=key, Body=body, **more)

    def replicate(self, *options, check=True):
        target = f"{self.remote}/far"
        return self.cluster.command(
            "replication", "set", self.bucket, "--to", target, "--deletions", *options, check=check
        )

    def wait(self):
        self.cluster.command("replication", "status", self.bucket, "--wait")

    def imported(self, *options):
        name = unique("i")
        return name, self.cluster.command("import", f"{self.remote}/far", name, *options)


@pytest.fixture
def cloud():
    with Cloud() as cloud:
        yield cloud


@pytest.fixture
def site(second, cloud):
    site = Site(second, cloud)
    yield site
    second.command("replication", "delete", site.bucket, "--yes", check=False)


def test_a_target_that_wants_equal_parts_gets_the_object_in_another_form(site, cloud):
    def like_r2(request):
        if request.method == "POST" and "uploadId" in request.query:
            sizes = [len(part) for part in cloud.parts(request)]
            return refusal(400, "InvalidPart") if set(sizes[:-1]) != {max(sizes)} else None

    cloud.trait = like_r2
    site.replicate()
    for key, sizes in [("unequal", (5, 6, 1)), ("larger-last", (5, 6)), ("equal", (5, 5, 1))]:
        upload(site.s3, {"Bucket": site.bucket, "Key": key}, {n: size * MIB for n, size in enumerate(sizes, 1)})
        site.wait()
        assert cloud.contents("far")[key] == site.s3.get_object(Bucket=site.bucket, Key=key)["Body"].read()
    assert [len(cloud.sent("PUT", key)) for key in ("unequal", "larger-last", "equal")] == [4, 1, 3]
    assert cloud.uploads == {}


def test_a_refusal_of_conditions_outlasts_the_probes(site, cloud):
    cloud.trait = lambda request: (
        NOT_IMPLEMENTED if request.method == "PUT" and "if-none-match" in request.headers else None
    )
    site.replicate()
    for key in "abc":
        site.put(key)
        # Each of these waits probes the target anew.
        site.wait()
    assert [len(cloud.sent("PUT", key)) for key in "abc"] == [2, 1, 1]


@pytest.mark.parametrize("answer", [NOT_IMPLEMENTED, UNSUPPORTED_HEADER], ids=["R2", "B2"])
def test_a_target_without_tags_is_named_and_gets_the_objects(site, cloud, answer):
    def refuses_tags(request):
        is_write = request.method in ("PUT", "POST")
        return answer if is_write and ("x-amz-tagging" in request.headers or "tagging" in request.query) else None

    cloud.trait = refuses_tags
    site.put("tagged", Tagging="a=b", WebsiteRedirectLocation="/there")
    asked = site.replicate(check=False)
    assert asked.returncode == 2 and 'does not store tags, and "tagged" has tags' in asked.stderr
    assert (cloud.objects, cloud.uploads) == ({}, {})

    site.replicate("--yes")
    upload(site.s3, {"Bucket": site.bucket, "Key": "parts"}, {1: 5 * MIB, 2: 1}, Tagging="a=b")
    site.wait()
    assert cloud.objects["far/tagged"][0]["x-amz-website-redirect-location"] == "/there"
    tags = {"TagSet": [{"Key": "c", "Value": "d"}]}
    site.s3.put_object_tagging(Bucket=site.bucket, Key="parts", Tagging=tags)
    site.s3.delete_object(Bucket=site.bucket, Key="tagged")
    site.wait()
    assert list(cloud.objects) == ["far/parts"]


def test_a_lack_that_loses_nothing_is_only_a_warning(site, cloud):
    cloud.trait = lambda request: request.headers.pop("x-amz-tagging", None) and None
    site.put("plain", CacheControl="no-store")
    assert "does not store tags, so" in site.replicate().stdout
    site.wait()
    assert list(cloud.objects) == ["far/plain"]


def test_a_target_that_drops_user_metadata_needs_a_confirmation(site, cloud):
    def drops_metadata(request):
        request.headers = {name: value for name, value in request.headers.items() if "-meta-" not in name}

    cloud.trait = drops_metadata
    assert "drops user metadata" in site.replicate(check=False).stderr


def test_a_key_that_may_not_delete_leaves_no_trial(site, cloud):
    def denies(request):
        if request.method == "DELETE" and "uploadId" not in request.query:
            return refusal(403, "AccessDenied")
        return NOT_IMPLEMENTED if "x-amz-tagging" in request.headers else None

    cloud.trait = denies
    assert "does not store tags" in site.replicate().stdout
    assert (cloud.objects, cloud.uploads) == ({}, {})


def test_a_store_that_unpacks_gzip_gives_the_stored_bytes(site, cloud):
    def like_google(request):
        answer = cloud.answer(request)
        if "content-encoding" in answer.headers and "gzip" not in request.headers.get("accept-encoding", ""):
            del answer.headers["content-encoding"]
            answer.body = [gzip.decompress(answer.body)]
        return answer

    cloud.trait = like_google
    packed = [gzip.compress(text * 1000) for text in (b"a", b"b", b"c")]
    cloud.put("far/theirs", packed[0], {"content-encoding": "gzip"})
    name, _ = site.imported("--yes")
    assert site.s3.get_object(Bucket=name, Key="theirs")["Body"].read() == packed[0]
    site.replicate()
    for body in packed[1:]:
        site.put("ours", body, ContentEncoding="gzip")
        site.wait()
        assert cloud.contents("far")["ours"] == body


def test_an_import_obeys_slow_down_and_loses_no_key(site, cloud):
    arrivals = []

    def throttles(request):
        if request.method == "GET" and request.key and not request.query:
            arrivals.append((request.key, time.monotonic()))
            if time.monotonic() < arrivals[0][1] + 3:
                return refusal(503, "SlowDown", **{"retry-after": "3"})

    for number in range(100):
        cloud.put(f"far/{number:03}", b"1")
    cloud.trait = throttles
    name, _ = site.imported("--yes")
    assert site.s3.list_objects_v2(Bucket=name)["KeyCount"] == 100
    assert max(Counter(key for key, _ in arrivals).values()) == 2


def once(is_throttled):
    """A trait that answers the first of each such request with `SlowDown`."""
    seen = set()

    def trait(request):
        name = request.method, request.key, str(request.query)
        if is_throttled(request) and name not in seen:
            seen.add(name)
            return refusal(503, "SlowDown")

    return trait


def test_one_slow_down_fails_no_start_of_an_import(site, cloud):
    cloud.put("far/a", b"1")
    cloud.trait = once(lambda request: request.key == ".triolet-absent" or "versioning" in request.query)
    name, _ = site.imported("--yes")
    assert site.s3.get_object(Bucket=name, Key="a")["Body"].read() == b"1"


def test_a_trial_outlasts_a_slow_down_and_needs_a_confirmation_after_an_outage(site, cloud):
    site.put("tagged", Tagging="a=b")
    throttles = once(lambda request: request.method == "PUT")
    cloud.trait = lambda request: throttles(request) or request.headers.pop("x-amz-tagging", None) and None
    assert '"tagged" has tags' in site.replicate(check=False).stderr
    cloud.trait = lambda request: refusal(500, "InternalError") if request.method == "PUT" else None
    asked = site.replicate(check=False)
    assert asked.returncode == 2 and "has failed: 500 InternalError" in asked.stderr


def test_a_slow_down_of_a_completion_keeps_the_parts(site, cloud):
    site.replicate()
    cloud.trait = once(lambda request: request.method == "POST" and "uploadId" in request.query)
    upload(site.s3, {"Bucket": site.bucket, "Key": "large"}, {1: 5 * MIB, 2: 1})
    site.wait()
    assert "far/large" in cloud.objects and len(cloud.sent("PUT", "large")) == 2


def test_the_plan_names_an_archived_object_but_no_restored_one(site, cloud):
    archived = refusal(403, "InvalidObjectState")
    cloud.trait = lambda request: archived if (request.method, request.key) == ("GET", "frozen") else None
    for key in "frozen", "restored":
        cloud.put(f"far/{key}", b"1", {"x-amz-storage-class": "DEEP_ARCHIVE"})
    plan = site.imported("--live", "--inspect", "--dry-run")[1].stdout
    assert "frozen" in plan and "restored" not in plan


@pytest.mark.soak
def test_a_completion_may_take_more_than_a_minute(site, cloud):
    def slowly(request):
        for _ in range(14):
            yield b" "
            time.sleep(5)
        yield cloud.answer(request).body

    is_completion = lambda request: request.method == "POST" and "uploadId" in request.query  # noqa: E731
    cloud.trait = lambda request: Answer(body=slowly(request)) if is_completion(request) else None
    site.replicate()
    upload(site.s3, {"Bucket": site.bucket, "Key": "large"}, {1: 5 * MIB, 2: 1})
    wait_until(lambda: "far/large" in cloud.objects, "the object does not arrive")
    assert len(cloud.sent("PUT", "large")) == 2


def test_a_salvage_sends_digests_retries_and_leaves_refused_tags_out(cloud, tmp_path):
    bodies = {"locked": b"1", "tagged": b"2", "large": content(1, 11 * MIB)}
    for cluster in started(tmp_path, nodes=1, keep_data=True):
        s3 = cluster.s3(1)
        s3.create_bucket(Bucket="old", ObjectLockEnabledForBucket=True)
        s3.put_object(Bucket="old", Key="locked", Body=bodies["locked"], ObjectLockLegalHoldStatus="ON")
        for key in "tagged", "large":
            s3.put_object(Bucket="old", Key=key, Body=bodies[key], Tagging="a=b")
    throttled = set()

    def strict(request):
        if "x-amz-tagging" in request.headers:
            return NOT_IMPLEMENTED
        if request.method == "PUT":
            if request.headers.get("content-md5") != base64.b64encode(hashlib.md5(request.body).digest()).decode():
                return refusal(400, "InvalidRequest")
            if (piece := (request.key, request.query.get("partNumber"))) not in throttled:
                throttled.add(piece)
                return refusal(503, "SlowDown")

    cloud.trait = strict
    command = [BINARY, "salvage", cluster.data(1), "--to", "s3://far", "--part-size", "5MiB"]
    variables = {"AWS_ENDPOINT_URL": cloud.origin, "AWS_ACCESS_KEY_ID": KEY[0], "AWS_SECRET_ACCESS_KEY": KEY[1]}
    done = subprocess.run(command, env=variables, capture_output=True, text=True, check=True)
    assert cloud.contents("far") == {f"old/{key}": body for key, body in bodies.items()}
    assert done.stderr.count("refuses x-amz-tagging") == 1
