"""Servers and tabs for the tests. A test fails if its tabs have complaints."""


import pytest
from servers import Console

from support.browser import Tab, chromium


@pytest.fixture(scope="session")
def browser():
    with chromium() as browser:
        yield browser


@pytest.fixture(scope="session")
def server(tmp_path_factory):
    with Console(tmp_path_factory.mktemp("shared") / "data") as server:
        yield server


@pytest.fixture
def new_tab(browser):
    tabs = []

    def new(url, **options):
        tabs.append(Tab(browser, url, **options))
        return tabs[-1]

    yield new
    during_test = [complaint for tab in tabs for complaint in tab.complaints]
    for tab in tabs:
        tab.context.close()
        # A page may have refreshed itself after the test had stopped its server.
        tab.forgive("ERR_CONNECTION_REFUSED")
    assert not (during_test or [complaint for tab in tabs for complaint in tab.complaints])


@pytest.fixture
def tab(new_tab, server):
    """The operator's, at the shared server."""
    tab = new_tab(server.url)
    tab.enter(server.link())
    return tab
