"""Two sites, and a pair of buckets at them."""

import pytest
from lib.cluster import new_key, started
from lib.sites import Link, Pair


def site(directory, nodes):
    """A cluster with a key of its own, whose days take a second."""
    settings = {
        "TRIOLET_ENCRYPTION_KEY_FILE": new_key(directory / "keys"),
        "TRIOLET_ENCRYPTION_CUSTOMER_KEYS_WITHOUT_TLS": "true",
        "TRIOLET_LIFECYCLE_DAY": "1s",
    }
    for cluster in started(directory / "cluster", nodes=nodes, environment=settings):
        cluster.wait_for_keys()
        yield cluster


@pytest.fixture(scope="module")
def first(tmp_path_factory):
    yield from site(tmp_path_factory.mktemp("first"), 3)


@pytest.fixture(scope="module")
def second(tmp_path_factory):
    yield from site(tmp_path_factory.mktemp("second"), 1)


@pytest.fixture
def pair(first, second):
    with Link(second.endpoint(1)) as link:
        pair = Pair(first, link, second)
        yield pair
        pair.command("delete", "--yes", check=False)
