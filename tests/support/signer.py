"""Raw HTTP requests, for cases that no SDK sends. They are signed with SigV4 in the header."""

import datetime
import hashlib
import hmac
import http.client
import socket
import ssl
from typing import Any, Self
from urllib.parse import quote, unquote, urlsplit
from xml.etree import ElementTree

REGION = "us-east-1"


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


class Response:
    """The next final response on a connection: `status`, `headers` (names in any case) and `body`."""

    def __init__(self, connection: socket.socket, method: str = "GET") -> None:
        with http.client.HTTPResponse(connection, method=method) as response:
            response.begin()
            self.status, self.headers, self.body = response.status, response.headers, response.read()

    def texts(self, name: str) -> list[str]:
        """The texts of all elements with this name."""
        return [element.text or "" for element in ElementTree.fromstring(self.body).iterfind(f".//{{*}}{name}")]

    def text(self, name: str) -> str | None:
        return next(iter(self.texts(name)), None)

    @property
    def error(self) -> tuple[int, str | None]:
        """The status and the code of the error, if the body has one."""
        return self.status, self.text("Code") if b"<Error" in self.body else None

    def __repr__(self) -> str:
        return f"Response({self.status}, {self.body[:600]!r})"


class Request:
    """A request whose `target`, `headers` (names in lower case) and `body` can be changed after it was signed.

    The target is sent as it is given. A header with the value None is left out.
    """

    def __init__(self, url: str, certificate: str | None, method: str, target: str, body: bytes | str = b"",
                 headers: dict[str, Any] | None = None) -> None:
        self.url, self.certificate = urlsplit(url), certificate
        self.method, self.target = method, target
        self.body = body.encode() if isinstance(body, str) else body
        self.headers: dict[str, Any] = {"host": self.url.netloc}
        self.headers |= {name.lower(): value for name, value in (headers or {}).items()}

    def sign(self, access_key: str, secret_key: str, at: datetime.datetime | None = None, region: str = REGION,
             service: str = "s3") -> Self:
        """Signs all current headers. `x-amz-content-sha256` defaults to the hash of the body."""
        self.time = (at or datetime.datetime.now(datetime.UTC)).strftime("%Y%m%dT%H%M%SZ")
        self.scope = f"{self.time[:8]}/{region}/{service}/aws4_request"
        self.key = f"AWS4{secret_key}".encode()
        for part in self.scope.split("/"):
            self.key = hmac.digest(self.key, part.encode(), "sha256")
        self.headers.setdefault("x-amz-date", self.time)
        payload = self.headers.setdefault("x-amz-content-sha256", sha256(self.body)) or sha256(self.body)
        path, _, query = self.target.partition("?")
        pairs = sorted([quote(unquote(half), safe="") for half in pair.partition("=")[::2]]
                       for pair in query.split("&") if pair)
        names = sorted(name for name, value in self.headers.items() if value is not None)
        lines = "".join(f"{name}:{' '.join(str(self.headers[name]).split())}\n" for name in names)
        canonical = "\n".join([self.method, path, "&".join(map("=".join, pairs)), lines, ";".join(names), payload])
        self.headers["authorization"] = (
            f"AWS4-HMAC-SHA256 Credential={access_key}/{self.scope}, SignedHeaders={';'.join(names)}, "
            f"Signature={self._signed('', sha256(canonical.encode()))}")
        return self

    def _signed(self, kind: str, *lines: str) -> str:
        text = "\n".join([f"AWS4-HMAC-SHA256{kind}", self.time, self.scope, *lines])
        self.signature = hmac.digest(self.key, text.encode(), "sha256").hex()
        return self.signature

    def sign_chunk(self, digest: str) -> str:
        """The signature of the next chunk, given the SHA-256 of its data in hexadecimal."""
        return self._signed("-PAYLOAD", self.signature, sha256(b""), digest)

    def sign_trailer(self, lines: bytes) -> str:
        """The signature of the trailers, each as `name:value` and a line feed."""
        return self._signed("-TRAILER", self.signature, sha256(lines))

    def head(self) -> bytes:
        length = {} if "transfer-encoding" in self.headers else {"content-length": len(self.body)}
        lines = [f"{name}: {value}\r\n" for name, value in (length | self.headers).items() if value is not None]
        return f"{self.method} {self.target} HTTP/1.1\r\n{''.join(lines)}\r\n".encode()

    def open(self) -> socket.socket:
        """Sends only the request head, and returns the socket. `Response(socket)` reads the response."""
        connection = socket.create_connection((self.url.hostname, self.url.port or 80), timeout=120)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.url.scheme == "https":
            context = ssl.create_default_context(cafile=self.certificate)
            connection = context.wrap_socket(connection, server_hostname=self.url.hostname)
        connection.sendall(self.head())
        return connection

    def send(self) -> Response:
        with self.open() as connection:
            try:
                connection.sendall(self.body)
            except (ConnectionError, ssl.SSLEOFError):
                # The server rejected the request before it read the body.
                pass
            return Response(connection, self.method)
