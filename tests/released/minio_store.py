#!/usr/bin/env python3
"""Does this release open a store that an earlier one made under the name `minio`? Needs boto3.

    tests/released/minio_store.py check BINARY ARCHIVE   opens a copy as `minio`, then as `cairn`; compares and writes
    tests/released/minio_store.py make BINARY ARCHIVE    fills a new store, kills its server, and packs the store with
                                                         its answers

Both start a server in a network namespace of their own.
"""

import contextlib
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import s3_store
from isolated import killed_afterwards, main, pack_servers
from s3_store import ask, client, key_pair, policy, upload_parts
from store import Answers, content, expect_answers, expect_highest_level, unpack

from support.daemon import Daemon
from support.http import Http
from support.server import Server, StartedServer
from support.waiting import expect

ROOT = "root"
NAMES = ("minio", "cairn")


@contextlib.contextmanager
def serve(binary: str, data: str, name: str) -> Iterator[Server]:
    with tempfile.TemporaryDirectory() as home:
        Path(home, name).symlink_to(binary)
        variables = {"HOME": home, "CAIRN_PARTITIONS": "2"}
        if name == "minio":
            # Bitnami's form of a start, in which a variable can publish a bucket.
            variables["MINIO_ROOT_USER"], variables["MINIO_ROOT_PASSWORD"] = key_pair(ROOT)
            variables |= {"MINIO_DATA_DIR": data, "MINIO_CERTS_DIR": home, "MINIO_ADDRESS": "127.0.0.1:9000",
                          "MINIO_DEFAULT_BUCKETS": "declared,assets:download"}
        else:
            variables["CAIRN_DATA"] = data
        with killed_afterwards(Daemon(f"{home}/{name}", data, "server", environment=variables)) as daemon:
            yield StartedServer(binary, daemon)


def fill(server: Server) -> None:
    s3 = client(server, ROOT)
    s3.create_bucket(Bucket="made", ACL="public-read")
    s3.put_bucket_versioning(Bucket="made", VersioningConfiguration={"Status": "Enabled"})
    public = policy(Principal="*", Action="s3:GetObject", Resource="arn:aws:s3:::folder/*")
    s3.put_bucket_policy(Bucket="folder", Policy=public)
    # Unlike the others, this bucket does not store that it ignores public ACLs.
    server.cli("bucket", "create", "native")
    for bucket in buckets(server):
        for size in (200_000, 300):
            s3.put_object(Bucket=bucket, Key="/slash", Body=content(bucket, size), ACL="public-read")
    upload_parts(s3, "made", "parts", (200_000,))


def buckets(server: Server) -> list[str]:
    return [entry["Name"] for entry in client(server, ROOT).list_buckets()["Buckets"]]


def look(server: Server) -> Answers:
    s3, stranger = client(server, ROOT), Http(server.daemon.ready()["s3"])
    seen = s3_store.look_at_buckets(s3)
    seen["buckets"] = buckets(server)
    seen["users"] = server.cli("user", "list")
    for bucket in seen["buckets"]:
        seen[f"slash {bucket}"] = ask(s3.get_object, Bucket=bucket, Key="/slash")
        seen[f"stranger {bucket}"] = [stranger.ask("GET", f"/{bucket}{key}").status for key in ("", "/slash")]
    preflight = {"Origin": "http://app.test", "Access-Control-Request-Method": "PUT"}
    seen["preflight"] = stranger.ask("OPTIONS", "/made/slash", preflight).status
    return seen


def write(server: Server) -> None:
    s3, body = client(server, ROOT), content("new", 200_000)
    s3.put_object(Bucket="native", Key="/new", Body=body, ACL="public-read")
    expect(s3.get_object(Bucket="native", Key="new")["Body"].read() == body, "a new object has other bytes")
    status = Http(server.daemon.ready()["s3"]).ask("GET", "/native/new").status
    expect(status == 403, f"a stranger gets {status} for an upload with a public ACL")
    s3.delete_object(Bucket="native", Key="new")


def use_under_each_name(binary: str, data: str) -> Answers:
    seen: Answers = {}
    for name in NAMES:
        with serve(binary, data, name) as server:
            expect_highest_level(server)
            seen[name] = look(server)
            write(server)
    # A directory beside the store would become a bucket.
    seen["directory"] = sorted(path.name for path in Path(data).iterdir())
    return seen


def make(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        data = f"{scratch}/store"
        Path(data, "folder").mkdir(parents=True)
        with serve(binary, data, "minio") as server:
            fill(server)
        copy = shutil.copytree(data, f"{scratch}/copy", symlinks=True)
        pack_servers(archive, data, use_under_each_name(binary, copy))


def check(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        before = unpack(archive, scratch)
        # The first start removes this user's password, which was the secret key.
        for name in NAMES:
            [root] = [user for user in before[name]["users"] if user["user"] == "default:s3-admin"]
            del root["changed"]
        expect_answers(before, use_under_each_name(binary, f"{scratch}/store"), "opened")
    print("the store answers as before under both names")


if __name__ == "__main__":
    main(__doc__, make=make, check=check)
