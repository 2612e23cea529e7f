"""Every file that a person writes means the same however an editor has saved it: docs/operate/configure.md, "Files"."""

import base64
import contextlib
import json
import os
import subprocess
import urllib.request
from pathlib import Path
from urllib.error import HTTPError

import boto3
import pytest
from lib.admin import call
from lib.cluster import BINARY, HANG_SECONDS
from lib.identities import running, unique
from lib.ports import PortBlock

FORMS = {
    "plain": str.encode,
    "bom": lambda text: text.encode("utf-8-sig"),
    "crlf": lambda text: text.replace("\n", "\r\n").encode(),
    "blank lines": lambda text: (text + "\n\n").encode(),
    "all": lambda text: (text + "\n\n").replace("\n", "\r\n").encode("utf-8-sig"),
}
SECRET = "secret-of-a-saved-file"
STATEMENT = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::files/Büro/*"}
POLICY = json.dumps({"Version": "2012-10-17", "Statement": [STATEMENT]}, ensure_ascii=False, indent=2) + "\n"


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture(params=FORMS)
def save(request):
    return lambda name, text: write(name, FORMS[request.param](text))


def write(name, data):
    Path(name).write_bytes(data)
    Path(name).chmod(0o600)
    return os.path.abspath(name)


def triolet(*arguments, exits=0, **variables):
    done = subprocess.run([BINARY, *arguments], env=variables, capture_output=True, text=True, timeout=HANG_SECONDS)
    assert done.returncode == exits, done.stdout + done.stderr
    return done.stdout + done.stderr


@contextlib.contextmanager
def node(*arguments, **variables):
    """Runs one node; yields its S3 port, and the arguments that select its admin port."""
    with contextlib.closing(PortBlock.reserve()) as ports:
        for offset, name in enumerate(("S3", "ADMIN", "PEER")):
            variables[f"TRIOLET_{name}_LISTEN"] = f"127.0.0.1:{ports.base + offset}"
        variables |= {"TRIOLET_CONSOLE_LISTEN": "none", "MINIO_ADDRESS": variables["TRIOLET_S3_LISTEN"]}
        admin = ["--admin", variables["TRIOLET_ADMIN_LISTEN"]]

        def is_ready():
            return subprocess.run([BINARY, "health", *admin], capture_output=True).returncode == 0

        with running([BINARY, *arguments], is_ready, env=variables):
            yield ports.base, admin


def client(endpoint, access_key, **options):
    return boto3.client(
        "s3", "us-east-1", endpoint_url=endpoint, aws_access_key_id=access_key, aws_secret_access_key=SECRET, **options
    )


def test_the_files_of_a_node_and_of_its_clients(save):
    triolet("dev-cert", "--directory", "tls")
    cert, key, ca = (save(name, Path("tls", name).read_text()) for name in ("cert.pem", "key.pem", "ca.pem"))
    secret = save("secret", f"{SECRET}\n")
    users = f"users:\n  - name: anna\n    keys:\n      - access_key: anna\n        secret_key: {SECRET}\n"
    settings = f"""node:
  data: data
root:
  access_key: root
  secret_key_file: {secret}
admin:
  token_file: {secret}
users:
  file: {save("users.yaml", users)}
encryption:
  key_file: {save("keys", f"default 1 {'ab' * 32}" + os.linesep)}
tls:
  cert: {cert}
  key: {key}
"""
    with node("serve", "--config", save("triolet.yaml", settings)) as (port, admin):
        endpoint = f"https://localhost:{port}"
        triolet("bucket", "create", "files", "--token-file", write("plain", SECRET.encode()), *admin)
        triolet("bucket", "list", "--token-file", secret, *admin)
        for user in "root", "anna":
            client(endpoint, user, verify="tls/ca.pem").list_buckets()
        credentials = f"[default]\naws_access_key_id: root\naws_secret_access_key = {SECRET}\n"
        config = f"[default]\nendpoint_url = {endpoint}\nca_bundle = {ca}\n"
        files = {
            "AWS_SHARED_CREDENTIALS_FILE": save("credentials", credentials),
            "AWS_CONFIG_FILE": save("aws", config),
        }
        assert "files" in triolet("ls", **files)


def test_the_files_of_minio_and_a_generated_root_key(save):
    key = f"one:{base64.b64encode(bytes(32)).decode()}\n"
    variables = f"""# A comment
export  MINIO_ROOT_USER = "admin"
MINIO_ROOT_PASSWORD_FILE={save("password", SECRET + os.linesep)}
MINIO_KMS_SECRET_KEY_FILE={save("key", key)}
"""
    file = save("config.env", variables)
    assert "valid configuration" in triolet("config", "check", "server", "data", MINIO_CONFIG_ENV_FILE=file)
    with node("server", "data", MINIO_CONFIG_ENV_FILE=file) as (port, _):
        client(f"http://127.0.0.1:{port}", "admin").list_buckets()
    os.mkdir("other")
    save("other/root_key", f"generated\n{SECRET}\n")
    with node("serve", "--node-data", "other") as (port, _):
        client(f"http://127.0.0.1:{port}", "generated").list_buckets()


def test_the_files_of_commands(save, cluster):
    name = unique("saved")
    cluster.command("policy", "set", name, save("policy.json", POLICY))
    assert "files/Büro/*" in cluster.command("policy", "show", name).stdout
    access_key = f"{name}@example.com"
    cluster.command("key", "create", "--access-key", access_key, "--secret-file", save("secret", f"{SECRET}\nnote\n"))
    client(cluster.endpoint(1), access_key).list_buckets()
    cluster.command("settings", "export", "export.json")
    export = save("export.json", Path("export.json").read_text())
    assert access_key not in cluster.command("settings", "import", export, "--dry-run").stdout


@pytest.mark.parametrize("encoding", ["cp1252", "utf-16", "utf-16-le"])
def test_another_encoding_is_refused_with_the_file_and_the_cause(cluster, encoding):
    file = write("saved", "# Büro\n".encode(encoding))
    admin = ["--admin", f"127.0.0.1:{cluster.base_port + 1}"]
    flags = "--config", "--users-file", "--encryption-key-file", "--admin-token-file", "--peer-secret-file"
    outputs = [triolet("config", "check", flag, file, exits=2) for flag in flags] + [
        triolet("config", "check", "server", "data", MINIO_CONFIG_ENV_FILE=file, exits=2),
        triolet("ls", AWS_SHARED_CREDENTIALS_FILE=file, exits=2),
        triolet("status", "--token-file", file, *admin, exits=2),
        triolet("policy", "set", "office", file, *admin, exits=2),
        triolet("settings", "import", file, *admin, exits=2),
    ]
    assert [text for text in outputs if f"{file}: it is not text in UTF-8" not in text] == []


def test_config_check_finds_swapped_pem_files_and_secrets_that_change():
    triolet("dev-cert", "--directory", "tls")
    swapped = ["--tls-cert", "tls/key.pem", "--tls-key", write("cert", Path("tls/cert.pem").read_bytes())]
    assert "PEM certificate" in triolet("config", "check", *swapped, exits=2)
    file = write("secret", SECRET.encode("utf-8-sig"))
    assert f"read another secret from {file}" in triolet("config", "check", "--peer-secret-file", file)


@pytest.mark.parametrize(
    ("path", "body", "message"),
    [
        ("/keys", '{"user": "anna", "expiers": 1}', 'unknown field \\"expiers\\" (valid: access_key, expires,'),
        ("/keys", '{"user": "anna", "user": "ben"}', 'repeated field \\"user\\"'),
        ("/keys", '{"user": "anna",\n}', "invalid JSON in line 2"),
        ("/keys?dry_run=true", '{"user": "anna"}', "a parameter of the query is unknown"),
        ("/repairs/scrub", '{"dry_run": true}', 'unknown field \\"dry_run\\" (valid: none)'),
    ],
)
def test_the_admin_api_refuses_what_it_would_ignore(cluster, path, body, message):
    url = f"http://127.0.0.1:{cluster.base_port + 1}/v1{path}"
    with pytest.raises(HTTPError) as refusal:
        urllib.request.urlopen(urllib.request.Request(url, body.encode(), cluster.admin_headers()), timeout=30)
    assert refusal.value.code == 400 and message in refusal.value.read().decode()
    assert "anna" not in [key["user"]["name"] for key in call(cluster, "GET", "/keys")[1]["keys"]]


def test_a_file_of_settings_with_an_unknown_field_is_refused(cluster):
    users = [{"name": "anna", "disabeld": True}]
    file = write("settings.json", json.dumps({"format": 2, "identities": {"users": users}}).encode())
    refused = cluster.command("settings", "import", file, "--managed-as", "chart", check=False)
    assert refused.returncode == 2 and 'unknown field "identities.users.0.disabeld"' in refused.stderr


@pytest.mark.parametrize("date", ["2099-06-30T18:00+02:00", "2099-06-30 16:00", "2099-06-30 16:00:00 +0000"])
def test_a_key_expires_at_a_date_as_people_type_it(cluster, date):
    created = json.loads(cluster.command("key", "create", "--expires", date, "--json").stdout)
    assert created["key"]["expires"] == 4086518400
