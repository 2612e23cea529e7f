"""Lifecycle rules on a real cluster with days of some seconds: expired objects are deleted, also while
a node is down; others are kept."""

import pytest
from botocore.exceptions import ClientError
from lib.cluster import content, started, wait_until

DAY_SECONDS = 4
MIB = 1 << 20
SHORT = {
    "TRIOLET_LIFECYCLE_DAY": f"{DAY_SECONDS}s",
    "TRIOLET_TUNING_RELEASE_GRACE": "1s",
    "TRIOLET_TUNING_COLLECTION_INTERVAL": "1s",
}


@pytest.fixture
def short(tmp_path):
    """Three nodes with days of some seconds."""
    yield from started(tmp_path / "lifecycle", environment=SHORT)


def set_rules(s3, bucket, *rules):
    s3.put_bucket_lifecycle_configuration(
        Bucket=bucket, LifecycleConfiguration={"Rules": [{"Status": "Enabled"} | r for r in rules]}
    )


def keys(s3, bucket):
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]


def test_objects(short, time_limit):
    """Days=1 deletes matching objects, shows their expiration date and frees the space."""
    nodes = [short.s3(node) for node in (1, 2, 3)]
    s3 = nodes[0]
    s3.create_bucket(Bucket="logs")
    with pytest.raises(ClientError) as failure:
        s3.get_bucket_lifecycle_configuration(Bucket="logs")
    assert failure.value.response["Error"]["Code"] == "NoSuchLifecycleConfiguration"
    set_rules(
        s3,
        "logs",
        {"ID": "old", "Filter": {"Prefix": "old/"}, "Expiration": {"Days": 1}},
        {"Filter": {"Tag": {"Key": "kind", "Value": "tmp"}}, "Expiration": {"Days": 1}},
        {"ID": "later", "Filter": {"Prefix": "later/"}, "Expiration": {"Days": 1000}},
    )
    rules = nodes[1].get_bucket_lifecycle_configuration(Bucket="logs")["Rules"]
    assert [rule["ID"] for rule in rules][::2] == ["old", "later"] and rules[1]["ID"]
    put = s3.put_object(Bucket="logs", Key="old/0", Body=content(1, 2 * MIB))
    assert 'rule-id="old"' in put["Expiration"]
    for number in range(1, 40):
        nodes[number % 3].put_object(Bucket="logs", Key=f"old/{number}", Body=b"x")
    s3.put_object(Bucket="logs", Key="tmp", Body=b"x", Tagging="kind=tmp")
    s3.put_object(Bucket="logs", Key="kept", Body=b"x", Tagging="kind=other")
    s3.put_object(Bucket="logs", Key="later/a", Body=b"x")
    head = nodes[2].head_object(Bucket="logs", Key="later/a")
    assert 'rule-id="later"' in head["Expiration"]
    wait_until(
        lambda: keys(nodes[1], "logs") == ["kept", "later/a"],
        "old objects are not deleted",
        within=time_limit(10 * DAY_SECONDS),
    )
    wait_until(
        lambda: short.total("triolet_lifecycle_expired_total", what="object") == 41,
        "the metric does not count each object once",
    )
    wait_until(lambda: short.total("triolet_chunks_stored") == 0, "their chunks are not deleted")
    s3.delete_bucket_lifecycle(Bucket="logs")
    s3.put_object(Bucket="logs", Key="old/again", Body=b"x")
    # The deleted rule would have expired that object before this younger one with a longer life.
    s3.create_bucket(Bucket="control")
    set_rules(s3, "control", {"Filter": {}, "Expiration": {"Days": 2}})
    s3.put_object(Bucket="control", Key="later", Body=b"x")
    wait_until(lambda: keys(s3, "control") == [], "the younger object is not deleted")
    assert keys(s3, "logs") == ["kept", "later/a", "old/again"]


@pytest.mark.quick
def test_versions_and_uploads(short, time_limit):
    """Noncurrent versions are deleted by number and age, uploads by age."""
    s3, other = short.s3(1), short.s3(2)
    s3.create_bucket(Bucket="kept")
    s3.put_bucket_versioning(Bucket="kept", VersioningConfiguration={"Status": "Enabled"})
    made = [s3.put_object(Bucket="kept", Key="a", Body=b"x")["VersionId"] for _ in range(5)]
    upload = s3.create_multipart_upload(Bucket="kept", Key="up")["UploadId"]
    s3.upload_part(Bucket="kept", Key="up", UploadId=upload, PartNumber=1, Body=content(2, MIB))
    short.kill(3)
    set_rules(
        s3,
        "kept",
        {
            "ID": "all",
            "Filter": {},
            "NoncurrentVersionExpiration": {"NoncurrentDays": 1, "NewerNoncurrentVersions": 2},
            "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1},
        },
    )

    def versions():
        found = other.list_object_versions(Bucket="kept")
        return [version["VersionId"] for version in found.get("Versions", [])]

    wait_until(
        lambda: versions() == made[:1:-1], "noncurrent versions are not deleted", within=time_limit(15 * DAY_SECONDS)
    )
    wait_until(
        lambda: not other.list_multipart_uploads(Bucket="kept").get("Uploads"),
        "the upload is not aborted",
        within=time_limit(15 * DAY_SECONDS),
    )
    set_rules(
        s3,
        "kept",
        {
            "Filter": {},
            "Expiration": {"Days": 1},
            "NoncurrentVersionExpiration": {"NoncurrentDays": 1},
        },
    )

    def is_empty():
        found = other.list_object_versions(Bucket="kept")
        return not found.get("Versions") and not found.get("DeleteMarkers")

    # First a delete marker, then the versions expire, then the marker.
    wait_until(is_empty, "versions are not deleted", within=time_limit(25 * DAY_SECONDS))
    short.restart(3)
    wait_until(lambda: short.readiness(3) == "ready", "node 3 is not ready")
    short.s3(3).delete_bucket(Bucket="kept")
