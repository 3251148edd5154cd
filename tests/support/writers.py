"""Writers that remember what the store has acknowledged, and compare every read with that.

A subclass of `Writer` chooses the requests. An `Api` sends them, and knows which errors a fault explains.
"""

import contextlib
import hashlib
import http.client
import json
import random
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Container, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Protocol

from support import data
from support.http import Headers, Http, Reply
from support.server import Store
from support.sets import Tenant
from support.signer import Response
from support.waiting import Failed, expect, wait_until

# Only the last is too large to be stored inline.
SIZES = (9, 4096, 140_000)


class Unanswered(Failed):
    """A request failed in a way that a fault explains. A change may take effect at any later time, or never."""


class Api(Protocol):
    def put(self, bucket: str, name: str, content: bytes) -> object: ...

    def get(self, bucket: str, name: str) -> bytes | None:
        """None if there is no such object."""


@dataclass
class Swift:
    """Sends each request to one of `gateways`. The caller may change that list, as a load balancer would."""

    gateways: list[Http]
    account: str
    token: Headers
    unanswered_statuses: Container[int] = (503, 504)

    def ask(self, method: str, path: str, headers: Headers | None = None, body: bytes | None = None,
            may_be_missing: bool = False) -> Reply:
        gateway, path = random.choice(self.gateways.copy()), f"/v1/AUTH_{self.account}/{path}"
        try:
            reply = gateway.ask(method, path, self.token | (headers or {}), body)
        except (OSError, http.client.HTTPException) as error:
            raise Unanswered(f"{method} {gateway.url}{path}: {error!r}") from error
        if reply.status < 300 or (reply.status == 404 and may_be_missing):
            return reply
        failure = Unanswered if reply.status in self.unanswered_statuses else Failed
        raise failure(f"{method} {gateway.url}{path}: {reply}")

    def put(self, bucket: str, name: str, content: bytes, headers: Headers | None = None) -> str:
        """Returns the id of the version."""
        return self.ask("PUT", f"{bucket}/{name}", headers, content).headers.get("x-object-version-id", "null")

    def get(self, bucket: str, name: str, version: str | None = None) -> bytes | None:
        reply = self.ask("GET", f"{bucket}/{name}" + (f"?version-id={version}" if version else ""), may_be_missing=True)
        return None if reply.status == 404 else reply.body


@dataclass
class CommandLine:
    store: Store
    options: Sequence[str] = ()

    def run(self, verb: str, *arguments: str, data: bytes = b"") -> bytes | None:
        """The output of `cairn object VERB`. None if `get` finds no object."""
        done = self.store.run("object", verb, *arguments, *self.options, "--json", data=data)
        if not done.returncode:
            return done.stdout
        error = json.loads(done.stderr.splitlines()[-1])["error"]
        if (verb, done.returncode) == ("get", 5):
            return None
        failure = Unanswered if error["kind"] in ("unavailable", "indeterminate") else Failed
        raise failure(f"{verb} {' '.join(arguments)}: {error}")

    def put(self, bucket: str, name: str, content: bytes) -> str:
        """Returns the id of the version."""
        return str(json.loads(self.run("put", bucket, name, "-", data=content) or b"")["version"])

    def get(self, bucket: str, name: str, version: str | None = None) -> bytes | None:
        return self.run("get", bucket, name, "-", *(["--version", version] if version else []))


@dataclass
class S3:
    """Its gateway must stay up: a broken connection is a failure."""

    tenant: Tenant

    def put(self, bucket: str, name: str, content: bytes) -> Response:
        response = self.tenant.s3("PUT", f"/{bucket}/{name}", content)
        if response.status != 200:
            raise (Unanswered if response.status == 503 else Failed)(f"PUT /{bucket}/{name}: {response}")
        return response

    def get(self, bucket: str, name: str) -> bytes:
        return self.tenant.ok("GET", f"/{bucket}/{name}").body


# The digest of an object's content, or None if there is no object.
State = bytes | None


def state_of(content: bytes | None) -> State:
    return None if content is None else hashlib.sha256(content).digest()


class Writer(ABC):
    """The only client that changes its objects. They are known by their numbers, which spread them over `buckets`."""

    def __init__(self, name: str, api: Api, buckets: list[str], pause_seconds: float) -> None:
        self.name, self.api, self.buckets, self.pause_seconds = name, api, buckets, pause_seconds
        self.acknowledged_states: dict[int, State] = {}
        self.unanswered_states: dict[int, set[State]] = {}
        self.acknowledged = 0
        self.errors: list[str] = []

    @abstractmethod
    def step(self) -> None:
        """What the writer does between two pauses."""

    def place(self, number: int) -> tuple[str, str]:
        """The bucket and the name of an object."""
        return self.buckets[number % len(self.buckets)], f"{self.name}-{number}"

    def attempt(self, requests: Callable[[], object]) -> bool:
        """Returns whether all requests were answered."""
        try:
            requests()
        except Unanswered as error:
            self.errors.append(str(error))
            return False
        return True

    @contextlib.contextmanager
    def changing(self, number: int, content: bytes | None) -> Iterator[None]:
        """The block sends one request, after which the object has this content."""
        self.acknowledged_states.setdefault(number, None)
        try:
            yield
        except Unanswered:
            self.unanswered_states.setdefault(number, set()).add(state_of(content))
            raise
        self.acknowledged_states[number] = state_of(content)
        self.acknowledged += 1

    def write(self, number: int, content: bytes) -> None:
        with self.changing(number, content):
            self.api.put(*self.place(number), content)

    def read(self, number: int) -> bytes | None:
        bucket, name = self.place(number)
        content = self.api.get(bucket, name)
        possible = {self.acknowledged_states.get(number), *self.unanswered_states.get(number, ())}
        found = "is missing" if content is None else f"has {len(content)} bytes"
        expect(state_of(content) in possible, f"{bucket}/{name} is not as acknowledged: it {found}")
        return content

    def verify(self) -> dict[tuple[str, str], int]:
        """Reads every object, and accepts no error. Returns the sizes of those that exist, by their places."""
        contents = ((number, self.read(number)) for number in self.acknowledged_states)
        return {self.place(number): len(content) for number, content in contents if content is not None}


class SequentialWriter(Writer):
    """Writes new objects, each until it is acknowledged."""

    # The time of the longest write, with its retries.
    longest_seconds = 0.0

    def step(self) -> None:
        began, number = time.monotonic(), self.acknowledged
        content = data.content(f"{self.name}-{number}", SIZES[number % len(SIZES)])
        wait_until(f"{self.name} writes", lambda: self.attempt(lambda: self.write(number, content)))
        self.longest_seconds = max(self.longest_seconds, time.monotonic() - began)


@contextlib.contextmanager
def under_load(writers: Sequence[Writer]) -> Iterator[None]:
    """The writers work during a `with` block. Each has changes acknowledged before it and after it."""
    done = threading.Event()

    def work(writer: Writer) -> None:
        while not done.wait(writer.pause_seconds):
            writer.step()

    def advance(changes: int) -> None:
        for writer, task, goal in zip(writers, tasks, [it.acknowledged + changes for it in writers], strict=True):
            wait_until(f"{writer.name} advances", lambda: task.done() or writer.acknowledged >= goal)

    with ThreadPoolExecutor(len(writers)) as pool:
        tasks = [pool.submit(work, writer) for writer in writers]
        try:
            advance(3)
            yield
            advance(12)
        finally:
            done.set()
    for task in tasks:
        task.result()
