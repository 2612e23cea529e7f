"""AssumeRole, and what its keys may do: docs/reference/sts.md."""

import re
import subprocess

import pytest
import urllib3
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from lib.cluster import BINARY, QUIET, code, started, wait_until
from lib.fast import Refused
from lib.identities import NO_ROLE, Key, allow, deny, new_policy, policy, role_arn, unique
from minio import Minio
from minio.credentials import AssumeRoleProvider

DENIED = "AccessDenied"


def status(key, *request, **options):
    try:
        key.request(*request, **options)
    except Refused as error:
        return error.status
    return 200


@pytest.mark.quick
def test_a_session_has_at_most_the_rights_of_its_parent_and_of_its_policy(cluster, root, bucket):
    for parent in root, Key.create(cluster, policies=["readonly"]):
        session = parent.session(allow("s3:*", f"{bucket}/open"))
        assert session.s3.get_object(Bucket=bucket, Key="open")["Body"].read() == b"open"
        assert code(session.s3.put_object, Bucket=bucket, Key="open", Body="open") == (
            None if parent is root else DENIED
        )
        for key in "secret", "absent":
            assert code(session.s3.get_object, Bucket=bucket, Key=key) == DENIED
        assert code(session.s3.delete_bucket_policy, Bucket=bucket) == code(session.session) == DENIED
        assert session.s3.list_buckets()["Buckets"] == []
        assert session.sts.get_caller_identity()["Arn"] == parent.sts.get_caller_identity()["Arn"]


def test_a_session_works_in_links_forms_commands_and_minio_py(cluster, root, bucket):
    session, name = root.session(), {"Bucket": bucket, "Key": "posted"}
    for signature in "s3v4", "s3":
        s3 = session.client("s3", session.host, signature)
        post = s3.generate_presigned_post(**name)
        assert urllib3.request("POST", post["url"], fields=post["fields"] | {"file": ("f", signature)}).status == 204
        assert urllib3.request("GET", s3.generate_presigned_url("get_object", name)).data == signature.encode()
    other = unique("other")
    session.s3.create_bucket(Bucket=other)
    subprocess.run([BINARY, "cp", "--recursive", f"s3://{bucket}", f"s3://{other}"], env=session.variables, check=True)
    provider = AssumeRoleProvider(
        sts_endpoint=cluster.endpoint(2),
        access_key=root.access_key,
        secret_key=root.secret_key,
        policy=policy(allow("s3:Get*")),
    )
    assert (
        Minio(endpoint=root.host, credentials=provider, secure=False)
        .get_object(bucket_name=other, object_name="open")
        .data
        == b"open"
    )


def test_a_revoked_session_never_returns(cluster, tmp_path):
    user = Key.create(cluster)
    first = user.session()
    first.s3.list_buckets()
    cluster.command("user", "disable", user.name)
    assert (code(first.s3.list_buckets), code(user.session)) == ("InvalidToken", "InvalidClientTokenId")
    cluster.command("user", "enable", user.name)
    second = user.session()
    assert (code(first.s3.list_buckets), code(second.s3.list_buckets)) == ("InvalidToken", None)
    cluster.command("key", "delete", user.access_key, "--yes")
    (tmp_path / "secret").touch(0o600)
    (tmp_path / "secret").write_text(user.secret_key)
    Key.create(cluster, user.name, "--access-key", user.access_key, "--secret-file", str(tmp_path / "secret"))
    assert (code(second.s3.list_buckets), code(user.s3.list_buckets)) == ("InvalidToken", None)


def test_a_key_works_only_with_its_own_token(cluster, root):
    narrow, wide = root.session(allow("s3:GetObject")), root.session()
    for token in wide.token, narrow.token[:-2], narrow.token + "A" * 20_000:
        assert code(Key(cluster, narrow.access_key, narrow.secret_key, token).s3.list_buckets) == "InvalidToken"
    assert code(Key(cluster, narrow.access_key, narrow.secret_key).s3.list_buckets) == "InvalidAccessKeyId"
    assert code(Key(cluster, wide.access_key, narrow.secret_key, wide.token).s3.list_buckets) == "SignatureDoesNotMatch"
    # Programs have always been able to send the token of another service beside their key.
    Key(cluster, root.access_key, root.secret_key, "stray").s3.list_buckets()


def test_no_restriction_of_a_request_is_dropped(cluster, root):
    call = {"RoleArn": NO_ROLE, "RoleSessionName": "test"}
    assert code(root.sts.assume_role, **call, Policy="{}") == "MalformedPolicyDocument"
    assert code(root.sts.assume_role, **call, Policy=policy(*[allow("s3:*")] * 40)) == "PackedPolicyTooLarge"
    assert code(root.sts.assume_role, **call, PolicyArns=[{"arn": role_arn("readonly")}]) == "ValidationError"
    assert (
        code(Key(cluster).session)
        == code(Key.create(cluster, policies=[new_policy(cluster, deny("sts:*"))]).session)
        == DENIED
    )
    for service, signed, expected in ("sts", "", 200), ("sts", "&Policy=x", 403), ("s3", "", 400):
        request = AWSRequest(
            "POST",
            cluster.endpoint(1),
            {"Content-Type": "application/x-www-form-urlencoded"},
            "Action=AssumeRole" + signed,
        )
        SigV4Auth(Credentials(root.access_key, root.secret_key), service, "").add_auth(request)
        assert (
            urllib3.request("POST", request.url, headers=dict(request.headers), body="Action=AssumeRole").status
            == expected
        )


@pytest.mark.parametrize(
    ("statements", "snapshot", "fork"),
    [
        ([], 200, 200),
        ([allow("s3:*"), deny("s3:*", "elsewhere/*")], 200, 200),
        ([allow(["s3:Get*", "s3:ListBucket", "s3:CreateBucket"])], 403, 403),
        ([allow("s3:*", "bucket*")], 200, 403),
        ([allow("s3:*"), deny("s3:GetObject", "*/secret")], 200, 403),
        ([allow("s3:*"), deny("s3:Get*", Condition={"StringEquals": {"s3:ExistingObjectTag/a": "b"}})], 200, 403),
        ([allow(["s3:*Bucket", "s3:*Snapshot*"]), allow("s3:*", "*/open*", "*/?", "fork*")], 200, 403),
    ],
)
def test_a_fork_shows_a_session_nothing_that_its_policy_hides(root, bucket, statements, snapshot, fork):
    session = root.session(*statements)
    assert status(session, "PUT", f"/{bucket}", headers={"x-tigris-snapshot": "true; name=first"}) == snapshot
    assert status(session, "GET", "/", headers={"x-tigris-snapshot": bucket}) == snapshot
    assert status(session, "DELETE", f"/{bucket}", headers={"x-tigris-snapshot-version": "first"}) == snapshot
    assert status(session, "PUT", "/" + unique("fork"), headers={"x-tigris-fork-source-bucket": bucket}) == fork


@pytest.mark.parametrize(("action", "path"), [("s3:GetObject", "/secret"), ("s3:ListBucket", "")])
def test_a_narrow_session_of_the_owner_does_not_fork_past_the_buckets_policy(root, bucket, action, path):
    root.s3.put_bucket_policy(Bucket=bucket, Policy=policy(deny(action, bucket + path, Principal="*")))
    session = root.session(allow(["s3:Get*", "s3:List*", "s3:Create*"]))
    assert status(session, "PUT", "/" + unique("fork"), headers={"x-tigris-fork-source-bucket": bucket}) == 403


def test_disabling_a_user_ends_the_job_of_its_session(cluster, root, bucket):
    for number in range(500):
        root.request("PUT", f"/{bucket}/many/{'a' * 900}{number}")
    # This pattern is slow to match, so the job pauses again and again.
    user = Key.create(cluster, policies=["readwrite", new_policy(cluster, deny("s3:*", "*" + "a" * 450 + "b"))])
    session = user.session(allow("s3:*"))
    document = b"<Job><Operation>Move</Operation><Prefix>many/</Prefix><TargetPrefix>moved/</TargetPrefix></Job>"
    job = {
        "triolet-job": re.search("<Id>(.*?)<", session.request("POST", f"/{bucket}", {"triolet-job": ""}, document))[1]
    }
    assert status(user.session(allow("s3:GetObject")), "DELETE", "/", job) == 404
    for verb in "disable", "enable":
        cluster.command("user", verb, user.name)
    wait_until(lambda: re.search("<State>(Done|Failed)", user.request("GET", "/", job)), "the job goes on")
    assert "AccessKeyDeleted" in user.request("GET", "/", job)


def test_a_read_of_a_session_sends_no_further_message(tmp_path):
    for cluster in started(tmp_path, environment=QUIET):
        Key.root(cluster).s3.create_bucket(Bucket="reads")
        granted = Key.create(cluster)
        cluster.command("key", "grant", granted.access_key, "reads", "--read", "--write")
        granted.s3.put_object(Bucket="reads", Key="object", Body=bytes(1_024))
        session = Key.create(cluster, policies=["readonly", "writeonly", "readwrite"]).session(allow("s3:Get*"))

        def messages(key):
            """Background work only adds messages, so the least of several counts is that of the read."""
            counts = []
            for _ in range(15):
                before = cluster.node_total(3, "triolet_peer_messages_total", direction="sent")
                key.request("GET", "/reads/object")
                counts.append(cluster.node_total(3, "triolet_peer_messages_total", direction="sent") - before)
            return min(counts)

        assert messages(session) == messages(granted) > 0
        cluster.kill(2)
        granted.session().request("GET", "/reads/object")
