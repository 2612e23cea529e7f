"""An S3 store in memory, to which a test gives the traits that hosted stores document. It checks no signature."""

import contextlib
import hashlib
import re
import threading
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Self
from urllib.parse import parse_qsl, quote, unquote, urlsplit

KEY = ("EXAMPLECLOUD", "example-secret-of-the-cloud")
STORED_HEADERS = re.compile(
    "x-amz-(meta-|object-lock-|storage-class|tagging|website-)|content-[dlet](?!ength)|cache-|expires"
)
TIME = "Fri, 01 Jan 2027 00:00:00 GMT"


@dataclass
class Request:
    method: str
    bucket: str
    key: str
    query: dict[str, str]
    headers: dict[str, str]
    body: bytes


@dataclass
class Answer:
    status: int = 200
    # Anything but bytes is sent in chunks, without a length.
    body: bytes | Iterable[bytes] = b""
    headers: dict[str, str] = field(default_factory=dict)


def refusal(status: int, code: str, message: str = "", **headers: str) -> Answer:
    return Answer(status, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode(), headers)


def md5(data: bytes) -> str:
    return hashlib.md5(data).hexdigest()


class Cloud(ThreadingHTTPServer):
    """Has every bucket, without versions. `trait` may answer a request in its place; None leaves that to the store."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, port: int = 0) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.origin = f"http://127.0.0.1:{self.server_port}"
        self.trait: Callable[[Request], Answer | None] = lambda _: None
        self.objects: dict[str, tuple[dict[str, str], bytes]] = {}
        self.uploads: dict[str, tuple[dict[str, str], dict[int, bytes]]] = {}
        self.requests: list[Request] = []

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def put(self, path: str, body: bytes, headers: dict[str, str] | None = None, etag: str | None = None) -> str:
        """Stores an object at BUCKET/KEY; returns its ETag."""
        kept = {name: value for name, value in (headers or {}).items() if STORED_HEADERS.match(name)}
        self.objects[path] = kept | {"etag": f'"{etag or md5(body)}"', "last-modified": TIME}, body
        return self.objects[path][0]["etag"]

    def contents(self, bucket: str) -> dict[str, bytes]:
        found = list(self.objects.items())
        return {path.partition("/")[2]: body for path, (_, body) in found if path.startswith(f"{bucket}/")}

    def sent(self, method: str, key: str) -> list[Request]:
        return [request for request in self.requests if (request.method, request.key) == (method, key)]

    def parts(self, request: Request) -> list[bytes]:
        return [part for _, part in sorted(self.uploads[request.query["uploadId"]][1].items())]

    def answer(self, request: Request) -> Answer:
        """What the store answers without its trait."""
        path = f"{request.bucket}/{request.key}"
        if not request.key:
            return self.answer_of_bucket(request)
        if request.query.keys() & {"uploads", "uploadId"}:
            return self.answer_of_upload(request, path)
        if request.method == "DELETE":
            self.objects.pop(path, None)
            return Answer(204)
        if request.method == "PUT" and not request.query:
            return Answer(headers={"etag": self.put(path, request.body, request.headers)})
        if path not in self.objects:
            return refusal(404, "NoSuchKey")
        headers, body = self.objects[path]
        if request.method == "GET" and "tagging" in request.query:
            pairs = parse_qsl(headers.get("x-amz-tagging", ""))
            tags = "".join(f"<Tag><Key>{key}</Key><Value>{value}</Value></Tag>" for key, value in pairs)
            return Answer(body=f"<Tagging><TagSet>{tags}</TagSet></Tagging>".encode())
        return refusal(501, "NotImplemented") if request.query else Answer(200, body, dict(headers))

    def answer_of_bucket(self, request: Request) -> Answer:
        if not request.bucket:
            return Answer(body=b"<ListAllMyBucketsResult><Buckets/></ListAllMyBucketsResult>")
        if request.method == "GET" and not request.query.keys() & {"list-type", "max-keys"}:
            return refusal(404, "NoSuchConfiguration")
        entries = "".join(
            f"<Contents><Key>{quote(key)}</Key><LastModified>2027-01-01T00:00:00.000Z</LastModified>"
            f"<ETag>{self.objects[f'{request.bucket}/{key}'][0]['etag']}</ETag><Size>{len(body)}</Size></Contents>"
            for key, body in sorted(self.contents(request.bucket).items())
            if key.startswith(request.query.get("prefix", "")) and key > request.query.get("start-after", "")
        )
        head = "<EncodingType>url</EncodingType><IsTruncated>false</IsTruncated>"
        return Answer(body=f"<ListBucketResult>{head}{entries}</ListBucketResult>".encode())

    def answer_of_upload(self, request: Request, path: str) -> Answer:
        if "uploads" in request.query:
            name = str(id(request))
            self.uploads[name] = request.headers, {}
            return Answer(body=f"<Result><UploadId>{name}</UploadId></Result>".encode())
        if request.query["uploadId"] not in self.uploads:
            return refusal(404, "NoSuchUpload")
        if request.method == "PUT":
            self.uploads[request.query["uploadId"]][1][int(request.query["partNumber"])] = request.body
            return Answer(headers={"etag": f'"{md5(request.body)}"'})
        parts = self.parts(request)
        headers, _ = self.uploads.pop(request.query["uploadId"])
        if request.method == "DELETE":
            return Answer(204)
        etag = md5(bytes.fromhex("".join(map(md5, parts)))) + f"-{len(parts)}"
        return Answer(body=f"<Result><ETag>{self.put(path, b''.join(parts), headers, etag)}</ETag></Result>".encode())


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Cloud

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            super().handle()

    def serve(self) -> None:
        url = urlsplit(self.path)
        bucket, _, key = unquote(url.path)[1:].partition("/")
        headers = {name.lower(): value for name, value in self.headers.items()}
        length = int(headers.get("content-length", 0))
        query = dict(parse_qsl(url.query, keep_blank_values=True))
        request = Request(self.command, bucket, key, query, headers, self.rfile.read(length))
        if len(request.body) < length:
            raise ConnectionResetError
        self.server.requests.append(request)
        answer = self.server.trait(request) or self.server.answer(request)
        is_whole = isinstance(answer.body, bytes)
        framing = {"content-length": str(len(answer.body))} if is_whole else {"transfer-encoding": "chunked"}
        self.send_response_only(answer.status)
        for header in (answer.headers | framing).items():
            self.send_header(*header)
        self.end_headers()
        if self.command == "HEAD":
            return
        if isinstance(answer.body, bytes):
            self.wfile.write(answer.body)
            return
        for piece in answer.body:
            self.wfile.write(b"%x\r\n%s\r\n" % (len(piece), piece))
        self.wfile.write(b"0\r\n\r\n")

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve
