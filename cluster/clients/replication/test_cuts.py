"""Cuts a slow link while real programs write, promotes the second site, and uses what it has."""

import contextlib
import itertools
import os
import random
import sqlite3
import subprocess
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import deltalake
import numpy
import pyarrow
import pytest
import zarr
from lib.cluster import started, wait_until
from lib.sites import Link, Pair, root_key
from obstore.store import S3Store

PIECE_BYTES = 200_000
# Each connection takes half a second for a piece, so the small file that names it overtakes it.
LINK_RATE = 400_000


def piece(number):
    return random.Random(number).randbytes(PIECE_BYTES)


class Program:
    """Keeps pieces in a bucket of a site. `append` adds one, and `read` returns all in their order."""

    def __init__(self, site, bucket, folder):
        self.endpoint, self.bucket, self.folder = site.endpoint(1), bucket, folder
        access_key, secret_key = root_key(site)
        self.variables = {
            "AWS_ACCESS_KEY_ID": access_key,
            "AWS_SECRET_ACCESS_KEY": secret_key,
            "AWS_ENDPOINT_URL": self.endpoint,
            "AWS_REGION": "us-east-1",
        }
        folder.mkdir()

    def run(self, *command):
        more = {"PATH": f"{Path(sys.executable).parent}:{os.defpath}", "HOME": self.folder, "RESTIC_PASSWORD": "cut"}
        subprocess.run(
            command, cwd=self.folder, env=self.variables | more, check=True, capture_output=True, timeout=120
        )

    def create(self):
        """Prepares the bucket at the first site."""

    def take_over(self):
        """Does at the second site what the program needs after any crash."""


class Restic(Program):
    def restic(self, *arguments):
        self.run("restic", "--no-cache", "-r", f"s3:{self.endpoint}/{self.bucket}", *arguments)

    def create(self):
        self.restic("init")

    def take_over(self):
        self.restic("unlock", "--remove-all")

    def append(self, number):
        (self.folder / "files").mkdir(exist_ok=True)
        for each in range(number + 1):
            (self.folder / f"files/{each:03}").write_bytes(piece(each))
        self.restic("backup", "files")

    def read(self):
        target = self.folder / str(time.monotonic_ns())
        self.restic("restore", "latest", "--target", target)
        return [file.read_bytes() for file in sorted((target / "files").iterdir())]


class Delta(Program):
    @property
    def place(self):
        return f"s3://{self.bucket}/table"

    @property
    def options(self):
        return self.variables | {"AWS_ALLOW_HTTP": "true"}

    def append(self, number):
        rows = pyarrow.table({"n": [number], "piece": [piece(number)]})
        deltalake.write_deltalake(self.place, rows, mode="append", storage_options=self.options)

    def read(self):
        table = deltalake.DeltaTable(self.place, storage_options=self.options)
        rows = deltalake.QueryBuilder().register("t", table).execute("SELECT piece FROM t ORDER BY n").read_all()
        return pyarrow.table(rows)["piece"].to_pylist()


class Zarr(Program):
    """An attribute counts the rows that have been written."""

    @property
    def store(self):
        config = {name.lower(): value for name, value in self.variables.items()}
        return zarr.storage.ObjectStore(S3Store(self.bucket, config=config, client_options={"allow_http": True}))

    def create(self):
        zarr.create_array(self.store, shape=(1_000, PIECE_BYTES), chunks=(1, PIECE_BYTES), dtype="u1")

    def append(self, number):
        array = zarr.open_array(self.store)
        array[number] = numpy.frombuffer(piece(number), "u1")
        array.attrs["rows"] = number + 1

    def read(self):
        array = zarr.open_array(self.store)
        return [row.tobytes() for row in array[: array.attrs["rows"]]]


class Litestream(Program):
    @property
    def url(self):
        return f"s3://{self.bucket}/db?endpoint={self.endpoint}&region=us-east-1"

    def take_over(self):
        self.run("litestream", "restore", "-o", "live.db", self.url)

    def append(self, number):
        with contextlib.closing(sqlite3.connect(self.folder / "live.db", isolation_level=None)) as database:
            database.executescript("PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS t (n, piece)")
            database.execute("INSERT INTO t VALUES (?, ?)", [number, piece(number)])
            self.run("litestream", "replicate", "-once", "live.db", self.url)

    def read(self):
        file = self.folder / f"{time.monotonic_ns()}.db"
        self.run("litestream", "restore", "-o", file, self.url)
        with contextlib.closing(sqlite3.connect(file)) as database:
            return [found for (found,) in database.execute("SELECT piece FROM t ORDER BY n")]


PROGRAMS = [Restic, Delta, Zarr, Litestream]


@pytest.fixture(scope="module")
def sites(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.contextmanager(started)(tmp_path_factory.mktemp("site"))) for _ in "12"]


def write_until_cut(program, pair, has_points, seconds):
    """Cuts the link some seconds after the first piece is safe, while the program goes on."""
    pair.start("--deletions", *(["--points-every", "1s"] if has_points else []))
    program.create()
    program.append(0)
    pair.command("status", "--wait")
    pair.link.rate = LINK_RATE
    threading.Timer(seconds, setattr, [pair.link, "is_cut", True]).start()
    for number in itertools.count(1):
        if pair.link.is_cut:
            return pair.command("delete", "--yes")
        program.append(number)
        time.sleep(0.2)


def use(program):
    """Returns the number of pieces if they are a state that the writer had, and a further one is read back; else 0."""
    try:
        program.take_over()
        found = program.read()
        # A bad state is an expected result. For a failed `assert`, `pytest -v` would compute a diff of all pieces.
        if not found or found != [piece(number) for number in range(len(found))]:
            raise ValueError("the writer never had these pieces")
        program.append(len(found))
        if program.read() != [*found, piece(len(found))]:
            raise ValueError("the further piece is not read back")
    except Exception as error:
        print(f"{type(program).__name__} in {program.bucket}: {error!r:.200} {getattr(error, 'stderr', b'')[-200:]}")
        return 0
    return len(found)


def is_whole(site):
    """After ten minutes of writes the nodes forecast a full disk, and that warning does not count."""
    warnings = [warning for node in (1, 2, 3) for warning in site.status(node)["warnings"]]
    return all(warning.get("is_advice") or " is full on " in warning["text"] for warning in warnings)


def cut(sites, folder, number, has_points):
    """Cuts one link for each program, and returns what `use` does. Every third time site 2 lacks a node."""
    first, second = sites
    draw, lacks_node = random.Random(number), number % 3 == 1
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(len(PROGRAMS)) as pool:
        pairs = {kind: Pair(first, stack.enter_context(Link(second.endpoint(1))), second) for kind in PROGRAMS}
        writers = [
            pool.submit(
                write_until_cut, kind(first, pair.bucket, folder / pair.bucket), pair, has_points, draw.uniform(2, 6)
            )
            for kind, pair in pairs.items()
        ]
        for writer in writers:
            writer.result()
        if lacks_node:
            second.kill(3)
            stack.callback(wait_until, lambda: is_whole(second), "the node does not return")
            stack.callback(second.restart, 3)

        def fail_over(kind):
            pair = pairs[kind]
            pair.promote("--yes", *(["--no-undo"] * lacks_node if has_points else ["--current"]))
            first.command("remote", "delete", pair.remote)
            return use(kind(second, pair.bucket, folder / f"{pair.bucket}-promoted"))

        return dict(zip(PROGRAMS, pool.map(fail_over, PROGRAMS), strict=True))


@pytest.mark.parametrize("cuts", [pytest.param(8, marks=pytest.mark.slow), pytest.param(200, marks=pytest.mark.soak)])
def test_every_program_is_usable_after_a_promotion(sites, tmp_path, cuts):
    results = [cut(sites, tmp_path, number, has_points=True) for number in range(cuts // len(PROGRAMS))]
    for kind in PROGRAMS:
        print(kind.__name__, "cuts by pieces found:", sorted(Counter(result[kind] for result in results).items()))
    assert all(pieces > 0 for result in results for pieces in result.values())
    assert any(pieces > 1 for result in results for pieces in result.values()), "no point was taken under load"


@pytest.mark.parametrize("cuts", [pytest.param(0, marks=pytest.mark.slow), pytest.param(40, marks=pytest.mark.soak)])
def test_without_points_the_same_cuts_find_bad_states(sites, tmp_path, cuts):
    """It goes on until it has found one."""
    bad = Counter()
    for number in range(30):
        bad.update(
            kind.__name__ for kind, pieces in cut(sites, tmp_path, number, has_points=False).items() if not pieces
        )
        if bad and (number + 1) * len(PROGRAMS) >= cuts:
            break
    print(f"bad states in {(number + 1) * len(PROGRAMS)} cuts: {dict(bad)}")
    assert bad
