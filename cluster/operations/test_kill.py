"""A node is killed while clients write and copy."""

import threading

import pytest
from botocore.exceptions import BotoCoreError, ClientError
from lib.cluster import content, digest, wait_until

WORKERS = 4
KEYS = 6
# Each worker completes so many operations before the kill, while the node is down, and after its restart.
OPERATIONS = 24
BUCKET = "kill"


class Worker(threading.Thread):
    """Puts and copies to its own keys and records their expected content."""

    def __init__(self, cluster, number, stop):
        super().__init__()
        self.clients = [cluster.s3(node, attempts=1) for node in range(1, cluster.nodes + 1)]
        self.number = number
        self.stop = stop
        self.acknowledged = {}
        self.operations = 0
        self.retries = 0
        self.errors = []

    def run(self):
        turn = self.number
        while not self.stop.is_set():
            turn += 1
            key = f"w{self.number}/k{turn % KEYS}"
            data = content(turn * WORKERS + self.number, 300_000 + 1_000 * (turn % 7))
            self.act(
                turn,
                key,
                digest(data),
                lambda s3, key=key, data=data: s3.put_object(Bucket=BUCKET, Key=key, Body=data),
            )
            source = {"Bucket": BUCKET, "Key": key}
            target = f"{key}-copy"
            if self.acknowledged.get(key) is None:
                continue
            self.act(
                turn + 1,
                target,
                self.acknowledged[key],
                lambda s3, source=source, target=target: s3.copy_object(Bucket=BUCKET, Key=target, CopySource=source),
            )

    def act(self, turn, key, hash, operation):
        """Runs an operation, with one retry through another node."""
        for attempt in range(2):
            client = self.clients[(turn + attempt) % len(self.clients)]
            try:
                operation(client)
                self.acknowledged[key] = hash
                self.operations += 1
                self.retries += attempt
                return
            except (BotoCoreError, ClientError) as error:
                failure = error
        # The content of the key is unknown now.
        self.acknowledged[key] = None
        self.errors.append(f"{key}: {failure}")


@pytest.mark.quick
def test_no_acknowledged_object_is_lost_or_wrong(fresh_cluster):
    cluster = fresh_cluster
    cluster.s3(1).create_bucket(Bucket=BUCKET)
    stop = threading.Event()
    workers = [Worker(cluster, number, stop) for number in range(WORKERS)]
    for worker in workers:
        worker.start()

    def wait_for_operations():
        goals = {worker: worker.operations + OPERATIONS for worker in workers}
        wait_until(
            lambda: all(worker.operations >= goal for worker, goal in goals.items()), "a client makes no progress"
        )

    try:
        wait_for_operations()
        cluster.kill(3)
        wait_for_operations()
        cluster.restart(3)
        wait_for_operations()
    finally:
        stop.set()
        for worker in workers:
            worker.join(timeout=120)
    operations = sum(worker.operations for worker in workers)
    print(f"{operations} operations, {sum(worker.retries for worker in workers)} of them retried")
    assert [error for worker in workers for error in worker.errors] == []
    for node in (3, 1, 2):
        s3 = cluster.s3(node)
        for worker in workers:
            for key, hash in worker.acknowledged.items():
                found = digest(s3.get_object(Bucket=BUCKET, Key=key)["Body"].read())
                assert found == hash, f"{key} through n{node}"
    # The restarted node serves again.
    cluster.kill(1)
    data = content(99, 5_000_000)
    s3 = cluster.s3(3)
    s3.put_object(Bucket=BUCKET, Key="with-it", Body=data)
    assert digest(s3.get_object(Bucket=BUCKET, Key="with-it")["Body"].read()) == digest(data)
    for worker in workers:
        for key, hash in worker.acknowledged.items():
            found = digest(s3.get_object(Bucket=BUCKET, Key=key)["Body"].read())
            assert found == hash, f"{key} without n1"
