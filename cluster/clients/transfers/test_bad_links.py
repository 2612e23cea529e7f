"""`triolet cp` copies a file whole or not at all, whatever happens between it and the server."""

import contextlib
import os
import pty
import signal
import threading
import time
from pathlib import Path

import pytest
from boto3.s3.transfer import TransferConfig
from lib.cluster import HANG_SECONDS, content

MIB = 1 << 20
# The smallest size that has two parts, and a little more.
LARGE = content(1, 17 * MIB)


def is_empty(s3, bucket):
    return "Contents" not in s3.list_objects_v2(Bucket=bucket) and "Uploads" not in s3.list_multipart_uploads(
        Bucket=bucket
    )


def drop_checksums(exchange):
    exchange.fields = {name: value for name, value in exchange.fields.items() if "checksum" not in name}


@pytest.mark.parametrize(
    "algorithm, part_mib", [("CRC32", 99), ("SHA256", 99), ("CRC32", 7), ("SHA1", 5), ("only the ETag", 99)]
)
def test_a_flipped_bit_fails_a_download_and_keeps_the_old_file(triolet, proxy, s3, bucket, algorithm, part_mib):
    has_checksum = algorithm != "only the ETag"
    Path("file").write_bytes(LARGE)
    parts = TransferConfig(multipart_threshold=part_mib * MIB, multipart_chunksize=part_mib * MIB)
    s3.upload_file("file", bucket, "key", {"ChecksumAlgorithm": algorithm} if has_checksum else {}, Config=parts)
    Path("file").write_bytes(b"old")
    flips = [1]

    def hook(exchange):
        exchange.forward()
        if not has_checksum:
            drop_checksums(exchange)
        if exchange.answer.endswith(LARGE[-MIB:]) and flips:
            exchange.answer[-1] ^= flips.pop()

    proxy.hook = hook
    assert "does not match" in triolet("cp", f"s3://{bucket}/key", "file", exits=1)
    assert (os.listdir(), Path("file").read_bytes()) == (["file"], b"old")
    assert "without a checksum" not in triolet("cp", f"s3://{bucket}/key", "file")
    assert Path("file").read_bytes() == LARGE
    assert "1 skipped" in triolet("cp", "file", f"s3://{bucket}/key", "--existing", "replace-if-different")


def test_an_object_without_a_checksum_is_not_called_verified(triolet, s3, bucket):
    s3.put_object(Bucket=bucket, Key="source", Body=LARGE[: 6 * MIB])
    upload = {"Bucket": bucket, "Key": "key"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    part = s3.upload_part_copy(**upload, PartNumber=1, CopySource=f"{bucket}/source", CopySourceRange="bytes=1-5999999")
    parts = [{"PartNumber": 1, "ETag": part["CopyPartResult"]["ETag"]}]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    Path("key").write_bytes(bytes(5_999_999))
    assert "1 without a checksum" in triolet("cp", f"s3://{bucket}/key", ".", "--existing", "replace-if-different")
    assert Path("key").read_bytes() == LARGE[1:6_000_000]


@pytest.mark.parametrize("size", [1, len(LARGE)])
def test_a_flipped_bit_fails_an_upload_and_leaves_no_part(triolet, proxy, s3, bucket, size):
    def hook(exchange):
        if exchange.command == "PUT":
            exchange.body[-1] ^= 1

    proxy.hook = hook
    Path("file").write_bytes(LARGE[:size])
    assert "SHA256Mismatch" in triolet("cp", "-r", ".", f"s3://{bucket}", exits=1)
    assert is_empty(s3, bucket)


def test_a_file_that_changes_after_it_was_read_is_not_stored(triolet, proxy, s3, bucket):
    def hook(exchange):
        if "partNumber=1" in exchange.path:
            with open("file", "r+b") as file:
                file.write(b"changed")

    proxy.hook = hook
    Path("file").write_bytes(LARGE)
    assert "has changed" in triolet("cp", "file", f"s3://{bucket}", exits=1)
    assert is_empty(s3, bucket)


def test_an_upload_outlasts_refusals_and_lost_answers_and_writes_once(triolet, proxy, s3, bucket):
    def hook(exchange):
        attempt = sum((other.command, other.path) == (exchange.command, exchange.path) for other in proxy.seen)
        if attempt == 1:
            exchange.respond(503, b"<Error><Code>SlowDown</Code></Error>")
        elif attempt == 2:
            exchange.forward()
            exchange.status = "lost"

    proxy.hook = hook
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    Path("large").write_bytes(LARGE)
    Path("small").write_bytes(b"1")
    assert "uploaded 2 keys" in triolet("cp", "-r", ".", f"s3://{bucket}")
    assert [version["Size"] for version in s3.list_object_versions(Bucket=bucket)["Versions"]] == [len(LARGE), 1]
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_a_download_resumes_as_long_as_it_makes_progress(triolet, proxy, s3, bucket):
    def hook(exchange):
        exchange.forward()
        del exchange.answer[2 * MIB :]

    proxy.hook = hook
    s3.put_object(Bucket=bucket, Key="key", Body=LARGE, ChecksumAlgorithm="SHA256")
    triolet("cp", f"s3://{bucket}/key", ".")
    assert Path("key").read_bytes() == LARGE


def test_a_download_never_mixes_two_versions(triolet, proxy, s3, bucket):
    def hook(exchange):
        if exchange.headers.get("range", "").startswith(f"bytes={16 * MIB}-"):
            s3.put_object(Bucket=bucket, Key="key", Body=LARGE[::-1])

    proxy.hook = hook
    s3.put_object(Bucket=bucket, Key="key", Body=LARGE)
    triolet("cp", f"s3://{bucket}/key", ".")
    assert Path("key").read_bytes() == LARGE[::-1]


@pytest.mark.parametrize("size", [1, len(LARGE)])
def test_keep_also_keeps_a_target_that_appears_meanwhile(triolet, proxy, s3, bucket, size):
    def hook(exchange):
        if exchange.command == "PUT":
            s3.put_object(Bucket=bucket, Key="key", Body=b"their object")
        elif exchange.command == "GET":
            Path("key").write_bytes(b"their file")

    proxy.hook = hook
    Path("file").write_bytes(LARGE[:size])
    assert "1 skipped" in triolet("cp", "file", f"s3://{bucket}/key", "--existing", "keep")
    assert "1 skipped" in triolet("cp", f"s3://{bucket}/key", ".", "--existing", "keep")
    assert s3.get_object(Bucket=bucket, Key="key")["Body"].read() == b"their object"
    assert Path("key").read_bytes() == b"their file"


@contextlib.contextmanager
def held(triolet, proxy, method, *arguments, **options):
    """Runs `triolet cp`, and yields its process while the responses to a method are held back."""
    arrived = threading.Event()
    released = threading.Event()

    def hook(exchange):
        if exchange.command == method:
            exchange.forward()
            arrived.set()
            released.wait()

    proxy.hook = hook
    with triolet.start("cp", *arguments, **options) as process:
        try:
            assert arrived.wait(HANG_SECONDS)
            yield process
        finally:
            released.set()
        process.communicate(timeout=HANG_SECONDS)


@pytest.mark.parametrize("number", [signal.SIGHUP, signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_an_interrupted_download_keeps_the_old_file(triolet, proxy, s3, bucket, number):
    s3.put_object(Bucket=bucket, Key="key", Body=b"new")
    Path("key").write_bytes(b"old")
    with held(triolet, proxy, "GET", f"s3://{bucket}/key", ".") as process:
        process.send_signal(number)
        assert process.wait(HANG_SECONDS) == -number
    assert Path("key").read_bytes() == b"old"
    assert len(os.listdir()) == (2 if number == signal.SIGKILL else 1)


def test_an_interrupted_upload_is_aborted(triolet, proxy, s3, bucket):
    Path("file").write_bytes(LARGE)
    with held(triolet, proxy, "PUT", "file", f"s3://{bucket}") as process:
        process.send_signal(signal.SIGINT)
        assert process.wait(HANG_SECONDS) == -signal.SIGINT
    assert is_empty(s3, bucket)


def test_a_terminal_shows_the_progress(triolet, proxy, s3, bucket):
    s3.put_object(Bucket=bucket, Key="key", Body=LARGE[:MIB])
    screen, terminal = pty.openpty()
    with held(triolet, proxy, "GET", f"s3://{bucket}/key", ".", stderr=terminal):
        # The bar appears after one second.
        time.sleep(1)
    os.close(terminal)
    with open(screen, "rb", buffering=0) as file:
        assert b" of 1.0 MiB, " in file.read(4096)


def page(key, rest=""):
    entry = f"<Contents><Key>{key}</Key><Size>{2**64 - 1}</Size></Contents>"
    return f"<ListBucketResult><EncodingType>url</EncodingType>{entry}{rest}</ListBucketResult>".encode()


@pytest.mark.parametrize(
    "listing, text",
    [
        (page("f/..%00/a"), "not a path"),
        (page("g/a"), "another folder"),
        (page("f/..", "<IsTruncated>true</IsTruncated><NextContinuationToken>1</NextContinuationToken>"), "twice"),
        (page("f/a", "<IsTruncated>true</IsTruncated>"), "unexpected response"),
        (page("f/a"), "lacks a valid"),
        (b"<html></html>", "unexpected response"),
    ],
    ids=["zero byte", "other prefix", "loop", "no token", "no head", "web page"],
)
def test_a_server_that_answers_200_to_everything_gets_no_success(triolet, proxy, listing, text):
    proxy.hook = lambda exchange: exchange.respond(200, listing if exchange.command == "GET" else b"")
    assert text in triolet("cp", "-r", "s3://bucket/f", ".", exits=1)
    assert os.listdir() == []
    triolet("cp", __file__, "s3://bucket", exits=1)
    triolet("cp", "-r", ".", "s3://bucket/empty-folder", exits=1)


@pytest.mark.parametrize("source", [__file__, "s3://{}/old"], ids=["upload", "job"])
@pytest.mark.parametrize("edit", ["only the key", "scheme", "port"])
def test_a_retry_takes_the_new_key_of_its_profile_but_no_new_endpoint(triolet, proxy, s3, bucket, source, edit):
    s3.put_object(Bucket=bucket, Key="old", Body=b"1")
    keys = triolet.variables
    triolet.variables = {"AWS_CONFIG_FILE": "config"}
    url = keys["AWS_ENDPOINT_URL"]
    edited = {"only the key": url, "scheme": url.replace("http:", "https:"), "port": "http://127.0.0.1:1"}[edit]
    moves = edit == "port"

    def configure(endpoint, access_key):
        Path("config").write_text(
            f"[default]\nendpoint_url = {endpoint}\naws_access_key_id = {access_key}\n"
            f"aws_secret_access_key = {keys['AWS_SECRET_ACCESS_KEY']}\n"
        )

    def hook(exchange):
        if len(proxy.seen) <= 3 and exchange.command != "POST":
            configure(edited, "RENEWED")
            exchange.respond(503)

    configure(url, keys["AWS_ACCESS_KEY_ID"])
    proxy.hook = hook
    triolet("cp", source.format(bucket), f"s3://{bucket}/new", exits=0 if moves else 2)
    assert ("Credential=RENEWED/" in proxy.seen[-1].headers["Authorization"]) != moves
