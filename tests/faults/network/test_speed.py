"""The verdict on speed names each planted cause, in `cairn top` and in the console, and none on a healthy store.

If CAIRN_TEST_PAGES names a directory, the console's page of each case is saved there.
"""

import contextlib
import html
import json
import os
import re
import shutil
import subprocess
import threading
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pytest
import requests
from namespaces import Network
from servers import BUCKET, MIB, Cluster

from support.bridge import address
from support.signer import Request
from support.waiting import wait_until

# Small objects are stored in the metadata, so their uploads wait for no volume.
BODY = os.urandom(MIB)
DETECTION_SECONDS = 40
HEALTHY_SECONDS = 20


@dataclass
class Caller:
    user: str
    key: str
    secret: str

    def send(self, host, method, name, body=b""):
        request = Request(f"http://{address(host)}:9000", None, method, f"/{BUCKET}/{name}", body)
        return request.sign(self.key, self.secret).send()


class ObservedCluster(Cluster):
    """Has consoles, and a volume at node2.b that can be slowed down."""

    last_top = ""

    def variables(self, host):
        return [
            f"CAIRN_CONSOLE_LISTEN={address(host)}:9001",
            f"LD_PRELOAD={self.scratch}/slow_disk.so",
            f"SLOW_DIRECTORY={self.scratch}/node2b",
        ]

    def wait_until_leaders_are_spread(self):
        """No case depends on the leaders."""

    def run(self, line):
        done = self.cairn(line)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def new_caller(self, name):
        caller = Caller(f"default:{name}", f"{name.upper()}ACCESSKEY", f"secret-key-of-{name}")
        self.run(f"user create {caller.user} --role admin")
        self.run(f"key create {caller.user} --access-key {caller.key} --secret-key {caller.secret}")
        return caller

    def top(self):
        self.last_top = self.run("top --json")
        return json.loads(self.last_top)

    def activity_page(self, case):
        """The text of the page that an operator sees."""
        operator = tomllib.loads((self.scratch / "node1/credentials.toml").read_text())
        console = f"http://{address(1)}:9001"
        with requests.Session() as session:
            session.trust_env = False
            session.headers["Sec-Fetch-Site"] = "same-origin"
            form = {"user": operator["user"], "key": operator["key"]}
            login = session.post(f"{console}/login", form, allow_redirects=False, timeout=60)
            assert login.status_code == 303, login.text
            page = session.get(f"{console}/activity", allow_redirects=False, timeout=60)
        if directory := os.environ.get("CAIRN_TEST_PAGES"):
            Path(directory).mkdir(parents=True, exist_ok=True)
            Path(directory, f"activity-{case}.html").write_bytes(page.content)
        assert page.status_code == 200, page.text
        return html.unescape(re.sub(r"<[^>]*>", "", page.text))


@pytest.fixture
def cluster(tmp_path):
    source = Path(__file__).with_name("slow_disk.c")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", tmp_path / "slow_disk.so", source], check=True)
    with contextlib.ExitStack() as stack:
        cluster = ObservedCluster(Network(3, stack), tmp_path, stack)
        yield cluster
        # Pytest shows this after a failure.
        print("the last output of `cairn top --json`:", re.sub(r"\n *", "", cluster.last_top))
    for volume in tmp_path.glob("node?[abc]"):
        shutil.rmtree(volume)


@contextlib.contextmanager
def uploads(caller, connections, pause=0, statuses=(200,)):
    """Keeps uploading through the first two hosts."""
    stop = threading.Event()

    def upload(number):
        while not stop.is_set():
            response = caller.send(1 + number % 2, "PUT", f"{caller.key}-{number}", BODY)
            assert response.status in statuses, response.body
            stop.wait(pause)

    with ThreadPoolExecutor(connections) as pool:
        clients = [pool.submit(upload, number) for number in range(connections)]
        try:
            yield
        finally:
            stop.set()
        for client in clients:
            client.result()


@contextlib.contextmanager
def light_load(cluster):
    """At most 3 MiB/s, for which the verdict has no cause."""

    def is_counted():
        return any(row["key"] == caller.key for row in cluster.top()["activity"]["tables"]["callers"])

    caller = cluster.new_caller("web")
    with uploads(caller, connections=3, pause=1):
        wait_until("the light load is counted", is_counted, 0.5, DETECTION_SECONDS)
        assert cluster.top()["speed"]["causes"] == []
        yield


def expect_cause(cluster, case, kind, words):
    """Waits until the first cause is of this kind. `words` must be a phrase, since the page's tables have all names."""

    def is_named():
        speed = cluster.top()["speed"]
        return speed["causes"] and speed["causes"][0]["kind"] == kind and words in speed["advice"]["verdict"]

    wait_until(f"the verdict says {words!r}", is_named, 1, DETECTION_SECONDS)
    assert words in cluster.activity_page(case)


def expect_no_cause(cluster):
    end = time.monotonic() + HEALTHY_SECONDS
    while time.monotonic() < end:
        assert cluster.top()["speed"]["causes"] == []
        time.sleep(1)


def test_an_idle_store_has_no_cause(cluster):
    expect_no_cause(cluster)
    wait_until("the store is idle", lambda: cluster.top()["speed"]["is_idle"], 1, DETECTION_SECONDS)
    assert "No requests" in cluster.activity_page("idle")


@pytest.mark.parametrize("keys", [1, 4])
def test_a_healthy_busy_store_has_no_cause(cluster, keys):
    callers = [cluster.new_caller(f"app{number}") for number in range(keys)]
    with contextlib.ExitStack() as stack:
        for caller in callers:
            stack.enter_context(uploads(caller, connections=8 // keys, pause=0.02))
        expect_no_cause(cluster)
        assert "No cause of slowness was found" in cluster.activity_page(f"busy-{keys}")


def test_a_greedy_key_is_named(cluster):
    caller = cluster.new_caller("etl")
    with light_load(cluster), uploads(caller, connections=32):
        expect_cause(cluster, "greedy-key", "greedy_caller", f"{caller.key} of {caller.user} slows down other clients")


def test_a_slow_disk_is_named(cluster):
    if b"INTERP" not in subprocess.check_output(["readelf", "--program-headers", cluster.binary]):
        pytest.skip("LD_PRELOAD cannot slow down the disk of a static binary: set CAIRN_TEST_BIN to a dynamic one")
    with light_load(cluster):
        (cluster.scratch / "node2b.slow").touch()
        expect_cause(cluster, "slow-disk", "slow_disk", "(node2.b) is slow")


def test_a_slow_link_is_named(cluster):
    with light_load(cluster), cluster.network.throttled(3, "10mbit"):
        expect_cause(cluster, "slow-link", "slow_link", "link of node3 is slow")


def test_a_slow_client_is_named(cluster):
    assert cluster.top()["speed"]["causes"] == []
    with ThreadPoolExecutor(1) as pool:
        upload = pool.submit(cluster.put_slowly, 1, "film", BODY, 12)
        expect_cause(cluster, "slow-client", "slow_client", f"client at {address(100)} is slow")
        assert upload.result().status == 200


@pytest.mark.parametrize(("limit", "value"), [("requests", "2"), ("bytes", "500KB")])
def test_a_rate_limit_is_named(cluster, limit, value):
    caller = cluster.new_caller("backup")
    cluster.run(f"iam limit {caller.user} --{limit} {value}")
    with light_load(cluster), uploads(caller, connections=2, pause=0.05, statuses=(200, 503)):
        expect_cause(cluster, f"limit-{limit}", "rate_limit", f"{caller.key} of {caller.user} has reached a rate limit")


def test_a_rebuild_is_named(cluster):
    # Each volume gets about 30 MiB, so the rebuild lasts about half a minute.
    for number in range(90):
        assert cluster.put(1, str(number), 2 * BODY).status == 200
    cluster.run("worker set repair --rate 600KB")
    with uploads(cluster.new_caller("web"), connections=1, pause=1):
        wait_until("the first uploads have left the window",
                   lambda: cluster.top()["activity"]["tables"]["total"]["received_bytes"] < 30 * MIB, 1)
        assert cluster.top()["speed"]["causes"] == []
        cluster.run("volume rebuild 1 --force --no-wait")
        expect_cause(cluster, "rebuild", "background_work", "rebuild of lost chunks competes with requests")
