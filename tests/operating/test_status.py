"""`cairn status`."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest

from support.advice import follow
from support.mounted_disks import MountedDisks
from support.sets import SetCluster
from support.store import Store
from support.waiting import TIMEOUT_SECONDS, eventually

JARGON = re.compile("volume|chunk|partition|policy|gateway|node|scrub", re.IGNORECASE)


def status(store, credentials=None):
    """The exit code and the text."""
    done = subprocess.run([store.binary, "status", "--credentials", credentials or store.ready["credentials"]],
                          env=store.environment, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    return done.returncode, done.stdout + done.stderr


def expect(store, code, *phrases):
    def check():
        actual, text = status(store)
        assert actual == code and all(phrase in text for phrase in phrases), text
        return text

    return eventually(check, TIMEOUT_SECONDS)


def expect_healthy(store, *phrases):
    text = expect(store, 0, "status    healthy\n", *phrases)
    assert len(text.splitlines()) <= 10 and not JARGON.search(text), text


def test_a_trial_is_healthy_but_survives_no_lost_disk(tmp_path):
    with Store() as store:
        expect_healthy(store, "0 objects in 0 buckets", "all are on one disk")
        store.cairn("object", "put", "--create-bucket", "photos", "cat", "-", input=os.urandom(1 << 20))
        store.cairn("worker", "run", "backup")
        expect_healthy(store, "1.00 MiB: 1 object in 1 bucket", "all are on one disk", "on 1 disk", store.url,
                       "the metadata was backed up", f"keep a copy of {store.data}/secret")
        shown = store.json("status")
        assert (shown["state"], shown["disk_losses_survived"], shown["problems"]) == ("healthy", 0, [])
        assert shown["stored"] == {"buckets": 1, "objects": 1, "bytes": 1 << 20}

        store.cairn("worker", "set", "scrub", "--pause", "1h")
        expect(store, 0, "needs attention", "next: `cairn worker set scrub --resume ", "`cairn cluster health`")
        follow(store, "worker_paused")

        store.cairn("user", "create", "default:bob", "--role", "reader", "--out", tmp_path / "bob.toml")
        code, text = status(store, tmp_path / "bob.toml")
        assert code == 4 and "only an operator" in text and "in 1 bucket" in text and "healthy" not in text

        store.stop()
        code, text = status(store)
        assert code == 3 and "Start the store" in text


def test_running_repairs_are_named_and_paused_ones_are_not():
    with Store() as store:
        # At this rate the repairs outlast the test.
        store.cairn("worker", "set", "repair", "--rate", "1KiB")
        for number in range(16):
            store.cairn("object", "put", "--create-bucket", "films", str(number), "-", input=os.urandom(1 << 19))
        for chunk in Path(store.data).glob("volumes/[25]/chunks/*/*"):
            chunk.unlink()
        for number in range(8):
            store.cairn("object", "get", "films", str(number), "-")
        # The first repairs start before the rate applies, so the store may or may not stay critical.
        expect(store, 1, "repairs   Cairn is ", "rebuilding", "next: wait")

        def is_silent():
            assert "rebuilding" not in status(store)[1]

        store.cairn("worker", "set", "repair", "--pause", "1h")
        eventually(is_silent, TIMEOUT_SECONDS)


@pytest.mark.needs("mounts")
@pytest.mark.parametrize("count, words", [(6, "any 2 disks"), (3, "any one disk"), (2, "may not survive")])
def test_volumes_on_one_disk_count_as_one_loss(tmp_path, count, words):
    with MountedDisks(tmp_path, count) as disks:
        volumes = [disks.paths[number % count] / f"v{number}" for number in range(6)]
        for volume in volumes:
            volume.mkdir()
        with Store("--volume", ",".join(map(str, volumes))) as store:
            store.cairn("policy", "set", "SIX", "ec/algo=rs_vand,k=4,m=2", "--default")
            store.cairn("object", "put", "--create-bucket", "photos", "cat", "-", input=os.urandom(1 << 20))
            expect_healthy(store, words, f"on {count} disks")


@pytest.mark.needs("mounts")
def test_lost_disks_are_named_with_the_remedy(tmp_path):
    with MountedDisks(tmp_path, 6) as disks, Store("--volume", ",".join(map(str, disks.paths))) as store:
        store.cairn("policy", "set", "SIX", "ec/algo=rs_vand,k=4,m=2", "--default")
        store.cairn("object", "put", "--create-bucket", "photos", "cat", "-", input=os.urandom(1 << 20))
        expect_healthy(store, "any 2 disks", "losing the system disk would cost")
        disks.unmount(disks.paths[0])
        expect(store, 1, "DEGRADED", str(disks.paths[0]), "`cairn volume rebuild ", "`cairn cluster status`")
        for path in disks.paths[1:3]:
            disks.unmount(path)
        expect(store, 1, "CRITICAL", "Some objects cannot be read")
        assert b"health      CRITICAL" in store.cairn("cluster", "status")

        def mount_all():
            for path in disks.paths[:3]:
                disks.mount(path)

        follow(store, "volume_left_out", by_hand=mount_all, says="mount its disk", choose=None)
        disks.destroy(dead := disks.paths[0])
        follow(store, ["volume_down", "volume_left_out"], by_hand=lambda: disks.replace(dead),
               says=f"mount a new one at {dead}")


def test_a_cluster_with_a_silent_metadata_node_is_degraded(store, tmp_path):
    with SetCluster(store.binary, tmp_path, 1) as cluster:
        def expect_state(code, state):
            done = cluster.root.run("status", "--json")
            assert (done.returncode, json.loads(done.stdout or "{}").get("state")) == (code, state), done

        eventually(lambda: expect_state(0, "healthy"), TIMEOUT_SECONDS)
        cluster.sets[0][0].daemon.kill()
        eventually(lambda: expect_state(1, "degraded"), TIMEOUT_SECONDS)
        assert cluster.sets[0][0].address in cluster.root.run("status").stdout.decode()
        follow(cluster.root, "node_silent", by_hand=lambda: cluster.restart(cluster.sets[0][:1]),
               says=f"start the metadata node {cluster.sets[0][0].address}")
