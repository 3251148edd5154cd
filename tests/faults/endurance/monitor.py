"""Watches a store as an operator does: its status, and the resources of its servers."""

import contextlib
import json
import os
import re
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from support.daemon import Daemon
from support.hard_disk_store import HardDiskStore
from support.recording import in_background
from support.waiting import expect

INTERVAL_SECONDS = 3


class Usage(NamedTuple):
    files: int
    memory_mib: int

    def __str__(self) -> str:
        return f"{self.files} open files and {self.memory_mib} MiB"

    def is_within(self, bound: "Usage") -> bool:
        return self.files <= bound.files and self.memory_mib <= bound.memory_mib


def highest(usages: list[Usage]) -> Usage:
    return Usage(max(usage.files for usage in usages), max(usage.memory_mib for usage in usages))


def usage_of(server: Daemon) -> Usage:
    expect(server.process.poll() is None, f"{server.name} has ended with {server.process.returncode}")
    process = Path(f"/proc/{server.process.pid}")
    # Without the pages of the binary, which the kernel drops and reloads as it likes.
    resident_kib = int(re.findall(r"RssAnon:\s*(\d+)", (process / "status").read_text())[0])
    return Usage(len(os.listdir(process / "fd")), resident_kib >> 10)


class Monitor:
    def __init__(self, store: HardDiskStore, log: Path) -> None:
        self.store = store
        self.log = log
        self.statuses: list[Any] = []
        self.peak = self.usage()

    def usage(self) -> Usage:
        """The highest figures among the servers."""
        return highest([usage_of(server) for server in self.store.servers])

    def status(self) -> Any:
        """The document of `cairn cluster status`. If the command fails, the document has only that problem."""
        try:
            done = self.store.run("cluster", "status", "--json")
            status, error = json.loads(done.stdout or "{}"), done.stderr.decode().strip()
        except subprocess.TimeoutExpired as timeout:
            status, error = {}, str(timeout)
        if "healthy" not in status:
            status = {"healthy": False, "problem_kinds": ["no_status"], "problems": [error]}
        with self.log.open("a") as log:
            log.write(f"{time.strftime('%T', time.gmtime())} {json.dumps(status)}\n")
        return status

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        """Fills `statuses` and `peak` with the samples of this block."""
        stop = threading.Event()
        self.statuses = []
        self.peak = self.usage()

        def watch_status() -> None:
            while not stop.wait(INTERVAL_SECONDS):
                self.statuses.append(self.status())

        def watch_usage() -> None:
            while not stop.wait(1):
                self.peak = highest([self.peak, self.usage()])

        watchers = [in_background(watch_status), in_background(watch_usage)]
        try:
            yield
        finally:
            stop.set()
        for watcher in watchers:
            watcher.result()
