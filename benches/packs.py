#!/usr/bin/env python3
"""Measures `cairn server` with many small objects. Use release builds. The data is stored in TMPDIR."""

import argparse
import itertools
import os
import statistics
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from subject import SWIFT, Subject, allocated, positive, run, started

# An idle partition truncates its log within this many seconds.
IDLE_SECONDS = 20


def space(binary: str, kib: int, objects: int) -> None:
    """bytes on all disks for each byte stored"""
    with started(binary, 32, pack_after="5s") as subject:
        bucket, stored = subject.new_bucket(), objects * kib << 10
        subject.fill(SWIFT, (f"{bucket}/object-{n:08}" for n in range(objects)), kib << 10)
        print(f"after the last response: {allocated(subject.data) / stored:.3f}")
        subject.wait_for_packs()
        time.sleep(IDLE_SECONDS)
        print(f"at rest: {allocated(subject.data) / stored:.3f}, chunks alone: {subject.chunk_bytes() / stored:.3f}")


def until(end: float, bucket: str) -> Iterator[str]:
    return (f"{bucket}/{n}" for n in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count()))


def mixed_turn(subject: Subject, content: bytes, seconds: int) -> tuple[list[float], list[float]]:
    bucket, end = subject.new_bucket(), time.monotonic() + seconds
    large = (subject.call(SWIFT, "PUT", f"{path}-large", content) for path in until(end, bucket))
    with ThreadPoolExecutor(1) as pool:
        uploads = pool.submit(subject.send, SWIFT, large, 1)
        return subject.fill(SWIFT, until(end, bucket), 4096), uploads.result()


def mixed(binaries: list[str], rounds: int, seconds: int) -> None:
    """uploads of 64 MiB concurrent with 32 writers of 4 KiB, in one container"""
    content = os.urandom(64 << 20)
    print(f"| binary | small per s | median, ms | 99 %, ms | large: median, s | longest, s |\n{'|---' * 6}|")
    for binary in binaries * rounds:
        with started(binary, 32) as subject:
            small, large = map(sorted, mixed_turn(subject, content, seconds))
        waits = f"{1000 * statistics.median(small):.0f} | {1000 * small[len(small) * 99 // 100]:.0f}"
        uploads = f"{statistics.median(large):.2f} | {large[-1]:.2f}"
        print(f"| {binary} | {len(small) / seconds:.0f} | {waits} | {uploads} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    benches = parser.add_subparsers(required=True, metavar="BENCH")

    def add(bench: Callable[..., None], **defaults: int) -> argparse.ArgumentParser:
        subparser = benches.add_parser(bench.__name__, help=bench.__doc__)
        subparser.set_defaults(bench=bench)
        for name, default in defaults.items():
            subparser.add_argument(f"--{name}", type=positive, default=default, help="(%(default)s)")
        return subparser

    add(space, kib=4, objects=80_000).add_argument("binary")
    add(mixed, rounds=3, seconds=6).add_argument("binaries", nargs="+")
    options = vars(parser.parse_args())
    options.pop("bench")(**options)


if __name__ == "__main__":
    run(main)
