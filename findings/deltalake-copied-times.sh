#!/usr/bin/env bash
# deltalake travels to a time by the modification times of its log files, although each commit has its time inside.
#
# Software: deltalake 1.7.0, pyarrow 25.0.1 (PyPI).
# Input: a table with three commits, and a copy of its files with new modification times, as any copy over S3 has.
# Expected: at a time between the second and the third commit both tables are at version 1, or the copy raises an error.
# Seen: the copy is at version 0, without an error, while its history() shows the times of the original.
# Way around: look the version up in history(), and load that.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'rm -rf "$directory"' EXIT
python3 -m venv venv
venv/bin/pip install -q --disable-pip-version-check deltalake==1.7.0 pyarrow==25.0.1
venv/bin/python - <<'END'
import datetime, shutil, time
import deltalake, pyarrow

for number in range(3):
    time.sleep(1)
    before_last = datetime.datetime.now(datetime.timezone.utc)
    time.sleep(1)
    deltalake.write_deltalake("original", pyarrow.table({"n": [number]}), mode="append")
shutil.copytree("original", "copy", copy_function=shutil.copyfile)
tables = [deltalake.DeltaTable(name) for name in ("original", "copy")]
assert len({tuple(commit["timestamp"] for commit in table.history()) for table in tables}) == 1
for table in tables:
    table.load_as_version(before_last)
versions = [table.version() for table in tables]
print(versions)
assert versions == [1, 0]
END
