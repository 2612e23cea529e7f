#!/usr/bin/env python3
"""Records data written by a release, so that tests can open it with later versions.

    cluster/lib/releases.py PROGRAM
    cluster/lib/releases.py PROGRAM full-key

Starts three nodes of that program, writes a small data set (`dataset.py`), and packs their directories into
Tests/Support/Releases/VERSION.tar.xz. VERSION.jsonl beside it lists what has to be read back (`inventory.py`). Run it
once for each release, with the program that is released. It takes 12 minutes. `full-key` writes
VERSION.full-key.tar.xz instead: one key at the limits of release 0.1.0.
"""

import lzma
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from .cluster import QUICK, started
from .dataset import write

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


def pack(directory, archive):
    """Packs data directories; preallocated space of volumes becomes holes."""
    names = [*SECRETS, "cluster.json", *sorted(path.name for path in directory.glob("n?"))]
    tar = subprocess.run(
        [
            "tar", "--create", "--sparse", "--hole-detection=raw", "--sort=name", "--owner=root:0",
            "--group=root:0", "--exclude=LOG*", "--exclude=log", "--exclude=triolet.yaml",
            "--directory", str(directory), *names,
        ],
        stdout=subprocess.PIPE, check=True,
    )
    archive.write_bytes(lzma.compress(tar.stdout, preset=9 | lzma.PRESET_EXTREME))


def unpack(version, directory):
    with tarfile.open(RELEASES / f"{version}.tar.xz") as archive:
        archive.extractall(directory)


def write_full_key(cluster):
    """Writes 1,000 versions of `full/key`, the newest a delete marker, and opens 100 uploads of it."""
    s3, name = cluster.s3(1), {"Bucket": "full", "Key": "key"}
    s3.create_bucket(Bucket="full")
    s3.put_bucket_versioning(Bucket="full", VersioningConfiguration={"Status": "Enabled"})
    for _ in range(100):
        upload = s3.create_multipart_upload(**name)["UploadId"]
        s3.upload_part(**name, UploadId=upload, PartNumber=1, Body=upload)
    for number in range(999):
        s3.put_object(**name, Body=full_key_body(number))
    s3.delete_object(**name)
    # A start empties the log, which has many copies of the record.
    cluster.down()
    cluster.up()


def full_key_body(number):
    return f"{number} ".encode() * (2000 if number % 100 == 0 else 1)


def main(program, kind=None):
    version = subprocess.check_output([program, "version"], text=True).split()[-1]
    archive = RELEASES / (f"{version}.{kind}.tar.xz" if kind else f"{version}.tar.xz")
    with tempfile.TemporaryDirectory() as directory:
        for name, secret in SECRETS.items():
            file = Path(directory, name)
            file.touch(mode=0o600)
            file.write_text(secret)
        options = {"base_port": BASE_PORT, "binary": program, "environment": {} if kind else QUICK}
        for cluster in started(directory, **options, keep_data=True):
            lines = write_full_key(cluster) if kind else write(cluster)
        RELEASES.mkdir(exist_ok=True)
        pack(Path(directory), archive)
    if lines:
        (RELEASES / f"{version}.jsonl").write_text("".join(line + "\n" for line in lines))
    print(f"{archive}: {archive.stat().st_size} bytes")


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[2:] not in ([], ["full-key"]):
        sys.exit(__doc__)
    main(*sys.argv[1:])
