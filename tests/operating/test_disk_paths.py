"""A disk is its identity: mounts shift, and status names only the dead volume and the free path."""

import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from support.mounted_disks import MountedDisks
from support.store import Store
from support.temporary import FREE_PORTS
from support.waiting import TIMEOUT_SECONDS, Failed, wait_until


def new_store(paths):
    settings = f"[server]\nvolumes = {json.dumps(list(map(str, paths)))}\n" if paths else ""
    return Store("--partitions", "2", "--volume-silence", "2s", settings=settings)


def output(store, *words):
    done = subprocess.run([store.binary, *words, "--credentials", store.ready["credentials"]],
                          env=store.environment, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    return " ".join((done.stdout + done.stderr).split())


def advice(store):
    return " ".join(output(store, *command.split()) for command in ("status", "cluster status", "cluster health"))


def wait_for_advice(store, words):
    return wait_until(words, lambda: words in (text := advice(store)) and text, pause=0.5)


def paths_of_working(store):
    up = [volume for volume in store.rows("volume", "list") if volume["liveness"] == "up"]
    return {volume["id"]: Path(volume["standing"]["drive"]["path"]) for volume in up}


def wait_for_volumes(store, expected):
    wait_until("the volumes are at their paths", lambda: paths_of_working(store) == expected, pause=0.3)


def put(store):
    store.cairn("object", "put", "--create-bucket", "bucket", "object", "-", input=os.urandom(300_000))


@pytest.mark.needs("mounts")
@pytest.mark.parametrize("when", ["while running", "at a restart", "with the system disk"])
def test_after_mounts_have_shifted_the_new_disk_goes_to_the_free_path(tmp_path, when):
    with MountedDisks(tmp_path, 6) as disks, new_store(disks.paths) as store:
        a, b, c, d, e, f = disks.paths
        put(store)
        if when != "while running":
            store.stop()
        disks.destroy_and_shift(c)
        if when == "with the system disk":
            shutil.rmtree(f"{store.data}/meta")
            os.remove(f"{store.data}/volumes.json")
        if when != "while running":
            store.start()
        working = {1: a, 2: b, 4: c, 5: d, 6: e}
        wait_for_volumes(store, working)
        text = wait_for_advice(store, f"mount a new one at {f} and run `cairn volume rebuild 3")
        assert set(re.findall(r"volume rebuild (\d+)", text)) == {"3"}, text
        text += output(store, "volume", "rebuild", "3", "--no-wait")
        text += wait_for_advice(store, f"mount an empty file system at {f}")
        assert not any(str(path) in text for path in working.values()), text
        assert not os.listdir(f)

        disks.replace(f)
        wait_for_volumes(store, working | {7: f})
        store.cairn("cluster", "status", "--wait", "60s")
        wait_for_advice(store, "status healthy")


@pytest.mark.needs("mounts")
def test_each_volume_that_is_given_up_admits_one_new_disk_at_any_path(tmp_path):
    with MountedDisks(tmp_path, 6) as disks, new_store(disks.paths) as store:
        a, b, c, d, e, f = disks.paths
        working = {1: a, 2: b, 3: c}
        disks.destroy(d)
        disks.replace(e)
        # What a container sees where its host has not mounted a disk.
        disks.unmount(f)
        (stand_in := Path(store.directory, "stand-in")).mkdir()
        subprocess.run(["mount", "--bind", stand_in, f], check=True)
        disks.mounted.add(f)
        wait_for_volumes(store, working)
        store.cairn("volume", "rebuild", "4", "--no-wait")
        working[7] = e
        wait_for_volumes(store, working)

        disks.replace(d)
        wait_for_advice(store, f"the empty disk at {d} replaces it")
        store.process.send_signal(signal.SIGUSR1)
        store.stop()
        store.start()
        wait_for_advice(store, f"the empty disk at {d} replaces it")
        assert not os.listdir(d)
        disks.destroy(d)
        store.cairn("volume", "rebuild", "5", "--no-wait")
        wait_for_advice(store, f"mount an empty file system at {d}")
        assert not os.listdir(f)

        # The disk that was only unmounted returns at another path.
        disks.move(f, d)
        wait_for_volumes(store, working | {6: d})
        disks.replace(f)
        wait_for_volumes(store, working | {6: d, 8: f})


@pytest.mark.needs("mounts")
def test_a_directory_of_the_host_replaces_no_disk(tmp_path):
    with MountedDisks(tmp_path, 3) as disks, new_store(disks.paths) as store:
        a, b, c = disks.paths
        disks.destroy(c)
        (stand_in := Path(store.directory, "stand-in")).mkdir()
        subprocess.run(["mount", "--bind", stand_in, c], check=True)
        disks.mounted.add(c)
        wait_for_volumes(store, {1: a, 2: b})
        store.cairn("volume", "rebuild", "3", "--no-wait")
        wait_until("the path is passed over", lambda: f"{c} stays unused" in store.log())
        wait_for_advice(store, f"mount an empty file system at {c}")
        assert not os.listdir(stand_in)
        disks.replace(c)
        wait_for_volumes(store, {1: a, 2: b, 4: c})


@pytest.mark.needs("mounts")
def test_nothing_is_created_below_an_unmounted_path_of_fstab(tmp_path):
    with MountedDisks(tmp_path, 2) as disks, new_store(disks.paths[:1]) as store:
        present, absent = disks.paths
        disks.unmount(absent)
        (fstab := tmp_path / "fstab").write_text("".join(f"none {path} tmpfs nofail 0 0\n" for path in disks.paths))
        with_fstab = tmp_path / "cairn"
        with_fstab.write_text(f"""#!/bin/sh
exec unshare --mount --propagation slave sh -c 'mount --bind {fstab} /etc/fstab && exec "$@"' - {store.binary} "$@"
""")
        with_fstab.chmod(0o755)
        store.binary = str(with_fstab)
        store.environment |= FREE_PORTS
        refusal = f"/etc/fstab names {absent}, which is not mounted"
        store.cairn("backup", backup := tmp_path / "backup")
        for command in (f"server --data {absent}/cairn", f"server --data {tmp_path}/new --volume {absent}",
                        f"restore {backup} --data {absent}/meta --address 127.0.0.1:1", f"backup {absent}/backup"):
            assert refusal in store.cairn(*command.split(), code=1).decode(), command
        assert not (tmp_path / "new/meta").exists()

        # A store that exists starts without the new disk.
        store.stop()
        store.options += ["--volume", f"{present},{absent}"]
        store.start()
        assert refusal in store.log() and not os.listdir(absent)
        store.stop()
        disks.mount(absent)
        store.start()
        wait_for_volumes(store, {1: present, 2: absent})


def test_a_lost_trial_volume_is_replaced_by_the_first_step_and_its_disk_counts_once():
    with new_store([]) as store:
        def wait_for_capacity():
            def is_right():
                sizes = [json.loads(output(store, *words.split(), "--json"))["capacity"]
                         for words in ("status", "cluster status")]
                sizes.append(store.json("usage")["space"]["capacity"])
                return all(abs(size - shutil.disk_usage(store.data).total) < 10 for size in sizes)

            wait_until("the capacity is that of the file system", is_right, pause=0.3)

        put(store)
        working = paths_of_working(store)
        lost = working.pop(3)
        shutil.rmtree(lost)
        wait_for_volumes(store, working)
        wait_for_capacity()
        store.stop()
        store.start()
        wait_for_volumes(store, working)
        wait_for_capacity()

        store.cairn("volume", "rebuild", "3", "--no-wait")
        lost.mkdir()
        text = wait_for_advice(store, "replace volume 3")
        assert "pull" not in text and "os error" not in text, text
        first_step = json.loads(output(store, "status", "--json"))["problems"][0]["step"]
        command = re.search("`(mkdir.*?)`", first_step)[1]
        assert command in store.log()
        subprocess.run(command, shell=True, check=True)
        store.process.send_signal(signal.SIGUSR1)
        wait_for_volumes(store, working | {7: lost})
        wait_for_advice(store, "status healthy")
        wait_for_capacity()


@pytest.mark.needs("mounts")
def test_a_start_without_metadata_and_copies_first_asks_for_the_other_disks(tmp_path):
    with MountedDisks(tmp_path, 3) as disks, new_store(disks.paths) as store:
        store.stop()
        shutil.rmtree(f"{store.data}/meta")
        shutil.rmtree(disks.paths[0] / "metadata")
        for path in disks.paths[1:]:
            disks.unmount(path)
        with pytest.raises(Failed):
            store.start()
        step = f"First mount the other data disks, at {disks.paths[1]}, {disks.paths[2]},"
        assert store.log().index(step) < store.log().index("--join")
        assert not os.listdir(disks.paths[1])
