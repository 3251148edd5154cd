"""A whole account at two sites. CAIRN_TEST_FULL enlarges the first test."""

import contextlib
import http.client
import itertools
import json
import os
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import pytest
from accounts import ACCOUNT, add_remote, at, catch_up, is_rejected, replication, set_up, soon

from support.advice import follow
from support.data import content
from support.store import MIB, Store, raises_s3_error
from support.waiting import eventually, wait_until

FULL = bool(os.environ.get("CAIRN_TEST_FULL"))

# The account's buckets and users, and the writes in each phase.
BUCKETS, USERS, WRITES = (50, 20, 50) if FULL else (3, 2, 10)

# Only a release build can be expected to switch within the default pause.
SWITCH = ["switch"] if FULL else ["switch", "--max-pause", "1m"]


@pytest.fixture
def mirrored(sites, tmp_path):
    """Both sites, and the account's admin at A. The account has the bucket `data` with one object."""
    a, b = sites
    admin = a.user(f"{ACCOUNT}:admin")
    admin.s3.create_bucket(Bucket="data")
    admin.s3.put_object(Bucket="data", Key="first", Body=b"1")
    set_up(a, b, tmp_path / "sites.toml")
    catch_up(a)
    return a, b, admin


def as_user(site, user, *arguments):
    """Runs the command line as a user, and returns the exit code."""
    credentials = os.path.join(site.directory, "user.toml")
    with open(os.open(credentials, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as file:
        file.write(f'address = "{site.address}"\nuser = "{user.name}"\nkey = "{user.password}"\n')
    environment = site.environment | {"CAIRN_CREDENTIALS": credentials}
    return subprocess.run([site.binary, *arguments], env=environment, capture_output=True).returncode


@contextlib.contextmanager
def load(endpoints, users, buckets):
    """Writers that try each endpoint in turn. Yields the acknowledged writes as (time, bucket, name, data)."""
    log, stop, run = [], threading.Event(), time.time_ns()

    def write(writer):
        for step in itertools.takewhile(lambda _: not stop.wait(0.05 if FULL else 0.4), itertools.count(writer, 4)):
            bucket, name, data = buckets[step * 7 % len(buckets)], f"{run}/{step}", content(step, 2000)
            for site in endpoints:
                with contextlib.suppress(OSError, http.client.HTTPException):
                    if at(site, users[step % len(users)]).send("PUT", f"/{bucket}/{name}", data).status == 200:
                        log.append((time.time(), bucket, name, data))
                        break

    with ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(write, writer) for writer in range(4)]
        try:
            yield log
        finally:
            stop.set()
    for writer in writers:
        writer.result()


def wait_for_writes(log, count):
    goal = len(log) + count
    wait_until(f"{count} more writes are acknowledged", lambda: len(log) >= goal)


@pytest.mark.needs("restic")
def test_lose_a_site_and_switch_back_in_eight_commands(sites, tmp_path):
    (a, b), key_file = sites, tmp_path / "sites.toml"
    admin = a.user(f"{ACCOUNT}:admin")
    users = [a.user(f"{ACCOUNT}:user{number}", "writer") for number in range(USERS)]
    buckets = [f"bucket{number}" for number in range(BUCKETS)]
    for bucket in buckets:
        admin.s3.create_bucket(Bucket=bucket)

    def restic(site, *arguments):
        keys = {"AWS_ACCESS_KEY_ID": admin.access_key, "AWS_SECRET_ACCESS_KEY": admin.secret_key}
        return subprocess.check_output(["restic", "--no-cache", "-r", f"s3:{site.url}/backups", *arguments],
                                       env=os.environ | keys | {"RESTIC_PASSWORD": "x"}, cwd=tmp_path, timeout=300)

    def back_up(site):
        (tmp_path / "file").write_bytes(data := os.urandom(3 * MIB))
        restic(site, "backup", "file")
        return data

    with load([a], users, buckets) as before:
        set_up(a, b, key_file)  # four commands
        restic(a, "init")
        saved = back_up(a)
        promised = time.time()
        catch_up(a)
        wait_for_writes(before, WRITES)
        a.kill()
    shutil.rmtree(a.data)

    steps = replication(b, "failover")["steps"]  # 5
    assert "NOT fenced" in steps[-1]
    reported = datetime.fromisoformat(steps[1].split()[-1]).timestamp()
    assert restic(b, "dump", "latest", "file") == saved
    saved = back_up(b)

    a.start()
    with load([b, a], users, buckets) as after:
        add_remote(a, b, key_file)  # 6
        replication(a, "accept", "--all", "--from", "other")  # 7
        wait_for_writes(after, WRITES)
        began = time.time()
        pause = replication(b, *SWITCH)["pause_seconds"]  # 8
        took = time.time() - began
        wait_for_writes(after, WRITES)
    times = sorted(when for when, *_ in after if when > began)
    gap = max(later - earlier for earlier, later in itertools.pairwise([began, *times]))
    print(f"the switch took {took:.1f} s and stopped the writes for {pause:.1f} s; the writers waited {gap:.1f} s")
    assert not FULL or (pause < 10 and gap < 10)

    catch_up(a)
    for site in a, b:
        reader = at(site, users[-1])
        for _, bucket, name, data in [write for write in before if write[0] < max(promised, reported)] + after:
            assert reader.send("GET", f"/{bucket}/{name}").body == data
    restic(a, "check", "--read-data")
    assert restic(a, "dump", "latest", "file") == saved


@pytest.mark.long
def test_settings_and_identities_follow_but_the_replica_keeps_its_own(mirrored, tmp_path):
    a, b, admin = mirrored
    own = b.user(f"{ACCOUNT}:own", "reader")
    allow = {"Effect": "Allow", "Action": "s3:*", "Resource": ["arn:aws:s3:::data", "arn:aws:s3:::data/*"]}
    (tmp_path / "policy.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": [allow]}))
    a.cairn("iam", "policy", "put", f"{ACCOUNT}:use-data", tmp_path / "policy.json")
    a.cairn("iam", "group", "create", f"{ACCOUNT}:staff")
    a.cairn("iam", "group", "set", f"{ACCOUNT}:staff", "--attach", "use-data")
    member = a.user(f"{ACCOUNT}:member", "member")
    a.cairn("iam", "user", "set", member.name, "--join", "staff")
    rules = [{"ID": "old", "Status": "Enabled", "Filter": {"Prefix": ""}, "Expiration": {"Days": 30}}]
    admin.s3.create_bucket(Bucket="future")
    admin.s3.put_bucket_lifecycle_configuration(Bucket="future", LifecycleConfiguration={"Rules": rules})
    a.cairn("bucket", "create", "Swift's name?", "-a", ACCOUNT, "--quota", "1GiB")
    a.cairn("object", "put", "--create-bucket", "Swift's name?", "x", "-", "-a", ACCOUNT, input=b"x")
    catch_up(a)
    assert at(b, member).read("data", "first") == b"1"
    assert at(b, admin).s3.get_bucket_lifecycle_configuration(Bucket="future")["Rules"] == rules
    assert b.cairn("object", "get", "Swift's name?", "x", "-", "-a", ACCOUNT) == b"x"
    with raises_s3_error(409):
        at(b, admin).s3.delete_bucket_lifecycle(Bucket="future")

    a.cairn("key", "delete", member.access_key)
    eventually(lambda: is_rejected(at(b, member)))
    b.cairn("key", "set", admin.access_key, "--disable")
    a.cairn("key", "set", admin.access_key, "--expires", "+30d")
    admin.s3.delete_bucket(Bucket="future")
    catch_up(a)
    eventually(lambda: is_rejected(at(b, admin)))
    assert own.keys("future") == []

    a.user(f"{ACCOUNT}:own", "admin")
    a.user(f"{ACCOUNT}:reaches-further", "service")
    problems = replication(a, "start", "--all", "--to", "other", code=1)
    assert "its own user own" in problems and "role service" in problems
    assert "account_mirror_failed" in str(a.json("cluster", "health", "--wait", "60s")["warnings"])
    assert "called off" in replication(a, "switch", code=1)
    admin.s3.put_object(Bucket="data", Key="still the source")
    assert b.json("user", "show", own.name)["role"] == "reader"

    def delete_users():
        for name in "own", "reaches-further":
            a.cairn("user", "delete", f"{ACCOUNT}:{name}")

    follow(a, "account_mirror_failed", by_hand=delete_users, says="delete it at one of the sites")

    assert "bucket future was deleted at the source" in str(replication(b, "failover")["steps"])
    assert b.json("bucket", "show", "Swift's name?", "-a", ACCOUNT)["quota"] == 1 << 30


def test_only_operators_order_a_mirror(mirrored):
    a, b, admin = mirrored
    assert as_user(a, admin, "replication", "status", "data") == 0
    for site, command in [(a, "stop data --discard"), (a, "stop --all"), (a, "switch"), (a, "unfence data"),
                          (b, "failover"), (b, "promote data"), (b, "accept data --user admin --discard")]:
        assert as_user(site, admin, "replication", *command.split()) == 4, command
    assert as_user(a, admin, "remote", "remove", "other") == 4
    with raises_s3_error(403):
        admin.s3.delete_bucket_replication(Bucket="data")
    # No user's key signs for the other site.
    assert at(b, admin).send("POST", "/data?cairn-replica=account", b"", {"x-cairn-site": "1"}).status == 403
    assert "stop --all" in a.cairn("remote", "remove", "other", code=6).decode()

    replication(a, "stop", "--all")
    assert a.rows("replication", "status", "-a", ACCOUNT) == []


@pytest.mark.long
def test_a_mirrored_account_is_not_flushed_or_deleted(mirrored):
    a, b, admin = mirrored
    for site in a, b:
        assert b"stop --all" in site.cairn("account", "flush", ACCOUNT, code=6)
    admin.s3.delete_object(Bucket="data", Key="first")
    admin.s3.delete_bucket(Bucket="data")
    assert b"stop --all" in a.cairn("account", "delete", ACCOUNT, code=6)


@pytest.mark.long
def test_a_mirror_finds_the_buckets_of_a_flushed_account(sites, tmp_path):
    a, b = sites
    admin = a.user(f"{ACCOUNT}:admin")
    admin.s3.create_bucket(Bucket="data")
    a.cairn("account", "flush", ACCOUNT)
    set_up(a, b, tmp_path / "sites.toml")
    catch_up(a)
    assert soon(lambda: at(b, admin).keys("data")) == []


@pytest.mark.long
def test_the_name_of_a_deleted_account_is_mirrored_only_with_its_grants(sites, tmp_path):
    a, b = sites
    for action in "create", "delete", "create":
        a.cairn("account", action, ACCOUNT)
    add_remote(b, a, tmp_path / "sites.toml")
    replication(b, "accept", "--all", "--from", "other")
    add_remote(a, b, tmp_path / "sites.toml")
    assert "--inherit-grants" in replication(a, "start", "--all", "--to", "other", code=2)
    a.cairn("account", "set", ACCOUNT, "--inherit-grants")
    replication(a, "start", "--all", "--to", "other")


@pytest.mark.long
def test_sites_with_different_buckets_of_one_name_are_not_complete(mirrored):
    a, b, admin = mirrored
    a.cairn("worker", "set", "replication", "--pause", "1h")

    def is_paused():
        assert "paused" in str(replication(a, "status", "--all")["problems"])

    eventually(is_paused)
    admin.s3.delete_object(Bucket="data", Key="first")
    admin.s3.delete_bucket(Bucket="data")
    a.cairn("worker", "set", "replication", "--resume")
    catch_up(a)
    b.stop()
    admin.s3.create_bucket(Bucket="data")
    admin.s3.put_object(Bucket="data", Key="new", Body=b"new")
    a.kill()
    b.start()
    replication(b, "failover")
    a.start()
    replication(a, "accept", "--all", "--from", "other")
    refusal = b.cairn("replication", "status", "--all", "--wait", "5s", "-a", ACCOUNT, code=1)
    assert b"each site has a bucket data" in refusal

    b.cairn("replication", "promote", "data", "-a", ACCOUNT)
    catch_up(b)
    assert at(a, admin).keys("data") == at(b, admin).keys("data")
    [saved] = [name for name in replication(a, "status", "--all")["saved"] if not name.endswith(".settings")]
    assert a.cairn("object", "get", saved, "new", "-", "-a", ".cairn") == b"new"


def test_the_old_site_is_fenced_and_saves_what_it_had_not_sent(mirrored):
    a, b, admin = mirrored
    admin.s3.put_object(Bucket="data", Key="moved", Body=b"1")
    catch_up(a)
    b.stop()
    admin.s3.delete_object(Bucket="data", Key="moved")
    admin.s3.put_object(Bucket="data", Key="first", Body=b"unsent")
    admin.s3.create_bucket(Bucket="unknown")
    admin.s3.put_object(Bucket="unknown", Key="only here", Body=b"2")
    a.kill()
    b.start()
    assert "would make 1 bucket writable" in replication(b, "failover", "--plan")["steps"]
    replication(b, "failover")
    at(b, admin).s3.put_object(Bucket="data", Key="second", Body=b"2")
    a.start()

    def is_fenced():
        status = replication(a, "status", "--all")
        assert (status["role"], status["settled"]) == ("fenced", True)

    eventually(is_fenced, 60)
    for write in lambda: admin.s3.put_object(Bucket="data", Key="x"), lambda: admin.s3.create_bucket(Bucket="new"):
        with raises_s3_error(409):
            write()
    for method, path in ("GET", "/data/first"), ("HEAD", "/data/first"), ("GET", "/data"):
        assert admin.send(method, path).status == 409
    assert a.cairn("object", "get", "data", "first", "-", "-a", ACCOUNT) == b"unsent"

    def reports_the_fence():
        # The new source learns of the fence with its next pass, and pauses for longer after a slow one.
        result = replication(b, "failover")
        assert "remote other is fenced" in result["steps"] and not result["problems"]

    eventually(reports_the_fence, 60)

    replication(a, "unfence", "--all")
    admin.s3.put_object(Bucket="data", Key="at both sites", Body=b"3")
    assert "both sites take writes" in replication(a, "start", "--all", "--to", "other", code=1)

    assert "3 objects queued" in str(replication(a, "accept", "--all", "--from", "other", "--plan")["steps"])
    replication(a, "accept", "--all", "--from", "other")
    catch_up(b)
    for site in a, b:
        assert at(site, admin).keys("data") == ["first", "moved", "second"]
        assert at(site, admin).read("data", "first") == b"1"
    status = replication(a, "status", "--all")
    data, unknown = status["saved"]
    assert status["saved_with_deletions"] == [data]
    assert a.cairn("object", "get", data, "first", "-", "-a", ".cairn") == b"unsent"
    assert a.cairn("object", "get", data, "at both sites", "-", "-a", ".cairn") == b"3"
    assert a.cairn("object", "get", unknown, "only here", "-", "-a", ".cairn") == b"2"


@pytest.mark.long
def test_a_bucket_that_is_created_during_the_fence_takes_no_writes(mirrored):
    a, b, admin = mirrored
    a.stop()
    replication(b, "failover")
    a.start()

    def create_until_fenced(writer):
        created = []
        with raises_s3_error(409):
            for number in itertools.count():
                admin.s3.create_bucket(Bucket=f"late-{writer}-{number}")
                created.append(f"late-{writer}-{number}")
        return created

    with ThreadPoolExecutor(4) as pool:
        created = sum(pool.map(create_until_fenced, range(4)), [])

    def is_settled():
        assert replication(a, "status", "--all")["settled"]

    eventually(is_settled, 60)
    for bucket in created:
        with raises_s3_error(409):
            admin.s3.put_object(Bucket=bucket, Key="x")


@pytest.mark.long
def test_a_bucket_that_the_fence_has_passed_over_is_fenced_later(mirrored):
    a, b, admin = mirrored
    a.cairn("worker", "set", "replication", "--pause", "1h")

    def is_paused():
        assert "paused" in str(replication(a, "status", "--all")["problems"])

    eventually(is_paused)
    admin.s3.create_bucket(Bucket="apart")
    a.cairn("replication", "accept", "apart", "--user", admin.name, "-a", ACCOUNT)
    replication(b, "failover")

    def is_settled():
        status = replication(a, "status", "--all")
        assert (status["role"], status["settled"]) == ("fenced", True)

    eventually(is_settled, 60)
    a.cairn("replication", "promote", "apart", "-a", ACCOUNT)

    def takes_no_writes():
        assert admin.send("PUT", "/apart/x", b"").status == 409

    eventually(takes_no_writes, 60)
    replication(a, "unfence", "--all")
    soon(lambda: admin.s3.put_object(Bucket="apart", Key="x"))


@pytest.mark.long
def test_a_fence_refuses_snapshots_and_is_lifted_also_after_a_flush(mirrored):
    a, b, admin = mirrored
    snapshot = ("bucket", "snapshot", "data", "copy", "-a", ACCOUNT)
    assert b"read-only replica" in b.cairn(*snapshot, code=6)
    assert "remote other is fenced" in replication(b, "failover")["steps"]
    assert b"is fenced" in a.cairn(*snapshot, code=6)
    replication(a, "stop", "--all")
    a.cairn("account", "flush", ACCOUNT)
    replication(a, "unfence", "--all")
    soon(lambda: admin.s3.put_object(Bucket="data", Key="x"))


@pytest.mark.long
def test_a_drill_stops_nothing_and_a_switch_survives_a_crash(mirrored):
    a, b, admin = mirrored
    replication(b, "failover", "--drill")
    at(b, admin).s3.put_object(Bucket="data", Key="test")
    assert "drill" in replication(a, "start", "--all", "--to", "other", code=1)
    admin.s3.put_object(Bucket="data", Key="real")
    replication(b, "accept", "--all", "--from", "other", "--discard")
    catch_up(a)
    assert at(b, admin).keys("data") == ["first", "real"]

    assert "run `cairn replication switch" in replication(a, "accept", "--all", "--from", "other", code=6)
    assert "timed out" in replication(a, "switch", "--wait", "0s", "--max-pause", "1m", code=1)
    a.kill()
    a.start()
    soon(lambda: at(b, admin).s3.put_object(Bucket="data", Key="at B"), 90)
    catch_up(b)
    assert admin.keys("data") == ["at B", "first", "real"]
    replication(b, *SWITCH)
    admin.s3.put_object(Bucket="data", Key="back at A")
    assert replication(a, "status", "--all")["saved"] == replication(b, "status", "--all")["saved"] == []


def test_a_restored_source_revives_no_key(mirrored):
    a, b, admin = mirrored
    a.back_up()
    a.cairn("key", "delete", admin.access_key)
    eventually(lambda: is_rejected(at(b, admin)))
    a.restore()
    assert "newer users or buckets" in replication(a, "start", "--all", "--to", "other", code=1)
    is_rejected(at(b, admin))

    replication(b, "accept", "--all", "--from", "other", "--discard")
    replication(a, "resume", "--all", "--discard")
    catch_up(a)
    assert soon(lambda: at(b, admin).keys("data")) == ["first"]


@pytest.mark.long
def test_a_remote_needs_tls_with_a_trusted_certificate(tmp_path):
    key_file = tmp_path / "sites.toml"
    with Store(tls=True) as a, Store(tls=True) as b:
        admin = a.user(f"{ACCOUNT}:admin")
        admin.s3.create_bucket(Bucket="data")
        plain = "remote", "add", "other", "http://b.example:9000", "--key-file", key_file, "--new-key"
        assert b"only for localhost" in a.cairn(*plain, code=2)
        add_remote(b, a, key_file, "--ca-file", a.certificate)
        replication(b, "accept", "--all", "--from", "other")
        add_remote(a, b, key_file, "--ca-file", a.certificate)
        assert "certificate" in replication(a, "start", "--all", "--to", "other", code=1)
        add_remote(a, b, key_file, "--ca-file", b.certificate)
        replication(a, "start", "--all", "--to", "other")
        assert at(b, admin).keys("data") == []
