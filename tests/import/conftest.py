"""The fixtures that the tests share."""

import harness
import pytest
from support.loopback import pytest_configure  # noqa: F401

from support.minio_server import Minio


@pytest.fixture
def minio(tmp_path_factory):
    with Minio(tmp_path_factory.mktemp("minio")) as server:
        yield server


@pytest.fixture
def store():
    with harness.Store() as server:
        yield server
    assert not server.faults()
