"""The answers of another store can only cause an error."""

import re

import pytest
from lib.cluster import content
from lib.moves import CHECKSUM, MIB, by_key, describe, error


def header(name, value):
    return lambda answer, _: answer.headers.update({name: value})


def cut(answer, length):
    answer.headers.setdefault("content-length", str(len(answer.body)))
    answer.body = answer.body[:length]


def flip(answer, index):
    answer.body = answer.body and answer.body[:index] + bytes([answer.body[index] ^ 1]) + answer.body[index + 1 :]


def test_no_short_changed_or_invalid_object_is_committed(move):
    def unsteady(answer, number):
        del answer.headers[CHECKSUM]
        flip(answer, number)

    def replaced(answer, _):
        del answer.headers[CHECKSUM]
        answer.headers["etag"] = answer.method

    def shortened(answer, _):
        del answer.headers[CHECKSUM]
        answer.body = answer.body[:-1]

    cases = {
        "short": (lambda answer, _: cut(answer, 10), "SourceUnavailable"),
        "shortened": (shortened, "SourceChanged"),
        "flipped": (lambda answer, _: flip(answer, 5), "SourceDamaged"),
        "unsteady": (unsteady, "SourceChanged"),
        "replaced": (replaced, "SourceChanged"),
        "huge": (header("content-length", str(1 << 60)), "SourceInvalid"),
        "undated": (header("last-modified", "never"), "SourceInvalid"),
        "wordy": (header("x-amz-meta-long", "x" * 7000), "UnsupportedMetadata"),
        "held": (header("x-amz-object-lock-legal-hold", "ON"), "LockNotEnabled"),
        "redirected": (error(307, "TemporaryRedirect"), "SourceInvalid"),
        "denied": (error(403, "AccessDenied"), "SourceDenied"),
        "frozen": (error(403, "InvalidObjectState"), "Archived"),
        "missing": (error(404, "NoSuchKey"), "NotAtSource"),
    }
    move.put(*cases, body=content(1, 100_000))
    move.put("good")
    move.tap.tamper = by_key(**{key: change for key, (change, _) in cases.items()})
    assert move.run(status=1).problems == {key: problem for key, (_, problem) in cases.items()}
    assert move.contents() == {"good": "good"}
    move.tap.tamper = by_key(missing=cases["missing"][0])
    assert move.finish(status=1).problems == {"missing": "ListedButMissing"}
    move.tap.tamper = by_key()
    move.finish()
    move.assert_equal()


def test_each_object_is_counted_by_its_proof_and_keeps_only_a_true_checksum(move):
    def unproven(etag):
        def change(answer, _):
            del answer.headers[CHECKSUM]
            answer.headers["etag"] = etag

        return change

    move.put("resumed", body=content(1, 3 * MIB))
    move.put("wrong", "chosen", "none", "future")
    move.tap.tamper = by_key(
        resumed=lambda answer, _: cut(answer, MIB),
        wrong=header(CHECKSUM, "AAAAAAAAAAA="),
        chosen=unproven("0" * 32),
        none=unproven(""),
        future=header("last-modified", "Fri, 31 Dec 9999 00:00:00 GMT"),
    )
    for copied in 5, 0:
        report = move.run()
        assert (report.copied_keys, report.verified_by_md5, report.verified_by_length) == (copied, 3, 2)
        assert report.problems == {"chosen": "OpaqueETag"}
    assert move.new.head_object(**move.at("future"))["LastModified"].year < 9999
    for key in "resumed", "wrong", "none":
        assert describe(move.new, move.bucket, key) == describe(move.old, move.bucket, key)


def test_a_key_is_deleted_only_after_its_own_no_such_key(move):
    move.put("unlisted", "proxy", "bucket", "gone")
    move.run()
    move.old.delete_object(**move.at("gone"))
    of_keys = by_key(proxy=error(404, ""), bucket=error(404, "NoSuchBucket"))

    def tamper(answer):
        answer.body = re.sub(b"<Contents>.*</Contents>", b"", answer.body)
        of_keys(answer)

    move.tap.tamper = tamper
    assert move.finish("--delete", "--yes", status=1).problems == {
        "proxy": "SourceUnavailable",
        "bucket": "SourceDenied",
    }
    assert list(move.contents()) == ["bucket", "proxy", "unlisted"]


TRUNCATED = b"<ListBucketResult><IsTruncated>true</IsTruncated>%s</ListBucketResult>"
LISTS = {
    "no token": lambda _: TRUNCATED % b"",
    "cycle": lambda path: TRUNCATED % b"<NextContinuationToken>%d</NextContinuationToken>" % ("token=0" in path),
    "no end": lambda _: b"<ListBucketResult><IsTruncated>false</IsTruncated>",
    "web page": lambda _: b"<html></html>",
    "too long": lambda _: b" " * (9 * MIB),
}


@pytest.mark.parametrize("case", LISTS)
def test_a_broken_list_is_no_empty_bucket(move, case):
    move.run()

    def tamper(answer):
        if "list-type" in answer.path:
            answer.status, answer.body = 200, LISTS[case](answer.path)

    move.tap.tamper = tamper
    assert "the other store: its" in move.command(move.source, status=1)
    assert "not valid" in move.finish("--accept-loss", status=1).failure
