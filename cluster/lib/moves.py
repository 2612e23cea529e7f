"""Moves from other stores: a proxy in front of the source, the commands, and what has to arrive."""

import collections
import contextlib
import http.client
import json
import random
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace
from urllib.parse import urlsplit

import boto3
from botocore.config import Config

from .cluster import code, content, wait_until
from .identities import unique

CHECKSUM = "x-amz-checksum-crc64nvme"
MIB = 1 << 20


class Tap(ThreadingHTTPServer):
    """A proxy that records requests. `tamper(answer)` may change an answer, and `is_cut` closes each connection.

    An answer has `method`, `path`, `status`, `headers` in lower case, and `body`."""

    request_queue_size = 128

    def __init__(self, origin):
        super().__init__(("127.0.0.1", 0), TapHandler)
        self.source, self.origin = urlsplit(origin).netloc, f"http://127.0.0.1:{self.server_port}"
        self.requests, self.is_cut, self.tamper = [], False, lambda answer: None

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
        assert {method for method, _ in self.requests} <= {"GET", "HEAD"}, "the old store has got a write"

    def downloads(self):
        """The keys whose content was requested since the last call, sorted."""
        requests, self.requests = self.requests, [request for request in self.requests if request[0] != "GET"]
        paths = [path.split("?versionId=")[0] for method, path in requests if method == "GET"]
        return sorted(path.split("/", 2)[2] for path in paths if "?" not in path and path.count("/") > 1)


class TapHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with contextlib.suppress(OSError, http.client.HTTPException):
            super().handle()

    def forward(self):
        self.server.requests.append((self.command, self.path))
        with contextlib.closing(http.client.HTTPConnection(self.server.source)) as source:
            source.request(self.command, self.path, headers=dict(self.headers))
            response = source.getresponse()
            headers = {name.lower(): value for name, value in response.getheaders()}
            answer = SimpleNamespace(
                method=self.command, path=self.path, status=response.status, headers=headers, body=response.read()
            )
        headers.pop("transfer-encoding", None)
        if self.command == "GET":
            headers.pop("content-length", None)
        self.server.tamper(answer)
        if self.server.is_cut:
            raise ConnectionResetError
        length = headers.setdefault("content-length", str(len(answer.body)))
        self.send_response_only(answer.status)
        for header in headers.items():
            self.send_header(*header)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(answer.body)
            self.close_connection = length != str(len(answer.body))

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward


def by_key(**changes):
    """Applies `change(answer, number)` to the answers about its key; `number` counts their GETs."""
    counts = collections.Counter()

    def tamper(answer):
        key = answer.path.split("/", 2)[-1]
        counts[key] += answer.method == "GET"
        if key in changes:
            changes[key](answer, counts[key])

    return tamper


def error(status, code):
    body = f"<Error><Code>{code}</Code></Error>".encode()
    return lambda answer, _=None: vars(answer).update(status=status, body=body)


def client(origin, key, region="us-east-1"):
    """A client that sends and checks only the checksums that a call asks for."""
    config = Config(request_checksum_calculation="when_required", response_checksum_validation="when_required")
    return boto3.client(
        "s3", region, endpoint_url=origin, aws_access_key_id=key[0], aws_secret_access_key=key[1], config=config
    )


def add_remote(cluster, origin, key, *options, name=None, check=True):
    """Returns the name of the remote; without `check` the result of the command."""
    name = name or unique("old")
    secret = cluster.directory / f"{name}.secret"
    secret.touch(0o600)
    secret.write_text(key[1])
    result = cluster.command(
        "remote", "add", name, origin, "--access-key", key[0], "--secret-file", str(secret), *options, check=check
    )
    return name if check else result


def upload(s3, place, sizes, **more):
    """Writes an object of parts; `sizes` has the bytes of each by its number."""
    opened = place | {"UploadId": s3.create_multipart_upload(**place, **more)["UploadId"]}
    algorithm = {name: value for name, value in more.items() if name == "ChecksumAlgorithm"}
    parts = []
    for number, size in sizes.items():
        answer = s3.upload_part(**opened, PartNumber=number, Body=content(number, size), **algorithm)
        names = ["ETag", *(f"Checksum{name}" for name in algorithm.values())]
        parts.append({"PartNumber": number} | {name: answer[name] for name in names})
    s3.complete_multipart_upload(**opened, MultipartUpload={"Parts": parts})


def rclone_remote(origin, key):
    return (
        f":s3,provider=Other,region=us-east-1,endpoint='{origin}',access_key_id={key[0]},secret_access_key='{key[1]}':"
    )


def describe(s3, bucket, key, **version):
    """All that a client sees of a version, apart from its id and its checksums."""
    found = s3.get_object(Bucket=bucket, Key=key, **version)
    names = (
        "Content",
        "Cache",
        "ETag",
        "LastModified",
        "Metadata",
        "ObjectLock",
        "ServerSide",
        "ExpiresString",
        "Website",
    )
    seen = {name: value for name, value in found.items() if name.startswith(names)}
    seen["Metadata"] = {name.lower(): value for name, value in seen["Metadata"].items()}
    tags = s3.get_object_tagging(Bucket=bucket, Key=key, **version)["TagSet"] if found.get("TagCount") else []
    return (
        {"ContentType": "binary/octet-stream"}
        | seen
        | {"Body": hash(found["Body"].read()), "Tags": sorted(map(str, tags))}
    )


def history(s3, bucket):
    """The versions of each key in order, and its delete markers."""
    found = {}
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket):
        for kind in "Versions", "DeleteMarkers":
            for entry in page.get(kind, []):
                seen = kind == "Versions" and describe(s3, bucket, entry["Key"], VersionId=entry["VersionId"])
                facts = entry["IsLatest"], entry["LastModified"], entry["VersionId"] == "null", seen
                found.setdefault((entry["Key"], kind), []).append(facts)
    return found


def names_in_list(s3, operation, **query):
    """The keys with their sizes and the common prefixes of all pages, in their order."""
    names = []
    for page in s3.get_paginator(operation).paginate(**query):
        keys = [(entry["Key"], entry["Size"]) for entry in page.get("Contents", page.get("Versions", []))]
        found = keys + [(entry["Prefix"], None) for entry in page.get("CommonPrefixes", [])]
        assert len(found) <= query["MaxKeys"]
        names += sorted(found)
    return names


class Move:
    """A new bucket of the store behind a `Tap`, and the commands that move it into a cluster."""

    def __init__(self, cluster, tap, key, region="us-east-1", **creation):
        self.cluster, self.tap, self.bucket = cluster, tap, unique("moved")
        self.old, self.new = client(f"http://{tap.source}", key, region), cluster.s3(cluster.nodes)
        self.old.create_bucket(Bucket=self.bucket, **creation)
        self.remote = add_remote(cluster, tap.origin, key)
        self.source = f"{self.remote}/{self.bucket}"

    def at(self, key):
        return {"Bucket": self.bucket, "Key": key}

    def put(self, *keys, body=None, **more):
        """Writes to the source; by default the content of a key is its name."""
        return [self.old.put_object(**self.at(key), Body=key if body is None else body, **more) for key in keys][-1]

    def upload(self, key, sizes, **more):
        upload(self.old, self.at(key), sizes, **more)

    def keep_versions(self, status="Enabled"):
        self.old.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": status})

    def command(self, *arguments, status=0, node=1):
        """Runs `triolet import`, and returns all its output."""
        result = self.cluster.command("import", *map(str, arguments), node=node, check=False)
        assert result.returncode == status, result.stdout + result.stderr
        return result.stdout + result.stderr

    def report(self, *arguments, **options):
        """The report of a run; its `problems` are the codes by key."""
        run = json.loads(self.command(*arguments, "--json", **options).splitlines()[0])["run"]
        return SimpleNamespace(**run | {"problems": {found["key"]: found["code"] for found in run["problems"]}})

    def run(self, *arguments, **options):
        return self.report(self.source, "--yes", *arguments, **options)

    def begin_live(self, *arguments):
        """Begins a live import, and cancels its run before that has copied anything."""
        gate = threading.Event()
        self.tap.tamper = lambda answer: answer.method == "GET" and "?" not in answer.path and gate.wait(30)
        self.run("--live", "--no-wait", *arguments)
        assert self.report("cancel", self.bucket).copied_keys == 0
        gate.set()
        self.tap.downloads()

    def finish(self, *arguments, **options):
        return self.report("finish", self.bucket, *arguments, **options)

    def status(self, *arguments, **options):
        return self.report("status", self.bucket, *arguments, **options)

    def run_with_faults(self, *arguments):
        """Kills the job's node in the middle of a download, and cuts the source off. Returns the report."""
        reached = threading.Event()

        def stall(answer):
            if len(answer.body) > MIB and not reached.is_set():
                self.cluster.kill(1)
                self.tap.is_cut = True
                reached.set()

        self.tap.tamper = stall
        self.run("--no-wait", *arguments)
        wait_until(reached.is_set, "no long download begins")
        wait_until(lambda: self.status(node=2).state == "waiting", "no other node takes the job over")
        self.tap.is_cut = False
        report = self.status("--watch", node=2)
        self.cluster.restart(1)
        return report

    def contents(self):
        return {key: self.new.get_object(**self.at(key))["Body"].read().decode() for key in self.listed(self.new)}

    def listed(self, s3):
        pages = s3.get_paginator("list_objects_v2").paginate(Bucket=self.bucket)
        return {
            entry["Key"]: (entry["ETag"], entry["Size"], entry["LastModified"])
            for page in pages
            for entry in page.get("Contents", [])
        }

    def assert_equal(self):
        assert self.listed(self.new) == self.listed(self.old)
        for key in self.listed(self.old):
            assert describe(self.new, self.bucket, key) == describe(self.old, self.bucket, key), key

    def assert_equal_history(self):
        assert history(self.new, self.bucket) == history(self.old, self.bucket)

    def assert_merged_lists(self, queries):
        """Fills both sides of a live import, and compares its lists with those of an ordinary bucket."""
        draw, twin = random.Random(1), unique("twin")
        folders, ends = ["a/", "a-b/", "c/", "c.d/", "\u00e9 +/"], ["", "x", "a0", "c!", ".e"]
        keys = sorted(
            {"".join(draw.choices(folders, k=draw.randint(0, 3))) + draw.choice(ends) for _ in range(90)} - {""}
        )
        own = ["/z", "a//b", "a/../b", "a/.", "new/x", "y" * 300 + "/z", *draw.sample(keys, 8)]
        deleted = {"new/x", *draw.sample(keys, 8), *(key for key in keys if key.startswith("c.d/"))}
        self.put(*keys, body=b"")
        self.begin_live()
        self.new.create_bucket(Bucket=twin)
        for key in keys:
            self.new.put_object(Bucket=twin, Key=key)
        for bucket in self.bucket, twin:
            for key in own:
                self.new.put_object(Bucket=bucket, Key=key, Body=b"own")
            self.new.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in deleted]})
        for key in draw.sample(sorted(set(keys) - deleted), 8):
            self.new.head_object(**self.at(key))
        for key in keys[::5]:
            for similar in {"/" + key, "./" + key, key + "/", key.rstrip("/") + "__XLDIR__"} - {*keys, *own}:
                assert code(self.new.get_object, **self.at(similar)) == "NoSuchKey", similar
        markers = {"list_objects": "Marker", "list_objects_v2": "StartAfter", "list_object_versions": "KeyMarker"}
        for _ in range(queries):
            key, operation = draw.choice(draw.choice([keys, keys, own])), draw.choice(list(markers))
            query = {
                "Prefix": key[: draw.choice([0, 0, 1, 2, 3, 4, 6])],
                "Delimiter": draw.choice(["", "/", "/", "-", "/c"]),
                "MaxKeys": draw.choice([2, 9, 1000]),
                markers[operation]: draw.choice(["", key, draw.choice(keys)])[: draw.randint(1, 12)],
            }
            merged, plain = (names_in_list(self.new, operation, Bucket=name, **query) for name in (self.bucket, twin))
            assert merged == plain, query
