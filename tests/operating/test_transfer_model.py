"""Draws trees, buckets, keys and options, and compares `put -r` and `get -r` with a model.

`CAIRN_TEST_TRANSFER_SEEDS=500` runs more seeds.
"""

import os
import random
import shutil
from collections.abc import Callable, Iterator
from fnmatch import fnmatchcase
from pathlib import Path

import pytest
from transfers import BUCKETS, DENIED, FAILURE, KEYS, Client, Entry, link, new_bucket, read_tree, write

from support.store import Store

Tree = dict[str, Entry]

# Each pair of bucket and key comes once in twelve seeds.
SEEDS = int(os.environ.get("CAIRN_TEST_TRANSFER_SEEDS", "12"))
ROUNDS = 3

# Few names, so that they change their kind often. `-` and `.` sort before the slash, and `0` after it.
NAMES = ["a", "a-", "a.tmp", "a0", "private", "-r", "é ü", "new\nline", "%2F*?"]
FILE_MODES = [0o644, 0o600, 0o755, 0o400, 0o666, 0o4755]
DIRECTORY_MODES = [0o755, 0o755, 0o700, 0o750, 0o1777]
PATTERNS = ["*.tmp", "a/*", "a?", "*/private/*"]


@pytest.fixture(autouse=True)
def usual_umask() -> Iterator[None]:
    before = os.umask(0o022)
    yield
    os.umask(before)


def change(draw: random.Random, root: Path, outside: Path) -> None:
    """Changes a mode, or removes an entry, or replaces it by one of any kind."""
    directories = [""] + sorted(name for name in read_tree(root) if name.endswith("/"))
    path = root / draw.choice(directories) / draw.choice(NAMES)
    is_directory = path.is_dir() and not path.is_symlink()
    if path.exists() and not path.is_symlink() and draw.random() < 0.4:
        path.chmod(draw.choice(DIRECTORY_MODES if is_directory else FILE_MODES))
        return
    if is_directory:
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)
    kind = draw.choice(["file", "file", "file", "link", "directory", "nothing"])
    if kind == "file":
        write(path, draw.randbytes(draw.choice([0, 4, 4, 500])).hex(), draw.choice(FILE_MODES))
    elif kind == "link":
        link(path, draw.choice(["..", "a", "nowhere", str(outside)]))
    elif kind == "directory":
        path.mkdir()
        path.chmod(draw.choice(DIRECTORY_MODES))


def is_below(name: str, directory: str) -> bool:
    return directory.endswith("/") and name.startswith(directory)


def upload(source: Tree, bucket: Tree, excludes: Callable[[str], bool], delete: bool, may_delete: bool) -> int:
    """Changes `bucket` as `put -r` does, and returns the exit code."""
    included = {name: entry for name, entry in source.items() if not excludes(name)}
    surplus = {name for name in bucket if delete and name not in included and not excludes(name)}
    is_withheld = bool(surplus) and all(name.endswith("/") for name in included)
    if is_withheld:
        surplus = set()
    has_conflict = False
    for name in included:
        rivals = [other for other in sorted(bucket) if is_below(other, name + "/") or other + "/" == name]
        has_conflict |= bool(rivals) and rivals[0] not in surplus
    for name, entry in included.items():
        has_entries = any(other != name and is_below(other, name) for other in source)
        if not has_entries or entry.mode != 0o755 or name in bucket:
            bucket[name] = entry
    if has_conflict or is_withheld:
        return FAILURE
    if surplus and not may_delete:
        return DENIED
    for name in surplus:
        del bucket[name]
    return 0


def download(bucket: Tree, excludes: Callable[[str], bool], is_fenced: bool) -> tuple[Tree, int]:
    """What `get -r` leaves in a new directory, and its exit code."""
    included = {name: entry for name, entry in bucket.items() if not excludes(name)}
    blocked = {name for name in included if any(is_below(name, other + "/") for other in included)}
    denied = {name for name in included if is_fenced and "private/" in name}
    saved = {}
    for name in sorted(included.keys() - blocked - denied):
        for end in (at + 1 for at, character in enumerate(name) if character == "/"):
            saved.setdefault(name[:end], Entry("directory", mode=0o755))
        saved[name] = included[name]._replace(mode=included[name].mode & ~0o6000)
    return saved, FAILURE if blocked else DENIED if denied else 0


def draw_exclusions(draw: random.Random) -> tuple[list[str], Callable[[str], bool]]:
    patterns = draw.sample(PATTERNS, draw.choice([0, 0, 1, 2]))

    def excludes(name: str) -> bool:
        directories = [name[:end] for end, character in enumerate(name) if character == "/"]
        if any(fnmatchcase(directory, it) for directory in directories for it in patterns):
            return True
        return any(fnmatchcase(name, it) for it in patterns if it.endswith("*") or not name.endswith("/"))

    return [f"--exclude={pattern}" for pattern in patterns], excludes


def without_modes(tree: Tree) -> Tree:
    return {name: entry._replace(mode=0) for name, entry in tree.items()}


@pytest.mark.parametrize("seed", range(SEEDS))
def test_transfers_agree_with_the_model(store: Store, tmp_path: Path, seed: int) -> None:
    draw = random.Random(seed)
    key, bucket = KEYS[seed % len(KEYS)], new_bucket(store, list(BUCKETS)[seed % len(BUCKETS)])
    operator, writer = Client(store, bucket), Client(store, bucket, key)
    reader = operator if key == "uploader" else writer
    prefix = draw.choice(["", "host/"])
    url = f"s3://{bucket}/{prefix}"
    source, mirror, outside = tmp_path / "source", tmp_path / "mirror", tmp_path / "outside"
    write(source / "anchor")
    outside.mkdir()
    objects: Tree = {}
    for number in range(ROUNDS):
        for _ in range(15):
            change(draw, source, outside)
        options, excludes = draw_exclusions(draw)
        delete = draw.random() < 0.6
        options += ["--delete", "--yes"] * delete + draw.choice([[], ["--checksum"], ["--jobs=1"], ["--encrypt"]])
        code = upload(read_tree(source), objects, excludes, delete, may_delete=key != "uploader")
        before = operator.rows("list", bucket, "--versions", "--properties")
        writer.run("put", "-r", url, source, *options, "--dry-run", code=0 if code == DENIED else code)
        assert operator.rows("list", bucket, "--versions", "--properties") == before
        writer.run("put", "-r", url, source, *options, code=code)
        assert operator.names(bucket) == sorted(prefix + name for name in objects)

        options, excludes = draw_exclusions(draw)
        expected, code = download(objects, excludes, is_fenced=key == "fenced")
        reader.run("get", "-r", url, tmp_path / str(number), *options, code=code)
        assert read_tree(tmp_path / str(number)) == expected

        # The mirror keeps its own modes, and what it has of names in conflict.
        expected, code = download(objects, lambda _: False, is_fenced=False)
        if code == 0:
            before = read_tree(mirror)
            planned = operator.rows("get", "-r", url, mirror, "--delete", "--dry-run")[-1]
            assert read_tree(mirror) == before
            assert operator.rows("get", "-r", url, mirror, "--delete", "--yes")[-1] == planned | {"dry_run": False}
            assert without_modes(read_tree(mirror)) == without_modes(expected)
    assert list(outside.iterdir()) == []
