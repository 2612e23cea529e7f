"""The commands of docs/tutorials/from-minio.md, against the real MinIO. It comes from conda-forge, which needs `micromamba`."""

import os
import re
import subprocess

import pytest
from lib.cluster import BINARY, code
from lib.pages import REPOSITORY
from store import make_tree


@pytest.mark.on_request
def test_move_from_minio(store, program, minio, tmp_path):
    """The tutorial [From MinIO](../tutorials/from-minio.md): objects and users of MinIO 2025-01-20 are taken over"""
    store.note("mc (Debian 13)", "2025-04-03")
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/mc").symlink_to(program("minio-client"))
    (tmp_path / "bin/triolet").write_text(f'#!/bin/sh\nexec {BINARY} "$@" --directory {store.cluster.directory}\n')
    (tmp_path / "bin/triolet").chmod(0o755)

    def run(script):
        variables = {"PATH": f"{tmp_path}/bin:{os.defpath}", "HOME": str(tmp_path)}
        return subprocess.run(
            ["bash", "-ec", script], cwd=tmp_path, env=variables, check=True, stdout=subprocess.PIPE, text=True
        ).stdout

    tree = make_tree(tmp_path / "tree")
    run(f"""mc alias set old {minio} admin password; mc mb old/photos; mc mirror tree old/photos
        for key in a/b a; do echo text | mc pipe old/photos/$key; done
        for user in ann eve; do mc admin user add old $user secret-of-$user; done; mc admin user disable old eve""")
    page = (REPOSITORY / "docs/tutorials/from-minio.md").read_text()
    script = "\n".join(re.findall(r"```sh\n(.*?)```", page, re.DOTALL)).replace("http://old:9000", minio)
    run(script.replace("http://new:9000 admin password", f"{store.endpoint()} {store.access_key} {store.secret_key}"))

    # As the page warns, MinIO has a key that its lists omit.
    assert run("mc cat old/photos/a/b") == "text\n"
    assert store.contents("photos") == tree | {"a": b"text\n"}
    for user, refusal in (("ann", None), ("eve", "InvalidAccessKeyId")):
        s3 = store.cluster.s3(1, access_key=user, secret_key=f"secret-of-{user}")
        assert code(s3.get_object, Bucket="photos", Key="a") == refusal
