"""Compares the state hashes of replicas.

The first release tells them to no caller, so they are read from snapshot files (`crates/meta/src/raft/snapshot.rs`).
With `--snapshot-log 1` a node takes a snapshot of every changed partition each ten seconds.
"""

import io
from pathlib import Path

from processes import Failed, Store, eventually, expect

# The key of the hash over all other records (`crates/state/FORMAT.md`).
DIGEST = b"\x02"


def state_hash(snapshot: bytes) -> str:
    file = io.BytesIO(snapshot)

    def number() -> int:
        return int.from_bytes(file.read(4), "little")

    expect(file.read(8) == b"CAIRNSP1", "a snapshot has an unknown format")
    file.read(number())
    while length := number():
        _checksum = number()
        end = file.tell() + length
        while file.tell() < end:
            key, value = file.read(number()), file.read(number())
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
        hashes = eventually(event, lambda: at_one_index(nodes, number, applied))
        expect(len(set(hashes)) == 1, f"the replicas of partition {number} differ: {hashes}")
