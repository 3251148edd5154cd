"""A gateway behind the manual's HAProxy."""

import os
import signal
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from support.haproxy import load_balancer
from support.signer import Request
from support.temporary import TemporaryServer
from support.waiting import wait_until

ESTABLISHED = "01"
# Longer than a health check.
OLD = b"old" * 1000


def unread_uploads(url):
    """The TCP states of a listener's connections on which an upload has arrived, and was not read yet."""
    rows = [line.split()[1:5] for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    return [state for local, _, state, queues in rows
            if local.endswith(f":{urlsplit(url).port:04X}") and int(queues.split(":")[1], 16) > len(OLD)]


@pytest.mark.needs("haproxy")
def test_an_abandoned_upload_never_lands_over_a_newer_one(store, main, bucket, tmp_path):
    gateway = TemporaryServer(store.binary, ["--admin-listen", "127.0.0.1:0"])
    gateway.command = ["gateway", "--meta", store.ready["address"], "--secret", f"{store.data}/secret"]

    def put(url, body):
        return Request(url, None, "PUT", f"/{bucket}/lock", body).sign(main.access_key, main.secret_key)

    with gateway, load_balancer([gateway.ready["s3"]], tmp_path) as url:
        behind = gateway.ready["s3"]
        wait_until("the load balancer serves", lambda: put(url, b"first").send().status == 200)
        gateway.process.send_signal(signal.SIGSTOP)
        try:
            os.waitpid(gateway.process.pid, os.WUNTRACED)
            with put(url, OLD).open() as connection:
                connection.sendall(OLD)
                wait_until("the upload reaches the gateway", lambda: unread_uploads(behind))
            wait_until("the load balancer hangs up too", lambda: ESTABLISHED not in unread_uploads(behind), seconds=30)
            assert put(store.url, b"newer").send().status == 200
        finally:
            gateway.process.send_signal(signal.SIGCONT)
        wait_until("the upload is read or discarded", lambda: not unread_uploads(behind))
        # The gateway finishes its requests before it ends.
        assert gateway.stop() == 0
    assert main.read(bucket, "lock") == b"newer"
