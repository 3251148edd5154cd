#!/usr/bin/env python3
"""Compares the disk space and the CPU time of compression with those of MinIO and Garage.

Each file is one kind of data, and is stored as objects of 8 MiB.
Needs `eval "$(tests/run --tools python minio garage)"`.
"""

import argparse
import contextlib
import os
import random
import secrets
import statistics
import subprocess
import tempfile
from pathlib import Path

import contenders
import subject
import traffic
from contenders import BUCKET, Contender

from support.daemon import free_ports
from support.waiting import wait_until

OBJECT_BYTES = 8 << 20
SMALL_SIZES = [4 << 10, 16 << 10, 64 << 10, 128 << 10]
AT_ONCE = 4
ROUNDS = 7
BLOCK_BYTES = 65_544


def start_garage(stack: contextlib.ExitStack, root: Path) -> Contender:
    """One copy, with the default compression."""
    (rpc, port), key, secret = free_ports(2), f"GK{secrets.token_hex(12)}", secrets.token_hex(32)
    (root / "garage.toml").write_text(
        f'metadata_dir = "meta"\ndata_dir = "disk0"\nreplication_factor = 1\nrpc_secret = "{secret}"\n'
        f'rpc_bind_addr = "127.0.0.1:{rpc}"\nrpc_public_addr = "127.0.0.1:{rpc}"\n'
        f'[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "127.0.0.1:{port}"\n')
    garage = ["garage", "-c", "garage.toml"]
    process = stack.enter_context(subprocess.Popen([*garage, "server"], cwd=root, stderr=subprocess.DEVNULL))
    stack.callback(process.kill)

    def run(command: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*garage, *command.split()], cwd=root, capture_output=True, text=True)

    wait_until("Garage serves", lambda: not run("status").returncode, 0.5)
    node = run("node id -q").stdout.partition("@")[0]
    for command in (f"layout assign -z one -c 100G {node}", "layout apply --version 1",
                    f"key import --yes {key} {secret}", f"key allow --create-bucket {key}"):
        run(command).check_returncode()
    return Contender("Garage", [f"http://127.0.0.1:{port}"], [process.pid], key, secret, root=root)


def used(store: Contender) -> int:
    assert store.root
    return sum(map(subject.allocated, store.root.glob("disk*")))


def cost(store: Contender, calls: list[traffic.Call]) -> float:
    before = store.cpu_seconds()
    traffic.send(store.urls, calls, AT_ONCE)
    return store.cpu_seconds() - before


def cut(data: bytes, sizes: list[int]) -> list[bytes]:
    pieces: list[bytes] = []
    start = 0
    while start < len(data):
        pieces.append(data[start:start + sizes[len(pieces) % len(sizes)]])
        start += len(pieces[-1])
    return pieces


def put(store: Contender, name: str, objects: list[bytes]) -> float:
    # MinIO compresses by the extension.
    return cost(store, [store.call("PUT", f"{BUCKET}/{name}-{n}.txt", body) for n, body in enumerate(objects)])


def get(store: Contender, name: str, objects: list[bytes]) -> float:
    calls = [store.call("GET", f"{BUCKET}/{name}-{n}.txt", min_bytes=len(body)) for n, body in enumerate(objects)]
    return cost(store, calls)


def percent_used(store: Contender, name: str, objects: list[bytes]) -> float:
    before = used(store)
    put(store, name, objects)
    wait_until("the objects are packed", store.is_settled, 0.5)
    return 100 * (used(store) - before) / sum(map(len, objects)) * (3 if store.name == "Garage" else 1)


def blocks_for_a_range(cairn: Contender, name: str, size: int) -> float:
    def bytes_read() -> int:
        return int(Path(f"/proc/{cairn.pids[0]}/io").read_text().split()[1])

    path, calls = f"{BUCKET}/{name}-0.txt", []
    for start in random.Random(1).sample(range(size - 4096), 300):
        headers = cairn.request("GET", path).headers | {"range": f"bytes={start}-{start + 4095}"}
        calls.append(traffic.prepare("GET", path, headers, b"", 4096))
    before = bytes_read()
    cost(cairn, calls)
    return (bytes_read() - before) / len(calls) / BLOCK_BYTES


def compare(cairn: Contender, minio: Contender, garage: Contender, file: Path) -> None:
    data, name = file.read_bytes(), file.stem
    large, small = cut(data, [OBJECT_BYTES]), cut(data[:OBJECT_BYTES * 2], SMALL_SIZES)
    figures = [f"{percent_used(store, name, large):.1f}" for store in (cairn, minio, garage)]
    figures += [f"{percent_used(store, f'{name}-small', small):.0f}" for store in (cairn, minio, garage)]
    for work in (put, get):
        seconds = [[work(store, f"{name}-{turn}", large) for store in (cairn, minio)] for turn in range(ROUNDS)]
        figures += [f"{sum(of_store) / ROUNDS / len(data) * 1e9:.1f}" for of_store in zip(*seconds, strict=True)]
    figures.append(f"{blocks_for_a_range(cairn, name, len(large[0])):.1f}")
    print(f"| {name} | {' | '.join(figures)} |", flush=True)


def cost_of_noise(cairn: Contender, binary: str) -> float:
    """The CPU time of incompressible uploads with compression on, divided by that with compression off."""
    objects = [os.urandom(OBJECT_BYTES) for _ in range(32)]

    def seconds(setting: str) -> float:
        credentials = f"{cairn.root}/host0/credentials.toml"
        command = [binary, "cluster", "set", "--compression", setting, "--credentials", credentials]
        subprocess.run(command, check=True, capture_output=True)
        return put(cairn, "noise", objects)

    ratios = []
    for turn in range(2 * ROUNDS):
        taken = {setting: seconds(setting) for setting in (("on", "off") if turn % 2 else ("off", "on"))}
        ratios.append(taken["on"] / taken["off"])
    return statistics.median(ratios)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("files", nargs="+", type=Path)
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        roots = [Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="cairn-bench-"))) for _ in range(3)]
        settings = ["--pack-after=1s", "--delete-grace=0s"]
        stores = (
            contenders.start_cairn(stack, roots[0], 1, settings, options.binary),
            contenders.start_minio(stack, roots[1], 1, "127.0.0.1", settings={"MINIO_COMPRESSION_ENABLE": "on"}),
            start_garage(stack, roots[2]),
        )
        for store in stores:
            store.create_bucket()
        print("| data | disk, % | MinIO | Garage x 3 | small objects | MinIO | Garage x 3 "
              "| PUT, s/GB | MinIO | GET, s/GB | MinIO | blocks |")
        for file in options.files:
            compare(*stores, file)
        ratio = cost_of_noise(stores[0], options.binary)
        print(f"incompressible uploads: {ratio:.3f} of the CPU time without compression")


if __name__ == "__main__":
    subject.run(main)
