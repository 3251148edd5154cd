"""A client of every API, which repeats a request after SlowDown and after no other error."""

import base64
import contextlib
import hashlib
import random
import socket
import time
from collections.abc import Callable
from typing import Any, TypeVar
from urllib.parse import urlencode

import native
from botocore.auth import SigV4Auth  # type: ignore[import-untyped]
from botocore.awsrequest import AWSRequest  # type: ignore[import-untyped]
from botocore.credentials import Credentials  # type: ignore[import-untyped]

from support.console import SAME_ORIGIN, ConsoleSession
from support.signer import REGION, Request, Response
from support.store import Store, User
from support.waiting import expect

T = TypeVar("T")

PASSWORD = "a chosen password"
FORM = {"content-type": "application/x-www-form-urlencoded"}

# How long a client repeats a request.
PATIENCE_SECONDS = 600


def checksum(body: bytes) -> dict[str, str]:
    return {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()}


class Client:
    """A user who is logged in at every API. Threads share it."""

    def __init__(self, store: Store, name: str, role: str) -> None:
        self.store, self.name = store, name
        self.account = name.rpartition(":")[0]
        self.slow_downs = 0
        # Until this time, no response is read.
        self.reads_from = 0.0
        store.cairn("user", "create", "--create-account", name, "--role", role, "--key", PASSWORD)
        self.user = User(store, name, PASSWORD).with_new_key()
        cookies = ConsoleSession(store, name, "", PASSWORD).cookies
        self.cookie = "; ".join(f"{key}={value}" for key, value in cookies.items())
        self.swift_token = self.native_token = ""
        self.log_in()

    def log_in(self) -> None:
        """Renews the tokens, which expire."""
        login = {"x-auth-user": self.name, "x-auth-key": PASSWORD}
        self.swift_token = self.http("swift", "GET", "/auth/v1.0", headers=login).headers["x-auth-token"]
        reply = self.native("Users/Login", native.field(1, self.name) + native.field(2, PASSWORD))
        self.native_token = next(native.values(reply, 1)).decode()

    def repeat(self, attempt: Callable[[], T | None]) -> T:
        """`attempt` returns None after SlowDown."""
        deadline, pause = time.monotonic() + PATIENCE_SECONDS, 0.1
        while (result := attempt()) is None:
            self.slow_downs += 1
            expect(time.monotonic() < deadline, f"only SlowDown for {PATIENCE_SECONDS} s")
            time.sleep(random.uniform(0, pause))
            pause = min(2 * pause, 5)
        return result

    def send(self, build: Callable[[], Request], is_slow_down: Callable[[Response], bool], status: int = 0) -> Response:
        """Expects `status`, or else any success."""
        def attempt() -> Response | None:
            request = build()
            with request.open() as connection:
                # Both ends share the machine. Large buffers here would take the responses off the server's hands.
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 256 * 1024)
                with contextlib.suppress(ConnectionError):
                    connection.sendall(request.body)
                time.sleep(max(0, self.reads_from - time.monotonic()))
                response = Response(connection, request.method)
            if is_slow_down(response):
                return None
            expect(response.status == status if status else response.status < 300,
                   f"{request.method} {request.target[:100]}: {response}")
            return response

        return self.repeat(attempt)

    def http(self, listener: str, method: str, target: str, body: bytes = b"", headers: dict[str, Any] | None = None,
             status: int = 0) -> Response:
        return self.send(lambda: Request(self.store.ready[listener], None, method, target, body, headers),
                         lambda response: response.status == 503, status)

    def s3(self, method: str, target: str, body: bytes = b"", headers: dict[str, Any] | None = None,
           status: int = 0) -> Response:
        headers = {"x-amz-content-sha256": "UNSIGNED-PAYLOAD"} | (headers or {})
        # A slow copy reports its error after a status of 200.
        return self.send(lambda: self.user.request(method, target, body, headers),
                         lambda response: b"<Code>SlowDown</Code>" in response.body[:1000], status)

    def swift(self, method: str, target: str, body: bytes = b"", headers: dict[str, Any] | None = None) -> Response:
        return self.http("swift", method, target, body, {"x-auth-token": self.swift_token} | (headers or {}))

    def console(self, method: str, target: str, body: bytes = b"", status: int = 0) -> Response:
        return self.http("console", method, target, body, {"cookie": self.cookie} | SAME_ORIGIN | FORM, status)

    def query(self, service: str, **parameters: str) -> Response:
        """Calls IAM or STS."""
        version = {"iam": "2010-05-08", "sts": "2011-06-15"}[service]
        body = urlencode({"Version": version} | parameters).encode()

        def build() -> Request:
            signed = AWSRequest("POST", self.store.url + "/", FORM, body)
            SigV4Auth(Credentials(self.user.access_key, self.user.secret_key), service, REGION).add_auth(signed)
            return Request(self.store.url, None, "POST", "/", body, dict(signed.headers))

        return self.send(build, lambda response: b"<Code>Throttling</Code>" in response.body[:1000])

    def native(self, method: str, message: bytes) -> bytes:
        def attempt() -> bytes | None:
            reply = native.call(self.store.ready["address"], self.native_token, method, message)
            expect(reply.status == native.OK or reply.is_slow_down, f"{method}: {reply.headers}")
            return reply.message if reply.status == native.OK else None

        return self.repeat(attempt)
