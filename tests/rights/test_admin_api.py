"""The admin API serves only admin keys. `test_every_operation.py` has its decision for each role."""

import json
from pathlib import Path

import pytest

from support.store import User

PATH = "/_cairn/admin/v1/"


@pytest.fixture(scope="module")
def store(start):
    return start("--audit-file", "audit.log")


@pytest.fixture(scope="module")
def operator(store):
    return User(store, "operator").with_new_key("--admin")


def call(user, operation, status=200, /, **fields):
    response = user.send("POST", PATH + operation, json.dumps(fields))
    assert response.status == status, response
    return json.loads(response.body)


def test_a_team_gets_a_quota_a_user_and_a_key(store, operator):
    assert call(operator, "CreateAccount", account="team", quota=1000)["created"]
    assert not call(operator, "CreateAccount", account="team", quota=1000)["created"]
    assert call(operator, "CreateAccount", 409, account="team", quota=5)["error"]["kind"] == "already_exists"
    password = call(operator, "CreateUser", user="team:ann", role="admin")["password"]
    key = call(operator, "CreateKey", user="team:ann")
    ann = User(store, "team:ann", password, key["access_key"], key["secret_key"])
    assert call(operator, "CreateBucket", account="team", bucket="plans")["created"]
    ann.s3.put_object(Bucket="plans", Key="small", Body=b"data")
    assert ann.send("PUT", "/plans/large", bytes(2000)).status == 403
    assert ann.swift.get_object("plans", "small")[1] == b"data"
    assert call(operator, "UpdateBucket", account="team", bucket="plans", quota=7)["quota_bytes"] == 7
    assert call(operator, "GetBucket", account="team", bucket="plans")["sizes"]["current_bytes"] == 4
    assert call(operator, "UpdateAccount", account="team", no_quota=True)["quota"] is None
    assert call(operator, "ListBuckets", account="team")["buckets"] == ["plans"]
    assert call(operator, "ListUsers", account="team")["users"] == store.rows("user", "list", "--account", "team")
    call(operator, "ListUsers", 404, account="taem")

    lines = map(json.loads, Path(store.directory, "audit.log").read_text().splitlines())
    [line] = [line for line in lines if line.get("action") == "cairn:PutUser" and "team:ann" in str(line)]
    assert (line["user"], line["key"]) == ("operator", operator.access_key)


def test_only_an_admin_key_without_a_policy_is_admitted(store, operator):
    narrowed = operator.with_new_key("--admin")
    everything = json.dumps({"Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]})
    store.cairn("key", "set", narrowed.access_key, "--policy", "-", input=everything.encode())
    wrong_secret = User(store, "operator", None, operator.access_key, "not the secret")
    ordinary = operator.with_new_key(), operator.with_new_key(policy=everything)
    for user in *ordinary, narrowed, wrong_secret, store.anonymous:
        assert call(user, "ListUsers", 403)["error"]["kind"] == "denied"

    changed = operator.request("POST", PATH + "CreateAccount", '{"account": "one"}')
    changed.body = b'{"account": "two"}'
    assert changed.send().status == 403
    disabled = operator.with_new_key("--admin")
    call(disabled, "UpdateKey", access_key=disabled.access_key, enabled=False)
    call(disabled, "ListUsers", 403)


def test_a_key_that_expires_cannot_outlast_itself(operator):
    expiring = operator.with_new_key("--admin", "--expires", "1h")
    call(expiring, "ListKeys")
    call(expiring, "UpdateKey", 403, access_key=expiring.access_key, no_expires=True)
    call(expiring, "CreateKey", 403, user="operator", admin=True)
    call(expiring, "UpdateUser", 403, user="operator", new_password=True)


def test_bad_requests_name_their_fault(operator):
    assert "qouta" in call(operator, "CreateAccount", 400, account="a", qouta=1)["error"]["message"]
    assert "seconds" in call(operator, "CreateKey", 400, user="operator", expires=4102444800000)["error"]["message"]
    call(operator, "CreateKey", 400, user="operator", admin=True, buckets=["photos"])
    call(operator, "UpdateAccount", 400, account="default", quota=1, no_quota=True)
    call(operator, "CreateKey", 400, user="operator", buckets=[])
    assert "quota: " in call(operator, "CreateAccount", 400, account="a", quota="1GB")["error"]["message"]
    assert "gone in account default" in call(operator, "GetBucket", 404, bucket="gone")["error"]["message"]
    call(operator, "Unknown", 404)
    assert operator.send("GET", PATH + "GetStatus").status == 405
    assert operator.send("POST", PATH + "Apply", " " * (2 << 20)).status == 400


def test_apply_takes_values_and_nothing_of_the_server(store, operator):
    def declaring(secret):
        return f"[account.shop.user.app]\nbase_role = 'writer'\nkeys.shop-key.secret = {secret}"

    Path(store.directory, "servers-file").write_text("a secret of the server")
    whole_path = f"{{ file = '{store.directory}/servers-file' }}"
    for secret in "{ env = 'CAIRN_LISTEN' }", "{ file = 'servers-file' }", whole_path:
        assert "declarations:3" in call(operator, "Apply", 400, declarations=declaring(secret))["error"]["message"]
    many = "[account.shop.user.app.keys]\n" + "".join(f"key{number}.policy_file = 'p'\n" for number in range(100))
    assert "4 MiB" in call(operator, "Apply", 400, declarations=many, files={"p": " " * 100_000})["error"]["message"]
    request = {"declarations": declaring("{ env = 'SECRET' }"), "variables": {"SECRET": "the shop's secret"}}
    planned = call(operator, "Apply", plan=True, **request)["steps"]
    assert [step["kind"] for step in planned] == ["account", "user", "key"]
    call(operator, "GetAccount", 404, account="shop")
    assert call(operator, "Apply", **request)["steps"] == planned
    files = {"f": "the shop's secret\n"}
    assert call(operator, "Apply", declarations=declaring("{ file = 'f' }"), files=files)["steps"] == []
    User(store, "shop:app", None, "shop-key", "the shop's secret").bucket()
