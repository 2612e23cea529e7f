"""Fixtures of all tests with real processes. The marks that choose a test's tier are in .pytest.ini."""

import gc
import os
import resource

import pytest
from lib.cluster import HANG_SECONDS, started

# Clients of localhost must not use a proxy's certificates.
for name in ("AWS_CA_BUNDLE", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE"):
    os.environ.pop(name, None)

# With one of these variables pytest explains a failed comparison by a full diff, which takes hours for large bodies.
for name in ("CI", "BUILD_NUMBER"):
    os.environ.pop(name, None)

# Some tests open more connections than the common soft limit of 1,024 files allows.
files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
resource.setrlimit(resource.RLIMIT_NOFILE, (min(files_max, 16_384), files_max))

# boto3 keeps so many objects that frequent collections of garbage would slow every test.
gc.set_threshold(50_000)


class Folder(pytest.Package):
    """Gives a folder without `__init__.py` the scope "package".

    A cluster with that scope ends after the folder's tests. In the scope "session" its idle nodes would slow all later ones."""

    def setup(self):
        pass


def pytest_collect_directory(path, parent):
    return Folder.from_parent(parent, path=path)


def pytest_collection_modifyitems(items):
    """Runs the files about copies first, and those so long that the other workers would wait for them at the end."""
    first = ("test_copy", "test_cases", "test_demo", "test_late")
    first += ("test_backup", "test_jobs", "test_layout", "test_lifecycle", "test_openapi", "test_ways_and_rules")
    items.sort(key=lambda item: not item.path.name.startswith(first))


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
