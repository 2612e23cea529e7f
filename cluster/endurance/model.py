"""The model: what each folder must contain, and what it may contain after a request whose outcome is unknown."""

import collections
import contextlib
import time
from dataclasses import dataclass

from lib.cluster import content


@dataclass(frozen=True)
class Object:
    """`pieces` has a seed and a size in bytes for each piece of the content."""

    pieces: tuple
    tag: str = ""
    has_customer_key: bool = False

    @property
    def size(self):
        return sum(size for _, size in self.pieces)

    @property
    def body(self):
        return b"".join(content(seed, size) for seed, size in self.pieces)


class Folder:
    """The keys below one prefix, which only one client changes. A name is a key without that prefix.

    A request whose outcome is unknown may take effect at any later time. It therefore stays in `undecided` for ever,
    and the client only reads and deletes the folder from then on. So every other answer has exactly one right value.
    """

    def __init__(self, bucket, prefix, objects=None):
        self.bucket = bucket
        self.prefix = prefix
        self.created = time.monotonic()
        self.objects = dict(objects or {})
        # By name, the object that an unacknowledged request may have left; None stands for no object.
        self.undecided = {}
        # By source, the targets of an unacknowledged move.
        self.moves = {}
        # By name, the acknowledged changes in their order: the kind of each event, and the object afterwards.
        self.changes = collections.defaultdict(list)
        # The snapshots and other buckets that the client may have created.
        self.snapshots = []
        self.forks = []
        self.is_deleted = False

    def __str__(self):
        return f"{self.bucket}/{self.prefix}"

    def at(self, name):
        return {"Bucket": self.bucket, "Key": self.prefix + name}

    def possible(self, name):
        return {self.objects.get(name), self.undecided.get(name, self.objects.get(name))}

    @property
    def names(self):
        """All names that have been in use. The source of a move comes before its target."""
        return list(dict.fromkeys([*self.moves, *self.objects, *self.changes, *self.undecided]))

    @contextlib.contextmanager
    def changing(self, objects, event=None, moves=None):
        """Surrounds the request that gives names new objects, or None. If it raises an error, they stay undecided."""
        assert not self.undecided, f"{self} is changed after an unknown outcome"
        self.undecided = objects
        self.moves = moves or {}
        yield
        for name, new in objects.items():
            self.changes[name].append((event or ("ObjectCreated" if new else "ObjectRemoved"), new))
        self.objects = {name: found for name, found in (self.objects | objects).items() if found}
        self.undecided = {}
        self.moves = {}

    def forget_objects(self):
        """Expects that the folder is deleted. An undecided request may still bring an object back."""
        self.objects = {}
        self.moves = {}
        self.is_deleted = True
