"""Users, policies and sessions of a cluster, and a real issuer of tokens."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import uuid
from functools import cached_property
from pathlib import Path
from urllib.parse import quote

import boto3
import urllib3
from botocore import UNSIGNED
from botocore.config import Config

from .cluster import wait_until
from .fast import FastClient
from .ports import PortBlock

PROGRAMS = Path(sys.executable).parent
# With this placeholder AssumeRole names no role.
NO_ROLE = "arn:xxx:xxx:xxx:xxxx"


def unique(prefix):
    return prefix + uuid.uuid4().hex[:12]


def allow(actions, *paths, **more):
    """A statement; a path is `BUCKET` or `BUCKET/KEY`, and none stands for all."""
    return {"Effect": "Allow", "Action": actions, "Resource": [f"arn:aws:s3:::{path}" for path in paths or "*"]} | more


def deny(actions, *paths, **more):
    return allow(actions, *paths, Effect="Deny", **more)


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def policy_file(cluster, *statements):
    path = cluster.directory / unique("policy")
    path.write_text(policy(*statements))
    return str(path)


def new_policy(cluster, *statements, name=None):
    """Stores a policy, or replaces the one with this name; returns the name."""
    name = name or unique("policy")
    cluster.set_up("PUT", "/identities", {"policies": [{"name": name, "document": policy(*statements)}]})
    return name


def role_arn(name):
    return f"arn:aws:iam::000000000000:role/{name}"


class Key:
    """The clients of a permanent or temporary key, or of none. They use the last node, and commands use the first."""

    def __init__(self, cluster, access_key=None, secret_key=None, token=None):
        self.cluster, self.access_key, self.secret_key, self.token = cluster, access_key, secret_key, token
        self.host = cluster.host(cluster.nodes)

    @classmethod
    def root(cls, cluster):
        keys = cluster.keys()
        return cls(cluster, keys["AWS_ACCESS_KEY_ID"], keys["AWS_SECRET_ACCESS_KEY"])

    @classmethod
    def create(cls, cluster, user=None, *options, policies=()):
        """Creates a key, by default of a new user; `name` and `id` of the result are those of the user."""
        user = user or unique("user")
        if options:
            new = json.loads(cluster.command("key", "create", "--user", user, "--json", *options).stdout)
        else:
            new = cluster.set_up("POST", "/keys", {"user": user})
        if policies:
            cluster.set_up("PATCH", f"/identities/users/{quote(user, safe='')}", {"attach": list(policies)})
        key = cls(cluster, new["key"]["id"], new["secret_key"])
        key.name, key.id = user, new["key"]["user"]["id"]
        return key

    @classmethod
    def of_token(cls, cluster, role, token, **more):
        call = cls(cluster).sts.assume_role_with_web_identity
        return cls.issued(cluster, call(RoleArn=role_arn(role), RoleSessionName="test", WebIdentityToken=token, **more))

    @classmethod
    def issued(cls, cluster, answer):
        return cls(
            cluster, *(answer["Credentials"][name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken"))
        )

    def session(self, *statements):
        more = {"Policy": policy(*statements)} if statements else {}
        return self.issued(self.cluster, self.sts.assume_role(RoleArn=NO_ROLE, RoleSessionName="test", **more))

    def client(self, service, host, signature):
        config = Config(signature_version=signature if self.access_key else UNSIGNED, retries={"total_max_attempts": 1})
        keys = {"aws_access_key_id": self.access_key, "aws_secret_access_key": self.secret_key}
        return boto3.client(
            service, "local", endpoint_url=f"http://{host}", aws_session_token=self.token, config=config, **keys
        )

    @cached_property
    def s3(self):
        return self.client("s3", self.host, "s3v4")

    @cached_property
    def sts(self):
        """This client uses the first node, so another one checks the keys that it gets."""
        return self.client("sts", self.cluster.host(1), "v4")

    @property
    def variables(self):
        return {
            "AWS_ACCESS_KEY_ID": self.access_key,
            "AWS_SECRET_ACCESS_KEY": self.secret_key,
            "AWS_SESSION_TOKEN": self.token or "",
            "AWS_DEFAULT_REGION": "local",
            "AWS_ENDPOINT_URL": f"http://{self.host}",
        }

    def request(self, *arguments, **options):
        """Sends what boto3 cannot send, and returns the body."""
        with contextlib.closing(FastClient(self.host, self.variables)) as client:
            return client.request(*arguments, **options).decode()


@contextlib.contextmanager
def running(command, is_ready, **options):
    """Starts a program, waits until it is ready, and kills it with its children at the end."""
    process = subprocess.Popen(command, start_new_session=True, **options)

    def is_up():
        assert process.poll() is None, f"{command[0]} has exited"
        return is_ready()

    try:
        wait_until(is_up, f"{command[0]} does not start")
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


@contextlib.contextmanager
def server(command, path, directory, port=None):
    """Runs `command(port)` until `path` answers, and yields its origin. Without `port` it takes a free one."""

    def answers():
        with contextlib.suppress(urllib3.exceptions.HTTPError):
            return urllib3.request("GET", origin + path, retries=False).status == 200

    with contextlib.closing(PortBlock.reserve()) as ports, open(directory / "server.log", "a") as log:
        port = port or ports.base
        origin = f"http://127.0.0.1:{port}"
        with running(command(port), answers, stdout=log, stderr=log):
            yield origin


class OpenBao:
    """OpenBao with one user, whose `entity` is the subject of its tokens."""

    def __init__(self, origin):
        self.origin, self.issuer = origin, f"{origin}/v1/identity/oidc"
        self.call("sys/auth/userpass", type="userpass")
        self.call("sys/policy/tokens", policy='path "identity/oidc/token/*" { capabilities = ["read"] }')
        self.call("auth/userpass/users/ci", password="password", policies="tokens")
        login = self.call("auth/userpass/login/ci", password="password")["auth"]
        self.user_token, self.entity = login["client_token"], login["entity_id"]

    @classmethod
    @contextlib.contextmanager
    def started(cls, directory):
        options = [PROGRAMS / "bao", "server", "-dev", "-dev-root-token-id=root", "-dev-no-store-token"]
        with server(
            lambda port: [*options, f"-dev-listen-address=127.0.0.1:{port}"], "/v1/sys/health", directory
        ) as origin:
            # The port answers before the root token has its name.
            wait_until(lambda: "Root Token" in (directory / "server.log").read_text(), "OpenBao does not start")
            yield cls(origin)

    def call(self, path, token="root", **body):
        answer = urllib3.request(
            "POST" if body else "GET", f"{self.origin}/v1/{path}", json=body or None, headers={"X-Vault-Token": token}
        )
        assert answer.status < 300, answer.data
        return answer.data and answer.json()

    def token(self, audience, algorithm="RS256"):
        self.call(f"identity/oidc/key/{algorithm}", algorithm=algorithm, allowed_client_ids="*")
        self.call(f"identity/oidc/role/{algorithm}", key=algorithm, client_id=audience)
        return self.call(f"identity/oidc/token/{algorithm}", self.user_token)["data"]["token"]
