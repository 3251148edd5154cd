#!/usr/bin/env python3
"""Compares the takeover of MinIO's drives with `mc mirror` between two MinIOs on the same disk.

All stores have six drives. Needs `eval "$(tests/run --tools python minio mc)"`, and 6 GB in TMPDIR.
"""

import argparse
import contextlib
import os
import resource
import subprocess
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

import contenders
import subject
import traffic
from contenders import BUCKET, DISKS, Contender

from support.as_minio import SETTINGS
from support.daemon import Daemon
from support.waiting import expect

AT_ONCE = 8
LARGE = (24, 64 << 20)
SMALL_BYTES = 4 << 10


@dataclass
class Cost:
    seconds: float
    cpu_seconds: float
    megabytes: int = 0


def start_minio(stack: contextlib.ExitStack, root: Path) -> Contender:
    root.mkdir()
    minio = contenders.start_minio(stack, root, 1, "127.0.0.1")
    minio.create_bucket()
    return minio


def fill(minio: Contender, count: int, size: int) -> None:
    calls = (minio.call("PUT", f"{BUCKET}/{n % 100}/{n}", os.urandom(size)) for n in range(count))
    traffic.send(minio.urls, calls, AT_ONCE)


def mirror(source: Contender, count: int) -> Cost:
    def cpu_seconds() -> float:
        return source.cpu_seconds() + target.cpu_seconds() + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])

    with tempfile.TemporaryDirectory(prefix="cairn-bench-") as home, contextlib.ExitStack() as stack:
        target = start_minio(stack, Path(home, "target"))
        variables = {"PATH": os.environ["PATH"], "HOME": home}
        for name, store in (("source", source), ("target", target)):
            variables[f"MC_HOST_{name}"] = store.urls[0].replace("//", f"//{store.access_key}:{store.secret_key}@")
        os.sync()
        began, before = time.monotonic(), cpu_seconds()
        subprocess.run(["mc", "mirror", f"source{BUCKET}", f"target{BUCKET}"], env=variables, check=True,
                       stdout=subprocess.DEVNULL)
        cost = Cost(time.monotonic() - began, cpu_seconds() - before)
        copied = len(list(Path(home, "target").glob(f"disk0{BUCKET}/*/*")))
        expect(copied == count, f"mc has copied {copied} of {count} objects")
    return cost


def take_over(binary: Path, minio: Contender, root: Path, count: int) -> Cost:
    """From the start of the process until it serves."""
    (root / "minio").symlink_to(binary)
    variables = SETTINGS | {"MINIO_ROOT_USER": minio.access_key, "MINIO_ROOT_PASSWORD": minio.secret_key}
    os.sync()
    began = time.monotonic()
    with Daemon(str(root / "minio"), str(root / "cairn"), "server", f"{root}/disk{{0...{DISKS - 1}}}",
                environment=variables, directory=str(root)) as cairn:
        while not cairn.announced():
            expect(cairn.process.poll() is None and "the takeover waits" not in cairn.log(), cairn.log()[-1000:])
            time.sleep(0.1)
        words = Path(f"/proc/{cairn.process.pid}/status").read_text().split()
        cost = Cost(time.monotonic() - began, cairn.cpu_seconds(), int(words[words.index("VmHWM:") + 1]) // 1000)
        expect(f"EQUAL: {count:,} versions" in cairn.log(), cairn.log()[-1000:])
    return cost


def multiply(root: Path, times: int) -> None:
    """An object's files do not have its name, so hard links make more objects much faster than MinIO does."""
    for bucket in root.glob(f"disk*{BUCKET}"):
        folders = list(bucket.iterdir())
        for number in range(1, times):
            (bucket / f"copy{number}").mkdir()
            subprocess.run(["cp", "-al", *folders, bucket / f"copy{number}"], check=True)


def measure(binary: Path, count: int, size: int, times: int = 1) -> None:
    with tempfile.TemporaryDirectory(prefix="cairn-bench-") as home:
        root = Path(home, "source")
        with contextlib.ExitStack() as stack:
            minio = start_minio(stack, root)
            fill(minio, count, size)
            peer = mirror(minio, count) if times == 1 else None
        multiply(root, times)
        own = take_over(binary, minio, root, count * times)
    figures = [f"{count * times:,} of {size >> 10:,} KiB", f"{own.seconds:.1f}", f"{own.cpu_seconds:.1f}",
               str(own.megabytes)]
    if peer:
        figures += [f"{peer.seconds:.1f}", f"{peer.cpu_seconds:.1f}", f"{peer.seconds / own.seconds:.1f}"]
    print(f"| {' | '.join(figures)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--small", type=subject.positive, default=10_000, help="the number of small objects")
    parser.add_argument("--rows", nargs="+", choices=["large", "small", "many"], default=["large", "small", "many"])
    options = parser.parse_args()
    rows = {"large": LARGE, "small": (options.small, SMALL_BYTES), "many": (options.small, SMALL_BYTES, 10)}
    print("| objects | takeover, s | CPU s | peak memory, MB | `mc mirror`, s | CPU s | times as fast |")
    for name in options.rows:
        measure(options.binary.resolve(), *rows[name])


if __name__ == "__main__":
    subject.run(main)
