"""The files of a `cairn://` file system that are open for writing, and their transactions."""

import io
import sys
from collections.abc import Callable
from types import TracebackType
from typing import TYPE_CHECKING, Any

from fsspec.transaction import Transaction  # type: ignore[import-not-found, import-untyped, unused-ignore]

from . import _unclosed
from ._appends import Appender
from ._failures import is_cleaning_up_after, is_failure
from ._paths import advised
from .errors import Error
from .files import Writer

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer


class FileWriter(io.BufferedIOBase):
    """Stores the object when it is closed or collected, or in a transaction on `commit`, unless its writing failed.

    This wraps `Writer` because pandas 2 takes an `io.BufferedWriter` for a local file, and writes to its name.
    """

    def __init__(self, path: str, mode: str, writer: Writer | Appender, autocommit: bool) -> None:
        self.path, self.mode = path, mode
        self.is_dropped = False
        self._writer, self._autocommit = writer, autocommit
        self._earlier_error = sys.exception()
        self._is_closed = False
        _unclosed.remember(writer, self)

    @property
    def closed(self) -> bool:
        return self._is_closed

    @property
    def is_stored(self) -> bool:
        return self._writer.stored is not None

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._writer.tell()

    def write(self, data: "ReadableBuffer", /) -> int:
        if self._is_closed:
            raise ValueError(f"{self.path} is closed")
        try:
            with advised(self.path):
                return self._writer.write(data)
        except BaseException:
            # The program knows of the failure, so it does not expect the file unless it closes it.
            if not self.is_dropped:
                _unclosed.forget(self._writer)
            raise

    def flush(self) -> None:
        """Does nothing: no reader sees the data before `close`."""

    def close(self) -> None:
        if self._is_closed:
            return
        self._is_closed = True
        is_expected = _unclosed.forget(self._writer)
        error = sys.exception()
        if error is not None and self._is_ended_by(error):
            error.add_note(f"cairn://{self.path} was not stored")
            self.discard()
        elif not self.is_dropped:
            self._finish()
        elif is_expected:
            try:
                self._finish()
            except Exception as failure:
                _unclosed.report_loss(self.path, failure)
        else:
            self.discard()

    def _is_ended_by(self, error: BaseException) -> bool:
        return error is not self._earlier_error and is_failure(error) and is_cleaning_up_after(error)

    def _finish(self) -> None:
        if self._autocommit:
            self.commit()
        else:
            with advised(self.path):
                self._writer._prepare()

    def commit(self) -> None:
        self._is_closed = True
        _unclosed.forget(self._writer)
        with advised(self.path):
            self._writer.close()

    def discard(self) -> None:
        self._is_closed = True
        _unclosed.forget(self._writer)
        self._writer.discard()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if is_failure(error):
            self.discard()
        else:
            self.close()

    def _dealloc_warn(self, _wrapper: object) -> None:
        """A wrapper that was never closed calls this when it is collected, and then `close`, whose errors it hides."""
        self.is_dropped = True

    def __del__(self) -> None:
        if not self._is_closed:
            self.is_dropped = True
            _unclosed.after_wrappers(self.close)


class CompressedWriter(io.BufferedIOBase):
    """A compressor that closes the file beneath it. fsspec's own do not, so their `close` could report no error."""

    def __init__(self, file: FileWriter, compressor: Callable[..., Any]) -> None:
        self._file = file
        try:
            self._compressor = compressor(file, mode=file.mode[0])
        except BaseException:
            file.discard()
            raise

    @property
    def closed(self) -> bool:
        return self._file.closed

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        return int(self._compressor.tell())

    def write(self, data: "ReadableBuffer", /) -> int:
        return int(self._compressor.write(data))

    def flush(self) -> None:
        """Does nothing, like that of the file."""

    def close(self) -> None:
        if self.closed:
            return
        try:
            self._compressor.close()
        except BaseException:
            self._file.discard()
            raise
        self._file.close()

    def _dealloc_warn(self, _wrapper: object) -> None:
        self._file.is_dropped = True

    def __del__(self) -> None:
        self._file.is_dropped = True
        self.close()


class CairnTransaction(Transaction):  # type: ignore[misc]
    """Closing a file writes its data. The end of the transaction commits the files, in the order of their opening."""

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        super().__exit__(kind if is_failure(error) else None, error, trace)

    def complete(self, commit: bool = True) -> None:
        files = list(self.files)
        try:
            super().complete(commit)
        except BaseException as error:
            if stored := [file.path for file in files if file.is_stored]:
                count = f"{len(stored)} of its {len(files)} files"
                remark = f"the transaction had already stored {count}, up to {stored[-1]}"
                if isinstance(error, Error):
                    error.args = (f"{error}; {remark}",)
                else:
                    error.add_note(remark)
            raise
