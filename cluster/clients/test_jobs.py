"""Jobs on folders, through `triolet cp`, `mv`, `rm` and `job`, and through the documented request."""

import json
import os
import re
import subprocess
import threading
import time

import pytest
from lib.cluster import BINARY, code, content, started, wait_until
from lib.fast import FastClient, Refused


class Commands:
    """The commands of one user on one node; they get nothing but the variables of AWS."""

    def __init__(self, cluster, node=1, user=None, **variables):
        self.keys = cluster.keys() | {"AWS_ENDPOINT_URL": cluster.endpoint(node)} | variables
        if user:
            new = json.loads(cluster.command("key", "create", "--user", user, "--json").stdout)
            self.keys |= {"AWS_ACCESS_KEY_ID": new["key"]["id"], "AWS_SECRET_ACCESS_KEY": new["secret_key"]}
            self.user = new["key"]["user"]["id"]
        self.host = cluster.host(node)

    def __call__(self, line, exits=0):
        result = subprocess.run(
            [BINARY, *line.split()], env={"PATH": os.defpath} | self.keys, capture_output=True, text=True, timeout=300
        )
        assert result.returncode == exits, result.stdout + result.stderr
        return result.stdout + result.stderr

    def json(self, line, exits=0):
        return json.loads(self(f"{line} --json", exits))

    def request(self, method, path, job="", body=""):
        return FastClient(self.host, self.keys).request(method, path, {"triolet-job": job}, body.encode()).decode()

    def done_keys(self, job):
        return int(re.search("<DoneKeys>(\\d+)", self.request("GET", "/", job))[1])


def listing(s3, bucket, prefix=""):
    """ETag and size by the rest of each key."""
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=prefix)
    return {
        entry["Key"].removeprefix(prefix): (entry["ETag"], entry["Size"])
        for page in pages
        for entry in page.get("Contents", [])
    }


def problems(job):
    return {problem["key"]: problem["code"] for problem in job["problems"]}


def fill(cluster, bucket, workload):
    """The workload ends at its count of objects; the times only end a run that hangs."""
    options = "--directory", str(cluster.directory), "--bucket", bucket, "--keep", "--time", "900s"
    cluster.run("bench", *options, workload, timeout=930)


@pytest.fixture
def bucket(cluster, request):
    name = re.sub("[^a-z]+", "-", request.node.name)[5:45].strip("-")
    cluster.s3(1).create_bucket(Bucket=name)
    return name


@pytest.mark.quick
def test_a_move_brings_metadata_tags_checksums_and_folder_markers(cluster, bucket):
    s3, triolet = cluster.s3(2), Commands(cluster)
    keys = ["", "sub/", "sub/ü +&<.txt", "large"]
    for number, key in enumerate(keys):
        s3.put_object(
            Bucket=bucket,
            Key=f"a/{key}",
            Body=b"" if key[-1:] in "/" else content(number, 40_000 * number),
            Tagging="a=b",
            Metadata={"n": str(number)},
            CacheControl="no-cache",
            ContentType="text/x",
            WebsiteRedirectLocation="/x",
            ChecksumAlgorithm="SHA256",
            StorageClass="REDUCED_REDUNDANCY" if number == 3 else "STANDARD",
        )
    s3.put_object(Bucket=bucket, Key="ab", Body=b"no part of the folder a")

    def described(key):
        answer = s3.get_object(Bucket=bucket, Key=key, ChecksumMode="ENABLED")
        own = {
            "Body": answer["Body"].read(),
            "ResponseMetadata": s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"],
            "LastModified": 0,
        }
        return answer | own

    before = [described(f"a/{key}") for key in keys]
    assert triolet(f"mv -r s3://{bucket}/a s3://{bucket}/b --dry-run").startswith("would move 4 keys")
    assert triolet(f"mv --recursive s3://{bucket}/a s3://{bucket}/b").startswith("moved 4 keys")
    assert [described(f"b/{key}") for key in keys] == before
    assert list(listing(s3, bucket, "a")) == ["b"]
    assert triolet(f"rm -r s3://{bucket}").startswith("deleted 5 keys")
    assert listing(s3, bucket) == {}


def test_single_objects_and_mistakes(cluster, bucket):
    s3, triolet = cluster.s3(1), Commands(cluster)
    for key in ("dir/x", "dir/xy"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    triolet(f"cp s3://{bucket}/dir/x s3://{bucket}/other/")
    triolet(f"mv s3://{bucket}/dir/x s3://{bucket}/dir/x2 --storage-class REDUCED_REDUNDANCY")
    assert list(listing(s3, bucket)) == ["dir/x2", "dir/xy", "other/x"]
    assert "no such object" in triolet(f"rm s3://{bucket}/dir", exits=4)
    assert "--recursive" in triolet(f"rm s3://{bucket}/dir/", exits=2)
    assert "overlap" in triolet(f"mv -r s3://{bucket}/dir s3://{bucket}/dir/below", exits=2)
    assert "overlap" in triolet(f"mv -r s3://{bucket}/dir s3://{bucket}", exits=2)
    assert "NoSuchBucket" in triolet(f"cp -r s3://{bucket} s3://no-such-bucket", exits=4)
    assert problems(triolet.json(f"mv -r s3://{bucket}/dir s3://{bucket}/{'k' * 1_022}", exits=1)) == {
        "dir/x2": "KeyTooLong",
        "dir/xy": "KeyTooLong",
    }
    for body in (
        "",
        "<Prefix/><Dryrun>true</Dryrun>",
        "<Prefix/><DryRun>True</DryRun>",
        "<Prefix/><Key>dir/xy</Key>",
        "<Key/>",
    ):
        with pytest.raises(Refused, match="400"):
            triolet.request("POST", f"/{bucket}", body=f"<Job><Operation>Delete</Operation>{body}</Job>")
    assert len(listing(s3, bucket)) == 3


def test_a_job_has_the_rights_of_single_requests(cluster, bucket):
    s3, ada = cluster.s3(1), Commands(cluster, user="ada")
    for key in ("free", "unreadable", "undeletable", "unwritable"):
        s3.put_object(Bucket=bucket, Key=f"a/{key}", Body=b"x")
    for key, tags in (("secret", "class=secret"), ("public", "class=public")):
        s3.put_object(Bucket=bucket, Key=f"a/{key}", Body=b"x", Tagging=tags)
    move = f"mv -r s3://{bucket}/a s3://{bucket}/b"
    assert "AccessDenied" in ada(f"{move} --dry-run", exits=2)

    def allow(address):
        def statement(effect, action, key, **more):
            return {
                "Effect": effect,
                "Principal": {"CanonicalUser": ada.user},
                "Action": action,
                "Resource": f"arn:aws:s3:::{bucket}{key}",
            } | more

        s3.put_bucket_policy(
            Bucket=bucket,
            Policy=json.dumps(
                {
                    "Version": "2012-10-17",
                    "Statement": [
                        statement("Allow", "s3:ListBucket", "", Condition={"StringLike": {"s3:prefix": "a/*"}}),
                        statement("Allow", "s3:*", "/*", Condition={"IpAddress": {"aws:SourceIp": address}}),
                        statement("Deny", "s3:GetObject", "/a/unreadable"),
                        statement("Deny", "s3:DeleteObject", "/a/undeletable"),
                        statement("Deny", "s3:PutObject", "/b/unwritable"),
                        statement("Deny", "s3:GetObjectTagging", "/b/free"),
                        statement(
                            "Deny",
                            "s3:GetObject",
                            "/*",
                            Condition={"StringEquals": {"s3:ExistingObjectTag/class": "secret"}},
                        ),
                        statement(
                            "Deny",
                            "s3:PutObject",
                            "/*",
                            Condition={"StringEquals": {"s3:RequestObjectTag/class": "public"}},
                        ),
                    ],
                }
            ),
        )

    allow("10.0.0.0/8")
    assert ada.json(move, exits=1)["failed"]["keys"] == 6
    allow("127.0.0.0/8")
    assert "AccessDenied" in ada(f"rm -r s3://{bucket}", exits=2)
    job = ada.json(move, exits=1)
    assert set(problems(job).values()) == {"AccessDenied"} and len(problems(job)) == 5
    assert list(listing(s3, bucket, "b/")) == ["free"] and len(listing(s3, bucket, "a/")) == 5

    # A comparison would reveal the tags of the target.
    s3.put_object(Bucket=bucket, Key="a/free", Body=b"x")
    assert problems(ada.json(f"{move} --existing replace-if-different", exits=1))["a/free"] == "AccessDenied"

    bob = Commands(cluster, user="bob")
    assert bob("job list") == "no jobs\n"
    for method in ("GET", "DELETE"):
        with pytest.raises(Refused, match="NoSuchJob"):
            bob.request(method, "/", job["id"])
    assert job["id"] in Commands(cluster, node=3)("job list")


def test_a_copy_of_versions_can_be_repeated(cluster, bucket):
    s3, triolet = cluster.s3(1), Commands(cluster)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for key in ("a/kept", "a/deleted"):
        s3.put_object(Bucket=bucket, Key=key)
    s3.delete_object(Bucket=bucket, Key="a/deleted")
    copy = f"cp -r --versions s3://{bucket}/a s3://{bucket}/b --existing"
    assert [triolet.json(f"{copy} keep")["done"]["keys"] for _ in range(2)] == [2, 0]
    assert "not compared" in triolet(f"{copy} replace-if-different", exits=2)

    # The target is now as after a job that has ended in the middle of this key.
    s3.put_object(Bucket=bucket, Key="a/kept", Body=b"newer")
    assert problems(triolet.json(f"{copy} keep", exits=1)) == {"a/kept": "TargetIncomplete"}


def test_a_job_adds_no_backdated_version_to_a_history(cluster, bucket):
    s3 = cluster.s3(1)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for key in "good", "bad":
        s3.put_object(Bucket=bucket, Key=key, Body=key)
    written = s3.head_object(Bucket=bucket, Key="bad")["LastModified"]
    wait_until(lambda: time.time() > written.timestamp() + 2, "time passes")
    assert "a new Last-Modified" in Commands(cluster)(f"cp --preserve s3://{bucket}/bad s3://{bucket}/good")
    assert s3.head_object(Bucket=bucket, Key="good")["LastModified"] > written


def test_a_move_loses_no_write_to_its_source(cluster, bucket):
    keys, triolet = [f"{number:03}" for number in range(300)], Commands(cluster)
    client, last, is_over = FastClient(cluster.host(2), triolet.keys), {}, threading.Event()

    def write(round):
        for key in keys:
            last[key] = f"{round} {key}".encode()
            client.put(bucket, f"a/{key}", last[key])

    write(0)
    writer = threading.Thread(target=lambda: [write(round) for round in range(1, 100) if not is_over.is_set()])
    writer.start()
    for _ in range(5):
        job = triolet(f"mv -r s3://{bucket}/a s3://{bucket}/b --detach").strip()
        wait_until(lambda: "<State>Done" in triolet.request("GET", "/", job), "the end of the job")
    is_over.set()
    writer.join()
    left = listing(cluster.s3(1), bucket, "a/")
    assert {key: client.get(bucket, f"{'a' if key in left else 'b'}/{key}") for key in keys} == last


@pytest.mark.parametrize(
    "count, large",
    [pytest.param(10_000, 1_000, marks=pytest.mark.slow), pytest.param(100_000, 50_000, marks=pytest.mark.soak)],
)
def test_a_copy_is_exact_although_another_node_and_then_its_own_are_killed(fresh_cluster, count, large):
    cluster, s3 = fresh_cluster, fresh_cluster.s3(2)
    fill(cluster, "source", f"put:1KiB:64:{count - large}")
    fill(cluster, "source", f"put:64KiB:64:{large}")
    s3.create_bucket(Bucket="target")
    watcher = Commands(cluster, node=2)
    job = Commands(cluster)("cp -r s3://source s3://target --detach").strip()
    wait_until(lambda: watcher.done_keys(job) > 0, "the first page")
    cluster.kill(3)
    before = watcher.done_keys(job)
    wait_until(lambda: watcher.done_keys(job) > before, "a page without node 3")
    cluster.kill(1)
    cluster.restart(3)
    assert watcher.done_keys(job) < count, "The job has ended before its node was killed."
    assert watcher.json(f"job watch {job[:8]}")["done"]["keys"] == count
    source = listing(s3, "source")
    assert listing(s3, "target") == source and len(source) == count
    client = FastClient(cluster.host(3), watcher.keys)
    for key in list(source)[::50]:
        assert client.get("target", key) == client.get("source", key)


@pytest.mark.slow
def test_a_job_stops_at_a_quota_at_a_cancellation_and_with_its_key(fresh_cluster):
    cluster, ada = fresh_cluster, Commands(fresh_cluster, user="ada")
    s3 = cluster.s3(1, 1, ada.keys["AWS_ACCESS_KEY_ID"], ada.keys["AWS_SECRET_ACCESS_KEY"])
    for name in ("source", "small", "target"):
        s3.create_bucket(Bucket=name)
    s3.put_object(Bucket="source", Key="0/k", Body=b"x")
    for number in range(13):
        for half in "ab":
            ada(f"cp -r s3://source/{number} s3://source/{number + 1}/{half}")

    # Four jobs take turns, and yield to the requests of this test: none ends soon.
    jobs = [ada(f"cp -r s3://source s3://target/{number} --detach").strip() for number in range(4)]
    assert "4 active jobs" in ada("cp -r s3://source s3://target/more", exits=3)
    assert ada.json(f"job cancel {jobs[0]}")["state"] == "cancelled"
    cluster.command("key", "delete", ada.keys["AWS_ACCESS_KEY_ID"], "--yes")
    root = Commands(cluster)

    def ended():
        s3_of_root.list_objects_v2(Bucket="source", MaxKeys=1)
        return "<Runner>" not in root.request("GET", "/")

    s3_of_root = cluster.s3(2)
    wait_until(ended, "the end of the jobs")
    assert root.json(f"job watch {jobs[3]}", exits=1)["failure"]["code"] == "AccessKeyDeleted"

    cluster.command("quota", "set", "--bucket", "small", "--objects", "1")
    wait_until(lambda: code(s3_of_root.put_object, Bucket="small", Key=os.urandom(8).hex()), "the quota on node 2")
    job = Commands(cluster, node=2).json("mv -r s3://source/13 s3://small", exits=1)
    assert job["failure"]["code"] == "QuotaExceeded" and len(listing(s3_of_root, "source", "13/")) == 1 << 13


def test_the_commands_use_tls(tmp_path):
    subprocess.run([BINARY, "dev-cert", "--directory", tmp_path], check=True, capture_output=True)
    files = {"TRIOLET_TLS_CERT": str(tmp_path / "cert.pem"), "TRIOLET_TLS_KEY": str(tmp_path / "key.pem")}
    for cluster in started(tmp_path / "secure", nodes=1, environment=files):
        endpoint = {"AWS_ENDPOINT_URL": f"https://{cluster.host(1)}"}
        assert Commands(cluster, **endpoint, AWS_CA_BUNDLE=str(tmp_path / "ca.pem"))("job list") == "no jobs\n"
        assert "AWS_CA_BUNDLE" in Commands(cluster, **endpoint)("job list", exits=2)


def test_a_kept_time_is_shown_and_compared_but_not_under_object_lock(cluster, bucket):
    s3, run = cluster.s3(2), Commands(cluster)
    s3.put_object(Bucket=bucket, Key="old/key", Body=b"content")
    kept = s3.head_object(Bucket=bucket, Key="old/key")["LastModified"]
    wait_until(lambda: time.time() > kept.timestamp() + 3, "time passes")
    vault = f"{bucket}-vault"
    s3.create_bucket(Bucket=vault)
    s3.put_bucket_versioning(Bucket=vault, VersioningConfiguration={"Status": "Enabled"})
    for command, folder in ("cp", "copied"), ("cp --preserve", "preserved"), ("mv", "moved"):
        assert "warning" not in run(f"{command} -r s3://{bucket}/old s3://{vault}/{folder}")
    s3.copy_object(Bucket=vault, Key="single", CopySource=f"{vault}/moved/key")
    for listed in s3.list_objects_v2(Bucket=vault)["Contents"], s3.list_object_versions(Bucket=vault)["Versions"]:
        assert [entry["Key"] for entry in listed if entry["LastModified"] == kept] == ["moved/key", "preserved/key"]

    name = {"Bucket": vault, "Key": "moved/key"}
    assert code(s3.get_object, **name, IfModifiedSince=kept) == "304"
    s3.delete_object(**name, IfMatchLastModifiedTime=kept)
    assert "a new Last-Modified" in run(f"mv -r s3://{vault}/preserved s3://{vault}/moved")

    # Under object lock no key chooses the time of a version.
    s3.put_object(Bucket=bucket, Key="old/key", Body=b"content")
    kept = s3.head_object(Bucket=bucket, Key="old/key")["LastModified"]
    wait_until(lambda: time.time() > kept.timestamp() + 2, "time passes")
    s3.put_object_lock_configuration(Bucket=vault, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    assert "a new Last-Modified" in run(f"mv -r s3://{bucket}/old s3://{vault}/locked")
    assert s3.head_object(Bucket=vault, Key="locked/key")["LastModified"] > kept


@pytest.mark.parametrize(
    "key, format",
    [
        ("metadata/00001-1f.metadata.json", "Iceberg"),
        ("main/t/ducklake-019b.parquet", "DuckLake"),
        ("__group/__17_17_ab_2", "TileDB"),
        ("juicefs_uuid", "JuiceFS"),
        ("_delta_log/metadata.json", None),
    ],
)
def test_formats_with_absolute_paths_get_a_warning_and_stop_a_move(cluster, key, format):
    s3, run, bucket = cluster.s3(1), Commands(cluster), f"format-{format}".lower()
    s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key=f"a/{key}")
    if format:
        assert "--break-tables" in run(f"mv -r s3://{bucket}/a s3://{bucket}/b", exits=1)
        assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == [f"a/{key}"]
    for line in "cp -r --detach --dry-run", "mv -r" + " --break-tables" * bool(format):
        assert re.findall("look like an? (\\w+)", run(f"{line} s3://{bucket}/a s3://{bucket}/b")) == [format] * bool(
            format
        )
    assert "warning" not in run(f"rm -r s3://{bucket}/b")


def test_ls_lists_folders_and_errors_name_their_subject(cluster, bucket):
    run = Commands(cluster)
    for key in "sales", "sales/a +%\x1b", "sales/b/c", "sales_eu/d":
        cluster.s3(1).put_object(Bucket=bucket, Key=key, Body=b"12345")

    def names(line):
        return [json.loads(entry)["name"] for entry in run(f"ls --json {line}").splitlines()]

    assert bucket in names("")
    assert names(f"s3://{bucket}") == ["sales", "sales/", "sales_eu/"]
    assert names(f"s3://{bucket}/sales") == ["sales", "sales/a +%\x1b", "sales/b/"]
    assert names(f"-r s3://{bucket}/sales/") == ["sales/a +%\x1b", "sales/b/c"]
    assert re.fullmatch(r"\S+Z +5  sales/a [^\x1b]*\n +sales/b/\n", run(f"ls s3://{bucket}/sales/"))
    for command in "ls", "rm", "rm -r", "rm -r --dry-run":
        assert f"s3://{bucket}/sale" in run(f"{command} s3://{bucket}/sale", exits=4)
    for line in "ls s3://absent", f"cp -r s3://{bucket} s3://absent", f"mv -r s3://absent s3://{bucket}":
        assert run(line, exits=4).startswith("triolet: s3://absent: 404 NoSuchBucket")
    assert "no such bucket absent" in cluster.command("snapshot", "list", "absent", check=False).stderr


def test_the_commands_read_profiles_as_the_aws_cli_does(cluster, bucket, tmp_path):
    keys, run = cluster.keys(), Commands(cluster)
    (tmp_path / ".aws").mkdir()
    (tmp_path / ".aws/credentials").write_text(
        "[lab]\n" + "".join(f"{name.lower()} = {keys[name]}\n" for name in keys if "KEY" in name)
    )
    (tmp_path / ".aws/config").write_text(f"""
[profile lab] # A comment.
endpoint_url = http://127.0.0.1:1
services = own
[services own]
s3 =
  endpoint_url = {cluster.endpoint(2)}
sqs =
  endpoint_url = http://127.0.0.1:1
""")
    run.keys = {"HOME": str(tmp_path), "AWS_PROFILE": "lab"}
    assert bucket in run("ls")
    run.keys |= {
        "AWS_ACCESS_KEY_ID": "other",
        "AWS_SECRET_ACCESS_KEY": "other",
        "AWS_ENDPOINT_URL": "http://127.0.0.1:1",
    }
    assert "InvalidAccessKeyId" in run(f"ls --endpoint-url {cluster.endpoint(1)}", exits=2)
    run(f"job list --profile lab --endpoint-url {cluster.endpoint(1)}")
    assert "no profile absent" in run("ls --profile absent", exits=2)
