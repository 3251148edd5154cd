"""The findings that name what will soon need a person: each is provoked, and its printed step is followed."""

import json
import os
import shutil
import signal
import subprocess
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from support.advice import follow
from support.build import binary
from support.clocks import wrong_clock
from support.daemon import ANY_PORT
from support.issuer import Issuer, client
from support.sets import SetCluster
from support.sites import two_sites
from support.store import MIB, Store, raises_s3_error
from support.temporary import tmpfs
from support.waiting import wait_until

DAY = timedelta(days=1)
EXPIRE_ALL = {"Rules": [{"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}]}


def run(store, login, *arguments):
    environment = store.environment | login | {"CAIRN_TIMEOUT": "50s"}
    return subprocess.run([store.binary, *arguments], env=environment, capture_output=True, text=True, timeout=120)


def status(store, *options):
    return run(store, {"CAIRN_CREDENTIALS": store.ready["credentials"]}, "status", *options)


def with_key(user, *arguments):
    login = {"CAIRN_ACCESS_KEY": user.access_key, "CAIRN_SECRET_KEY": user.secret_key}
    return run(user.store, login | {"CAIRN_ADDRESS": user.store.ready["address"]}, *arguments)


def wait_for(store, kind):
    """The status as JSON, once it has a finding of this kind."""
    def look():
        shown = json.loads(status(store, "--json").stdout or '{"steps": []}')
        return shown if any(step["kind"] == kind for step in shown["steps"]) else None

    return wait_until(f"the status has {kind}", look, pause=0.3)


def assert_only_warns(store, kind):
    assert wait_for(store, kind)["state"] == "attention"
    store.cairn("cluster", "status", "--check")
    store.cairn("ready", store.ready["address"])


def assert_healthy(store):
    """The first complete report has only notes. On a busy machine, a report may lack some records."""
    def complete_steps():
        steps = json.loads(status(store, "--json").stdout)["steps"]
        return all(step["kind"] != "not_checked" for step in steps) and steps

    steps = wait_until("a report is complete", complete_steps, pause=0.3)
    assert [step for step in steps if step["severity"] != "note"] == []


def restart(store, clock_error):
    store.stop()
    store.environment |= wrong_clock(clock_error)
    store.start()


def put(store, bucket, name, size):
    store.cairn("object", "put", "--create-bucket", bucket, name, "-", input=os.urandom(size))


def write_certificate(store, age, left):
    """Replaces the certificate of a store with TLS, and keeps its key."""
    key = serialization.load_pem_private_key(Path(store.directory, "server.key").read_bytes(), None)
    name, now = x509.Name.from_rfc4514_string("CN=s3.test"), datetime.now(UTC)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now - age, now + left)
    replace_certificate(store, builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))


def replace_certificate(store, text):
    Path(store.directory, "new.pem").write_bytes(text)
    Path(store.directory, "new.pem").replace(Path(store.directory, "server.pem"))
    if store.daemon:
        store.process.send_signal(signal.SIGUSR1)


def test_a_certificate_that_has_expired_expires_soon_or_is_rejected():
    store = Store(tls=True)
    write_certificate(store, 90 * DAY, -DAY)
    with store:
        def renew():
            write_certificate(store, DAY, 90 * DAY)

        shown = wait_for(store, "certificate_invalid")
        assert shown["verdict"].startswith("Clients cannot connect") and status(store).returncode == 1
        # A restart would not help, so the server stays ready.
        store.cairn("ready", store.ready["address"])
        follow(store, "certificate_invalid", by_hand=renew, says="write a renewed certificate")

        write_certificate(store, 87 * DAY, 3 * DAY)
        assert_only_warns(store, "certificate_expiring")
        follow(store, "certificate_expiring", by_hand=renew, says="write a renewed certificate")

        replace_certificate(store, b"half a file")
        assert_only_warns(store, "file_rejected")
        follow(store, "file_rejected", by_hand=renew, says="correct the file")


def test_an_identity_provider_that_is_down():
    with Issuer() as issuer, Store(settings=f'[[oidc]]\nissuer = "{issuer.url}"\n') as store:
        def start_provider():
            issuer.is_down = False
            store.process.send_signal(signal.SIGUSR1)

        issuer.is_down = True
        with raises_s3_error(400, "IDPCommunicationError"):
            client(store.url, "sts").assume_role_with_web_identity(
                RoleArn="arn:aws:iam::main:role/any", RoleSessionName="ann", WebIdentityToken=issuer.token())
        store.process.send_signal(signal.SIGUSR1)
        assert_only_warns(store, "oidc_failing")
        follow(store, "oidc_failing", by_hand=start_provider, says="check the provider")


@pytest.mark.needs("faketime")
def test_a_store_that_was_off_for_a_week_is_healthy_and_a_key_near_its_end_is_not():
    with Store() as store:
        key = store.user().with_new_key("--expires", "20d")
        key.s3.put_bucket_lifecycle_configuration(Bucket=key.bucket(), LifecycleConfiguration=EXPIRE_ALL)
        put(store, "photos", "cat", MIB)
        store.cairn("worker", "run", "backup", "--wait", "2m")
        restart(store, 7 * DAY)
        store.cairn("cluster", "status", "--wait", "2m")
        assert_healthy(store)

        restart(store, 15 * DAY)
        store.cairn("cluster", "status", "--wait", "2m")
        assert with_key(key, "bucket", "list").returncode == 0
        assert_only_warns(store, "key_expiring")
        follow(store, "key_expiring", choose="key set", values={"TIME": "90d"})


@pytest.mark.needs("faketime")
def test_a_backup_that_is_overdue():
    with Store() as store:
        store.cairn("worker", "run", "backup", "--wait", "2m")
        store.cairn("worker", "set", "backup", "--period", "2s", "--pause", "1d")
        restart(store, DAY / 4)
        assert_only_warns(store, "worker_overdue")
        follow(store, ["worker_paused", "worker_overdue"])


def test_quotas_of_bytes_and_objects(tmp_path):
    with Store() as store:
        put(store, "bytes", "one", 95_000)
        put(store, "objects", "one", 1)
        store.cairn("bucket", "set", "bytes", "--quota", "100000")
        store.cairn("bucket", "set", "objects", "-p", "quota-count=1")
        store.cairn("account", "set", "default", "-p", "swift:x-account-quota-count=2")
        wait_until("three quotas are named", lambda: status(store).stdout.count("and a quota of") == 3, pause=0.3)
        assert_only_warns(store, "near_quota")

        rules = [{"Effect": effect, "Action": action, "Resource": "*"}
                 for effect, action in (("Allow", "*"), ("Deny", "cairn:GetUsage"))]
        policy = json.dumps({"Version": "2012-10-17", "Statement": rules})
        store.cairn("user", "create", "monitor", "--role", "operator", "--out", tmp_path / "monitor.toml")
        store.cairn("iam", "policy", "put", "no-usage", "-", input=policy.encode())
        store.cairn("iam", "user", "set", "monitor", "--attach", "no-usage")
        shown = run(store, {"CAIRN_CREDENTIALS": str(tmp_path / "monitor.toml")}, "status", "--json")
        assert '"steps"' in shown.stdout and "quota" not in shown.stdout, shown
        assert "quota" not in with_key(store.user(), "status").stdout

        follow(store, "near_quota", values={"SIZE": "1GiB", "NUMBER": "100"})


@pytest.mark.needs("mounts")
def test_early_warnings_hold_up_no_restart(tmp_path):
    with tmpfs(tmp_path / "log", "size=64k") as disk, SetCluster(binary(), tmp_path, 1) as cluster:
        def free_space_and_write():
            filler.unlink()
            cluster.root.cli("bucket", "unset", "full", "--quota")
            tenant.ok("PUT", "/audited/again")

        def has_warnings():
            steps = json.loads(cluster.root.run("status", "--json").stdout)["steps"]
            return {"near_quota", "gateway_audit_failing"} <= {step["kind"] for step in steps}

        cluster.root.cli("object", "put", "--create-bucket", "full", "one", "-", "--timeout", "50s", data=b"x" * 1000)
        cluster.root.cli("bucket", "set", "full", "--quota", "1000", "--timeout", "50s")
        (filler := disk / "filler").write_bytes(bytes(64 << 10))
        gateway = cluster.start("gateway", ANY_PORT, "--admin-listen", ANY_PORT, "--audit-file", f"{disk}/audit.jsonl")
        tenant = cluster.tenant("acme")
        tenant.s3_url = gateway.ready()["s3"]
        tenant.ok("PUT", "/audited")
        wait_until("both warnings are shown", has_warnings, pause=0.3)
        cluster.root.cli("cluster", "status", "--wait", "2m")
        cluster.root.cli("cluster", "health", "--may-stop", cluster.sets[0][0].address, "--wait", "2m")
        follow(cluster.root, "gateway_audit_failing", by_hand=free_space_and_write, says="is logged again")


@pytest.mark.needs("mounts")
def test_disks_that_fill_up(tmp_path):
    with tmpfs(tmp_path / "data", "size=400m,nr_inodes=20000") as disk, tmpfs(tmp_path / "meta", "size=600m") as meta:
        volumes = [disk / f"v{number}" for number in range(6)]
        for volume in volumes:
            volume.mkdir()
        store = Store("--volume", ",".join(map(str, volumes)))
        store.command = ["server", "--data", str(meta / "data")]

        def fill(directory, leaving):
            with open(directory / "filler", "wb") as filler:
                os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(directory).free - leaving)

        with store:
            # The volumes share the disk's reserve too.
            fill(disk, 140 * MIB)
            wait_until("the filler is seen", lambda: store.json("cluster", "status")["free"] < 150 * MIB, pause=0.3)
            assert_healthy(store)
            (disk / "filler").unlink()
            fill(disk, 95 * MIB)
            assert_only_warns(store, "volumes_filling")
            follow(store, "volumes_filling", by_hand=(disk / "filler").unlink, says="add disks or delete objects",
                   choose=None)

            (disk / "files").mkdir()
            for number in range(os.statvfs(disk).f_ffree - 1500):
                (disk / "files" / str(number)).touch()
            wait_until("the inodes are named", lambda: "inodes" in status(store).stdout, pause=0.3)
            follow(store, "volumes_filling", by_hand=lambda: shutil.rmtree(disk / "files"), says="delete objects",
                   choose=None)

            fill(meta, 305 * MIB)
            assert_only_warns(store, "node_disk_filling")
            follow(store, "node_disk_filling", by_hand=(meta / "filler").unlink, says="free some space")


@pytest.mark.long
@pytest.mark.needs("mounts")
def test_a_store_that_is_full_within_a_week(tmp_path):
    with tmpfs(tmp_path / "data", "size=600m") as disk:
        volumes = [disk / f"v{number}" for number in range(6)]
        for volume in volumes:
            volume.mkdir()
        with Store("--volume", ",".join(map(str, volumes)), "--delete-grace", "1s") as store:
            put(store, "films", "long", 260 * MIB)
            history = Path(store.data, "meta/space-history.json")
            wait_until("the first sample is saved", history.exists)
            assert_healthy(store)
            store.stop()
            sample = json.loads(history.read_text())[0]
            history.write_text(json.dumps([sample | {"time": sample["time"] - 86_400 * 10**6, "used": 0}]))
            store.start()
            assert_only_warns(store, "full_soon")
            follow(store, "full_soon", says="delete objects",
                   by_hand=lambda: store.cairn("object", "delete", "films", "long"))


def test_a_drain_without_a_target(tmp_path):
    volumes = [tmp_path / f"v{number}" for number in range(7)]
    for volume in volumes:
        volume.mkdir()
    with Store("--volume", ",".join(map(str, volumes))) as store:
        store.cairn("policy", "set", "SIX", "ec/algo=rs_vand,k=4,m=2", "--default")
        store.cairn("volume", "lock", "7")
        put(store, "photos", "cat", MIB)
        store.cairn("worker", "set", "moves", "--pause", "1h")
        store.cairn("volume", "unlock", "7")
        store.cairn("volume", "drain", "1")
        store.cairn("volume", "lock", "7")
        store.cairn("worker", "set", "moves", "--resume")
        wait_for(store, "drain_stuck")
        follow(store, "drain_stuck", choose="volume unlock")


def test_lifecycle_rules_that_fail():
    with Store("--lifecycle-day", "1s") as store:
        admin = store.user()
        bucket = admin.bucket()
        store.cairn("worker", "set", "lifecycle", "--pause", "1h")
        admin.s3.put_object(Bucket=bucket, Key="old", Body=b"data")
        admin.s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration=EXPIRE_ALL)
        admin.swift.post_container(bucket, {"X-Versions-Location": admin.bucket()})
        store.cairn("worker", "set", "lifecycle", "--resume")
        assert_only_warns(store, "lifecycle_failing")
        assert "legacy versioning" in store.log()
        follow(store, "lifecycle_failing", says="remove the cause",
               by_hand=lambda: admin.swift.post_container(bucket, {"X-Remove-Versions-Location": "x"}))


def test_a_separate_gateway_is_missed_unless_it_was_told_to_stop(tmp_path):
    with SetCluster(binary(), tmp_path, 1) as cluster:
        def start():
            gateway = cluster.start("gateway", ANY_PORT, "--admin-listen", ANY_PORT)
            gateway.ready()
            return gateway

        def silent():
            steps = json.loads(cluster.root.run("status", "--json").stdout)["steps"]
            return [step for step in steps if step["kind"] == "gateway_silent"]

        stopped, killed = start(), start()
        # Longer than the interval of the reports.
        time.sleep(10)
        stopped.stop()
        killed.kill()
        cluster.restart(cluster.nodes())
        wait_until("the dead gateway is missed", silent, pause=2)
        start()
        assert len(silent()) == 1, "another gateway does not serve its clients"
        assert b"no gateway typo:1" in cluster.root.run("cluster", "forget-gateway", "typo:1").stderr
        cluster.root.cli("cluster", "status", "--check")
        follow(cluster.root, "gateway_silent")


def test_jobs_that_no_gateway_takes():
    with Store("--lifecycle-day", "1s") as store:
        def restart_with(*options):
            store.stop()
            store.options = [*usual, *options]
            store.start()

        usual, admin = store.options, store.user()
        admin.s3.put_bucket_lifecycle_configuration(Bucket=admin.bucket(), LifecycleConfiguration=EXPIRE_ALL)
        restart_with(*(f"--{api}-listen=none" for api in ("s3", "swift", "cdn", "website", "console")))
        assert_only_warns(store, "jobs_not_taken")
        follow(store, "jobs_not_taken", by_hand=restart_with, says="start a gateway that serves S3")


def mirror_account(a, b, key_file):
    def add_remote(site, other):
        site.cairn("remote", "add", "other", other.url, "--key-file", key_file, "--new-key", "-a", "acme")

    a.user("acme:admin").bucket()
    add_remote(b, a)
    b.cairn("replication", "accept", "--all", "--from", "other", "-a", "acme")
    add_remote(a, b)
    a.cairn("replication", "start", "--all", "--to", "other", "-a", "acme")
    a.cairn("replication", "status", "--all", "--wait", "90s", "-a", "acme")


def test_a_site_states_its_role_and_a_drill_or_a_fence_is_not_healthy(tmp_path):
    with two_sites() as (a, b):
        mirror_account(a, b, tmp_path / "sites.toml")
        assert "role      source of account acme" in status(a).stdout
        assert "role      replica of account acme: it takes no writes" in status(b).stdout

        b.cairn("replication", "failover", "--drill", "-a", "acme")
        assert_only_warns(b, "mirror_stopped")
        follow(b, "mirror_stopped")

        a.cairn("replication", "status", "--all", "--wait", "90s", "-a", "acme")
        b.cairn("replication", "failover", "-a", "acme")
        assert wait_for(a, "mirror_stopped")["verdict"].startswith("Clients of a fenced account")
        follow(a, "mirror_stopped")


@pytest.mark.long
def test_a_replica_whose_source_is_silent(tmp_path):
    with two_sites() as (a, b):
        mirror_account(a, b, tmp_path / "sites.toml")
        a.stop()
        assert_only_warns(b, "source_silent")
        follow(b, "source_silent", by_hand=a.start, says="check the site", choose=None)
