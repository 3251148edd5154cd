#!/usr/bin/env python3
"""Measures the cost of TLS between three servers: their CPU time for a request through S3.

The floor is an older binary that sends the same requests in clear, such as release 0.5. Both clusters have erasure
coding 4+2 on six directories in TMPDIR, and get the requests in alternating turns. Use release builds and an idle
machine.
"""

import argparse
import contextlib
import statistics
import tempfile
from pathlib import Path

from contenders import start_cairn
from subject import positive, run
from turns import Case, measure

SERVERS, CLIENTS = 3, 8


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("plain", help="a binary that sends in clear")
    parser.add_argument("--rounds", type=positive, default=3, help="rounds, of which the median is shown (3)")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        stores = []
        for binary in (options.binary, options.plain):
            root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            stores.append(start_cairn(stack, root, SERVERS, [], binary))
            stores[-1].create_bucket()
        print("| three servers | CPU ms | in clear | ratio |\n|---|---|---|---|")
        for case in (Case(SERVERS, kib, name, CLIENTS) for kib in (4, 1024, 16384) for name in ("PUT", "GET")):
            rounds = [[measure(store, case, turn).cpu_ms for store in stores] for turn in range(options.rounds)]
            encrypted, plain = map(statistics.median, zip(*rounds, strict=True))
            ratio = statistics.median(one / other for one, other in rounds)
            print(f"| {case.request()} | {encrypted:.2f} | {plain:.2f} | {ratio:.2f} |", flush=True)


if __name__ == "__main__":
    run(main)
