"""Deleted space returns on other file systems than ext4, and a disk may be mounted late."""

import contextlib
import os
import shutil
import subprocess

import pytest
from lib.cluster import QUICK, Cluster, code, content, wait_until

MIB = 1 << 20


@contextlib.contextmanager
def node_on(folder, *mkfs):
    """One node on a file system of 400 MiB; yields its client, and a function for the free bytes."""
    cluster = Cluster(folder / "cluster", nodes=1, environment=QUICK | {"TRIOLET_TUNING_DISK_RESERVE": "128MiB"})
    image, data = folder / "image", cluster.data(1)
    data.mkdir(parents=True)
    with image.open("w") as file:
        file.truncate(400 * MIB)
    subprocess.run([*mkfs, image], check=True, capture_output=True)
    if subprocess.run(["mount", "-o", "loop", image, data]).returncode:
        pytest.skip(f"this kernel cannot mount {mkfs}")

    def free():
        subprocess.run(["sync", "-f", data], check=True)
        return shutil.disk_usage(data).free

    try:
        cluster.up()
        s3 = cluster.s3(1, attempts=1)
        s3.create_bucket(Bucket="photos")
        yield s3, free
    finally:
        cluster.down()
        subprocess.run(["umount", "--lazy", data], check=True)


@pytest.mark.system
@pytest.mark.parametrize(
    ("mkfs", "size"), [("mkfs.btrfs", MIB), ("mkfs.btrfs", 50_000), ("mkfs.xfs -b size=65536", 50_000)]
)
def test_deleting_every_other_object_makes_room_on_a_full_disk(tmp_path, mkfs, size):
    with node_on(tmp_path, *mkfs.split()) as (s3, free):
        bodies = []
        while not code(s3.put_object, Bucket="photos", Key=str(len(bodies)), Body=(body := os.urandom(size))):
            bodies.append(body)
        before = free()
        for number in range(0, len(bodies), 2):
            s3.delete_object(Bucket="photos", Key=str(number))
        wait_until(lambda: free() - before > 0.3 * len(bodies) * size, "the space does not return")
        for number in range(1, len(bodies), 2):
            assert s3.get_object(Bucket="photos", Key=str(number))["Body"].read() == bodies[number]


@pytest.mark.parametrize("wait", ["0s", "2m"])
def test_a_disk_that_is_mounted_late_has_its_content(tmp_path, wait):
    cluster, disk = Cluster(tmp_path / "cluster", nodes=1), tmp_path / "disk"
    cluster.disks[1], cluster.node_environment[1] = [disk], {"TRIOLET_NODE_DISK_WAIT": wait}
    disk.mkdir()
    try:
        cluster.up()
        cluster.kill(1)
        cluster.serve(1)
        wait_until(lambda: cluster.readiness(1) == "ready", "the node does not start")
        cluster.command("disk", "add", str(disk))
        s3, name = cluster.s3(1, attempts=1), {"Bucket": "photos", "Key": "a"}
        s3.create_bucket(Bucket="photos")
        s3.put_object(**name, Body=content(1, MIB))
        cluster.kill(1)
        disk.rename(tmp_path / "away")
        cluster.serve(1)

        def has_logged(text):
            return any(line["msg"].startswith(text) for line in cluster.log(1))

        wait_until(
            lambda: has_logged("disk missing" if wait == "0s" else "waiting for disks"), "the disk is not missed"
        )
        (tmp_path / "away").rename(disk)
        wait_until(lambda: cluster.readiness(1) == "ready" and not code(s3.get_object, **name), "the disk stays out")
        assert s3.get_object(**name)["Body"].read() == content(1, MIB)
        assert has_logged("disk joined") == (wait == "0s")
    finally:
        cluster.down()
