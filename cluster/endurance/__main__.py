"""Runs clients with every feature on against a model, while nodes are killed and frozen, and disks are lost.

    cluster/test endurance
    PYTHONPATH=cluster .build-clients/venv/bin/python -m endurance --minutes 10

The seed decides the choices of clients and faults, but not their timing. docs/internals/testing.md says what is checked.
"""

import argparse
import contextlib
import random
import shutil
import sys
import tempfile
import threading
import time
import traceback
from pathlib import Path

from lib.cluster import wait_until

from . import clients
from .checks import check_both_sites, eventually_none, missing_events
from .episodes import OPERATIONS
from .faults import Faults
from .sites import BUCKETS, HANG_SECONDS, HISTORY, NODES, REPLICATED, Sites, persist

WRITERS_PER_BUCKET = 2


def play(sites, seed, seconds):
    """Runs all threads, and returns the folders of the writers. The first violation ends them, and the program."""
    stopped, has_failed, folders = threading.Event(), threading.Event(), []

    def draw(*name):
        return random.Random(f"{seed} {name}")

    def guarded(work, *arguments):
        try:
            work(*arguments)
        except Exception:
            print(f"{time.strftime('%T')} VIOLATION: {traceback.format_exc()}", file=sys.stderr, flush=True)
            has_failed.set()

    plans = [
        (clients.write, sites, stopped, draw(bucket, number), bucket, number, folders)
        for bucket in BUCKETS
        for number in range(WRITERS_PER_BUCKET)
    ]
    plans += [(clients.import_live, sites, stopped, draw("import")), (Faults(sites, draw("faults")).run, stopped)]
    plans += [(clients.keep_ledger, sites, stopped), (clients.audit_snapshots, sites, stopped)]
    threads = [threading.Thread(target=guarded, args=plan, daemon=True) for plan in plans]
    for thread in threads:
        thread.start()
    has_failed.wait(seconds)
    stopped.set()
    while not has_failed.wait(1):
        if not any(thread.is_alive() for thread in threads):
            return folders
    sys.exit("endurance: a guarantee is violated")


def check_end(sites, folders):
    """Once the faults have ended, everything has to arrive, and nothing may be missing."""
    for bucket in REPLICATED:
        persist(lambda: sites.command("replication", "status", bucket, "--wait"))
    persist(lambda: sites.command("scrub", "start", "--wait", "2m"))
    persist(lambda: sites.command("repair", "start", "--wait", "2m"))
    sites.command("repair", "lost")
    for folder in folders:
        check_both_sites(sites, folder)
    eventually_none(lambda: missing_events(sites.receiver, folders), "the receiver")
    sites.count("checked: events", len(sites.receiver.events()))
    assert sites.first.total("triolet_chunks_corrupt_total") == 0, "a node has found corrupt chunks"
    persist(lambda: sites.command("status"))


def check_space_returns(sites):
    """Deletes everything; then no chunk may be left."""
    sites.command("snapshot", "schedule", HISTORY, "--off")
    for bucket in REPLICATED:
        sites.command("replication", "delete", bucket, "--yes")
    for bucket in sites.here.list_buckets()["Buckets"]:
        for snapshot in sites.report("snapshot", "list", bucket["Name"]):
            persist(lambda: sites.command("snapshot", "delete", bucket["Name"], snapshot["name"], "--yes"))
        clients.delete_bucket(sites, bucket["Name"])
    wait_until(lambda: sites.first.total("triolet_chunks_stored") == 0, "chunks are left", 2 * HANG_SECONDS)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "--minutes", type=float, default=120, help="of clients and faults; a round of all faults takes about 8"
    )
    parser.add_argument("--seed", type=int, default=random.getrandbits(30))
    arguments = parser.parse_args()
    directory = Path(tempfile.mkdtemp(prefix="triolet-endurance-"))
    print(f"endurance: seed {arguments.seed}; logs are in {directory}", flush=True)
    with contextlib.ExitStack() as stack:
        sites = Sites(directory, stack)
        try:
            check_end(sites, play(sites, arguments.seed, 60 * arguments.minutes))
            sites.count("MiB of memory, the most of a node since its start", max(map(sites.first.memory, NODES)) >> 20)
            check_space_returns(sites)
        finally:
            print(*(f"{count:8}  {name}" for name, count in sorted(sites.counts.copy().items())), sep="\n")
    expected = [f"done: {name}" for name in [*OPERATIONS, "import", "auto snapshot", "point snapshot"]]
    expected += [f"fault: {fault.__name__}" for fault in Faults.ALL]
    if absent := {name for name in expected if not sites.counts[name]}:
        sys.exit(f"endurance: these have never happened: {sorted(absent)}")
    shutil.rmtree(directory)
    print("endurance: no guarantee is violated")


main()
