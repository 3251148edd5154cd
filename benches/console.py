#!/usr/bin/env python3
"""Measures the web console with a large file and with a large container.

`file`: Chromium uploads a file through a connection that breaks once, then downloads it. The server's peak memory
is printed after a small file and after the large one. TMPDIR needs 4.5 times the file's size.
`container`: loads the first page of a container with many objects, alternating with a container of 1000.

Needs a release build, and `eval "$(tests/run --tools python chromium fonts)"`.
"""

import argparse
import hashlib
import os
import statistics
import time
from pathlib import Path

from playwright.sync_api import expect as expect_page
from subject import SWIFT, Subject, positive, run, started

from support.browser import Proxy, Tab, chromium
from support.waiting import expect

MIB = 1 << 20


def enter(subject: Subject, tab: Tab) -> None:
    tab.enter(subject.server.cli("console", "--url", tab.url, "--user", "bench:admin")["link"])


def digest(path: Path) -> bytes:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha1").digest()


def large_file(subject: Subject, mib: int) -> None:
    print(f"| file | sent again | up: s | CPU s | down: s | CPU s | peak memory |\n{'|---' * 7}|")
    with chromium() as browser, Proxy(subject.server.daemon.ready()["console"]) as proxy:
        tab = Tab(browser, proxy.url)
        tab.context.set_default_timeout(0)
        enter(subject, tab)
        for size in (256, mib):
            path = subject.data.parent / f"file-{size}"
            with path.open("wb") as file:
                file.writelines(os.urandom(MIB) for _ in range(size))
            tab.open(f"folder?container={subject.new_bucket()[1:]}")
            proxy.sent, proxy.cuts, proxy.cut_at = 0, 0, (size // 2 + 40) * MIB
            marks = [(time.monotonic(), subject.server.daemon.cpu_seconds())]
            tab.choose("Upload files", path)
            expect_page(tab.control(path.name)).to_be_visible(timeout=3_600_000)
            marks.append((time.monotonic(), subject.server.daemon.cpu_seconds()))
            tab.press(path.name)
            back = tab.download("Download")
            marks.append((time.monotonic(), subject.server.daemon.cpu_seconds()))
            expect(proxy.cuts == 1 and digest(back) == digest(path), "expected one cut and an identical file")
            costs = " | ".join(f"{marks[at + 1][i] - marks[at][i]:.0f}" for at in (0, 1) for i in (0, 1))
            again, peak = proxy.sent // MIB - size, subject.megabytes()[1]
            print(f"| {size} MiB | {again} MiB | {costs} | {peak} MB |", flush=True)


def large_container(subject: Subject, objects: int) -> None:
    """Half of the names are in one folder, which the page must skip."""
    buckets = {count: subject.new_bucket() for count in (1000, objects)}
    for count, bucket in buckets.items():
        subject.fill(SWIFT, (f"{bucket}/{'folder/' * (n % 2)}object-{n:08}" for n in range(count)), 0)
    with chromium() as browser:
        tab = Tab(browser, subject.server.daemon.ready()["console"])
        enter(subject, tab)
        times: dict[int, list[list[float]]] = {count: [] for count in buckets}
        marks = "(it => [it.responseEnd, it.domComplete])(performance.getEntriesByType('navigation')[0])"
        for count in [*buckets] * 25:
            tab.open(f"folder?container={buckets[count][1:]}")
            expect(tab.page.locator("tbody tr").count() == 200, "the page is not full")
            times[count].append(tab.page.evaluate(marks))
    print("| objects | answered, ms | shown, ms |\n|---|---|---|")
    for count, rounds in times.items():
        print(f"| {count:,} | {' | '.join(f'{statistics.median(ms):.0f}' for ms in zip(*rounds, strict=True))} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mode", choices=["file", "container"])
    parser.add_argument("binary")
    parser.add_argument("--mib", type=positive, default=5120, help="the size of the file (5120)")
    parser.add_argument("--objects", type=positive, default=1_000_000, help="objects in the container (1000000)")
    options = parser.parse_args()
    with started(options.binary, 64) as subject:
        if options.mode == "file":
            large_file(subject, options.mib)
        else:
            large_container(subject, options.objects)


if __name__ == "__main__":
    run(main)
