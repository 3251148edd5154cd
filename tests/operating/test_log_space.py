"""The metadata's log and its copies take little of a small disk, and keep no deleted object."""

import os
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path

import pytest

from support.clocks import wrong_clock
from support.mounted_disks import MountedDisks
from support.store import MIB, Store
from support.waiting import wait_until

pytestmark = pytest.mark.needs("mounts")

PASS = "removing the data of deleted small objects"


def files_below(*directories):
    """The path and the bytes of each file. The server may delete one at any time."""
    for directory in directories:
        for folder, _, names in os.walk(directory):
            for name in names:
                try:
                    yield Path(folder, name), Path(folder, name).read_bytes()
                except FileNotFoundError:
                    continue


def copy_bytes(disk):
    return sum(len(data) for _, data in files_below(disk / "metadata"))


def store_on(disks, *options):
    return Store("--volume", ",".join(map(str, disks.paths)), "--partitions", "2", *options)


def test_a_busy_store_writes_more_log_than_its_disks_hold(tmp_path):
    options = ["--delete-grace", "1s", "--pack-grace", "1s", "--pack-after", "1s"]
    with MountedDisks(tmp_path, 3, "160m") as disks, store_on(disks, *options) as store:
        user = store.user()
        body = os.urandom(120 << 10)

        def overwrite(bucket):
            for turn in range(250):
                user.s3.put_object(Bucket=bucket, Key=str(turn % 4), Body=body)

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(overwrite, [user.bucket() for _ in range(4)]))
        wait_until("the copy shrinks", lambda: 0 < copy_bytes(disks.paths[0]) < 16 * MIB)


def test_a_full_store_frees_its_log_and_what_a_start_has_set_aside(tmp_path):
    with MountedDisks(tmp_path, 3) as disks, store_on(disks, "--pack-after", "1s") as store:
        user = store.user()
        bucket = user.bucket()
        for _ in range(45):
            user.s3.put_object(Bucket=bucket, Key="small", Body=os.urandom(100 << 10))
        wait_until("the log is copied", lambda: copy_bytes(disks.paths[0]) > 4 * MIB)
        store.stop()
        leftovers = [Path(store.data, "meta", name) for name in ("replaced-1", "state.damaged-1")]
        for directory in leftovers:
            directory.mkdir()
            (directory / "file").touch()
        store.options += ["--reserve", "1PiB"]
        store.start()
        # The newest segment of the log stays.
        wait_until("the copy shrinks", lambda: 0 < copy_bytes(disks.paths[0]) < 3 * MIB)
        wait_until("the leftovers are deleted", lambda: not any(map(Path.exists, leftovers)))


@pytest.mark.needs("faketime")
def test_a_deleted_small_object_leaves_all_files_after_a_day(tmp_path):
    with MountedDisks(tmp_path, 3) as disks, store_on(disks, "--trust-clock", "--pack-after", "5m") as store:
        user = store.user()
        bucket = user.bucket()
        deleted, overwritten = os.urandom(2000), os.urandom(2000)
        user.s3.put_object(Bucket=bucket, Key="deleted", Body=deleted)
        user.s3.put_object(Bucket=bucket, Key="overwritten", Body=overwritten)

        def restart(hours):
            store.stop()
            store.environment |= wrong_clock(timedelta(hours=hours))
            store.start()

        def places():
            files = files_below(Path(store.data, "meta"), *disks.paths)
            return [path for path, data in files if deleted[500:530] in data or overwritten[500:530] in data]

        # A stop writes the objects to the state store.
        restart(0)
        s3 = user.client()
        s3.delete_object(Bucket=bucket, Key="deleted")
        s3.put_object(Bucket=bucket, Key="overwritten", Body=b"")
        assert {".jnl", ".wal", ""} <= {path.suffix for path in places()}
        assert PASS not in store.log()
        restart(25)
        wait_until("no file has the objects", lambda: not places())
        assert PASS in store.log()
