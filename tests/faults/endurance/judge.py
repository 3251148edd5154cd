"""The rules that a store must keep."""

import collections
import contextlib
import math
import re
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from monitor import Monitor, Usage
from workload import BUCKETS, LIBRARY, Workload

from support.recording import KIB, Client, Tally
from support.waiting import expect

SMALL_REQUEST_SECONDS = 5
STALL_SECONDS = 30
STATUS_SECONDS = 60
SETTLE_SECONDS = 180
LACKING_SHARE = 0.01

# Bounds for each server. Under load, its transfer memory comes on top.
UNDER_LOAD = Usage(files=5000, memory_mib=512)
AT_REST = Usage(files=1000, memory_mib=512)
GROWTH_AT_REST = Usage(files=100, memory_mib=192)

# Larger objects get chunks of their own.
SMALL_BYTES = 128 * KIB


class Counters(NamedTuple):
    """The events that load alone must not cause."""

    marked_down: int
    hangs: int
    leader_changes: int
    repaired: int


def leaders(status: Any) -> set[tuple[int, str, int]]:
    return {(partition["id"], partition["leader"], partition["term"]) for partition in status["partitions"]}


def are_leaders_spread(status: Any) -> bool:
    share = math.ceil(len(status["partitions"]) / len(status["nodes"]))
    return all(node["leads"] <= share + 1 for node in status["nodes"])


def holds_within(seconds: float, condition: Callable[[], bool]) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(1)
    return True


class Judge:
    def __init__(self, load: Workload, monitor: Monitor, transfer_mib: int) -> None:
        self.load = load
        self.store = load.store
        self.monitor = monitor
        self.peak_bound = Usage(UNDER_LOAD.files, UNDER_LOAD.memory_mib + transfer_mib)
        self.rest_bound = AT_REST
        self.violations = 0
        self.uploads = 0
        self.lacking = 0

    def require(self, holds: object, otherwise: str) -> None:
        if not holds:
            self.violations += 1
            print(f"    VIOLATION: {otherwise}")

    def settle(self, event: str = "status is healthy", condition: Callable[[Any], bool] = lambda _: True) -> Any:
        """Returns the first healthy status that meets the condition. Without one, the run cannot continue."""
        deadline = time.monotonic() + SETTLE_SECONDS
        while True:
            status = self.monitor.status()
            if status["healthy"] and condition(status):
                return status
            expect(time.monotonic() < deadline, f"not within {SETTLE_SECONDS} s: {event}; status: {status['problems']}")
            time.sleep(1)

    def steady_leaders(self) -> set[tuple[int, str, int]]:
        """Waits until the cluster has no reason to move a leader, and the metrics have counted the last move."""
        seen = [leaders(self.settle())]

        def is_steady(status: Any) -> bool:
            seen.append(leaders(status))
            return are_leaders_spread(status) and seen[-1] == seen[-2]

        time.sleep(1)
        self.settle("the leaders are spread", is_steady)
        return seen[-1]

    def counters(self) -> Counters:
        return Counters(
            # Status can miss a volume that is down only briefly.
            sum(server.log().count("is marked down") for server in self.store.servers),
            self.store.metric("cairn_volume_hangs_total"),
            self.store.metric("cairn_leader_changes_total"),
            self.store.metric("cairn_chunks_repaired_total"),
        )

    @contextlib.contextmanager
    def phase(self, has_fault: bool) -> Iterator[None]:
        """Judges the block and its aftermath, and prints their figures."""
        first_leaders = self.steady_leaders()
        before = self.counters()
        tally = self.load.record.tally = Tally()
        began, busy = time.monotonic(), self.store.disks.busy_seconds()
        with self.monitor.watching():
            yield
            seconds, busy = time.monotonic() - began, self.store.disks.busy_seconds() - busy
            served = tally.served
            slowest = self.check_small_requests()
            self.read_back(list(tally.uploads))
        peak = self.monitor.peak
        print(f"    {served} requests in {seconds:.0f} s, {tally.slow_downs} SlowDown, disks {busy / seconds:.0%} busy,"
              f" longest stall {tally.longest_stall:.1f} s, small request {slowest:.1f} s, {peak}")
        self.check_clients(tally)
        self.require(peak.is_within(self.peak_bound), f"a server had {peak}; the bounds are {self.peak_bound}")
        panics = [line for server in self.store.servers for line in re.findall("panicked.*\n.*", server.log())]
        self.require(not panics, f"a server panicked: {panics[:3]}")

        moved = leaders(self.settle()) - first_leaders
        rise = Counters(*(new - old for new, old in zip(self.counters(), before, strict=True)))
        if not has_fault:
            self.check_load_is_no_failure(rise, len(moved))
            self.uploads += sum(body.size > SMALL_BYTES for body in tally.uploads.values())
            self.lacking += rise.repaired

    def check_small_requests(self) -> float:
        """Writes and reads an inline and a chunked object at each gateway. Returns the longest time."""
        slowest = 0.0
        for url in self.store.gateways:
            for size in (KIB, 2 * SMALL_BYTES):
                [(path, body)] = self.load.new_objects(1, size, size)
                with self.load.client(url) as client:
                    began = time.monotonic()
                    client.put((path, body))
                    written = time.monotonic()
                    client.get(path)
                    slowest = max(slowest, written - began, time.monotonic() - written)
        self.require(slowest <= SMALL_REQUEST_SECONDS, f"a small request took {slowest:.1f} s after the burst")
        return slowest

    def read_back(self, paths: list[str]) -> None:
        with self.store.disks.instant():
            self.load.burst(4, Client.get, [path for path in paths if path in self.load.record.objects])
        self.load.burst(2, Client.compare_listing, [LIBRARY, *BUCKETS])

    def check_clients(self, tally: Tally) -> None:
        errors = "".join(f"\n        {count} x {error[:300]}" for error, count in tally.errors.most_common(5))
        self.require(not errors, f"{tally.errors.total()} requests failed, and not with SlowDown:{errors}")
        has_stalled = tally.longest_stall > STALL_SECONDS
        self.require(not has_stalled, f"requests waited for {tally.longest_stall:.0f} s, and none made progress")
        statuses = self.monitor.statuses
        if statuses and (errors or has_stalled):
            was_healthy = all(status["healthy"] for status in statuses)
            self.require(not was_healthy, f"clients were not served, but status said healthy all {len(statuses)} times")

    def check_load_is_no_failure(self, rise: Counters, new_terms: int) -> None:
        self.require(not rise.marked_down and not rise.hangs,
                     f"without a fault, volumes were marked down {rise.marked_down} times and hung {rise.hangs} times")
        self.require(not rise.leader_changes and not new_terms,
                     f"without a fault, {new_terms} partitions held elections, "
                     f"and cairn_leader_changes_total rose by {rise.leader_changes}")
        # A few repairs are allowed, and `check_chunks` counts them.
        degraded = [status for status in self.monitor.statuses if set(status["problem_kinds"]) - {"repairs_waiting"}]
        problems = collections.Counter(problem for status in degraded for problem in status["problems"])
        self.require(not degraded, f"without a fault, status reported {problems.most_common(5)}")
        if rise.repaired:
            print(f"    {rise.repaired} chunks needed a repair")

    def check_status_fails(self, fault: str) -> None:
        has_failed = holds_within(STATUS_SECONDS, lambda: not self.monitor.status()["healthy"])
        self.require(has_failed, f"status said healthy for {STATUS_SECONDS} s although {fault}")

    def check_chunks(self) -> None:
        """Judges all uploads so far, because one phase has too few for a share of 1 %."""
        figures = f"{self.uploads} uploads without a fault lacked {self.lacking} chunks"
        print(f"    {figures}")
        self.require(not self.lacking or self.lacking < LACKING_SHARE * self.uploads, figures)

    def check_rest(self) -> None:
        """The first rest, after each phase has run once, sets the bound for all later ones."""
        # Idle connections between servers stay open for a while.
        is_within = holds_within(SETTLE_SECONDS, lambda: self.monitor.usage().is_within(self.rest_bound))
        usage = self.monitor.usage()
        figures = f"at rest, a server has {usage}; the bounds are {self.rest_bound}"
        print(f"    {figures}")
        self.require(is_within, figures)
        if self.rest_bound is AT_REST:
            self.rest_bound = Usage(min(AT_REST.files, usage.files + GROWTH_AT_REST.files),
                                    min(AT_REST.memory_mib, usage.memory_mib + GROWTH_AT_REST.memory_mib))
