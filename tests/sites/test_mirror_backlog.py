"""Changes that an account's source has not sent when it opens a bucket, deletes it, or is replaced."""

import datetime
import json

import pytest
from accounts import ACCOUNT, at, catch_up, put_policy, replication, set_up, soon

from support.data import content
from support.policies import BLOCK
from support.sites import lose_chunks, two_sites
from support.store import MIB
from support.waiting import eventually

pytestmark = pytest.mark.long


@pytest.fixture
def mirrored(tmp_path):
    with two_sites() as (a, b):
        a.cairn("account", "create", ACCOUNT)
        admin = a.user(f"{ACCOUNT}:admin")
        set_up(a, b, tmp_path / "sites.toml")
        yield a, b, admin


def set_policy(user, bucket, effect):
    statement = {"Effect": effect, "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    user.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))


def is_public(site, bucket, name):
    return site.anonymous.send("GET", f"/{bucket}/{name}").status == 200


def test_a_setting_that_opens_waits_for_the_earlier_changes_of_objects(mirrored):
    a, b, admin = mirrored
    s3, acl = admin.s3, {"ACL": "public-read"}
    a.cairn("kms", "create", f"{ACCOUNT}:missing")
    enforced = {"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}
    # For each bucket: the ACL of its objects, what keeps them private, and what makes them public.
    cases = {
        "block": (acl, lambda **it: s3.put_public_access_block(**it, PublicAccessBlockConfiguration=BLOCK),
                  s3.delete_public_access_block),
        "deny": (acl, lambda **_: set_policy(admin, "deny", "Deny"), s3.delete_bucket_policy),
        "ownership": (acl, lambda **it: s3.put_bucket_ownership_controls(**it, OwnershipControls=enforced),
                      s3.delete_bucket_ownership_controls),
        "allow": ({}, lambda **_: None, lambda **_: set_policy(admin, "allow", "Allow")),
    }
    for bucket, (grant, restrict, _) in cases.items():
        s3.create_bucket(Bucket=bucket)
        for name in "secret", "open":
            s3.put_object(Bucket=bucket, Key=name, Body=b"secret", **grant)
        restrict(Bucket=bucket)
    catch_up(a)
    for bucket, (_, _, lift) in cases.items():
        # B lacks the key, so it keeps the old object.
        s3.put_object(Bucket=bucket, Key="secret", ServerSideEncryption="aws:kms", SSEKMSKeyId="missing")
        lift(Bucket=bucket)

    def are_held():
        buckets = replication(a, "status", "--all")["buckets"]
        assert ["grant more access" in str(bucket["notes"]) for bucket in buckets] == [True] * len(cases)

    eventually(are_held, 60)
    assert not any(is_public(b, bucket, "secret") for bucket in cases)
    b.cairn("kms", "create", f"{ACCOUNT}:missing")
    catch_up(a)
    assert all(is_public(b, bucket, "open") for bucket in cases)

    # The deletion of a bucket drops its queue.
    a.cairn("worker", "set", "replication", "--pause", "1h")
    for bucket in "block", "allow":
        for name in "secret", "open":
            s3.delete_object(Bucket=bucket, Key=name)
        s3.delete_bucket(Bucket=bucket)
    later = a.user(f"{ACCOUNT}:later", "reader")
    a.cairn("worker", "set", "replication", "--resume")
    catch_up(a)
    assert not is_public(b, "block", "open") and not is_public(b, "allow", "open")
    assert soon(lambda: at(b, later).read("deny", "open")) == b"secret"
    assert [at(b, later).send("GET", path).status for path in ("/allow", "/allow/open")] == [403, 403]
    assert at(b, admin).read("allow", "open") == b"secret"
    assert "promote allow" in str(replication(b, "status", "--all")["notes"])

    # A new bucket of that name takes the replica over, and opens it again.
    s3.create_bucket(Bucket="allow")
    s3.put_object(Bucket="allow", Key="new", Body=b"new")
    replication(b, "accept", "--all", "--from", "other", "--discard")
    catch_up(a)
    assert soon(lambda: at(b, later).keys("allow")) == ["new"]


def test_new_rights_wait_for_earlier_changes_and_revocations_do_not(mirrored, tmp_path):
    a, b, admin = mirrored
    a.cairn("kms", "create", f"{ACCOUNT}:missing")
    admin.s3.create_bucket(Bucket="data")
    admin.s3.put_object(Bucket="data", Key="report", Body=b"secret")
    raised, attached, edited = (a.user(f"{ACCOUNT}:{name}", "member") for name in ("raised", "attached", "edited"))
    put_policy(a, tmp_path, "edited", ("Allow", "s3:ListBucket"))
    a.cairn("iam", "user", "set", edited.name, "--attach", "edited")
    catch_up(a)
    assert soon(lambda: at(b, edited).keys("data")) == ["report"]

    # B lacks the KMS key, so it keeps the old object.
    admin.s3.put_object(Bucket="data", Key="report", Body=b"redacted", ServerSideEncryption="aws:kms",
                        SSEKMSKeyId="missing")
    users = [a.user(f"{ACCOUNT}:new", "reader"), raised, attached, edited]
    a.cairn("user", "set", raised.name, "--role", "reader")
    put_policy(a, tmp_path, "read", ("Allow", "s3:GetObject"), ("Allow", "kms:Decrypt"))
    a.cairn("iam", "user", "set", attached.name, "--attach", "read")
    put_policy(a, tmp_path, "edited", ("Allow", "s3:GetObject"), ("Allow", "kms:Decrypt"))
    rotated = admin.with_new_key()

    def has_the_last_changes():
        assert at(b, edited).send("GET", "/data").status == 403
        assert at(b, rotated).send("GET", "/data/report").status == 200
        assert "new users and rights" in str(replication(a, "status", "--all")["notes"])

    eventually(has_the_last_changes, 60)
    assert [at(b, user).send("GET", "/data/report").status for user in users] == [403] * len(users)
    assert "not known to be complete" in replication(a, "status", "--all", "--wait", "5s", code=1)
    assert "policy edited has only the restrictions" in str(replication(b, "failover", "--plan")["steps"])
    b.cairn("kms", "create", f"{ACCOUNT}:missing")
    assert "new users and rights" not in str(catch_up(a)["notes"])
    for user in users:
        assert soon(lambda user=user: at(b, user).read("data", "report")) == b"redacted"


def test_a_mirror_that_starts_again_holds_new_users_until_it_has_caught_up(mirrored):
    a, b, admin = mirrored
    a.cairn("kms", "create", f"{ACCOUNT}:missing")
    admin.s3.create_bucket(Bucket="data")
    admin.s3.put_object(Bucket="data", Key="report", Body=b"secret")
    catch_up(a)
    replication(a, "stop", "--all")
    admin.s3.put_object(Bucket="data", Key="report", ServerSideEncryption="aws:kms", SSEKMSKeyId="missing")
    new = a.user(f"{ACCOUNT}:new", "reader")
    replication(b, "accept", "--all", "--from", "other", "--discard")
    assert "new users and rights" in str(replication(a, "start", "--all", "--to", "other")["notes"])
    assert at(b, new).send("GET", "/data/report").status == 403


def test_a_former_source_keeps_its_users_while_it_catches_up(mirrored):
    a, b, admin = mirrored
    admin.s3.create_bucket(Bucket="data")
    admin.s3.put_object(Bucket="data", Key="old", Body=b"old")
    catch_up(a)
    replication(b, "failover")
    b.cairn("kms", "create", f"{ACCOUNT}:missing")
    at(b, admin).s3.put_object(Bucket="data", Key="stuck", ServerSideEncryption="aws:kms", SSEKMSKeyId="missing")
    replication(a, "accept", "--all", "--from", "other")
    rotated = at(b, admin).with_new_key()
    # A user travels before its new keys.
    assert soon(lambda: at(a, rotated).read("data", "old"), 60) == b"old"
    assert admin.read("data", "old") == b"old"


def test_a_frozen_replica_loses_the_grants_that_its_source_takes_back(mirrored):
    a, b, admin = mirrored
    buckets = "closed", "deleted"
    for bucket in buckets:
        admin.s3.create_bucket(Bucket=bucket)
        admin.s3.put_object(Bucket=bucket, Key="kept", Body=b"kept")
        set_policy(admin, bucket, "Allow")
    catch_up(a)
    for bucket in buckets:
        assert is_public(b, bucket, "kept")
        b.cairn("bucket", "set", bucket, "--frozen", "-a", ACCOUNT)
    admin.s3.delete_bucket_policy(Bucket="closed")
    admin.s3.delete_object(Bucket="deleted", Key="kept")
    admin.s3.delete_bucket(Bucket="deleted")

    def are_private():
        assert not any(is_public(b, bucket, "kept") for bucket in buckets)

    eventually(are_private, 60)
    for bucket in buckets:
        assert at(b, admin).read(bucket, "kept") == b"kept"
        assert b.json("bucket", "show", bucket, "-a", ACCOUNT)["frozen"]


def test_unsent_locks_and_lost_data_do_not_prevent_the_switch_back(mirrored):
    a, b, admin = mirrored
    s3, user = admin.s3, a.user(f"{ACCOUNT}:leaver")
    until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=365)
    locked = {"Bucket": "locked", "ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": until}
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.create_bucket(Bucket="plain")
    for name in "replaced", "extended":
        s3.put_object(Bucket="locked", Key=name, Body=b"sent")
    catch_up(a)
    b.stop()
    s3.put_object(Bucket="plain", Key="damaged", Body=content(1, MIB))
    lose_chunks(a)
    s3.put_object(Bucket="plain", Key="intact", Body=b"intact")
    unsent = {name: s3.put_object(Key=name, Body=b"unsent", **locked)["VersionId"] for name in ("replaced", "new")}
    s3.put_object_retention(Bucket="locked", Key="extended", Retention={"Mode": "COMPLIANCE", "RetainUntilDate": until})
    s3.create_bucket(Bucket="late")
    a.cairn("user", "set", user.name, "--disable")
    a.kill()
    b.start()
    replication(b, "failover")
    a.start()

    accept = "accept", "--all", "--from", "other"

    def names_the_lost_version():
        # The command may time out before it has given its order, while the job of the killed server has the lease.
        replication(a, *accept, "--wait", "20s", code=1)
        assert "plain/damaged" in str(replication(a, "status", "--all")["problems"])

    eventually(names_the_lost_version, 90)
    assert "last change of user leaver" in str(replication(a, *accept, "--discard")["notes"])
    saved = replication(a, "status", "--all")["saved"]
    assert a.cairn("object", "get", saved[-1], "intact", "-", "-a", ".cairn") == b"intact"

    catch_up(b)
    result = replication(b, "verify", "locked")
    assert (result["equal"], result["extra"]) == (True, 3)
    replication(b, "switch", "--max-pause", "1m")
    assert "promote late" in str(catch_up(a)["notes"])
    for site in a, b:
        reader = at(site, admin)
        assert soon(lambda reader=reader: reader.keys("locked")) == ["extended", "replaced"]
        assert reader.read("locked", "replaced") == b"sent"
        assert {reader.read("locked", name, VersionId=version) for name, version in unsent.items()} == {b"unsent"}
        assert reader.s3.get_object_retention(Bucket="locked", Key="extended")["Retention"]["Mode"] == "COMPLIANCE"
    assert replication(a, "verify", "locked")["extra"] == 0
