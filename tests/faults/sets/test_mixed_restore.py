"""A restore combines the survivors of one set with a backup of the other, and makes their partitions agree."""

from pathlib import Path

from support.daemon import ANY_PORT
from support.data import content
from support.sets import SetCluster
from support.waiting import eventually_true

PARTITIONS = 4

# Names are hashed to partitions, so this many of them reach both sets.
BUCKETS = [f"late{number}" for number in range(12)]


def test_newer_objects_keep_their_disks_policy_and_key_under_an_older_directory(binary: str, tmp_path: Path) -> None:
    data = content(1, 200_000)
    with SetCluster(binary, tmp_path, PARTITIONS) as cluster:
        root = cluster.root
        cluster.grow(1)
        user = cluster.tenant("acme").store
        root.cli("backup", f"{tmp_path}/backup")

        old = {volume["id"] for volume in root.cli("volume", "list")}
        server = cluster.start("chunk", ANY_PORT, *(f"--volume={tmp_path}/late{n}=late{n}.a" for n in range(2)))
        server.ready()

        def late_volumes() -> dict[int, str]:
            return {it["id"]: it["location"] for it in root.cli("volume", "list") if it["id"] not in old}

        eventually_true(lambda: len(late_volumes()) == 2)
        late = late_volumes()
        for volume in old:
            root.cli("volume", "lock", str(volume))
        root.cli("storage-policy", "set", "LATE", "plain/nb_copy=2")
        lost_key = root.cli("kms", "create", "acme:late")
        user.cli("bucket", "create", *BUCKETS, "--policy", "LATE")
        for bucket in BUCKETS:
            user.cli("object", "put", bucket, "o", "-", "--kms-key", "late", data=data)

        for daemon in [server, *(node.daemon for node in cluster.nodes())]:
            daemon.kill()
        address, directory = cluster.founders[0], cluster.new_path("meta")
        survivors = [node.data for node in cluster.sets[1]]
        restored = root.cli("restore", f"{tmp_path}/backup", *survivors, "--accept-loss", "--data", directory,
                            "--address", address)
        said = "\n".join(restored["disagreements"])
        stand_in = f"acme:recovered-{restored['era']}-1"
        for text in ["storage policy LATE", f"cairn kms enable {stand_in}", *(f"volume {it} has data" for it in late)]:
            assert text in said, said

        config = tmp_path / "restored.toml"
        config.write_text('[metadata]\ntakeover_after = "5s"\n')
        cluster.start_meta(address, "--config", str(config), data=directory).daemon.ready()
        # The disks that only the chunk maps know hold the recovery up.
        unsearched = ", ".join(map(str, sorted(late)))
        eventually_true(lambda: unsearched in root.run("recovery", "finish").stderr.decode())
        server.start(binary)
        root.cli("recovery", "show", "--wait", "2m")
        assert late_volumes() == late

        kept = [bucket["name"] for bucket in user.cli("bucket", "list")]
        assert 0 < len(kept) < len(BUCKETS)
        assert b"is disabled" in user.run("object", "get", kept[0], "o", "-").stderr
        assert root.cli("kms", "create", "acme:late")["number"] != lost_key["number"]
        root.cli("kms", "enable", stand_in)
        for bucket in kept:
            assert user.run("object", "get", bucket, "o", "-").stdout == data
            user.cli("object", "put", bucket, "new", "-", data=data)
