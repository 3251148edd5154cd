"""The local side of a download from `cairn://`."""

import os
import shutil
import uuid
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO


class Spellings:
    """Keeps a file system from merging names that it does not tell apart, such as `A` and `a`."""

    def __init__(self) -> None:
        self._listed: dict[Path, set[str]] = {}

    def check(self, source: str, target: str | os.PathLike[str]) -> None:
        """Call this before `target` is created. It checks those parts of the path that come from `source`."""
        path = Path(target)
        for name in reversed(source.split("/")[1:]):
            if path.name != name:
                return
            # A user may have the right to write into a directory, but not to list it.
            with suppress(PermissionError):
                self._check_name(path)
            path = path.parent

    def _check_name(self, path: Path) -> None:
        if not os.path.lexists(path):
            self._listed.get(path.parent, set()).add(path.name)
        elif path.name not in self._listed.get(path.parent, ()):
            self._listed[path.parent] = set(os.listdir(path.parent))
            if path.name not in self._listed[path.parent]:
                raise FileExistsError(
                    f"the file system takes {path} for an existing name that is spelled differently, as in another "
                    "case: rename one of them, or download to another directory"
                )


@contextmanager
def local_file(target: str | os.PathLike[str] | IO[bytes]) -> Iterator[IO[bytes]]:
    if not isinstance(target, str | os.PathLike):
        yield target
    elif os.path.exists(target) and not os.path.isfile(target):
        # A pipe or a device must not be replaced.
        with open(target, "wb") as file:
            yield file
    else:
        path = Path(target).resolve()
        path.parent.mkdir(parents=True, exist_ok=True)
        partial = path.with_name(f".cairn-{uuid.uuid4().hex}")
        try:
            with partial.open("xb") as file:
                if path.exists():
                    shutil.copymode(path, partial)
                yield file
                file.flush()
                os.fsync(file.fileno())
            partial.replace(path)
        finally:
            partial.unlink(missing_ok=True)
