"""Servers and tabs for the tests. A test fails if its tabs have complaints."""

import os
import secrets

import pytest

from support.browser import Tab, chromium
from support.server import Server

BINARY = os.path.abspath(os.environ["CAIRN_TEST_BIN"])


class Console(Server):
    def __init__(self, data, *options):
        super().__init__(BINARY, str(data), *options)
        self.url = self.daemon.ready()["console"]

    def link(self, *options, url=None):
        return self.cli("console", "--url", url or self.url, *options)["link"]

    def container(self, *options):
        name = f"c-{secrets.token_hex(4)}"
        self.cli("container", "create", name, *options)
        return name

    def put(self, container, name, data=b"bytes", *options):
        self.cli("object", "put", container, name, "-", *options, data=data)

    def get(self, container, name):
        done = self.run("object", "get", container, name, "-")
        assert not done.returncode, done.stderr
        return done.stdout

    def names(self, container):
        listed = self.cli("object", "list", container)
        return [entry["name"] for entry in (listed if isinstance(listed, list) else [listed])]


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
    for tab in tabs:
        tab.context.close()
    assert not [complaint for tab in tabs for complaint in tab.complaints]


@pytest.fixture
def tab(new_tab, server):
    """The operator's, at the shared server."""
    tab = new_tab(server.url)
    tab.enter(server.link())
    return tab
