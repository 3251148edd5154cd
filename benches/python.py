#!/usr/bin/env python3
"""Compares the CPU time of a 64 MiB transfer from Python with that of the command line.

The interpreter must have the module `cairn`. Each transfer runs in its own process. *call* starts after
`import cairn`, and includes the client's setup and login; *process* adds the interpreter's startup and the import.
"""

import argparse
import os
import resource
import statistics
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

from subject import positive, run, started

SIZE = 64 << 20

PROGRAM = """
import time, cairn
from pathlib import Path
start = time.process_time()
box = cairn.Client(account="bench").container("box")
{}
print(time.process_time() - start)
"""

# Each command is the baseline for the Python statements listed with it.
ROWS = {
    "object put box a in": ['box.put("a", Path("in"))', 'box.put("a", open("in", "rb"))'],
    "object put box a in --no-md5": [
        'box.put("a", Path("in"), md5=False)', 'box.put("a", open("in", "rb"), md5=False)',
    ],
    "object get box a out": ['box.download("a", "out")', 'box.read("a")', 'for _ in box.stream("a")[1]: pass'],
}


def cost(command: list[str], directory: str, environment: dict[str, str]) -> tuple[float, str]:
    """The CPU seconds of a process, and its output."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    output = subprocess.check_output(command, cwd=directory, env=environment, text=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, output


def measure(binary: str, credentials: str, directory: str, rounds: int) -> None:
    Path(directory, "in").write_bytes(os.urandom(SIZE))
    environment = os.environ | {"CAIRN_CREDENTIALS": credentials, "CAIRN_ACCOUNT": "bench"}
    cost([binary, "bucket", "create", "box"], directory, environment)
    process, call = defaultdict[str, list[float]](list), defaultdict[str, list[float]](list)
    for _ in range(rounds):
        for floor, statements in ROWS.items():
            process[floor].append(cost([binary, *floor.split()], directory, environment)[0])
            for statement in statements:
                seconds, output = cost([sys.executable, "-c", PROGRAM.format(statement)], directory, environment)
                process[statement].append(seconds)
                call[statement].append(float(output))
    print("| Python | command line | its seconds | call | process |\n|---|---|---|---|---|")
    for floor, statements in ROWS.items():
        baseline = statistics.median(process[floor])
        for statement in statements:
            ratios = " | ".join(f"{statistics.median(costs[statement]) / baseline:.2f}" for costs in (call, process))
            print(f"| `{statement}` | `{floor}` | {baseline:.3f} | {ratios} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath)
    parser.add_argument("--rounds", type=positive, default=15)
    arguments = parser.parse_args()
    with started(arguments.binary, 1) as subject:
        credentials = subject.server.daemon.ready()["credentials"]
        measure(arguments.binary, credentials, str(subject.data.parent), arguments.rounds)


if __name__ == "__main__":
    run(main)
