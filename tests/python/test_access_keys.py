"""Logins with an S3 access key, in the module and in fsspec."""

import json
import os
import pickle

import cairn
import fsspec
import pandas as pd
import pytest

from support.waiting import eventually_true


@pytest.mark.parametrize("size", [5, 1 << 20])
def test_a_key_stores_and_reads_in_its_own_account(make_key, box, size):
    key, data = make_key(), os.urandom(size)
    client = cairn.Client(**key)
    client.container("box").put("a", data)
    assert client.container("box").read("a") == box.read("a") == data
    assert (client.account().name, client.user) == (box.account, f"{box.account}:app-box")
    assert [entry.name for entry in cairn.Client(key.pop("address"), **key).container("box").list()] == ["a"]


def test_a_key_is_a_storage_option(make_key, box):
    key, frame = make_key(), pd.DataFrame({"n": [1, 2]})
    frame.to_parquet("cairn://box/d/a", storage_options=key)
    assert pd.read_parquet("cairn://box/d/a", storage_options=key).equals(frame)
    fs = fsspec.filesystem("cairn", **key)
    fs.mv("box/d/a", "box/d/b")
    assert fs.find("box") == ["box/d/b"] and fs.cat("box/d/b") == box.read("d/b")


def test_the_policy_of_a_key_denies(make_key, client, box):
    key = make_key("--bucket", "box", "--read-only")
    box.put("a", b"old")
    client.container("other").put("a", b"1", autocreate=True)
    limited, fs = cairn.Client(**key), fsspec.filesystem("cairn", **key)
    calls = [lambda: limited.container("box").put("a", b"new"), lambda: limited.container("box").delete("a"),
             lambda: limited.container("other").read("a"), lambda: fs.pipe("box/a", b"new"), lambda: fs.ls("other")]
    for call in calls:
        with pytest.raises(cairn.Denied, match=f"bucket (box|other) in account {box.account}") as raised:
            call()
        assert raised.value.kind == "denied"
    assert fs.cat("box/a") == b"old"


def test_a_key_for_one_folder_finds_that_folder(server, make_key, box, tmp_path):
    key, policy = make_key(), tmp_path / "policy.json"
    policy.write_text(json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::box/pub/*"},
        {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::box",
         "Condition": {"StringLike": {"s3:prefix": "pub/*"}}},
    ]}))
    server.cairn("key", "set", key["access_key_id"], "--policy", policy)
    box.put("private/a", b"1")
    fs, frame = fsspec.filesystem("cairn", **key), pd.DataFrame({"n": [1, 2]})
    frame.to_parquet("cairn://box/pub/a", storage_options=key)
    assert fs.isdir("box/pub") and fs.glob("box/pub/*") == ["box/pub/a"]
    assert pd.read_parquet("cairn://box/pub/", storage_options=key).equals(frame)
    for path in "box/private", "box/private/a":
        with pytest.raises(cairn.Denied):
            fs.exists(path)


def test_the_options_of_s3fs_are_refused_with_the_right_ones():
    with pytest.raises(cairn.Invalid, match="access_key_id="):
        fsspec.filesystem("cairn", key="app", secret="change-me-now")


def test_a_key_creates_a_bucket_only_when_asked(server, make_key, box, tmp_path):
    server.cairn("user", "create", f"{box.account}:admin", "--role", "admin", "--out", tmp_path / "admin.toml")
    client = cairn.Client(**make_key("--user", "admin"))
    misspelt = client.container("boxx")
    box.put("a", b"1")
    for call in lambda: misspelt.put("a", b"1"), lambda: client.container("box").link("a", "b", to=misspelt):
        with pytest.raises(cairn.NoSuchContainer, match="`cairn bucket create boxx"):
            call()
    misspelt.put("a", b"1", autocreate=True)


def test_a_wrong_secret_is_refused_and_not_shown(make_key):
    key = make_key()
    key["secret_access_key"] = key["secret_access_key"][::-1]
    fs = fsspec.filesystem("cairn", **key)
    for call in lambda: cairn.Client(**key).container("box").page(), lambda: fs.exists("box/a"), lambda: fs.ls(""):
        with pytest.raises(cairn.Denied, match="access key") as raised:
            call()
        assert raised.value.kind == "unauthenticated"
        assert key["secret_access_key"] not in repr(raised.value)


def test_a_deleted_key_stops_working(server, make_key):
    key = make_key()
    box = cairn.Client(**key).container("box")
    box.put("a", b"1")
    server.cairn("key", "delete", key["access_key_id"])

    def is_refused():
        try:
            box.read("a")
        except cairn.Denied as error:
            return error.kind == "unauthenticated"
        return False

    eventually_true(is_refused)
    with pytest.raises(PermissionError, match="access key"):
        fsspec.filesystem("cairn", **key).cat("box/a")


def test_the_secret_is_neither_shown_nor_pickled(make_key):
    key = make_key()
    client, fs = cairn.Client(**key), fsspec.filesystem("cairn", **key)
    box = client.container("box")
    shown = repr(client), repr(box), repr(vars(client)), repr(fs), fs._fs_token, fs.to_json(include_password=False)
    assert key["secret_access_key"] not in "".join(shown) and key["access_key_id"] in repr(client)
    assert key["secret_access_key"].encode() not in pickle.dumps(fs)
    for holder in client, box:
        with pytest.raises(TypeError, match="secret_access_key= cannot be pickled"):
            pickle.dumps(holder)
    assert fs is not fsspec.filesystem("cairn", **key | {"secret_access_key": "another-secret"})


SECRET = "a-secret-that-no-error-shows"
KEY = {"address": "127.0.0.1:1", "access_key_id": "CKEXAMPLE", "secret_access_key": SECRET}


@pytest.mark.parametrize(("changes", "cause"), [
    ({"address": None}, "address is missing"),
    ({"access_key_id": None}, "access_key_id is missing"),
    ({"secret_access_key": None}, "secret_access_key is missing"),
    ({"secret_access_key": ""}, "secret_access_key is missing or empty"),
    ({"access_key_id": f"{SECRET}/"}, "an access key ID must"),
    ({"address": "http://127.0.0.1:1"}, "not a URL"),
    ({"user": "root", "key": SECRET}, "not both"),
    ({"secret_access_key": None, "key": SECRET}, "not both"),
    ({"credentials": "credentials.toml", "address": None}, "a credentials file cannot be combined"),
    ({"access_key_id": None, "secret_access_key": None}, "need an access key or a user"),
])
@pytest.mark.parametrize("create", [cairn.Client, fsspec.get_filesystem_class("cairn")])
def test_conflicting_or_incomplete_credentials_are_refused(create, changes, cause):
    with pytest.raises(cairn.Invalid, match=cause) as raised:
        create(**KEY | changes)
    assert SECRET not in str(raised.value)


def test_a_key_from_a_file_is_pickled_as_the_path(make_key, box, tmp_path):
    key, file = make_key(), tmp_path / "key.toml"
    file.touch(0o600)
    file.write_text('address = "{}"\naccess_key = "{}"\nsecret_key = "{}"'.format(*key.values()))
    box.put("a", b"1")
    pickled = pickle.dumps((cairn.Client(file).container("box"), fsspec.filesystem("cairn", credentials=file)))
    assert key["secret_access_key"].encode() not in pickled
    container, fs = pickle.loads(pickled)
    assert container.read("a") == fs.cat("box/a") == b"1"


@pytest.mark.parametrize("is_logged_in", [False, True])
def test_a_forked_child_uses_its_parents_key(python, make_key, box, is_logged_in):
    python("-c", f"""if True:
        import cairn, multiprocessing
        client = cairn.Client(**{make_key()})
        if {is_logged_in}:
            client.container("box").page()
        child = multiprocessing.get_context("fork").Process(target=lambda: client.container("box").put("child", b"1"))
        child.start()
        child.join()
        client.container("box").put("parent", b"2")
    """)
    assert (box.read("child"), box.read("parent")) == (b"1", b"2")
