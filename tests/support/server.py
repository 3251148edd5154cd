"""A store of any release, in directories that the caller owns."""

import contextlib
import json
import subprocess
from dataclasses import dataclass
from typing import Any, Self

from support import waiting
from support.daemon import ANY_PORT, ENVIRONMENT, Daemon
from support.http import Http
from support.waiting import expect


@dataclass
class Store:
    """A store, used through one binary's command line and one gateway."""

    binary: str
    credentials: str
    swift: Http

    def run(self, *arguments: str, data: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        env = {**ENVIRONMENT, "CAIRN_CREDENTIALS": self.credentials}
        return subprocess.run([self.binary, *arguments], input=data, capture_output=True, env=env,
                              timeout=2 * waiting.TIMEOUT_SECONDS)

    def cli(self, *arguments: str, data: bytes = b"") -> Any:
        """The document of a command that must work; a list, unless there is exactly one."""
        done = self.run(*arguments, "--json", data=data)
        expect(not done.returncode, f"cairn {' '.join(arguments)}: {(done.stderr or done.stdout).decode()[:600]}")
        documents = [json.loads(line) for line in done.stdout.splitlines()]
        return documents[0] if len(documents) == 1 else documents

    def wait_until_healthy(self) -> None:
        self.cli("cluster", "status", "--wait", f"{waiting.TIMEOUT_SECONDS}s")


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


class StartedServer(Server):
    """A healthy server that the caller has started with arguments of its own."""

    def __init__(self, binary: str, daemon: Daemon) -> None:
        self.daemon = daemon
        ready = daemon.ready()
        Store.__init__(self, binary, ready["credentials"], Http(ready.get("swift") or ""))
        self.wait_until_healthy()
