"""The console for users whose rights come from policies. test_one_decision.py has the single actions."""

import json
from pathlib import Path

import pytest

from support.console import PART, ConsoleSession
from support.data import unique

ENCRYPTED = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}


@pytest.fixture(scope="module")
def store(start):
    return start("--audit-file", "audit.jsonl")


@pytest.fixture
def main(store):
    return store.user("a:admin")


def member(store, bucket, *statements):
    """The browser of a new member. A statement is its actions, the end of its resource, and any other elements."""
    name = "a:" + unique("member")
    text = json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": [f"s3:{action}" for action in actions.split()],
         "Resource": f"arn:aws:s3:::{bucket}{end}"} | dict(*more) for actions, end, *more in statements]})
    store.cairn("user", "create", "--create-account", name, "--role", "member", "--key", "a key")
    store.cairn("iam", "policy", "put", name, "-", input=text.encode())
    store.cairn("iam", "user", "set", name, "--attach", name[2:])
    return ConsoleSession(store, name, bucket)


def audit(store, bucket):
    lines = map(json.loads, Path(store.directory, "audit.jsonl").read_text().splitlines())
    return [(line["action"], line.get("object"), line["result"]) for line in lines
            if (line["api"], line.get("bucket")) == ("console", bucket)]


@pytest.mark.parametrize("kind", ["plain", "encrypted", "archived"])
def test_a_member_works_in_one_folder(store, main, bucket, kind):
    if kind == "encrypted":
        main.s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=ENCRYPTED)
    elif kind == "archived":
        main.swift.post_container(bucket, {"x-history-location": main.bucket()})
    main.s3.put_object(Bucket=bucket, Key="private")
    browser = member(store, bucket, ("GetObject PutObject DeleteObject", "/own/*"),
                     ("ListBucket", "", {"Condition": {"StringLike": {"s3:prefix": "own/*"}}}))
    assert "Enter one to which you have access" in browser.get("files").text
    assert browser.upload("begin", name="own/a", size=9) == {"name": "own/a"}
    assert browser.upload("whole", b"some text", name="own/a", size=9) == {}
    folder = browser.get(browser.post("folder", {"subfolder": "own"}).headers["location"]).text
    assert "Select a" in folder and "Delete…" in folder and "The bucket has" not in folder
    page = browser.get("object?name=own/a").text
    assert "some text" in page and "Save the tags" not in page
    assert b"some text" in browser.post("tar?chosen=fown/").content
    assert "error" in browser.upload("whole", name="private", size=0, taken="replace")
    browser.post("delete?chosen=oown/a&chosen=oprivate&sure")
    assert sorted(audit(store, bucket)) == [(f"s3:{verb}Object", *end) for verb in ("Delete", "Put")
                                            for end in (("own/a", "ok"), ("private", "denied"))]
    for request in ("GET folder", "GET object?name=private", "GET settings", "POST tar?chosen=f", "POST delete?whole",
                    "POST upload-begin?name=private&size=1", "POST settings?do=public", "POST settings?do=cors"):
        assert browser.request(*request.split()).status_code == 403, request
    assert main.keys(bucket) == ["private"]


def test_the_right_to_put_suffices_for_an_upload_in_parts(store, main, bucket):
    main.s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=ENCRYPTED)
    condition = {"StringEquals": {"s3:x-amz-server-side-encryption": "AES256"}}
    browser = member(store, bucket, ("PutObject", "/*", {"Condition": condition}))
    assert "Upload files" in browser.get("folder").text
    file = {"name": "large", "size": PART + 1, "modified": 1}
    upload = {"name": "large", "upload": browser.upload("begin", **file)["upload"]}
    assert browser.upload("part", b"x", part=2, **upload) == {}
    assert browser.upload("begin", **file)["stored"] == [2]
    assert browser.upload("part", bytes(PART), part=1, **upload) == browser.upload("complete", **upload) == {}
    assert main.read(bucket, "large", Range="bytes=-2") == b"\0x"


def test_an_admin_removes_the_policy_that_denies_everything(store, main, bucket):
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": f"arn:aws:s3:::{bucket}"}
    main.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": deny}))
    browser = ConsoleSession(store, main.name, bucket, main.password)
    assert browser.post("settings?do=expire&days=1").status_code == 403
    assert "Deny" in browser.get("settings").text
    browser.post("settings?do=policy")
    assert browser.get("folder").status_code == 200
    assert audit(store, bucket) == [("s3:PutLifecycleConfiguration", None, "denied"),
                                    ("s3:DeleteBucketPolicy", None, "ok")]


def test_naming_a_version_passes_no_deny_on_the_object(store, main, bucket):
    for key in ("kept", "other"):
        main.s3.put_object(Bucket=bucket, Key=key)
    deny = {"Effect": "Deny"}
    browser = member(store, bucket, ("*", "*"), ("DeleteObject DeleteObjectTagging", "/kept", deny),
                     ("PutObjectTagging", "/*", deny | {"Condition": {"StringLike": {"s3:RequestObjectTag/k": "no"}}}))
    version = store.json("object", "show", "-a", "a", bucket, "kept")["version"]
    for form, status in ("tags&tag=k&value=yes", 303), ("tags&tag=k&value=no", 403), ("tags", 403), ("remove", 403):
        assert browser.post(f"object?name=kept&version={version}&do={form}").status_code == status, form
    assert "s3:DeleteObject" in browser.post(f"delete?whole&sure&typed={bucket}").text
    assert main.keys(bucket) == ["kept"]
    assert main.s3.get_object_tagging(Bucket=bucket, Key="kept")["TagSet"] == [{"Key": "k", "Value": "yes"}]
    assert audit(store, bucket).count(("s3:DeleteObject", "kept", "denied")) == 2
