"""The calls about single objects, which `Container` inherits."""

import io
import json
import os
from collections.abc import Generator, Iterable, Iterator, Mapping
from contextlib import closing
from functools import partial
from typing import Literal, Protocol, Unpack, overload

from . import _decode
from ._caller import Caller
from ._options import PutOptions, changes, put_arguments, several
from .answers import ObjectInfo, Place, Stored
from .errors import Invalid, NoSuchAccount, NoSuchContainer, NoSuchObject
from .files import PIECE_BYTES, Reader, TextWriter, Writer


class Readable(Protocol):
    def read(self, size: int, /) -> bytes: ...


Buffer = bytes | bytearray | memoryview
Source = Buffer | os.PathLike[str] | Readable | Iterable[Buffer]


class Objects:
    """The objects of a container. Without a `version`, a call means the current one."""

    def __init__(self, caller: Caller) -> None:
        self._call = caller
        self.account, self.name = caller.fixed["account"], caller.fixed["container"]

    def put(self, name: str, source: Source, **options: Unpack[PutOptions]) -> Stored:
        """Stores bytes, the file at a `Path`, a binary file or an iterable of bytes.

        An exception of the source comes out unchanged, and nothing is stored.
        """
        arguments = put_arguments(options)
        if isinstance(source, str):
            raise TypeError("a str could be a content or a file's name: pass text.encode() or Path(name)")
        if isinstance(source, os.PathLike):
            return _decode.answer(Stored, self._call("object.put", source, name=name, **arguments))
        if isinstance(source, Buffer) and options.get("size") is None:
            arguments["size"] = memoryview(source).nbytes
        upload = self._call.upload(name=name, **arguments)
        try:
            for piece in _pieces(source):
                upload.write(piece)
            return _decode.answer(Stored, json.loads(upload.finish()))
        finally:
            upload.abandon()

    def read(self, name: str, start: int = 0, end: int | None = None, *, version: int | None = None) -> bytes:
        """The content, or the slice `[start:end]` of it."""
        with closing(self._call.download(name=name, version=version)) as download:
            start, end, _ = slice(start, end).indices(json.loads(download.describe())["size"])
            download.start(start, end)
            return download.all()

    def stream(
        self, name: str, ranges: Iterable[slice] = (slice(None),), *, version: int | None = None
    ) -> tuple[ObjectInfo, Generator[bytes, None, None]]:
        """The description, and the content or slices of it in pieces as they arrive."""
        download = self._call.download(name=name, version=version)
        info = _decode.answer(ObjectInfo, json.loads(download.describe()))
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
        """Writes the content to a file, which gets its name only once it is whole and durable."""
        return _decode.answer(ObjectInfo, self._call("object.get", os.fspath(path), name=name, version=version))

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
        """The object as a file: to read (`r`), replace (`w`), append to (`a`) or create (`x`), with `b` for bytes."""
        action, binary = mode.removesuffix("b"), mode.endswith("b")
        if action not in ("r", "w", "a", "x"):
            raise Invalid(f"the mode is r, w, a or x, with b behind it for bytes; not {mode!r}")
        if action == "r":
            if options:
                raise TypeError(f"{min(options)} is no keyword for reading")
            reader = Reader(self._call.download(name=name, version=version))
            return reader if binary else io.TextIOWrapper(reader, encoding, errors, newline)
        if version is not None:
            raise TypeError("version is no keyword for writing: the store numbers the versions")
        if action == "a":
            options["append"] = True
        if action == "x":
            options["if_absent"] = True
        upload = self._call.upload(name=name, **put_arguments(options))
        return Writer(upload, name) if binary else TextWriter(upload, name, encoding, errors, newline)

    def stat(self, name: str, *, version: int | None = None, markers: bool = False) -> ObjectInfo:
        """The description. With `markers`, a deleted object shows its delete marker."""
        return _decode.answer(ObjectInfo, self._call("object.show", name=name, version=version, markers=markers))

    def exists(
        self, name: str, *, version: int | None = None, trust: Literal["metadata", "readable", "complete"] = "metadata"
    ) -> bool:
        """Whether the object is there: in the metadata, with enough chunks to be read, or with all chunks."""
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
        """Deletes an object, which leaves a delete marker where versions are kept; or one version for good."""
        self._call("object.delete", name=name, version=version)

    def delete_many(self, names: Iterable[str]) -> list[bool]:
        """Deletes objects, and tells for each whether it existed. After an exception, some may be deleted."""
        return list(self._call("container.delete_many", names=several("names", names)))

    def link(
        self, name: str, new_name: str, *, to: "Objects | None" = None, version: int | None = None,
        properties: Mapping[str, str] | None = None, content_id: str | None = None, autocreate: bool = True,
    ) -> int:
        """Copies an object inside the store, to this container or another; returns the copy's version.

        The copy has the object's properties unless `properties` replaces them.
        """
        to = self if to is None else to
        linked = self._call(
            "object.link", name=name, version=version, to_account=to.account, to_container=to.name, to_name=new_name,
            replace_properties=properties, content=content_id, autocreate=autocreate,
        )
        return int(linked["version"])

    def truncate(self, name: str, size: int, *, version: int | None = None) -> None:
        """Cuts an object to its first `size` bytes."""
        self._call("object.truncate", name=name, size=size, version=version)

    def drain(self, name: str, *, version: int | None = None) -> None:
        """Drops the content and keeps the description."""
        self._call("object.drain", name=name, version=version)

    def touch(self, name: str, *, version: int | None = None) -> None:
        """Sets the time of change to now."""
        self._call("object.touch", name=name, version=version)

    def locate(self, name: str, *, version: int | None = None, ask_servers: bool = False) -> Place:
        """Where the chunks are; with `ask_servers` also their state."""
        return _decode.place(self._call("object.place", name=name, version=version, ask_servers=ask_servers))

    def resolve(self, content_id: str) -> tuple[str, int]:
        """The name and the version that have a content id."""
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
