"""The console's forms for users, keys and buckets."""

import json
import time
from pathlib import Path

import pytest

from support.console import ConsoleSession, hidden_fields, text_of
from support.data import unique
from support.forms import load, send
from support.waiting import wait_until

READING = json.dumps({"Statement": {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}})


@pytest.fixture(scope="module")
def store(start):
    return start("--console-listen", "127.0.0.1:0", "--audit-file", "audit.jsonl")


@pytest.fixture
def browser(store):
    session = ConsoleSession(store, None, "")
    session.params = {}
    return session


def form(browser, page, **fields):
    return dict(hidden_fields(browser.get(page))) | fields


def test_a_user_is_suspended_and_enabled(store, browser, reader):
    page = f"user?user={reader.name}"
    for action, is_suspended in ("suspend", True), ("enable", False):
        assert f'value="{action}"' in browser.get(page).text
        assert browser.post(page, {"do": action}).status_code == 303
        assert store.json("user", "show", reader.name)["suspended"] == is_suspended
    assert browser.post("user?user=operator", {"do": "suspend"}).status_code == 400


def test_a_repeated_form_creates_one_key(store, browser, writer, bucket):
    before = len(store.rows("key", "list", writer.name))
    for page, action, fields in (("user", "key", {"do": "create"}),
                                 ("bucket-key", "bucket-key", {"container": bucket, "rights": "read"})):
        sent = form(browser, f"{page}?user={writer.name}", **fields)
        assert [browser.post(f"{action}?user={writer.name}", sent).status_code for _ in "12"] == [200, 409]
    assert len(store.rows("key", "list", writer.name)) == before + 2
    assert f"only s3://{bucket} (read-only)" in browser.get(f"user?user={writer.name}").text


def test_a_password_is_chosen_and_replaced_once(store, browser, other):
    page = f"user?user={other.name}"
    sent = form(browser, page, do="key", password="a chosen one", password_again="a chosen one")
    assert browser.post(page, sent | {"password_again": "a chosen eno"}).status_code == 400
    assert browser.post(page, sent | {"password": ""}).status_code == 400
    assert browser.post(page, sent).status_code == 303
    assert browser.post(page, sent | {"password": "", "password_again": ""}).status_code == 409
    ConsoleSession(store, other.name, "", "a chosen one")


def new_user(store, role="reader"):
    name = f"default:{unique('user')}"
    store.cairn("user", "create", name, "--role", role, "--password", "the old one")
    return name


def log_in(store, name, password="the old one"):
    session = ConsoleSession(store, name, "", password)
    session.params = {}
    return session


def change_password(session, current, new="the new one"):
    return session.post("password", {"current": current, "password": new, "password_again": new})


def outcomes(store, user, action):
    lines = map(json.loads, Path(store.directory, "audit.jsonl").read_text().split("\n")[:-1])
    return [line["result"] for line in lines if (line.get("user"), line["action"]) == (user, action)]


def test_a_user_changes_their_own_password(store):
    name = new_user(store)
    own, stolen = log_in(store, name), log_in(store, name)
    assert change_password(own, "a guess").status_code == 400
    assert change_password(own, "the old one", "").status_code == 400
    assert change_password(own, "the old one", "ends with a space ").status_code == 400
    assert "at least 8 characters" in change_password(own, "the old one", "x").text
    changed = change_password(own, "the old one")
    assert "Your password was changed" in own.get(changed.headers["location"]).text
    assert stolen.get("access").headers["location"].startswith("login")
    assert change_password(own, "the old one", "a repeated form").status_code == 400
    log_in(store, name, "the new one")
    wait_until("the change is in the audit log", lambda: outcomes(store, name, "iam:ChangePassword") == ["ok"])
    assert "denied" in outcomes(store, name, "cairn:Login")


def test_guesses_of_the_current_password_are_limited(store):
    session = log_in(store, new_user(store))
    answers = [change_password(session, f"guess {number}").text for number in range(7)]
    assert "not your current password" in answers[0] and "not your current password" not in answers[-1]
    assert change_password(session, "the old one").status_code == 400


@pytest.mark.parametrize("action", ["iam:ChangePassword", "iam:UpdateLoginProfile"])
def test_a_deny_forbids_a_new_password(store, action):
    name, policy = new_user(store), f"default:{unique('deny')}"
    deny = {"Statement": {"Effect": "Deny", "Action": action, "Resource": f"arn:aws:iam::*:user/{name[8:]}"}}
    store.cairn("iam", "policy", "put", policy, "-", input=json.dumps(deny).encode())
    store.cairn("iam", "user", "set", name, "--attach", policy)
    assert change_password(log_in(store, name), "the old one").status_code == 403


def test_a_viewer_changes_no_password(store):
    store.cairn("user", "create", "watcher", "--role", "viewer", "--password", "the old one")
    assert change_password(log_in(store, "watcher"), "the old one").status_code == 403


def test_a_new_user_gets_a_chosen_password_and_no_account_by_mistake(store, browser):
    def create(name):
        page = load(browser, "access")
        typed = {"user": name, "password": "a chosen one", "password_again": "a chosen one"}
        return send(browser, page, page.form("Create the user"), "Create the user", typed)

    def error(name):
        return create(name).form("Create the user").error.text

    assert "default:alice" in error("alice") and "account:alice" not in error("alice")
    assert error("account:alice") == 'There is no account account: check the name, or tick "Create the account too".'
    assert "account" not in [row["name"] for row in store.rows("account", "list")]
    assert create("default:alice").status == 303
    log_in(store, "default:alice", "a chosen one")
    assert error("default:alice") == "User default:alice already exists."
    refusal = store.cairn("user", "create", "default:alice", "--role", "reader", code=6)
    assert b"`cairn user set default:alice`" in refusal


def test_a_message_keeps_the_case_of_a_name(store):
    name = new_user(store)
    session = log_in(store, name)
    for answer in session.get("health"), session.post("files", {"container": "refused"}):
        assert answer.status_code == 403 and "Default:" not in text_of(answer.text)


def test_a_large_number_is_refused_in_plain_words(browser):
    answer = browser.post("policy", {"do": "add", "name": "X", "data": "2", "parity": "300"})
    assert "The number is too large." in answer.text


def test_a_key_gets_and_loses_its_options(store, browser):
    name = new_user(store)

    def key():
        [row] = store.rows("key", "list", name)
        return row

    options = {"do": "create", "days": "2", "policy": READING, "access_key": "IMPORTED", "secret_key": "an old secret"}
    assert "an old secret" in browser.post(f"key?user={name}", options).text
    assert json.loads(key()["policy"]) == json.loads(READING)
    assert abs(key()["expires"] - time.time() - 2 * 86400) < 600
    page = f"key?user={name}&id=IMPORTED"
    assert "s3:GetObject" in browser.get(page).text
    for action in "expiry", "policy":
        assert browser.post(page, {"do": action}).status_code == 303
    assert (key()["expires"], key()["policy"]) == (None, None)
    assert browser.post(page, {"do": "delete"}).status_code == 303
    assert browser.post(f"key?user={name}", {"do": "create", "admin": "on"}).status_code == 200
    assert key()["admin"]


def test_a_user_cannot_lift_what_an_operator_has_set(store):
    name = new_user(store)
    key = store.json("key", "create", name)["access_key"]
    store.cairn("key", "set", key, "--expires", "1d", "--policy", "-", input=READING.encode())
    session = log_in(store, name)
    for action in "expiry", "policy":
        assert session.post(f"key?user={name}&id={key}", {"do": action}).status_code == 403


def test_a_key_for_two_buckets_offers_only_what_it_can_do(store, browser, main, writer):
    first, second = sorted([main.bucket(), main.bucket()])
    for rights, can_write in ("write", True), ("read", False):
        page = browser.post(f"bucket-key?user={writer.name}", {"container": f"{first}, {second}", "rights": rights})
        assert page.status_code == 200 and ("backup init" in page.text) == can_write
    assert f"s3://{first}, s3://{second} (read-only)" in browser.get(f"user?user={writer.name}").text


def test_an_operator_freezes_and_thaws_a_bucket(store, browser, main, bucket):
    page = f"settings?account=main&container={bucket}"
    for action, frozen in ("freeze", "yes"), ("thaw", "no"):
        assert f'value="{action}"' in browser.get(page).text
        assert log_in(store, main.name, main.password).post(page, {"do": action}).status_code == 403
        assert browser.post(page, {"do": action}).status_code == 303
        assert store.json("bucket", "show", "-a", "main", bucket)["frozen"] == frozen


def test_an_operator_sees_the_keys_of_all_users(store, browser, main):
    page = browser.get("keys").text
    assert main.access_key in page and main.secret_key not in page and 'href="user?user=main' in page
    assert main.access_key not in browser.get(f"keys?from={main.access_key}0").text
    assert log_in(store, main.name, main.password).get("keys").status_code == 403


def test_a_purge_asks_first_and_a_snapshot_keeps_the_versions(store, main, bucket):
    browser, page = log_in(store, main.name, main.password), f"maintenance?account=main&container={bucket}"

    def versions(name):
        return len(main.s3.list_object_versions(Bucket=name)["Versions"])

    def result(fields, page=page):
        answer = browser.post(page, fields)
        assert answer.status_code == 303, answer.text
        return browser.get(answer.headers["location"]).text

    main.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for body in b"1", b"2", b"3":
        main.s3.put_object(Bucket=bucket, Key="k", Body=body)
    assert f"{bucket}-copy</bdi></a> is complete" in result({"do": "snapshot", "to": f"{bucket}-copy"})
    assert "interrupted snapshot is called" in browser.post(page, {"do": "discard", "to": f"{bucket}-copy"}).text

    question = browser.post(page, {"do": "purge", "keep": "1"})
    assert "keeps its newest 1 version" in question.text and versions(bucket) == 3
    assert "Removed 2 versions." in result(hidden_fields(question), f"{page}&sure=yes")
    assert (versions(bucket), versions(f"{bucket}-copy")) == (1, 3)

    assert "counted again" in result({"do": "refresh"})
    before = store.json("bucket", "show", "-a", "main", bucket)["modified"]
    assert "marked as modified" in result({"do": "touch"})
    assert store.json("bucket", "show", "-a", "main", bucket)["modified"] > before


def test_only_the_console_reports_a_result(store, browser, main, bucket):
    own, page = log_in(store, main.name, main.password), f"maintenance?account=main&container={bucket}"
    link = own.post(page, {"do": "refresh"}).headers["location"]
    assert "counted again" in own.get(link).text

    main.s3.create_bucket(Bucket=f"{bucket}-other")
    damaged = link.replace("notice=", "notice=AAAA")
    for reader, url in [(own, link.replace(bucket, f"{bucket}-other")), (own, damaged), (browser, link),
                        (own, f"{page}&done=refresh"), (own, "access?changed=password")]:
        answer = reader.get(url)
        assert answer.status_code == 200 and '<p role="status">' not in answer.text, url


def test_a_property_of_a_bucket_is_set_and_removed(store, browser, bucket):
    page = f"settings?account=main&container={bucket}"
    for value in "ada", "":
        assert browser.post(page, {"do": "property", "key": "owner", "value": value}).status_code == 303
        assert store.json("bucket", "show", "-a", "main", bucket)["properties"].get("owner", "") == value
        assert ("owner=ada" in browser.get(page).text) == bool(value)
