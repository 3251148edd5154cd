"""The fixtures that the tests share."""

import pytest

from support.minio_server import Minio
from support.store import Store


@pytest.fixture
def minio(tmp_path_factory):
    with Minio(tmp_path_factory.mktemp("minio")) as server:
        yield server


@pytest.fixture
def store():
    with Store() as server:
        yield server
    assert not server.faults()
