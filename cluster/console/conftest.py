import pytest
from lib.browser import Console, address, admin_token, chromium, root_key


@pytest.fixture(scope="session")
def browser():
    with chromium() as launched:
        yield launched


@pytest.fixture
def tabs(browser):
    """Opens tabs. The test fails if the log of one has an error, or if one has requested anything from elsewhere."""
    opened = []

    def open_tab(origin, **options):
        opened.append(Console(browser, origin, **options))
        return opened[-1]

    yield open_tab
    for tab in opened:
        tab.context.close()
        assert tab.errors == []
        assert [url for url in tab.requests if not url.startswith((tab.origin + "/", "data:"))] == []


@pytest.fixture
def admin(tabs, cluster):
    """A tab of root with the admin token."""
    return tabs(address(cluster)).sign_in(root_key(cluster), admin_token(cluster))
