"""Runs the Debian package in a root file system of its own, and the container images with podman.

`cluster/test packages` builds them before. Ports are below those of other tests.
"""

import os
import re
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

import boto3
import pytest
from botocore.config import Config

REPOSITORY = Path(__file__).resolve().parents[2]
IMAGE = "localhost/triolet"

os.environ["CONTAINERS_CONF"] = str(Path(__file__).with_name("containers.conf"))
# Clients of localhost must not use a proxy's certificates.
for name in ("AWS_CA_BUNDLE", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE"):
    os.environ.pop(name, None)


def output(*command, **options):
    """The output of a command that must succeed; both streams are in the error otherwise."""
    done = subprocess.run(
        [str(word) for word in command],
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        **options,
    )
    assert done.returncode == 0, f"{command} ended with {done.returncode}:\n{done.stdout}"
    return done.stdout


def wait_until(condition, what, within=120):
    deadline = time.monotonic() + within
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.2)


def status(url):
    """The status of a response; 0 without one."""
    try:
        with urllib.request.urlopen(url, timeout=5) as response:
            return response.status
    except urllib.error.HTTPError as error:
        return error.code
    except OSError:
        return 0


def client(port, access_key, secret_key):
    return boto3.client(
        "s3",
        endpoint_url=f"http://127.0.0.1:{port}",
        region_name="local",
        aws_access_key_id=access_key,
        aws_secret_access_key=secret_key,
        config=Config(retries={"total_max_attempts": 3, "mode": "standard"}),
    )


class Container:
    """A container that is removed with its volumes."""

    def __init__(self, *arguments, options=(), image=IMAGE):
        command = ["podman", "run", "--detach", *options, image, *arguments]
        self.id = output(*command).split()[-1]

    def run(self, command):
        return output("podman", "exec", self.id, "sh", "-ec", command)

    def logs(self):
        return output("podman", "logs", self.id)

    def keys(self):
        """The generated root key, which the log must not have."""
        wait_until(lambda: "triolet env" in self.logs(), "the hint at the root key")
        shown = output("podman", "exec", self.id, "triolet", "env")
        keys = re.search(r"AWS_ACCESS_KEY_ID=(\S+)\s+export AWS_SECRET_ACCESS_KEY=(\S+)", shown).groups()
        assert keys[1] not in self.logs() and "#session" not in self.logs()
        return keys

    def remove(self):
        subprocess.run(["podman", "rm", "--force", "--time", "0", "--volumes", self.id], capture_output=True)


def take_down(project, **options):
    """Removes the containers, volumes and the network of a compose file."""
    subprocess.run(
        ["podman-compose", "--project-name", project, "down", "--volumes", "--timeout", "1"],
        capture_output=True,
        **options,
    )
    subprocess.run(["podman", "network", "rm", "--force", f"{project}_default"], capture_output=True)


@pytest.fixture
def run():
    """Starts containers for one test."""
    containers = []

    def start(*arguments, **options):
        containers.append(Container(*arguments, **options))
        return containers[-1]

    yield start
    for container in containers:
        container.remove()
