"""Converts the native module's JSON into result objects."""

from collections.abc import Callable
from dataclasses import fields
from datetime import UTC, datetime, timedelta
from itertools import groupby
from typing import Any, TypeVar

from .answers import Chunk, Newest, ObjectInfo, Page, Place, Versioning

T = TypeVar("T")

EPOCH = datetime.fromtimestamp(0, UTC)
LAST_SECOND = 253_402_300_799  # the end of the year 9999, the maximum of `datetime`

# Fields that have another name in the library.
RENAMED = {"size": "bytes", "content_id": "content", "media_type": "mime_type", "expires": "delete_at"}


def _time(microseconds: int) -> datetime:
    return EPOCH + timedelta(microseconds=microseconds)


def _versioning(value: Any) -> Versioning:
    if isinstance(value, dict) and "Newest" in value:
        return Newest(value["Newest"])
    if value == "Suspended":
        return "off"
    versioning: Versioning = value["Keep"] if isinstance(value, dict) else value.lower()
    return versioning


CONVERTED: dict[str, Callable[[Any], object]] = {
    "created": _time,
    "modified": _time,
    "expires": lambda seconds: _time(min(seconds, LAST_SECOND) * 1_000_000),
    "frozen": lambda frozen: frozen != "no",
    "versioning": _versioning,
}


def result(kind: type[T], json: dict[str, Any]) -> T:
    """Builds a data class, taking each field from the key with the same name."""
    values = {}
    for field in fields(kind):  # type: ignore[arg-type]
        name = field.name
        value = json.get(name if name in json else RENAMED.get(name, name))
        values[name] = CONVERTED[name](value) if name in CONVERTED and value is not None else value
    return kind(**values)


def page(kind: type[T], json: dict[str, Any]) -> Page[T]:
    entries = [result(kind, item["Entry"]) for item in json["items"] if "Entry" in item]
    prefixes = [item["Prefix"] for item in json["items"] if "Prefix" in item]
    return Page(entries, prefixes, json["next"] and tuple(json["next"]))


def place(json: dict[str, Any]) -> Place:
    def chunk(item: dict[str, Any]) -> Chunk:
        volume, state = item.get("volume") or {}, item.get("state") or {}
        return Chunk(item["name"], item["metachunk_length"], volume.get("address"), state.get("state"))

    metachunks = groupby(json["chunks"], lambda item: (item["extent"], item["metachunk"]))
    return Place(result(ObjectInfo, json["object"]), [list(map(chunk, chunks)) for _, chunks in metachunks])
