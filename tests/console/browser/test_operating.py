"""Health, and the operator's steps."""

import contextlib
import os
import shutil
import signal
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from playwright.sync_api import expect
from servers import Console

from support.browser import Tab
from support.build import binary
from support.daemon import ANY_PORT, Daemon, free_addresses
from support.http import Http
from support.server import Store
from support.waiting import wait_until

pytestmark = [pytest.mark.long, pytest.mark.needs("chromium", "fonts")]


def test_a_dead_volume_is_shown_rebuilt_and_replaced_by_keyboard(new_tab, tmp_path):
    places = [f"paris.r{n % 2}.chunk{n % 4}.d{n}" for n in range(8)]
    volumes, settings = [f"{tmp_path}/{place}={place}" for place in places], tmp_path / "cairn.toml"
    settings.write_text(f"server.volumes = {volumes}")
    with Console(tmp_path / "data", "--config", str(settings)) as server:
        contents = {str(number): os.urandom(200_000) for number in range(12)}
        for name, content in contents.items():
            server.put("c", name, content)
        ids = {volume["location"]: volume["id"] for volume in server.cli("volume", "list")}
        dead, old = ids[places[0]], ids[places[1]]
        tab = new_tab(server.url)
        tab.enter(server.link())
        tab.open("")

        def shows_the_verdict(words):
            expect(tab.page.locator("#verdict")).to_contain_text(words)
            printed = server.run("cluster", "health", "--wait", "1m").stdout.decode().splitlines()[0]
            expect(tab.page.locator("#verdict")).to_have_text(printed.replace("`", ""))

        shows_the_verdict("with no known damage")
        expect(tab.page.locator(".rack .title", has_text="must stay up")).to_have_count(2)
        expect(tab.page.locator(".alert, .risk")).to_have_count(0)
        tab.check("health")

        # A selection holds the page still only for a moment.
        tab.page.locator("h1").select_text()
        shutil.rmtree(tmp_path / places[0])
        died = time.monotonic()
        expect(tab.control("The disk is dead: rebuild…")).to_be_visible(timeout=30_000)
        print(f"the dead volume was on the page after {time.monotonic() - died:.1f} s")
        tab.says(f"cairn volume rebuild {dead}")
        shows_the_verdict("lack chunks")
        expect(tab.page.locator(".rack.risk")).to_have_count(2)
        expect(tab.page.locator(".legend")).to_contain_text("down: not responding")
        tab.check("health-dead")

        tab.press_by_keyboard("The disk is dead: rebuild…")
        tab.says("are rebuilt on the other volumes")
        tab.check("rebuild")
        tab.press_by_keyboard("Start the rebuild")
        tab.says("nothing on it is needed")
        tab.says(f"touch {tmp_path / places[0]}/wiped")

        # The old path would have to be a mount point.
        (tmp_path / "new").mkdir()
        settings.write_text(f"server.volumes = {[f'{tmp_path}/new={places[0]}', *volumes[1:]]}")
        server.daemon.process.send_signal(signal.SIGUSR1)
        tab.press_by_keyboard("Volumes")
        expect(tab.control("Volume 9")).to_be_visible()
        tab.check("volumes")

        tab.press_by_keyboard(f"Volume {old}")
        tab.says("The other volumes will be")
        tab.check("volume")
        tab.press_by_keyboard("Start the drain")
        tab.press_by_keyboard("Remove the volume")
        tab.says("nothing on it is needed")
        tab.says("Leave the disk in host")
        assert server.cli("volume", "show", str(old))["load"]["chunks"] == 0
        tab.press_by_keyboard("Health")
        shows_the_verdict("with no known damage")
        assert all(server.get("c", name) == content for name, content in contents.items())


def test_a_new_store_has_one_calm_note_and_one_verdict_everywhere(new_tab, tmp_path):
    with Console(tmp_path / "data") as server:
        server.put("c", "o", os.urandom(200_000))
        verdict = (
            "All objects are readable, with no known damage. "
            "Each survives the loss of any 2 volumes, but all volumes share one disk."
        )
        for command in (["health", "--wait", "1m"], ["status", "--wait", "1m"], ["lost"], ["health", "--lost"]):
            assert server.run("cluster", *command).stdout.decode().splitlines()[0] == verdict, command
        tab = new_tab(server.url)
        tab.enter(server.link())
        tab.open("health")
        expect(tab.page.locator("#verdict")).to_have_text(verdict)
        expect(tab.page.locator("#setup p")).to_have_count(1)
        expect(tab.page.locator("#setup")).to_contain_text("All volumes are on one disk")
        tab.says("Nothing needs your attention")
        expect(tab.page.locator(".alert, .risk")).to_have_count(0)
        tab.check("health-new")

        tab.press("Volumes")
        expect(tab.page.locator("#state")).to_have_text("Working, but all on one disk")
        expect(tab.page.locator("tbody tr").first).to_contain_text("KiB")
        tab.says("In service")
        tab.check("volumes-new")


def test_hosts_workers_and_policies(new_tab, tmp_path):
    with Console(tmp_path / "data") as server:
        tab = new_tab(server.url)
        tab.enter(server.link())
        tab.open("health")
        tab.page.get_by_text("Details", exact=True).click()
        tab.says("All volumes are on one disk")
        tab.open("volume?volume=1")
        tab.says("EC42 needs 6 volumes, and 5 would be left")
        expect(tab.control("Start the drain")).to_have_count(0)
        tab.press("Lock: no new chunks")
        tab.says("up, locked")
        tab.press("Unlock")
        tab.page.locator(".crumbs a").last.click()
        tab.says("must not stop now")
        tab.check("host")
        tab.press("Pause the host", "Resume", "Work")

        for button, words in (("Pause", "paused for"), ("Set the limit", "at most 20.0 MiB/s")):
            scrub = tab.page.locator("li", has_text="Change scrub")
            scrub.get_by_text("Change scrub").click()
            scrub.get_by_label("Limit").fill("20")
            tab.check("work")
            scrub.get_by_role("button", name=button, exact=True).click()
            expect(scrub).to_contain_text(words)

        tab.press("Cluster")
        tab.page.get_by_text("Add a policy").click()
        for label, value in {"Name": "OURS", "Data chunks": "3", "Parity chunks": "2"}.items():
            tab.page.get_by_label(label).first.fill(value)
        tab.check("cluster")
        tab.press("Add the policy")
        tab.page.get_by_label("Default for new").select_option("OURS")
        tab.press("Set the default")
        expect(tab.page.locator("tr", has_text="OURS")).to_contain_text("default")
        assert server.cli("object", "put", "--create-bucket", "c", "o", "-", data=bytes(100_000))["policy"] == "OURS"

        tab.press("Health")
        tab.says("The scrub worker is paused")
        server.daemon.stop()
        expect(tab.page.locator("#stale")).to_contain_text("The server is not responding")
        expect(tab.page.locator("h1")).to_have_text("Unknown: no recent report")
        tab.forgive("net::ERR_")


def test_a_goal_is_refused_planned_and_reached(new_tab: Callable[[str], Tab], tmp_path: Path) -> None:
    with Console(tmp_path / "data", "--default-policy", "SINGLE") as server:
        server.put("c", "o", content := os.urandom(200_000))
        server.cli("worker", "set", "reencode", "--pause", "1h")
        # A plan needs a redundancy scan that includes the object.
        server.cli("cluster", "health", "--wait", "1m")
        tab = new_tab(server.url)
        tab.enter(server.link())
        tab.open("redundancy?hosts=1&disks=2")
        tab.says("needs 3 metadata nodes on 3 hosts")
        tab.page.get_by_label("Lost hosts").fill("0")
        tab.press("Show the plan")
        tab.says('tick "Count volumes as disks"')
        tab.page.get_by_label("Count volumes as disks").check()
        tab.press("Show the plan")
        tab.says("rewrites 195 KiB")
        expect(tab.page.locator("main :not(.command):text('--force')")).to_have_count(0)
        tab.check("redundancy-plan")

        server.cli("policy", "set", "OTHER", "plain/nb_copy=2")
        tab.press("Apply the plan")
        tab.says("has changed since this plan was made")
        tab.forgive("409")
        tab.open("redundancy?hosts=0&disks=2&force=on")
        tab.press("Apply the plan")
        tab.says("Goal not met")
        tab.check("redundancy")

        tab.press("Work")
        tab.page.get_by_text("Change reencode").click()
        tab.press("Resume", "Redundancy")
        tab.says("Goal met")
        assert server.get("c", "o") == content


def test_without_a_majority_health_names_the_silent_nodes(new_tab, tmp_path):
    secret, credentials, addresses = str(tmp_path / "secret"), str(tmp_path / "root.toml"), free_addresses(3)
    store, peers = Store(binary(), credentials, Http("")), ",".join(addresses)
    store.cli("secret", "new", secret)
    with contextlib.ExitStack() as stack:

        def start(name, role, *options):
            return stack.enter_context(Daemon(binary(), str(tmp_path / name), role, "--secret", secret, *options))

        founding = ["--peers", peers, "--partitions", "2"]
        metas = [start(at, "meta", "--listen", at, "--data", f"{tmp_path}/{at}", *founding) for at in addresses]
        listen = [word for name in ("", "admin-", "console-") for word in (f"--{name}listen", ANY_PORT)]
        url = start("gateway", "gateway", "--meta", peers, *listen).ready()["console"]
        first = ["--secret-file", secret, "--meta", peers, "--out", credentials]
        store.cli("user", "create", "root", "--role", "operator", "--key", "a key", *first)
        tab, stranger = new_tab(url), new_tab(url)
        tab.log_in("root", "a key")
        tab.press("Health")
        expect(tab.page.locator("#health")).to_contain_text("3 of 3 nodes respond")

        for meta in metas[1:]:
            meta.kill()
        tab.says("Most metadata nodes are not responding")
        for address, count in zip(addresses, (0, 1, 1), strict=True):
            expect(tab.page.locator("li", has_text=address)).to_have_count(count)
        tab.says("Start the missing metadata nodes")
        stranger.log_in("root", "a key")
        stranger.says("Most metadata nodes are not responding")
        assert addresses[1] not in stranger.page.content()
        stranger.forgive("503")
        stranger.check("outage")

        metas[1].start(binary())
        wait_until("the node is back", metas[1].announced)
        expect(tab.page.locator("#health")).to_contain_text("2 of 3 nodes respond")
        tab.forgive("503")
