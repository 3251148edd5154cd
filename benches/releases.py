#!/usr/bin/env python3
"""Do small Swift requests cost one binary more processor time than another?

Each binary runs `cairn server` over a new store. They take turns at the same requests. No chunk is deleted
during the run, so a DELETE is its metadata alone. Use release builds and a quiet machine.
Removing the stores afterwards can take as long as the rounds; TMPDIR says where they are.
"""

import argparse
import contextlib
import os
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests/released"))

from processes import Failed, Server, expect

CONTENT = os.urandom(4096)
CONTAINERS = {"plain": {}, "versioned": {"X-Versions-Enabled": "true"}}
USER, KEY, ROOT = "bench:admin", "the key of the bench", "/v1/AUTH_bench"

# The rows of a container, in the order in which they run.
METHODS = {"PUT": "PUT", "PUT again": "PUT", "GET": "GET", "DELETE": "DELETE"}


class Side:
    """The server of one binary."""

    def __init__(self, server: Server) -> None:
        self.server = server
        # CPU seconds per 1000 requests in each round, by row.
        self.costs: dict[str, list[float]] = defaultdict(list)
        server.cli("account", "create", "bench")
        server.cli("user", "create", USER, "--role", "admin", "--key", KEY)
        self.token = server.swift.login(USER, KEY)
        for container, headers in CONTAINERS.items():
            server.swift.ok("PUT", f"{ROOT}/{container}", self.token | headers)

    def send(self, method: str, paths: list[str]) -> None:
        with self.server.swift.connect() as connection:
            for path in paths:
                connection.request(method, path, CONTENT if method == "PUT" else None, self.token)
                answer = connection.getresponse()
                body = answer.read()
                expect(
                    answer.status < 300 and (method != "GET" or body == CONTENT), f"{method} {path}: {answer.status}"
                )

    def measure(self, row: str, method: str, paths: list[str], at_once: int) -> None:
        before = self.server.daemon.cpu_seconds()
        with ThreadPoolExecutor(at_once) as pool:
            list(pool.map(lambda n: self.send(method, paths[n::at_once]), range(at_once)))
        self.costs[row].append((self.server.daemon.cpu_seconds() - before) * 1000 / len(paths))


def play_round(sides: list[Side], number: int, requests: int, at_once: int) -> None:
    for container in CONTAINERS:
        paths = [f"{ROOT}/{container}/{number}-{n}" for n in range(requests)]
        for name, method in METHODS.items():
            for side in sides if number % 2 else reversed(sides):
                side.measure(f"{name}, {container}", method, paths, at_once)


def report(old: Side, new: Side) -> None:
    print("| request, container | old | new | ratio | middle half of the ratios |\n|---|---|---|---|---|")
    for row in old.costs:
        # The first round warms up.
        before, after = old.costs[row][1:], new.costs[row][1:]
        ratios = [b / a for a, b in zip(before, after, strict=True)]
        low, ratio, high = statistics.quantiles(ratios, method="inclusive")
        medians = f"{statistics.median(before):.2f} | {statistics.median(after):.2f}"
        print(f"| {row} | {medians} | {ratio:.2f} | {low:.2f} to {high:.2f} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", help="the binary to compare with")
    parser.add_argument("new", help="the binary in question")
    parser.add_argument("--seconds", type=int, default=100, help="begin no round after this time (%(default)s)")
    parser.add_argument("--requests", type=int, default=120, help="requests of a turn (%(default)s)")
    parser.add_argument("--at-once", type=int, default=8, help="connections (%(default)s)")
    options = parser.parse_args()
    if min(options.requests, options.at_once) < 1:
        parser.error("--requests and --at-once must be at least 1")
    with tempfile.TemporaryDirectory(prefix="cairn-bench-") as scratch, contextlib.ExitStack() as stack:
        sides = [
            Side(stack.enter_context(Server(os.path.abspath(binary), f"{scratch}/{n}", "--delete-grace", "1d")))
            for n, binary in enumerate((options.old, options.new))
        ]
        end, rounds = time.monotonic() + options.seconds, 0
        while rounds < 3 or time.monotonic() < end:
            play_round(sides, rounds, options.requests, options.at_once)
            rounds += 1
        print(f"Server's CPU seconds per 1000 requests, {options.at_once} at once; medians of {rounds - 1} rounds\n")
        report(*sides)


if __name__ == "__main__":
    try:
        main()
    except (Failed, OSError) as failure:
        sys.exit(str(failure))
