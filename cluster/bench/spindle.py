"""XFS on an emulated spinning disk (spindle.c).

Needs root, FUSE, loop devices, and the Debian packages of PACKAGES. Images are sparse files; they are best kept in memory.
"""

import ctypes
import mmap
import os
import subprocess
from collections import Counter
from pathlib import Path

PACKAGES = ("gcc", "iproute2", "mount", "xfsprogs")


def run(*words):
    return subprocess.run(list(map(str, words)), check=True, capture_output=True, text=True).stdout.strip()


def isolate():
    """Gives this process and its children their own mounts and network. Call it before the first thread starts."""
    if ctypes.CDLL(None).unshare(0x20000 | 0x40000000):
        raise SystemExit("cannot make namespaces: run as root")
    run("mount", "--make-rprivate", "/")
    run("ip", "link", "set", "lo", "up")


class Spindle:
    def __init__(self, path, cleanup, seek=8.0, megabytes=180, read_ahead=128, size=200 << 30):
        """Mounts an empty disk at `path` until the ExitStack `cleanup` ends. It is fast until `slow` is called."""
        self.path, program = path, path.with_name("spindle")
        if not program.exists():
            run("cc", "-O2", "-o", program, Path(__file__).with_name("spindle.c"))
        self.image, file, counters = (path.with_suffix(suffix) for suffix in (".image", ".file", ".counters"))
        for name, length in (self.image, size), (file, 0), (counters, 48):
            name.touch()
            os.truncate(name, length)
        with open(counters, "r+b") as opened:
            self.counters = memoryview(mmap.mmap(opened.fileno(), 0)).cast("d")
        server = subprocess.Popen(
            ["nice", "-n", "-15", program, self.image, file, counters, str(seek), str(megabytes)],
            stdout=subprocess.PIPE,
        )
        cleanup.callback(lambda: (server.terminate(), server.wait()))
        server.stdout.read()
        self.device = run("losetup", "--find", "--show", "--direct-io=on", "--sector-size", 4096, file)
        cleanup.callback(run, "losetup", "--detach", self.device)
        run("umount", "--lazy", file)
        cleanup.callback(run, "blockdev", "--setra", run("blockdev", "--getra", self.device), self.device)
        run("blockdev", "--setra", read_ahead * 2, self.device)
        path.mkdir()
        self.mount(erase=True)
        cleanup.callback(lambda: (self.slow(False), self.unmount()))

    def mount(self, erase=False):
        if erase:
            run("mkfs.xfs", "-f", "-K", "-l", "size=64m", self.device)
        run("mount", "-o", "noatime", self.device, self.path)

    def unmount(self):
        """This also empties the kernel's caches of the disk."""
        if self.path.is_mount():
            run("umount", self.path)

    def slow(self, is_slow=True):
        self.counters[0] = is_slow

    def counts(self):
        """What the disk has done while it was slow: seconds, two counts, and bytes."""
        return Counter(dict(zip(("busy", "seeks", "flushes", "read", "written"), self.counters[1:])))
