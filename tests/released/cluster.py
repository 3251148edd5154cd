"""The upgrade of a cluster, in the steps of `deploy/docs/operate/upgrades.md`."""

import contextlib
import re
import shutil
import time
from pathlib import Path

import hashes
from load import ACCOUNT, NativeWriter, SwiftWriter

from support.build import PREVIOUS_LEVEL
from support.cluster import Cluster
from support.daemon import Daemon, free_addresses
from support.http import Http
from support.server import Store
from support.waiting import expect, wait_until
from support.writers import Writer, under_load

USER, KEY = f"{ACCOUNT}:admin", "the key of the load"

# A check of the chunk servers and gateways takes seven seconds.
UPGRADE_BRIEFLY = "cluster upgrade --timeout 10s"

# A node remembers the call of an older daemon for seven seconds. Only the new command line waits them out.
LAST_CALL_SECONDS = 8


class MixedCluster(Cluster):
    """Three metadata nodes, three chunk servers and two gateways of the old release, stopped with `stack`."""

    def __init__(self, old: str, new: str, scratch: str, stack: contextlib.ExitStack, *meta_options: str) -> None:
        super().__init__(old, Path(scratch), stack, free_addresses(3))
        fronts, admins = free_addresses(2), free_addresses(2)
        # The second gateway is the first to get the new release.
        self.root.swift = Http(f"http://{fronts[0]}")
        self.old, self.new = self.root, Store(new, self.root.credentials, Http(f"http://{fronts[1]}"))
        self.plain = Store(old, f"{scratch}/plain.toml", self.old.swift)
        self.replaced: list[Daemon] = []

        founding = ["--peers", self.peers, "--partitions", "2", "--snapshot-log", "1", "--delete-grace", "2s"]
        self.metas = [self.start("meta", address, *founding, *meta_options) for address in self.founders]
        self.chunks = [self.start("chunk", address, *(f"--volume={scratch}/volume{n}{v}=host{n}.{v}" for v in "ab"))
                       for n, address in enumerate(free_addresses(3))]
        self.gateways = [self.start("gateway", fronts[n], "--admin-listen", admins[n]) for n in range(2)]
        # Each must also stop when it is asked to.
        for daemon in self.daemons:
            stack.enter_context(daemon)
        self.create_operator()
        # Writes go on while a chunk server restarts.
        self.old.cli("policy", "set", "HALF", "ec/algo=rs_vand,k=2,m=2", "--default")
        self.old.wait_until_healthy()
        self.token = self.create_swift_admin(ACCOUNT, KEY)

    def replace(self, daemon: Daemon) -> None:
        daemon.replace(self.new.binary)
        self.replaced.append(daemon)
        daemon.ready()
        self.new.wait_until_healthy()

    def level(self) -> int | None:
        levels = self.old.cli("cluster", "status")["levels"]
        return int(levels["current"]) if levels else None

    def compare_hashes(self, when: str) -> None:
        hashes.compare(self.new, [meta.name for meta in self.metas])
        print(f"{when}: the replicas' hashes are equal", flush=True)

    def writers(self, gateways: list[Http]) -> list[Writer]:
        writers: list[Writer] = []
        for kind, versioned in (("plain", False), ("versions", True)):
            writers.append(SwiftWriter(f"swift-{kind}", versioned, gateways, self.token))
            writers.append(NativeWriter(f"old-{kind}", versioned, self.old))
            writers.append(NativeWriter(f"new-{kind}", versioned, self.new))
        return writers

    def verify(self, writers: list[Writer]) -> None:
        self.compare_hashes("all daemons replaced")
        self.expect_all_ready()
        for writer in writers:
            writer.verify()
            print(f"{writer.name}: as {writer.acknowledged} changes left it; {len(writer.errors)} requests failed")

    def expect_both_to_watch(self) -> None:
        """The command lines of both releases read the reports of nodes of both."""
        for store in (self.old, self.new):
            store.wait_until_healthy()
            expect(len(store.cli("cluster", "status")["nodes"]) == 3, "a node is missing from the status")
            for line in ("cluster health", "member list", "volume list", "worker list", "usage", "user list"):
                expect(store.cli(*line.split()), f"`{line}` prints nothing")

    def expect_refusal(self, line: str, words: str) -> None:
        done = self.new.run(*line.split())
        expect(done.returncode and words in done.stderr.decode(), f"no refusal with {words!r}: {done}")

    def upgrade(self, by: Store) -> dict[str, int]:
        """Replaces the remaining daemons, and raises the level. The old command line then needs the public key."""
        for daemon in self.daemons:
            if daemon not in self.replaced:
                self.replace(daemon)
        shutil.copy(self.root.credentials, self.plain.credentials)
        pin = self.new.run("secret", "status", self.secret).stdout.decode()
        [line] = re.findall(r'.*public_key = "\w+"', pin)
        with open(self.root.credentials, "a") as file:
            file.write(f"\n{line}\n")
        if by is self.old:
            time.sleep(LAST_CALL_SECONDS)
        levels: dict[str, int] = by.cli("cluster", "upgrade")
        refused = self.plain.run("cluster", "status")
        expect(refused.returncode and b"requires TLS" in refused.stderr, f"a plain caller gets {refused}")
        return levels

    def begin_slow_drain(self) -> None:
        """Chunk servers of the old release move the first chunks, and are replaced in the middle."""
        self.new.cli("worker", "set", "moves", "--rate", "20KB")
        self.new.cli("volume", "drain", "1")
        wait_until("chunks move", lambda: any(it["per_second"] for it in self.moves()), pause=0.5)

    def moves(self) -> list[dict[str, int]]:
        return [worker for worker in self.new.cli("worker", "list") if worker["worker"] == "moves"]

    def finish_drain(self) -> None:
        self.new.cli("worker", "set", "moves", "--rate", "default")
        self.new.cli("volume", "drain", "1", "--wait", "100s")
        self.new.cli("volume", "remove", "1")
        print("a volume was drained while the chunk servers were replaced", flush=True)


def expect_to_find(store: Store) -> None:
    """`cairn find` prints only matches, also if the leader ignores its filter."""
    store.cli("container", "create", "searched")
    for name in ("a.jpg", "b.txt"):
        store.cli("object", "put", "searched", name, "-", data=b"data")
    found = store.run("find", "s3://searched", "--name", "*.jpg")
    expect(found.stdout == b"s3://searched/a.jpg\n", f"a wrong result of a search: {found}")


def expect_to_move(store: Store) -> None:
    """`cairn mv` deletes its source, also if the leader would take a rename for a copy."""
    store.cli("container", "create", "moved")
    store.cli("object", "put", "moved", "a", "-", data=b"data")
    store.run("mv", "s3://moved/a", "s3://moved/b")
    found = store.run("find", "s3://moved")
    expect(found.stdout == b"s3://moved/b\n", f"a wrong result of a move: {found}")


def upgrade(old: str, new: str, scratch: str) -> None:
    """every daemon of a cluster is replaced under load"""
    with contextlib.ExitStack() as stack:
        # Hashes are read from snapshots. After small contents the state is compacted, and snapshots become rare.
        cluster = MixedCluster(old, new, scratch, stack, "--small-bytes=0")
        wait_until("the old release has raised its cluster", lambda: cluster.level() == PREVIOUS_LEVEL, pause=0.5)
        expect_to_find(cluster.new)
        expect_to_move(cluster.new)
        writers = cluster.writers([cluster.old.swift, cluster.new.swift])
        for count, meta in enumerate(cluster.metas, 1):
            cluster.expect_refusal("cluster upgrade --timeout 5s", "older release")
            with under_load(writers):
                cluster.replace(meta)
            cluster.compare_hashes(f"{count} of 3 metadata nodes replaced")
            cluster.expect_both_to_watch()
        with under_load(writers):
            cluster.replace(cluster.gateways[1])
            cluster.replace(cluster.chunks[0])
        expect(cluster.level() == PREVIOUS_LEVEL, "the cluster raised its level by itself")
        with under_load(writers):
            cluster.begin_slow_drain()
            for chunk in cluster.chunks[1:]:
                cluster.expect_refusal(UPGRADE_BRIEFLY, "older release")
                cluster.replace(chunk)
            cluster.finish_drain()
        cluster.expect_refusal(UPGRADE_BRIEFLY, "waiting: a chunk server or gateway at 127.0.0.1 runs an older release")
        expect(cluster.level() == PREVIOUS_LEVEL, "a refused upgrade has raised the level")
        with under_load(writers):
            levels = cluster.upgrade(by=cluster.old)
            expect(levels["from"] == PREVIOUS_LEVEL < levels["to"], f"the upgrade went {levels}")
        cluster.verify(writers)
