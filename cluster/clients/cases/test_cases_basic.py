"""Cases 1 to 15: basic copies."""

import hashlib
import random
import re
from concurrent.futures import ThreadPoolExecutor
from email.utils import parsedate_to_datetime

from lib.cluster import content
from raw import NAMESPACE
from world import CONTENT, MD5

EMPTY_MD5 = '"d41d8cd98f00b204e9800998ecf8427e"'
# Stored in chunks, not inline.
CHUNKED = content(1, 60_000)


def test_001_copy_answers_etag_and_time_and_has_the_bytes(world):
    """A copy returns its ETag and LastModified in UTC, and has the source's bytes"""
    answer = world.copy().copied()
    assert answer.text("ETag") == MD5
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.000Z", answer.text("LastModified"))
    assert world.bytes_of(world.D, "c") == CONTENT


def test_002_source_without_leading_slash(world):
    """The copy source works without a leading slash"""
    assert world.copy(source=f"{world.S}/o").copied().text("ETag") == MD5
    assert world.bytes_of(world.D, "c") == CONTENT


def test_003_head_of_copy_shows_metadata_of_source(world):
    """HEAD of the copy returns the source's metadata and the copy's LastModified"""
    copied = world.copy().copied()
    head = world.head(world.D, "c")
    assert head["content-type"] == "text/plain"
    assert head["cache-control"] == "max-age=60"
    assert head["content-language"] == "en-US"
    assert head["x-amz-meta-k1"] == "v1"
    assert head["content-length"] == "11"
    assert head["etag"] == MD5
    modified = parsedate_to_datetime(head["last-modified"])
    assert copied.text("LastModified") == modified.strftime("%Y-%m-%dT%H:%M:%S.000Z")


def test_004_copy_has_tags_of_source(world):
    """A copy has the source's tags"""
    world.copy().copied()
    assert world.tags(world.D, "c") == {"key1": "value1"}


def test_005_answer_is_xml_from_its_first_byte(world):
    """The response is XML from its first byte, in S3's namespace"""
    answer = world.copy().copied()
    assert answer.headers["content-type"] == "application/xml"
    assert answer.body.startswith(b'<?xml version="1.0" encoding="UTF-8"?>')
    assert answer.root.find(f"{NAMESPACE}ETag").text == MD5
    # For parsers without support for namespaces, too.
    assert re.search(rb"<ETag>([^<]*)</ETag>", answer.body)[1].replace(b"&quot;", b'"') == MD5.encode()
    assert "etag" not in answer.headers


def test_006_empty_source(world):
    """An empty object can be copied"""
    world.writer.put(world.S, "empty").succeeds()
    assert world.copy(source=f"/{world.S}/empty").copied().text("ETag") == EMPTY_MD5
    head = world.head(world.D, "c")
    assert (head["content-length"], head["etag"]) == ("0", EMPTY_MD5)
    assert world.bytes_of(world.D, "c") == b""


def test_007_source_of_many_chunks(world):
    """A copy of 16 MiB from a single PUT keeps ETag and bytes"""
    data = content(7, 16 << 20)
    put = world.writer.put(world.S, "large", data).succeeds()
    assert put.etag == f'"{hashlib.md5(data).hexdigest()}"'
    assert world.copy(source=f"/{world.S}/large").copied().text("ETag") == put.etag
    assert world.bytes_of(world.D, "c") == data


def test_008_within_a_bucket_and_across(world):
    """Copies work within a bucket and between buckets"""
    world.copier.copy(world.o, world.S, "within").copied()
    world.copy("across").copied()
    assert world.bytes_of(world.S, "within") == world.bytes_of(world.D, "across") == CONTENT


def test_009_smaller_copy_leaves_nothing_of_a_larger_target(world):
    """A copy replaces a larger object completely"""
    for size in (50_000, 9 << 20):
        world.writer.put(world.D, "c", content(9, size)).succeeds()
        world.copy().copied()
        assert world.head(world.D, "c")["content-length"] == "11"
        assert world.bytes_of(world.D, "c") == CONTENT


def test_010_source_deleted_after_the_copy(world):
    """A copy survives the deletion and garbage collection of its source"""
    world.writer.put(world.S, "chunked", CHUNKED).succeeds()
    world.copy("chunked", f"/{world.S}/chunked").copied()
    world.copy().copied()
    for key in ("o", "chunked"):
        world.writer.delete(world.S, key).succeeds(204)
    assert world.bytes_of(world.D, "c") == CONTENT
    world.stored_bytes()
    assert world.bytes_of(world.D, "c") == CONTENT
    assert world.bytes_of(world.D, "chunked") == CHUNKED


def test_011_source_overwritten_after_the_copy(world):
    """Overwriting the source does not change the copy"""
    world.writer.put(world.S, "chunked", CHUNKED).succeeds()
    world.copy("chunked", f"/{world.S}/chunked").copied()
    world.copy().copied()
    for key in ("o", "chunked"):
        world.writer.put(world.S, key, b"something else").succeeds()
    world.stored_bytes()
    assert world.bytes_of(world.D, "c") == CONTENT
    assert world.bytes_of(world.D, "chunked") == CHUNKED


def test_012_copy_of_a_copy_back_onto_its_ancestor(world):
    """Copying a copy back onto its source keeps all readable, also after the copy is deleted"""
    world.writer.put(world.S, "a", CHUNKED).succeeds()
    world.copy("c1", f"/{world.S}/a").copied()
    world.copy("c2", f"/{world.D}/c1").copied()
    world.copier.copy(f"/{world.D}/c2", world.S, "a").copied()
    places = [(world.S, "a"), (world.D, "c1"), (world.D, "c2")]
    assert [world.bytes_of(*place) for place in places] == 3 * [CHUNKED]
    world.writer.delete(world.D, "c1").succeeds(204)
    world.stored_bytes()
    assert world.bytes_of(world.D, "c2") == world.bytes_of(world.S, "a") == CHUNKED


def test_013_last_of_fifty_copies_keeps_the_content_and_gives_it_back(world, time_limit):
    """The last of 50 copies keeps the content; deleting it frees the space"""
    before = world.stored_bytes()
    world.writer.put(world.S, "a", CHUNKED).succeeds()
    keys = [f"copy-{number}" for number in range(50)]
    for key in keys:
        world.copy(key, f"/{world.S}/a").copied()
    stored = world.stored_bytes()
    assert before < stored <= before + 3 * (len(CHUNKED) + 4096), "copies cost no space"
    world.writer.delete(world.S, "a").succeeds(204)
    random.Random(13).shuffle(keys)
    for key in keys[:-1]:
        world.writer.delete(world.D, key).succeeds(204)
    assert world.stored_bytes() == stored
    assert world.bytes_of(world.D, keys[-1]) == CHUNKED
    world.writer.delete(world.D, keys[-1]).succeeds(204)
    world.wait_until_freed(before, within=time_limit(30))


def test_014_copy_sent_twice_counts_once(world, time_limit):
    """A repeated copy creates one object, and its deletion frees the space"""
    before = world.stored_bytes()
    world.writer.put(world.S, "a", CHUNKED).succeeds()
    for _ in range(2):
        world.copy(source=f"/{world.S}/a").copied()
    assert world.reader.get(world.D).texts("Key") == ["c"]
    world.writer.delete(world.S, "a").succeeds(204)
    world.stored_bytes()
    assert world.bytes_of(world.D, "c") == CHUNKED
    world.writer.delete(world.D, "c").succeeds(204)
    world.wait_until_freed(before, within=time_limit(30))


def test_015_concurrent_copies_to_one_key_leave_one_of_them(world):
    """Of 20 concurrent copies to one key exactly one remains, with its own ETag"""
    sources = {}
    for number in range(20):
        data = content(number, 40_000 if number % 2 else 900)
        etag = world.writer.put(world.S, f"s{number}", data).succeeds().etag
        sources[etag] = data
    copiers = [world.alice(1 + number % 3) for number in range(20)]
    with ThreadPoolExecutor(20) as pool:
        answers = list(pool.map(lambda number: copiers[number].copy(f"{world.S}/s{number}", world.D, "c"), range(20)))
    for answer in answers:
        answer.copied()
    for node in (1, 2, 3):
        found = world.alice(node).get(world.D, "c").succeeds()
        assert sources[found.etag] == found.body
