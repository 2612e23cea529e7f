"""`triolet server`: the start, the CORS default and signature version 2 follow MinIO."""

import base64
import contextlib
import os
import subprocess
from urllib.parse import urlsplit

import boto3
import pytest
import urllib3
from botocore.config import Config
from lib.cluster import BINARY, code, wait_until
from lib.identities import running
from lib.ports import PortBlock
from lib.receiver import Receiver, subscribe
from minio import MinioAdmin
from minio.credentials import AssumeRoleProvider, StaticProvider
from standardwebhooks import Webhook

OBJECT = {"Bucket": "files", "Key": "a b+/ü"}
send = urllib3.PoolManager(retries=False).request


@contextlib.contextmanager
def server(folder, line="server DATA", **variables):
    """Yields the endpoint of a node with the bucket `files`."""
    ports = PortBlock.reserve()
    port = ports.base
    (folder / "data/files").mkdir(parents=True, exist_ok=True)
    variables |= {
        "PATH": os.defpath,
        "MINIO_ROOT_USER": "admin",
        "MINIO_ROOT_PASSWORD": "password",
        "MINIO_DOMAIN": "s3.test",
        "TRIOLET_ADMIN_LISTEN": f"127.0.0.1:{port + 1}",
        "TRIOLET_PEER_LISTEN": f"127.0.0.1:{port + 2}",
    }
    words = [{"DATA": folder / "data", "FOLDER": folder}.get(word, word) for word in line.split()]
    command = [BINARY, *words, "--address", f"127.0.0.1:{port}"]

    def is_ready():
        with contextlib.suppress(urllib3.exceptions.HTTPError):
            return send("HEAD", f"http://127.0.0.1:{port}/files").status == 403

    with contextlib.closing(ports), running(command, is_ready, env=variables):
        yield f"http://127.0.0.1:{port}"


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory):
    with server(tmp_path_factory.mktemp("server")) as endpoint:
        client(endpoint).put_object(**OBJECT, Body=b"content")
        yield endpoint


def client(endpoint, secret="password", style="path"):
    """boto3, which signs with version 2."""
    config = Config(signature_version="s3", s3={"addressing_style": style}, retries={"total_max_attempts": 1})
    return boto3.client(
        "s3", "us-east-1", endpoint_url=endpoint, aws_access_key_id="admin", aws_secret_access_key=secret, config=config
    )


def allows(endpoint, origin):
    answer = send("OPTIONS", f"{endpoint}/files/k", headers={"Origin": origin, "Access-Control-Request-Method": "PUT"})
    return answer.headers.get("Access-Control-Allow-Origin") == origin


@pytest.mark.parametrize(
    "line, variables",
    [
        ("--quiet -S FOLDER server DATA", {}),
        (
            "server DATA --certs-dir FOLDER",
            {"MINIO_KMS_AUTO_ENCRYPTION": "off", "MINIO_KMS_SECRET_KEY": "", "MINIO_ADDRESS": ""},
        ),
    ],
)
def test_it_starts_as_charts_and_compose_files_start_minio(tmp_path, line, variables):
    with server(tmp_path, line, **variables) as endpoint:
        assert allows(endpoint, "http://localhost:3000")


def test_a_public_acl_is_accepted_and_ignored_as_by_minio(endpoint):
    s3 = client(endpoint)
    s3.create_bucket(Bucket="asked", ACL="public-read")
    s3.put_object(Bucket="asked", Key="a", ACL="public-read")
    assert [send("GET", f"{endpoint}/asked{path}").status for path in ("", "/a")] == [403, 403]


@pytest.mark.parametrize(
    "variable", ["MINIO_API_ROOT_ACCESS=off", "MINIO_POLICY_PLUGIN_URL=http://opa", "MINIO_WORM=on"]
)
def test_a_restriction_that_would_be_ignored_stops_the_start(tmp_path, variable):
    name, value = variable.split("=")
    refused = subprocess.run(
        [BINARY, "server", tmp_path], env={name: value}, capture_output=True, text=True, timeout=60
    )
    assert refused.returncode == 2 and f"{name} is not supported" in refused.stderr


def test_minios_variables_name_webhooks_for_all_buckets(tmp_path):
    with Receiver(tmp_path) as receiver:
        values = {"ENABLE": "on", "ENDPOINT": receiver.url, "AUTH_TOKEN": "token", "QUEUE_DIR": "/queue"}
        variables = {
            f"MINIO_NOTIFY_WEBHOOK_{name}{end}": value for name, value in values.items() for end in ("", "_A_B")
        }
        with server(tmp_path, **variables, MINIO_NOTIFY_WEBHOOK_ENDPOINT_OFF=receiver.url) as endpoint:
            s3 = client(endpoint)
            rules = [receiver.rule() | {"QueueArn": f"arn:minio:sqs::{name}:webhook"} for name in ("_", "A_B", "OFF")]
            assert code(lambda: subscribe(s3, "files", *rules)) == "InvalidArgument"
            subscribe(s3, "files", *rules[:2])
            s3.put_object(**OBJECT)
            wait_until(lambda: len({event.headers["webhook-id"] for event in receiver.deliveries()}) == 2, "no events")
        (event,) = receiver.events()
        assert event.headers["authorization"] == "Bearer token"
        assert Webhook(b"token").verify(event.body, event.headers)["EventName"] == "s3:ObjectCreated:Put"


def test_users_of_mc_admin_and_their_sessions_outlive_a_restart(tmp_path):
    with server(tmp_path) as endpoint:
        admin = MinioAdmin(
            endpoint=endpoint.removeprefix("http://"), credentials=StaticProvider("admin", "password"), secure=False
        )
        admin.user_add("app", "app-secret")
        key = AssumeRoleProvider(sts_endpoint=endpoint, access_key="app", secret_key="app-secret").retrieve()
    with server(tmp_path) as endpoint:
        boto3.Session(key.access_key, key.secret_key, key.session_token).client(
            "s3", endpoint_url=endpoint
        ).list_buckets()


def test_origins_are_those_of_the_variable_unless_the_bucket_has_rules(tmp_path):
    with server(tmp_path, MINIO_API_CORS_ALLOW_ORIGIN="https://*.a.test,https://b.test") as endpoint:
        origins = ["https://x.a.test", "https://b.test", "https://c.test"]
        assert [allows(endpoint, origin) for origin in origins] == [True, True, False]
        rule = {"AllowedOrigins": ["https://c.test"], "AllowedMethods": ["PUT"]}
        client(endpoint).put_bucket_cors(Bucket="files", CORSConfiguration={"CORSRules": [rule]})
        assert [allows(endpoint, origin) for origin in origins] == [False, False, True]


def test_other_nodes_allow_no_origin_and_name_the_setting_for_version_2(cluster):
    assert not allows(cluster.endpoint(1), "http://localhost:3000")
    answer = send("GET", client(cluster.endpoint(1)).generate_presigned_url("get_object", OBJECT))
    assert answer.status == 400 and b"s3.signature_v2" in answer.data and b"s3v4" in answer.data


def test_version_2_signs_headers_links_and_forms(endpoint):
    s3 = client(endpoint)
    assert code(client(endpoint, "other secret").get_object, **OBJECT) == "SignatureDoesNotMatch"
    assert s3.list_objects(Bucket="files", Prefix="a ")["Contents"][0]["Key"] == OBJECT["Key"]
    answer = send(
        "GET",
        s3.generate_presigned_url("get_object", OBJECT | {"ResponseContentDisposition": 'attachment; filename="a b"'}),
    )
    assert (answer.data, answer.headers["Content-Disposition"]) == (b"content", 'attachment; filename="a b"')
    assert b"expired" in send("GET", s3.generate_presigned_url("get_object", OBJECT, ExpiresIn=-10)).data

    hosted = urlsplit(client("http://s3.test", style="virtual").generate_presigned_url("get_object", OBJECT))
    assert send("GET", f"{endpoint}{hosted.path}?{hosted.query}", headers={"Host": hosted.netloc}).data == b"content"

    part = {
        "Bucket": "files",
        "Key": "parts",
        "UploadId": s3.create_multipart_upload(Bucket="files", Key="parts")["UploadId"],
    }
    link = s3.generate_presigned_url("upload_part", part | {"PartNumber": 1})
    assert [send("PUT", url, body=b"x").status for url in (link, link.replace("partNumber=1", "partNumber=2"))] == [
        200,
        403,
    ]

    form = s3.generate_presigned_post("files", "form")
    for change, status in (({}, 204), ({"key": "other"}, 403), ({"signature": "A" * 27 + "="}, 403)):
        assert send("POST", form["url"], fields=form["fields"] | change | {"file": ("f", b"x")}).status == status


@pytest.mark.parametrize(
    "query, headers",
    [
        *(
            (query, {})
            for query in (
                "x-amz-copy-source=files/other",
                "X-Amz-Copy-Source=files/other",
                "x-amz-acl=public-read",
                "x-triolet-copy-mode=reference",
                "renameObject",
                "acl",
                "tagging",
                "triolet-job",
                "uploadId=1&partNumber=1",
                "versionId=null",
            )
        ),
        *(
            ("", {name: "files/other"})
            for name in ("x-amz-copy-source", "x-amz-rename-source", "x-amz-meta-a", "x-triolet-copy-mode")
        ),
    ],
)
def test_a_link_of_version_2_does_only_what_was_signed(endpoint, query, headers):
    link = client(endpoint).generate_presigned_url("put_object", {"Bucket": "files", "Key": "target"})
    assert send("PUT", f"{link}&{query}", headers=headers, body=b"").status == 403
    assert send("PUT", link, body=b"").status == 200


def test_parameters_of_a_link_cannot_be_merged_or_cut_out_of_a_value(endpoint):
    s3 = client(endpoint)
    link = s3.generate_presigned_url("get_object", OBJECT | {"ResponseCacheControl": "a&b", "VersionId": "null"})
    merged = link.replace("versionId=null&", "").replace("a%26b", "a%26b%26versionId%3Dnull")
    cut = s3.generate_presigned_url("get_object", OBJECT | {"ResponseCacheControl": "a&tagging"}).replace("%26", "&")
    assert [send("GET", url).status for url in (link, merged, cut)] == [200, 403, 403]


def test_a_static_key_encrypts_and_is_a_line_of_a_key_file(tmp_path):
    key = "my-key:" + base64.b64encode(bytes(range(32))).decode()
    with server(tmp_path, MINIO_KMS_SECRET_KEY=key, MINIO_KMS_AUTO_ENCRYPTION="on") as endpoint:
        s3 = client(endpoint)
        wait_until(lambda: code(s3.put_object, **OBJECT, Body=b"content") is None, "the key becomes active")
        assert s3.head_object(**OBJECT)["ServerSideEncryption"] == "AES256"
        s3.put_object(
            Bucket="files", Key="named", Body=b"named", ServerSideEncryption="aws:kms", SSEKMSKeyId="arn:aws:kms:my-key"
        )
    (tmp_path / "keys").touch(0o600)
    (tmp_path / "keys").write_text(key + "\n")
    subprocess.run([BINARY, "salvage", "data", "--key-file", "keys", "--to", "out"], cwd=tmp_path, check=True)
    assert {b"content", b"named"} <= {file.read_bytes() for file in (tmp_path / "out").rglob("*") if file.is_file()}
