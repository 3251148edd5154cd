"""Only its source changes a mirrored account, and no change of roles loses or revives anything without an order."""

import hmac
import json
import os
import shutil
from datetime import UTC, datetime

import boto3
import pytest
import requests
from accounts import ACCOUNT, add_remote, at, catch_up, is_rejected, put_policy, replication, set_up, soon

from support.build import released
from support.sites import two_sites
from support.store import REGION, raises_s3_error
from support.waiting import eventually

ACCEPT = "accept", "--all", "--from", "other"
SWITCH = "switch", "--max-pause", "1m"
PUBLIC = json.dumps({"Version": "2012-10-17", "Statement": [
    {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::data/*"}]})


@pytest.fixture
def mirrored(sites, tmp_path):
    a, b = sites
    admin = a.user(f"{ACCOUNT}:admin")
    admin.s3.create_bucket(Bucket="data")
    admin.s3.put_object(Bucket="data", Key="first", Body=b"1")
    set_up(a, b, tmp_path / "sites.toml")
    catch_up(a)
    return a, b, admin


def saved(site, ending):
    [store] = [name for name in replication(site, "status", "--all")["saved"] if name.endswith(ending)]
    return store


def access_page(site, user):
    with requests.Session() as session:
        login = {"user": user.name, "key": user.password}
        session.post(f"{site.ready['console']}/login", login, headers={"Sec-Fetch-Site": "same-origin"})
        page = session.get(f"{site.ready['console']}/access").text
    assert "Your access keys" in page
    return page


def test_a_replica_takes_only_restrictions_and_names_them(mirrored):
    a, b, admin = mirrored
    user = a.user(f"{ACCOUNT}:app", "reader")
    catch_up(a)
    for grant in ("key", "create", user.name), ("user", "set", user.name, "--role", "admin"):
        assert b"source" in b.cairn(*grant, code=6)
    assert "failover" in replication(b, "promote", "data", code=6)
    with raises_s3_error(409):
        at(b, admin).s3.put_bucket_policy(Bucket="data", Policy=PUBLIC)

    b.cairn("user", "set", user.name, "--disable")
    a.cairn("user", "set", user.name, "--role", "writer")
    verdict = replication(a, "verify", "--all")
    assert verdict["equal"] and "at the replica's site, user app is suspended" in verdict["notes"]
    assert replication(b, "status", "--all")["local_changes"] == ["user app is suspended"]
    eventually(lambda: is_rejected(at(b, user)))
    warning = f"This site has a copy of account {ACCOUNT}."
    assert warning in access_page(b, admin) and warning not in access_page(a, admin)
    b.cairn("user", "set", user.name, "--enable")
    assert b.json("user", "show", user.name)["role"] == "writer"
    assert replication(b, "status", "--all")["local_changes"] == []


def test_a_suspended_account_is_suspended_at_both_sites(mirrored):
    a, b, admin = mirrored
    admin.s3.put_bucket_policy(Bucket="data", Policy=PUBLIC)
    a.cairn("account", "set", ACCOUNT, "--disable")
    catch_up(a)
    b.cairn("account", "set", ACCOUNT, "--enable", code=6)
    replication(a, *SWITCH)
    eventually(lambda: is_rejected(at(b, admin)))
    assert b.fetch("GET", f"{b.url}/data/first").status == 403
    b.cairn("account", "set", ACCOUNT, "--enable")
    catch_up(b)
    for site in a, b:
        assert soon(lambda site=site: at(site, admin).keys("data")) == ["first"]


def test_a_rebuilt_site_does_not_empty_the_survivor(mirrored, tmp_path):
    a, b, admin = mirrored
    a.kill()
    replication(b, "failover")
    shutil.rmtree(a.data)
    a.start()
    a.cairn("bucket", "create", "data", "-a", ACCOUNT)
    add_remote(a, b, tmp_path / "sites.toml")
    refusal = replication(b, *ACCEPT, code=6)
    assert "bucket data" in refusal and "user admin" in refusal

    # The replica checks again, because `accept` also works while the other site is away.
    a.stop()
    replication(b, *ACCEPT)
    a.start()
    assert "It would lose: user admin" in replication(a, "start", "--all", "--to", "other", code=1)
    replication(b, "failover")
    at(b, admin).s3.put_object(Bucket="data", Key="second")
    assert at(b, admin).keys("data") == ["first", "second"]


@pytest.mark.long
def test_a_restored_site_revives_no_key_by_a_failover(mirrored):
    a, b, admin = mirrored
    b.back_up()
    replication(a, *SWITCH)
    b.cairn("key", "delete", admin.access_key)
    later = b.user(f"{ACCOUNT}:later")
    catch_up(b)
    b.restore()
    replication(b, "failover")
    refusal = replication(b, "start", "--all", "--to", "other", code=1)
    assert "user later" in refusal and f"the deletion of access key {admin.access_key}" in refusal
    is_rejected(admin)
    assert at(a, later).keys("data") == ["first"]


@pytest.mark.long
def test_a_restored_site_revives_no_key_at_a_site_that_has_stopped_its_mirror(mirrored):
    a, b, admin = mirrored
    replication(a, *SWITCH)
    b.back_up()
    b.cairn("key", "delete", admin.access_key)
    catch_up(b)
    replication(a, "stop", "--all")
    b.restore()
    replication(a, *ACCEPT)
    refusal = replication(b, "start", "--all", "--to", "other", code=1)
    assert f"the deletion of access key {admin.access_key}" in refusal
    is_rejected(admin)


def test_a_failback_saves_unsent_settings_and_locks_and_brings_the_latest_settings(mirrored):
    a, b, admin = mirrored
    s3, leaver = admin.s3, a.user(f"{ACCOUNT}:leaver")
    rule = {"ID": "old", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 10}}
    s3.put_bucket_lifecycle_configuration(Bucket="data", LifecycleConfiguration={"Rules": [rule]})
    a.cairn("bucket", "set", "data", "--policy", "SINGLE", "--quota", "10MiB", "-a", ACCOUNT)
    s3.create_bucket(Bucket="books", ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket="books", Key="evidence", Body=b"2")
    catch_up(a)
    b.stop()
    s3.delete_bucket_lifecycle(Bucket="data")
    s3.put_object_legal_hold(Bucket="books", Key="evidence", LegalHold={"Status": "ON"})
    a.kill()
    b.start()
    assert "lifecycle rules of 1 bucket" in str(replication(b, "failover")["steps"])
    # This stands for the rule.
    at(b, admin).s3.delete_object(Bucket="data", Key="first")
    b.cairn("bucket", "set", "data", "--policy", "EC42", "--quota", "1GiB", "-a", ACCOUNT)
    b.cairn("key", "delete", leaver.access_key)
    a.start()
    eventually(lambda: is_rejected(leaver), 90)

    accepted = replication(a, *ACCEPT)
    assert "the settings of bucket data" in str(accepted["notes"])
    assert accepted["saved_with_locks"] == [saved(a, "-books")]
    replication(b, *SWITCH)
    assert a.cairn("object", "get", saved(a, "-data"), "first", "-", "-a", ".cairn") == b"1"
    assert b"SINGLE" in a.cairn("object", "get", saved(a, ".settings"), "buckets/data/bucket", "-", "-a", ".cairn")
    shown = a.json("bucket", "show", "data", "-a", ACCOUNT)
    assert (shown["policy"], shown["quota"]) == ("EC42", 1 << 30)


def test_a_bucket_that_is_created_again_is_mirrored_and_its_old_replica_is_saved(mirrored):
    a, b, admin = mirrored
    b.stop()
    admin.s3.delete_object(Bucket="data", Key="first")
    admin.s3.delete_bucket(Bucket="data")
    admin.s3.create_bucket(Bucket="data")
    admin.s3.put_object(Bucket="data", Key="new", Body=b"2")
    b.start()
    catch_up(a)
    assert soon(lambda: at(b, admin).keys("data")) == ["new"]
    assert b.cairn("object", "get", saved(b, "-data"), "first", "-", "-a", ".cairn") == b"1"
    assert replication(b, "status", "--all")["local_changes"] == []


def test_a_proof_asks_what_a_client_would_get(mirrored):
    a, b, admin = mirrored
    for site in a, b:
        site.cairn("kms", "create", f"{ACCOUNT}:key")
    admin.s3.put_object(Bucket="data", Key="secret", Body=b"2", ServerSideEncryption="aws:kms", SSEKMSKeyId="key")
    assert replication(a, "verify", "--all", "--read-data")["equal"]
    b.cairn("kms", "disable", f"{ACCOUNT}:key")
    assert "is disabled" in replication(a, "switch", "--plan", code=1)
    eventually(lambda: a.cairn("replication", "verify", "data", "--read-data", "-a", ACCOUNT, code=1))
    b.cairn("kms", "enable", f"{ACCOUNT}:key")

    b.user("other:admin").s3.create_bucket(Bucket="assets")
    admin.s3.create_bucket(Bucket="assets")
    assert "another account has the bucket name assets" in str(catch_up(a)["notes"])
    admin.s3.put_bucket_policy(Bucket="assets", Policy=PUBLIC.replace("data", "assets"))
    assert "bucket name assets" in replication(a, *SWITCH, code=1)


@pytest.mark.long
def test_a_replica_that_has_lost_its_secret_gets_its_keys_and_objects_again(mirrored, tmp_path):
    a, b, admin = mirrored
    # No sample of the first versions finds the loss.
    for number in range(25):
        admin.s3.put_object(Bucket="data", Key=f"plain-{number}", Body=b"1")
    admin.s3.put_object(Bucket="data", Key="secret", Body=b"2" * 300_000, ServerSideEncryption="AES256")
    catch_up(a)
    b.stop()
    os.remove(secret := f"{b.data}/secret")
    b.cairn("secret", "new", secret)
    b.start()
    b.cairn("secret", "reset", secret, "--lose-keys")
    add_remote(b, a, tmp_path / "sites.toml")
    catch_up(a)
    a.stop()
    assert soon(lambda: at(b, admin).read("data", "secret")) == b"2" * 300_000


@pytest.mark.long
def test_a_wait_needs_an_answer_of_a_replica_that_still_has_everything(mirrored):
    a, b, admin = mirrored
    b.back_up()
    admin.s3.put_object(Bucket="data", Key="second")
    catch_up(a)
    b.restore()
    catch_up(a)
    assert at(b, admin).keys("data") == ["first", "second"]
    b.stop()
    a.cairn("replication", "status", "data", "--wait", "3s", "-a", ACCOUNT, code=1)


@pytest.mark.long
def test_a_rewind_knows_neither_a_drill_nor_less_than_the_source(mirrored):
    a, b, admin = mirrored
    a.cairn("bucket", "create", "books", "--lock", "--retention-mode", "compliance", "--retention-days", "1",
            "-a", ACCOUNT)
    a.cairn("bucket", "create", "notes", "--versioning", "unlimited", "-a", ACCOUNT)
    admin.s3.put_object(Bucket="books", Key="page", Body=b"real")
    admin.s3.put_object(Bucket="notes", Key="page", Body=b"old")
    catch_up(a)
    replication(b, "failover", "--drill")
    s3 = at(b, admin).s3
    soon(lambda: s3.put_object(Bucket="books", Key="page", Body=b"drill"))
    version = admin.s3.put_object(Bucket="notes", Key="page", Body=b"good")["VersionId"]
    good = datetime.now(UTC).strftime("%FT%T.%fZ")
    admin.s3.put_object(Bucket="notes", Key="page", Body=b"garbage")
    admin.s3.delete_object(Bucket="notes", Key="page", VersionId=version)
    replication(b, *ACCEPT, "--discard")
    catch_up(a)
    replication(a, *SWITCH)

    s3.delete_object(Bucket="books", Key="page", VersionId=s3.delete_object(Bucket="books", Key="page")["VersionId"])
    assert at(b, admin).read("books", "page") == b"real"
    b.cairn("bucket", "rewind", "notes", "--apply", "--to", good, "-a", ACCOUNT, code=6)


def test_a_replica_knows_of_a_restore_that_it_has_not_seen(mirrored):
    a, b, admin = mirrored
    a.cairn("bucket", "create", "notes", "--versioning", "unlimited", "-a", ACCOUNT)
    version = admin.s3.put_object(Bucket="notes", Key="page", Body=b"good")["VersionId"]
    admin.s3.put_object(Bucket="notes", Key="page", Body=b"mistake")
    catch_up(a)
    b.stop()
    a.cairn("object", "make-current", "notes", "page", "--version", version, "-a", ACCOUNT)
    good = a.json("bucket", "show", "notes", "-a", ACCOUNT)["modified"]
    admin.s3.put_object(Bucket="notes", Key="page", Body=b"garbage")
    b.start()
    catch_up(a)
    replication(a, *SWITCH)
    b.cairn("bucket", "rewind", "notes", "--apply", "--to", good, "-a", ACCOUNT)
    assert at(b, admin).read("notes", "page") == b"good"


def test_a_former_source_forgets_a_restore_that_it_never_sent(mirrored):
    a, b, admin = mirrored
    a.cairn("bucket", "create", "notes", "--versioning", "unlimited", "-a", ACCOUNT)
    version = admin.s3.put_object(Bucket="notes", Key="page", Body=b"old")["VersionId"]
    admin.s3.put_object(Bucket="notes", Key="page", Body=b"good")
    catch_up(a)
    b.stop()
    a.cairn("object", "make-current", "notes", "page", "--version", version, "-a", ACCOUNT)
    a.stop()
    b.start()
    replication(b, "failover")
    at(b, admin).s3.put_object(Bucket="notes", Key="other")
    good = b.json("bucket", "show", "notes", "-a", ACCOUNT)["modified"]
    at(b, admin).s3.put_object(Bucket="notes", Key="page", Body=b"garbage")
    a.start()
    replication(a, *ACCEPT)
    catch_up(b)
    replication(b, *SWITCH)
    a.cairn("bucket", "rewind", "notes", "--apply", "--to", good, "-a", ACCOUNT)
    assert admin.read("notes", "page") == b"good"


def test_a_user_that_both_sites_declare_with_one_key_is_mirrored(sites, tmp_path):
    a, b = sites
    secret = tmp_path / "secret"
    secret.touch(0o600)
    secret.write_text("the-same-at-both-sites")
    for site in a, b:
        site.cairn("account", "create", ACCOUNT)
        site.cairn("user", "create", f"{ACCOUNT}:root", "--role", "admin")
        site.cairn("key", "create", f"{ACCOUNT}:root", "--access-key", "ROOT", "--secret-key-file", secret)
    set_up(a, b, tmp_path / "sites.toml")
    a.cairn("user", "set", f"{ACCOUNT}:root", "--role", "reader")
    catch_up(a)
    assert b.json("user", "show", f"{ACCOUNT}:root")["role"] == "reader"


@pytest.mark.long
@pytest.mark.needs("git")
@pytest.mark.parametrize("old", ["source", "replica"])
def test_an_account_is_switched_to_and_from_the_last_release(old, tmp_path):
    release = str(released())
    with two_sites(binaries=(release, None) if old == "source" else (None, release)) as (a, b):
        admin = a.user(f"{ACCOUNT}:admin")
        admin.s3.create_bucket(Bucket="data")
        set_up(a, b, tmp_path / "sites.toml")
        catch_up(a)
        replication(a, *SWITCH)
        later = b.user(f"{ACCOUNT}:later")
        later.s3.put_object(Bucket="data", Key="from B")
        catch_up(b)
        replication(a, "failover")
        replication(b, *ACCEPT)
        catch_up(a)
        assert soon(lambda: at(a, later).keys("data")) == at(b, admin).keys("data") == ["from B"]


def test_a_drill_leaves_no_change_of_users_and_no_default_retention(mirrored):
    a, b, admin = mirrored
    users = deleted, demoted, restricted = [a.user(f"{ACCOUNT}:{name}", "writer") for name in ("one", "two", "three")]
    catch_up(a)
    b.cairn("user", "set", restricted.name, "--disable")
    b.cairn("bucket", "set", "data", "--versioning", "unlimited", "--lock", "-a", ACCOUNT, code=6)
    replication(b, "failover", "--drill")
    b.cairn("user", "delete", deleted.name)
    b.cairn("user", "set", demoted.name, "--role", "reader", "--new-key")
    b.cairn("user", "set", restricted.name, "--role", "admin")
    b.cairn("bucket", "set", "data", "--versioning", "unlimited", "-a", ACCOUNT)
    b.cairn("bucket", "set", "data", "--lock", "--retention-mode", "compliance", "--retention-days", "1", "-a", ACCOUNT)
    replication(b, *ACCEPT, "--discard")
    admin.s3.put_object(Bucket="data", Key="first", Body=b"2")
    assert replication(a, "verify", "--all")["equal"]
    changes = replication(b, "status", "--all")["local_changes"]
    assert changes == ["user three is suspended", "bucket data has object lock, and so keeps versions"]
    assert [b.json("user", "show", user.name)["role"] for user in users] == ["writer"] * 3
    assert soon(lambda: at(b, deleted).read("data", "first")) == b"2"
    assert "Rule" not in at(b, admin).s3.get_object_lock_configuration(Bucket="data")["ObjectLockConfiguration"]

    b.cairn("account", "set", ACCOUNT, "--disable")
    assert "has suspended the account" in replication(a, *SWITCH, code=1)


@pytest.mark.long
def test_a_mirror_that_starts_again_the_other_way_names_and_saves_the_changes_in_between(mirrored):
    a, b, admin = mirrored
    for site in a, b:
        replication(site, "stop", "--all")
    replication(b, "promote", "data")
    admin.s3.delete_object(Bucket="data", Key="first")
    a.cairn("user", "set", admin.name, "--role", "writer")
    a.cairn("account", "set", ACCOUNT, "--property", "temp-url-key=new")
    assert "the last change of user admin" in str(replication(a, *ACCEPT)["notes"])
    assert "changes that were never sent" in str(replication(b, "start", "--all", "--to", "other")["notes"])
    assert "the account's properties" in str(replication(a, "status", "--all")["notes"])
    for name, text in ("identities/user-admin", b"writer"), ("properties", b"new"):
        assert text in a.cairn("object", "get", saved(a, ".settings"), name, "-", "-a", ".cairn")


def test_a_mirrored_user_gets_no_password_at_the_replica(mirrored, tmp_path):
    a, b, admin = mirrored
    put_policy(a, tmp_path, "all", ("Allow", "*"))
    a.cairn("iam", "user", "set", admin.name, "--attach", "all")
    catch_up(a)
    iam = boto3.client("iam", endpoint_url=b.url, region_name=REGION, aws_access_key_id=admin.access_key,
                       aws_secret_access_key=admin.secret_key)
    soon(lambda: iam.get_user(UserName="admin"))
    with raises_s3_error(409):
        iam.create_login_profile(UserName="admin", Password="Another-pass-1234")


def temp_url(site, key, path=f"/v1/AUTH_{ACCOUNT}/data/first", expires=4_000_000_000):
    signature = hmac.new(key.encode(), f"GET\n{expires}\n{path}".encode(), "sha256").hexdigest()
    return site.fetch("GET", f"{site.ready['swift']}{path}?temp_url_sig={signature}&temp_url_expires={expires}").status


def test_a_fenced_site_drops_the_grants_that_its_successor_revokes(mirrored):
    a, b, admin = mirrored
    buckets = "data", "deleted", "kept"
    for bucket in buckets[1:]:
        admin.s3.create_bucket(Bucket=bucket)
        admin.s3.put_object(Bucket=bucket, Key="first", Body=b"1")
    for bucket in buckets:
        admin.s3.put_bucket_policy(Bucket=bucket, Policy=PUBLIC.replace("data", bucket))
    a.cairn("account", "set", ACCOUNT, "--property", "temp-url-key=of-account")
    a.cairn("bucket", "set", "data", "-a", ACCOUNT, "--property", "temp-url-key=of-bucket")
    catch_up(a)
    assert "remote other is fenced" in str(replication(b, "failover"))

    def grants():
        policies = [admin.send("GET", f"/{bucket}?policy").status == 200 for bucket in buckets]
        return policies + [temp_url(a, key) != 401 for key in ("of-account", "of-bucket")]

    assert grants() == [True] * 5
    assert (a.fetch("GET", f"{a.url}/kept/first").status, temp_url(a, "of-bucket")) == (409, 409)
    successor = at(b, admin).s3
    soon(lambda: successor.delete_bucket_policy(Bucket="data"))
    successor.delete_object(Bucket="deleted", Key="first")
    successor.delete_bucket(Bucket="deleted")
    b.cairn("account", "set", ACCOUNT, "--property", "temp-url-key=new")
    b.cairn("bucket", "set", "data", "-a", ACCOUNT, "--property", "temp-url-key=new")

    def are_revoked():
        assert grants() == [False, False, True, False, False]

    eventually(are_revoked)
    assert temp_url(a, "new") == 401, "a fenced site gains no grant"

    # The revocations count neither as unsent changes nor as this site's own restrictions.
    assert "settings of bucket" not in str(replication(a, *ACCEPT))
    assert replication(b, "verify", "--all")["equal"]
    status = replication(a, "status", "--all")
    assert status["local_changes"] == [] and not [name for name in status["saved"] if name.endswith("data")]
    assert temp_url(a, "new") == 200


@pytest.mark.long
def test_a_site_that_is_restored_from_before_a_switch_gets_the_revocations_since_then(mirrored):
    a, b, admin = mirrored
    user = a.user(f"{ACCOUNT}:app", "reader")
    catch_up(a)
    a.back_up()
    replication(a, *SWITCH)
    b.cairn("user", "delete", user.name)
    catch_up(b)
    a.restore()
    eventually(lambda: is_rejected(user))
    assert replication(a, "status", "--all")["role"] == "fenced"
    assert admin.send("GET", "/data/first").status == 409


@pytest.mark.long
def test_two_replicas_name_the_site_with_the_newer_state(mirrored):
    a, b, admin = mirrored
    b.back_up()
    replication(a, *SWITCH)
    catch_up(b)
    b.restore()
    assert "failover --plan" in replication(a, "status", "--all", "--wait", "5s", code=6)
    assert "here, because this site has the newer state" in str(replication(a, "failover", "--plan"))
    assert "at remote other, because" in str(replication(b, "failover", "--plan"))
    assert "both sites are replicas" in str(a.json("cluster", "health", "--wait", "60s")["warnings"])
