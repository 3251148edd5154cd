"""Draws trees, buckets, keys and moves, and compares a client's transfers with a model of the bucket.

`CAIRN_TEST_TRANSFER_SEEDS=500` runs more seeds.
"""

import os
import random
import shutil
from abc import ABC, abstractmethod
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from support.store import Store
from support.transfers import BUCKETS, DENIED, FAILURE, KEYS, Client, Entry, link, new_bucket, read_tree, write

Tree = dict[str, Entry]

# Each pair of bucket and key comes once in twelve seeds.
SEEDS = int(os.environ.get("CAIRN_TEST_TRANSFER_SEEDS", "12"))
ROUNDS = 3

# Few names, so that they change their kind often. `-` and `.` sort before the slash, and `0` after it.
NAMES = ["a", "a-", "a.tmp", "a0", "private", "-r", "é ü", "new\nline", "%2F*?"]
FILE_MODES = [0o644, 0o600, 0o755, 0o400, 0o666, 0o4755]
DIRECTORY_MODES = [0o755, 0o755, 0o700, 0o750, 0o1777]


class Move(NamedTuple):
    """Of a file, or of a folder if the names end with a slash."""

    source: str
    target: str
    overwrite: bool

    def pairs(self, bucket: Tree) -> dict[str, str]:
        names = [name for name in bucket if name == self.source or is_below(name, self.source)]
        return {name: self.target + name.removeprefix(self.source) for name in names}


class Route(ABC):
    """A client with one kind of key for a bucket. `objects` is the model of the folder `prefix`."""

    # Whether a move is refused if its target and another file or folder have one name, and fails if that happens within
    # its target.
    minds_clashes = False
    always_overwrites = False
    stops_at_failure = False

    def __init__(self, store: Store, seed: int, directory: Path) -> None:
        self.store, self.draw, self.directory = store, random.Random(seed), directory
        self.key, self.bucket = KEYS[seed % len(KEYS)], new_bucket(store, list(BUCKETS)[seed % len(BUCKETS)])
        self.prefix = self.draw.choice(["", "host/"])
        self.url = f"s3://{self.bucket}/{self.prefix}"
        self.operator = Client(store, self.bucket)
        self.objects: Tree = {}

    @abstractmethod
    def upload(self, source: Path) -> None:
        """Stores a tree, and changes the model."""

    @abstractmethod
    def move(self, move: Move) -> bool:
        """Returns whether the client reports a success."""

    @abstractmethod
    def check_download(self, target: Path) -> None: ...

    def may_read(self, name: str) -> bool:
        return self.key != "uploader" and not (self.key == "fenced" and "private/" in name)

    def readable_data(self) -> dict[str, bytes] | None:
        """What a client gets that knows no modes or links, unless it is denied a file."""
        files = {name: entry.data for name, entry in self.objects.items() if not name.endswith("/")}
        return files if all(map(self.may_read, files)) else None


def play(route: Route) -> None:
    source, outside = route.directory / "source", route.directory / "outside"
    umask = os.umask(0o022)
    try:
        write(source / "anchor")
        outside.mkdir()
        for number in range(ROUNDS):
            for _ in range(15):
                change(route.draw, source, outside)
            if number == 0:
                # So every client has modes and links to move.
                route.operator.run("put", "-r", route.url, source)
                upload(read_tree(source), route.objects)
            else:
                route.upload(source)
            for _ in range(2):
                check_move(route)
            check_bucket(route, route.directory / f"bucket{number}")
            route.check_download(route.directory / f"download{number}")
    finally:
        os.umask(umask)
    assert list(outside.iterdir()) == []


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


def folders_of(name: str) -> list[str]:
    return [name[: at + 1] for at, character in enumerate(name) if character == "/"]


def clash(one: str, other: str) -> bool:
    return is_below(one, other + "/") or is_below(other, one + "/")


def nothing(_name: str) -> bool:
    return False


def upload(source: Tree, bucket: Tree, excludes: Callable[[str], bool] = nothing, delete: bool = False,
           may_delete: bool = True) -> int:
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


def download(bucket: Tree, excludes: Callable[[str], bool] = nothing, is_fenced: bool = False) -> tuple[Tree, int]:
    """What `get -r` leaves in a new directory, and its exit code."""
    included = {name: entry for name, entry in bucket.items() if not excludes(name)}
    blocked = {name for name in included if any(is_below(name, other + "/") for other in included)}
    denied = {name for name in included if is_fenced and "private/" in name}
    saved: Tree = {}
    for name in sorted(included.keys() - blocked - denied):
        for folder in folders_of(name):
            saved.setdefault(folder, Entry("directory", mode=0o755))
        saved[name] = included[name]._replace(mode=included[name].mode & ~0o6000)
    return saved, FAILURE if blocked else DENIED if denied else 0


def plain_files(source: Path) -> Tree:
    """The regular files, as a client stores them that knows no modes or times."""
    return {name: Entry("file", entry.data, 0o644) for name, entry in read_tree(source).items() if entry.kind == "file"}


def draw_move(route: Route) -> Move:
    """No target lies within the source, and the source is no pattern of fsspec."""
    draw, bucket = route.draw, route.objects
    files = sorted(name for name in bucket if not name.endswith("/"))
    folders = sorted({folder for name in bucket for folder in folders_of(name)})
    plain_folders = [folder for folder in folders if "*" not in folder and folder[:-1] not in bucket]
    while True:
        is_folder = not files or (bool(plain_folders) and draw.random() < 0.6)
        source = draw.choice(plain_folders if is_folder else files)
        target = draw.choice(["", "", *folders, f"{draw.choice(NAMES)}/"]) + draw.choice(NAMES) + "/" * is_folder
        move = Move(source, target, route.always_overwrites or draw.random() < 0.5)
        pairs = move.pairs(bucket)
        if source != target and not any(is_below(name, source) for name in pairs.values()):
            # An equal target is no obstacle, but the model does not know all that makes objects equal.
            has_twin = any(new in bucket and bucket[new].data == bucket[old].data for old, new in pairs.items())
            return move._replace(overwrite=move.overwrite or has_twin)


def check_move(route: Route) -> None:
    bucket, move = route.objects, draw_move(route)
    pairs = move.pairs(bucket)
    moved = {old: new for old, new in pairs.items() if route.may_read(old) and (move.overwrite or new not in bucket)}
    is_complete = moved == pairs
    if route.minds_clashes:
        others = [name for name in bucket if name not in pairs]
        is_new = not any(name == move.target or is_below(name, move.target) for name in bucket)
        is_folder = move.target.endswith("/")
        if is_new and any(is_below(move.target, name + "/") or (not is_folder and clash(move.target, name))
                          for name in others):
            moved, is_complete = {}, False
        elif is_folder:
            is_complete &= not has_new_clash(list(pairs.values()), [it for it in others if is_below(it, move.target)])
    assert route.move(move) == is_complete, (move, sorted(bucket))
    if route.stops_at_failure and not is_complete:
        remaining = route.operator.names(route.bucket)
        moved = {old: new for old, new in moved.items() if route.prefix + old not in remaining}
    for old, new in moved.items():
        bucket[new] = bucket.pop(old)


def has_new_clash(arrivals: list[str], present: list[str]) -> bool:
    """A clash counts unless the source has both the file and the folder."""
    files = {min(one, other, key=len) for one in arrivals for other in present if clash(one, other)}
    return any(file not in arrivals or not any(is_below(name, file + "/") for name in arrivals) for file in files)


def assert_same_tree(path: Path, expected: Tree) -> None:
    """A time of 0 stands for any."""
    found = read_tree(path)
    untimed = [name for name in found.keys() & expected.keys() if expected[name].mtime_ns == 0]
    assert found | {name: found[name]._replace(mtime_ns=0) for name in untimed} == expected


def check_bucket(route: Route, target: Path) -> None:
    assert route.operator.names(route.bucket) == sorted(route.prefix + name for name in route.objects)
    expected, code = download(route.objects)
    route.operator.run("get", "-r", route.url, target, code=code)
    assert_same_tree(target, expected)
