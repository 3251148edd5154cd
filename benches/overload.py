#!/usr/bin/env python3
"""Measures what 200 clients cost one server on six model hard disks: the rate of cold reads, and dropped chunks.

The floor of the reads is 16 clients in the same run. Use a release build. Needs root, and 9 GB of memory for the disks.
"""

import argparse
import contextlib
import os
import random
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

from subject import run

from support.hard_disk_store import HardDiskStore
from support.recording import MIB, Body, Client, Record, Tally, burst
from support.temporary import in_memory
from support.waiting import expect

T = TypeVar("T")

# The requests of a row. Reads are faster, and a short row would mostly measure its first and last second.
READS = 1200
WRITES = 300

# MiB of an upload, and MB/s of a disk. The second pair stands for 30 MiB at 150 MB/s, which the processor would limit.
UPLOADS = [(1, 150), (2, 10)]


def new_objects(count: int, mib: int) -> list[tuple[str, Body]]:
    rng = random.Random(mib)
    return [(f"/bench/{rng.randbytes(8).hex()}", Body.choose(rng, mib * MIB)) for _ in range(count)]


def measure(store: HardDiskStore, record: Record, label: str, clients: int, action: Callable[[Client, T], None],
            items: list[T]) -> float:
    """Prints a row, and returns the requests per second."""
    store.disks.drop_cache()
    tally = record.tally = Tally()
    queued = store.cli("cluster", "status")["repairs_queued"]
    began, cpu, busy = time.monotonic(), store.cpu_seconds(), store.disks.busy_seconds()
    burst(store.url, record, clients, action, items)
    seconds, cpu, busy = time.monotonic() - began, store.cpu_seconds() - cpu, store.disks.busy_seconds() - busy
    lacking = store.cli("cluster", "status")["repairs_queued"] - queued
    share = f"{100 * lacking / len(tally.uploads):.1f} %" if tally.uploads else ""
    print(f"| {label} | {clients} | {tally.served / seconds:.1f} | {tally.errors.total()} | {tally.slow_downs} "
          f"| {share} | {100 * busy / seconds:.0f} % | {cpu:.1f} |", flush=True)
    return tally.served / seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath)
    binary = parser.parse_args().binary
    with tempfile.TemporaryDirectory(dir=in_memory()) as directory, contextlib.ExitStack() as stack:
        store = HardDiskStore(stack, binary, Path(directory), 1)
        record = Record()
        with store.disks.instant(), contextlib.closing(Client(store.url, record)) as client:
            client.ask("PUT", "/bench").read()
            burst(store.url, record, 4, Client.put, new_objects(READS, 4))
        expect(not record.tally.errors, f"the first uploads failed: {dict(record.tally.errors)}")
        # Each upload that lacks a chunk then stays in the queue of repairs.
        store.cli("worker", "set", "repair", "--pause", "1h")

        print("| request | clients | per second | errors | SlowDown | lack a chunk | disks busy | CPU s |")
        print("|---|---|---|---|---|---|---|---|")
        paths = sorted(record.objects)
        few, many = (measure(store, record, "cold GET 4 MiB", clients, Client.get, paths) for clients in (16, 200))
        for mib, rate in UPLOADS:
            with store.disks.at_rate(rate):
                measure(store, record, f"PUT {mib} MiB, disks of {rate} MB/s", 200, Client.put,
                        new_objects(WRITES, mib))
        print(f"\n200 readers get {100 * many / few:.0f} % of the rate of 16.")


if __name__ == "__main__":
    run(main)
