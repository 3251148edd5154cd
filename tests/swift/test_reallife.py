"""Load tests: an object of several gigabytes, a container with 100,000 objects, and many concurrent clients.

These are the sizes of `tests/run --long load`. Without CAIRN_TEST_FULL they are smaller.
"""

import json
import os
import random
import threading
import time

import pytest
import swiftclient
from containers import empty

from support.data import content, md5, unique
from support.waiting import eventually

ACCOUNT = "reallife"
GIGABYTES, OBJECTS, SECONDS = (5, 100_000, 60) if os.environ.get("CAIRN_TEST_FULL") else (1, 11_000, 10)

# A typical segment size, and the size of the blocks from which segments are generated.
SEGMENT, BLOCK = 64 << 20, 1 << 20


# Allows for caches, 256 MiB of stripes in flight, and allocator overhead. The tests print the measured peaks.
MEMORY_MIB = 1024

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]


@pytest.fixture(autouse=True)
def memory(daemon):
    """Checks the server's peak memory during each test."""
    pid = daemon and daemon.process.pid
    if pid:
        # Reset the peak.
        with open(f"/proc/{pid}/clear_refs", "w") as file:
            file.write("5")
    yield
    if pid:
        with open(f"/proc/{pid}/status") as file:
            peak = next(int(line.split()[1]) for line in file if line.startswith("VmHWM:")) >> 10
        print(f"  the server's memory: {peak} MiB at most")
        assert peak < MEMORY_MIB


@pytest.fixture
def container(server):
    name = unique("life")
    server.connection(ACCOUNT).put_container(name)
    yield name
    connection = server.connection(ACCOUNT, timeout=600)
    while rows := connection.get_container(name)[1]:
        listed = "".join(f"/{name}/{row['name']}\n" for row in rows).encode()
        for start in range(0, len(rows), 1000):
            page = b"".join(line + b"\n" for line in listed.splitlines()[start:start + 1000])
            _, body = connection.post_account({"Content-Type": "text/plain", "Accept": "application/json"},
                                              query_string="bulk-delete", data=page)
            assert json.loads(body)["Errors"] == []
    connection.delete_container(name)


BASE = content(1, BLOCK)


def block(number):
    """Returns a mebibyte that is unique to `number`."""
    return number.to_bytes(8, "big") + BASE[8:]


class Segment:
    """A file object that generates its blocks on demand."""

    def __init__(self, first, size):
        self.first, self.size, self.at = first, size, 0

    def read(self, size=-1):
        number, offset = divmod(self.at, BLOCK)
        piece = block(self.first + number)[offset:offset + min(size if size >= 0 else BLOCK, self.size - self.at)]
        self.at += len(piece)
        return piece

    def tell(self):
        return self.at

    def seek(self, at):
        self.at = at


def test_an_object_of_gigabytes(server, container):
    size = int(GIGABYTES * 1e9)
    connection = server.connection(ACCOUNT, timeout=120)
    began = time.monotonic()
    manifest = []
    for number, start in enumerate(range(0, size, SEGMENT)):
        length = min(SEGMENT, size - start)
        etag = connection.put_object(container, f"segments/{number:08}", Segment(start // BLOCK, length),
                                     content_length=length, chunk_size=BLOCK)
        manifest.append({"path": f"/{container}/segments/{number:08}", "etag": etag, "size_bytes": length})
    connection.put_object(container, "large", json.dumps(manifest), query_string="multipart-manifest=put")
    written = time.monotonic() - began
    # The server has checked the manifest's ETags against the segments. Check one against the data too.
    first = Segment(0, manifest[0]["size_bytes"])
    assert manifest[0]["etag"] == md5(b"".join(iter(lambda: first.read(BLOCK), b"")))

    began = time.monotonic()
    headers, body = connection.get_object(container, "large", resp_chunk_size=BLOCK)
    assert headers["content-length"] == str(size)
    at, left = 0, b""
    for chunk in body:
        left += chunk
        while len(left) >= BLOCK or (left and at + len(left) == size):
            piece, left = left[:BLOCK], left[BLOCK:]
            assert piece == block(at // BLOCK)[:len(piece)], f"wrong bytes within {BLOCK} of {at}"
            at += len(piece)
    assert at == size
    read = time.monotonic() - began
    print(f"\n  {size / 1e9} GB in {len(manifest)} segments: written in {written:.1f} s, read in {read:.1f} s")

    for _ in range(20):
        start = random.randrange(size)
        end = min(size, start + random.randrange(1, 3 * BLOCK)) - 1
        _, data = connection.get_object(container, "large", headers={"Range": f"bytes={start}-{end}"})
        expected = b"".join(block(number) for number in range(start // BLOCK, end // BLOCK + 1))
        assert data == expected[start % BLOCK:][:end - start + 1]

    def counted():
        head = connection.head_container(container)
        assert int(head["x-container-object-count"]) == len(manifest) + 1
        # The manifest counts with its own stored size.
        assert size <= int(head["x-container-bytes-used"]) < size + 100_000

    eventually(counted)
    connection.delete_object(container, "large", query_string="multipart-manifest=delete")
    assert connection.get_container(container)[1] == []


def run_concurrently(count, work):
    """Runs `work` in `count` threads. The first error stops all of them."""
    failed, stop = [], threading.Event()

    def guarded(number):
        try:
            work(number, stop)
        except BaseException as error:
            failed.append(error)
            stop.set()

    threads = [threading.Thread(target=guarded, args=(number,)) for number in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if failed:
        raise failed[0]


def contents(name):
    return name.encode() if name.endswith("00") else b""


def test_a_container_of_many_objects(server, container):
    names = [f"{number * 7919 % 1_000_003:07}" for number in range(OBJECTS)]
    assert len(set(names)) == OBJECTS
    # Most objects are empty, because this test is about listings.
    size = sum(len(contents(name)) for name in names)
    began = time.monotonic()

    def put(worker, stop):
        connection = server.connection(ACCOUNT, timeout=60)
        for name in names[worker::8]:
            if stop.is_set():
                return
            connection.put_object(container, name, contents(name))

    run_concurrently(8, put)
    written = time.monotonic() - began
    connection = server.connection(ACCOUNT, timeout=60)
    began = time.monotonic()
    _, rows = connection.get_container(container, full_listing=True)
    listed = time.monotonic() - began
    assert [row["name"] for row in rows] == sorted(names)
    assert all(row["bytes"] == len(contents(row["name"])) and row["hash"] == md5(contents(row["name"]))
               for row in rows)
    assert len(connection.get_container(container)[1]) == min(10_000, OBJECTS)
    _, rows = connection.get_container(container, query_string="reverse=true", limit=10)
    assert [row["name"] for row in rows] == sorted(names)[:-11:-1]
    middle = sorted(names)[OBJECTS // 2]
    _, rows = connection.get_container(container, marker=middle, limit=3)
    assert [row["name"] for row in rows] == sorted(names)[OBJECTS // 2 + 1:][:3]
    print(f"\n  {OBJECTS} objects: written in {written:.1f} s by 8 clients, listed in {listed:.2f} s")

    def counted():
        head = connection.head_container(container)
        assert (head["x-container-object-count"], head["x-container-bytes-used"]) == (str(OBJECTS), str(size))
        row = connection.get_account(prefix=container)[1][0]
        assert (row["count"], row["bytes"]) == (OBJECTS, size)

    eventually(counted)

    # Read them as one dynamic large object. With more than one listing page, its length is not known in advance.
    manifests = unique("life")
    connection.put_container(manifests)
    connection.put_object(manifests, "all", b"", headers={"X-Object-Manifest": f"{container}/0"})
    parts = [name for name in sorted(names) if name.startswith("0")]
    whole = b"".join(map(contents, parts))
    known = len(parts) <= 10_000
    began = time.monotonic()
    headers, data = connection.get_object(manifests, "all")
    print(f"  {len(parts)} segments, {len(whole)} bytes: read as one in {time.monotonic() - began:.2f} s")
    assert data == whole
    for reported in (headers, connection.head_object(manifests, "all")):
        assert (reported.get("content-length"), "etag" in reported) == (str(len(whole)) if known else None, known)
    headers, data = connection.get_object(manifests, "all", headers={"Range": "bytes=3-16"})
    assert data == whole[3:17]
    assert headers["content-range"] == f"bytes 3-16/{len(whole) if known else '*'}"
    # Without a known length, a suffix range is ignored.
    assert connection.get_object(manifests, "all", headers={"Range": "bytes=-7"})[1] == (whole[-7:] if known else whole)
    empty(connection, manifests)


def test_sixty_four_concurrent_clients(server, container):
    kept, done, until = [{} for _ in range(64)], [0] * 64, time.monotonic() + SECONDS

    def client(number, stop):
        mine, choose = kept[number], random.Random(number)
        connection = server.connection(ACCOUNT, retries=0, timeout=60)
        while time.monotonic() < until and not stop.is_set():
            name = f"{number:02}/{choose.randrange(20)}"
            done[number] += 1
            draw = choose.random()
            if draw < 0.4 or name not in mine:
                size = choose.choice([0, 1, 1_000, 4_096, 65_536, 300_000])
                data = choose.randbytes(size)
                assert connection.put_object(container, name, data, headers={"X-Object-Meta-Size": size}) == md5(data)
                mine[name] = data
            elif draw < 0.8:
                headers, data = connection.get_object(container, name)
                assert data == mine[name] and headers["x-object-meta-size"] == str(len(data))
            elif draw < 0.9:
                connection.delete_object(container, name)
                del mine[name]
                with pytest.raises(swiftclient.ClientException) as caught:
                    connection.head_object(container, name)
                assert caught.value.http_status == 404
            else:
                _, rows = connection.get_container(container, prefix=f"{number:02}/")
                assert {row["name"]: row["hash"] for row in rows} == {n: md5(d) for n, d in mine.items()}
        connection.close()

    run_concurrently(64, client)
    print(f"\n  {sum(done)} requests of 64 clients in {SECONDS:.0f} s")
    assert min(done) > 0 and sum(done) > 10 * SECONDS
    connection = server.connection(ACCOUNT)
    every = {name: data for mine in kept for name, data in mine.items()}
    _, rows = connection.get_container(container, full_listing=True)
    assert {row["name"]: row["hash"] for row in rows} == {name: md5(data) for name, data in every.items()}

    def counted():
        size = str(sum(map(len, every.values())))
        head = connection.head_container(container)
        assert (head["x-container-object-count"], head["x-container-bytes-used"]) == (str(len(every)), size)
        head, rows = connection.get_account()
        mine = [(row["count"], row["bytes"]) for row in rows if row["name"] == container]
        assert mine == [(len(every), int(size))]
        # The account's counters are the sums over its containers.
        assert int(head["x-account-container-count"]) == len(rows)
        assert int(head["x-account-object-count"]) == sum(row["count"] for row in rows)
        assert int(head["x-account-bytes-used"]) == sum(row["bytes"] for row in rows)

    eventually(counted)
