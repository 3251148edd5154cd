"""A limit on CPU time, as a container has it."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

from support.waiting import expect

ROOT = Path("/sys/fs/cgroup")
PERIOD_MICROS = 100_000


@contextlib.contextmanager
def cpu_quota(pid: int, cores: float) -> Iterator[None]:
    """Keeps a process in a cgroup of its own during the block."""
    lines = [line.split(":", 2) for line in Path(f"/proc/{pid}/cgroup").read_text().splitlines()]
    groups = {controller: path.lstrip("/") for _, controllers, path in lines for controller in controllers.split(",")}
    name = f"cairn-endurance-{pid}"
    if "cpu" in groups:
        home = ROOT / "cpu" / groups["cpu"]
        limit = home / name / "cpu.cfs_quota_us"
    else:
        # In version 2, only the root can have both processes and limited children.
        home = ROOT / groups[""]
        limit = ROOT / name / "cpu.max"
    limit.parent.mkdir()
    try:
        expect(limit.exists(), f"a CPU quota needs the controller `cpu`: add it to {ROOT}/cgroup.subtree_control")
        limit.write_text(str(int(cores * PERIOD_MICROS)))
        limit.with_name("cgroup.procs").write_text(str(pid))
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            (home / "cgroup.procs").write_text(str(pid))
        limit.parent.rmdir()
