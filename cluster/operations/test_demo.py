"""The program's own demonstrations: `triolet demo`, and the workloads of `triolet bench`."""

import subprocess

import pytest
from lib.cluster import BINARY, Cluster

WORKLOADS = """
    put:1KiB:16 get:1KiB:64 head:1KiB:256 copy:1KiB:16 copy:1KiB:1 delete:1KiB:16 overwrite:1KiB:64
    put:64KiB:64 get:64KiB:64 copy:64KiB:64 mix:4KiB:32:put=2+get=5+head=1+copy=2
    put:64MiB:2:6 get:64MiB:2:12 copy:64MiB:8:100 copy:1GiB:1:20 copy-parts:64MiB:4:32 copy-independent:64MiB:2:4
    list:3000 list-folder:3000:4 list-prefixes:3000
"""


@pytest.mark.quick
def test_the_demo_ends_with_equal_copies_of_a_real_file(tmp_path):
    cluster = Cluster(tmp_path)
    demo = cluster.run("demo", "--once", "--directory", str(tmp_path), "--base-port", str(cluster.base_port))
    assert "All 4 copies equal the original." in demo.stdout


def test_no_operation_of_any_workload_fails_or_gets_a_wrong_answer(fresh_cluster, checks_limits):
    workloads = [workload.split(":") for workload in WORKLOADS.split()]
    if not checks_limits:
        # A node whose answers take seconds refuses the requests of a user beyond eight.
        for fields in workloads:
            if len(fields) > 2:
                fields[2] = str(min(int(fields[2]), 8))
    options = ["--directory", fresh_cluster.directory, "--all-nodes", "--time", "2s"]
    subprocess.run([BINARY, "bench", *options, *map(":".join, workloads)], check=True, timeout=900)
