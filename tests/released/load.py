"""The load during an upgrade: changes through Swift and the command line."""

import random
from abc import abstractmethod

from store import FAR

from support.http import Headers, Http
from support.server import Store
from support.waiting import expect
from support.writers import SIZES, CommandLine, Swift, Writer

ACCOUNT = "load"

# Faster writers would give the state store tables on disk, and hashes.py would then wait for snapshots in vain.
PAUSE_SECONDS = 0.5


class MixedWriter(Writer):
    """Has a container of its own name. It leaves an object alone after a change that was not answered."""

    api: Swift | CommandLine

    def __init__(self, container: str, versioned: bool, api: Swift | CommandLine) -> None:
        super().__init__(container, api, [container], PAUSE_SECONDS)
        self.versioned, self.random = versioned, random.Random(container)
        # The contents of each object's acknowledged versions, by id.
        self.versions: dict[int, dict[str, bytes]] = {}

    def put(self, number: int, content: bytes) -> str:
        return self.api.put(*self.place(number), content)

    @abstractmethod
    def delete(self, number: int) -> None: ...

    @abstractmethod
    def change(self, number: int, content: bytes) -> None:
        """Changes an object in another way."""

    def step(self) -> None:
        settled = [number for number in self.acknowledged_states if number not in self.unanswered_states]
        is_old = settled and self.random.random() < 0.85
        number = self.random.choice(settled) if is_old else len(self.acknowledged_states)
        self.attempt(lambda: self.read_and_change(number))

    def read_and_change(self, number: int) -> None:
        current, draw = self.read(number), self.random.random()
        if current is None or draw < 0.45:
            with self.changing(number, content := self.random.randbytes(self.random.choice(SIZES))):
                version = self.put(number, content)
            if self.versioned:
                self.versions.setdefault(number, {})[version] = content
        elif draw < 0.6:
            with self.changing(number, None):
                self.delete(number)
        else:
            self.change(number, current)

    def verify(self) -> dict[tuple[str, str], int]:
        for number, versions in self.versions.items():
            bucket, name = self.place(number)
            for version, content in versions.items():
                lost = f"version {version} of {bucket}/{name} is not as acknowledged"
                expect(self.api.get(bucket, name, version) == content, lost)
        return super().verify()


class NativeWriter(MixedWriter):
    api: CommandLine

    def __init__(self, container: str, versioned: bool, store: Store) -> None:
        super().__init__(container, versioned, CommandLine(store, ("-a", ACCOUNT)))
        versioning = "unlimited" if versioned else "1"
        store.cli("container", "create", container, "--versioning", versioning, "-a", ACCOUNT)

    def delete(self, number: int) -> None:
        self.api.run("delete", *self.place(number))

    def change(self, number: int, content: bytes) -> None:
        if self.versioned:
            with self.changing(number, content):
                self.api.run("set", *self.place(number), "-p", f"step={self.acknowledged}")
        elif self.random.random() < 0.5:
            with self.changing(number, content + b"more"):
                self.api.run("put", *self.place(number), "-", "--append", data=b"more")
        else:
            with self.changing(number, content[:5]):
                self.api.run("truncate", *self.place(number), "5")


class SwiftWriter(MixedWriter):
    api: Swift

    def __init__(self, container: str, versioned: bool, gateways: list[Http], token: Headers) -> None:
        super().__init__(container, versioned, Swift(gateways, ACCOUNT, token))
        versioning = {"X-Versions-Enabled": "true"} if versioned else {}
        gateways[0].ok("PUT", f"/v1/AUTH_{ACCOUNT}/{container}", token | versioning)

    def perhaps_an_end(self) -> Headers:
        return {"X-Delete-At": str(FAR)} if self.random.random() < 0.3 else {}

    def put(self, number: int, content: bytes) -> str:
        return self.api.put(*self.place(number), content, self.perhaps_an_end())

    def delete(self, number: int) -> None:
        self.api.ask("DELETE", "/".join(self.place(number)))

    def change(self, number: int, content: bytes) -> None:
        path, versions = "/".join(self.place(number)), self.versions.get(number)
        if versions and self.random.random() < 0.6:
            version = self.random.choice(list(versions))
            with self.changing(number, versions[version]):
                self.api.ask("PUT", f"{path}?version-id={version}")
        else:
            with self.changing(number, content):
                self.api.ask("POST", path, {"X-Object-Meta-Step": str(self.acknowledged)} | self.perhaps_an_end())
