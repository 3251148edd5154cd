"""What the tests with real clients share: the server, its users, names nobody else uses, and patience."""

import json
import os

import pytest
import swiftclient
from basics import content, eventually, md5, unique  # noqa: F401

HERE = os.path.dirname(os.path.abspath(__file__))

with open(os.path.join(HERE, "users.json")) as file:
    KEYS = {(user["account"], user["user"]): user["key"] for user in json.load(file)}


class Server:
    """A server that listens: where, and who may log in."""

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
    url = os.environ.get("CAIRN_SWIFT")
    if not url:
        pytest.exit("which server? tests/clients/run starts one, or CAIRN_SWIFT=http://HOST:PORT", returncode=2)
    return Server(url)


def empty(connection, container):
    """Removes a container and all that is in it, if it is there: versions first, then objects."""
    try:
        connection.post_container(container, {"X-Versions-Enabled": "false", "X-Remove-Versions-Location": "x",
                                              "X-Remove-History-Location": "x"})
    except swiftclient.ClientException as error:
        if error.http_status == 404:
            return
        raise
    # Not full_listing: it forgets the query.
    for query in ("versions", None):
        rows = connection.get_container(container, query_string=query)[1]
        for row in rows:
            version = row.get("version_id")
            named = f"version-id={version}" if version else None
            try:
                connection.delete_object(container, row["name"], query_string=named)
            except swiftclient.ClientException as error:
                # It ended by itself.
                if error.http_status != 404:
                    raise
    connection.delete_container(container)


@pytest.fixture
def patience():
    return eventually
