"""The S3 port with TLS: clients, replaced certificates and invalid files."""

import http.client
import json
import os
import shutil
import socket
import ssl
import subprocess

import pytest
from boto3.s3.transfer import TransferConfig
from lib.cluster import BINARY, content, enable_acls, started, wait_until
from lib.identities import allow, policy

BUCKET = "tls"
MEBIBYTE = 1 << 20


def make_certificate(directory):
    subprocess.run([BINARY, "dev-cert", "--directory", str(directory)], check=True, capture_output=True)
    return directory


@pytest.fixture(scope="module")
def secure(tmp_path_factory):
    files = make_certificate(tmp_path_factory.mktemp("certificate"))
    environment = {
        "TRIOLET_TLS_CERT": str(files / "cert.pem"),
        "TRIOLET_TLS_KEY": str(files / "key.pem"),
        "TRIOLET_TLS_RELOAD": "1s",
    }
    for cluster in started(tmp_path_factory.mktemp("tls"), environment=environment):
        cluster.files = files
        client(cluster, 1).create_bucket(Bucket=BUCKET)
        yield cluster


def client(cluster, node):
    return cluster.s3(node, authority=cluster.files / "ca.pem")


def handshake(cluster, node, authority):
    """The certificate of a new connection; None if this authority did not sign it."""
    context = ssl.create_default_context(cafile=str(authority))
    host, port = cluster.host(node).split(":")
    try:
        with socket.create_connection((host, int(port)), timeout=10) as plain:
            with context.wrap_socket(plain, server_hostname=host) as connection:
                return connection.getpeercert(binary_form=True)
    except ssl.SSLCertVerificationError:
        return None


@pytest.mark.quick
def test_boto3_puts_copies_and_gets_over_tls_through_all_nodes(secure, tmp_path):
    body = content(1, 12 * MEBIBYTE + 1)
    (tmp_path / "file").write_bytes(body)
    for node in (1, 2, 3):
        s3 = client(secure, node)
        # Over TLS the SDK sends its checksum in a trailer and does not sign the body.
        s3.put_object(Bucket=BUCKET, Key=f"small{node}", Body=b"hello", ChecksumAlgorithm="CRC32")
        s3.upload_file(
            str(tmp_path / "file"),
            BUCKET,
            f"large{node}",
            Config=TransferConfig(multipart_threshold=5 * MEBIBYTE, multipart_chunksize=5 * MEBIBYTE),
        )
        s3.copy_object(Bucket=BUCKET, Key=f"copy{node}", CopySource=f"{BUCKET}/large{node}")
        other = client(secure, node % 3 + 1)
        assert other.get_object(Bucket=BUCKET, Key=f"small{node}")["Body"].read() == b"hello"
        assert other.get_object(Bucket=BUCKET, Key=f"copy{node}")["Body"].read() == body


def test_a_policy_sees_the_version_of_tls(secure):
    s3 = client(secure, 1)
    s3.create_bucket(Bucket="modern")
    s3.put_object(Bucket="modern", Key="k")
    statement = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::modern/*",
        "Condition": {"NumericGreaterThan": {"s3:TlsVersion": "1.2"}},
    }
    s3.put_bucket_policy(Bucket="modern", Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    for version, status in ((ssl.TLSVersion.TLSv1_2, 403), (ssl.TLSVersion.TLSv1_3, 200)):
        context = ssl.create_default_context(cafile=str(secure.files / "ca.pem"))
        context.maximum_version = version
        connection = http.client.HTTPSConnection(secure.host(1), context=context)
        connection.request("GET", "/modern/k", headers={"X-Forwarded-Proto": "http"})
        assert connection.getresponse().status == status


def test_a_request_that_a_proxy_has_got_in_plain_text_is_not_secure(secure):
    s3 = client(secure, 1)
    s3.create_bucket(Bucket="proxied")
    s3.put_object(Bucket="proxied", Key="k")
    condition = {"Bool": {"aws:SecureTransport": "true"}}
    s3.put_bucket_policy(
        Bucket="proxied", Policy=policy(allow("s3:GetObject", "proxied/*", Principal="*", Condition=condition))
    )
    context = ssl.create_default_context(cafile=str(secure.files / "ca.pem"))
    for schemes, status in ("https", 200), ("http", 403), ("https, HTTP", 403):
        connection = http.client.HTTPSConnection(secure.host(1), context=context)
        connection.request("GET", "/proxied/k", headers={"X-Forwarded-Proto": schemes})
        assert connection.getresponse().status == status


@pytest.mark.slow
def test_aws_cli_copies_moves_and_syncs_over_tls(secure, tmp_path):
    aws = shutil.which("aws", path=os.path.dirname(os.sys.executable)) or shutil.which("aws")
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path)} | secure.keys()
    environment["AWS_CA_BUNDLE"] = str(secure.files / "ca.pem")
    (tmp_path / "tree" / "a").mkdir(parents=True)
    files = {"one": b"1", "a/two": content(2, 9 * MEBIBYTE)}
    for name, body in files.items():
        (tmp_path / "tree" / name).write_bytes(body)

    def run(*arguments):
        command = [aws, "--endpoint-url", f"https://{secure.host(2)}", "s3", *arguments]
        subprocess.run(command, env=environment, check=True, capture_output=True, timeout=120)

    run("sync", str(tmp_path / "tree"), f"s3://{BUCKET}/tree")
    run("cp", f"s3://{BUCKET}/tree/a/two", f"s3://{BUCKET}/copied")
    run("mv", f"s3://{BUCKET}/copied", f"s3://{BUCKET}/moved")
    run("sync", f"s3://{BUCKET}/tree", str(tmp_path / "back"))
    run("cp", f"s3://{BUCKET}/moved", str(tmp_path / "moved"))
    for name, body in files.items():
        assert (tmp_path / "back" / name).read_bytes() == body
    assert (tmp_path / "moved").read_bytes() == files["a/two"]


def test_python_and_curl_accept_the_certificate_for_a_bucket_in_front_of_the_host(secure):
    enable_acls(client(secure, 1), BUCKET)
    client(secure, 1).put_object(Bucket=BUCKET, Key="public", Body=b"open", ACL="public-read")
    host, port = secure.host(1).split(":")
    name = f"{BUCKET}.s3.localhost"
    context = ssl.create_default_context(cafile=str(secure.files / "ca.pem"))
    with socket.create_connection((host, int(port)), timeout=10) as plain:
        with context.wrap_socket(plain, server_hostname=name) as connection:
            connection.sendall(f"GET /public HTTP/1.1\r\nHost: {name}:{port}\r\n\r\n".encode())
            response = http.client.HTTPResponse(connection)
            response.begin()
            assert (response.status, response.read()) == (200, b"open")
    curl = shutil.which("curl")
    if curl:
        command = [curl, "--silent", "--fail", "--noproxy", "*"]
        command += ["--cacert", str(secure.files / "ca.pem")]
        command += ["--resolve", f"{name}:{port}:{host}", f"https://{name}:{port}/public"]
        assert subprocess.run(command, check=True, capture_output=True).stdout == b"open"


def test_unencrypted_requests_are_refused(secure):
    host, port = secure.host(1).split(":")
    connection = http.client.HTTPConnection(host, int(port), timeout=10)
    connection.request("GET", "/")
    with pytest.raises((http.client.HTTPException, OSError)):
        connection.getresponse()


def test_a_new_certificate_is_used_without_a_restart_and_a_wrong_one_is_not(secure):
    old = secure.files / "ca.pem"
    first = handshake(secure, 1, old)
    assert first
    pid = secure.pid(1)
    kept = secure.files / "kept.pem"
    shutil.copy(old, kept)

    # Only the certificate is replaced: it does not match the key.
    other = make_certificate(secure.files / "other")
    shutil.copy(other / "cert.pem", secure.files / "cert.pem")
    wait_until(
        lambda: secure.total("triolet_tls_certificate_failures_total", [1]) > 0,
        "the node does not report the mismatched files",
    )
    assert handshake(secure, 1, kept) == first

    # The key is replaced, too.
    shutil.copy(other / "key.pem", secure.files / "key.pem")
    shutil.copy(other / "ca.pem", secure.files / "ca.pem")
    for node in (1, 2, 3):
        wait_until(
            lambda node=node: handshake(secure, node, secure.files / "ca.pem"),
            f"node {node} does not use the new certificate",
        )
        assert handshake(secure, node, kept) is None
    assert secure.pid(1) == pid
    client(secure, 1).put_object(Bucket=BUCKET, Key="after", Body=b"x")


def test_only_tls_1_2_and_1_3_with_forward_secrecy_are_accepted(tmp_path):
    # With an RSA key, a server could allow key exchange without forward secrecy.
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost", "-days", "2"]
        + ["-keyout", str(tmp_path / "key.pem"), "-out", str(tmp_path / "cert.pem")],
        check=True,
        capture_output=True,
    )
    environment = {
        "TRIOLET_TLS_CERT": str(tmp_path / "cert.pem"),
        "TRIOLET_TLS_KEY": str(tmp_path / "key.pem"),
    }
    for cluster in started(tmp_path / "cluster", environment=environment):

        def accepts(*options):
            result = subprocess.run(
                ["openssl", "s_client", "-connect", cluster.host(1), *options],
                stdin=subprocess.DEVNULL,
                capture_output=True,
                timeout=30,
            )
            return result.returncode == 0

        assert accepts("-tls1_3")
        assert accepts("-tls1_2", "-cipher", "ECDHE-RSA-AES128-GCM-SHA256")
        assert accepts("-tls1_2", "-cipher", "ECDHE-RSA-CHACHA20-POLY1305")
        assert not accepts("-tls1_2", "-cipher", "kRSA")
        assert not accepts("-tls1_2", "-cipher", "ECDHE-RSA-AES128-SHA256:ECDHE-RSA-AES128-SHA")
        # Security level 0: otherwise OpenSSL would not offer these versions.
        assert not accepts("-tls1_1", "-cipher", "ALL:@SECLEVEL=0")
        assert not accepts("-tls1", "-cipher", "ALL:@SECLEVEL=0")


def test_a_node_does_not_start_with_invalid_certificate_files(tmp_path):
    files = make_certificate(tmp_path)
    other = make_certificate(tmp_path / "other")

    def refused(certificate, key):
        result = subprocess.run(
            [BINARY, "serve", "--node-data", str(tmp_path / "data"), "--s3-listen", "127.0.0.1:0"]
            + ["--admin-listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0"]
            + (["--tls-cert", str(certificate)] if certificate else [])
            + (["--tls-key", str(key)] if key else []),
            capture_output=True,
            text=True,
            timeout=60,
        )
        assert result.returncode != 0
        return result.stderr

    assert "tls.cert needs tls.key" in refused(files / "cert.pem", None)
    assert "tls.cert" in refused(files / "cert.pem", other / "key.pem")
    assert "tls.cert" in refused(files / "none.pem", files / "key.pem")
    os.chmod(files / "key.pem", 0o644)
    assert "chmod 600" in refused(files / "cert.pem", files / "key.pem")
