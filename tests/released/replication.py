"""Replication during an upgrade from ba7f173. One cluster is both sites. Needs boto3."""

import contextlib
from pathlib import Path

import boto3  # type: ignore
from cluster import ROOT, USER, MixedCluster
from load import ACCOUNT, NativeWriter, SwiftWriter

from support.daemon import free_addresses
from support.waiting import expect, wait_until
from support.writers import under_load

AT = ("-a", ACCOUNT)


def old_clients(old: str, new: str, scratch: str) -> None:
    """gateways and commands of the release write to a source, and only read its replica"""
    with contextlib.ExitStack() as stack:
        cluster = MixedCluster(old, new, scratch, stack)
        key = cluster.old.cli("key", "create", USER)
        writers = [SwiftWriter("swift", True, [cluster.old.swift], cluster.token),
                   NativeWriter("native", False, cluster.old)]
        with under_load(writers):
            replace_gateway(cluster, key, Path(scratch))
            expect_no_replication(cluster)
            for meta in cluster.metas:
                cluster.replace(meta)
            expect_no_replication(cluster)
            cluster.new.cli("cluster", "upgrade")
            for name in ("swift", "native"):
                cluster.new.cli("replication", "accept", f"{name}-copy", "--user", USER, *AT)
                cluster.expect_refusal(f"replication start {name} --to old/{name}-copy -a {ACCOUNT}", "release")
                cluster.new.cli("replication", "stop", name, "--discard", *AT)
                cluster.new.cli("replication", "start", name, "--to", f"new/{name}-copy", *AT)
        with under_load(writers):
            cluster.old.cli("container", "show", "native", *AT)
            cluster.old.cli("worker", "list")
        for writer in writers:
            cluster.new.cli("replication", "verify", writer.name, *AT)
            writer.buckets = [f"{writer.name}-copy"]
            writer.verify()

        for body in (b"small", bytes(200_000)):
            status = cluster.old.swift.ask("PUT", f"{ROOT}/swift-copy/x", cluster.token, body).status
            expect(status == 409, f"the old gateway answers a write to a replica with {status}")
            done = cluster.old.run("object", "put", "native-copy", "x", "-", *AT, data=body)
            expect(b"read-only replica" in done.stderr, f"the old command writes to a replica: {done}")
        cluster.gateways[1].stop()
        expect_lifecycle_only_at_the_source(cluster, key)


def replace_gateway(cluster: MixedCluster, key: dict[str, str], scratch: Path) -> None:
    """Gives the second gateway the new release, and both gateways as remotes."""
    address, config, key_file = free_addresses(1)[0], scratch / "remotes.toml", scratch / "key.toml"
    key_file.touch(0o600)
    key_file.write_text(f'key_id = "{key["access_key"]}"\nkey = "{key["secret_key"]}"\n')
    urls = {"old": cluster.gateways[0].ready()["s3"], "new": f"http://{address}"}
    rest = f'key_file = "{key_file}"\naccounts = ["{ACCOUNT}"]\nmode = "mirror"\n'
    config.write_text("".join(f'[[s3.remote]]\nname = "{name}"\nurl = "{url}"\n{rest}' for name, url in urls.items()))
    cluster.gateways[1].arguments += ("--config", str(config), "--s3-listen", address)
    cluster.replace(cluster.gateways[1])


def expect_no_replication(cluster: MixedCluster) -> None:
    cluster.expect_refusal(f"replication start native --to new/copy -a {ACCOUNT}", "cluster upgrade")
    cluster.expect_refusal(f"replication accept native --user {USER} -a {ACCOUNT}", "cluster upgrade")
    expect(cluster.new.cli("replication", "status", *AT) == [], "a cluster that is not raised lists a rule")


def expect_lifecycle_only_at_the_source(cluster: MixedCluster, key: dict[str, str]) -> None:
    """The old gateway still finds its jobs, while a replication job is due."""
    s3 = boto3.client(
        "s3",
        endpoint_url=cluster.gateways[0].ready()["s3"],
        region_name="us-east-1",
        aws_access_key_id=key["access_key"],
        aws_secret_access_key=key["secret_key"],
    )
    before = s3.list_objects_v2(Bucket="native-copy")["Contents"]
    s3.put_object(Bucket="native", Key="queued")
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Date": "2020-01-01T00:00:00Z"}}
    for bucket in ("native-copy", "native"):
        s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    wait_until("the objects expire", lambda: not s3.list_objects_v2(Bucket="native")["KeyCount"], pause=0.5)
    expect(s3.list_objects_v2(Bucket="native-copy")["Contents"] == before, "a lifecycle rule changed a replica")
    queued = cluster.new.cli("replication", "status", "native", *AT)["queued"]
    expect(queued == len(before) + 1, f"{queued} names are queued after {len(before) + 1} expired")
