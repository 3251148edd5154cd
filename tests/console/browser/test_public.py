"""A public bucket, a shared text, and the login on the way to a file."""

import pytest
from playwright.sync_api import expect

pytestmark = [pytest.mark.long, pytest.mark.needs("chromium", "fonts")]

NAME, TEXT = "Note at 9.41\u202fAM.txt", "Grüße aus Köln"


def test_a_bucket_is_published_and_made_private(server, tab):
    bucket = server.container()
    server.put(bucket, NAME, TEXT.encode())
    tab.open(f"settings?container={bucket}")
    tab.press("Let everybody read the objects", "Make public")
    tab.check("public-settings")
    tab.press(bucket)
    tab.says("anybody can download these objects")
    tab.check("public-folder")
    tab.press(NAME)
    tab.check("public-object")
    url = tab.page.locator("#public-url").inner_text()
    assert tab.page.request.get(url).text() == TEXT
    tab.press("Make private…")
    tab.check("make-private")
    tab.press("Make private")
    expect(tab.page.locator(".public")).to_have_count(0)
    assert tab.page.request.get(url).status == 403


def test_a_login_leads_to_the_file_whose_link_shows_its_text(server, new_tab):
    bucket = server.container()
    server.put(bucket, NAME, TEXT.encode())
    password = server.cli("user", "create", f"default:{bucket}", "--role", "reader")["key"]
    tab = new_tab(server.url)
    tab.open(f"object?container={bucket}&name={NAME}")
    tab.page.get_by_label("User name").fill(f"default:{bucket}")
    tab.page.get_by_label("Password").fill(password)
    tab.press("Log in")
    tab.says(TEXT)
    tab.press("Share…", "Create the link")
    recipient = tab.context.new_page()
    recipient.goto(tab.page.locator("#link").inner_text())
    expect(recipient.locator("body")).to_have_text(TEXT)
