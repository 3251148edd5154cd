"""Compares the state hashes of replicas.

They are read from snapshot files (`crates/meta/src/consensus/raft/snapshot/`).
With `--snapshot-log 1` a node takes a snapshot of every changed partition each ten seconds, as long as the
partition's state store has no tables on disk.
"""

import io
from pathlib import Path

from support.server import Store
from support.waiting import Failed, expect, wait_until

# The key of the hash over all other records (`crates/state/FORMAT.md`).
DIGEST = b"\x02"


def number(file: io.BytesIO, length: int = 4) -> int:
    return int.from_bytes(file.read(length), "little")


def decompress(block: bytes) -> bytes:
    """The bytes of a block of LZ4 that begins with their length."""
    file, out = io.BytesIO(block), bytearray()

    def extended(length: int) -> int:
        more = 255 if length == 15 else 0
        while more == 255:
            length += (more := number(file, 1))
        return length

    size = number(file)
    while True:
        token = number(file, 1)
        out += file.read(extended(token >> 4))
        if len(out) >= size:
            return bytes(out)
        distance = number(file, 2)
        for _ in range(extended(token & 15) + 4):
            out.append(out[-distance])


def state_hash(snapshot: bytes) -> str:
    file = io.BytesIO(snapshot)
    magic = file.read(8)
    expect(magic in (b"CAIRNSP1", b"CAIRNSP2"), "a snapshot has an unknown format")
    file.read(number(file))
    while length := number(file):
        _checksum, block = number(file), file.read(length)
        pairs = io.BytesIO(block if magic == b"CAIRNSP1" else decompress(block))
        while key := pairs.read(number(pairs)):
            value = pairs.read(number(pairs))
            if key == DIGEST:
                return value.hex()
    raise Failed("a snapshot has no state hash")


def at_one_index(nodes: list[str], partition: int, at_least: int) -> list[str] | None:
    """The hash of each node, once all have a snapshot at the same log index."""
    directories = [Path(node, "snapshots", f"p{partition}") for node in nodes]
    newest = max(directories[0].glob("*.snapshot"), default=None)
    if not newest or int(newest.stem) < at_least:
        return None
    try:
        return [state_hash((directory / newest.name).read_bytes()) for directory in directories]
    except FileNotFoundError:
        return None


def compare(store: Store, nodes: list[str]) -> None:
    """The nodes in these directories must agree on all that was applied until now. Writers must pause."""
    store.wait_until_healthy()
    for partition in store.cli("cluster", "status")["partitions"]:
        number, applied = partition["id"], partition["applied"]
        event = f"all replicas of partition {number} have a snapshot at one index"
        hashes = wait_until(event, lambda: at_one_index(nodes, number, applied))
        expect(len(set(hashes)) == 1, f"the replicas of partition {number} differ: {hashes}")
