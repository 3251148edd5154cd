"""What clients of the healthy hosts see while one of three hosts, or one link, is faulty.

  faults   the longest wait in seconds, during each fault and after it
  slow     the median time in ms of one client's requests, ten seconds after a host became slow
  busy     the elections while 32 clients write for half a minute
"""

import argparse
import contextlib
import os
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from faults import FAULTS, FOLLOWER, LEADER, Fault
from namespaces import Network
from servers import ACCESS_KEY, MIB, SECRET_KEY, Cluster, Servers, send_within

from support import minio
from support.bridge import address, on_host
from support.waiting import wait_until

FAULT_SECONDS = 15
AFTER_SECONDS = 6
REQUESTS = [(method, size) for size in (4096, MIB) for method in ("PUT", "GET")]
BODIES = {size: os.urandom(size) for _, size in REQUESTS}
COLUMNS = "PUT 4 KiB | GET 4 KiB | PUT 1 MiB | GET 1 MiB"


class Minio(Servers):
    """Two disks on each host, with erasure coding 4+2."""

    def __init__(self, network: Network, scratch: Path, stack: contextlib.ExitStack) -> None:
        super().__init__(network)
        self.scratch = scratch
        self.processes = {host: self.start(host) for host in network.hosts}
        stack.callback(self.kill)
        self.wait_until_healthy()
        wait_until("MinIO creates a bucket", lambda: self.put(1, "", b"").status == 200, 0.5)

    def start(self, host: int) -> subprocess.Popen[bytes]:
        environment = minio.environment(self.scratch, ACCESS_KEY, SECRET_KEY) | minio.ERASURE_CODING
        drives = [f"http://{address(n)}:9000{self.scratch}/{n}{disk}" for n in self.network.hosts for disk in "ab"]
        return minio.start(drives, environment, wrapper=on_host(host))

    def kill(self) -> None:
        for process in self.processes.values():
            process.kill()
            process.wait()

    def process(self, host: int) -> subprocess.Popen[bytes]:
        return self.processes[host]

    def restart(self, host: int) -> None:
        self.processes[host].terminate()
        self.processes[host].wait()
        self.processes[host] = self.start(host)
        self.wait_until_healthy()

    def wait_until_healthy(self) -> None:
        def sees_all_drives(host: int) -> bool:
            request = self.request(host, "GET", "")
            request.target = "/minio/health/cluster?maintenance=true"
            response = send_within(request, 5)
            return response is not None and response.status == 200

        wait_until("MinIO is healthy", lambda: all(map(sees_all_drives, self.network.hosts)), 0.5)


@dataclass
class Sample:
    start: float
    seconds: float
    has_failed: bool


def measure(store: Servers, host: int, method: str, size: int, number: int) -> Sample:
    if method == "PUT":
        request = store.request(host, method, f"new/{host}/{size}/{number}", BODIES[size])
    else:
        request = store.request(host, method, f"old/{size}/{number % 8}")
    start = time.monotonic()
    response = send_within(request, 60)
    return Sample(start, time.monotonic() - start, response is None or response.status != 200)


def probe(store: Servers, host: int, method: str, size: int, stop: threading.Event) -> list[Sample]:
    samples: list[Sample] = []
    while not stop.wait(0.1 if size < MIB else 0.4):
        samples.append(measure(store, host, method, size, len(samples) % 8))
    return samples


def faults(store: Servers) -> Iterator[str]:
    yield f"fault | {COLUMNS} | after it | failed"
    restarts = {
        f"planned restart of {name}": Fault(lambda store, hosts, _: store.restart(hosts[0]), ranks)
        for name, ranks in (("the leader", LEADER), ("a follower", FOLLOWER))
    }
    for name, fault in (FAULTS | restarts).items():
        if "leader" in name and isinstance(store, Minio):
            continue
        store.wait_until_healthy()
        hit, healthy = fault.hosts(store)
        stop = threading.Event()
        with ThreadPoolExecutor(12) as pool:
            probes = [[pool.submit(probe, store, host, *request, stop) for host in healthy] for request in REQUESTS]
            time.sleep(1)
            fault.inject(store, hit, FAULT_SECONDS)
            ended = time.monotonic()
            time.sleep(AFTER_SECONDS)
            stop.set()
        by_request = [[sample for future in futures for sample in future.result()] for futures in probes]
        samples = [sample for samples in by_request for sample in samples]
        waits = [max(sample.seconds for sample in samples if sample.start < ended) for samples in by_request]
        waits.append(max((sample.seconds for sample in samples if sample.start >= ended), default=AFTER_SECONDS))
        yield f"{name} | {' | '.join(f'{wait:.1f}' for wait in waits)} | {sum(sample.has_failed for sample in samples)}"


def slow(store: Servers) -> Iterator[str]:
    def medians(host: int) -> str:
        columns = [[measure(store, host, *request, number) for number in range(16)] for request in REQUESTS]
        assert not any(sample.has_failed for samples in columns for sample in samples)
        return " | ".join(f"{statistics.median(s.seconds for s in samples) * 1000:.1f}" for samples in columns)

    slowdowns: dict[str, Callable[[int], contextlib.AbstractContextManager[None]]] = {
        "50 ms": lambda host: store.network.delayed(host, 0.025),
        "1 % loss": lambda host: store.network.delayed(host, 0, 0.01),
        "10 Mbit/s": lambda host: store.network.throttled(host, "10mbit"),
    }
    yield f"slow host | {COLUMNS}"
    yield f"none | {medians(store.by_leadership()[1])}"
    for name, slowdown in slowdowns.items():
        for role, rank in [("follower", -1), ("leader", 0)][: 2 if isinstance(store, Cluster) else 1]:
            hosts = store.by_leadership()
            with slowdown(hosts[rank]):
                time.sleep(10)
                yield f"{name}, {role} | {medians(hosts[1])}"
            time.sleep(3)


def busy(store: Servers) -> Iterator[str]:
    if not isinstance(store, Cluster):
        return
    # After a fault, hosts get their partitions back, and each handover begins a term too.
    wait_until("the leaders are spread", lambda: max(store.partitions_led().values()) <= 7, 1)
    end, before = time.monotonic() + 30, store.terms()

    def write(client: int) -> int:
        count = 0
        while time.monotonic() < end:
            count += not measure(store, client % 3 + 1, "PUT", MIB if client % 4 == 0 else 4096, client).has_failed
        return count

    with ThreadPoolExecutor(32) as pool:
        written = sum(pool.map(write, range(32)))
    yield f"{written} PUTs | {sum(store.terms()) - sum(before)} elections"


def main() -> None:
    tables = {"faults": faults, "slow": slow, "busy": busy}
    stores: dict[str, Callable[[Network, Path, contextlib.ExitStack], Servers]] = {"Cairn": Cluster, "MinIO": Minio}
    parser = argparse.ArgumentParser("benches/network/run", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--table", action="append", choices=list(tables), help="default: all")
    parser.add_argument("--store", action="append", choices=list(stores), help="default: both")
    options = parser.parse_args()
    for name in options.store or stores:
        with tempfile.TemporaryDirectory() as scratch, contextlib.ExitStack() as stack:
            store = stores[name](Network(3, stack), Path(scratch), stack)
            for size, body in BODIES.items():
                for number in range(8):
                    assert store.put(1, f"old/{size}/{number}", body).status == 200
            for table in options.table or tables:
                for row in tables[table](store):
                    print(f"| {name} | {row} |", flush=True)


if __name__ == "__main__":
    main()
