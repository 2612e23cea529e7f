"""What receivers get, and who may subscribe (docs/reference/events.md)."""

import json
import subprocess
from collections import Counter

import pytest
from aws_lambda_powertools.utilities.data_classes import S3Event
from aws_lambda_powertools.utilities.parser.models import S3Model
from lib.cluster import BINARY, code, enable_acls, started, wait_until
from lib.receiver import Receiver, subscribe
from standardwebhooks import Webhook, WebhookVerificationError

KEY = 'a b+c/ü%20"\\.jpg'


def secret_file(folder, text):
    path = folder / "secret"
    path.touch(0o600)
    path.write_text(text)
    return str(path)


@pytest.mark.quick
def test_events_are_amazons_signed_and_in_order(feed, tmp_path):
    assert feed.receiver.add_to(feed.cluster, "--bearer-file", secret_file(tmp_path, "t" * 2_000)) is None
    name, other = {"Bucket": feed.bucket, "Key": KEY}, feed.cluster.s3(2)
    put = feed.put(KEY, Body=b"12345")
    assert code(feed.s3.put_object, **name, IfNoneMatch="*") == "PreconditionFailed"
    other.put_object_tagging(**name, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    feed.s3.delete_object_tagging(**name)
    enable_acls(other, feed.bucket)
    other.put_object_acl(**name, ACL="public-read")
    feed.s3.get_object(**name)["Body"].read()
    for _ in range(2):
        other.delete_object(**name)
    feed.put(KEY)

    events = feed.wait_for(6)
    assert [event.name.removeprefix("Object") for event in events] == [
        "Created:Put",
        "Tagging:Put",
        "Tagging:Delete",
        "Acl:Put",
        "Removed:Delete",
        "Created:Put",
    ]
    assert [event.sequencer for event in events] == sorted({event.sequencer for event in events})
    for event in events:
        message = Webhook(feed.secret).verify(event.body, event.headers)
        assert S3Model.model_validate(message).Records[0].s3.bucket.name == feed.bucket
        assert (S3Event(message).object_key, message["Key"]) == (KEY, f"{feed.bucket}/{KEY}")
        assert event.headers["authorization"] == "Bearer " + "t" * 2_000
    with pytest.raises(WebhookVerificationError):
        Webhook(feed.secret).verify(events[1].body, events[0].headers)
    record = events[0].record
    assert (events[0].object["size"], events[0].object["eTag"]) == (5, put["ETag"].strip('"'))
    assert record["responseElements"]["x-amz-request-id"] == put["ResponseMetadata"]["RequestId"]
    assert record["userIdentity"]["principalId"] == feed.cluster.keys()["AWS_ACCESS_KEY_ID"]
    assert record["requestParameters"]["sourceIPAddress"] == "127.0.0.1"


@pytest.mark.slow
def test_each_version_of_a_batch_and_of_an_expiry_has_its_event(feed):
    """The batch has more versions of one key than an outbox takes, and most of them are archived."""
    feed.s3.put_bucket_versioning(Bucket=feed.bucket, VersioningConfiguration={"Status": "Enabled"})
    versions = [feed.put("k")["VersionId"] for _ in range(610)]
    batch = [{"Key": "k", "VersionId": version} for version in [*versions[:600], "0" * 32]]
    assert "Errors" not in feed.s3.delete_objects(Bucket=feed.bucket, Delete={"Objects": batch})
    rule = {"Filter": {}, "Expiration": {"Days": 1}, "NoncurrentVersionExpiration": {"NoncurrentDays": 1}}
    rules = {"Rules": [rule | {"Status": "Enabled"}]}
    feed.s3.put_bucket_lifecycle_configuration(Bucket=feed.bucket, LifecycleConfiguration=rules)

    events = feed.wait_for(2 * 611)
    (marker,) = [event.object["versionId"] for event in events if event.name.endswith("Expiration:DeleteMarkerCreated")]
    for name, expected in [
        ("ObjectCreated:Put", versions),
        ("ObjectRemoved:Delete", versions[:600]),
        ("LifecycleExpiration:Delete", [*versions[600:], marker]),
    ]:
        assert Counter(event.object["versionId"] for event in events if event.name == name) == Counter(expected)
    for event in events:
        S3Model.model_validate_json(event.body)


def test_filters_choose_the_events_and_overlapping_rules_send_one(feed):
    rules = [
        feed.receiver.rule(["s3:ObjectCreated:*"], prefix="in/", suffix=".jpg") | {"Id": "new"},
        feed.receiver.rule(["s3:ObjectCreated:Put", "s3:ObjectRemoved:*"], prefix="in/a") | {"Id": "any"},
    ]
    subscribe(feed.s3, feed.bucket, *rules)
    assert feed.s3.get_bucket_notification_configuration(Bucket=feed.bucket)["QueueConfigurations"] == rules
    for key in "out/a.jpg", "in/b.png", "in/b.jpg", "in/a.jpg":
        feed.put(key)
        feed.s3.delete_object(Bucket=feed.bucket, Key=key)
    found = sorted((event.key, event.record["s3"]["configurationId"]) for event in feed.wait_for(3))
    assert found == [("in/a.jpg", "any"), ("in/a.jpg", "new"), ("in/b.jpg", "new")]


def test_only_an_owner_subscribes_and_only_to_what_is_allowed(feed):
    cluster, receiver = feed.cluster, feed.receiver
    receiver.add_to(cluster, bucket="team-*")
    (owner, _), (stranger, _) = cluster.user("owner"), cluster.user("stranger")
    for bucket in "team-a", "teams":
        owner.create_bucket(Bucket=bucket)
    assert code(lambda: subscribe(owner, "teams", receiver.rule())) == "InvalidArgument"
    assert code(lambda: subscribe(owner, "team-a", receiver.rule() | {"QueueArn": receiver.url})) == "InvalidArgument"
    subscribe(owner, "team-a", receiver.rule())
    assert code(lambda: subscribe(stranger, "team-a")) == "AccessDenied"
    assert code(stranger.get_bucket_notification_configuration, Bucket="team-a") == "AccessDenied"
    assert "subscribes to it" in cluster.command("webhook", "delete", receiver.name, check=False).stderr

    # The events of a bucket that is no longer allowed wait, also through a change of its rules.
    feed.put("withheld")
    owner.put_object(Bucket="team-a", Key="sent")
    assert [event.key for event in feed.wait_for(1)] == ["sent"]
    assert "no longer allows" in feed.status()["error"]
    subscribe(feed.s3, feed.bucket, receiver.rule(prefix="other"))
    receiver.add_to(cluster)
    assert feed.wait_for(2)[1].key == "withheld"


def test_a_receiver_with_tls_needs_its_authority(feed, tmp_path):
    subprocess.run([BINARY, "dev-cert", "--directory", tmp_path], check=True, capture_output=True)
    with Receiver(tmp_path, certificates=tmp_path) as secure:
        secure.add_to(feed.cluster)
        subscribe(feed.s3, feed.bucket, secure.rule())
        feed.put("k")
        wait_until(lambda: feed.cluster.total("triolet_event_failures_total", webhook=secure.name), "it is trusted")
        assert not secure.events()
        secure.add_to(feed.cluster, "--ca-file", str(tmp_path / "ca.pem"))
        wait_until(secure.events, "the event does not arrive")


def test_secrets_are_encrypted_and_survive_an_export(feed, tmp_path):
    cluster, token = feed.cluster, "a-bearer-token"
    feed.receiver.add_to(cluster, "--bearer-file", secret_file(tmp_path, token))
    rows = b"".join(file.read_bytes() for file in cluster.directory.glob("n*/data/rows/*.log")).decode("latin-1")
    assert feed.receiver.name in rows
    shown = rows + json.dumps(cluster.log(1)) + cluster.command("webhook", "list", "--json").stdout
    assert token not in shown and feed.secret not in shown

    cluster.command("settings", "export", str(tmp_path / "settings"))
    for other in started(tmp_path / "other", nodes=1):
        other.command("settings", "import", str(tmp_path / "settings"))
        other.s3(1).put_object(Bucket=feed.bucket, Key="k")
        (event,) = feed.wait_for(1)
        assert Webhook(feed.secret).verify(event.body, event.headers) and token in event.headers["authorization"]


def test_a_webhook_in_the_format_of_minio_gets_the_metadata_of_the_time_of_its_event(cluster, feed, tmp_path):
    with Receiver(tmp_path) as other:
        other.add_to(cluster, "--format", "minio")
        subscribe(
            feed.s3,
            feed.bucket,
            feed.receiver.rule(),
            other.rule(["s3:ObjectCreated:*", "s3:ObjectRemoved:*"], prefix="*/b"),
        )
        other.kill()
        feed.put("b")
        feed.put("a/b c", Body=b"x", ContentType="text/plain", Metadata={"order-id": "17"})
        feed.s3.delete_object(Bucket=feed.bucket, Key="a/b c")
        other.start()
        wait_until(lambda: len(other.events()) == 2, "the events do not arrive")
        written, deleted = other.events()
        assert (written.name, deleted.name) == ("s3:ObjectCreated:Put", "s3:ObjectRemoved:Delete")
        assert written.object["userMetadata"] == {"content-type": "text/plain", "X-Amz-Meta-Order-Id": "17"}
        assert deleted.object == {"key": "a%2Fb+c", "sequencer": deleted.sequencer}
        assert not any("userMetadata" in event.object for event in feed.wait_for(3))
        assert (
            "remove its rules"
            in cluster.command("webhook", "set", other.name, "--format", "amazon", check=False).stderr
        )
        cluster.command("webhook", "delete", other.name, "--yes")
