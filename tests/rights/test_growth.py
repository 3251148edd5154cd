"""What a caller can make the server keep or read stays bounded."""

import json
import pathlib
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from support.iam import client, manager
from support.store import MIB, Store, raises_s3_error
from support.waiting import eventually


def allocated_mib(store):
    status = pathlib.Path(f"/proc/{store.process.pid}/status").read_text()
    return int(re.search(r"RssAnon:\s*(\d+)", status)[1]) // 1024


def processor_ticks(store):
    fields = pathlib.Path(f"/proc/{store.process.pid}/stat").read_text().rpartition(")")[2].split()
    return int(fields[11]) + int(fields[12])


def each(work, items):
    with ThreadPoolExecutor(8) as pool:
        return list(pool.map(work, items))


def log_in(store, name, password, address):
    headers = {"X-Auth-User": name, "X-Auth-Key": password, "X-Forwarded-For": address}
    return requests.get(store.ready["swift"] + "/auth/v1.0", headers=headers, timeout=60).status_code


def test_password_checks_return_their_memory():
    with Store() as store:
        store.cairn("user", "create", "--create-account", "acme:bob", "--role", "writer", "--key", "a chosen password")
        before = allocated_mib(store)
        assert {log_in(store, f"name{number}", "a wrong password", "192.0.2.1") for number in range(60)} == {401}

        def has_returned():
            assert allocated_mib(store) < before + 60

        eventually(has_returned, 15)


def test_a_page_of_users_costs_the_same_in_a_large_account():
    with Store() as store:
        iam = client(manager(store, "main:admin"))

        def cost_with(users):
            each(lambda number: iam.create_user(UserName=f"user{number}"), users)
            before = processor_ticks(store)
            for _ in range(100):
                iam.list_users(MaxItems=2)
            return processor_ticks(store) - before

        few = cost_with(range(20))
        assert cost_with(range(20, 1500)) < 3 * few + 20


@pytest.mark.long
def test_an_account_stores_at_most_64_mib_of_policies():
    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": [f"arn:aws:s3:::b/{'k' * 980}"] * 20}
    document = json.dumps({"Version": "2012-10-17", "Statement": statement})
    with Store() as store:
        iam, fitting = client(manager(store, "main:admin")), 63 * MIB // len(document)

        def create(number):
            iam.create_policy(PolicyName=f"policy{number}", PolicyDocument=document)

        each(create, range(fitting))
        with raises_s3_error(409, "LimitExceeded"):
            for number in range(fitting, 65 * MIB // len(document)):
                create(number)
