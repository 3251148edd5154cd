"""Upgrades from the third release, f114170."""

import contextlib
from pathlib import Path

import deleted_accounts
import rights_store
import second
from cluster import ROOT, MixedCluster
from deleted_accounts import create_admin
from s3_store import ask, client, policy

from support.server import Server
from support.waiting import expect, wait_until

ARCHIVE = str(Path(__file__).with_name("f114170.tar.xz"))
LEVEL = 12


def upgrade(old: str, new: str, scratch: str) -> None:
    """every daemon of a cluster is replaced under load"""
    second.upgrade(old, new, scratch, LEVEL)


def back(old: str, new: str, scratch: str) -> None:
    """the released store is raised, written to, refused by its release, and put back"""
    second.back(old, new, scratch, ARCHIVE)


def rights(old: str, new: str, scratch: str) -> None:
    """a new store with identities, KMS keys, a goal and a replica answers as before"""
    rights_store.make(old, f"{scratch}/store.tar.xz")
    rights_store.check(new, f"{scratch}/store.tar.xz")


def deleted(old: str, new: str, scratch: str) -> None:
    """the name of an account that has no user left, or was deleted without a trace, inherits no grant"""
    with Server(old, f"{scratch}/store") as server:
        deleted_accounts.fill(server, deleted_accounts.MANY_OBJECTS)
    with Server(new, f"{scratch}/store") as server:
        deleted_accounts.check(server, LEVEL)


def swift_archives(old: str, new: str, scratch: str) -> None:
    """a Swift archive without a recorded user takes nobody past a Deny"""
    data = f"{scratch}/store"
    set_archive = ("bucket", "set", "live", "--account", "acme", "--property", "swift:x-history-location=past")
    with Server(old, data) as server:
        s3 = client(server, create_admin(server, "acme"))
        for bucket in ("live", "past"):
            s3.create_bucket(Bucket=bucket)
        server.cli(*set_archive)

    def put_twice(server: Server, key: str) -> list[bool]:
        s3 = client(server, "acme:admin")
        return [isinstance(ask(s3.put_object, Bucket="live", Key=key, Body="data"), dict) for _ in range(2)]

    with Server(new, data) as server:
        denies = {"reader": ("s3:PutObject", "*"), "outsider": ("s3:GetObject", "arn:aws:s3:::live/secret/*")}
        for name, (action, resource) in denies.items():
            deny = policy(Effect="Deny", Action=action, Resource=resource)
            server.cli("user", "create", f"acme:{name}", "--role", "writer", "--key", f"key of {name}")
            server.cli("iam", "policy", "put", f"acme:{name}", "-", data=deny.encode())
            server.cli("iam", "user", "set", f"acme:{name}", "--attach", name)
        expect(put_twice(server, "open/a") == [True, True], "a Deny in both buckets has stopped the archive")
        expect(put_twice(server, "secret/a") == [True, False], "the archive has taken a version past a Deny")
        s3 = client(server, "acme:admin")
        expect(ask(s3.delete_object, Bucket="live", Key="secret/a") == "AccessDenied", "a deletion was archived")
        expect(s3.list_objects_v2(Bucket="past")["KeyCount"] == 1, "the archive has the wrong versions")
        server.cli(*set_archive)
    with Server(new, data) as server:
        expect(put_twice(server, "secret/a") == [True, True], "setting the archive again has no effect")


def old_gateway_archives(old: str, new: str, scratch: str) -> None:
    """the old gateway fills Swift archives at new metadata nodes"""
    with contextlib.ExitStack() as stack:
        cluster = MixedCluster(old, new, scratch, stack)
        wait_until("the old release has raised its cluster", lambda: second.level(cluster) == LEVEL, pause=0.5)
        for daemon in (*cluster.metas, cluster.gateways[1]):
            cluster.replace(daemon)
        swift, token = cluster.old.swift, cluster.token
        for mode, left in (("versions", 0), ("history", 3)):
            live, past = f"{ROOT}/{mode}", f"{ROOT}/{mode}-past"
            swift.ok("PUT", past, token)
            swift.ok("PUT", live, token | {f"X-{mode}-Location": f"{mode}-past"})
            for body in b"first", b"second":
                swift.ok("PUT", f"{live}/o", token, body)
            swift.ok("DELETE", f"{live}/o", token)
            if mode == "versions":
                expect(swift.ok("GET", f"{live}/o", token)[1] == b"first", "the first version was not restored")
                swift.ok("DELETE", f"{live}/o", token)
            expect(len(swift.ok("GET", past, token)[1].split()) == left, f"{past} has the wrong versions")
