"""Fixtures: clusters for one test or for all tests."""

import os

import pytest

# Clients of localhost must not use a proxy's certificates.
for name in ("AWS_CA_BUNDLE", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE"):
    os.environ.pop(name, None)

from .cluster import started


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    """Three nodes, shared by tests that leave them intact."""
    yield from started(tmp_path_factory.mktemp("shared"))


@pytest.fixture
def fresh_cluster(tmp_path):
    """Three nodes for one test."""
    yield from started(tmp_path / "fresh")
