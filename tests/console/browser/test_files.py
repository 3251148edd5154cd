"""Uploads, lists, names, versions and settings."""

import os
import tarfile
import urllib.request
from urllib.parse import quote

import pytest
from playwright.sync_api import expect

from support.browser import Proxy

pytestmark = [pytest.mark.long, pytest.mark.needs("chromium", "fonts")]

PART = 64 << 20

MARKUP = "<img src=x onerror=alert(1)>\"'&amp;"

# Each name, and its text on a page.
ODD = {
    MARKUP: MARKUP,
    "dinner \u202egpj.exe": "dinner U+202Egpj.exe",
    "two\nlines\r": "twoU+000AlinesU+000D",
    " blank ": "blankblankblank",
    "x" * 900: "x" * 900,
    "снег %41+#?.txt": "снег %41+#?.txt",
}


def test_names_are_text_in_every_place(server, tab):
    container = server.container()
    server.put(MARKUP, "o")
    server.cli("user", "create", f"default:{MARKUP}", "--role", "reader")
    folder = f"{MARKUP}/../"
    for name in ODD:
        server.put(container, folder + name, b"<script>alert(2)</script>", "--property", f"k={MARKUP}")

    def is_text(words):
        tab.says(words)
        expect(tab.page.locator("main img, main script, main b")).to_have_count(0)

    tab.open("files")
    tab.press(MARKUP, "Settings")
    is_text(f"Settings of {MARKUP}")
    tab.press(MARKUP, "o", "Share…")
    tab.says("cannot reach this bucket")
    tab.forgive("400")
    tab.press("Files", container, f"{MARKUP}/", "../")
    shown = [text for _, text in sorted(ODD.items())]
    assert tab.page.locator("tbody a").all_text_contents() == shown
    tab.check("odd-names")
    for at, text in enumerate(shown):
        tab.page.locator("tbody a").nth(at).click()
        expect(tab.page.locator("h1")).to_have_text(text)
        is_text("<script>alert(2)</script>")
        is_text(f"k = {MARKUP}")
        assert not set(tab.page.title()) & set("\u202e\n")
        assert tab.download("Download").read_bytes() == b"<script>alert(2)</script>"
        if at in (1, 4):
            tab.check(f"odd-object-{at}")
        tab.press("Share…", "Create the link")
        is_text(text)
        assert urllib.request.urlopen(tab.page.locator("#link").inner_text()).status == 200
        tab.press("..")

    tab.page.get_by_label("Select all on this page").check()
    with tarfile.open(tab.download("Download as .tar")) as tar:
        assert tar.getnames() == sorted(ODD)
    tab.press("Delete…")
    assert tab.page.locator(".names li").all_text_contents() == shown
    tab.check("odd-delete")
    tab.press("Delete")
    tab.says("There are no files here")
    assert server.names(container) == []

    tab.press("Access", f"default:{MARKUP}")
    is_text(MARKUP)
    tab.open(f"object?container={quote(container)}&name={quote(MARKUP)}%E2%80%AE")
    is_text(f"no object {MARKUP}[U+202E]")
    tab.forgive("404")


def test_a_name_that_exists_is_asked_about(server, tab, tmp_path):
    container, names = server.container(), ["replace.txt", "both.txt", f"skip {MARKUP}\u202e"]
    for name in names:
        server.put(container, name, b"old")
        (tmp_path / name).write_bytes(b"new")
    tab.open(f"folder?container={container}")
    tab.choose("Upload files", *(tmp_path / name for name in names))
    tab.says("All 3 existing files")
    tab.says(f"Already exists: skip {MARKUP}[U+202E]")
    tab.check("exists")
    for name, choice in zip(("replace.txt", "both.txt", "skip <"), ("Replace", "Keep both", "Skip"), strict=True):
        tab.page.locator("#uploads li", has_text=name).get_by_role("button", name=choice).click()
    tab.says("Uploaded: 2 of 3 files")
    expect(tab.control("both (2).txt")).to_be_visible()
    assert [server.get(container, name) for name in [*names, "both (2).txt"]] == [b"new", b"old", b"old", b"new"]


def test_a_broken_connection_costs_one_part(new_tab, server, tmp_path):
    content, film = os.urandom(2 * PART + 1000), tmp_path / "film.mkv"
    film.write_bytes(content)
    for stays_broken in (False, True):
        container = server.container()
        with Proxy(server.url) as proxy:
            proxy.cut_at, proxy.stays_broken = PART + PART // 2, stays_broken
            tab = new_tab(proxy.url)
            tab.enter(server.link(url=proxy.url))
            tab.open(f"folder?container={container}")
            tab.choose("Upload files", film)
            if stays_broken:
                tab.says("Failed: film.mkv")
                tab.page.reload()
                tab.says("Incomplete uploads")
                tab.forgive("net::ERR_")
                tab.check("left-upload")
                proxy.stays_broken, proxy.sent, proxy.cut_at = False, PART, 0
                tab.choose("Upload files", film)
            tab.says("Uploaded: 1 of 1 file")
            assert proxy.cuts == 1 and len(content) < proxy.sent < len(content) + PART
            tab.forgive("net::ERR_")
            tab.press("film.mkv")
            assert tab.page.url.startswith(proxy.url)
            assert tab.download("Download").read_bytes() == content
        server.cli("object", "delete", container, "film.mkv")


def test_a_skipped_file_leaves_no_parts(server, new_tab, tmp_path):
    container, film = server.container(), tmp_path / "film.mkv"
    film.write_bytes(bytes(PART + 1))
    with Proxy(server.url) as proxy:
        proxy.cut_at, proxy.stays_broken = 1 << 20, True
        tab = new_tab(proxy.url)
        tab.enter(server.link(url=proxy.url))
        tab.open(f"folder?container={container}")
        tab.choose("Upload files", film)
        tab.says("Failed: film.mkv")
        tab.says("Incomplete uploads")
        tab.control("Skip").click()
        expect(tab.page.locator("#incomplete")).to_have_count(0)
        tab.forgive("net::ERR_")


def test_a_folder_has_pages_and_goes_as_a_whole(server, tab, tmp_path):
    container, many = server.container(), tmp_path / "many"
    many.mkdir()
    for number in range(230):
        (many / f"{number:03}").write_text(str(number))
    tab.open(f"folder?container={container}")
    tab.choose("Upload a folder", many)
    tab.says("Uploaded: 230 of 230 files")
    tab.press("many/")
    expect(tab.page.locator("tbody tr")).to_have_count(200)
    tab.press("Next page")
    expect(tab.page.locator("tbody a")).to_have_text([str(number) for number in range(200, 230)])
    tab.press("Previous page")
    expect(tab.page.locator("tbody a").first).to_have_text("000")
    tab.page.get_by_label("Search by name").fill("22*")
    tab.press("Search")
    expect(tab.page.get_by_label("Search by name")).to_have_value("22*")
    expect(tab.page.locator("tbody tr")).to_have_count(10)
    with tarfile.open(tab.download("Download all")) as tar:
        assert len(tar.getnames()) == 10 and tar.extractfile("229").read() == b"229"

    server.put(container, "many.txt")
    tab.press(container)
    tab.page.get_by_label("Select many/").check()
    tab.press("Delete…")
    tab.says("In all: 230 objects")
    tab.press("Delete")
    tab.says("Deleted: 230 objects")
    tab.press("Back to the folder")
    expect(tab.page.locator("tbody a")).to_have_text(["many.txt"])
    tab.press("Settings", "Delete the bucket…")
    tab.check("delete-container")
    tab.page.get_by_label("Type its name").fill(container)
    tab.press("Delete")
    expect(tab.page.locator("h1")).not_to_contain_text("Delete")
    assert server.run("container", "show", container).returncode == 5


def test_select_all_and_the_selection_bar(server, tab, tmp_path):
    container = server.container()
    for name in ("a", "b", "c/d"):
        server.put(container, name)
    tab.open(f"folder?container={container}")
    select_all, bar = tab.page.get_by_label("Select all on this page"), tab.page.locator(".selection-bar")
    expect(bar).to_be_hidden()
    select_all.check()
    expect(bar).to_contain_text("3 selected")
    tab.check("selection")
    tab.page.get_by_label("Select b", exact=True).uncheck()
    expect(bar).to_contain_text("2 selected")
    expect(select_all).to_have_js_property("indeterminate", True)
    select_all.check()
    select_all.uncheck()
    expect(bar).to_be_hidden()

    # An upload replaces the table.
    (tmp_path / "e").write_text("new")
    tab.choose("Upload files", tmp_path / "e")
    expect(tab.control("e")).to_be_visible()
    select_all.check()
    expect(bar).to_contain_text("4 selected")
    tab.press("Delete…", "Delete", "Back to the folder")
    tab.says("There are no files here")
    assert server.names(container) == []


def test_versions_tags_and_locks(server, tab):
    container = server.container("--lock")
    for version in (b"first draft", b"second draft"):
        server.put(container, "deed", version)
    tab.open(f"object?container={container}&name=deed")
    tab.press("Delete…", "Delete")
    tab.page.get_by_text("View…").click()
    tab.page.get_by_label("Show deleted").check()
    tab.press("Apply", "deed")
    tab.says("The object is deleted")
    tab.control("Make current").last.click()
    tab.says("first draft")
    assert server.get(container, "deed") == b"first draft"

    tab.page.get_by_label("Key 1").fill("place")
    tab.page.get_by_label("Value 1").fill("harbour")
    tab.press("Save the tags")
    tab.says("place = harbour")
    tab.page.get_by_label("Keep until").fill("2099-01-01")
    tab.press("Lock", "Set a legal hold")
    tab.says("cannot be deleted before 1 Jan 2099")
    tab.check("versions")
    tab.press("Release the legal hold", "Files", container, "Settings", "Delete the bucket…")
    tab.page.get_by_label("Type its name").fill(container)
    tab.press("Delete")
    tab.says("Still there: 1 object")
    tab.check("not-deleted")


def test_images_are_shown_and_stored_pages_do_not_run(server, tab):
    container = server.container()
    server.put(container, "shot.png", tab.page.screenshot(caret="initial"), "--mime-type", "image/png")
    server.put(container, "page.html", b"<script>alert(1)</script>", "--mime-type", "text/html")
    tab.open(f"object?container={container}&name=shot.png")
    assert tab.page.locator("img.preview").evaluate("image => image.naturalWidth") == 1280
    answer = tab.context.request.get(f"{tab.url}/download?container={container}&name=page.html")
    assert answer.headers["content-type"] == "application/octet-stream"
    assert "sandbox" in answer.headers["content-security-policy"]
    assert answer.headers["content-disposition"].startswith("attachment")


def test_settings_are_obeyed_or_refused(server, tab):
    container = server.container()
    server.put(container, "o", b"for all")
    tab.open(f"settings?container={container}")
    tab.check("settings")
    for words in ("the newest 3 are kept", "every version is kept",
                  "paused: a write replaces the version written without versioning"):
        tab.page.get_by_label("Versions").select_option(words)
        tab.press("Set versions")
        if words.startswith("paused"):
            tab.press("Pause versioning")
        expect(tab.page.locator("dl")).to_contain_text(words)
    tab.page.get_by_label("Quota").fill("1.5")
    tab.press("Set quota", "Let everybody read the objects")
    tab.says("up to 1 object.")
    tab.check("confirm-setting")
    tab.press("Make public")
    tab.press("Lifecycle rules")
    tab.page.get_by_label("Days until an object").fill("30")
    tab.press("Save")
    tab.says("as they age: 1 object.")
    tab.press("Set the rules")
    tab.page.get_by_text("Edit the document").click()
    expect(tab.page.get_by_role("textbox", name="Lifecycle")).to_contain_text("<Days>30</Days>")
    tab.press("Settings")
    assert server.cli("container", "show", container)["quota"] == 3 << 29
    assert urllib.request.urlopen(f"{server.daemon.ready()['s3']}/{container}/o").read() == b"for all"
    tab.page.get_by_role("textbox", name="Bucket policy").fill('{"Statement": 1}')
    tab.press("Save")
    tab.says("a statement must be a JSON object")
    tab.forgive("400")


def test_access_keys_are_shown_once(server, tab):
    tab.press("Access", "New access key")
    key, secret = (tab.page.locator(it).inner_text() for it in ("#key", "#secret"))
    tab.says(f"secret_access_key = {secret}")
    tab.check("access-key")
    tab.press("Copy the secret")
    tab.says("Copied")
    tab.press("Done")
    assert secret not in tab.page.content()
    row = tab.page.locator("li", has_text=key)
    row.get_by_role("button", name="Disable").click()
    expect(row).to_contain_text("Enable")
    row.get_by_text("Delete…").click()
    row.get_by_role("button", name="Delete the key").click()
    expect(row).to_have_count(0)


def test_every_page_works_without_the_script(new_tab, server, tmp_path):
    tab = new_tab(server.url, scripted=False)
    tab.page.goto(link := server.link())
    tab.page.get_by_label("Login link").fill(link)
    tab.press("Log in")
    tab.page.get_by_label("New bucket").fill("plain")
    tab.press("Create")
    files = [tmp_path / 'a "b".txt', tmp_path / "c.bin"]
    for file in files:
        file.write_bytes(os.urandom(300_000))
    for is_replacing, words in ((False, "2 objects"), (False, "the name already exists"), (True, "2 objects")):
        tab.open("folder?container=plain")
        tab.page.get_by_label("Replace existing").set_checked(is_replacing)
        tab.page.locator("input[type=file]").set_input_files(files)
        tab.press("Upload")
        tab.says(words)
    tab.forgive("409")
    expect(tab.page.get_by_label("Select all on this page")).to_be_hidden()
    expect(tab.control("Download as .tar")).to_be_hidden()
    tab.page.get_by_label("Select c.bin").check()
    with tarfile.open(tab.download("Download as .tar")) as tar:
        assert tar.getnames() == ["c.bin"]
    tab.press(files[0].name)
    assert tab.download("Download").read_bytes() == files[0].read_bytes()
    tab.press("Share…", "Create the link")
    tab.says("X-Amz-Signature")
    tab.press("plain", "c.bin", "Delete…", "Delete", "Settings")
    assert server.names("plain") == [files[0].name]
    pages = {"Access": "Users", "Health": "Disks", "Work": "scrub", "Cluster": "EC42", "Volumes": "Rebalance"}
    for page, words in (pages | {"Volume 1": "Replace the disk", "Rebuild elsewhere…": "The plan"}).items():
        tab.press(page)
        tab.says(words)
