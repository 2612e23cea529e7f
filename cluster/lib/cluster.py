"""Runs a cluster of real node processes with `triolet cluster`, for the tests of this directory."""

import contextlib
import hashlib
import http.client
import json
import os
import random
import re
import shutil
import subprocess
import time
from pathlib import Path

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

from .admin import AdminPort
from .ports import PortBlock

REPOSITORY = Path(__file__).resolve().parents[2]
BINARY = os.environ.get("TEST_BINARY", str(REPOSITORY / ".build/release/triolet"))
# A wait of so many seconds counts as a hang, however busy the machine is.
HANG_SECONDS = 120

# Short intervals, so that tests can check that deleted data is removed.
QUICK = {
    "TRIOLET_TUNING_RELEASE_GRACE": "1s",
    "TRIOLET_TUNING_COLLECTION_INTERVAL": "1s",
    "TRIOLET_TUNING_ORPHAN_INTERVAL": "1s",
    "TRIOLET_TUNING_ORPHAN_AGE": "10s",
}
# No background work that would change metrics during a test.
QUIET = {
    "TRIOLET_TUNING_COLLECTION_INTERVAL": "1h",
    "TRIOLET_TUNING_ORPHAN_INTERVAL": "24h",
    "TRIOLET_TUNING_REPAIR_INTERVAL": "168h",
}


class Cluster(AdminPort):
    """Nodes are numbered from 1, as on the command line."""

    def __init__(self, directory, nodes=3, environment=None, base_port=None, binary=BINARY, websites=False):
        self.directory = Path(directory)
        self.nodes = nodes
        # A caller that names the base port has reserved it.
        self.ports = None if base_port else PortBlock.reserve()
        self.base_port = base_port or self.ports.base
        self.binary = binary
        # Whether `up` opens the port of web sites on each node.
        self.websites = websites
        self.environment = environment or {}
        # Nodes started with `triolet serve` instead of `triolet cluster`.
        self.served = {}
        # The directories of `node.disks` by node; only `serve` passes them.
        self.disks = {}
        # Further variables by node; only `serve` passes them.
        self.node_environment = {}
        # The results of `triolet env` by client and node, for which a test may ask hundreds of times.
        # A command that may change the root key or an address discards them.
        self.client_settings = {}

    # Processes

    def variables(self):
        own = {name: value for name, value in os.environ.items() if "TRIOLET_" not in name}
        return own | self.environment

    def run(self, *arguments, check=True, timeout=150):
        if "secret" in arguments or not {"env", "--admin"} & set(arguments):
            self.client_settings = {}
        result = subprocess.run(
            [self.binary, *arguments],
            env=self.variables(),
            capture_output=True,
            text=True,
            timeout=timeout,
        )
        if check and result.returncode != 0:
            raise AssertionError(f"triolet {' '.join(arguments)}: {result.stdout}{result.stderr}")
        return result

    def cluster(self, verb, *arguments, check=True):
        return self.run("cluster", verb, *arguments, "--directory", str(self.directory), check=check)

    def up(self):
        websites = ["--websites"] if self.websites else []
        self.cluster("up", "--nodes", str(self.nodes), "--base-port", str(self.base_port), *websites)

    def down(self):
        for node in list(self.served):
            self.kill(node)
        self.cluster("down")

    def kill(self, node):
        process = self.served.pop(node, None)
        if process is None:
            self.cluster("kill", str(node))
        else:
            process.kill()
            process.wait()

    def restart(self, node):
        self.cluster("restart", str(node))

    def serve(self, node):
        """Starts a stopped node without waiting for it."""
        self.client_settings = {}
        settings = self.directory / f"n{node}" / "triolet.yaml"
        variables = self.variables() | self.node_environment.get(node, {})
        if self.binary == BINARY:
            # The console would take its default port, which the demo needs. Release 0.2.0 has no console.
            variables.setdefault("TRIOLET_CONSOLE_LISTEN", "none")
            variables.setdefault("TRIOLET_NODE_DISK_WAIT", "0s")
        if node in self.disks:
            variables["TRIOLET_NODE_DISKS"] = ",".join(map(str, self.disks[node]))
        with open(self.directory / f"n{node}" / "log", "ab") as log:
            self.served[node] = subprocess.Popen(
                [self.binary, "serve", "--config", str(settings)],
                env=variables,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        return self.served[node]

    def configure(self, node, seeds=None):
        """Writes the settings of a further node, whose seeds are node 1 or `seeds`; returns their file."""
        directory = self.directory / f"n{node}"
        directory.mkdir(exist_ok=True)
        text = (
            (self.directory / "n1/triolet.yaml").read_text().replace(": n1", f": n{node}").replace("/n1/", f"/n{node}/")
        )
        for offset in range(3):
            text = text.replace(f':{self.base_port + offset}"', f':{self.base_port + 10 * (node - 1) + offset}"')
        addresses = ", ".join(f'"127.0.0.1:{self.peer_port(seed)}"' for seed in seeds or [1])
        (directory / "triolet.yaml").write_text(re.sub(r"seeds: .*", f"seeds: [{addresses}]", text))
        return directory / "triolet.yaml"

    def add_waiting(self, node):
        """Starts a further node, which waits to be added."""
        self.configure(node)
        self.serve(node)
        wait_until(lambda: "not a member" in (self.readiness(node) or ""), "the new node does not wait")

    def command(self, *arguments, node=1, check=True):
        """Runs a command with the admin port of a node."""
        return self.run(*arguments, "--admin", f"127.0.0.1:{self.base_port + 10 * (node - 1) + 1}", check=check)

    def may_stop(self, node=1):
        return self.command("may-stop", node=node, check=False).returncode == 0

    def status(self, node=1):
        return json.loads(self.admin(node, "/v1/status"))

    def wait_for_keys(self):
        """Waits until all keys of encryption of a new cluster are current."""
        wait_until(
            lambda: {key["state"] for key in self.status().get("encryption_keys") or []} == {"current"},
            "a key of encryption is not current",
        )

    def data(self, node):
        return self.directory / f"n{node}" / "data"

    def pid(self, node):
        if node in self.served:
            return self.served[node].pid
        return int((self.directory / f"n{node}" / "pid").read_text().split()[0])

    def process(self, node):
        """The `/proc` directory of a node's process."""
        return Path(f"/proc/{self.pid(node)}")

    def memory(self, node, field="VmHWM"):
        """Memory of a node's process in bytes; VmHWM is the peak."""
        for line in (self.process(node) / "status").read_text().splitlines():
            if line.startswith(field + ":"):
                return int(line.split()[1]) * 1024
        raise AssertionError(f"no {field}")

    def log(self, node):
        """The node's log lines as dictionaries."""
        # The node may still be writing the last line.
        lines = (self.directory / f"n{node}" / "log").read_text().split("\n")[:-1]
        return [json.loads(line) for line in lines if line.startswith("{")]

    # Ports

    def host(self, node):
        return f"127.0.0.1:{self.base_port + 10 * (node - 1)}"

    def endpoint(self, node):
        return f"http://{self.host(node)}"

    def peer_port(self, node):
        return self.base_port + 10 * (node - 1) + 2

    def website_port(self, node):
        return self.base_port + 10 * (node - 1) + 4

    def visit(self, host, path="/", node=1, method="GET", **headers):
        """Requests a path, exactly as given, from a web site; returns the response with its content as `body`."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.website_port(node), timeout=60)) as link:
            link.request(method, path, headers={"Host": host} | {n.replace("_", "-"): v for n, v in headers.items()})
            response = link.getresponse()
            response.body = response.read()
            return response

    # Waiting

    def wait_for_steps(self, worker, count):
        """Waits until a background job of every node has finished `count` further steps."""

        def steps(node):
            return self.node_total(node, "triolet_worker_steps_total", worker=worker)

        goals = {node: steps(node) + count for node in range(1, self.nodes + 1)}
        wait_until(lambda: all(steps(node) >= goal for node, goal in goals.items()), f"{worker} makes no progress")

    def wait_until_healthy(self):
        """Waits until the status of every node is `ok`."""
        nodes = range(1, self.nodes + 1)
        wait_until(lambda: all(self.status(node)["health"] == "ok" for node in nodes), "the cluster is not healthy")

    def wait_until_replicated(self):
        """Waits for the third replicas of chunks, which may be written after the response to a PUT.

        The cluster must have three nodes, and only replicated content of the class STANDARD."""
        wait_until(
            lambda: len({self.node_total(node, "triolet_chunks_stored") for node in (1, 2, 3)}) == 1,
            "a node lacks chunks",
        )

    def wait_until_writable(self, bucket):
        """Waits until each node stores the key `probe`, after nodes were paused or down."""
        clients = [self.s3(node, attempts=1) for node in range(1, self.nodes + 1)]
        wait_until(
            lambda: not any(code(s3.put_object, Bucket=bucket, Key="probe", Body=b"x") for s3 in clients),
            "the cluster does not recover",
        )

    # Clients

    def keys(self):
        text = self.cluster_env("aws", 1)
        return dict(re.findall(r"export (\w+)=(\S+)", text))

    def cluster_env(self, client, node):
        known = self.client_settings
        if (client, node) not in known:
            known[client, node] = self.run("env", "--for", client, f"--node={node}", f"--directory={self.directory}")
        return known[client, node].stdout

    def s3(self, node, attempts=2, access_key=None, secret_key=None, authority=None, endpoint=None, **config):
        """A boto3 client of one node; `attempts` includes the first one.

        `authority` is the file of a CA certificate; with it the client uses TLS. `endpoint` is that of a proxy."""
        keys = self.keys()
        return boto3.client(
            "s3",
            endpoint_url=endpoint or (f"https://{self.host(node)}" if authority else self.endpoint(node)),
            verify=str(authority) if authority else None,
            aws_access_key_id=access_key or keys["AWS_ACCESS_KEY_ID"],
            aws_secret_access_key=secret_key or keys["AWS_SECRET_ACCESS_KEY"],
            region_name=keys["AWS_DEFAULT_REGION"],
            config=Config(
                s3={"addressing_style": "path"},
                retries={"total_max_attempts": attempts, "mode": "standard"},
                max_pool_connections=32,
                **({"connect_timeout": 5, "read_timeout": 60} | config),
            ),
        )

    def user(self, name, node=1):
        """Creates a user without any grant; returns its client, which does not retry, and its id."""
        new = self.set_up("POST", "/keys", {"user": name})
        return self.s3(node, 1, new["key"]["id"], new["secret_key"]), new["key"]["user"]["id"]


@contextlib.contextmanager
def small_disks(cluster, size, nodes=None):
    """Runs a cluster whose nodes, or some, each have a file system of their own, such as "100m"."""
    mounted = []
    try:
        for node in nodes or range(1, cluster.nodes + 1):
            cluster.data(node).mkdir(parents=True)
            subprocess.run(
                ["mount", "-t", "tmpfs", "-o", f"size={size},mode=700", "none", cluster.data(node)], check=True
            )
            mounted.append(cluster.data(node))
        cluster.up()
        yield cluster
    finally:
        if (cluster.directory / "cluster.json").exists():
            cluster.down()
        for path in mounted:
            subprocess.run(["umount", "--lazy", path], check=True)


def code(call, **parameters):
    """The error code that a call of boto3 is answered with; None for a success."""
    try:
        call(**parameters)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return None


def create_bucket_with_acls(s3, bucket, **options):
    """Creates a bucket in which ACLs count, as in those of older releases."""
    s3.create_bucket(Bucket=bucket, **options)
    enable_acls(s3, bucket)


def enable_acls(s3, bucket):
    s3.delete_bucket_ownership_controls(Bucket=bucket)
    s3.delete_public_access_block(Bucket=bucket)


def started(directory, keep_data=False, **options):
    """Yields a running cluster; for fixtures. Afterwards it is stopped and its data is deleted; the logs stay."""
    cluster = Cluster(directory, **options)
    try:
        cluster.up()
        yield cluster
    finally:
        if (cluster.directory / "cluster.json").exists():
            cluster.down()
        if not keep_data:
            for data in cluster.directory.glob("n*/data"):
                shutil.rmtree(data, ignore_errors=True)


def new_key(file, name="default"):
    """Adds a cluster key to a file; returns its path."""
    subprocess.run([BINARY, "encryption", "new-key", file, "--name", name], check=True, capture_output=True)
    return str(file)


def wait_until(condition, what, within=HANG_SECONDS):
    """Polls until `condition` is true, and returns its result. `within` seconds only end a test that would hang."""
    started = time.monotonic()
    while not (result := condition()):
        waited = time.monotonic() - started
        assert waited < within, what
        # Frequent polls during a long wait would take processor time from the nodes.
        time.sleep(min(0.02 + waited / 10, 0.5))
    return result


def content(seed, size):
    """Deterministic bytes for a seed; half of them are compressible."""
    noise = random.Random(seed).randbytes(size // 2)
    text = f"object {seed} of {size} bytes. ".encode()
    rest = size - len(noise)
    return noise + (text * (rest // len(text) + 1))[:rest]


def digest(data):
    return hashlib.sha256(data).hexdigest()
