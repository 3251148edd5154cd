"""An audit line says which value was set."""

import contextlib
import json

import pytest
from botocore.exceptions import ClientError
from restricted import Person

from support.data import unique
from support.objects import encrypt_by_default
from support.policies import document, statement


@pytest.fixture(scope="module")
def store(start):
    return start("--audit-file", "audit.jsonl")


@pytest.fixture
def main(store):
    return store.user("a:owner")


@contextlib.contextmanager
def new_lines(store):
    """Afterwards the list holds the lines of the block, without logins."""
    lines = []
    with open(f"{store.directory}/audit.jsonl") as audit:
        audit.seek(0, 2)
        yield lines
        lines += [json.loads(line) for line in audit if "cairn:Login" not in line]


def assert_targets(store, user, changes):
    """Each change has a line of the user whose target contains the text."""
    missing = {}
    for text, change in changes:
        with new_lines(store) as lines:
            change()
        targets = [line.get("target", "") for line in lines if (line.get("user"), line["result"]) == (user, "ok")]
        if not any(text in target for target in targets):
            missing[text] = lines
    assert not missing


def test_s3_and_swift(store, main, bucket):
    s3, locked = main.s3, main.bucket(ObjectLockEnabledForBucket=True)
    retention = {"Mode": "GOVERNANCE", "RetainUntilDate": "2090-01-01T00:00:00Z"}
    key, plain = {"Bucket": locked, "Key": "key"}, {"Bucket": bucket, "Key": "key"}
    versions = [s3.put_object(**key)["VersionId"] for _ in range(3)]
    rule = {"ID": "sweep", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 99}}
    hidden = {"StringEquals": {"aws:Referer": "a-shared-secret"}}
    policy = document(statement("Allow", "s3:GetObject", f"arn:aws:s3:::{bucket}/*", Principal="*", Condition=hidden))
    assert_targets(store, main.name, [
        ("legal hold on", lambda: s3.put_object_legal_hold(**key, LegalHold={"Status": "ON"})),
        ("legal hold off", lambda: s3.put_object_legal_hold(**key, LegalHold={"Status": "OFF"})),
        ("retention governance until 2090-01-01", lambda: s3.put_object_retention(**key, Retention=retention)),
        ("bypass governance", lambda: s3.delete_object(**key, VersionId=versions[2], BypassGovernanceRetention=True)),
        ("bypass governance", lambda: s3.delete_objects(
            Bucket=locked, Delete={"Objects": [{"Key": "key", "VersionId": versions[1]}]},
            BypassGovernanceRetention=True)),
        ("AllUsers=READ", lambda: s3.put_object(**plain, ACL="public-read")),
        ("ACL private", lambda: s3.put_object_acl(**plain, ACL="private")),
        ("AllUsers=READ", lambda: s3.put_bucket_acl(Bucket=bucket, ACL="public-read")),
        ("tags k=v", lambda: s3.put_object_tagging(**plain, Tagging={"TagSet": [{"Key": "k", "Value": "v"}]})),
        (f"copy of a/{locked}/key", lambda: s3.copy_object(**plain, CopySource=f"{locked}/key")),
        ("versioning paused", lambda: s3.put_bucket_versioning(
            Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})),
        ("99", lambda: s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})),
        ("lifecycle none", lambda: s3.delete_bucket_lifecycle(Bucket=bucket)),
        ('"Principal":"*"', lambda: s3.put_bucket_policy(Bucket=bucket, Policy=policy)),
        ("x-container-read=.r:*", lambda: main.swift.post_container(bucket, {"x-container-read": ".r:*"})),
        ("quota-bytes=5000", lambda: main.swift.post_container(bucket, {"x-container-meta-quota-bytes": "5000"})),
        ("set temp-url-key", lambda: main.swift.post_account({"x-account-meta-temp-url-key": "a-shared-secret"})),
        (f"copy of a/{bucket}/key", lambda: main.swift.copy_object(bucket, "key", f"/{bucket}/copy")),
        ("expiry 2090-", lambda: main.swift.post_object(bucket, "key", {"x-delete-at": "3786912000"})),
    ])
    with open(f"{store.directory}/audit.jsonl") as audit:
        assert "a-shared-secret" not in audit.read()


def test_the_command_line(store, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="key", Body=b"data")
    key, locked = main.with_new_key().access_key, main.bucket(ObjectLockEnabledForBucket=True)
    main.s3.put_object(Bucket=locked, Key="key")
    policy = document(statement("Allow", "s3:GetObject")).encode()
    commands = {
        f"key set {key} --disable": f"{key}: disable",
        f"key set {key} --enable": f"{key}: enable",
        f"key set {key} --policy -": "s3:GetObject",
        f"key set {key} --no-policy": "policy none",
        f"iam policy put a:{unique('policy')} -": "s3:GetObject",
        f"bucket set {bucket} -a a --frozen": "freeze",
        f"bucket set {bucket} -a a --thaw": "thaw",
        f"bucket set {bucket} -a a --quota 1GiB --policy THREECOPIES": "storage policy THREECOPIES, quota 1073741824",
        f"bucket set {locked} -a a --lock --retention-mode governance --retention-days 3": "governance 3 days",
        f"object link {bucket} key {bucket} copy -a a": f"copy of a/{bucket}/key",
        f"bucket snapshot {bucket} {unique('snapshot')} -a a": f"copy of a/{bucket}",
        f"object lock {locked} key -a a --legal-hold": "legal hold on",
        "account set a --quota 1TiB": "quota-bytes=1099511627776",
        "account unset a --quota": "remove quota-bytes",
        "worker set scrub --pause 1m": "scrub: pause 60 s",
        "policy set SPARE plain/nb_copy=2": "SPARE: method",
    }
    assert_targets(store, "operator", [(text, lambda line=line: store.cairn(*line.split(), input=policy))
                                       for line, text in commands.items()])
    with new_lines(store) as lines:
        store.cairn("object", "change-policy", bucket, "key", "SINGLE", "-a", "a")
    assert [(line["action"], line["object"], line["target"]) for line in lines] == [
        ("cairn:ChangePolicies", "key", "storage policy SINGLE")]


def test_a_deleted_key_is_named(store, main):
    leaked = main.with_new_key()
    store.cairn("key", "delete", leaked.access_key)
    with new_lines(store) as lines, pytest.raises(ClientError):
        leaked.s3.list_buckets()
    assert [(line["key"], line["result"]) for line in lines] == [(leaked.access_key, "denied")]


def test_the_console_logs_a_failed_upload_and_a_logout(store, main, bucket):
    name = unique("remote")
    store.cairn("kms", "create", f"a:{name}", "--vault", "missing/key")
    encrypt_by_default(main.s3, bucket, name)
    browser = Person(store, "writer").console(bucket)
    with new_lines(store) as lines:
        browser.upload("whole", b"data", name="small", size=4)
        browser.upload("begin", name="large", size=1 << 30, modified=1)
        browser.post("logout")
    assert [(line["action"], line.get("object"), line["result"]) for line in lines] == [
        ("s3:PutObject", "small", "failed"), ("s3:PutObject", "large", "failed"), ("cairn:Logout", None, "ok")]


def test_optional_look_ups_log_no_denial(store, main, bucket):
    name = unique("key")
    store.cairn("kms", "create", f"a:{name}")
    encrypt_by_default(main.s3, bucket, name)
    main.s3.put_object(Bucket=bucket, Key="key", Body=b"data")
    reader, admin = Person(store, "reader"), Person(store, "admin")
    with new_lines(store) as lines:
        reads = [f"bucket show {bucket}", f"object show {bucket} key", f"object explain {bucket} key"]
        assert reader.codes(reads) == dict.fromkeys(reads, 0)
        assert reader.console(bucket).get("object?name=key").status_code == 200
        assert admin.run(f"replication accept {unique('replica')} --user owner").returncode == 0
    assert [line for line in lines if line["result"] == "denied"] == []


def test_a_flood_of_denials_leaves_other_accounts_their_lines(store, main, bucket, other):
    noisy, quiet = Person(store, "reader").user, store.user("other:quiet", "reader")
    foreign, many = other.bucket(), {"Objects": [{"Key": f"key{number}"} for number in range(300)]}
    with new_lines(store) as lines:
        for _ in range(3):
            assert len(noisy.s3.delete_objects(Bucket=bucket, Delete=many)["Errors"]) == 300
            assert quiet.send("DELETE", f"/{foreign}/key").status == 403
    assert [line["result"] for line in lines if line.get("user") == quiet.name] == ["denied"] * 3
