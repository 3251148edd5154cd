"""The killed clusters of the earlier releases, and their backups."""

import pytest
from scripts import RELEASED, run_script

from support.build import binary

pytestmark = pytest.mark.timeout(900)

RELEASES = ["9e4b56e", "ba7f173", "f114170", "2f7a978", "004e2329"]


@pytest.mark.parametrize("release", RELEASES)
def test_a_killed_cluster_is_upgraded_and_responds_as_before(release: str) -> None:
    run_script("cluster_store.py", "check", binary(), RELEASED / f"{release}-cluster.tar.xz")


@pytest.mark.parametrize("release", RELEASES)
def test_a_backup_is_restored_and_responds_as_before(release: str) -> None:
    run_script("cluster_store.py", "restore", binary(), RELEASED / f"{release}-cluster.tar.xz")
