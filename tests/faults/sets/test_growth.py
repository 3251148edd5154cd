"""Three metadata nodes grow to nine and shrink again, under load."""

import contextlib
import time
from collections.abc import Iterator
from pathlib import Path

from support.sets import SetCluster
from support.writers import S3, CommandLine, SequentialWriter, under_load

PARTITIONS = 6
BUCKETS = [f"load-{number}" for number in range(32)]
MAX_WAIT_SECONDS = 5


@contextlib.contextmanager
def under_timed_load(step: str, writers: list[SequentialWriter]) -> Iterator[None]:
    """No write may take too long, with its retries."""
    began = time.monotonic()
    for writer in writers:
        writer.longest_seconds = 0
        writer.errors.clear()
    with under_load(writers):
        yield
    slowest = max(writers, key=lambda writer: writer.longest_seconds)
    errors = [error for writer in writers for error in writer.errors]
    print(f"{step}: {time.monotonic() - began:.0f} s, {sum(it.acknowledged for it in writers)} writes so far, "
          f"{len(errors)} retries, longest write {slowest.longest_seconds:.2f} s ({slowest.name})")
    assert slowest.longest_seconds <= MAX_WAIT_SECONDS, f"{step}: {slowest.name} waited too long: {errors[-3:]}"


def test_three_nodes_grow_to_nine_are_restored_and_shrink(binary: str, tmp_path: Path) -> None:
    with SetCluster(binary, tmp_path, PARTITIONS, "--pack-after", "2s") as cluster:
        new = cluster.tenant("load")
        new.store.cli("bucket", "create", *BUCKETS)
        # Under a quota, each write needs all sets.
        cluster.root.cli("account", "set", "load", "--quota", "1TiB")
        writers = [SequentialWriter("gateway", S3(new), BUCKETS, pause_seconds=0.05),
                   SequentialWriter("client", CommandLine(new.store), BUCKETS, pause_seconds=0.4)]
        backup = f"{tmp_path}/backup"

        with under_timed_load("growth to nine nodes", writers):
            cluster.grow(1, 2)

        with under_timed_load("loss of a node in each set", writers):
            leads = {row["address"]: row["leads"] for row in cluster.root.cli("member", "list")}
            for nodes in cluster.sets.values():
                max(nodes, key=lambda node: leads[node.address]).daemon.kill()

        with under_timed_load("backup", writers):
            acknowledged = sum(writer.acknowledged for writer in writers)
            assert cluster.root.cli("backup", backup)["versions"] >= acknowledged

        # A restore loses what was written after its backup, so the writers pause.
        cluster.root.cli("backup", backup)
        cluster.restore(backup)

        with under_timed_load("growth of the restored node to nine", writers):
            cluster.grow(0)
            cluster.grow(1, 2)

        with under_timed_load("shrinking to three nodes", writers):
            cluster.remove_sets(1, 2)

        assert len(cluster.root.cli("member", "list")) == 3
        cluster.root.wait_until_healthy()
        for writer in writers:
            writer.verify()
