"""Triolet as the benchmarks start and measure it, and what all measured stores share."""

import errno
import json
import os
import random
import socket
import subprocess
import time
import urllib.request
from pathlib import Path

from lib.fast import FastClient

REPOSITORY = Path(__file__).resolve().parents[2]
BINARY = os.environ.get("TEST_BINARY", str(REPOSITORY / ".build/release/triolet"))
REGION = "us-east-1"


def free_ports(offsets):
    """A port such that it and those so far behind it are free."""
    for _ in range(200):
        # Linux gives the ports from 32768 on to outgoing connections.
        base = random.randrange(20_000, 32_768 - max(offsets))
        taken = []
        try:
            for offset in offsets:
                listener = socket.socket()
                taken.append(listener)
                listener.bind(("127.0.0.1", base + offset))
            return base
        except OSError:
            continue
        finally:
            for listener in taken:
                listener.close()
    raise RuntimeError("no free ports")


def bench(system, workloads, seconds="3s", bucket="bench", operations=100_000, key=None):
    """Runs `triolet bench` against a system; gives what it measured, one dictionary per workload.

    The same program for all systems. Whatever fails, or brings wrong bytes, ends the comparison.
    """
    command = [BINARY, "bench", "--json", "--keep", "--label", system.name, "--bucket", bucket, "--region", REGION]
    for endpoint in system.endpoints():
        command += ["--endpoint", endpoint]
    command += ["--pids", ",".join(map(str, system.processes()))]
    command += ["--runs", "1", "--time", seconds, "--operations", str(operations)]
    names = "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"
    environment = os.environ | dict(zip(names, key or system.keys()))
    result = subprocess.run(command + workloads, env=environment, stdout=subprocess.PIPE, text=True, timeout=1_200)
    if result.returncode != 0:
        raise SystemExit(f"bench of {system.name} failed: {' '.join(workloads)}")
    return [json.loads(line) for line in result.stdout.splitlines()]


def data_bytes(path):
    """The bytes of a file without its holes and its preallocated space."""
    total = offset = 0
    try:
        with open(path, "rb", buffering=0) as file:
            while True:
                start = os.lseek(file.fileno(), offset, os.SEEK_DATA)
                offset = os.lseek(file.fileno(), start, os.SEEK_HOLE)
                total += offset - start
    except OSError as error:
        if error.errno not in (errno.ENXIO, errno.ENOENT):
            raise
    return total


class Store:
    """What all stores share. `certificates` is a folder of `triolet dev-cert`; with it the S3 port has TLS."""

    certificates = None

    def url(self, port):
        return f"{'https' if self.certificates else 'http'}://127.0.0.1:{port}"

    def cpu(self):
        """Seconds of all processes since their start."""
        fields = [Path(f"/proc/{pid}/stat").read_text().split()[13:15] for pid in self.processes()]
        return sum(int(ticks) for pair in fields for ticks in pair) / os.sysconf("SC_CLK_TCK")

    def wait_until_idle(self):
        """Waits for writes that go on after the response, and for the disk; at most 10 s."""
        for _ in range(100):
            before = self.cpu()
            time.sleep(0.1)
            if self.cpu() - before < 0.025:
                break
        os.sync()

    def stored_bytes(self):
        """Bytes in the files of all nodes."""
        return sum(data_bytes(Path(folder, name)) for folder, _, names in os.walk(self.directory) for name in names)


class Triolet(Store):
    """Nodes as `triolet cluster up` starts them, with all settings as they are by default."""

    name, syncs = "triolet", True
    # Further options of `triolet cluster up`.
    options = ()

    def __init__(self, directory, nodes=3, all_nodes=False, binary=BINARY):
        subprocess.run([REPOSITORY / "deploy/check-program", binary], check=True)
        self.binary = binary
        self.directory = Path(directory) / f"{self.name}-{nodes}"
        self.nodes = nodes
        self.all_nodes = all_nodes
        self.variables = {}
        offsets = [10 * node + offset for node in range(nodes) for offset in range(5)]
        self.base_port = free_ports(offsets)

    def run(self, verb, *arguments):
        command = [self.binary, "cluster", verb, *arguments, "--directory", str(self.directory)]
        environment = os.environ | self.variables
        if self.certificates:
            environment.update(
                TRIOLET_TLS_CERT=f"{self.certificates}/cert.pem", TRIOLET_TLS_KEY=f"{self.certificates}/key.pem"
            )
        return subprocess.run(command, check=True, env=environment, stdout=subprocess.PIPE, text=True, timeout=150)

    def command(self, *arguments: str | Path) -> dict:
        """Runs a command of the administrator, and returns its decoded output."""
        return json.loads(subprocess.check_output([self.binary, *arguments, "--json", "--directory", self.directory]))

    def granted_key(self, bucket: str) -> tuple[str, str]:
        """Creates a bucket, and a key that has only a grant to read and write in it."""
        new = self.command("key", "create", "--user", bucket)
        self.command("bucket", "create", bucket)
        self.command("key", "grant", new["key"]["id"], bucket, "--read", "--write")
        return new["key"]["id"], new["secret_key"]

    def start(self):
        self.run("up", "--nodes", str(self.nodes), "--base-port", str(self.base_port), *self.options)

    def stop(self):
        if self.directory.exists():
            self.run("down")

    def endpoints(self):
        nodes = range(self.nodes if self.all_nodes else 1)
        return [self.url(self.base_port + 10 * node) for node in nodes]

    def keys(self):
        return tuple((self.directory / file).read_text().split("\n")[0] for file in ("access_key", "secret_key"))

    def processes(self):
        nodes = range(1, self.nodes + 1)
        return [int((self.directory / f"n{node}" / "pid").read_text().split()[0]) for node in nodes]

    def client(self):
        names = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_DEFAULT_REGION")
        client = FastClient(f"127.0.0.1:{self.base_port}", dict(zip(names, (*self.keys(), "local"))))
        client.connect()
        return client

    def metric(self, name):
        """The sum of the series of a metric on the first node."""
        lines = urllib.request.urlopen(f"http://127.0.0.1:{self.base_port + 1}/metrics").read().decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith((f"{name} ", f"{name}{{")))

    def version(self):
        version = subprocess.run([self.binary, "version"], stdout=subprocess.PIPE, text=True)
        return version.stdout.split("\n")[0].strip()
