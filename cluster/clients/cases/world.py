"""Test fixture of the acceptance cases: a cluster, three users, two buckets and an object."""

import itertools

from lib.cluster import QUICK, enable_acls, started, wait_until
from raw import Raw

CONTENT = b"hello world"
MD5 = '"5eb63bbbe01eeed093cb22bb8f5acdc3"'
USERS = """\
users:
  - name: alice
    id: a11ce
    account: "111111111111"
    email: alice@example.com
    keys: [{ access_key: AKIAALICE, secret_key: alices-secret }]
  - name: bob
    id: b0b
    account: "222222222222"
    email: bob@example.com
    keys: [{ access_key: AKIABOB, secret_key: bobs-secret }]
"""


def cases_cluster(directory):
    users = directory / "users.yaml"
    users.touch(mode=0o600)
    users.write_text(USERS)
    yield from started(directory / "cluster", environment=QUICK | {"TRIOLET_USERS_FILE": str(users)})


class World:
    """Buckets S and D of alice, the object `S/o`, and a client for each user."""

    numbers = itertools.count(1)

    def __init__(self, cluster):
        self.cluster = cluster
        number = next(self.numbers)
        self.S, self.D = f"source-{number}", f"target-{number}"
        keys = cluster.keys()
        self.root = self.raw(1, keys["AWS_ACCESS_KEY_ID"], keys["AWS_SECRET_ACCESS_KEY"])
        # Written through node 1, copied through node 2, read through node 3.
        self.writer, self.copier, self.reader = (self.alice(node) for node in (1, 2, 3))
        self.bob, self.anonymous = self.raw(2, "AKIABOB", "bobs-secret"), self.raw(3)
        for bucket in (self.S, self.D):
            self.writer.request("PUT", f"/{bucket}").succeeds()
        self.put_o()

    def raw(self, node, *keys):
        return Raw(self.cluster.host(node), *keys)

    def alice(self, node):
        return self.raw(node, "AKIAALICE", "alices-secret")

    def enable_acls(self):
        for bucket in (self.S, self.D):
            enable_acls(self.s3(), bucket)

    def put_o(self, **headers):
        described = {
            "Content-Type": "text/plain",
            "Cache-Control": "max-age=60",
            "Content-Language": "en-US",
            "x-amz-meta-k1": "v1",
            "x-amz-tagging": "key1=value1",
        }
        return self.writer.put(self.S, "o", CONTENT, **(described | headers)).succeeds()

    @property
    def o(self):
        """S/o as a copy source."""
        return f"/{self.S}/o"

    def copy(self, key="c", source=None, **headers):
        return self.copier.copy(source or self.o, self.D, key, **headers)

    def copy_onto_itself(self, key="o", **headers):
        return self.copier.copy(f"/{self.S}/{key}", self.S, key, **headers)

    def bytes_of(self, bucket, key, query=""):
        return self.reader.get(bucket, key, query).succeeds().body

    def head(self, bucket, key, query=""):
        return self.reader.head(bucket, key, query).succeeds().headers

    def is_absent(self, bucket, key):
        assert self.reader.head(bucket, key).status == 404

    def is_untouched(self, key="c"):
        """Checks that D/key does not exist."""
        self.is_absent(self.D, key)

    def keep_versions(self, bucket, status="Enabled"):
        document = f"<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>"
        self.writer.put(bucket, "", document.encode(), "versioning").succeeds()

    def tags(self, bucket, key):
        answer = self.reader.get(bucket, key, "tagging").succeeds()
        return dict(zip(answer.texts("Key"), answer.texts("Value")))

    def s3(self, node=2, attempts=1, **config):
        """A boto3 client of alice."""
        return self.cluster.s3(node, attempts, access_key="AKIAALICE", secret_key="alices-secret", **config)

    def stored(self):
        """Bytes of chunks on all nodes."""
        return self.cluster.total("triolet_chunks_stored_bytes")

    def stored_bytes(self):
        """Stored bytes once garbage collection and replication have finished."""
        waiting = ("triolet_garbage_waiting_rows", "triolet_chunk_repairs_waiting")
        stored = self.stored()

        def is_stable():
            nonlocal stored
            before = stored
            # The second step has begun after the measurement.
            self.cluster.wait_for_steps("collect-garbage", 2)
            samples = self.cluster.metrics()
            stored = sum(value for name, _, value in samples if name == "triolet_chunks_stored_bytes")
            return stored == before and not any(value for name, _, value in samples if name in waiting)

        wait_until(is_stable, "garbage collection and replication do not finish")
        return stored

    def wait_until_freed(self, stored, within):
        """Waits up to `within` seconds until at most `stored` bytes are stored: a result of `stored_bytes()`."""
        wait_until(lambda: self.stored() <= stored, "the space is not freed", within)
