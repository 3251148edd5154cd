"""Clients that write, overwrite, read and delete, and track the possible states of each object."""

import hashlib
import http.client
import random
import threading
import time
from collections import Counter

from support.http import Headers, Http
from support.waiting import expect, wait_until

ACCOUNT = "chaos"
ROOT = f"/v1/AUTH_{ACCOUNT}"
NAMES = 1500

# The digest of an object's data, or None if the object does not exist.
State = bytes | None


def digest(content: bytes) -> bytes:
    return hashlib.sha256(content).digest()


class Writer(threading.Thread):
    """The only client of its container."""

    def __init__(self, number: int, seed: int, swift: Http, token: Headers) -> None:
        super().__init__(daemon=True)
        self.container, self.swift, self.token = f"c{number}", swift, token
        self.random, self.stopping = random.Random(seed * 100 + number), threading.Event()
        # A request without a response may take effect at any later time.
        self.acknowledged: dict[str, State] = {}
        self.unanswered: dict[str, set[State]] = {}
        self.counts: Counter[str] = Counter()
        self.wrong: list[str] = []
        self.path = f"{ROOT}/{self.container}"
        swift.ok("PUT", self.path, token)

    def run(self) -> None:
        while not self.stopping.is_set():
            name, draw = str(self.random.randrange(NAMES)), self.random.random()
            if draw < 0.6:
                self.change(name, self.random.randbytes(int(2 ** self.random.uniform(6, 19))))
            elif draw < 0.7:
                self.change(name, None)
            else:
                self.read(name)

    def request(self, method: str, name: str, body: bytes | None = None) -> tuple[int, bytes]:
        try:
            status, _, response = self.swift.ask(method, f"{self.path}/{name}", self.token, body)
        except (OSError, http.client.HTTPException):
            status, response = 503, b""
        self.counts[method if status < 500 else "failed"] += 1
        if status >= 500:
            time.sleep(0.2)
        return status, response

    def change(self, name: str, content: bytes | None) -> None:
        state = None if content is None else digest(content)
        status, _ = self.request("DELETE" if content is None else "PUT", name, content)
        if status < 300 or (status == 404 and content is None):
            self.acknowledged[name] = state
        else:
            self.unanswered.setdefault(name, set()).add(state)

    def read(self, name: str) -> int | None:
        """Returns the object's size, -1 if it does not exist, or None if the request failed."""
        status, content = self.request("GET", name)
        if status not in (200, 404):
            return None
        state = digest(content) if status == 200 else None
        if state != self.acknowledged.get(name) and state not in self.unanswered.get(name, ()):
            self.wrong.append(f"{self.container}/{name}: status {status} with {len(content)} bytes")
        return len(content) if status == 200 else -1

    def verify(self) -> dict[str, int]:
        """Reads every object, and checks the listing and the counters. Returns the objects' sizes."""
        sizes = {name: self.read(name) for name in self.acknowledged.keys() | self.unanswered.keys()}
        expect(None not in sizes.values(), f"{self.container} has objects that cannot be read")
        expect(not self.wrong, f"wrong responses: {self.wrong[:10]}")
        present = {name: size for name, size in sizes.items() if size is not None and size >= 0}
        headers, listing = self.swift.ok("GET", self.path, self.token)
        expect(set(listing.decode().split()) == present.keys(), f"the listing of {self.container} differs")
        counted = int(headers["x-container-object-count"]), int(headers["x-container-bytes-used"])
        expect(counted == (len(present), sum(present.values())), f"{self.container} counts {counted}")
        return present


def expect_account(swift: Http, token: Headers, sizes: list[int]) -> None:
    def agrees() -> bool:
        headers, _ = swift.ok("HEAD", ROOT, token)
        return (int(headers["x-account-object-count"]), int(headers["x-account-bytes-used"])) == (
            len(sizes),
            sum(sizes),
        )

    wait_until("the account's counters are right", agrees, pause=0.5)
