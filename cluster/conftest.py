"""Fixtures of all tests with real processes. The marks that choose a test's tier are in .pytest.ini."""

import os
import resource

import pytest
from lib.cluster import HANG_SECONDS, started

# Clients of localhost must not use a proxy's certificates.
for name in ("AWS_CA_BUNDLE", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE"):
    os.environ.pop(name, None)

# Some tests open more connections than the common soft limit of 1,024 files allows.
files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
resource.setrlimit(resource.RLIMIT_NOFILE, (min(files_max, 16_384), files_max))


def pytest_collection_modifyitems(items):
    """Runs the files about copies first."""
    items.sort(key=lambda item: not item.path.name.startswith(("test_copy", "test_cases", "test_demo", "test_late")))


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    """Three nodes, shared by tests that leave them intact."""
    yield from started(tmp_path_factory.mktemp("shared"))


@pytest.fixture
def fresh_cluster(tmp_path):
    """Three nodes for one test."""
    yield from started(tmp_path / "fresh")


@pytest.fixture(params=[pytest.param(False, id="behaviour"), pytest.param(True, id="limits", marks=pytest.mark.soak)])
def checks_limits(request):
    """Whether the test also asserts its limits on seconds or memory. It runs once without, and in `soak` with them."""
    return request.param


@pytest.fixture
def time_limit(checks_limits):
    """A function that turns a limit in seconds into the timeout of a wait. The limit itself applies only in `soak`."""
    return lambda seconds: seconds if checks_limits else HANG_SECONDS
