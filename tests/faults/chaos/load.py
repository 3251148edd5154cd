"""Clients that write, overwrite, read and delete as fast as they can."""

import random
import time

from support.http import Headers, Http
from support.waiting import expect, wait_until
from support.writers import Swift, Writer

ACCOUNT = "chaos"
ROOT = f"/v1/AUTH_{ACCOUNT}"
NAMES = 1500


class RandomWriter(Writer):
    """Has a container of its own name. Any request may fail, but none may get wrong data."""

    api: Swift

    def __init__(self, number: int, seed: int, gateway: Http, token: Headers) -> None:
        super().__init__(f"c{number}", Swift([gateway], ACCOUNT, token, range(300, 600)), [f"c{number}"], 0)
        self.random = random.Random(seed * 100 + number)
        self.api.ask("PUT", self.name)

    def step(self) -> None:
        if not self.attempt(self.send):
            time.sleep(0.2)

    def send(self) -> None:
        number, draw = self.random.randrange(NAMES), self.random.random()
        if draw < 0.6:
            self.write(number, self.random.randbytes(int(2 ** self.random.uniform(6, 19))))
        elif draw < 0.7:
            with self.changing(number, None):
                self.api.ask("DELETE", "/".join(self.place(number)), may_be_missing=True)
        else:
            self.read(number)

    def verify(self) -> dict[tuple[str, str], int]:
        """Also checks the listing and the counters."""
        sizes = super().verify()
        _, headers, listing = self.api.ask("GET", self.name)
        expect(set(listing.decode().split()) == {name for _, name in sizes}, f"the listing of {self.name} differs")
        counted = int(headers["x-container-object-count"]), int(headers["x-container-bytes-used"])
        expect(counted == (len(sizes), sum(sizes.values())), f"{self.name} counts {counted}")
        return sizes


def expect_account(swift: Http, token: Headers, sizes: list[int]) -> None:
    def counted() -> tuple[int, int]:
        headers, _ = swift.ok("HEAD", ROOT, token)
        return int(headers["x-account-object-count"]), int(headers["x-account-bytes-used"])

    wait_until("the account's counters are right", lambda: counted() == (len(sizes), sum(sizes)), pause=0.5)
