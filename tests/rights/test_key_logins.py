"""An access key in the command line: the same rights, the same end and the same name as through S3.

`test_one_decision.py` compares the policies of users and buckets.
"""

import datetime
import json
import pathlib
import subprocess

import pytest

from support.data import unique
from support.iam import client, policy
from support.store import Store, User, serving
from support.waiting import eventually

DENIED = 4
LARGE = bytes(range(256)) * 1200


@pytest.fixture(scope="module")
def store():
    with serving("--audit-file", "audit.jsonl") as store:
        yield store


def native(user, *arguments, code=0, input=b""):
    """Runs a command with the user's access key. Returns stdout, or stderr if the expected `code` is not 0."""
    store = user.store
    login = {"CAIRN_ADDRESS": store.ready["address"], "CAIRN_ACCESS_KEY": user.access_key,
             "CAIRN_SECRET_KEY": user.secret_key}
    done = subprocess.run([store.binary, *arguments], input=input, capture_output=True,
                          env=store.environment | login, timeout=120)
    assert done.returncode == code, done.stderr
    return done.stderr if code else done.stdout


def audit_lines(store, **fields):
    lines = map(json.loads, pathlib.Path(store.directory, "audit.jsonl").read_text().splitlines())
    return [line for line in lines if fields.items() <= line.items()]


def test_the_key_of_the_readme_works_in_a_file():
    store = Store()
    store.environment |= {"CAIRN_S3_ACCESS_KEY": "app", "CAIRN_S3_SECRET_KEY": "change-me-now",
                          "CAIRN_S3_BUCKETS": "films"}
    with store:
        file = pathlib.Path(store.directory, "app.toml")
        file.touch(0o600)
        file.write_text(f'address = "{store.ready["address"]}"\naccess_key = "app"\nsecret_key = "change-me-now"\n')
        store.cairn("object", "put", "films", "film", "-", "--credentials", file, input=LARGE)
        assert User(store, "", None, "app", "change-me-now").read("films", "film") == LARGE
        assert b"log in with a user" in store.cairn("key", "list", "--credentials", file, code=DENIED)


def test_a_key_for_one_bucket_reaches_only_its_objects(store):
    owner = store.user("a:owner")
    own, other = owner.bucket(), owner.bucket()
    owner.s3.put_bucket_versioning(Bucket=own, VersioningConfiguration={"Status": "Enabled"})
    key = store.json("key", "create", "--bucket", own, "-a", "a")
    app = User(store, "", None, key["access_key"], key["secret_key"])
    for data in (b"small", LARGE):
        native(app, "object", "put", own, "k", "-", input=data)
        assert native(app, "object", "get", own, "k", "-") == data
    version = owner.s3.head_object(Bucket=own, Key="k")["VersionId"]
    native(app, "object", "delete", own, "k", "--version", version, code=DENIED)
    native(app, "object", "set", own, "k", "--mime-type", "text/plain", code=DENIED)
    native(app, "object", "put", other, "k", "-", code=DENIED)
    native(app, "object", "delete", own, "k")


def test_a_writers_key_changes_no_setting_that_s3_keeps_for_admins(store):
    bucket, writer = store.user("a:owner").bucket(), store.user("a:writer", "writer")
    assert writer.send("DELETE", f"/{bucket}?tagging").status == 403
    native(writer, "bucket", "set", bucket, "--versioning", "unlimited", code=DENIED)
    native(store.user("a:owner"), "bucket", "set", bucket, "--versioning", "unlimited")


def test_an_object_of_another_account_stays_closed(store):
    owner, guest = store.user("a:owner"), store.user("b:guest")
    bucket = owner.bucket(ObjectOwnership="ObjectWriter")
    grant = json.loads(policy("s3:PutObject", f"arn:aws:s3:::{bucket}/*"))
    grant["Statement"]["Principal"] = {"AWS": "arn:aws:iam::b:user/guest"}
    owner.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(grant))
    guest.s3.put_object(Bucket=bucket, Key="k", Body=b"data")
    assert owner.send("GET", f"/{bucket}/k").status == 403
    native(owner, "object", "get", bucket, "k", "-", code=DENIED)
    owner.s3.put_bucket_ownership_controls(
        Bucket=bucket, OwnershipControls={"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]})
    assert native(owner, "object", "get", bucket, "k", "-") == b"data"


def test_a_bucket_policy_binds_a_key_and_a_password(store):
    owner = store.user("a:owner")
    bucket = owner.bucket()
    owner.s3.put_object(Bucket=bucket, Key="k", Body=b"data")
    deny = json.loads(policy("s3:GetObject", f"arn:aws:s3:::{bucket}/*", "Deny"))
    deny["Statement"]["Principal"] = "*"
    owner.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(deny))
    store.cairn("object", "get", bucket, "k", "-", "-a", "a", code=DENIED)
    assert b"the bucket policy" in native(owner, "object", "get", bucket, "k", "-", code=DENIED)


def test_a_refused_upload_shows_nothing_of_the_existing_objects(store, tmp_path):
    owner = store.user("a:owner")
    bucket = owner.bucket()
    etag = owner.s3.put_object(Bucket=bucket, Key="form", Body=bytes(4321))["ETag"].strip('"')
    key = owner.with_new_key(policy=policy("s3:PutObject", f"arn:aws:s3:::{bucket}/*"))
    file = tmp_path / "file"
    file.write_bytes(bytes(1000))
    exists = native(key, "object", "put", bucket, "form", str(file), "--if-absent", code=6).decode()
    assert "condition does not hold" in exists and etag not in exists and "at version" not in exists
    store.cairn("bucket", "set", bucket, "--quota", "5000B", "-a", "a")
    full = native(key, "object", "put", bucket, "other", str(file), code=1).decode()
    assert "quota" in full and "uses" not in full


def test_expired_wrong_and_temporary_keys_say_what_to_do(store):
    owner = store.user("a:owner")
    brief = owner.with_new_key("--expires", "5s")
    assert b"--expires" in eventually(lambda: native(brief, "bucket", "list", code=DENIED))
    assert brief.send("GET", "/").status == 403

    mistyped = User(store, "", None, owner.access_key, "not-the-secret")
    assert b"cairn key list" in native(mistyped, "bucket", "list", code=DENIED)
    assert audit_lines(store, action="cairn:Login", key=owner.access_key, result="denied")
    swapped = User(store, "", None, owner.secret_key, owner.access_key)
    native(swapped, "bucket", "list", code=DENIED)
    assert owner.secret_key not in str(audit_lines(store)) + store.log()

    keys = client(owner, "sts").get_session_token()["Credentials"]
    session = User(store, "", None, keys["AccessKeyId"], keys["SecretAccessKey"])
    assert b"only through S3" in native(session, "bucket", "list", code=DENIED)


def test_top_the_audit_log_and_a_rewind_name_the_key(store):
    owner = store.user(f"{unique('names')}:owner")
    bucket, leaked = owner.bucket(), owner.with_new_key()
    owner.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for name in ("small", "large", "deleted"):
        owner.s3.put_object(Bucket=bucket, Key=name, Body=b"good")
    good = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    native(leaked, "object", "put", bucket, "small", "-", input=b"bad")
    native(leaked, "object", "put", bucket, "large", "-", input=LARGE)
    native(leaked, "object", "delete", bucket, "deleted")
    native(owner, "object", "put", bucket, "kept", "-", input=b"good")

    def is_in_top():
        callers = store.json("top", "--account", owner.account, "--window", "60s")["activity"]["tables"]["callers"]
        assert (owner.name, leaked.access_key) in [(caller["name"], caller["key"]) for caller in callers]

    eventually(is_in_top)
    lines = audit_lines(store, api="native", user=owner.name, key=leaked.access_key, result="ok")
    assert {line["action"] for line in lines} == {"cairn:Login", "s3:PutObject", "s3:DeleteObject"}

    store.cairn("key", "delete", leaked.access_key)
    report = store.json("bucket", "rewind", bucket, "-a", owner.account, "--to", good, "--key", leaked.access_key,
                        "--apply")
    assert report["matched"] == 3
    assert [owner.read(bucket, name) for name in ("small", "large", "deleted", "kept")] == [b"good"] * 4
