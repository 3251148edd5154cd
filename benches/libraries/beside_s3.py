"""Cairn's libraries beside S3 clients, on three servers with EC42 whose links are limited.

  object_store   cairn-object-store beside AmazonS3
  fsspec         cairn:// beside s3fs

A cell with two figures has first the library's and then the S3 client's. Rates are in MiB/s, and CPU times in seconds
per GiB. For objects of 4 KiB they are in requests per second, and in seconds per 1,000 requests. *Sent* is the bytes on
the wire for each byte of data. *Machine* is the use of all cores: near 100 %, they are the limit, and not the links.
"""

import argparse
import contextlib
import itertools
import os
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import NamedTuple

from legs import Leg, TlsCluster, start_legs
from namespaces import Network
from subject import positive, run
from workloads import MIB, WORKLOADS, Request, Workload, read_back, stored

from support.temporary import in_memory

INTERFACES = ["object_store", "fsspec"]
CLIENT_LINKS = ["unlimited", "limited"]

# The burst lets the kernel's packets of 64 KiB pass whole: splitting them would cost more CPU time than the servers.
# The queue is so long that it drops nothing, because retransmissions would count as bytes sent.
QUEUE = "burst 128kb latency 2s"

# Each gateway gets two requests, so that logins and most connections precede the first sample.
WARM_UP_REQUESTS = 6


class Counters(NamedTuple):
    client_cpu: float
    servers_cpu: float
    client_sent: float
    servers_sent: float
    busy_ticks: float
    all_ticks: float


class Sample(NamedTuple):
    """The figures of one leg in one round, in the table's units and order."""

    rate: float
    client_cpu: float
    servers_cpu: float
    client_sent: float
    servers_sent: float
    machine_percent: float


HEADINGS = ["interface", "client's link", "workload", "ratio", "of the rounds", "rate", "client's CPU", "servers' CPU",
            "client sent", "servers sent", "machine, %"]
DECIMALS = Sample(1, 2, 2, 2, 2, 0)


@dataclass
class Bench:
    cluster: TlsCluster
    client_host: int
    mbit: int
    concurrency: int
    rounds: int

    def __post_init__(self) -> None:
        self.folders = (f"new{number}" for number in itertools.count())

    @contextlib.contextmanager
    def limited(self, client_link: str) -> Iterator[None]:
        network = self.cluster.network
        with contextlib.ExitStack() as stack:
            for host in [*network.hosts, self.client_host] if client_link == "limited" else network.hosts:
                stack.enter_context(network.throttled(host, f"{self.mbit}mbit", QUEUE))
            yield

    def counters(self, leg: Leg) -> Counters:
        network = self.cluster.network
        # The later fields count the time of guests again. See proc_stat(5).
        ticks = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
        idle_ticks = ticks[3] + ticks[4]
        return Counters(
            client_cpu=leg.cpu_seconds(),
            servers_cpu=sum(server.cpu_seconds() for server in self.cluster.servers.values()),
            client_sent=network.bytes_sent(self.client_host),
            servers_sent=sum(map(network.bytes_sent, network.hosts)),
            busy_ticks=sum(ticks) - idle_ticks,
            all_ticks=sum(ticks),
        )

    def sample(self, leg: Leg, workload: Workload, requests: list[Request]) -> Sample:
        before = self.counters(leg)
        seconds = leg.send(requests, self.concurrency)
        used = Counters(*(late - early for early, late in zip(before, self.counters(leg), strict=True)))
        if workload.operation == "put":
            self.cluster.wait_for_packs()
            leg.send([read_back(put) for put in requests[-12:]], self.concurrency)
        size = sum(request.length for request in requests)
        work = len(requests) if workload.is_small else size / MIB
        cpu_units = work / (1000 if workload.is_small else 1024)
        return Sample(work / seconds, used.client_cpu / cpu_units, used.servers_cpu / cpu_units,
                      used.client_sent / size, used.servers_sent / size, 100 * used.busy_ticks / used.all_ticks)

    def compare(self, legs: tuple[Leg, Leg], workload: Workload, client_link: str) -> list[str]:
        """The figures of one row."""
        for leg in legs:
            self.sample(leg, workload, workload.requests(WARM_UP_REQUESTS, 0, next(self.folders)))
        # One link carries less than three.
        count = workload.count // 2 if client_link == "limited" else workload.count
        samples: dict[Leg, list[Sample]] = {leg: [] for leg in legs}
        with self.limited(client_link):
            for turn in range(self.rounds):
                for leg in legs[::-1] if turn % 2 else legs:
                    samples[leg].append(self.sample(leg, workload, workload.requests(count, turn, next(self.folders))))
        return cells(*samples.values())


def cells(library: list[Sample], s3: list[Sample]) -> list[str]:
    ratios = [ours.rate / theirs.rate for ours, theirs in zip(library, s3, strict=True)]
    medians = [map(median, zip(*samples, strict=True)) for samples in (library, s3)]
    pairs = [f"{ours:.{places}f}, {theirs:.{places}f}" for places, ours, theirs in zip(DECIMALS, *medians, strict=True)]
    return [f"{median(ratios):.2f}", f"{min(ratios):.2f} to {max(ratios):.2f}", *pairs]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser("benches/libraries/run", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--interfaces", nargs="+", choices=INTERFACES, default=INTERFACES, help="default: both")
    parser.add_argument("--workloads", nargs="+", choices=list(WORKLOADS), default=list(WORKLOADS), help="default: all")
    parser.add_argument("--client-links", nargs="+", choices=CLIENT_LINKS, default=CLIENT_LINKS,
                        help="default: both; objects of 4 KiB fill no link, so they run only with the first")
    parser.add_argument("--mbit", type=positive, default=200, help="a limited link's rate in each direction (200)")
    parser.add_argument("--concurrency", type=int, choices=[3, 6, 12], default=6, help="requests at a time (6)")
    parser.add_argument("--rounds", type=positive, default=3, help="rounds, of which the median is shown (3)")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    workloads = [WORKLOADS[name] for name in options.workloads]
    with tempfile.TemporaryDirectory(dir=in_memory()) as scratch, contextlib.ExitStack() as stack:
        network = Network(4, stack)
        # The cluster starts a server on each remaining host.
        client_host = network.hosts.pop()
        cluster = TlsCluster(network, Path(scratch), stack)
        bench = Bench(cluster, client_host, options.mbit, options.concurrency, options.rounds)
        legs = {interface: start_legs(interface, cluster, client_host, stack) for interface in options.interfaces}

        _, s3 = legs[options.interfaces[0]]
        for size in {workload.object_bytes for workload in workloads if workload.operation != "put"}:
            s3.send(stored(size), options.concurrency)
        cluster.wait_for_packs()

        congestion_control = Path("/proc/sys/net/ipv4/tcp_congestion_control").read_text().strip()
        print(f"Links of {options.mbit} Mbit/s, TCP with {congestion_control}, {os.cpu_count()} cores, "
              f"{options.concurrency} requests at a time. Pairs of figures are: library, S3.\n")
        print(f"| {' | '.join(HEADINGS)} |\n{'|---' * len(HEADINGS)}|", flush=True)
        for interface, client_link, workload in itertools.product(legs, options.client_links, workloads):
            if not workload.is_small or client_link == options.client_links[0]:
                row = [interface, client_link, workload.title, *bench.compare(legs[interface], workload, client_link)]
                print(f"| {' | '.join(row)} |", flush=True)


if __name__ == "__main__":
    run(main)
