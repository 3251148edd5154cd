"""A receiver of alerts and heartbeats on 127.0.0.1."""

import json
import threading
import time
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Self

from support.waiting import wait_until

# Every secret part of the URLs contains this word.
SECRET = "not-for-the-log"


class Receiver(ThreadingHTTPServer):
    """Keeps the requests that it accepts. It responds with `status`, which a test may change."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.url = f"http://user-{SECRET}:pass%2F{SECRET}@{self.address}/alerts/{SECRET}?token={SECRET}"
        self.heartbeat_url = f"http://{self.address}/ping/{SECRET}"
        self.status = 200
        self.rejected: list[dict[str, Any]] = []
        self.alerts: list[dict[str, Any]] = []
        self.heartbeats = 0
        # Of the last alert.
        self.target, self.headers = "", Message()

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=[0.1], daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def wait_for(self, state: str, kind: str | None = None, seconds: float | None = None) -> float:
        """Waits until the last alert has this state and this finding. Returns the seconds that it took."""
        def has_arrived() -> bool:
            return any(last["state"] == state and kind in [None, *kinds(last)] for last in self.alerts[-1:])

        start = time.monotonic()
        try:
            wait_until(f"the receiver learns of the state {state} and the finding {kind}", has_arrived, seconds=seconds)
        except AssertionError as failure:
            failure.add_note("\n".join(alert["text"] for alert in self.alerts))
            raise
        return time.monotonic() - start


def kinds(alert: dict[str, Any]) -> list[str]:
    return [finding["kind"] for finding in alert["findings"]]


class Handler(BaseHTTPRequestHandler):
    server: Receiver

    def do_GET(self) -> None:
        self.server.heartbeats += self.respond()

    def do_POST(self) -> None:
        alert = json.loads(self.rfile.read(int(self.headers["content-length"])))
        self.server.target, self.server.headers = self.path, self.headers
        (self.server.alerts if self.respond() else self.server.rejected).append(alert)

    def respond(self) -> bool:
        """Like many servers, quotes the path in the response."""
        self.send_response(status := self.server.status, self.path)
        self.send_header("content-length", str(len(self.path)))
        self.end_headers()
        self.wfile.write(self.path.encode())
        return status == 200

    def log_message(self, *_: object) -> None:
        pass
