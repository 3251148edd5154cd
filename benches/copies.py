#!/usr/bin/env python3
"""Measures import and replication. All stores and the load share this machine. The data is stored in TMPDIR.

  import    `cairn import` beside `mc mirror`, from one MinIO into one Cairn;
            first `eval "$(tests/run --tools minio mc)"`
  rule      the CPU time of a small PUT with a rule whose target is dead, beside a bucket without a rule
  lag       how far "complete up to" is behind, at a steady rate of small PUTs
  verify    the first copy of many versions, and their comparison beside a listing of both sides
  history   the cost of one more version of a name that has many
"""

import argparse
import contextlib
import datetime
import functools
import itertools
import os
import resource
import secrets
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import traffic
from contenders import Contender, start_minio
from subject import SWIFT, UNSIGNED, USER, Subject, positive, run, started

from support.daemon import ENVIRONMENT
from support.waiting import expect

SMALL = 4096


def cli(site: Subject, *arguments: str) -> Any:
    return site.server.cli(*arguments, "-a", "bench")


def write_key(path: Path, key_id: str, secret: str) -> Path:
    path.touch(0o600)
    path.write_text(f'key_id = "{key_id}"\nkey = "{secret}"\n')
    return path


def measure(work: Callable[[], object], *clocks: Callable[[], float]) -> list[float]:
    """The seconds that `work` takes, and by how much each clock advances."""
    clocks = time.monotonic, *clocks
    before = [clock() for clock in clocks]
    work()
    return [clock() - start for clock, start in zip(clocks, before, strict=True)]


class Sites:
    """Two servers, and a versioned bucket that the source can mirror to the target."""

    def __init__(self, stack: contextlib.ExitStack, binary: str) -> None:
        root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.target = stack.enter_context(started(binary, 8))
        assert self.target.key
        key = write_key(root / "key.toml", self.target.key["access_key"], self.target.key["secret_key"])
        (config := root / "cairn.toml").write_text(
            f'[[s3.remote]]\nname = "b"\nurl = "{self.target.s3}"\nkey_file = "{key}"\n'
            'accounts = ["bench"]\nmode = "mirror"\n'
        )
        self.source = stack.enter_context(started(binary, 8, config=str(config), pack_after="2s"))
        self.clocks = self.source.server.daemon.cpu_seconds, self.target.server.daemon.cpu_seconds
        self.bucket = self.new_bucket()

    def new_bucket(self) -> str:
        name = self.source.new_bucket(UNSIGNED)[1:]
        cli(self.source, "bucket", "set", name, "--versioning", "unlimited")
        return name

    def mirror(self) -> None:
        cli(self.target, "replication", "accept", self.bucket, "--user", USER)
        cli(self.source, "replication", "start", self.bucket, "--to", "b")
        self.catch_up()

    def status(self) -> Any:
        return cli(self.source, "replication", "status", self.bucket)

    def catch_up(self) -> None:
        while (status := self.status())["queued"] or not status["complete_up_to"]:
            expect(not (status["failed"] or status["paused"]), f"replication fails: {status}")
            time.sleep(0.5)

    def verify(self, versions: int) -> None:
        result = cli(self.source, "replication", "verify", self.bucket)
        expect(result["equal"] and result["versions"] == versions, f"not {versions} equal versions: {result}")


def rule(sites: Sites, rounds: int) -> None:
    source, objects = sites.source, 10_000
    sites.mirror()
    sites.target.server.daemon.stop()
    costs: dict[str, list[float]] = {sites.new_bucket(): [], sites.bucket: []}
    for turn in range(rounds):
        for bucket in sorted(costs, reverse=turn % 2 == 1):
            paths = (f"/{bucket}/{secrets.token_hex(16)}" for _ in range(objects))
            puts = [source.call(UNSIGNED, "PUT", path, os.urandom(SMALL)) for path in paths]
            spent = source.spent(functools.partial(source.send, UNSIGNED, puts)) + source.spent(source.wait_for_packs)
            costs[bucket].append(1000 * spent / objects)
    expect(sites.status()["queued"] == rounds * objects, "not every name is queued")
    plain, queued = map(statistics.median, costs.values())
    ratios = sorted(after / before for before, after in zip(*costs.values(), strict=True))
    print(f"CPU ms per PUT: {plain:.3f} without a rule, {queued:.3f} with one")
    print(f"ratio: {statistics.median(ratios):.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f})")


def lag(sites: Sites, rate: int) -> None:
    objects, lags = 60 * rate, []
    sites.mirror()
    puts = [sites.source.call(UNSIGNED, "PUT", f"/{sites.bucket}/{n}", os.urandom(SMALL)) for n in range(objects)]

    def paced() -> Iterator[traffic.Call]:
        start = time.monotonic()
        for number, put in enumerate(puts):
            time.sleep(max(0, start + number / rate - time.monotonic()))
            yield put

    with ThreadPoolExecutor() as pool:
        load = pool.submit(measure, lambda: sites.source.send(UNSIGNED, paced(), 64), *sites.clocks)
        while not load.done():
            complete = datetime.datetime.fromisoformat(sites.status()["complete_up_to"])
            lags.append(time.time() - complete.timestamp())
            time.sleep(0.4)
    seconds, source, target = load.result()
    print(f"{objects / seconds:.0f} PUTs a second; lag: median {statistics.median(lags):.1f} s, max {max(lags):.1f} s")
    print(f"CPU ms per PUT: source {1000 * source / objects:.2f}, target {1000 * target / objects:.2f}")
    sites.catch_up()
    sites.verify(objects)


def show_steps(sites: Sites, steps: dict[str, Callable[[], object]]) -> None:
    def loopback_bytes() -> float:
        return float(Path("/proc/net/dev").read_text().partition("lo:")[2].split()[0])

    print(f"| step | seconds | CPU s, source | target | MB over loopback |\n{'|---' * 5}|")
    for name, step in steps.items():
        seconds, source, target, sent = measure(step, *sites.clocks, loopback_bytes)
        print(f"| {name} | {seconds:.1f} | {source:.1f} | {target:.1f} | {sent / 1e6:.1f} |", flush=True)


def verify(sites: Sites, versions: int) -> None:
    def list_both() -> None:
        for site in sites.source, sites.target:
            site.expect_listed(f"/{sites.bucket}", versions)

    paths = (f"/{sites.bucket}/{n:09}" for n in range(versions))
    fill = functools.partial(sites.source.fill, SWIFT, paths, 0, 64)
    compare = functools.partial(sites.verify, versions)
    show_steps(sites, {"store": fill, "first copy": sites.mirror, "list names": list_both, "verify": compare})


def history(sites: Sites, versions: int) -> None:
    def store(count: int) -> None:
        sites.source.fill(SWIFT, itertools.repeat(f"/{sites.bucket}/name", count), 0, 64)

    def change() -> None:
        store(1)
        sites.catch_up()

    show_steps(sites, {"store": lambda: store(versions), "first copy": sites.mirror, "one more version": change})
    sites.verify(versions + 1)


def copy_bucket(tool: str, minio: Contender, bucket: str, cairn: Subject, root: Path) -> None:
    assert cairn.key
    environment = ENVIRONMENT | {
        "HOME": str(root),
        "MC_HOST_old": minio.urls[0].replace("//", f"//{minio.access_key}:{minio.secret_key}@"),
        "MC_HOST_new": cairn.s3.replace("//", f"//{cairn.key['access_key']}:{cairn.key['secret_key']}@"),
    }
    if tool == "mc mirror":
        cairn.cost(UNSIGNED, "PUT", [f"/{bucket}"])
        command = ["mc", "mirror", "--quiet", f"old/{bucket}", f"new/{bucket}"]
        subprocess.run(command, env=environment, stdout=subprocess.DEVNULL, check=True)
    else:
        key = str(write_key(root / "key.toml", minio.access_key, minio.secret_key))
        cli(cairn, "import", minio.urls[0], "--key-file", key, "--gateway", cairn.s3, "--bucket", bucket)


def compare_imports(stack: contextlib.ExitStack, binary: str, rounds: int) -> None:
    root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    minio = start_minio(stack, root, 1, "127.0.0.1")

    def turn(tool: str, bucket: str, objects: int) -> list[float]:
        with started(binary, 8) as cairn:
            os.sync()
            clocks = children_cpu_seconds, minio.cpu_seconds, cairn.server.daemon.cpu_seconds
            figures = measure(lambda: copy_bucket(tool, minio, bucket, cairn, root), *clocks)
            cairn.expect_listed(f"/{bucket}", objects)
            return figures

    print(f"| objects | tool | seconds | objects/s | MB/s | CPU s, tool | MinIO | Cairn |\n{'|---' * 8}|")
    for objects, size in (5000, SMALL), (500, 1 << 20), (12, 64 << 20):
        bucket = f"size-{size}"
        traffic.send(minio.urls, [minio.call("PUT", f"/{bucket}")], 1)
        traffic.send(minio.urls, (minio.call("PUT", f"/{bucket}/{n}", os.urandom(size)) for n in range(objects)), 8)
        rows: dict[str, list[list[float]]] = {"cairn import": [], "mc mirror": []}
        for number in range(rounds):
            for tool in sorted(rows, reverse=number % 2 == 1):
                rows[tool].append(turn(tool, bucket, objects))
        for tool, turns in rows.items():
            seconds, *cpu = (statistics.median(column) for column in zip(*turns, strict=True))
            cells = (f"{cell:.1f}" for cell in (seconds, objects / seconds, objects * size / seconds / 1e6, *cpu))
            print(f"| {objects} of {size >> 10} KiB | {tool} | {' | '.join(cells)} |", flush=True)


def children_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def main() -> None:
    benches = {"rule": (rule, 6), "lag": (lag, 1000), "verify": (verify, 1_000_000), "history": (history, 100_000)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bench", choices=["import", *benches])
    parser.add_argument("binary")
    parser.add_argument("--count", type=positive, help="rounds of import and rule, PUTs a second, or versions")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        if options.bench == "import":
            compare_imports(stack, options.binary, options.count or 3)
        else:
            bench, default = benches[options.bench]
            bench(Sites(stack, options.binary), options.count or default)


if __name__ == "__main__":
    run(main)
