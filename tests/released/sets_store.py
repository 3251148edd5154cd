#!/usr/bin/env python3
"""Does this release open a cluster with two replica sets that an earlier one wrote? Needs boto3.

    tests/released/sets_store.py check BINARY ARCHIVE      opens a copy with BINARY and compares, before and after the
                                                           upgrade; then writes, moves a partition and restarts
    tests/released/sets_store.py roll BINARY ARCHIVE OLD   opens it with OLD, and replaces one server after another
    tests/released/sets_store.py make BINARY ARCHIVE       fills a new cluster, kills it, and packs it with its answers

All start six servers in a network namespace of their own.
"""

import contextlib
import os
import shutil
import tempfile
from collections.abc import Iterator

import fields
import s3_store
from isolated import killed_afterwards, main, pack_servers
from s3_store import ask, client, key_pair
from store import Answers, content, expect_answers, expect_highest_level, unpack

from support.build import PREVIOUS_LEVEL
from support.daemon import ANY_PORT, Daemon
from support.http import Http
from support.server import Server, StartedServer, Store
from support.waiting import expect, wait_until

ADDRESSES = [f"127.0.0.1:{port}" for port in range(7801, 7807)]
PEERS = f"{','.join(ADDRESSES[:3])}/{','.join(ADDRESSES[3:])}"
REPORTS = ("member list", "member move", "member drain --set 1 --plan")
# These names hash to different partitions.
NEW_BUCKETS = ("new0", "new5")


@contextlib.contextmanager
def cluster(binary: str, directory: str, is_new: bool = False) -> Iterator[tuple[Server, list[Daemon]]]:
    with contextlib.ExitStack() as stack:
        daemons: list[Daemon] = []
        for number, address in enumerate(ADDRESSES):
            data = f"{directory}/server{number}"
            daemon = Daemon(binary, data, "server", "--data", data, "--secret", f"{directory}/secret",
                            "--listen", address, "--peers", PEERS, "--partitions=2", "--pack-after=1s",
                            "--swift-listen", ANY_PORT, "--cdn-listen=none",
                            f"--volume={directory}/volume{number}=host{number}.a")
            daemons.append(stack.enter_context(killed_afterwards(daemon)))
            if is_new and len(daemons) == 3:
                # Until its volumes name several hosts, 127.0.0.1 is one host, on which a set is refused.
                for daemon in daemons:
                    daemon.ready()
        for daemon in daemons:
            daemon.ready()
        server = StartedServer(binary, daemons[0])
        server.cli("member", "list", "--voters", "6", "--wait", "2m")
        yield server, daemons


def held(server: Server) -> list[list[int]]:
    """The data partitions of each set, once none moves."""
    return [row["partitions"] for row in server.cli("member", "move", "--wait", "2m")["sets"]]


def fill(server: Server) -> None:
    wait_until("each set has a partition", lambda: all(held(server)), pause=0.5)
    server.cli("member", "move", "--pause", "--rate", "100MiB")
    s3_store.fill(server, (2000,))
    # The other records that came with replica sets, at feature level 13.
    server.cli("account", "create", "closed")
    for user in ("acme:suspended", "acme:expiring", "closed:admin"):
        access_key, secret_key = key_pair(user)
        server.cli("user", "create", user, "--role", "admin")
        server.cli("key", "create", user, "--access-key", access_key, "--secret-key", secret_key)
    server.cli("account", "set", "closed", "--disable")
    server.cli("user", "set", "acme:suspended", "--disable")
    server.cli("key", "set", key_pair("acme:expiring")[0], "--expires", "2100-01-01T00:00:00Z")
    server.cli("cluster", "set", "--min-parity", "2", "--yes")
    # Under a quota, each write needs both sets.
    server.cli("account", "set", "acme", "--quota", "1GiB")
    locate = ("object", "locate", "plain", "small/1", "--account", "acme")
    wait_until("a small object is packed", lambda: server.cli(*locate)["chunks"], pause=0.5)


def look(server: Server) -> Answers:
    seen = s3_store.look(server)
    seen["users"] = server.cli("user", "list")
    seen["expiry"] = server.cli("key", "list", "acme:expiring")["expires"]
    for user in ("acme:suspended", "acme:expiring", "closed:admin"):
        seen[f"{user} reads"] = ask(client(server, user).get_object, Bucket="site", Key="index.html")
    weak = server.run("object", "put", "plain", "weak", "-", "--policy", "TWOCOPIES", "-a", "acme", data=b"weak")
    seen["below the minimum parity"] = weak.returncode
    seen["members"] = {row["address"]: [row["id"], row["set"]] for row in server.cli("member", "list")}
    return seen


def write(server: Server, turn: str) -> None:
    s3 = client(server, "other:admin")
    for bucket in NEW_BUCKETS:
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key=turn, Body=content(turn, 200_000))


def expect_written(server: Server, *turns: str) -> None:
    s3 = client(server, "other:admin")
    for bucket in NEW_BUCKETS:
        for turn in turns:
            body = s3.get_object(Bucket=bucket, Key=turn)["Body"].read()
            expect(body == content(turn, 200_000), f"{bucket}/{turn} has other bytes")


def upgrade(server: Server) -> None:
    server.wait_until_healthy()
    levels = server.cli("cluster", "upgrade")
    expect(levels["from"] == PREVIOUS_LEVEL < levels["to"], f"the upgrade went {levels}")
    expect_highest_level(server)


def move(server: Server, partition: int, to: int) -> None:
    server.cli("member", "move", str(partition), "--set", str(to), "--wait", "2m")


def make(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        directory = f"{scratch}/store"
        os.mkdir(directory)
        Store(binary, "", Http("")).cli("secret", "new", f"{directory}/secret")
        with cluster(binary, directory, is_new=True) as (server, _):
            fill(server)
        with cluster(binary, shutil.copytree(directory, f"{scratch}/copy")) as (server, _):
            answers = {
                "contents": look(server),
                "held": held(server),
                "fields": fields.promises(fields.of_commands(server, REPORTS)),
            }
        pack_servers(archive, directory, answers)


def check(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        before = unpack(archive, scratch)
        [[first], [second]] = before["held"]
        with cluster(binary, f"{scratch}/store") as (server, _):
            expect_answers(before["contents"], look(server), "opened")
            expect(held(server) == before["held"], "the partitions are in other sets")
            fields.expect_fields(before["fields"], fields.of_commands(server, REPORTS))
            write(server, "opened")
            upgrade(server)
            write(server, "upgraded")
            move(server, first, 1)
        with cluster(binary, f"{scratch}/store") as (server, _):
            expect_answers(before["contents"], look(server), "upgraded and opened again")
            expect(held(server) == [[], sorted([first, second])], "the balance is no longer paused")
            expect_written(server, "opened", "upgraded")
    print(f"all {len(before['contents'])} answers as before, also after the upgrade and a move")


def roll(binary: str, archive: str, old: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        before = unpack(archive, scratch)
        [[first], [second]] = before["held"]
        with cluster(old, f"{scratch}/store") as (server, daemons):
            for count, daemon in enumerate(daemons, 1):
                daemon.replace(binary)
                daemon.ready()
                server.wait_until_healthy()
                write(server, str(count))
                if count == 3:
                    refusal = server.run("cluster", "upgrade", "--timeout", "5s").stderr
                    expect(b"older release" in refusal, f"set 1 does not hold the upgrade back: {refusal!r}")
                    # Each release takes a partition from the other.
                    move(server, first, 1)
                    move(server, second, 0)
                    expect_answers(before["contents"], look(server), "set 0 replaced")
            server.binary = binary
            upgrade(server)
            expect_answers(before["contents"], look(server), "upgraded")
            expect_written(server, *"123456")


if __name__ == "__main__":
    main(__doc__, make=make, check=check, roll=roll)
