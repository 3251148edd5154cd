#!/usr/bin/env python3
"""Measures re-encoding: its CPU time, its extra space, its effect on clients, and the error of its plan.

One server with six volumes alternates between two redundancy goals. The floor is a GET of the same objects through S3
before a conversion, and a PUT after it. Use a release build and an idle machine. TMPDIR needs four times --mib.
"""

import argparse
import os
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from subject import UNSIGNED, Subject, positive, run, started

LARGE, PROBE, SMALL = 16 << 20, 256 << 10, 4 << 10

# How long replaced chunks stay, in seconds. The extra space grows with it.
GRACE = 3


def convert(subject: Subject, disks: int) -> Any:
    """Sets a goal, waits until it is met, and returns its plan."""
    plan = subject.server.cli("redundancy", "set", f"--disk-failures={disks}", "--force", "--yes")
    subject.server.cli("redundancy", "show", "--wait", "200s")
    return plan


def settled_bytes(subject: Subject) -> int:
    """The bytes of all chunks, once the replaced ones are deleted."""
    before = -1
    while (now := subject.chunk_bytes()) != before:
        before = now
        time.sleep(GRACE + 2)
    return now


def print_plan(name: str, plan: Any, rewritten: int, stored: int) -> None:
    errors = plan["bytes_to_rewrite"] / rewritten - 1, plan["stored_after"] / stored - 1
    print(f"{name}: the plan is off by {errors[0]:+.1%} in rewritten bytes, and by {errors[1]:+.1%} in space")


def cpu_time(subject: Subject, paths: list[str], rounds: int) -> None:
    body, gigabytes = os.urandom(LARGE), len(paths) * LARGE / 1e9

    def cost(work: Callable[[], object]) -> float:
        return subject.spent(lambda: (work(), settled_bytes(subject))) / gigabytes

    subject.server.cli("worker", "set", "reencode", "--rate", "100GB")
    for turn in range(rounds):
        get = subject.cost(UNSIGNED, "GET", paths, min_bytes=LARGE) * 1e9 / LARGE
        reencode = cost(partial(convert, subject, 1 + turn % 2))
        put = cost(partial(subject.cost, UNSIGNED, "PUT", paths, body))
        print(f"CPU s/GB: re-encoding {reencode:.2f}, GET {get:.2f}, PUT {put:.2f}, ratio {reencode / (get + put):.2f}")
    subject.server.cli("worker", "set", "reencode", "--rate", "default")


def probe(subject: Subject, path: str, name: str, goes_on: Callable[[], bool]) -> int:
    """Prints the latencies of one client, and returns the peak of the chunks' bytes."""
    body, peak = os.urandom(PROBE), 0
    times: dict[str, list[float]] = {"PUT": [], "GET": []}
    while goes_on():
        for method, taken in times.items():
            taken += subject.send(UNSIGNED, [subject.call(UNSIGNED, method, path, body * (method == "PUT"))])
        if len(times["GET"]) % 20 == 0:
            peak = max(peak, subject.chunk_bytes())
        time.sleep(0.02)
    for method, taken in times.items():
        cuts = statistics.quantiles(taken, n=100)
        print(f"{name}: {method} of 256 KiB takes {cuts[49] * 1e3:.1f} ms, at the 99th percentile {cuts[98] * 1e3:.1f}")
    return peak


def beside_a_client(subject: Subject, data_bytes: int, disks: int) -> None:
    path, before, end = f"{subject.new_bucket(UNSIGNED)}/probe", subject.chunk_bytes(), time.monotonic() + 15
    of_probe = probe(subject, path, "idle", lambda: time.monotonic() < end) - before
    with ThreadPoolExecutor(1) as pool:
        began, converting = time.monotonic(), pool.submit(convert, subject, disks)
        peak = probe(subject, path, "re-encoding", lambda: not converting.done()) - of_probe
    seconds, plan, after = time.monotonic() - began, converting.result(), settled_bytes(subject)
    print(f"at the default rate: {seconds:.0f} s, planned {plan['seconds']} s")
    print(f"chunks: {before / 1e6:.0f} MB before, {peak / 1e6:.0f} MB at the peak, {after / 1e6:.0f} MB after")
    print_plan("large objects", plan, data_bytes, after)


def small_objects(subject: Subject, count: int) -> None:
    bucket = subject.new_bucket(UNSIGNED)
    subject.fill(UNSIGNED, (f"{bucket}/{number}" for number in range(count)), SMALL)
    subject.wait_for_packs()
    began, cpu = time.monotonic(), subject.server.daemon.cpu_seconds()
    plan = convert(subject, 1)
    seconds, cpu = time.monotonic() - began, subject.server.daemon.cpu_seconds() - cpu
    print(f"objects of 4 KiB: {count / seconds:.0f} a second, {cpu / count * 1000:.3f} CPU s per 1000")
    print_plan("small objects", plan, count * SMALL, settled_bytes(subject))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--mib", type=positive, default=1024, help="the data in objects of 16 MiB (1024)")
    parser.add_argument("--objects", type=positive, default=50_000, help="objects of 4 KiB (50000)")
    parser.add_argument("--rounds", type=positive, default=3, help="conversions for the CPU time (3)")
    options = parser.parse_args()
    settings = {"delete_grace": f"{GRACE}s", "pack_grace": f"{GRACE}s", "pack_after": "2s"}
    with started(options.binary, 4, **settings) as subject:
        bucket = subject.new_bucket(UNSIGNED)
        paths = [f"{bucket}/{number}" for number in range(max(1, (options.mib << 20) // LARGE))]
        subject.fill(UNSIGNED, paths, LARGE)
        cpu_time(subject, paths, options.rounds)
        beside_a_client(subject, len(paths) * LARGE, 1 + options.rounds % 2)
    with started(options.binary, 32, **settings) as subject:
        small_objects(subject, options.objects)


if __name__ == "__main__":
    run(main)
