"""MinIO's admin API with minio-py: docs/reference/mc-admin.md. The real `mc` is in matrix/test_mc_admin.py."""

import json

import pytest
import urllib3
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from lib.cluster import code, started
from lib.identities import Key, allow, deny, policy_file, unique
from minio import MinioAdmin
from minio.credentials import StaticProvider
from minio.error import MinioAdminException


def admin_of(key):
    return MinioAdmin(
        endpoint=key.cluster.host(1),
        credentials=StaticProvider(key.access_key, key.secret_key, key.token),
        secure=False,
    )


def service_account(key, **options):
    new = json.loads(admin_of(key).add_service_account(**options))["credentials"]
    return Key(key.cluster, new["accessKey"], new["secretKey"])


@pytest.mark.quick
def test_a_script_runs_twice_and_its_policy_has_the_meaning_of_minio(cluster, root, bucket):
    admin, name = admin_of(root), unique("app")
    user, sessions = Key(cluster, name, "first-secret"), []
    for _ in range(2):
        admin.user_add(name, user.secret_key)
        admin.policy_add(name, policy_file(cluster, allow("s3:*", f"{bucket}/*"), deny("s3:GetObject", "*/secret")))
        admin.group_add(name, [name])
        admin.policy_set(name, user=name)
        sessions.append(user.session())
    assert json.loads(admin.user_info(name)) == {"policyName": name, "status": "enabled", "memberOf": [name]}
    assert len(json.loads(admin.policy_info(name))["Statement"]) == 2
    assert sessions[0].s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 2
    assert code(user.s3.get_object, Bucket=bucket, Key="secret", VersionId="null") == "AccessDenied"
    assert code(user.s3.create_bucket, Bucket=unique("own")) == "AccessDenied"
    with pytest.raises(MinioAdminException, match="XMinioAdminPolicyChangeAlreadyApplied"):
        admin.attach_policy([name], user=name)
    with pytest.raises(MinioAdminException, match="XMinioAdminNoSuchPolicy"):
        admin.attach_policy(["absent"], user=name)

    admin.user_add(name, "second-secret")
    assert (code(user.s3.list_buckets), code(sessions[0].s3.list_buckets)) == ("SignatureDoesNotMatch", "InvalidToken")
    Key(cluster, name, "second-secret").s3.head_bucket(Bucket=bucket)
    audit = json.dumps([line for line in cluster.log(1) if line["component"] == "audit"])
    assert f'"action": "mc add-user", "target": "{name}"' in audit and "-secret" not in audit


def test_only_the_root_key_itself_administers(cluster, root):
    admin_of(root).user_add("boss", "boss-secret")
    admin_of(root).attach_policy(["consoleAdmin"], user="boss")
    for key in (
        root.session(),
        service_account(root),
        Key(cluster, "boss", "boss-secret"),
        Key(cluster, root.access_key, "wrong"),
    ):
        for call in admin_of(key).info, lambda: admin_of(key).user_add("intruder", "a-long-secret"):
            with pytest.raises(MinioAdminException, match="403"):
                call()


def test_it_reveals_and_takes_over_no_existing_key(cluster, root, bucket):
    account = service_account(
        root, policy_file=policy_file(cluster, allow("s3:GetObject")), expiration="2099-01-01T02:00:00.5+02:00"
    )
    info = admin_of(root).get_service_account(account.access_key)
    assert account.secret_key not in info and json.loads(info)["expiration"] == "2099-01-01T00:00:00.000Z"
    for name in root.access_key, account.access_key:
        with pytest.raises(MinioAdminException, match="400"):
            admin_of(root).user_add(name, "a-long-secret")
        with pytest.raises(MinioAdminException, match="400"):
            service_account(root, access_key=name, secret_key="a-long-secret")
    name = {"Bucket": bucket, "Key": "open"}
    assert (code(account.s3.get_object, **name), code(account.s3.put_object, **name)) == (None, "AccessDenied")
    with pytest.raises(MinioAdminException, match="501"):
        admin_of(root).user_list()


def test_an_empty_body_may_come_in_chunks_as_from_mc(cluster, root):
    user = Key.create(cluster)
    request = AWSRequest(
        "PUT", f"{cluster.endpoint(1)}/minio/admin/v3/set-user-status?accessKey={user.name}&status=disabled"
    )
    S3SigV4Auth(Credentials(root.access_key, root.secret_key), "s3", "").add_auth(request)
    assert urllib3.request("PUT", request.url, headers=dict(request.headers), body=iter([])).status == 200
    assert code(user.s3.list_buckets) == "InvalidAccessKeyId"


def test_it_is_off_by_default(tmp_path):
    for node in started(tmp_path, nodes=1):
        with pytest.raises(MinioAdminException, match="(?s)501.*s3.minio_admin"):
            admin_of(Key.root(node)).user_add("app", "a-long-secret")
