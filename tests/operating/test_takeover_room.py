"""No import begins what cannot fit, and a full MinIO moves bucket by bucket."""

import json
import re
import shutil

import pytest
from minio_stores import ROOT, Cairn, Drives, differences, fill_few, observe_data, real_minio

from support.mounted_disks import MountedDisks
from support.store import MIB, Store
from support.waiting import wait_until

pytestmark = pytest.mark.needs("minio", "mc", "mounts")

BUCKETS = ("films", "music", "photos")
BUCKET_MIB = 64
# A volume's reserve, and the space that a takeover leaves for the metadata's log.
RESERVE_MIB, LOG_MIB = 64, 100
# The metadata accepts only deletes with less free space than this.
METADATA_RESERVE_MIB = 256
FIGURES = r"the buckets need 192(\.\d+)? MiB, but .* room for \d"


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    return fill_few(Drives(tmp_path_factory.mktemp("minio")), BUCKETS, BUCKET_MIB * MIB)


def test_a_full_drive_moves_bucket_by_bucket(original, tmp_path):
    # Besides MinIO's files there is room for two buckets, less what a new store takes.
    size = METADATA_RESERVE_MIB + LOG_MIB + (len(BUCKETS) + 2) * BUCKET_MIB
    with MountedDisks(tmp_path, 1, f"{size}m"):
        drives = original.copy_to(tmp_path)
        files = drives.files()
        with Cairn(drives) as cairn:
            *moves, last = cairn.advised_commands()
            assert re.search(FIGURES, cairn.messages()) and "gives up the way back" in cairn.messages()
            assert sorted(move.rpartition(" --bucket ")[2] for move in moves) == list(BUCKETS)
            assert "nothing was copied" in cairn.paste(last, code=1)
            assert cairn.paste("cairn bucket list --json") == ""
            assert drives.files() == files
            for move in moves:
                bucket = move.rpartition(" ")[2]
                assert "EQUAL" in cairn.paste(move)
                shutil.rmtree(drives.paths[0] / bucket)
                cairn.assert_unavailable(bucket)
            cairn.paste(last)
            cairn.ready()
            assert differences(drives.seen, observe_data(cairn.s3)) == []
        with Cairn(drives) as cairn:
            assert differences(drives.seen, observe_data(cairn.finished().s3)) == []


def test_the_reserve_of_the_metadata_is_no_room(original, tmp_path):
    size = METADATA_RESERVE_MIB + 2 * len(BUCKETS) * BUCKET_MIB - 16
    with MountedDisks(tmp_path, 1, f"{size}m"), Cairn(original.copy_to(tmp_path)) as cairn:
        cairn.advised_commands()
        assert re.search(FIGURES, cairn.messages()) and "nothing was copied" in cairn.messages(), cairn.messages()
        cairn.assert_unavailable("films")


def is_measured(cairn):
    """Whether the cluster knows the free space of the only volume."""
    known = json.loads(cairn.paste("cairn volume list --json"))["free"]
    return abs(known - shutil.disk_usage(cairn.drives.paths[0]).free) < MIB


def test_the_steps_allow_for_the_ballast_of_the_metadata(original, tmp_path):
    """One bucket fits only until the new store has written its ballast."""
    size = METADATA_RESERVE_MIB + LOG_MIB + (len(BUCKETS) + 1) * BUCKET_MIB + 24
    with MountedDisks(tmp_path, 1, f"{size}m") as disks, Cairn(original.copy_to(tmp_path)) as cairn:
        *moves, _ = cairn.advised_commands()
        wait_until("the ballast is written", (disks.paths[0] / "_cairn/meta/ballast/0").exists)
        wait_until("the volume has measured that", lambda: is_measured(cairn), pause=0.5)
        if moves:
            assert "EQUAL" in cairn.paste(moves[0])
        else:
            assert "does not fit alone" in cairn.messages()


def test_an_import_over_the_network_is_refused_before_it_writes(original, tmp_path, tmp_path_factory):
    key = tmp_path / "key.toml"
    key.touch(0o600)
    key.write_text(f'key_id = "{ROOT[0]}"\nkey = "{ROOT[1]}"\n')
    with (real_minio(original.copy_to(tmp_path_factory.mktemp("source"))) as old,
          MountedDisks(tmp_path, 1, f"{RESERVE_MIB + 2 * BUCKET_MIB}m") as disks,
          Store("--volume", str(disks.paths[0]), "--partitions", "1") as store):
        user = store.user()
        command = ["import", old.url, "--key-file", key, "--gateway", store.url, "-a", "main"]
        refusal = store.cairn(*command, code=1).decode()
        assert re.search(FIGURES, refusal) and "--bucket" in refusal and "nothing was copied" in refusal, refusal
        assert user.s3.list_buckets()["Buckets"] == []
        store.cairn(*command, "--bucket", "films")
        assert user.keys("films") == ["large", "small"]
