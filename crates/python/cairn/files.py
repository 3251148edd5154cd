"""File objects for reading and writing objects."""

import io
import json
import os
import warnings
from types import TracebackType
from typing import TYPE_CHECKING, cast

from . import _decode, _native
from .answers import ObjectInfo, Stored
from .errors import Invalid

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer, WriteableBuffer

PIECE_BYTES = 1 << 20

# A reader's buffer, and its shortest range: one block, the unit that chunk servers verify and send.
BLOCK_BYTES = 64 << 10

# Each range that continues the previous one is this many times longer: 1 GiB takes eight requests.
RANGE_GROWTH = 4


class _RawReader(io.RawIOBase):
    """Requests little after a seek or a failure, and ever longer ranges while the reads are sequential.

    A first read at the start requests the whole object, because only then is the object's hash verified.
    """

    def __init__(self, download: _native.Download) -> None:
        self._download = download
        self.info = _decode.result(ObjectInfo, json.loads(download.describe()))
        self.name, self.mode = self.info.name, "rb"
        self._position = 0
        self._ahead: memoryview | None = None  # the rest of the last piece; None without a range
        self._is_unread = True
        self._range_bytes = BLOCK_BYTES  # the least length of the next range

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = os.SEEK_SET, /) -> int:
        position = offset + {os.SEEK_SET: 0, os.SEEK_CUR: self._position, os.SEEK_END: self.info.size}[whence]
        if position < 0:
            raise Invalid(f"cannot seek to {position}, before the start of {self.name}")
        if position != self._position:
            self._position, self._ahead = position, None
        return position

    def readinto(self, buffer: "WriteableBuffer", /) -> int:
        target = memoryview(buffer).cast("B")
        ahead, self._ahead = self._ahead, None
        if ahead is None:
            is_whole = self._is_unread and self._position == 0
            self._range_bytes = self.info.size if is_whole else BLOCK_BYTES
        elif not ahead:
            ahead = memoryview(self._download.piece())
        if not ahead:
            self._start_range(len(target))
            ahead = memoryview(self._download.piece())
        count = min(len(target), len(ahead))
        target[:count] = ahead[:count]
        self._position, self._ahead = self._position + count, ahead[count:]
        return count

    def _start_range(self, wanted_bytes: int) -> None:
        end = self._position + max(wanted_bytes, self._range_bytes)
        self._download.start(self._position, min(end, self.info.size))
        self._range_bytes = min(self._range_bytes * RANGE_GROWTH, self.info.size)
        self._is_unread = False

    def readall(self) -> bytes:
        self._ahead, self._is_unread = None, False
        self._download.start(self._position, self.info.size)
        data = self._download.all()
        self._position += len(data)
        return data

    def close(self) -> None:
        self._download.close()
        super().close()


class Reader(io.BufferedReader):
    """A seekable file over one version of an object, which `info` describes."""

    def __init__(self, download: _native.Download) -> None:
        raw = _RawReader(download)
        super().__init__(raw, BLOCK_BYTES)
        self.info = raw.info


class _RawWriter(io.RawIOBase):
    """Only `finish` stores the object; `close` abandons the upload."""

    def __init__(self, upload: _native.Upload, name: str) -> None:
        self._upload, self.name, self.mode = upload, name, "wb"
        self.process = os.getpid()
        self._position = 0

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._position

    def write(self, buffer: "ReadableBuffer", /) -> int:
        piece = memoryview(buffer).cast("B")[:PIECE_BYTES]
        try:
            self._upload.write(bytes(piece))
            self._position += len(piece)
            return len(piece)
        except BaseException:
            # After a signal, the `BufferedWriter` that wraps this file would write the same piece again.
            self._upload.abandon()
            raise

    def prepare(self) -> None:
        self._upload.prepare()

    def finish(self) -> Stored:
        return _decode.result(Stored, json.loads(self._upload.finish()))

    def close(self) -> None:
        self._upload.abandon()
        super().close()


class _Storing:
    """Stores the object only on an explicit `close`, not after an exception or on garbage collection."""

    _sink: _RawWriter
    stored: Stored | None = None

    def close(self) -> None:
        """Stores the object, and sets `stored`."""
        if not self._sink.closed:
            try:
                cast(io.IOBase, self).flush()
                self.stored = self._sink.finish()
            finally:
                self.discard()

    def discard(self) -> None:
        """Closes the file and stores nothing."""
        self._sink.close()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if kind is None:
            self.close()
        else:
            self.discard()

    def __del__(self) -> None:
        forgotten = not self._sink.closed and self._sink.process == os.getpid()
        self.discard()
        if forgotten:
            warnings.warn(f"{self._sink.name} was not closed, so it was not stored", RuntimeWarning, stacklevel=2)


class Writer(_Storing, io.BufferedWriter):
    """A file that is stored by `close`, or at the end of a `with` block that does not raise."""

    def __init__(self, upload: _native.Upload, name: str) -> None:
        self._sink = _RawWriter(upload, name)
        super().__init__(self._sink, PIECE_BYTES)

    def _prepare(self) -> None:
        """Writes the rest of the data to the servers and frees the connections, so that `close` only commits."""
        try:
            self.flush()
            self._sink.prepare()
        except BaseException:
            self.discard()
            raise


class TextWriter(_Storing, io.TextIOWrapper):
    """Like `Writer`, for text."""

    def __init__(self, upload: _native.Upload, name: str, encoding: str, errors: str | None, newline: str | None):
        self._sink = _RawWriter(upload, name)
        try:
            super().__init__(io.BufferedWriter(self._sink, PIECE_BYTES), encoding, errors, newline)
        except BaseException:
            self.discard()
            raise
