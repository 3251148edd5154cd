"""What an account mirror must not undo, grant or destroy. The tests share two sites, and run in this order."""

import json

import pytest
from harness import eventually, raises_s3_error
from sites import two_sites
from test_account_mirror import ACCOUNT, at, catch_up, is_rejected, replication, set_up, soon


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


def put_policy(site, directory, name, *statements):
    file = directory / "policy.json"
    statements = [{"Effect": effect, "Action": action, "Resource": "*"} for effect, action in statements]
    file.write_text(json.dumps({"Version": "2012-10-17", "Statement": statements}))
    site.cairn("iam", "policy", "put", f"{ACCOUNT}:{name}", file)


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


def test_a_policy_that_the_replica_attached_keeps_only_its_deny(mirrored, tmp_path):
    a, b, *_ = mirrored
    user = a.user(f"{ACCOUNT}:reader", "reader")
    catch_up(a)
    put_policy(b, tmp_path, "mixed", ("Allow", "s3:*"), ("Deny", "s3:GetObject"))
    b.cairn("iam", "user", "set", user.name, "--attach", "mixed")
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
    assert "--keep-drill-changes" in replication(b, "failover", code=6)
    admin.s3.create_bucket(Bucket="own")
    replication(b, "accept", "--all", "--from", "other", "--discard")
    assert "another bucket own" in replication(a, "start", "--all", "--to", "other", code=1)
    assert own.read("own", "only here") == b"2"
    admin.s3.delete_bucket(Bucket="own")
    catch_up(a)
    assert at(b, admin).read("data", "first") == b"1"


def test_a_switch_sends_the_own_users_of_the_new_source_only_on_its_order(mirrored):
    a, b, _, own = mirrored
    replication(a, "switch", "--max-pause", "1m")
    assert "user own is this site's own" in str(catch_up(b)["notes"])
    is_rejected(at(a, own))
    replication(b, "start", "--all", "--to", "other")
    assert soon(lambda: at(a, own).keys("data")) == ["first"]
