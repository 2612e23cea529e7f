"""Requests that wait between their head and their body, and downloads that are not read."""

import contextlib
import select
import socket
import time
from http.client import HTTPResponse

from .cluster import HANG_SECONDS


def connect(host):
    link = socket.socket()
    # With a small buffer the server cannot send a whole download ahead.
    link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
    link.settimeout(HANG_SECONDS)
    name, port = host.rsplit(":", 1)
    link.connect((name, int(port)))
    return link


def plain_head(host, method, target, headers=(), body=b""):
    """The head of a request without a signature in its headers."""
    fields = {"Host": host, "Content-Length": len(body)} | dict(headers)
    lines = [f"{method} {target} HTTP/1.1", *(f"{name}: {value}" for name, value in fields.items()), "", ""]
    return "\r\n".join(lines).encode()


def outlast_authorization():
    """An authorization is valid for half a second (docs/protocol/authorization.md)."""
    time.sleep(0.7)


class Held:
    """A request that the server has authorized, and of whose body it lacks the last `kept` bytes."""

    def __init__(self, host, head, body, kept=1):
        self.link, self.rest = connect(host), body[-kept:]
        self.link.sendall(head[:-2] + b"Expect: 100-continue\r\n\r\n")
        answer = self.link.recv(4_096)
        assert answer.startswith(b"HTTP/1.1 100"), (head, answer)
        self.link.sendall(body[:-kept])

    def finish(self):
        """Returns the status and the text of the response."""
        with self.link, HTTPResponse(self.link) as response:
            # The server may have refused the request already.
            with contextlib.suppress(ConnectionError):
                self.link.sendall(self.rest)
            response.begin()
            return response.status, response.read().decode()


class Download:
    """A response of which only the head has been read."""

    def __init__(self, host, head):
        self.link = connect(host)
        self.link.sendall(head)
        self.response = HTTPResponse(self.link)
        self.response.begin()
        assert self.response.status == 200, self.response.read()

    def is_reset(self):
        poll = select.poll()
        poll.register(self.link, select.POLLERR)
        return bool(poll.poll(0))

    def finish(self):
        """Returns the content; None if the server has ended the download."""
        with self.link, self.response, contextlib.suppress(ConnectionResetError):
            return self.response.read()
