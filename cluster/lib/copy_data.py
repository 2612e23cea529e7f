"""Test data for upgrades from format 9 on: an object that many clients have copied at once.

Its manifests form a tree whose shape depends on the release. In that of commit 067aeacd one path is full on eight
levels, so that this program refuses every further copy.
"""

import contextlib
import itertools
import tarfile
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from botocore.exceptions import BotoCoreError, ClientError

from .cluster import BINARY, QUICK, Cluster, started
from .dataset import text
from .releases import BASE_PORT, RELEASES, pack, release_ports, write_secrets

BUCKET, SOURCE = "mail", "template"
BODY = text(1, 100_000)
CLIENTS = 128
COPIES_MAX = 20_000


@contextlib.contextmanager
def running(directory: Path, program: str = BINARY, version: str | None = None) -> Iterator[Cluster]:
    """One node: an empty one, or the one that a release has recorded."""
    write_secrets(directory)
    if version:
        with tarfile.open(RELEASES / f"{version}.copies.tar.xz") as archive:
            archive.extractall(directory)
    options = {"nodes": 1, "base_port": BASE_PORT, "binary": program, "environment": QUICK, "keep_data": True}
    with release_ports(), contextlib.contextmanager(started)(directory, **options) as cluster:
        yield cluster


def record(program: str, version: str) -> None:
    """Copies in waves, until the program refuses a copy on its own, too, or COPIES_MAX are made."""
    with tempfile.TemporaryDirectory() as name:
        with running(Path(name), program) as cluster, ThreadPoolExecutor(CLIENTS) as threads:
            clients = [cluster.s3(1, attempts=1) for _ in range(CLIENTS)]
            clients[0].create_bucket(Bucket=BUCKET)
            clients[0].put_object(Bucket=BUCKET, Key=SOURCE, Body=BODY)

            def copy(number: int) -> bool:
                try:
                    clients[number % CLIENTS].copy_object(
                        Bucket=BUCKET, Key=f"{number:05}", CopySource=f"{BUCKET}/{SOURCE}"
                    )
                except (BotoCoreError, ClientError):
                    return False
                return True

            copies = 0
            for first in itertools.takewhile(lambda _: copies < COPIES_MAX, itertools.count(0, CLIENTS)):
                made = sum(threads.map(copy, range(first, first + CLIENTS)))
                copies += made
                if not made:
                    # A node that sheds load refuses whole waves, too.
                    cluster.wait_for_steps("collect-garbage", 10)
                    if not copy(first):
                        break
        pack(Path(name), RELEASES / f"{version}.copies.tar.xz")
    print(f"{version}: {copies} copies of one object")
