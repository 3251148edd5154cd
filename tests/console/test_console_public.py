"""Public buckets, and the way back to a file after the login."""

import html
import json
import re

import pytest

from support.console import ConsoleSession, confirm, is_marked

PAGES = ("folder", "folder?prefix=logs/", "object?name=logs/a", "settings")


def public_url(page):
    found = re.search('id="public-url">([^<]*)', page.text)
    return found and html.unescape(found[1])


def statement(effect, principal, resource):
    return {"Effect": effect, "Principal": principal, "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{resource}"}


def test_a_public_bucket_shows_its_url_until_it_is_made_private(store, s3, reader, bucket, browser):
    assert not any("Public:" in browser.get(page).text for page in PAGES)
    kept = statement("Deny", "*", f"{bucket}/logs/b")
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(
        {"Statement": [statement("Allow", "*", f"{bucket}/logs/*"), kept]}))
    assert all("Make private" in browser.get(page).text for page in PAGES)
    url = public_url(browser.get("object?name=logs/a"))
    assert store.fetch("GET", url).body == b"data"
    # No URL is shown that a stranger could not use.
    for page in ("folder", "folder?prefix=logs/", "object?name=logs/b", "object?name=keep"):
        assert not public_url(browser.get(page)), page

    other = ConsoleSession(store, reader.name, bucket, reader.password)
    other.params["account"] = reader.account
    assert "Public:" in other.get("folder").text and "Make private" not in other.get("folder").text
    assert other.post("settings?sure=yes", {"do": "private"}).status_code == 403

    question = browser.post("settings", {"do": "private"})
    assert store.fetch("GET", url).status == 200
    confirm(browser, question)
    assert store.fetch("GET", url).status == 403
    assert json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"] == [kept]
    assert not any("Public:" in browser.get(page).text for page in PAGES)


@pytest.mark.parametrize("way", ["policy", "bucket ACL", "object ACL", "Swift"])
def test_making_a_bucket_private_closes_every_way(store, main, s3, bucket, browser, way):
    url = f"{store.url}/{bucket}/keep"
    if way == "policy":
        confirm(browser, browser.post("settings", {"do": "public"}))
        assert public_url(browser.get("folder")) + "keep" == url
    elif way == "bucket ACL":
        s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
        url = f"{store.url}/{bucket}"
    elif way == "object ACL":
        s3.put_object_acl(Bucket=bucket, Key="keep", ACL="public-read")
        assert public_url(browser.get("object?name=keep")) == url
    else:
        main.swift.post_container(bucket, {"X-Container-Read": ".r:*"})
        url = f"{main.swift.get_auth()[0]}/{bucket}/keep"
    assert store.fetch("GET", url).status == 200 and "Make private" in browser.get("object?name=keep").text
    confirm(browser, browser.post("settings", {"do": "private"}))
    assert store.fetch("GET", url).status in (401, 403) and not is_marked(browser, bucket)


def test_a_login_returns_to_the_file_and_never_to_another_site(main, bucket, browser):
    browser.cookies.clear()
    browser.params = {}
    login = {"user": main.name, "key": main.password}
    wanted = f"object?account={main.account}&container={bucket}&name=logs%2Fa"

    def action(page):
        return html.unescape(re.search('action="(login[^"]*)"', page.text)[1])

    form = browser.get(browser.get(wanted).headers["location"])
    refused = browser.post(action(form), login | {"key": "mistyped"})
    assert "No user has this name" in refused.text
    assert browser.post(action(refused), login).headers["location"] == wanted
    for elsewhere in ("//a.example", "https://a.example/", "/\\a.example", "../x", "javascript:x"):
        assert browser.post("login", login | {"then": elsewhere}).headers["location"] == "./"


def test_the_name_of_an_existing_bucket_is_refused(bucket, browser):
    page = browser.post("files")
    assert page.status_code == 409 and f"{bucket} exists already" in page.text


def test_ordinary_spaces_are_shown_as_they_are(s3, bucket, browser):
    for name in ("9.41\u202fAM", "a\u3000b", "edge\u3000"):
        s3.put_object(Bucket=bucket, Key=name)
    page = browser.get("folder").text
    assert "<bdi>9.41\u202fAM</bdi>" in page and "<bdi>a\u3000b</bdi>" in page and "edge[U+3000]" in page
