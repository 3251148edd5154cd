"""The calls on single objects, which `Container` inherits."""

import io
import json
import operator
import os
import sys
from collections.abc import Generator, Iterable, Iterator, Mapping
from contextlib import closing
from datetime import datetime
from functools import partial
from typing import Literal, Protocol, Unpack, overload

from . import _decode
from ._caller import Caller
from ._options import PutOptions, changes, expiry_argument, name_list, put_arguments
from .answers import ObjectInfo, Place, PolicyChange, Stored
from .errors import Invalid, NoSuchAccount, NoSuchContainer, NoSuchObject
from .files import PIECE_BYTES, Reader, TextWriter, Writer


class Readable(Protocol):
    def read(self, size: int, /) -> bytes: ...


Buffer = bytes | bytearray | memoryview
Source = Buffer | os.PathLike[str] | Readable | Iterable[Buffer]


class Objects:
    """The objects of a container. Without a `version`, calls refer to the current version."""

    def __init__(self, caller: Caller) -> None:
        self._call = caller
        self.account: str = caller.fixed["account"]
        self.name: str = caller.fixed["container"]

    def put(self, name: str, source: Source, **options: Unpack[PutOptions]) -> Stored:
        """Stores bytes, the file at a `Path`, a binary file or an iterable of bytes.

        An exception from the source propagates unchanged, and nothing is stored.
        """
        arguments = put_arguments(name, options)
        if isinstance(source, str):
            raise TypeError("a str could be either data or a file name: pass text.encode() or Path(name)")
        if isinstance(source, os.PathLike):
            if options.get("write_timeout") is None:
                return _decode.result(Stored, self._call("object.put", source, name=name, **arguments))
            # The native module can time out only on pieces that Python passes to it.
            with open(source, "rb") as file:
                options["size"] = os.fstat(file.fileno()).st_size or None
                return self.put(name, file, **options)
        if isinstance(source, Buffer) and options.get("size") is None:
            arguments["size"] = memoryview(source).nbytes
        upload = self._call.upload(name=name, **arguments)
        try:
            for piece in _pieces(source):
                upload.write(piece)
            return _decode.result(Stored, json.loads(upload.finish()))
        finally:
            upload.abandon()

    def read(self, name: str, start: int = 0, end: int | None = None, *, version: int | None = None) -> bytes:
        """Returns the object's data, or the slice `[start:end]` of it."""
        slices = [_ends(slice(start, end))]
        with closing(self._call.download(name=name, version=version, slices=slices)) as download:
            start, end, _ = slice(start, end).indices(json.loads(download.describe())["size"])
            download.start(start, end)
            return download.all()

    def stream(
        self, name: str, ranges: Iterable[slice] = (slice(None),), *, version: int | None = None,
        read_timeout: float | None = None,
    ) -> tuple[ObjectInfo, Generator[bytes, None, None]]:
        """Returns the metadata, and a generator of the data or of slices. `read_timeout` applies to each piece."""
        ranges = list(ranges)
        slices = [_ends(part) for part in ranges or [slice(0, 0)]]
        download = self._call.download(name=name, version=version, slices=slices, read_timeout=read_timeout)
        info = _decode.result(ObjectInfo, json.loads(download.describe()))
        bounds = [part.indices(info.size) for part in ranges]
        if any(step != 1 for _, _, step in bounds):
            raise Invalid("a range cannot have a step")

        def pieces() -> Generator[bytes, None, None]:
            with closing(download):
                for start, end, _ in bounds:
                    download.start(start, end)
                    yield from iter(download.piece, b"")

        return info, pieces()

    def download(self, name: str, path: str | os.PathLike[str], *, version: int | None = None) -> ObjectInfo:
        """Writes the data to a file, which appears under its name only once it is complete and synced."""
        return _decode.result(ObjectInfo, self._call("object.get", os.fspath(path), name=name, version=version))

    @overload
    def open(self, name: str, mode: Literal["rb"] = "rb", *, version: int | None = None) -> Reader: ...
    @overload
    def open(
        self, name: str, mode: Literal["r"], *, version: int | None = None,
        encoding: str = "utf-8", errors: str | None = None, newline: str | None = None,
    ) -> io.TextIOWrapper: ...
    @overload
    def open(self, name: str, mode: Literal["wb", "ab", "xb"], **options: Unpack[PutOptions]) -> Writer: ...
    @overload
    def open(
        self, name: str, mode: Literal["w", "a", "x"], *,
        encoding: str = "utf-8", errors: str | None = None, newline: str | None = None, **options: Unpack[PutOptions],
    ) -> TextWriter: ...
    def open(
        self, name: str, mode: str = "rb", *, version: int | None = None,
        encoding: str = "utf-8", errors: str | None = None, newline: str | None = None, **options: Unpack[PutOptions],
    ) -> io.IOBase:
        """Opens the object to read (`r`), replace (`w`), append to (`a`) or create (`x`) it; add `b` for bytes."""
        action, binary = mode.removesuffix("b"), mode.endswith("b")
        if action not in ("r", "w", "a", "x"):
            raise Invalid(f"the mode must be r, w, a or x, followed by b for bytes, not {mode!r}")
        if action == "r":
            if options:
                raise TypeError(f"{min(options)} is not a valid keyword for reading")
            reader = Reader(self._call.download(name=name, version=version))
            return reader if binary else io.TextIOWrapper(reader, encoding, errors, newline)
        if version is not None:
            raise TypeError("version is not a valid keyword for writing: the cluster assigns version numbers")
        if action == "a":
            options["append"] = True
        if action == "x":
            options["if_absent"] = True
        upload = self._call.upload(name=name, **put_arguments(name, options))
        return Writer(upload, name) if binary else TextWriter(upload, name, encoding, errors, newline)

    def stat(self, name: str, *, version: int | None = None, markers: bool = False) -> ObjectInfo:
        """Returns the object's metadata. With `markers`, returns the delete marker of a deleted object."""
        return _decode.result(ObjectInfo, self._call("object.show", name=name, version=version, markers=markers))

    def exists(
        self, name: str, *, version: int | None = None, trust: Literal["metadata", "readable", "complete"] = "metadata"
    ) -> bool:
        """Returns whether the object exists: in the metadata, with enough chunks to read it, or with all chunks."""
        try:
            return bool(self._call("object.head", name=name, version=version, trust=trust))
        except (NoSuchAccount, NoSuchContainer, NoSuchObject):
            return False

    def __contains__(self, name: str) -> bool:
        return self.exists(name)

    def update(
        self, name: str, properties: Mapping[str, str] | None = None, *,
        remove: Iterable[str] = (), clear: bool = False, media_type: str | None = None, version: int | None = None,
    ) -> None:
        """Sets and removes properties; `clear` first removes all."""
        arguments = changes(properties, remove, clear)
        self._call("object.update", None, name=name, version=version, mime_type=media_type, **arguments)

    def delete(self, name: str, *, version: int | None = None) -> None:
        """Deletes an object, leaving a delete marker in a versioned container. A `version` is deleted permanently."""
        self._call("object.delete", name=name, version=version)

    def delete_many(self, names: Iterable[str]) -> list[bool]:
        """Deletes objects, and returns whether each existed. After an exception, some may have been deleted."""
        return list(self._call("container.delete_many", names=name_list("names", names)))

    def link(
        self, name: str, new_name: str, *, to: "Objects | None" = None, version: int | None = None,
        properties: Mapping[str, str] | None = None, content_id: str | None = None, autocreate: bool | None = None,
        expires: datetime | None = None,
    ) -> int:
        """Makes a server-side copy in this container or another, and returns the copy's version.

        The copy has the object's properties unless `properties` replaces them. `autocreate` and `expires` are as for
        `put`.
        """
        to = self if to is None else to
        linked = self._call(
            "object.link", name=name, version=version, to_account=to.account, to_container=to.name, to_name=new_name,
            replace_properties=properties, content=content_id, autocreate=autocreate,
            delete_at=expiry_argument(expires),
        )
        return int(linked["version"])

    def rename(self, name: str, new_name: str, *, to: "Objects | None" = None, overwrite: bool = False) -> int:
        """Moves an object within this container, atomically, or to another one. Returns its new version.

        Without `overwrite`, an existing target raises `AlreadyExists`.
        """
        to = self if to is None else to
        renamed = self._call(
            "object.rename", name=name, to_account=to.account, to_container=to.name, to_name=new_name,
            overwrite=overwrite,
        )
        return int(renamed)

    def truncate(self, name: str, size: int, *, version: int | None = None) -> None:
        """Truncates an object to `size` bytes."""
        self._call("object.truncate", name=name, size=size, version=version)

    def change_policy(self, name: str, policy: str, *, version: int | None = None, wait: float = 0) -> PolicyChange:
        """Has the servers re-encode a version under another policy. It keeps its number, times and hashes.

        Waits up to `wait` seconds, which may be `math.inf`, for the change to be done or stuck.
        """
        seconds = min(wait, 2**32) or None  # JSON has no infinity
        change = self._call("object.change_policy", name=name, policy=policy, version=version, wait=seconds)
        return _decode.result(PolicyChange, change)

    def drain(self, name: str, *, version: int | None = None) -> None:
        """Permanently deletes the object's data, and keeps its metadata."""
        self._call("object.drain", name=name, version=version)

    def touch(self, name: str, *, version: int | None = None) -> None:
        """Updates the modification time, and resends the object's creation event to the bucket's webhooks."""
        self._call("object.touch", name=name, version=version)

    def locate(self, name: str, *, version: int | None = None, ask_servers: bool = False) -> Place:
        """Returns the locations of the object's chunks; with `ask_servers`, also their states."""
        return _decode.place(self._call("object.place", name=name, version=version, ask_servers=ask_servers))

    def resolve(self, content_id: str) -> tuple[str, int]:
        """Returns the name and the version of the object with this content ID."""
        name, version = self._call("container.resolve", content=content_id)
        return name, version


def _pieces(source: Buffer | Readable | Iterable[Buffer]) -> Iterator[bytes]:
    """`bytes` pass without a copy. Other buffers may change, so they are copied, a piece at a time."""
    if isinstance(source, Buffer):
        source = [source]
    elif hasattr(source, "read"):
        source = iter(partial(source.read, PIECE_BYTES), b"")
    for piece in source:
        if isinstance(piece, bytes):
            yield piece
        elif isinstance(piece, bytearray | memoryview):
            view = memoryview(piece).cast("B")
            yield from (bytes(view[at : at + PIECE_BYTES]) for at in range(0, len(view), PIECE_BYTES))
        else:
            raise TypeError(f"the source gave {type(piece).__name__}, not bytes: encode text, and open files with 'rb'")


def _ends(part: slice) -> tuple[int, int | None]:
    """The start and the end of a slice, as integers that fit the native module."""
    start = 0 if part.start is None else _clamp(part.start)
    end = None if part.stop is None else _clamp(part.stop)
    return start, end


def _clamp(index: int) -> int:
    return max(-sys.maxsize, min(operator.index(index), sys.maxsize))
