"""Unsigned HTTP requests, and the login of Swift."""

import contextlib
import http.client
import urllib.parse
from dataclasses import dataclass
from typing import NamedTuple

from support import waiting
from support.waiting import expect

Headers = dict[str, str]


class Reply(NamedTuple):
    status: int
    headers: Headers
    body: bytes


@dataclass
class Http:
    """A listener of a daemon."""

    url: str

    def connect(self) -> contextlib.closing[http.client.HTTPConnection]:
        address = urllib.parse.urlsplit(self.url).netloc
        return contextlib.closing(http.client.HTTPConnection(address, timeout=waiting.TIMEOUT_SECONDS))

    def ask(self, method: str, path: str, headers: Headers | None = None, body: bytes | None = None) -> Reply:
        with self.connect() as connection:
            connection.request(method, urllib.parse.quote(path, safe="/?=&%,:"), body, headers or {})
            answer = connection.getresponse()
            return Reply(answer.status, {k.lower(): v for k, v in answer.getheaders()}, answer.read())

    def ok(
        self, method: str, path: str, headers: Headers | None = None, body: bytes | None = None
    ) -> tuple[Headers, bytes]:
        reply = self.ask(method, path, headers, body)
        expect(reply.status < 300, f"{method} {path}: {reply.status} {reply.body[:300]!r}")
        return reply.headers, reply.body

    def login(self, user: str, key: str) -> Headers:
        headers, _ = self.ok("GET", "/auth/v1.0", {"X-Auth-User": user, "X-Auth-Key": key})
        return {"X-Auth-Token": headers["x-auth-token"]}
