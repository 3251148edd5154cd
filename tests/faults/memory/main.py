"""Sends every kind of request at every API to a server with little memory, from many clients at once. Needs root.

Lists and documents are at their limits. The server must answer with success or SlowDown, all requests must succeed with
retries, and the memory must return to the system afterwards.
"""

import argparse
import signal
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait

from fixtures import Fixtures
from kinds import KINDS
from limited import LimitedStore, memory_cgroup

from support.daemon import log_errors
from support.store import MIB
from support.waiting import Failed, expect, wait_until

# The most memory of a server at rest, whose caches are full.
RESTING_MIB = 128


def run_kind(store: LimitedStore, data: Fixtures, name: str, clients: int) -> bool:
    """Prints the kind's line of the table, and returns whether all its requests have succeeded."""
    users = data.admins + data.resellers
    for user in users:
        user.reads_from = 0
        user.log_in()
    preparing = time.monotonic()
    action, gate = KINDS[name](data), threading.Barrier(clients, timeout=120)

    def client(number: int) -> None:
        gate.wait()
        action(number)

    for user in users:
        user.slow_downs = 0
    began = time.monotonic()
    before = peak = store.anonymous_mib()
    with ThreadPoolExecutor(clients) as pool:
        running = [pool.submit(client, number) for number in range(clients)]
        while wait(running, timeout=0.02).not_done:
            peak = max(peak, store.anonymous_mib())
    errors = [error for one in running if (error := one.exception())]
    print(f"{name:28} {began - preparing:9.0f} {time.monotonic() - began:7.0f} {before:10} {peak:8}"
          f" {sum(user.slow_downs for user in users):8} {len(errors):6}")
    for error in errors[:2]:
        print(f"    {error!r:.1000}")
    expect(store.process.poll() is None, f"the server ended with {store.process.returncode}; -9 is a lack of memory")
    return not errors


def terminate(*_: object) -> None:
    """A second signal must not interrupt the clean-up."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    sys.exit("terminated")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="kinds: " + " ".join(KINDS))
    parser.add_argument("kinds", nargs="*", metavar="KIND", help="the beginning of the names to run; default: all")
    parser.add_argument("--clients", type=int, default=200)
    parser.add_argument("--mib", type=int, default=256, help="the server's memory")
    parser.add_argument("--entries", type=int, default=10_000, help="the length of the longest lists, 100 to 10000")
    arguments = parser.parse_args()
    for prefix in arguments.kinds:
        if not any(name.startswith(prefix) for name in KINDS):
            parser.error(f"no kind begins with {prefix}")
    names = [name for name in KINDS if name.startswith(tuple(arguments.kinds) or "")]
    if subprocess.check_output(["stat", "-f", "-c", "%T", tempfile.gettempdir()], text=True).strip() == "tmpfs":
        sys.exit("error: files in a tmpfs count as memory: set TMPDIR to a directory on a disk")
    signal.signal(signal.SIGTERM, terminate)

    with memory_cgroup(arguments.mib * MIB) as group, LimitedStore(group) as store:
        try:
            data = Fixtures(store, arguments.entries)
            print(f"{'kind':28} prepare s   run s MiB before peak MiB SlowDown failed")
            failed = [name for name in names if not run_kind(store, data, name, arguments.clients)]
            expect(not failed, f"requests have failed: {' '.join(failed)}")
            wait_until(f"the server has under {RESTING_MIB} MiB", lambda: store.anonymous_mib() < RESTING_MIB)
            print(f"afterwards: {store.anonymous_mib()} MiB")
        except Failed as failure:
            sys.exit(f"{log_errors(store.log())}\nerror: {failure}")
    if store.faults():
        sys.exit(f"error: {store.faults()}")


if __name__ == "__main__":
    main()
