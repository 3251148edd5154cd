#!/usr/bin/env python3
"""A metadata node's CPU time and written bytes for the same PUTs over many buckets, with 3, 6 and 9 nodes."""

import argparse
import asyncio
import os
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from support.data import content, md5
from support.sets import SET_SIZE, SetCluster
from support.signer import Request
from support.waiting import expect

PARTITIONS = 16
BUCKETS = 128
OBJECT_BYTES = 1024
REST_SECONDS = 5

# The time after the last PUT in which the nodes pack its data.
PACKING_SECONDS = 5


@dataclass
class Counters:
    """The sums over all metadata nodes."""

    seconds: float
    cpu_seconds: float
    written_bytes: int

    def __sub__(self, other: "Counters") -> "Counters":
        return Counters(self.seconds - other.seconds, self.cpu_seconds - other.cpu_seconds,
                        self.written_bytes - other.written_bytes)

    def scaled_to(self, seconds: float) -> "Counters":
        factor = seconds / self.seconds
        return Counters(seconds, self.cpu_seconds * factor, round(self.written_bytes * factor))


def written_bytes(pid: int) -> int:
    """The bytes of all write calls, to files and to sockets."""
    fields = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    return int(fields["wchar"])


def counters(cluster: SetCluster) -> Counters:
    daemons = [node.daemon for node in cluster.nodes()]
    return Counters(time.monotonic(), sum(daemon.cpu_seconds() for daemon in daemons),
                    sum(written_bytes(daemon.process.pid) for daemon in daemons))


async def send_all(requests: list[Request], clients: int) -> None:
    """Each client keeps its connection, so that this process does not limit the rate."""
    url = requests[0].url
    pending = iter(requests)

    async def client() -> None:
        reader, writer = await asyncio.open_connection(url.hostname, url.port)
        for request in pending:
            writer.write(request.head() + request.body)
            response = await reader.readuntil(b"\r\n\r\n")
            expect(response.startswith(b"HTTP/1.1 200"), f"PUT {request.target}: {response!r}")
        writer.close()

    await asyncio.gather(*(client() for _ in range(clients)))


def measure(cluster: SetCluster, objects: int, clients: int, has_quota: bool) -> tuple[Counters, Counters]:
    """The cost during the PUTs, and during a time without requests."""
    tenant = cluster.tenant("bench")
    if has_quota:
        cluster.root.cli("account", "set", "bench", "--quota", "1TiB")
    for bucket in range(BUCKETS):
        tenant.ok("PUT", f"/bucket{bucket}")

    def put(number: int) -> Request:
        target = f"/bucket{number % BUCKETS}/{md5(str(number).encode())}"
        request = Request(tenant.s3_url, None, "PUT", target, content(number, OBJECT_BYTES))
        return request.sign(tenant.access_key, tenant.secret_key)

    requests = [put(number) for number in range(objects)]
    before_rest = counters(cluster)
    time.sleep(REST_SECONDS)
    before_load = counters(cluster)
    asyncio.run(send_all(requests, clients))
    time.sleep(PACKING_SECONDS)
    return counters(cluster) - before_load, before_load - before_rest


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath)
    parser.add_argument("--sets", type=int, nargs="+", default=[1, 2, 3], help="the first is the base of the ratios")
    parser.add_argument("--objects", type=int, default=12_000)
    parser.add_argument("--clients", type=int, default=128)
    parser.add_argument("--quota", action="store_true", help="give the account a quota")
    options = parser.parse_args()
    print("| nodes | a node's CPU ms per PUT | ratio | of the sum | a node's bytes per PUT | ratio | of the sum "
          "| a node at rest, % of a core |")
    print("|---" * 8 + "|")
    base: Counters | None = None
    for sets in options.sets:
        with (
            tempfile.TemporaryDirectory(prefix="cairn-sets-") as directory,
            SetCluster(options.binary, Path(directory), PARTITIONS, "--pack-after", "2s") as cluster,
        ):
            cluster.grow(*range(sets))
            total, rest = measure(cluster, options.objects, options.clients, options.quota)
        load = total - rest.scaled_to(total.seconds)
        base = base or load
        nodes = sets * SET_SIZE
        share = options.sets[0] / sets
        cpu_ratio = load.cpu_seconds / base.cpu_seconds
        bytes_ratio = load.written_bytes / base.written_bytes
        print(f"| {nodes} | {1000 * load.cpu_seconds / nodes / options.objects:.3f} | {cpu_ratio * share:.2f} "
              f"| {cpu_ratio:.2f} | {load.written_bytes // nodes // options.objects} | {bytes_ratio * share:.2f} "
              f"| {bytes_ratio:.2f} | {100 * rest.cpu_seconds / rest.seconds / nodes:.1f} |", flush=True)


if __name__ == "__main__":
    main()
