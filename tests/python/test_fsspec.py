"""What `cairn://` promises beyond fsspec's own tests."""

import gzip
import inspect
import os
import pickle

import cairn
import fsspec
import pytest


def test_the_module_works_without_fsspec(python):
    assert python("-c", "import sys; sys.modules['fsspec'] = None; import cairn; print(cairn.Client().user)")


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


def test_a_password_is_not_pickled(login, python):
    fs = fsspec.filesystem("cairn", **login)
    pickled = pickle.dumps(fs)
    assert pickle.loads(pickled) is fs
    assert login["key"] not in fs.to_json(include_password=False) + repr(fs) + repr(pickled)
    python("-c", f"""if True:
        import cairn, pickle, pytest
        with pytest.raises(cairn.Invalid, match="from a credentials file"):
            pickle.loads({pickled})
    """)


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


def test_each_override_takes_what_fsspec_passes(fs):
    def parameters(method):
        all_ = inspect.signature(method).parameters.values()
        named = [one.name for one in all_ if one.kind == one.POSITIONAL_OR_KEYWORD]
        return named, any(one.kind == one.VAR_KEYWORD for one in all_)

    for name, base in inspect.getmembers(fsspec.AbstractFileSystem, inspect.isfunction):
        (names, takes_more), (own_names, takes_more_too) = parameters(base), parameters(getattr(type(fs), name))
        assert own_names[: len(names)] == names and takes_more_too >= takes_more, name


def test_hints_are_accepted_everywhere_and_misspelt_options_nowhere(options, tmp_path):
    fs, local = fsspec.filesystem("cairn", **options), str(tmp_path / "a")
    calls = [
        lambda **more: fsspec.filesystem("cairn", **options, **more), lambda **more: fs.mkdir("box/d", **more),
        lambda **more: fs.pipe("box/a", b"1", **more), lambda **more: fs.open("box/a", "w", **more).close(),
        lambda **more: fs.open("box/a", **more).close(), lambda **more: fs.cat(["box/a"], **more),
        lambda **more: fs.cat_ranges(["box/a"], 0, 1, **more), lambda **more: fs.get("box/a", local, **more),
        lambda **more: fs.put(local, "box/a", **more), lambda **more: fs.ls("box", **more),
        lambda **more: fs.exists("box/a", **more), lambda **more: fs.glob("box/*", **more),
        lambda **more: fs.find("box", **more), lambda **more: fs.copy("box/a", "box/b", **more),
        lambda **more: fs.mv("box/b", "box/c", **more), lambda **more: fs.rm("box/c", **more),
    ]
    for call in calls:
        with pytest.raises(TypeError, match="polcy"):
            call(polcy="EC42")
        call(asynchronous=True, anon=True, use_listings_cache=False, refresh=True, batch_size=4, block_size=8 << 20)
    assert fs.find("box") == ["box/a"]


@pytest.mark.parametrize(("call", "error", "words"), [
    (lambda fs: fs.open("box/a", "r+b"), cairn.Invalid, "mode"),
    (lambda fs: fs.open("box", "wb"), IsADirectoryError, "BUCKET/NAME"),
    (lambda fs: fs.open("box/a", "wb", acl="private"), TypeError, "acl"),
    (lambda fs: fs.open("box/a", "wb", autocreate=True), TypeError, "autocreate"),
    (lambda fs: fs.open("box/a", policy="EC42"), TypeError, "policy"),
    (lambda fs: fs.pipe("box/a", b"", mode="append"), cairn.Invalid, "overwrite"),
    (lambda fs: fs.rm("box/a"), FileNotFoundError, "a"),
    (lambda fs: fs.rmdir("box"), cairn.Invalid, "cairn bucket delete"),
    (lambda fs: type(fs)(**fs.storage_options, max_concurrency=0), cairn.Invalid, "from 1 to 64"),
    (lambda fs: type(fs)(**fs.storage_options, acount="a"), TypeError, "acount"),
])
def test_bad_input_is_rejected_and_stores_nothing(fs, box, call, error, words):
    with pytest.raises(error, match=words):
        call(fs)
    assert list(box) == []


@pytest.mark.needs("mounts", "exfat")
@pytest.mark.parametrize("other", ["D/x", "d/X"])
def test_a_download_merges_no_names(fs, exfat, other):
    fs.pipe({f"box/{other}": b"first", "box/d/x": b"second"})
    with pytest.raises(FileExistsError, match="spelled differently"):
        fs.get("box/", f"{exfat}/", recursive=True)
    fs.get_file(f"box/{other}", exfat / other)
    assert (exfat / other).read_bytes() == b"first"
