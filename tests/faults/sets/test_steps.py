"""The next steps of the findings about replica sets lead to a healthy cluster."""

from pathlib import Path

from support.advice import follow
from support.sets import SetCluster

PARTITIONS = 2


def test_an_incomplete_set_gets_its_nodes(binary: str, tmp_path: Path) -> None:
    with SetCluster(binary, tmp_path, PARTITIONS) as cluster:
        cluster.join(1).daemon.ready()
        # Each node joins with a token from the printed command.
        follow(cluster.root, "set_incomplete", lambda: cluster.grow(1), says="token --role meta --set 1", choose=None)


def test_a_move_goes_on_when_its_target_is_back(binary: str, tmp_path: Path) -> None:
    with SetCluster(binary, tmp_path, PARTITIONS) as cluster:
        cluster.grow(1)
        cluster.root.cli("member", "move", "--pause")
        cluster.root.cli("member", "drain", "--set", "1")
        target = cluster.sets[0][-1]
        target.daemon.kill()
        cluster.root.cli("member", "move", "--resume")
        follow(cluster.root, "move_stuck", lambda: cluster.restart([target]), says="start the metadata nodes")
