"""Records data written by a release (`cluster/record-release`), so that tests can open it with later versions."""

import contextlib
import lzma
import subprocess
import tarfile
import tempfile
from pathlib import Path

from .cluster import QUICK, started, wait_until
from .dataset import write
from .ports import PortBlock

RELEASES = Path(__file__).resolve().parents[2] / "Tests/Support/Releases"
# The layout stores the nodes' addresses, so the ports must be the same whenever the data is opened. They are
# below the ports of other tests and of outgoing connections.
BASE_PORT = 17530
# Example credentials, not secret.
SECRETS = {
    "access_key": "EXAMPLEROOT",
    "secret_key": "example-secret-of-root",
    "peer_secret": "example-secret-of-the-nodes",
}


def release_ports():
    """Waits until no other test uses the ports of recorded data; returns a context manager that reserves them."""
    return contextlib.closing(wait_until(lambda: PortBlock.at(BASE_PORT), f"ports from {BASE_PORT} on are taken", 900))


def write_secrets(directory):
    for name, secret in SECRETS.items():
        file = Path(directory, name)
        file.touch(mode=0o600)
        file.write_text(secret)


def pack(directory, archive):
    """Packs data directories; preallocated space of volumes becomes holes."""
    names = [*SECRETS, "cluster.json", *sorted(path.name for path in directory.glob("n?"))]
    tar = subprocess.run(
        [
            "tar",
            "--create",
            "--sparse",
            "--hole-detection=raw",
            "--sort=name",
            "--owner=root:0",
            "--group=root:0",
            "--exclude=LOG*",
            "--exclude=log",
            "--exclude=triolet.yaml",
            "--directory",
            str(directory),
            *names,
        ],
        stdout=subprocess.PIPE,
        check=True,
    )
    archive.write_bytes(lzma.compress(tar.stdout, preset=9 | lzma.PRESET_EXTREME))


def unpack(version, directory):
    with tarfile.open(RELEASES / f"{version}.tar.xz") as archive:
        archive.extractall(directory)


def record(program, version):
    """Writes a small data set through three nodes, and packs their directories.

    VERSION.jsonl beside the archive lists what has to be read back."""
    archive = RELEASES / f"{version}.tar.xz"
    with release_ports(), tempfile.TemporaryDirectory() as directory:
        write_secrets(directory)
        options = {"base_port": BASE_PORT, "binary": program, "environment": QUICK}
        for cluster in started(directory, **options, keep_data=True):
            lines = write(cluster)
        RELEASES.mkdir(exist_ok=True)
        pack(Path(directory), archive)
    (RELEASES / f"{version}.jsonl").write_text("".join(line + "\n" for line in lines))
    print(f"{archive}: {archive.stat().st_size} bytes")
