"""Renaming, moving, copying, finding and restoring files, and cancelling an upload, at both widths."""

import tarfile
import unicodedata

import pytest
from playwright.sync_api import expect

from support.console import PART

pytestmark = [pytest.mark.long, pytest.mark.needs("chromium", "fonts")]


@pytest.fixture(params=[390, 1280])
def check(request, tab):
    """Runs the test at one width. Returns `Tab.check`, which covers both, and so runs only once."""
    size = {"width": request.param, "height": 800}
    tab.page.set_viewport_size(size)
    return tab.check if request.param == 1280 else lambda name: None


def bucket_with(server, *names, options=()):
    bucket = server.container(*options)
    for name in names:
        server.put(bucket, name, name.encode())
    return bucket


def select(tab, *names):
    for name in names:
        tab.page.get_by_label(f"Select {name}", exact=True).check()


def lists(tab, *names):
    expect(tab.page.locator("tbody a")).to_have_text(list(names))


def test_files_and_folders_are_renamed_copied_and_moved(server, tab, check):
    bucket, other = bucket_with(server, "draft.txt", "notes.txt", "trip/a.jpg"), bucket_with(server, "2027/notes.txt")
    tab.open(f"object?container={bucket}&name=draft.txt")
    check("object-actions")
    tab.press("Rename…")
    tab.page.get_by_label("New name").fill("notes.txt")
    tab.press("Rename")
    tab.says("The target notes.txt exists already")
    tab.forgive("409")
    check("rename-refused")
    tab.page.get_by_label("New name").fill("plan.txt")
    tab.press("Rename")
    select(tab, "trip/")
    check("one-selected")
    tab.press("Rename…")
    tab.page.get_by_label("New name").fill("tour")
    tab.press("Rename", "Back to the folder")
    lists(tab, "notes.txt", "plan.txt", "tour/")

    select(tab, "plan.txt")
    tab.press("Copy…")
    tab.page.get_by_label("To the folder").fill("tour")
    check("copy")
    tab.press("Copy", "Back to the folder")

    select(tab, "notes.txt", "tour/")
    expect(tab.control("Rename…")).to_be_hidden()
    tab.press("Move…")
    tab.says("In all: 3 objects")
    tab.page.get_by_label("To the bucket").fill(other)
    tab.page.get_by_label("To the folder").fill("2027")
    check("move")
    tab.press("Move")
    tab.says("Moved: 2 objects. Not moved: 1 object.")
    tab.says("The target 2027/notes.txt exists already")
    check("move-failures")
    tab.press("Open the target folder", "tour/")
    lists(tab, "a.jpg", "plan.txt")
    assert server.names(bucket) == ["notes.txt", "plan.txt"]
    assert server.get(other, "2027/notes.txt") == b"2027/notes.txt"


def test_a_search_is_filtered_sorted_and_acted_on(server, tab, check):
    resume = unicodedata.normalize("NFD", "cv/Résumé.pdf")
    bucket = bucket_with(server, "a.jpg", resume, "zoo/Zebra.JPG", "zoo/2026/elephant.jpg")
    tab.open(f"folder?container={bucket}")
    tab.page.get_by_label("Search by name").fill("résumé")
    tab.press("Search")
    lists(tab, resume)
    tab.page.get_by_label("Search by name").fill("*.jpg")
    tab.press("Search")
    tab.says("Found: 3 files")
    check("search")
    tab.page.get_by_text("Filter…").click()
    tab.page.get_by_label("Larger than").fill("10B")
    tab.page.get_by_label("Modified since").fill("2020-01-01")
    tab.page.get_by_text("View…").click()
    tab.page.get_by_label("Order").select_option(label="Largest first")
    tab.press("Filter")
    lists(tab, "zoo/2026/elephant.jpg", "zoo/Zebra.JPG")
    check("search-filtered")
    with tarfile.open(tab.download("Download all")) as tar:
        assert tar.getnames() == ["zoo/2026/elephant.jpg", "zoo/Zebra.JPG"]
    tab.press("Delete all matches…")
    tab.says("In all: 2 objects")
    check("delete-matches")
    tab.press("Delete")
    tab.says("Deleted: 2 objects")
    assert server.names(bucket) == ["a.jpg", resume]


def test_a_deleted_folder_is_restored(server, tab, check):
    bucket = bucket_with(server, "trip/day 1/a", "trip/b", options=("--versioning", "unlimited"))
    tab.open(f"folder?container={bucket}")
    select(tab, "trip/")
    tab.press("Delete…", "Delete")
    check("deleted")
    tab.press("Back to the folder")
    tab.page.get_by_text("View…").click()
    tab.page.get_by_label("Show deleted").check()
    tab.press("Apply")
    select(tab, "trip/")
    check("deleted-folder")
    tab.press("Restore…")
    tab.says("In all: 2 objects")
    check("restore")
    tab.press("Restore")
    tab.says("Restored: 2 objects")
    assert server.get(bucket, "trip/day 1/a") == b"trip/day 1/a"


def test_a_cancelled_upload_leaves_no_file_and_no_parts(server, tab, check, tmp_path):
    bucket, film, note = server.container(), tmp_path / "film.mkv", tmp_path / "note.txt"
    with film.open("wb") as file:
        file.truncate(PART + 1)
    note.write_text("kept")
    tab.open(f"folder?container={bucket}")
    # The first part would take an hour.
    network = tab.context.new_cdp_session(tab.page)
    network.send("Network.enable")
    network.send("Network.emulateNetworkConditions",
                 {"offline": False, "latency": 0, "downloadThroughput": -1, "uploadThroughput": 20_000})
    tab.choose("Upload files", film)
    expect(tab.page.locator("#uploads-running")).to_contain_text("KiB of 64.0 MiB")
    check("uploading")
    with tab.page.expect_response(lambda response: "upload-abort" in response.url):
        tab.control("Cancel").click()
    tab.says("Uploaded: 0 of 1 file, 1 cancelled")
    tab.choose("Upload files", note)
    lists(tab, "note.txt")
    expect(tab.page.locator("#incomplete")).to_have_count(0)
    expect(tab.control("Cancel")).to_be_hidden()
