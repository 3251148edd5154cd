"""A viewer sees health, activity and space. It changes nothing, and reads no object and no secret."""

import json

import pytest
import swiftclient

from support.console import ConsoleSession
from support.store import User, raises_s3_error

EVERYTHING = json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]})


@pytest.fixture(scope="module")
def store(start):
    return start("--console-listen", "127.0.0.1:0")


@pytest.fixture(scope="module", params=["plain", "allowed"])
def viewer(store, request):
    """A viewer without a policy, and one whose policy allows everything."""
    name = request.param
    store.cairn("user", "create", name, "--role", "viewer", "--password", "a password",
                "--out", credentials(store, name))
    if name == "allowed":
        store.cairn("iam", "policy", "put", "everything", "-", input=EVERYTHING.encode())
        store.cairn("iam", "user", "set", name, "--attach", "everything")
    return User(store, name, "a password").with_new_key()


def credentials(store, name):
    return f"{store.directory}/{name}.toml"


def as_viewer(viewer, command, code=0):
    return viewer.store.cairn(*command.split(), "--credentials", credentials(viewer.store, viewer.name), code=code)


def test_the_reports_are_those_of_an_operator(store, viewer, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="k", Body=b"data")
    main.with_new_key("--expires", "1h")
    own, operators = json.loads(as_viewer(viewer, "status --json")), store.json("status")
    assert [step["kind"] for step in own["steps"]] == [step["kind"] for step in operators["steps"]]
    assert "not_checked" not in str(own["steps"]) and own["stored"] is not None
    assert bucket.encode() in as_viewer(viewer, "usage")
    for command in "cluster status", "cluster health", "cluster lost", "volume list", "member list", "account list", \
            "replication status", "top --once":
        as_viewer(viewer, command)


def test_commands_change_nothing_and_show_no_object(store, viewer, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="k", Body=b"data")
    for command in (f"object get -a main {bucket} k -", f"object list -a main {bucket}",
                    f"bucket delete -a main {bucket}", "bucket create -a main another",
                    "account create another", "account set main --quota 1",
                    "user create main:new --role admin", f"user set {viewer.name} --role operator",
                    f"key create {viewer.name}", f"key delete {main.access_key}", "worker run scrub",
                    f"backup {store.directory}/backup", "console", "usage --measure"):
        as_viewer(viewer, command, code=4)


def test_an_account_shows_no_secret(store, viewer, main):
    main.swift.post_account({"X-Account-Meta-Temp-URL-Key": "the-signing-key"})
    assert b"the-signing-key" in store.cairn("account", "show", "main")
    assert b"the-signing-key" not in as_viewer(viewer, "account show main --json")


def test_no_policy_and_no_acl_opens_an_object(store, viewer, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="k", Body=b"data", ACL="authenticated-read")
    main.swift.post_container(bucket, {"X-Container-Read": f"*:*,{viewer.name}"})
    for call in (lambda: viewer.read(bucket, "k"), lambda: viewer.keys(bucket), viewer.s3.list_buckets, viewer.bucket):
        with raises_s3_error(403):
            call()
    with pytest.raises(swiftclient.ClientException) as refused:
        User(store, f"main:{viewer.name}", viewer.password).swift.get_object(bucket, "k")
    assert refused.value.http_status in (401, 403)


def test_the_console_shows_three_tabs_and_takes_no_change(store, viewer, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="k", Body=b"data")
    browser = ConsoleSession(store, viewer.name, bucket, viewer.password)
    browser.params = {}
    assert browser.get("").headers["location"].endswith("health")
    for page in "health", "volumes", "volume?volume=1", "redundancy", "work", "cluster", "activity", "space":
        response = browser.get(page)
        assert response.status_code == 200, response.text
        assert 'href="files"' not in response.text
    assert " disabled" in browser.get("work").text
    assert browser.get(f"download?account=main&container={bucket}&name=k").status_code == 403
    for form, action in ("work?worker=scrub", "run"), ("rebalance", ""), (f"key?user={viewer.name}", "create"):
        assert browser.post(form, {"do": action}).status_code == 403, form
