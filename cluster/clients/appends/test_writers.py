"""Many writers append to one object while nodes are killed. `TEST_LINES=5000` makes it a long run."""

import collections
import itertools
import os
import random
import time
from concurrent.futures import ThreadPoolExecutor

from lib.cluster import HANG_SECONDS, QUICK, content, started, wait_until
from lib.fast import FastClient, Refused

WRITERS = 8
LINES = int(os.environ.get("TEST_LINES", 200))
START = content(1, 20_000).replace(b"\n", b" ") + b"\n"
PATH = "/logs/log"


class Writer:
    """Appends as docs/reference/appends.md, "Several writers", describes."""

    def __init__(self, cluster, number):
        self.clients = [FastClient(cluster.host(node), cluster.keys()) for node in (1, 2, 3)]
        self.draw = random.Random(number)
        self.lost_answers = 0

    def send(self, method, **options):
        self.client = self.draw.choice(self.clients)
        return self.client.request(method, PATH, **options)

    def read_from(self, offset):
        """The bytes from an offset on, at which the object may end."""
        deadline = time.monotonic() + HANG_SECONDS
        while time.monotonic() < deadline:
            try:
                return self.send("GET", headers={"range": f"bytes={offset - 1}-"})[1:]
            except (OSError, Refused) as error:
                assert getattr(error, "status", 503) == 503, error
                time.sleep(0.05)
        raise AssertionError("the object cannot be read")

    def append(self, line, offset):
        """Appends a line at the end, which is at `offset` or later; returns where the line begins."""
        is_uncertain = False
        while True:
            try:
                self.send("PUT", body=line, headers={"x-amz-write-offset-bytes": str(offset)})
                return offset
            except (OSError, Refused) as error:
                is_refused = "InvalidWriteOffset" in str(error)
                assert is_refused or getattr(error, "status", 503) in (409, 500, 503), error
                self.lost_answers += not is_refused and not isinstance(error, ConnectionRefusedError)
                is_uncertain |= not is_refused
            time.sleep(self.draw.random() / 5)
            # A try without an answer may still succeed, but only at its offset. So that offset is left only once
            # it has some line.
            if rest := self.read_from(offset):
                if rest.startswith(line):
                    assert is_uncertain, "a refused append has taken effect"
                    return offset
                offset += len(rest)
                is_uncertain = False


def test_each_acknowledged_line_is_there_once_although_nodes_are_killed(tmp_path):
    for cluster in started(tmp_path / "cluster", environment=QUICK | {"TRIOLET_TUNING_RELEASE_GRACE": "5s"}):
        s3 = cluster.s3(1, attempts=5)
        s3.create_bucket(Bucket="logs")
        s3.put_object(Bucket="logs", Key="log", Body=START)
        writers, offsets = [Writer(cluster, number) for number in range(WRITERS)], {}

        def write(number):
            end = len(START)
            for index in range(LINES // WRITERS):
                line = f"writer {number} line {index} {'x' * (index % 50)}\n".encode()
                offsets[line] = writers[number].append(line, end)
                end = offsets[line] + len(line)

        with ThreadPoolExecutor(WRITERS) as pool:
            runs = [pool.submit(write, number) for number in range(WRITERS)]
            for kills, node in zip(range(1, 7), itertools.cycle((1, 2, 3))):
                while (count := len(offsets)) < kills * LINES // 7 and not all(run.done() for run in runs):
                    wait_until(lambda: len(offsets) > count or all(run.done() for run in runs), "no progress")
                cluster.kill(node)
                time.sleep(0.3)
                cluster.restart(node)
            for run in runs:
                run.result()

        found = s3.get_object(Bucket="logs", Key="log")["Body"].read()
        assert len(offsets) == LINES and found.startswith(START)
        assert collections.Counter(found[len(START) :].splitlines(keepends=True)) == collections.Counter(list(offsets))
        assert all(found.startswith(line, offset) for line, offset in offsets.items())
        print(f"{LINES} lines, {kills} kills, {sum(writer.lost_answers for writer in writers)} lost answers")
        s3.delete_object(Bucket="logs", Key="log")
        wait_until(lambda: cluster.total("triolet_chunks_stored") == 0, "chunks stay")
