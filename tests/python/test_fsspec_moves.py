"""Copies and moves lose no data, even if a target is also a source, or a source changes."""

import random
from datetime import UTC, datetime, timedelta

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


@pytest.mark.parametrize("moment", ["object.link", "object.show"], ids=["after the link", "before the deletion"])
@pytest.mark.parametrize(("append", "expected"), [(False, "new"), (True, "anew")])
def test_a_change_during_a_move_is_moved_too(fs, box, monkeypatch, moment, append, expected):
    fill(fs, ["a"])
    call, awaited = type(box._call).__call__, ["object.link", moment][: 1 + (moment != "object.link")]

    def call_and_change(caller, called, /, *arguments, **keywords):
        result = call(caller, called, *arguments, **keywords)
        if awaited[:1] == [called] and awaited.pop(0) and not awaited:
            box.put("a", b"new", append=append)
        return result

    monkeypatch.setattr(type(box._call), "__call__", call_and_change)
    fs.mv("box/a", "box/b")
    assert contents(box) == {"b": expected}


def test_a_source_that_keeps_changing_stays(fs, box, monkeypatch):
    fill(fs, ["a"])
    link = cairn.Container.link

    def link_and_append(*arguments, **keywords):
        link(*arguments, **keywords)
        box.put("a", b"+", append=True)

    monkeypatch.setattr(cairn.Container, "link", link_and_append)
    with pytest.raises(cairn.Conflict, match="copied but not deleted"):
        fs.mv("box/a", "box/b")
    assert box.read("a") == b"a+++"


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
