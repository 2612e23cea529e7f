"""The source of these moves is a second Triolet; matrix/test_moves.py has other stores."""

import pytest
from lib.cluster import new_key, started
from lib.identities import Key
from lib.moves import Move, Tap


def with_keys(directory, nodes, *names, **environment):
    for name in "default", *names:
        environment["TRIOLET_ENCRYPTION_KEY_FILE"] = new_key(directory / "keys", name)
    for cluster in started(directory / "nodes", nodes=nodes, environment=environment):
        cluster.wait_for_keys()
        yield cluster


@pytest.fixture(scope="module")
def old(tmp_path_factory):
    environment = {"TRIOLET_ENCRYPTION_CUSTOMER_KEYS_WITHOUT_TLS": "true"}
    yield from with_keys(tmp_path_factory.mktemp("old"), 1, "both", "only-old", **environment)


@pytest.fixture(scope="module")
def new(tmp_path_factory):
    yield from with_keys(tmp_path_factory.mktemp("new"), 3, "both", TRIOLET_LIFECYCLE_DAY="1s")


@pytest.fixture
def new_move(old):
    root = Key.root(old)
    with Tap(old.endpoint(1)) as tap:
        yield lambda cluster, **creation: Move(cluster, tap, (root.access_key, root.secret_key), "local", **creation)


@pytest.fixture
def move(new_move, new):
    return new_move(new)


@pytest.fixture
def single(tmp_path):
    """One node without keys for encryption."""
    yield from started(tmp_path / "single", nodes=1)
