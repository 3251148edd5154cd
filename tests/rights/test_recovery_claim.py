"""The copies of `cairn recovery claim` are no more open than their originals."""

import json
import shutil
from pathlib import Path

import pytest

from support.data import content
from support.objects import Key, by_kms
from support.store import Store, raises_s3_error

DATA = content(1, 300_000)


@pytest.fixture(scope="module")
def store():
    """A restored store with one unclaimed object in each of three accounts."""
    with Store("--audit-file", "audit.jsonl") as store:
        # The Deny for the name of a deleted account must not bind the copies.
        for action in "create", "delete":
            store.cairn("account", action, "beta")
        for account in "acme", "beta", "guarded":
            store.user(f"{account}:admin").s3.create_bucket(Bucket=account)
        store.user("default:reader", "reader")
        deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::guarded/*"}
        store.user("guarded:admin").s3.put_bucket_policy(Bucket="guarded", Policy=json.dumps({"Statement": deny}))
        store.user("beta:bob", "reader")
        own = {"Effect": "Deny", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::beta/*"}
        store.cairn("iam", "policy", "put", "beta:not-beta", "-", input=json.dumps({"Statement": own}).encode())
        store.cairn("iam", "user", "set", "beta:bob", "--attach", "not-beta")
        store.cairn("kms", "create", "acme:payroll")
        store.cairn("backup", backup := f"{store.directory}/backup")
        for account, encryption in ("acme", by_kms("payroll")), ("beta", {}), ("guarded", {}):
            Key(store.user(f"{account}:admin").s3, account).put_object(Body=DATA, **encryption)
        store.stop()
        shutil.rmtree(f"{store.data}/meta")
        store.cairn("restore", backup, "--data", f"{store.data}/meta", "--address", store.ready["address"])
        store.environment["CAIRN_LISTEN"] = store.ready["address"]
        store.start()
        store.cairn("recovery", "show", "--wait", "1m")
        store.cairn("kms", "disable", "acme:payroll")
        yield store


def claim(store, bucket, *options):
    return store.json("recovery", "claim", bucket, "--secret-file", f"{store.data}/secret", *options)


def s3_of(store, name):
    """A new client, because the restart has changed the port."""
    return store.user(name).client()


def names(store, user, bucket):
    return [one["Key"] for one in s3_of(store, user).list_objects_v2(Bucket=bucket).get("Contents", [])]


def test_copies_keep_their_account_their_key_and_a_deny(store):
    claimed = claim(store, "found")
    assert (claimed["objects"], claimed["accounts"]) == (3, ["acme", "beta", "guarded"])
    assert Key(s3_of(store, "beta:admin"), "found", "beta/beta/key").read() == DATA
    copy = Key(s3_of(store, "acme:admin"), "found", "acme/acme/key")
    assert copy.head_object()["SSEKMSKeyId"] == "payroll"
    by_bucket_policy = Key(s3_of(store, "guarded:admin"), "found", "guarded/guarded/key")
    by_own_policy = Key(s3_of(store, "beta:bob"), "found", "beta/beta/key")
    for denied in copy, by_bucket_policy, by_own_policy:
        with raises_s3_error(403):
            denied.read()
    store.cairn("kms", "enable", "acme:payroll")
    for account in "acme", "guarded":
        assert store.cairn("object", "get", "-a", account, "found", f"{account}/{account}/key", "-") == DATA
    lines = map(json.loads, Path(store.directory, "audit.jsonl").read_text().splitlines())
    logged = {line["account"] for line in lines
              if (line["action"], line.get("bucket")) == ("cairn:ClaimRecovered", "found")}
    assert logged == set(claimed["accounts"])


def test_an_account_collects_all_but_the_objects_with_a_kms_key(store):
    assert claim(store, "all", "--account", "rescue")["accounts"] == ["acme", "rescue"]
    collected = [row["name"] for row in store.rows("object", "list", "-a", "rescue", "all")]
    assert collected == ["beta/beta/key", "guarded/guarded/key"]
    assert names(store, "acme:admin", "all") == ["acme/acme/key"]
