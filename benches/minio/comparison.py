"""Compares Cairn with MinIO through S3: the servers' CPU time, the rate, and the 99th percentile of the latency.

Both stores run with erasure coding 4+2 on six directories in TMPDIR, and otherwise with their default settings. They
get the same requests in alternating turns, with random data. Use an idle machine.
"""

import argparse
import contextlib
import sys
import tempfile
from collections import defaultdict
from pathlib import Path

from applications import rest_table, workloads_table
from contenders import set_up_network, start_cairn, start_minio
from files import files_table
from results import Results, chart, table
from subject import positive, run
from turns import OBJECTS, Case, measure

from support.waiting import wait_until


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

        take_turns(["PUT", "GET"], [kib for kib in options.kib if kib < 1024])
        take_turns(["PUT", "signed PUT", "cold GET", "GET"], [kib for kib in options.kib if kib >= 1024])
        if 4 in options.kib:
            wait_until("all small objects are packed", lambda: all(store.is_settled() for store in stores), 1)
            take_turns(["packed GET"], [4])
    return results


def main() -> None:
    parser = argparse.ArgumentParser("benches/minio/run", description=__doc__)
    tables = ["requests", "applications", "rest", "files"]
    parser.add_argument("--tables", nargs="+", choices=tables, default=tables, help="what to measure (all)")
    parser.add_argument("--rounds", type=positive, default=3, help="rounds, of which the median is shown (3)")
    parser.add_argument("--machines", type=int, nargs="+", choices=[1, 3], default=[1, 3], help="servers of each store")
    parser.add_argument("--kib", type=int, nargs="+", choices=OBJECTS, default=list(OBJECTS), help="sizes of objects")
    parser.add_argument("--names", type=positive, default=10**6, help="names among which one is found (a million)")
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
            lines = workloads_table(scratch, options.rounds, options.machines, options.server)
            print(*lines, "", sep="\n", flush=True)
        if "rest" in options.tables:
            print(*rest_table(scratch, options.server), "", sep="\n", flush=True)
        if "files" in options.tables:
            for line in files_table(scratch, options.server, options.names):
                print(line, flush=True)
    if options.chart:
        options.chart.write_text(chart(results))


if __name__ == "__main__":
    run(main)
