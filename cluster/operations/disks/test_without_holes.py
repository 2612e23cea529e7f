"""A file system that cannot punch holes, such as NFS before 4.2; a filter of system calls stands for it."""

import os
import platform
import sys

from lib.cluster import BINARY, QUICK, content, started, wait_until

# Makes fallocate fail with EOPNOTSUPP, and then executes the program (seccomp(2)).
LAUNCHER = """#!{python}
import ctypes, errno, os, struct, sys
error = errno.EOPNOTSUPP
load_number, skip_unless, give = 0x20, 0x15, 6
code = [(load_number, 0, 0, 0), (skip_unless, 0, 1, {fallocate}), (give, 0, 0, 0x50000 + error), (give, 0, 0, 0x7FFF0000)]
rules = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *line) for line in code))
no_new_privileges, set_seccomp, prctl = 38, 22, ctypes.CDLL(None).prctl
assert prctl(no_new_privileges, 1, 0, 0, 0) == 0
assert prctl(set_seccomp, 2, struct.pack("HP", len(code), ctypes.addressof(rules)), 0, 0) == 0
os.execv({program!r}, [{program!r}, *sys.argv[1:]])
"""


def test_a_deletion_erases_its_bytes_and_the_node_goes_on(tmp_path):
    fallocate = {"x86_64": 285, "aarch64": 47}[platform.machine()]
    launcher = tmp_path / "triolet"
    launcher.write_text(LAUNCHER.format(python=sys.executable, fallocate=fallocate, program=BINARY))
    launcher.chmod(0o755)
    kept, deleted = content(1, 3 << 20), os.urandom(3 << 20)
    for cluster in started(tmp_path / "node", nodes=1, binary=str(launcher), environment=QUICK):
        s3 = cluster.s3(1, attempts=4)
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="deleted", Body=deleted)
        s3.put_object(Bucket="photos", Key="kept", Body=kept)
        [volume] = (cluster.data(1) / "chunks").glob("volume-*")

        def has_deleted_bytes():
            stored = volume.read_bytes()
            return [piece in stored for piece in (deleted[:100], deleted[-100:])]

        assert has_deleted_bytes() == [True, True]
        s3.delete_object(Bucket="photos", Key="deleted")
        wait_until(lambda: has_deleted_bytes() == [False, False], "the deleted object is still in its volume")
        assert cluster.status()["health"] == "ok"
        cluster.kill(1)
        cluster.up()
        assert s3.get_object(Bucket="photos", Key="kept")["Body"].read() == kept
