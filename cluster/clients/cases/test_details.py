"""Details in which clients rely on S3: answers recorded from AWS, and documents that mc and Terraform write."""

import base64
import hashlib
import json
import zlib

import pytest


def versions(world, marker="", count=1_000):
    page = world.reader.get(world.D, "", f"versions&max-keys={count}{marker}").succeeds()
    is_last = page.text("IsTruncated") == "false"
    return page.texts(
        "VersionId"
    ), None if is_last else f"&key-marker=k&version-id-marker={page.text('NextVersionIdMarker')}"


def write_versions(world, count):
    """Their ids, newest first."""
    world.keep_versions(world.D)
    return [world.writer.put(world.D, "k", b"x").headers["x-amz-version-id"] for _ in range(count)][::-1]


# A key with more than 32 versions has archive pages.
@pytest.mark.parametrize("count", [12, 90])
@pytest.mark.parametrize("has_null", [False, True])
def test_a_script_that_keeps_the_newest_three_versions_sees_each_once(world, count, has_null):
    written = write_versions(world, count)
    if has_null:
        # The null version ends the first page.
        world.keep_versions(world.D, "Suspended")
        world.writer.put(world.D, "k", b"x").succeeds()
        written = write_versions(world, 4) + ["null"] + written
    seen, marker = [], ""
    while marker is not None and len(seen) <= len(written):
        page, marker = versions(world, marker, 5)
        seen += page
        for version in set(page) - set(seen[:3]):
            world.writer.delete(world.D, "k", f"versionId={version}").succeeds(204)
    assert seen == written and versions(world)[0] == written[:3]


@pytest.mark.parametrize("count", [12, 90])
def test_the_id_of_a_deleted_version_is_a_position(world, count):
    written = write_versions(world, count)
    for index in (0, count // 2, count - 1):
        world.writer.delete(world.D, "k", f"versionId={written[index]}").succeeds(204)
        assert versions(world, f"&key-marker=k&version-id-marker={written[index]}")[0] == written[index + 1 :]


def put_policy(world, *statements, **more):
    document = {"Version": "2012-10-17", "Statement": list(statements)} | more
    return world.writer.put(world.S, "", json.dumps(document).encode(), "policy")


def statement(world, effect="Allow", action="s3:GetObject", path="/*", **more):
    return {"Effect": effect, "Principal": "*", "Action": action, "Resource": f"arn:aws:s3:::{world.S}{path}"} | more


@pytest.mark.parametrize(
    "empty",
    [{"Sid": ""}, {"Sid": None}, {"Condition": {}}, {"Condition": None}, {"NotAction": []}, {"NotResource": None}],
    ids=str,
)
def test_a_policy_may_have_the_empty_fields_of_go(world, empty):
    put_policy(world, statement(world, **empty), statement(world, path="/other", **empty), ID="").succeeds(204)
    world.anonymous.get(world.S, "o").succeeds()


def test_an_empty_field_does_not_widen_a_statement(world):
    without_action = {name: value for name, value in statement(world).items() if name != "Action"}
    for empty in ({"Action": []}, {"NotAction": []}, {"Action": [], "NotAction": []}):
        put_policy(world, without_action | empty).fails(400, "MalformedPolicy")


def put_rule(world, elements):
    body = f"<LifecycleConfiguration><Rule><Status>Enabled</Status>{elements}</Rule></LifecycleConfiguration>".encode()
    return world.writer.put(
        world.S, "", body, "lifecycle", **{"Content-MD5": base64.b64encode(hashlib.md5(body).digest()).decode()}
    )


@pytest.mark.parametrize("more", ["", "<Prefix/><Filter/>", "<Filter/><Transition/><NoncurrentVersionExpiration/>"])
def test_a_lifecycle_rule_needs_no_filter_and_may_have_empty_elements(world, more):
    put_rule(world, f"{more}<Expiration><Days>400</Days></Expiration>").succeeds()
    assert "x-amz-expiration" in world.head(world.S, "o")


@pytest.mark.parametrize(
    "elements, name",
    [
        (
            "<Expiration><Days>1</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>",
            "ExpiredObjectAllVersions",
        ),
        ("<DelMarkerExpiration><Days>1</Days></DelMarkerExpiration>", "DelMarkerExpiration"),
        (
            "<NoncurrentVersionExpiration><NewerNoncurrentVersions>3</NewerNoncurrentVersions></NoncurrentVersionExpiration>",
            "NoncurrentDays",
        ),
    ],
)
def test_lifecycle_extensions_of_minio_are_refused_by_name(world, elements, name):
    assert name in put_rule(world, f"<Filter/>{elements}").fails(501, "NotImplemented").text("Message")


def test_the_admin_api_of_minio_is_refused_with_our_command(world):
    world.root.region = ""
    assert "triolet key" in world.root.request("PUT", "/minio/admin/v3/add-user?accessKey=a").fails(
        501, "NotImplemented"
    ).text("Message")


def test_a_missing_key_is_404_where_the_sender_may_list_it(world):
    own = {"StringLike": {"s3:prefix": "home/ann/*"}}
    put_policy(world, statement(world), statement(world, action="s3:ListBucket", path="", Condition=own)).succeeds(204)
    assert [world.anonymous.head(world.S, f"home/{name}/state").status for name in ("ann", "bob")] == [404, 403]


@pytest.mark.parametrize(
    "operator, key, value, holds",
    [
        ("Null", "s3:TlsVersion", "true", True),
        ("StringNotEquals", "aws:ResourceOrgID", "o-example", True),
        ("StringEquals", "aws:ResourceAccount", "${aws:PrincipalAccount}", True),
        ("StringEquals", "s3:ResourceAccount", "1", False),
        ("StringEquals", "aws:RequestedRegion", "local", True),
    ],
)
def test_condition_keys_have_their_values_here(world, operator, key, value, holds):
    put_policy(world, statement(world, "Deny", Condition={operator: {key: value}})).succeeds(204)
    assert world.reader.get(world.S, "o").status == (403 if holds else 200)


@pytest.mark.parametrize(
    "operator, key, value", [("NumericLessThan", "s3:TlsVersion", "1.2"), ("StringEquals", "aws:ResourceOrgID", "o-a")]
)
def test_a_denial_that_needs_a_missing_condition_key_is_refused(world, operator, key, value):
    put_policy(world, statement(world, "Deny", Condition={operator: {key: value}})).fails(400, "MalformedPolicy")


def begin(world, key, **headers):
    """Uploads one part; returns a function that completes the upload."""
    upload = "uploadId=" + world.writer.post(world.S, key, "uploads").text("UploadId")
    etag = world.writer.put(world.S, key, b"part", f"partNumber=1&{upload}", **headers).etag
    body = (
        f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
    )
    return lambda **more: world.copier.post(world.S, key, upload, body.encode(), **more)


def test_a_forwarded_scheme_changes_the_location_and_satisfies_no_policy(world):
    proxy = {"X-Forwarded-Proto": "https"}
    assert begin(world, "k")(**proxy).text("Location").startswith("https://")
    put_policy(world, statement(world, "Deny", Condition={"Bool": {"aws:SecureTransport": "false"}})).succeeds(204)
    world.reader.get(world.S, "k", **proxy).fails(403, "AccessDenied")


def test_a_conditional_completion_conflicts_with_a_change_during_the_upload(world):
    complete = begin(world, "o")
    complete(**{"If-Match": world.writer.put(world.S, "o", b"other").etag}).fails(409, "ConditionalRequestConflict")
    complete = begin(world, "o")
    world.writer.delete(world.S, "o").succeeds(204)
    complete(**{"If-None-Match": "*"}).fails(409, "ConditionalRequestConflict")
    etag = complete().succeeds().text("ETag")
    begin(world, "o")(**{"If-Match": etag}).succeeds()


def test_a_completion_compares_only_the_checksum_that_the_upload_has(world):
    def crc32(data):
        return {"x-amz-checksum-crc32": base64.b64encode(zlib.crc32(data).to_bytes(4, "big")).decode()}

    complete = begin(world, "k", **crc32(b"part"))
    complete(**{"x-amz-checksum-crc64nvme": "AAAAAAAAAAA="}).fails(400, "BadDigest")
    complete(**crc32(b"the body of the request")).succeeds()


def test_not_modified_has_the_headers_for_caches(world):
    said = {"cache-control": "max-age=600", "expires": "Fri, 01 Jan 2038 00:00:00 GMT"}
    condition = {"If-None-Match": world.writer.put(world.S, "k", **said).etag}
    assert said.items() <= world.reader.get(world.S, "k", **condition).succeeds(304).headers.items()
    assert (
        world.reader.get(world.S, "k", "response-cache-control=no-cache", **condition).headers["cache-control"]
        == "no-cache"
    )


@pytest.mark.parametrize(
    "sent, returned",
    [
        ("=?UTF-8?Q?plain?=", "plain"),
        ("=?UTF-8?B?w6Q=?=", "=?UTF-8?Q?=C3=A4?="),
        ("=?UTF-8?B?!?=", "=?UTF-8?B?!?="),
        ("a =? b", "a =? b"),
    ],
)
def test_metadata_is_read_and_written_as_encoded_words(world, sent, returned):
    world.writer.put(world.S, "k", **{"x-amz-meta-a": sent}).succeeds()
    assert world.head(world.S, "k")["x-amz-meta-a"] == returned


def test_an_encoded_line_break_adds_no_header(world):
    world.writer.put(world.S, "k", **{"x-amz-meta-a": "=?UTF-8?Q?a=0D=0Ab:_c?="}).succeeds()
    headers = world.head(world.S, "k")
    assert "b" not in headers and headers["x-amz-meta-a"].startswith("=?UTF-8?")


def test_tags_and_access_list_of_a_delete_marker_are_not_allowed(world):
    world.keep_versions(world.S)
    world.writer.delete(world.S, "o").succeeds(204)
    for answer in (
        world.writer.get(world.S, "o", "tagging"),
        world.writer.delete(world.S, "o", "tagging"),
        world.writer.put(world.S, "o", b"", "acl", **{"x-amz-acl": "private"}),
    ):
        answer.fails(405, "MethodNotAllowed")
    world.writer.get(world.S, "never", "tagging").fails(404, "NoSuchKey")
    world.bob.get(world.S, "o", "tagging").fails(403, "AccessDenied")


def test_the_hash_of_a_body_may_have_capitals(world, monkeypatch):
    monkeypatch.setattr("botocore.auth.SigV4Auth.payload", lambda *_: hashlib.sha256(b"abc").hexdigest().upper())
    world.writer.put(world.S, "k", b"abc").succeeds()
    world.writer.put(world.S, "k", b"abd").fails(400, "XAmzContentSHA256Mismatch")
