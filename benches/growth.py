#!/usr/bin/env python3
"""Fills one bucket of `cairn server` with objects of 1 KiB through S3, and shows how the costs grow.

Use a release build. The data is stored in TMPDIR, which needs 2.2 kB for each object.
"""

import argparse
import hashlib
import hmac
import random
import shutil
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import traffic
from subject import UNSIGNED, Subject, allocated, positive, run, started

from support import waiting

OBJECT_BYTES = 1024
CLIENTS = 64
PARTS = "state", "log", "snapshots"


def puts(subject: Subject, paths: Iterable[str]) -> Iterator[traffic.Call]:
    """Signs with a cached key. `Subject.call` would take a third of the machine from the server."""
    signed = "host;x-amz-content-sha256;x-amz-date"
    for number, path in enumerate(paths):
        if number % 10_000 == 0:
            first = subject.sign("PUT", path, "UNSIGNED-PAYLOAD")
            lines = "".join(f"{name}:{first.headers[name]}\n" for name in signed.split(";"))
            authorization = first.headers["authorization"].removesuffix(first.signature)
        digest = hashlib.sha256(f"PUT\n{path}\n\n{lines}\n{signed}\nUNSIGNED-PAYLOAD".encode()).hexdigest()
        text = f"AWS4-HMAC-SHA256\n{first.time}\n{first.scope}\n{digest}"
        first.headers["authorization"] = authorization + hmac.digest(first.key, text.encode(), "sha256").hex()
        yield traffic.prepare("PUT", path, first.headers, random.randbytes(OBJECT_BYTES))


def peak_sizes(directory: Path, done: threading.Event) -> list[int]:
    """The bytes of the metadata directory at its largest, and those of its parts at that moment."""
    peak = [0]
    while True:
        peak = max(peak, [allocated(directory / part) for part in (".", *PARTS)])
        if done.wait(0.5):
            return peak


def written_bytes(subject: Subject) -> int:
    words = Path(f"/proc/{subject.server.daemon.process.pid}/io").read_text().split()
    return int(words[words.index("write_bytes:") + 1])


def fill(subject: Subject, paths: Iterable[str], total: int) -> None:
    """Stores the objects of one row, and prints the row. The bucket then has `total` objects."""
    daemon, done = subject.server.daemon, threading.Event()
    begun, cpu, own, written = time.monotonic(), daemon.cpu_seconds(), time.thread_time(), written_bytes(subject)
    with ThreadPoolExecutor(1) as pool:
        sizes = pool.submit(peak_sizes, subject.data / "meta", done)
        try:
            waits = subject.send(UNSIGNED, puts(subject, paths))
        finally:
            done.set()
    count = len(waits)
    cells = [
        f"{total:,}",
        f"{count / (time.monotonic() - begun):.0f}",
        f"{1000 * (daemon.cpu_seconds() - cpu) / count:.3f}",
        f"{1000 * (time.thread_time() - own) / count:.3f}",
        f"{max(waits):.2f}",
        f"{subject.megabytes()[0]}",
        f"{(written_bytes(subject) - written) / count / OBJECT_BYTES:.1f}",
        *(f"{size // total}" for size in sizes.result()),
    ]
    print(f"| {' | '.join(cells)} |", flush=True)


def timed(name: str, work: Callable[[], object]) -> None:
    begun = time.monotonic()
    work()
    print(f"{name}: {time.monotonic() - begun:.1f} s", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--objects", type=positive, default=1_000_000, help="for each row (%(default)s)")
    parser.add_argument("--rows", type=positive, default=10, help="(%(default)s)")
    parser.add_argument("--random-names", action="store_true", help="instead of ascending ones")
    options = parser.parse_args()
    # A start without the state store loads the whole snapshot.
    waiting.TIMEOUT_SECONDS = 1800
    with started(options.binary, CLIENTS) as subject:
        bucket, total = subject.new_bucket(UNSIGNED), options.objects * options.rows

        def path(number: int) -> str:
            return f"{bucket}/o/{number * 2654435761 % 2**32 if options.random_names else number:08}"

        titles = ["objects", "per second", "CPU ms", "client's", "slowest, s", "memory, MB", "written", "directory"]
        print(f"| {' | '.join([*titles, *PARTS])} |\n{'|---' * (len(titles) + len(PARTS))}|")
        for end in range(options.objects, total + 1, options.objects):
            fill(subject, map(path, range(end - options.objects, end)), end)
        subject.server.daemon.kill()
        timed("start after a kill", subject.start_again)
        subject.server.daemon.kill()
        shutil.rmtree(subject.data / "meta/state")
        timed("start without the state store", subject.start_again)
        timed("listing", lambda: subject.expect_listed(bucket, total))
        sample = [path(random.randrange(total)) for _ in range(10_000)]
        print(f"GET: {1000 * subject.cost(UNSIGNED, 'GET', sample, min_bytes=OBJECT_BYTES):.3f} CPU ms")


if __name__ == "__main__":
    run(main)
