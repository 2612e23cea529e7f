"""The migration from cluster format 7: docs/operate/upgrade.md, "From format 7". Its data is from lib/format7_data.py."""

import base64
import json
import tarfile

from lib import feature_data, format7_data
from lib.cloud import Answer, Cloud
from lib.cluster import Cluster, code, wait_until
from lib.dataset import text
from lib.disks import start_again
from lib.format7_data import CLOUD_PORT, VERSION
from lib.moves import MIB, add_remote
from lib.releases import BASE_PORT, RELEASES
from lib.sites import accept

RECORDED = json.loads((RELEASES / f"{VERSION}.work.json").read_text())


def assert_settings_are_kept(export):
    """Today's export has each field of the old one; it may have further fields."""

    def shared(new, old):
        if not old and not new:
            return old
        if isinstance(old, dict):
            return {name: shared(new.get(name.replace("authorities", "ca_certificates")), old[name]) for name in old}
        return [shared(*pair) for pair in zip(new, old, strict=True)] if isinstance(old, list) else new

    for part in "keys", "identities", "remotes", "webhooks", "quotas":
        assert shared(export[part], RECORDED["export"][part]) == RECORDED["export"][part]


def finish_replications(cluster, s3, cloud):
    for key in "plain", "encrypted":
        upload = {"Bucket": "to-triolet", "Key": f"open-{key}"}
        upload["UploadId"] = s3.list_multipart_uploads(Bucket="to-triolet", Prefix=upload["Key"])["Uploads"][0][
            "UploadId"
        ]
        part = {"PartNumber": 1, "ETag": s3.list_parts(**upload)["Parts"][0]["ETag"]}
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    add_remote(cluster, cluster.endpoint(1), accept(cluster, "target"), name="self")
    for bucket in "to-triolet", "to-cloud":
        cluster.command("replication", "resume", bucket)
        assert "Conflict" in cluster.command("replication", "failed", bucket, check=False).stdout
        # The failed key is older than the deletion, and so holds it.
        cluster.command("replication", "skip", bucket, "theirs", "--yes")
        cluster.command("replication", "status", bucket, "--wait")

    old = text(1, 20_000)
    expected = {"theirs": b"theirs", "kept": old, "replaced": b"new", "tagged": old, "copied": old}
    assert cloud.contents("target") == expected
    expected |= {f"{kind}-{key}": text(2, 6 * MIB) for kind in ("whole", "open") for key in ("plain", "encrypted")}
    keys = [entry["Key"] for entry in s3.list_objects_v2(Bucket="target")["Contents"]]
    assert {key: s3.get_object(Bucket="target", Key=key)["Body"].read() for key in keys} == expected
    assert s3.get_object_tagging(Bucket="target", Key="tagged")["TagSet"] == [{"Key": "a", "Value": "b"}]


def finish_events(cluster, receiver):
    cluster.command("webhook", "resend", "brief", "brief")
    wait_until(lambda: {request.bucket for request in receiver.requests} == {"brief", "patient"}, "the events")
    for request in receiver.requests:
        assert request.headers["authorization"] == f"Bearer {format7_data.TOKEN}" and b'"event"' in request.body


def finish_jobs(cluster, s3):
    def count(bucket):
        return sum(page["KeyCount"] for page in s3.get_paginator("list_objects_v2").paginate(Bucket=bucket))

    wait_until(lambda: code(s3.put_object, Bucket="busy-rollback", Key="0", Body="new") is None, "the rollback")
    assert count("busy-rollback") == format7_data.ROLLED_BACK_KEYS
    wait_until(lambda: count("busy-import") == len(format7_data.SOURCE), "the import goes on")
    cluster.command("import", "finish", "imported")


def test_a_cluster_opens_whole_and_finishes_its_work(tmp_path):
    with feature_data.running(tmp_path, version=VERSION, recording="work") as cluster:
        with Cloud(CLOUD_PORT) as cloud, Cloud(CLOUD_PORT + 1) as receiver:
            receiver.trait = lambda _: Answer()
            format7_data.fill(cloud)
            for path, (headers, body) in RECORDED["cloud"].items():
                cloud.objects[path] = headers, base64.b64decode(body)
            s3 = cluster.s3(2, attempts=4)
            finish_jobs(cluster, s3)
            # The second start migrates nothing.
            cluster.down()
            start_again(cluster, 1, 2, 3)
            assert [log.read_text().count("migrating the rows") for log in tmp_path.glob("n?/log")] == [1, 1, 1]
            assert feature_data.describe_buckets(cluster, but="busy-") == RECORDED["buckets"]
            assert_settings_are_kept(feature_data.exported(cluster))
            bob = cluster.s3(3, 4, *feature_data.BOB)
            assert [code(bob.get_object, Bucket="coded", Key=key) for key in ("random", "text")] == [
                None,
                "AccessDenied",
            ]
            finish_replications(cluster, s3, cloud)
            finish_events(cluster, receiver)
            cluster.wait_until_healthy()


def test_salvage_reads_the_directories_as_they_are(tmp_path):
    with tarfile.open(RELEASES / f"{VERSION}.work.tar.xz") as archive:
        archive.extractall(tmp_path)
    keys, output = tmp_path / "keys", tmp_path / "output"
    keys.touch(0o600)
    keys.write_text(feature_data.SETTINGS["TRIOLET_ENCRYPTION_STATIC_KEY"])
    folders = map(str, [*tmp_path.glob("n?/data"), *tmp_path.glob("n?/disk?")])
    done = Cluster(tmp_path, base_port=BASE_PORT).run(
        "salvage", *folders, "--to", str(output), "--key-file", str(keys), check=False
    )
    assert all("SSE-C" in line for line in done.stdout.splitlines() if "missing:" in line or "damaged" in line)
    assert_settings_are_kept(json.loads((output / "settings.json").read_text()))
    for path, body in ("to-cloud/replaced", b"new"), ("patient/event", b"1"), ("snapshots/replaced", text(1, 20_000)):
        assert (output / "objects" / path).read_bytes() == body
