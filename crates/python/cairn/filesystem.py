"""`cairn://BUCKET/NAME` for fsspec, and so for pandas and pyarrow. Only this part of the package needs fsspec."""

import os
import uuid
from contextlib import closing
from typing import IO, Any, cast
from weakref import WeakValueDictionary

from fsspec.callbacks import DEFAULT_CALLBACK  # type: ignore[import-not-found, import-untyped, unused-ignore]
from fsspec.compression import compr  # type: ignore[import-not-found, import-untyped, unused-ignore]
from fsspec.core import get_compression  # type: ignore[import-not-found, import-untyped, unused-ignore]

from ._appends import Appender
from ._failures import failure_of_cached_write
from ._hints import check_hints, without_hints
from ._local_files import Spellings, local_file
from ._options import PutOptions
from ._paths import Paths, advised
from ._ranges import OpenVersion, concurrently
from ._spec_files import FileReader
from ._spec_writers import CairnTransaction, CompressedWriter, FileWriter
from .client import Client
from .errors import Invalid, NoSuchObject, ObjectExists
from .files import PIECE_BYTES

__all__ = ["CairnFileSystem"]

MAX_CONCURRENCY = 64

SECRETS = "key", "secret_access_key"

# The file systems that were pickled without their secret, by their `_id`.
_PICKLED: "WeakValueDictionary[str, CairnFileSystem]" = WeakValueDictionary()


class CairnFileSystem(Paths):
    """The buckets of one account. It never creates or deletes a bucket.

    `address`, `access_key_id`, `secret_access_key` and the other keywords are those of `cairn.Client`;
    `connection_timeout` is its `connecting_within`. One call reads at most `max_concurrency` ranges at a time.
    """

    transaction_type = CairnTransaction

    def __init__(
        self, credentials: str | os.PathLike[str] | None = None, *, max_concurrency: int = 8,
        connection_timeout: float | None = None, **login: Any,
    ) -> None:
        if not isinstance(max_concurrency, int) or not 1 <= max_concurrency <= MAX_CONCURRENCY:
            raise Invalid(f"max_concurrency must be from 1 to {MAX_CONCURRENCY}, not {max_concurrency!r}")
        if "secret" in login or "endpoint_url" in login:
            raise Invalid("these are options of s3fs: use address=, access_key_id= and secret_access_key=")
        super().__init__()
        self.max_concurrency = max_concurrency
        self._credentials = None if credentials is None else os.path.abspath(credentials)
        self._id = uuid.uuid4().hex
        self._client = Client(credentials, **without_hints(login))
        if connection_timeout is not None:
            self._client = self._client.connecting_within(connection_timeout)

    def __reduce__(self) -> tuple[Any, ...]:
        """No pickle has a secret. Dask pickles even without workers, so in its place it refers to this object."""
        if any(self.storage_options.get(name) for name in SECRETS):
            _PICKLED[self._id] = self
            public = {name: value for name, value in self.storage_options.items() if name not in SECRETS}
            return _restore_secret, (self._id, type(self), self.storage_args, public)
        options = self.storage_options | {"credentials": self._credentials}
        return _restore, (self._client, type(self), options)

    def to_dict(self, *, include_password: bool = True) -> dict[str, Any]:
        described: dict[str, Any] = super().to_dict(include_password=include_password)
        if not include_password:
            for name in SECRETS:
                described.pop(name, None)
        return described

    def open(
        self, path: str, mode: str = "rb", block_size: int | None = None, cache_options: dict[str, Any] | None = None,
        compression: str | None = None, **options: Any,
    ) -> Any:
        """Reading takes `version` and fsspec's caches. Writing takes the keywords of `cairn.PutOptions`."""
        path = self._strip_protocol(path)
        if "r" not in mode and "b" in mode and (codec := get_compression(path, compression)):
            return CompressedWriter(super().open(path, mode, **options), compr[codec])
        return super().open(path, mode, block_size, cache_options, compression, **options)

    def _open(
        self, path: str, mode: str = "rb", block_size: int | None = None, autocommit: bool = True,
        cache_options: dict[str, Any] | None = None, **options: Any,
    ) -> FileReader | FileWriter:
        if mode == "rb":
            check_hints(options, ["version", "size"])
            version = self._locate(path, options.get("version"), [slice(None)])
            if options.get("size") not in (None, version.info.size):
                raise Invalid(f"{path} has {version.info.size} bytes, not {options['size']}: omit size=")
            return FileReader(self, path, version, block_size, options.get("cache_type"), cache_options)
        if mode not in ("wb", "ab", "xb"):
            raise Invalid(f"the mode must be r, w, a or x, followed by b for bytes, not {mode!r}")
        if "autocreate" in options:
            raise TypeError("autocreate is not a valid keyword here: create the bucket with `cairn bucket create`")
        bucket, name = self._object(path)
        # fsspec's callers expect this error from `open`. The commit checks again, atomically.
        if mode == "xb" and self.isfile(path):
            raise ObjectExists(f"{path} exists: choose another name, or replace it with the mode w")
        options = without_hints(options) | {"autocreate": False}
        if mode == "ab":
            return FileWriter(path, mode, Appender(bucket, name, cast(PutOptions, options)), autocommit)
        if mode == "xb":
            options["if_absent"] = True
        return FileWriter(path, mode, bucket.open(name, "wb", **options), autocommit)

    def _locate(self, path: str, version: int | None, ranges: list[slice]) -> OpenVersion:
        with advised(path):
            return OpenVersion(*self._object(path), version, ranges)

    def cat_file(
        self, path: str, start: int | None = None, end: int | None = None, version: int | None = None, **hints: Any
    ) -> bytes:
        check_hints(hints)
        with advised(path), closing(self._locate(path, version, [slice(start, end)])) as located:
            return located.read_concurrently(slice(start, end), self.max_concurrency)

    def head(self, path: str, size: int = 1024) -> bytes:
        return self.cat_file(path, 0, None if size < 0 else size)

    def cat_ranges(
        self, paths: list[str], starts: list[int | None] | int | None, ends: list[int | None] | int | None,
        max_gap: None = None, on_error: str = "return", **hints: Any,
    ) -> list[bytes | Exception]:
        """Reads the ranges concurrently. All ranges of one path come from one version."""
        check_hints(hints)
        if max_gap is not None:
            raise NotImplementedError("max_gap is not supported: merge ranges with fsspec.utils.merge_offset_ranges")
        if on_error not in ("return", "raise"):
            raise Invalid(f"on_error must be 'return' or 'raise', not {on_error!r}")
        if not isinstance(paths, list):
            raise TypeError(f"paths must be a list: write [{paths!r}]")
        starts = starts if isinstance(starts, list) else [starts] * len(paths)
        ends = ends if isinstance(ends, list) else [ends] * len(paths)
        if not len(paths) == len(starts) == len(ends):
            raise Invalid("paths, starts and ends must have the same length")
        wanted = list(zip(self._strip_protocol(paths), map(slice, starts, ends), strict=True))
        ranges: dict[str, list[slice]] = {}
        for path, part in wanted:
            ranges.setdefault(path, []).append(part)

        def returned(error: Exception) -> Exception:
            if on_error == "raise":
                raise error
            return error

        def locate(path: str) -> OpenVersion | Exception:
            try:
                return self._locate(path, None, ranges[path])
            except Exception as error:
                return returned(error)

        def read(item: tuple[str, slice]) -> bytes | Exception:
            path, part = item
            version = versions[path]
            try:
                with advised(path):
                    return version if isinstance(version, Exception) else version.read(part)
            except Exception as error:
                return returned(error)

        versions = dict(zip(ranges, concurrently(locate, ranges, self.max_concurrency), strict=True))
        return list(concurrently(read, wanted, self.max_concurrency))

    def get(
        self, rpath: Any, lpath: Any, recursive: bool = False, callback: Any = DEFAULT_CALLBACK,
        maxdepth: int | None = None, **options: Any,
    ) -> None:
        super().get(rpath, lpath, recursive, callback, maxdepth, _spellings=Spellings(), **options)

    def get_file(
        self, rpath: str, lpath: Any = None, callback: Any = DEFAULT_CALLBACK, outfile: IO[bytes] | None = None,
        version: int | None = None, _spellings: Spellings | None = None, **hints: Any,
    ) -> None:
        """Downloads to an open file, or to a path, which gets the data only once that is complete and synced."""
        check_hints(hints)
        target = lpath if outfile is None else outfile
        if isinstance(target, str | os.PathLike):
            (_spellings or Spellings()).check(self._strip_protocol(rpath), target)
        try:
            located = self._locate(rpath, version, [slice(None)])
        except (NoSuchObject, IsADirectoryError):
            if not isinstance(target, str | os.PathLike) or not self.isdir(rpath):
                raise
            os.makedirs(target, exist_ok=True)
            return
        callback.set_size(located.info.size)
        pieces = located.pieces(slice(None), self.max_concurrency)
        with advised(rpath), closing(located), closing(pieces), local_file(target) as file:
            for piece in pieces:
                file.write(piece)
                callback.relative_update(len(piece))

    def pipe_file(self, path: str, value: bytes, mode: str = "overwrite", **options: Any) -> None:
        options.setdefault("size", memoryview(value).nbytes)
        with self.open(path, _file_mode(mode), **options) as file:
            file.write(value)

    def put_file(
        self, lpath: str, rpath: str, callback: Any = DEFAULT_CALLBACK, mode: str = "overwrite", **options: Any
    ) -> None:
        if os.path.isdir(lpath):
            self.makedirs(rpath, exist_ok=True)
            return
        if (failure := failure_of_cached_write()) is not None:
            failure.add_note(f"cairn://{self._strip_protocol(rpath)} was not stored")
            # The cache would serve the fragment to its readers.
            os.remove(lpath)
            return
        with open(lpath, "rb") as source:
            # Pipes and the files of /proc have the size 0.
            size = options.setdefault("size", os.fstat(source.fileno()).st_size or None)
            callback.set_size(size)
            with self.open(rpath, _file_mode(mode), **options) as file:
                while piece := source.read(PIECE_BYTES):
                    callback.relative_update(file.write(piece))


def _restore(_client: Client, kind: type[CairnFileSystem], options: dict[str, Any]) -> CairnFileSystem:
    """The client is in the pickle for its checks: it refuses to pickle a secret, and to become another user."""
    return kind(**options)


def _restore_secret(
    pickled_id: str, kind: type[CairnFileSystem], arguments: tuple[Any, ...], options: dict[str, Any]
) -> CairnFileSystem:
    if (original := _PICKLED.get(pickled_id)) is not None:
        return original
    access_key_id, secret = options.get("access_key_id"), os.environ.get("CAIRN_SECRET_KEY")
    if not access_key_id or not secret or os.environ.get("CAIRN_ACCESS_KEY") != access_key_id:
        raise Invalid(
            "the file system was pickled without its secret: give this process the same access key in CAIRN_ACCESS_KEY "
            "and CAIRN_SECRET_KEY, or create the file system from a credentials file"
        )
    return kind(*arguments, **options, secret_access_key=secret)


def _file_mode(mode: str) -> str:
    if mode not in ("overwrite", "create"):
        raise Invalid(f"the mode must be 'overwrite' or 'create', not {mode!r}")
    return "xb" if mode == "create" else "wb"
