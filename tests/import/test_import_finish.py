"""What `cairn import --finish` proves, and what a later run does, with a real MinIO."""

import datetime
import pathlib
import time

import pytest
from importing import Import, differences, put_parts

from support.data import content, unique
from support.minio_server import Minio
from support.store import MIB
from support.waiting import eventually

pytestmark = [pytest.mark.long, pytest.mark.needs("minio", "mc")]


@pytest.fixture(scope="module")
def minio(tmp_path_factory):
    with Minio(tmp_path_factory.mktemp("minio")) as server:
        yield server


def new_bucket(minio, run, **more):
    """Creates a bucket with the object `monday`, and adds it to the import."""
    name = unique("bucket")
    minio.s3().create_bucket(Bucket=name, **more)
    minio.s3().put_object(Bucket=name, Key="monday", Body=b"1")
    run.arguments += ["--bucket", name]
    return name


def test_no_bucket_finishes_while_another_differs(minio, store):
    run, user = Import(store, minio.url), store.user()
    equal, different = new_bucket(minio, run), new_bucket(minio, run)
    minio.mc("version", "enable", f"old/{different}", "--excluded-prefixes", "tmp/")
    assert [one["state"] for one in run.finish(code=1).values()] == ["copied", "different"]
    assert b"read-only" in user.send("PUT", f"/{equal}/new").body
    minio.s3().put_object(Bucket=equal, Key="tuesday")
    minio.mc("version", "enable", f"old/{different}")
    last_line = run.text("--finish", "--count-wait", "0s").splitlines()[-1]
    assert all(words in last_line.partition("Not compared")[2] for words in ("--read-data", "--also"))
    assert user.keys(equal) == ["monday", "tuesday"]


def test_an_empty_folder_in_an_encrypted_bucket_finishes(minio, store):
    """MinIO lists the MD5 of such a folder, but answers a HEAD with the sealed ETag."""
    run = Import(store, minio.url)
    bucket = new_bucket(minio, run)
    minio.mc("encrypt", "set", "sse-s3", f"old/{bucket}")
    minio.s3().put_object(Bucket=bucket, Key="folder/", Body=b"")
    minio.s3().put_object(Bucket=bucket, Key="folder/file", Body=b"text")
    assert run.finish()[bucket]["state"] == "equal"
    assert store.user().keys(bucket) == ["folder/", "folder/file", "monday"]


def test_a_later_run_looks_again_and_undoes_nothing(minio, store):
    run, user, old = Import(store, minio.url), store.user(), minio.s3()
    bucket = new_bucket(minio, run)
    run.finish()
    old.put_object(Bucket=bucket, Key="tuesday", Body=b"2")
    for options in [], ["--finish"], ["--finish", "--discard"]:
        found = differences(run.run(*options, code=1)[bucket])
        assert "--reopen" in found[None] and "after the finish" in found["tuesday"]
    assert run.run("--reopen")[bucket]["state"] == "copied"
    assert run.finish()[bucket]["state"] == "equal" and user.read(bucket, "tuesday") == b"2"

    # Only a later second in Last-Modified shows that an application has replaced the copy.
    time.sleep(max(0, old.head_object(Bucket=bucket, Key="monday")["LastModified"].timestamp() + 1 - time.time()))
    user.s3.put_object(Bucket=bucket, Key="monday", Body=b"from Cairn")
    assert run.finish("--read-data")[bucket]["differences"] == []
    assert "changed in Cairn" in run.text("--reopen", code=6)
    user.s3.put_object(Bucket=bucket, Key="wednesday")
    assert user.read(bucket, "monday") == b"from Cairn"
    old.delete_object(Bucket=bucket, Key="tuesday")
    assert "has changed since" in differences(run.finish(code=1)[bucket])[None]
    run.finish("--reopen", "--discard")
    assert user.keys(bucket) == ["monday"] and user.read(bucket, "monday") == b"1"


def test_settings_that_change_after_the_finish_are_noticed_on_both_sides(minio, store):
    run, user = Import(store, minio.url), store.user()
    bucket = new_bucket(minio, run)
    minio.mc("anonymous", "set", "public", f"old/{bucket}")
    minio.mc("tag", "set", f"old/{bucket}", "a=1&b=2&c=3&d=4&e=5")
    for _ in range(3):
        run.finish()
    user.s3.delete_bucket_policy(Bucket=bucket)
    assert "settings have changed in Cairn" in run.text("--reopen", code=6)
    assert store.fetch("GET", f"{store.url}/{bucket}/monday").status == 403
    minio.mc("anonymous", "set", "none", f"old/{bucket}")
    assert "settings have changed" in differences(run.finish(code=1)[bucket])[None]


def test_parts_get_the_default_kms_key_of_the_bucket_in_cairn(minio, store):
    run, user = Import(store, minio.url), store.user()
    bucket, parts = new_bucket(minio, run), {1: content(1, 5 * MIB), 2: b"end"}
    put_parts(minio.s3(), bucket, "parts", parts)
    user.s3.create_bucket(Bucket=bucket)
    store.cairn("kms", "create", "main:payroll")
    user.s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={
        "Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "payroll"}}]})
    run.finish("--read-data")
    got = user.s3.get_object(Bucket=bucket, Key="parts")
    assert got["SSEKMSKeyId"].endswith("payroll") and got["Body"].read() == b"".join(parts.values())


def lose_all_chunks(store):
    files = list(pathlib.Path(store.data).glob("volumes/[1-4]/chunks/*/*"))
    assert files
    for file in files:
        file.unlink()


@pytest.mark.parametrize("is_locked", [False, True])
@pytest.mark.parametrize("is_known", [True, False])
def test_data_that_cairn_has_lost_is_copied_again(minio, store, is_locked, is_known):
    run, user, old = Import(store, minio.url), store.user(), minio.s3()
    bucket = new_bucket(minio, run, ObjectLockEnabledForBucket=is_locked)
    until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
    lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": until} if is_locked else {}
    parts = {1: content(1, 5 * MIB), 2: content(2, MIB)}
    written = {"whole": content(3, 2 * MIB), "parts": b"".join(parts.values())}
    old.put_object(Bucket=bucket, Key="whole", Body=written["whole"], **lock)
    put_parts(old, bucket, "parts", parts, **lock)
    run.run()
    lose_all_chunks(store)

    def are_listed_as_lost():
        assert all(user.send("GET", f"/{bucket}/{name}").status >= 500 for name in written)
        assert {one["object"] for one in store.rows("cluster", "lost")} == set(written)

    if is_known:
        eventually(are_listed_as_lost, 120)
        report = run.finish()[bucket]
        assert [user.send("GET", f"/{bucket}/{name}").status for name in written] == [200, 200]
        assert report["repaired"] == 2
    else:
        assert set(differences(run.finish("--read-data", code=1)[bucket])) == set(written)
        assert run.finish("--read-data")[bucket]["reread"] == 3
    assert {name: user.read(bucket, name) for name in written} == written


def test_a_lost_version_that_is_encrypted_and_locked_has_a_way_out(minio, store):
    run, user, data = Import(store, minio.url), store.user(), content(1, 2 * MIB)
    bucket = new_bucket(minio, run, ObjectLockEnabledForBucket=True)
    until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
    minio.s3().put_object(Bucket=bucket, Key="sealed", Body=data, ServerSideEncryption="AES256",
                          ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
    run.run()
    lose_all_chunks(store)
    assert f"--bucket {bucket}=NEW" in differences(run.finish("--read-data", code=1)[bucket])["sealed"]
    again = Import(store, minio.url).finish("--bucket", f"{bucket}=new-{bucket}")
    assert again[f"new-{bucket}"]["state"] == "equal" and user.read(f"new-{bucket}", "sealed") == data
