"""A start refuses drives of MinIO that it cannot take over, names the cause, and writes nothing."""

import base64
import json
import shutil

import pytest
from minio_stores import Cairn, Drives, copy_files, differences, fill_few, observe_data, real_minio

from support import as_minio

pytestmark = pytest.mark.needs("minio", "mc")

KMS_KEY = "MINIO_KMS_SECRET_KEY"


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    return fill_few(Drives(tmp_path_factory.mktemp("minio"), 4, is_sealed=True))


@pytest.fixture
def drives(original, tmp_path):
    return original.copy_to(tmp_path)


@pytest.mark.parametrize(("key", "words"), [
    pytest.param(None, f"set {KMS_KEY} as it was for MinIO", id="missing"),
    pytest.param("site-key:" + base64.b64encode(b"k" * 32).decode(), f"another key than that in {KMS_KEY}", id="wrong"),
    pytest.param("site-key:c2hvcnQ=", f"{KMS_KEY} must be", id="short"),
])
def test_a_missing_or_wrong_kms_key(drives, key, words):
    refusal = drives.refusal(as_minio.KEY | ({KMS_KEY: key} if key else {}))
    assert words in refusal
    assert not key or key.partition(":")[2] not in refusal


def test_too_few_drives(drives):
    for drive in drives.paths[1:]:
        shutil.rmtree(drive)
        drive.mkdir()
    refusal = drives.refusal()
    assert "only 1 of the 4 drives" in refusal and "import over the network" in refusal


def test_drives_of_two_deployments(drives, tmp_path_factory):
    other = Drives(tmp_path_factory.mktemp("other"), 4, is_sealed=True)
    with real_minio(other):
        pass
    shutil.rmtree(drives.paths[2])
    copy_files(other.paths[2], drives.paths[2])
    assert "disk3 belong to different deployments" in drives.refusal()


def test_the_format_fs(tmp_path):
    """No MinIO on conda-forge is old enough to write it."""
    drives = Drives(as_minio.link_names(tmp_path))
    for name in (".minio.sys", "photos"):
        (drives.paths[0] / name).mkdir(parents=True)
    description = {"version": "1", "format": "fs", "id": "5e1c0a52-7d1b-4c56-9a43-0f6b1d2c3e4f", "fs": {"version": "2"}}
    (drives.paths[0] / ".minio.sys/format.json").write_text(json.dumps(description))
    (drives.paths[0] / "photos/cat.jpg").write_bytes(b"cat")
    refusal = drives.refusal()
    assert 'older format "fs"' in refusal and "import over the network" in refusal


def test_a_stored_setting_that_disables_the_root_key(drives):
    with real_minio(drives) as old:
        old.mc("admin", "config", "set", "old", "api", "root_access=off")
    assert "set MINIO_API_ROOT_ACCESS to on" in drives.refusal()
    with Cairn(drives, {"MINIO_API_ROOT_ACCESS": "on"}) as cairn:
        assert differences(drives.seen, observe_data(cairn.finished().s3)) == []
