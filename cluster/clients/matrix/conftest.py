"""Fixtures of the client matrix."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from lib.cluster import BINARY, new_key, started
from lib.identities import server
from other_stores import MINIO_VERSION, from_conda, minio_variables
from store import Store


@pytest.fixture(scope="package")
def secure_cluster(tmp_path_factory):
    """Three nodes with TLS, a certificate of a private CA, and a key for encryption at rest."""
    files = tmp_path_factory.mktemp("authority")
    command = [BINARY, "dev-cert", "--directory", str(files)]
    subprocess.run(command, check=True, capture_output=True)
    environment = {
        "TRIOLET_TLS_CERT": str(files / "cert.pem"),
        "TRIOLET_TLS_KEY": str(files / "key.pem"),
        "TRIOLET_ENCRYPTION_KEY_FILE": new_key(files / "keys"),
    }
    for cluster in started(tmp_path_factory.mktemp("secure"), environment=environment):
        cluster.authority = files / "ca.pem"
        cluster.wait_for_keys()
        yield cluster


@pytest.fixture(autouse=True, scope="session")
def no_configuration_of_the_user(tmp_path_factory):
    for name in list(os.environ):
        if name.startswith(("ANSIBLE_", "AWS_", "MC_", "RCLONE_", "RESTIC_", "S3_", "TF_")):
            del os.environ[name]
    os.environ["AWS_CONFIG_FILE"] = os.environ["AWS_SHARED_CREDENTIALS_FILE"] = os.devnull


@pytest.fixture
def store(request, record_property):
    """The cluster over HTTP or HTTPS, by the test's parameter."""
    scheme = getattr(request, "param", "http")
    cluster = request.getfixturevalue("secure_cluster" if scheme == "https" else "cluster")
    name = re.sub("[^a-z0-9]+", "-", request.node.name.removeprefix("test_").lower()).strip("-")
    authority = cluster.authority if scheme == "https" else None
    store = Store(cluster, name[:40], record_property, authority)
    yield store
    store.remove_buckets()


def installed(name):
    """The path of a program installed by pip or by the system."""
    own = Path(sys.executable).parent / name
    found = str(own) if own.exists() else shutil.which(name)
    if found is None:
        pytest.skip(f"{name} is not installed")
    return found


@pytest.fixture
def program():
    return installed


@pytest.fixture
def start_minio():
    """Returns a context that runs a MinIO with the key admin:password in a folder. It comes from conda-forge."""
    if not shutil.which("micromamba"):
        pytest.skip("micromamba is not installed")

    def start(folder, port=None, version=MINIO_VERSION, **more):
        folder.mkdir(exist_ok=True)
        variables = minio_variables("admin", "password") | {"HOME": folder, "MINIO_KMS_SECRET_KEY": f"key:{'A' * 43}="}
        command = ["env", *(f"{name}={value}" for name, value in (variables | more).items())]
        command += [from_conda(f"minio-server={version}", "minio"), "server", folder / "drive", "--address"]
        return server(lambda port: [*command, f"127.0.0.1:{port}"], "/minio/health/cluster", folder, port)

    return start


@pytest.fixture
def minio(start_minio, tmp_path):
    """The endpoint of a MinIO."""
    with start_minio(tmp_path) as origin:
        yield origin


@pytest.fixture
def start_triolet():
    """Returns a context like that of `start_minio`, for `triolet server`; its admin port is the next one."""

    def start(folder, **more):
        def command(port):
            variables = {
                "MINIO_ROOT_USER": "admin",
                "MINIO_ROOT_PASSWORD": "password",
                "TRIOLET_CONSOLE_LISTEN": "none",
            }
            variables |= {
                "TRIOLET_ADMIN_LISTEN": f"127.0.0.1:{port + 1}",
                "TRIOLET_PEER_LISTEN": f"127.0.0.1:{port + 2}",
            }
            words = [f"{name}={value}" for name, value in (variables | more).items()]
            return ["env", *words, BINARY, "server", folder / "data", "--address", f"127.0.0.1:{port}"]

        folder.mkdir(exist_ok=True)
        return server(command, "/minio/health/ready", folder)

    return start
