"""`cairn bucket rewind`, as an S3 client sees its results."""

import base64
import hashlib
import json
import shlex

import pytest

from support.data import content
from support.objects import put_in_parts, version_ids
from support.store import MIB, over_tls


@pytest.fixture
def bucket(main):
    name = main.bucket()
    main.s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    return name


@pytest.fixture
def now(store, bucket):
    return lambda: store.json("bucket", "show", bucket, "-a", "main")["modified"]


@pytest.fixture
def rewind(store, bucket):
    return lambda to, *options: store.json("bucket", "rewind", bucket, "-a", "main", "--to", to, *options)


def counts(report):
    return {name: report[name] for name in ("restored", "marked", "unchanged", "skipped", "failed") if report[name]}


def state(main, bucket):
    def describe(key):
        got = main.s3.get_object(Bucket=bucket, Key=key)
        headers = [got.get(name) for name in ("ETag", "ContentType", "Metadata", "ServerSideEncryption")]
        return (hashlib.md5(got["Body"].read()).hexdigest(), headers,
                main.s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"],
                main.s3.get_object_acl(Bucket=bucket, Key=key)["Grants"])

    return {key: describe(key) for key in main.keys(bucket)}


def test_a_rewind_restores_every_kind_of_object_and_can_be_undone(store, main, s3, bucket, now, rewind):
    s3.delete_public_access_block(Bucket=bucket)
    s3.delete_bucket_ownership_controls(Bucket=bucket)
    kinds = {"small": {"Body": b"small", "Metadata": {"by": "ann"}, "ContentType": "text/plain", "Tagging": "a=b"},
             "large": {"Body": content(1, MIB)}, "empty": {}, "public": {"Body": b"later", "ACL": "public-read"},
             "encrypted": {"Body": content(1, MIB), "ServerSideEncryption": "AES256"}}
    for key, options in (kinds | {"deleted": {}, "untouched": {}, "absent": {}}).items():
        s3.put_object(Bucket=bucket, Key=key, **options)
    put_in_parts(s3, bucket, "parts", [content(2, 5 * MIB), b"end"])
    put_in_parts(s3, bucket, "encrypted-parts", [b"only"], ServerSideEncryption="AES256")
    s3.delete_object(Bucket=bucket, Key="absent")
    good, then = state(main, bucket), now()
    for key in [*kinds, "parts", "encrypted-parts", "absent", "new"]:
        s3.put_object(Bucket=bucket, Key=key, Body=b"later")
    s3.delete_object(Bucket=bucket, Key="deleted")
    bad, versions = state(main, bucket), version_ids(s3, bucket)

    assert counts(rewind(then)) == {"restored": 8, "marked": 2, "unchanged": 1}
    assert version_ids(s3, bucket) == versions
    output = store.cairn("bucket", "rewind", bucket, "-a", "main", "--to", then, "--apply").decode()
    assert state(main, bucket) == good
    assert counts(rewind(then)) == {"unchanged": 11}
    store.cairn(*shlex.split(output.partition("Undo: cairn")[2]))
    assert state(main, bucket) == bad and version_ids(s3, bucket) > versions


def test_a_rewind_restores_tags_acls_and_metadata(store, main, s3, bucket, now, rewind):
    def tag(key, value):
        s3.put_object_tagging(Bucket=bucket, Key=key, Tagging={"TagSet": [{"Key": "a", "Value": value}]})

    s3.delete_public_access_block(Bucket=bucket)
    s3.delete_bucket_ownership_controls(Bucket=bucket)
    keys = "tags", "acl", "metadata", "overwritten", "untouched", "same"
    versions = {key: s3.put_object(Bucket=bucket, Key=key, Body=b"good", Tagging="a=b")["VersionId"] for key in keys}
    put_in_parts(s3, bucket, "parts", [b"only"])
    versions["old"] = s3.put_object(Bucket=bucket, Key="old")["VersionId"]
    s3.put_object(Bucket=bucket, Key="old", Body=b"newer")
    good, then = state(main, bucket), now()
    s3.put_object_acl(Bucket=bucket, Key="old", VersionId=versions["old"], ACL="public-read")
    for key in "tags", "overwritten", "parts":
        tag(key, "bad")
    tag("same", "b")
    for key in "acl", "overwritten":
        s3.put_object_acl(Bucket=bucket, Key=key, ACL="public-read")
    main.swift.post_object(bucket, "metadata", {"X-Object-Meta-By": "eve"})
    s3.put_object(Bucket=bucket, Key="overwritten", Body=b"bad")
    bad = state(main, bucket)

    report = rewind(then, "--apply")
    assert counts(report) == {"restored": 6, "unchanged": 2} and state(main, bucket) == good
    for key in "acl", "old":
        assert s3.get_object_acl(Bucket=bucket, Key=key, VersionId=versions[key])["Grants"] == good[key][-1]
    assert counts(rewind(then)) == {"unchanged": 8}
    rewind(report["began"], "--apply")
    # The first rewind has revoked the public grant.
    assert state(main, bucket) == bad | {"acl": good["acl"]}


def test_a_rewind_returns_no_revoked_grant(main, s3, bucket, now, rewind):
    s3.delete_public_access_block(Bucket=bucket)
    s3.delete_bucket_ownership_controls(Bucket=bucket)
    keys = "current", "overwritten", "later"
    for key in keys:
        s3.put_object(Bucket=bucket, Key=key, Body=b"good", ACL="public-read")
    then = now()
    s3.put_object(Bucket=bucket, Key="later", Body=b"bad", ACL="public-read")
    for key in keys:
        s3.put_object_acl(Bucket=bucket, Key=key, ACL="private")
    s3.put_object(Bucket=bucket, Key="overwritten", Body=b"bad")

    assert counts(rewind(then, "--apply")) == {"restored": 2, "unchanged": 1}
    for key in keys:
        assert main.read(bucket, key) == b"good"
        assert "AllUsers" not in str(s3.get_object_acl(Bucket=bucket, Key=key)["Grants"]), key
    assert counts(rewind(then)) == {"unchanged": 3}


def test_metadata_that_was_not_recorded_fails_the_rewind(store, main, s3, bucket, now, rewind):
    for key in "kept", "overwritten":
        store.cairn("object", "put", bucket, key, "-", "-a", "main", "-p", "large=" + "x" * 20_000, input=b"good")
    then = now()
    for key in "kept", "overwritten":
        store.cairn("object", "set", bucket, key, "-a", "main", "-p", "large=bad")
    s3.put_object(Bucket=bucket, Key="overwritten", Body=b"bad")
    assert counts(rewind(then)) == {"failed": 2}
    store.cairn("bucket", "rewind", bucket, "-a", "main", "--to", then, "--apply", code=1)
    assert main.read(bucket, "overwritten") == b"good"


def test_a_rewind_finds_the_version_that_was_made_current(store, main, s3, bucket, now, rewind):
    def put(body):
        return s3.put_object(Bucket=bucket, Key="a", Body=body)["VersionId"]

    first = put(b"first")
    times = {now(): b"first"}
    put(b"second")
    times[now()] = b"second"
    store.cairn("object", "make-current", bucket, "a", "-a", "main", "--version", first)
    times[now()] = b"first"
    put(b"third")
    for time, body in times.items():
        rewind(time, "--apply")
        assert main.read(bucket, "a") == body


def test_a_continued_rewind_keeps_later_writes(main, s3, bucket, now, rewind):
    def write(keys, body):
        for key in keys:
            s3.put_object(Bucket=bucket, Key=key, Body=body)
        return now()

    then, _ = write("abc", b"good"), write("abc", b"bad")
    first = rewind(then, "--prefix", "a", "--apply")
    write("bd", b"new")
    assert counts(rewind(then, "--began", first["began"], "--apply")) == {"unchanged": 1, "skipped": 2, "restored": 1}
    assert [main.read(bucket, key) for key in "abcd"] == [b"good", b"new", b"good", b"new"]


@over_tls
def test_a_rewind_undoes_encryption_with_a_strangers_key(main, s3, bucket, now, rewind):
    s3.put_object(Bucket=bucket, Key="a", Body=b"mine")
    then, key = now(), base64.b64encode(bytes(24)).decode()
    s3.copy_object(Bucket=bucket, Key="a", CopySource=f"{bucket}/a", SSECustomerAlgorithm="AES256", SSECustomerKey=key)
    assert counts(rewind(then, "--apply")) == {"restored": 1}
    assert main.read(bucket, "a") == b"mine"


def test_default_encryption_applies_to_restored_versions(main, s3, bucket, now, rewind):
    bodies = {"small": b"small", "large": content(1, MIB)}
    for key, body in bodies.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body)
    put_in_parts(s3, bucket, "parts", [bodies.setdefault("parts", b"only")])
    then = now()
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={
        "Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]})
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in bodies]})
    assert counts(rewind(then, "--apply")) == {"restored": 3}
    for key, body in bodies.items():
        got = s3.get_object(Bucket=bucket, Key=key)
        assert (got["ServerSideEncryption"], got["Body"].read()) == ("AES256", body)


def test_an_object_changed_in_place_is_listed_and_the_others_are_rewound(store, main, s3, bucket, now, rewind):
    s3.put_object(Bucket=bucket, Key="cut", Body=b"whole")
    then = now()
    store.cairn("object", "truncate", bucket, "cut", "0", "-a", "main")
    s3.put_object(Bucket=bucket, Key="new")
    [failure] = rewind(then)["failures"]
    assert failure["object"] == "cut" and "in place" in failure["reason"]
    store.cairn("bucket", "rewind", bucket, "-a", "main", "--to", then, "--apply", code=1)
    assert main.keys(bucket) == ["cut"]


def test_a_rewind_fails_only_for_the_times_whose_versions_were_deleted(store, main, s3, bucket, now, rewind):
    def put(key, body):
        return s3.put_object(Bucket=bucket, Key=key, Body=body)["VersionId"]

    def is_refused(to, *options):
        error = store.cairn("bucket", "rewind", bucket, "-a", "main", "--to", to, *options, code=6)
        return b"deleted permanently" in error and b"--accept-loss" in error

    def delete(key, version):
        s3.delete_object(Bucket=bucket, Key=key, VersionId=version)

    outdated, long_ago = put("ledger", b"outdated"), now()
    put("ledger", b"older")
    good = put("ledger", b"good")
    put("withdrawn", b"")
    marker = s3.delete_object(Bucket=bucket, Key="withdrawn")["VersionId"]
    then = now()
    put("ledger", b"bad")
    delete("ransom", put("ransom", b""))
    delete("ledger", outdated)
    assert is_refused(long_ago)
    assert counts(rewind(then)) == {"restored": 1, "unchanged": 1} and not rewind(then)["incomplete"]

    delete("withdrawn", marker)
    assert is_refused(then)
    delete("ledger", good)
    assert is_refused(then, "--apply") and main.read(bucket, "ledger") == b"bad"
    report = rewind(then, "--apply", "--accept-loss")
    assert report["incomplete"] and main.read(bucket, "ledger") == b"older"
    assert not rewind(report["began"], "--apply")["incomplete"] and main.read(bucket, "ledger") == b"bad"


@pytest.mark.parametrize("way", ["purge", "empty", "keep-newest", "paused", "off"])
def test_every_way_to_lose_a_version_stops_a_rewind(store, s3, bucket, now, way):
    def run(action, *options, code=0):
        return store.cairn("bucket", action, bucket, "-a", "main", *options, code=code)

    if way in ("paused", "off"):
        run("set", "--versioning", way)
    if way == "keep-newest":
        run("set", "--keep-newest", "1")
    s3.put_object(Bucket=bucket, Key="a", Body=b"good")
    then = now()
    s3.put_object(Bucket=bucket, Key="a", Body=b"bad")
    if way == "purge":
        run("purge", "--keep", "1")
    if way == "empty":
        run("empty", "--all-versions", "--yes")
    run("set", "--versioning", "unlimited")
    assert b"deleted permanently" in run("rewind", "--to", then, code=6)


def test_a_rewind_that_cannot_work_changes_nothing(store, main, s3, bucket):
    def refusal(name, to, code):
        error = store.cairn("bucket", "rewind", name, "-a", "main", "--to", to, "--apply", "--json", code=code)
        return json.loads(error)["error"]["message"]

    s3.put_object(Bucket=bucket, Key="a")
    assert "future" in refusal(bucket, "2999-01-01", 2)
    store.cairn("bucket", "set", bucket, "-a", "main", "--keep-newest", "3")
    assert "every version" in refusal(bucket, "1h ago", 6)
    assert main.keys(bucket) == ["a"]
    assert "no versioning" in refusal(plain := main.bucket(), "1h ago", 6)
    store.cairn("replication", "accept", plain, "-a", "main", "--user", main.name)
    assert "replica" in refusal(plain, "1h ago", 6)
