"""A client that keeps reading keeps its download (docs/operate/security.md)."""

import contextlib
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from lib.cluster import content, started

# The timeout is a minute. The longer object waits for the socket; the end of the shorter ones may be in the node's own
# buffer while the connection counts as idle.
SIZES = [16 << 20] + [step << 18 for step in range(6, 22)]


@pytest.mark.soak
def test_a_steady_reader_gets_all_and_one_that_stops_does_not(tmp_path):
    def download(size, bytes_per_second):
        url = s3.generate_presigned_url("get_object", {"Bucket": "slow", "Key": str(size)})
        received = 0
        with urllib.request.urlopen(url) as answer, contextlib.suppress(OSError):
            for _ in range(140):
                received += len(answer.read(bytes_per_second))
                time.sleep(1)
            while part := answer.read(1 << 20):
                received += len(part)
        return received

    for node in started(tmp_path, nodes=1):
        s3 = node.s3(1)
        s3.create_bucket(Bucket="slow")
        for size in SIZES:
            s3.put_object(Bucket="slow", Key=str(size), Body=content(size, size))
        with ThreadPoolExecutor(len(SIZES) + 1) as pool:
            stopped = pool.submit(download, SIZES[0], 0)
            assert list(pool.map(download, SIZES, [8 << 10] * len(SIZES))) == SIZES
            assert stopped.result() < SIZES[0]
