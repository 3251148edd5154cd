import os

import pytest

from support import build

# The last release that knows no replica sets, and the later ones.
RELEASES = ["f114170", "2f7a978", "004e2329"]


@pytest.fixture(scope="session")
def binary() -> str:
    return build.binary()


@pytest.fixture(scope="session", params=["named"] if os.environ.get("CAIRN_TEST_OLD_BIN") else RELEASES)
def old_binary(request: pytest.FixtureRequest) -> str:
    return os.path.abspath(os.environ.get("CAIRN_TEST_OLD_BIN") or build.released(request.param))
