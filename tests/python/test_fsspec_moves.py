"""Copies and moves lose no data, even if a target is also a source, or a source changes."""

import random
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from itertools import count, takewhile

import cairn
import pytest


def fill(fs, names):
    """Stores objects whose data is their first name."""
    fs.pipe({f"box/{name}": name.encode() for name in names})


def contents(box):
    return {name: box.read(name).decode() for name in box}


@pytest.mark.parametrize(("sources", "targets", "expected"), [
    ("box/in/", "box/", {"a": "in/a", "in/a": "in/in/a"}),
    ("box/*", "box/old/", {"old/log": "log", "old/old/log": "old/log"}),
    (["box/log", "box/log.1"], ["box/log.1", "box/log.2"], {"log.1": "log", "log.2": "log.1"}),
    ("box/d", "box/d/inner", {"d/inner/a": "d/a", "d/inner/e/b": "d/e/b"}),
    ("box/d", "box/e", {"e": "d", "e/": "d/", "e/a": "d/a", "e/empty/": "d/empty/"}),
], ids=["up", "down", "rotation", "inside", "markers"])
def test_a_target_is_vacated_before_it_is_filled(fs, box, sources, targets, expected):
    for name in expected.values():
        box.put(name, name.encode())
    fs.mv(sources, targets, recursive=True)
    assert contents(box) == expected


def test_a_copy_reads_a_source_before_it_replaces_it(fs, box):
    fill(fs, ["log", "old/log"])
    fs.copy("box/*", "box/old/", recursive=True)
    assert contents(box) == {"log": "log", "old/log": "log", "old/old/log": "old/log"}


@pytest.mark.parametrize(("sources", "targets", "error", "words"), [
    ("box/d/a", "cairn://box/d/", ValueError, "onto itself"),
    (["box/b", "box/a", "box/d/a"], ["box/c", "box/d/a", "box/a"], ValueError, "replace each other"),
    (["box/a", "box/d/a"], "box/e/", ValueError, "only one would remain"),
    (["box/a", "box/a"], ["box/c", "box/e"], ValueError, "copy it instead"),
    (["box/a", "box/b"], ["box/c"], ValueError, "one target"),
    (["box/d"], ["box/e"], IsADirectoryError, "recursive=True"),
    ("box/d", "box/e", IsADirectoryError, "recursive=True"),
    ("box/absent", "box/e", FileNotFoundError, "absent"),
])
def test_a_move_that_cannot_be_made_changes_nothing(fs, box, sources, targets, error, words):
    fill(fs, ["a", "b", "d/a"])
    with pytest.raises(error, match=words):
        fs.mv(sources, targets, recursive=isinstance(sources, list))
    assert contents(box) == {name: name for name in ["a", "b", "d/a"]}


@pytest.mark.parametrize("seed", range(10))
def test_lists_of_names_move_as_if_at_once(fs, box, seed):
    draw = random.Random(seed)
    sources, targets = draw.sample("abcdefghijkl", 4), draw.sample("abcdefghijkl", 4)
    fill(fs, sources)
    try:
        fs.mv([f"box/{name}" for name in sources], [f"box/{name}" for name in targets])
    except cairn.Invalid:
        targets = sources
    assert contents(box) == dict(zip(targets, sources, strict=True))


def test_no_append_is_lost_during_moves(fs, box):
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(lambda: [box.put("log", b"%d " % number, append=True) for number in range(30)])
        for number in takewhile(lambda _: not writer.done(), count()):
            with suppress(FileNotFoundError, cairn.Conflict):
                fs.mv(["box/log"], [f"box/moved{number}"])
        writer.result()
    assert sorted(map(int, "".join(contents(box).values()).split())) == list(range(30))


def test_a_rename_overwrites_only_on_request(client, fs, box):
    other = client.container("other")
    other.create()
    fill(fs, ["a", "b"])
    with pytest.raises(cairn.AlreadyExists):
        box.rename("a", "b")
    assert box.rename("a", "b", overwrite=True) == box.stat("b").version
    fs.mv("box/b", "other/c")
    assert (contents(box), contents(other)) == ({}, {"c": "a"})


@pytest.mark.parametrize("versioning", ["disabled", "unlimited"])
def test_a_key_moves_an_object_with_its_metadata(make_key, fs, box, versioning):
    box.configure(versioning=versioning)
    expires = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
    box.put("a", bytes(1 << 20), encrypt=True, tags={"t": "1"}, properties={"p": "2"})
    box.put("b", b"1", expires=expires)
    type(fs)(**make_key()).mv("box/a", "box/c")
    fs.mv("box/b", "box/d")
    assert list(box) == ["c", "d"] and box.stat("d").expires == expires
    assert (box.stat("c").tags, box.stat("c").properties, box.read("c")) == ({"t": "1"}, {"p": "2"}, bytes(1 << 20))
