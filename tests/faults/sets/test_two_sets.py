"""What reads several partitions stays right when they are on two sets, and what would be unsafe is refused."""

import base64
import contextlib
import hashlib
import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.daemon import ANY_PORT, ENVIRONMENT
from support.data import content
from support.server import Store
from support.sets import MetaNode, SetCluster, Tenant
from support.waiting import eventually_true, wait_until

PARTITIONS = 4

# Names are hashed to partitions, so this many of them reach both sets.
NAMES = 12


@pytest.fixture(scope="module")
def cluster(binary: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SetCluster]:
    with SetCluster(binary, tmp_path_factory.mktemp("sets"), PARTITIONS, "--pack-after", "2s") as cluster:
        cluster.grow(1)
        yield cluster


def create_buckets(tenant: Tenant, data: bytes | None = None) -> list[str]:
    """With `data`, each bucket gets an object `o`."""
    buckets = [f"{tenant.account}-{number}" for number in range(NAMES)]
    tenant.store.cli("bucket", "create", *buckets)
    if data is not None:
        for bucket in buckets:
            tenant.ok("PUT", f"/{bucket}/o", data)
    return buckets


def refusal(store: Store, *arguments: str) -> str:
    done = store.run(*arguments)
    assert done.returncode, f"{arguments} succeeded: {done.stdout!r}"
    return done.stderr.decode()


def deny(tenant: Tenant, bucket: str, action: str, suffix: str, **more: object) -> None:
    statement = {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": f"arn:aws:s3:::{bucket}{suffix}"}
    policy = {"Version": "2012-10-17", "Statement": [{**statement, **more}]}
    tenant.ok("PUT", f"/{bucket}?policy", json.dumps(policy).encode())


@contextlib.contextmanager
def without(cluster: SetCluster, nodes: list[MetaNode]) -> Iterator[None]:
    for node in nodes:
        node.daemon.kill()
    try:
        yield
    finally:
        cluster.restart(nodes)
        cluster.wait_for_voters()


def test_a_bucket_name_has_one_owner(cluster: SetCluster) -> None:
    owner = cluster.tenant("owner")
    rival = cluster.tenant("rival")
    for bucket in create_buckets(owner):
        assert rival.s3("PUT", f"/{bucket}").error == (409, "BucketAlreadyExists")
        owner.store.cli("bucket", "delete", bucket)
        rival.ok("PUT", f"/{bucket}")


@pytest.mark.parametrize("size", [1000, 200_000])
def test_a_quota_counts_all_sets(cluster: SetCluster, size: int) -> None:
    tenant = cluster.tenant(f"quota{size}")
    cluster.root.cli("account", "set", tenant.account, "--quota", str(NAMES * size))
    data = content(size, size)
    buckets = create_buckets(tenant, data)
    for number, bucket in enumerate(buckets, 1):
        assert tenant.s3("PUT", f"/{bucket}/more", data).error[1] == "QuotaExceeded"
        # A raised quota holds at once, although nodes cache it.
        cluster.root.cli("account", "set", tenant.account, "--quota", str((NAMES + number) * size))
        tenant.ok("PUT", f"/{bucket}/more", data)
    for bucket in buckets:
        tenant.ok("DELETE", f"/{bucket}/more")
        tenant.ok("PUT", f"/{buckets[0]}/for-{bucket}", data)


def test_an_account_with_an_unlisted_bucket_stays(cluster: SetCluster) -> None:
    root = cluster.root
    for account in (f"leaving{number}" for number in range(NAMES)):
        root.cli("bucket", "create", account, "-a", account)
        root.cli("account", "set", account, "--quota", "1GiB")
        root.cli("account", "set", account, "--disable")
        root.cli("account", "set", account, "--enable")
        root.cli("account", "flush", account)
        assert "buckets that it does not list" in refusal(root, "account", "delete", account)
        root.cli("bucket", "delete", account, "-a", account)
        root.cli("account", "delete", account)


def test_data_keys_and_rights_come_from_any_set(cluster: SetCluster) -> None:
    tenant = cluster.tenant("sealed")
    data = content("sealed", 200_000)
    for bucket in create_buckets(tenant):
        # With this policy, each decision reads the object.
        deny(tenant, bucket, "s3:GetObject", "/*", Condition={"StringEquals": {"s3:ExistingObjectTag/secret": "yes"}})
        tenant.store.cli("object", "put", bucket, "open", "-", "--encrypt", data=data)
        assert tenant.store.run("object", "get", bucket, "open", "-").stdout == data
        assert tenant.ok("GET", f"/{bucket}/open").body == data
        headers = {"x-amz-tagging": "secret=yes", "x-amz-server-side-encryption": "AES256"}
        tenant.ok("PUT", f"/{bucket}/secret", data, headers)
        assert "s3:GetObject" in refusal(tenant.store, "object", "get", bucket, "secret", "-")
        for key in ("open", "secret"):
            check = tenant.store.run("iam", "check", "sealed:admin", "s3:GetObject", f"{bucket}/{key}", "--json")
            assert json.loads(check.stdout)["allowed"] == (key == "open")


def test_a_failed_upload_deletes_its_chunks(cluster: SetCluster) -> None:
    tenant = cluster.tenant("failing")
    size = 4 << 20
    data = content("failing", size)

    def large_chunks() -> list[Path]:
        """The other tests store only smaller objects."""
        return [path for path in cluster.directory.glob("volume*/chunks/*/*") if path.stat().st_size > size // 8]

    buckets = create_buckets(tenant)
    for bucket in buckets:
        done = tenant.store.run("object", "put", bucket, "o", "-", "--etag", "0" * 32, data=data)
        assert done.returncode and b"0" * 32 in done.stderr, done.stderr
        assert not large_chunks()
    tenant.store.cli("object", "put", buckets[0], "o", "-", data=data)
    assert large_chunks()


def test_lifecycle_rules_run_in_all_sets(cluster: SetCluster) -> None:
    tenant = cluster.tenant("expiring")
    rules = (b"<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"
             b"<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>")
    digest = {"content-md5": base64.b64encode(hashlib.md5(rules).digest()).decode()}
    buckets = create_buckets(tenant, b"old")
    for bucket in buckets:
        tenant.ok("PUT", f"/{bucket}?lifecycle", rules, digest)
    for bucket in buckets:
        wait_until(f"{bucket} is emptied", lambda: not tenant.ok("GET", f"/{bucket}").texts("Key"), pause=0.5)
        tenant.ok("DELETE", f"/{bucket}")


def test_usage_counts_all_sets(cluster: SetCluster) -> None:
    tenant = cluster.tenant("space")
    size = 1 << 20
    create_buckets(tenant, content("space", size))
    assert tenant.store.cli("usage")["usage"]["total"]["current_bytes"] == NAMES * size
    report = cluster.root.cli("usage", "--measure")
    [account] = [row for row in report["usage"]["accounts"] if row["account"] == "space"]
    assert account["sizes"]["current_bytes"] == NAMES * size
    measurement = report["space"]["measurement"]
    assert measurement["sizes"]["current_bytes"] >= NAMES * size
    assert measurement["unreferenced"] < size


def test_a_trace_hides_only_the_denied_names(cluster: SetCluster, tmp_path: Path) -> None:
    tenant = cluster.tenant("watched")
    buckets = create_buckets(tenant, b"data")
    denied = buckets[::2]
    for bucket in denied:
        deny(tenant, bucket, "s3:ListBucket", "")
    output = tmp_path / "trace"
    expected = {(bucket, "" if bucket in denied else "missing") for bucket in buckets}

    def has_all_buckets() -> bool:
        for bucket in buckets:
            tenant.s3("GET", f"/{bucket}/missing")
        records = map(json.loads, output.read_text().split("\n")[:-1])
        seen = {(record.get("bucket"), record.get("object", "")) for record in records}
        assert not seen & {(bucket, "missing") for bucket in denied}
        return seen >= expected

    command = [cluster.binary, "trace", "--errors", "--json", "--credentials", tenant.store.credentials]
    with output.open("wb") as file, subprocess.Popen(command, stdout=file, env=ENVIRONMENT) as trace:
        try:
            wait_until("the trace shows all buckets", has_all_buckets, pause=0.5, seconds=30)
        finally:
            trace.kill()

    def active_buckets() -> set[str]:
        activity = tenant.store.cli("top", "--rows", "100", "--window", "1m")["activity"]
        return {row["name"] for row in activity["tables"]["buckets"]}

    eventually_true(lambda: active_buckets() >= set(buckets))


@pytest.mark.parametrize("weakened", [0, 1])
def test_may_stop_counts_by_set(cluster: SetCluster, weakened: int) -> None:
    for node in cluster.nodes():
        eventually_true(lambda: not cluster.objections(node), seconds=60)
    *others, lost = cluster.sets[weakened]
    with without(cluster, [lost]):
        eventually_true(lambda: "majority" not in cluster.objections(cluster.sets[1 - weakened][0]))
        for node in others:
            assert "majority" in cluster.objections(node)


def test_a_backup_and_the_usage_fail_without_a_set(cluster: SetCluster, tmp_path: Path) -> None:
    with without(cluster, cluster.sets[1]):
        assert "set 1" in refusal(cluster.root, "backup", f"{tmp_path}/backup")
        assert not list(tmp_path.iterdir())
        assert "set 1" in refusal(cluster.root, "usage", "--timeout", "4s")
        assert b"lacks the workers of 2 of" in cluster.root.run("worker", "list").stderr
        refusal(cluster.root, "worker", "run", "comparison", "--wait", "10s")
        cluster.root.cli("worker", "run", "backup")
        eventually_true(lambda: b"set 1" in cluster.root.run("worker", "list").stdout, seconds=90)


def test_an_account_warns_of_the_counts_from_a_silent_set(cluster: SetCluster) -> None:
    tenants = [cluster.tenant(f"counted{number}") for number in range(6)]
    for tenant in tenants:
        create_buckets(tenant)
        assert not tenant.store.run("bucket", "list").stderr
    with without(cluster, cluster.sets[1]):
        # An account in set 1 has no answer at all.
        tenant = next(it for it in tenants if not it.store.run("bucket", "list", "--timeout", "2s").returncode)
        listed = tenant.store.run("bucket", "list")
        assert listed.stdout.count(tenant.account.encode()) == NAMES and b"may be out of date" in listed.stderr
        shown = tenant.store.run("account", "show", tenant.account, "--json")
        assert json.loads(shown.stdout)["containers"] == NAMES
        assert "may be out of date" in json.loads(shown.stderr)["warning"]["message"]


def responds(tenant: Tenant, *command: str) -> bool:
    return not tenant.store.run(*command, "--timeout", "3s").returncode


def test_only_accounts_with_a_quota_need_a_silent_set(cluster: SetCluster) -> None:
    tenants = [cluster.tenant(f"marked{number}") for number in range(8)]
    free, limited = tenants[::2], tenants[1::2]
    buckets = {tenant.account: [f"{tenant.account}-{number}" for number in range(4)] for tenant in tenants}
    for tenant in tenants:
        tenant.store.cli("bucket", "create", *buckets[tenant.account])
        cluster.root.cli("account", "set", tenant.account, "--quota", "1GiB")
    for tenant in free:
        cluster.root.cli("account", "unset", tenant.account, "--quota")

    def healthy_bucket(tenant: Tenant) -> str:
        return next(name for name in buckets[tenant.account] if responds(tenant, "object", "list", name))

    with without(cluster, cluster.sets[1]):
        for node in cluster.sets[0]:
            cluster.restart([node])
        tenant = next(it for it in free if not responds(it, "account", "show", it.account))
        tenant.ok("PUT", f"/{healthy_bucket(tenant)}/o", b"data")
        tenant = next(it for it in limited if not responds(it, "account", "show", it.account))
        bucket = healthy_bucket(tenant)
        # S3 clients are not told the cause of a server's error.
        assert tenant.s3("PUT", f"/{bucket}/o", b"data").error == (503, "ServiceUnavailable")
        put = ("object", "put", bucket, "o", "-", "--timeout", "3s")
        eventually_true(lambda: b"replica set 1" in tenant.store.run(*put, data=b"data").stderr)
        assert "replica set 1" in refusal(tenant.store, "account", "show", tenant.account, "--timeout", "3s")


def test_a_start_does_not_wait_for_a_silent_set(cluster: SetCluster, tmp_path: Path) -> None:
    declared = tmp_path / "store.toml"
    declared.write_text("".join(f"account.declared{number}.quota = '1GiB'\n" for number in range(NAMES)))
    with without(cluster, cluster.sets[1]):
        ports = ["--admin-listen", ANY_PORT, "--s3-listen", ANY_PORT]
        gateway = cluster.start("gateway", ANY_PORT, *ports, "--apply", str(declared))
        gateway.ready()
        log = Path(f"{gateway.name}.log").read_text()
        assert "declarations wait, because replica set 1" in log and "retrying to apply" not in log
    eventually_true(lambda: cluster.root.run("account", "list").stdout.count(b"declared") == NAMES, seconds=120)
    gateway.kill()


def test_a_user_who_cannot_check_the_other_set_is_warned(cluster: SetCluster) -> None:
    tenant = cluster.tenant("unchecked")
    create_buckets(tenant)
    statement = {"Effect": "Allow", "Action": "s3:ListAllMyBuckets", "Resource": "*"}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    lister = Store(cluster.binary, f"{cluster.directory}/lister.toml", tenant.store.swift)
    cluster.root.cli("user", "create", "unchecked:lister", "--role", "member", "--out", lister.credentials)
    cluster.root.cli("iam", "policy", "put", "unchecked:list", "-", data=policy.encode())
    cluster.root.cli("iam", "user", "set", "unchecked:lister", "--attach", "list")
    # A set that an earlier test has stopped may still count as absent, which delays the account's list.
    eventually_true(lambda: lister.run("bucket", "list").stdout.count(b"unchecked") == NAMES)
    listed = lister.run("bucket", "list")
    assert listed.stdout.count(b"unchecked") == NAMES and b"without s3:GetBucketLocation" in listed.stderr


def test_a_replacement_needs_a_new_node_and_a_majority(cluster: SetCluster) -> None:
    replace = ("member", "replace", cluster.sets[1][-1].address, "--no-wait")
    assert "--role meta --set 1" in refusal(cluster.root, *replace)
    with without(cluster, cluster.sets[1][1:]):
        assert "set 1 has no majority" in refusal(cluster.root, *replace)
        assert "set 1 has no majority" in refusal(cluster.root, "member", "move", "--wait", "1s")
        assert cluster.report()["sets"][1]["state"] == "unavailable"
        health = cluster.root.run("cluster", "health").stdout.decode()
        assert "has no majority" in health and "member replace" not in health


def test_an_offline_backup_needs_a_node_of_each_set(cluster: SetCluster, tmp_path: Path) -> None:
    create_buckets(cluster.tenant("saved"), b"data")
    live = cluster.root.cli("backup", f"{tmp_path}/live")
    backup = tmp_path / "offline"
    offline = ["backup", "--out", str(backup), "--offline"]
    with without(cluster, cluster.nodes()):
        for present, missing in ((0, 1), (1, 0)):
            message = refusal(cluster.root, *offline, *(node.data for node in cluster.sets[present]))
            assert f"set {missing}" in message and cluster.sets[missing][0].address in message
            assert not backup.exists()
        # Any two nodes of a set have all its acknowledged writes.
        written = cluster.root.cli(*offline, *(node.data for nodes in cluster.sets.values() for node in nodes[1:]))
    for count in ("partitions", "containers", "versions"):
        assert written[count] == live[count]


def test_a_drain_without_room_is_refused(cluster: SetCluster) -> None:
    create_buckets(cluster.tenant("crowded"), b"data")
    held = cluster.held()
    full = cluster.sets[0][-1]
    arguments = full.daemon.arguments
    with without(cluster, [full]):
        full.daemon.arguments += ("--reserve", "1000TiB")
    try:
        wait_until("set 0 is full", lambda: cluster.report()["sets"][0]["free"] == 0, pause=0.5, seconds=30)
        message = refusal(cluster.root, "member", "drain", "--set", "1")
        assert "no room: set 0 lacks" in message
        assert "partitions" in refusal(cluster.root, "member", "remove", "--set", "1")
        assert cluster.held() == held
    finally:
        with without(cluster, [full]):
            full.daemon.arguments = arguments


def test_a_set_on_one_host_is_refused(binary: str, tmp_path: Path) -> None:
    with SetCluster(binary, tmp_path, PARTITIONS) as cluster:
        cluster.join(1, "localhost").daemon.ready()
        second = cluster.join(1, "localhost").daemon
        wait_until("the second node of the host exits", second.process.poll, seconds=30)
        assert "host localhost" in second.log() and "set 1" in second.log()
        assert len(cluster.root.cli("member", "list")) == 4


def test_a_set_at_a_name_that_several_hosts_share_gets_no_partitions(binary: str, tmp_path: Path) -> None:
    with SetCluster(binary, tmp_path, PARTITIONS) as cluster:
        nodes = [cluster.join(1, "127.0.0.1") for _ in range(3)]
        eventually_true(lambda: b"could be on one host" in cluster.root.run("member", "list").stdout, seconds=60)
        assert "could be on one host" in refusal(cluster.root, "member", "move", "--wait", "5s")
        assert cluster.report()["sets"][1]["state"] == "forming" and not cluster.held()[1]

        for node, host in zip(nodes, ("localhost", "127.1", "127.0.1"), strict=True):
            node.daemon.arguments += ("--advertise", node.address.replace("127.0.0.1", host))
        cluster.restart(nodes)
        cluster.grow(1)


def test_a_set_whose_nodes_move_to_one_host_gets_no_further_partition(binary: str, tmp_path: Path) -> None:
    with SetCluster(binary, tmp_path, PARTITIONS) as cluster:
        cluster.grow(1)
        for node in cluster.sets[1][:2]:
            node.daemon.arguments += ("--advertise", f"localhost:{node.address.split(':')[1]}")
            cluster.restart([node])
        eventually_true(lambda: cluster.root.run("member", "list").stdout.count(b"localhost:") == 2, seconds=60)
        cluster.wait_for_voters()
        held = cluster.held()
        assert "host localhost" in refusal(cluster.root, "member", "move", str(held[0][0]), "--set", "1")

        # The balance would undo this move.
        cluster.root.cli("member", "move", str(held[1][0]), "--set", "0", "--wait", "2m")
        eventually_true(lambda: b"takes no partitions" in cluster.root.run("cluster", "health").stdout, seconds=60)
        assert cluster.held()[1] == held[1][1:]
