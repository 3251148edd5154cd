"""What this machine has for the tests: cores, idle time and a place for their stores."""

import contextlib
import math
import os
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from runner.installing import find_program, succeeds

GIB = 1 << 30

# Cairn warns of a disk that is 85 % full, and re-encodes nothing beyond 90 %. Tests would notice both.
MAX_USED_SHARE = 0.8


def quota() -> float:
    """The cores that this process's container may use."""
    try:
        micros, period = Path("/sys/fs/cgroup/cpu.max").read_text().split()
        return int(micros) / int(period)
    except (OSError, ValueError):
        return math.inf


def cores() -> int:
    """The cores that this process may use. `taskset` and a container's quota both count."""
    return math.ceil(min(len(os.sched_getaffinity(0)), quota()))


def idle_seconds() -> float:
    """The time so far in which this process's cores had nothing to do, or only work of a lower priority."""
    if quota() < len(os.sched_getaffinity(0)):
        # /proc/stat describes the host.
        statistics = dict(line.split() for line in Path("/sys/fs/cgroup/cpu.stat").read_text().splitlines())
        return quota() * time.monotonic() - int(statistics["usage_usec"]) / 1e6
    names = {f"cpu{number}" for number in os.sched_getaffinity(0)}
    total = 0
    for name, *ticks in map(str.split, Path("/proc/stat").read_text().splitlines()):
        if name in names:
            _, nice, _, idle, *_ = map(int, ticks)
            total += idle + (nice if os.nice(0) <= 0 else 0)
    return total / os.sysconf("SC_CLK_TCK")


class IdleMeter:
    """Measures how many cores have been idle since its creation."""

    def __init__(self) -> None:
        self.since, self.idle_before = time.monotonic(), idle_seconds()

    def seconds(self) -> float:
        return time.monotonic() - self.since

    def idle_cores(self) -> float:
        return (idle_seconds() - self.idle_before) / self.seconds()


def why_unsuitable(directory: str, free_gib: int) -> str | None:
    if not os.access(directory, os.W_OK):
        return "is not writable"
    if os.statvfs(directory).f_flag & os.ST_NOEXEC:
        return "is mounted with noexec"
    usage = shutil.disk_usage(directory)
    if usage.free < free_gib * GIB:
        return f"has less than {free_gib} GiB free"
    share = usage.used / (usage.used + usage.free)
    return f"is {share:.0%} full" if share > MAX_USED_SHARE else None


def scratch_parent(free_gib: int) -> str:
    """A place for the stores, in memory if possible: no other program can then delay their syncs."""
    parent = "/dev/shm"
    if memory_fault := why_unsuitable(parent, free_gib):
        parent = tempfile.gettempdir()
        if disk_fault := why_unsuitable(parent, free_gib):
            sys.exit(f"error: /dev/shm {memory_fault}, and {parent} {disk_fault}: set TMPDIR to a directory on a disk "
                     f"with {free_gib} GiB free that is at most {MAX_USED_SHARE:.0%} full")
        print(f"/dev/shm {memory_fault}, so the tests keep their stores in {parent}, which is slower")
    return parent


@contextlib.contextmanager
def scratch_directory(free_gib: int) -> Iterator[Path]:
    parent = scratch_parent(free_gib)
    with tempfile.TemporaryDirectory(prefix="cairn-", dir=parent, ignore_cleanup_errors=True) as directory:
        # Some tests run a program as another user.
        os.chmod(directory, 0o755)
        yield Path(directory)


def unmount_below(directory: Path) -> None:
    """A test that was killed leaves its mounts. A frozen one would keep its daemons from ending."""
    points = [line.split()[1] for line in Path("/proc/self/mounts").read_text().splitlines()]
    for point in reversed(points):
        if point.startswith(f"{directory}/"):
            succeeds(find_program("fsfreeze") or "fsfreeze", "--unfreeze", point)
            succeeds("umount", "--lazy", point)
