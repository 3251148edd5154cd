"""A bucket or an account that does not exist is an error, and nothing creates one unasked."""

import re

import pytest

from support.console import ConsoleSession
from support.data import unique
from support.store import Store

NOT_FOUND, CONFLICT = 5, 6


def accounts(store):
    return [row["name"] for row in store.rows("account", "list")]


@pytest.fixture
def names(store, tmp_path):
    """The placeholders of a command line: `old` is a bucket with the object `o`, and `new` is no bucket or account."""
    (tmp_path / "file").write_bytes(b"data")
    old = unique("bucket")
    store.cairn("bucket", "create", old)
    store.cairn("object", "put", old, "o", tmp_path / "file")
    return {"old": old, "new": unique("name"), "file": tmp_path / "file", "directory": tmp_path}


@pytest.mark.parametrize("line", ["object put s3://{new}/o {file}", "object put {new} o {file} --append",
                                  "object put -r {new} {directory}", "object link {old} o {new} o"])
def test_an_upload_creates_a_bucket_only_on_request(store, names, line):
    words = line.format(**names).split()
    assert f"no such bucket: {names['new']}".encode() in store.cairn(*words, code=NOT_FOUND)
    store.cairn("bucket", "show", names["new"], code=NOT_FOUND)
    store.cairn(*words, "--create-bucket")
    assert store.rows("object", "list", names["new"])


def test_nothing_creates_a_misspelt_account_or_lists_it_as_empty(store, names):
    for line in ["object put {old} o {file} -a {new}", "object link {old} o {old} o --to-account {new}",
                 "bucket snapshot {old} copy --to-account {new}", "user create {new}:ann --role admin",
                 "key create --bucket {old} -a {new}", "iam group create {new}:staff", "kms create {new}:key",
                 "account set {new} --disable", "bucket list -a {new}", "user list --account {new}",
                 "key list {new}:ann", "iam group list {new}", "kms list {new}", "replication status -a {new}"]:
        assert names["new"].encode() in store.cairn(*line.format(**names).split(), code=NOT_FOUND), line
    assert names["new"] not in accounts(store)
    store.cairn("user", "create", f"{names['new']}:ann", "--role", "admin", "--create-account")
    assert names["new"] in accounts(store)


def test_the_error_for_a_bucket_of_another_account_names_its_owner(store, main, bucket, tmp_path):
    store.cairn("user", "create", unique("reseller"), "--role", "reseller", "--out", tmp_path / "reseller.toml")
    (tmp_path / "empty").mkdir()
    owner = f"s3://{bucket} belongs to account {main.account}".encode()
    for line, code in [("object put {url}/o -", NOT_FOUND), ("object list {url}", NOT_FOUND),
                       (f"object list {{url}} --credentials {tmp_path}/reseller.toml", NOT_FOUND),
                       ("key create --bucket {url}", NOT_FOUND), ("bucket create {url}", CONFLICT),
                       ("bucket snapshot any {url}", CONFLICT), (f"object put -r {{url}} {tmp_path}/empty", NOT_FOUND),
                       ("object put {url}/o - --create-bucket", CONFLICT)]:
        assert owner in store.cairn(*line.format(url=f"s3://{bucket}").split(), code=code), line

    store.cairn("user", "create", "stranger:ann", "--role", "admin", "--create-account", "--out", tmp_path / "ann.toml")
    said = store.cairn("object", "list", f"s3://{bucket}", "--credentials", tmp_path / "ann.toml", code=NOT_FOUND)
    assert b"belongs to" not in said
    assert store.json("bucket", "create", bucket, "-a", "default")["created"]


def test_a_tenant_hides_no_bucket_of_another_account_unasked(store, main, bucket, tmp_path):
    account, own, login = unique("account"), unique("bucket"), ("--credentials", tmp_path / "ann.toml")
    store.cairn("user", "create", f"{account}:ann", "--role", "admin", "--create-account", "--out", login[1])
    store.cairn("bucket", "create", own, *login)
    for line in [f"bucket create {bucket}", f"bucket create {bucket} --lock", f"bucket snapshot {own} {bucket}",
                 f"object put {bucket} o - --create-bucket"]:
        said = store.cairn(*line.split(), *login, code=CONFLICT)
        assert b"another account has" in said and main.account.encode() not in said, line
    assert store.json("bucket", "create", bucket, "-a", account, *login)["created"]
    assert not store.json("bucket", "create", bucket, *login)["created"]


def test_the_console_creates_only_buckets_with_free_names(store):
    first, second = unique("account"), unique("account")
    session = ConsoleSession(store, None, "")
    session.params = {}

    def create(account, name):
        return session.post("files", {"container": name}, params={"account": account}).status_code

    for account in (first, second):
        store.cairn("account", "create", account)
    assert [create(account, "files") for account in (first, first, second)] == [303, 409, 409]
    [offered] = re.findall(r"<strong>(files-\d+)</strong>", session.get("files", params={"account": second}).text)
    assert create(second, offered) == 303


def test_the_default_account_always_exists():
    with Store() as store:
        assert "default" in accounts(store)
        assert store.rows("bucket", "list") == []
        assert store.json("account", "show", "default")["containers"] == 0
        store.cairn("usage", "-a", "default")
        assert b"always exists" in store.cairn("account", "delete", "default", code=CONFLICT)
        assert store.json("account", "set", "default", "--quota", "1KiB")["properties"] == {"quota-bytes": "1024"}
        assert accounts(store).count("default") == 1


def test_the_console_creates_an_account_only_on_request(store):
    account = unique("account")
    session = ConsoleSession(store, None, "photos")
    session.params = {}
    form = {"user": f"{account}:ann", "role": "admin", "do": "create"}
    assert session.post("user", form).status_code == 404
    assert session.get("files", params={"account": account}).status_code == 404
    assert session.post("files", {"container": "photos"}, params={"account": account}).status_code == 404
    assert account not in accounts(store)
    assert session.post("user", form | {"new_account": "on"}).status_code == 200
    assert account in accounts(store)
