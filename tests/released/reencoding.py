#!/usr/bin/env python3
"""Does every version survive re-encoding? Needs boto3.

    tests/released/reencoding.py growth [BINARY]    one server grows to three machines, loses a host and a disk, and
                                                    is restored from the backup of the one server
    tests/released/reencoding.py restore [BINARY]   the stores of ba7f173 are re-encoded twice, and then restored

BINARY is $CAIRN_TEST_BIN by default. `tests/run --long growth` runs the first.
"""

import contextlib
import os
import shutil
import sys
import tempfile
from pathlib import Path
from typing import Any

import s3_store
import store
from cluster import KEY, USER, MixedCluster
from load import ACCOUNT, NativeWriter, SwiftWriter
from store import Answers

from support import build
from support.daemon import ANY_PORT, Daemon, free_addresses
from support.http import Http
from support.server import Server, Store
from support.waiting import TIMEOUT_SECONDS, Failed, expect, wait_until
from support.writers import under_load

WAIT = ("--wait", f"{2 * TIMEOUT_SECONDS - 10}s")

# Replaced chunks and packs are deleted at once.
SHORT_GRACES = ("--delete-grace=1s", "--pack-grace=0", "--pack-after=1s")

# The policies of `store.fill` beside the default.
POLICIES = ("TWOCOPIES", "THREECOPIES", "MIXED", "SMALLCHUNKS")

# The answers and fields that re-encoding may change.
LAYOUT = {"policies", "policy", "method", "chunk_method", "x-storage-policy"}


def without_layout(answer: Any) -> Any:
    if isinstance(answer, dict):
        return {name: without_layout(value) for name, value in answer.items() if name not in LAYOUT}
    return [without_layout(item) for item in answer] if isinstance(answer, list) else answer


def compare(before: Answers, now: Answers, when: str) -> None:
    faults = list(store.missing(without_layout(before), now))
    expect(not faults, "\n".join([f"{when}: {len(faults)} answers differ", *faults[:20]]))
    print(f"{when}: all {len(before)} answers as before", flush=True)


def reach_goal(server: Store, hosts: int, disks: int, include: tuple[str, ...] = ()) -> None:
    goal = [f"--host-failures={hosts}", f"--disk-failures={disks}", *(f"--include={name}" for name in include)]
    # All volumes are on one device.
    plan = server.cli("redundancy", "set", *goal, "--force", "--yes")
    expect(plan["bytes_to_rewrite"] > 0, f"the plan rewrites nothing: {plan}")
    server.cli("redundancy", "show", *WAIT)


class Machine(Server):
    """A `cairn server` of a cluster that may be incomplete."""

    def __init__(self, binary: str, data: str, credentials: str, *options: str) -> None:
        fixed = ("--swift-listen", ANY_PORT, "--cdn-listen", "none", "--takeover-after=5s")
        self.binary, self.credentials = binary, credentials
        self.daemon = Daemon(binary, data, "server", "--data", data, *fixed, *SHORT_GRACES, *options)

    def wait(self) -> None:
        self.swift = Http(self.daemon.ready()["swift"])


def growth(binary: str, scratch: str) -> None:
    addresses, backup = free_addresses(3), f"{scratch}/backup"

    def place(host: int, disks: int) -> list[str]:
        flags = (f"--volume={scratch}/disk{host}{disk}=host{host}.{disk}" for disk in range(disks))
        return ["--listen", addresses[host], *flags]

    with contextlib.ExitStack() as stack:
        credentials = f"{scratch}/host0/credentials.toml"
        first = stack.enter_context(Machine(binary, f"{scratch}/host0", credentials, "--partitions=2", *place(0, 6)))
        first.wait()
        first.wait_until_healthy()
        # Both create buckets of the same names, and S3 refuses a name that another account has.
        s3_store.fill(first, (s3_store.SMALLEST_PART, 1000))
        store.fill(first)
        first.cli("user", "create", USER, "--role", "admin", "--key", KEY)
        token, gateways = first.swift.login(USER, KEY), [first.swift]
        writers = [SwiftWriter("versions", True, gateways, token), NativeWriter("appends", False, first)]
        before, others = store.settled(first) | s3_store.look(first), []
        first.cli("backup", backup)

        with under_load(writers):
            for host in (1, 2):
                data, ticket = f"{scratch}/host{host}", first.run("token", "--role", "server").stdout.decode().strip()
                first.cli("join", ticket, "--data", data, *place(host, 4))
                others.append(stack.enter_context(Machine(binary, data, credentials, f"--config={data}/cairn.toml")))
                others[-1].wait()
            first.cli("member", "list", "--voters", "3", *WAIT)
            reach_goal(first, 1, 1, POLICIES)

        first.daemon.kill()
        for directory in (Path(scratch, "host0/meta"), *Path(scratch).glob("disk0?"), Path(scratch, "disk10")):
            shutil.rmtree(directory.rename(f"{directory}.destroyed"), ignore_errors=True)
        survivor = others[0]
        gateways[:] = [survivor.swift]

        def volumes(liveness: str) -> int:
            return sum(volume["liveness"] == liveness for volume in survivor.cli("volume", "list"))

        wait_until("seven volumes are down", lambda: volumes("down") == 7, pause=0.5)
        expect(survivor.run("redundancy", "show").returncode == 1, "the goal still counts as met")
        with under_load(writers):
            compare(before, store.look(survivor) | s3_store.look(survivor), "without a host and a disk")
        for writer in writers:
            writer.verify()

        # The backup knows only the destroyed host's volumes.
        for machine in others:
            machine.daemon.kill()
            shutil.rmtree(f"{machine.daemon.name}/meta")
        # The recovery waits for every disk that a server's settings name.
        settings = Path(survivor.daemon.name, "cairn.toml")
        tables = settings.read_text().split("\n\n")
        settings.write_text("\n\n".join(table for table in tables if "/disk10" not in table))
        survivor.cli("restore", backup, "--data", f"{survivor.daemon.name}/meta", "--address", addresses[1])
        for machine in others:
            machine.daemon.start(binary)
        survivor.wait()
        wait_until("seven volumes are up", lambda: volumes("up") == 7, pause=0.5)
        survivor.cli("volume", "rebuild", *map(str, range(1, 7)), "--no-wait")
        survivor.cli("recovery", "show", *WAIT)
        compare(before, store.look(survivor) | s3_store.look(survivor), "restored")


def chunks_of_versions(server: Store, accounts: tuple[str, ...]) -> set[str]:
    chunks: set[str] = set()
    for account in accounts:
        for bucket in store.names(server.cli("container", "list", "-a", account)):
            listed = server.cli("object", "list", bucket, "--versions", "-a", account)
            for entry in listed if isinstance(listed, list) else [listed]:
                if entry["size"] and not entry.get("drained"):
                    at = (bucket, entry["name"], "--version", str(entry["version"]), "-a", account)
                    chunks.update(chunk["chunk"] for chunk in server.cli("object", "locate", *at)["chunks"])
    return chunks


def convert(server: Server, disks: int, accounts: tuple[str, ...], include: tuple[str, ...]) -> None:
    """Re-encodes every version, and waits until its old chunks are deleted."""
    old = chunks_of_versions(server, accounts)

    def remaining() -> set[str]:
        return old & {file.name for file in Path(server.daemon.name).glob("volumes/*/chunks/*/*")}

    expect(remaining(), "the store has no chunks")
    reach_goal(server, 0, disks, include)
    wait_until("the old chunks are deleted", lambda: not remaining(), pause=0.5)


def restore(binary: str, scratch: str) -> None:
    """A backup of release 0.2 is restored after two conversions, whose old chunks are gone."""
    for name, look, accounts, include, goals in (
        ("ba7f173", store.look, ("alpha", "beta"), POLICIES, (1, 2)),
        # This store has locked versions, which a weaker goal would skip.
        ("ba7f173-s3", s3_store.look, ("acme",), (), (2, 3)),
    ):
        before = store.unpack(str(Path(__file__).with_name(f"{name}.tar.xz")), f"{scratch}/{name}")
        data, backup = f"{scratch}/{name}/store", f"{scratch}/{name}/backup"
        # An offline backup keeps the store's feature level.
        stopped = Store(binary, f"{data}/credentials.toml", Http(""))
        stopped.cli("backup", "--offline", f"{data}/meta", "--out", backup)
        with Server(binary, data, *SHORT_GRACES) as server:
            for disks in goals:
                convert(server, disks, accounts, include)
            compare(before, look(server), f"{name}, converted twice")

        shutil.rmtree(f"{data}/meta")
        [address] = free_addresses(1)
        server.cli("restore", backup, "--data", f"{data}/meta", "--address", address)
        with Machine(binary, data, server.credentials, "--listen", address) as restored:
            restored.wait()
            restored.cli("recovery", "show", *WAIT)
            restored.cli("recovery", "finish")
            restored.cli("worker", "run", "comparison", *WAIT)
            compare(before, look(restored), f"{name}, restored")


def old_clients(old: str, new: str, scratch: str) -> None:
    """the command line of the release works during conversions"""
    with contextlib.ExitStack() as stack:
        cluster = MixedCluster(old, new, scratch, stack, "--pack-after=1s")
        writers = cluster.writers([cluster.old.swift])
        content, at = os.urandom(3_000_000), ("-a", ACCOUNT)
        cluster.old.cli("object", "put", "links", "source", "-", *at, data=content)
        cluster.upgrade(by=cluster.new)
        for link, hosts, disks in (("first", 0, 1), ("second", 1, 0)):
            with under_load(writers):
                reach_goal(cluster.new, hosts, disks)
                cluster.old.cli("object", "link", "links", "source", "links", link, *at)
        for name in ("source", "first", "second"):
            expect(cluster.old.run("object", "get", "links", name, "-", *at).stdout == content, f"{name} differs")
        for writer in writers:
            writer.verify()
        old_client_reads_text(cluster)


def old_client_reads_text(cluster: MixedCluster) -> None:
    """It gets the right bytes, or an error with the remedy."""
    text, at = b"".join(b"%d GET /films 200\n" % line for line in range(100_000)), ("-a", ACCOUNT)
    cluster.new.cli("object", "put", "links", "text", "-", *at, data=text)
    for command in (("get", "links", "text", "-"), ("link", "links", "text", "links", "text-link")):
        done = cluster.old.run("object", *command, *at)
        expect(done.returncode and not done.stdout and b"too old to read it" in done.stderr, f"{command}: {done}")
    cluster.new.cli("cluster", "set", "--compression", "off")
    cluster.new.cli("worker", "run", "reencode", *WAIT)
    expect(cluster.old.run("object", "get", "links", "text", "-", *at).stdout == text, "the text differs")


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3) or sys.argv[1] not in ("growth", "restore") or sys.argv[-1].startswith("-"):
        sys.exit(__doc__)
    program = os.path.abspath(sys.argv[2]) if sys.argv[2:] else build.binary()
    work = tempfile.mkdtemp(prefix="cairn-reencoding-")
    try:
        if sys.argv[1] == "growth":
            growth(program, work)
        else:
            restore(program, work)
    except Failed as failure:
        sys.exit(f"{failure}\nLogs and data are in {work}")
    shutil.rmtree(work)
