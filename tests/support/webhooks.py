"""Webhooks on 127.0.0.1, which sort the events that they get by bucket."""

import contextlib
import hmac
import json
import ssl
import threading
import time
from collections import defaultdict
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from support.store import make_certificates
from support.waiting import wait_until

SECRET, TARGET = "the secret of the webhooks", "/events?token=not-for-the-log"
ALL = ["s3:ObjectCreated:*", "s3:ObjectRemoved:*", "s3:LifecycleExpiration:*"]

# In place of a status: closes the connection without a response.
HANG_UP = 0


class Inbox:
    """The messages about one bucket, and the status that they get."""

    def __init__(self) -> None:
        self.status, self.tests, self.delay_seconds = 200, 0, 0.0
        self.statuses: list[int] = []
        self.records: list[dict[str, Any]] = []
        self.states: list[tuple[int, int, int]] = []
        self.hangs_until: threading.Event | None = None

    def receive(self, message: dict[str, Any]) -> int:
        self.statuses.append(status := self.status)
        if message.get("Event") == "storage.container.state":
            self.states.append((status, message["Objects"], message["Bytes"]))
        time.sleep(self.delay_seconds)
        if self.hangs_until:
            self.hangs_until.wait(120)
        if status == 200:
            self.tests += message.get("Event") == "s3:TestEvent"
            self.records += [record for record in message.get("Records", []) if record not in self.records]
        return status

    def wait_for(self, *events: str) -> None:
        wait_until(f"the events {events} arrive", lambda: len(self.records) >= len(events))
        arrived = [f"{one['eventName']} {one['s3']['object']['key']}" for one in self.records]
        assert arrived == list(events), arrived

    def fails_with(self, status: int) -> None:
        self.status = status
        wait_until(f"a message gets the status {status}", lambda: status in self.statuses)


INBOXES: dict[str, Inbox] = defaultdict(Inbox)


class Webhook(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        assert self.headers["x-cairn-signature"] == "sha256=" + hmac.digest(SECRET.encode(), body, "sha256").hex()
        assert self.path == TARGET
        message = json.loads(body)
        assert isinstance(self.server, Server)
        bucket = message.get("Bucket") or message["Records"][0]["s3"]["bucket"]["name"]
        status = INBOXES[self.server.inbox_prefix + bucket].receive(message)
        # Every second response closes the connection without announcing it.
        self.close_connection = status == HANG_UP or hasattr(self, "answered")
        self.answered = True
        if status != HANG_UP:
            self.wfile.write(f"HTTP/1.1 {status} -\r\nLocation: {TARGET}\r\nContent-Length: 2\r\n\r\nok".encode())


class Server(ThreadingHTTPServer):
    request_queue_size = 64
    inbox_prefix = ""


@contextlib.contextmanager
def webhook(name: str, certificates: Path | None = None, account: str = "main",
            inbox_prefix: str = "") -> Iterator[str]:
    """Runs a webhook, and yields its section of the configuration file."""
    with Server(("127.0.0.1", 0), Webhook) as server:
        server.inbox_prefix = inbox_prefix
        if certificates:
            make_certificates(certificates)
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificates / "server.pem", certificates / "server.key")
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.1], daemon=True).start()
        url = f"{'https' if certificates else 'http'}://127.0.0.1:{server.server_port}{TARGET}"
        yield f'[[s3.webhook]]\nname = "{name}"\nurl = "{url}"\nsecret = "{SECRET}"\naccounts = ["{account}"]\n'
        server.shutdown()


def notify(s3: Any, bucket: str, name: str = "plain", skip: bool = False, **more: Any) -> Inbox:
    inbox, rules = INBOXES[bucket], [{"Id": "rule", "QueueArn": f"arn:cairn:sqs:::{name}", "Events": ALL} | more]
    s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={"QueueConfigurations": rules},
                                             SkipDestinationValidation=skip)
    assert s3.get_bucket_notification_configuration(Bucket=bucket)["QueueConfigurations"] == rules
    return inbox
