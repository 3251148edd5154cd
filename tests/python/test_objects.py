"""Upload sources, object metadata, versions and file objects."""

import gc
import hashlib
import io
import math
import os
import zipfile
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

import cairn
import pytest

from support.temporary import TemporaryServer

MIB = 1 << 20
DATA = os.urandom(3 * MIB + 17)


@pytest.mark.parametrize("size", [0, 100, len(DATA)])
def test_every_source_type_round_trips(box, tmp_path, size):
    data = DATA[:size]
    (tmp_path / "in").write_bytes(data)
    for source in data, bytearray(data), memoryview(data), tmp_path / "in", io.BytesIO(data), [b"", data[:7], data[7:]]:
        stored = box.put("a", source, md5=True)
        assert (stored.size, stored.md5) == (size, hashlib.md5(data).hexdigest())
        assert box.read("a") == data
    assert box.download("a", tmp_path / "out").version == stored.version
    assert (tmp_path / "out").read_bytes() == data


@pytest.mark.parametrize("size", [0, 100, len(DATA)])
def test_a_change_of_policy_keeps_the_version(box: cairn.Container, size: int) -> None:
    version = box.put("a", DATA[:size]).version
    assert box.change_policy("a", "SINGLE", wait=math.inf) == cairn.PolicyChange(version, "SINGLE", True, True, None)
    assert (box.stat("a").policy, box.read("a", version=version)) == ("SINGLE", DATA[:size])
    assert not box.change_policy("a", "SINGLE", version=version).queued
    for policy, wait in ("UNKNOWN", 0), ("EC42", -1):
        with pytest.raises(cairn.Invalid):
            box.change_policy("a", policy, wait=wait)


def test_ranges_are_slices(box):
    box.put("a", DATA)
    for start, end in (5, 9), (MIB - 1, MIB + 1), (-3, None), (9, 5), (len(DATA), None), (3 * MIB, 9 * MIB):
        assert box.read("a", start, end) == DATA[start:end]
    assert b"".join(box.stream("a", [slice(-2, None), slice(0, 3)])[1]) == DATA[-2:] + DATA[:3]


def test_metadata_is_stored_and_updated(box):
    given = {"media_type": "text/x", "properties": {"é": "ü"}, "headers": {"cache-control": "no-cache"},
             "tags": {"t": "1"}, "expires": datetime(2100, 1, 1, tzinfo=UTC), "policy": "EC42", "content_id": "ab" * 16}
    stored = box.put("a", b"1", **given)
    flat = {"é": "ü", "swift:cache-control": "no-cache"}
    assert {key: getattr(box.stat("a"), key) for key in given} == given | {"properties": flat}
    assert box.resolve("ab" * 16) == ("a", stored.version)
    box.update("a", {"b": "2"}, remove=flat, media_type="text/y")
    info = box.stat("a")
    assert (info.properties, info.headers, info.media_type) == ({"b": "2"}, {}, "text/y")


def test_versions_and_preconditions(box):
    box.configure(versioning="unlimited")
    first = box.put("a", b"1", if_absent=True).version
    box.put("a", b"2", if_version=first)
    with pytest.raises(cairn.PreconditionFailed):
        box.put("a", b"3", if_version=first)
    assert box.read("a", version=first) == b"1"
    assert box.purge(keep=1) == cairn.Removed(versions=1, markers=0)
    assert box.delete_many(["a", "b"]) == [True, False]
    assert "a" not in box and box.stat("a", markers=True).marker
    assert [entry.marker for entry in box.list(versions=True)] == [True, False]


def test_link_truncate_and_drain(client, box):
    box.put("a", DATA)
    assert [[chunk.state for chunk in chunks] for chunks in box.locate("a", ask_servers=True).metachunks] == [
        ["present"] * 6] * 4
    other = client.container("other")
    box.link("a", "b", to=other, autocreate=True)
    other.truncate("b", MIB + 1)
    box.drain("a")
    assert other.read("b") == DATA[: MIB + 1] and other.exists("b", trust="complete")
    with pytest.raises(cairn.Drained):
        box.read("a")


def test_a_source_exception_propagates_and_keeps_the_old_data(box):
    def source():
        yield DATA
        raise KeyError("mine")

    box.put("a", b"old")
    with pytest.raises(KeyError, match="mine"):
        box.put("a", source())
    assert box.read("a") == b"old"


def test_a_file_seeks_within_the_version_that_it_opened(box):
    box.configure(versioning="unlimited")
    box.put("a", DATA)
    with box.open("a") as file, io.BytesIO(DATA) as model:
        box.put("a", b"newer")
        for offset, whence, size in (0, 0, 9), (MIB, 1, MIB), (-5, 2, 9), (9, 2, 1), (3, 0, -1), (0, 1, 1), (1, 0, 2):
            assert file.seek(offset, whence) == model.seek(offset, whence)
            assert file.read(size) == model.read(size)
            assert file.tell() == model.tell()
        with pytest.raises(ValueError, match="before the start"):
            file.seek(-1)
    with pytest.raises(ValueError, match="closed"):
        file.read()


def test_zipfile_writes_and_reads_an_object(box):
    with box.open("a.zip", "wb") as file, zipfile.ZipFile(file, "w") as archive:
        archive.writestr("inner", DATA)
    assert file.stored.size == box.stat("a.zip").size
    with box.open("a.zip") as file, zipfile.ZipFile(file) as archive:
        assert archive.read("inner") == DATA


def test_text_is_created_and_appended(box):
    for mode in "xa":
        with box.open("log", mode) as file:
            print("é", mode, file=file)
    with pytest.raises(cairn.PreconditionFailed), box.open("log", "x") as file:
        file.write("again")
    assert file.closed
    with box.open("log", "r") as file:
        assert list(file) == ["é x\n", "é a\n"]


@pytest.mark.parametrize(("mode", "half"), [("wb", DATA), ("w", "half")], ids=["bytes", "text"])
def test_a_file_stores_nothing_after_an_exception_or_without_close(box, mode, half):
    box.put("a", b"old")
    with pytest.raises(KeyError), box.open("a", mode) as file:
        file.write(half)
        raise KeyError
    file.close()
    with pytest.warns(RuntimeWarning, match="a was not closed"):
        box.open("a", mode).write(half)
        gc.collect()
    assert box.read("a") == b"old"


def test_write_raises_the_servers_error(box):
    box.freeze()
    with pytest.raises(cairn.Frozen), box.open("a", "wb") as file:
        while True:
            file.write(DATA)


def test_threads_share_files(box):
    blocks = [bytes([n]) * 100_000 for n in range(64)]
    with ThreadPoolExecutor(4) as pool:
        with box.open("a", "wb") as file:
            list(pool.map(file.write, blocks))
        with box.open("a") as file:
            assert sorted(pool.map(file.read, map(len, blocks))) == blocks


@pytest.mark.parametrize("size", [0, 100, len(DATA)])
def test_an_encrypted_object_reads_as_plaintext(box, size):
    data = DATA[:size]
    assert box.put("a", data, encrypt=True).md5 == hashlib.md5(data).hexdigest()
    assert (box.stat("a").size, box.stat("a").encrypted) == (size, True)
    assert (box.read("a"), box.read("a", 70, MIB)) == (data, data[70:MIB])
    with pytest.raises(cairn.Invalid, match="KMS key"):
        box.put("a", data, kms_key="unknown")


def test_activity_counts_only_the_slices_that_are_read(server: TemporaryServer, box: cairn.Container) -> None:
    box.put("a", DATA)
    slices = [(10, 110), (3 * MIB, None), (3 * MIB, 1 << 70), (3 * MIB, -7), (-50, None), (-50, -20), (0, 0), (9, 3)]
    size = sum(len(box.read("a", start, end)) for start, end in slices)
    _, pieces = box.stream("a", iter([slice(5), slice(-3, None)]))
    assert b"".join(pieces) == DATA[:5] + DATA[-3:]
    activity = server.json("top", "--account", box.account, "--window", "60s")["activity"]
    assert activity["tables"]["total"]["sent_bytes"] == size + 8
