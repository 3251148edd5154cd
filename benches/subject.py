"""The `cairn server` that a bench measures, of any release, with a user for Swift and S3."""

import argparse
import contextlib
import os
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from unittest import mock

import traffic

from support.daemon import ENVIRONMENT
from support.http import Http
from support.server import Server
from support.signer import Request
from support.waiting import Failed, expect, wait_until

USER, KEY, ROOT = "bench:admin", "the key of the bench", "/v1/AUTH_bench"
SWIFT, UNSIGNED = "Swift", "S3"


class Subject:
    def __init__(self, server: Server, at_once: int) -> None:
        self.server, self.at_once, self.buckets = server, at_once, 0
        self.data, self.s3 = Path(server.daemon.name), server.daemon.ready().get("s3", "")
        server.cli("account", "create", "bench")
        server.cli("user", "create", USER, "--role", "admin", "--key", KEY)
        # More headers for PUTs through S3.
        self.put_headers: dict[str, str] = {}
        self.token = server.swift.login(USER, KEY)
        self.key = server.cli("key", "create", USER) if self.s3 else None

    def call(self, protocol: str, method: str, path: str, body: bytes = b"", min_bytes: int = 0) -> traffic.Call:
        if protocol == SWIFT:
            path, headers = ROOT + path, self.token | {"host": "bench"}
        else:
            headers = self.sign(method, path, "UNSIGNED-PAYLOAD").headers
        return traffic.prepare(method, path, headers, body, min_bytes)

    def sign(self, method: str, path: str, payload: str) -> Request:
        if not self.key:
            raise Failed(f"{self.server.binary} does not serve S3")
        headers = {"x-amz-content-sha256": payload} | (self.put_headers if method == "PUT" else {})
        request = Request(self.s3, None, method, path, headers=headers)
        return request.sign(self.key["access_key"], self.key["secret_key"])

    def send(self, protocol: str, calls: Iterable[traffic.Call], at_once: int = 0) -> list[float]:
        return traffic.send([self.server.swift.url if protocol == SWIFT else self.s3], calls, at_once or self.at_once)

    def spent(self, work: Callable[[], object]) -> float:
        """The server's CPU seconds during `work`."""
        before = self.server.daemon.cpu_seconds()
        work()
        return self.server.daemon.cpu_seconds() - before

    def cost(self, protocol: str, method: str, paths: list[str], min_bytes: int = 0) -> float:
        """CPU seconds of one request."""
        calls = [self.call(protocol, method, path, min_bytes=min_bytes) for path in paths]
        return self.spent(lambda: self.send(protocol, calls)) / len(paths)

    def fill(self, protocol: str, paths: Iterable[str], size: int, at_once: int = 0) -> list[float]:
        """Stores different random bytes at each path, so that compression cannot skew the result."""
        return self.send(protocol, (self.call(protocol, "PUT", path, os.urandom(size)) for path in paths), at_once)

    def new_bucket(self, protocol: str = SWIFT) -> str:
        self.buckets += 1
        self.cost(protocol, "PUT", [bucket := f"/bucket-{self.buckets}"])
        return bucket

    def count_listed(self, bucket: str) -> int:
        count, marker = 0, ""
        while names := self.server.swift.ok("GET", f"{ROOT}{bucket}?marker={marker}", self.token)[1].split():
            count, marker = count + len(names), names[-1].decode()
        return count

    def wait_for_packs(self) -> None:
        wait_until("all small objects are packed", lambda: not self.waiting(), pause=0.5)

    def waiting(self) -> int:
        return int((self.server.cli("cluster", "status").get("waiting") or {}).get("contents", 0))

    def megabytes(self) -> tuple[int, int]:
        """Resident memory, and its peak."""
        words = Path(f"/proc/{self.server.daemon.process.pid}/status").read_text().split()
        return int(words[words.index("VmRSS:") + 1]) // 1000, int(words[words.index("VmHWM:") + 1]) // 1000

    def start_again(self) -> None:
        self.server.daemon.start(self.server.binary)
        ready = self.server.daemon.ready()
        self.server.swift, self.s3 = Http(ready["swift"]), ready.get("s3", "")

    def expect_listed(self, bucket: str, objects: int) -> None:
        expect((listed := self.count_listed(bucket)) == objects, f"{listed} of {objects} objects are listed")


def allocated(root: Path) -> int:
    """Bytes that the file system has allocated to everything below `root`."""
    total = 0
    for directory, _, files in os.walk(root):
        for name in [*files, "."]:
            with contextlib.suppress(FileNotFoundError):
                total += os.stat(f"{directory}/{name}").st_blocks * 512
    return total


@contextlib.contextmanager
def started(binary: str, at_once: int, **settings: str) -> Iterator[Subject]:
    """Starts a server with no data. Settings are environment variables, so a release ignores unknown ones."""
    with (
        tempfile.TemporaryDirectory(prefix="cairn-bench-") as scratch,
        mock.patch.dict(ENVIRONMENT, {f"CAIRN_{name.upper()}": value for name, value in settings.items()}),
        Server(os.path.abspath(binary), f"{scratch}/data") as server,
    ):
        yield Subject(server, at_once)


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def run(main: Callable[[], None]) -> None:
    try:
        main()
    except (Failed, OSError) as failure:
        sys.exit(str(failure))
