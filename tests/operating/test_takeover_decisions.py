"""The operator's part in a takeover: differences, the way back to MinIO, and the removal of its files."""

import os
import re
import shlex
import shutil
import subprocess
import time

import pytest
from minio_stores import Cairn, Drives, ask, differences, fill_few, flip, noise, observe_data, real_minio

from support import as_minio
from support.advice import follow, printed_steps, run
from support.daemon import ANY_PORT
from support.waiting import TIMEOUT_SECONDS, eventually, wait_until

pytestmark = pytest.mark.needs("minio", "mc")


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    return fill_few(Drives(tmp_path_factory.mktemp("minio"), 4))


@pytest.fixture
def drives(original, tmp_path):
    return original.copy_to(tmp_path)


def break_large(drives):
    """Leaves one of the four shards, of which two are needed."""
    for drive in drives.paths[:3]:
        [part] = drive.glob("photos/large/*/part.1")
        flip(part)


def remove_minios_files(cairn, *options, code=0):
    """Runs the script that the status names, and returns its errors."""
    [step] = printed_steps(cairn, ["minio_files"])
    command = shlex.split(re.search("`(sh .+)`", step["step"])[1])
    done = subprocess.run([*command, *options], capture_output=True, text=True)
    assert done.returncode == code, done.stderr
    return done.stderr


def test_damage_beyond_the_parity_waits_until_it_is_accepted(drives):
    break_large(drives)
    files = drives.files()
    with Cairn(drives) as cairn:
        [command] = cairn.advised_commands()
        assert "--accept " in command and re.search(r"(?m)^ +large\b", cairn.messages()), cairn.messages()
        cairn.assert_unavailable("photos")

    volumes = ",".join(f"{drive.name}/_cairn-volume" for drive in drives.paths)
    ordinary = f"cairn server --data disk1 --volume {volumes} --swift-listen none --s3-listen {ANY_PORT}"
    refusal = drives.refusal({}, ordinary)
    assert "unfinished takeover" in refusal and "`minio`" in refusal

    with Cairn(drives) as cairn:
        assert cairn.advised_commands() == [command]
        cairn.paste(command.partition(" --accept")[0], code=1)
        cairn.assert_unavailable("photos")

        def accept():
            cairn.paste(command)
            cairn.ready()
            assert re.search("photos.*--force", remove_minios_files(cairn, code=1))
            assert drives.files() == files
            # Otherwise the store does not count as healthy.
            remove_minios_files(cairn, "--force")

        follow(cairn, "takeover_unfinished", by_hand=accept, says="read the server's log", choose=None)
        rest = {name: about for name, about in drives.seen.items() if not name.startswith("photos/large")}
        assert differences(rest, observe_data(cairn.s3)) == []


def test_a_restart_finishes_once_the_damage_is_mended(original, drives):
    break_large(drives)
    with Cairn(drives) as cairn:
        cairn.advised_commands()
    shutil.copytree(original.paths[0] / "photos", drives.paths[0] / "photos", dirs_exist_ok=True)
    with Cairn(drives) as cairn:
        assert differences(drives.seen, observe_data(cairn.finished().s3)) == []


@pytest.mark.needs("openssl")
def test_an_object_with_a_customers_key_is_a_difference(tmp_path):
    drives = Drives(as_minio.link_names(tmp_path))
    with real_minio(drives, tls=True) as old:
        old.s3.create_bucket(Bucket="scans")
        old.put("scans", "open")
        old.put("scans", "passport", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
    with Cairn(drives) as cairn:
        [command] = cairn.advised_commands()
        assert re.search(r"passport.*SSE-C", cairn.messages()), cairn.messages()
        cairn.assert_unavailable("scans")
        cairn.paste(command)
        cairn.ready()
        assert cairn.s3.get_object(Bucket="scans", Key="open")["Body"].read() == noise("open", 100)
        assert ask(cairn.s3.get_object, Bucket="scans", Key="passport") == {"Refused": 404}


def take_over_and_write(drives):
    """Returns what clients see afterwards."""
    with Cairn(drives) as cairn:
        cairn.finished().s3.put_object(Bucket="photos", Key="from-cairn", Body=b"new")
        cairn.s3.delete_object(Bucket="photos", Key="small")
        assert "Going back to MinIO would lose" in cairn.messages()
        return observe_data(cairn.s3)


def move_out(drives, names):
    for drive in drives.paths:
        for name in names:
            if (drive / name).exists():
                (drive / name).rename(drives.home / f"{drive.name}-{name}")


def test_minio_serves_its_old_data_and_cairn_returns(drives):
    of_cairn = take_over_and_write(drives)
    with real_minio(drives) as old:
        assert differences(drives.seen, observe_data(old.s3)) == []
    with Cairn(drives) as cairn:
        assert differences(of_cairn, observe_data(cairn.finished().s3)) == []


@pytest.mark.parametrize("kept", ["MinIO", "Cairn"])
def test_after_a_write_in_minio_the_operator_chooses(drives, kept):
    seen = {"Cairn": take_over_and_write(drives)}
    with real_minio(drives) as old:
        old.put("photos", "from-minio")
        seen["MinIO"] = observe_data(old.s3)
    refusal = drives.refusal()
    assert "MinIO has run since" in refusal and "the bucket photos has changed" in refusal
    move_out(drives, re.search(f"For {kept}'s, move (.+?) out of each directory", refusal)[1].split(" and "))
    with Cairn(drives) as cairn:
        assert differences(seen[kept], observe_data(cairn.finished().s3)) == []


def test_a_write_to_a_minio_that_still_runs_is_reported(drives):
    with Cairn(drives) as cairn:
        cairn.finished()
        [step] = printed_steps(cairn, ["minio_files"])
        script = shlex.split(re.search("`(sh .+)`", step["step"])[1])
        with real_minio(drives) as old:
            old.put("photos", "from-minio")
            old.s3.create_bucket(Bucket="late")
            refusal = subprocess.run([*script, "--force"], capture_output=True, text=True)
            assert refusal.returncode == 1 and "MinIO has run since" in refusal.stderr
        wait_until("the report",
                   lambda: "the bucket late, the bucket photos" in " ".join(run(cairn, "status").stdout.split()))
        assert (drives.paths[0] / "photos/from-minio").exists()

        def keep_cairns_data():
            move_out(drives, [".minio.sys"])
            remove_minios_files(cairn)

        follow(cairn, "minio_changed", by_hand=keep_cairns_data, says="stop MinIO", choose=None)


def test_the_removal_waits_until_minio_has_stopped_for_good(drives):
    with Cairn(drives) as cairn:
        cairn.finished()
        with real_minio(drives):
            wait_until("a comparison", lambda: "comparing its files" in cairn.messages())
            assert "wait five minutes" in remove_minios_files(cairn, code=1)
        for drive in drives.paths:
            for name in "tmp", "tmp/.trash":
                os.utime(drive / ".minio.sys" / name, (time.time() - 360,) * 2)
        eventually(lambda: remove_minios_files(cairn), TIMEOUT_SECONDS)
        assert drives.files() == {}


def test_a_deletion_in_a_minio_that_still_runs_is_noticed(drives):
    with real_minio(drives) as old, Cairn(drives) as cairn:
        cairn.finished()
        old.s3.delete_object(Bucket="photos", Key="small")
        wait_until("the report", lambda: "the bucket photos has changed" in cairn.messages())


def test_a_minio_that_starts_after_the_removal_does_not_stop_cairn(drives):
    with Cairn(drives) as cairn:
        remove_minios_files(cairn.finished())
    with real_minio(drives) as new:
        new.s3.create_bucket(Bucket="photos")
    with Cairn(drives) as cairn:
        assert differences(drives.seen, observe_data(cairn.finished().s3)) == []


def test_a_key_that_minio_got_later_is_not_lost_silently(drives):
    take_over_and_write(drives)
    with real_minio(drives) as old:
        old.mc("admin", "user", "add", "old", "frank", "frank-secret")
    assert "a user or a policy has changed" in drives.refusal()


def test_status_names_minios_files_until_they_are_removed(drives):
    with Cairn(drives) as cairn:
        cairn.finished()
        follow(cairn, "minio_files", by_hand=lambda: remove_minios_files(cairn), says="remove them with",
               choose=None)
        assert drives.files() == {}
    with Cairn(drives) as cairn:
        assert differences(drives.seen, observe_data(cairn.finished().s3)) == []
