"""The mirror of a single bucket: its replica is never more open, and a replaced source stops."""

import json
from datetime import UTC, datetime

import pytest

from support.build import released
from support.policies import BLOCK
from support.sites import BUCKET, two_sites
from support.store import raises_s3_error
from support.waiting import eventually

pytestmark = pytest.mark.long

OBJECTS = f"arn:aws:s3:::{BUCKET}/*"


def set_policy(site, *statements):
    policy = {"Version": "2012-10-17", "Statement": statements}
    site.admin.s3.put_bucket_policy(Bucket=BUCKET, Policy=json.dumps(policy))


def statement(effect, action, resource=OBJECTS):
    return {"Effect": effect, "Principal": "*", "Action": action, "Resource": resource}


def policy_of(site):
    return site.admin.s3.get_bucket_policy(Bucket=BUCKET)["Policy"]


def is_fenced(site):
    assert site.replication("status")["fenced"]


def test_restrictions_arrive_before_objects_and_grants_stay_behind(sites):
    a, b = sites
    a.admin.s3.put_object(Bucket=BUCKET, Key="once public", Body=b"secret", ACL="public-read")
    set_policy(a, statement("Allow", "s3:GetObject", f"arn:aws:s3:::{BUCKET}/open/*"))
    a.admin.s3.put_public_access_block(Bucket=BUCKET, PublicAccessBlockConfiguration=BLOCK)
    a.mirror_to(b)
    with raises_s3_error(403):
        b.anonymous.read(BUCKET, "once public")
    with raises_s3_error(404, "NoSuchBucketPolicy"):
        policy_of(b)
    with raises_s3_error(409):
        b.admin.s3.delete_public_access_block(Bucket=BUCKET)

    # The Deny binds the readers at B, but not the mirror. B's own Deny outlasts it.
    set_policy(b, statement("Deny", "s3:GetObject", f"arn:aws:s3:::{BUCKET}/own/*"))
    set_policy(a, statement("Deny", ["s3:GetObject", "s3:ReplicateObject"], f"arn:aws:s3:::{BUCKET}/hidden/*"))
    a.put("hidden/x")
    a.catch_up()
    assert b.admin.keys(BUCKET) == ["hidden/x", "once public"]
    with raises_s3_error(403):
        b.admin.read(BUCKET, "hidden/x")
    a.admin.s3.delete_bucket_policy(Bucket=BUCKET)
    a.catch_up()
    assert "hidden/" not in policy_of(b) and "own/" in policy_of(b)


def test_an_object_waits_for_its_kms_key(sites):
    a, b = sites
    a.cairn("kms", "create", "default:payroll")
    a.mirror_to(b)
    a.admin.s3.put_object(Bucket=BUCKET, Key="wages", Body=b"42", ServerSideEncryption="aws:kms", SSEKMSKeyId="payroll")

    def has_failed():
        assert "cairn kms create default:payroll" in str(a.rows("replication", "status", BUCKET, "--names"))

    eventually(has_failed)
    assert b.admin.keys(BUCKET) == []
    b.cairn("kms", "create", "default:payroll")
    a.catch_up()
    assert b.admin.s3.head_object(Bucket=BUCKET, Key="wages")["SSEKMSKeyId"].endswith("payroll")


def test_a_replaced_source_is_fenced_and_saves_its_last_writes(sites):
    a, b = sites
    a.put("old")
    a.mirror_to(b)
    b.replication("promote", "--drill")
    a.put("during the drill")
    assert a.replication("status", "--wait", "1m", code=1)["paused"] == "promoted"
    a.put("still taken")
    b.accept("--discard")
    a.replication("resume")
    a.catch_up()

    b.replication("promote")
    b.stop()
    a.put("unsent", b"earlier words")
    a.put("unsent", b"last words")
    a.admin.s3.delete_object(Bucket=BUCKET, Key="old")
    b.start()
    eventually(lambda: is_fenced(a), 90)
    with raises_s3_error(409) as response:
        a.put("refused")
    assert "fenced" in response["Error"]["Message"]
    with raises_s3_error(409):
        a.admin.read(BUCKET, "unsent")
    assert b"replication unfence" in a.cairn("bucket", "set", BUCKET, "--thaw", code=6)
    a.replication("unfence")
    assert a.admin.read(BUCKET, "unsent") == b"last words"
    a.put("after the fence")

    assert "--discard" in a.accept(code=6)
    b.mirror_to(a, "--save")
    assert a.versions() == b.versions()
    saved, = (row["name"] for row in a.rows("bucket", "list", "-a", ".cairn") if row["name"].startswith("unsent-"))
    assert {row["name"] for row in a.rows("object", "list", saved, "-a", ".cairn")} == {"unsent", "after the fence"}
    assert a.cairn("object", "get", saved, "unsent", "-", "-a", ".cairn") == b"last words"
    assert [row["name"] for row in a.rows("object", "list", saved, "-a", ".cairn", "--deleted")] == ["old"]


def test_a_deny_that_stops_the_operator_comes_with_advice(sites):
    a, b = sites
    b.accept()
    set_policy(a, statement("Deny", "s3:GetObject"))
    assert "exempt this user" in a.replication("start", "--to", "mirror", code=4)


@pytest.mark.needs("git")
@pytest.mark.parametrize("old", ["source", "replica"])
def test_the_other_site_may_run_the_last_release(old):
    release = str(released())
    with two_sites(binaries=(release, None) if old == "source" else (None, release)) as (a, b):
        a.put("object")
        a.admin.s3.put_public_access_block(Bucket=BUCKET, PublicAccessBlockConfiguration=BLOCK)
        a.mirror_to(b)
        assert a.contents() == b.contents()
        assert "upgrade its site" not in str(a.replication("status")["notes"])
        a.cairn("bucket", "set", BUCKET, "--frozen")
        b.replication("promote")
        b.put("from B")
        b.mirror_to(a)
        assert a.contents() == b.contents()


@pytest.mark.needs("git")
def test_a_rewind_does_not_trust_the_history_from_a_source_of_the_last_release():
    with two_sites(binaries=(str(released()), None)) as (a, b):
        a.mirror_to(b)
        then = datetime.now(UTC).isoformat()
        a.put("object")
        a.catch_up()
        complete_up_to = b.replication("promote")["complete_up_to"]
        b.cairn("bucket", "rewind", BUCKET, "--to", complete_up_to)
        assert b"--accept-loss" in b.cairn("bucket", "rewind", BUCKET, "--to", then, code=6)
        b.cairn("bucket", "rewind", BUCKET, "--to", then, "--accept-loss", "--apply")
        assert b.admin.keys(BUCKET) == []


def test_a_replica_with_its_own_default_encryption_takes_no_plain_text(sites):
    a, b = sites
    b.admin.s3.create_bucket(Bucket=BUCKET)
    b.admin.s3.put_bucket_encryption(Bucket=BUCKET, ServerSideEncryptionConfiguration={
        "Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]})
    a.mirror_to(b)
    a.admin.s3.put_object(Bucket=BUCKET, Key="encrypted", Body=b"1", ServerSideEncryption="AES256")
    a.put("scan")

    def has_failed():
        assert "only the replica has default encryption" in str(a.rows("replication", "status", BUCKET, "--names"))
        assert b.admin.keys(BUCKET) == ["encrypted"]

    eventually(has_failed)
    b.admin.s3.delete_bucket_encryption(Bucket=BUCKET)
    a.catch_up()
    assert b.admin.keys(BUCKET) == ["encrypted", "scan"]


def test_a_source_that_knows_of_the_promotion_takes_no_writes(sites):
    a, b = sites
    a.mirror_to(b)
    b.replication("promote")
    a.admin.send("PUT", f"/{BUCKET}/early")
    assert a.replication("status", "--wait", "1m", code=1)["paused"] == "promoted"

    def is_rejected():
        assert a.admin.send("PUT", f"/{BUCKET}/late").status == 409

    eventually(is_rejected, 10)


def test_an_existing_bucket_that_becomes_a_replica_publishes_no_blocked_object(sites):
    a, b = sites
    a.admin.s3.put_object(Bucket=BUCKET, Key="once public", Body=b"secret", ACL="public-read")
    a.admin.s3.put_public_access_block(Bucket=BUCKET, PublicAccessBlockConfiguration=BLOCK)
    b.admin.s3.create_bucket(Bucket=BUCKET)
    a.mirror_to(b)
    with raises_s3_error(403):
        b.anonymous.read(BUCKET, "once public")


def test_a_replica_at_a_restored_site_fences_its_source_too(sites):
    a, b = sites
    b.back_up()
    b.restore()
    a.mirror_to(b)
    b.replication("promote")
    a.put("unsent")
    eventually(lambda: is_fenced(a), 90)
