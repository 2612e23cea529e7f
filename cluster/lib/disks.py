"""Clusters whose nodes have data disks, and what tests need to know about stripes."""

import contextlib
import json
import shutil
import subprocess

from .cluster import started, wait_until


def start_again(cluster, *nodes):
    """Starts stopped nodes with their disks, and waits until they are ready."""
    for node in nodes:
        cluster.serve(node)
    wait_until(lambda: all(cluster.readiness(node) == "ready" for node in nodes), "the nodes are ready")


@contextlib.contextmanager
def with_disks(directory, count, environment, image_size=None, adding=None, nodes=3):
    """Nodes with `count` data disks each: folders, or ext4 on loop devices of `image_size`, such as "1G".

    The disks of all nodes are in service, or only those of the nodes in `adding`."""
    with contextlib.ExitStack() as stack:
        disks = {
            node: [directory / f"disks/n{node}-{number}" for number in range(1, count + 1)]
            for node in range(1, nodes + 1)
        }
        stack.callback(shutil.rmtree, directory / "disks", ignore_errors=True)
        for path in sum(disks.values(), []):
            path.mkdir(parents=True)
            if image_size:
                image = path.with_suffix(".image")
                subprocess.run(["mkfs.ext4", "-q", "-m", "0", image, image_size], check=True, capture_output=True)
                subprocess.run(["mount", "-o", "loop", image, path], check=True)
                stack.callback(subprocess.run, ["umount", "--lazy", path], capture_output=True)
        cluster = stack.enter_context(
            contextlib.contextmanager(started)(
                directory / "cluster", nodes=nodes, environment={"TRIOLET_PEER_TLS": "off"} | environment
            )
        )
        cluster.disks = disks
        for node in disks:
            cluster.kill(node)
        start_again(cluster, *disks)
        for node in adding or disks:
            add_disks(cluster, node)
        yield cluster


def add_disks(cluster, node):
    """Puts all data disks of a node in service. A new cluster refuses that until it has learned its format."""
    command = "disk", "add", *map(str, cluster.disks[node]), "--node", f"n{node}"
    wait_until(lambda: cluster.command(*command, check=False).returncode == 0, "the disks are not added")


def disk_list(cluster, node):
    """The reports of `triolet disk` about the data disks of a node."""
    reports = map(json.loads, cluster.command("disk", "--json", node=node, check=False).stdout.splitlines())
    return [report for report in reports if report["node"] == f"n{node}" and report.get("number") != 0]


def stripes(cluster):
    """The stripes of all nodes by their spare, as `triolet repair status` has them."""
    reports = [
        next(iter(json.loads(line).values()))
        for line in cluster.command("repair", "status", "--json", check=False).stdout.splitlines()
    ]
    return {
        field: sum((report.get("stripes") or {}).get(field, 0) for report in reports)
        for field in ("two_spares", "one_spare", "no_spare", "lost")
    }


def wait_for_repair(cluster, within=120):
    """Runs repair rounds until one has nothing to do, and every stripe has two spares."""

    def is_whole():
        cluster.command("repair", "start", "--wait", "2m", check=False)
        rounds = [json.loads(cluster.admin(node, "/v1/repairs/repair")) for node in (1, 2, 3)]
        counts = stripes(cluster)
        is_idle = all(
            (last.get("copies_missing"), last["copies_repaired"], last["handoffs_returned"]) == (0, 0, 0)
            for last in rounds
        )
        return is_idle and counts["two_spares"] == sum(counts.values()) > 0

    wait_until(is_whole, "every stripe has two spares", within)
