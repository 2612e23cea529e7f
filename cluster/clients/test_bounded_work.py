"""The cheapest requests of the weakest keys, and what they cost (docs/reference/limits.md)."""

import json
import os
import socket
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ConnectionClosedError
from lib.cluster import code, create_bucket_with_acls, started

MIB = 1 << 20


@pytest.fixture
def node(tmp_path):
    yield from started(tmp_path, nodes=1)


def test_a_policy_that_takes_too_many_steps_denies_and_its_owner_can_remove_it(node):
    s3, _ = node.user("bob")
    s3.create_bucket(Bucket="bobs")
    slow = {"StringLike": {"aws:Referer": ["*" + "a" * 3_700 + "b"]}}
    statement = {"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "*", "Condition": slow}
    s3.put_bucket_policy(Bucket="bobs", Policy=json.dumps({"Statement": statement}))
    keys = {"Objects": [{"Key": str(number)} for number in range(1_000)]}
    assert len(s3.delete_objects(Bucket="bobs", Delete=keys)["Deleted"]) == 1_000

    s3.meta.events.register("before-sign.s3", lambda request, **_: request.headers.add_header("Referer", "a" * 7_400))
    errors = s3.delete_objects(Bucket="bobs", Delete=keys)["Errors"]
    assert len(errors) == 1_000 and all("too many steps" in error["Message"] for error in errors)
    s3.delete_bucket_policy(Bucket="bobs")


def test_a_deletion_with_an_etag_that_no_object_can_have_is_refused(node):
    node.s3(1).create_bucket(Bucket="tags")
    keys = {"Objects": [{"Key": "key", "ETag": "a" * 257}]}
    assert code(node.s3(1).delete_objects, Bucket="tags", Delete=keys) == "MalformedXML"


def test_the_largest_ordinary_policy_allows_a_thousand_deletions(node):
    root, (s3, user) = node.s3(1), node.user("bob")
    root.create_bucket(Bucket="shared")
    statements = [
        {
            "Effect": "Allow",
            "Principal": {"CanonicalUser": user},
            "Action": ["s3:GetObject", "s3:PutObject", "s3:Delete*"],
            "Resource": [f"arn:aws:s3:::shared/{folder}/team-{team}/*" for folder in ("home", "data", "logs")],
        }
        for team in range(60)
    ]
    root.put_bucket_policy(Bucket="shared", Policy=json.dumps({"Statement": statements}, separators=",:"))
    keys = {"Objects": [{"Key": f"logs/team-59/{'x' * 200}/{number}"} for number in range(1_000)]}
    assert len(s3.delete_objects(Bucket="shared", Delete=keys)["Deleted"]) == 1_000


def test_completions_of_the_most_pieces_take_bounded_memory(node, checks_limits):
    s3, _ = node.user("bob")
    s3.create_bucket(Bucket="bobs")
    s3.put_object(Bucket="bobs", Key="0", Body=os.urandom(5 * MIB))
    with ThreadPoolExecutor(16) as pool:

        def completion(source, count):
            upload = {"Bucket": "bobs", "Key": str(source + 1)}
            upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
            copies = pool.map(
                lambda n: s3.upload_part_copy(**upload, PartNumber=n + 1, CopySource=f"bobs/{source}"), range(count)
            )
            parts = [{"PartNumber": n, "ETag": copy["CopyPartResult"]["ETag"]} for n, copy in enumerate(copies, 1)]

            def complete(_=None):
                try:
                    return code(s3.complete_multipart_upload, **upload, MultipartUpload={"Parts": parts})
                except ConnectionClosedError:
                    # A refusal that comes after the keep-alive response has begun resets the connection.
                    return "reset"

            return complete

        assert completion(0, 40)() is None and completion(1, 25)() is None
        complete, before = completion(2, 70), node.memory(1)
        assert None in list(pool.map(complete, range(16)))
    if checks_limits:
        assert node.memory(1) - before < 128 * MIB


def test_unfinished_forms_keep_out_neither_users_nor_public_readers_nor_other_forms(node):
    s3 = node.s3(1, attempts=1, signature_version="s3v4")
    create_bucket_with_acls(s3, "good")
    s3.put_object(Bucket="good", Key="key", Body=b"x", ACL="public-read")
    head = b"POST /absent HTTP/1.1\r\nHost: a\r\nContent-Length: 999999\r\nExpect: 100-continue\r\nContent-Type: multipart/form-data; boundary=B\r\n\r\n"
    held = []
    try:
        for number in range(600):
            held.append(socket.create_connection(("127.0.0.1", node.base_port), 10, (f"127.0.1.{1 + number % 8}", 0)))
            held[-1].sendall(head)
            assert held[-1].recv(12) == b"HTTP/1.1 100"
        s3.head_object(Bucket="good", Key="key")
        assert urllib.request.urlopen(f"{node.endpoint(1)}/good/key").read() == b"x"
        fields = s3.generate_presigned_post("good", "posted")["fields"] | {"file": "content"}
        body = "".join(
            f'--B\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n' for name, value in fields.items()
        )
        form = urllib.request.Request(
            f"{node.endpoint(1)}/good", f"{body}--B--\r\n".encode(), {"Content-Type": "multipart/form-data; boundary=B"}
        )
        assert urllib.request.urlopen(form).status == 204
    finally:
        for connection in held:
            connection.close()
