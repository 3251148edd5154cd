"""Tells a file that is closed because its writing failed from one that is complete."""

import inspect
import sys
import traceback
from types import FrameType

# The module of `simplecache::` and `filecache::`, and the packages through which a program closes their files.
CACHES = "fsspec.implementations.cached"
CLOSING_PACKAGES = {"cairn", "contextlib", "fsspec", "pandas", "pyarrow"}


def is_failure(error: BaseException | None) -> bool:
    """`sys.exit(0)` and the closing of a generator leave a `with` block by an exception, but nothing has failed."""
    if isinstance(error, SystemExit):
        return error.code not in (None, 0)
    return error is not None and not isinstance(error, GeneratorExit)


def is_cleaning_up_after(error: BaseException) -> bool:
    """Whether the caller runs because `error`, which is being handled, has ended a `with` block or a call of pandas.

    `fsspec.open`, text wrappers and pyarrow call a plain `close` then. That an exception is being handled does not tell
    enough: a program may well close a complete file in `except StopIteration`.
    """
    running = {id(frame) for frame, _ in traceback.walk_stack(inspect.currentframe())}
    passed = traceback.walk_tb(error.__traceback__)
    return any(_is_cleaning_up(frame, failed_line) for frame, failed_line in passed if id(frame) in running)


def failure_of_cached_write() -> BaseException | None:
    """The error that has ended the writing of a local file, if one of fsspec's caches is now uploading that file.

    A cache uploads its file on any `close`. The program's own handlers may write complete files meanwhile, so none of
    its code may stand between the failed block and the caller.
    """
    error = sys.exception()
    if error is None or not is_failure(error):
        return None
    failed_lines = dict(traceback.walk_tb(error.__traceback__))
    modules = set()
    for frame, _ in traceback.walk_stack(inspect.currentframe()):
        if frame in failed_lines:
            return error if CACHES in modules and _is_cleaning_up(frame, failed_lines[frame]) else None
        module = frame.f_globals.get("__name__", "")
        if module.partition(".")[0] not in CLOSING_PACKAGES:
            break
        modules.add(module)
    return None


def _is_cleaning_up(frame: FrameType, failed_line: int | None) -> bool:
    # pandas also closes the files of a failed write in `except` and `finally`.
    if frame.f_globals.get("__name__", "").startswith("pandas."):
        return True
    # A frame that leaves a `with` block is back at the line of `with`. Any other handler comes after the failed line.
    return (frame.f_lineno or 0) <= (failed_line or 0)
