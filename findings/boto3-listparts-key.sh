#!/usr/bin/env bash
# boto3 encodes the key of SSE-C for UploadPart, but sends the same argument raw for ListParts.
#
# Software: boto3 and botocore 1.45.6 (PyPI).
# Input: SSECustomerKey of 32 letters, with the algorithm, for four operations that all document this parameter. No request is sent.
# Expected: the same three headers for all: the algorithm, the key in Base64, and its MD5.
# Seen: that for UploadPart, GetObject and CompleteMultipartUpload. ListParts has the key as it was passed, and no MD5.
# Way around: for ListParts, encode the key and pass SSECustomerKeyMD5.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
python3 -m venv "$directory"
"$directory/bin/pip" install -q --disable-pip-version-check boto3==1.45.6 botocore==1.45.6
"$directory/bin/python" - <<'PYTHON'
import base64

import boto3


class Prepared(Exception):
    pass


def intercept(request, **_):
    raise Prepared({name.lower(): value for name, value in request.headers.items()})


s3 = boto3.client("s3", region_name="us-east-1", aws_access_key_id="example", aws_secret_access_key="example")
s3.meta.events.register("before-send.s3", intercept)
key, header, upload = b"k" * 32, "x-amz-server-side-encryption-customer-key", {"UploadId": "1"}
for name, more in (("upload_part", upload | {"PartNumber": 1}), ("get_object", {}), ("complete_multipart_upload", upload), ("list_parts", upload)):
    try:
        getattr(s3, name)(Bucket="example", Key="a", SSECustomerAlgorithm="AES256", SSECustomerKey=key.decode(), **more)
    except Prepared as prepared:
        (headers,) = prepared.args
        seen = (headers[header], f"{header}-md5" in headers)
        print(name, *seen)
        assert seen == ((key, False) if name == "list_parts" else (base64.b64encode(key), True))
PYTHON
