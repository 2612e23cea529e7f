"""Paused nodes, and the keep-alive responses of delayed copies."""

import contextlib
import os
import signal

from .cluster import wait_until

DECLARATION = b'<?xml version="1.0" encoding="UTF-8"?>\n'


def is_stopped(process):
    """Whether a signal has stopped all threads of the process with this `/proc` directory."""
    try:
        return all(stat.read_text().rpartition(") ")[2][0] == "T" for stat in process.glob("task/*/stat"))
    except (FileNotFoundError, ProcessLookupError):
        # A thread has ended meanwhile.
        return False


@contextlib.contextmanager
def paused(cluster, *nodes):
    """Pauses nodes until the end of the block: connections stay open without responses."""
    pids = [cluster.pid(node) for node in nodes]
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        # The threads of a process stop some time after the signal was sent.
        wait_until(lambda: all(is_stopped(cluster.process(node)) for node in nodes), "a node does not pause")
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def read_until_spaces(response):
    """Reads a keep-alive response up to its next spaces, and returns the bytes."""
    body = b""
    while not body.removeprefix(DECLARATION).startswith(b" "):
        piece = response.read1(65536)
        assert piece, f"the response ends without spaces: {body}"
        body += piece
    return body
