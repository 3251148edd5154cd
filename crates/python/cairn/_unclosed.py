"""Stores the files of `cairn://` that a program never closes: when they are collected, or else when it exits."""

import atexit
import gc
import os
import sys
import threading
import weakref
from collections.abc import Callable
from typing import Any, Protocol, TextIO


class UnclosedFile(Protocol):
    path: str
    is_dropped: bool  # whether the program will not see an error of `close`

    def close(self) -> None: ...

    def discard(self) -> None: ...


# The key also keeps the writer out of its file's garbage. A writer that is collected stores nothing.
_open: dict[object, weakref.ref[UnclosedFile]] = {}

# The thread that is collecting cycles, and the calls that wait for the end of that.
_collector: int | None = None
_waiting: list[Callable[[], None]] = []

_lost: list[str] = []


def remember(writer: object, file: UnclosedFile) -> None:
    if _on_collection not in gc.callbacks:
        gc.callbacks.append(_on_collection)
    _open[writer] = weakref.ref(file)


def forget(writer: object) -> bool:
    """Returns whether this process had still to store the file."""
    return _open.pop(writer, None) is not None


def after_wrappers(close: Callable[[], None]) -> None:
    """Closes a collected file. A cycle is finalized in any order, and a wrapper in it may still have data to flush."""
    if _collector == threading.get_ident():
        _waiting.append(close)
    else:
        close()


def _on_collection(phase: str, _statistics: dict[str, int]) -> None:
    global _collector
    _collector = threading.get_ident() if phase == "start" else None
    while _waiting and phase == "stop":
        _waiting.pop()()


def report_loss(path: str, error: Exception) -> None:
    """Reports an error that no caller can get. The program then does not exit with 0."""
    _lost.append(path)
    print(f"cairn://{path} was never closed, and could not be stored: {error}", file=sys.stderr)


def _at_exit() -> None:
    if _on_collection in gc.callbacks:
        gc.callbacks.remove(_on_collection)
    files = [file for reference in list(_open.values()) if (file := reference()) is not None]
    has_crashed = hasattr(sys, "last_value") and not hasattr(sys, "ps1")
    for file in files:
        file.is_dropped = True
        if has_crashed:
            file.discard()
            print(f"cairn://{file.path} was not stored, because the program failed", file=sys.stderr)
    if not has_crashed:
        _close_with_wrappers(files)
    if _lost:
        sys.stderr = _FailingAtExit(sys.stderr)


def _close_with_wrappers(files: list[UnclosedFile]) -> None:
    """Closes the outermost wrappers first, as their collection would. A compressor, for example, holds data back."""
    found: dict[int, Any] = {}
    layer: list[Any] = list(files)
    while layer:
        found |= {id(one): one for one in layer}
        inner = found | _parts(layer)
        layer = [wrapper for wrapper in _neighbours(gc.get_referrers, layer) if id(wrapper) not in inner]
    for one in reversed(found.values()):
        try:
            one.close()
        except Exception as error:
            _lost.append(repr(one))
            print(f"{one!r} was never closed, and could not be written to cairn://: {error}", file=sys.stderr)


def _parts(wrappers: list[Any]) -> dict[int, Any]:
    """All that the wrappers hold. A part that refers back to its owner, as in `GzipFile`, is no wrapper."""
    found: dict[int, Any] = {}
    layer = wrappers
    while layer := [part for part in _neighbours(gc.get_referents, layer) if id(part) not in found]:
        found |= {id(part): part for part in layer}
    return found


def _neighbours(related: Callable[..., list[Any]], objects: list[Any]) -> list[Any]:
    """Those related objects that close themselves when they are collected. An attribute counts as a reference."""
    found = related(*objects)
    if attributes := [one for one in found if isinstance(one, dict)]:
        found += related(*attributes)
    return [one for one in found if hasattr(type(one), "__del__") and hasattr(type(one), "close")]


class _FailingAtExit:
    """A stream whose last flush fails, so that Python exits with 120, as after losing other buffered output.

    An exit handler has no other way to set the status, short of skipping the handlers after it.
    """

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)

    def flush(self) -> None:
        self._stream.flush()
        if sys.is_finalizing():
            raise OSError(f"not stored: {', '.join(_lost)}")


def _after_fork() -> None:
    _open.clear()
    _lost.clear()


atexit.register(_at_exit)
os.register_at_fork(after_in_child=_after_fork)
