"""Looks for stalls under the load of real clients, on model hard disks. Needs root.

A round has each kind of phase once, in an order that the seed decides, and ends with a quiet spell. The first round
always runs whole. A seed repeats the phases, but not their timing. Several runs can share a machine.
"""

import argparse
import contextlib
import os
import random
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from judge import Judge
from monitor import Monitor
from phases import FAULTS, LOADS, Phase, mass_deletion, quiet, read_all
from workload import Workload

from support.hard_disk_store import HardDiskStore
from support.temporary import in_memory
from support.waiting import Failed, expect

# The servers, and the transfer memory of each in MiB. A burst of large transfers needs more, so some get SlowDown.
SHAPES = {"server": (1, 1024), "cluster": (3, 512)}
PHASES = {phase.__name__: phase for phase in LOADS + FAULTS}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run --long endurance", description=__doc__)
    parser.add_argument("--binary", default=os.environ.get("CAIRN_TEST_BIN"),
                        help="a release build (default: $CAIRN_TEST_BIN)")
    parser.add_argument("--shape", choices=SHAPES, default="server",
                        help="one server (the default), or three behind HAProxy")
    parser.add_argument("--minutes", type=float, default=30, help="0 runs one round (default: 30)")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), help="(default: random)")
    parser.add_argument("--phases", nargs="+", choices=PHASES, default=list(PHASES), metavar="PHASE",
                        help=f"only some of: {', '.join(PHASES)}")
    parser.add_argument("--keep-going", action="store_true", help="continue after a phase with a violation")
    options = parser.parse_args()
    if not options.binary or not os.access(options.binary, os.X_OK):
        parser.error("--binary or CAIRN_TEST_BIN must name a release build of cairn")
    return options


def schedule(phases: list[Phase], rng: random.Random, deadline: float) -> Iterator[Phase]:
    # The first round sets the bound on memory, and the allocator keeps each phase's peak. Deletions reach theirs only
    # once the other phases have stored objects.
    yield from sorted(rng.sample(phases, len(phases)), key=lambda phase: phase is mass_deletion)
    yield quiet
    while time.monotonic() < deadline:
        for phase in rng.sample(phases, len(phases)):
            if time.monotonic() < deadline:
                yield phase
        yield quiet
    yield read_all


def endure(options: argparse.Namespace, directory: Path, stack: contextlib.ExitStack) -> None:
    hosts, transfer_mib = SHAPES[options.shape]
    store = HardDiskStore(stack, os.path.abspath(options.binary), directory, hosts,
                          "--transfer-memory", f"{transfer_mib}MiB", "--delete-grace", "5s", "--pack-grace", "5s")
    load = Workload(store, options.seed)
    judge = Judge(load, Monitor(store, directory / "status.log"), transfer_mib)
    began = time.monotonic()
    phases = [PHASES[name] for name in options.phases]
    for number, phase in enumerate(schedule(phases, random.Random(options.seed), began + 60 * options.minutes)):
        print(f"{time.strftime('%T', time.gmtime())} minute {(time.monotonic() - began) / 60:.1f}: {phase.__name__}")
        # How many numbers a phase draws depends on timing, which must not affect the next phases.
        load.rng.seed(f"{options.seed} {number}")
        with judge.phase(has_fault=phase in FAULTS):
            phase(load, judge)
        expect(options.keep_going or not judge.violations, f"violations in the phase {phase.__name__}")
        store.disks.trim()
    print(f"CPU time: servers {store.cpu_seconds():.0f} s, clients {time.process_time():.0f} s")
    for server in store.servers:
        server.stop()
        judge.require(server.process.returncode == 0, f"{server.name} ended with {server.process.returncode}")
    expect(not judge.violations, f"{judge.violations} violations")


def main() -> None:
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # On the machine's own disk, the syncs of other programs would be a fault that the judge does not know of.
    parent = os.environ.get("TMPDIR") or in_memory()
    directory = Path(tempfile.mkdtemp(prefix=f"cairn-endurance-{options.shape}-", dir=parent))
    run = f"--shape {options.shape} --seed {options.seed} --minutes {options.minutes:g}"
    print(f"{run}; logs and metadata are in {directory}")
    try:
        with contextlib.ExitStack() as stack:
            endure(options, directory, stack)
    except (Failed, KeyboardInterrupt) as failure:
        sys.exit(f"FAILED with {run}: {str(failure) or 'interrupted'}\nlogs and metadata are kept in {directory}")
    shutil.rmtree(directory)
    print(f"passed with {run}")


if __name__ == "__main__":
    main()
