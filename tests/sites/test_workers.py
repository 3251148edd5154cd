"""An operator pauses and throttles the workers that run in gateways."""

import http.server
import os
import pathlib
import threading
import time

import pytest

from support.sites import BUCKET, two_sites
from support.store import MIB, Store
from support.waiting import eventually_true

pytestmark = pytest.mark.long


class Webhook(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        self.server.bodies.append(self.rfile.read(int(self.headers["content-length"])))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture(scope="module")
def webhook():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Webhook) as server:
        server.bodies = []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture(scope="module")
def store(webhook):
    settings = (f"[[s3.webhook]]\nname = 'hook'\nurl = 'http://127.0.0.1:{webhook.server_port}/'\n"
                "secret_file = 'key'\naccounts = ['main']\n")
    server = Store("--lifecycle-day", "1s", settings=settings)
    file = pathlib.Path(server.directory, "key")
    file.touch(0o600)
    file.write_text("a-secret-of-some-length")
    with server:
        yield server
    assert not server.faults()


def listed(store, name):
    return next(row for row in store.rows("worker", "list") if row["worker"] == name)


def paused_workers(store):
    warnings = store.json("cluster", "health", "--wait", "60s")["warnings"]
    return [warning["worker"] for warning in warnings if warning["kind"] == "worker_paused"]


def check_controls(store, worker, rate, total, done):
    """`worker` is paused, with `total` units of work waiting, of which `done()` returns the finished ones."""
    store.cairn("worker", "set", worker, "--rate", rate)
    assert paused_workers(store) == [worker]
    time.sleep(3)
    assert done() == 0

    began = time.monotonic()
    store.cairn("worker", "set", worker, "--resume")
    eventually_true(lambda: done() >= 3 * rate, 60)
    assert done() <= rate * (time.monotonic() - began + 1) < total
    eventually_true(lambda: 0 < listed(store, worker)["per_second"] <= 2 * rate and listed(store, worker)["busy"], 60)

    store.cairn("worker", "set", worker, "--pause", "1h")
    eventually_true(lambda: not listed(store, worker)["busy"], 10)
    stopped_at = done()
    time.sleep(3)
    assert done() == stopped_at < total

    store.cairn("worker", "set", worker, "--resume", "--rate", "default")
    eventually_true(lambda: done() >= total, 40)
    assert paused_workers(store) == []


def test_settings_that_cannot_apply_are_rejected(store):
    units = [listed(store, name)["unit"] for name in ("lifecycle", "notifications", "replication")]
    assert units == ["actions", "events", "bytes"]
    assert b"has no period" in store.cairn("worker", "set", "lifecycle", "--period", "1h", code=2)
    assert b"100 kB/s" in store.cairn("worker", "set", "replication", "--rate", "1kB", code=2)
    assert b"starts by itself" in store.cairn("worker", "run", "notifications", code=2)


def test_lifecycle_is_paused_and_throttled(store):
    main = store.user()
    bucket = main.bucket()
    for number in range(120):
        main.s3.put_object(Bucket=bucket, Key=str(number))
    store.cairn("worker", "set", "lifecycle", "--pause", "1h")
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
    main.s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    check_controls(store, "lifecycle", 3, 120, lambda: 120 - len(main.keys(bucket)))


def test_notifications_are_paused_and_throttled(store, webhook):
    main = store.user()
    bucket = main.bucket()
    rule = {"QueueArn": "arn:cairn:sqs:::hook", "Events": ["s3:ObjectCreated:*"]}
    main.s3.put_bucket_notification_configuration(
        Bucket=bucket, NotificationConfiguration={"QueueConfigurations": [rule]})
    store.cairn("worker", "set", "notifications", "--pause", "1h")
    webhook.bodies.clear()
    for number in range(120):
        main.s3.put_object(Bucket=bucket, Key=str(number))
    check_controls(store, "notifications", 3, 120, lambda: len(webhook.bodies))
    assert len(webhook.bodies) == len(set(webhook.bodies)) == 120


def test_paused_lifecycle_jobs_delay_no_event(store, webhook):
    main = store.user()
    store.cairn("worker", "set", "lifecycle", "--pause", "1h")
    rules = {"Rules": [{"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}]}
    for _ in range(40):
        main.s3.put_bucket_lifecycle_configuration(Bucket=main.bucket(), LifecycleConfiguration=rules)
    bucket = main.bucket()
    rule = {"QueueArn": "arn:cairn:sqs:::hook", "Events": ["s3:ObjectCreated:*"]}
    main.s3.put_bucket_notification_configuration(
        Bucket=bucket, NotificationConfiguration={"QueueConfigurations": [rule]})
    main.s3.put_object(Bucket=bucket, Key="behind-the-rules")
    eventually_true(lambda: b"behind-the-rules" in webhook.bodies[-1], 20)
    store.cairn("worker", "set", "lifecycle", "--resume")


def test_replication_is_paused_and_throttled_within_one_object():
    with two_sites() as (a, b):
        a.mirror_to(b)
        a.cairn("worker", "set", "replication", "--pause", "1h", "--rate", "500kB")
        a.put("first", os.urandom(3_000_000))
        assert a.replication("status")["state"] == "paused" and paused_workers(a) == ["replication"]
        assert b"cairn worker set replication --resume" in a.cairn("replication", "status", BUCKET)
        time.sleep(3)
        assert not b.versions()

        a.cairn("worker", "set", "replication", "--resume")
        eventually_true(lambda: listed(a, "replication")["per_second"] > 10_000, 60)
        began = time.monotonic()
        a.catch_up()
        assert time.monotonic() - began > 3

        a.put("second", os.urandom(30 * MIB))
        time.sleep(2)
        assert listed(a, "replication")["busy"]
        a.cairn("worker", "set", "replication", "--pause", "1h")
        eventually_true(lambda: not listed(a, "replication")["busy"], 10)
        assert len(b.versions()) == 1
        a.cairn("worker", "set", "replication", "--resume", "--rate", "0")
        a.catch_up()
        assert a.contents() == b.contents()
