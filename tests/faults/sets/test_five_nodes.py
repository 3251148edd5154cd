"""A further set of five nodes, from its first partition to its removal."""

import re
from pathlib import Path

from support.sets import SetCluster
from support.waiting import eventually_true
from support.writers import S3, SequentialWriter

BUCKETS = [f"load-{number}" for number in range(32)]


def test_a_set_of_five_survives_two_losses_and_is_removed(binary: str, tmp_path: Path) -> None:
    with SetCluster(binary, tmp_path, 4, "--pack-after", "2s") as cluster:
        root = cluster.root
        tenant = cluster.tenant("load")
        writer = SequentialWriter("gateway", S3(tenant), BUCKETS, pause_seconds=0)
        tenant.store.cli("bucket", "create", *BUCKETS)

        def write_and_read_all_buckets() -> None:
            for _ in BUCKETS:
                writer.step()
            writer.verify()

        write_and_read_all_buckets()
        nodes = [cluster.join(1) for _ in range(5)]
        cluster.grow(1)
        assert len(cluster.held()[1]) == 2
        leads = {row["address"]: row["leads"] for row in root.cli("member", "list")}
        *survivors, second, first = sorted(nodes, key=lambda node: leads[node.address])

        first.daemon.kill()
        write_and_read_all_buckets()
        eventually_true(lambda: not cluster.objections(second), seconds=60)

        second.daemon.kill()
        write_and_read_all_buckets()
        eventually_true(lambda: not cluster.objections(cluster.sets[0][0]), seconds=60)
        for node in survivors:
            assert "majority" in cluster.objections(node)
        assert cluster.report()["sets"][1]["state"] == "active"
        health = root.run("cluster", "health").stdout.decode()
        assert health.startswith("All objects are readable")
        assert set(re.findall(r"node (\S+) does not respond", health)) == {first.address, second.address}

        cluster.remove_sets(1)
        assert len(root.cli("member", "list")) == 3
        root.wait_until_healthy()
        write_and_read_all_buckets()
