"""A server of this tree's version that owns its directory, and the command line against that server."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Self

from support import waiting
from support.daemon import ANY_PORT, Daemon, log_errors

# In the environment, so that a flag can replace them.
FREE_PORTS = {name: ANY_PORT for name in ("CAIRN_LISTEN", "CAIRN_SWIFT_LISTEN", "CAIRN_S3_LISTEN")}

# For one call of a command that must succeed. The default of ten seconds would make every test a timed one.
CALL_TIMEOUT = "50s"


def in_memory() -> str | None:
    """Returns a tmpfs directory if it has enough free space. On some disks, deleting a store takes ten seconds.

    This is for scripts that are started directly. Tests use TMPDIR, which the runner chooses.
    """
    path = "/dev/shm"
    if os.access(path, os.W_OK) and shutil.disk_usage(path).free > 8 << 30:
        return path
    print(f"{path} has less than 8 GiB free, so the stores are in {tempfile.gettempdir()}", file=sys.stderr)
    return None


class TemporaryServer:
    """A `cairn server` in a temporary directory, with the defaults of a first start: EC42 over six volumes.

    Changes of `binary`, `command`, `options` and `environment` apply at the next start.
    """

    def __init__(self, binary: str, options: Iterable[str] = (), parent: str | None = None) -> None:
        self.binary = binary
        self.options = list(options)
        self.daemon: Daemon | None = None
        self.directory = tempfile.mkdtemp(prefix="cairn-clients-", dir=parent)
        self.data = os.path.join(self.directory, "data")
        self.log_file = Path(self.directory, "daemon.log")
        self.command = ["server", "--data", self.data]
        self.environment = {key: value for key, value in os.environ.items() if not key.startswith("CAIRN_")}

    def __enter__(self) -> Self:
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.exit_code = self.stop()
        self.final_log = self.log()
        shutil.rmtree(self.directory, ignore_errors=True)

    @property
    def process(self) -> subprocess.Popen[bytes]:
        assert self.daemon, "the server was never started"
        return self.daemon.process

    def start(self) -> None:
        """Returns once the server is ready. Each start uses new ports."""
        self.daemon = Daemon(self.binary, f"{self.directory}/daemon", *self.command, *self.options,
                             environment=FREE_PORTS | self.environment, directory=self.directory)
        # The pause is short, so that a test's first request closely follows the announcement.
        self.ready = self.daemon.ready(pause=0.002)

    def stop(self) -> int | None:
        """Stops the server, and returns its exit code. A server that hangs is killed."""
        if not self.daemon:
            return None
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.daemon.stop()
        return self.process.returncode

    def log(self) -> str:
        """The log of all starts."""
        return self.log_file.read_text(errors="replace") if self.log_file.exists() else ""

    def cairn(self, *arguments: object, code: int = 0, input: bytes = b"") -> bytes:
        """Runs the command line as the first operator. Returns stdout, or stderr if the expected `code` is not 0."""
        timeout = {} if code else {"CAIRN_TIMEOUT": CALL_TIMEOUT}
        done = subprocess.run([self.binary, *map(str, arguments)], input=input, capture_output=True,
                              env=timeout | self.environment | {"CAIRN_CREDENTIALS": self.ready["credentials"]},
                              timeout=waiting.TIMEOUT_SECONDS)
        assert done.returncode == code, f"{arguments}: {done.returncode}, {done.stderr!r}\n{log_errors(self.log())}"
        return done.stderr if code else done.stdout

    def json(self, *arguments: object, **more: Any) -> Any:
        """The one document of a command with `--json`."""
        return json.loads(self.cairn(*arguments, "--json", **more))

    def rows(self, *arguments: object) -> list[Any]:
        """The documents of a listing with `--json`."""
        return [json.loads(line) for line in self.cairn(*arguments, "--json").splitlines()]

    def faults(self) -> list[str]:
        """Returns the stopped server's panics, and its exit code if that is not 0."""
        panics = re.findall(r"(?m)^.*panicked.*\n?.*", self.final_log)[:20]
        return panics + ([f"the server exited with code {self.exit_code}"] if self.exit_code else [])


@contextlib.contextmanager
def tmpfs(path: Path, options: str) -> Iterator[Path]:
    """Mounts a file system that stands for a disk. Needs root."""
    path.mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", options, "none", path], check=True)
    try:
        yield path
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)
