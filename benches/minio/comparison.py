"""Compares Cairn with MinIO through S3: the servers' CPU time, the rate, and the 99th percentile of the latency.

Both stores run with erasure coding 4+2 on six directories in TMPDIR, and otherwise with their default settings. They
get the same requests in alternating turns, with random data and unsigned bodies. Use an idle machine.
"""

import argparse
import contextlib
import os
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path

import traffic
from applications import rest_table, workloads_table
from contenders import BUCKET, Contender, set_up_network, start_cairn, start_minio
from results import Case, Measurement, Results, chart, table
from subject import positive, run

from support.waiting import expect, wait_until

# The objects of a turn with eight clients, by size in KiB. One client stores half as many.
OBJECTS = {4: 2000, 64: 800, 256: 400, 1024: 200, 16384: 24, 65536: 8}

# How often a turn reads each object.
READS = 3

# The CPU time of a turn includes work that a store does this long after its last response, in seconds.
AFTERMATH = 0.2

# Each object is a different window of these bytes. Small objects do not overlap, so that no store can compress them.
RANDOM = memoryview(os.urandom(96 << 20))


def objects(case: Case, turn: int) -> dict[str, memoryview]:
    count, size = OBJECTS[case.kib] // (2 if case.clients == 1 else 1), case.kib << 10
    step = min(size, (len(RANDOM) - size) // count)
    return {f"{BUCKET}/{case.kib}-{case.clients}-{turn}/{n:05}": RANDOM[n * step :][:size] for n in range(count)}


def measure(store: Contender, case: Case, turn: int) -> Measurement:
    contents = objects(case, turn)
    if case.operation == "PUT":
        calls = [store.call("PUT", path, body) for path, body in contents.items()]
    else:
        calls = [store.call("GET", path, min_bytes=len(body)) for path, body in contents.items()] * READS
    # No turn waits for the dirty pages of the previous one.
    os.sync()
    cpu_before, began = store.cpu_seconds(), time.monotonic()
    latencies = traffic.send(store.urls, calls, case.clients)
    seconds = time.monotonic() - began
    time.sleep(AFTERMATH)
    cpu_seconds = store.cpu_seconds() - cpu_before
    path, body = contents.popitem()
    expect(store.request("GET", path).send().body == body, f"{store.name} returns wrong data for {path}")
    p99 = statistics.quantiles(latencies, n=100, method="inclusive")[-1]
    return Measurement(1000 * cpu_seconds / len(calls), len(calls) / seconds, 1000 * p99)


def compare(machines: int, scratch: str, options: argparse.Namespace) -> Results:
    results: Results = defaultdict(list)
    with contextlib.ExitStack() as stack:
        roots = [Path(tempfile.mkdtemp(dir=scratch)) for _ in range(2)]
        stores = [start_cairn(stack, roots[0], machines, options.server), start_minio(stack, roots[1], machines)]
        for store in stores:
            store.create_bucket()

        def take_turns(operations: list[str], sizes: list[int]) -> None:
            clients = [1, 8] if machines == 1 else [8]
            for case in (Case(machines, kib, name, count) for kib in sizes for name in operations for count in clients):
                print(f"measuring {case}", file=sys.stderr)
                for turn in range(options.rounds):
                    order = -1 if turn % 2 else 1
                    cairn, minio = [measure(store, case, turn) for store in stores[::order]][::order]
                    results[case].append((cairn, minio))

        take_turns(["PUT", "GET"], options.kib)
        if 4 in options.kib:
            wait_until("all small objects are packed", lambda: all(store.is_settled() for store in stores), 1)
            take_turns(["packed GET"], [4])
    return results


def main() -> None:
    parser = argparse.ArgumentParser("benches/minio/run", description=__doc__)
    tables = ["requests", "applications", "rest"]
    parser.add_argument("--tables", nargs="+", choices=tables, default=tables, help="what to measure (all)")
    parser.add_argument("--rounds", type=positive, default=3, help="rounds, of which the median is shown (3)")
    parser.add_argument("--machines", type=int, nargs="+", choices=[1, 3], default=[1, 3], help="servers of each store")
    parser.add_argument("--kib", type=int, nargs="+", choices=OBJECTS, default=list(OBJECTS), help="sizes of objects")
    parser.add_argument("--chart", type=Path, metavar="FILE.svg", help="also draw the CPU times with eight clients")
    parser.add_argument("server", nargs="*", metavar="-- OPTION", help="further options of `cairn server`")
    options = parser.parse_args()
    if options.chart and "requests" not in options.tables:
        parser.error("--chart needs the table of requests")
    set_up_network()
    results: Results = {}
    # Nothing is deleted before the end: ext4 without a journal creates files slowly after many deletions.
    with tempfile.TemporaryDirectory(prefix="cairn-bench-") as scratch:
        for machines in options.machines if "requests" in options.tables else []:
            measured = compare(machines, scratch, options)
            print(table(measured), end="\n\n", flush=True)
            results |= measured
        if "applications" in options.tables:
            print(*workloads_table(scratch, options.rounds, options.server), "", sep="\n", flush=True)
        if "rest" in options.tables:
            print(*rest_table(scratch, options.server), sep="\n")
    if options.chart:
        options.chart.write_text(chart(results))


if __name__ == "__main__":
    run(main)
