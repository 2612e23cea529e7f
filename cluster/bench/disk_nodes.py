"""Three nodes with data disks, each started by `triolet serve`, for the benchmarks of disks."""

import json
import re
import shutil
import signal
import subprocess
import time
import urllib.request
from pathlib import Path

import systems
from lib.fast import FastClient

NODES = (1, 2, 3)
KEYS = {"AWS_ACCESS_KEY_ID": "bench", "AWS_SECRET_ACCESS_KEY": "benchsecret", "AWS_DEFAULT_REGION": "us-east-1"}


def until(condition, what, seconds=120, pause=0.1):
    """Waits until `condition()` is true and raises no error of a connection; returns its value."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        try:
            if value := condition():
                return value
        except OSError:
            pass
        time.sleep(pause)
    raise SystemExit(f"not within {seconds} s: {what}")


class DiskNodes(systems.Store):
    """`disks` has the directories of each node."""

    def __init__(self, directory, disks, binary=systems.BINARY):
        self.directory, self.disks, self.binary = Path(directory), disks, binary
        self.base_port = systems.free_ports([10 * node + offset for node in NODES for offset in range(3)])
        self.children = {}

    def address(self, node, offset=0):
        """Of S3; with offset 1 of the admin port, and with 2 for peers."""
        return f"127.0.0.1:{self.base_port + 10 * node + offset}"

    def launch(self, node):
        settings = {
            "node-name": f"n{node}",
            "node-zone": f"z{node}",
            "node-data": self.directory / f"n{node}",
            "node-disks": ",".join(map(str, self.disks[node])),
            "node-add-disks": "automatic",
            "console-listen": "none",
            "s3-listen": self.address(node),
            "s3-region": KEYS["AWS_DEFAULT_REGION"],
            "admin-listen": self.address(node, 1),
            "peer-listen": self.address(node, 2),
            "peer-seeds": ",".join(self.address(other, 2) for other in NODES),
            "peer-secret": "2" * 64,
            "peer-tls": "off",
            "root-access-key": KEYS["AWS_ACCESS_KEY_ID"],
            "root-secret-key": KEYS["AWS_SECRET_ACCESS_KEY"],
        }
        for path in self.disks[node]:
            path.mkdir(exist_ok=True, parents=True)
        with open(self.directory / f"n{node}.log", "ab") as log:
            flags = [f"--{name}={value}" for name, value in settings.items()]
            self.children[node] = subprocess.Popen([self.binary, "serve", *flags], stdout=log, stderr=log)

    def start(self, nodes=NODES, seconds=120):
        for node in nodes:
            self.launch(node)
        for node in nodes:
            until(lambda: self.get(node, "/health/ready"), f"n{node} is ready", seconds, pause=0.02)

    def stop(self, nodes=NODES, how=signal.SIGTERM):
        children = [self.children.pop(node) for node in nodes if node in self.children]
        for child in children:
            child.send_signal(how)
        for child in children:
            child.wait()

    def processes(self):
        return [child.pid for child in self.children.values()]

    def cpu(self, nodes=NODES):
        """Seconds of these nodes since their start, also of threads that have ended."""
        # Linux derives the id of a process's CPU clock like this, as in clock_getcpuclockid.
        return sum(time.clock_gettime(~self.children[node].pid << 3 | 2) for node in nodes)

    def client(self, node):
        return FastClient(self.address(node), KEYS)

    def get(self, node, path):
        with urllib.request.urlopen(f"http://{self.address(node, 1)}{path}", timeout=30) as response:
            return response.read().decode()

    def command(self, *words, node=1):
        return subprocess.run([self.binary, *words, "--admin", self.address(node, 1)], capture_output=True, text=True)

    def must(self, *words, node=1):
        until(lambda: self.command(*words, node=node).returncode == 0, " ".join(map(str, words)), pause=0.5)

    def metric(self, node, name):
        """The sum of the series whose names, with their labels, begin like this."""
        return sum(map(float, re.findall(rf"^triolet_{re.escape(name)}\S* (\S+)", self.get(node, "/metrics"), re.M)))

    def stored(self, node, field, path=None):
        """The `chunks` or the `chunk_bytes` of a node, or of one of its disks."""
        reports = json.loads(self.get(node, "/v1/disks"))["disks"]
        return sum(
            report.get(field) or 0
            for report in reports
            if report["node"] == f"n{node}" and (path is None or report["path"] == str(path))
        )

    def lose(self, node, path):
        """Destroys a disk, and waits until its node has noticed."""
        before = self.stored(node, "chunks")
        shutil.rmtree(path)
        until(lambda: self.stored(node, "chunks") < before, "the disk is out of service", pause=0.05)
