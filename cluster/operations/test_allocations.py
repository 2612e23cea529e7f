"""A signed HEAD makes few heap allocations and releases at the node that receives it."""

import os
import signal
import struct
import subprocess
import time
from pathlib import Path

import pytest
from lib.cluster import QUIET, content, started, wait_until
from lib.fast import FastClient

# Measured: 77, and about 628: the releases depend on how many requests share a turn of an event loop.
ALLOCATIONS_MAX, RELEASES_MAX = 80, 650
CLIENTS, REQUESTS = 16, 800
ROUNDS = 10
KEY = "photos/2026/cat.jpg"
HOOKS = (
    "_swift_release",
    "_swift_retain",
    "_ZL21_swift_retain_adapter",
    "_swift_enableSwizzlingOfAllocationAndRefCountingFunctions_forInstrumentsOnly",
)


@pytest.fixture
def quiet_cluster(tmp_path):
    yield from started(tmp_path / "quiet", environment=QUIET)


def release_hook(binary):
    """The value of RELEASE_HOOK: see allocations.c."""
    symbols = subprocess.run(["nm", "--defined-only", binary], check=True, capture_output=True, text=True).stdout
    addresses = {line.split()[-1]: line.split()[0] for line in symbols.splitlines()}
    if not addresses.keys() >= set(HOOKS):
        pytest.skip("the Swift runtime of this program has other hooks than that of 6.3")
    return " ".join(addresses[name] for name in HOOKS)


@pytest.mark.soak
def test_allocations_and_releases_of_a_head(quiet_cluster, tmp_path):
    cluster = quiet_cluster
    library, counter = tmp_path / "allocations.so", tmp_path / "allocations"
    source = Path(__file__).with_name("allocations.c")
    subprocess.run(["cc", "-O1", "-Wall", "-shared", "-fPIC", "-o", library, source], check=True)
    counter.write_bytes(bytes(16))
    # Before the restart, after which a replica refuses writes for up to a second.
    cluster.s3(1).create_bucket(Bucket="counted")
    cluster.s3(1).put_object(Bucket="counted", Key=KEY, Body=content(1, 1024))
    time.sleep(0.5)
    cluster.kill(1)
    cluster.environment = QUIET | {
        "LD_PRELOAD": str(library),
        "ALLOCATIONS_FILE": str(counter),
        "RELEASE_HOOK": release_hook(cluster.binary),
        # Requests share less work on more event loops.
        "NIO_SINGLETON_GROUP_LOOP_COUNT": "2",
    }
    cluster.serve(1)
    cluster.environment = QUIET
    wait_until(lambda: cluster.readiness(1) == "ready", "node 1 is ready")
    clients = [FastClient(cluster.host(1), cluster.keys()) for _ in range(CLIENTS)]
    for client in clients:
        client.connect()
    head = clients[0].head("HEAD", f"/counted/{KEY}", "", b"", {})

    def counts_of(work):
        before = struct.unpack("QQ", counter.read_bytes())
        work()
        return [now - then for now, then in zip(struct.unpack("QQ", counter.read_bytes()), before)]

    def heads():
        for _ in range(REQUESTS // CLIENTS):
            # The node finds all requests at once, as under load.
            os.kill(cluster.pid(1), signal.SIGSTOP)
            for client in clients:
                client.socket.sendall(head)
            os.kill(cluster.pid(1), signal.SIGCONT)
            for client in clients:
                client.answer(has_body=False)

    # After its start a node computes the digests of its rows.
    wait_until(lambda: counts_of(lambda: time.sleep(0.3))[0] < REQUESTS, "node 1 is idle")
    # Other background work and hedged requests only add to a round.
    allocations, releases = (min(counts) / REQUESTS for counts in zip(*(counts_of(heads) for _ in range(ROUNDS))))
    for client in clients:
        client.close()
    print(f"a HEAD makes {allocations:.1f} allocations and {releases:.0f} releases")
    assert 1 <= allocations <= ALLOCATIONS_MAX
    assert 1 <= releases <= RELEASES_MAX
