"""A server whose clock was wrong for a moment, and is right again. libfaketime gives only the server that clock."""

import json
import shlex
import time
from datetime import UTC, datetime, timedelta

import boto3
import pytest
import requests
import swiftclient

from support.advice import follow
from support.clocks import wrong_clock
from support.console import SAME_ORIGIN
from support.store import Store, raises_s3_error, serving
from support.waiting import eventually, wait_until

pytestmark = pytest.mark.needs("faketime")

TEN_YEARS = timedelta(days=3650)
DAY = timedelta(days=1)
BACKUPS = ("object", "list", "backups", "--account", ".cairn")


def restart(store, error=None):
    """Restarts the server with a clock that is off by `error`, and returns a client of S3 for its new port."""
    store.stop()
    right = store.environment
    if error:
        store.environment = right | wrong_clock(error)
    store.start()
    store.environment = right
    return store.user().client()


def put(store, bucket, key, body, *options, **more):
    """Writes with the command line, which follows the server's clock. A server that has just started may be slow."""
    options = ("-a", "main", "--timeout", "50s", *options)
    return store.cairn("object", "put", "--create-bucket", bucket, key, "-", *options, input=body, **more)


def create_buckets(s3):
    for bucket in ("office", "mirrored", "copied"):
        s3.create_bucket(Bucket=bucket)
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.create_bucket(Bucket="vault", ObjectLockEnabledForBucket=True)
    s3.put_object_lock_configuration(Bucket="vault", ObjectLockConfiguration={
        "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}})


def expire(s3, bucket, *rules):
    rules = [{"ID": f"r{n}", "Status": "Enabled", "Filter": {}} | rule for n, rule in enumerate(rules)]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})


def versions(s3, bucket, prefix=""):
    return [one["Key"] for one in s3.list_object_versions(Bucket=bucket, Prefix=prefix).get("Versions", [])]


def assert_now(date):
    assert abs(date - datetime.now(UTC)) < timedelta(minutes=2)


def moment():
    """The present time, apart from the writes before and after it."""
    time.sleep(0.01)
    now = datetime.now(UTC).isoformat()
    time.sleep(0.01)
    return now


@pytest.fixture(scope="module")
def target(start):
    return start()


@pytest.fixture(scope="module")
def logins():
    """The console's `link` and Swift's `token` that `store` issued while it ran ahead."""
    return {}


@pytest.fixture(scope="module")
def store(start, target, logins, tmp_path_factory):
    """A server that ran ten years ahead, and has `target` as its remotes `mirror` and `copy`."""
    mirror = target.user()
    key_file = tmp_path_factory.mktemp("remote") / "b.toml"
    key_file.touch(0o600)
    key_file.write_text(f'key_id = "{mirror.access_key}"\nkey = "{mirror.secret_key}"\n')
    remotes = [f'[[s3.remote]]\nname = "{mode}"\nmode = "{mode}"\nurl = "{target.url}"\nkey_file = "{key_file}"\n'
               'accounts = ["main"]\n' for mode in ("mirror", "copy")]
    # The server polls for jobs ten times in each such day. A shorter day overloads a debug build on a busy machine.
    store = start("--lifecycle-day", "3s", settings="".join(remotes))
    s3 = store.user().s3
    create_buckets(s3)
    s3.put_object(Bucket="office", Key="report", Body=b"draft")
    s3.create_bucket(Bucket="logs")
    s3.put_object(Bucket="logs", Key="by-rule")
    expire(s3, "logs", {"Expiration": {"Days": 10_000}})
    store.user().swift.put_object("logs", "by-header", b"", headers={"x-delete-after": "3600"})
    store.cairn("worker", "run", "backup", "--wait", "1m")
    user = store.user()

    restart(store, TEN_YEARS)
    for key in ("report", "misdated", "old/a"):
        put(store, "office", key, b"from the future")
    for bucket in ("vault", "mirrored", "copied", "logs"):
        store.cairn("bucket", "set", bucket, "-a", "main", "--property", "touched=yes")
    logins["link"] = store.json("console")["link"]
    _, logins["token"] = swiftclient.get_auth(store.ready["swift"] + "/auth/v1.0", user.name, user.password)
    store.cairn("worker", "run", "backup", "--wait", "1m")
    restart(store)
    return store


@pytest.fixture
def s3(store):
    return store.user().client()


def test_nothing_has_expired_by_the_wrong_clock(s3):
    assert versions(s3, "logs") == ["by-header", "by-rule"]


def test_no_login_from_the_future_is_valid(store, logins):
    assert not requests.post(store.ready["console"] + "/enter", {"link": logins["link"]}, headers=SAME_ORIGIN,
                             allow_redirects=False, timeout=60).cookies
    account = store.ready["swift"] + "/v1/AUTH_main"
    assert store.fetch("HEAD", account, headers={"x-auth-token": logins["token"]}).status == 401


def test_new_things_have_the_right_date(store, s3):
    s3.put_object(Bucket="vault", Key="new")
    head = s3.head_object(Bucket="vault", Key="new")
    assert_now(head["LastModified"])
    assert_now(head["ObjectLockRetainUntilDate"] - DAY)
    s3.create_multipart_upload(Bucket="office", Key="parts")
    assert_now(s3.list_multipart_uploads(Bucket="office")["Uploads"][0]["Initiated"])
    s3.create_bucket(Bucket="fresh")
    assert_now(datetime.fromtimestamp(store.json("bucket", "show", "fresh", "-a", "main")["created"] / 1e6, UTC))


def test_a_rewind_finds_the_version_of_a_time_or_says_that_it_cannot(store, s3):
    def read(key):
        return s3.get_object(Bucket="office", Key=key)["Body"].read()

    s3.put_object(Bucket="office", Key="report", Body=b"figures")
    rewind = ("bucket", "rewind", "office", "-a", "main", "--to", moment(), "--apply", "--prefix")
    s3.put_object(Bucket="office", Key="report", Body=b"garbage")
    output = store.cairn(*rewind, "report").decode()
    assert read("report") == b"figures"
    store.cairn(*shlex.split(output.partition("Undo: cairn")[2]))
    assert read("report") == b"garbage"
    store.cairn(*rewind, "misdated", code=1)
    assert read("misdated") == b"from the future"


def test_lifecycle_rules_expire_new_objects_and_replaced_ones_from_the_future(s3):
    s3.put_object(Bucket="office", Key="old/a")
    expire(s3, "office", {"Filter": {"Prefix": "old/"}, "Expiration": {"Days": 1},
                          "NoncurrentVersionExpiration": {"NoncurrentDays": 1}})

    def check():
        assert versions(s3, "office", "old/") == []

    eventually(check, 90)


def test_backups_go_on_and_health_names_what_is_ahead(store):
    health = store.cairn("cluster", "health").decode()
    assert "ahead of the clock" in health
    assert "the last backup of the metadata is dated 36" in health
    # Until it is packed, an object from before the jump seems to have waited for years.
    eventually(lambda: store.cairn("cluster", "status", "--check"), 90)
    store.cairn("worker", "set", "backup", "--period", "5s")

    def check():
        names = [row["name"] for row in store.rows(*BACKUPS)]
        assert len(names) >= 2
        assert_now(datetime.fromisoformat(max(names)))

    eventually(check, 60)
    store.cairn("worker", "set", "backup", "--period", "1d")
    assert "the metadata was backed up" in store.cairn("cluster", "health").decode()


def test_a_mirror_gets_new_versions_and_is_complete_up_to_the_right_time(store, target, s3):
    target.cairn("replication", "accept", "mirrored", "-a", "main", "--user", "admin")
    store.cairn("replication", "start", "mirrored", "-a", "main", "--to", "mirror/mirrored")
    version = s3.put_object(Bucket="mirrored", Key="a", Body=b"new")["VersionId"]
    status = store.json("replication", "status", "mirrored", "-a", "main", "--wait", "30s")
    assert target.user().read("mirrored", "a", VersionId=version) == b"new"
    assert_now(datetime.fromisoformat(status["complete_up_to"]))
    assert_now(datetime.fromisoformat(status["contact"]))


def test_a_copy_gets_every_version(store, target, s3):
    theirs = target.user().s3
    theirs.create_bucket(Bucket="copied")
    theirs.put_bucket_versioning(Bucket="copied", VersioningConfiguration={"Status": "Enabled"})
    store.cairn("replication", "start", "copied", "-a", "main", "--to", "copy/copied")
    for bodies in ([b"1"], [b"2", b"3", b"4"]):
        for body in bodies:
            s3.put_object(Bucket="copied", Key="a", Body=body)
        store.cairn("replication", "status", "copied", "-a", "main", "--wait", "30s")
    assert versions(theirs, "copied") == ["a"] * 4


def test_an_archive_has_a_deletion_after_its_version(store):
    user = store.user()
    swift = swiftclient.Connection(store.ready["swift"] + "/auth/v1.0", user.name, user.password)
    swift.put_container("archive")
    swift.put_container("logs", headers={"x-history-location": "archive"})
    swift.put_object("logs", "archived", b"data")
    swift.delete_object("logs", "archived")
    assert [one["bytes"] for one in swift.get_container("archive")[1]] == [4, 0]


def test_a_deny_by_the_time_of_issue_binds_the_sessions_of_a_new_key(store, s3):
    user = store.user("main:later")
    place = {"endpoint_url": store.url, "region_name": "us-east-1"}
    sts = boto3.client("sts", aws_access_key_id=user.access_key, aws_secret_access_key=user.secret_key, **place)
    key = sts.get_session_token()["Credentials"]
    session = boto3.client("s3", aws_access_key_id=key["AccessKeyId"], aws_secret_access_key=key["SecretAccessKey"],
                           aws_session_token=key["SessionToken"], **place)
    session.list_objects_v2(Bucket="logs")
    soon = f"{datetime.now(UTC) + timedelta(minutes=1):%Y-%m-%dT%H:%M:%SZ}"
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::logs",
            "Condition": {"DateLessThan": {"aws:TokenIssueTime": soon}}}
    s3.put_bucket_policy(Bucket="logs", Policy=json.dumps({"Version": "2012-10-17", "Statement": [deny]}))
    with raises_s3_error(403):
        session.list_objects_v2(Bucket="logs")


def test_a_clock_that_was_behind_ends_nothing_early():
    with serving() as store:
        create_buckets(store.user().s3)
        restart(store, -TEN_YEARS)
        assert b"correct the clock" in put(store, "vault", "refused", b"", code=6)
        put(store, "office", "a", b"")
        s3 = restart(store)
        s3.put_object(Bucket="office", Key="z")
        # A pass visits the keys in order.
        past = {"Filter": {"Prefix": "z"}, "Expiration": {"Date": datetime(2020, 1, 1, tzinfo=UTC)}}
        expire(s3, "office", {"Expiration": {"Days": 30}}, past)

        def keys():
            return [one["Key"] for one in s3.list_objects_v2(Bucket="office").get("Contents", [])]

        wait_until("z has expired", lambda: "z" not in keys())
        assert keys() == ["a"]


def test_a_gap_counts_towards_retentions_and_lifecycle_rules_only_once_it_is_confirmed():
    """The server cannot know whether it was down for five days, or its clock is wrong."""
    store = Store()
    right = store.environment
    store.environment = right | wrong_clock(-5 * DAY)
    with store:
        store.environment = right
        store.cairn("bucket", "create", "vault", "-a", "main", "--lock", "--retention-mode", "compliance",
                    "--retention-days", "1")
        for bucket in "vault", "logs":
            put(store, bucket, "a", b"")
        version = str(store.json("object", "show", "vault", "a", "-a", "main")["version"])
        delete = ("object", "delete", "vault", "a", "-a", "main", "--version", version)
        # These steps are too small for a jump, and the last is 20 minutes after the gap.
        for minutes in -20, -10, 0:
            s3 = restart(store, timedelta(minutes=minutes))
            put(store, "logs", "z", b"")

        def apply_rules(days, remaining):
            # A pass visits the keys in order.
            past = {"Filter": {"Prefix": "z"}, "Expiration": {"Date": datetime(2020, 1, 1, tzinfo=UTC)}}
            expire(s3, "logs", {"Expiration": {"Days": days}}, past)
            wait_until("the others have expired", lambda: set(versions(s3, "logs")) <= set(remaining))
            assert versions(s3, "logs") == remaining

        apply_rules(1, ["a"])
        assert b"--confirm-clock" in store.cairn(*delete, code=4)
        assert b"--confirm-clock" in store.cairn("cluster", "health")
        follow(store, "clock_unconfirmed")
        assert b"--confirm-clock" not in store.cairn("cluster", "health")
        store.cairn(*delete)
        apply_rules(2, [])


def problem_kinds(store):
    return store.json("cluster", "status")["problem_kinds"]


def lock_for_a_day(s3):
    s3.create_bucket(Bucket="vault", ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket="vault", Key="a", ObjectLockMode="COMPLIANCE",
                  ObjectLockRetainUntilDate=datetime.now(UTC) + DAY)


def expire_after_a_day(s3):
    s3.create_bucket(Bucket="logs")
    s3.put_object(Bucket="logs", Key="a")
    expire(s3, "logs", {"Expiration": {"Days": 1}})


def abort_after_a_day(s3):
    s3.create_bucket(Bucket="parts")
    s3.create_multipart_upload(Bucket="parts", Key="a")
    expire(s3, "parts", {"AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}})


@pytest.mark.parametrize("prepare", [lock_for_a_day, expire_after_a_day, abort_after_a_day])
def test_status_fails_while_something_is_a_day_overdue(prepare):
    with serving() as store:
        prepare(store.user().s3)
        restart(store, 4 * DAY)
        wait_until("status names the problem", lambda: "clock_overdue" in problem_kinds(store))
        verdict, _, details = store.cairn("cluster", "status").partition(b"\n")
        assert b"CAIRN_TRUST_CLOCK" in verdict and b"CAIRN_TRUST_CLOCK" in details
        store.cairn("cluster", "status", "--check", code=1)

        def trust_clock():
            store.environment = store.environment | {"CAIRN_TRUST_CLOCK": "true"}
            restart(store, 4 * DAY)

        if prepare is lock_for_a_day:
            # The command checks the server's clock against its own.
            store.environment = store.environment | wrong_clock(4 * DAY)
            follow(store, "clock_overdue")
        else:
            follow(store, "clock_overdue", by_hand=trust_clock, says="CAIRN_TRUST_CLOCK=true", choose=None)
        assert b"--confirm-clock" not in store.cairn("cluster", "health")


def test_a_trusted_clock_ends_locks_and_runs_rules_after_a_downtime():
    with serving() as store:
        lock_for_a_day(store.user().s3)
        expire_after_a_day(store.user().s3)
        version = str(store.json("object", "show", "vault", "a", "-a", "main")["version"])
        delete = ("object", "delete", "vault", "a", "-a", "main", "--version", version)
        # Neither this downtime nor the next is long enough by itself.
        restart(store, timedelta(hours=20))
        store.cairn(*delete, code=4)

        store.environment = store.environment | {"CAIRN_TRUST_CLOCK": "true"}
        restart(store, timedelta(hours=30))
        eventually(lambda: store.cairn(*delete))
        restart(store, 3 * DAY)
        wait_until("the rule has run", lambda: not store.rows("object", "list", "logs", "-a", "main"))


def test_a_clock_that_was_hours_ahead_empties_no_vault_leaves_no_token_and_cannot_be_confirmed():
    with serving() as store:
        user = store.user()
        user.s3.create_bucket(Bucket="vault", ObjectLockEnabledForBucket=True)
        user.s3.put_object(Bucket="vault", Key="deed", ObjectLockMode="COMPLIANCE",
                           ObjectLockRetainUntilDate=datetime.now(UTC) + timedelta(minutes=30))
        restart(store, timedelta(hours=3))
        put(store, "office", "a", b"")
        assert store.json("bucket", "empty", "vault", "-a", "main", "--all-versions")["locked"] == 1
        assert b"correct the wrong one" in store.cairn("cluster", "set", "--confirm-clock", code=1)
        _, old = swiftclient.get_auth(store.ready["swift"] + "/auth/v1.0", user.name, user.password)
        restart(store)
        _, new = swiftclient.get_auth(store.ready["swift"] + "/auth/v1.0", user.name, user.password)
        account = store.ready["swift"] + "/v1/AUTH_main"
        assert [store.fetch("HEAD", account, headers={"x-auth-token": it}).status for it in (old, new)] == [401, 204]
        assert b"--confirm-clock" not in store.cairn("cluster", "health")


def test_a_backup_from_the_future_delays_no_other():
    with serving() as store:
        restart(store, TEN_YEARS)
        store.cairn("worker", "run", "backup", "--wait", "1m")
        restart(store)
        earlier = {row["name"] for row in store.rows(*BACKUPS)}
        store.cairn("worker", "set", "backup", "--period", "1s")

        def check():
            assert {row["name"] for row in store.rows(*BACKUPS)} - earlier

        eventually(check)
