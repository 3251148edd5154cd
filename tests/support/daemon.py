"""Runs a daemon of any release."""

import contextlib
import json
import os
import socket
import subprocess
import time
from pathlib import Path
from typing import Any, Self

from support import waiting
from support.waiting import Failed, wait_until

ANY_PORT = "127.0.0.1:0"

# The caller's settings could name a store of their own.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("CAIRN_")}
# In the environment, so that a flag can replace them.
ENVIRONMENT |= {"CAIRN_S3_LISTEN": ANY_PORT, "CAIRN_CONSOLE_LISTEN": ANY_PORT}

_held_ports: list[socket.socket] = []


def free_ports(count: int) -> list[int]:
    """Ports that belong to this process until it ends, each held by a socket that is bound and does not listen.

    Linux gives such a port neither to a listener on port 0 nor to an outgoing connection, and refuses connections to
    it. A server that is given the port can still listen there, if it sets SO_REUSEADDR too.
    """
    holders = [socket.socket() for _ in range(count)]
    for holder in holders:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
    _held_ports.extend(holders)
    return [holder.getsockname()[1] for holder in holders]


def free_addresses(count: int) -> list[str]:
    return [f"127.0.0.1:{port}" for port in free_ports(count)]


def cpu_seconds(pid: int) -> float:
    # Linux's id of a process's CPU clock, as clock_getcpuclockid(3) makes it. /proc counts only ticks of 10 ms.
    return time.clock_gettime(~pid << 3 | 2)


class Daemon:
    """A daemon that logs to `name`.log. It is stopped at the end of a `with` block."""

    def __init__(self, binary: str, name: str, *arguments: str, environment: dict[str, str] = ENVIRONMENT,
                 directory: str | None = None) -> None:
        self.name = name
        self.arguments = arguments
        self.environment = environment
        self.directory = directory
        self.start(binary)

    def start(self, binary: str) -> None:
        with open(f"{self.name}.out", "wb") as out, open(f"{self.name}.log", "ab") as log:
            self.log_start = log.tell()
            command = [binary, *self.arguments, "--json"]
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=log,
                                            env=self.environment, cwd=self.directory)

    def log(self) -> str:
        """The log since the last start."""
        return Path(f"{self.name}.log").read_bytes()[self.log_start :].decode(errors="replace")

    def announced(self) -> dict[str, Any] | None:
        """The line that the daemon prints when it serves, if it has done so. It must run."""
        if self.process.poll() is not None:
            raise Failed(f"{self.name} has ended: {self.log()[-8000:]}")
        line = Path(f"{self.name}.out").read_text()
        return json.loads(line) if line.endswith("\n") else None

    def ready(self, pause: float = 0.05) -> dict[str, Any]:
        return wait_until(f"{self.name} serves", self.announced, pause)

    def cpu_seconds(self) -> float:
        return cpu_seconds(self.process.pid)

    def replace(self, binary: str) -> None:
        self.stop()
        self.start(binary)

    def stop(self) -> None:
        self.process.terminate()
        try:
            self.process.wait(waiting.TIMEOUT_SECONDS)
        finally:
            self.kill()

    def kill(self) -> None:
        """Also prints the daemon's panics, so that the runner does not take their effect for a mere timeout."""
        self.process.kill()
        self.process.wait()
        with contextlib.suppress(FileNotFoundError):
            for line in self.log().splitlines():
                if "panicked at" in line:
                    print(f"{self.name}: {line}")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()


def log_errors(log: str) -> str:
    """The last warnings, errors and failed requests of a server's log."""
    return "\n".join(line for line in log.splitlines() if " INFO " not in line or " status=5" in line)[-4000:]
