"""Concurrent reads of one version, with bounds on threads and memory."""

import io
import json
from collections import deque
from collections.abc import Callable, Generator, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing
from typing import TypeVar

from . import _decode, _native
from .answers import ObjectInfo
from .container import Container
from .objects import _ends

Item = TypeVar("Item")
Result = TypeVar("Result")

# A longer range is read in parts of this size. Each reading thread holds one part.
PART_BYTES = 8 << 20


def concurrently(call: Callable[[Item], Result], items: Iterable[Item], limit: int) -> Generator[Result, None, None]:
    """Like `map`, with at most `limit` results under way or waiting.

    The threads belong to one call, because a forked child could not use a lasting pool.
    """
    pool = ThreadPoolExecutor(limit, thread_name_prefix="cairn")
    started: deque[Future[Result]] = deque()
    try:
        for item in items:
            if len(started) == limit:
                yield started.popleft().result()
            started.append(pool.submit(call, item))
        while started:
            yield started.popleft().result()
    except BaseException:
        # Ctrl-C must not wait for a cluster that does not respond.
        pool.shutdown(wait=False, cancel_futures=True)
        raise
    pool.shutdown()


class OpenVersion:
    """A version that was located once. Threads may read it at the same time, and never get another version's bytes."""

    def __init__(self, bucket: Container, name: str, version: int | None, ranges: Iterable[slice]) -> None:
        """`cairn top` counts the `ranges` as the download. They do not limit the reads."""
        self._download = bucket._call.download(name=name, version=version, slices=[_ends(part) for part in ranges])
        self.info = _decode.result(ObjectInfo, json.loads(self._download.describe()))

    def download(self) -> _native.Download:
        return self._download.duplicate()

    def read(self, part: slice) -> bytes:
        """Reads a slice with one request."""
        start, end, _ = part.indices(self.info.size)
        with closing(self.download()) as download:
            download.start(start, end)
            return download.all()

    def pieces(self, part: slice, limit: int) -> Generator[bytes, None, None]:
        """Yields the bytes of a slice in order, from at most `limit` requests at a time."""
        start, end, _ = part.indices(self.info.size)
        if limit == 1 or end - start <= PART_BYTES:
            with closing(self.download()) as download:
                download.start(start, end)
                yield from iter(download.piece, b"")
        else:
            parts = (slice(at, min(at + PART_BYTES, end)) for at in range(start, end, PART_BYTES))
            yield from concurrently(self.read, parts, limit)

    def read_concurrently(self, part: slice, limit: int) -> bytes:
        start, end, _ = part.indices(self.info.size)
        if limit == 1 or end - start <= PART_BYTES:
            return self.read(part)
        # `bytes.join` would hold the data twice.
        with io.BytesIO() as data, closing(self.pieces(part, limit)) as pieces:
            data.writelines(pieces)
            return data.getvalue()

    def close(self) -> None:
        self._download.close()
