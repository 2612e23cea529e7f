"""Records the peer traffic of a release (`cluster/record-release`), so that tests can replay it against later versions.

Starts three nodes of a program on its recorded data (cluster/lib/releases.py), with a proxy in front of
node 1. VERSION.frames.json lists requests to that node in hexadecimal: the sender's hello, the frames, and the
release's reply to a replay. Of a reply that is long, differs between replays or depends on background tasks, it
has the message kind only. Formats: docs/protocol/frames.md.
"""

import collections
import contextlib
import hmac
import json
import socket
import socketserver
import struct
import tempfile
import threading
import time

from .cluster import QUIET, content, started, wait_until
from .ports import are_free
from .releases import BASE_PORT, RELEASES, SECRETS, release_ports, unpack

PEER = ("127.0.0.1", BASE_PORT + 2)
BEHIND_PROXY = ("127.0.0.1", BASE_PORT + 3)
HELLO_BYTES, MARK_BYTES, PROOF_BYTES, HEADER_BYTES, PREFIX_BYTES = 56, 20, 32, 24, 17
REQUEST, REPLY, DATA, REQUEST_WITH_ID = 1, 2, 3, 9
REGISTER, DIGESTS, BALLOTS, ANNOUNCE = 1, 10, 11, 12
DONE, SEEN_START = 64, 84
PART_ROW = 0x18
WINDOW_BYTES = 128 << 10


def recording(version):
    return RELEASES / f"{version}.frames.json"


@contextlib.contextmanager
def running(version, program):
    """Three nodes of a program on the data of a release."""
    with release_ports(), tempfile.TemporaryDirectory() as directory:
        unpack(version, directory)
        yield from started(directory, base_port=BASE_PORT, binary=program, environment=QUIET)


def read_frames(reader):
    """Yields kind, stream and bytes of each frame until the connection closes."""
    while len(header := reader.read(HEADER_BYTES)) == HEADER_BYTES:
        kind, stream, length = struct.unpack(">5xB2xQI4x", header)
        payload = reader.read(length)
        if len(payload) == length:
            yield kind, stream, header + payload


def send(hello, request):
    """Sends a request on a new connection; returns the reply message, up to the flow control window."""
    key = hmac.digest(SECRETS["peer_secret"].encode(), b"triolet handshake 1", "sha256")
    with socket.create_connection(PEER, timeout=60) as peer, peer.makefile("rb") as reader:
        peer.sendall(hello)
        other = reader.read(HELLO_BYTES)
        assert other[:6] == b"TRIP\x02\x02" and other[6] <= hello[7], f"the release refuses the hello {other.hex()}"
        # A recorded proof is invalid: it covers the listener's nonce.
        mark = bytes(MARK_BYTES)
        peer.sendall(mark + hmac.digest(key, b"\x01" + hello + other + mark, "sha256"))
        mark = reader.read(MARK_BYTES)
        assert reader.read(PROOF_BYTES) == hmac.digest(key, b"\x02" + hello + other + mark, "sha256")
        peer.sendall(request)
        reply = b""
        for kind, _, frame in read_frames(reader):
            assert frame[:5] == b"TRIO\x01" and kind in (REPLY, DATA), frame.hex()
            reply += frame[HEADER_BYTES:]
            length = sum(struct.unpack_from(">9xII", reply))
            if len(reply) >= PREFIX_BYTES + min(length, WINDOW_BYTES):
                return reply
    raise AssertionError(f"no reply to {request.hex()}")


def replay(version, program, exchanges, delay=0):
    """The replies of a program to the requests, in hexadecimal; `delay` seconds after its start."""
    with running(version, program) as cluster:
        time.sleep(delay)
        # Without a quorum, background tasks change no row during the replay.
        cluster.kill(2)
        cluster.kill(3)
        return [
            send(bytes.fromhex(exchange["hello"]), bytes.fromhex(exchange["request"])).hex() for exchange in exchanges
        ]


class Proxy(socketserver.StreamRequestHandler):
    """Forwards a connection to node 1 and appends its requests to the server's `exchanges`."""

    def handle(self):
        with contextlib.suppress(OSError), socket.create_connection(BEHIND_PROXY) as node:
            threading.Thread(target=self.forward_replies, args=[node], daemon=True).start()
            node.sendall(hello := self.rfile.read(HELLO_BYTES))
            node.sendall(self.rfile.read(MARK_BYTES + PROOF_BYTES))
            streams = {}
            for kind, stream, frame in read_frames(self.rfile):
                if kind in (REQUEST, REQUEST_WITH_ID):
                    streams[stream] = {"hello": hello.hex(), "request": ""}
                    self.server.exchanges.append(streams[stream])
                if kind in (REQUEST, REQUEST_WITH_ID, DATA):
                    streams[stream]["request"] += frame.hex()
                node.sendall(frame)

    def forward_replies(self, node):
        with contextlib.suppress(OSError):
            while data := node.recv(1 << 16):
                self.wfile.write(data)


def run_workload(s3):
    s3.list_buckets()
    s3.head_object(Bucket="copies", Key="source")
    s3.list_objects_v2(Bucket="objects", Delimiter="/", MaxKeys=2)
    s3.list_object_versions(Bucket="versions", MaxKeys=2)
    s3.create_bucket(Bucket="frames")
    s3.put_object(Bucket="frames", Key="inline", Body=content(1, 100))
    s3.put_object(Bucket="frames", Key="chunk", Body=b"compressible " * 10_000)
    s3.copy_object(Bucket="frames", Key="copy", CopySource="frames/chunk", StorageClass="REDUCED_REDUNDANCY")
    for key in ("inline", "chunk", "copy"):
        s3.get_object(Bucket="frames", Key=key)["Body"].read()
        s3.delete_object(Bucket="frames", Key=key)
    s3.delete_bucket(Bucket="frames")


def capture(version, program):
    """Returns the requests, and the number of those that background tasks sent before the workload."""
    with running(version, program) as cluster:
        cluster.kill(1)
        wait_until(lambda: are_free(BASE_PORT, 4), "the ports of n1 are taken")
        socketserver.ThreadingTCPServer.allow_reuse_address = True
        with socketserver.ThreadingTCPServer(PEER, Proxy) as proxy:
            proxy.daemon_threads, proxy.exchanges = True, []
            threading.Thread(target=proxy.serve_forever, daemon=True).start()
            quiet = cluster.environment
            cluster.environment = quiet | {
                "TRIOLET_PEER_LISTEN": "%s:%d" % BEHIND_PROXY,
                "TRIOLET_PEER_ADVERTISE": "%s:%d" % PEER,
            }
            cluster.serve(1)
            cluster.environment = quiet
            wait_until(lambda: cluster.readiness(1) == "ready", "n1 is not ready")
            cluster.restart(2)
            wait_until(lambda: cluster.readiness(2) == "ready", "n2 is not ready")
            time.sleep(10)
            background = len(proxy.exchanges)
            # Without node 3 every quorum includes node 1.
            cluster.kill(3)
            run_workload(cluster.s3(2))
            proxy.shutdown()
            return list(proxy.exchanges), background


def message_of(exchange):
    """The request without the header of its first frame, and without the id of its S3 request."""
    frames = bytes.fromhex(exchange["request"])
    return frames[HEADER_BYTES + (8 if frames[5] == REQUEST_WITH_ID else 0) :]


def is_expected(reply, exchange):
    """Whether a replay has got the recorded reply, or another one that the release gives, too."""
    if message_of(exchange)[0] == ANNOUNCE:
        # Node 1 accepts the recorded start of node 2 only if node 2 was killed before node 1 heard of its real start.
        return int(reply[:2], 16) in (DONE, SEEN_START)
    return reply.startswith(exchange["reply"])


def is_anti_entropy(exchange):
    """Anti-entropy also runs during the workload: digests, ballots, and rows of parts of old uploads."""
    message = message_of(exchange)
    kind, key = message[0], message[PREFIX_BYTES + 4 :]
    return kind in (DIGESTS, BALLOTS) or (kind == REGISTER and key[0] == PART_ROW)


def record(program, version):
    exchanges, background = capture(version, program)
    # Background tasks change some rows after a start: the second replay follows them.
    first, second = (replay(version, program, exchanges, delay) for delay in (0, 10))
    for index, (exchange, reply, repeated) in enumerate(zip(exchanges, first, second)):
        is_workload = index >= background and not is_anti_entropy(exchange)
        is_exact = is_workload and reply == repeated and len(reply) < 4_000
        exchange["reply"] = reply if is_exact else reply[:2]
    recording(version).write_text(json.dumps(exchanges, indent=1) + "\n")
    kinds = collections.Counter(message_of(e)[0] for e in exchanges)
    print(f"{recording(version)}: requests by message kind: {dict(kinds)}")
