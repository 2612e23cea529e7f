"""What a copy reports (ETag, checksum, parts) follows from its bytes, and no more content is read or written than needed."""

import base64
import hashlib
import itertools
import zlib

import pytest
from botocore.exceptions import ClientError
from lib.cluster import QUIET, code, content, started
from test_copy import MEBIBYTE, Spent

PARTS = [content(1, 5 * MEBIBYTE), content(2, 6 * MEBIBYTE), b"the rest"]
WHOLE = b"".join(PARTS)
BOUNDARIES = [0, *itertools.accumulate(map(len, PARTS))]
ELSEWHERE = [0, 7 * MEBIBYTE, len(WHOLE)]
HASHES = {
    "CRC32": lambda data: zlib.crc32(data).to_bytes(4, "big"),
    "SHA256": lambda data: hashlib.sha256(data).digest(),
}


def text(value):
    return base64.b64encode(value).decode()


def name(key):
    return {"Bucket": "copies", "Key": key}


@pytest.fixture(scope="module")
def quiet(tmp_path_factory):
    yield from started(tmp_path_factory.mktemp("verifiable"), environment=QUIET)


@pytest.fixture(scope="module")
def s3(quiet):
    """A client, and the same bytes in one PUT and in parts, with each checksum."""
    s3 = quiet.s3(1, request_checksum_calculation="when_required")
    s3.create_bucket(Bucket="copies")
    s3.put_object(**name("plain"), Body=WHOLE)
    for algorithm in HASHES:
        s3.put_object(**name(f"put-{algorithm}"), Body=WHOLE, ChecksumAlgorithm=algorithm)
        upload = name(algorithm) | {
            "UploadId": s3.create_multipart_upload(**name(algorithm), ChecksumAlgorithm=algorithm)["UploadId"]
        }
        complete(
            s3,
            upload,
            [
                s3.upload_part(**upload, PartNumber=number, Body=part, ChecksumAlgorithm=algorithm)
                for number, part in enumerate(PARTS, 1)
            ],
        )
    # The fixture `thousands` joins this object. A late third replica of it would count as the work of a copy.
    s3.put_object(**name("1"), Body=bytes(5 * MEBIBYTE))
    quiet.wait_until_replicated()
    return s3


def complete(s3, upload, answers):
    parts = [
        {"PartNumber": number}
        | {field: value for field, value in answer.items() if field.startswith(("ETag", "Checksum"))}
        for number, answer in enumerate(answers, 1)
    ]
    return s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})


def copy_in_ranges(s3, source, target, cuts, **options):
    upload = name(target) | {"UploadId": s3.create_multipart_upload(**name(target), **options)["UploadId"]}
    return complete(
        s3,
        upload,
        [
            s3.upload_part_copy(
                **upload, PartNumber=number, CopySource=name(source), CopySourceRange=f"bytes={start}-{end - 1}"
            )["CopyPartResult"]
            for number, (start, end) in enumerate(itertools.pairwise(cuts), 1)
        ],
    )


def join(s3, source, target, times):
    upload = name(target) | {"UploadId": s3.create_multipart_upload(**name(target))["UploadId"]}
    return complete(
        s3,
        upload,
        [
            s3.upload_part_copy(**upload, PartNumber=number + 1, CopySource=name(source))["CopyPartResult"]
            for number in range(times)
        ],
    )


def checksums(s3, key):
    head = s3.head_object(**name(key), ChecksumMode="ENABLED")
    return {
        field.removeprefix("Checksum"): value
        for field, value in head.items()
        if field.startswith("Checksum") and field != "ChecksumType"
    }


def verify(s3, key, count):
    """Checks ETag and composite checksum against the parts that the store returns."""
    head = s3.head_object(**name(key), PartNumber=1)
    assert head["PartsCount"] == count
    parts = [s3.get_object(**name(key), PartNumber=number + 1, ChecksumMode="ENABLED") for number in range(count)]
    bodies = [part["Body"].read() for part in parts]
    assert b"".join(bodies) == WHOLE
    assert (
        head["ETag"] == f'"{hashlib.md5(b"".join(hashlib.md5(body).digest() for body in bodies)).hexdigest()}-{count}"'
    )
    [(algorithm, value)] = checksums(s3, key).items()
    if algorithm == "CRC64NVME":
        assert value == checksums(s3, "plain")[algorithm]
    else:
        digests = [HASHES[algorithm](body) for body in bodies]
        assert value == f"{text(HASHES[algorithm](b''.join(digests)))}-{count}"
        assert [part[f"Checksum{algorithm}"] for part in parts] == list(map(text, digests))


def moved(spent):
    """Whether chunks were read, and whether some were written."""
    return spent("triolet_coordinator_chunk_bytes_total", direction="read") > 0, spent("triolet_chunks_stored") > 0


@pytest.mark.parametrize(
    "options", [{}, {"StorageClass": "REDUCED_REDUNDANCY"}, {"MetadataDirective": "REPLACE"}], ids=str
)
@pytest.mark.quick
def test_a_copy_has_the_parts_of_its_source(s3, options):
    s3.copy_object(**name("copy"), CopySource=name("SHA256"), **options)
    verify(s3, "copy", 3)


def test_parts_stay_when_a_manifest_is_full_and_when_a_copy_is_renamed(s3):
    for number in range(230):
        s3.copy_object(**name(f"many-{number}"), CopySource=name("SHA256"))
    s3.rename_object(**name("renamed"), RenameSource="/copies/many-229")
    verify(s3, "renamed", 3)


@pytest.mark.parametrize("algorithm", [None, "CRC32", "CRC64NVME"])
@pytest.mark.quick
def test_a_copy_at_the_boundaries_of_parts_has_the_etag_and_reads_nothing(quiet, s3, algorithm):
    s3.copy_object(**name("copy"), CopySource=name("CRC32"))
    with Spent(quiet) as spent:
        answer = copy_in_ranges(
            s3, "copy", "again", BOUNDARIES, **({"ChecksumAlgorithm": algorithm} if algorithm else {})
        )
    assert moved(spent) == (False, False)
    assert answer["ETag"] == s3.head_object(**name("CRC32"))["ETag"]
    verify(s3, "again", 3)


@pytest.mark.parametrize("source", ["plain", "put-CRC32", "put-SHA256", "CRC32", "SHA256"])
def test_a_copy_in_any_ranges_has_the_crc64_of_its_content(quiet, s3, source):
    assert len(checksums(s3, source)) == 1
    with Spent(quiet) as spent:
        copy_in_ranges(s3, source, "ranges", ELSEWHERE)
    assert moved(spent) == (False, False)
    assert checksums(s3, "ranges") == checksums(s3, "plain")


@pytest.mark.parametrize("algorithm", ["CRC32", "SHA256", "CRC64NVME"])
def test_a_checksum_that_cannot_be_derived_is_read_and_nothing_is_written(quiet, s3, algorithm):
    with Spent(quiet) as spent:
        copy_in_ranges(s3, "CRC32", "ranges", ELSEWHERE, ChecksumAlgorithm=algorithm)
    assert moved(spent) == (True, False)
    verify(s3, "ranges", 2)


@pytest.mark.parametrize(
    "source, algorithm, is_read",
    [
        ("CRC32", "CRC32", False),
        ("SHA256", "CRC64NVME", False),
        ("put-SHA256", "CRC64NVME", False),
        ("SHA256", "SHA256", True),
    ],
)
def test_copy_object_reads_only_for_a_checksum_that_cannot_be_derived(quiet, s3, source, algorithm, is_read):
    with Spent(quiet) as spent:
        s3.copy_object(**name("copy"), CopySource=name(source), ChecksumAlgorithm=algorithm)
    assert moved(spent) == (is_read, False)
    assert checksums(s3, "copy") == checksums(s3, "plain" if algorithm == "CRC64NVME" else f"put-{algorithm}")


@pytest.fixture(scope="module")
def thousands(s3):
    """An object of 1,100 parts of 5 MiB, which share one chunk."""
    for source, target, times in (("1", "10", 10), ("10", "100", 10), ("100", "1000", 10), ("100", "1100", 11)):
        join(s3, source, target, times)


def test_a_range_of_5_gib_over_small_parts_is_by_reference(quiet, s3, thousands):
    with Spent(quiet) as spent:
        copy_in_ranges(s3, "1100", "large", [0, 5 << 30, 1100 * 5 * MEBIBYTE])
    assert moved(spent) == (False, False)


def test_a_join_works_up_to_70000_pieces_and_is_refused_at_the_part_beyond(s3, thousands):
    upload = name("joined") | {"UploadId": s3.create_multipart_upload(**name("joined"))["UploadId"]}
    parts = [
        s3.upload_part_copy(**upload, PartNumber=number, CopySource=name("1000"))["CopyPartResult"]
        for number in range(1, 71)
    ]
    assert code(s3.upload_part_copy, **upload, PartNumber=71, CopySource=name("1000")) == "InvalidRequest"
    complete(s3, upload, parts)
    end = s3.get_object(**name("joined"), Range="bytes=-3")
    assert (end["ContentRange"].split("/")[1], end["Body"].read()) == (str(70_000 * 5 * MEBIBYTE), bytes(3))


def test_the_limit_of_copy_object_names_both_cures(s3, thousands):
    with pytest.raises(ClientError, match="UploadPartCopy.*s3.copy_limit"):
        s3.copy_object(**name("copy"), CopySource=name("1100"))
