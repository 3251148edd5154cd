"""The scripts of tests/released that need boto3."""

from pathlib import Path

import pytest
from scripts import RELEASED, run_script
from store import unpack

from support.build import binary
from support.server import Server


def test_a_store_of_release_0_2_responds_as_before() -> None:
    run_script("s3_store.py", "check", binary(), RELEASED / "ba7f173-s3.tar.xz")


def test_the_upgrade_logs_the_buckets_whose_policies_bound_only_s3(tmp_path: Path) -> None:
    unpack(str(RELEASED / "ba7f173-s3.tar.xz"), str(tmp_path))
    with Server(binary(), f"{tmp_path}/store") as server:
        lines = [line for line in server.daemon.log().splitlines() if "now also bind Swift" in line]
    assert len(lines) == 1 and "site" in lines[0], lines


@pytest.mark.parametrize("kind", ["s3", "rights"])
def test_a_store_of_release_0_3_responds_as_before(kind: str) -> None:
    run_script(f"{kind}_store.py", "check", binary(), RELEASED / f"f114170-{kind}.tar.xz")


@pytest.mark.timeout(900)
@pytest.mark.parametrize("kind", ["s3", "rights", "minio", "mirror", "sets"])
def test_a_store_of_release_0_4_responds_as_before(kind: str) -> None:
    run_script(f"{kind}_store.py", "check", binary(), RELEASED / f"2f7a978-{kind}.tar.xz")


@pytest.mark.timeout(900)
@pytest.mark.parametrize("kind", ["s3", "rights", "minio", "mirror", "sets"])
def test_a_store_of_release_0_5_responds_as_before(kind: str) -> None:
    run_script(f"{kind}_store.py", "check", binary(), RELEASED / f"004e2329-{kind}.tar.xz")


@pytest.mark.parametrize("kind", ["disks", "minio-disks"])
def test_a_server_of_release_0_5_starts_from_the_copies_of_its_metadata(kind: str) -> None:
    run_script("disks_store.py", "check", binary(), RELEASED / f"004e2329-{kind}.tar.xz")


@pytest.mark.timeout(900)
def test_metadata_of_release_0_2_is_restored_after_two_conversions() -> None:
    run_script("reencoding.py", "restore", binary())
