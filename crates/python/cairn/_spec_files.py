"""A file of a `cairn://` file system that is open for reading."""

import threading
from typing import Any

from fsspec.spec import AbstractBufferedFile  # type: ignore[import-not-found, import-untyped, unused-ignore]

from ._paths import advised, file_info
from ._ranges import PART_BYTES, OpenVersion
from .errors import NoSuchObject
from .files import BLOCK_BYTES, Reader


class FileReader(AbstractBufferedFile):  # type: ignore[misc]
    """One version of an object. Unless the caller asks for one of fsspec's caches, it reads ahead as `Reader` does."""

    def __init__(
        self, fs: Any, path: str, version: OpenVersion, block_size: int | None, cache_type: str | None,
        cache_options: dict[str, Any] | None,
    ) -> None:
        self._version, self._reader = version, Reader(version.download())
        self._lock = threading.Lock()  # fsspec's background cache fetches from a thread of its own
        self._options = {"block_size": block_size, "cache_type": cache_type, "cache_options": cache_options}
        self.details = file_info(path.partition("/")[0], version.info)
        self._cache_type = cache_type or ("readahead" if block_size else "none")
        if self._cache_type == "none":
            block_size = block_size or BLOCK_BYTES
        super().__init__(fs, path, "rb", block_size, cache_type=self._cache_type, cache_options=cache_options)

    def _fetch_range(self, start: int, end: int) -> bytes:
        end = min(end, self.size)
        with advised(self.path):
            if end - start > PART_BYTES:
                return self._version.read_concurrently(slice(start, end), self.fs.max_concurrency)
            with self._lock:
                self._reader.seek(start)
                return self._reader.read(max(0, end - start))

    def readline(self, size: int | None = -1) -> bytes:
        """fsspec's own takes no size, and reads a block for each line."""
        if self._cache_type == "none":
            with advised(self.path), self._lock:
                self._reader.seek(self.tell())
                line = self._reader.readline(size)
                self.seek(self._reader.tell())
                return line
        start, line = self.tell(), bytes(super().readline())
        if size is not None and size >= 0:
            line = line[:size]
            self.seek(start + len(line))
        return line

    def close(self) -> None:
        super().close()
        self._reader.close()
        self._version.close()

    def __reduce__(self) -> tuple[Any, ...]:
        return _reopen, (self.fs, self.details, self.tell(), self._options)


def _reopen(fs: Any, details: dict[str, Any], position: int, options: dict[str, Any]) -> Any:
    file = fs.open(details["name"], version=details["version"], **options)
    if any(file.details[key] != details[key] for key in ("size", "content_id")):
        raise NoSuchObject(f"{details['name']} has changed since the file was pickled: open it again")
    file.seek(position)
    return file
