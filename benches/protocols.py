#!/usr/bin/env python3
"""Does a request of S3 cost a server more processor time than one of Swift?

The protocols take turns at the same requests to `cairn server`. S3 takes two turns: with UNSIGNED-PAYLOAD, and with
the SHA-256 of the body in the signature. LIST gives the objects of a turn. No chunk is deleted during the run, so a
DELETE is its metadata alone. Use a release build and a quiet machine. The stores take up to 4 GB in TMPDIR;
on a disk, removing them can take as long as the rounds.
"""

import argparse
import functools
import os
import statistics
import sys
import tempfile
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

sys.path.extend(str(Path(__file__).resolve().parents[1] / "tests" / name) for name in ("released", "clients/s3"))

from processes import Failed, Headers, Http, Server, expect
from wire import Request, sha256

USER, KEY = "bench:admin", "the key of the bench"
PROTOCOLS = SWIFT, UNSIGNED, SIGNED = "Swift", "S3", "S3, signed body"
MIB = 1 << 20

# HEAD and LIST are repeated this often, however few objects there are.
LOOKS = 128

# A turn that writes so much gets a store of its own.
OWN_STORE_BYTES = 256 * MIB


class Load(NamedTuple):
    size: int
    objects: int
    rounds: int


LOADS = {"4KiB": Load(4096, 64, 3), "1MiB": Load(MIB, 32, 3), "64MiB": Load(64 * MIB, 4, 1)}

# CPU seconds of one request in each round, by operation and protocol.
Costs = dict[str, dict[str, list[float]]]

digest = functools.cache(sha256)


class Bench:
    """A server, and a user of both protocols."""

    def __init__(self, server: Server, at_once: int) -> None:
        self.server, self.at_once, self.turns = server, at_once, 0
        expect(url := server.daemon.ready().get("s3", ""), f"{server.binary} does not serve S3")
        self.s3 = Http(url)
        server.cli("account", "create", "bench")
        server.cli("user", "create", USER, "--role", "admin", "--key", KEY)
        self.token, self.key = server.swift.login(USER, KEY), server.cli("key", "create", USER)

    def head(self, protocol: str, method: str, path: str, body: bytes) -> tuple[str, Headers]:
        if protocol == SWIFT:
            return f"/v1/AUTH_bench{path}", self.token
        payload = {"x-amz-content-sha256": digest(body) if protocol == SIGNED else "UNSIGNED-PAYLOAD"}
        request = Request(self.s3.url, None, method, path, headers=payload)
        return path, request.sign(self.key["access_key"], self.key["secret_key"]).headers

    def cost(self, protocol: str, method: str, paths: list[str], body: bytes = b"", least: int = 0) -> float:
        """CPU seconds of one request. Each answer must have at least `least` bytes."""
        heads = [self.head(protocol, method, path, body) for path in paths]

        def send(first: int) -> None:
            with (self.server.swift if protocol == SWIFT else self.s3).connect() as connection:
                for target, headers in heads[first :: self.at_once]:
                    connection.request(method, target, body or None, headers)
                    answer = connection.getresponse()
                    got = sum(map(len, iter(functools.partial(answer.read, MIB), b"")))
                    expect(answer.status < 300 and got >= least, f"{method} {target}: {answer.status}, {got} bytes")

        before = self.server.daemon.cpu_seconds()
        with ThreadPoolExecutor(self.at_once) as pool:
            list(pool.map(send, range(self.at_once)))
        return (self.server.daemon.cpu_seconds() - before) / len(paths)

    def turn(self, protocol: str, content: bytes, objects: int, looks: int = LOOKS) -> dict[str, float]:
        self.turns += 1
        bucket, cost = f"/turn-{self.turns}", functools.partial(self.cost, protocol)
        paths = [f"{bucket}/{n}" for n in range(objects)]
        cost("PUT", [bucket])
        costs = {"PUT": cost("PUT", paths, content)}
        if protocol != SIGNED:
            listing = bucket + ("?format=json" if protocol == SWIFT else "?list-type=2")
            costs["GET"] = cost("GET", paths, least=len(content))
            costs["HEAD"] = cost("HEAD", (paths * looks)[:looks])
            costs[f"LIST of {objects}"] = cost("GET", [listing] * looks, least=100 * objects)
            costs["DELETE"] = cost("DELETE", paths)
        return costs


def measure(binary: str, content: bytes, objects: int, rounds: int, at_once: int) -> Costs:
    # Each round begins with another protocol.
    turns = [protocol for n in range(rounds) for protocol in PROTOCOLS[n % 3 :] + PROTOCOLS[: n % 3]]
    costs: Costs = defaultdict(lambda: defaultdict(list))
    for protocols in [[turn] for turn in turns] if len(content) * objects >= OWN_STORE_BYTES else [turns]:
        with (
            tempfile.TemporaryDirectory(prefix="cairn-bench-") as scratch,
            Server(binary, f"{scratch}/data", "--delete-grace", "1d") as server,
        ):
            bench = Bench(server, at_once)
            for warming_up in SWIFT, UNSIGNED:
                bench.turn(warming_up, content[:MIB], at_once, looks=at_once)
            for protocol in protocols:
                for operation, cost in bench.turn(protocol, content, objects).items():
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


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath, help="the binary to measure")
    parser.add_argument("--sizes", nargs="+", choices=LOADS, default=list(LOADS), help="sizes of objects (all)")
    parser.add_argument("--at-once", nargs="+", type=positive, default=[1, 8, 32], help="connections (1 8 32)")
    parser.add_argument("--objects", type=positive, help="objects of a turn (64, 32 or 4, by size)")
    parser.add_argument("--rounds", type=positive, help="rounds, of which the median is shown (3, 3 or 1, by size)")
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
    try:
        main()
    except (Failed, OSError) as failure:
        sys.exit(str(failure))
