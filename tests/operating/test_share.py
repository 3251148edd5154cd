"""`cairn share`."""

import json
import subprocess
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest

from support.console import ConsoleSession
from support.data import unique
from support.store import Store, User
from support.waiting import TIMEOUT_SECONDS, wait_until

USAGE, DENIED, NOT_FOUND = 2, 4, 5


def share(user: User, *words: str, code: int = 0) -> Any:
    """Runs the command with an access key and no file. Returns the lines of JSON, or the error."""
    store = user.store
    login = {"CAIRN_ACCESS_KEY": str(user.access_key), "CAIRN_SECRET_KEY": str(user.secret_key),
             "CAIRN_ADDRESS": store.ready["address"]}
    done = subprocess.run([store.binary, "share", *words, "--json"], env=store.environment | login,
                          capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    assert done.returncode == code, (words, done.stdout, done.stderr)
    return done.stderr if code else [json.loads(line) for line in done.stdout.splitlines()]


def policy(*statements: tuple[str, str, str]) -> str:
    return json.dumps({"Statement": [{"Effect": effect, "Action": action, "Resource": resource}
                                     for effect, action, resource in statements]})


def lifetime(url: str) -> int:
    return int(parse_qs(urlsplit(url).query)["X-Amz-Expires"][0])


def test_the_administrator_shares_without_options_and_ends_one_link(store: Store) -> None:
    bucket = unique("share")
    store.cairn("object", "put", "--create-bucket", bucket, "a b/../é?.bin", "-", input=b"data")
    url = f"s3://{bucket}/a b/../é?.bin"
    first = store.cairn("share", url).decode().strip()
    second = store.json("share", url, "--expires", "7d")
    assert first.startswith(store.url) and store.fetch("GET", first).body == b"data"
    assert (lifetime(first), lifetime(second["url"])) == (86400, 604800)
    for method in ("PUT", "DELETE"):
        assert store.fetch(method, first).status == 403

    listed = [row for row in store.rows("share", "--list") if row["bucket"] == bucket]
    assert len(listed) == 2 and listed[1] == {name: value for name, value in second.items() if name != "url"}
    assert url in store.cairn("share", "--list").decode()
    assert second["id"] in ConsoleSession(store, None, bucket).get("access").text

    store.cairn("share", "--end", first)
    wait_until("the link has ended", lambda: store.fetch("GET", first).status == 400)
    assert store.fetch("GET", second["url"]).body == b"data"
    store.cairn("share", "--end", second["id"])
    store.cairn("share", "--end", second["id"], code=NOT_FOUND)


def test_no_link_is_made_that_cannot_work(store: Store, main: User, bucket: str) -> None:
    main.s3.put_object(Bucket=bucket, Key="folder/o")
    url = f"s3://{bucket}/folder/o"
    for words, code, text in (([f"s3://{bucket}/missing"], NOT_FOUND, "there is no object"),
                              ([f"s3://{bucket}/folder"], NOT_FOUND, "only an object"),
                              ([f"s3://{bucket}/folder/"], USAGE, "is a folder"),
                              ([f"s3://{unique('share')}/o"], NOT_FOUND, "no such bucket"),
                              ([url, "--expires", "8d"], USAGE, "7 days"),
                              ([url, "--expires", "0s"], USAGE, "7 days"),
                              ([url, "--s3-url", "s3.example"], USAGE, "must look like"),
                              (["--end", "https://s3.example/a"], USAGE, "its ID")):
        assert text in share(main, *words, code=code), words
    assert not [row for row in share(main, "--list") if row["bucket"] == bucket]

    # For the operator, S3 would serve this bucket in place of the tenant's.
    assert store.fetch("GET", store.json("share", url, "-a", main.account)["url"]).status == 200
    store.cairn("bucket", "create", bucket, "-a", "default")
    assert b"another account" in store.cairn("share", url, "-a", main.account, code=6)


def test_a_link_has_the_rights_and_the_life_of_its_key(store: Store, main: User, bucket: str) -> None:
    for name in ("open/a", "open/unshared", "closed"):
        main.s3.put_object(Bucket=bucket, Key=name, Body=b"data")
    objects = f"arn:aws:s3:::{bucket}"
    narrow = main.with_new_key("--expires", "2h", policy=policy(
        ("Allow", "s3:GetObject", f"{objects}/open/*"), ("Deny", "cairn:CreateShareLink", f"{objects}/open/unshared")))
    for name in ("closed", "open/unshared", "open/missing"):
        share(narrow, f"s3://{bucket}/{name}", code=DENIED)
    [own] = share(narrow, f"s3://{bucket}/open/a")
    whole = main.with_new_key()
    [other] = share(whole, f"s3://{bucket}/closed")
    assert store.fetch("GET", own["url"]).body == store.fetch("GET", other["url"]).body == b"data"
    assert lifetime(own["url"]) <= 7200

    assert [row["id"] for row in share(narrow, "--list")] == [own["id"]]
    share(narrow, "--end", other["id"], code=NOT_FOUND)
    assert "--user" in share(whole, "--end", own["id"], code=NOT_FOUND)
    share(narrow, "--list", "--user", "operator", code=DENIED)
    assert {own["id"], other["id"]} <= {row["id"] for row in store.rows("share", "--list", "--user", main.name)}

    store.cairn("key", "set", narrow.access_key, "--policy", "-",
                input=policy(("Allow", "s3:ListBucket", objects)).encode())
    store.cairn("key", "delete", whole.access_key)
    wait_until("the link has lost its right", lambda: store.fetch("GET", own["url"]).status == 403)
    wait_until("the link has ended with its key", lambda: store.fetch("GET", other["url"]).status == 400)
    share(narrow, "--end", own["id"])


def test_a_user_needs_the_right_to_read(store: Store, main: User, bucket: str, tmp_path: Path) -> None:
    main.s3.put_object(Bucket=bucket, Key="o", Body=b"data")
    for role, code in (("reader", 0), ("member", DENIED)):
        file = tmp_path / role
        store.cairn("user", "create", f"{main.account}:{unique('share')}", "--role", role, "--out", file)
        printed = store.cairn("share", f"s3://{bucket}/o", "--credentials", file, code=code)
        assert code or store.fetch("GET", printed.decode().strip()).body == b"data"
        store.cairn("share", "--list", "--user", main.name, "--credentials", file, code=DENIED)


@pytest.mark.parametrize("stored, body, served", [
    ("text/plain", "é".encode(), "text/plain; charset=utf-8"),
    ("text/csv", b"a" + "é".encode() * 40_000, "text/csv; charset=utf-8"),
    ("text/plain", "é".encode("latin-1"), "text/plain"),
    ("text/plain; charset=koi8-r", b"a", "text/plain; charset=koi8-r"),
    ("text/html", b"a", "text/html"),
    ("image/png", b"a", "image/png"),
], ids=["utf-8", "long", "latin-1", "declared", "html", "picture"])
def test_a_text_in_utf_8_gets_its_charset(store: Store, main: User, bucket: str, stored: str, body: bytes,
                                          served: str) -> None:
    main.s3.put_object(Bucket=bucket, Key="o", Body=body, ContentType=stored)
    [link] = share(main, f"s3://{bucket}/o")
    response = store.fetch("GET", link["url"])
    assert (response.body, response.headers["content-type"]) == (body, served)
