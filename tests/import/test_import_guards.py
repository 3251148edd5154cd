"""`cairn import` grants no right that the source does not, and claims no comparison that it has not made."""

import json

import boto3
import pytest
from importing import Import, differences
from stand_in import StandIn, Version, error, play_minio

from support.data import unique
from support.store import User
from support.waiting import eventually

pytestmark = [pytest.mark.long, pytest.mark.needs("minio", "mc")]

UNAVAILABLE = 3


@pytest.fixture
def source():
    with StandIn() as server:
        yield server


@pytest.fixture
def bucket(source):
    name = unique("bucket")
    source.buckets[name] = [Version("a")]
    return name


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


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


def status_for(store, key, path):
    return User(store, access_key=key, secret_key=f"secret-of-{key}").send("GET", path).status


def test_no_run_after_the_finish_undoes_a_revocation(minio, store):
    names, run = ["ann", "bob", "cid"], Import(store, minio.url)
    for name in names:
        minio.mc("admin", "user", "add", "old", name, f"secret-of-{name}")
        minio.mc("admin", "policy", "attach", "old", "readwrite", "--user", name)
    minio.s3().create_bucket(Bucket="first")
    finish = "--users", "--finish", "--count-wait", "0s"
    run.text(*finish)
    store.cairn("key", "set", "ann", "--disable")
    store.cairn("key", "delete", "bob")
    store.cairn("iam", "user", "set", "main:cid", "--detach", "readwrite")
    assert "neither changes nor checks the users" in run.text(*finish)
    assert [status_for(store, name, "/first") for name in names] == [403, 403, 403]
    minio.s3().create_bucket(Bucket="second")
    assert "cairn key set ann --enable" in run.text(*finish)

    def only_the_policies_are_overwritten():
        assert [status_for(store, name, "/second") for name in names] == [403, 403, 200]

    eventually(only_the_policies_are_overwritten, 60)


def test_a_bucket_that_is_newer_than_the_first_run_is_a_gain(minio, store):
    add_admin(minio)
    minio.s3().create_bucket(Bucket="data")
    run = Import(store, minio.url)
    run.text("--users")
    store.user().s3.create_bucket(Bucket="payroll")
    store.user().s3.put_object(Bucket="payroll", Key="a")
    for options in ["--plan"], []:
        assert "would gain access to other data in payroll" in run.text("--users", *options, code=1)
    assert status_for(store, "ann", "/payroll/a") == 403


def test_an_export_that_fails_stops_no_bucket_and_opens_none(minio, store):
    old, new, run = minio.s3(), store.user(), Import(store, minio.url)
    (minio.directory / "odd.json").write_text(policy(
        {"Effect": "Deny", "NotAction": ["s3:PutObject"], "Resource": ["arn:aws:s3:::later/*"]}))
    add_admin(minio)

    def finish(*options, code):
        output = run.text("--users", "--json", "--finish", "--count-wait", "0s", *options, code=code)
        return {line.get("bucket", next(iter(line))): line for line in map(json.loads, output.splitlines())}

    old.create_bucket(Bucket="data")
    old.put_object(Bucket="data", Key="monday")
    minio.mc("admin", "policy", "create", "old", "odd", "odd.json")
    lines = finish(code=UNAVAILABLE)
    assert "NotAction" in lines["users"]["users"]["differences"][0]
    assert lines["data"]["state"] == "copied" and new.keys("data") == ["monday"]
    assert "users and their keys" in lines["data"]["not_compared"]

    minio.mc("admin", "policy", "remove", "old", "odd")
    run.text("--users")
    old.create_bucket(Bucket="later")
    for bucket in "data", "later":
        old.put_object(Bucket=bucket, Key="tuesday")
    minio.mc("admin", "policy", "create", "old", "odd", "odd.json")
    minio.mc("admin", "policy", "attach", "old", "odd", "--user", "ann")
    lines = finish(code=UNAVAILABLE)
    assert "too many rights" in differences(lines["later"])[None] and new.keys("data") == ["monday", "tuesday"]
    assert [one["Name"] for one in new.s3.list_buckets()["Buckets"]] == ["data"]
    assert finish("--bucket", "data", "--accept", *lines["users"]["difference_ids"], code=0)["data"]["state"] == "equal"


def test_policies_from_a_file_keep_minios_meaning(store):
    def rule(effect, action, resource, **more):
        return {"Effect": effect, "Action": [action], "Resource": [f"arn:aws:s3:::{resource}"], **more}

    statements = {
        "not-home": [rule("Allow", "s3:*", "docs/*"), rule("Deny", "s3:GetObject", "docs/${aws:userid}/*")],
        "versions": [rule("Allow", "s3:DeleteObjectVersion", "docs/*")],
        "by-group": [rule("Allow", "s3:GetObject", "docs/*",
                          Condition={"ForAnyValue:StringEquals": {"aws:groups": ["team"]}})],
        "readonly": [rule("Allow", "s3:GetObject", "docs/*")],
    }
    export = json.dumps({name: json.loads(policy(*rules)) for name, rules in statements.items()}).encode()
    admin = store.user()
    admin.s3.create_bucket(Bucket="docs")
    admin.s3.put_object(Bucket="docs", Key="ann/a")
    for _ in range(2):
        result = store.json("iam", "policy", "import", "main", "-", input=export)
    assert (result["imported"], result["skipped"]) == (["by-group", "not-home", "versions"], ["readonly"])
    ann, bob = store.user("main:ann", "member"), store.user("main:bob", "member")
    store.cairn("iam", "user", "set", "main:bob", "--attach", "versions")
    store.cairn("iam", "user", "set", "main:ann", "--attach", "not-home", "--attach", "minio-rules")
    assert ann.send("GET", "/docs/ann/a").status == 403
    assert bob.send("DELETE", "/docs/ann/a?versionId=null").status == 403
    ann.s3.put_object(Bucket="docs", Key="shared", ACL="public-read")
    assert store.fetch("GET", f"{store.url}/docs/shared").status == 403
    assert [note.split()[0] for note in result["notes"] if "allows more" in note] == ["main:by-group:"]
    assert "readonly differs" in str(result["notes"]) and result["notes"][-1].endswith("--attach minio-rules")


def test_a_repeated_finish_fails_while_the_count_is_too_high(source, bucket, store, tmp_path):
    usage, run = {"objectsCount": 2}, Import(store, source.url)
    play_minio(source, bucket, usage)
    source.is_listed = lambda request, version: "/" not in version.key
    source.buckets[bucket].append(Version("a/known"))
    (also := tmp_path / "also").write_text(f"{bucket}/a\n{bucket}/a/known\n")
    assert run.run("--finish", "--also", also)[bucket]["state"] == "equal"
    assert "MinIO's last count" in str(run.run("--finish")[bucket]["compared"])

    source.buckets[bucket].append(Version("a/unknown"))
    usage["objectsCount"] = 3
    assert "counts 3 objects, but 2" in differences(run.run("--finish", "--count-wait", "1s", code=1)[bucket])[None]
    also.write_text(f"{bucket}/a/known\n{bucket}/a/unknown\n")
    assert list(differences(run.run("--finish", "--also", also, code=1)[bucket])) == ["a/unknown"]
    assert run.run("--finish", "--reopen", "--also", also)[bucket]["state"] == "equal"
    assert store.user().keys(bucket) == ["a", "a/known", "a/unknown"]


def test_new_objects_do_not_mask_a_count_that_was_too_high(source, bucket, store):
    usage, run = {"objectsCount": 2}, Import(store, source.url)
    play_minio(source, bucket, usage)
    assert "counts 2 objects, but 1" in str(run.run("--count-wait", "1s")[bucket]["notes"])
    source.buckets[bucket].append(Version("b"))
    assert "too high in an earlier run" in differences(run.run("--finish", "--count-wait", "1s", code=1)[bucket])[None]
    source.buckets[bucket].append(Version("c"))
    usage["objectsCount"] = 3
    assert run.run("--finish")[bucket]["state"] == "equal"


@pytest.mark.parametrize("setting", ["policy", "ACL", "Swift ACL"])
def test_a_public_bucket_is_planned_and_gets_no_private_objects(source, bucket, store, setting):
    user, run = store.user(), Import(store, source.url)
    user.s3.create_bucket(Bucket=bucket)
    if setting == "policy":
        user.s3.put_bucket_policy(Bucket=bucket, Policy=policy(
            {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}))
    elif setting == "ACL":
        user.s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    else:
        user.swift.post_container(bucket, {"X-Container-Read": ".r:*"})
    for options in ["--plan"], ["--finish", "--accept-differences"]:
        output = run.text(*options, code=6)
        assert f"remove its {setting}" in output and f"--allow-public {bucket}" in output
    assert user.keys(bucket) == []
    for options in ["--plan"], ["--finish"]:
        report = run.run("--allow-public", bucket, *options)[bucket]
        assert report["public"] and f"public: it keeps its {setting}" in str(report["notes"])
    assert report["state"] == "equal"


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
