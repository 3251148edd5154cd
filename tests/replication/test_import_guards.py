"""`cairn import` grants no right that the source does not, and claims no comparison that it has not made."""

import json

import boto3
import pytest
from harness import unique
from importing import Import, differences
from stand_in import StandIn, Version, error


@pytest.fixture
def source():
    with StandIn() as server:
        yield server


@pytest.fixture
def bucket(source):
    name = unique("bucket")
    source.buckets[name] = [Version("a")]
    return name


def add_admin(minio):
    minio.mc("admin", "user", "add", "old", "ann", "secret-of-ann")
    minio.mc("admin", "policy", "attach", "old", "consoleAdmin", "--user", "ann")


def test_a_temporary_key_does_not_become_an_admin(minio, store):
    add_admin(minio)
    sts = boto3.client("sts", endpoint_url=minio.url, region_name="us-east-1",
                       aws_access_key_id="ann", aws_secret_access_key="secret-of-ann")
    key = sts.assume_role(RoleArn="arn:aws:iam::minio:role/any", RoleSessionName="import")["Credentials"]
    secret = 'key_id = "{AccessKeyId}"\nkey = "{SecretAccessKey}"\ntoken = "{SessionToken}"\n'.format(**key)
    assert "root user is imported only" in Import(store, minio.url, secret=secret).text("--users")
    assert key["AccessKeyId"].encode() not in store.cairn("user", "list")


def test_a_finish_needs_the_users_once_they_are_imported(minio, store):
    minio.s3().create_bucket(Bucket="data")
    run = Import(store, minio.url)
    run.text("--users")
    assert "add --users" in differences(run.finish(code=1)["data"])[None]
    assert "EQUAL" in run.text("--users", "--finish", "--count-wait", "0s")


def test_new_objects_do_not_mask_a_count_that_was_too_high(source, bucket, store):
    usage = {"objectsCount": 2}

    def as_minio(request):
        if "datausageinfo" in request.path:
            return 200, json.dumps({"lastUpdate": "2999-01-01T00:00:00Z", "bucketsUsageInfo": {bucket: usage}}), {}
        if request.bucket == "minio":
            return error(404, "NotFound")
        if not request.bucket:
            owner = "<Owner><ID>02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4</ID></Owner>"
            return 200, source.respond(request)[1].replace("<Buckets>", f"{owner}<Buckets>"), {}

    source.intercept, run = as_minio, Import(store, source.url)
    assert "counts 2 objects, but 1" in str(run.run("--count-wait", "1s")[bucket]["notes"])
    source.buckets[bucket].append(Version("b"))
    assert "too high in an earlier run" in differences(run.run("--finish", "--count-wait", "1s", code=1)[bucket])[None]
    source.buckets[bucket].append(Version("c"))
    usage["objectsCount"] = 3
    assert run.run("--finish")[bucket]["state"] == "equal"


def test_a_public_bucket_gets_no_private_objects(source, bucket, store):
    user, run = store.user(), Import(store, source.url)
    user.s3.create_bucket(Bucket=bucket)
    user.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}]}))
    assert f"--allow-public {bucket}" in run.text("--finish", "--accept-differences", code=6)
    assert user.keys(bucket) == []
    assert run.finish("--allow-public", bucket)[bucket]["state"] == "equal"


def test_what_could_not_be_read_is_not_called_compared(source, bucket, store):
    run = Import(store, source.url)
    source.intercept = lambda request: error(403, "AccessDenied") if "versions" in request.query else None
    assert "a second listing failed" in differences(run.finish(code=1)[bucket])[None]
    refusals = {"versions": error(501, "NotImplemented"), "logging": error(403, "AccessDenied")}
    source.intercept = lambda request: next((refusals[name] for name in request.query if name in refusals), None)
    report = run.finish()[bucket]
    assert "logging" in str(report["notes"])
    assert all(words in str(report["not_compared"]) for words in ("older versions", "could not be read", "users"))
    store.user().s3.delete_object(Bucket=bucket, Key="a")
    assert "never got" in str(run.finish("--read-data")[bucket]["not_compared"])
