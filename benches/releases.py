#!/usr/bin/env python3
"""Compares the CPU time of small requests in two releases.

Each binary runs `cairn server` on a new data directory. They take turns: the old one through Swift, the new one through
Swift and S3. A PUT includes packing its object, and a GET reads from packs. A DELETE includes reclaiming the disk
space; three quarters of the objects are deleted first, so every pack is compacted once.
Use release builds and an idle machine. The data is stored in TMPDIR.
"""

import argparse
import functools
import os
import random
import statistics
from collections import defaultdict

from subject import SIGNED, SWIFT, Subject, positive, run, started

SETTINGS = {"pack_after": "2s", "delete_grace": "1s", "pack_grace": "1s"}

# The number of objects per turn, by size in KiB. The old binary gets a quarter.
OBJECTS = {4: 6000, 64: 2000}


def turn(subject: Subject, protocol: str, size: int, objects: int) -> dict[str, float]:
    """CPU seconds of one request of each kind."""
    bucket, cost = subject.new_bucket(protocol), functools.partial(subject.cost, protocol)
    paths = [f"{bucket}/{n}" for n in range(objects)]
    puts = [subject.call(protocol, "PUT", path, os.urandom(size)) for path in paths]
    stored = subject.spent(lambda: subject.send(protocol, puts)) + subject.spent(subject.wait_for_packs)
    random.shuffle(paths)
    costs = {"PUT": stored / objects, "GET": cost("GET", paths, min_bytes=size), "HEAD": cost("HEAD", paths)}
    requests = reclaiming = 0.0
    for some, left in (paths[objects // 4 :], subject.chunk_bytes() // 3), (paths[: objects // 4], 0):
        requests += cost("DELETE", some) * len(some)
        reclaiming += subject.spent(functools.partial(subject.wait_for_chunk_bytes, left))
    return costs | {"DELETE": (requests + reclaiming) / objects, "DELETE until its response": requests / objects}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", help="the binary to compare with")
    parser.add_argument("new", help="the binary to measure")
    parser.add_argument("--rounds", type=positive, default=3, help="rounds, of which the median is shown (3)")
    parser.add_argument("--at-once", type=positive, default=8, help="connections (8)")
    options = parser.parse_args()
    print(f"| CPU seconds per 1000 | old | Swift | S3 | Swift / old |\n{'|---' * 5}|")
    with (
        started(options.old, options.at_once, **SETTINGS) as old,
        started(options.new, options.at_once, **SETTINGS) as new,
    ):
        for kib, objects in OBJECTS.items():
            sides = list(enumerate([(old, SWIFT, objects // 4), (new, SWIFT, objects), (new, SIGNED, objects)]))
            rows: dict[str, list[list[float]]] = defaultdict(lambda: [[], [], []])
            for n in range(options.rounds):
                for column, (subject, protocol, count) in sides[n % 3 :] + sides[: n % 3]:
                    for request, cost in turn(subject, protocol, kib << 10, count).items():
                        rows[request][column].append(1000 * cost)
            for request, columns in rows.items():
                before, swift, s3 = map(statistics.median, columns)
                print(
                    f"| {request}, {kib} KiB | {before:.2f} | {swift:.2f} | {s3:.2f} | {swift / before:.2f} |",
                    flush=True,
                )


if __name__ == "__main__":
    run(main)
