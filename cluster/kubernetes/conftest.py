"""Releases of the chart in the Kubernetes that kubectl and helm reach, each in a namespace of its own: `cluster/test kubernetes`."""

import contextlib
import json
import os
import secrets
import subprocess
import time
from pathlib import Path

import pytest
from lib.cluster import REPOSITORY, wait_until

IMAGE = os.environ.get("KUBERNETES_IMAGE", "localhost/triolet:latest")
CLIENTS = 4


class Release:
    """The release `triolet`, whose Service has that name, too. Its namespace enforces the restricted Pod Security profile."""

    def __init__(self):
        self.namespace = f"triolet-test-{secrets.token_hex(3)}"
        self.endpoint = "http://triolet:7330"
        self.kubectl("create", "namespace", self.namespace)
        self.kubectl("label", "namespace", self.namespace, "pod-security.kubernetes.io/enforce=restricted")

    def run(self, program, *arguments, check=True, **options):
        done = subprocess.run(
            [program, "--namespace", self.namespace, *arguments],
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            **options,
        )
        assert not check or done.returncode == 0, f"{program} {' '.join(arguments)}:\n{done.stdout}"
        return done

    def kubectl(self, *arguments, **options):
        return self.run("kubectl", *arguments, **options).stdout

    def install(self, *values, identities=None):
        repository, tag = IMAGE.rsplit(":", 1)
        values = [
            f"image.repository={repository}",
            f"image.tag={tag}",
            "buckets={data}",
            "persistence.size=2Gi",
            # This Kubernetes may have one machine.
            "antiAffinity=preferred",
            *values,
        ]
        return self.run(
            "helm",
            "install",
            "triolet",
            str(REPOSITORY / "deploy/helm"),
            "--wait",
            f"--set-json=identities={json.dumps(identities or {})}",
            *(f"--set={value}" for value in values),
        ).stdout

    def upgrade(self, *values, emptied=(), check=True):
        command = ["upgrade", "triolet", str(REPOSITORY / "deploy/helm"), "--reuse-values", "--wait", "--timeout=10m"]
        command += [f"--set-json={name}=[]" for name in emptied]
        return self.run("helm", *command, *(f"--set={value}" for value in values), check=check)

    def triolet(self, *arguments):
        return self.kubectl("exec", "triolet-0", "--", "triolet", *arguments)

    def members(self):
        """The ids of the members by name, if the cluster is healthy."""
        done = self.run("kubectl", "exec", "triolet-0", "--", "triolet", "status", "--json", check=False)
        status = json.loads(done.stdout) if done.returncode == 0 else None
        is_stable = status and all(node["layout"]["state"] == "member" for node in status["nodes"])
        return {node["layout"]["name"]: node["layout"]["id"] for node in status["nodes"]} if is_stable else {}

    def pods(self):
        """By name, the id of each node's pod and the restarts of its container."""
        pods = json.loads(self.kubectl("get", "pods", "--selector=app.kubernetes.io/component=node", "--output=json"))[
            "items"
        ]
        return {
            pod["metadata"]["name"]: (
                pod["metadata"]["uid"],
                sum(status["restartCount"] for status in pod["status"].get("containerStatuses", [])),
            )
            for pod in pods
        }

    def start_client_pod(self, secret="triolet"):
        container = {
            "name": "clients",
            "image": IMAGE,
            "imagePullPolicy": "IfNotPresent",
            "command": ["sleep", "infinity"],
            "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
            "volumeMounts": [{"name": "work", "mountPath": "/work"}, {"name": "secrets", "mountPath": "/secrets"}],
        }
        self.kubectl(
            "create",
            "--filename=-",
            input=json.dumps(
                {
                    "apiVersion": "v1",
                    "kind": "Pod",
                    "metadata": {"name": "clients"},
                    "spec": {
                        "containers": [container],
                        "terminationGracePeriodSeconds": 0,
                        "securityContext": {
                            "runAsNonRoot": True,
                            "runAsUser": 7330,
                            "seccompProfile": {"type": "RuntimeDefault"},
                        },
                        "volumes": [
                            {"name": "work", "emptyDir": {}},
                            {"name": "secrets", "secret": {"secretName": secret}},
                        ],
                    },
                }
            ),
        )
        self.kubectl("wait", "pod/clients", "--for=condition=Ready", "--timeout=5m")
        self.kubectl(
            "exec",
            "-i",
            "clients",
            "--",
            "sh",
            "-c",
            "cat >/work/client; touch /work/log",
            input=Path(__file__).with_name("client").read_text(),
        )

    def shell(self, script, **options):
        return self.kubectl("exec", "clients", "--", "bash", "-c", script, **options)

    @contextlib.contextmanager
    def load(self, title):
        """Runs the clients. Afterwards none of their requests may have failed, and no acknowledged object may be lost."""
        before, started = int(self.shell("rm -f /work/stop; wc -l </work/log")), time.monotonic()
        script = f"for number in $(seq {CLIENTS}); do bash /work/client {self.endpoint} run $number & done; wait"
        clients = subprocess.Popen(
            ["kubectl", "--namespace", self.namespace, "exec", "clients", "--", "bash", "-c", script]
        )
        try:
            wait_until(lambda: int(self.shell("wc -l </work/log")) > before, "the clients do not start")
            yield
        finally:
            self.shell("touch /work/stop")
            clients.wait()
        lines = self.shell("cat /work/log").splitlines()[before:]
        failed = [line for line in lines if line.split()[2:4] != ["200", "0"]]
        *lost, count = self.shell(f"bash /work/client {self.endpoint} verify").splitlines()
        print(
            f"\n{title}: {len(failed)} of {len(lines)} requests failed in {time.monotonic() - started:.0f} s; {len(lost)} of {count} objects lost"
        )
        assert failed == [] and lost == [] and int(count) > 0

    def delete(self):
        self.run("helm", "uninstall", "triolet", "--wait", "--cascade=foreground", "--timeout=2m", check=False)
        self.kubectl("delete", "namespace", self.namespace, "--timeout=2m")


@pytest.fixture
def empty():
    """A namespace without a release."""
    release = Release()
    yield release
    release.delete()


@pytest.fixture(scope="module")
def three():
    """Three pods and the pod of the clients; a test leaves them healthy."""
    release = Release()
    started = time.monotonic()
    release.install()
    release.kubectl(
        "exec",
        "triolet-0",
        "--",
        "sh",
        "-c",
        """curl --fail --silent --aws-sigv4 aws:amz:local:s3 --data-binary first -X PUT \
        --user "root:$(cat /secrets/root-secret-key)" http://triolet:7330/data/first""",
    )
    print(f"\nhelm install --wait to the first object: {time.monotonic() - started:.1f} s")
    release.start_client_pod()
    yield release
    release.delete()
