"""`cairn bucket rewind --key` reverts what one access key did, and keeps all other writes."""

import os
import re
import shlex
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.data import content
from support.issuer import client
from support.objects import put_in_parts, version_ids
from support.store import MIB, Store, User

OBJECTS = 10_000 if os.environ.get("CAIRN_TEST_FULL") else 60
TAGS = {"TagSet": [{"Key": "expire", "Value": "now"}]}


class Bucket:
    """A versioned bucket. `good` and `leaked` are two keys of one user."""

    def __init__(self, store, user):
        self.store = store
        self.good = user
        self.leaked = user.with_new_key()
        self.name = user.bucket()
        user.s3.put_bucket_versioning(Bucket=self.name, VersioningConfiguration={"Status": "Enabled"})

    def now(self):
        return self.store.json("bucket", "show", self.name, "-a", "main")["modified"]

    def put(self, user, key, body):
        return user.s3.put_object(Bucket=self.name, Key=key, Body=body)["VersionId"]

    def delete(self, user, key, **options):
        user.s3.delete_object(Bucket=self.name, Key=key, **options)

    def tag(self, user, key, **options):
        user.s3.put_object_tagging(Bucket=self.name, Key=key, Tagging=TAGS, **options)

    def command(self, to):
        return "bucket", "rewind", self.name, "-a", "main", "--to", to, "--key", self.leaked.access_key

    def rewind(self, to, *options):
        return self.store.json(*self.command(to), *options)

    def contents(self):
        pages = self.good.s3.get_paginator("list_objects_v2").paginate(Bucket=self.name)
        keys = [one["Key"] for page in pages for one in page.get("Contents", [])]
        return {key: self.good.read(self.name, key) for key in keys}


@pytest.fixture
def bucket(store):
    return Bucket(store, store.user("main:rewinder"))


def counts(report):
    outcomes = "restored", "marked", "unchanged", "skipped", "kept", "failed"
    assert report["scanned"] == sum(report[name] for name in outcomes)
    return {name: report[name] for name in (*outcomes, "matched", "edited", "unattributed") if report[name]}


def test_a_keys_changes_are_reverted_while_another_key_keeps_writing(bucket):
    names = [f"{number:05}" for number in range(OBJECTS)]
    expected = {name: name.encode() for name in names}
    is_done = threading.Event()

    def damage(name):
        if int(name) % 3 != 0:
            bucket.put(bucket.leaked, name, b"bad")
        if int(name) % 3 != 1:
            bucket.delete(bucket.leaked, name)

    def keep_writing():
        # Half of the objects are left to the rewind alone.
        shared = names[::2]
        turn = 0
        while not is_done.is_set():
            turn += 1
            for name in shared[turn * 7 % len(shared)], f"new-{turn % len(shared)}":
                if turn % 11 == 0:
                    bucket.delete(bucket.good, name)
                    expected.pop(name, None)
                else:
                    expected[name] = f"turn {turn}".encode()
                    bucket.put(bucket.good, name, expected[name])
        return turn

    bucket.leaked.s3.head_bucket(Bucket=bucket.name)
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda name: bucket.put(bucket.good, name, expected[name]), names))
        then = bucket.now()
        writing = pool.submit(keep_writing)
        try:
            list(pool.map(damage, names))
            report = bucket.rewind(then, "--apply")
        finally:
            is_done.set()
        assert writing.result() > 0
    assert counts(report)["matched"] == OBJECTS and report["restored"] >= OBJECTS // 2
    assert bucket.contents() == expected


def test_only_the_keys_last_changes_are_reverted_and_a_second_run_changes_nothing(store, bucket):
    # Each name spells its writes: K is the leaked key, G the good one, and a small letter a deletion.
    names = "G", "GK", "Gk", "K", "KG", "KGK", "Kg", "gK", "kK"
    for name in names:
        bucket.put(bucket.leaked, name, b"old")
    then = bucket.now()
    for name in names:
        for step in name:
            user = bucket.leaked if step in "Kk" else bucket.good
            if step.isupper():
                bucket.put(user, name, step.encode())
            else:
                bucket.delete(user, name)
    plan = bucket.rewind(then)
    assert counts(plan) == {"restored": 5, "marked": 1, "kept": 2, "unchanged": 1, "matched": 8}
    writer = f"{bucket.good.name} (key {bucket.good.access_key})"
    assert plan["kept_objects"] == [{"object": name, "writer": writer} for name in ("KG", "Kg")]

    printed = store.cairn(*bucket.command(then)).decode().partition("Apply: cairn")[2]
    output = store.cairn(*shlex.split(printed)).decode()
    assert re.search(rf"^KG +{re.escape(writer)}$", output, re.MULTILINE) and "Undo:" not in output
    assert "with a password" in output and "irreversible" not in output
    assert bucket.contents() == dict.fromkeys(["G", "GK", "Gk", "KG", "KGK"], b"G") | {"K": b"old", "kK": b"old"}
    versions = version_ids(bucket.good.s3, bucket.name)
    assert counts(bucket.rewind(then, "--apply")) == {"kept": 2, "unchanged": 7, "matched": 8}
    assert version_ids(bucket.good.s3, bucket.name) == versions


def test_every_kind_of_write_counts_as_the_keys(store, bucket):
    s3, name = bucket.leaked.s3, bucket.name
    bucket.put(bucket.good, "large", content(1, MIB))
    put_in_parts(bucket.good.s3, name, "parts", [b"good"])
    good, then = bucket.contents(), bucket.now()
    assert store.cairn(*bucket.command(then)).startswith(b"The key changed no object")
    store.cairn(*bucket.command(then), "--apply", code=1)

    key = {"AccessKeyId": bucket.leaked.access_key, "SecretAccessKey": bucket.leaked.secret_key}
    session = client(store.url, "s3", client(store.url, "sts", key).get_session_token()["Credentials"])
    session.put_object(Bucket=name, Key="session")
    put_in_parts(s3, name, "new-parts", [b"bad"])
    bucket.put(bucket.leaked, "new-large", content(2, MIB))
    s3.copy_object(Bucket=name, Key="copy", CopySource=f"{name}/large")
    store.fetch("PUT", s3.generate_presigned_url("put_object", {"Bucket": name, "Key": "presigned"}), b"bad")
    s3.delete_objects(Bucket=name, Delete={"Objects": [{"Key": "large"}, {"Key": "parts"}]})
    bucket.put(bucket.leaked, "swift", b"bad")
    bucket.good.swift.put_object(name, "swift", b"later")
    store.cairn("key", "delete", bucket.leaked.access_key)

    report = bucket.rewind(then, "--apply")
    assert counts(report) == {"restored": 2, "marked": 5, "kept": 1, "matched": 8}
    assert report["kept_objects"] == [{"object": "swift", "writer": bucket.good.name}]
    assert bucket.contents() == good | {"swift": b"later"}


def test_a_time_before_a_new_store_gives_no_warning_about_an_upgrade(bucket):
    warnings = " ".join(bucket.rewind("2020-01-01T00:00:00Z")["warnings"])
    assert "before the creation" in warnings and "upgrade" not in warnings


def test_the_keys_changes_of_tags_and_acls_are_reverted(bucket: Bucket) -> None:
    s3, name = bucket.good.s3, bucket.name
    s3.delete_public_access_block(Bucket=name)
    s3.delete_bucket_ownership_controls(Bucket=name)
    versions = {key: bucket.put(bucket.good, key, b"old") for key in ("current", "noncurrent", "overwritten")}
    bucket.put(bucket.good, "noncurrent", b"old")
    then = bucket.now()
    versions["later"] = bucket.put(bucket.good, "later", b"old")
    for key, version in versions.items():
        bucket.tag(bucket.leaked, key, VersionId=version)
        bucket.leaked.s3.put_object_acl(Bucket=name, Key=key, VersionId=version, ACL="public-read")
    bucket.put(bucket.leaked, "overwritten", b"bad")

    assert counts(bucket.rewind(then)) == counts(bucket.rewind(then, "--apply")) == {"restored": 4, "matched": 4}
    assert bucket.contents() == dict.fromkeys(versions, b"old")
    for key, version in versions.items():
        for which in {}, {"VersionId": version}:
            assert s3.get_object_tagging(Bucket=name, Key=key, **which)["TagSet"] == []
            assert "AllUsers" not in str(s3.get_object_acl(Bucket=name, Key=key, **which)["Grants"])
    assert counts(bucket.rewind(then, "--apply")) == {"unchanged": 4, "matched": 1}


def test_changes_in_place_that_stay_are_reported_and_fail_the_command(store, bucket):
    versions = {name: bucket.put(bucket.good, name, b"old") for name in ("current", "hidden", "noncurrent")}
    bucket.put(bucket.good, "noncurrent", b"good")
    then = bucket.now()
    for name, version in versions.items():
        first, last = (bucket.leaked, bucket.good) if name == "hidden" else (bucket.good, bucket.leaked)
        bucket.tag(first, name, VersionId=version)
        bucket.tag(last, name, VersionId=version)
    bucket.put(bucket.leaked, "noncurrent", b"bad")

    assert [one["object"] for one in bucket.rewind(then)["edited_objects"]] == ["noncurrent"]
    for name, expected in [("current", {"failed": 1, "matched": 1}), ("hidden", {"unchanged": 1, "unattributed": 1}),
                           ("noncurrent", {"restored": 1, "edited": 1, "matched": 1})]:
        assert counts(bucket.rewind(then, "--prefix", name)) == expected
        store.cairn(*bucket.command(then), "--prefix", name, "--apply", code=1)
    assert bucket.contents()["noncurrent"] == b"good"


def test_a_permanent_deletion_of_a_later_version_stops_the_rewind(store, bucket):
    then = bucket.now()
    bucket.delete(bucket.leaked, "ledger", VersionId=bucket.put(bucket.good, "ledger", b"good"))
    bucket.put(bucket.leaked, "junk", b"bad")
    error = store.cairn(*bucket.command(then), "--apply", code=6).decode()
    assert "deleted permanently" in error and f"--key {bucket.leaked.access_key}" in error
    assert bucket.contents() == {"junk": b"bad"}
    assert bucket.rewind(then, "--apply", "--accept-loss")["incomplete"] and bucket.contents() == {}


def test_the_keys_data_is_reported_after_another_rewind_restored_it(store, bucket):
    start = bucket.now()
    bucket.put(bucket.leaked, "plain", b"bad")
    put_in_parts(bucket.leaked.s3, bucket.name, "parts", [b"bad"])
    too_late = bucket.now()
    for name in "plain", "parts":
        bucket.put(bucket.leaked, name, b"worse")
    bucket.rewind(too_late, "--apply")
    assert counts(bucket.rewind(start)) == {"failed": 2, "matched": 2}
    store.cairn(*bucket.command(start), "--apply", code=1)


def test_a_login_of_the_first_keys_user_is_unresolved():
    """Until release 0.5, that user's password was the secret key."""
    secret = "change-me-now"
    store = Store()
    store.environment |= {"CAIRN_S3_ACCESS_KEY": "app", "CAIRN_S3_SECRET_KEY": secret}
    with store:
        store.cairn("user", "set", "default:s3-admin", "--password", "its password")
        first = User(store, "default:s3-admin", "its password", "app", secret)
        other = store.user("default:other")
        name = first.bucket()
        first.s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
        command = "bucket", "rewind", name, "--to", store.json("bucket", "show", name)["modified"], "--key"
        first.swift.put_object(name, "by-login", b"bad")
        other.s3.put_object(Bucket=name, Key="by-other")
        assert counts(store.json(*command, "app")) == {"unchanged": 2, "unattributed": 1}
        store.cairn(*command, "app", "--apply", code=1)
        assert counts(store.json(*command, other.access_key)) == {"unchanged": 1, "marked": 1, "matched": 1}


def assert_irreversible(bucket: Bucket, then: int, words: str, last_object: str | None) -> None:
    """The words are in the only irreversible change, which fails a rewind that restores another object."""
    bucket.put(bucket.leaked, "junk", b"bad")
    (change,) = bucket.rewind(then)["irreversible"]
    assert words in change["reason"] and change["last_object"] == last_object
    bucket.store.cairn(*bucket.command(then), "--apply", code=1)
    assert "junk" not in bucket.contents()


@pytest.mark.parametrize("steps", ["GK", "GKG", "GGK", "KGK", "GGk"])
def test_an_upload_that_the_key_shares_fails_the_command(bucket: Bucket, steps: str) -> None:
    # The letters say who creates the upload, who puts a part, and who completes it. A small letter aborts it.
    clients = [(bucket.good if step == "G" else bucket.leaked).s3 for step in steps]
    then = bucket.now()
    upload = {"Bucket": bucket.name, "Key": "shared"}
    upload["UploadId"] = clients[0].create_multipart_upload(**upload)["UploadId"]
    etag = clients[1].upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]
    if steps[2:].isupper():
        clients[2].complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
        assert [one["object"] for one in bucket.rewind(then)["failures"]] == ["shared"]
    elif steps[2:]:
        clients[2].abort_multipart_upload(**upload)
    assert_irreversible(bucket, then, "multipart uploads", "shared")
    bucket.store.cairn(*bucket.command(then), "--apply", "--accept-loss", code=1)


def test_only_the_keys_deletion_of_a_noncurrent_version_fails_the_command(bucket: Bucket) -> None:
    versions = [bucket.put(bucket.good, "ledger", b"good") for _ in range(5)]
    bucket.delete(bucket.leaked, "ledger", VersionId=versions[0])
    then = bucket.now()
    bucket.delete(bucket.good, "ledger", VersionId=versions[1])
    assert bucket.rewind(then)["irreversible"] == []
    bucket.delete(bucket.leaked, "ledger", VersionId=versions[2])
    assert_irreversible(bucket, then, "the key deleted", "ledger")
    assert bucket.rewind(then, "--prefix", "junk")["irreversible"][0]["last_object"] is None
    assert bucket.rewind(then, "--apply", "--accept-loss")["incomplete"]

    then = bucket.now()
    bucket.tag(bucket.leaked, "ledger", VersionId=versions[3])
    bucket.delete(bucket.good, "ledger", VersionId=versions[3])
    assert_irreversible(bucket, then, "then deleted", "ledger")


def test_changes_to_the_bucket_that_can_delete_versions_fail_the_command(bucket: Bucket) -> None:
    s3 = bucket.leaked.s3
    then = bucket.now()
    s3.delete_bucket(Bucket=bucket.name)
    s3.create_bucket(Bucket=bucket.name)
    s3.put_bucket_versioning(Bucket=bucket.name, VersioningConfiguration={"Status": "Enabled"})
    assert_irreversible(bucket, then, "earlier bucket", None)

    then = bucket.now()
    for status in "Suspended", "Enabled":
        s3.put_bucket_versioning(Bucket=bucket.name, VersioningConfiguration={"Status": status})
    assert_irreversible(bucket, then, "did not keep every version", None)

    then = bucket.now()
    rule = {"Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 1}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket.name, LifecycleConfiguration={"Rules": [rule]})
    assert_irreversible(bucket, then, "lifecycle rules", None)
