"""Incidents that take too long for the cluster tests, and the methods of two figures in the manual."""

import collections
import contextlib
import os
import re
import resource
import shutil
import socket
import subprocess
import threading
import time
import urllib.parse
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support import build
from support.daemon import ANY_PORT, Daemon, free_addresses
from support.http import Headers, Http
from support.server import StartedServer
from support.temporary import TemporaryServer
from support.waiting import wait_until

pytestmark = pytest.mark.long

MIB = 1 << 20

# Too large for a pack.
OBJECT_BYTES = 300_000

TRIALS = int(os.environ.get("CAIRN_TEST_TRIALS", "5"))

SLOW_CLIENTS = 2000
MEMORY_LIMIT = 512 * MIB
# One address may use 9/16 of a server's descriptors.
DESCRIPTORS = 4096


@pytest.fixture(scope="module")
def binary() -> str:
    return build.binary()


def put_objects(server: TemporaryServer, bucket: str, count: int) -> dict[str, bytes]:
    objects = {str(number): os.urandom(OBJECT_BYTES) for number in range(count)}
    for name, data in objects.items():
        server.cairn("object", "put", "--create-bucket", bucket, name, "-", input=data)
    return objects


def assert_intact(server: TemporaryServer, bucket: str, objects: dict[str, bytes]) -> None:
    wrong = [name for name, data in objects.items() if server.cairn("object", "get", bucket, name, "-") != data]
    assert not wrong


@contextlib.contextmanager
def overwriting(server: TemporaryServer) -> Iterator[None]:
    """Keeps writing one object."""
    is_done = threading.Event()

    def write() -> None:
        while not is_done.wait(0.01):
            put_objects(server, "busy", 1)

    with ThreadPoolExecutor() as threads:
        writer = threads.submit(write)
        try:
            yield
        finally:
            is_done.set()
        writer.result()


def test_each_backup_of_a_single_node_under_load_can_be_restored(binary: str, tmp_path: Path) -> None:
    [address] = free_addresses(1)
    with TemporaryServer(binary, ["--listen", address, "--partitions=4", "--takeover-after=5s"]) as server:
        objects = put_objects(server, "things", 10)
        backups = [tmp_path / f"backup{number}" for number in range(10)]
        with overwriting(server):
            for backup in backups:
                server.cairn("backup", backup)
        meta = Path(server.data, "meta")
        for backup in backups:
            server.stop()
            shutil.rmtree(meta)
            server.cairn("restore", backup, "--data", meta, "--address", address)
            server.start()
            server.cairn("recovery", "show", "--wait", "60s")
            assert_intact(server, "things", objects)
    assert not server.faults()


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Path]:
    """An ext4 that turns read-only at its first error."""
    image, mount_point = tmp_path / "image", tmp_path / "disk"
    with image.open("wb") as file:
        file.truncate(400 * MIB)
    mount_point.mkdir()
    subprocess.run(["mkfs.ext4", "-q", "-e", "remount-ro", image], check=True)
    subprocess.run(["mount", "-o", "loop", image, mount_point], check=True)
    yield mount_point
    subprocess.run(["umount", "--lazy", mount_point], check=True)


def cause_error(mount_point: Path) -> None:
    number = mount_point.stat().st_dev
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve().name
    trigger = Path("/sys/fs/ext4", device, "trigger_fs_error")
    if not os.access(trigger, os.W_OK):
        pytest.skip("/sys/fs/ext4 is not writable")
    trigger.write_text("1")


@pytest.mark.needs("mounts")
def test_a_disk_that_turns_read_only_is_reported_and_fails_no_request(binary: str, disk: Path, tmp_path: Path) -> None:
    volumes = [disk / "volume", *(tmp_path / f"volume{number}" for number in range(7))]
    with TemporaryServer(binary, ["--volume-grace=10s", "--reserve=8MiB",
                                  *(f"--volume={volume}" for volume in volumes)]) as server:
        # Every volume gets a chunk of every object.
        server.cairn("policy", "set", "WIDE", "ec/algo=rs_vand,k=5,m=3", "--default")
        before = put_objects(server, "before", 20)
        cause_error(disk)
        after = put_objects(server, "after", 5)
        wait_until("the status reports the volume", lambda: b"is down" in server.cairn("cluster", "status"), pause=0.5)
        assert_intact(server, "before", before)
        assert_intact(server, "after", after)


@pytest.mark.parametrize("trial", range(TRIALS))
def test_lost_chunks_of_the_quick_start_are_rebuilt(binary: str, trial: int) -> None:
    """The README's trial. The first one removes the two parity chunks, which a read does not need."""
    with TemporaryServer(binary) as server:
        def chunk_files(volume: object = "*") -> list[Path]:
            return list(Path(server.data).glob(f"volumes/{volume}/chunks/*/*"))

        server.cairn("cluster", "status", "--wait", "60s")
        objects = put_objects(server, "films", 1)
        count = len(chunk_files())
        parity_volumes = [chunk["volume"] for chunk in server.json("object", "locate", "films", "0")["chunks"][4:]]
        for volume in parity_volumes if trial == 0 else [2, 5]:
            [file] = chunk_files(volume)
            file.unlink()
        began = time.monotonic()
        assert_intact(server, "films", objects)
        wait_until("the chunks are back", lambda: len(chunk_files()) >= count, pause=0.2, seconds=60)
        print(f"trial {trial}: the chunks are back after {time.monotonic() - began:.0f} s")
        server.cairn("cluster", "health", "--require-full-redundancy", "--wait", "30s")
    assert not server.faults()


@pytest.fixture
def limited_server(binary: str, tmp_path: Path) -> Iterator[StartedServer]:
    """The server detects its limit as it would a cgroup's, and an allocation beyond the limit kills it."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, DESCRIPTORS), hard))
    script = f'ulimit -S -d {MEMORY_LIMIT >> 10} && exec "$0" "$@"'
    arguments = ["server", "--data", str(tmp_path / "data"), "--listen", ANY_PORT, "--swift-listen", ANY_PORT]
    with Daemon("sh", str(tmp_path / "server"), "-c", script, binary, *arguments) as daemon:
        server = StartedServer(binary, daemon)
        # Unlike a cgroup, this limit counts untouched stack: 2 MiB for each of up to 128 disk threads. The server has
        # chosen its budgets by now, so allow for the stacks.
        with_stacks = MEMORY_LIMIT + 128 * 2 * MIB
        resource.prlimit(daemon.process.pid, resource.RLIMIT_DATA, (with_stacks, with_stacks))
        yield server


def mebibytes(server: StartedServer, field: str) -> int:
    [kibibytes] = re.findall(rf"{field}:\s+(\d+)", Path(f"/proc/{server.daemon.process.pid}/status").read_text())
    return int(kibibytes) >> 10


def create_account(server: StartedServer, account: str) -> Headers:
    """Creates an account with the container `c`, and returns the token of its admin."""
    user, key = f"{account}:admin", f"the key of {account}"
    server.cli("user", "create", "--create-account", user, "--role", "admin", "--key", key)
    token = server.swift.login(user, key)
    server.swift.ok("PUT", f"/v1/AUTH_{account}/c", token)
    return token


def slow_client(swift: Http, request: bytes) -> socket.socket:
    """Sends as much of the request as the kernel takes, and reads nothing."""
    url = urllib.parse.urlsplit(swift.url)
    client = socket.socket()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
    client.connect((url.hostname, url.port))
    client.send(request, socket.MSG_DONTWAIT)
    time.sleep(0.002)
    return client


def status_of(client: socket.socket) -> str:
    try:
        return client.recv(12, socket.MSG_PEEK | socket.MSG_DONTWAIT)[9:].decode()
    except BlockingIOError:
        return "in flight"


def slowest_round_trip(swift: Http, token: Headers, seconds: float) -> float:
    """Writes and reads objects in the account `other` for some time."""
    slowest, end = 0.0, time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        data = os.urandom(2 * MIB)
        swift.ok("PUT", "/v1/AUTH_other/c/o", token, data)
        is_intact = swift.ok("GET", "/v1/AUTH_other/c/o", token)[1] == data
        assert is_intact
        slowest = max(slowest, time.monotonic() - began)
        time.sleep(0.5)
    return slowest


def test_a_slow_crowd_of_one_account_leaves_memory_to_the_others(limited_server: StartedServer) -> None:
    server, swift = limited_server, limited_server.swift
    busy, other = create_account(server, "busy"), create_account(server, "other")
    swift.ok("PUT", "/v1/AUTH_busy/c/film", busy, os.urandom(32 * MIB))
    head = f"HTTP/1.1\r\nHost: x\r\nX-Auth-Token: {busy['X-Auth-Token']}\r\n"
    requests = {
        "downloads": f"GET /v1/AUTH_busy/c/film {head}\r\n".encode(),
        "uploads": f"PUT /v1/AUTH_busy/c/new {head}Content-Length: {100 * MIB}\r\n\r\n".encode() + bytes(300_000),
    }
    for kind, request in requests.items():
        before = mebibytes(server, "VmRSS")
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(slow_client(swift, request)) for _ in range(SLOW_CLIENTS)]
            slowest = slowest_round_trip(swift, other, seconds=8)
            statuses, during = collections.Counter(map(status_of, clients)), mebibytes(server, "VmRSS")
        # The server needs some seconds to notice every closed connection, and to return the memory.
        time.sleep(15)
        after = mebibytes(server, "VmRSS")
        print(f"{SLOW_CLIENTS} slow {kind}: {dict(statuses)}; {before} MiB before, {during} during, {after} after;",
              f"another account's PUT and GET took {slowest:.2f} s at most")
        assert 0 < statuses["503"] < SLOW_CLIENTS and set(statuses) <= {"200", "503", "in flight"}
        assert after < during
    print(f"peak: {mebibytes(server, 'VmHWM')} MiB resident")
    assert mebibytes(server, "VmHWM") * MIB < MEMORY_LIMIT
