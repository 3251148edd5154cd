"""Sessions, policies and wrong logins use bounded memory, and leave other accounts working.

`tests/run --long crowd` runs the crowd at full size.
"""

import itertools
import json
import os
import pathlib
import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from support.data import content
from support.iam import client
from support.store import Store, User
from support.waiting import eventually

LIMIT_MIB = 512

# The groups of the user, each with ten policies; its sessions; the wrong logins.
GROUPS, SESSIONS, LOGINS = (10, 5000, 1000) if os.environ.get("CAIRN_TEST_FULL") else (2, 100, 20)


class LimitedStore(Store):
    """A store under `ulimit -d`, which counts more than a cgroup does, and which any user can set."""

    def __init__(self):
        super().__init__("--trusted-proxy", "127.0.0.1")
        # Stacks count as memory, so their number must not depend on the machine.
        self.environment["TOKIO_WORKER_THREADS"] = "2"

    def start(self):
        binary, command = self.binary, self.command
        self.binary, self.command = "sh", ["-c", f'ulimit -d {LIMIT_MIB * 1024} && exec "$0" "$@"', binary, *command]
        try:
            super().start()
        finally:
            self.binary, self.command = binary, command

    def mib(self, field):
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.search(rf"{field}:\s*(\d+)", status)[1]) // 1024

    def cached_bytes(self, cache):
        metrics = requests.get(f"http://{self.ready['address']}/metrics", timeout=30).text
        found = re.search(rf'cairn_cache_bytes{{cache="{cache}"}} (\d+)', metrics)
        assert found
        return int(found[1])

    def log_in(self, name, password, address):
        headers = {"X-Auth-User": name, "X-Auth-Key": password, "X-Forwarded-For": address}
        return requests.get(self.ready["swift"] + "/auth/v1.0", headers=headers, timeout=60).status_code


@pytest.fixture(scope="module")
def server():
    with LimitedStore() as server:
        yield server
    assert not server.faults()


def dense_policy(name, size=20 * 1024):
    """Allows everything, and has as many different values as fit."""
    def text(count):
        unused = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{name}/*",
                  "Condition": {"StringEquals": {"aws:UserAgent": list(range(count))}}}
        statements = [{"Effect": "Allow", "Action": "*", "Resource": "*"}, unused]
        return json.dumps({"Version": "2012-10-17", "Statement": statements}, separators=(",", ":"))

    room = size - len(text(0))
    lengths = itertools.accumulate(len(str(number)) + 1 for number in itertools.count())
    return text(sum(1 for _ in itertools.takewhile(lambda length: length <= room, lengths)))


def user_with_policies(server):
    admin = server.user("busy:admin")
    server.cairn("iam", "user", "set", admin.name, "--attach", "IAMFullAccess")
    user, iam = server.user("busy:worker", "member"), client(admin)
    for group in (f"group{number}" for number in range(GROUPS)):
        iam.create_group(GroupName=group)
        iam.add_user_to_group(GroupName=group, UserName="worker")
        iam.put_group_policy(GroupName=group, PolicyName="inline", PolicyDocument=dense_policy(group))
        for name in (f"{group}-{number}" for number in range(10)):
            arn = iam.create_policy(PolicyName=name, PolicyDocument=dense_policy(name))["Policy"]["Arn"]
            iam.attach_group_policy(GroupName=group, PolicyArn=arn)
    if GROUPS == 10:
        iam.put_user_policy(UserName="worker", PolicyName="inline", PolicyDocument=dense_policy("inline"))
        for name in (f"own{number}" for number in range(10)):
            arn = iam.create_policy(PolicyName=name, PolicyDocument=dense_policy(name))["Policy"]["Arn"]
            iam.attach_user_policy(UserName="worker", PolicyArn=arn)
    return user.with_new_key(policy=dense_policy("key"))


@pytest.mark.timeout(3600)
def test_a_crowd_of_sessions_and_wrong_logins_leaves_another_account_working(server):
    other, sts = server.user("other:admin"), client(user_with_policies(server), "sts")
    bucket, data = other.bucket(), content(1, 300_000)

    def use_session(number):
        keys = sts.assume_role(RoleArn="arn:xxx:xxx:xxx:xxxx", RoleSessionName=f"job{number}",
                               Policy=dense_policy(f"job{number}", 2048))["Credentials"]
        session = User(server, "", None, keys["AccessKeyId"], keys["SecretAccessKey"])
        assert session.send("GET", "/", headers={"x-amz-security-token": keys["SessionToken"]}).status == 200

    def guess(number):
        assert server.log_in(f"name{number}", "a wrong password", f"10.0.{number // 250}.{number % 250}") == 401

    def write_and_read():
        other.s3.put_object(Bucket=bucket, Key="object", Body=data)
        assert other.read(bucket, "object") == data

    write_and_read()
    before = server.mib("RssAnon")
    with ThreadPoolExecutor(4) as sessions, ThreadPoolExecutor(4) as strangers:
        crowd = [sessions.submit(use_session, number) for number in range(SESSIONS)]
        crowd += [strangers.submit(guess, number) for number in range(LOGINS)]
        while not all(call.done() for call in crowd):
            write_and_read()
            time.sleep(0.2)
        for call in crowd:
            call.result()

    def has_returned():
        assert [server.cached_bytes(cache) for cache in ("policies", "principals", "session_tokens")] == [0, 0, 0]

    eventually(has_returned, 60)
    peak, after = server.mib("VmHWM"), server.mib("RssAnon")
    print(f"MiB: {before} allocated before, {after} afterwards, {peak} resident at most")
    assert peak < LIMIT_MIB
    assert after < before + 16 + 8 * GROUPS


def test_strangers_do_not_lock_out_a_user_and_guesses_stay_throttled(server):
    server.cairn("user", "create", "--create-account", "acme:bob", "--role", "writer", "--key", "a chosen password")
    assert server.log_in("acme:bob", "a chosen password", "192.0.2.1") == 200
    statuses = (server.log_in(f"beta:name{number}", "a wrong password", "192.0.2.1") for number in range(100))
    assert 429 in statuses
    assert server.log_in("acme:bob", "a chosen password", "192.0.2.1") == 200
    assert 429 in (server.log_in("acme:bob", f"guess {number}", "192.0.2.1") for number in range(12))
