"""S3 clients that record what the store has acknowledged, and compare every download with that record.

Hundreds of them must leave the processor to the servers. So bodies are unsigned slices of one random buffer, and are
neither generated nor hashed.
"""

import base64
import collections
import contextlib
import hashlib
import http.client
import math
import random
import re
import socket
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from typing import NamedTuple, Self, TypeVar
from urllib.parse import quote, urlsplit

from support.data import content
from support.http import Headers
from support.signer import Request
from support.waiting import Failed, expect

T = TypeVar("T")

ACCESS_KEY, SECRET_KEY = "recording", "recording-secret"
KIB, MIB = 1 << 10, 1 << 20
POOL = content("pool", 40 * MIB)

# How long a client waits for the next byte, and how long it repeats a request after SlowDown.
PATIENCE_SECONDS = 120


class Body(NamedTuple):
    """A slice of the pool."""

    start: int
    size: int

    @classmethod
    def choose(cls, rng: random.Random, size: int) -> Self:
        return cls(rng.randrange(len(POOL) - size), size)

    def data(self) -> memoryview:
        return memoryview(POOL)[self.start : self.start + self.size]


class Tally:
    """What the clients have seen during some time."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.served = 0
        self.slow_downs = 0
        self.errors: collections.Counter[str] = collections.Counter()
        self.uploads: dict[str, Body] = {}
        # The longest time in which a request waited, and no request succeeded or received data.
        self.longest_stall = 0.0
        self.progress_at = time.monotonic()

    def note_wait(self, since: float, has_progressed: bool) -> None:
        with self.lock:
            now = time.monotonic()
            self.longest_stall = max(self.longest_stall, now - max(since, self.progress_at))
            if has_progressed:
                self.progress_at = now


class Record:
    """What the store must contain, by path. Clients must not use a path while another client changes it."""

    def __init__(self) -> None:
        self.objects: dict[str, Body] = {}
        # Paths whose last change got no acknowledgement.
        self.uncertain: set[str] = set()
        self.tally = Tally()

    def acknowledge(self, path: str, body: Body) -> None:
        self.objects[path] = body
        self.tally.uploads[path] = body

    @contextlib.contextmanager
    def changing(self, paths: list[str]) -> Iterator[None]:
        self.uncertain.update(paths)
        for path in paths:
            self.objects.pop(path, None)
        yield
        self.uncertain.difference_update(paths)


class Client:
    """One connection. A request is repeated after SlowDown, as SDKs do, and after no other error."""

    def __init__(self, url: str, record: Record) -> None:
        self.url = url
        self.record = record
        self.connection = http.client.HTTPConnection(urlsplit(url).netloc, timeout=PATIENCE_SECONDS)
        self.method = ""
        self.waiting_since = time.monotonic()

    def close(self) -> None:
        self.connection.close()

    @contextlib.contextmanager
    def counted(self) -> Iterator[None]:
        """Counts the block as served or as an error. The error is not raised."""
        tally = self.record.tally
        self.waiting_since = time.monotonic()
        try:
            yield
        except (Failed, OSError, http.client.HTTPException) as error:
            self.close()
            tally.note_wait(self.waiting_since, has_progressed=False)
            with tally.lock:
                tally.errors[f"{self.method}: {error}"] += 1
        else:
            tally.note_wait(self.waiting_since, has_progressed=True)
            with tally.lock:
                tally.served += 1

    def send_head(self, method: str, target: str, length: int, headers: Headers | None = None) -> socket.socket:
        self.method = method
        usual = {"x-amz-content-sha256": "UNSIGNED-PAYLOAD", "content-length": str(length)}
        request = Request(self.url, None, method, target, headers=usual | (headers or {}))
        self.connection.request(method, target, headers=request.sign(ACCESS_KEY, SECRET_KEY).headers)
        return self.connection.sock

    def ask(self, method: str, target: str, body: bytes | memoryview = b"",
            headers: Headers | None = None) -> http.client.HTTPResponse:
        """Returns a successful response, whose body the caller must read."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            connection = self.send_head(method, target, len(body), headers)
            # The server may reject a request before it has read the body.
            with contextlib.suppress(ConnectionError):
                connection.sendall(body)
            response = self.connection.getresponse()
            if response.status < 300:
                return response
            text = response.read().decode(errors="replace")
            self.close()
            reason = " ".join(re.findall("<(?:Code|Message)>(.*?)<", text) or text.split())
            expect(reason.startswith("SlowDown"), f"{response.status} {reason}")
            expect(time.monotonic() < deadline, f"only SlowDown for {PATIENCE_SECONDS} s")
            with self.record.tally.lock:
                self.record.tally.slow_downs += 1
            time.sleep(random.uniform(0.2, 1))

    def put(self, upload: tuple[str, Body]) -> None:
        path, body = upload
        with self.counted(), self.record.changing([path]):
            self.ask("PUT", path, body.data()).read()
            self.record.acknowledge(path, body)

    def get(self, path: str, first: int = 0) -> None:
        """Reads an object from the byte `first` on, unless its content is uncertain."""
        if path in self.record.uncertain:
            return
        with self.counted():
            self.compare(path, self.ask("GET", path, headers={"range": f"bytes={first}-"} if first else {}), first)

    def compare(self, path: str, response: http.client.HTTPResponse, first: int = 0) -> None:
        body = self.record.objects[path]
        expect(response.length == body.size - first, f"{path} has {response.length} bytes, not {body.size - first}")
        buffer = memoryview(bytearray(min(body.size, 256 * KIB)))
        position = first
        while count := response.readinto(buffer):
            expect(POOL.startswith(buffer[:count], body.start + position), f"{path} has wrong bytes after {position}")
            position += count
            self.record.tally.note_wait(self.waiting_since, has_progressed=True)
        expect(position == body.size, "the body broke off")

    def delete(self, paths: list[str]) -> None:
        """Deletes up to 1,000 objects of one bucket."""
        bucket = paths[0].split("/")[1]
        keys = "".join(f"<Object><Key>{path.split('/', 2)[2]}</Key></Object>" for path in paths)
        body = f"<Delete><Quiet>true</Quiet>{keys}</Delete>".encode()
        headers = {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()}
        with self.counted(), self.record.changing(paths):
            text = self.ask("POST", f"/{bucket}?delete", body, headers).read().decode()
            expect("<Error>" not in text, f"some deletions failed: {set(re.findall('<Code>(.*?)<', text))}")

    def compare_listing(self, bucket: str) -> None:
        with self.counted():
            keys: list[str] = []
            while True:
                after = f"&start-after={quote(keys[-1], safe='')}" if keys else ""
                text = self.ask("GET", f"/{bucket}?list-type=2{after}").read().decode()
                keys += re.findall("<Key>([^<]*)", text)
                if "<IsTruncated>true" not in text:
                    break
            listed = {f"/{bucket}/{key}" for key in keys} - self.record.uncertain
            stored = {path for path in self.record.objects if path.startswith(f"/{bucket}/")}
            expect(stored <= listed, f"acknowledged objects are not listed: {sorted(stored - listed)[:3]}")
            expect(listed <= stored, f"deleted or abandoned objects are listed: {sorted(listed - stored)[:3]}")


def in_background(work: Callable[[], T]) -> Future[T]:
    """Unlike the threads of an executor, this one does not delay the exit after a failure or a Ctrl-C."""
    future: Future[T] = Future()

    def run() -> None:
        try:
            future.set_result(work())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


def burst(url: str, record: Record, clients: int, action: Callable[[Client, T], None], items: Iterable[T],
          seconds: float = math.inf) -> None:
    """Clients start together and share the items. They take no further item after `seconds`, or after an error."""
    remaining = iter(list(items))
    start = threading.Barrier(clients)

    def work() -> None:
        start.wait()
        deadline = time.monotonic() + seconds
        with contextlib.closing(Client(url, record)) as client:
            for item in remaining:
                action(client, item)
                if time.monotonic() > deadline or record.tally.errors:
                    break

    for worker in [in_background(work) for _ in range(clients)]:
        worker.result()
