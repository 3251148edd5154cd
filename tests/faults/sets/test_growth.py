"""Three metadata nodes grow to nine and shrink again, under the load of this and an earlier release's programs."""

from dataclasses import replace
from pathlib import Path

from writers import BUCKETS, CommandWriter, S3Writer, Writer, under_load

from support.sets import SetCluster

PARTITIONS = 6


def test_three_nodes_grow_to_nine_are_restored_and_shrink(binary: str, old_binary: str, tmp_path: Path) -> None:
    with SetCluster(binary, tmp_path, PARTITIONS, "--pack-after", "2s") as cluster:
        new = cluster.tenant("load")
        old = replace(new, store=replace(new.store, binary=old_binary), s3_url=cluster.start_gateway(old_binary))
        new.store.cli("bucket", "create", *BUCKETS)
        # Under a quota, each write needs all sets.
        cluster.root.cli("account", "set", "load", "--quota", "1TiB")
        writers: list[Writer] = [S3Writer("gateway", new), S3Writer("old-gateway", old),
                                 CommandWriter("client", new), CommandWriter("old-client", old)]
        backup = f"{tmp_path}/backup"

        with under_load("growth to nine nodes", writers):
            cluster.grow(1, 2)

        with under_load("loss of a node in each set", writers):
            leads = {row["address"]: row["leads"] for row in cluster.root.cli("member", "list")}
            for nodes in cluster.sets.values():
                max(nodes, key=lambda node: leads[node.address]).daemon.kill()

        with under_load("backup", writers):
            acknowledged = sum(writer.acknowledged for writer in writers)
            assert cluster.root.cli("backup", backup)["versions"] >= acknowledged

        # A restore loses what was written after its backup, so the writers pause.
        cluster.root.cli("backup", backup)
        cluster.restore(backup)

        with under_load("growth of the restored node to nine", writers):
            cluster.grow(0)
            cluster.grow(1, 2)

        with under_load("shrinking to three nodes", writers):
            cluster.remove_sets(1, 2)

        assert len(cluster.root.cli("member", "list")) == 3
        cluster.root.wait_until_healthy()
        for writer in writers:
            writer.verify()
