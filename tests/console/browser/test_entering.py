"""The first minute, the ways in, and the ways that are barred."""

import contextlib
import os
import pty
import re
import subprocess
import time
import urllib.request

import pytest
from playwright.sync_api import expect
from servers import Console, website

from support.browser import OTHER_MACHINE
from support.build import binary
from support.daemon import ANY_PORT, ENVIRONMENT
from support.waiting import TIMEOUT_SECONDS, wait_until

pytestmark = [pytest.mark.long, pytest.mark.needs("chromium", "fonts")]


@contextlib.contextmanager
def printed_link(data):
    """The link that a new `cairn server` prints to a terminal."""
    ours, theirs = pty.openpty()
    command = [binary(), "server", "--data", data, "--listen", ANY_PORT, "--swift-listen", ANY_PORT]
    with subprocess.Popen(command, stdout=theirs, stderr=subprocess.DEVNULL, env=ENVIRONMENT) as server:
        os.close(theirs)
        try:
            with open(ours) as terminal:
                yield next(found[1] for line in terminal if (found := re.match(r" +console +(\S+#\S+)", line)))
        finally:
            server.terminate()
            server.wait(TIMEOUT_SECONDS)


def test_a_new_user_uploads_a_folder_looks_shares_and_deletes(new_tab, tmp_path):
    # More names than one call of the browser gives, and an empty folder.
    trip = tmp_path / "trip"
    (trip / "raw").mkdir(parents=True)
    (trip / "empty").mkdir()
    for number in range(120):
        (trip / "raw" / f"{number}.bin").write_bytes(bytes([number]) * number)
    (trip / "notes.txt").write_text("a heap of stones\n" * 8000)  # too large to be stored inline

    with printed_link(tmp_path / "data") as link:
        tab = new_tab(link.split("/enter")[0])
        tab.page.goto(link)
        tab.says("This link logs you in as operator")
        tab.check("enter")
        tab.press("Log in")
        tab.says("If that disk fails, all data is lost")
        expect(tab.page.locator(".alert")).to_have_count(0)
        tab.check("start")

        tab.drop(trip)
        tab.press("trip/")
        tab.says("The bucket has 122 objects")
        expect(tab.page.locator("tbody a")).to_have_text(["empty/", "notes.txt", "raw/"])
        tab.check("folder")
        tab.press("notes.txt")
        tab.says("a heap of stones")
        tab.says("The object survives the loss of any 2 volumes")
        tab.check("object")

        tab.press("Share…")
        tab.check("share")
        tab.press("Create the link")
        tab.check("shared")
        shared = tab.page.locator("#link").inner_text()
        assert urllib.request.urlopen(shared).read() == (trip / "notes.txt").read_bytes()

        tab.press("trip", "notes.txt", "Delete…")
        tab.check("delete")
        tab.press("Delete")
        expect(tab.page.locator("tbody a")).to_have_text(["empty/", "raw/"])

        second = new_tab(tab.url)
        second.enter(link)
        second.says("That link was already used")
        second.check("used-link")


def test_a_late_link_and_one_with_another_name_let_nobody_in(new_tab, server):
    late, end = server.link("--lifetime", "1s"), time.time() + 2
    wait_until("the link has expired", lambda: time.time() > end)
    for link in (late, server.link().replace("#operator.", "#somebody."), server.link()[:-3]):
        tab = new_tab(server.url)
        tab.enter(link)
        tab.says("cairn console")
        assert not tab.context.cookies()


def test_a_new_key_ends_a_stolen_session(new_tab, server, tab):
    tab.press("Access")
    tab.page.get_by_label("Name").fill("default:robbed")
    tab.check("access")
    tab.press("Create the user")
    tab.check("user-key")
    owner, thief = new_tab(server.url), new_tab(server.url)
    owner.log_in("default:robbed", "wrong")
    owner.says("No user has this name and password")
    owner.log_in("default:robbed", tab.page.locator("#secret").inner_text())
    (cookie,) = owner.context.cookies()
    assert cookie["httpOnly"] and cookie["sameSite"] == "Lax"
    thief.context.add_cookies([cookie])
    thief.open("access")
    thief.says("Your access keys")

    tab.press("Done")
    tab.page.get_by_text("Replace the password…").click()
    tab.check("user")
    tab.press("Replace the password")
    tab.says("shown only once")
    thief.open("access")
    thief.says("Your session has ended")
    thief.check("outdated")
    owner.log_in("default:robbed", tab.page.locator("#secret").inner_text())
    owner.press("Log out")
    owner.says("Log in")
    assert not owner.context.cookies()


def test_a_page_on_another_port_cannot_post(new_tab, server):
    # Browsers tell the site of a request to this machine, and only its origin to others.
    for host in ("127.0.0.1", OTHER_MACHINE):
        tab = new_tab(server.url.replace("127.0.0.1", host))
        tab.open("login")
        expect(tab.page.get_by_text("not encrypted")).to_have_count(int(host == OTHER_MACHINE))
        tab.enter(server.link(url=tab.url))
        form = f'<form method="post" action="{tab.url}/files"><button name="container" value="planted">Win</button>'
        with website(form) as port:
            tab.page.goto(f"http://{host}:{port}/")
            tab.press("Win")
        tab.says("does not come from a page of the console")
        tab.forgive("403")
        tab.check("refused")
        assert server.run("container", "show", "planted").returncode == 5


def test_a_reader_finds_no_button_that_writes(new_tab, server):
    container = server.container("--versioning", "unlimited", "--lock")
    for version in (b"one", b"two"):
        server.put(container, "a/b.txt", version)
    server.cli("user", "create", "default:reader", "--role", "reader", "--key", "only reads")
    tab = new_tab(server.url)
    tab.log_in("default:reader", "only reads")
    expect(tab.page.locator("header nav a")).to_have_text(["Files", "Access"])
    reading = {"Log out", "Search", "Filter…", "Filter", "View…", "Apply", "Download all", "Download as .tar"}
    place = f"container={container}"
    for link in ("files", f"folder?{place}", f"object?{place}&name=a/b.txt", f"settings?{place}"):
        tab.open(link)
        assert set(tab.page.locator("button, summary").all_text_contents()) <= reading, link
        expect(tab.page.locator("input[type=file], textarea")).to_have_count(0)
        tab.check(f"reader-{link.split('?')[0]}")
    tab.open("health")
    tab.says("has the role reader")
    tab.forgive("403")


def test_over_tls_the_cookie_is_secure(browser, tmp_path):
    cert, key = str(tmp_path / "cert.pem"), str(tmp_path / "key.pem")
    request = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=127.0.0.1"
    subprocess.run([*request.split(), "-out", cert, "-keyout", key], check=True, capture_output=True)
    with (
        Console(tmp_path / "data", "--tls-cert", cert, "--tls-key", key) as server,
        browser.new_context(ignore_https_errors=True) as context,
    ):
        page = context.new_page()
        page.goto(server.link())
        page.get_by_role("button", name="Log in").click()
        expect(page.locator("main")).to_contain_text("https://127.0.0.1")
        assert [cookie["secure"] for cookie in context.cookies()] == [True]
