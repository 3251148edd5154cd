"""The console's forms for users and keys."""

import pytest

from support.console import ConsoleSession, hidden_fields


@pytest.fixture(scope="module")
def store(start):
    return start("--console-listen", "127.0.0.1:0")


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
