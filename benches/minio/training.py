"""The load from which deploy/package optimises the binary: common S3 requests, at one server and at three."""

import argparse
import contextlib
import os
import tempfile
from pathlib import Path

import traffic
from contenders import BUCKET, Contender, start_cairn
from subject import run

from support.waiting import wait_until

# The number of objects, by size in KiB.
OBJECTS = {4: 3000, 64: 400, 256: 400, 1024: 100, 16384: 8}


def exercise(store: Contender) -> None:
    store.create_bucket()
    for kib, count in OBJECTS.items():
        paths = [f"{BUCKET}/{kib}/{n}" for n in range(count)]
        for clients, part in (1, paths[: count // 4]), (8, paths):
            traffic.send(store.urls, (store.call("PUT", path, os.urandom(kib << 10)) for path in part), clients)
            traffic.send(store.urls, (store.call("GET", path) for path in part), clients)
        wait_until("all small objects are packed", store.is_settled, 1)
        traffic.send(store.urls, [store.call("GET", f"{BUCKET}?list-type=2")] * 20, 1)
        for method in "GET", "HEAD", "DELETE":
            traffic.send(store.urls, (store.call(method, path) for path in paths), 8)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", help="the binary that records its profile")
    os.environ["CAIRN_TEST_BIN"] = parser.parse_args().binary
    for machines in 1, 3:
        with tempfile.TemporaryDirectory(prefix="cairn-training-") as root, contextlib.ExitStack() as stack:
            exercise(start_cairn(stack, Path(root), machines, ["--pack-after", "2s"]))


if __name__ == "__main__":
    run(main)
