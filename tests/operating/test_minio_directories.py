"""The directories of a store under the name `minio`: one, or one for each disk."""

import contextlib
import json
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from botocore.config import Config

from support.as_minio import KEY, SETTINGS, client, link_names, run, serve
from support.daemon import ANY_PORT, Daemon
from support.http import Http
from support.store import raises_s3_error
from support.temporary import tmpfs
from support.waiting import eventually_true

BODY = os.urandom(1 << 20)
DISKS = "minio server disk{1...4}"
CAIRN = f"cairn server --swift-listen none --s3-listen {ANY_PORT}"


@pytest.fixture
def home(tmp_path: Path) -> Path:
    return link_names(tmp_path)


def fill(server: Daemon) -> None:
    s3 = client(server)
    s3.create_bucket(Bucket="files")
    s3.put_object(Bucket="files", Key="plain", Body=BODY)
    s3.put_object(Bucket="files", Key="secret", Body=b"encrypted", ServerSideEncryption="AES256")


def check(server: Daemon) -> None:
    s3 = client(server)
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket="files")["Contents"]] == ["plain", "secret"]
    assert s3.get_object(Bucket="files", Key="/plain")["Body"].read() == BODY
    assert s3.get_object(Bucket="files", Key="secret")["Body"].read() == b"encrypted"
    assert Http(server.ready()["s3"]).ask("GET", "/").status == 403


def chunk_bytes(home: Path) -> int:
    return sum(path.stat().st_size for path in home.glob("*/_cairn*/**/chunks/*/*"))


def test_one_directory_takes_an_objects_size_and_is_restored_by_tar(home: Path) -> None:
    def shell(line: str) -> None:
        subprocess.run(line, shell=True, cwd=home, check=True)

    # The paths of release 0.4 work from the first start on.
    variables = KEY | {"CAIRN_SECRET_FILE": "data/.cairn/secret", "CAIRN_AUDIT_FILE": "data/.cairn/audit.jsonl"}
    with serve(home, "minio server data", variables) as server:
        fill(server)
        assert len(BODY) < chunk_bytes(home) < 1.1 * len(BODY)
    shell("cd data && tar cSf ../backup.tar *")
    with serve(home, "minio server data", variables) as server:
        client(server).delete_object(Bucket="files", Key="plain")
        client(server).put_object(Bucket="files", Key="later")
    shell("rm -rf data/* data/.cairn && tar xf backup.tar -C data")
    with serve(home, f"{CAIRN} --data data", {}) as server:
        check(server)
        assert len(server.ready()["volumes"]) == 1
        status = run(home, "cairn cluster status --wait 60s", {"CAIRN_CREDENTIALS": "data/.cairn/credentials.toml"})
        assert status.returncode == 0, status.stdout
    shell("rm -rf data/*")
    with serve(home, "minio server data", variables) as server:
        assert client(server).list_buckets()["Buckets"] == []


def test_a_copy_that_followed_links_names_the_duplicate(home: Path) -> None:
    with serve(home, "minio server data", KEY) as server:
        server.ready()
    (home / "data/.cairn").unlink()
    (home / "data/.cairn/meta").mkdir(parents=True)
    shutil.copy(home / "data/_cairn/meta/node.json", home / "data/.cairn/meta")
    refused = run(home, "minio server data", SETTINGS | KEY)
    assert refused.returncode == 2 and ".cairn is a duplicate" in refused.stderr, refused.stderr


def test_a_declared_storage_policy_asks_for_redundancy(home: Path) -> None:
    (home / "store.toml").write_text('[account.default.bucket.files]\nstorage_policy = "EC42"\n')
    with serve(home, "minio server data", KEY | {"CAIRN_APPLY": "store.toml"}) as server:
        fill(server)
        assert len(server.ready()["volumes"]) == 6


def test_each_disk_has_a_volume_and_follows_the_secret(home: Path) -> None:
    with serve(home, DISKS, KEY) as server:
        fill(server)
        assert server.ready()["default_policy"] == "EC22"
        credentials = server.ready()["credentials"]
        rotated = run(home, "cairn secret next disk1/_cairn/secret", {"CAIRN_CREDENTIALS": credentials})
        assert rotated.returncode == 0, rotated.stderr

    refused = run(home, "minio server disk1", SETTINGS | KEY)
    assert refused.returncode == 2 and "name all of them" in refused.stderr, refused.stderr

    # An empty mount point gets no share.
    shutil.rmtree(home / "disk4")
    (home / "disk4").mkdir()
    with serve(home, "minio server disk{3...4} disk{1...2}", KEY) as server:
        check(server)
        assert not list((home / "disk4").iterdir())


def test_a_store_that_grew_to_several_disks_needs_them_all(home: Path) -> None:
    for command in ("minio server disk1", DISKS):
        with serve(home, command, KEY) as server:
            server.ready()
    for disk in ("disk1", "disk2"):
        refused = run(home, f"minio server {disk}", SETTINGS | KEY)
        assert refused.returncode == 2 and "name all of them" in refused.stderr, refused.stderr


def test_a_first_disk_that_is_mounted_late_hides_nothing(home: Path) -> None:
    with serve(home, DISKS, KEY) as server:
        server.ready()
    (home / "disk1").rename(home / "away")
    (home / "disk1").mkdir()
    with serve(home, DISKS, KEY) as server:
        fill(server)
        assert not list((home / "disk1").iterdir())
    (home / "away").rename(home / "disk1")
    with serve(home, DISKS, KEY) as server:
        check(server)


@contextlib.contextmanager
def away(disk: Path) -> Iterator[None]:
    hidden = disk.rename(disk.with_name("away"))
    yield
    hidden.rename(disk)


def buckets_after_start(home: Path, new_bucket: str | None = None) -> list[str]:
    with serve(home, "minio server disk{1...3}", KEY) as server:
        s3 = client(server)
        if new_bucket:
            s3.create_bucket(Bucket=new_bucket)
        return [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


def test_the_newest_metadata_wins_whatever_the_times_of_its_files(home: Path) -> None:
    buckets_after_start(home, "early")
    with away(home / "disk1"):
        buckets_after_start(home, "later")
    (home / "disk1/_cairn/meta/node.json").touch()
    assert buckets_after_start(home) == ["early", "later"]

    # The unused metadata may be damaged.
    (home / "disk1/_cairn/meta/node.json").write_text("")
    assert buckets_after_start(home) == ["early", "later"]
    (home / "disk2/_cairn/meta").rename(home / "damaged")
    assert buckets_after_start(home) == ["early", "later"]


@contextlib.contextmanager
def half_away(home: Path, *numbers: int) -> Iterator[None]:
    for number in numbers:
        (home / f"disk{number}").rename(home / f"away{number}")
    yield
    for number in numbers:
        (home / f"away{number}").rename(home / f"disk{number}")


def operator(home: Path, disk: int, command: str) -> subprocess.CompletedProcess[str]:
    return run(home, f"cairn {command}", {"CAIRN_DATA": f"disk{disk}", "CAIRN_TIMEOUT": "50s"})


def test_the_half_without_the_metadata_takes_no_change_and_leaves_no_trace(home: Path) -> None:
    with serve(home, DISKS, KEY) as server:
        fill(server)
    with half_away(home, 3, 4), serve(home, DISKS, KEY) as server:
        server.ready()
        assert operator(home, 1, "user create default:first --role admin").returncode == 0
    for _ in range(2):
        with half_away(home, 1, 2), serve(home, DISKS, KEY) as server:
            check(server)
            s3 = client(server, config=Config(retries={"total_max_attempts": 1}))
            with raises_s3_error(503):
                s3.delete_object(Bucket="files", Key="plain")
            assert "read-only" in operator(home, 3, "user create default:second --role admin --timeout 2s").stderr
    with serve(home, DISKS, KEY) as server:
        check(server)
        users = operator(home, 1, "user list").stdout
        assert "first" in users and "second" not in users
        status = operator(home, 1, "cluster status --wait 50s")
        assert status.returncode == 0 and "rolled back" not in status.stdout, status.stdout


def test_halves_that_have_each_given_up_the_other_stop_the_start(home: Path) -> None:
    with serve(home, DISKS, KEY) as server:
        fill(server)
    for own, others, bucket in ((3, (1, 2), "second"), (1, (3, 4), "first")):
        with half_away(home, *others), serve(home, DISKS, KEY) as server:
            server.ready()
            eventually_true(lambda: operator(home, own, "volume list").stdout.count("down") == 2)
            operator(home, own, "volume rebuild {} {} --no-wait".format(*others)).check_returncode()
            client(server).create_bucket(Bucket=bucket)
    refused = run(home, DISKS, SETTINGS | KEY)
    assert refused.returncode and "each have changes" in refused.stderr, refused.stderr


def test_half_of_the_disks_is_read_only_if_the_other_half_could_start(home: Path) -> None:
    def cairn(command: str) -> str:
        return operator(home, 1, command).stdout

    variables = KEY | {"MINIO_DEFAULT_BUCKETS": "files"}
    with serve(home, DISKS, variables) as server:
        client(server).put_object(Bucket="files", Key="plain", Body=BODY)
        eventually_true(lambda: '"current":3' in cairn("cluster health --json"))
    for number in (3, 4):
        (home / f"disk{number}").rename(home / f"away{number}")
    with serve(home, DISKS, variables) as server:
        s3 = client(server, config=Config(retries={"total_max_attempts": 1}))
        assert s3.get_object(Bucket="files", Key="plain")["Body"].read() == BODY
        assert "read-only" in cairn("cluster status")
        with raises_s3_error(503):
            s3.delete_object(Bucket="files", Key="plain")

        eventually_true(lambda: cairn("volume list").count("down") == 2)
        cairn("volume rebuild 3 4")
        eventually_true(lambda: "read-only" not in cairn("cluster status"))
        s3.delete_object(Bucket="files", Key="plain")


@pytest.mark.needs("mounts")
def test_a_new_container_without_the_first_disk(home: Path) -> None:
    def cairn(command: str) -> str:
        done = run(home, f"cairn {command}", {"CAIRN_DATA": "disk2", "CAIRN_TIMEOUT": "50s"})
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    with contextlib.ExitStack() as disks:
        for number in (2, 3, 4):
            disks.enter_context(tmpfs(home / f"disk{number}", "size=1g"))
        with tmpfs(home / "disk1", "size=1g"), serve(home, DISKS, KEY) as server:
            fill(server)
        (home / "disk1").rmdir()
        with serve(home, DISKS, KEY) as server:
            check(server)
            assert not server.ready()["created"]
            client(server).put_object(Bucket="files", Key="plain", Body=BODY)

        # The next container has a new first disk.
        shutil.rmtree(home / "disk1", ignore_errors=True)
        with tmpfs(home / "disk1", "size=1g"), serve(home, DISKS, KEY) as server:
            check(server)
            volumes = map(json.loads, cairn("volume list --json").splitlines())
            (lost,) = (volume["id"] for volume in volumes if volume["location"].endswith(".disk1"))
            # A volume counts as down only some seconds after the start.
            eventually_true(lambda: "down" in cairn("volume list"))
            cairn(f"volume rebuild {lost}")
            eventually_true((home / "disk1/_cairn-volume/volume.json").exists)
            check(server)


@pytest.mark.needs("mounts")
def test_the_metadata_leaves_a_first_disk_that_has_turned_read_only(home: Path) -> None:
    with contextlib.ExitStack() as disks:
        for number in (1, 2, 3, 4):
            disks.enter_context(tmpfs(home / f"disk{number}", "size=1g"))
        with serve(home, DISKS, KEY) as server:
            server.ready()
        subprocess.run(["mount", "-o", "remount,ro", home / "disk1"], check=True)
        with serve(home, DISKS, KEY) as server:
            fill(server)
            assert "disk1 cannot be written" in server.log()
        subprocess.run(["mount", "-o", "remount,rw", home / "disk1"], check=True)
        with serve(home, DISKS, KEY) as server:
            check(server)
