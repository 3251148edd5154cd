import os

import pytest

from support import build


@pytest.fixture(scope="session")
def binary() -> str:
    return build.binary()


@pytest.fixture(scope="session")
def old_binary() -> str:
    return os.path.abspath(os.environ.get("CAIRN_OLD_BIN") or build.released("f114170"))
