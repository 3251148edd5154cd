#!/usr/bin/env python3
"""Measures the size of the container image, and the time from `podman run` to the first object stored through S3.

Needs root, `tests/run --tools podman binutils`, and a static release build. Use an idle machine.
"""

import argparse
import contextlib
import secrets
import statistics
import time
from pathlib import Path

from subject import positive, run

from support.daemon import free_addresses
from support.image import build, compressed_bytes, podman
from support.signer import Request
from support.waiting import wait_until

SECRET = secrets.token_hex(20)


def start(volume: str) -> tuple[float, float]:
    """The seconds until `podman run` returns, and until an object of 1 MiB is stored."""
    [address] = free_addresses(1)
    request = Request(f"http://{address}", None, "PUT", "/bench/first", secrets.token_bytes(1 << 20))
    request.sign("bench", SECRET)

    def is_stored() -> bool:
        with contextlib.suppress(ConnectionError):
            return request.send().status == 200
        return False

    began = time.monotonic()
    name = podman("run", "--detach", "--rm", f"--publish={address}:9000", f"--volume={volume}:/var/lib/cairn",
                  "--env=CAIRN_S3_ACCESS_KEY=bench", f"--env=CAIRN_S3_SECRET_KEY={SECRET}",
                  "--env=CAIRN_S3_BUCKETS=bench", "cairn")
    started = time.monotonic()
    wait_until("an object is stored", is_stored, pause=0.01)
    stored = time.monotonic()
    podman("stop", name)
    return started - began, stored - began


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--rounds", type=positive, default=7, help="starts of each kind (7)")
    options = parser.parse_args()
    build(options.binary, "cairn")
    print(f"The image has {compressed_bytes('cairn') / 1e6:.1f} MB with gzip.\n")
    print("| Volume | first object, median s | slowest | of the median, `podman run` |\n|---|---|---|---|")
    for kind in ("new", "used"):
        engine, total = zip(*(start(f"data{n}") for n in range(options.rounds)), strict=True)
        print(f"| {kind} | {statistics.median(total):.2f} | {max(total):.2f} | {statistics.median(engine):.2f} |")


if __name__ == "__main__":
    run(main)
