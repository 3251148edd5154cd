#!/usr/bin/env python3
"""Does this release open a killed cluster of an earlier one, and restore its backup? Needs boto3.

    tests/released/cluster_store.py check BINARY ARCHIVE     opens a copy with BINARY, compares, upgrades and writes
    tests/released/cluster_store.py roll BINARY ARCHIVE OLD  opens an archive below the floor with OLD, the previous
                                                             release. BINARY must refuse it until OLD has upgraded it
    tests/released/cluster_store.py restore BINARY ARCHIVE   replaces the metadata nodes with one that is restored from
                                                             the backup, compares and writes
    tests/released/cluster_store.py make BINARY ARCHIVE      fills a new cluster, backs it up, kills it, and packs it
                                                             with the backup and its answers

Each node has snapshots, and a log that goes beyond them. The third was killed first, and lacks the last changes.
Release 0.1 has no backup files, so the directories of its nodes are restored.

All start three metadata nodes, three chunk servers and a gateway in a network namespace of their own.
"""

import contextlib
import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import deleted_accounts
import s3_store
import store
from isolated import killed_afterwards, main, pack_servers
from store import Answers, content, expect_answers, expect_highest_level, unpack

from support.advice import follow
from support.build import PREVIOUS_LEVEL
from support.daemon import ANY_PORT, Daemon
from support.http import Http
from support.server import Server, Store
from support.waiting import expect, wait_until

NODES = [f"127.0.0.1:{port}" for port in range(7801, 7804)]
PARTITIONS = 2
ALPHA = ("--account", "alpha")


class Daemons(Server):
    """The cluster in a directory, used through its gateway. The daemons are killed when `stack` ends."""

    def __init__(self, binary: str, directory: str, stack: contextlib.ExitStack) -> None:
        self.binary, self.directory, self.stack = binary, directory, stack
        self.credentials = f"{directory}/root.toml"
        self.daemons: list[Daemon] = []
        self.nodes: list[Daemon] = []

    def start(self, role: str, name: str, address: str, *options: str) -> Daemon:
        path = f"{self.directory}/{name}"
        data = [] if role == "gateway" else ["--data", path]
        meta = [] if role == "meta" else ["--meta", ",".join(NODES)]
        arguments = (role, "--listen", address, "--secret", f"{self.directory}/secret", *data, *meta, *options)
        daemon = self.stack.enter_context(killed_afterwards(Daemon(self.binary, path, *arguments)))
        self.daemons.append(daemon)
        return daemon

    def start_nodes(self, *options: str) -> None:
        founding = ("--peers", ",".join(NODES), f"--partitions={PARTITIONS}")
        self.nodes = [self.start("meta", f"meta{n}", address, *founding, *options) for n, address in enumerate(NODES)]
        for node in self.nodes:
            node.ready()

    def start_chunk_servers(self) -> None:
        for n in range(3):
            volumes = (f"--volume={self.directory}/volume{n}{disk}=host{n}.{disk}" for disk in "ab")
            self.start("chunk", f"chunk{n}", f"127.0.0.1:{7811 + n}", *volumes)

    def start_gateway(self) -> None:
        self.daemon = self.start("gateway", "gateway", ANY_PORT, "--admin-listen", ANY_PORT, "--cdn-listen", "none")
        self.swift = Http(self.daemon.ready()["swift"])

    def level(self) -> int:
        levels = wait_until("all nodes report their level", lambda: self.cli("cluster", "status")["levels"], 0.5)
        return int(levels["current"])

    def is_upgraded(self) -> bool:
        levels = self.cli("cluster", "status")["levels"]
        return bool(levels and levels["current"] == levels["known"])


@contextlib.contextmanager
def daemons(binary: str, directory: str) -> Iterator[Daemons]:
    with contextlib.ExitStack() as stack:
        yield Daemons(binary, directory, stack)


@contextlib.contextmanager
def started(binary: str, directory: str) -> Iterator[Daemons]:
    with daemons(binary, directory) as cluster:
        cluster.start_nodes()
        cluster.start_chunk_servers()
        cluster.wait_until_healthy()
        yield cluster


def has_s3(level: int) -> bool:
    """The release with S3 also brought backup files."""
    return level > 1


def fill(cluster: Daemons) -> None:
    cluster.cli("account", "create", "alpha", "beta", "gone")
    for user, role in (("alpha:admin", "admin"), ("reseller", "reseller"), ("beta:admin", "admin")):
        cluster.cli("user", "create", user, "--role", role, "--key", f"key of {user}")
    cluster.cli("container", "create", "history", "--versioning", "unlimited", *ALPHA)
    cluster.cli("container", "create", "copies", "--policy", "THREECOPIES", *ALPHA)
    token = cluster.swift.login("alpha:admin", "key of alpha:admin")
    cluster.swift.ok("PUT", "/v1/AUTH_alpha/granted", token | {"X-Container-Read": "gone:admin,beta:admin"})
    cluster.cli("account", "delete", "gone")
    change(cluster, "early")
    s3_store.fill(cluster, (2000,))
    deleted_accounts.fill(cluster)
    locate = ("object", "locate", "plain", "small/1", "--account", "acme")
    wait_until("a small object is packed", lambda: cluster.cli(*locate)["chunks"], pause=0.5)


def change(cluster: Daemons, turn: str) -> None:
    """Adds a user, versions and a delete marker, and replaces an object."""
    cluster.cli("user", "create", f"alpha:{turn}", "--role", "reader", "--key", f"key of {turn}")
    for container, name, size in (("history", "again", 200_000), ("history", turn, 300), ("copies", "again", 200_000)):
        put = ("object", "put", container, name, "-", "--property", f"turn={turn}")
        cluster.cli(*put, *ALPHA, data=content(turn, size))
    cluster.cli("object", "delete", "history", turn, *ALPHA)


def has_snapshots(cluster: Daemons) -> bool:
    directories = (Path(node.name, f"snapshots/p{n}") for node in cluster.nodes for n in range(PARTITIONS + 1))
    return all(any(directory.glob("*.snapshot")) for directory in directories)


def look(cluster: Daemons, level: int) -> Answers:
    return store.look(cluster) | (s3_store.look(cluster) if has_s3(level) else {})


def expect_to_work(cluster: Daemons, old_level: int) -> None:
    """The cluster takes changes, and the next owner of a deleted account's name gets none of its grants."""
    change(cluster, "new")
    body = cluster.run("object", "get", "copies", "again", "-", *ALPHA).stdout
    expect(body == content("new", 200_000), "a new object has other bytes")
    cluster.cli("account", "create", "gone")
    cluster.cli("user", "create", "gone:admin", "--role", "admin", "--key", "key of gone:admin")
    for user, status in (("beta:admin", 204), ("gone:admin", 403)):
        reply = cluster.swift.ask("GET", "/v1/AUTH_alpha/granted", cluster.swift.login(user, f"key of {user}"))
        expect(reply.status == status, f"{user} gets {reply.status} from a container with a grant to that name")
    if has_s3(old_level):
        deleted_accounts.check(cluster, old_level)


def make(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        directory = f"{scratch}/store"
        os.mkdir(directory)
        with daemons(binary, directory) as cluster:
            secret = f"{directory}/secret"
            cluster.cli("secret", "new", secret)
            cluster.start_nodes("--snapshot-log=1", "--pack-after=1s")
            cluster.cli("user", "create", "root", "--role", "operator", "--secret-file", secret,
                        "--meta", ",".join(NODES), "--out", cluster.credentials)
            wait_until("the new cluster is at its highest level", cluster.is_upgraded, 0.5)
            level = cluster.level()
            cluster.start_chunk_servers()
            cluster.start_gateway()
            cluster.wait_until_healthy()
            fill(cluster)
            wait_until("each node has snapshots", lambda: has_snapshots(cluster), pause=0.5)
        with started(binary, directory) as cluster:
            change(cluster, "logged")
            cluster.nodes[2].kill()
            change(cluster, "missed")
            cluster.cli("backup", f"{directory}/backup")
        with started(binary, shutil.copytree(directory, f"{scratch}/copy")) as cluster:
            cluster.start_gateway()
            store.settled(cluster)
            answers = {"level": level, "contents": look(cluster, level)}
        pack_servers(archive, directory, answers)


def expect_contents(before: Answers, cluster: Daemons, when: str) -> None:
    expect_answers(before["contents"], look(cluster, before["level"]), when)


def upgrade(cluster: Daemons) -> None:
    cluster.cli("cluster", "upgrade")
    expect_highest_level(cluster)


def check(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        before = unpack(archive, scratch)
        # This node must rebuild its state from the release's snapshots and log.
        shutil.rmtree(f"{scratch}/store/meta1/state")
        with started(binary, f"{scratch}/store") as cluster:
            expect(cluster.level() == PREVIOUS_LEVEL, "the cluster is not at the level of the previous release")
            cluster.start_gateway()
            expect_contents(before, cluster, "opened")
            follow(cluster, "upgrade_unfinished")
            expect_highest_level(cluster)
            cluster.nodes[0].kill()
            expect_contents(before, cluster, "upgraded, on the node that was rebuilt and the one that was behind")
            expect_to_work(cluster, before["level"])
    print(f"all {len(before['contents'])} answers as before, twice")


def roll(binary: str, archive: str, old: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        before = unpack(archive, scratch)
        with started(old, f"{scratch}/store") as cluster:
            node = cluster.nodes[2]
            node.replace(binary)
            wait_until("the new node exits", lambda: node.process.poll() is not None)
            expect_advice(node.process.returncode, node.log())
            node.start(old)
            node.ready()
            cluster.wait_until_healthy()
            refused = Store(binary, cluster.credentials, Http("")).run("cluster", "upgrade", "--timeout", "10s")
            expect_advice(refused.returncode, refused.stderr.decode())
            expect(cluster.level() == before["level"] < PREVIOUS_LEVEL, "a refusal has changed the level")

            cluster.cli("cluster", "upgrade")
            for daemon in cluster.daemons:
                daemon.replace(binary)
                daemon.ready()
                cluster.wait_until_healthy()
            cluster.binary = binary
            upgrade(cluster)
            cluster.start_gateway()
            expect_contents(before, cluster, "rolled")
            expect_to_work(cluster, before["level"])
    print(f"refused with advice, and then all {len(before['contents'])} answers as before")


def expect_advice(code: int, said: str) -> None:
    has_advice = all(words in said for words in ("feature level", "0.5", "cairn cluster upgrade"))
    expect(code and has_advice, f"no refusal with advice, and the exit code {code}: {said}")


def restore(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        before, directory = unpack(archive, scratch), f"{scratch}/store"
        sources = [f"{directory}/backup"] if has_s3(before["level"]) else [f"{directory}/meta{n}" for n in range(3)]
        with daemons(binary, directory) as cluster:
            cluster.cli("restore", *sources, "--data", f"{directory}/restored", "--address", NODES[0])
            cluster.start("meta", "restored", NODES[0], "--takeover-after=5s").ready()
            cluster.start_chunk_servers()
            cluster.cli("recovery", "show", "--wait", "2m")
            cluster.cli("recovery", "finish")
            upgrade(cluster)
            cluster.start_gateway()
            # The garbage collection must leave the restored objects their chunks.
            cluster.cli("worker", "run", "comparison", "--wait", "2m")
            expect_contents(before, cluster, "restored")
            expect_to_work(cluster, before["level"])
    print(f"all {len(before['contents'])} answers as before")


if __name__ == "__main__":
    main(__doc__, make=make, check=check, roll=roll, restore=restore)
