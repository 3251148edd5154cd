"""`cairn key create --bucket`, `s3://` URLs, S3's version IDs, and names that S3 cannot reach."""

import subprocess

import pytest

from support import iam
from support.data import unique
from support.store import User
from support.waiting import TIMEOUT_SECONDS, eventually


def new_bucket(store):
    name = unique("bucket")
    store.cairn("bucket", "create", f"s3://{name}")
    store.cairn("object", "put", f"s3://{name}/old", "-", input=b"old")
    return name


def new_key(store, *options):
    key = store.json("key", "create", *options)
    return User(store, key["user"], None, key["access_key"], key["secret_key"])


def statuses(user, bucket):
    """Of a listing, a download, an upload and a deletion."""
    requests = [("GET", ""), ("GET", "/old"), ("PUT", "/new"), ("DELETE", "/new")]
    return [user.send(method, f"/{bucket}{path}").status for method, path in requests]


def notes(store, *arguments):
    """The standard error of a command that succeeds."""
    return subprocess.run([store.binary, *map(str, arguments), "--credentials", store.ready["credentials"]],
                          env=store.environment, capture_output=True, text=True, check=True,
                          timeout=TIMEOUT_SECONDS).stderr


def test_a_key_for_a_bucket_is_refused_everywhere_else(store):
    own, other = new_bucket(store), new_bucket(store)
    similar = own + "-2"
    store.cairn("bucket", "create", similar)
    app = new_key(store, "--bucket", f"s3://{own}")
    assert app.name == f"default:app-{own}" and store.json("user", "show", app.name)["role"] == "member"
    assert statuses(app, own) == [200, 200, 200, 204]
    assert statuses(app, other) == statuses(app, similar) == [403] * 4
    for method, target in [("GET", "/"), ("PUT", "/" + unique("bucket")), ("DELETE", f"/{own}"),
                           ("DELETE", f"/{own}?policy"), ("DELETE", f"/{own}/old?versionId=null")]:
        assert app.send(method, target).status == 403, target
    assert app.send("PUT", f"/{own}/copy", headers={"x-amz-copy-source": f"/{other}/old"}).status == 403
    iam.denied(iam.client(app).create_access_key)
    for name in (app.name, app.access_key):
        login = {"x-auth-user": name, "x-auth-key": app.secret_key}
        assert store.fetch("GET", store.ready["swift"] + "/auth/v1.0", headers=login).status == 401

    reader = new_key(store, "--bucket", own, "--read-only")
    assert reader.name == app.name and statuses(reader, own) == [200, 200, 403, 403]
    both = new_key(store, "--bucket", own, "--bucket", other)
    assert [statuses(both, name)[2] for name in (own, other, similar)] == [200, 200, 403]


def test_the_user_of_a_bucket_reaches_no_other_bucket(store):
    own, second, other = (new_bucket(store) for _ in range(3))
    reader = new_key(store, "--bucket", own, "--read-only")
    assert statuses(new_key(store, "--bucket", own), own) == [200, 200, 200, 204]
    both = new_key(store, "--bucket", own, "--bucket", second)
    for user, expected in [(reader.name, [200, 403, 403]), (both.name, [200, 200, 403])]:
        plain = new_key(store, user)
        assert [statuses(plain, name)[1] for name in (own, second, other)] == expected
    rows = {line.split()[0]: line for line in store.cairn("key", "list", reader.name).decode().splitlines()}
    assert f"s3://{own} (read-only)" in rows[reader.access_key]


def test_a_user_that_has_the_name_already_gains_no_right(store):
    name = new_bucket(store)
    store.cairn("user", "create", f"default:app-{name}", "--role", "reader")
    assert b"make the key read-only" in store.cairn("key", "create", "--bucket", name, code=2)
    assert statuses(new_key(store, "--bucket", name, "--read-only"), name) == [200, 200, 403, 403]
    assert statuses(new_key(store, f"default:app-{name}"), name) == [200, 200, 403, 403]


def test_the_names_of_many_buckets_fit_a_user(store):
    names = [unique("bucket").ljust(63, "x") for _ in range(5)]
    store.cairn("bucket", "create", *names)
    app = new_key(store, *(f"--bucket={name}" for name in names))
    assert [app.send("PUT", f"/{name}/new").status for name in names] == [200] * 5


def test_a_url_is_no_local_path_and_no_user(store, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    url = f"s3://{new_bucket(store)}"
    for line in [f"object get -r {url} s3://c", f"object get {url}/old s3://c/d", f"object put {url}/b s3://c/d",
                 f"object put -r {url} s3://c", "backup s3://c", "key create operator --out s3://c"]:
        assert b"write ./s3://c" in store.cairn(*line.split(), code=2), line
    assert list(tmp_path.iterdir()) == []
    store.cairn("object", "get", "-r", url, "./s3://c")
    assert (tmp_path / "s3:/c/old").read_bytes() == b"old"
    assert f"--bucket {url}" in store.cairn("key", "create", url, code=2).decode()


def test_a_missing_bucket_gets_no_row_in_top(store):
    account, name = unique("account"), unique("bucket")
    store.cairn("bucket", "create", f"s3://{name}", "-a", account)
    store.cairn("object", "show", "s3://missing/o", "-a", account, code=5)
    store.cairn("object", "list", "s3://missing/p", "-a", account, code=5)
    store.cairn("object", "put", f"s3://{name}/o", "-", "-a", account, input=b"data")

    def rows():
        tables = store.json("top", "--window", "60s", "-a", account)["activity"]["tables"]
        assert tables["total"]["received_bytes"] > 0
        return [row["name"] for row in tables["buckets"]]

    assert eventually(rows) == [name]


def test_an_upload_says_that_it_created_the_bucket(store, tmp_path):
    (tmp_path / "file").write_bytes(b"data")
    name = unique("bucket")
    put = "object", "put", "--create-bucket", f"s3://{name}/o", tmp_path / "file"
    assert notes(store, *put) == f"created bucket {name}\n"
    assert notes(store, *put) == ""
    assert notes(store, "object", "put", "--create-bucket", f"s3://{name}-2/o", tmp_path / "file", "--json") == ""


def test_a_key_for_a_bucket_needs_the_bucket_and_a_user_with_the_rights(store, tmp_path):
    account, missing = unique("account"), unique("bucket")
    error = store.cairn("key", "create", "--bucket", missing, "-a", account, code=5).decode()
    assert f"`cairn bucket create {missing} -a {account}`" in error
    store.cairn("user", "list", "--account", account, code=5)
    assert b"S3, which cannot reach" in store.cairn("key", "create", "--bucket", "a*", code=2)

    store.cairn("bucket", "create", missing, "-a", account)
    store.cairn("user", "create", f"{account}:bob", "--role", "reader", "--out", tmp_path / "bob.toml")
    assert b"make the key read-only" in store.cairn("key", "create", f"{account}:bob", "--bucket", missing, code=2)
    bob = new_key(store, "--bucket", missing, "--read-only", "--credentials", tmp_path / "bob.toml")
    assert bob.name == f"{account}:bob" and bob.keys(missing) == []


def test_urls_name_buckets_objects_and_prefixes(store, tmp_path):
    url = f"s3://{new_bucket(store)}"
    (tmp_path / "in").mkdir()
    (tmp_path / "in/cat.jpg").write_bytes(b"cat")
    store.cairn("object", "put", f"{url}/a/", tmp_path / "in/cat.jpg")
    store.cairn("object", "put", tmp_path / "in/cat.jpg", f"{url}/-b")
    store.cairn("object", "put", "-r", f"{url}/tree", tmp_path / "in")
    store.cairn("object", "link", f"{url}/a/cat.jpg", f"{url}/tree/more/")
    assert [row["name"] for row in store.rows("object", "list", f"{url}/tree/")] == [
        "tree/cat.jpg", "tree/more/cat.jpg"]
    store.cairn("object", "get", f"{url}/a/cat.jpg", tmp_path)
    store.cairn("object", "get", "-r", f"{url}/tree/more", tmp_path / "out")
    assert (tmp_path / "cat.jpg").read_bytes() == (tmp_path / "out/cat.jpg").read_bytes() == b"cat"
    assert b"whole bucket" in store.cairn("bucket", "empty", f"{url}/tree/", code=2)
    assert f"{url}/a/cat.jpg".encode() in store.cairn("object", "delete", f"{url}/a/", "cat.jpg", code=2)
    store.cairn("object", "delete", f"{url}/-b", f"{url}/a/cat.jpg")
    assert len(store.rows("object", "list", url)) == 3


@pytest.mark.parametrize("line", ["bucket create {new}", "object put --create-bucket {new} o {file}",
                                  "object put --create-bucket -r {new} {directory}",
                                  "object link --create-bucket {old} old {new} o"])
def test_a_new_bucket_that_s3_cannot_reach_gets_one_warning(store, tmp_path, line):
    (tmp_path / "file").write_bytes(b"data")
    names = {"old": new_bucket(store), "file": tmp_path / "file", "directory": tmp_path}
    assert "S3" not in notes(store, *line.format(new=unique("bucket"), **names).split())
    words = line.format(new=unique("bucket") + "/2026", **names).split()
    assert "warning: S3 cannot reach bucket" in notes(store, *words)
    assert "S3" not in notes(store, *words)


def test_versions_are_listed_with_the_ids_of_s3(store, main, s3, bucket):
    s3.put_object(Bucket=bucket, Key="o", Body=b"null")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(Bucket=bucket, Key="o", Body=b"second")["VersionId"]
    marker = s3.delete_object(Bucket=bucket, Key="o")["VersionId"]
    listing = ["object", "list", f"s3://{bucket}", "--versions", "-a", main.account]
    assert [row["version_id"] for row in store.rows(*listing)] == [marker, version, "null"]
    assert version in store.cairn(*listing).decode()
    show = ["object", "show", f"s3://{bucket}/o", "--version", version, "-a", main.account]
    assert store.json(*show)["version_id"] == version and version in store.cairn(*show).decode()
