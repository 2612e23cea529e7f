"""The threads that use the first site. Each runs until `stopped` is set."""

import contextlib
import itertools
import time

from .checks import check, check_both_sites, check_ledger
from .episodes import LOCK_SECONDS, Episode
from .model import Folder
from .sites import HISTORY, LIBRARY, LIBRARY_OBJECTS, persist

# Each writer keeps so many folders. It deletes a random one for each further folder, so some stay for the whole run.
FOLDERS_KEPT = 25
LEDGER_LENGTH = 100
# The exit code of a command whose subject does not exist.
NOT_FOUND = 4


def delete_objects(sites, address, *options):
    persist(lambda: sites.job(sites.root, "rm", "--recursive", *options, f"s3://{address}", codes=(0, NOT_FOUND)))


def delete_bucket(sites, bucket):
    def attempt():
        with contextlib.suppress(sites.here.exceptions.NoSuchBucket):
            for upload in sites.here.list_multipart_uploads(Bucket=bucket).get("Uploads", []):
                with contextlib.suppress(sites.here.exceptions.NoSuchUpload):
                    sites.here.abort_multipart_upload(Bucket=bucket, Key=upload["Key"], UploadId=upload["UploadId"])
        delete_objects(sites, bucket, "--versions")
        sites.command("bucket", "delete", bucket, "--yes", codes=(0, NOT_FOUND))

    persist(attempt)


def delete_snapshots(sites, folder):
    """A snapshot cannot be deleted while a job reads it, so this also waits for the rollbacks and forks."""
    for name in folder.snapshots:
        persist(lambda: sites.command("snapshot", "delete", folder.bucket, name, "--yes", codes=(0, NOT_FOUND)))
    for fork in folder.forks:
        delete_bucket(sites, fork)


def write(sites, stopped, draw, bucket, number, folders):
    """Plays one episode after the other, and appends the folder of each to `folders`."""
    kept = []
    for episode in itertools.takewhile(lambda _: not stopped.is_set(), itertools.count()):
        folder = Folder(bucket, f"w{number}/{episode}/")
        folders.append(folder)
        kept.append(folder)
        Episode(sites, folder, draw).run(pause=lambda: stopped.wait(0.1))
        delete_snapshots(sites, folder)
        unlocked = [it for it in kept if time.monotonic() - it.created > 3 * LOCK_SECONDS]
        if len(kept) > FOLDERS_KEPT and unlocked:
            kept.remove(old := draw.choice(unlocked))
            check_both_sites(sites, old)
            old.forget_objects()
            delete_objects(sites, old, *["--versions"] * (bucket == HISTORY))


def import_live(sites, stopped, draw):
    """Plays each episode in a new bucket, while that imports the library of the second site."""
    for number in itertools.takewhile(lambda _: not stopped.wait(10), itertools.count()):
        folder = Folder(f"import-{number}", "", LIBRARY_OBJECTS)
        start = "import", f"old/{LIBRARY}", folder.bucket, "--live", "--bandwidth", "1MB", "--no-wait", "--yes"

        def has_import():
            return any(it["bucket"] == folder.bucket for it in sites.report("import", "status", codes=(0, 3)))

        persist(lambda: has_import() or sites.command(*start))
        Episode(sites, folder, draw).run(pause=lambda: stopped.wait(0.1))
        persist(lambda: has_import() and sites.command("import", "finish", folder.bucket))
        check(sites.here, folder)
        sites.count("done: import")
        delete_bucket(sites, folder.bucket)


def keep_ledger(sites, stopped):
    """Writes consecutive numbers, and deletes the oldest."""
    for number in itertools.takewhile(lambda _: not stopped.wait(0.3), itertools.count()):
        persist(lambda: sites.here.put_object(Bucket=HISTORY, Key=f"ledger/{number:09}"))
        if number >= LEDGER_LENGTH:
            persist(lambda: sites.here.delete_object(Bucket=HISTORY, Key=f"ledger/{number - LEDGER_LENGTH:09}"))


def audit_snapshots(sites, stopped):
    """Checks the ledger in each snapshot of the schedule, and in each recovery point."""
    seen = set()
    while not stopped.wait(10):
        for kind, s3, run in ("auto", sites.here, sites.command), ("point", sites.there, sites.second_command):
            names = [
                word
                for word in persist(lambda: run("snapshot", "list", HISTORY)).split()
                if word.startswith(f"{kind}-")
            ]
            for name in set(names) - seen:
                seen.add(name)
                try:
                    sites.count(f"done: {kind} snapshot", check_ledger(s3, f"{HISTORY}--{name}") > 0)
                except s3.exceptions.NoSuchBucket:
                    sites.count("snapshots that have expired before their check")
