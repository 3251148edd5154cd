"""The server of the tests with Swift's clients.

With CAIRN_TEST_SWIFT=http://127.0.0.1:PORT they use a server that already runs. It needs the users of users.json, and
`--swift-domain example.net`.
"""

import json
import os
from pathlib import Path

import pytest
import swiftclient
from containers import empty

from support.build import binary
from support.data import unique
from support.temporary import TemporaryServer

USERS = {(user["account"], user["user"]): user
         for user in json.loads(Path(__file__).with_name("users.json").read_text())}


class Server:
    """A running server: its URLs, and its users' keys."""

    def __init__(self, url, daemon):
        self.url, self.daemon, self.created = url.rstrip("/"), daemon, set()
        self.auth = {"1": self.url + "/auth/v1.0", "2.0": self.url + "/v2.0", "3": self.url + "/v3"}

    def storage(self, account):
        return f"{self.url}/v1/AUTH_{account}"

    def key(self, account, user="tester"):
        """Creates the user on first use, because hashing a key is slow."""
        listed = USERS[account, user]
        if self.daemon and (account, user) not in self.created:
            of_account = ["--account", account] if account else []
            self.daemon.cairn("user", "create", "--create-account", *of_account, "--user", user,
                              "--role", listed["role"], "--key", listed["key"])
            self.created.add((account, user))
        return listed["key"]

    def connection(self, account, user="tester", **more):
        return swiftclient.Connection(**{"authurl": self.auth["1"], "user": f"{account}:{user}",
                                         "key": self.key(account, user), "retries": 1, **more})


@pytest.fixture(scope="session")
def daemon():
    """The tests' own server, or None if they use a running one."""
    if os.environ.get("CAIRN_TEST_SWIFT"):
        yield None
        return
    with TemporaryServer(binary(), ["--swift-domain", "example.net"]) as daemon:
        yield daemon
        early_code = daemon.process.poll()
    assert not daemon.faults()
    assert early_code is None, "the server has exited by itself"


@pytest.fixture(scope="session")
def server(daemon):
    return Server(daemon.ready["swift"] if daemon else os.environ["CAIRN_TEST_SWIFT"], daemon)


@pytest.fixture
def create(conn):
    """Creates containers through the file's fixture `conn`, and deletes them with their objects after the test."""
    names = []

    def make(headers=None):
        name = unique("kept")
        names.append(name)
        conn.put_container(name, headers=headers or {})
        return name

    yield make
    for name in names:
        empty(conn, name)
