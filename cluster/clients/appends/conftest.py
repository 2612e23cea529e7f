"""Fixtures of the tests of appends."""

import pytest
from lib.cluster import QUICK, create_bucket_with_acls, new_key, started
from lib.identities import unique


@pytest.fixture(scope="package")
def nodes(tmp_path_factory):
    """Three nodes with a key for encryption, which free garbage soon."""
    directory = tmp_path_factory.mktemp("appends")
    settings = QUICK | {
        "TRIOLET_ENCRYPTION_KEY_FILE": new_key(directory / "keys"),
        "TRIOLET_ENCRYPTION_CUSTOMER_KEYS_WITHOUT_TLS": "true",
    }
    for cluster in started(directory / "cluster", environment=settings):
        cluster.wait_for_keys()
        yield cluster


@pytest.fixture
def s3(nodes):
    return nodes.s3(1)


@pytest.fixture
def log(s3):
    """The name of a key in a new bucket."""
    name = {"Bucket": unique("appends"), "Key": "log"}
    create_bucket_with_acls(s3, name["Bucket"])
    return name
