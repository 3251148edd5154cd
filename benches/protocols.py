#!/usr/bin/env python3
"""Compares the server's CPU time for S3 and Swift requests.

The protocols take turns sending the same requests to `cairn server`. S3 runs twice: with UNSIGNED-PAYLOAD, and with
the body's SHA-256 in the signature. LIST returns the objects of one turn. No chunk is deleted during the run, so
DELETE measures only the metadata. Use a release build and an idle machine. The data takes up to 4 GB in TMPDIR;
on a disk, removing it can take as long as the measurement.
"""

import argparse
import functools
import os
import statistics
from collections import defaultdict
from typing import NamedTuple

from subject import PROTOCOLS, SIGNED, SWIFT, UNSIGNED, Subject, positive, run, started

MIB = 1 << 20

# HEAD is repeated this often, and LIST a quarter as often, however few objects there are.
HEAD_REQUESTS = 512

# A turn that writes at least this much gets a new server and data directory.
OWN_STORE_BYTES = 256 * MIB


class Load(NamedTuple):
    size: int
    objects: int
    rounds: int


LOADS = {"4KiB": Load(4096, 128, 9), "1MiB": Load(MIB, 32, 9), "64MiB": Load(64 * MIB, 4, 3)}

# CPU seconds of one request in each round, by operation and protocol.
Costs = dict[str, dict[str, list[float]]]


def turn(subject: Subject, protocol: str, content: bytes, objects: int, heads: int = HEAD_REQUESTS) -> dict[str, float]:
    bucket, cost = subject.new_bucket(protocol), functools.partial(subject.cost, protocol)
    paths = [f"{bucket}/{n}" for n in range(objects)]
    costs = {"PUT": cost("PUT", paths, content)}
    if protocol != SIGNED:
        subject.wait_for_packs()
        listing = bucket + ("?format=json" if protocol == SWIFT else "?list-type=2")
        costs["GET"] = cost("GET", paths, min_bytes=len(content))
        costs["HEAD"] = cost("HEAD", (paths * heads)[:heads])
        costs[f"LIST of {objects}"] = cost("GET", [listing] * (heads // 4), min_bytes=100 * objects)
        costs["DELETE"] = cost("DELETE", paths)
    return costs


def measure(binary: str, content: bytes, objects: int, rounds: int, at_once: int) -> Costs:
    # Each round starts with a different protocol.
    turns = [protocol for n in range(rounds) for protocol in PROTOCOLS[n % 3 :] + PROTOCOLS[: n % 3]]
    costs: Costs = defaultdict(lambda: defaultdict(list))
    for protocols in [[turn] for turn in turns] if len(content) * objects >= OWN_STORE_BYTES else [turns]:
        with started(binary, at_once, delete_grace="1d", pack_after="300ms") as subject:
            for warming_up in SWIFT, UNSIGNED:
                turn(subject, warming_up, content[:MIB], at_once, heads=4 * at_once)
            for protocol in protocols:
                for operation, cost in turn(subject, protocol, content, objects).items():
                    costs[operation][protocol].append(cost)
    return costs


def report(name: str, at_once: int, costs: Costs) -> None:
    for operation, by_protocol in costs.items():
        per_gigabyte = operation in ("PUT", "GET") and LOADS[name].size >= MIB
        unit, requests = ("GB", 1e9 / LOADS[name].size) if per_gigabyte else ("1000", 1000)
        medians = {protocol: statistics.median(rounds) * requests for protocol, rounds in by_protocol.items()}
        cells = [f"{medians[protocol]:.2f}" if protocol in medians else "" for protocol in PROTOCOLS]
        ratio = medians[UNSIGNED] / medians[SWIFT]
        print(f"| {operation}, {name} | {at_once} | {unit} | {' | '.join(cells)} | {ratio:.2f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath, help="the binary to measure")
    parser.add_argument("--sizes", nargs="+", choices=LOADS, default=list(LOADS), help="sizes of objects (all)")
    parser.add_argument("--at-once", nargs="+", type=positive, default=[1, 8, 32], help="connections (1 8 32)")
    parser.add_argument("--objects", type=positive, help="objects per turn (128, 32 or 4, by size)")
    parser.add_argument("--rounds", type=positive, help="rounds, of which the median is shown (9, 9 or 3, by size)")
    options = parser.parse_args()
    if max(options.objects or 0, *options.at_once) > 1000:
        parser.error("--objects and --at-once can be 1000 at most, which is one page of a listing")
    print(f"| request | at once | CPU seconds per | {' | '.join(PROTOCOLS)} | S3 / Swift |\n{'|---' * 7}|")
    for name in options.sizes:
        load = LOADS[name]
        content, rounds = os.urandom(load.size), options.rounds or load.rounds
        for at_once in options.at_once:
            objects = max(options.objects or load.objects, at_once)
            report(name, at_once, measure(options.binary, content, objects, rounds, at_once))


if __name__ == "__main__":
    run(main)
