"""The requests of each workload. Every object is a slice of one random pattern, so a client can verify any read."""

import random
from dataclasses import dataclass
from typing import Literal

MIB = 1 << 20
LARGE, RANGE, SMALL = 16 * MIB, MIB, 4096
PATTERN_BYTES = LARGE + MIB

# The placement of a few objects would favour one server in all rounds, so each round reads others.
STORED = {LARGE: 36, SMALL: 600}


@dataclass(frozen=True)
class Request:
    operation: Literal["put", "get", "range"]
    name: str
    # Where the object begins in the pattern.
    origin: int
    offset: int
    length: int


def origin_of(name: str) -> int:
    return random.Random(name).randrange(PATTERN_BYTES - LARGE)


def puts(folder: str, size: int, count: int) -> list[Request]:
    names = [f"{folder}/{size}/{number}" for number in range(count)]
    return [Request("put", name, origin_of(name), 0, size) for name in names]


def stored(size: int) -> list[Request]:
    """Stores the objects that the reads need."""
    return puts("stored", size, STORED[size])


def read_back(put: Request) -> Request:
    """Reads the end of an object."""
    return Request("range", put.name, put.origin, put.length - SMALL, SMALL)


@dataclass(frozen=True)
class Workload:
    title: str
    operation: Literal["put", "get", "range"]
    object_bytes: int
    # The requests of one sample: a multiple of six, so that half of them still divide among three gateways.
    count: int

    @property
    def is_small(self) -> bool:
        return self.object_bytes == SMALL

    def requests(self, count: int, turn: int, folder: str) -> list[Request]:
        """Reads depend only on the turn. Writes create objects in the folder."""
        if self.operation == "put":
            return puts(folder, self.object_bytes, count)
        objects, dice = stored(self.object_bytes), random.Random(turn)
        chosen = [objects[(turn * count + number) % len(objects)] for number in range(count)]
        if self.operation == "get":
            return [Request("get", one.name, one.origin, 0, one.length) for one in chosen]
        return [Request("range", one.name, one.origin, dice.randrange(one.length - RANGE), RANGE) for one in chosen]


WORKLOADS = {
    "read": Workload("read 16 MiB", "get", LARGE, 12),
    "ranges": Workload("read ranges of 1 MiB", "range", LARGE, 108),
    "write": Workload("write 16 MiB", "put", LARGE, 12),
    "small-read": Workload("read 4 KiB", "get", SMALL, 1200),
    "small-write": Workload("write 4 KiB", "put", SMALL, 600),
}
