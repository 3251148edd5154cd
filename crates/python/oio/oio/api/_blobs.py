"""`blob_client`: the calls on the chunks that `object_locate` lists."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass
from typing import Any, NoReturn

import cairn

from ..common import exceptions as exc
from ..common.fullpath import decode_fullpath
from . import _shapes
from ._calls import Calls
from ._errors import translated

STATE_ERRORS: dict[str | None, type[exc.OioException]] = {
    "damaged": exc.FaultyChunk, "unknown": exc.OioNetworkException,
}


@dataclass(frozen=True)
class Deletion:
    """The outcome for one chunk of `chunk_delete_many`, with an HTTP status."""

    chunk: Mapping[str, Any]
    status: int
    reason: str


class BlobClient:
    """Reads chunks. Only the servers write and delete them, so that each chunk belongs to an object."""

    def __init__(self, api: Calls) -> None:
        self._api = api

    def resolve_url(self, url: str) -> str:
        """Returns the URL unchanged, because it contains no server address."""
        return url

    def chunk_head(self, url: str, **kwargs: Any) -> dict[str, str]:
        """Returns the chunk's metadata if its server has the chunk; empty with `xattr=False`."""
        with self._api._call(kwargs, "xattr") as client:
            head = _find(client, url, ask_servers=True)[2]
        return head if kwargs.get("xattr", True) else {}

    def chunk_get(self, url: str, **kwargs: Any) -> tuple[dict[str, str], Iterator[bytes]]:
        """Returns the chunk's metadata, and the data of its metachunk."""
        with self._api._call(kwargs) as client:
            bucket, place, head = _find(client, url)
            before = place.metachunks[: int(head["chunk_pos"].partition(".")[0])]
            start = sum(chunks[0].metachunk_size for chunks in before)
            _, pieces = bucket.stream(
                place.object.name, [slice(start, start + int(head["metachunk_size"]))], version=place.object.version,
                read_timeout=self._api._timeout(kwargs, "read_timeout"),
            )

        def stream() -> Iterator[bytes]:
            with translated(), closing(pieces):
                yield from pieces

        return head, stream()

    def chunk_delete(self, url: str, **kwargs: Any) -> NoReturn:
        """Raises `NotFound` if the chunk was deleted with its object, and `MethodNotAllowed` otherwise."""
        with self._api._call(kwargs) as client:
            _find(client, url)
        _reject("chunk_delete", "object_delete or object_drain")

    def chunk_delete_many(
        self, chunks: Iterable[Mapping[str, Any]], cid: str | None = None, **kwargs: Any
    ) -> list[Deletion]:
        """The outcome of `chunk_delete` for each chunk."""
        outcomes = []
        for chunk in chunks:
            try:
                self.chunk_delete(chunk["url"], **kwargs)
            except exc.ClientException as error:
                outcomes.append(Deletion(chunk, error.http_status, error.message))
        return outcomes

    def chunk_put(self, url: str, meta: object, data: object, **kwargs: Any) -> NoReturn:
        _reject("chunk_put", "object_create, or `cairn object repair` for a lost chunk")

    def chunk_copy(self, from_url: str, to_url: str, *args: Any, **kwargs: Any) -> NoReturn:
        _reject("chunk_copy", "object_link, or `cairn volume drain` to move chunks")

    def chunk_link(self, target: str, link: str | None, fullpath: str, *args: Any, **kwargs: Any) -> NoReturn:
        _reject("chunk_link", "object_link")


def _reject(method: str, instead: str) -> NoReturn:
    raise exc.MethodNotAllowed(405, 405, f"{method}: only the servers change single chunks; use {instead}")


def _find(
    client: cairn.Client, url: str, ask_servers: bool = False
) -> tuple[cairn.Container, cairn.Place, dict[str, str]]:
    path, _, position = url.removeprefix(_shapes.SCHEME).partition("#")
    try:
        account, container, name, version, content = decode_fullpath(path)
        number = int(version)
    except ValueError:
        raise exc.ClientException(message=f"{url} is not a URL from object_locate") from None
    bucket = client.container(container, account=account)
    place = bucket.locate(name, version=number, ask_servers=ask_servers)
    chunk = next((chunk for chunk in _shapes.chunks(bucket, place) if chunk["url"] == url), None)
    if chunk is None:
        raise exc.NotFound(message=f"there is no chunk {url}")
    if "error" in chunk:
        metachunk, index = map(int, position.split("."))
        kind = STATE_ERRORS.get(place.metachunks[metachunk][index].state)
        raise kind(chunk["error"]) if kind else exc.NotFound(message=chunk["error"])
    described = _shapes.description(place.object)
    return bucket, place, {
        "chunk_id": f"{content}.{position}", "chunk_pos": chunk["pos"], "metachunk_size": str(chunk["size"]),
        "full_path": path, "container_id": bucket.id.upper(), "content_path": name, "content_version": version,
        "content_id": content, "content_policy": described["policy"],
        "content_chunkmethod": described["chunk_method"],
    }
