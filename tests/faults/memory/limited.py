"""A server whose memory a cgroup limits, as in a container."""

import contextlib
import os
import re
from collections.abc import Iterator
from pathlib import Path

from support.store import Store
from support.waiting import expect

ROOT = Path("/sys/fs/cgroup")


@contextlib.contextmanager
def memory_cgroup(limit_bytes: int) -> Iterator[Path]:
    """A new cgroup without swap. It must be empty at the end of the block."""
    lines = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    own = next((path.lstrip("/") for _, controllers, path in lines if controllers == "memory"), None)
    name = f"cairn-memory-{os.getpid()}"
    if own is not None:
        group, limit, swap = ROOT / "memory" / own / name, "memory.limit_in_bytes", "memory.swappiness"
    else:
        # In version 2, only the root can have both processes and limited children.
        group, limit, swap = ROOT / name, "memory.max", "memory.swap.max"
    group.mkdir()
    try:
        expect((group / limit).exists(), f"add the controller `memory` to {ROOT}/cgroup.subtree_control")
        (group / limit).write_text(str(limit_bytes))
        if (group / swap).exists():
            (group / swap).write_text("0")
        yield group
    finally:
        group.rmdir()


class LimitedStore(Store):
    """A store with the default settings that starts in a cgroup."""

    def __init__(self, group: Path) -> None:
        super().__init__()
        self.group = group
        del self.environment["CAIRN_PARTITIONS"]

    def start(self) -> None:
        binary, command = self.binary, self.command
        self.binary = "sh"
        self.command = ["-c", 'echo $$ > "$0" && exec "$@"', str(self.group / "cgroup.procs"), binary, *command]
        try:
            super().start()
        finally:
            self.binary, self.command = binary, command

    def anonymous_mib(self) -> int:
        """The resident memory that the kernel cannot take back; 0 if the server has ended."""
        with contextlib.suppress(OSError):
            if found := re.search(r"RssAnon:\s*(\d+)", Path(f"/proc/{self.process.pid}/status").read_text()):
                return int(found[1]) // 1024
        return 0
