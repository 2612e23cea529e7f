"""Fault injection by signals."""

import contextlib
import os
import signal
import threading
import time
from contextlib import contextmanager


@contextmanager
def paused(cluster, *nodes):
    """Pauses nodes until the end of the block: connections stay open without responses."""
    pids = [cluster.pid(node) for node in nodes]
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def repeat(s3, bucket, source, target, times):
    """Creates an object with the content of another one several times, by reference."""
    names = {"Bucket": bucket, "Key": target}
    names["UploadId"] = s3.create_multipart_upload(**names)["UploadId"]
    parts = []
    for number in range(1, times + 1):
        copied = s3.upload_part_copy(**names, PartNumber=number, CopySource={"Bucket": bucket, "Key": source})
        parts.append({"PartNumber": number, "ETag": copied["CopyPartResult"]["ETag"]})
    s3.complete_multipart_upload(**names, MultipartUpload={"Parts": parts})


class StandStill(threading.Thread):
    """Pauses nodes 2 and 3 once node 1 stores chunks of a copy.

    Permanently (until the end of the block), or repeatedly for some seconds with short moments in which they run, so that
    they are not suspected to be down; after that permanently with `then_for_good`.
    """

    # Shorter than the read timeout of 2 s, so that other requests can start in the meantime.
    PAUSE = 1.5
    # Seconds between pauses. A fast machine stores up to 30 MiB in them: a copy must be several times longer than that
    # for each moment that it is to last.
    MOMENT = 0.03

    def __init__(self, cluster, seconds=None, then_for_good=False):
        super().__init__()
        self.cluster = cluster
        self.seconds = seconds
        self.then_for_good = then_for_good or seconds is None
        self.over = threading.Event()
        self.stopped = False

    def pulls(self):
        """Chunk writes of a copy that node 1 coordinates."""
        return self.cluster.total("triolet_node_messages_total", [1], kind="pullChunk")

    def __enter__(self):
        self.before = self.pulls()
        self.start()
        return self

    def run(self):
        # On a busy machine this thread would wake up late, and the moments would be longer.
        with contextlib.suppress(PermissionError):
            os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
        while not self.over.is_set() and self.pulls() == self.before:
            time.sleep(0.01)
        if self.over.is_set():
            return
        self.stopped = True
        pids = [self.cluster.pid(node) for node in (2, 3)]
        deadline = time.monotonic() + (self.seconds or 0)
        while True:
            is_late = time.monotonic() >= deadline
            try:
                for pid in pids:
                    os.kill(pid, signal.SIGSTOP)
                self.over.wait(None if is_late and self.then_for_good else self.PAUSE)
            finally:
                for pid in pids:
                    os.kill(pid, signal.SIGCONT)
            if self.over.wait(self.MOMENT) or (time.monotonic() > deadline and not self.then_for_good):
                return

    def __exit__(self, *_):
        self.over.set()
        self.join()
        assert self.stopped, "the copy finished before the nodes were paused"
