"""A server for all tests, and a container for each."""

import os
import subprocess
import sys
import tomllib
import uuid
from pathlib import Path

import cairn
import fsspec
import pytest
from oio import ObjectStorageApi

from support.build import binary
from support.temporary import TemporaryServer
from support.waiting import TIMEOUT_SECONDS

collect_ignore = [] if os.environ.get("CAIRN_TEST_OPENIO") else ["test_openio.py"]


@pytest.fixture(scope="session")
def server_binary():
    return binary()


@pytest.fixture(scope="session")
def server(server_binary):
    with TemporaryServer(server_binary) as daemon:
        daemon.cairn("policy", "set", "TESTS", "ec/algo=rs_vand,k=4,m=2", "--chunk-blocks", 4, "--default")
        yield daemon
    assert not daemon.faults()


@pytest.fixture(scope="session")
def credentials(server):
    return server.ready["credentials"]


@pytest.fixture
def client(credentials):
    """A client in an account of its own."""
    return cairn.Client(credentials, account=uuid.uuid4().hex)


@pytest.fixture
def box(client):
    container = client.container("box")
    container.create()
    return container


@pytest.fixture
def login(credentials):
    file = tomllib.loads(Path(credentials).read_text())
    return {key: file[key] for key in ("address", "user", "key")}


@pytest.fixture
def make_key(server, login, box):
    """Creates a key, by default for `box`, and returns the arguments that log in with it."""

    def make(*options):
        options = options or ("--bucket", "box")
        key = server.json("key", "create", "-a", box.account, *options)
        return {"address": login["address"], "access_key_id": key["access_key"], "secret_access_key": key["secret_key"]}

    return make


@pytest.fixture
def options(credentials, box):
    """fsspec's storage options for the account of `box`."""
    return {"credentials": credentials, "account": box.account}


@pytest.fixture
def fs(options):
    yield (system := fsspec.filesystem("cairn", **options))
    system.clear_instance_cache()


@pytest.fixture
def python(credentials, tmp_path):
    """Runs Python in an empty directory with the server's credentials, and returns its output."""

    def run(*arguments):
        done = subprocess.run([sys.executable, *map(str, arguments)], cwd=tmp_path, text=True, capture_output=True,
                              env=os.environ | {"CAIRN_CREDENTIALS": credentials}, timeout=2 * TIMEOUT_SECONDS)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    return run


@pytest.fixture(scope="session")
def as_documented(server, credentials):
    """Creates the bucket and the key of the manual's examples. Returns a function that gives them our address."""
    server.cairn("bucket", "create", "photos", "-a", "acme")
    server.cairn("key", "create", "--bucket=photos", "-a", "acme", "--access-key=app", "--secret-key=change-me-now")
    address = tomllib.loads(Path(credentials).read_text())["address"]
    return lambda example: example.replace("127.0.0.1:7800", address)


@pytest.fixture
def api(credentials):
    return ObjectStorageApi("NS", credentials=credentials, endpoint="ignored")


@pytest.fixture
def at(api):
    """The names of a new container."""
    names = uuid.uuid4().hex, "box"
    api.container_create(*names)
    return names
