#!/usr/bin/env python3
"""Times the rebuild of a lost host, and what one client waits meanwhile.

Ten hosts have twelve volumes each, all in TMPDIR, and objects of 8 MiB with erasure coding 4+2. One host is killed, and
its volumes are marked out. Repairs begin when their worker is resumed.
"""

import argparse
import contextlib
import itertools
import os
import statistics
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from subject import UNSIGNED, Subject, positive, run, started

from support.daemon import ANY_PORT, Daemon

HOSTS = 10
VOLUMES_PER_HOST = 12
OBJECT_BYTES = 8 << 20
REQUEST_BYTES = 256 << 10


def percentiles(subject: Subject, during: Callable[[], object]) -> str:
    """The 99th percentiles of PUTs and GETs in milliseconds, while `during` runs."""
    bucket = subject.new_bucket(UNSIGNED)
    puts: list[float] = []
    gets: list[float] = []
    with ThreadPoolExecutor(1) as pool:
        work = pool.submit(during)
        for number in itertools.takewhile(lambda number: number < 2 or not work.done(), itertools.count()):
            path = f"{bucket}/{number}"
            puts += subject.fill(UNSIGNED, [path], REQUEST_BYTES)
            gets += subject.send(UNSIGNED, [subject.call(UNSIGNED, "GET", path, min_bytes=REQUEST_BYTES)])
            time.sleep(0.01)
        work.result()
    p99s = (statistics.quantiles(times, n=100, method="inclusive")[-1] for times in (puts, gets))
    return " | ".join(f"{1000 * p99:.1f}" for p99 in p99s)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", help="the binary to measure")
    parser.add_argument("--objects", type=positive, default=1000, help="objects of 8 MiB (1000)")
    parser.add_argument("--rate", help="the rate limit of repairs for each volume, such as 1MB")
    parser.add_argument("--repairs-at-once", help="the setting of that name")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="cairn-bench-") as scratch, contextlib.ExitStack() as stack:

        def volumes(host: int) -> str:
            return ",".join(f"{scratch}/{host}-{disk}=host{host}.disk{disk}" for disk in range(VOLUMES_PER_HOST))

        settings = {"repairs_at_once": options.repairs_at_once} if options.repairs_at_once else {}
        subject = stack.enter_context(started(options.binary, 8, volumes=volumes(0), default_policy="EC42", **settings))
        server = subject.server
        common = ["--listen", ANY_PORT, "--meta", server.daemon.ready()["address"], f"--secret={subject.data}/secret"]
        for host in range(1, HOSTS):
            data = f"{scratch}/host{host}"
            daemon = Daemon(server.binary, data, "chunk", "--data", data, "--volume", volumes(host), *common)
            stack.enter_context(daemon).ready()
        bucket = subject.new_bucket(UNSIGNED)
        subject.cost(UNSIGNED, "PUT", [f"{bucket}/{n}" for n in range(options.objects)], os.urandom(OBJECT_BYTES))

        server.cli("worker", "set", "repair", "--pause", "1h", *(["--rate", options.rate] if options.rate else []))
        daemon.kill()
        server.cli("host", "rebuild", f"host{HOSTS - 1}", "--force", "--no-wait")
        print("| | seconds | PUT p99, ms | GET p99, ms |\n|---|---|---|---|")
        print(f"| before the rebuild | | {percentiles(subject, lambda: time.sleep(10))} |")
        server.cli("worker", "set", "repair", "--resume")
        began = time.monotonic()
        waits = percentiles(subject, lambda: server.cli("cluster", "health", "--require-tolerance=2", "--wait=200s"))
        print(f"| during it | {time.monotonic() - began:.1f} | {waits} |")


if __name__ == "__main__":
    run(main)
