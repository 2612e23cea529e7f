"""Copies above 8 MiB as clients make them: UploadPartCopy of ranges that are not aligned with chunks."""

import contextlib
import tempfile

import pytest
from boto3.s3.transfer import TransferConfig
from lib.cluster import QUIET, content, digest, started
from lib.drivers import AwsCli
from test_copy import MEBIBYTE, Spent, moved


@pytest.fixture(scope="module")
def quiet(tmp_path_factory):
    yield from started(tmp_path_factory.mktemp("ranges"), environment=QUIET)


@pytest.fixture(scope="module")
def source(quiet):
    """An object of 5 MiB parts: chunks of 4 and 1 MiB, not aligned with ranges of 8 MiB."""
    return upload(quiet, "source", 5, 96)


def upload(cluster, bucket, part_mebibytes, mebibytes=64, compressible=False):
    """Uploads an object in parts of one size, or with one PUT, and returns its name."""
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket=bucket)
    piece = bytes(16 * MEBIBYTE) if compressible else content(1, 16 * MEBIBYTE)
    chunk = (part_mebibytes or mebibytes + 1) * MEBIBYTE
    config = TransferConfig(multipart_threshold=chunk, multipart_chunksize=chunk)
    with tempfile.NamedTemporaryFile() as file:
        for _ in range(mebibytes // 16):
            file.write(piece)
        file.flush()
        s3.upload_file(file.name, bucket, "object", Config=config)
    return {"Bucket": bucket, "Key": "object"}


def file_sizes(cluster):
    """The length of each file in the data directories, in bytes.

    Not its blocks: RocksDB preallocates 35 MiB with the first write to a new log, after any flush.
    Without RocksDB's tables: new rows count in its log, and an idle node flushes earlier ones at any time."""
    sizes = {}
    for node in range(1, cluster.nodes + 1):
        for path in cluster.data(node).rglob("*"):
            if path.suffix != ".sst":
                with contextlib.suppress(FileNotFoundError):
                    sizes[path] = path.stat().st_size
    return sizes


class Free:
    """Fails if the block moves content or writes a mebibyte to the data directories."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.spent = Spent(cluster)

    def __enter__(self):
        self.cluster.wait_until_replicated()
        self.spent.__enter__()
        self.sizes = file_sizes(self.cluster)

    def __exit__(self, kind, *_):
        self.spent.__exit__()
        if kind is None:
            assert set(moved(self.spent).values()) == {0}, moved(self.spent)
            assert self.spent("triolet_copy_bytes_total", how="pulled") == 0
            # File by file, so that a deleted log does not offset growth.
            grown = {
                path: size - self.sizes.get(path, 0)
                for path, size in file_sizes(self.cluster).items()
                if size > self.sizes.get(path, 0)
            }
            assert sum(grown.values()) < MEBIBYTE, grown


def sha256(cluster, node, bucket, key):
    answer = cluster.s3(node).get_object(Bucket=bucket, Key=key)
    return digest(answer["Body"].read())


def test_aws_cli_copies_between_buckets_by_reference(quiet, source, tmp_path):
    aws = AwsCli(quiet, tmp_path / "home")
    aws.make_bucket(1, "ranges-cli")
    with Free(quiet):
        aws.aws(1, "cp", "s3://source/object", "s3://ranges-cli/copied")
    with Free(quiet):
        aws.aws(2, "mv", "s3://ranges-cli/copied", "s3://ranges-cli/moved")
    with Free(quiet):
        aws.aws(3, "sync", "s3://ranges-cli", "s3://source/synchronized")
    assert aws.keys(1, "ranges-cli") == ["moved"]
    assert sha256(quiet, 1, "source", "synchronized/moved") == sha256(quiet, 2, "source", "object")


@pytest.mark.parametrize(
    "name, part, compressible",
    [
        ("at-once", None, False),
        ("parts-8", 8, False),
        ("parts-16", 16, False),
        ("parts-100", 100, False),
        ("parts-5-compressible", 5, True),
    ],
)
def test_boto3_copies_any_source_by_reference(quiet, name, part, compressible):
    mebibytes = 112 if part == 100 else 64
    source = upload(quiet, name, part, mebibytes, compressible)
    with Free(quiet):
        quiet.s3(2).copy(source, name, "copy")
    head = quiet.s3(3).head_object(Bucket=name, Key="copy")
    assert head["ETag"].endswith(f'-{mebibytes // 8}"')
    assert sha256(quiet, 1, name, "copy") == sha256(quiet, 3, name, "object")


@pytest.mark.slow
def test_the_300th_copy_is_still_by_reference(quiet, source):
    s3 = quiet.s3(1)
    s3.create_bucket(Bucket="ranges-many")
    few_parts = TransferConfig(multipart_chunksize=35 * MEBIBYTE, max_concurrency=4)
    for number in range(299):
        s3.copy(source, "ranges-many", f"copy-{number}", Config=few_parts)
    with Free(quiet):
        quiet.s3(2).copy(source, "ranges-many", "last")
    wanted = sha256(quiet, 1, "source", "object")
    assert sha256(quiet, 3, "ranges-many", "last") == wanted


@pytest.mark.quick
def test_a_copy_in_ranges_keeps_the_checksum_of_its_source(quiet):
    s3 = quiet.s3(1, request_checksum_calculation="when_required")
    s3.create_bucket(Bucket="ranges-checksum")
    source = {"Bucket": "ranges-checksum", "Key": "object"}
    s3.put_object(**source, Body=content(1, 20 * MEBIBYTE))
    with Free(quiet):
        s3.copy(source, "ranges-checksum", "copy")
    expected = s3.head_object(**source, ChecksumMode="ENABLED")["ChecksumCRC64NVME"]
    copy = quiet.s3(2).head_object(Bucket="ranges-checksum", Key="copy", ChecksumMode="ENABLED")
    assert copy["ETag"].endswith('-3"')
    assert (copy["ChecksumCRC64NVME"], copy["ChecksumType"]) == (expected, "FULL_OBJECT")
