"""The audit log of a real server. `test_one_decision.py` checks that each action has a line at each API."""

import json
import pathlib
import subprocess

import pytest
import requests

from support.build import binary
from support.store import Store, User, raises_s3_error
from support.temporary import FREE_PORTS
from support.waiting import eventually, eventually_true, wait_until


def test_lines_name_who_deleted_what_and_reach_the_bucket_after_a_crash():
    with Store(settings='[audit]\nfile = "audit.jsonl"\nbucket = "security/audit"\n') as store:
        user = store.user()
        bucket = user.bucket()
        user.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        versions = {key: user.s3.put_object(Bucket=bucket, Key=key)["VersionId"] for key in ('a"\n{', "b")}
        with raises_s3_error(403):
            User(store, "", None, user.access_key, "a wrong secret").read(bucket, "b")
        login = {"x-auth-user": user.name, "x-auth-key": "a wrong password"}
        assert store.fetch("GET", store.ready["swift"] + "/auth/v1.0", headers=login).status == 401
        objects = [{"Key": key, "VersionId": version} for key, version in versions.items()]
        response = user.s3.delete_objects(Bucket=bucket, Delete={"Objects": objects})
        store.process.kill()
        store.stop()
        store.start()

        auditor = store.user("security:auditor", "reader")

        def uploaded():
            assert auditor.send("GET", "/audit").status == 200
            assert not list(pathlib.Path(store.directory).glob("*.upload-*"))
            text = b"".join(auditor.read("audit", name) for name in auditor.keys("audit")).decode()
            assert "DeleteObjectVersion" in text
            return text

        text = eventually(uploaded)
    lines = [json.loads(line) for line in text.splitlines()]

    def having(**fields):
        return [line for line in lines if fields.items() <= line.items()]

    deletions = having(action="s3:DeleteObjectVersion", user=user.name, key=user.access_key, source="127.0.0.1",
                       account="main", bucket=bucket, result="ok", request=response["ResponseMetadata"]["RequestId"])
    assert {line["object"]: line["version"] for line in deletions} == versions
    last = deletions[-1]["seq"]
    assert [line["seq"] for line in lines[:last]] == list(range(1, last + 1))
    assert having(user="operator", api="native", target=f"{user.name}: create, role admin", result="ok")
    assert having(api="s3", key=user.access_key, result="denied")
    assert having(api="swift", user=user.name, action="cairn:Login", source="127.0.0.1", result="denied")
    for secret in (user.password, user.secret_key, "a wrong password"):
        assert secret not in text + store.final_log


@pytest.fixture(scope="module")
def audited():
    with Store("--audit-file", "audit.jsonl") as store:
        yield store


def logged(store, field, **wanted):
    """Returns one field of each line that has the wanted fields."""
    lines = map(json.loads, pathlib.Path(store.directory, "audit.jsonl").read_text().split("\n")[:-1])
    return [line.get(field) for line in lines if wanted.items() <= line.items()]


def test_the_target_says_what_changed(audited):
    for command, target in {
        "user create --create-account a:bob --role reader": "a:bob: create, role reader",
        "user set a:bob --role writer": "a:bob: role writer",
        "user set a:bob --new-key": "a:bob: new password",
        "iam group create a:staff": "group a:staff: create",
        "iam user set a:bob --attach IAMFullAccess --join staff": "user a:bob: attach IAMFullAccess, join staff",
        "iam user set a:bob --detach IAMFullAccess --leave staff": "user a:bob: detach IAMFullAccess, leave staff",
        "iam limit a:bob --requests 50": "user a:bob: limit requests 50",
        "iam revoke a:bob": "user a:bob: revoke sessions",
        **{f"kms {verb} a:k": f"a:k: {verb}" for verb in ("create", "rotate", "disable", "enable")},
    }.items():
        audited.cairn(*command.split())
        assert logged(audited, "target", user="operator")[-1] == target


def test_a_native_request_for_an_encrypted_object_has_one_line(audited):
    user = audited.user()
    bucket = user.bucket()
    rules = [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]
    user.s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": rules})

    def results(verb, name, *options, code=0):
        audited.cairn("object", verb, bucket, name, "-", "-a", "main", *options, code=code, input=b"data")
        return logged(audited, "result", bucket=bucket, object=name)

    assert results("put", "default") == ["ok"]
    assert results("put", "unknown", "--kms-key", "k", code=2) == ["failed"]
    audited.cairn("kms", "create", "main:k")
    assert results("put", "kms", "--kms-key", "k") == ["ok"]
    audited.cairn("kms", "disable", "main:k")
    assert results("get", "kms", code=4) == ["ok", "denied"]


def test_every_api_and_expiry_spell_a_version_as_s3_does(audited):
    user = audited.user()
    bucket = user.bucket()
    user.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    user.s3.put_object(Bucket=bucket, Key="s3")
    user.swift.put_object(bucket, "swift", b"")
    audited.cairn("object", "put", bucket, "native", "-", "-a", "main")
    ids = {api: user.s3.head_object(Bucket=bucket, Key=api)["VersionId"] for api in ("s3", "swift", "native")}
    for api, version in ids.items():
        assert logged(audited, "version", api=api, bucket=bucket, object=api) == [version]
    user.swift.post_object(bucket, "swift", {"x-delete-after": "2"})

    expiry = {"api": "expiry", "bucket": bucket, "object": "swift", "result": "ok"}
    assert wait_until("the expiry is logged", lambda: logged(audited, "version", **expiry)) == [ids["swift"]]


def test_a_full_disk_fails_no_request_and_is_reported():
    with Store("--audit-file", "/dev/full") as store:
        store.cairn("object", "put", "--create-bucket", "bucket", "key", "-", input=b"data")
        metrics = requests.get(f"http://{store.ready['address']}/metrics", timeout=120).text
        assert "\ncairn_audit_lost_lines_total " in metrics and "\ncairn_audit_lost_lines_total 0" not in metrics
        health = subprocess.run([store.binary, "cluster", "health", "--credentials", store.ready["credentials"]],
                                capture_output=True, text=True, env=store.environment, timeout=120)
        assert "cannot write the audit log /dev/full: No space left" in " ".join(health.stdout.split())


@pytest.mark.parametrize("options, cause", [
    ("--audit-reads", "set --audit-file"),
    ("--audit-file - --audit-bucket a/b", "standard output"),
    ("--audit-file log --audit-by-account", "needs a bucket"),
    ("--audit-file log --audit-bucket audit", "ACCOUNT/BUCKET"),
    ("--audit-file missing/log", "existing directory"),
])
def test_a_setting_that_cannot_work_is_rejected(tmp_path, options, cause):
    done = subprocess.run([binary(), "server", *options.split()], cwd=tmp_path, env=FREE_PORTS, capture_output=True,
                          text=True, timeout=120)
    assert done.returncode == 2 and cause in done.stderr


def test_a_tenant_reads_the_lines_of_its_own_account():
    with Store(settings='[audit]\nfile = "audit.jsonl"\nbucket = "security/audit"\nby_account = true\n') as store:
        buckets = {name: store.user(f"{name}:admin").bucket() for name in ("acme", "other")}
        store.fetch("GET", store.ready["swift"] + "/v1/AUTH_invented")
        login = {"x-auth-user": "acme:admin", "x-auth-key": "a wrong password"}
        store.fetch("GET", store.ready["swift"] + "/auth/v1.0", headers=login)
        store.stop()
        store.start()
        auditor, tenant = store.user("security:admin").client(), store.user("acme:admin").client()

        def folders():
            listed = auditor.list_objects_v2(Bucket="audit", Prefix="accounts/", Delimiter="/")
            assert not list(pathlib.Path(store.directory).glob("*.upload-*"))
            return {one["Prefix"] for one in listed["CommonPrefixes"]}

        eventually_true(lambda: len(folders()) >= 2)
        assert folders() == {"accounts/acme/", "accounts/other/"}
        grant = {"Effect": "Allow", "Principal": {"AWS": "acme"}}
        auditor.put_bucket_policy(Bucket="audit", Policy=json.dumps({"Version": "2012-10-17", "Statement": [
            grant | {"Action": "s3:GetObject", "Resource": "arn:aws:s3:::audit/accounts/acme/*"},
            grant | {"Action": "s3:ListBucket", "Resource": "arn:aws:s3:::audit",
                     "Condition": {"StringLike": {"s3:prefix": "accounts/acme/*"}}}]}))
        names = [one["Key"] for one in tenant.list_objects_v2(Bucket="audit", Prefix="accounts/acme/")["Contents"]]
        text = b"".join(tenant.get_object(Bucket="audit", Key=name)["Body"].read() for name in names)
        lines = [json.loads(line) for line in text.splitlines()]
        assert {line.get("account", "acme") for line in lines} == {"acme"}
        assert "denied" in [line["result"] for line in lines if line["action"] == "cairn:Login"]
        assert [line["bucket"] for line in lines if line["action"] == "s3:CreateBucket"] == [buckets["acme"]]
        with raises_s3_error(403):
            tenant.list_objects_v2(Bucket="audit", Prefix="accounts/other/")
