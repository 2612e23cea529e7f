"""Real clients with a token of OpenBao, whose first key expires in the middle of an upload."""

import contextlib
import subprocess
import sys
import time

import boto3
import pytest
from lib.cluster import BINARY, HANG_SECONDS, code, content, started, wait_until
from lib.identities import PROGRAMS, OpenBao, role_arn

SESSION_SECONDS = 15
BODY = content(1, 36 << 20)
BOTO3 = "import boto3, sys; boto3.client('s3').upload_fileobj(sys.stdin.buffer, 'builds', 'boto3')"
OBSTORE = """
import obstore, shutil, sys
with obstore.open_writer(obstore.store.S3Store("builds"), "obstore", buffer_size=5 << 20) as writer:
    shutil.copyfileobj(sys.stdin.buffer, writer)
"""
CLIENTS = {
    "boto3": [sys.executable, "-c", BOTO3],
    "aws": [PROGRAMS / "aws", "s3", "cp", "-", "s3://builds/aws"],
    "rclone": [PROGRAMS / "rclone", "rcat", ":s3,provider=Other,env_auth:builds/rclone"],
    "obstore": [sys.executable, "-c", OBSTORE],
}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """A node with TLS, which obstore demands of STS, and the role `ci` for the user of OpenBao."""
    files = tmp_path_factory.mktemp("renewal")
    subprocess.run([BINARY, "dev-cert", "--directory", files], check=True, capture_output=True)
    settings = {"TRIOLET_TLS_CERT": str(files / "cert.pem"), "TRIOLET_TLS_KEY": str(files / "key.pem")}
    with OpenBao.started(files) as bao:
        for node in started(files / "node", nodes=1, environment=settings):
            node.bao, node.authority, node.url = bao, str(files / "ca.pem"), f"https://{node.host(1)}"
            node.command("bucket", "create", "builds")
            node.command("issuer", "set", "bao", bao.issuer)
            role = f"role set ci --issuer bao --audience triolet --claim sub={bao.entity} --policy readwrite"
            node.command(*role.split(), "--max-session", f"{SESSION_SECONDS}s")
            yield node


@pytest.mark.slow
def test_an_upload_goes_on_under_a_new_key(node, tmp_path):
    def keys(client):
        return [line["access_key"] for line in node.log(1) if line.get("key") == client and line.get("code") == 200]

    (tmp_path / "token").write_text(node.bao.token("triolet"))
    variables = {
        "HOME": str(tmp_path),
        "AWS_ROLE_ARN": role_arn("ci"),
        "AWS_WEB_IDENTITY_TOKEN_FILE": str(tmp_path / "token"),
    }
    variables |= dict.fromkeys(("AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_STS", "RCLONE_S3_ENDPOINT"), node.url)
    variables |= {"AWS_REGION": "local", "SSL_CERT_FILE": node.authority}
    with contextlib.ExitStack() as stack:
        uploads = []
        for name, command in CLIENTS.items():
            bundle = {} if name == "rclone" else {"AWS_CA_BUNDLE": node.authority}
            uploads.append(subprocess.Popen(command, stdin=subprocess.PIPE, env=variables | bundle))
            stack.callback(uploads[-1].kill)
            uploads[-1].stdin.write(BODY[: 24 << 20])
        wait_until(lambda: all(len(keys(name)) > 1 for name in CLIENTS), "a client has stored no part")
        # A key is accepted for a third longer than its client is told.
        time.sleep(SESSION_SECONDS * 4 / 3 + 1)
        for upload in uploads:
            upload.communicate(BODY[24 << 20 :], HANG_SECONDS)
            assert upload.returncode == 0
    for name in CLIENTS:
        assert len(set(keys(name))) > 1
        assert node.s3(1, authority=node.authority).get_object(Bucket="builds", Key=name)["Body"].read() == BODY


def test_new_keys_of_the_issuer_count_without_a_restart(node):
    sts = boto3.client("sts", "local", endpoint_url=node.url, verify=node.authority)
    # OpenBao publishes each key one rotation ahead.
    node.bao.token("triolet")
    for _ in range(2):
        node.bao.call("identity/oidc/key/RS256/rotate", verification_ttl="1h")
    for token in [node.bao.token("triolet", algorithm) for algorithm in ("RS256", "ES256", "EdDSA")]:
        call = {"RoleArn": role_arn("ci"), "RoleSessionName": "test", "WebIdentityToken": token}
        wait_until(lambda: not code(sts.assume_role_with_web_identity, **call), "the key stays unknown")
