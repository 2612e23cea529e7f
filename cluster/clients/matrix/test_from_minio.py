"""The commands of docs/tutorials/from-minio.md, against the real MinIO. It comes from conda-forge, which needs `micromamba`."""

import contextlib
import datetime
import json
import os
import re
import subprocess

import pytest
from lib.cluster import BINARY, code, wait_until
from lib.identities import Key, allow, deny, policy, unique
from lib.moves import MIB, Move, Tap, add_remote, client, history
from lib.pages import REPOSITORY
from lib.ports import PortBlock
from other_stores import MINIO_VERSION
from store import make_tree


@pytest.mark.on_request
@pytest.mark.parametrize("store", ["https"], indirect=True)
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
    run(f"""mc alias set old {minio} admin password; mc mb --with-lock old/photos; mc mirror tree old/photos
        for key in a/b a a gone; do echo text | mc pipe old/photos/$key; done; mc mb old/photos/marker/
        mc cp --enc-s3 old/photos tree/large.bin old/photos/s3; mc cp --enc-kms old/photos=key tree/plain.txt old/photos/kms
        mc retention set compliance 1d old/photos/a; mc legalhold set old/photos/kms; mc tag set old/photos/a k=v
        mc anonymous set download old/photos/plain; mc ilm rule add --expire-days 9 old/photos
        for user in ann eve; do mc admin user add old $user secret-of-$user; done; mc admin user disable old eve
        mc admin group add old readers ann eve; mc admin policy attach old readonly --group readers
        mc admin user svcacct add old ann --access-key app --secret-key secret-of-app
        (umask 077; echo password >minio.secret)""")
    page = (REPOSITORY / "docs/tutorials/from-minio.md").read_text()
    page = page.replace("http://old:9000", minio).replace("/data/photos", "drive/photos")
    plan, copy, *finish, live = re.findall(r"```sh\n(.*?)```", page, re.DOTALL)
    shown = run(plan)
    for text in "PUBLIC", "2 encrypted, 1 locked for good", "lists omit", "policy, lifecycle, objectLock":
        assert text in shown
    run(copy)
    assert "a/b" not in store.contents("photos")
    assert "--trust-lists" in run("! triolet import finish photos 2>&1")
    run(
        "mc rm --versions --force old/photos/gone; mc tag set old/photos/a k=w; mc retention set compliance 2d old/photos/a"
    )
    run(f"mc mb old/backups; mc mirror tree old/backups; {live}")
    assert store.contents("backups") == tree
    assert "gone: Vanished" in run("".join(finish))

    texts = {"a": b"text\n", "a/b": b"text\n", "marker/": b""}
    assert store.contents("photos") == tree | texts | {"s3": tree["large.bin"], "kms": tree["plain.txt"]}
    arrived = history(store.s3(), "photos")
    assert {name: found for name, found in arrived.items() if name[0] not in ("a/b", "gone")} == history(
        client(minio, ("admin", "password")), "photos"
    )
    for user, refusal in ("ann", None), ("app", None), ("eve", "InvalidAccessKeyId"):
        s3 = store.s3(access_key=user, secret_key=f"secret-of-{user}")
        assert code(s3.get_object, Bucket="photos", Key="a") == refusal


@pytest.mark.on_request
def test_move_from_a_tiered_minio(store, program, minio, start_minio, tmp_path):
    """An import from MinIO 2025-01-20 waits for a remote tier that is down, and keeps the expiration of its rule"""
    store.note("mc (Debian 13)", "2025-04-03")
    key = "admin", "password"

    def mc(*arguments):
        variables = {"MC_HOST_old": minio.replace("//", "//admin:password@"), "HOME": str(tmp_path)}
        subprocess.run([program("minio-client"), *arguments], env=variables, check=True, stdout=subprocess.DEVNULL)

    def classes():
        return {entry["StorageClass"] for entry in move.old.list_objects_v2(Bucket=move.bucket)["Contents"]}

    with Tap(minio) as tap, contextlib.closing(PortBlock.reserve()) as ports, contextlib.ExitStack() as running:
        tier = running.enter_context(start_minio(tmp_path / "tier", ports.base))
        client(tier, key).create_bucket(Bucket="cold")
        mc(
            *f"ilm tier add minio old COLD --endpoint {tier} --bucket cold".split(),
            "--access-key=admin",
            "--secret-key=password",
        )
        move = Move(store.cluster, tap, key)
        mc(*f"ilm rule add old/{move.bucket} --transition-days 0 --transition-tier COLD --expire-days 400".split())
        move.put("small")
        move.upload("parts", {1: 5 * MIB, 2: 100})
        wait_until(lambda: classes() == {"COLD"}, "MinIO moves no objects to its tier")

        running.close()
        move.run("--no-wait")
        wait_until(lambda: move.status().state == "waiting", "the run does not wait")
        running.enter_context(start_minio(tmp_path / "tier", ports.base))
        assert move.status("--watch").failed_keys == 0
        move.finish("--trust-lists")
        move.assert_equal()
        (rule,) = move.new.get_bucket_lifecycle_configuration(Bucket=move.bucket)["Rules"]
        assert rule["Expiration"] == {"Days": 400} and "Transitions" not in rule


@pytest.mark.on_request
@pytest.mark.parametrize("version", ["2023.08.23.10.07.06", "2024.02.06.21.36.22", MINIO_VERSION])
def test_keys_and_a_suspended_bucket_of_each_minio_arrive(store, program, start_minio, tmp_path, version):
    """[`import --users`](import.md#users) and a live import of a suspended bucket, from MinIO 2023-08-23, 2024-02-06 and 2025-01-20"""
    store.note("mc (Debian 13)", "2025-04-03")
    user, bucket = unique("ann") + "@example.org", unique("b")[:10]
    expiry = datetime.datetime.now(datetime.UTC).replace(
        hour=0, minute=0, second=0, microsecond=0
    ) + datetime.timedelta(5)
    (tmp_path / "read.json").write_text(policy(allow(["s3:GetObject"])))
    everyone = {"Principal": {"AWS": ["*"]}}
    public = (
        allow(["s3:GetObject", "s3:GetObjectVersion"], f"{bucket}/*", **everyone),
        deny(["s3:GetObject"], f"{bucket}/private", **everyone),
    )
    (tmp_path / "public.json").write_text(policy(*public))
    with start_minio(tmp_path, version=version) as origin:
        add = f"admin user svcacct add old {user} --secret-key password --access-key {bucket}"
        variables = {"MC_HOST_old": origin.replace("//", "//admin:password@"), "HOME": str(tmp_path)}
        for line in [
            f"mb old/{bucket}",
            f"version suspend old/{bucket}",
            f"cp read.json old/{bucket}/index",
            f"cp read.json old/{bucket}/private",
            f"anonymous set-json public.json old/{bucket}",
            f"admin user add old {user} password",
            f"admin policy attach old readwrite --user {user}",
            f"{add}-plain",
            f"{add}-narrow --policy read.json --expiry {expiry:%Y-%m-%d}",
            f"{add}-expiring --expiry {expiry:%Y-%m-%d}",
            f"{add}-off",
            f"admin user svcacct disable old {bucket}-off",
        ]:
            subprocess.run([program("minio-client"), *line.split()], env=variables, cwd=tmp_path, check=True)
        remote = add_remote(store.cluster, origin, ("admin", "password"))
        # The policy `readwrite` reaches the buckets of other tests.
        store.cluster.command("import", f"{remote}/{bucket}", "--users", "--accept-wider-rights", "--live", "--yes")
        store.cluster.command("import", "finish", bucket, "--trust-lists")
    stranger, private = Key(store.cluster).s3, {"Bucket": bucket, "Key": "private"}
    assert code(stranger.get_object, Bucket=bucket, Key="index") is None
    assert (
        code(stranger.get_object, **private) == code(stranger.get_object, **private, VersionId="null") == "AccessDenied"
    )
    assert code(store.s3(access_key=user, secret_key="password").get_object, **private) is None
    found = {}
    for name in "plain", "narrow", "expiring", "off":
        s3, place = store.s3(access_key=f"{bucket}-{name}", secret_key="password"), {"Bucket": bucket, "Key": "index"}
        report = json.loads(store.cluster.command("key", "show", f"{bucket}-{name}", "--json").stdout)
        found[name] = code(s3.get_object, **place), code(s3.put_object, **place), report.get("expires")
    assert found == {
        "plain": (None, None, None),
        "narrow": (None, "AccessDenied", expiry.timestamp()),
        "expiring": (None, None, expiry.timestamp()),
        "off": ("InvalidAccessKeyId", "InvalidAccessKeyId", None),
    }
