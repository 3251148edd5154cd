"""The mode `a` of `cairn://`, which works wherever that of s3fs does."""

import os
from collections.abc import Iterator
from contextlib import closing, suppress
from functools import partial
from itertools import chain
from tempfile import SpooledTemporaryFile
from typing import TYPE_CHECKING

from ._options import PutOptions, put_arguments
from .answers import Stored
from .container import Container
from .errors import Conflict, Denied, EtagMismatch, Exhausted, Invalid, LengthMismatch, NoSuchObject, PreconditionFailed
from .files import PIECE_BYTES

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer

# More data than this waits in a temporary file.
MAX_BYTES_IN_MEMORY = 8 << 20

# How often an object that others keep replacing is stored again.
MAX_ATTEMPTS = 10


class Appender:
    """Takes the place of a `Writer`. It appends in place if it may, and otherwise stores the whole object again.

    An append in place is refused for a version that is encrypted, locked or in too many pieces, and to a key that may
    not delete versions. Only the commit tells that, so the data is kept until then.
    """

    def __init__(self, bucket: Container, name: str, options: PutOptions) -> None:
        put_arguments(name, options)
        self._bucket, self._name, self._options = bucket, name, options
        self._data = SpooledTemporaryFile(MAX_BYTES_IN_MEMORY)
        self._process = os.getpid()
        self._size = 0
        self.stored: Stored | None = None

    def tell(self) -> int:
        return self._size

    def write(self, data: "ReadableBuffer", /) -> int:
        self._check_process()
        try:
            count = self._data.write(data)
            # A forked child would write its copy of a buffer too.
            self._data.flush()
        except BaseException:
            self.discard()
            raise
        self._size += count
        return count

    def _prepare(self) -> None:
        """Does nothing: this file holds no connection."""

    def close(self) -> None:
        if self.stored is not None:
            return
        self._check_process()
        with self._data:
            try:
                self.stored = self._bucket.put(self._name, self._pieces(), **self._options | {"append": True})
            except (EtagMismatch, LengthMismatch):
                raise
            except (Denied, Exhausted, Invalid) as refusal:
                if refusal.kind == "unauthenticated":
                    raise
                self.stored = self._store_again()

    def discard(self) -> None:
        self._data.close()

    def _check_process(self) -> None:
        if self._process != os.getpid():
            raise Invalid(f"{self._name} was opened before a fork: open it again")

    def _pieces(self) -> Iterator[bytes]:
        self._data.seek(0)
        return iter(partial(self._data.read, PIECE_BYTES), b"")

    def _store_again(self) -> Stored:
        for _ in range(MAX_ATTEMPTS):
            with suppress(NoSuchObject, PreconditionFailed):
                return self._replace_current_version()
        raise Conflict(f"{self._name} keeps changing, so nothing was appended: write to another name")

    def _replace_current_version(self) -> Stored:
        try:
            old, old_pieces = self._bucket.stream(self._name)
        except NoSuchObject:
            return self._bucket.put(self._name, self._pieces(), **self._options | {"if_absent": True})
        kept: PutOptions = {
            "media_type": old.media_type, "properties": old.properties, "tags": old.tags or None, "policy": old.policy,
            "expires": old.expires, "encrypt": old.encrypted,
        }
        size = old.size + (self._options.get("size") or self._size)
        whole: PutOptions = {"if_version": old.version, "if_size": old.size, "size": size}
        with closing(old_pieces):
            # Only operators can look up the key's name, and another key could let more users read the object.
            if old.has_kms_key and not self._options.get("kms_key"):
                raise Invalid(f"{self._name} has a KMS key, and an append stores it again: pass that key as kms_key=")
            return self._bucket.put(self._name, chain(old_pieces, self._pieces()), **kept | self._options | whole)
