"""The files of a `cairn://` file system."""

import dis
import io
import sys
import threading
import traceback
from types import TracebackType
from typing import TYPE_CHECKING, Any

from fsspec.spec import AbstractBufferedFile  # type: ignore[import-not-found, import-untyped, unused-ignore]

from ._paths import advised, file_info
from ._ranges import PART_BYTES, OpenVersion
from .errors import NoSuchObject
from .files import BLOCK_BYTES, Reader, Writer

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer

# Without this opcode, `_is_leaving_failed_block` would miss every failure, and incomplete files would be stored.
if "WITH_EXCEPT_START" not in dis.opmap:
    raise ImportError("cairn:// does not support this Python: upgrade cairn-store, or use CPython 3.11 to 3.14")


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


class FileWriter(io.BufferedIOBase):
    """Stores the object on `close`, or in a transaction on `commit`, but not if a `with` block fails.

    This wraps `Writer` because pandas 2 takes an `io.BufferedWriter` for a local file, and writes to its name.
    """

    def __init__(self, path: str, mode: str, writer: Writer, autocommit: bool) -> None:
        self.path, self.mode = path, mode
        self._writer, self._autocommit = writer, autocommit
        self._earlier_error = sys.exception()
        self._is_closed = False

    @property
    def closed(self) -> bool:
        return self._is_closed

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._writer.tell()

    def write(self, data: "ReadableBuffer", /) -> int:
        if self._is_closed:
            raise ValueError(f"{self.path} is closed")
        with advised(self.path):
            return self._writer.write(data)

    def flush(self) -> None:
        """Does nothing: no reader sees the data before `close`."""

    def close(self) -> None:
        if self._is_closed:
            return
        self._is_closed = True
        error = sys.exception()
        if error is not None and error is not self._earlier_error and _is_leaving_failed_block():
            error.add_note(f"cairn://{self.path} was not stored")
            self.discard()
        elif self._autocommit:
            self.commit()

    def commit(self) -> None:
        self._is_closed = True
        with advised(self.path):
            self._writer.close()

    def discard(self) -> None:
        self._is_closed = True
        self._writer.discard()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if kind is None:
            self.close()
        else:
            self.discard()

    def _dealloc_warn(self, _wrapper: object) -> None:
        """A text wrapper that was never closed calls this when it is collected, and then `close`."""
        self._is_closed = True
        self._writer.__del__()

    def __del__(self) -> None:
        """Unlike other files, this one is not closed here. `Writer` warns, and stores nothing."""


def _is_leaving_failed_block() -> bool:
    """Whether a caller is the `__exit__` of a `with` block that raised.

    `fsspec.open`, text wrappers, pandas and pyarrow call a plain `close` from there. That an exception is being handled
    does not tell enough: a program may well close a complete file in `except StopIteration`.
    """
    frames = (frame for frame, _ in traceback.walk_stack(sys._getframe()))
    return any(dis.opname[frame.f_code.co_code[frame.f_lasti]] == "WITH_EXCEPT_START" for frame in frames)
