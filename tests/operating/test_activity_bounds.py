"""Counting and tracing requests take bounded memory, and delay no request."""

import http.client
import ipaddress
import re
import signal
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
from traces import tracing

from support.store import User
from support.waiting import eventually

# These measure a release build.
pytestmark = pytest.mark.long

NAMES = 100_000
CONNECTIONS = 4
BATCH = 50
MAX_GROWTH_MIB = 32
FIRST_ADDRESS = ipaddress.ip_address("198.18.0.0")


@pytest.fixture
def store(start):
    return start("--trusted-proxy", "127.0.0.1", "--metrics-by-bucket")


def resident_mib(store):
    status = Path(f"/proc/{store.process.pid}/status").read_text()
    return int(status.partition("VmRSS:")[2].split()[0]) / 1024


def metrics(store):
    return store.fetch("GET", f"http://{store.ready['address']}/metrics").body.decode()


def series_count(store):
    return len(re.findall(r"^\w", metrics(store), re.MULTILINE))


def counted_requests(store):
    return sum(map(int, re.findall(r"^cairn_requests_total\S* (\d+)", metrics(store), re.MULTILINE)))


def send_names(user, bucket, numbers):
    """Sends three requests for each number, with its forwarded address: valid, to a new bucket, and with a new key."""
    valid = user.request("HEAD", f"/{bucket}/object")
    with valid.open() as connection, connection.makefile("rb") as responses:
        def next_status():
            status = int(responses.readline().split()[1])
            while responses.readline().strip():
                pass
            return status

        assert next_status() == 200
        for first in range(0, len(numbers), BATCH):
            lines = []
            for number in numbers[first:first + BATCH]:
                stranger = User(user.store, access_key=f"UNKNOWN{number:013}", secret_key="wrong")
                target = f"/missing-{number}/object-{number}"
                for request in [valid, user.request("HEAD", target), stranger.request("HEAD", target)]:
                    lines.append(f"HEAD {request.target} HTTP/1.1")
                    lines += [f"{name}: {value}" for name, value in request.headers.items()]
                    lines += [f"x-forwarded-for: {FIRST_ADDRESS + number}", ""]
            connection.sendall("".join(f"{line}\r\n" for line in lines).encode())
            assert [next_status() for _ in range(3 * BATCH)] == [200, 404, 403] * BATCH


def test_distinct_names_add_bounded_memory_and_series(store, main, bucket):
    main.send("PUT", f"/{bucket}/object", b"text")

    def measure(numbers):
        expected = counted_requests(store) + 3 * len(numbers)
        with ThreadPoolExecutor(CONNECTIONS) as pool:
            list(pool.map(lambda first: send_names(main, bucket, numbers[first::CONNECTIONS]), range(CONNECTIONS)))

        def check():
            assert counted_requests(store) >= expected

        eventually(check)
        tables = store.json("top", "--window", "60s")["activity"]["tables"]
        return resident_mib(store), series_count(store), tables

    mib_before, series_before, _ = measure([0] * 2000)
    mib, series, tables = measure(range(NAMES))
    print(f"\n{NAMES} buckets, keys and addresses: {mib_before:.1f} -> {mib:.1f} MiB resident, "
          f"{series_before} -> {series} series")
    assert len(tables["addresses"]) == 256
    assert mib - mib_before <= MAX_GROWTH_MIB
    # Background work adds series meanwhile.
    assert series - series_before <= 300


def test_a_stopped_trace_delays_no_request(store, main, bucket):
    # With a long name, a thousand records fill a trace's queue.
    target = f"/{bucket}/{'n' * 1000}"
    assert main.send("PUT", target, b"text").status == 200
    headers = main.request("GET", target).headers

    def latencies(label):
        millis = []
        with closing(http.client.HTTPConnection("127.0.0.1", store.port, timeout=30)) as connection:
            end = time.monotonic() + 4
            while (began := time.monotonic()) < end:
                connection.request("GET", target, headers=headers)
                assert connection.getresponse().read() == b"text"
                millis.append(1000 * (time.monotonic() - began))
        print(f"\n{label}: {len(millis)} GETs, median {statistics.median(millis):.2f} ms, longest {max(millis):.1f} ms")
        return millis

    alone = latencies("no trace")
    with tracing(store) as trace:
        main.send("GET", f"/{bucket}/first")
        trace.records_until("first")
        trace.process.send_signal(signal.SIGSTOP)
        stopped = latencies("stopped trace")
        trace.process.send_signal(signal.SIGCONT)
        trace.wait_for_note("dropped")
    assert statistics.median(stopped) <= 2 * statistics.median(alone)
    assert max(stopped) <= max(alone) + 250
