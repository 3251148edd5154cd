"""The names of a `cairn://` file system: buckets, objects, and the directories that their slashes imply."""

import os
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from datetime import datetime
from itertools import groupby
from typing import Any, cast

from fsspec import AbstractFileSystem  # type: ignore[import-not-found, import-untyped, unused-ignore]

from ._hints import check_hints
from ._moves import Pair, check_distinct, check_one_to_one, parents, planned
from .answers import ObjectEntry
from .client import Client
from .container import Container
from .errors import Denied, Error, Invalid, NoSuchAccount, NoSuchContainer, NoSuchObject, Unavailable

Info = dict[str, Any]


@contextmanager
def advised(path: str) -> Iterator[None]:
    """Adds the remedy to an error's message, in the terms of fsspec, and the path."""
    try:
        yield
    except Error as error:
        advice = _advice(error)
        if advice and not error._has_path:
            error.args = (f"{path}: {error}; {advice}",)
            error._has_path = True
        raise


def _advice(error: Error) -> str | None:
    if isinstance(error, NoSuchAccount | NoSuchContainer):
        return "the storage option account= chooses the account"
    if isinstance(error, Denied) and error.kind == "unauthenticated":
        # After several failed logins, the message no longer has their cause.
        subject = "they" if error._has_advice else "check the credentials, which"
        return f"{subject} come from the storage options, or else from CAIRN_CREDENTIALS or CAIRN_ACCESS_KEY"
    if isinstance(error, Unavailable) and not error._has_advice:
        return "try again, and check `cairn status` and that this machine reaches the internal ports of every server"
    return None


def file_info(bucket: str, entry: ObjectEntry) -> Info:
    return {
        "name": f"{bucket}/{entry.name}", "type": "file", "size": entry.size, "created": entry.created,
        "mtime": entry.modified, "version": entry.version, "content_id": entry.content_id,
        "media_type": entry.media_type,
    }


def _directory_info(path: str) -> Info:
    return {"name": path.removesuffix("/"), "type": "directory", "size": 0}


def _raise_unless_absent(error: OSError) -> None:
    if not isinstance(error, NoSuchObject):
        raise error


class Paths(AbstractFileSystem):  # type: ignore[misc]
    """The calls on names, which `CairnFileSystem` inherits. No listing is cached, so each is as `refresh=True` asks.

    fsspec's own `exists`, `isdir`, `isfile`, `walk` and `copy` take a failure for a missing file. These raise it.
    """

    protocol = "cairn"
    _client: Client

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        stripped = super()._strip_protocol(path)
        return stripped.lstrip("/") if isinstance(stripped, str) else stripped

    def _split(self, path: str) -> tuple[Container, str]:
        bucket, _, name = self._strip_protocol(path).partition("/")
        # The first call with an access key logs in, to learn the key's account.
        with advised(path):
            return self._client.container(bucket), name

    def _object(self, path: str) -> tuple[Container, str]:
        bucket, name = self._split(path)
        if not name:
            raise IsADirectoryError(f"{path} names no object: write cairn://BUCKET/NAME")
        return bucket, name

    def _children(self, path: str, limit: int | None = None) -> Iterator[Info]:
        """A directory's entries. The object `NAME/`, by which S3's tools mark a directory, appears as the directory."""
        bucket, name = self._split(path)
        resume = None
        while True:
            with advised(path):
                page = bucket.page(prefix=name and f"{name}/", delimiter="/", limit=limit, resume=resume)
            yield from (_directory_info(f"{bucket.name}/{prefix}") for prefix in page.prefixes)
            for entry in page.entries:
                is_marker = entry.name.endswith("/")
                yield _directory_info(f"{bucket.name}/{entry.name}") if is_marker else file_info(bucket.name, entry)
            if not (resume := page.next):
                return

    def _has_children(self, path: str) -> bool:
        return any(self._children(path, limit=1))

    def _stat(self, path: str, version: int | None = None) -> Info:
        bucket, name = self._object(path)
        with advised(path):
            return file_info(bucket.name, bucket.stat(name, version=version))

    def ls(self, path: str, detail: bool = True, **hints: Any) -> list[Info] | list[str]:
        check_hints(hints)
        path = self._strip_protocol(path)
        if not path:
            with advised("cairn://"):
                found = [_directory_info(bucket.name) for bucket in self._client.account().list()]
        elif children := list(self._children(path)):
            found = sorted((info for info in children if info["name"] != path), key=lambda info: info["name"])
        else:
            found = [self.info(path)] if "/" in path else []
        return found if detail else [info["name"] for info in found]

    def info(self, path: str, *, version: int | None = None, **hints: Any) -> Info:
        check_hints(hints)
        path = self._strip_protocol(path)
        if "/" in path or version is not None:
            try:
                return self._stat(path, version)
            # A policy for `folder/*` denies the object `folder`.
            except (NoSuchObject, Denied) as error:
                if version is not None or error.kind == "unauthenticated" or not self._has_children(path):
                    raise
        elif path:
            self._has_children(path)  # raises if the bucket is missing
        return _directory_info(path)

    def _type(self, path: str, **options: Any) -> str | None:
        try:
            return str(self.info(path, **options)["type"])
        except FileNotFoundError:
            return None

    def exists(self, path: str, **options: Any) -> bool:
        return self._type(path, **options) is not None

    def isdir(self, path: str) -> bool:
        return self._type(path) == "directory"

    def isfile(self, path: str) -> bool:
        return self._type(path) == "file"

    def created(self, path: str) -> datetime:
        return cast(datetime, self._stat(path)["created"])

    def modified(self, path: str) -> datetime:
        return cast(datetime, self._stat(path)["mtime"])

    def walk(
        self, path: str, maxdepth: int | None = None, topdown: bool = True,
        on_error: str | Callable[[OSError], None] = _raise_unless_absent, **options: Any,
    ) -> Any:
        return super().walk(path, maxdepth, topdown, on_error, **options)

    def find(
        self, path: str, maxdepth: int | None = None, withdirs: bool = False, detail: bool = False, **hints: Any
    ) -> Any:
        """Without `maxdepth`, this takes one listing, and not one for each directory."""
        check_hints(hints)
        path = self._strip_protocol(path)
        if maxdepth is not None or not path:
            return super().find(path, maxdepth, withdirs, detail)
        bucket, name = self._split(path)
        found = {path: _directory_info(path)} if withdirs and not name else {}
        with advised(path):
            objects = [file_info(bucket.name, entry) for entry in bucket.list(prefix=name and f"{name}/")]
        for info in objects:
            if not info["name"].endswith("/"):
                found[info["name"]] = info
            parent = info["name"].rpartition("/")[0]
            while withdirs and len(parent) >= len(path):
                found.setdefault(parent, _directory_info(parent))
                parent = parent.rpartition("/")[0]
        if name and not found:
            with suppress(NoSuchObject):
                found[path] = self._stat(path)
        return dict(sorted(found.items())) if detail else sorted(found)

    def expand_path(
        self, path: Any, recursive: bool = False, maxdepth: int | None = None, assume_literal: bool = False, **_: Any
    ) -> Any:
        """fsspec passes the options of `cat`, `get` and `copy` here too. The call for each file checks them."""
        return super().expand_path(path, recursive, maxdepth, assume_literal=assume_literal)

    def mkdir(self, path: str, create_parents: bool = True, **hints: Any) -> None:
        check_hints(hints, ["mode"])
        self.makedirs(path)

    def makedirs(self, path: str, exist_ok: bool = False) -> None:
        """Only checks the path. fsspec and pyarrow call this before they write, so it must not create a bucket."""
        path = self._strip_protocol(path)
        exists = not path or self._has_children(path) or "/" not in path
        if exists and not exist_ok:
            raise FileExistsError(f"the directory {path} exists")

    def rmdir(self, path: str) -> None:
        if self.ls(path):
            raise OSError(f"{path} is no empty directory: use rm(path, recursive=True)")
        bucket, name = self._split(path)
        if not name:
            raise Invalid(f"{path} is a bucket: delete it with `cairn bucket delete`")
        with advised(path):
            bucket.delete(f"{name}/")

    def cp_file(self, path1: str, path2: str, version: int | None = None, **hints: Any) -> None:
        """Copies on the servers."""
        check_hints(hints)
        check_distinct(Pair(self._strip_protocol(path1), self._strip_protocol(path2)))
        try:
            (bucket, name), (to, new_name) = self._object(path1), self._object(path2)
            with advised(f"copying {path1} to {path2}"):
                bucket.link(name, new_name, to=to, version=version, autocreate=False)
        except (NoSuchObject, IsADirectoryError):
            if not self.isdir(path1):
                raise

    def copy(
        self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None,
        on_error: str | None = None, **options: Any,
    ) -> None:
        pairs = planned(self, path1, path2, recursive, maxdepth)
        sources, targets = [pair.source for pair in pairs], [pair.target for pair in pairs]
        super().copy(sources, targets, on_error=on_error or "raise", **options)

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **hints: Any) -> None:
        """Moves one object after another. A target that is also a source is vacated before it is filled."""
        check_hints(hints)
        if path1 == path2:
            return
        pairs = planned(self, path1, path2, recursive, maxdepth)
        check_one_to_one(pairs)
        if not pairs and not recursive and self.isdir(path1):
            raise IsADirectoryError(f"{path1} is a directory: pass recursive=True")
        # A directory is gone once its objects have moved, so this must be known beforehand.
        sources = {pair.source for pair in pairs}
        directories = sources & parents(sources)
        objects = {path for path in sources if path not in directories or self.isfile(path)}
        has_contents = recursive and not (isinstance(path1, list) and isinstance(path2, list))
        for pair in pairs:
            with advised(f"moving {pair.source} to {pair.target}"):
                is_object = pair.source in objects and self._move_unless_directory(pair)
                if pair.source in directories or (has_contents and not is_object):
                    self._move_marker(pair)
                elif not is_object:
                    raise IsADirectoryError(f"{pair.source} is a directory: move it alone, with recursive=True")

    def _move_unless_directory(self, pair: Pair) -> bool:
        try:
            (bucket, name), (to, new_name) = self._object(pair.source), self._object(pair.target)
            bucket.rename(name, new_name, to=to, overwrite=True)
        except (NoSuchObject, IsADirectoryError):
            if not self.isdir(pair.source):
                raise
            return False
        return True

    def _move_marker(self, directory: Pair) -> None:
        (bucket, name), (to, new_name) = self._split(directory.source), self._split(directory.target)
        if name and new_name:
            with suppress(NoSuchObject):
                bucket.rename(f"{name}/", f"{new_name}/", to=to, overwrite=True)
        elif name:
            bucket.delete_many([f"{name}/"])

    def rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None, **hints: Any) -> None:
        """Deletes objects. A bucket is only emptied."""
        check_hints(hints)
        self._remove(self.expand_path(path, recursive, maxdepth), path, recursive)

    def rm_file(self, path: str) -> None:
        self._remove([self._strip_protocol(path)], path, recursive=False)

    def _remove(self, paths: Iterable[str], asked: Any, recursive: bool) -> None:
        """Deletes the `paths` to which `asked` expanded. Only a path that was asked for by name must be an object."""
        remaining = set()
        for bucket_name, group in groupby(paths, lambda path: path.partition("/")[0]):
            bucket, names = self._split(bucket_name)[0], [path.partition("/")[2] for path in group]
            objects = list(filter(None, names))
            with advised(bucket_name):
                existed = bucket.delete_many(objects) if objects else []
                others = [name for name, deleted in zip(objects, existed, strict=True) if not deleted]
                if recursive and others:
                    bucket.delete_many(f"{name}/" for name in others)
            remaining |= {f"{bucket_name}/{name}" for name in others} | ({bucket_name} if "" in names else set())
        if not recursive:
            named = [asked] if isinstance(asked, str | os.PathLike) else asked
            for path in sorted(remaining.intersection(map(self._strip_protocol, named))):
                if self.info(path)["type"] == "directory":
                    raise IsADirectoryError(f"{path} is a directory: pass recursive=True")
