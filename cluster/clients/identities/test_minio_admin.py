"""MinIO's admin API with minio-py: docs/reference/mc-admin.md. The real `mc` is in matrix/test_mc_admin.py."""

import contextlib
import json
import subprocess

import pytest
import urllib3
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from lib.cluster import BINARY, code, enable_acls, started
from lib.identities import Key, allow, deny, new_policy, policy_file, unique
from minio import MinioAdmin
from minio.credentials import StaticProvider
from minio.error import MinioAdminException

ALL_USERS = "http://acs.amazonaws.com/groups/global/AllUsers"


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
    answers = admin_of(root).user_list() + admin_of(root).list_service_account(root.access_key)
    assert account.access_key in answers and account.secret_key not in answers and "secret" not in answers.lower()
    with pytest.raises(MinioAdminException, match="501"):
        admin_of(root).get_data_usage_info()


def test_the_paths_of_madmin_4_work_and_have_the_errors_that_terraform_expects(cluster, root):
    def get(command):
        request = AWSRequest("GET", f"{cluster.endpoint(1)}/minio/admin/v4/{command}")
        S3SigV4Auth(Credentials(root.access_key, root.secret_key), "s3", "").add_auth(request)
        return urllib3.request("GET", request.url, headers=dict(request.headers)).json()

    assert get(f"user-info?accessKey={Key.create(cluster).name}")["status"] == "enabled"
    assert get("user-info?accessKey=absent")["Code"] == "XMinioAdminNoSuchUser"
    assert "group does not exist" in get("group?group=absent")["Message"]
    assert get("info-service-account?accessKey=absent")["Message"] == (
        "The specified service account is not found (Specified service account does not exist)"
    )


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


def minio_user(root, *statements, name=None):
    """A user with one policy, as an init script creates it; without statements it gets `readwrite`."""
    admin, name = admin_of(root), name or unique("app")
    admin.user_add(name, "four words to say")
    if statements:
        admin.policy_add(name, policy_file(root.cluster, *statements))
    admin.attach_policy([name if statements else "readwrite"], user=name)
    return Key(root.cluster, name, "four words to say")


def test_the_usual_actions_copy_an_object_with_tags_only_with_the_meaning_of_minio(cluster, root, bucket):
    usual = allow(["s3:ListBucket", "s3:GetObject", "s3:PutObject", "s3:DeleteObject"], bucket, f"{bucket}/*")
    root.s3.put_object(Bucket=bucket, Key="in/tagged", Tagging="state=new")
    copy = {"Bucket": bucket, "Key": "copy", "CopySource": f"{bucket}/in/tagged"}
    user = minio_user(root, usual)
    assert code(user.s3.copy_object, **copy) is code(user.session(usual).s3.copy_object, **copy) is None
    assert code(Key.create(cluster, policies=[new_policy(cluster, usual)]).s3.copy_object, **copy) == "AccessDenied"
    command = [BINARY, "cp", "--recursive", f"s3://{bucket}/in/", f"s3://{bucket}/out/"]
    subprocess.run(command, env=user.variables, check=True)
    assert root.s3.get_object_tagging(Bucket=bucket, Key="out/tagged")["TagSet"] == [{"Key": "state", "Value": "new"}]


def test_nothing_that_is_private_in_minio_becomes_public(cluster, root, bucket):
    everything, stranger = allow("s3:*"), Key(cluster)
    native = Key.create(cluster, policies=["readwrite"])
    private = [
        minio_user(root),
        minio_user(root, everything),
        minio_user(root).session(everything),
        minio_user(
            root, allow("s3:*"), {"Effect": "Deny", "NotAction": ["s3:*Object", "s3:*Bucket*"], "Resource": "*"}
        ),
        service_account(root),
        service_account(root, policy_file=policy_file(cluster, everything)),
    ]
    public = [root, native, minio_user(root, allow(["s3:*", "s3:PutObjectAcl"]))]
    for key in private + public:
        name, acl = {"Bucket": bucket, "Key": unique("key")}, {"ACL": "public-read"}
        expected = None if key in public else "AccessDenied"
        key.s3.put_object(**name, **acl)
        assert code(stranger.s3.get_object, **name) == expected
        key.s3.copy_object(**name, CopySource=f"{bucket}/open", GrantRead=f"uri={ALL_USERS}")
        assert code(stranger.s3.get_object, **name) == expected
        upload = name | {"UploadId": key.s3.create_multipart_upload(**name, **acl)["UploadId"]}
        parts = [{"PartNumber": 1, "ETag": key.s3.upload_part(**upload, PartNumber=1)["ETag"]}]
        key.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
        assert code(stranger.s3.get_object, **name) == expected
        assert code(key.s3.put_object_acl, **name, **acl) == expected
    for key in private:
        created = {"Bucket": unique("new")}
        key.s3.create_bucket(**created, ACL="public-read")
        enable_acls(root.s3, created["Bucket"])
        assert code(key.s3.put_bucket_acl, **created, ACL="public-read") == "AccessDenied"
        assert code(stranger.s3.list_objects_v2, **created) == "AccessDenied"


def test_a_policy_for_minio_publishes_nothing_for_a_native_user(cluster, root, bucket):
    file, name = policy_file(cluster, allow("s3:*"), deny("s3:PutObjectAcl", "*/closed/*")), unique("user")
    cluster.command("policy", "set", name, file, "--minio")
    user = Key.create(cluster, name, policies=[name])
    user.s3.put_object(Bucket=bucket, Key="private", ACL="public-read")
    assert code(Key(cluster).s3.get_object, Bucket=bucket, Key="private") == "AccessDenied"
    root.s3.put_object(Bucket=bucket, Key="public", ACL="public-read")
    assert code(user.s3.rename_object, Bucket=bucket, Key="closed/a", RenameSource="public") == "AccessDenied"


def test_the_creator_of_a_bucket_has_only_its_policy(root):
    user, name = minio_user(root, allow(["s3:CreateBucket", "s3:PutObject"])), {"Bucket": unique("new")}
    user.s3.create_bucket(**name)
    user.s3.put_object(**name, Key="a")
    assert code(user.s3.get_object, **name, Key="a") == code(user.s3.delete_bucket, **name) == "AccessDenied"


def test_free_names_sign_and_reach_only_their_own_folder(cluster, root, bucket):
    home, stem = allow("s3:*", bucket + "/${aws:username}/*"), unique("ann")
    for name in stem, f"{stem}@example.org", f"{stem} Smith", f"{stem[:-1]}*", f"{stem}/private", stem.ljust(128, "x"):
        user = minio_user(root, home, name=name)
        expected = "AccessDenied" if "/" in name else None
        assert code(user.s3.put_object, Bucket=bucket, Key=f"{name}/a") == expected
        assert code(user.session().s3.put_object, Bucket=bucket, Key=f"{name}/a") == expected
        link = user.s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": f"{stem}/a"})
        assert urllib3.request("GET", link).status == (200 if name == stem else 403)
        cluster.command("user", "disable", name)
    settings = cluster.directory / unique("settings")
    cluster.command("settings", "export", str(settings))
    cluster.command("settings", "import", str(settings))


def test_no_user_has_the_name_of_a_web_identity(cluster, root):
    first, second = unique("corp"), unique("corp")
    cluster.command("issuer", "set", first, f"https://{first}.example")
    with pytest.raises(MinioAdminException, match="web identities"):
        minio_user(root, name=f"{first}:ann")
    minio_user(root, name=f"{second}:ann")
    assert "web identity" in cluster.command("issuer", "set", second, f"https://{second}.example", check=False).stderr


def test_what_it_creates_it_changes_and_removes(cluster, root, bucket):
    admin, name, read = admin_of(root), unique("app"), {"Bucket": bucket, "Key": "open"}
    user = minio_user(root, allow("s3:ListBucket"), name=name)
    admin.group_add(name, [name])
    admin.attach_policy(["readonly"], group=name)
    admin.group_disable(name)
    assert code(user.s3.get_object, **read) == "AccessDenied"
    admin.group_enable(name)
    account = service_account(root)
    session = account.session()
    admin.update_service_account(access_key=account.access_key, status="off")
    assert code(account.s3.get_object, **read) == "InvalidAccessKeyId"
    admin.update_service_account(access_key=account.access_key, status="on")
    assert [code(key.s3.get_object, **read) for key in (user, account, session)] == [None, None, "InvalidToken"]
    admin.delete_service_account(account.access_key)
    for call in (
        lambda: admin.delete_service_account(name),
        lambda: admin.policy_remove(name),
        lambda: admin.group_remove(name),
    ):
        with pytest.raises(MinioAdminException, match="40[04]"):
            call()
    admin.user_remove(name)
    admin.group_remove(name)
    admin.policy_remove(name)
    assert name not in admin.user_list() + admin.group_list() + admin.policy_list()
    assert {code(key.s3.get_object, **read) for key in (user, account)} == {"InvalidAccessKeyId"}


def test_a_quota_stays_within_that_of_an_administrator(cluster, root, bucket):
    admin = admin_of(root)

    def after(call, *size):
        with contextlib.suppress(MinioAdminException):
            call(bucket, *size)
        return json.loads(admin.bucket_quota_get(bucket))["size"]

    assert [
        after(admin.bucket_quota_set, 100),
        after(admin.bucket_quota_set, 900),
        after(admin.bucket_quota_clear),
    ] == [100, 900, 0]
    cluster.command("quota", "set", "--bucket", bucket, "--bytes", "500", "--objects", "7")
    assert [after(admin.bucket_quota_set, size) for size in (501, 100, 400, 501)] == [500, 100, 400, 400]
    assert after(admin.bucket_quota_clear) == 500
    with pytest.raises(MinioAdminException, match="an administrator has limited"):
        admin.bucket_quota_clear(bucket)
    assert '"objects":7' in cluster.command("quota", "list", "--json").stdout.replace(" ", "")


def test_the_configuration_is_only_confirmed(cluster, root):
    admin, name = admin_of(root), unique("hook")
    with pytest.raises(MinioAdminException, match=f"MINIO_NOTIFY_WEBHOOK_ENDPOINT_{name}"):
        admin.config_set(f"notify_webhook:{name}", {"endpoint": "http://127.0.0.1:9/a"})
    cluster.command("webhook", "set", name, "http://127.0.0.1:9/a", "--bucket", "*")
    admin.config_set(f"notify_webhook:{name}", {"endpoint": '"http://127.0.0.1:9/a"', "queue_limit": "10"})
    for other in {"endpoint": "http://127.0.0.1:9/b"}, {"auth_token": "a"}, {"enable": "off"}, {"client_cert": "/a"}:
        with pytest.raises(MinioAdminException, match="501"):
            admin.config_set(f"notify_webhook:{name}", other)
    with pytest.raises(MinioAdminException, match="MINIO_API_CORS_ALLOW_ORIGIN"):
        admin.config_set("api", {"cors_allow_origin": "*"})
    admin.service_restart()
    with pytest.raises(MinioAdminException, match="501"):
        admin.service_stop()
