"""Upgrades from the second release, ba7f173."""

import contextlib
import re
from pathlib import Path

import s3_store
from cluster import MixedCluster
from single import expect_refusal, go_back
from store import compare, unpack

from support.http import Http
from support.server import Server, Store, start_server
from support.waiting import expect, wait_until
from support.writers import under_load

ARCHIVE = str(Path(__file__).with_name("ba7f173.tar.xz"))
LEVEL = 11
# A check of the chunk servers and gateways takes seven seconds.
UPGRADE_BRIEFLY = "cluster upgrade --timeout 10s"


def upgrade(old: str, new: str, scratch: str, old_level: int = LEVEL) -> None:
    """every daemon of a cluster is replaced under load"""
    with contextlib.ExitStack() as stack:
        # Hashes are read from snapshots. After small contents the state is compacted, and snapshots become rare.
        cluster = MixedCluster(old, new, scratch, stack, "--small-bytes=0")
        wait_until("the old release has raised its cluster", lambda: level(cluster) == old_level, pause=0.5)
        writers = cluster.writers([cluster.old.swift, cluster.new.swift])
        for count, meta in enumerate(cluster.metas, 1):
            cluster.expect_refusal("cluster upgrade --timeout 5s", "older release")
            with under_load(writers):
                cluster.replace(meta)
            cluster.compare_hashes(f"{count} of 3 metadata nodes replaced")
        with under_load(writers):
            cluster.replace(cluster.gateways[1])
            cluster.replace(cluster.chunks[0])
        expect(level(cluster) == old_level, "the cluster raised its level by itself")
        with under_load(writers):
            cluster.begin_slow_drain()
            for chunk in cluster.chunks[1:]:
                cluster.expect_refusal(UPGRADE_BRIEFLY, "older release")
                cluster.replace(chunk)
            cluster.finish_drain()
        cluster.expect_refusal(UPGRADE_BRIEFLY, "waiting: a chunk server or gateway at 127.0.0.1 runs an older release")
        expect(level(cluster) == old_level, "a refused upgrade has raised the level")
        with under_load(writers):
            levels = cluster.upgrade()
            expect(levels["from"] == old_level < levels["to"], f"the upgrade went {levels}")
        cluster.verify(writers)


def level(cluster: MixedCluster) -> int | None:
    levels = cluster.old.cli("cluster", "status")["levels"]
    return int(levels["current"]) if levels else None


def give_up_later_objects(old: str, data: str) -> None:
    """From 0.5 on, a release reports that its metadata was put back. This does what it then advises."""
    with start_server(old, data) as daemon:
        ready = daemon.ready()
        store = Store(old, ready["credentials"], Http(ready["swift"]))
        if advice := re.search(rb"`cairn (garbage allow[ \d]+)`", store.run("cluster", "status").stdout):
            store.cli(*advice[1].decode().split())
        daemon.stop()


def back(old: str, new: str, scratch: str, archive: str = ARCHIVE) -> None:
    """the released store is raised, written to, refused by its release, and put back"""
    answers, data = unpack(archive, scratch), f"{scratch}/store"
    with Server(new, data) as store:
        compare(answers, store, "raised")
        store.cli("object", "put", "plain", "new", "-", "-a", "alpha", data=b"new")
    expect_refusal(old, data)
    go_back(store.daemon)
    give_up_later_objects(old, data)
    with Server(old, data) as store:
        compare(answers, store, "put back")


def s3(old: str, new: str, scratch: str) -> None:
    """a store that was filled through S3, with large encrypted parts, answers as before"""
    s3_store.make(old, f"{scratch}/store.tar.xz", (s3_store.SMALLEST_PART, 1000))
    s3_store.check(new, f"{scratch}/store.tar.xz")
