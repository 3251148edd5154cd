import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from compose import Compose, running
from container import COMPAT_IMAGE, IMAGE, Container

from support.image import build, build_compat, podman, remove_containers
from support.waiting import wait_until


@pytest.fixture(scope="session", autouse=True)
def built_image() -> None:
    build(Path(os.environ["CAIRN_TEST_STATIC_BIN"]), IMAGE)


@pytest.fixture(scope="session")
def compat_image() -> None:
    build_compat(Path(os.environ["CAIRN_TEST_STATIC_BIN"]), COMPAT_IMAGE)


@pytest.fixture
def compose(tmp_path: Path) -> Iterator[Compose]:
    engine = tmp_path / "socket"
    with running("podman", "system", "service", "--time=0", f"unix://{engine}"):
        wait_until("Podman listens", engine.exists)
        yield Compose(f"unix://{engine}", tmp_path / "compose.yaml")


@pytest.fixture(autouse=True)
def containers() -> Iterator[None]:
    """Removes a test's containers. Pytest shows their logs if the test failed."""
    yield
    for name in podman("ps", "--all", "--format", "{{.Names}}").split():
        print(f"== {name}\n{Container(name).log()[-3000:]}")
    remove_containers()
