"""Measures one turn of a store: many S3 requests of one kind, with random data."""

import os
import statistics
import time
from typing import NamedTuple

import traffic
from contenders import BUCKET, Contender

from support.waiting import expect

SETUPS = {1: "one server", 3: "three servers"}

# The objects of a turn with eight clients, by size in KiB. One client stores half as many.
OBJECTS = {4: 2000, 64: 800, 256: 400, 1024: 200, 16384: 24, 65536: 8}

# How often a turn reads each object, unless it is cold.
READS = 3

# The CPU time of a turn includes work that a store does this long after its last response, in seconds.
AFTERMATH = 0.2

# Each object is a different window of these bytes. Small objects do not overlap, so that no store can compress them.
RANDOM = memoryview(os.urandom(96 << 20))


class Case(NamedTuple):
    machines: int
    kib: int
    operation: str
    clients: int

    def request(self) -> str:
        return f"{self.operation} {self.kib} KiB" if self.kib < 1024 else f"{self.operation} {self.kib >> 10} MiB"

    def __str__(self) -> str:
        return f"{self.request()}, concurrency {self.clients}, {SETUPS[self.machines]}"


class Measurement(NamedTuple):
    cpu_ms: float
    per_second: float
    p99_ms: float


def objects(case: Case, turn: int) -> dict[str, memoryview]:
    count, size = OBJECTS[case.kib] // (2 if case.clients == 1 else 1), case.kib << 10
    step = min(size, (len(RANDOM) - size) // count)
    return {f"{BUCKET}/{case.kib}-{case.clients}-{turn}/{n:05}": RANDOM[n * step :][:size] for n in range(count)}


def measure(store: Contender, case: Case, turn: int) -> Measurement:
    contents = objects(case, turn)
    if case.operation == "PUT":
        calls = [store.call("PUT", path, body) for path, body in contents.items()]
    elif case.operation == "signed PUT":
        contents = {f"{path}-signed": body for path, body in contents.items()}
        calls = [store.call("PUT", path, body, is_signed=True) for path, body in contents.items()]
    else:
        calls = [store.call("GET", path, min_bytes=len(body)) for path, body in contents.items()]
        calls *= 1 if case.operation == "cold GET" else READS
    # No turn waits for the dirty pages of the previous one.
    os.sync()
    if case.operation == "cold GET":
        store.drop_page_cache()
    cpu_before, began = store.cpu_seconds(), time.monotonic()
    latencies = traffic.send(store.urls, calls, case.clients)
    seconds = time.monotonic() - began
    time.sleep(AFTERMATH)
    cpu_seconds = store.cpu_seconds() - cpu_before
    path, body = contents.popitem()
    expect(store.request("GET", path).send().body == body, f"{store.name} returns wrong data for {path}")
    p99 = statistics.quantiles(latencies, n=100, method="inclusive")[-1]
    return Measurement(1000 * cpu_seconds / len(calls), len(calls) / seconds, 1000 * p99)
