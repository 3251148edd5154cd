"""The printed steps lead to a healthy store. These are the findings that no test of their own feature provokes."""

import os
import select
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path

import pytest

from support.advice import document, follow, paste, printed_steps, run
from support.alerts import Receiver
from support.build import binary
from support.clocks import wrong_clock
from support.daemon import free_addresses
from support.mounted_disks import MountedDisks
from support.renderers import assert_renderers_agree
from support.sets import SetCluster
from support.sites import two_sites
from support.store import Store
from support.temporary import tmpfs
from support.waiting import TIMEOUT_SECONDS, wait_until
from support.webhooks import notify, webhook


def new_store(*options, disks=(), settings=""):
    store = Store("--listen", *free_addresses(1), "--partitions", "1", "--volume-silence", "2s", *options,
                  settings=settings)
    if disks:
        list_disks(store, disks)
    return store


def list_disks(store, disks):
    Path(store.directory, "cairn.toml").write_text(f"[server]\nvolumes = {list(map(str, disks))}\n")


def put(store, name, *options, size=300_000):
    store.cairn("object", "put", "--create-bucket", "films", name, "-", *options, input=os.urandom(size))


def restart(store, clock_error=None):
    store.stop()
    if clock_error:
        store.environment |= wrong_clock(clock_error)
    store.start()


def test_all_renderers_agree_on_a_lost_volume_and_on_its_return(tmp_path):
    with Receiver() as receiver, new_store("--alert-url", receiver.url) as store:
        put(store, "film")
        assert assert_renderers_agree(store, receiver)["state"] == "healthy"
        volume = Path(store.data, "volumes/3")
        volume.rename(away := Path(store.data, "away"))
        receiver.wait_for("degraded", "volume_down")
        assert assert_renderers_agree(store, receiver)["state"] == "degraded"
        follow(store, "volume_down", by_hand=lambda: away.rename(volume), says="bring back the directory", choose=None)
        receiver.wait_for("healthy")
        assert assert_renderers_agree(store, receiver)["state"] == "healthy"


def test_a_late_scrub_and_a_weak_policy(tmp_path):
    with new_store(disks=[tmp_path / "a", tmp_path / "b"]) as store:
        store.cairn("storage-policy", "set", "SHORT", "plain/nb_copy=2", "--chunk-blocks", "1", "--default")
        # The rate limit slows a pass only if that takes several steps, and a step reads up to 256 chunks.
        put(store, "film", size=260 << 16)
        too_slow = "worker", "set", "scrub", "--rate", "1KiB", "--period", "30s"
        store.cairn(*too_slow)
        follow(store, "worker_late", choose="worker set scrub --period", values={"TIME": "30d"})
        store.cairn(*too_slow)
        follow(store, "worker_late", choose="worker set scrub --rate", values={"RATE": "1GiB"})

        put(store, "weak", "--policy", "SINGLE")
        follow(store, "no_min_parity")


@pytest.mark.needs("faketime")
def test_packs_and_backups_that_cannot_be_stored():
    with new_store("--pack-after", "5m", "--trust-clock") as store:
        def remove_logged_cause():
            assert "cannot store a backup of the metadata" in store.log()
            store.cairn("volume", "unlock", *range(1, 7))

        put(store, "small", size=1000)
        store.cairn("volume", "lock", *range(1, 7))
        restart(store, timedelta(minutes=11))
        store.cairn("worker", "run", "backup")
        follow(store, ["packing_stalled", "worker_failing"], by_hand=remove_logged_cause, says="see the daemons' logs")


def test_a_recovery():
    with new_store() as store:
        put(store, "earlier")
        store.cairn("backup", backup := f"{store.directory}/backup")
        put(store, "later")
        store.stop()
        shutil.rmtree(f"{store.data}/meta")
        store.cairn("restore", backup, "--data", f"{store.data}/meta", "--address", store.ready["address"])
        store.start()
        follow(store, "recovering")
        assert [row["name"] for row in store.rows("object", "list", "films")] == ["earlier", "later"]


@pytest.mark.needs("mounts")
def test_an_audit_log_on_a_full_disk(tmp_path):
    with tmpfs(tmp_path / "log", "size=64k") as disk:
        (filler := disk / "filler").write_bytes(bytes(64 << 10))
        with new_store("--audit-file", str(disk / "audit.jsonl")) as store:
            def free_space_and_write():
                filler.unlink()
                put(store, "logged")

            put(store, "film")
            follow(store, "audit_log_failing", by_hand=free_space_and_write, says="once a change is logged again")


@pytest.mark.needs("mounts")
def test_data_disks_without_a_share_of_the_secret_or_a_copy_of_the_metadata(tmp_path):
    with MountedDisks(tmp_path, 3) as disks, new_store(disks=disks.paths) as store:
        put(store, "film")
        share = disks.paths[0] / "secret.share"
        share.unlink()
        share.mkdir()
        follow(store, "secret_not_shared", by_hand=share.rmdir, says="check those disks")

        def replace_disks():
            for path in disks.paths[1:]:
                disks.replace(path)

        for path in disks.paths[1:]:
            disks.destroy(path)
        follow(store, "metadata_not_copied", by_hand=replace_disks, says="give up a dead data disk",
               values={"VOLUME": "2 3"})


@pytest.mark.needs("mounts")
def test_a_goal_follows_the_hardware(tmp_path):
    with MountedDisks(tmp_path, 3) as disks, new_store("--delete-grace", "1s", disks=disks.paths) as store:
        def add_disks(count):
            for _ in range(count):
                disks.add()
            list_disks(store, disks.paths)
            store.process.send_signal(signal.SIGUSR1)
            wait_until("the disks serve", lambda: store.json("cluster", "status")["volumes"]["up"] == len(disks.paths))

        put(store, "film")
        store.cairn("redundancy", "set", "--disk-failures", "1", "--yes")
        add_disks(3)
        follow(store, "cheaper_code")
        follow(store, "stronger_goal")

        for _ in range(2):
            disks.destroy(disks.paths.pop())
        wait_until("the volumes are down", lambda: store.json("cluster", "status")["volumes"]["down"] == 2)
        store.cairn("volume", "rebuild", "5", "6", "--no-wait")
        list_disks(store, disks.paths)
        restart(store)
        follow(store, "goal_unreachable", agrees=True)


def test_a_goal_is_set_although_the_map_changes_before_the_answer():
    with Store("--partitions", "1") as store:
        keyboard, terminal = os.openpty()
        with ThreadPoolExecutor() as pool, open(keyboard, "r+b", buffering=0) as user, open(terminal):
            command = pool.submit(run, store, "redundancy", "set", "--disk-failures", "1", "--force", terminal=terminal)
            shown = b""
            while b"Apply?" not in shown:
                assert select.select([user], [], [], TIMEOUT_SECONDS)[0], shown
                shown += user.read(4096)
            epoch = store.json("cluster", "status")["epoch"]
            store.cairn("volume", "lock", "1")
            store.cairn("volume", "unlock", "1")
            assert store.json("cluster", "status")["epoch"] > epoch
            user.write(b"y\n")
            assert command.result().returncode == 0, user.read(4096)
        assert b"the loss of 1 disk" in store.cairn("redundancy", "show")


@pytest.mark.needs("faketime")
def test_a_replication_whose_target_was_away():
    with two_sites() as (a, b):
        a.mirror_to(b)
        b.stop()
        a.put("late")
        restart(a, later := timedelta(minutes=16))
        follow(a, "replication_behind", by_hand=lambda: restart(b, later), says="check the gateways and the target")


@pytest.mark.long
def test_a_replica_set_without_a_majority(tmp_path):
    with SetCluster(binary(), tmp_path, 2) as cluster:
        cluster.grow(1)
        lost = cluster.sets[1][:2]
        for node in lost:
            node.daemon.kill()
        follow(cluster.root, "no_leader", by_hand=lambda: cluster.restart(lost), says="start", choose=None)


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_a_webhook_that_does_not_keep_up():
    with webhook("plain") as settings, new_store(settings=settings) as store:
        s3, bucket = store.user().s3, store.user().bucket()
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        inbox = notify(s3, bucket)
        inbox.delay_seconds = 2
        for batch in range(101):
            markers = [{"Key": f"{batch}/{number}"} for number in range(1000)]
            s3.delete_objects(Bucket=bucket, Delete={"Objects": markers, "Quiet": True})
        follow(store, "events_behind", by_hand=lambda: setattr(inbox, "delay_seconds", 0),
               says="check that its webhook keeps up")


def slow_disk(tmp_path, directory):
    """The variables of a daemon whose syncs below `directory` are slow, and the file whose removal ends that."""
    source = Path(__file__).parent.parent / "faults/network/slow_disk.c"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", tmp_path / "slow_disk.so", source], check=True)
    return {"LD_PRELOAD": str(tmp_path / "slow_disk.so"), "SLOW_DIRECTORY": str(directory)}, Path(f"{directory}.slow")


@pytest.mark.long
@pytest.mark.needs("cc")
def test_a_metadata_node_with_a_slow_disk(tmp_path):
    with SetCluster(binary(), tmp_path, 1) as cluster:
        def write_until_reported():
            tenant.ok("PUT", "/busy/o", b"data")
            return b"syncs_slow" in cluster.root.run("status", "--json").stdout

        def replace_disk():
            flag.unlink()
            wait_until("the syncs are fast again", lambda: not write_until_reported(), pause=0.5)

        node, tenant = cluster.sets[0][-1], cluster.tenant("acme")
        variables, flag = slow_disk(tmp_path, node.data)
        node.daemon.environment = node.daemon.environment | variables
        cluster.restart([node])
        tenant.ok("PUT", "/busy")
        flag.touch()
        wait_until("the slow syncs are reported", write_until_reported, pause=0.5)
        follow(cluster.root, "syncs_slow", by_hand=replace_disk, says="check the disk")


@pytest.mark.long
@pytest.mark.needs("cc")
def test_a_volume_that_is_slow_for_ten_minutes(tmp_path):
    disks = [tmp_path / f"v{number}" for number in range(7)]
    for disk in disks:
        disk.mkdir()
    store = new_store("--default-policy", "EC42", disks=disks)
    variables, flag = slow_disk(tmp_path, disks[-1])
    store.environment |= variables
    with store:
        def write_until_reported():
            put(store, "film")
            return any(step["kind"] == "slow_volume" for step in document(store, "status")["steps"])

        def drain_and_remove():
            for kind in ("slow_volume", "volume_empty"):
                paste(store, printed_steps(store, [kind])[0]["commands"][0])
            list_disks(store, disks[:-1])
            restart(store)

        flag.touch()
        wait_until("the volume is reported", write_until_reported, pause=3, seconds=900)
        follow(store, "slow_volume", by_hand=drain_and_remove, says="empties it", choose=None)
