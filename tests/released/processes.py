"""Daemons of any release on free ports of 127.0.0.1, and their clients."""

import contextlib
import http.client
import json
import os
import socket
import subprocess
import time
import urllib.parse
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple, Self, TypeVar

T = TypeVar("T")
Headers = dict[str, str]

ANY_PORT = "127.0.0.1:0"

# The longest wait, in seconds.
PATIENCE = 120

# The caller's settings could name a store of their own.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("CAIRN_")}
# No flags, because the first release has none for these.
ENVIRONMENT |= {"CAIRN_S3_LISTEN": ANY_PORT, "CAIRN_CONSOLE_LISTEN": ANY_PORT}


class Failed(Exception):
    """An expectation does not hold."""


def expect(holds: object, otherwise: str) -> None:
    if not holds:
        raise Failed(otherwise)


def eventually(event: str, look: Callable[[], T | None], pause: float = 0.05) -> T:
    """The first true value that `look` returns."""
    end = time.monotonic() + PATIENCE
    while not (seen := look()):
        expect(time.monotonic() < end, f"not within {PATIENCE} s: {event}")
        time.sleep(pause)
    return seen


def free_addresses(count: int) -> list[str]:
    with contextlib.ExitStack() as stack:
        bound = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [f"127.0.0.1:{listener.getsockname()[1]}" for listener in bound]


def cpu_seconds(pid: int) -> float:
    # Linux's id of a process's CPU clock, as clock_getcpuclockid(3) makes it. /proc counts only ticks of 10 ms.
    return time.clock_gettime(~pid << 3 | 2)


class Daemon:
    """A daemon that logs to `name`.log. It is stopped at the end of a `with` block."""

    def __init__(self, binary: str, name: str, *arguments: str) -> None:
        self.name, self.arguments = name, arguments
        self.start(binary)

    def start(self, binary: str) -> None:
        with open(f"{self.name}.out", "wb") as out, open(f"{self.name}.log", "ab") as log:
            self.log_start = log.tell()
            command = [binary, *self.arguments, "--json"]
            self.process = subprocess.Popen(command, stdout=out, stderr=log, env=ENVIRONMENT)

    def log(self) -> str:
        """The log since the last start."""
        return Path(f"{self.name}.log").read_bytes()[self.log_start :].decode(errors="replace")

    def announced(self) -> dict[str, Any] | None:
        """The line that the daemon prints when it serves, if it has done so. It must run."""
        if self.process.poll() is not None:
            raise Failed(f"{self.name} has ended: {self.log()[-1000:]}")
        line = Path(f"{self.name}.out").read_text()
        return json.loads(line) if line.endswith("\n") else None

    def ready(self) -> dict[str, Any]:
        return eventually(f"{self.name} serves", self.announced)

    def cpu_seconds(self) -> float:
        return cpu_seconds(self.process.pid)

    def replace(self, binary: str) -> None:
        self.stop()
        self.start(binary)

    def stop(self) -> None:
        self.process.terminate()
        try:
            self.process.wait(PATIENCE)
        finally:
            self.kill()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()


class Reply(NamedTuple):
    status: int
    headers: Headers
    body: bytes


@dataclass
class Http:
    """A listener of a daemon."""

    url: str

    def connect(self) -> contextlib.closing[http.client.HTTPConnection]:
        return contextlib.closing(http.client.HTTPConnection(urllib.parse.urlsplit(self.url).netloc, timeout=PATIENCE))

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


@dataclass
class Store:
    """A store, used through one binary's command line and one gateway."""

    binary: str
    credentials: str
    swift: Http

    def run(self, *arguments: str, data: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        env = {**ENVIRONMENT, "CAIRN_CREDENTIALS": self.credentials}
        return subprocess.run([self.binary, *arguments], input=data, capture_output=True, env=env, timeout=2 * PATIENCE)

    def cli(self, *arguments: str, data: bytes = b"") -> Any:
        """The document of a command that must work; a list, unless there is exactly one."""
        done = self.run(*arguments, "--json", data=data)
        expect(not done.returncode, f"cairn {' '.join(arguments)}: {(done.stderr or done.stdout).decode()[:600]}")
        documents = [json.loads(line) for line in done.stdout.splitlines()]
        return documents[0] if len(documents) == 1 else documents

    def wait_until_healthy(self) -> None:
        self.cli("cluster", "status", "--wait", f"{PATIENCE}s")


def start_server(binary: str, data: str, *options: str) -> Daemon:
    listen = [word for name in ("", "swift-", "cdn-") for word in (f"--{name}listen", ANY_PORT)]
    return Daemon(binary, data, "server", "--data", data, *listen, *options)


class Server(Store):
    """A healthy `cairn server`. It is stopped at the end of a `with` block."""

    def __init__(self, binary: str, data: str, *options: str) -> None:
        with contextlib.ExitStack() as on_failure:
            self.daemon = on_failure.enter_context(start_server(binary, data, *options))
            ready = self.daemon.ready()
            super().__init__(binary, ready["credentials"], Http(ready["swift"]))
            self.wait_until_healthy()
            on_failure.pop_all()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.daemon.stop()
