"""A year of operations in a few minutes: run by `cluster/chaos year`, in namespaces of its own.

Each machine has a network namespace and a file system. Clients write and read through HAProxy, without retries of their
own; after each step all that was acknowledged is read again.
"""

import argparse
import contextlib
import fcntl
import json
import os
import random
import shutil
import signal
import struct
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from lib.cluster import BINARY, content, wait_until

BUCKET, NETWORK, TOKEN = "year", "10.77.0", "a token for the admin port"
# The ioctl that ends a file system without writing its journal or its cache, as a power cut does.
EXT4_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587D, 2
HAPROXY = """\
global
    tune.bufsize 262144
    maxconn 100
listen s3
    bind 127.0.0.1:7330
    mode http
    timeout connect 1s
    timeout client 60s
    timeout server 8s
    option http-buffer-request
    option redispatch 1
    option forwardfor
    retries 3
    retry-on conn-failure empty-response response-timeout 503
    option httpchk GET /health/ready
    default-server ssl ca-file {authorities} verifyhost s3.example check port 7331 no-check-ssl inter 500ms fall 2 rise 1
"""


def run(*command, codes=(0,), **options):
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, **options)
    assert done.returncode in codes, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def write_secret(path, text):
    path.touch(0o600)
    path.write_text(text + "\n")


class Machine:
    def __init__(self, site, number, zone):
        self.site, self.name, self.zone = site, f"n{number}", zone
        self.address, self.process = f"{NETWORK}.{number}", None
        self.home = site.directory / self.name
        self.disk, self.data = self.home / "disk", self.home / "disk/data"
        self.disk.mkdir(parents=True)
        run("truncate", "-s", "2G", self.home / "image")
        run("mkfs.ext4", "-q", "-m", "0", self.home / "image")
        run("mount", "-o", "loop", self.home / "image", self.disk)
        run("ip", "netns", "add", self.name)
        run("ip", "link", "add", self.name, "master", "lan", "up", "type", "veth", "peer", "eth0", "netns", self.name)
        for words in (f"address add {self.address}/24 dev eth0", "link set eth0 up", "link set lo up"):
            run("ip", "-n", self.name, *words.split())
        for name, text in site.secrets.items():
            write_secret(self.home / name, text)

    def command(self, verb):
        settings = {
            "node": {"name": self.name, "zone": self.zone, "data": str(self.data)},
            "admin": {"listen": "0.0.0.0:7331", "token": TOKEN},
            "s3": {"trusted_proxies": [f"{NETWORK}.254"]},
            "tls": {
                "cert": f"{self.site.directory}/tls/cert.pem",
                "key": f"{self.site.directory}/tls/key.pem",
                "reload": "1s",
            },
            "peer": {
                "advertise": f"{self.address}:7332",
                "secret_file": f"{self.home}/cluster",
                "seeds": [f"{machine.address}:7332" for machine in self.site.members],
            },
            "root": {"access_key": "root", "secret_key_file": f"{self.home}/root"},
            "tuning": {"disk_reserve": "256MiB"},
        }
        (self.home / "triolet.yaml").write_text(json.dumps(settings))
        return ["ip", "netns", "exec", self.name, BINARY, verb, "--config", self.home / "triolet.yaml"]

    def start(self):
        with open(self.home / "log", "ab") as log:
            self.process = subprocess.Popen(self.command("serve"), stdout=log, stderr=log)

    def stop(self, how=signal.SIGTERM):
        self.process.send_signal(how)
        self.process.wait()

    def wait_until_ready(self):
        def health():
            return subprocess.run(
                [BINARY, "health", "--admin", f"{self.address}:7331"], capture_output=True, text=True
            ).stdout

        wait_until(lambda: health() == "ready\n", f"{self.name} is ready")

    def cut_power(self):
        descriptor = os.open(self.disk, os.O_RDONLY)
        fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("I", NOLOGFLUSH))
        os.close(descriptor)
        self.process.kill()


class Clients:
    """Threads that each write, copy, delete, list and read their own keys, and know what these may contain."""

    def __init__(self, secret):
        # By key, the seeds of possible contents; None stands for no object.
        self.possible = {}
        self.errors, self.requests, self.wrong = [], 0, set()
        self.generation, self.is_over = 0, False
        self.turns = [threading.Lock() for _ in range(4)]
        self.sign_with(secret)

    def sign_with(self, secret):
        config = Config(retries={"total_max_attempts": 1}, s3={"addressing_style": "path"})
        self.s3 = boto3.client(
            "s3",
            "us-east-1",
            endpoint_url="http://127.0.0.1:7330",
            aws_access_key_id="root",
            aws_secret_access_key=secret,
            config=config,
        )

    @staticmethod
    def body(seed):
        return None if seed is None else content(seed, (100, 5_000, 60_000)[seed % 3])

    def write(self, key, seeds, request):
        self.possible[key] = self.possible.get(key, {None}) | seeds
        request(Bucket=BUCKET, Key=key)
        self.possible[key] = seeds

    def put(self, key):
        seed = random.getrandbits(40)
        self.write(key, {seed}, lambda **name: self.s3.put_object(**name, Body=self.body(seed)))

    def read(self, key):
        try:
            found = self.s3.get_object(Bucket=BUCKET, Key=key)["Body"].read()
        except self.s3.exceptions.NoSuchKey:
            found = None
        self.check(key, found)

    def check(self, key, found):
        if all(self.body(seed) != found for seed in self.possible.get(key, {None})):
            self.wrong.add(key)

    def work(self, number):
        while not self.is_over:
            time.sleep(0.01)
            with self.turns[number]:
                key, other = (f"{self.generation}/{number}/{random.randrange(40)}" for _ in range(2))
                choice = random.random()
                self.requests += 1
                try:
                    if choice < 0.4:
                        self.put(key)
                    elif choice < 0.55 and key != other and None not in self.possible.get(other, {None}):
                        self.write(
                            key,
                            self.possible[other],
                            lambda **name: self.s3.copy_object(**name, CopySource=f"{BUCKET}/{other}"),
                        )
                    elif 0.55 <= choice < 0.65:
                        self.write(key, {None}, self.s3.delete_object)
                    elif 0.65 <= choice < 0.7:
                        self.s3.list_objects_v2(Bucket=BUCKET, MaxKeys=50)
                    else:
                        self.read(key)
                except (BotoCoreError, ClientError) as error:
                    self.errors.append(error)

    @contextlib.contextmanager
    def paused(self):
        with contextlib.ExitStack() as stack:
            for turn in self.turns:
                stack.enter_context(turn)
            yield

    def begin_generation(self):
        """Leaves the present keys as they are from now on."""
        with self.paused():
            self.generation += 1

    def forget_generation(self):
        """Gives up the keys that `triolet recover` says may be missing."""
        with self.paused():
            self.possible = {
                key: seeds for key, seeds in self.possible.items() if not key.startswith(f"{self.generation}/")
            }
            self.generation += 1

    def lost(self):
        with self.paused(), ThreadPoolExecutor(4) as pool:
            list(pool.map(self.read, self.possible))
            lost, self.wrong = self.wrong, set()
        return lost


class Site:
    """The steps of the year are the methods in `STEPS`."""

    def __init__(self, directory):
        self.directory = directory
        self.secrets = {"cluster": "the first cluster secret", "root": "the first root secret", "token": TOKEN}
        Path("/run/netns").mkdir(exist_ok=True)
        run("mount", "-t", "tmpfs", "netns", "/run/netns")
        for words in ("link set lo up", "link add lan up type bridge", f"address add {NETWORK}.254/24 dev lan"):
            run("ip", *words.split())
        for name in ("tls", "next-tls"):
            run(BINARY, "dev-cert", "s3.example", "--directory", directory / name)
        (directory / "ca_certificates").write_text(
            "".join((directory / name / "ca.pem").read_text() for name in ("tls", "next-tls"))
        )
        servers = "".join(f"    server s{number} {NETWORK}.{number}:7330\n" for number in range(1, 7))
        (directory / "haproxy.cfg").write_text(HAPROXY.format(authorities=directory / "ca_certificates") + servers)
        self.members = [Machine(self, number, zone) for number, zone in enumerate("ABC", 1)]
        self.clients = Clients(self.secrets["root"])

    def triolet(self, *arguments, member=-1, codes=(0,)):
        machine = self.members[member]
        access = ["--admin", f"{machine.address}:7331", "--token-file", machine.home / "token"]
        return run(BINARY, *arguments, *access, codes=codes)

    def start_all(self):
        for machine in self.members:
            machine.start()
        for machine in self.members:
            machine.wait_until_ready()

    def open_to_clients(self):
        with open(self.directory / "haproxy.log", "ab") as log:
            self.proxy = subprocess.Popen(
                ["/usr/sbin/haproxy", "-db", "-f", self.directory / "haproxy.cfg"], stderr=log
            )
        # Until its checks have found the addresses without a node.
        time.sleep(3)

    def start_new(self, number, zone):
        machine = Machine(self, number, zone)
        machine.start()
        wait_until(lambda: machine.address in self.triolet("layout", "add"), "the new node waits")
        return machine

    def load(self):
        self.start_all()
        self.open_to_clients()
        self.clients.s3.create_bucket(Bucket=BUCKET)
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(self.clients.put, [f"load/{number}" for number in range(300)]))
        for number in range(len(self.clients.turns)):
            threading.Thread(target=self.clients.work, args=(number,), daemon=True).start()

    def add_a_node(self):
        machine = self.start_new(4, "A")
        self.triolet("layout", "add", machine.name)
        self.members.append(machine)

    def set_a_zone(self):
        self.members[-1].zone = "D"
        self.triolet("layout", "set", "n4", "--zone", "D")

    def remove_a_node(self):
        self.triolet("layout", "remove", "n1", "--yes")
        self.members.pop(0).stop()
        self.triolet("layout", "forget", "n1")

    def replace_a_dead_machine(self):
        dead = self.members.pop(0)
        dead.stop(signal.SIGKILL)
        machine = self.start_new(5, dead.zone)
        self.triolet("layout", "replace", dead.name, machine.name)
        self.members.append(machine)

    def full_disk(self):
        machine = self.members[0]
        run("fallocate", "-l", shutil.disk_usage(machine.disk).free - (200 << 20), machine.disk / "filler")
        wait_until(lambda: "disk full" in (machine.home / "log").read_text(), "the full disk is logged")
        time.sleep(3)
        (machine.disk / "filler").unlink()
        # Beside clients a round may count their writes in flight as missing, and then exits with 3.
        assert "repair ended" in self.triolet("repair", "start", "--wait", "1m", codes=(0, 3))

    def rolling_restart(self):
        for machine in self.members:
            machine.stop()
            machine.start()
            machine.wait_until_ready()
            time.sleep(1)

    def cut_a_cable(self):
        run("ip", "link", "set", self.members[1].name, "nomaster")
        time.sleep(10)
        run("ip", "link", "set", self.members[1].name, "master", "lan")
        self.members[1].wait_until_ready()

    def power_cut_of_all(self):
        for machine in self.members:
            machine.cut_power()
        for machine in self.members:
            machine.process.wait()
            run("umount", machine.disk)
            run("mount", "-o", "loop", machine.home / "image", machine.disk)
        self.start_all()

    def rotate(self, kind, then=lambda: None):
        self.secrets[kind] = f"the second {kind} secret"
        for machine in self.members:
            (machine.home / kind).rename(machine.home / f"{kind}.previous")
            write_secret(machine.home / kind, self.secrets[kind])
        self.triolet("secret", "rotate", kind)
        time.sleep(1)
        with self.clients.paused():
            then()
        for machine in self.members:
            (machine.home / f"{kind}.previous").unlink()
        self.triolet("secret", "rotate", kind, "--force")

    def rotate_the_cluster_secret(self):
        self.rotate("cluster")

    def rotate_the_root_key(self):
        self.rotate("root", then=lambda: self.clients.sign_with(self.secrets["root"]))

    def new_certificate(self):
        def loads():
            return [(machine.home / "log").read_text().count("certificate loaded") for machine in self.members]

        before = loads()
        for name in ("cert.pem", "key.pem"):
            (self.directory / "next-tls" / name).rename(self.directory / "tls" / name)
        wait_until(lambda: all(now > then for now, then in zip(loads(), before)), "all nodes load the certificate")

    def new_address(self):
        machine = self.members[0]
        machine.stop()
        run("ip", "-n", machine.name, "address", "flush", "dev", "eth0")
        machine.address = f"{NETWORK}.6"
        run("ip", "-n", machine.name, "address", "add", f"{machine.address}/24", "dev", "eth0")
        machine.start()
        machine.wait_until_ready()
        self.triolet("layout", "set", machine.name, "--address", f"{machine.address}:7332")

    def copy_node_by_node(self):
        self.clients.begin_generation()
        for machine in self.members:
            machine.stop()
            run("cp", "-a", "--sparse=always", machine.data, machine.home / "backup")
            machine.start()
            machine.wait_until_ready()
            time.sleep(1)

    def recover(self, directories, code=0):
        self.proxy.kill()
        for machine in self.members:
            machine.stop(signal.SIGKILL)
            shutil.rmtree(machine.data, ignore_errors=True)
        for machine in self.members[1:]:
            machine.start()
        run(*self.members[0].command("recover"), "--accept-data-loss", "--from", *directories, codes=[code])
        self.members[0].start()
        self.members[0].wait_until_ready()
        self.clients.forget_generation()
        self.open_to_clients()

    def restore_from_the_copies(self):
        self.recover([machine.home / "backup" for machine in self.members])

    def lost_majority_and_salvage(self):
        self.clients.begin_generation()
        time.sleep(2)
        for machine in self.members:
            machine.stop(signal.SIGKILL)
        left, folder = self.directory / "left", self.directory / "salvaged"
        run("cp", "-a", "--sparse=always", self.members[-1].data, left)
        run(BINARY, "salvage", left, "--to", folder, codes=[3])
        for key in [key for key in self.clients.possible if not key.startswith(f"{self.clients.generation}/")]:
            file = folder / "objects" / BUCKET / key
            self.clients.check(key, file.read_bytes() if file.exists() else None)
        self.recover([left], code=3)

    WITHOUT_MAJORITY = [power_cut_of_all, restore_from_the_copies, lost_majority_and_salvage]
    STEPS = [
        load,
        add_a_node,
        set_a_zone,
        remove_a_node,
        replace_a_dead_machine,
        full_disk,
        rolling_restart,
        cut_a_cable,
        power_cut_of_all,
        rotate_the_cluster_secret,
        rotate_the_root_key,
        new_certificate,
        new_address,
        copy_node_by_node,
        restore_from_the_copies,
        lost_majority_and_salvage,
    ]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--steps", type=int, help="only the first steps")
    parser.add_argument(
        "--seed", type=int, default=random.getrandbits(30), help="of the clients' choices; random by default"
    )
    arguments = parser.parse_args()
    print(f"year: seed {arguments.seed}")
    random.seed(arguments.seed)
    steps = Site.STEPS[: arguments.steps]
    for name in ("AWS_CA_BUNDLE", "CURL_CA_BUNDLE"):
        os.environ.pop(name, None)
    directory = Path(tempfile.mkdtemp(prefix="triolet-year-"))
    print(
        f"logs are in {directory}\n\n| step | seconds | requests | client errors | lost |\n|---|---|---|---|---|",
        flush=True,
    )
    site, failures = Site(directory), 0
    clients = site.clients
    for step in steps:
        start = time.monotonic()
        step(site)
        seconds = time.monotonic() - start
        time.sleep(2)
        lost = clients.lost()
        errors, clients.errors, requests, clients.requests = clients.errors, [], clients.requests, 0
        is_excused = step in Site.WITHOUT_MAJORITY
        note = " (no majority)" if is_excused else ""
        print(
            f"| {step.__name__.replace('_', ' ')} | {seconds:.0f} | {requests} | {len(errors)}{note} | {len(lost)} |",
            flush=True,
        )
        for failure in sorted(lost)[:3] + ([] if is_excused else errors[:3]):
            print(f"  {failure}", file=sys.stderr)
            failures += 1
    clients.is_over = True
    if failures:
        sys.exit("chaos: the year has failed")
    print(f"chaos: {len(steps)} steps of the year, nothing lost")
    site.proxy.kill()
    for machine in site.members:
        machine.stop(signal.SIGKILL)
    for disk in directory.glob("*/disk"):
        run("umount", disk)
    shutil.rmtree(directory)


if __name__ == "__main__":
    main()
