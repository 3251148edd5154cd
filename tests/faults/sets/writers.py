"""Writers that time each write, and read back all acknowledged ones."""

import contextlib
import json
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from support.data import content
from support.sets import Tenant
from support.waiting import wait_until

BUCKETS = [f"load-{number}" for number in range(32)]
SIZES = (9, 4096, 140_000)
MAX_WAIT_SECONDS = 5


class Writer(ABC):
    """Writes new objects to all buckets in turn. A write's time includes its retries."""

    pause_seconds: float

    def __init__(self, name: str, tenant: Tenant) -> None:
        self.name = name
        self.tenant = tenant
        self.acknowledged = 0
        self.longest_seconds = 0.0
        self.errors: list[str] = []

    @abstractmethod
    def put(self, bucket: str, key: str, data: bytes) -> bool:
        """False after an error that asks for a retry."""

    @abstractmethod
    def get(self, bucket: str, key: str) -> bytes: ...

    def numbered(self, number: int) -> tuple[str, str, bytes]:
        key = f"{self.name}-{number}"
        return BUCKETS[number % len(BUCKETS)], key, content(key, SIZES[number % len(SIZES)])

    def write(self) -> None:
        began = time.monotonic()
        wait_until(f"{self.name} writes", lambda: self.put(*self.numbered(self.acknowledged)))
        self.longest_seconds = max(self.longest_seconds, time.monotonic() - began)
        self.acknowledged += 1

    def write_until(self, done: threading.Event) -> None:
        while not done.wait(self.pause_seconds):
            self.write()

    def verify(self) -> None:
        for bucket, key, data in map(self.numbered, range(self.acknowledged)):
            assert self.get(bucket, key) == data, f"{bucket}/{key} is not as acknowledged"


class S3Writer(Writer):
    pause_seconds = 0.05

    def put(self, bucket: str, key: str, data: bytes) -> bool:
        response = self.tenant.s3("PUT", f"/{bucket}/{key}", data)
        if response.status != 200:
            assert response.status == 503, f"{self.name}: {response}"
            self.errors.append(repr(response))
        return response.status == 200

    def get(self, bucket: str, key: str) -> bytes:
        return self.tenant.ok("GET", f"/{bucket}/{key}").body


class CommandWriter(Writer):
    pause_seconds = 0.4

    def put(self, bucket: str, key: str, data: bytes) -> bool:
        done = self.tenant.store.run("object", "put", bucket, key, "-", "--json", data=data)
        if done.returncode:
            error = json.loads(done.stderr.splitlines()[-1])["error"]
            assert error["kind"] in ("unavailable", "indeterminate"), f"{self.name}: {error}"
            self.errors.append(str(error))
        return not done.returncode

    def get(self, bucket: str, key: str) -> bytes:
        done = self.tenant.store.run("object", "get", bucket, key, "-")
        assert not done.returncode, f"{self.name}: {done.stderr!r}"
        return done.stdout


@contextlib.contextmanager
def under_load(step: str, writers: list[Writer]) -> Iterator[None]:
    """Each writer has writes acknowledged before and after the block, and none of its writes takes too long."""
    done = threading.Event()
    began = time.monotonic()
    for writer in writers:
        writer.longest_seconds = 0
        writer.errors.clear()

    def advance(writes: int) -> None:
        goals = [writer.acknowledged + writes for writer in writers]
        for writer, task, goal in zip(writers, tasks, goals, strict=True):
            wait_until(f"{writer.name} advances", lambda: task.done() or writer.acknowledged >= goal)

    with ThreadPoolExecutor(len(writers)) as pool:
        tasks = [pool.submit(writer.write_until, done) for writer in writers]
        try:
            advance(2)
            yield
            advance(8)
        finally:
            done.set()
    for task in tasks:
        task.result()
    slowest = max(writers, key=lambda writer: writer.longest_seconds)
    errors = [error for writer in writers for error in writer.errors]
    print(f"{step}: {time.monotonic() - began:.0f} s, {sum(it.acknowledged for it in writers)} writes so far, "
          f"{len(errors)} retries, longest write {slowest.longest_seconds:.2f} s ({slowest.name})")
    assert slowest.longest_seconds <= MAX_WAIT_SECONDS, f"{step}: {slowest.name} waited too long: {errors[-3:]}"
