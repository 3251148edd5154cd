#!/usr/bin/env python3
"""Does this release open a single server of an earlier one, with copies of its metadata on four disks? Needs boto3.

    tests/released/disks_store.py check BINARY ARCHIVE   opens a copy and compares; then the disk with the metadata is
                                                         lost, once after the upgrade and once before it
    tests/released/disks_store.py make BINARY ARCHIVE    fills a new store, kills its server, and packs the store with
                                                         its answers

If the archive's name has `minio` in it, the server is `minio server disk{1...4}`, whose metadata is on the first disk.
Otherwise it is `cairn server` with a system disk. Both mount the disks in namespaces of their own.
"""

import contextlib
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import s3_store
from deleted_accounts import create_admin
from isolated import killed_afterwards, main, pack_servers
from s3_store import client, key_pair
from store import Answers, content, expect_answers, expect_highest_level, unpack

from support.daemon import Daemon
from support.mounted_disks import MountedDisks
from support.server import Server
from support.waiting import expect, wait_until

DISKS = 4
# Encrypted objects do not compress, so they are short. With this limit, the longer ones still get chunks.
SMALL_BYTES = 4096
CIPHERS: dict[str, dict[str, str]] = {
    "clear": {},
    "s3": {"ServerSideEncryption": "AES256"},
    "kms": {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "payroll"},
}


class Machine(Server):
    """The server with these disks. Its other directories are beside their mount points."""

    def __init__(self, binary: str, is_minio: bool, disks: MountedDisks) -> None:
        self.binary, self.is_minio, self.disks = binary, is_minio, disks
        self.data = disks.root / "data"

    @contextlib.contextmanager
    def running(self, **variables: str) -> Iterator[None]:
        root = self.disks.root
        with tempfile.TemporaryDirectory() as home:
            variables |= {"HOME": home, "CAIRN_PARTITIONS": "2", "CAIRN_SMALL_BYTES": str(SMALL_BYTES)}
            if self.is_minio:
                variables["MINIO_ROOT_USER"], variables["MINIO_ROOT_PASSWORD"] = key_pair("root")
                name, options = "minio", [f"{root}/disk{{1...{DISKS}}}", "--address", "127.0.0.1:9000"]
            else:
                name, options = "cairn", [f"--data={self.data}", *(f"--volume={disk}" for disk in self.disks.paths)]
            Path(home, name).symlink_to(self.binary)
            self.daemon = Daemon(f"{home}/{name}", f"{home}/server", "server", *options, environment=variables)
            with killed_afterwards(self.daemon):
                self.credentials = self.daemon.ready()["credentials"]
                yield

    def wait_for_copies(self) -> None:
        self.wait_until_healthy()
        wanted = DISKS - 1 if self.is_minio else DISKS

        def copies() -> int:
            warnings = self.cli("cluster", "health")["warnings"]
            return sum(warning["current"] for warning in warnings if warning["kind"] == "metadata_copies")

        wait_until("the other disks have copies of the metadata", lambda: copies() >= wanted, pause=0.5)

    def lose_metadata(self) -> None:
        """The secret on that disk is lost too."""
        if self.is_minio:
            self.disks.destroy(self.disks.paths[0])
        else:
            shutil.rmtree(self.data)

    def expect_no_disk_to_have(self, secret: Path) -> None:
        text = secret.read_bytes().strip()
        files = (file for disk in self.disks.paths for file in disk.rglob("*") if file.is_file())
        whole = [str(file) for file in files if text in file.read_bytes()]
        expect(not whole, f"the whole secret is still in {whole}")


@contextlib.contextmanager
def new_machine(binary: str, archive: str, files: str | None = None) -> Iterator[Machine]:
    """`files` is a directory with the contents of its disks."""
    with tempfile.TemporaryDirectory() as root, MountedDisks(Path(root), DISKS) as disks:
        if files:
            shutil.copytree(files, root, symlinks=True, dirs_exist_ok=True)
        yield Machine(binary, "minio" in Path(archive).name, disks)


def put_objects(machine: Machine, turn: str) -> None:
    s3 = client(machine, "acme:admin")
    for name, cipher in CIPHERS.items():
        for size in (300, 9000):
            s3.put_object(Bucket="files", Key=f"{turn}/{name}/{size}", Body=content(turn + name, size), **cipher)


def fill(machine: Machine) -> None:
    s3 = client(machine, create_admin(machine, "acme"))
    machine.cli("kms", "create", "acme:payroll")
    s3.create_bucket(Bucket="files")
    s3.put_object(Bucket="files", Key="large", Body=content("large", 600_000))
    put_objects(machine, "early")
    if machine.is_minio:
        root = client(machine, "root")
        root.create_bucket(Bucket="roots")
        root.put_object(Bucket="roots", Key="encrypted", Body=content("root", 9000), **CIPHERS["s3"])
    locate = ("object", "locate", "files", "early/s3/300", "--account", "acme")
    wait_until("a small object is packed", lambda: machine.cli(*locate)["chunks"], pause=0.5)
    wait_until("a snapshot is taken", lambda: any(machine.disks.root.glob("**/snapshots/p0/*.snapshot")), pause=0.5)


def look(machine: Machine) -> Answers:
    """Only the secret opens the access key of `acme:admin`, and the encrypted objects."""
    users = ["acme:admin", "root"] if machine.is_minio else ["acme:admin"]
    return {user: s3_store.look_at_buckets(client(machine, user)) for user in users}


def make(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as scratch, new_machine(binary, archive) as machine:
        with machine.running(CAIRN_SNAPSHOT_LOG="1", CAIRN_PACK_AFTER="1s"):
            machine.wait_for_copies()
            fill(machine)
        with machine.running():
            machine.wait_for_copies()
            put_objects(machine, "late")
            # A change of users is copied before its reply, whatever the lag of the copies.
            machine.cli("user", "create", "acme:last", "--role", "reader")
            answers = look(machine)
        ignore = shutil.ignore_patterns("device-*")
        pack_servers(archive, str(shutil.copytree(machine.disks.root, f"{scratch}/store", True, ignore)), answers)


def check(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        before = unpack(archive, scratch)
        secret = min(Path(scratch).rglob("secret"))
        with new_machine(binary, archive, f"{scratch}/store") as machine:
            with machine.running():
                expect_highest_level(machine)
                expect_answers(before, look(machine), "opened")
                machine.wait_for_copies()
                put_objects(machine, "new")
                upgraded = look(machine)
            machine.expect_no_disk_to_have(secret)
            machine.lose_metadata()
            with machine.running():
                expect_answers(upgraded, look(machine), "the metadata was lost after the upgrade")
        with new_machine(binary, archive, f"{scratch}/store") as machine:
            machine.lose_metadata()
            if not machine.is_minio:
                # Release 0.5 left it to the operator to save the secret.
                machine.data.mkdir()
                shutil.copy(secret, machine.data)
            with machine.running():
                expect_answers(before, look(machine), "the metadata was lost before the upgrade")
            machine.expect_no_disk_to_have(secret)
    print("the store answers as before, also from the copies of its metadata")


if __name__ == "__main__":
    main(__doc__, make=make, check=check)
