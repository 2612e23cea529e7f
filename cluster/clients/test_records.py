"""What a request stores can be read back, and `status` names a record that cannot (docs/protocol/registers.md)."""

import json
import os
import random
from collections import Counter
from email.header import decode_header, make_header
from urllib.parse import urlencode

import pytest
from lib.cluster import code, create_bucket_with_acls, started, wait_until
from lib.rows import change_rows, resealed

# Each of these pieces changes its length when some step splits, trims, escapes or decodes it.
HEADER_PIECES = ["a", "a,", "a, ", ",", "aws-chunked,", '"', "%41", "a;b="]
TEXT_PIECES = ["a", "é", "語", "𠀀", "İ", "a b", "+", "&", "<"]
HEADERS = ["CacheControl", "ContentDisposition", "ContentEncoding", "ContentLanguage", "ContentType"]


@pytest.fixture
def node(tmp_path):
    yield from started(tmp_path, nodes=1)


class Requests:
    """Generates writes with values around their limits. Each returns its error code, after it has checked a success."""

    def __init__(self, s3, seed):
        self.s3 = s3
        self.chance = random.Random(seed)
        self.bucket = {"Bucket": "fuzz"}
        self.object = {"Bucket": "fuzz", "Key": "key"}

    def text(self, pieces, limit):
        """A text near the limit, which counts either characters or bytes."""
        length = self.chance.choice([3, limit // 2, limit - 1, limit, limit, limit + 1])
        text = "".join(self.chance.choices(pieces, k=self.chance.randint(1, 2))) * length
        return self.chance.choice([text[:length], text.encode()[:length].decode(errors="ignore")]).strip() or "a"

    def tag(self):
        return {"Key": self.text(TEXT_PIECES[:7], 128), "Value": self.text(TEXT_PIECES[:7], 256)}

    def write(self, call):
        name, value, tag = self.chance.choice(HEADERS), self.text(HEADER_PIECES, 4_096), self.tag()
        note = self.text(TEXT_PIECES, 2_044)
        word = "=?UTF-8?Q?" + "".join(f"={byte:02X}" for byte in note.encode()) + "?="
        tagging = urlencode({tag["Key"]: tag["Value"]})
        if error := code(call, **self.object, **{name: value}, Metadata={"note": word}, Tagging=tagging):
            return error
        found = self.s3.head_object(**self.object)
        if name == "ContentEncoding":
            value = ",".join(part for part in value.split(",") if part.strip() not in ("", "aws-chunked")).strip()
        assert found.get(name, "") == value
        assert str(make_header(decode_header(found["Metadata"]["note"]))) == note
        assert self.s3.get_object_tagging(**self.object)["TagSet"] == [tag]
        return None

    def put(self):
        return self.write(self.s3.put_object)

    def copy(self):
        replace = {"MetadataDirective": "REPLACE", "TaggingDirective": "REPLACE"}
        return self.write(lambda **request: self.s3.copy_object(**request, **replace, CopySource="fuzz/key"))

    def upload(self):
        def call(**request):
            upload = self.object | {"UploadId": self.s3.create_multipart_upload(**request)["UploadId"]}
            part = {"PartNumber": 1, "ETag": self.s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}
            assert len(self.s3.list_multipart_uploads(**self.bucket)["Uploads"]) == 1
            self.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})

        return self.write(call)

    def key(self):
        key = self.text(TEXT_PIECES, 1_024)
        error = code(self.s3.put_object, **self.bucket, Key=key)
        assert error or self.s3.list_objects_v2(**self.bucket, Prefix=key, MaxKeys=1)["Contents"][0]["Key"] == key
        return error

    def document(self, name, target, parameter, document):
        error = code(getattr(self.s3, f"put_{name}"), **target, **{parameter: document})
        assert error or document.items() <= getattr(self.s3, f"get_{name}")(**target).items()
        return error

    def object_tags(self):
        return self.document("object_tagging", self.object, "Tagging", {"TagSet": [self.tag()]})

    def bucket_tags(self):
        return self.document("bucket_tagging", self.bucket, "Tagging", {"TagSet": [self.tag()]})

    def lifecycle(self):
        terms = {"And": {"Prefix": self.text(TEXT_PIECES, 1_024), "Tags": [self.tag()]}}
        rule = {"ID": self.text(TEXT_PIECES, 255), "Status": "Enabled", "Filter": terms, "Expiration": {"Days": 9}}
        return self.document("bucket_lifecycle_configuration", self.bucket, "LifecycleConfiguration", {"Rules": [rule]})

    def cors(self):
        origin = self.text(['"', "a", ">"], self.chance.choice([13_000, 65_000]))
        rule = {"ID": self.text(TEXT_PIECES, 255), "AllowedMethods": ["GET"], "AllowedOrigins": [origin]}
        return self.document("bucket_cors", self.bucket, "CORSConfiguration", {"CORSRules": [rule]})


@pytest.mark.parametrize("rounds", [60, pytest.param(1_500, marks=pytest.mark.soak)])
def test_a_generated_request_is_refused_or_read_back(node, rounds):
    seed = int(os.environ.get("RECORDS_SEED", 1 if rounds < 100 else random.getrandbits(32)))
    print(f"RECORDS_SEED={seed}")
    s3, _ = node.user("bob")
    s3.create_bucket(Bucket="fuzz", ObjectLockEnabledForBucket=True)
    first = s3.put_object(Bucket="fuzz", Key="key", Body=b"first", ObjectLockLegalHoldStatus="ON")["VersionId"]
    requests, stored = Requests(s3, seed), Counter()
    kinds = ["put", "copy", "upload", "key", "object_tags", "bucket_tags", "lifecycle", "cors"]
    for kind in kinds * rounds:
        error = getattr(requests, kind)()
        assert error not in ("InternalError", "ServiceUnavailable"), kind
        stored[kind] += error is None
    assert all(0 < stored[kind] < rounds for kind in kinds), "each kind reaches both sides of its limits"
    pages = s3.get_paginator("list_object_versions").paginate(Bucket="fuzz")
    assert sum(len(page["Versions"]) for page in pages) == 1 + sum(stored[kind] for kind in kinds[:4])
    assert s3.get_object(Bucket="fuzz", Key="key", VersionId=first)["Body"].read() == b"first"


def replace_in_rows(node, old, new):
    node.kill(1)
    assert change_rows(node.data(1), lambda key, row: resealed(key, row.replace(old, new)) if old in row else None) == 1
    node.restart(1)


@pytest.mark.quick
def test_status_names_an_undecodable_record_until_it_is_readable(node):
    s3 = node.s3(1, attempts=1)
    s3.create_bucket(Bucket="vault")
    body = os.urandom(100_000)
    s3.put_object(Bucket="vault", Key="backup", Body=body, ContentType="the/type")
    replace_in_rows(node, b"the/type", b"the\xfftype")
    # No client has read the key.
    warning = 'the record of object "vault/backup" cannot be decoded'
    wait_until(lambda: warning in node.command("status", check=False).stdout, "status does not name the key")
    assert node.command("status", check=False).returncode == 3
    assert node.total("triolet_records_undecodable") == 1
    assert code(s3.get_object, Bucket="vault", Key="backup") == "InternalError"
    assert code(s3.delete_bucket, Bucket="vault") == "InternalError"
    replace_in_rows(node, b"the\xfftype", b"the/type")
    assert s3.get_object(Bucket="vault", Key="backup")["Body"].read() == body
    node.wait_until_healthy()


def test_a_grantee_is_found_by_its_exact_id_only(tmp_path):
    """Another spelling of an id is longer than the id, whose length was checked."""
    users = tmp_path / "users"
    users.touch(mode=0o600)
    user = {"name": "kim", "id": "K" * 64, "keys": [{"access_key": "KIMSKEY", "secret_key": "example-secret-of-kim"}]}
    users.write_text(json.dumps({"users": [user]}))
    for node in started(tmp_path / "node", nodes=1, environment={"TRIOLET_USERS_FILE": str(users)}):
        s3 = node.s3(1)
        create_bucket_with_acls(s3, "shared")
        owner = s3.get_bucket_acl(Bucket="shared")["Owner"]
        for letter, expected in (("K", None), ("\N{KELVIN SIGN}", "InvalidArgument")):
            grant = {"Grantee": {"Type": "CanonicalUser", "ID": letter * 64}, "Permission": "READ"}
            policy = {"Owner": owner, "Grants": [grant]}
            assert code(s3.put_bucket_acl, Bucket="shared", AccessControlPolicy=policy) == expected
