"""Reserves ports, so that tests never collide, whichever process, clone or user runs them.

The owner of a block of 100 ports listens on the last one. A stopped node therefore keeps its ports, and the kernel
releases the block when its owner ends. The chaos runner follows the same rule (ChaosCluster.swift).
"""

import socket

BLOCK = 100
# Linux gives the ports from 32768 on to outgoing connections, which could take the port of a stopped node.
BASES = range(20_000, 32_700, BLOCK)


def are_free(base, count):
    """Whether no socket listens on `count` ports from `base` on."""
    try:
        for port in range(base, base + count):
            socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True


class PortBlock:
    """The ports from `base` to `base + 98`. They are reserved until `close`, or until this object is deleted."""

    def __init__(self, base, guard):
        self.base = base
        self.guard = guard

    @classmethod
    def at(cls, base):
        """Reserves the block at `base`; returns None if one of its ports is in use."""
        try:
            guard = socket.create_server(("127.0.0.1", base + BLOCK - 1))
        except OSError:
            return None
        block = cls(base, guard)
        return block if are_free(base, BLOCK - 1) else None

    @classmethod
    def reserve(cls):
        """Reserves the first free block."""
        for base in BASES:
            if block := cls.at(base):
                return block
        raise RuntimeError(f"no block of {BLOCK} ports is free between {BASES.start} and {BASES.stop}")

    def close(self):
        self.guard.close()

    __del__ = close
