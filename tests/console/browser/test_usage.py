"""Activity, space, the views of a folder, and volumes that have lost chunks."""

import os
from pathlib import Path

import pytest
from playwright.sync_api import expect
from servers import Console

from support.waiting import wait_until

pytestmark = [pytest.mark.long, pytest.mark.needs("chromium", "fonts")]

MARKUP = "<img src=x onerror=alert(1)>\"'&amp;"


def test_activity_and_space_show_names_as_text(new_tab, tmp_path):
    with Console(tmp_path / "data") as server:
        server.cli("user", "create", "default:boss", "--role", "admin", "--key", "a key")
        server.cli("container", "create", MARKUP, "--versioning", "unlimited")
        server.cli("object", "put", "--create-bucket", "-a", "other", "foreign", "o", "-", data=bytes(500_000))
        operator, admin = new_tab(server.url), new_tab(server.url)
        operator.enter(server.link())
        admin.log_in("default:boss", "a key")

        for role, tab in (("operator", operator), ("admin", admin)):
            tab.press("Activity")

            def shows_the_upload(tab=tab):
                server.put(MARKUP, MARKUP, os.urandom(200_000))
                return tab.control(MARKUP).count()

            wait_until("the page refreshes itself", shows_the_upload, pause=0.5)
            expect(tab.page.locator(".graphs rect.peak").first).to_be_visible()
            if role == "admin":
                expect(tab.page.locator(".graphs .cause").first).to_contain_text(f"Most in bucket {MARKUP}")
            expect(tab.page.locator("main img")).to_have_count(0)
            tab.check(f"activity-{role}")
            tab.press("Space")
            tab.says(MARKUP)
            expect(tab.page.locator("main img")).to_have_count(0)
            tab.check(f"space-{role}")

        expect(admin.control("foreign")).to_have_count(0)
        expect(admin.page.locator("footer")).to_contain_text("cairn console")
        operator.press("Measure the disks")
        operator.says("Parity and copies")
        operator.check("space-measured")
        operator.press("other", "foreign")
        operator.says("488 KiB in 1 current object")


def test_a_folder_is_created_sorted_and_searched(server, tab):
    bucket = server.container()
    for name, size in {"a.txt": 10, "b.txt": 200, f"photos/{MARKUP}": 900}.items():
        server.put(bucket, name, bytes(size))
    tab.open(f"folder?container={bucket}")
    tab.page.get_by_text("New folder…").click()
    tab.page.get_by_label("Name of the new folder").fill("new")
    tab.check("folder-new")
    tab.press("Create the folder")
    expect(tab.page.locator("h1")).to_have_text("new")

    tab.press(bucket)
    tab.page.get_by_text("View…").click()
    tab.page.get_by_label("Order").select_option(label="Largest first")
    tab.page.get_by_label("Folder sizes").check()
    tab.press("Apply")
    expect(tab.page.locator("tbody a")).to_have_text(["photos/", "b.txt", "a.txt", "new/"])
    tab.check("folder-sizes")

    tab.page.get_by_label("Search by name").fill(MARKUP)
    tab.press("Search")
    expect(tab.page.locator("tbody a")).to_have_text([f"photos/{MARKUP}"])
    expect(tab.page.get_by_label("Search by name")).to_have_value(MARKUP)
    expect(tab.page.locator("main img")).to_have_count(0)
    tab.check("folder-search")


def test_health_marks_a_volume_until_its_chunks_are_rebuilt(new_tab, tmp_path):
    with Console(tmp_path / "data") as server:
        server.put("c", "o", os.urandom(600_000))
        server.cli("worker", "set", "repair", "--pause", "1h")
        volume = server.cli("volume", "list")[1]
        for chunk in Path(volume["standing"]["drive"]["path"]).glob("chunks/*/*"):
            chunk.unlink()
        server.cli("worker", "run", "scrub")
        tab = new_tab(server.url)
        tab.enter(server.link())
        tab.open("health")
        tab.says("Degraded")
        expect(tab.page.locator("a.damaged")).to_have_text([str(volume["id"])])
        tab.check("health-lost-chunks")
        server.cli("worker", "set", "repair", "--resume")
        expect(tab.page.locator("a.damaged")).to_have_count(0)
