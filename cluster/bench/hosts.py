"""Hosts that are network namespaces, joined by links with a delay and a rate, and the stores that run on them.

The hosts have no route to anywhere else. The calling process moves to the first one, where it is the client.
"""

import contextlib
import ctypes
import os
import re
import subprocess
import tempfile
import time
from pathlib import Path

import other_stores
import systems
from lib.fast import FastClient, Refused

# Garage requires this form.
KEY, SECRET = "GK" + "1" * 24, "2" * 64
KEYS = {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_DEFAULT_REGION": systems.REGION}


def address(host):
    return f"10.77.0.{host}"


def run(*words):
    return subprocess.run(list(map(str, words)), check=True, capture_output=True, text=True).stdout.strip()


def eventually(action):
    """Repeats an action for a minute, until it raises no error."""
    for _ in range(600):
        with contextlib.suppress(OSError, AssertionError, Refused, subprocess.CalledProcessError):
            return action()
        time.sleep(0.1)
    return action()


def enter(namespace):
    if ctypes.CDLL(None).setns(namespace.fileno(), 0):
        raise SystemExit(f"cannot enter {namespace.name}")


class Network(contextlib.ExitStack):
    """Hosts 1 to n. Leaving the context ends all their processes and removes their files."""

    def start(self, delays, megabits):
        """Each host has a delay in ms, and a round trip takes the sum of two of them."""
        self.hosts = range(1, len(delays) + 1)
        self.prefix = f"b{os.getpid()}h"
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="network-")))
        self.log = self.enter_context((self.folder / "log").open("w"))
        run("cc", "-O2", "-o", self.folder / "switch", Path(__file__).with_name("switch.c"))
        self.spawn(None, "nice", "-n", -15, self.folder / "switch", self.prefix, megabits, *(d * 500 for d in delays))
        for host in self.hosts:
            self.add(host)
        self.callback(enter, self.enter_context(Path("/proc/self/ns/net").open()))
        with open(f"/run/netns/{self.prefix}1") as first:
            enter(first)

    def add(self, host):
        name = f"{self.prefix}{host}"
        run("ip", "netns", "add", name)
        self.callback(run, "ip", "netns", "delete", name)
        eventually(lambda: run("ip", "link", "set", name, "netns", name))
        run("ip", "-n", name, "address", "add", f"{address(host)}/24", "dev", name)
        run("ip", "-n", name, "link", "set", name, "mtu", 9000, "txqueuelen", 10000, "up")
        run("ip", "-n", name, "link", "set", "lo", "up")

    def on(self, host, *words):
        """The command that runs these words on a host."""
        return [*(["ip", "netns", "exec", f"{self.prefix}{host}"] if host else []), *map(str, words)]

    def spawn(self, host, *words, **variables):
        process = subprocess.Popen(self.on(host, *words), env=os.environ | variables, stdout=self.log, stderr=self.log)
        self.callback(lambda: (process.kill(), process.wait()))
        return process

    def sent_bytes(self):
        """What each host has put on its link so far."""
        counter = "/sys/class/net/{}{}/statistics/tx_bytes"
        return [int(run(*self.on(host, "cat", counter.format(self.prefix, host)))) for host in self.hosts]

    def wait_until_quiet(self):
        """Waits for the copies that follow a response, at most for a minute."""
        # A handoff, for which there must be a spare host, is repaired a second later.
        for _ in range(40):
            before = sum(self.sent_bytes())
            time.sleep(1.5 if len(self.hosts) > 4 else 0.3)
            if sum(self.sent_bytes()) - before < 1 << 19:
                return


class Store:
    """One server on each of some hosts, with default settings. It uses three ports from `port` on."""

    def __init__(self, network, hosts, port, program, *flags):
        self.network, self.hosts, self.port, self.program, self.flags = network, hosts, port, program, flags
        self.client = FastClient(f"{address(1)}:{port}", KEYS, timeout=120)
        self.processes = {host: self.start(host) for host in hosts}

    def folder(self, host):
        return self.network.folder / f"{self.port}-{host}"

    def set_up(self):
        eventually(lambda: self.client.request("PUT", "/bench"))
        eventually(lambda: self.client.put("bench", "first", os.urandom(1 << 20)))


class Triolet(Store):
    def start(self, host):
        settings = {
            "node-name": f"n{host}",
            "node-zone": f"z{host}",
            "node-data": self.folder(host),
            "s3-listen": f"{address(host)}:{self.port}",
            "admin-listen": f"127.0.0.1:{self.port + 1}",
            "admin-token": SECRET,
            "console-listen": "none",
            "peer-listen": f"{address(host)}:{self.port + 2}",
            "peer-seeds": ",".join(f"{address(seed)}:{self.port + 2}" for seed in self.hosts),
            "peer-secret": SECRET,
            "root-access-key": KEY,
            "root-secret-key": SECRET,
        }
        flags = [f"--{name}={value}" for name, value in settings.items()]
        return self.network.spawn(host, self.program, "serve", *flags, *self.flags)

    def admin(self, *words):
        token = self.network.folder / "token"
        token.write_text(SECRET)
        return run(self.program, *words, "--admin", f"127.0.0.1:{self.port + 1}", "--token-file", token)

    def metric(self, host, name):
        request = ["curl", "-sf", "--oauth2-bearer", SECRET, f"127.0.0.1:{self.port + 1}/metrics"]
        return sum(map(float, re.findall(rf"^triolet_{name}\b.* (\S+)$", run(*self.network.on(host, *request)), re.M)))


class MinIO(Store):
    def start(self, host):
        drives = [f"http://{address(other)}:{self.port}{self.folder(other)}" for other in self.hosts]
        command = [self.program, "server", "--quiet", "--address", f"{address(host)}:{self.port}", *drives]
        return self.network.spawn(host, *command, **other_stores.minio_variables(KEY, SECRET))


class Garage(Store):
    def start(self, host):
        rpc, s3 = f"{address(host)}:{self.port + 2}", f"{address(host)}:{self.port}"
        Path(f"{self.folder(host)}.toml").write_text(other_stores.garage_settings(self.folder(host), rpc, s3, SECRET))
        return self.network.spawn(host, self.program, "-c", f"{self.folder(host)}.toml", "server", RUST_LOG="warn")

    def set_up(self):
        def garage(host, *words):
            return eventually(lambda: run(self.program, "-c", f"{self.folder(host)}.toml", *words))

        other_stores.form_garage(garage, self.hosts, (KEY, SECRET))
        super().set_up()
