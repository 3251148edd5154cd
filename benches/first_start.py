#!/usr/bin/env python3
"""Measures the first start and stop of Cairn and MinIO: their time, and their calls of fsync and fdatasync.

Needs `eval "$(tests/run --tools minio strace)"`. TMPDIR chooses the disk. The times are from runs without strace.
"""

import argparse
import contextlib
import os
import re
import secrets
import signal
import statistics
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from subject import positive, run

from support import minio, waiting
from support.daemon import ANY_PORT, ENVIRONMENT, free_addresses
from support.http import Http
from support.waiting import expect, wait_until

SECRET = secrets.token_hex(20)
# With -D, the store is the child process, and strace runs beside it.
STRACE = ["strace", "-D", "-f", "--seccomp-bpf", "-y", "-ttt", "-e", "trace=fsync,fdatasync", "-o"]


@dataclass
class Launch:
    command: list[str]
    environment: dict[str, str]
    is_ready: Callable[[], bool]


@dataclass
class Times:
    """Seconds since 1970, as strace prints them."""

    began: float
    ready: float
    stopped: float


@dataclass
class Syncs:
    """The path of each sync."""

    until_ready: list[str]
    until_stopped: list[str]


def launch_cairn(binary: str, root: Path) -> Launch:
    command = [binary, "server", "--data", f"{root}/data", "--listen", ANY_PORT, "--json"]
    command += ["--swift-listen", "none", "--cdn-listen", "none"]
    environment = ENVIRONMENT | {"CAIRN_S3_ACCESS_KEY": "bench", "CAIRN_S3_SECRET_KEY": SECRET}
    return Launch(command, environment, lambda: (root / "out").read_text().endswith("\n"))


def launch_minio(root: Path) -> Launch:
    [address] = free_addresses(1)

    def is_ready() -> bool:
        with contextlib.suppress(ConnectionError):
            return Http(f"http://{address}").ask("GET", "/minio/health/cluster").status == 200
        return False

    command = [os.environ["CAIRN_TEST_MINIO"], "server", "--address", address, f"{root}/data"]
    return Launch(command, minio.environment(root, "bench", SECRET), is_ready)


def start_and_stop(launch: Launch, root: Path, wrapper: list[str]) -> Times:
    began = time.time()
    with (
        (root / "out").open("wb") as out,
        (root / "log").open("wb") as log,
        subprocess.Popen(wrapper + launch.command, env=launch.environment, stdout=out, stderr=log) as process,
    ):
        try:
            wait_until("the store is ready", lambda: process.poll() is not None or launch.is_ready(), pause=0.005)
            ready = time.time()
            expect(process.poll() is None, f"the store has ended: {(root / 'log').read_text()[-2000:]}")
            process.send_signal(signal.SIGTERM)
            process.wait(waiting.TIMEOUT_SECONDS)
            return Times(began, ready, time.time())
        finally:
            process.kill()


def measure_times(launch: Callable[[Path], Launch]) -> Times:
    with tempfile.TemporaryDirectory(prefix="cairn-bench-") as scratch:
        return start_and_stop(launch(Path(scratch)), Path(scratch), [])


def count_syncs(launch: Callable[[Path], Launch]) -> Syncs:
    with tempfile.TemporaryDirectory(prefix="cairn-bench-") as scratch:
        root = Path(scratch).resolve()
        times = start_and_stop(launch(root), root, [*STRACE, f"{root}/trace"])
        trace = (root / "trace").read_text().replace(str(root), ".")
    calls = re.findall(r"([\d.]+) f(?:data)?sync\(\d+<([^>]*)>", trace)
    expect(calls, "strace has seen no sync")
    return Syncs([path for at, path in calls if float(at) <= times.ready], [path for _, path in calls])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath)
    parser.add_argument("--rounds", type=positive, default=7, help="starts of each kind (7)")
    parser.add_argument("--paths", action="store_true", help="also count Cairn's syncs until ready by path")
    options = parser.parse_args()
    expect("CAIRN_TEST_MINIO" in os.environ, 'MinIO is missing: run `eval "$(tests/run --tools minio)"` first')
    stores: dict[str, Callable[[Path], Launch]] = {
        "Cairn": partial(launch_cairn, options.binary),
        "MinIO": launch_minio,
    }
    times: dict[str, list[Times]] = {name: [] for name in stores}
    syncs: dict[str, list[Syncs]] = {name: [] for name in stores}
    for _ in range(options.rounds):
        for name, launch in stores.items():
            times[name].append(measure_times(launch))
            syncs[name].append(count_syncs(launch))

    print("| store | start, s | stop, s | syncs until ready | most | syncs until stopped |\n" + "|---" * 6 + "|")
    for name in stores:
        start = statistics.median(one.ready - one.began for one in times[name])
        stop = statistics.median(one.stopped - one.ready for one in times[name])
        ready = [len(one.until_ready) for one in syncs[name]]
        stopped = statistics.median_high(len(one.until_stopped) for one in syncs[name])
        print(f"| {name} | {start:.2f} | {stop:.2f} | {statistics.median_high(ready)} | {max(ready)} | {stopped} |")
    if options.paths:
        paths = (re.sub(r"(?<=keyspaces/).*|(?<=log/).*|\d+", "*", path) for path in syncs["Cairn"][-1].until_ready)
        for path, count in Counter(paths).most_common():
            print(f"{count:6} {path}")


if __name__ == "__main__":
    run(main)
