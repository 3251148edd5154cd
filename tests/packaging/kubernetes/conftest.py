import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from control_plane import IMAGE, LOGS, ControlPlane, run
from kubelet import Kubelet

from support import image


@pytest.fixture(scope="session", autouse=True)
def home() -> Iterator[Path]:
    assert not run("ip", "-oneline", "address"), "start this suite with tests/run --long kubernetes"
    run("ip", "link", "set", "lo", "up")
    os.umask(0o022)
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir(parents=True)
    with tempfile.TemporaryDirectory(prefix="cairn-kubernetes-") as directory:
        os.environ.update(HOME=directory, AWS_EC2_METADATA_DISABLED="true")
        yield Path(directory)


@pytest.fixture(scope="session")
def plane(home: Path) -> Iterator[ControlPlane]:
    plane = ControlPlane(home)
    with plane.running():
        yield plane


@pytest.fixture(scope="session")
def kubelet(plane: ControlPlane) -> Iterator[Kubelet]:
    image.build(Path(os.environ["CAIRN_TEST_STATIC_BIN"]), "{repository}:{tag}".format(**IMAGE))
    yield Kubelet(plane)
    for disk in plane.home.glob("disk*"):
        run("umount", disk)
