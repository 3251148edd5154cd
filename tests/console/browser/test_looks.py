"""What the first screen shows: the state, five tabs, the first file, and who fills the disks."""

import contextlib
import os
import re
import shutil

import pytest
from playwright.sync_api import expect
from servers import Console

from support.temporary import tmpfs
from support.waiting import wait_until

pytestmark = [pytest.mark.long, pytest.mark.needs("chromium", "fonts")]

PHONE, DESKTOP = {"width": 390, "height": 844}, {"width": 1280, "height": 800}

TABS = ["Files", "Access", "Health", "Activity", "Space"]


@pytest.fixture
def disks(tmp_path):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(tmpfs(tmp_path / f"disk{number}", "size=256m")) for number in range(6)]


@pytest.fixture
def server_with_disks(tmp_path, disks):
    with Console(tmp_path / "data", *(f"--volume={disk}" for disk in disks)) as server:
        server.put("c", "o", os.urandom(600_000))
        yield server


def tab_boxes(tab):
    return [link.bounding_box() for link in tab.page.locator("header nav a").all()]


@pytest.mark.parametrize("screen", [PHONE, DESKTOP], ids=["phone", "desktop"])
def test_five_tabs_lead_everywhere_and_never_move(tab, screen):
    tab.page.set_viewport_size(screen)
    expect(tab.page.locator("header nav a")).to_have_text(TABS)
    boxes = tab_boxes(tab)
    assert len({box["y"] for box in boxes}) == 1
    for name in [*TABS, "Health", "Volumes", "Redundancy", "Work", "Cluster", "Overview"]:
        tab.press(name)
        expect(tab.page.locator("header [aria-current]")).to_have_text(name if name in TABS else "Health")
        assert tab_boxes(tab) == boxes, name
    tab.press("Files")
    tab.page.locator("#state .status span").evaluate("words => words.append(' and more'.repeat(50))")
    assert tab_boxes(tab) == boxes
    assert tab.page.locator("header").bounding_box()["height"] < 90


def test_on_a_phone_the_first_file_is_in_the_upper_half(server, tab):
    bucket = server.container("--versioning", "unlimited")
    server.put(bucket, "photos/first.jpg")
    headers = {"Sec-Fetch-Site": "same-origin", "Accept": "application/json"}
    upload = f"{tab.url}/upload-begin?container={bucket}&name=photos/film&size={1 << 30}&modified=1"
    assert tab.context.request.post(upload, headers=headers).ok
    tab.page.set_viewport_size(PHONE)
    for link in "files", f"folder?container={bucket}", f"folder?container={bucket}&prefix=photos/":
        tab.open(link)
        box = tab.page.locator("tbody a").first.bounding_box()
        assert box["y"] + box["height"] < PHONE["height"] / 2, link
    tab.says("Incomplete uploads")
    expect(tab.page.locator("main input:not([type=checkbox]):visible")).to_have_count(1)


@pytest.mark.needs("mounts")
def test_the_sign_follows_the_losses_and_details_stay_open(new_tab, server_with_disks, disks):
    health, files = new_tab(server_with_disks.url), new_tab(server_with_disks.url)
    for tab, link in (health, "health"), (files, "files"):
        tab.enter(server_with_disks.link())
        tab.open(link)
    shapes = set()

    def shows(level, words):
        expect(health.page.locator(f"h1 .{level}")).to_have_text(words)
        expect(files.page.locator(f"#state .{level}")).to_have_text(words)
        shapes.add(files.page.locator("#state .shape").get_attribute("d"))
        health.check(f"health-{level}")
        files.page.set_viewport_size(PHONE)
        assert files.page.locator("#state .status span").evaluate("it => it.scrollWidth <= it.clientWidth"), words

    shows("safe", "Safe: survives 2 lost disks")
    health.says("6 of 6 disks working")
    assert not re.findall("volume|chunk|host|polic|scrub|parity|node", health.page.inner_text("#health").lower())
    health.page.get_by_text("Details", exact=True).click()
    heading = health.page.locator("th", has_text="Redundancy")
    lines = "th => { const range = new Range(); range.selectNodeContents(th); return range.getClientRects().length }"
    assert heading.evaluate(lines) == 1

    for disk, level, words in ((disks[0], "warning", "Degraded: survives 1 more loss"),
                               (disks[1], "danger", "Uploads fail, data at risk")):
        for entry in disk.iterdir():
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
        shows(level, words)
        expect(health.page.locator("#verdict")).to_be_visible()
    health.says("4 of 6 disks working")

    server_with_disks.daemon.stop()
    for tab, place in (health, "h1"), (files, "#state"):
        expect(tab.page.locator(f"{place} .unknown")).to_have_text("Unknown: no recent report")
    shapes.add(files.page.locator("#state .shape").get_attribute("d"))
    assert len(shapes) == 4
    for tab in health, files:
        tab.page.close()
        tab.forgive("net::ERR_")


@pytest.mark.needs("mounts")
def test_space_says_when_other_files_fill_the_disks(new_tab, server_with_disks, disks):
    tab = new_tab(server_with_disks.url)
    tab.enter(server_with_disks.link())
    tab.open("space")
    tab.says("of 1.50 GiB used")
    expect(tab.page.locator("#fill")).not_to_contain_text("Most of the used space")
    for disk in disks:
        with (disk / "foreign").open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, 64 << 20)

    def shows_the_files():
        tab.page.reload()
        # The copies of the metadata take about 1 %.
        return any(f"({percent} %)" in tab.page.inner_text("#fill .figure") for percent in (25, 26, 27))

    wait_until("the volumes report their space", shows_the_files, pause=0.5)
    tab.says("Most of the used space is not taken by objects")
    widths = {part: int(tab.page.locator(f".fill .{part}").get_attribute("width")) for part in ("objects", "other")}
    assert widths["objects"] < 10 and 245 < widths["other"] < 275
    tab.check("space-other-files")
