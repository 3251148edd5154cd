"""The methods for objects that transfer no data."""

from collections.abc import Iterable
from typing import Any, Literal

from ..common import exceptions as exc
from . import _shapes, _system
from ._calls import Calls, Properties, Version, changes, container_handle, deprecated, non_empty, number

TRUST: dict[int, Literal["metadata", "readable", "complete"]] = {0: "metadata", 1: "readable", 2: "complete"}


class Objects(Calls):
    def object_list(
        self, account: str, container: str, limit: int | None = None, marker: str | None = None,
        delimiter: str | None = None, prefix: str | None = None, end_marker: str | None = None,
        properties: bool = False, versions: bool = False, deleted: bool = False, **kwargs: Any,
    ) -> dict[str, Any]:
        """Returns a page of `objects` and `prefixes`. If it is `truncated`, continue from `next_marker`."""
        with self._container(account, container, kwargs) as bucket:
            page = bucket.page(
                limit=number("limit", limit) if limit else None, delimiter=delimiter or None, prefix=prefix,
                marker=marker or None, end_marker=end_marker or None,
                properties=bool(properties), versions=bool(versions), with_deleted=bool(deleted and not versions),
            )
            return {
                **_system.all_properties(bucket.show(), self.namespace),
                "objects": list(map(_shapes.listing_entry, page.entries)), "prefixes": page.prefixes,
                "truncated": page.next is not None, **({"next_marker": page.next[0]} if page.next else {}),
            }

    def object_get_properties(self, account: str, container: str, obj: str | None, **kwargs: Any) -> dict[str, Any]:
        """Returns the metadata with its `properties`. For a deleted object, returns that of its delete marker."""
        with self._object(account, container, obj, kwargs.get("version"), kwargs, "version") as (bucket, name, version):
            return _shapes.description(bucket.stat(name, version=version, markers=True))

    def object_show(
        self, account: str, container: str, obj: str | None, version: Version = None, **kwargs: Any
    ) -> dict[str, Any]:
        deprecated("object_get_properties")
        return self.object_get_properties(account, container, obj, version=version, **kwargs)

    def object_head(self, account: str, container: str, obj: str | None, trust_level: int = 0, **kwargs: Any) -> bool:
        """Returns whether the object exists: in the metadata (0), with enough chunks (1), or with all chunks (2)."""
        if trust_level not in TRUST:
            raise ValueError(f"trust_level must be 0, 1 or 2, not {trust_level!r}")
        try:
            with self._object(account, container, obj, kwargs.get("version"), kwargs, "version") as target:
                bucket, name, version = target
                return bucket.exists(name, version=version, trust=TRUST[trust_level])
        except exc.NotFound:
            return False

    def object_locate(
        self, account: str, container: str, obj: str | None, version: Version = None, chunk_info: bool = False,
        properties: bool = True, **kwargs: Any,
    ) -> tuple[dict[str, Any], list[dict[str, Any]]]:
        """Returns the metadata and the chunks. With `chunk_info`, a chunk that its server lacks has an `error`."""
        with self._object(account, container, obj, version, kwargs) as (bucket, name, selected):
            place = bucket.locate(name, version=selected, ask_servers=bool(chunk_info))
        more = {"full_path": _shapes.full_path(bucket, place.object)} if chunk_info else {}
        return _shapes.description(place.object), [chunk | more for chunk in _shapes.chunks(bucket, place)]

    def object_analyze(self, *args: Any, **kwargs: Any) -> tuple[dict[str, Any], list[dict[str, Any]]]:
        deprecated("object_locate")
        return self.object_locate(*args, **kwargs)

    def object_set_properties(
        self, account: str, container: str, obj: str | None, properties: Properties | None, version: Version = None,
        clear: bool = False, **kwargs: Any,
    ) -> None:
        with self._object(account, container, obj, version, kwargs) as (bucket, name, selected):
            if properties or clear:
                bucket.update(name, **changes(properties), clear=bool(clear), version=selected)
            else:
                # An update without changes would be a touch, and send its event.
                bucket.stat(name, version=selected)

    def object_del_properties(
        self, account: str, container: str, obj: str | None, properties: Iterable[str], version: Version = None,
        **kwargs: Any,
    ) -> bool:
        """Removes the listed properties, or all properties if the list is empty."""
        names = dict.fromkeys(properties)
        self.object_set_properties(account, container, obj, names, version, clear=not names, **kwargs)
        return True

    def object_update(
        self, account: str, container: str, obj: str | None, metadata: Properties | None, version: Version = None,
        clear: bool = False, **kwargs: Any,
    ) -> None:
        deprecated("object_set_properties")
        self.object_set_properties(account, container, obj, metadata, version, clear, **kwargs)

    def object_link(
        self, target_account: str, target_container: str, target_obj: str | None,
        link_account: str, link_container: str, link_obj: str, target_version: Version = None,
        target_content_id: str | None = None, link_content_id: str | None = None, properties_directive: str = "COPY",
        **kwargs: Any,
    ) -> dict[str, Any]:
        """Makes a server-side copy, and returns its metadata. With "REPLACE", the copy gets `properties=`."""
        given = kwargs.get("metadata", kwargs.get("properties"))
        keywords = kwargs | {"content": target_content_id}
        own = ("metadata", "properties") if properties_directive == "REPLACE" else ()
        with self._object(target_account, target_container, target_obj, target_version, keywords, *own) as target:
            bucket, name, version = target
            to = container_handle(self._client_for(kwargs), link_account, link_container)
            linked = bucket.link(
                name, link_obj, to=to, version=version, content_id=link_content_id,
                properties=non_empty(given) if properties_directive == "REPLACE" else None,
                autocreate=bool(self._keyword(kwargs, "autocreate")),
            )
            return _shapes.description(to.stat(link_obj, version=linked))

    def object_fastcopy(self, *args: Any, **kwargs: Any) -> dict[str, Any]:
        deprecated("object_link")
        return self.object_link(*args, **kwargs)

    def object_touch(
        self, account: str, container: str, obj: str | None, version: Version = None, **kwargs: Any
    ) -> None:
        """Resends the version's creation event to the bucket's webhooks."""
        with self._object(account, container, obj, version, kwargs) as (bucket, name, selected):
            bucket.touch(name, version=selected)

    def object_drain(
        self, account: str, container: str, obj: str | None, version: Version = None, **kwargs: Any
    ) -> None:
        """Permanently deletes the object's data, and keeps its metadata."""
        with self._object(account, container, obj, version, kwargs) as (bucket, name, selected):
            bucket.drain(name, version=selected)

    def object_truncate(
        self, account: str, container: str, obj: str | None, version: Version = None, size: int | None = None,
        **kwargs: Any,
    ) -> None:
        with self._object(account, container, obj, version, kwargs) as (bucket, name, selected):
            bucket.truncate(name, number("size", size), version=selected)

    def object_delete(
        self, account: str, container: str, obj: str | None, version: Version = None, **kwargs: Any
    ) -> bool:
        with self._object(account, container, obj, version, kwargs) as (bucket, name, selected):
            bucket.delete(name, version=selected)
        return True

    def object_delete_many(
        self, account: str, container: str, objs: Iterable[str], **kwargs: Any
    ) -> list[tuple[str, bool]]:
        """Returns each name, and whether its object existed."""
        names = list(objs)
        with self._container(account, container, kwargs) as bucket:
            return list(zip(names, bucket.delete_many(names), strict=True))
