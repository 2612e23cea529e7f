"""A raw HTTP client: tests control every byte of requests and see every byte of responses."""

import http.client
from urllib.parse import quote, unquote
from xml.etree import ElementTree

from botocore.auth import S3SigV4Auth, S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

NAMESPACE = "{http://s3.amazonaws.com/doc/2006-03-01/}"
SAFE = "-._~/"


class LateError(Exception):
    """The node has sent an error after its 200, and has then reset the connection, as it should."""

    def __init__(self, answer):
        super().__init__(answer)
        self.answer = answer


class Answer:
    """`headers` have lower-case names; `body` is decoded from chunks."""

    def __init__(self, response):
        self.status = response.status
        self.headers = {name.lower(): value for name, value in response.getheaders()}
        self.body = b""
        # `read` would drop the chunks that have arrived before a reset.
        read = response.read1 if response.chunked else response.read
        try:
            while data := read():
                self.body += data
        except ConnectionResetError as reset:
            if self.body.endswith(b"</Error>"):
                raise LateError(self) from reset
            raise

    def __repr__(self):
        return f"{self.status} {self.headers} {self.body[:600]!r}"

    @property
    def root(self):
        assert self.body.startswith(b"<?xml"), self
        return ElementTree.fromstring(self.body)

    def texts(self, name):
        """Contents of all elements with this name, in any namespace."""
        return [element.text or "" for element in self.root.iter() if element.tag.removeprefix(NAMESPACE) == name]

    def text(self, name):
        texts = self.texts(name)
        assert len(texts) == 1, (name, texts, self)
        return texts[0]

    def succeeds(self, status=200):
        assert self.status == status, self
        return self

    def copied(self, root="CopyObjectResult"):
        """Checks that it is the response to a successful copy."""
        assert self.status == 200, self
        assert self.root.tag == NAMESPACE + root, self
        return self

    def fails(self, status, code, message=None, **elements):
        """Checks elements of the error document: Key="o", Condition="If-Match"."""
        assert self.status == status, self
        assert self.root.tag == "Error", f"an error has no namespace: {self}"
        assert b"xmlns" not in self.body, self
        assert self.text("Code") == code, self
        if message is not None:
            assert self.text("Message") == message, self
        for name, value in elements.items():
            assert self.text(name) == value, (name, self)
        return self

    @property
    def etag(self):
        """The ETag with its quotes, from the document or the header."""
        return self.headers.get("etag") or self.text("ETag")


class Raw:
    """Sends one user's requests to one node, each over a new connection."""

    def __init__(self, host, access_key=None, secret_key=None, region="local"):
        self.host = host
        self.region = region
        self.credentials = Credentials(access_key, secret_key) if access_key else None

    def signed(self, method, target, headers, body, signer=S3SigV4Auth, **options):
        """The head of the request: target and headers. Anonymous requests are not signed."""
        request = AWSRequest(method, f"http://{self.host}{target}", headers={"Host": self.host} | headers, data=body)
        if self.credentials:
            signer(self.credentials, "s3", self.region, **options).add_auth(request)
        return request.url.removeprefix(f"http://{self.host}"), dict(request.headers)

    def send(self, method, target, headers=None, body=b"", unsigned=None, timeout=60):
        """Sends a request and returns the connection with the unread response.

        `target` is the encoded path and query; headers in `unsigned` are not covered by the signature.
        """
        target, signed = self.signed(method, target, headers or {}, body)
        return self.dispatch(method, target, signed | (unsigned or {}), body, timeout)

    def dispatch(self, method, target, headers, body=b"", timeout=60):
        connection = http.client.HTTPConnection(self.host, timeout=timeout)
        connection.putrequest(method, target, skip_host=True, skip_accept_encoding=True)
        for name, value in headers.items():
            connection.putheader(name, value)
        if "Content-Length" not in headers:
            connection.putheader("Content-Length", str(len(body)))
        connection.endheaders(body)
        return connection

    def request(self, method, target, headers=None, body=b"", **options):
        connection = self.send(method, target, headers, body, **options)
        try:
            return Answer(connection.getresponse())
        finally:
            connection.close()

    def presigned(self, method, target, headers, expires=60):
        """A presigned target; its headers are signed and must be sent."""
        return self.signed(method, target, headers, b"", S3SigV4QueryAuth, expires=expires)[0]

    # Objects. Keys are not encoded; `query` is.

    def path(self, bucket, key="", query=""):
        path = f"/{bucket}/{quote(key, safe=SAFE)}" if key else f"/{bucket}"
        return path + (f"?{query}" if query else "")

    def get(self, bucket, key="", query="", **headers):
        return self.request("GET", self.path(bucket, key, query), named(headers))

    def head(self, bucket, key="", query="", **headers):
        return self.request("HEAD", self.path(bucket, key, query), named(headers))

    def put(self, bucket, key, body=b"", query="", **headers):
        return self.request("PUT", self.path(bucket, key, query), named(headers), body)

    def post(self, bucket, key, query, body=b"", **headers):
        return self.request("POST", self.path(bucket, key, query), named(headers), body)

    def delete(self, bucket, key="", query="", **headers):
        return self.request("DELETE", self.path(bucket, key, query), named(headers))

    def copy(self, source, bucket, key, query="", **headers):
        """`source` is the encoded header."""
        headers = named(headers) | {"x-amz-copy-source": source}
        return self.request("PUT", self.path(bucket, key, query), headers)

    # Multipart uploads

    def create_upload(self, bucket, key, **headers):
        answer = self.post(bucket, key, "uploads", **headers).succeeds()
        return answer.text("UploadId")

    def part(self, bucket, key, upload, number, body):
        return self.put(bucket, key, body, f"partNumber={number}&uploadId={upload}").succeeds()

    def copy_part(self, source, bucket, key, upload, number, **headers):
        return self.copy(source, bucket, key, f"partNumber={number}&uploadId={upload}", **headers)

    def complete(self, bucket, key, upload, etags, **headers):
        """`etags` by part numbers."""
        parts = "".join(
            f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"
            for number, etag in sorted(etags.items())
        )
        body = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>".encode()
        return self.post(bucket, key, f"uploadId={upload}", body, **headers)


def named(headers):
    """Header names are written with underscores: x_amz_acl="private"."""
    return {name.replace("_", "-"): value for name, value in headers.items()}


def escaped(key):
    """Encodes a key for x-amz-copy-source as boto3, aws-cli, s3cmd and minio-py do."""
    return quote(key, safe=SAFE)


def unescaped(text):
    return unquote(text)
