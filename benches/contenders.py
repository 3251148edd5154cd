"""Cairn and MinIO with erasure coding 4+2 on six directories, as one server or as three."""

import contextlib
import hashlib
import http.client
import os
import secrets
import socket
import ssl
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import traffic

from support import minio
from support.daemon import Daemon, cpu_seconds, free_addresses, free_ports
from support.http import Http
from support.server import Store, start_server
from support.signer import Request
from support.waiting import expect, wait_until

DISKS = 6
BUCKET = "/bench"

# An address for documentation (RFC 5737). It exists only in the bench's network namespace.
MINIO_HOST = "192.0.2.1"


@dataclass
class Contender:
    """A running store, as an S3 client sees it."""

    name: str
    urls: list[str]
    pids: list[int]
    access_key: str
    secret_key: str
    # Whether all objects are in their final place.
    is_settled: Callable[[], bool] = lambda: True
    # The directory with all its disks.
    root: Path | None = None

    def request(self, method: str, path: str, payload: str = "UNSIGNED-PAYLOAD") -> Request:
        request = Request(self.urls[0], None, method, path, headers={"x-amz-content-sha256": payload})
        return request.sign(self.access_key, self.secret_key)

    def call(self, method: str, path: str, body: bytes | memoryview = b"", min_bytes: int = 0,
             is_signed: bool = False) -> traffic.Call:
        request = self.request(method, path, hashlib.sha256(body).hexdigest() if is_signed else "UNSIGNED-PAYLOAD")
        return traffic.prepare(method, path, request.headers, body, min_bytes)

    def drop_page_cache(self) -> None:
        """For the files from 200 kB on, which are not dirty."""
        for file in self.root.rglob("*") if self.root else []:
            with contextlib.suppress(FileNotFoundError):
                if file.is_file() and file.stat().st_size >= 200_000:
                    with file.open("rb") as opened:
                        os.posix_fadvise(opened.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def cpu_seconds(self) -> float:
        return sum(map(cpu_seconds, self.pids))

    def create_bucket(self) -> None:
        wait_until(f"{self.name} creates a bucket", lambda: self.request("PUT", BUCKET).send().status == 200, 0.5)


def set_up_network() -> None:
    is_new = not subprocess.check_output(["ip", "-brief", "link", "show", "up"])
    expect(is_new, "this is not a new network namespace: start the bench with benches/minio/run")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "address", "add", f"{MINIO_HOST}/32", "dev", "lo"], check=True)


def start_cairn(stack: contextlib.ExitStack, root: Path, machines: int, options: list[str],
                binary: str = "") -> Contender:
    binary = os.path.abspath(binary or os.environ["CAIRN_TEST_BIN"])

    def volumes(host: int) -> str:
        return ",".join(f"{root}/disk{host}-{disk}=host{host}.disk{disk}" for disk in range(DISKS // machines))

    first = start_server(binary, f"{root}/host0", "--volume", volumes(0), "--default-policy", "EC42", *options)
    daemons = [stack.enter_context(first)]
    store = Store(binary, first.ready()["credentials"], Http(first.ready()["swift"]))
    for host, address in enumerate(free_addresses(machines - 1), 1):
        token, data = store.cli("token", "--role", "server")["token"], f"{root}/host{host}"
        store.cli("join", token, "--data", data, "--listen", address, "--volume", volumes(host))
        arguments = ["--config", f"{data}/cairn.toml", "--swift-listen", "none", "--cdn-listen", "none", *options]
        daemons.append(stack.enter_context(Daemon(binary, data, "server", *arguments)))
    urls = [daemon.ready()["s3"] for daemon in daemons]
    store.cli("member", "list", "--voters", str(machines), "--wait", "2m")
    store.wait_until_healthy()
    store.cli("account", "create", "bench")
    store.cli("user", "create", "bench:admin", "--role", "admin")
    key = store.cli("key", "create", "bench:admin")

    def is_packed() -> bool:
        return not (store.cli("cluster", "status").get("waiting") or {}).get("contents")

    pids = [daemon.process.pid for daemon in daemons]
    return Contender("Cairn", urls, pids, key["access_key"], key["secret_key"], is_packed, root)


def start_minio(
    stack: contextlib.ExitStack, root: Path, machines: int, host: str = MINIO_HOST, certificates: Path | None = None,
    directories: list[Path] | None = None, settings: dict[str, str] | None = None
) -> Contender:
    """`directories` replace the six in `root`. `settings` are further environment variables."""
    directories = directories or [root / f"disk{disk}" for disk in range(DISKS)]
    user, password = "bench", secrets.token_hex(16)
    environment = minio.environment(root, user, password) | minio.ERASURE_CODING | (settings or {})
    ports = free_ports(machines)
    urls = [f"{'https' if certificates else 'http'}://{host}:{port}" for port in ports]
    drives = [f"{urls[disk % machines] if machines > 1 else ''}{path}" for disk, path in enumerate(directories)]
    log, processes = stack.enter_context((root / "log").open("wb")), []
    for port in ports:
        arguments = ["--address", f"{host}:{port}"]
        arguments += ["--certs-dir", str(certificates), *drives] if certificates else drives
        processes.append(stack.enter_context(minio.start(arguments, environment, output=log)))
        stack.callback(processes[-1].kill)

    def is_ready(port: int) -> bool:
        is_running = all(process.poll() is None for process in processes)
        expect(is_running, f"MinIO has ended: {(root / 'log').read_text()[-1000:]}")
        with socket.socket() as probe:
            if probe.connect_ex((host, port)):
                return False
        # In a cluster, `maintenance` also requires all drives of the other machines.
        path = "/minio/health/cluster" + "?maintenance=true" * (machines > 1)
        if certificates:
            context = ssl.create_default_context(cafile=certificates / "public.crt")
            with contextlib.closing(http.client.HTTPSConnection(host, port, context=context)) as connection:
                connection.request("GET", path)
                return connection.getresponse().status == 200
        return Http(f"http://{host}:{port}").ask("GET", path).status == 200

    wait_until("MinIO serves", lambda: all(map(is_ready, ports)), 0.5)
    return Contender("MinIO", urls, [process.pid for process in processes], user, password, root=root)
