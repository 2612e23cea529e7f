"""Text beyond ASCII is bounded on every port and behind every encoding (docs/reference/limits.md).

The text here is harmless: these tests show the guard, and that the longest values of S3 pass it."""

import hashlib
import http.client
import json
from base64 import b64encode
from urllib.parse import quote, urlencode

import pytest
from lib.cluster import started
from urllib3 import encode_multipart_formdata

pytestmark = pytest.mark.quick

S3, ADMIN, CONSOLE = 0, 1, 3
JSON = {"Content-Type": "application/json"}


def text(size):
    return "é" * (size // 2)


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """One node with a bucket `open`, in which requests need no signature."""
    for node in started(tmp_path_factory.mktemp("text"), nodes=1):
        node.s3(1).create_bucket(Bucket="open")
        statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "*"}
        node.s3(1).put_bucket_policy(Bucket="open", Policy=json.dumps({"Statement": statement}))
        yield node


def send(node, port, method, target, headers=None, body=b""):
    body = body.encode() if isinstance(body, str) else body
    headers = (node.admin_headers() if port == ADMIN else {}) | (headers or {})
    headers = {name: value.encode() for name, value in headers.items()}
    headers["Content-MD5"] = b64encode(hashlib.md5(body).digest())
    connection = http.client.HTTPConnection("127.0.0.1", node.base_port + port, timeout=120)
    connection.request(method, target, body, headers)
    with connection.getresponse() as answer:
        return answer.status, answer.read().decode()


def form(fields, filename="name"):
    body, kind = encode_multipart_formdata({"key": "posted"} | fields | {"file": (filename, b"x")})
    return S3, "POST", "/open", {"Content-Type": kind}, body


def deletion(entry, count=1):
    return S3, "POST", "/open?delete", {}, f"<Delete>{f'<Object>{entry}</Object>' * count}</Delete>"


REFUSED = {
    f"{what} on port {port}": (port, "GET", target, headers)
    for port in (S3, ADMIN, CONSOLE)
    for what, target, headers in [
        ("a header", "/", {"Referer": text(8_194)}),
        ("all headers", "/", {f"X-{number}": text(200) for number in range(50)}),
        ("a protocol header", "/", {"Authorization": text(258)}),
        ("a parameter", "/?a=" + quote(text(8_194)), {}),
        ("all parameters", "/?" + urlencode({number: text(200) for number in range(50)}), {}),
        ("the name of a parameter", "/?" + quote(text(1_026)), {}),
        ("a protocol parameter", "/?X-Amz-Credential=" + quote(text(258)), {}),
    ]
} | {
    "a version id in XML": deletion(f"<Key>k</Key><VersionId>{text(258)}</VersionId>"),
    "references in XML": deletion(f"<Key>{'&#233;' * 2_049}</Key>"),
    "all XML": deletion(f"<Key>{text(1_024)}</Key><ETag>é</ETag>", 1_000),
    "a tag": (S3, "PUT", "/open/k", {"x-amz-tagging": quote(text(1_026))}),
    "the version of a source": (S3, "PUT", "/open/k", {"x-amz-copy-source": "open/k?versionId=" + quote(text(258))}),
    "escapes in a policy": (S3, "PUT", "/open?policy", {}, json.dumps({"Id": text(1_026)})),
    "a protocol field of a form": form({"acl": text(258)}),
    "the name of a field": form({text(258): ""}),
    "all fields": form({"a": text(11_000), "b": text(11_000)}),
    "an expanded field": form({"acl": "${filename}" * 2}, filename=text(200)),
    "an admin path": (ADMIN, "GET", "/v1/buckets/" + quote(text(258))),
    "an admin body": (ADMIN, "POST", "/v1/keys", JSON, json.dumps({text(514): 1})),
    "an admin body in UTF-16": (ADMIN, "POST", "/v1/keys", JSON, json.dumps({text(514): 1}).encode("utf-16")),
    "a sign-in": (CONSOLE, "POST", "/api/session", JSON, json.dumps({"access_key": text(1_026)})),
}


@pytest.mark.parametrize("name", REFUSED)
def test_too_much_is_refused_with_its_limit(node, name):
    status, body = send(node, *REFUSED[name])
    assert status == 400 and "too much text beyond ASCII" in body, body[:500]


def test_a_signed_post_policy_is_bounded(node):
    post = node.s3(1).generate_presigned_post("open", "posted", Conditions=[{text(514): ""}])
    status, body = send(node, *form(post["fields"]))
    assert status == 400 and "too much text beyond ASCII" in body, body


def test_the_longest_values_of_s3_pass(node):
    s3, key = node.s3(1), text(1_024)
    headers = {"x-amz-meta-a": text(2_046), "Content-Disposition": text(4_096), "Cookie": text(1_000)}
    assert send(node, S3, "PUT", "/open/" + quote(key), headers)[0] == 200
    assert send(node, S3, "GET", "/open/" + quote(key), {"If-Modified-Since": "星期二, 29 十二月 2026"})[0] == 200
    assert send(node, *form({"key": "${filename}", "x-ignore-comment": text(18_000)}, filename=key))[0] == 204
    s3.get_object(Bucket="open", Key=key, ResponseContentDisposition=text(2_000))
    s3.list_objects_v2(Bucket="open", Prefix=key, Delimiter=key, StartAfter=key)
    tags = [{"Key": chr(0x20000 + number) * 128, "Value": "𠀀" * 256} for number in range(10)]
    s3.put_object_tagging(Bucket="open", Key=key, Tagging={"TagSet": tags})
    s3.put_object(Bucket="open", Key="tags", Tagging=urlencode({tag["Key"]: tag["Value"] for tag in tags}))
    s3.copy_object(Bucket="open", Key="copy", CopySource={"Bucket": "open", "Key": key})
    s3.create_bucket(Bucket="other")
    statement = {"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": [f"arn:aws:s3:::other/{key}"] * 19}
    s3.put_bucket_policy(Bucket="other", Policy=json.dumps({"Statement": statement}, ensure_ascii=False))
    keys = [{"Key": chr(0x100 + number) + text(1_022)} for number in range(1_000)]
    assert len(s3.delete_objects(Bucket="open", Delete={"Objects": keys})["Deleted"]) == 1_000
    answer = s3.delete_objects(Bucket="open", Delete={"Objects": [{"Key": key + "é"}, {"Key": key}]})
    assert len(answer["Errors"]) == len(answer["Deleted"]) == 1


def test_a_command_reads_the_report_of_a_job_with_the_longest_key(node):
    node.s3(1).put_object(Bucket="open", Key="a/" + text(1_022))
    node.environment = node.keys()
    done = node.run("cp", "--recursive", "s3://open/a/", "s3://open/longer/", check=False)
    assert text(1_022) in done.stdout + done.stderr
