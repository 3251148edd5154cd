"""The limits of users, access keys and anonymous callers, and client addresses behind a trusted proxy."""

import json
import pathlib
import time

import pytest

from support.data import content, unique
from support.policies import document, s3_statement
from support.signer import Response
from support.swift import swift

SETTINGS = '[gateway]\ntrusted_proxies = ["127.0.0.0/8"]\nanonymous_limits = { requests = 1 }\n'


@pytest.fixture(scope="module")
def store(start):
    return start("--audit-file", "audit.jsonl", settings=SETTINGS)


def limited(store, *limits):
    user = store.user(f"main:{unique('user')}")
    store.cairn("iam", "limit", user.name, *limits)
    return user


def first_rejection(send):
    return next(response for response in (send() for _ in range(100)) if response.status in (429, 503))


def last_audit_line(store):
    return json.loads(pathlib.Path(store.directory, "audit.jsonl").read_text().splitlines()[-1])


def test_requests_above_a_users_rate_are_rejected_and_logged(store, main, bucket):
    user = limited(store, "--requests", "1")
    assert user.send("GET", f"/{bucket}").status == 200
    assert first_rejection(lambda: user.send("GET", f"/{bucket}")).error == (503, "SlowDown")
    assert {"api": "s3", "user": user.name, "result": "denied"}.items() <= last_audit_line(store).items()
    response = first_rejection(lambda: swift(user, "GET", bucket))
    assert (response.status, response.headers["retry-after"]) == (429, "1")
    assert {"api": "swift", "user": user.name, "result": "denied"}.items() <= last_audit_line(store).items()
    assert {main.send("GET", f"/{bucket}").status for _ in range(5)} == {200}


def test_a_keys_limit_leaves_the_other_keys_alone(store, bucket):
    user = store.user("main:two-keys")
    slow = user.with_new_key()
    store.cairn("iam", "limit", user.name, "--key", slow.access_key, "--requests", "1")
    first_rejection(lambda: slow.send("GET", f"/{bucket}"))
    assert {user.send("GET", f"/{bucket}").status for _ in range(5)} == {200}


def test_bytes_of_both_directions_and_apis_are_delayed_together(store, bucket):
    user, data = limited(store, "--bytes", "400000"), content(1, 200_000)
    started = time.monotonic()
    assert user.send("PUT", f"/{bucket}/a", data).status == 200
    assert swift(user, "PUT", f"{bucket}/b", data).status == 201
    assert user.send("GET", f"/{bucket}/b").body == swift(user, "GET", f"{bucket}/a").body == data
    # The first second's bytes pass at once. Load can only make this longer.
    assert time.monotonic() - started >= 1


def test_a_transfer_above_the_limit_is_rejected_until_another_ends(store, bucket):
    user, data = limited(store, "--transfers", "1"), content(1, 200_000)
    user.s3.put_object(Bucket=bucket, Key="a", Body=data)
    with user.request("PUT", f"/{bucket}/b", data, {"expect": "100-continue"}).open() as upload:
        assert upload.recv(100).startswith(b"HTTP/1.1 100")
        assert user.send("GET", f"/{bucket}/a").error == (503, "SlowDown")
        assert user.keys(bucket) == ["a"]
        upload.sendall(data)
        assert Response(upload).status == 200
    assert user.read(bucket, "b") == data


def test_anonymous_callers_count_by_their_forwarded_address(store, anonymous, bucket):
    def send(address):
        return anonymous.send("GET", f"/{bucket}", headers={"x-forwarded-for": address})

    first_rejection(lambda: send("192.0.2.1"))
    assert last_audit_line(store)["source"] == "192.0.2.1"
    assert send("192.0.2.1, 192.0.2.2").status == 403


def test_policies_see_the_address_that_a_trusted_proxy_forwards(store, http_store):
    for user, expected in ((store.user(), True), (http_store.user(), False)):
        bucket, outside = user.bucket(), {"NotIpAddress": {"aws:SourceIp": "192.0.2.0/24"}}
        policy = document(s3_statement("ListBucket", bucket, Principal="*", Condition=outside))
        user.s3.put_bucket_policy(Bucket=bucket, Policy=policy)
        for hops, is_allowed in (("192.0.2.1", expected), ("192.0.2.1, 198.51.100.1", False)):
            assert (user.send("GET", f"/{bucket}", headers={"x-forwarded-for": hops}).status != 403) == is_allowed
            assert (swift(user, "GET", bucket, x_forwarded_for=hops).status != 403) == is_allowed


def test_only_failed_swift_logins_are_throttled(store):
    def log_in(name, key):
        return store.fetch("GET", store.ready["swift"] + "/auth/v1.0", headers={"x-auth-user": name, "x-auth-key": key})

    store.cairn("user", "create", "seller", "--role", "reseller", "--key", "a chosen password")
    assert {log_in("main:seller", "a chosen password").status for _ in range(7)} == {200}
    assert '"main:seller"' not in pathlib.Path(store.directory, "audit.jsonl").read_text()
    assert first_rejection(lambda: log_in("main:seller", "a stale password")).status == 429


@pytest.mark.parametrize("name", ["present", "absent"])
def test_the_login_throttle_does_not_reveal_a_user(store, name):
    if name == "present":
        store.cairn("user", "create", name, "--role", "reseller")
    url, names = store.ready["swift"], (f"account{number}:{name}" for number in range(200))

    def tempauth():
        return store.fetch("GET", f"{url}/auth/v1.0", headers={"x-auth-user": next(names), "x-auth-key": "a guess"})

    def keystone():
        body = {"auth": {"passwordCredentials": {"username": next(names), "password": "a guess"}}}
        return store.fetch("POST", f"{url}/v2.0/tokens", json.dumps(body).encode())

    for response in map(first_rejection, (tempauth, keystone)):
        assert response.status == 429
        assert f"try again in {response.headers['retry-after']} s" in response.body.decode()
