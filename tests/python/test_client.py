"""Credentials, deadlines, accounts and containers."""

import os
import pickle
import socket
from datetime import UTC, datetime, timedelta
from pathlib import Path

import cairn
import pytest


def test_the_key_is_absent_from_repr_and_cannot_be_pickled(login, box):
    client = cairn.Client(**login)
    assert box.account in client.accounts()
    assert login["key"] not in repr(client)
    with pytest.raises(TypeError, match="from a credentials file"):
        pickle.dumps(client)


def test_a_wrong_key_is_denied(login):
    with pytest.raises(cairn.Denied) as refused:
        cairn.Client(**login | {"key": login["key"][::-1]}).accounts()
    assert refused.value.kind == "unauthenticated"


def test_bad_credentials_raise_descriptive_errors(credentials, tmp_path):
    with pytest.raises(cairn.BadCredentials, match="absent.toml"):
        cairn.Client(tmp_path / "absent.toml")
    with pytest.raises(cairn.Invalid, match="all of address, user and key"):
        cairn.Client(credentials, user="somebody")


def test_a_container_is_pickled_with_the_path_of_its_credentials(box, login):
    box.put("a", b"1")
    pickled = pickle.dumps(box)
    assert login["key"].encode() not in pickled
    assert pickle.loads(pickled).read("a") == b"1"


def test_a_pickled_client_does_not_become_another_user(server, credentials, tmp_path, monkeypatch):
    server.cairn("user", "create", "other", "--role", "reseller", "--out", tmp_path / "other.toml")
    monkeypatch.setenv("CAIRN_CREDENTIALS", credentials)
    pickled = pickle.dumps(cairn.Client())
    monkeypatch.setenv("CAIRN_CREDENTIALS", str(tmp_path / "other.toml"))
    with pytest.raises(cairn.Invalid, match="has credentials for other"):
        pickle.loads(pickled)


def test_errors_and_results_can_be_pickled(box):
    with pytest.raises(FileNotFoundError) as raised:
        box.read("absent")
    error = pickle.loads(pickle.dumps(raised.value))
    assert (type(error), error.kind, str(error)) == (cairn.NoSuchObject, "not_found", str(raised.value))
    answers = box.put("a", b"1"), box.stat("a"), box.show(), box.page()
    assert pickle.loads(pickle.dumps(answers)) == answers


@pytest.mark.timeout(20)
def test_a_call_to_an_unresponsive_server_times_out(login):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        client = cairn.Client(**login | {"address": f"127.0.0.1:{silent.getsockname()[1]}"})
        with pytest.raises(cairn.Unavailable):
            client.within(0.3).within(600).accounts()


def test_errors_name_the_trace_id(client):
    with pytest.raises(cairn.NoSuchAccount, match="order-7"):
        client.traced("order-7").account().show()


def test_account_lifecycle(client):
    account = client.account()
    assert account.create(properties={"a": "1", "b": "2"}) and not account.create()
    account.configure(properties={"c": "3"}, remove=["a"])
    client.container("one").put("x", b"12345", autocreate=True)
    account.refresh()
    info = account.show()
    assert (info.containers, info.objects, info.size, info.properties) == (1, 1, 5, {"b": "2", "c": "3"})
    assert abs(info.created - datetime.now(UTC)) < timedelta(minutes=10)
    assert [(entry.name, entry.size) for entry in account.list()] == [("one", 5)]
    with pytest.raises(cairn.Conflict):
        account.destroy()
    account.flush()
    account.destroy()
    assert account.name not in client.accounts()


@pytest.mark.parametrize("versioning", ["disabled", "off", "unlimited", "paused", 3, cairn.Newest(2)])
def test_versioning_is_shown_as_it_was_set(box, versioning):
    box.configure(versioning=versioning)
    assert box.show().versioning == versioning


def test_configure_changes_only_the_given_settings(box):
    box.configure(policy="EC42", quota=3)
    box.configure(properties={"a": "1"})
    assert (box.show().policy, box.show().quota) == ("EC42", 3)
    with pytest.raises(cairn.Exhausted) as raised:
        box.put("a", b"1234")
    error = raised.value
    assert isinstance(error, cairn.QuotaExceeded)
    assert (error.container, error.account, error.unit, error.limit) == (box.show().name, None, "bytes", 3)
    box.configure(policy=None, quota=None, clear=True)
    assert (box.show().policy, box.show().quota, box.show().properties) == (None, None, {})


def test_a_snapshot_is_frozen_until_it_is_thawed(client, box):
    box.put("a", b"old")
    copy = client.container("copy")
    box.snapshot(copy)
    box.put("a", b"new")
    assert copy.read("a") == b"old" and copy.show().frozen
    with pytest.raises(cairn.Frozen):
        copy.delete("a")
    copy.thaw()
    assert copy.flush().versions == 1
    copy.destroy()
    assert not copy.refresh()


def test_listings_are_paginated(client, box):
    names = sorted(f"{n % 2}/{n}" for n in range(1010))
    for name in names:
        box.put(name, b"")
    assert list(box) == names
    assert [entry.name for entry in box.list(prefix="1/", reverse=True)] == names[:504:-1]
    assert box.page(delimiter="/") == cairn.Page([], ["0/", "1/"], None)
    assert client.resolve(box.id).name == box.name


@pytest.mark.parametrize(("call", "error", "words"), [
    (lambda box: box.put("a", "text"), TypeError, "encode"),
    (lambda box: box.put("a", ["text"]), TypeError, "gave str"),
    (lambda box: box.put("a", b"", mime="x"), TypeError, "'mime'"),
    (lambda box: box.put("", b""), cairn.Invalid, "name"),
    (lambda box: box.put(os.fsdecode(b"\xff"), b""), cairn.Invalid, "Unicode"),
    (lambda box: box.put("a", b"", properties={"n": 1}), cairn.Invalid, "properties"),
    (lambda box: box.put("a", Path("absent")), FileNotFoundError, "absent"),
    (lambda box: box.put("a", b"1", etag="0" * 32), cairn.EtagMismatch, "MD5"),
    (lambda box: box.put("a", [b"1"], size=2), cairn.LengthMismatch, "expected length is 2"),
    (lambda box: box.put("a", b"1", policy="ABSENT"), cairn.Error, "ABSENT"),
    (lambda box: box.open("a", "r+"), cairn.Invalid, "mode"),
    (lambda box: box.open("a", "w", encoding="absent"), LookupError, "absent"),
    (lambda box: box.read("a", version=-1), cairn.Invalid, "version"),
    (lambda box: box.delete_many("abc"), TypeError, "must be a list of names"),
    (lambda box: box.configure(versioning=True), cairn.Invalid, "versioning"),
])
def test_bad_input_is_rejected_and_stores_nothing(box, call, error, words):
    with pytest.raises(error, match=words):
        call(box)
    assert list(box) == []
