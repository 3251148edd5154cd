"""`blob_client`: two calls about the chunks that `object_locate` lists."""

from collections.abc import Iterator
from typing import Any

import cairn

from ..common import exceptions as exc
from ..common.fullpath import decode_fullpath
from . import _shapes
from ._errors import translated


class BlobClient:
    """Answers from the metadata. `object_head` and `object_locate(chunk_info=True)` ask the chunk servers."""

    def __init__(self, client: cairn.Client) -> None:
        self._client = client

    def chunk_head(self, url: str, **kwargs: Any) -> dict[str, str]:
        return self._find(url)[2]

    def chunk_get(self, url: str, **kwargs: Any) -> tuple[dict[str, str], Iterator[bytes]]:
        """The description, and the bytes of the chunk's metachunk."""
        box, place, head = self._find(url)
        before = place.metachunks[: int(head["chunk_pos"].partition(".")[0])]
        start = sum(chunks[0].metachunk_size for chunks in before)
        end = start + int(head["metachunk_size"])
        with translated():
            return head, iter([box.read(place.object.name, start, end, version=place.object.version)])

    def _find(self, url: str) -> tuple[cairn.Container, cairn.Place, dict[str, str]]:
        path, _, position = url.removeprefix(_shapes.SCHEME).partition("#")
        try:
            account, container, name, version, content = decode_fullpath(path)
            number = int(version)
        except ValueError:
            raise exc.ClientException(message=f"{url} is not a URL from object_locate") from None
        box = self._client.container(container, account=account)
        with translated():
            place = box.locate(name, version=number)
        chunk = next((chunk for chunk in _shapes.chunks(box, place) if chunk["url"] == url), None)
        if chunk is None:
            raise exc.NotFound(message=f"there is no chunk {url}")
        described = _shapes.description(place.object)
        return box, place, {
            "chunk_id": f"{content}.{position}", "chunk_pos": chunk["pos"], "metachunk_size": str(chunk["size"]),
            "full_path": path, "container_id": box.id.upper(), "content_path": name, "content_version": version,
            "content_id": content, "content_policy": described["policy"],
            "content_chunkmethod": described["chunk_method"],
        }
