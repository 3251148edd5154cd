"""Behind a proxy that is not in `trusted_proxies`, a client's address satisfies no Allow and escapes no Deny."""

import hmac
import json
import pathlib
import time

import pytest

from support.console import ConsoleSession
from support.daemon import free_addresses
from support.data import unique
from support.issuer import service
from support.policies import document, s3_statement
from support.store import raises_s3_error
from support.swift import swift
from support.waiting import eventually_true

PROXIED = {"x-forwarded-for": "203.0.113.9"}

# Each condition, and whether it holds for the proxy's own address.
CONDITIONS = [
    ("IpAddress", "127.0.0.0/8", True),
    ("IpAddress", "0.0.0.0/0", True),
    ("IpAddress", "203.0.113.0/24", False),
    ("IpAddressIfExists", "198.51.100.0/24", False),
    ("NotIpAddress", "127.0.0.0/8", False),
    ("NotIpAddress", "198.51.100.0/24", True),
    ("ForAllValues:StringLike", "127.*", True),
    ("StringNotEquals", "127.0.0.1", False),
    ("Null", "false", True),
    ("Null", "true", False),
]


@pytest.fixture(scope="module")
def store(start):
    return start("--audit-file", "audit.jsonl")


def console(user, bucket):
    browser = ConsoleSession(user.store, user.name, bucket, user.password)
    browser.params["account"] = "main"
    return browser


def user_with(store, effect, operator, value):
    """A user whose right to list buckets depends on the condition."""
    name = f"main:{unique('user')}"
    user = store.user(name, "member" if effect == "Allow" else "admin")
    statement = {"Effect": effect, "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::*",
                 "Condition": {operator: {"aws:SourceIp": value}}}
    store.cairn("iam", "policy", "put", name, "-", input=document(statement).encode())
    store.cairn("iam", "user", "set", name, "--attach", name.removeprefix("main:"))
    return user


@pytest.fixture(scope="module")
def shared(store):
    return store.user("main:owner").bucket()


@pytest.mark.parametrize("effect", ["Allow", "Deny"])
@pytest.mark.parametrize("operator, value, holds", CONDITIONS)
def test_no_operator_admits_the_client_at_any_api(store, shared, effect, operator, value, holds):
    user = user_with(store, effect, operator, value)
    browser = console(user, shared)

    def statuses(headers):
        return {user.send("GET", f"/{shared}", headers=headers).status,
                swift(user, "GET", shared + "?format=json", **headers).status,
                browser.get("folder", headers=headers).status_code}

    assert statuses({}) == {200 if holds == (effect == "Allow") else 403}
    for headers in (PROXIED, {"x-real-ip": "203.0.113.9"}, {"forwarded": "for=203.0.113.9"}):
        assert statuses(headers) == {403}


def test_iam_and_the_cluster_deny_and_the_audit_log_has_the_peer(store):
    user = store.user("main:manager")
    allow = {"Effect": "Allow", "Action": "iam:ListUsers", "Resource": "*"}
    deny = {"Effect": "Deny", "Action": ["iam:ListUsers", "s3:CreateBucket"], "Resource": "*",
            "Condition": {"IpAddress": {"aws:SourceIp": "203.0.113.0/24"}}}
    store.cairn("iam", "policy", "put", "main:outside", "-", input=document(deny, allow).encode())
    store.cairn("iam", "user", "set", user.name, "--attach", "outside")
    browser = console(user, "")
    iam = service(user, "iam")
    assert iam.list_users()["Users"]
    assert browser.post("files", params={"container": "direct"}).status_code < 400

    iam.meta.events.register("before-send", lambda request, **_: request.headers.update(PROXIED))
    with raises_s3_error(403):
        iam.list_users()
    assert browser.post("files", params={"container": "proxied"}, headers=PROXIED).status_code == 403
    assert user.send("PUT", "/proxied", headers=PROXIED).status == 403
    lines = map(json.loads, pathlib.Path(store.directory, "audit.jsonl").read_text().splitlines())
    denied = [line for line in lines if line.get("user") == user.name and line["result"] == "denied"]
    assert len(denied) >= 3 and {line["source"] for line in denied} == {"127.0.0.1"}
    eventually_true(lambda: "not in `trusted_proxies`" in store.log())


def test_the_range_of_a_temporary_url_admits_no_hidden_client(store, shared):
    owner, path, expires = store.user("main:owner"), f"/v1/AUTH_main/{shared}/file", int(time.time()) + 3600
    owner.s3.put_object(Bucket=shared, Key="file", Body=b"data")
    owner.swift.post_container(shared, {"x-container-meta-temp-url-key": "key"})
    signature = hmac.digest(b"key", f"ip=127.0.0.0/8\nGET\n{expires}\n{path}".encode(), "sha256").hex()
    url = (f"{store.ready['swift']}{path}?temp_url_sig={signature}&temp_url_expires={expires}"
           "&temp_url_ip_range=127.0.0.0/8")
    eventually_true(lambda: store.fetch("GET", url).status == 200)
    assert store.fetch("GET", url, headers=PROXIED).status == 401


def test_only_a_request_for_the_public_url_counts_as_secure(start):
    [address] = free_addresses(1)
    store = start("--s3-url", "https://s3.example", "--s3-listen", address)
    # The server announces its public URL.
    store.ready["s3"] = f"http://{address}"
    owner = store.user()
    bucket = owner.bucket()
    owner.s3.put_object(Bucket=bucket, Key="k")
    plain = {"Bool": {"aws:SecureTransport": "false"}}
    owner.s3.put_bucket_policy(Bucket=bucket, Policy=document(
        s3_statement("GetObject", f"{bucket}/*", "Allow", Principal="*"),
        s3_statement("GetObject", f"{bucket}/*", Principal="*", Condition=plain)))
    for headers, status in (({}, 403), ({"host": "s3.example"}, 200),
                            ({"host": "s3.example", "x-forwarded-proto": "http"}, 403)):
        assert store.fetch("GET", f"{store.url}/{bucket}/k", headers=headers).status == status, headers
