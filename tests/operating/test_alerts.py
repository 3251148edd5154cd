"""The alerts and heartbeats that Cairn sends. The long tests measure how soon a receiver learns of a change."""

import base64
import contextlib
import json
import os
import subprocess
import time

import pytest

from support import server
from support.advice import follow
from support.alerts import SECRET, Receiver, kinds
from support.build import binary
from support.daemon import ENVIRONMENT, Daemon, free_addresses
from support.http import Http
from support.mounted_disks import MountedDisks
from support.store import Store
from support.waiting import wait_until

PROMISED_SECONDS = 60

# Long enough for any alert that a node still holds back.
QUIET_SECONDS = 45


def run(*arguments, **variables):
    done = subprocess.run([binary(), *map(str, arguments)], env=ENVIRONMENT | variables, capture_output=True, text=True,
                          timeout=60)
    return done.returncode, done.stdout + done.stderr


def test_no_error_and_no_help_quotes_a_url(tmp_path):
    start = ["server", "--data", tmp_path / "data"]
    for url in [f"hooks.test/{SECRET}", f"ftp://hooks.test/{SECRET}", f"https://hooks.test/a {SECRET}",
                f"https://{SECRET}:a/b@hooks.test/", f"https://hooks.test:99999/{SECRET}"]:
        for code, text in [run(*start, "--alert-url", url), run(*start, CAIRN_HEARTBEAT_URL=url)]:
            assert code == 2 and "-url is not a valid URL" in text and SECRET not in text, text
    url = f"https://hooks.test/{SECRET}"
    for settings in [f"[alerts]\nurl = {url}", f'[alerts]\nuri = "{url}"', f'[server]\nalert_url = "{url}"',
                     f'\nalerts = "{url}"']:
        (tmp_path / "cairn.toml").write_text(settings)
        code, text = run(*start, "--config", tmp_path / "cairn.toml")
        assert code == 2 and "line 2" in text and SECRET not in text, text
    code, text = run("server", "--help", CAIRN_ALERT_URL=url)
    assert code == 0 and "CAIRN_ALERT_URL" in text and SECRET not in text


def test_the_test_uses_the_settings_of_the_server_and_a_joining_machine_gets_them(tmp_path):
    with Receiver() as receiver, Store() as store:
        assert b"CAIRN_ALERT_URL" in store.cairn("alert", "test", code=2)
        store.stop()
        store.options += ["--alert-url", receiver.url, "--heartbeat-url", receiver.heartbeat_url]
        store.start()
        wait_until("a heartbeat arrives", lambda: receiver.heartbeats)

        text = store.cairn("alert", "test").decode()
        assert f"{receiver.address} accepted a test alert" in text and "accepted a test heartbeat" in text
        wait_until("the test arrives", lambda: receiver.alerts and receiver.heartbeats > 1)
        [alert], headers = receiver.alerts, receiver.headers
        assert alert["state"] == "test" and alert["text"].startswith(alert["title"])
        assert receiver.target == f"/alerts/{SECRET}?token={SECRET}"
        assert headers["authorization"] == "Basic " + base64.b64encode(f"user-{SECRET}:pass/{SECRET}".encode()).decode()
        assert (headers["x-template"], headers["x-message"], headers["x-priority"]) == ("yes", "{{.message}}", "3")

        receiver.status = 302
        code, text = run("alert", "test", "--credentials", store.ready["credentials"])
        assert code == 1 and text.count("failed: the response was 302") == 2 and SECRET not in text, text

        store.cairn("user", "create", "default:bob", "--role", "admin", "--out", tmp_path / "bob.toml")
        assert run("alert", "test", "--credentials", tmp_path / "bob.toml")[0] == 4

        token = store.json("token", "--role", "meta")["token"]
        store.cairn("join", token, "--data", tmp_path / "joined", "--listen", *free_addresses(1))
        assert f'[alerts]\nurl = "{receiver.url}"\nheartbeat_url = ' in (tmp_path / "joined/cairn.toml").read_text()
        assert SECRET not in store.log()


def test_a_receiver_that_keeps_failing_is_a_finding_and_then_gets_what_it_missed():
    with Receiver() as receiver:
        receiver.status = 503
        with Store("--alert-url", receiver.url, "--heartbeat-url", receiver.heartbeat_url, "--log", "debug") as store:
            store.cairn("worker", "set", "scrub", "--pause", "1h")
            wait_until("an alert is rejected", lambda: receiver.rejected)
            store.cairn("worker", "set", "scrub", "--resume")

            def mend():
                text = store.cairn("status").decode()
                assert f"to {receiver.address}: the response was 503" in text and SECRET not in text, text
                receiver.status = 200

            follow(store, "alerts_failing", by_hand=mend, says="check the receiver")
            missed = wait_until("the alert arrives", lambda: [it for it in receiver.alerts if it["state"] != "test"])[0]
            assert (missed["state"], kinds(missed)) == ("attention", ["worker_paused"])
            assert "next: `cairn worker set scrub --resume`" in missed["message"]
            assert SECRET not in store.log()


def report(event, seconds):
    print(f"{event}: {seconds:.0f} s")
    assert seconds < PROMISED_SECONDS


@pytest.mark.long
@pytest.mark.needs("mounts")
def test_a_dead_disk_and_its_recovery_arrive_also_across_restarts(tmp_path):
    with Receiver() as receiver, MountedDisks(tmp_path, 6) as disks:
        with Store("--volume", ",".join(map(str, disks.paths)), "--alert-url", receiver.url) as store:
            store.cairn("object", "put", "--create-bucket", "photos", "cat", "-", input=os.urandom(1 << 20))
            time.sleep(QUIET_SECONDS)
            assert not receiver.alerts
            disks.unmount(disks.paths[0])
            report("a dead disk", receiver.wait_for("degraded", "volume_down"))
            assert str(disks.paths[0]) in receiver.alerts[-1]["text"] and "volume" in receiver.alerts[-1]["next"]

            store.stop()
            store.start()
            time.sleep(QUIET_SECONDS)
            store.stop()
            disks.mount(disks.paths[0])
            store.start()
            report("its recovery by a restart", receiver.wait_for("healthy"))
            store.stop()
            store.start()
            time.sleep(QUIET_SECONDS)
            assert [alert["state"] for alert in receiver.alerts] == ["degraded", "healthy"]


def forget_the_start(receiver):
    """On a busy machine, a new cluster lacks volumes for long enough to send an alert."""
    time.sleep(QUIET_SECONDS)
    if receiver.alerts:
        receiver.wait_for("healthy")
    receiver.alerts.clear()


class Cluster:
    """Three servers with three volumes each, in the order in which they take turns. Each has its own variables."""

    def __init__(self, directory, stack, variables):
        addresses = free_addresses(3)
        self.root = server.Store(binary(), f"{directory}/server0/credentials.toml", Http(""))
        self.root.cli("secret", "new", secret := f"{directory}/secret")
        self.daemons = []
        for number, address in enumerate(addresses):
            data = f"{directory}/server{number}"
            volumes = [f"--volume={directory}/disk{number}{disk}=host{number}.{disk}" for disk in "abc"]
            self.daemons.append(Daemon(binary(), data, "server", "--data", data, "--listen", address, "--secret",
                                       secret, "--peers", ",".join(addresses), "--partitions", "2", "--swift-listen",
                                       "none", *volumes, environment=ENVIRONMENT | variables))
            stack.callback(self.daemons[-1].kill)
        for daemon in self.daemons:
            daemon.ready()
        self.root.wait_until_healthy()
        self.root.cli("object", "put", "--create-bucket", "photos", "cat", "-", data=os.urandom(1 << 20))
        ids = {node["address"]: int(node["id"]) for node in self.root.cli("cluster", "status")["nodes"]}
        self.daemons = [self.daemons[addresses.index(address)] for address in sorted(ids, key=ids.get)]

    def restart(self, daemon, **variables):
        daemon.stop()
        daemon.environment = daemon.environment | variables
        daemon.start(binary())
        daemon.ready()
        self.root.wait_until_healthy()


@pytest.mark.long
@pytest.mark.timeout(600)
def test_a_cluster_sends_a_dead_host_a_lost_majority_and_each_recovery_once(tmp_path):
    with Receiver() as receiver, contextlib.ExitStack() as stack:
        cluster = Cluster(tmp_path, stack, {"CAIRN_ALERT_URL": receiver.url})
        first, second, third = cluster.daemons
        forget_the_start(receiver)
        assert [row["outcome"] for row in cluster.root.cli("alert", "test")] == ["accepted", "not_set"] * 3
        wait_until("the tests arrive", lambda: len(receiver.alerts) >= 3)
        assert [alert["state"] for alert in receiver.alerts] == ["test"] * 3
        receiver.alerts.clear()

        first.kill()
        wait = time.monotonic()
        wait_until("an alert arrives", lambda: receiver.alerts)
        report("a dead host", time.monotonic() - wait)
        assert "node_silent" in kinds(receiver.alerts[-1])
        first.start(binary())
        report("its recovery", receiver.wait_for("healthy"))
        assert len(receiver.alerts) == 2, json.dumps(receiver.alerts, indent=1)

        second.kill()
        third.kill()
        report("a lost majority", receiver.wait_for("critical", "no_leader"))
        second.start(binary())
        third.start(binary())
        report("its recovery", receiver.wait_for("healthy"))
        print(*(alert["text"] for alert in receiver.alerts), sep="\n")
        findings = [sorted(kinds(alert)) for alert in receiver.alerts[2:]]
        assert len(findings) <= 3 and len(findings) == len(set(map(tuple, findings))), findings


@pytest.mark.long
@pytest.mark.timeout(600)
def test_one_node_that_reaches_the_receiver_is_enough_and_a_rolling_restart_repeats_nothing(tmp_path):
    with Receiver() as receiver, contextlib.ExitStack() as stack:
        # The receiver is the proxy of one server, and the others have one that refuses connections.
        variables = {"CAIRN_ALERT_URL": "http://receiver.test/", "http_proxy": free_addresses(1)[0], "no_proxy": "none",
                     "CAIRN_LOG": "info"}
        cluster = Cluster(tmp_path, stack, variables)
        first, second, third = cluster.daemons
        cluster.restart(second, CAIRN_ALERT_URL="")
        cluster.restart(third, http_proxy=receiver.address)
        forget_the_start(receiver)
        cluster.root.cli("worker", "set", "scrub", "--pause", "1h")
        report("a warning", receiver.wait_for("attention", "worker_paused"))

        for daemon in cluster.daemons:
            cluster.restart(daemon, CAIRN_ALERT_URL="http://receiver.test/", http_proxy=receiver.address)
        time.sleep(QUIET_SECONDS)
        assert len(receiver.alerts) == 1, json.dumps(receiver.alerts, indent=1)
        cluster.root.cli("worker", "set", "scrub", "--resume")
        report("its end, from another node", receiver.wait_for("healthy"))
        wait_until("the first node logs its alert", lambda: "sent an alert" in first.log())
