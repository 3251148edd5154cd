"""The bytes that reads request, as the chunk server counts them, and the bounds of concurrent reads."""

import io
import os
import random
import re
import threading
import urllib.request

import cairn
import fsspec
import pytest
from cairn import _ranges

from support.waiting import TIMEOUT_SECONDS

KIB, MIB = 1 << 10, 1 << 20
DATA = os.urandom(20 * MIB + 17)


class Recorded:
    """A real download that notes its ranges."""

    def __init__(self, download):
        self.download, self.ranges = download, []

    def start(self, start, end):
        self.ranges.append((start, end))
        self.download.start(start, end)

    def __getattr__(self, name):
        return getattr(self.download, name)


@pytest.fixture
def large(box):
    box.put("a", DATA)
    return "box/a"


@pytest.fixture
def download(box, large):
    return Recorded(box._call.download(name="a"))


def sent_bytes(server):
    with urllib.request.urlopen(server.ready["metrics"]) as page:
        return sum(map(int, re.findall(r"(?m)^cairn_chunk_get_bytes_total (\d+)$", page.read().decode())))


@pytest.mark.parametrize("through", ["module", "fsspec"])
def test_a_small_read_after_a_seek_fetches_one_block(server, box, fs, large, through):
    before = sent_bytes(server)
    with box.open("a") if through == "module" else fs.open(large) as file:
        for position in range(16 * MIB, -1, -2 * MIB):
            file.seek(position)
            assert file.read(100) == DATA[position : position + 100]
    assert 0 < sent_bytes(server) - before <= 9 * 65 * KIB


def test_a_read_after_a_seek_requests_its_own_length(download):
    with cairn.Reader(download) as file:
        file.seek(5)
        assert file.read(10) == DATA[5:15]
        file.seek(MIB)
        assert file.read(2 * MIB) == DATA[MIB : 3 * MIB]
    assert download.ranges[0] == (5, 5 + 64 * KIB)
    assert download.ranges[1][0] == MIB and download.ranges[-1][1] <= 3 * MIB + 256 * KIB


@pytest.mark.parametrize(("start", "requests"), [(0, 1), (1, 5)])
def test_sequential_reads_take_few_requests(download, start, requests):
    with cairn.Reader(download) as file:
        file.seek(0, os.SEEK_END)
        file.seek(start)
        assert b"".join(iter(lambda: file.read(8000), b"")) == DATA[start:]
    assert sum(first < end for first, end in download.ranges) == requests


@pytest.mark.parametrize("caching", [{}, {"block_size": 100_000}, {"cache_type": "blockcache", "block_size": MIB}])
def test_a_file_reads_like_bytes_in_memory(fs, large, caching):
    choose = random.Random(1).choice
    with fs.open(large, **caching) as file, io.BytesIO(DATA) as model:
        for _ in range(40):
            position = choose([0, 70_000, 5 * MIB - 1, len(DATA) - 5, len(DATA) + 5, model.tell(), model.tell()])
            call, size = choose(["read", "read", "readline"]), choose([0, 1, 9, 64 * KIB, 300_000])
            assert file.seek(position) == model.seek(position)
            assert getattr(file, call)(size) == getattr(model, call)(size)
            assert file.tell() == model.tell()
        file.seek(3)
        assert file.read() == DATA[3:]


def test_ranges_are_slices(fs, large):
    ends = [(None, None), (5, 9), (-3, None), (9, 5), (MIB, -MIB), (len(DATA) + 1, None), (19 * MIB, 1 << 70)]
    expected = [DATA[start:end] for start, end in ends]
    assert [fs.cat_file(large, start, end) for start, end in ends] == expected
    assert fs.cat_ranges([large] * len(ends), *map(list, zip(*ends, strict=True))) == expected
    data, error = fs.cat_ranges([large, "box/absent"], 1, 3)
    assert data == DATA[1:3] and isinstance(error, FileNotFoundError)
    with pytest.raises(FileNotFoundError):
        fs.cat_ranges([large, "box/absent"], 1, 3, on_error="raise")


@pytest.mark.parametrize("call", ["cat_file", "cat_ranges", "get_file", "read"])
def test_concurrent_ranges_are_bounded_and_of_one_version(options, box, large, monkeypatch, tmp_path, call):
    """Six ranges, which pass only in threes. The object is replaced before the first is read."""
    box.configure(versioning="unlimited")
    fs, read = fsspec.filesystem("cairn", **options, max_concurrency=3), _ranges.OpenVersion.read
    barrier = threading.Barrier(3, action=lambda: box.put("a", b"newer"), timeout=TIMEOUT_SECONDS)
    slots = threading.Semaphore(3)

    def in_threes(version, part):
        assert slots.acquire(blocking=False)
        barrier.wait()
        data = read(version, part)
        slots.release()
        return data

    part = len(DATA) // 6 + 1
    monkeypatch.setattr(_ranges, "PART_BYTES", part)
    monkeypatch.setattr(_ranges.OpenVersion, "read", in_threes)
    starts = list(range(0, len(DATA), part))
    calls = {
        "cat_file": lambda: fs.cat_file(large),
        "cat_ranges": lambda: b"".join(fs.cat_ranges([large] * 6, starts, [*starts[1:], None], on_error="raise")),
        "get_file": lambda: fs.get_file(large, tmp_path / "out") or (tmp_path / "out").read_bytes(),
        "read": lambda: fs.open(large).read(),
    }
    assert calls[call]() == DATA
    assert box.read("a") == b"newer"


def test_a_failed_download_keeps_the_local_file(fs, large, tmp_path):
    class Failing(fsspec.Callback):
        def relative_update(self, inc=1):
            raise KeyError

    (tmp_path / "out").write_bytes(b"old")
    with pytest.raises(KeyError):
        fs.get_file(large, tmp_path / "out", callback=Failing())
    assert [path.read_bytes() for path in tmp_path.iterdir()] == [b"old"]
