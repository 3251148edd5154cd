import pytest

from support import build


@pytest.fixture(scope="session")
def binary() -> str:
    return build.binary()
