"""A client of the bench: `fsspec_client.py cairn|s3`. `legs.py` describes its environment, input and output."""

import functools
import itertools
import json
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import fsspec  # type: ignore[import-not-found, import-untyped, unused-ignore]


def file_systems(protocol: str, settings: dict[str, Any]) -> list[Any]:
    """Neither kind splits a call into concurrent requests, so the threads alone set the concurrency."""
    if protocol == "cairn":
        return [fsspec.filesystem("cairn", account=settings["account"], max_concurrency=1)]
    gateways = [
        fsspec.filesystem(
            "s3", endpoint_url=url, key=settings["access_key"], secret=settings["secret_key"], max_concurrency=1,
            client_kwargs={"verify": settings["authority"], "region_name": "us-east-1"},
            config_kwargs={"retries": {"total_max_attempts": 1}, "max_pool_connections": 64},
        )
        for url in settings["gateways"]
    ]
    for gateway in gateways:
        # This counts attempts.
        gateway.retries = 1
    return gateways


def send(bucket: str, pattern: bytes, request: dict[str, Any], file_system: Any) -> None:
    path, offset, length = f"{bucket}/{request['name']}", request["offset"], request["length"]
    start = request["origin"] + offset
    if request["operation"] == "put":
        file_system.pipe_file(path, pattern[start : start + length])
        return
    ends = {"start": offset, "end": offset + length} if request["operation"] == "range" else {}
    read = file_system.cat_file(path, **ends)
    # `startswith` compares without a copy.
    if len(read) != length or not pattern.startswith(read, start):
        raise ValueError(f"{path}: the {length} bytes at {offset} are not those stored")


def main() -> None:
    settings = json.loads(os.environ["BENCH_SETTINGS"])
    send_one = functools.partial(send, settings["bucket"], Path(settings["pattern"]).read_bytes())
    systems = file_systems(sys.argv[1], settings)
    for batch in map(json.loads, sys.stdin):
        start = time.monotonic()
        with ThreadPoolExecutor(batch["concurrency"]) as pool:
            list(pool.map(send_one, batch["requests"], itertools.cycle(systems)))
        print(time.monotonic() - start, flush=True)


if __name__ == "__main__":
    main()
