#!/usr/bin/env python3
"""Grows one bucket of `cairn server` through S3, deletes nine tenths of it, and shows what size and age cost.

The objects have 100 bytes and random names, in 256 folders. Between the rows the load pauses, or the server is killed
under load. The deletion takes the first nine tenths of each folder, so that every listing has to pass them. The floor
of the listings is a fresh store with the remaining objects. Any failed request, wrong byte or lost object ends the run.

The last of the metadata goes when the packs are compacted, within a day. The run skips that day with libfaketime, so
begin with `eval "$(tests/run --tools faketime)"`. Use a release build and an idle machine. The defaults take two and a
half hours, and at most 60 GB in TMPDIR.
"""

import argparse
import base64
import contextlib
import hashlib
import hmac
import os
import random
import re
import shutil
import statistics
import threading
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

import traffic
from subject import UNSIGNED, Subject, allocated, positive, run, started

from support import waiting
from support.clocks import wrong_clock
from support.signer import Request
from support.waiting import TimedOut, expect, wait_until

BUCKET = "/growth"
OBJECT_BYTES = 100
CLIENTS = 64
DELETING_CLIENTS = 4
PARTS = "state", "log", "snapshots"

# The growth ends early if the store, and a second copy of its metadata for a compaction, exceed this.
MAX_BYTES = 50 * 10**9

# Within a folder, the names from here on are the tenth that is not deleted.
FIRST_KEPT = f"{9 * 2**32 // 10:08x}"

# The most objects that are read to check the store, and the most that are written just before a kill.
SAMPLE = 10_000

# A server is quiet if it uses less than this share of a core for five seconds.
QUIET = 0.05

# Turns of the listings in each store, and the listings of the folders in one turn.
LISTING_TURNS, FOLDER_LISTINGS = 3, 20


class Outcome(NamedTuple):
    """A line of the last table."""

    what: str
    value: float
    limit: float


def name_of(number: int) -> str:
    digits = hashlib.blake2s(number.to_bytes(8), digest_size=16).hexdigest()
    return f"{digits[:2]}/{digits[2:]}"


def body_of(name: str) -> bytes:
    return hashlib.shake_128(name.encode()).digest(OBJECT_BYTES)


def is_kept(name: str) -> bool:
    return name[3:] >= FIRST_KEPT


def print_row(cells: Iterable[str]) -> None:
    print(f"| {' | '.join(cells)} |", flush=True)


def print_head(titles: list[str]) -> None:
    print(f"\n| {' | '.join(titles)} |\n{'|---' * len(titles)}|", flush=True)


def say(text: str) -> None:
    print(f"- {text}", flush=True)


def puts(subject: Subject, names: Iterable[str]) -> Iterator[traffic.Call]:
    """Signs with a cached key. `Subject.call` would take a third of the machine from the server."""
    signed = "host;x-amz-content-sha256;x-amz-date"
    for number, name in enumerate(names):
        path = f"{BUCKET}/{name}"
        if number % 10_000 == 0:
            first = subject.sign("PUT", path, "UNSIGNED-PAYLOAD")
            lines = "".join(f"{header}:{first.headers[header]}\n" for header in signed.split(";"))
            authorization = first.headers["authorization"].removesuffix(first.signature)
        digest = hashlib.sha256(f"PUT\n{path}\n\n{lines}\n{signed}\nUNSIGNED-PAYLOAD".encode()).hexdigest()
        text = f"AWS4-HMAC-SHA256\n{first.time}\n{first.scope}\n{digest}"
        first.headers["authorization"] = authorization + hmac.digest(first.key, text.encode(), "sha256").hex()
        yield traffic.prepare("PUT", path, first.headers, body_of(name))


def request(subject: Subject, method: str, target: str, body: bytes = b"") -> Request:
    assert subject.key
    headers = {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()} if body else {}
    unsigned = Request(subject.s3, None, method, BUCKET + target, body, headers)
    return unsigned.sign(subject.key["access_key"], subject.key["secret_key"])


def ask(subject: Subject, method: str, target: str, body: bytes = b"") -> str:
    response = request(subject, method, target, body).send()
    expect(response.status == 200 and b"<Error>" not in response.body, f"{method} {BUCKET}{target}: {response}")
    return response.body.decode()


def verify(subject: Subject, names: list[str]) -> float:
    """Reads and compares the objects. Returns the CPU milliseconds of one GET."""
    calls = (subject.call(UNSIGNED, "GET", f"{BUCKET}/{name}", min_bytes=OBJECT_BYTES)
             ._replace(expected=(body_of(name), 0)) for name in names)
    return 1000 * subject.spent(lambda: subject.send(UNSIGNED, calls)) / len(names)


def sample_of(total: int, row_objects: int) -> list[str]:
    return [name_of(number) for number in random.sample(range(total), min(SAMPLE, row_objects // 10 + 1))]


def part_sizes(subject: Subject) -> list[int]:
    return [allocated(subject.data / "meta" / part) for part in PARTS]


def peak_sizes(subject: Subject, done: threading.Event) -> list[int]:
    """The sizes of the parts, at the moment when their sum was largest."""
    peak = part_sizes(subject)
    while not done.wait(1):
        peak = max(peak, part_sizes(subject), key=sum)
    return peak


def written_bytes(subject: Subject) -> int:
    words = Path(f"/proc/{subject.server.daemon.process.pid}/io").read_text().split()
    return int(words[words.index("write_bytes:") + 1])


def time_start(subject: Subject) -> float:
    """Starts the dead server. Returns the seconds until the bucket accepts a write, which leaves the count alone."""
    began = time.monotonic()
    subject.start_again()
    wait_until("the bucket accepts writes", lambda: request(subject, "PUT", "/probe", b"probe").send().status == 200)
    seconds = time.monotonic() - began
    subject.cost(UNSIGNED, "DELETE", [f"{BUCKET}/probe"])
    return seconds


def kill_under_load(subject: Subject, numbers: range) -> list[str]:
    """Writes `numbers`, and kills the server while the last PUTs are under way. Returns the acknowledged names."""
    daemon, acknowledged = subject.server.daemon, []

    def calls() -> Iterator[traffic.Call]:
        yield from puts(subject, map(name_of, numbers))
        daemon.kill()

    def note(call: traffic.Call) -> None:
        acknowledged.append(call.head.split(maxsplit=2)[1].decode().removeprefix(f"{BUCKET}/"))

    try:
        traffic.send([subject.s3], calls(), CLIENTS, note)
    except OSError:
        if daemon.process.returncode is None:
            raise
    return acknowledged


def fill_row(subject: Subject, numbers: range, event: str) -> tuple[float, float]:
    """Stores the objects and prints their row. Returns the CPU milliseconds of a PUT, and the slowest PUT's seconds."""
    daemon, done, count = subject.server.daemon, threading.Event(), len(numbers)
    began, cpu, own, written = time.monotonic(), daemon.cpu_seconds(), time.thread_time(), written_bytes(subject)
    with ThreadPoolExecutor(1) as pool:
        sizes = pool.submit(peak_sizes, subject, done)
        try:
            slowest = max(subject.send(UNSIGNED, puts(subject, map(name_of, numbers))))
        finally:
            done.set()
    cpu_ms = 1000 * (daemon.cpu_seconds() - cpu) / count
    print_row([
        f"{numbers.stop:,}",
        event,
        f"{count / (time.monotonic() - began):.0f}",
        f"{cpu_ms:.3f}",
        f"{1000 * (time.thread_time() - own) / count:.3f}",
        f"{slowest:.2f}",
        f"{subject.megabytes()[0]}",
        f"{(written_bytes(subject) - written) / count / 1000:.1f}",
        *(f"{size // numbers.stop}" for size in sizes.result()),
    ])
    return cpu_ms, slowest


def grow(subject: Subject, options: argparse.Namespace, outcomes: list[Outcome]) -> int:
    """Returns the number of objects. The server has been killed and started once more since the last row."""
    print_head(["objects", "before the row", "per second", "CPU ms", "client's", "slowest, s", "memory, MB",
                "kB written", *PARTS])
    began, total = time.monotonic(), 0
    costs: list[float] = []
    slowest_writes, starts = [], []
    while total < options.objects or time.monotonic() - began < 60 * options.minutes:
        if allocated(subject.data) + sum(part_sizes(subject)) > MAX_BYTES:
            expect(total >= options.objects, f"{total:,} objects already need more than {MAX_BYTES:,} bytes")
            break
        numbers, row, event = range(total, total + options.row_objects), len(costs) + 1, ""
        # The second row is the yardstick, so nothing disturbs it.
        if row % 3 == 0:
            acknowledged = kill_under_load(subject, numbers[: min(SAMPLE, len(numbers) // 4)])
            starts.append(time_start(subject))
            verify(subject, acknowledged + sample_of(total, options.row_objects))
            event = f"kill, serves after {starts[-1]:.1f} s"
        elif row % 3 == 1 and row > 1:
            event = f"pause, {subject.spent(lambda: time.sleep(options.pause)):.1f} CPU s"
        cost, slowest = fill_row(subject, numbers, event)
        costs.append(cost)
        slowest_writes.append(slowest)
        total = numbers.stop
    minutes = (time.monotonic() - began) / 60
    subject.server.daemon.kill()
    starts.append(time_start(subject))
    print()
    say(f"{total:,} objects in {minutes:.0f} minutes; the store has {allocated(subject.data) / 1e9:.1f} GB")
    say(f"a start after a kill: {starts[-1]:.1f} s")
    say(f"a GET of a random object: {verify(subject, sample_of(total, options.row_objects)):.3f} CPU ms")
    outcomes += [
        Outcome("CPU time of the last row, to the second", costs[-1] / costs[1], 2),
        Outcome("slowest PUT, s", max(slowest_writes), 5),
        Outcome("slowest start after a kill, s", max(starts), 10),
    ]
    return total


def pages(subject: Subject, query: str = "") -> Iterator[list[str]]:
    """The names and folders of each page of a listing."""
    position = ""
    while True:
        page = ask(subject, "GET", f"?list-type=2{query}{position}")
        yield re.findall(r"<(?:Key|CommonPrefixes><Prefix)>([^<]+)", page)
        if not (token := re.search(r"<NextContinuationToken>([^<]+)", page)):
            return
        position = f"&continuation-token={quote(token[1], safe='')}"


def listing_cost(subject: Subject, entries: int, query: str = "") -> float:
    """The CPU milliseconds of a whole listing, which must have so many entries."""
    before = subject.server.daemon.cpu_seconds()
    listed = sum(map(len, pages(subject, query)))
    expect(listed == entries, f"the listing has {listed:,} entries, not {entries:,}")
    return 1000 * (subject.server.daemon.cpu_seconds() - before)


def delete_most(subject: Subject, total: int) -> list[str]:
    """Deletes page by page, as `aws s3 rm --recursive` does. Returns the remaining names."""
    durations: list[float] = []

    def delete_in(folder: int) -> list[str]:
        kept: list[str] = []
        for page in pages(subject, f"&prefix={folder:02x}%2F"):
            kept += filter(is_kept, page)
            if doomed := "".join(f"<Object><Key>{name}</Key></Object>" for name in page if not is_kept(name)):
                sent = time.monotonic()
                ask(subject, "POST", "?delete", f"<Delete><Quiet>true</Quiet>{doomed}</Delete>".encode())
                durations.append(time.monotonic() - sent)
        return kept

    began, cpu = time.monotonic(), subject.server.daemon.cpu_seconds()
    with ThreadPoolExecutor(DELETING_CLIENTS) as pool:
        remaining = [name for kept in pool.map(delete_in, range(256)) for name in kept]
    deleted = total - len(remaining)
    cpu_ms = 1000 * (subject.server.daemon.cpu_seconds() - cpu) / deleted
    say(f"{deleted:,} objects deleted in {time.monotonic() - began:.0f} s, {cpu_ms:.3f} CPU ms each with "
        f"their listing; the slowest DeleteObjects took {max(durations):.2f} s")
    return remaining


def wait_until_quiet(subject: Subject, seconds: float) -> None:
    try:
        wait_until("the server is quiet", lambda: subject.spent(lambda: time.sleep(5)) < 5 * QUIET, 0, seconds)
    except TimedOut:
        say(f"the server still works after {seconds:.0f} s, and the next CPU times include that work")


def report_size(subject: Subject, when: str) -> int:
    """Returns the bytes of the metadata."""
    sizes = part_sizes(subject)
    parts = ", ".join(f"{part} {size / 1e6:.0f}" for part, size in zip(PARTS, sizes, strict=True))
    say(f"{when}: {sum(sizes) / 1e6:.0f} MB of metadata ({parts}), {subject.megabytes()[0]} MB of memory")
    return sum(sizes)


def skip_a_day(subject: Subject, goal: int, patience: int) -> int:
    """Restarts with the clock a day ahead, and waits for the metadata to shrink to `goal`. Returns its bytes."""
    daemon = subject.server.daemon
    right_clock = daemon.environment
    daemon.stop()
    daemon.environment = right_clock | wrong_clock(timedelta(days=1))
    subject.start_again()
    daemon.environment = right_clock
    began = time.monotonic()
    with contextlib.suppress(TimedOut):
        wait_until("the metadata shrinks", lambda: sum(part_sizes(subject)) <= goal, 1, patience)
    wait_until_quiet(subject, patience)
    seconds = time.monotonic() - began
    return report_size(subject, f"a day later, after {seconds:.0f} s and {daemon.cpu_seconds():.0f} CPU s")


def compare_listings(aged: Subject, fresh: Subject, kept: list[str], outcomes: list[Outcome]) -> None:
    folders = len({name[:2] for name in kept})

    def costs(subject: Subject) -> tuple[float, float]:
        by_folder = [listing_cost(subject, folders, "&delimiter=%2F") for _ in range(FOLDER_LISTINGS)]
        return 1000 * listing_cost(subject, len(kept)) / len(kept), statistics.mean(by_folder)

    turns = [(*costs(aged), *costs(fresh)) for _ in range(LISTING_TURNS)]
    medians = [statistics.median(column) for column in zip(*turns, strict=True)]
    for what, old, new in zip(("1,000 names", f"{folders} folders"), medians[:2], medians[2:], strict=True):
        say(f"a listing of {what}: {old:.1f} CPU ms, and {new:.1f} in the fresh store")
        outcomes.append(Outcome(f"CPU time to list {what}, to the fresh store", old / new, 2))


@contextlib.contextmanager
def new_store(binary: str) -> Iterator[Subject]:
    # The access log would take more space than the objects.
    with started(binary, CLIENTS, log="warn") as subject:
        ask(subject, "PUT", "")
        yield subject


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary")
    parser.add_argument("--minutes", type=float, default=90, help="the bucket grows at least so long (%(default)s)")
    parser.add_argument("--objects", type=positive, default=10_000_000, help="and at least so large (%(default)s)")
    parser.add_argument("--row-objects", type=positive, default=1_000_000, help="of each row (%(default)s)")
    parser.add_argument("--pause", type=positive, default=30, help="seconds of each pause (%(default)s)")
    parser.add_argument("--patience", type=positive, default=900,
                        help="seconds to wait for the metadata to shrink, or for a server to be quiet (%(default)s)")
    options = parser.parse_args()
    expect("CAIRN_TEST_FAKETIME" in os.environ, 'libfaketime is missing: run eval "$(tests/run --tools faketime)"')
    expect(options.row_objects >= 8 * CLIENTS, f"--row-objects must be at least {8 * CLIENTS}")
    expect(options.objects >= 2 * options.row_objects, "--objects must be at least twice --row-objects")
    # A start without the state store loads the whole snapshot.
    waiting.TIMEOUT_SECONDS = 1800
    outcomes: list[Outcome] = []
    with new_store(options.binary) as aged:
        total = grow(aged, options, outcomes)
        wait_until_quiet(aged, options.patience)
        say(f"a listing of all names: {1000 * listing_cost(aged, total) / total:.1f} CPU ms for 1,000")
        before = report_size(aged, "before the deletion")
        listed = delete_most(aged, total)
        deleted_at = time.monotonic()
        report_size(aged, "right after it")
        kept = list(filter(is_kept, map(name_of, range(total))))
        expect(sorted(kept) == listed, "the listing has other names than were written")
        with new_store(options.binary) as fresh:
            fresh.send(UNSIGNED, puts(fresh, kept))
            wait_until_quiet(fresh, options.patience)
            report_size(fresh, f"a fresh store with the remaining {len(kept):,} objects")
            report_size(aged, f"{time.monotonic() - deleted_at:.0f} s after the deletion")
            compare_listings(aged, fresh, kept, outcomes)
        after = skip_a_day(aged, before // 4, options.patience)
        outcomes.append(Outcome("metadata a day after the deletion, to before", after / before, 0.25))
        aged.server.daemon.kill()
        shutil.rmtree(aged.data / "meta/state")
        say(f"a start without the state store, after the deletion: {time_start(aged):.1f} s")
        verify(aged, random.sample(kept, min(SAMPLE, len(kept))))
        listing_cost(aged, len(kept))
    print_head(["", "measured", "target, at most", "met"])
    for what, value, limit in outcomes:
        print_row([what, f"{value:.2f}", f"{limit}", "yes" if value <= limit else "**no**"])


if __name__ == "__main__":
    run(main)
