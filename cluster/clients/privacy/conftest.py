"""Fixtures of the tests of what default settings protect."""

import pytest
from lib.cluster import create_bucket_with_acls, new_key, started
from lib.identities import Key, unique


@pytest.fixture(scope="package")
def node(tmp_path_factory):
    directory = tmp_path_factory.mktemp("privacy")
    settings = {"TRIOLET_ENCRYPTION_KEY_FILE": new_key(directory / "keys")}
    for node in started(directory / "cluster", nodes=1, environment=settings):
        node.wait_for_keys()
        yield node


@pytest.fixture(scope="package")
def s3(node):
    return Key.root(node).s3


@pytest.fixture(scope="package")
def anonymous(node):
    return Key(node).s3


@pytest.fixture
def bucket(s3):
    """A bucket of root with default settings."""
    name = unique("new")
    s3.create_bucket(Bucket=name)
    return name


@pytest.fixture
def old_bucket(s3):
    """A bucket of root in which ACLs count."""
    name = unique("old")
    create_bucket_with_acls(s3, name)
    return name
