#!/usr/bin/env python3
"""Measures what the copies of the metadata cost the PUTs of one server with six disks. The floor is `off`.

`hard-disks` uses the model disks, with the metadata in memory. `flash` uses six ext4 images and the metadata in TMPDIR,
and also runs MinIO on such images: first `eval "$(tests/run --tools minio)"`.
`takeover` times a start without the metadata, and `idle` counts the bytes that an idle store writes, both on the
model disks. Use a release build. Needs root.
"""

import argparse
import collections
import contextlib
import itertools
import os
import shutil
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import traffic
from contenders import BUCKET, DISKS, Contender, start_minio
from subject import positive, run

from support import waiting
from support.daemon import ANY_PORT, ENVIRONMENT, Daemon
from support.hard_disk_store import HardDiskStore
from support.hard_disks import attach_loop, mount
from support.recording import ACCESS_KEY, KIB, POOL, SECRET_KEY
from support.temporary import in_memory

CLIENTS = 16
NAMES = itertools.count()

# The rates and the CPU milliseconds of each PUT, by size and by setting.
Samples = dict[tuple[int, str], list[tuple[float, float]]]


def put_for(store: Contender, size: int, seconds: float) -> list[float]:
    def calls() -> Iterator[traffic.Call]:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            start = (number := next(NAMES)) * size % (len(POOL) - size)
            yield store.call("PUT", f"{BUCKET}/{number}", memoryview(POOL)[start : start + size])

    return traffic.send(store.urls, calls(), CLIENTS)


def sample(store: Contender, size: int, seconds: float) -> tuple[float, float]:
    began, cpu = time.monotonic(), store.cpu_seconds()
    count = len(put_for(store, size, seconds))
    return count / (time.monotonic() - began), 1000 * (store.cpu_seconds() - cpu) / count


@contextlib.contextmanager
def hard_disk_store(binary: str, *options: str) -> Iterator[tuple[HardDiskStore, Contender]]:
    with tempfile.TemporaryDirectory(dir=in_memory()) as directory, contextlib.ExitStack() as stack:
        server = HardDiskStore(stack, binary, Path(directory), 1, *options)
        store = Contender("Cairn", [server.url], [server.servers[0].process.pid], ACCESS_KEY, SECRET_KEY)
        store.create_bucket()
        yield server, store


def on_hard_disks(binary: str, lag: str, seconds: float, samples: Samples) -> None:
    with hard_disk_store(binary, "--metadata-lag", lag) as (server, store):
        # The packs of the small objects would slow the large ones.
        for size in (256 * KIB, 4 * KIB):
            samples[size, lag].append(sample(store, size, seconds))
        hung = server.disks.all[0].shared
        hung.hangs_until = time.monotonic_ns() + 20 * 10**9
        slowest = max(put_for(store, 4 * KIB, 8))
        print(f"{lag}: beside a hung disk, the slowest PUT of 4 KiB took {slowest:.2f} s", flush=True)
        hung.hangs_until = 0


def on_flash(binary: str, lag: str, seconds: float, samples: Samples) -> None:
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
        root = Path(directory)
        disks = [root / f"disk{number}" for number in range(DISKS)]
        for disk in disks:
            disk.mkdir()
            subprocess.run(["fallocate", "--length", "2G", image := disk.with_suffix(".img")], check=True)
            subprocess.run(["mkfs.ext4", "-q", "-E", "nodiscard", image], check=True)
            mount(stack, f"/dev/{attach_loop(stack, image)}", disk, "ext4", "noinit_itable")
        if lag == "MinIO":
            store = start_minio(stack, root, 1, "127.0.0.1")
        else:
            keys = {"CAIRN_S3_ACCESS_KEY": ACCESS_KEY, "CAIRN_S3_SECRET_KEY": SECRET_KEY}
            arguments = ["server", "--data", f"{root}/data", "--listen", ANY_PORT, "--swift-listen", ANY_PORT,
                         "--cdn-listen", "none", "--log", "info,access=warn", "--metadata-lag", lag]
            arguments += [f"--volume={disk}" for disk in disks]
            server = stack.enter_context(Daemon(binary, f"{root}/data", *arguments, environment=ENVIRONMENT | keys))
            store = Contender("Cairn", [server.ready()["s3"]], [server.process.pid], ACCESS_KEY, SECRET_KEY)
        store.create_bucket()
        samples[4 * KIB, lag].append(sample(store, 4 * KIB, seconds))


def time_takeover(binary: str, objects: int) -> None:
    waiting.TIMEOUT_SECONDS = 1800
    with hard_disk_store(binary) as (server, store):
        daemon = server.servers[0]
        with server.disks.instant():
            puts = (store.call("PUT", f"{BUCKET}/{number}", os.urandom(100)) for number in range(objects))
            traffic.send(store.urls, puts, 64)
            daemon.stop()
        for is_lost in (False, True):
            if is_lost:
                shutil.rmtree(f"{daemon.name}/meta")
            server.disks.drop_cache()
            began = time.monotonic()
            daemon.start(binary)
            store.urls = [daemon.ready()["s3"]]
            traffic.send(store.urls, [store.call("GET", f"{BUCKET}/{objects - 1}", min_bytes=100)], 1)
            print(f"start with{'out' * is_lost} the metadata: {time.monotonic() - began:.1f} s", flush=True)
            daemon.stop()


def count_idle_writes(binary: str, minutes: int) -> None:
    with hard_disk_store(binary, "--pack-after", "1s") as (server, store):
        for size in (256 * KIB, 4 * KIB):
            put_for(store, size, 1)
        # The daily backup first runs after ten minutes, and the weekly comparison after an hour.
        for minute in range(1, minutes + 1):
            time.sleep(60)
            print(f"minute {minute}: {sum(disk.shared.written for disk in server.disks.all)} bytes in all", flush=True)


def compare_puts(binary: str, is_flash: bool, rounds: int, seconds: float) -> None:
    samples: Samples = collections.defaultdict(list)
    for _ in range(rounds):
        for lag in ["off", "1s", "0s", "MinIO"] if is_flash else ["off", "1s", "0s"]:
            (on_flash if is_flash else on_hard_disks)(binary, lag, seconds, samples)

    print("| PUT | metadata_lag | per second | range | of `off` | CPU ms each |\n|---|---|---|---|---|---|")
    for (size, lag), results in sorted(samples.items(), key=lambda item: item[0][0]):
        rates = [rate for rate, _ in results]
        floor = statistics.median(rate for rate, _ in samples[size, "off"])
        rate, cpu = statistics.median(rates), statistics.median(cpu for _, cpu in results)
        print(f"| {size // KIB} KiB | {lag} | {rate:.0f} | {min(rates):.0f} to {max(rates):.0f} "
              f"| {100 * rate / floor:.0f} % | {cpu:.2f} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("question", choices=["hard-disks", "flash", "takeover", "idle"])
    parser.add_argument("binary", type=os.path.abspath)
    parser.add_argument("--rounds", type=positive, default=3)
    parser.add_argument("--seconds", type=positive, default=10, help="of each sample (%(default)s)")
    parser.add_argument("--objects", type=positive, default=1_000_000, help="for takeover (%(default)s)")
    parser.add_argument("--minutes", type=positive, default=125, help="for idle (%(default)s)")
    options = parser.parse_args()
    if options.question == "takeover":
        time_takeover(options.binary, options.objects)
    elif options.question == "idle":
        count_idle_writes(options.binary, options.minutes)
    else:
        compare_puts(options.binary, options.question == "flash", options.rounds, options.seconds)


if __name__ == "__main__":
    run(main)
