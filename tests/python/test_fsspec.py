"""What `cairn://` promises beyond fsspec's own tests."""

import gc
import gzip
import os
import pickle

import cairn
import fsspec
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

TABLE = pa.table({"n": [1, 2]})


def test_the_module_works_without_fsspec(python):
    assert python("-c", "import sys; sys.modules['fsspec'] = None; import cairn; print(cairn.Client().user)")


@pytest.mark.parametrize(("opener", "data"), [
    (lambda fs, _: fs.open("box/a", "wb"), bytes(3 << 20)),
    (lambda fs, _: fs.open("box/a", "w"), "text"),
    (lambda _, options: fsspec.open("cairn://box/a", "wb", **options), b"bytes"),
    (lambda _, options: fsspec.open("cairn://box/a", "w", compression="gzip", **options), "text"),
    (lambda fs, _: pq.ParquetWriter("box/a", TABLE.schema, filesystem=fs), TABLE),
], ids=["bytes", "text", "url", "gzip", "parquet"])
def test_a_with_block_that_raises_stores_nothing(fs, options, opener, data):
    fs.pipe("box/a", b"old")
    with pytest.raises(KeyError), opener(fs, options) as file:
        file.write(data)
        raise KeyError
    assert fs.cat("box/a") == b"old"
    with opener(fs, options) as file:
        file.write(data)
    assert fs.cat("box/a") != b"old"


@pytest.mark.parametrize(("mode", "data"), [("wb", b"half"), ("w", "half")])
def test_a_file_that_is_never_closed_stores_nothing(fs, mode, data):
    with pytest.warns(RuntimeWarning, match="a was not closed"):
        fs.open("box/a", mode).write(data)
        gc.collect()
    assert not fs.exists("box/a")


def test_a_file_is_stored_while_another_error_is_handled(fs):
    class Reporting:
        def __enter__(self):
            pass

        def __exit__(self, *_):
            fs.write_text("box/report", "failed")

    file = fs.open("box/a", "w")
    try:
        with Reporting():
            raise KeyError
    except KeyError:
        file.close()
    assert fs.find("box") == ["box/a", "box/report"]


def test_a_transaction_stores_at_its_end_or_not_at_all(fs):
    with pytest.raises(KeyError), fs.transaction:
        fs.pipe("box/lost", b"1")
        raise KeyError
    with fs.transaction:
        fs.write_text("box/kept", "1")
        assert not fs.exists("box/kept")
    assert fs.find("box") == ["box/kept"]


def test_modes_options_and_compression(fs, box, options):
    for mode in "xa":
        with fs.open("box/log", mode) as file:
            print(mode, file=file)
    assert list(fs.open("box/log")) == [b"x\n", b"a\n"]
    fs.pipe("box/b", b"1", media_type="text/x", policy="EC42")
    assert (fs.info("box/b")["media_type"], box.stat("b").policy) == ("text/x", "EC42")
    with fsspec.open("cairn://box/c.gz", "w", compression="infer", **options) as file:
        file.write("text")
    assert gzip.decompress(box.read("c.gz")) == b"text"


def test_mode_x_loses_a_race(fs):
    with pytest.raises(FileExistsError), fs.open("box/a", "xb") as file:
        file.write(b"second")
        fs.pipe("box/a", b"first")
    assert fs.cat("box/a") == b"first"


def test_a_file_and_its_pickle_keep_their_version(fs, box, login):
    box.configure(versioning="unlimited")
    data = os.urandom(1 << 20)
    version = box.put("a", data).version
    with fs.open("box/a") as file:
        box.put("a", b"newer")
        file.seek(500_000)
        pickled = pickle.dumps(file)
        assert file.read() == pickle.loads(pickled).read() == data[500_000:]
    assert login["key"].encode() not in pickled
    assert fs.cat_file("box/a", version=version) == data


def test_a_password_is_not_pickled(login):
    fs = fsspec.filesystem("cairn", **login)
    with pytest.raises(TypeError, match="from a credentials file"):
        pickle.dumps(fs)
    assert login["key"] not in fs.to_json(include_password=False) + repr(fs)


def test_forked_and_spawned_workers_use_the_parents_file_system(python, box):
    box.put("a", b"0123456789")
    python("-c", f"""if True:
        import multiprocessing, fsspec
        fs = fsspec.filesystem("cairn", account="{box.account}")
        arguments = ["box/a"] * 2, [0, 5], [2, 7]
        assert fs.cat_ranges(*arguments) == [b"01", b"56"]
        def inherited():
            fs.pipe("box/b", b"".join(fs.cat_ranges(*arguments)))
        child = multiprocessing.get_context("fork").Process(target=inherited)
        child.start()
        child.join()
        with multiprocessing.get_context("spawn").Pool(1) as pool:
            assert pool.apply(fs.cat, ["box/b"]) == b"0156"
    """)


def test_directories_and_their_markers(fs, box):
    for name in "d/", "d/empty/", "d/e/f", "d.txt":
        box.put(name, b"")
    assert fs.ls("cairn://box/", detail=False) == ["box/d", "box/d.txt"]
    assert fs.ls("box/d", detail=False) == ["box/d/e", "box/d/empty"]
    assert fs.ls("box/d/empty") == [] and fs.isdir("box/d/empty")
    assert fs.ls("box/d.txt") == [fs.info("box/d.txt")]
    for depth in None, 9:
        assert fs.find("box/d", depth, withdirs=True) == ["box/d", "box/d/e", "box/d/e/f", "box/d/empty"]
    with pytest.raises(IsADirectoryError, match="recursive=True"):
        fs.rm("box/d")
    fs.rmdir("box/d/empty")
    fs.rm("box/d", recursive=True)
    assert list(box) == ["d.txt"]
    fs.rm("box", recursive=True)
    assert fs.ls("box") == []


def test_a_move_loses_nothing(fs):
    fs.pipe({"box/d/a": b"1", "box/d/e/b": b"2"})
    with pytest.raises(ValueError, match="onto itself"):
        fs.mv("box/d/a", "cairn://box/d/")
    fs.mv("box/d", "box/d/inner", recursive=True)
    assert fs.cat("box", recursive=True, on_error="omit") == {"box/d/inner/a": b"1", "box/d/inner/e/b": b"2"}


@pytest.mark.parametrize(("call", "error", "words"), [
    (lambda fs: fs.open("box/a", "r+b"), cairn.Invalid, "mode"),
    (lambda fs: fs.open("box", "wb"), IsADirectoryError, "BUCKET/NAME"),
    (lambda fs: fs.open("box/a", "wb", acl="private"), TypeError, "acl"),
    (lambda fs: fs.open("box/a", "wb", autocreate=True), TypeError, "autocreate"),
    (lambda fs: fs.open("box/a", "wb", compression="gzip"), cairn.Invalid, "fsspec.open"),
    (lambda fs: fs.open("box/a", policy="EC42"), TypeError, "policy"),
    (lambda fs: fs.pipe("box/a", b"", mode="append"), cairn.Invalid, "overwrite"),
    (lambda fs: fs.rm("box/a"), FileNotFoundError, "a"),
    (lambda fs: fs.rmdir("box"), cairn.Invalid, "cairn bucket delete"),
    (lambda fs: type(fs)(**fs.storage_options, max_concurrency=0), cairn.Invalid, "from 1 to 64"),
    (lambda fs: type(fs)(**fs.storage_options, anon=True), TypeError, "anon"),
])
def test_bad_input_is_rejected_and_stores_nothing(fs, box, call, error, words):
    with pytest.raises(error, match=words):
        call(fs)
    assert list(box) == []
