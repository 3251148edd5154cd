"""What an account mirror must not undo, grant or destroy. The tests share two sites, and run in this order."""

import json

import pytest
from accounts import ACCOUNT, at, catch_up, is_rejected, put_policy, replication, set_up, soon

from support.sites import two_sites
from support.store import raises_s3_error
from support.waiting import eventually


@pytest.fixture(scope="module")
def mirrored(tmp_path_factory):
    """B had the bucket `own` and the user `own` before it became a replica."""
    with two_sites() as (a, b):
        admin = a.user(f"{ACCOUNT}:admin")
        admin.s3.create_bucket(Bucket="data")
        admin.s3.put_object(Bucket="data", Key="first", Body=b"1")
        own = b.user(f"{ACCOUNT}:own")
        own.s3.create_bucket(Bucket="own")
        own.s3.put_object(Bucket="own", Key="only here", Body=b"2")
        set_up(a, b, tmp_path_factory.mktemp("key") / "sites.toml")
        catch_up(a)
        yield a, b, admin, own


def test_the_source_cannot_enable_a_key_that_the_replica_disabled(mirrored):
    a, b, *_ = mirrored
    user = a.user(f"{ACCOUNT}:leaked", "reader")
    catch_up(a)
    b.cairn("key", "set", user.access_key, "--disable")
    for option in "--disable", "--enable":
        a.cairn("key", "set", user.access_key, option)
        catch_up(a)
    assert soon(lambda: user.keys("data")) == ["first"]
    eventually(lambda: is_rejected(at(b, user)))


def test_the_replica_attaches_only_a_policy_without_an_allow(mirrored, tmp_path):
    a, b, *_ = mirrored
    user = a.user(f"{ACCOUNT}:reader", "reader")
    catch_up(a)
    put_policy(b, tmp_path, "mixed", ("Allow", "s3:*"), ("Deny", "s3:GetObject"))
    b.cairn("iam", "user", "set", user.name, "--attach", "mixed", code=6)
    put_policy(b, tmp_path, "denying", ("Deny", "s3:GetObject"))
    b.cairn("iam", "user", "set", user.name, "--attach", "denying")
    catch_up(a)

    def has_only_the_deny():
        assert at(b, user).send("PUT", "/own/written", b"").status == 403
        assert at(b, user).send("GET", "/data/first").status == 403
        assert at(b, user).send("GET", "/data").status == 200

    eventually(has_only_the_deny)


def test_a_replica_takes_no_new_bucket(mirrored):
    _, b, admin, _ = mirrored
    with raises_s3_error(409):
        at(b, admin).s3.create_bucket(Bucket="stray")


def test_a_drill_becomes_real_only_on_request_and_its_end_spares_other_buckets(mirrored):
    a, b, admin, own = mirrored
    replication(b, "failover", "--drill")
    at(b, admin).s3.delete_object(Bucket="data", Key="first")
    refusal = replication(b, "failover", code=6)
    assert "--keep-drill-changes" in refusal and "in up to 2 buckets since 20" in refusal
    assert "would make 2 buckets writable" in replication(b, "failover", "--keep-drill-changes", "--plan")["steps"]
    admin.s3.create_bucket(Bucket="own")
    replication(b, "accept", "--all", "--from", "other", "--discard")
    assert "another bucket own" in replication(a, "start", "--all", "--to", "other", code=1)
    assert own.read("own", "only here") == b"2"
    admin.s3.delete_bucket(Bucket="own")
    catch_up(a)
    assert at(b, admin).read("data", "first") == b"1"


def test_a_bucket_policy_grants_nothing_to_an_own_user_of_the_replica(mirrored):
    a, b, admin, _ = mirrored
    mirrored_user, local = a.user(f"{ACCOUNT}:invited", "member"), b.user(f"{ACCOUNT}:namesake", "member")
    a.user(local.name, "member")
    users = [f"arn:aws:iam::{ACCOUNT}:user/{name}" for name in ("invited", "namesake")]
    allow = {"Effect": "Allow", "Principal": {"AWS": users}, "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::data"}
    admin.s3.put_bucket_policy(Bucket="data", Policy=json.dumps({"Version": "2012-10-17", "Statement": [allow]}))
    a.cairn("user", "delete", local.name)
    assert "its own user namesake" in str(catch_up(a)["buckets"])
    assert soon(lambda: at(b, mirrored_user).keys("data")) == ["first"]
    is_rejected(local)


def test_a_switch_sends_what_is_the_new_sources_own_only_on_its_order(mirrored):
    a, b, admin, own = mirrored
    replication(a, "switch", "--max-pause", "1m")
    notes = str(catch_up(b)["notes"])
    assert "user own is this site's own" in notes and "bucket own is this site's own" in notes
    is_rejected(at(a, own))
    assert admin.send("GET", "/own").status == 404

    replication(b, "switch", "--max-pause", "1m")
    own.s3.put_object(Bucket="own", Key="still writable")
    replication(a, "switch", "--max-pause", "1m")
    replication(b, "start", "--all", "--to", "other")
    catch_up(b)
    assert soon(lambda: at(a, own).keys("own")) == ["only here", "still writable"]
