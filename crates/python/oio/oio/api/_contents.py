"""The methods that transfer object data."""

import math
import os
import time
from collections.abc import Generator, Iterable, Iterator
from contextlib import closing
from itertools import repeat, takewhile
from pathlib import Path
from typing import Any

import cairn

from ..common import exceptions as exc
from . import _shapes
from ._calls import Calls, Properties, Version, deprecated, non_empty
from ._errors import translated

Chunks = list[dict[str, Any]]


class Contents(Calls):
    def object_create(
        self, account: str, container: str, file_or_path: Any = None, data: Any = None, etag: str | None = None,
        obj_name: str | None = None, mime_type: str | None = None, metadata: Properties | None = None,
        policy: str | None = None, key_file: str | None = None, append: bool = False,
        properties: Properties | None = None, **kwargs: Any,
    ) -> tuple[Chunks, int, str]:
        """Stores a file, or `data`: bytes, text as UTF-8, or an iterable of them. Returns chunks, size and MD5."""
        return self.object_create_ext(
            account, container, file_or_path, data, etag, obj_name, mime_type, metadata, policy, key_file, append,
            properties, **kwargs,
        )[:3]

    def object_create_ext(
        self, account: str, container: str, file_or_path: Any = None, data: Any = None, etag: str | None = None,
        obj_name: str | None = None, mime_type: str | None = None, metadata: Properties | None = None,
        policy: str | None = None, key_file: str | None = None, append: bool = False,
        properties: Properties | None = None, **kwargs: Any,
    ) -> tuple[Chunks, int, str, dict[str, Any]]:
        """Like `object_create`, but also returns the object's metadata."""
        source, name = _source(file_or_path, data, obj_name)
        if metadata:
            deprecated("properties= in place of metadata=")
        keywords = kwargs | {"perfdata": None, "key_file": key_file}
        with self._container(account, container, keywords, "content_id") as bucket:
            try:
                stored = bucket.put(
                    name, source, etag=etag or None, media_type=mime_type or "application/octet-stream",
                    policy=policy or None,
                    properties=non_empty({**(properties or {}), **(metadata or {})}), append=bool(append),
                    content_id=kwargs.get("content_id"), autocreate=bool(self._keyword(kwargs, "autocreate")),
                    write_timeout=self._timeout(kwargs, "write_timeout"),
                )
            except cairn.Error:
                raise
            except OSError as error:
                raise exc.SourceReadError(str(error)) from error
            return self._created(bucket, name, stored, kwargs)

    def object_change_policy(
        self, account: str, container: str, obj: str, policy: str, **kwargs: Any
    ) -> tuple[Chunks, int, str, dict[str, Any]]:
        """Re-encodes a version, and waits for that. Raises `Conflict` if the version already has the policy."""
        with self._object(account, container, obj, kwargs.get("version"), kwargs, "version") as (bucket, name, version):
            info = bucket.stat(name, version=version)
            if info.policy == policy:
                raise cairn.Conflict(f"{name} already has the policy {policy}")
            change = bucket.change_policy(name, policy, version=info.version, wait=math.inf)
            if not change.done:
                raise cairn.Unavailable(f"the change of policy is queued, but cannot proceed now: {change.stuck}")
            place = bucket.locate(name, version=info.version)
            return _shapes.chunks(bucket, place), info.size, (info.md5 or "").upper(), _shapes.description(place.object)

    def object_fetch(
        self, account: str, container: str, obj: str | None, version: Version = None,
        ranges: Iterable[tuple[int | None, int | None]] | None = None, key_file: str | None = None, **kwargs: Any,
    ) -> tuple[dict[str, Any], Generator[bytes, None, None]]:
        """Returns the metadata and the data. Ranges include both ends; `(None, n)` is the last n bytes."""
        start = time.monotonic()
        slices = [_slice(*ends) for ends in ranges or [(0, None)]]
        # The properties come with the metadata at no cost, so `properties=` is ignored.
        with self._object(account, container, obj, version, kwargs | {"key_file": key_file}, "properties") as target:
            bucket, name, number = target
            timeout = self._timeout(kwargs, "read_timeout")
            info, pieces = bucket.stream(name, slices, version=number, read_timeout=timeout)
        perfdata = self._keyword(kwargs, "perfdata")
        times = {} if perfdata is None else perfdata

        def stream() -> Generator[bytes, None, None]:
            with translated(), closing(pieces):
                for piece in pieces:
                    times.setdefault("ttfb", time.monotonic() - start)
                    yield piece
            times["ttlb"] = time.monotonic() - start

        return _shapes.description(info) | {"container_id": bucket.id.upper(), "ns": self.namespace}, stream()

    def _created(
        self, bucket: cairn.Container, name: str, stored: cairn.Stored, kwargs: dict[str, Any]
    ) -> tuple[Chunks, int, str, dict[str, Any]]:
        seconds, md5 = stored.seconds, (stored.md5 or "").upper()
        meta2 = seconds["prepare"] + seconds["commit"]
        self._add_perfdata(kwargs, resolve=seconds["resolve"], meta2=meta2, rawx=seconds["upload"])
        try:
            place = bucket.locate(name, version=stored.version)
        except cairn.Error:
            # The upload succeeded, even if the version has since been replaced or the deadline has passed.
            known = {"name": name, "version": str(stored.version), "id": stored.content_id.upper()}
            return [], stored.size, md5, known | {"policy": stored.policy}
        return _shapes.chunks(bucket, place), stored.size, md5, _shapes.description(place.object)


def _slice(first: int | None, last: int | None) -> slice:
    if first is None and last is not None:
        return slice(-last, None) if last > 0 else slice(0, 0)
    return slice(first, None if last is None else last + 1)


def _source(file_or_path: Any, data: Any, name: str | None) -> tuple[cairn.Source, str]:
    """Returns the source of an upload, and the object's name, which defaults to the file's."""
    if data is None:
        if file_or_path is None:
            raise exc.MissingData("an object needs data= or file_or_path=")
        is_path = isinstance(file_or_path, str | os.PathLike)
        if is_path and not os.path.exists(file_or_path):
            raise exc.FileNotFound(f"there is no file {file_or_path}")
        data = Path(file_or_path) if is_path else file_or_path
        if not name and isinstance(file_name := getattr(data, "name", None), str):
            name = os.path.basename(file_name)
    if not name:
        raise exc.MissingName("the object needs a name: pass obj_name=")
    if isinstance(data, str):
        return data.encode(), name
    return data if isinstance(data, bytes | bytearray | memoryview | Path) else _pieces(data), name


def _pieces(source: Any) -> Iterator[bytes]:
    pieces = takewhile(len, map(source.read, repeat(1 << 20))) if hasattr(source, "read") else source
    return (piece.encode() if isinstance(piece, str) else piece for piece in pieces)
