"""One server's disks come, go and fill up. The operator does only what status prints."""

import contextlib
import itertools
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from support.advice import follow
from support.mounted_disks import MountedDisks
from support.store import Store, raises_s3_error
from support.temporary import tmpfs
from support.waiting import TIMEOUT_SECONDS, eventually, wait_until


def new_store(disks, *options):
    store = Store("--delete-grace", "1s", "--partitions", "2", "--volume-silence", "2s", *options)
    list_disks(store, disks)
    return store


def list_disks(store, disks):
    Path(store.directory, "cairn.toml").write_text(f"[server]\nvolumes = {json.dumps(list(map(str, disks)))}\n")


def reload(store, disks):
    list_disks(store, disks)
    reloads = store.log().count("reloaded the volumes")
    store.process.send_signal(signal.SIGUSR1)
    wait_until("the reload", lambda: store.log().count("reloaded the volumes") > reloads)


def put_objects(store, bucket, names, size=300_000):
    bodies = {name: os.urandom(size) for name in names}
    s3 = store.user().client()
    for name, body in bodies.items():
        s3.put_object(Bucket=bucket, Key=name, Body=body)
    return bodies


def assert_readable(store, bucket, bodies):
    s3 = store.user().client()
    for name, body in bodies.items():
        assert s3.get_object(Bucket=bucket, Key=name)["Body"].read() == body


def next_step(store):
    return store.cairn("cluster", "status").decode().splitlines()[0].partition(" Next: ")[2]


def advised_command(store, start):
    """Waits until the next step has a command that begins with these words, and returns its arguments."""
    def find():
        step = next_step(store)
        command = re.search(f"`cairn ({start}[^`]*)`", step)
        assert command, step
        return command[1].split()

    return eventually(find, TIMEOUT_SECONDS)


def wait_for_volumes(store, up):
    def check():
        assert store.json("cluster", "status")["volumes"]["up"] == up

    eventually(check, TIMEOUT_SECONDS)


def chunk_files(disks, folder="chunks"):
    return sorted(path for disk in disks for path in (disk / folder).rglob("*") if path.is_file())


@pytest.mark.parametrize(("policy", "count"), [("EC42", 6), ("EC42", 3), ("EC42", 2), ("SINGLE", 3)])
def test_status_leads_a_trial_store_to_real_disks(tmp_path, policy, count):
    with new_store([], "--pack-after", "100ms", "--pack-grace", "1s", "--default-policy", policy) as store:
        bucket = store.user().bucket()
        bodies = put_objects(store, bucket, "abc") | put_objects(store, bucket, ["small"], 1000)
        # A stop amid the packing would leave orphans, which keep the trial volumes for days.
        wait_until("the small object is packed", lambda: store.json("cluster", "status")["waiting"]["contents"] == 0)
        reload(store, [tmp_path / f"disk{number}" for number in range(count)])
        assert_readable(store, bucket, bodies)
        store.stop()
        store.start()
        assert_readable(store, bucket, bodies)

        if count < 6:
            store.cairn(*advised_command(store, "redundancy set"))
            # A code that counts on the trial volumes would block their drain.
            assert b"cairn redundancy set" not in store.cairn("redundancy", "show", "--wait", "60s")
        assert advised_command(store, "volume drain")
        follow(store, "trial_volumes")
        wait_until("the trial volumes are gone", lambda: not os.listdir(f"{store.data}/volumes"))
        store.stop()
        store.start()
        store.cairn("cluster", "status", "--wait", "60s")
        wait_for_volumes(store, count)
        # The start has another port, and the first probes may still have gone to the old one.
        wait_until("status has no next step", lambda: next_step(store) == "")
        assert_readable(store, bucket, bodies)


@pytest.mark.needs("mounts")
def test_drained_trial_volumes_may_be_lost_with_the_system_disk(tmp_path):
    # The drained volumes stay for the default `delete_grace`.
    with MountedDisks(tmp_path, 6) as disks, Store("--partitions", "2", "--volume-silence", "2s") as store:
        bucket = store.user().bucket()
        bodies = put_objects(store, bucket, "abc")
        follow(store, "shared_disk", by_hand=lambda: reload(store, disks.paths), says="list the disks",
               then=["trial_volumes"])
        wait_until("the promise", lambda: b"together with 2 data disks" in store.cairn("cluster", "health"))
        store.stop()
        for name in ("meta", "volumes"):
            shutil.rmtree(f"{store.data}/{name}")
        store.start()
        wait_until("the trial volumes are given up", lambda: store.log().count("gave up a trial volume") == 6)
        store.cairn("cluster", "status", "--wait", "60s")
        assert_readable(store, bucket, bodies)


def test_status_advises_no_weaker_code_while_locks_keep_the_trial_volumes(tmp_path):
    with new_store([]) as store:
        store.cairn("bucket", "create", "books", "--lock", "--retention-mode", "compliance", "--retention-days", "30")
        (tmp_path / "book").write_bytes(os.urandom(300_000))
        store.cairn("object", "put", "--create-bucket", "books", "book", str(tmp_path / "book"))
        reload(store, [tmp_path / "disk1", tmp_path / "disk2"])
        wait_until("status names the locks", lambda: "until the locks end" in next_step(store))


def test_disks_that_return_are_served_and_uploads_do_not_wait_for_them(tmp_path):
    disks = [tmp_path / name for name in "abcd"]
    with new_store(disks) as store:
        assert store.ready["default_policy"] == "EC22"
        bucket = store.user().bucket()
        bodies = put_objects(store, bucket, "a")
        store.stop()
        disks[0].rename(tmp_path / "late")
        store.start()
        bodies |= put_objects(store, bucket, "b")
        disks[1].rename(tmp_path / "unmounted")
        wait_for_volumes(store, 2)
        assert advised_command(store, "volume rebuild") == ["volume", "rebuild", "1", "2"]
        assert_readable(store, bucket, bodies)
        with raises_s3_error(503):
            put_objects(store, bucket, "c")
        assert "too many volumes are down for uploads" in store.log()
        assert "gave up after" not in store.log()

        # The disks come back at each other's paths.
        (tmp_path / "late").rename(disks[1])
        (tmp_path / "unmounted").rename(disks[0])
        store.cairn("cluster", "status", "--wait", "60s")
        assert_readable(store, bucket, bodies | put_objects(store, bucket, "c"))


@contextlib.contextmanager
def rolled_back_store(disks, is_restarted=True):
    """A store whose metadata lacks the object `later`, with its bucket and that object's bytes. It has no copies."""
    with new_store(disks, "--upload-limit", "2s") as store:
        bucket = store.user().bucket()
        if is_restarted:
            store.stop()
        else:
            store.process.send_signal(signal.SIGSTOP)
        snapshot = shutil.copytree(store.data, f"{store.directory}/snapshot", ignore=shutil.ignore_patterns("ballast"))
        if is_restarted:
            store.start()
        else:
            store.process.send_signal(signal.SIGCONT)
        assert not is_rolled_back(store)
        body = put_objects(store, bucket, ["later"])["later"]
        if not is_restarted:
            await_remembered(store, disks, lambda: put_objects(store, bucket, ["more"]))
        store.daemon.kill()
        shutil.rmtree(store.data)
        shutil.move(snapshot, store.data)
        store.start()
        assert is_rolled_back(store) or not is_restarted
        wait_until("status names the rollback", lambda: is_rolled_back(store))
        yield store, bucket, body


def is_rolled_back(store):
    return "metadata_rolled_back" in store.json("cluster", "status")["problem_kinds"]


def remembered(disks):
    states = [json.loads((disk / "standing.json").read_text()) for disk in disks]
    return [entry for state in states for entry in state.get("committed") or []]


def await_remembered(store, disks, change):
    """Waits for an entry from after this call. The volumes may first save several earlier ones."""
    applied = {partition["id"]: partition["applied"] for partition in store.json("cluster", "status")["partitions"]}
    change()
    wait_until("a volume remembers the change",
               lambda: any(entry["index"] > applied[entry["partition"]] for entry in remembered(disks)))


@pytest.mark.parametrize("kind", ["user", "small object"])
def test_a_rollback_shows_also_if_no_chunk_was_written(tmp_path, kind):
    disks = [tmp_path / name for name in "abc"]
    with new_store(disks, "--pack-after", "5m") as store:
        bucket = store.user().bucket()
        store.process.send_signal(signal.SIGSTOP)
        snapshot = shutil.copytree(store.data, f"{store.directory}/snapshot", ignore=shutil.ignore_patterns("ballast"))
        store.process.send_signal(signal.SIGCONT)
        if kind == "user":
            await_remembered(store, disks, lambda: store.cairn("user", "create", "default:later", "--role", "reader"))
        else:
            await_remembered(store, disks, lambda: put_objects(store, bucket, ["later"], size=10))
        assert not chunk_files(disks)
        store.daemon.kill()
        shutil.rmtree(store.data)
        shutil.move(snapshot, store.data)
        store.start()
        wait_until("status names the rollback", lambda: is_rolled_back(store))


@pytest.mark.parametrize("is_restarted", [True, False])
def test_orphans_are_kept_after_a_rollback_of_the_metadata_until_they_are_given_up(tmp_path, is_restarted):
    disks = [tmp_path / name for name in "abc"]
    with rolled_back_store(disks, is_restarted) as (store, _, _):
        written = chunk_files(disks)

        def assert_held():
            store.cairn("worker", "run", "comparison", "--wait", "60s")
            assert "garbage_held" in [finding["kind"] for finding in store.json("cluster", "health")["findings"]]

        eventually(assert_held, TIMEOUT_SECONDS)
        store.stop()
        store.start()
        assert_held()
        assert set(written) <= set(chunk_files(disks))

        assert advised_command(store, "garbage allow")
        follow(store, "metadata_rolled_back", choose="garbage allow")
        wait_until("the orphans are collected", lambda: not set(written) & set(chunk_files(disks)))
        # Neither the rollback nor a crash raises the alarm again.
        store.daemon.kill()
        store.start()
        store.cairn("cluster", "status", "--wait", "60s")
        store.cairn("worker", "run", "comparison", "--wait", "60s")
        assert not is_rolled_back(store)


def test_later_objects_are_salvaged_after_a_rollback_of_the_metadata(tmp_path):
    with rolled_back_store([tmp_path / name for name in "abc"]) as (store, bucket, body):
        address = store.ready["address"]
        store.cairn("backup", "--out", tmp_path / "backup")
        store.stop()
        shutil.move(f"{store.data}/meta", tmp_path / "meta-old")
        store.cairn("restore", tmp_path / "backup", "--data", f"{store.data}/meta", "--address", address)
        store.options += ["--listen", address, "--takeover-after", "5s"]
        store.start()
        store.cairn("recovery", "show", "--wait", "100s")
        store.cairn("recovery", "claim", "found", "--secret-file", f"{store.data}/secret")
        store.cairn("recovery", "put-back", "--yes", "--secret-file", f"{store.data}/secret")
        store.cairn("recovery", "finish")
        store.cairn("cluster", "status", "--wait", "60s")
        assert store.cairn("object", "get", "found", f"main/{bucket}/later", "-", "-a", "main") == body
        assert store.cairn("object", "get", bucket, "later", "-", "-a", "main") == body


@pytest.mark.needs("mounts")
@pytest.mark.parametrize("is_full", [False, True])
def test_uploads_work_with_a_new_disk_and_only_a_full_store_needs_the_rebalance(tmp_path, is_full):
    with contextlib.ExitStack() as stack:
        # With a smaller third disk, the store would still be reported as nearly full.
        sizes = {"a": 40, "b": 40, "c": 80}
        disks = [stack.enter_context(tmpfs(tmp_path / name, f"size={size}m")) for name, size in sizes.items()]
        store = stack.enter_context(new_store(disks[:2], "--reserve", "4MiB", "--repair-room", "25"))
        bucket = store.user().bucket()
        names = map(str, itertools.count())
        bodies = {}
        while shutil.disk_usage(disks[0]).free > 9 << 20:
            bodies |= put_objects(store, bucket, [next(names)], 1 << 20)
        if is_full:
            with pytest.raises(ClientError, match="full|reserve"):
                for name in names:
                    bodies |= put_objects(store, bucket, [name], 200_000)
        reload(store, disks)
        wait_for_volumes(store, 3)
        if is_full:
            assert advised_command(store, "rebalance")
            follow(store, "rebalance_needed")
        store.cairn("cluster", "status", "--wait", "60s")
        assert_readable(store, bucket, bodies | put_objects(store, bucket, ["after"]))


@pytest.mark.needs("mounts")
def test_a_server_outlasts_another_program_that_uses_up_the_inodes(tmp_path):
    with tmpfs(tmp_path / "system", "size=1g,nr_inodes=4000") as system:
        store = new_store([tmp_path / "disk"], "--reserve", "16MiB")
        store.command = ["server", "--data", str(system / "data")]
        with store:
            bucket = store.user().bucket()
            others = system / "others"
            others.mkdir()
            names = map(str, itertools.count())

            def use_up_inodes():
                with contextlib.suppress(OSError):
                    for name in names:
                        (others / name).touch()
                return "cannot sync a state store" in store.log() or "not syncing the state stores" in store.log()

            wait_until("a sync of the state stores is due", use_up_inodes, pause=0.01)
            shutil.rmtree(others)
            store.cairn("cluster", "status", "--wait", "60s")
            assert_readable(store, bucket, put_objects(store, bucket, "a"))


def test_a_server_exits_when_another_directory_takes_the_place_of_its_data_directory(tmp_path):
    with new_store([tmp_path / "disk"]) as store:
        os.rename(store.data, f"{store.directory}/hidden")
        os.makedirs(store.data, exist_ok=True)
        assert store.process.wait(TIMEOUT_SECONDS) == 1
        assert "another directory is now at" in store.log()


def put_film(store, name):
    """Stores an object, and returns its policy."""
    store.cairn("object", "put", "--create-bucket", "films", name, "-", input=os.urandom(300_000))
    return store.json("object", "show", "films", name)["policy"]


def default_policy(store):
    return store.json("cluster", "status")["default_policy"]


def assert_survives(store, disks):
    """Checks that exactly this many disks may fail, and returns why one more may not."""
    store.cairn("cluster", "health", "--require-tolerance", str(disks), "--wait", "60s")
    assert store.json("status")["disk_losses_survived"] == disks
    check = ["cluster", "health", "--require-tolerance", str(disks + 1), "--credentials", store.ready["credentials"]]
    done = subprocess.run([store.binary, *check], env=store.environment, capture_output=True, text=True,
                          timeout=TIMEOUT_SECONDS)
    assert done.returncode == 1, done.stdout
    return done.stderr


def test_a_trial_has_full_redundancy_and_survives_no_disk():
    with new_store([]) as store:
        assert "may not survive the loss of one disk" in assert_survives(store, 0)
        assert put_film(store, "film") == "EC42"
        assert "volumes that share a disk count as one" in assert_survives(store, 0)
        store.cairn("cluster", "health", "--require-full-redundancy")


@pytest.mark.needs("mounts")
def test_six_directories_on_two_disks_survive_one(tmp_path):
    with MountedDisks(tmp_path, 2) as disks, new_store([it / name for it in disks.paths for name in "abc"]) as store:
        assert store.ready["default_policy"] == "TWOCOPIES"
        for number in range(8):
            put_film(store, str(number))
        assert "only 1 disk" in assert_survives(store, 1)
        assert b"too few disks" in store.cairn("volume", "drain", "1", "2", "3", code=6)
        assert store.json("redundancy", "set", "--disk-failures", "1", "--yes")["shared_disks"] is False
        store.cairn("redundancy", "show", "--wait", "60s")
        for chunk in disks.paths[0].glob("*/chunks/*/*"):
            chunk.unlink()
        for number in range(8):
            store.cairn("object", "get", "films", str(number), "-")


@pytest.mark.needs("mounts")
def test_the_default_rises_with_the_disks_and_status_leads_the_older_objects_there(tmp_path):
    with MountedDisks(tmp_path, 6) as disks, new_store(disks.paths[:1]) as store:
        assert put_film(store, "first") == "SINGLE"
        reload(store, disks.paths[:2])
        wait_until("the default rises", lambda: default_policy(store) == "TWOCOPIES")
        store.stop()
        list_disks(store, disks.paths)
        store.start()
        assert put_film(store, "second") == "EC42"

        store.stop()
        disks.unmount(disks.paths[5])
        store.start()
        assert default_policy(store) == "EC42"
        store.stop()
        disks.mount(disks.paths[5])
        store.start()

        store.cairn("cluster", "status", "--wait", "60s")
        assert "SINGLE objects" in assert_survives(store, 0)
        status = store.cairn("status").decode()
        assert "needs attention" in status, status
        follow(store, "unprotected_objects")
        assert_survives(store, 2)


@pytest.mark.needs("mounts")
@pytest.mark.parametrize("by_setting", [True, False])
def test_a_chosen_policy_stays(tmp_path, by_setting):
    with MountedDisks(tmp_path, 3) as disks:
        store = new_store(disks.paths[:1])
        if by_setting:
            store.environment["CAIRN_DEFAULT_POLICY"] = "SINGLE"
        with store:
            if not by_setting:
                store.cairn("storage-policy", "set", "SINGLE", "--default")
            store.stop()
            store.environment.pop("CAIRN_DEFAULT_POLICY", None)
            list_disks(store, disks.paths)
            store.start()
            assert put_film(store, "film") == "SINGLE"
