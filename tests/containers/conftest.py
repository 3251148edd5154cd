import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from container import IMAGE, Container

from support.image import build, podman, remove_containers


@pytest.fixture(scope="session", autouse=True)
def built_image() -> None:
    build(Path(os.environ["CAIRN_STATIC_BIN"]), IMAGE)


@pytest.fixture(autouse=True)
def containers() -> Iterator[None]:
    """Removes a test's containers. Pytest shows their logs if the test failed."""
    yield
    for name in podman("ps", "--all", "--format", "{{.Names}}").split():
        print(f"== {name}\n{Container(name).log()[-3000:]}")
    remove_containers()
