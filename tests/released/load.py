"""Writers that remember every acknowledged change, and verify it."""

import contextlib
import http.client
import json
import random
import threading
from abc import ABC, abstractmethod
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from store import FAR

from support.http import Headers, Http, Reply
from support.server import Store
from support.waiting import expect, wait_until

ACCOUNT = "load"


class Unanswered(Exception):
    """A request failed in a way that a restart explains. A change may have been applied or not."""


@dataclass
class Object:
    name: str
    # The contents that a read may find, None for no object: two after a change that was not answered.
    possible: list[bytes | None] = field(default_factory=lambda: [None])
    # The contents of acknowledged versions, by id.
    versions: dict[str, bytes] = field(default_factory=dict)


class Writer(ABC):
    """The only writer of a container."""

    def __init__(self, container: str, versioned: bool) -> None:
        self.container, self.versioned = container, versioned
        self.random = random.Random(container)
        self.objects: list[Object] = []
        self.acknowledged = self.unanswered = 0

    @abstractmethod
    def put(self, name: str, content: bytes) -> str:
        """Returns the id of the version."""

    @abstractmethod
    def get(self, name: str, version: str | None = None) -> bytes | None: ...

    @abstractmethod
    def delete(self, name: str) -> None: ...

    @abstractmethod
    def change(self, target: Object) -> None:
        """Changes an object in another way. Adds the resulting content to the possible ones first."""

    def step(self) -> None:
        settled = [target for target in self.objects if len(target.possible) == 1]
        if settled and self.random.random() < 0.85:
            target = self.random.choice(settled)
        else:
            self.objects.append(target := Object(f"o{len(self.objects)}"))
        draw = self.random.random()
        try:
            self.verify_current(target)
            if target.possible == [None] or draw < 0.45:
                target.possible.append(content := self.random.randbytes(self.random.choice((9, 4096, 140_000))))
                version = self.put(target.name, content)
                if self.versioned:
                    target.versions[version] = content
            elif draw < 0.6:
                target.possible.append(None)
                self.delete(target.name)
            else:
                self.change(target)
        except Unanswered:
            self.unanswered += 1
        else:
            del target.possible[0]
            self.acknowledged += 1

    def verify_current(self, target: Object) -> None:
        expect(self.get(target.name) in target.possible, f"{self.container}/{target.name} is not as acknowledged")

    def verify(self) -> None:
        for target in self.objects:
            self.verify_current(target)
            for version, content in target.versions.items():
                lost = f"version {version} of {self.container}/{target.name} is not as acknowledged"
                expect(self.get(target.name, version) == content, lost)


class NativeWriter(Writer):
    def __init__(self, container: str, versioned: bool, store: Store) -> None:
        super().__init__(container, versioned)
        self.store = store
        versioning = "unlimited" if versioned else "suspended"
        store.cli("container", "create", container, "--versioning", versioning, "-a", ACCOUNT)

    def run(self, verb: str, *arguments: str, data: bytes = b"") -> bytes | None:
        done = self.store.run("object", verb, self.container, *arguments, "-a", ACCOUNT, "--json", data=data)
        if not done.returncode:
            return done.stdout
        error = json.loads(done.stderr.splitlines()[-1])["error"]
        if error["kind"] in ("unavailable", "indeterminate"):
            raise Unanswered(error)
        expect((verb, done.returncode) == ("get", 5), f"{verb} {self.container} {arguments}: {error}")
        return None

    def put(self, name: str, content: bytes) -> str:
        return str(json.loads(self.run("put", name, "-", data=content) or b"")["version"])

    def get(self, name: str, version: str | None = None) -> bytes | None:
        return self.run("get", name, "-", *(["--version", version] if version else []))

    def delete(self, name: str) -> None:
        self.run("delete", name)

    def change(self, target: Object) -> None:
        content = target.possible[0] or b""
        if self.versioned:
            target.possible.append(content)
            self.run("set", target.name, "-p", f"step={self.acknowledged}")
        elif self.random.random() < 0.5:
            target.possible.append(content + b"more")
            self.run("put", target.name, "-", "--append", data=b"more")
        else:
            target.possible.append(content[:5])
            self.run("truncate", target.name, "5")


class SwiftWriter(Writer):
    """Sends each request to one of `gateways`; the caller changes that list as a load balancer would."""

    def __init__(self, container: str, versioned: bool, gateways: list[Http], token: Headers) -> None:
        super().__init__(container, versioned)
        self.gateways, self.token, self.path = gateways, token, f"/v1/AUTH_{ACCOUNT}/{container}"
        gateways[0].ok("PUT", self.path, token | ({"X-Versions-Enabled": "true"} if versioned else {}))

    def ask(self, method: str, name: str, headers: Headers, body: bytes | None = None) -> Reply:
        gateway = self.random.choice(self.gateways.copy())
        try:
            reply = gateway.ask(method, f"{self.path}/{name}", self.token | headers, body)
        except (OSError, http.client.HTTPException) as error:
            raise Unanswered from error
        if reply.status in (503, 504):
            raise Unanswered(reply)
        if reply.status >= 300:
            expect((method, reply.status) == ("GET", 404), f"{method} {gateway.url}{self.path}/{name}: {reply}")
        return reply

    def perhaps_an_end(self) -> Headers:
        return {"X-Delete-At": str(FAR)} if self.random.random() < 0.3 else {}

    def put(self, name: str, content: bytes) -> str:
        return self.ask("PUT", name, self.perhaps_an_end(), content).headers.get("x-object-version-id", "null")

    def get(self, name: str, version: str | None = None) -> bytes | None:
        reply = self.ask("GET", f"{name}?version-id={version}" if version else name, {})
        return None if reply.status == 404 else reply.body

    def delete(self, name: str) -> None:
        self.ask("DELETE", name, {})

    def change(self, target: Object) -> None:
        if target.versions and self.random.random() < 0.6:
            version = self.random.choice(list(target.versions))
            target.possible.append(target.versions[version])
            self.ask("PUT", f"{target.name}?version-id={version}", {})
        else:
            target.possible.append(target.possible[0])
            self.ask("POST", target.name, {"X-Object-Meta-Step": str(self.acknowledged)} | self.perhaps_an_end())


@contextlib.contextmanager
def under_load(writers: list[Writer]) -> Iterator[None]:
    """The writers work during a `with` block. Each has changes acknowledged before it and after it."""
    done = threading.Event()

    def work(writer: Writer) -> None:
        # Faster writers would give the state store tables on disk, and hashes.py would then wait for snapshots in vain.
        while not done.wait(0.5):
            writer.step()

    def advance(changes: int) -> None:
        for writer, task, goal in zip(writers, tasks, [w.acknowledged + changes for w in writers], strict=True):
            wait_until(f"{writer.container} takes changes", lambda: task.done() or writer.acknowledged >= goal)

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
