"""The buckets and objects of a run."""

import contextlib
import math
import random
from collections.abc import Callable, Iterable
from typing import TypeVar

from support.hard_disk_store import HardDiskStore
from support.recording import MIB, Body, Client, Record, burst
from support.waiting import expect

T = TypeVar("T")

BURST_CLIENTS = 200

# The objects of this bucket stay for the whole run. Those of the others come and go.
LIBRARY = "library"
BUCKETS = ["one", "two", "three", "four"]


class Workload:
    def __init__(self, store: HardDiskStore, seed: int) -> None:
        self.store = store
        self.record = Record()
        self.rng = random.Random(seed)
        photos = self.new_objects(BURST_CLIENTS, 2 * MIB, 4 * MIB, [LIBRARY])
        # Larger than all socket buffers on the way, so that a pause reaches the server.
        films = self.new_objects(10, 32 * MIB, 32 * MIB, [LIBRARY])
        self.photos = [path for path, _ in photos]
        self.films = [path for path, _ in films]
        with store.disks.instant(), self.client() as client:
            for bucket in (LIBRARY, *BUCKETS):
                client.ask("PUT", f"/{bucket}").read()
            self.burst(4, Client.put, photos + films)
        expect(not self.record.tally.errors, f"the first uploads failed: {dict(self.record.tally.errors)}")

    def client(self, url: str | None = None) -> contextlib.closing[Client]:
        return contextlib.closing(Client(url or self.store.url, self.record))

    def burst(self, clients: int, action: Callable[[Client, T], None], items: Iterable[T],
              seconds: float = math.inf) -> None:
        burst(self.store.url, self.record, clients, action, items, seconds)

    def new_objects(self, count: int, min_bytes: int, max_bytes: int, buckets: list[str] = BUCKETS,
                    name_length: int = 16) -> list[tuple[str, Body]]:
        """Uploads with random names."""
        rng = self.rng
        paths = [f"/{rng.choice(buckets)}/{rng.randbytes(name_length // 2).hex()}" for _ in range(count)]
        return [(path, Body.choose(rng, rng.randint(min_bytes, max_bytes))) for path in paths]

    def shuffled(self, items: list[T]) -> list[T]:
        return self.rng.sample(items, len(items))

    def paths_in(self, bucket: str) -> list[str]:
        """The paths of a bucket's objects, in random order."""
        return self.shuffled(sorted(path for path in self.record.objects if path.startswith(f"/{bucket}/")))
