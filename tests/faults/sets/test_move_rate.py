"""The rate limit and the progress of a partition's move."""

import re
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support.data import content
from support.sets import SET_SIZE, SetCluster
from support.waiting import wait_until

MIB = 1 << 20
RATE = MIB
OBJECTS = 800
PROPERTY_BYTES = 60_000


def fill(cluster: SetCluster) -> None:
    """Properties stay in the metadata, whereas inline data would be packed."""
    def put(number: int) -> None:
        value = content(number, PROPERTY_BYTES // 2).hex()
        cluster.root.cli("object", "put", "--create-bucket", "heavy", str(number), "-", "--property", f"filler={value}")

    cluster.root.cli("bucket", "create", "heavy")
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(put, range(OBJECTS)))


def purge_logs(cluster: SetCluster) -> None:
    """Overwrites an object until each node takes its third snapshot. By then a node purges its log up to the first."""
    tenant = cluster.tenant("busy")
    tenant.ok("PUT", "/busy")

    def overwrite() -> bool:
        tenant.ok("PUT", "/busy/o", bytes(128 << 10))
        return all(node.daemon.log().count("taking a snapshot partition=1") >= 3 for node in cluster.nodes())

    wait_until("the logs are purged", overwrite, pause=0.01)


@pytest.mark.parametrize("by_snapshot", [False, True], ids=["log", "snapshot"])
def test_a_move_keeps_to_its_rate_until_that_is_raised(binary: str, tmp_path: Path, by_snapshot: bool) -> None:
    with SetCluster(binary, tmp_path, 1, "--snapshot-log", "8MiB" if by_snapshot else "1GiB") as cluster:
        root = cluster.root
        fill(cluster)
        if by_snapshot:
            purge_logs(cluster)
        cluster.grow(1)
        root.cli("member", "move", "--pause", "--rate", str(RATE))
        began = time.monotonic()
        root.cli("member", "move", "1", "--set", "1")

        def copied() -> int:
            [move] = cluster.report()["moves"]
            assert move["stage"] == "copy" and move["copied"] < move["bytes"]
            # The copies to all nodes share the rate. A message is charged after it was sent.
            assert SET_SIZE * (move["copied"] - MIB) <= RATE * (time.monotonic() - began)
            return int(move["copied"])

        first = wait_until("the move shows progress", copied, pause=1)
        wait_until("the progress rises", lambda: copied() > first + 3 * MIB, pause=1)
        assert re.search(r"\d MiB copied", root.run("member", "list").stdout.decode())
        assert any(tmp_path.glob("meta*/snapshots/*/received-*")) == by_snapshot

        root.cli("member", "move", "--rate", "1GiB")
        # The old rate would not let the move end within this time, which is over two minutes.
        earliest_end = began + SET_SIZE * (OBJECTS * PROPERTY_BYTES - MIB) / RATE
        wait_until("the move ends", lambda: cluster.held()[1], pause=0.5, seconds=earliest_end - time.monotonic())
        assert len(root.cli("object", "list", "heavy")) == OBJECTS
