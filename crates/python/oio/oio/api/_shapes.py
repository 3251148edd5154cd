"""Objects and chunks as OpenIO's dictionaries."""

from typing import Any

import cairn

from ..common.fullpath import encode_fullpath

SCHEME = "cairn://"


def _hash(entry: cairn.ObjectEntry) -> str:
    return (entry.md5 or entry.hash or "").upper()


def description(info: cairn.ObjectInfo) -> dict[str, Any]:
    """All values except the properties are strings."""
    return {
        "name": info.name, "id": info.content_id.upper(), "version": str(info.version), "deleted": str(info.marker),
        "length": str(info.size), "hash": _hash(info), "hash_method": "blake3" if info.hash and not info.md5 else "md5",
        "ctime": str(int(info.created.timestamp())), "mtime": str(int(info.modified.timestamp())),
        "mime_type": info.media_type, "policy": info.policy, "properties": info.properties,
        "chunk_method": "drained" if info.drained else info.method or "",
    }


def listing_entry(entry: cairn.ObjectEntry) -> dict[str, Any]:
    content = {"policy": entry.policy, "hash": _hash(entry), "size": entry.size, "mime_type": entry.media_type}
    return {
        "name": entry.name, "version": entry.version, "deleted": entry.marker, "content": entry.content_id.upper(),
        "ctime": int(entry.created.timestamp()), "mtime": int(entry.modified.timestamp()),
        **(dict.fromkeys(content) if entry.marker else content),
        **({} if entry.properties is None else {"properties": entry.properties}),
    }


def full_path(bucket: cairn.Container, info: cairn.ObjectInfo) -> str:
    return encode_fullpath(bucket.account, bucket.name, info.name, info.version, info.content_id.upper())


def chunks(bucket: cairn.Container, place: cairn.Place) -> list[dict[str, Any]]:
    """`size` is that of the metachunk. A small object, which has no chunks of its own, is listed as one chunk."""
    info = place.object
    coded = (info.method or "").startswith("ec/") and bool(place.metachunks)
    listed = []
    for n, metachunk in enumerate(place.metachunks or [[cairn.Chunk("", info.size, "", None)]]):
        for index, chunk in enumerate(metachunk):
            if chunk.address is not None:
                url = f"{SCHEME}{full_path(bucket, info)}#{n}.{index}"
                listed.append({"url": url, "pos": f"{n}.{index}" if coded else str(n), "size": chunk.metachunk_size})
                if chunk.state not in (None, "present"):
                    listed[-1]["error"] = f"chunk {chunk.name} at {chunk.address} is {chunk.state}"
    return listed
