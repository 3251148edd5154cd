"""Requests reserve what they cost, and lists come out whole when memory is short.

`tests/run --long memory` sends every kind of request to a server with 256 MiB.
"""

import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from support.signer import Request
from support.store import MIB, serving
from support.waiting import eventually

NAMES = [f"n{number:04}".ljust(1024, "n") for number in range(1100)]


@pytest.fixture(scope="module")
def server():
    with serving("--transfer-memory", "32MiB") as server:
        yield server


def reserved_bytes(server):
    metrics = requests.get(f"http://{server.ready['address']}/metrics", timeout=30).text
    return int(re.search(r"^cairn_transfer_memory_bytes (\d+)", metrics, re.MULTILINE)[1])


def swift_request(user, method, path, body=b"", headers=None):
    headers = {"x-auth-token": user.swift.token or user.swift.get_auth()[1]} | (headers or {})
    return Request(user.store.ready["swift"], None, method, f"/v1/AUTH_{user.account}{path}", body, headers)


def test_bulk_deletions_reserve_by_their_names_before_the_body_is_read(server):
    user = server.user()
    bucket, waiting = user.bucket(), {"expect": "100-continue"}
    xml = "<Delete>" + "<Object><Key>k</Key></Object>" * 1000 + "</Delete>"
    checksum = {"content-md5": "A" * 22 + "=="}
    with (user.request("POST", f"/{bucket}?delete", xml, waiting | checksum).open() as s3,
          swift_request(user, "POST", "?bulk-delete", "c/o\n" * 1000, waiting).open() as swift):
        assert s3.recv(100).startswith(b"HTTP/1.1 100") and swift.recv(100).startswith(b"HTTP/1.1 100")

        def has_reserved():
            assert reserved_bytes(server) > 2 * 4 * MIB

        eventually(has_reserved)

    def has_released():
        assert reserved_bytes(server) == 0

    eventually(has_released)


def test_lists_that_outgrow_their_reservation_are_whole(server):
    """Four first pages fill the account's share, so none of these lists can grow, and they start again."""
    user = server.user("lists:admin")
    bucket = user.bucket()
    manifest = {"x-object-manifest": f"{bucket}/n"}
    assert swift_request(user, "PUT", f"/{bucket}/large", headers=manifest).send().status == 201

    def read(number):
        if number % 4 == 0:
            assert swift_request(user, "HEAD", f"/{bucket}/large").send().headers["content-length"] == "1100"
        else:
            listing = swift_request(user, "GET", f"/{bucket}?format=json").send()
            assert [row["name"] for row in json.loads(listing.body)] == ["large", *NAMES]

    with ThreadPoolExecutor(12) as pool:
        assert set(pool.map(lambda name: user.send("PUT", f"/{bucket}/{name}", b"x").status, NAMES)) == {200}
        list(pool.map(read, range(12)))


def test_a_list_of_buckets_continues_after_its_first_page(server):
    user = server.user("buckets:admin")
    names = [f"bucket-{number:03}" for number in range(110)]
    with ThreadPoolExecutor(8) as pool:
        assert set(pool.map(lambda name: user.send("PUT", f"/{name}").status, names)) == {200}
    assert user.send("GET", "/").texts("Name") == names
    page = user.send("GET", "/?max-buckets=105")
    assert page.texts("Name") == names[:105]
    rest = user.s3.list_buckets(ContinuationToken=page.text("ContinuationToken"))
    assert [bucket["Name"] for bucket in rest["Buckets"]] == names[105:]
