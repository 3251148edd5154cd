"""A single server loses its system disk, and starts again from the copies of its metadata on the data disks."""

import contextlib
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from support.daemon import Daemon
from support.mounted_disks import MountedDisks
from support.store import Store, raises_s3_error
from support.temporary import FREE_PORTS
from support.waiting import TIMEOUT_SECONDS, eventually, wait_until

pytestmark = pytest.mark.needs("mounts")


@contextlib.contextmanager
def store_on_disks(tmp_path, count, *options):
    with MountedDisks(tmp_path, count) as disks:
        volumes = ",".join(map(str, disks.paths))
        with Store("--volume", volumes, "--partitions", "2", "--volume-silence", "2s", *options) as store:
            yield store, disks


def wait_for_note(store, words):
    def check():
        notes = store.json("cluster", "health")["advice"]["notes"]
        assert words in " ".join(note["text"] for note in notes if note["label"] == "metadata")

    eventually(check, TIMEOUT_SECONDS)


def lose_system_disk(store, keeps_secret=True):
    store.daemon.kill()
    secret = Path(store.data, "secret").read_text()
    shutil.rmtree(store.data)
    os.mkdir(store.data)
    if keeps_secret:
        put_secret(store, secret)
    return secret


def put_secret(store, text):
    Path(store.data, "secret").touch(0o600)
    Path(store.data, "secret").write_text(text)


def refused_start(store):
    done = subprocess.run([store.binary, *store.command, *store.options], env=FREE_PORTS | store.environment,
                          cwd=store.directory, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    assert done.returncode
    return done.stderr


def run_printed(store, message):
    command = re.findall("`([^`]+)`", message)[-1]
    subprocess.run(command.replace("cairn ", shlex.quote(store.binary) + " "), shell=True, check=True)


def put(store, bucket, name, size=300_000, **more):
    body = os.urandom(size)
    store.user().client().put_object(Bucket=bucket, Key=name, Body=body, **more)
    return body


def get(user, bucket, name):
    return user.client().get_object(Bucket=bucket, Key=name)["Body"].read()


def test_the_ordinary_start_brings_everything_back_also_without_two_of_six_disks(tmp_path):
    with store_on_disks(tmp_path, 6) as (store, disks):
        wait_for_note(store, "no acknowledged change, even together with 2 data disks")
        assert (disks.paths[0] / "metadata").stat().st_mode & 0o777 == 0o700
        user, leaver = store.user(), store.user("main:leaver")
        bucket = user.bucket(ObjectLockEnabledForBucket=True)
        bodies = {"large": put(store, bucket, "large", ObjectLockLegalHoldStatus="ON"),
                  "encrypted": put(store, bucket, "encrypted", ServerSideEncryption="AES256")}
        store.cairn("user", "delete", "main:leaver")
        bodies["small"] = put(store, bucket, "small", 2000)
        secret = lose_system_disk(store)
        for file in (file for disk in disks.paths for file in (disk / "metadata").iterdir()):
            assert secret.strip().encode() not in file.read_bytes()
        disks.replace(disks.paths[0])
        disks.unmount(disks.paths[1])

        store.start()
        assert {name: get(user, bucket, name) for name in bodies} == bodies
        assert user.client().get_object_legal_hold(Bucket=bucket, Key="large")["LegalHold"]["Status"] == "ON"
        with raises_s3_error(403):
            get(leaver, bucket, "large")
        # The empty mount point has not become a volume, and the command line has credentials again.
        assert not os.listdir(disks.paths[1])
        wait_for_note(store, "if you have all data disks that work now")
        disks.mount(disks.paths[1])
        wait_for_note(store, "even together with 1 data disk")


def test_a_rolled_back_or_damaged_directory_is_set_aside(tmp_path):
    with store_on_disks(tmp_path, 3, "--metadata-lag", "1s") as (store, _):
        wait_for_note(store, "at most the last 1 s")
        bucket = store.user().bucket()
        store.stop()
        snapshot = shutil.copytree(store.data, f"{store.directory}/snapshot", ignore=shutil.ignore_patterns("ballast"))
        store.start()
        body = put(store, bucket, "later")
        store.stop()
        shutil.rmtree(store.data)
        shutil.move(snapshot, store.data)
        store.start()
        assert "is older than its copies" in store.log()
        assert get(store.user(), bucket, "later") == body

        store.stop()
        with open(max(Path(store.data, "meta/log").glob("*.wal")), "r+b") as segment:
            segment.write(b"damage")
        store.start()
        assert get(store.user(), bucket, "later") == body
        store.cairn("cluster", "status", "--wait", "60s")
        assert len(list(Path(store.data, "meta").glob("replaced-*/node.json"))) == 2


def test_a_directory_that_ran_without_its_newer_copies_stops_the_server(tmp_path):
    with store_on_disks(tmp_path, 3) as (store, disks):
        wait_for_note(store, "even together with 1 data disk")
        bucket = store.user().bucket()
        store.stop()
        snapshot = shutil.copytree(store.data, f"{store.directory}/snapshot", ignore=shutil.ignore_patterns("ballast"))
        disks.unmount(disks.paths[0])
        store.start()
        body = put(store, bucket, "later")
        store.stop()
        shutil.rmtree(store.data)
        shutil.move(snapshot, store.data)
        disks.mount(disks.paths[0])
        for disk in disks.paths[1:]:
            disks.unmount(disk)
        store.start()
        for disk in disks.paths[1:]:
            disks.mount(disk)
        assert store.process.wait(TIMEOUT_SECONDS) == 1
        copies = [disk / "metadata" for disk in disks.paths]
        assert f"{store.data}/meta, {copies[0]} and that in " in refused_start(store)

        shutil.move(f"{store.data}/meta", tmp_path / "meta-old")
        assert "each have changes that the other lacks" in refused_start(store)
        shutil.move(disks.paths[0] / "metadata", tmp_path / "metadata-old")
        store.start()
        assert get(store.user(), bucket, "later") == body


def test_without_the_secret_one_printed_command_returns_what_is_not_encrypted(tmp_path):
    # The data disks hold no shares of a secret that is named.
    with store_on_disks(tmp_path, 2, "--secret", "data/secret") as (store, _):
        wait_for_note(store, "no acknowledged change")
        user = store.user()
        bucket = user.bucket()
        body = put(store, bucket, "plain")
        lose_system_disk(store, keeps_secret=False)
        assert "secret is missing" in refused_start(store)
        put_secret(store, "ab" * 32)
        message = refused_start(store)
        assert "is not the secret of the store" in message
        assert not Path(store.data, "meta").exists()

        run_printed(store, message)
        store.start()
        assert get(user.with_new_key(), bucket, "plain") == body

        # The same holds if only the secret is lost.
        store.stop()
        os.remove(f"{store.data}/secret")
        run_printed(store, refused_start(store))
        store.start()
        assert get(user.with_new_key(), bucket, "plain") == body


def test_too_few_copies_lead_to_a_rescue_of_the_newest(tmp_path):
    with store_on_disks(tmp_path, 3) as (store, disks):
        wait_for_note(store, "no acknowledged change, even together with 1 data disk")
        bucket = store.user().bucket()
        store.cairn("worker", "run", "backup", "--wait", "60s")
        bodies = {"large": put(store, bucket, "large"), "small": put(store, bucket, "small", 2000)}
        store.options += ["--listen", store.ready["address"]]
        lose_system_disk(store)
        for disk in disks.paths[1:]:
            disks.destroy(disk)
        message = refused_start(store)
        assert f"There is none on {disks.paths[1]}, {disks.paths[2]}" in message

        run_printed(store, message)
        store.start()
        assert {name: get(store.user(), bucket, name) for name in bodies} == bodies
        assert not os.listdir(disks.paths[1])
        store.cairn("recovery", "show")


def test_without_a_quorum_of_copies_objects_are_read_only_and_keys_can_be_revoked(tmp_path):
    with store_on_disks(tmp_path, 3, "--delete-grace", "1s") as (store, disks):
        user, leaver = store.user(), store.user("main:leaver")
        bucket = user.bucket()
        body = put(store, bucket, "a")
        for disk in disks.paths[1:]:
            disks.unmount(disk)
        wait_until("status fails", lambda: "metadata_not_copied" in store.json("cluster", "status")["problem_kinds"])
        with raises_s3_error(503):
            user.client().delete_object(Bucket=bucket, Key="a")
        assert b"is in effect, but" in store.cairn("key", "delete", leaver.access_key, "--timeout", "8s", code=1)

        store.stop()
        store.start()
        assert "read-only" in store.cairn("cluster", "status").decode()
        assert get(user, bucket, "a") == body
        with raises_s3_error(403):
            leaver.client().list_buckets()
        wait_until("the volumes are down", lambda: store.json("cluster", "status")["volumes"]["down"] == 2)
        store.cairn("volume", "rebuild", 2, 3, "--no-wait")
        user.client().delete_object(Bucket=bucket, Key="a")


def test_a_store_on_the_system_disk_goes_on_without_its_only_data_disk_and_deletes_no_chunk(tmp_path):
    with MountedDisks(tmp_path, 1) as disks:
        volumes = f"{disks.paths[0]},data/a,data/b"
        with Store("--volume", volumes, "--default-policy", "THREECOPIES", "--delete-grace", "1s") as store:
            bucket = store.user().bucket()
            put(store, bucket, "a")
            chunks = [file for file in Path(store.data, "a/chunks").rglob("*") if file.is_file()]
            disks.unmount(disks.paths[0])
            store.user().client().delete_object(Bucket=bucket, Key="a")
            wait_until("the deletion was tried", lambda: "cannot be copied to the data disks" in store.log())
            assert chunks and all(chunk.exists() for chunk in chunks)


def test_copies_are_spread_over_many_disks_and_those_of_dead_disks_are_made_again(tmp_path):
    with store_on_disks(tmp_path, 12, "--volume-grace", "1s") as (store, disks):
        def wait_for_copies(count):
            def found():
                paths = [path for path in disks.paths if any(path.glob("metadata/head*"))]
                return len(paths) == count and paths

            return wait_until(f"{count} disks have a copy", found)

        bucket = store.user().bucket()
        wait_until("the copies are spread", lambda: wait_for_copies(8) != disks.paths[:8])
        for working in range(11, 6, -1):
            disks.destroy(wait_for_copies(min(working + 1, 8))[0])
            wait_for_copies(min(working, 8))

        def members():
            (copies,) = (it for it in store.json("cluster", "health")["warnings"] if it["kind"] == "metadata_copies")
            return copies["current"], copies["needed"]

        wait_until("the dead members are dropped", lambda: members() == (7, 4))
        body = put(store, bucket, "small", 2000)
        lose_system_disk(store)
        store.start()
        assert get(store.user(), bucket, "small") == body


def test_copies_are_erased_when_they_are_switched_off_and_before_a_peer_joins(tmp_path):
    with store_on_disks(tmp_path, 3) as (store, disks):
        def files():
            return [file for disk in disks.paths for file in (disk / "metadata").iterdir()]

        wait_for_note(store, "even together with 1 data disk")
        store.stop()
        store.options += ["--metadata-lag", "off"]
        store.start()
        wait_for_note(store, "because metadata_lag is off")
        wait_until("the copies are erased", lambda: not files())
        store.stop()
        del store.options[-2:]
        store.start()
        wait_for_note(store, "even together with 1 data disk")

        with Daemon(store.binary, str(tmp_path / "peer"), "meta", "--data", str(tmp_path / "peer-data"), "--listen",
                    "127.0.0.1:0", "--join", store.ready["address"], "--secret", f"{store.data}/secret",
                    "--partitions", "2") as peer:
            peer.ready()
            assert len([file for file in files() if file.name.startswith("head")]) <= 2
            wait_until("the copies are erased", lambda: not files())


def test_a_start_before_the_data_disks_are_mounted_harms_no_copy(tmp_path):
    with store_on_disks(tmp_path, 3) as (store, disks):
        wait_for_note(store, "no acknowledged change, even together with 1 data disk")
        bucket = store.user().bucket()
        body = put(store, bucket, "a")
        lose_system_disk(store)
        for disk in disks.paths:
            disks.unmount(disk)
        store.start()
        store.stop()
        for disk in disks.paths:
            disks.mount(disk)

        run_printed(store, refused_start(store))
        store.start()
        assert get(store.user(), bucket, "a") == body


def test_health_counts_the_volumes_on_the_system_disk(tmp_path):
    with MountedDisks(tmp_path, 5) as disks:
        volumes = ",".join(map(str, [*disks.paths, "data/own"]))
        with Store("--volume", volumes, "--partitions", "2") as store:
            wait_for_note(store, "even together with 1 data disk")
            assert not Path(store.data, "own/metadata").exists()
