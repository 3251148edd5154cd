#!/usr/bin/env python3
"""Compares Cairn with MinIO on six model hard disks: cold GETs and PUTs of 16 clients, and the rebuild of a disk.

The disks are a model (tests/support/hard_disk.c), and the floors are calculated from it. Each store is one server with
erasure coding 4+2 on new disks. Cairn's metadata is in memory, except for 4 KiB, and always has its copies on the
data disks. Every byte that is read is compared, and any failed request ends the run. The stores run one after the
other. Each sample is printed to standard error, and the table has the medians.

In `rebuild-clients`, four clients read cold ranges of 256 KiB and two store objects of that size. hard_disk_rigs.py
says how the stores are set up, and how `--files` ages the disks.

Use a release build and an idle machine, and first run `eval "$(tests/run --tools minio)"`. Needs root, and 8 GB of
memory for the disks.
"""

import argparse
import contextlib
import itertools
import math
import os
import random
import statistics
import sys
import tempfile
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import traffic
from contenders import BUCKET, DISKS, Contender
from hard_disk_rigs import PLANTED_BYTES, CairnRig, MinioRig, Rig
from subject import positive, run

from support.hard_disks import DISK_BYTES, FILE_SYSTEMS, FLUSH_NS, MB_PER_SECOND, SEEK_NS, HardDisks
from support.recording import KIB, MIB, POOL, Body
from support.temporary import in_memory
from support.waiting import expect, wait_until

CLIENTS = 16
DATA_CHUNKS = 4

# For each of `--seconds`, a row stores at most so many bytes to read or rebuild. This bounds the disks' memory.
BYTES_PER_SECOND = 384 * MIB

# The clients beside a rebuild. Each pauses after every request, so that the rebuild gets most of the disks' time.
READERS, WRITERS, PAUSE_SECONDS, REQUEST_BYTES = 4, 2, 0.1, 256 * KIB

SEEK, FLUSH = SEEK_NS / 1e9, FLUSH_NS / 1e9
# A file system writes the data, its journal, and the journal's commit record.
COMMIT = 3 * SEEK + 2 * FLUSH

RANDOM = random.Random()
Objects = dict[str, Body]


class Row(NamedTuple):
    title: str
    kind: str
    size: int
    clients: int = CLIENTS


ROWS = {
    "put-256k": Row("PUTs of 256 KiB a second", "put", 256 * KIB),
    "put-256k-1": Row("the same with one client", "put", 256 * KIB, clients=1),
    "put-1m": Row("PUTs of 1 MiB a second", "put", MIB),
    "get-1m": Row("cold GETs of 1 MiB a second", "get", MIB),
    "get-4m": Row("cold GETs of 4 MiB a second", "get", 4 * MIB),
    "get-32m": Row("cold GETs of 32 MiB a second", "get", 32 * MIB),
    "put-4k": Row("PUTs of 4 KiB a second, metadata on a data disk", "small", 4 * KIB),
    "put-4k-1": Row("the same with one client", "small", 4 * KIB, clients=1),
    "rebuild": Row("rebuild of objects of 32 MiB, MB/s", "rebuild", 32 * MIB),
    "rebuild-clients": Row("the same with clients", "rebuild", 32 * MIB),
}

# Rows that share one store, because planting files takes long.
GROUPS = [("put-256k-1", "put-256k", "put-1m", "get-1m", "get-4m", "get-32m"), ("put-4k-1", "put-4k"),
          ("rebuild", "rebuild-clients")]


def floor(row: Row) -> float:
    """The rate that the model allows, in the row's unit."""
    chunk_bytes = row.size / DATA_CHUNKS
    transfer = chunk_bytes / (MB_PER_SECOND * 1e6)
    # One half of the clients shares a commit, while the other half waits for the next.
    sharing = max(row.clients // 2, 1)
    return {
        # One seek for each data chunk.
        "get": DISKS / (DATA_CHUNKS * (SEEK + transfer)),
        # On each disk, one sync for the chunk, and then one for the copy of the metadata.
        "put": 1 / (2 * (SEEK + FLUSH) / row.clients + transfer),
        # One write to a log on one disk.
        "small": 1 / ((SEEK + FLUSH) / sharing + DATA_CHUNKS * transfer),
        # The new disk commits one chunk after another.
        "rebuild": chunk_bytes / 1e6 / (COMMIT + transfer),
    }[row.kind]


class Sample(NamedTuple):
    rate: float
    # For each request or rebuilt object, summed over the disks.
    seeks: float
    # Per cent of the time, for the busiest disk.
    disk_busy: float
    # The server's, for 1,000 requests or rebuilt objects.
    cpu_seconds: float
    # Per cent of all cores, with the client and the model. Near 100, the disks were not the limit.
    machine_busy: float
    # Per cent of one core.
    client_busy: float


@dataclass
class Result:
    """Of one row and one store."""

    samples: list[Sample] = field(default_factory=list)
    # The seconds of each request beside a rebuild, by method.
    waits: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))

    def median(self) -> Sample:
        return Sample(*map(statistics.median, zip(*self.samples, strict=True)))

    def all_waits(self) -> list[float]:
        return [wait for waits in self.waits.values() for wait in waits]


def idle_seconds() -> float:
    """Summed over the cores, with the time in which they waited for disks."""
    words = Path("/proc/stat").read_text().split(maxsplit=6)
    return (int(words[4]) + int(words[5])) / os.sysconf("SC_CLK_TCK")


class Meter:
    """Measures from its creation."""

    def __init__(self, rig: Rig) -> None:
        self.rig, self.began = rig, time.monotonic()
        self.seeks = rig.disks.total("seeks")
        self.busy_ns: list[int] = [disk.shared.busy_ns for disk in rig.disks.all]
        self.cpu, self.own_cpu, self.idle = rig.store.cpu_seconds(), time.process_time(), idle_seconds()

    def sample(self, count: int, units_each: float = 1) -> Sample:
        seconds, disks = time.monotonic() - self.began, self.rig.disks
        busy_ns = max(disk.shared.busy_ns - before for disk, before in zip(disks.all, self.busy_ns, strict=True))
        return Sample(
            rate=count * units_each / seconds,
            seeks=(disks.total("seeks") - self.seeks) / count,
            disk_busy=100 * busy_ns / 1e9 / seconds,
            cpu_seconds=1000 * (self.rig.store.cpu_seconds() - self.cpu) / count,
            machine_busy=100 - 100 * (idle_seconds() - self.idle) / seconds / (os.cpu_count() or 1),
            client_busy=100 * (time.process_time() - self.own_cpu) / seconds,
        )


def puts(store: Contender, size: int, written: Objects) -> Iterator[traffic.Call]:
    """Endless PUTs of new objects, which are added to `written`."""
    while True:
        path, body = f"{BUCKET}/{RANDOM.randbytes(16).hex()}", Body.choose(RANDOM, size)
        written[path] = body
        yield store.call("PUT", path, body.data())


def get(store: Contender, path: str, body: Body, headers: dict[str, str] | None = None) -> traffic.Call:
    call = traffic.prepare("GET", path, store.request("GET", path).headers | (headers or {}), min_bytes=body.size)
    return call._replace(expected=(POOL, body.start))


def gets(store: Contender, objects: Objects) -> Iterator[traffic.Call]:
    """Reads each object once, in random order."""
    return (get(store, path, objects[path]) for path in RANDOM.sample(list(objects), len(objects)))


def range_gets(store: Contender, objects: Objects) -> Iterator[traffic.Call]:
    """Endless GETs of random ranges. Small objects of the clients' own would become a large part of the rebuild."""
    while True:
        path = RANDOM.choice(list(objects))
        first = RANDOM.randrange(0, objects[path].size, REQUEST_BYTES)
        piece = Body(objects[path].start + first, REQUEST_BYTES)
        yield get(store, path, piece, {"range": f"bytes={first}-{first + REQUEST_BYTES - 1}"})


def send_until(store: Contender, calls: Iterator[traffic.Call], clients: int,
               is_over: Callable[[], bool]) -> list[float]:
    """Takes no call from `calls` that is not sent."""
    def wanted() -> Iterator[traffic.Call]:
        while not is_over() and (call := next(calls, None)):
            yield call

    return traffic.send(store.urls, wanted(), clients)


def send_freely(rig: Rig, calls: Iterable[traffic.Call]) -> None:
    with rig.disks.instant():
        traffic.send(rig.store.urls, calls, 4)


def fill(rig: Rig, size: int, count: int) -> Objects:
    objects: Objects = {}
    send_freely(rig, itertools.islice(puts(rig.store, size, objects), count))
    return objects


def time_requests(rig: Rig, calls: Iterator[traffic.Call], seconds: int, clients: int = CLIENTS) -> Sample:
    meter = Meter(rig)
    return meter.sample(len(send_until(rig.store, calls, clients, lambda: time.monotonic() > meter.began + seconds)))


def sample_gets(rig: Rig, objects: Objects, seconds: int) -> Sample:
    rig.prepare_sample(reads=True)
    return time_requests(rig, gets(rig.store, objects), seconds)


def sample_puts(rig: Rig, row: Row, seconds: int) -> Sample:
    written: Objects = {}
    rig.prepare_sample(reads=False)
    sample = time_requests(rig, puts(rig.store, row.size, written), seconds, row.clients)
    send_freely(rig, gets(rig.store, written))
    return sample


def wait_for_rebuild_to_begin(rig: Rig) -> Meter:
    """The time that a store takes to notice the new disk does not count."""
    def has_begun() -> Meter | None:
        meter, read = Meter(rig), rig.disks.total("read")
        time.sleep(0.05)
        return meter if rig.disks.total("read") - read > MIB else None

    return wait_until(f"{rig.store.name} begins to rebuild", has_begun, 0, 300)


def sample_rebuild(rig: Rig, objects: Objects, size: int, waits: dict[str, list[float]] | None) -> Sample:
    """With `waits`, clients work meanwhile, and the times of their requests are added to it."""
    chunk_bytes, has_ended = size // DATA_CHUNKS, threading.Event()
    written: Objects = {}
    is_rebuilt = rig.rebuild(list(objects), chunk_bytes)
    clients = [("GET", range_gets(rig.store, objects)) for _ in range(READERS)]
    clients += [("PUT", puts(rig.store, REQUEST_BYTES, written)) for _ in range(WRITERS)]
    meter = wait_for_rebuild_to_begin(rig)
    with ThreadPoolExecutor(len(clients)) as pool:
        jobs = [(method, pool.submit(send_until, rig.store, calls, 1, lambda: has_ended.wait(PAUSE_SECONDS)))
                for method, calls in clients if waits is not None]
        try:
            wait_until(f"{rig.store.name} has rebuilt the disk", is_rebuilt, 0.1, 600)
            sample = meter.sample(len(objects), chunk_bytes / 1e6)
        finally:
            has_ended.set()
    if waits is not None:
        for method, job in jobs:
            waits[method] += job.result()
    send_freely(rig, gets(rig.store, objects | written))
    # The next rebuild has only the large objects again.
    send_freely(rig, (rig.store.call("DELETE", path) for path in written))
    return sample


def measure(rig: Rig, label: str, names: list[str], options: argparse.Namespace) -> Iterator[tuple[str, Result]]:
    stored: dict[int, Objects] = {}
    for name in names:
        row, result = ROWS[name], Result()
        if row.kind in ("get", "rebuild") and row.size not in stored:
            count = math.ceil(options.seconds * min(floor(row), BYTES_PER_SECOND / row.size))
            stored[row.size] = fill(rig, row.size, count)
        has_clients = name == "rebuild-clients"

        def is_complete() -> bool:
            if has_clients:
                return bool(len(result.all_waits()) >= options.requests)
            return bool(len(result.samples) >= options.rounds)

        while not is_complete():
            if row.kind == "rebuild":
                sample = sample_rebuild(rig, stored[row.size], row.size, result.waits if has_clients else None)
            elif row.kind == "get":
                sample = sample_gets(rig, stored[row.size], options.seconds)
            else:
                sample = sample_puts(rig, row, options.seconds)
            result.samples.append(sample)
            figures = ", ".join(f"{key} {value:.1f}" for key, value in sample._asdict().items())
            print(f"{label} {name}: {figures}", file=sys.stderr, flush=True)
        yield name, result


@contextlib.contextmanager
def new_rig(binary: str | None, metadata_on_disk: bool, options: argparse.Namespace) -> Iterator[Rig]:
    """Without a binary, the store is MinIO."""
    with tempfile.TemporaryDirectory(dir=in_memory()) as directory, contextlib.ExitStack() as stack:
        disks = HardDisks(stack, DISKS, options.file_system, DISK_BYTES + options.files * PLANTED_BYTES)
        rig = (CairnRig(stack, disks, Path(directory), binary, metadata_on_disk) if binary
               else MinioRig(stack, disks, Path(directory)))
        if options.files:
            rig.age(options.files)
        yield rig


def print_table(titles: list[str], rows: Iterable[list[str]]) -> None:
    print(f"\n| {' | '.join(titles)} |\n{'|---' * len(titles)}|")
    for cells in rows:
        print(f"| {' | '.join(cells)} |")


def rate_cells(row: Row, results: dict[str, Result]) -> list[str]:
    cairn, minio = results["Cairn"].median(), results["MinIO"].median()
    cells = [row.title, f"{cairn.rate:.1f}", f"{minio.rate:.1f}", f"{cairn.rate / minio.rate:.2f}", f"{floor(row):.0f}"]
    formats = {"seeks": "{:.1f}", "disk_busy": "{:.0f} %", "cpu_seconds": "{:.1f}", "machine_busy": "{:.0f} %"}
    return cells + [form.format(getattr(sample, name)) for name, form in formats.items() for sample in (cairn, minio)]


def wait_cells(label: str, result: Result) -> list[str]:
    series = result.all_waits(), result.waits["GET"], result.waits["PUT"]
    p99s = [f"{1000 * sorted(waits)[int(0.99 * len(waits))]:.0f}" for waits in series]
    median = f"{1000 * statistics.median(series[0]):.0f}"
    return [label, f"{len(series[0]):,}", median, *p99s, f"{result.median().rate:.1f}"]


def report(results: dict[str, dict[str, Result]], options: argparse.Namespace) -> None:
    client = max(sample.client_busy for row in results.values() for one in row.values() for sample in one.samples)
    print(f"Six model hard disks with {options.file_system} and {options.files:,} planted files each. Seeks and CPU "
          f"time are of a request or a rebuilt object.\nThe client took at most {client:.0f} % of a core.")
    with_clients = results.pop("rebuild-clients", None)
    if results:
        titles = ["", "Cairn", "MinIO", "ratio", "floor", "seeks", "MinIO", "busiest disk", "MinIO", "CPU s per 1,000",
                  "MinIO", "machine busy", "MinIO"]
        print_table(titles, (rate_cells(ROWS[name], row) for name, row in results.items()))
    if with_clients:
        titles = ["clients beside a rebuild", "requests", "median, ms", "p99, ms", "of GETs", "of PUTs",
                  "rebuild, MB/s"]
        print_table(titles, itertools.starmap(wait_cells, with_clients.items()))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=os.path.abspath)
    parser.add_argument("--before", type=os.path.abspath, metavar="OLD", help="another Cairn for `rebuild-clients`")
    parser.add_argument("--file-system", choices=FILE_SYSTEMS, default="ext4")
    parser.add_argument("--files", type=positive, default=0, metavar="N",
                        help="plants N files on each disk, and begins each sample with cold directories and inodes")
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS), metavar="ROW", help=", ".join(ROWS))
    parser.add_argument("--rounds", type=positive, default=3, help="samples of each row (%(default)s)")
    parser.add_argument("--seconds", type=positive, default=4,
                        help="of each sample; the data to read and to rebuild grows with it (%(default)s)")
    parser.add_argument("--requests", type=positive, default=1000,
                        help="`rebuild-clients` is repeated until the clients have made so many (%(default)s)")
    options = parser.parse_args()
    expect("CAIRN_TEST_MINIO" in os.environ, 'MinIO is missing: first run `eval "$(tests/run --tools minio)"`')

    stores = [("Cairn", options.binary, options.rows), ("MinIO", None, options.rows)]
    if options.before:
        expect("rebuild-clients" in options.rows, "--before needs the row `rebuild-clients`")
        stores.append(("Cairn before", options.before, ["rebuild-clients"]))
    results: dict[str, dict[str, Result]] = defaultdict(dict)
    for group, (label, binary, rows) in itertools.product(GROUPS, stores):
        if names := [name for name in group if name in rows]:
            with new_rig(binary, "put-4k" in group, options) as rig:
                for name, result in measure(rig, label, names, options):
                    results[name][label] = result
    report(results, options)


if __name__ == "__main__":
    run(main)
