"""The order of a file system's copies and moves."""

from collections import Counter, defaultdict
from collections.abc import Iterable
from graphlib import CycleError, TopologicalSorter
from typing import Any, NamedTuple

from fsspec import AbstractFileSystem  # type: ignore[import-not-found, import-untyped, unused-ignore]

from .errors import Invalid


class Pair(NamedTuple):
    source: str
    target: str


class _DryRun:
    """Stands for a file system in fsspec's `copy`, which alone knows the target of each source."""

    def __init__(self, fs: Any) -> None:
        self._fs = fs
        self.pairs: list[Pair] = []

    def __getattr__(self, name: str) -> Any:
        return getattr(self._fs, name)

    def cp_file(self, source: str, target: str) -> None:
        self.pairs.append(Pair(self._fs._strip_protocol(source), self._fs._strip_protocol(target)))


def planned(fs: Any, sources: Any, targets: Any, recursive: bool, maxdepth: int | None) -> list[Pair]:
    """The pairs of a copy or a move, in an order that reads each source before anything replaces it."""
    if isinstance(sources, list) and isinstance(targets, list) and len(sources) != len(targets):
        raise Invalid(f"there are {len(sources)} sources and {len(targets)} targets: give each source one target")
    dry_run = _DryRun(fs)
    AbstractFileSystem.copy(dry_run, sources, targets, recursive, maxdepth)
    by_source = defaultdict(list)
    for pair in dry_run.pairs:
        check_distinct(pair)
        by_source[pair.source].append(pair)
    try:
        return list(TopologicalSorter({pair: by_source[pair.target] for pair in dry_run.pairs}).static_order())
    except CycleError as error:
        names = ", ".join(pair.source for pair in error.args[1][1:])
        raise Invalid(f"{names} would replace each other: give one of them a temporary name first") from None


def check_distinct(pair: Pair) -> None:
    if pair.source == pair.target:
        raise Invalid(f"{pair.source} would be copied onto itself: choose another target")


def check_one_to_one(pairs: list[Pair]) -> None:
    for source, count in Counter(pair.source for pair in pairs).items():
        if count > 1:
            raise Invalid(f"{source} would be moved to {count} targets: copy it instead")
    for target, count in Counter(pair.target for pair in pairs).items():
        if count > 1:
            raise Invalid(f"{count} sources would be moved to {target}, where only one would remain: rename them")


def parents(paths: Iterable[str]) -> set[str]:
    """All directories above the paths."""
    found = set()
    for path in paths:
        while (path := path.rpartition("/")[0]) and path not in found:
            found.add(path)
    return found
