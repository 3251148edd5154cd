"""Declarations at a start: they undo no safeguard of an admin, and revoke what they revoke despite a conflict."""

import json
import pathlib
import subprocess
import tarfile
from datetime import timedelta

import pytest

from support.build import TREE
from support.clocks import wrong_clock
from support.store import Store, User, raises_s3_error
from support.temporary import FREE_PORTS
from support.waiting import eventually, eventually_true

SECRET = "first-secret"
READ = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}
NO_DELETES = {"Effect": "Deny", "Action": "s3:DeleteObject", "Resource": "*"}


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def for_all(effect, resource):
    return {"Effect": effect, "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{resource}"}


def reads(*keys):
    return policy(READ | {"Resource": [f"arn:aws:s3:::files/{key}" for key in keys]})


class Declaring(Store):
    def __init__(self, text, files=None, **variables):
        super().__init__("--apply", "store.toml")
        self.environment |= {"CAIRN_PARTITIONS": "1", "SECRET": SECRET} | variables
        self.declare(text, files)

    def declare(self, text, files=None):
        for name, data in ({"store.toml": text} | (files or {})).items():
            pathlib.Path(self.directory, name).write_text(data)

    def restart(self):
        assert self.stop() == 0
        self.start()

    def key(self, name, secret=SECRET):
        return User(self, access_key=name, secret_key=secret).s3

    def keys(self):
        return {row["access_key"]: row for row in self.rows("key", "list")}

    def anonymous_get(self, path):
        return self.fetch("GET", f"{self.url}/{path}").status

    def unapplied(self):
        status = self.json("cluster", "status")
        problems = zip(status["problem_kinds"], status["problems"], strict=True)
        return "".join(text for kind, text in problems if kind == "declarations_unapplied")


GUARDED = """
[account.default.bucket.files]
policy_file = "files.json"
quota = "1GB"
storage_policy = "SINGLE"
cors_file = "cors.json"
[account.default.bucket.blocked]
block_public_access = false
encryption = false
versioning = false
[account.default.bucket.locked]
lock = { mode = "governance", days = 1 }
[account.default.policy.read]
file = "read.json"
[account.default.user.loki]
base_role = "writer"
policies = ["read"]
keys.DISABLED = { secret.env = "SECRET", enabled = true }
keys.DELETED = { secret.env = "SECRET" }
keys.LIMITED = { secret.env = "SECRET", policy_file = false }
[account.default.user.gone]
base_role = "writer"
keys.GONE = { secret.env = "SECRET" }
"""


def test_a_start_keeps_the_safeguards_of_an_admin():
    files = {"files.json": policy(for_all("Allow", "files/*")), "read.json": policy(READ),
             "cors.json": '{"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}]}'}
    pair = {"CAIRN_S3_ACCESS_KEY": "app", "CAIRN_S3_SECRET_KEY": SECRET}
    with Declaring(GUARDED, files, **pair, CAIRN_S3_BUCKETS="assets:public,closed:public") as store:
        assert not store.unapplied()
        s3 = store.key("app")
        for bucket in ("assets", "files"):
            statements = json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"]
            s3.put_bucket_policy(Bucket=bucket, Policy=policy(*statements, for_all("Deny", f"{bucket}/private/*")))
            for key in ("open", "new/a", "private/a"):
                s3.put_object(Bucket=bucket, Key=key, Body=b"x")
        s3.put_object(Bucket="closed", Key="a", Body=b"x")
        s3.delete_bucket_policy(Bucket="closed")
        s3.put_public_access_block(Bucket="blocked", PublicAccessBlockConfiguration={"BlockPublicPolicy": True})
        s3.put_bucket_versioning(Bucket="blocked", VersioningConfiguration={"Status": "Enabled"})
        s3.put_bucket_encryption(Bucket="blocked", ServerSideEncryptionConfiguration={
            "Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]})
        retention = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 9}}}
        s3.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration=retention)
        # A second file stands for the admin's other changes.
        changes = pathlib.Path(store.directory, "admin.toml")
        changes.write_text("""
            [account.default]
            bucket.files = { quota = "1MB", storage_policy = "EC42", cors_file = false }
            policy.deny.file = "deny.json"
            user.gone.absent = true
            [account.default.user.loki]
            base_role = "reader"
            policies = ["deny"]
            keys = { DISABLED.enabled = false, DELETED.absent = true, LIMITED.policy_file = "read.json" }
        """)
        store.declare(GUARDED, {"deny.json": policy(NO_DELETES)})
        store.cairn("apply", changes)

        # A daemon with other declarations starts in between.
        store.declare("[account.other.bucket.other]\nquota = '1GB'")
        store.restart()
        store.declare(GUARDED)
        store.restart()
        s3 = store.key("app")
        assert store.cairn("apply", changes) == b"no changes\n"
        paths = ["assets/open", "assets/private/a", "files/open", "files/private/a", "closed/a"]
        assert [store.anonymous_get(path) for path in paths] == [200, 403, 200, 403, 403]
        assert s3.get_public_access_block(Bucket="blocked")["PublicAccessBlockConfiguration"]["BlockPublicPolicy"]
        assert s3.get_bucket_versioning(Bucket="blocked")["Status"] == "Enabled"
        assert s3.get_bucket_encryption(Bucket="blocked")["ServerSideEncryptionConfiguration"]["Rules"]
        assert s3.get_object_lock_configuration(Bucket="locked")["ObjectLockConfiguration"] == retention
        assert "the policy of bucket files has a Deny that is not declared" in store.unapplied()
        assert "declarations_unapplied" in [warning["kind"] for warning in store.json("cluster", "health")["warnings"]]

        # Changed declarations take rights away, and the Denies still stay. A new secret creates the deleted key.
        store.declare(GUARDED, {"files.json": policy(for_all("Allow", "files/new/*"), for_all("Allow", "files/p*"))})
        store.environment |= {"CAIRN_S3_BUCKETS": "assets", "SECRET": "second-secret"}
        store.restart()
        assert [store.anonymous_get(f"files/{key}") for key in ("open", "new/a", "private/a")] == [403, 200, 403]
        kept = json.loads(store.key("app").get_bucket_policy(Bucket="assets")["Policy"])["Statement"]
        assert kept == [for_all("Deny", "assets/private/*")]
        assert "DELETED" in store.keys()
        assert not store.keys()["DISABLED"]["enabled"]

        store.cairn("apply", pathlib.Path(store.directory, "store.toml"))

        def is_resolved():
            assert not store.unapplied()

        eventually(is_resolved, 70)


BEFORE = """
[account.shop.bucket.site]
public = true
[account.shop.bucket.files]
policy_file = "files.json"
block_public_access = false
[account.shop.policy.dev]
file = "dev.json"
[account.shop.policy.moved]
file = "moved.json"
[account.shop.user.dev]
base_role = "member"
policies = ["dev", "moved"]
keys.DEV.secret.env = "SECRET"
[account.shop.group.staff]
policies = ["AmazonS3ReadOnlyAccess"]
[account.shop.user.gone]
base_role = "admin"
keys.GONE.secret.env = "SECRET"
[account.shop.user.loki]
base_role = "admin"
groups = ["staff"]
keys.ADMIN.secret.env = "SECRET"
keys.DELETED.secret.env = "SECRET"
keys.ROTATED.secret.env = "SECRET"
keys.DISABLED = { secret.env = "SECRET", enabled = true }
"""

AFTER = """
[account.shop.bucket.site]
public = false
[account.shop.bucket.files]
policy_file = "files.json"
block_public_access = true
[account.shop.policy.dev]
file = "dev.json"
[account.shop.policy.moved]
file = "moved.json"
[account.shop.group.staff]
absent = true
[account.shop.user.gone]
absent = true
[account.shop.user.loki]
base_role = "reader"
groups = []
keys.DELETED.absent = true
keys.ROTATED.secret.env = "ROTATED"
keys.DISABLED.enabled = false
keys.ADDED.secret.env = "SECRET"
"""


def test_a_conflict_keeps_nothing_alive_that_is_revoked():
    files = {"files.json": policy(for_all("Allow", "files/*")), "dev.json": reads("a*", "b"), "moved.json": reads("c")}
    with Declaring(BEFORE, files, ROTATED="second-secret") as store:
        store.user("acme:alice").s3.create_bucket(Bucket="taken")
        for bucket in ("site", "files"):
            store.key("ADMIN").put_object(Bucket=bucket, Key="a", Body=b"x")
        for key in "bcde":
            store.key("ADMIN").put_object(Bucket="files", Key=key, Body=b"x")
        files = {"files.json": policy(for_all("Deny", "files/x")), "dev.json": reads("a", "d"),
                 "moved.json": reads("e")}
        store.declare(AFTER + "[account.shop.bucket.taken]", files)
        store.restart()
        # Only what the old and the new policies both allow is left.
        store.key("DEV").head_object(Bucket="files", Key="a")
        for key in "bcde":
            with raises_s3_error(403):
                store.key("DEV").head_object(Bucket="files", Key=key)
        assert not {"GONE", "DELETED", "ADDED"} & store.keys().keys()
        for name in ("ROTATED", "DISABLED"):
            with raises_s3_error(403):
                store.key(name).head_object(Bucket="site", Key="a")
        reader = store.key("ROTATED", "second-secret")
        reader.head_object(Bucket="site", Key="a")
        with raises_s3_error(403):
            reader.put_object(Bucket="site", Key="b")
        assert [store.anonymous_get(f"{bucket}/a") for bucket in ("site", "files")] == [403, 403]
        assert "account acme has a bucket named taken" in store.unapplied()
        store.cairn("cluster", "status", "--check", code=1)

        store.declare(AFTER)
        store.restart()
        store.key("DEV").head_object(Bucket="files", Key="e")

        # A start may loosen what the declarations themselves have set, even with a Deny.
        store.declare(AFTER.replace("enabled = false", "enabled = true").replace('"files.json"', "false"))
        store.restart()
        assert not store.unapplied()
        assert store.keys()["DISABLED"]["enabled"]
        assert store.cairn("apply", pathlib.Path(store.directory, "store.toml")) == b"no changes\n"


def banner(store):
    """Stops the server, and returns what another start prints without `--json`."""
    assert store.stop() == 0
    output = pathlib.Path(store.directory, "banner")
    with output.open("wb") as file, subprocess.Popen([store.binary, *store.command], stdout=file, cwd=store.directory,
                                                     env=FREE_PORTS | store.environment) as server:
        try:
            eventually_true(lambda: "list_buckets" in output.read_text(), 60)
        finally:
            server.terminate()
    return output.read_text()


@pytest.mark.parametrize("revocation", ["key delete app", "key set app --disable",
                                        "user set default:s3-admin --suspend"])
def test_the_banner_offers_no_revoked_key(revocation):
    with Declaring("", CAIRN_S3_ACCESS_KEY="app", CAIRN_S3_SECRET_KEY=SECRET) as store:
        assert "AWS_ACCESS_KEY_ID=app" in banner(store)
        store.start()
        store.cairn(*revocation.split())
        text = banner(store)
        assert "AWS_ACCESS_KEY_ID=app" not in text and "CAIRN_S3_ACCESS_KEY" not in text


def upgraded(text, **variables):
    """A server on a store of release 0.3, which has the users acme:reader and acme:denied."""
    store = Declaring(text, **variables)
    with tarfile.open(TREE / "tests/released/f114170-rights.tar.xz") as archive:
        archive.extractall(store.directory)
    pathlib.Path(store.directory, "store").rename(store.data)
    del store.environment["CAIRN_PARTITIONS"]
    return store


@pytest.mark.parametrize("user", ["reader]", 'reader]\npassword.env = "SECRET"', 'deleted]\nbase_role = "admin"'])
def test_the_first_start_after_an_upgrade_revives_no_key(user):
    with upgraded(f'[account.acme.user.{user}\nkeys.REVOKED.secret.env = "SECRET"\n') as store:
        assert "another secret" in store.unapplied()
        store.restart()
        assert "access key REVOKED was deleted" in store.unapplied()
        assert "REVOKED" not in store.keys()
        store.environment["SECRET"] = "second-secret"
        store.restart()
        assert "REVOKED" in store.keys()
        assert store.unapplied() == ""


@pytest.mark.needs("faketime")
def test_a_start_without_declarations_does_not_count_as_the_first_after_an_upgrade():
    with upgraded("") as store:
        store.declare('[account.acme.user.reader]\nkeys.REVOKED.secret.env = "SECRET"\n')
        store.environment |= wrong_clock(timedelta(days=30))
        store.restart()
        assert "another secret" in store.unapplied()
        assert "REVOKED" not in store.keys()


def test_a_secret_that_differs_at_an_upgrade_ends_with_the_stored_one():
    """Either of the two may be the revoked one."""
    keys = '[account.acme.user.admin]\nkeys.TESTACMEADMIN.secret.env = "SAME"\n'
    keys += '[account.acme.user.denied]\nkeys.TESTACMEDENIED.secret.env = "SECRET"\n'
    with upgraded(keys, SAME="test-secret-of-ACMEADMIN") as store:
        assert "both have ended" in store.unapplied()
        store.key("TESTACMEADMIN", "test-secret-of-ACMEADMIN").list_buckets()
        for secret in SECRET, "test-secret-of-ACMEDENIED":
            with raises_s3_error(403, "SignatureDoesNotMatch"):
                store.key("TESTACMEDENIED", secret).list_buckets()
