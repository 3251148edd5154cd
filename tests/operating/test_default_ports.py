"""Default ports that other programs have. Each test has a network namespace of its own."""

import contextlib
import ctypes
import os
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.as_minio import KEY, SECRET, client, link_names, run
from support.bridge import CLONE_NEWNET
from support.daemon import ANY_PORT, Daemon

pytestmark = pytest.mark.needs("root", "namespaces")

S3_KEY = {"CAIRN_S3_ACCESS_KEY": "app", "CAIRN_S3_SECRET_KEY": SECRET}
SMALL = {"CAIRN_PARTITIONS": "1", "HOME": "."}


@pytest.fixture
def home(tmp_path: Path) -> Iterator[Path]:
    libc = ctypes.CDLL(None)
    outside = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    assert libc.unshare(CLONE_NEWNET) == 0
    try:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        yield link_names(tmp_path)
    finally:
        assert libc.setns(outside, CLONE_NEWNET) == 0
        os.close(outside)


@contextlib.contextmanager
def occupied(*ports: int) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for port in ports:
            stack.enter_context(socket.create_server(("127.0.0.1", port)))
        yield


def start(home: Path, name: str, command: str, variables: dict[str, str]) -> Daemon:
    program, *arguments = command.split()
    return Daemon(str(home / program), str(home / name), *arguments, environment=SMALL | variables, directory=str(home))


def refusal(home: Path, command: str, variables: dict[str, str]) -> str:
    done = run(home, command, SMALL | variables)
    assert done.returncode == 1 and "the address is in use" in done.stderr, done.stderr
    return done.stderr


def test_a_key_asks_for_s3(home: Path) -> None:
    with occupied(9000):
        assert "--s3-listen" in refusal(home, "cairn server", S3_KEY)
        assert "--address" in refusal(home, "minio server other", KEY)
        for command, variables in ("cairn server", {}), ("cairn server --s3-listen none", S3_KEY):
            with start(home, "server", command, variables) as server:
                assert "s3" not in server.ready()
    with start(home, "server", "cairn server --swift-listen none", S3_KEY) as server:
        assert server.ready()["s3"] == "http://127.0.0.1:9000" and "console" not in server.ready()
        gateway = "cairn gateway --listen none --meta 127.0.0.1:7800 --secret cairn-data/secret"
        assert "--s3-listen" in refusal(home, gateway, S3_KEY)


def test_a_single_server_gives_way_only_with_its_defaults(home: Path) -> None:
    with occupied(7800, 8080, 8081, 9001):
        with start(home, "server", "cairn server", S3_KEY) as server:
            address = server.ready()["address"]
            assert client(server).list_buckets()["Buckets"] == []
            assert not {"swift", "cdn", "console"} & set(server.ready())
            assert run(home, "cairn ready", {}).stdout.strip() == f"{address} is ready"
            assert run(home, "cairn bucket list", {}).returncode == 0
            assert "its port was busy" in run(home, "cairn console", {}).stderr
        with start(home, "server", "cairn server", S3_KEY) as server:
            assert server.ready()["address"] == address
        for flag, port in ("--listen", 7800), ("--swift-listen", 8080), ("--cdn-listen", 8081):
            assert f"another port with {flag}" in refusal(home, f"cairn server {flag} 127.0.0.1:{port}", {})
    with start(home, "server", "cairn server --s3-listen 127.0.0.1:8080", {}) as server:
        assert server.ready()["s3"] == "http://127.0.0.1:8080"
        assert run(home, "cairn ready", {}).stdout.strip() == "127.0.0.1:7800 is ready"


def test_two_servers_named_minio_run_side_by_side(home: Path) -> None:
    with start(home, "first", "minio server one --address 127.0.0.1:9100", KEY) as first:
        assert first.ready()["console"] == "http://127.0.0.1:9001"
        with start(home, "second", "minio server two --address 127.0.0.1:9200", KEY) as second:
            assert second.ready()["console"] != first.ready()["console"]
        command = "minio server two --address 127.0.0.1:9200 --console-address 127.0.0.1:9001"
        assert "--console-address" in refusal(home, command, KEY)


def test_a_server_keeps_its_port_for_a_chunk_server(home: Path) -> None:
    chunk = "cairn chunk --data chunk --volume disk --meta 127.0.0.1:7800 --secret cairn-data/secret"
    with start(home, "server", "cairn server", {}) as server:
        server.ready()
        with start(home, "chunk", chunk, {}) as other:
            other.ready()
    with occupied(7800):
        assert "other daemons" in refusal(home, "cairn server", {})


def test_a_member_keeps_its_ports(home: Path) -> None:
    joining = f"cairn server --data other --listen {ANY_PORT} --join 127.0.0.1:7800 --secret cairn-data/secret"
    with start(home, "server", "cairn server", {}) as server:
        server.ready()
        assert "--swift-listen" in refusal(home, joining, {})
        with start(home, "other", f"{joining} --swift-listen none", {}) as other:
            other.ready()
    with occupied(7800):
        assert "another port with --listen" in refusal(home, "cairn server", {})
