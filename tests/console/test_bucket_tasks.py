"""The command line and the admin API have the console's checks for buckets, and their own advice."""

import json

from support.data import unique
from support.store import User


def call(key, operation, status, **fields):
    answer = key.send("POST", f"/_cairn/admin/v1/{operation}", json.dumps(fields))
    assert answer.status == status, answer
    return json.loads(answer.body)


def test_only_the_command_line_advises_commands(store, main, bucket):
    key = User(store, "operator").with_new_key("--admin")
    named, missing = {"account": "main", "bucket": bucket}, unique("account")
    for operation, fields, status, command, code in [
        ("UpdateBucket", named | {"quota": 0}, 400, f"bucket set -a main {bucket} --quota 0", 2),
        ("CreateBucket", named | {"quota": 5}, 409, f"bucket create -a main {bucket} --quota 5", 6),
        ("CreateAccount", {"account": "main", "quota": 5}, 409, "account create main --quota 5", 6),
        ("UpdateAccount", {"account": missing, "quota": 5}, 404, f"account set {missing} --quota 5", 5),
        ("CreateUser", {"user": f"{missing}:a", "role": "reader"}, 404, f"user create {missing}:a --role reader", 5),
    ]:
        message = call(key, operation, status, **fields)["error"]["message"]
        printed = store.cairn(*command.split(), code=code).decode()
        assert "cairn" not in message and message in printed and "`cairn " in printed

    # The fields that the two updates share are checked like all others.
    for operation, target in ("UpdateBucket", named), ("UpdateAccount", {"account": "main"}):
        assert "qouta" in call(key, operation, 400, **target, qouta=1)["error"]["message"]
        assert "quota: " in call(key, operation, 400, **target, quota="1GB")["error"]["message"]
        assert "nothing to change" in call(key, operation, 400, **target)["error"]["message"]
