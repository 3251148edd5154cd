"""Fixtures and helpers shared by the tests with real Swift clients."""

import json
import os

import pytest
import swiftclient

from support.data import content, md5, unique  # noqa: F401
from support.waiting import eventually  # noqa: F401

HERE = os.path.dirname(os.path.abspath(__file__))

with open(os.path.join(HERE, "users.json")) as file:
    KEYS = {(user["account"], user["user"]): user["key"] for user in json.load(file)}


class Server:
    """A running server: its URLs, and its users' keys."""

    def __init__(self, url):
        self.url = url.rstrip("/")
        self.auth = {"1": self.url + "/auth/v1.0", "2.0": self.url + "/v2.0", "3": self.url + "/v3"}

    def storage(self, account):
        return f"{self.url}/v1/AUTH_{account}"

    def key(self, account, user="tester"):
        return KEYS[account, user]

    def connection(self, account, user="tester", **more):
        return swiftclient.Connection(**{"authurl": self.auth["1"], "user": f"{account}:{user}",
                                         "key": self.key(account, user), "retries": 1, **more})


@pytest.fixture(scope="session")
def server():
    url = os.environ.get("CAIRN_TEST_SWIFT")
    if not url:
        pytest.exit("no server: use tests/clients/run, or set CAIRN_TEST_SWIFT=http://HOST:PORT", returncode=2)
    return Server(url)


def empty(connection, container):
    """Deletes a container, if it exists, with all its versions and objects."""
    try:
        connection.post_container(container, {"X-Versions-Enabled": "false", "X-Remove-Versions-Location": "x",
                                              "X-Remove-History-Location": "x"})
    except swiftclient.ClientException as error:
        if error.http_status == 404:
            return
        raise
    # `full_listing` would drop the query string.
    for query in ("versions", None):
        rows = connection.get_container(container, query_string=query)[1]
        for row in rows:
            version = row.get("version_id")
            named = f"version-id={version}" if version else None
            try:
                connection.delete_object(container, row["name"], query_string=named)
            except swiftclient.ClientException as error:
                # The object may have expired meanwhile.
                if error.http_status != 404:
                    raise
    connection.delete_container(container)
