#!/usr/bin/env python3
"""Does this release go on with the mirror of an account that an earlier one began? Needs boto3.

    tests/released/mirror_store.py check BINARY ARCHIVE [TARGET]   opens a copy of each site and compares; then the
                                                                   sites catch up, switch and mirror back. TARGET is
                                                                   another binary for the target
    tests/released/mirror_store.py make BINARY ARCHIVE             mirrors a new account, kills the target, queues
                                                                   changes, kills the source, and packs both

Both start two servers in a network namespace of their own.
"""

import contextlib
import os
import shutil
import tempfile
from collections.abc import Iterator

import fields
import s3_store
from isolated import killed_afterwards, main, pack_servers
from s3_store import ask, client, key_pair, policy
from store import Answers, content, expect_answers, expect_highest_level, unpack

from support.server import Server, StartedServer, start_server
from support.waiting import expect, wait_until

ADDRESSES = {"source": "127.0.0.1:9001", "target": "127.0.0.1:9002"}
ACCOUNT = ("--account", "acme")


@contextlib.contextmanager
def site(binary: str, directory: str, name: str) -> Iterator[Server]:
    daemon = start_server(binary, f"{directory}/{name}", "--partitions=2", "--s3-listen", ADDRESSES[name])
    with killed_afterwards(daemon):
        yield StartedServer(binary, daemon)


def change(server: Server, turn: str) -> None:
    """Adds a bucket, a user who may read it, versions and a delete marker."""
    s3 = client(server, "acme:admin")
    s3.create_bucket(Bucket=turn)
    for bucket, size in ((turn, 200_000), ("versions", 300), ("encrypted", 300)):
        s3.put_object(Bucket=bucket, Key=turn, Body=content(turn, size))
    s3.delete_object(Bucket="versions", Key=turn)
    user = f"acme:{turn}"
    access_key, secret_key = key_pair(user)
    read = policy(Action="s3:GetObject", Resource=f"arn:aws:s3:::{turn}/*")
    server.cli("user", "create", user, "--role", "member")
    server.cli("key", "create", user, "--access-key", access_key, "--secret-key", secret_key)
    server.cli("iam", "policy", "put", user, "-", data=read.encode())
    server.cli("iam", "user", "set", user, "--attach", turn)


def expect_mirrored(source: Server, target: Server, *turns: str) -> None:
    source.cli("replication", "status", "--all", "--wait", "3m", *ACCOUNT)
    for turn in turns:
        get = client(target, f"acme:{turn}").get_object
        wait_until(f"acme:{turn} reads at the replica", lambda: isinstance(ask(get, Bucket=turn, Key=turn), dict), 0.5)
    expect_answers(versions(source), versions(target), f"the replica after the turns {turns}")
    refusal = ask(client(target, "acme:admin").put_object, Bucket="plain", Key="x")
    expect(refusal == "InvalidBucketState", f"the replica answers a write with {refusal}")


def versions(server: Server) -> Answers:
    """What is the same at both sites."""
    s3, seen = client(server, "acme:admin"), {}
    for bucket in (entry["Name"] for entry in s3.list_buckets()["Buckets"]):
        listing = seen[bucket] = ask(s3.list_object_versions, Bucket=bucket)
        for version in listing.get("Versions", []):
            at = {"Bucket": bucket, "Key": version["Key"], "VersionId": version["VersionId"]}
            seen["{Bucket}/{Key} {VersionId}".format(**at)] = ask(s3.get_object, **at) | {"ReplicationStatus": None}
    return seen


def look_at_each(binaries: dict[str, str], directory: str) -> Answers:
    """Each site runs alone, so that the queued changes stay queued."""
    seen = {}
    for name, binary in binaries.items():
        with site(binary, directory, name) as server:
            expect_highest_level(server)
            seen[name] = s3_store.look(server)
            seen[name]["users"] = server.cli("user", "list")
            seen[name]["remotes"] = server.cli("remote", "list", *ACCOUNT)
    return seen


def go_on(binaries: dict[str, str], directory: str) -> set[str]:
    """Returns the JSON fields of the commands."""
    with (
        site(binaries["target"], directory, "target") as target,
        site(binaries["source"], directory, "source") as source,
    ):
        change(source, "opened")
        expect_mirrored(source, target, "queued", "opened")
        found = fields.of_commands(target, ["replication failover --plan -a acme"])
        found |= fields.of_commands(source, [
            "replication status --all --wait 3m -a acme",
            "replication verify versions --read-data --wait 3m -a acme",
            "replication switch --plan -a acme",
            "replication switch --max-pause 2m --wait 3m -a acme",
        ])
        change(target, "switched")
        expect_mirrored(target, source, "switched")
    return found


def make(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        directory = f"{scratch}/store"
        os.mkdir(directory)
        key = ("--key-file", f"{scratch}/sites.toml", "--new-key")
        with site(binary, directory, "source") as source:
            s3_store.fill(source, (2000,))
            with site(binary, directory, "target") as target:
                target.cli("remote", "add", "source", f"http://{ADDRESSES['source']}", *key, *ACCOUNT)
                target.cli("replication", "accept", "--all", "--from", "source", *ACCOUNT)
                source.cli("remote", "add", "target", f"http://{ADDRESSES['target']}", *key, *ACCOUNT)
                source.cli("replication", "start", "--all", "--to", "target", *ACCOUNT)
                change(source, "sent")
                expect_mirrored(source, target, "sent")
            change(source, "queued")
        copy = shutil.copytree(directory, f"{scratch}/copy")
        binaries = {"source": binary, "target": binary}
        answers = {"sites": look_at_each(binaries, copy), "fields": fields.promises(go_on(binaries, copy))}
        pack_servers(archive, directory, answers)


def check(binary: str, archive: str, target_binary: str | None = None) -> None:
    binaries = {"source": binary, "target": target_binary or binary}
    with tempfile.TemporaryDirectory() as scratch:
        before = unpack(archive, scratch)
        expect_answers(before["sites"], look_at_each(binaries, f"{scratch}/store"), "opened")
        fields.expect_fields(before["fields"], go_on(binaries, f"{scratch}/store"))
    print("both sites answer as before, and mirror in both directions")


if __name__ == "__main__":
    main(__doc__, make=make, check=check)
