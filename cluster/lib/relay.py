"""A relay in front of the peer ports of nodes, which records or delays their traffic without any privilege."""

import contextlib
import socket
import socketserver
import threading

from .cluster import wait_until
from .frames import HEADER_BYTES, HELLO_BYTES, MARK_BYTES, PROOF_BYTES, REQUEST, REQUEST_WITH_ID, read_frames

BEHIND_RELAY = "127.0.0.2"
# These are the message kinds pullChunk and pullShortChunk of docs/protocol/messages.md.
PULLS = (6, 36)


@contextlib.contextmanager
def listening(port, relay):
    """Passes the connections to a port of 127.0.0.1 through `relay` to the same port of `BEHIND_RELAY`."""

    class Server(socketserver.ThreadingTCPServer):
        allow_reuse_address = True
        daemon_threads = True

        def finish_request(self, dialer, _):
            with contextlib.suppress(OSError), socket.create_connection((BEHIND_RELAY, port)) as node:
                forward(relay, dialer, node)

    with Server(("127.0.0.1", port), None) as server:
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


@contextlib.contextmanager
def relayed(cluster, nodes, relay):
    """Restarts nodes behind `relay`, a `Recording` or a `PullGate`. `Cluster.serve` starts them there again."""
    with contextlib.ExitStack() as stack:
        for node in nodes:
            port = cluster.peer_port(node)
            cluster.kill(node)
            stack.enter_context(listening(port, relay))
            cluster.node_environment[node] = {
                "TRIOLET_PEER_LISTEN": f"{BEHIND_RELAY}:{port}",
                "TRIOLET_PEER_ADVERTISE": f"127.0.0.1:{port}",
            }
            cluster.serve(node)
            wait_until(lambda node=node: cluster.readiness(node) == "ready", f"n{node} is not ready behind the relay")
        yield relay


def forward(relay, dialer, node):
    """Relays both directions of one connection until either end closes it."""
    connection = relay.connection(dialer, node)

    def run(direction):
        with contextlib.suppress(OSError):
            direction()
        for end in (dialer, node):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    for end in (dialer, node):
        end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    threads = [threading.Thread(target=run, args=[direction], daemon=True) for direction in connection]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


class Recording:
    """Keeps every byte that passes: `streams` has one entry for each direction of each connection."""

    def __init__(self):
        self.streams = []

    def connection(self, dialer, node):
        return lambda: self.copy(dialer, node), lambda: self.copy(node, dialer)

    def copy(self, source, target):
        stream = bytearray()
        self.streams.append(stream)
        while data := source.recv(1 << 16):
            stream += data
            target.sendall(data)


class PullGate:
    """Withholds the replies to pulls of chunks while it is closed, and passes all other frames.

    An independent copy then cannot finish although its key has a quorum, so its response begins before its result is
    known. The copy fails if the gate stays closed for 20 s. The gate cannot read connections with TLS."""

    def __init__(self):
        self.lock = threading.Lock()
        self.is_closed = False
        # Each entry is a function that sends on a connection, and a frame for it.
        self.withheld = []

    @contextlib.contextmanager
    def closed(self):
        self.is_closed = True
        try:
            yield
        finally:
            with self.lock:
                self.is_closed = False
                for send, frame in self.withheld:
                    with contextlib.suppress(OSError):
                        send(frame)
                self.withheld.clear()

    def connection(self, dialer, node):
        pulls = set()
        sending = threading.Lock()

        def send(frame):
            with sending:
                dialer.sendall(frame)

        def requests():
            for kind, stream, frame in frames_after_handshake(dialer, node):
                start = HEADER_BYTES + (8 if kind == REQUEST_WITH_ID else 0)
                if kind in (REQUEST, REQUEST_WITH_ID) and frame[start] in PULLS:
                    pulls.add(stream)
                node.sendall(frame)

        def replies():
            for _, stream, frame in frames_after_handshake(node, dialer):
                with self.lock:
                    if self.is_closed and stream in pulls:
                        self.withheld.append((send, frame))
                        continue
                send(frame)

        return requests, replies


def frames_after_handshake(source, target):
    """Passes the handshake of `source` on to `target`, and then yields its frames."""
    with source.makefile("rb") as reader:
        for count in (HELLO_BYTES, MARK_BYTES + PROOF_BYTES):
            target.sendall(reader.read(count))
        yield from read_frames(reader)
