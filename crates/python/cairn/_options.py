"""Keyword arguments that several methods share, and their conversion for the native module."""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime
from typing import TypedDict, TypeVar

from ._media_types import guess_media_type
from .answers import Newest, Page, Versioning
from .errors import Invalid

T = TypeVar("T")


class PutOptions(TypedDict, total=False):
    """The keywords of `Container.put`, and of `Container.open` for writing."""

    media_type: str | None  # by default guessed from the name's extension
    properties: Mapping[str, str] | None
    headers: Mapping[str, str] | None  # such as "cache-control" and "disposition", which the gateways serve
    tags: Mapping[str, str] | None
    policy: str | None
    expires: datetime | None
    md5: bool  # compute the MD5, which the gateways return as the ETag; on by default
    encrypt: bool  # even if the container has no default encryption
    kms_key: str | None  # encrypt under this KMS key of the account
    etag: str | None  # the BLAKE3 or MD5 that the data must have
    size: int | None  # the number of bytes that a file object or an iterable must supply
    content_id: str | None
    append: bool
    autocreate: bool  # create a missing container and its account; off by default
    if_absent: bool
    if_version: int | None
    if_size: int | None  # the object's present size, since an append keeps its version
    write_timeout: float | None  # seconds for the cluster to accept each MiB, and to finish after the last


class Bounds(TypedDict, total=False):
    """The names that a listing covers. Both markers are exclusive."""

    prefix: str | None
    marker: str | None
    end_marker: str | None
    reverse: bool


def checked(known: Iterable[str], options: Mapping[str, object]) -> dict[str, object]:
    """Rejects an unknown keyword, as Python does for named parameters."""
    if unknown := options.keys() - known:
        valid = f"; valid keywords: {', '.join(known)}" if known else ""
        raise TypeError(f"unexpected keyword argument {min(unknown)!r}{valid}")
    return dict(options)


def put_arguments(name: str, options: PutOptions) -> dict[str, object]:
    arguments = checked(PutOptions.__annotations__, options)
    version = options.get("if_version")
    if options.get("if_absent"):
        if version is not None:
            raise Invalid("if_absent and if_version are mutually exclusive")
        arguments["precondition"] = "Absent"
    elif version is not None:
        arguments["precondition"] = {"Version": version}
    return arguments | {
        "if_absent": bool(options.get("if_absent")),
        "md5": options.get("md5", True),
        "mime_type": options.get("media_type") or guess_media_type(name),
        "expect_etag": options.get("etag"),
        "content": options.get("content_id"),
        "expires": None,
        "delete_at": expiry_argument(options.get("expires")),
    }


def expiry_argument(expires: datetime | None) -> int | None:
    return None if expires is None else math.ceil(expires.timestamp())


def changes(properties: Mapping[str, str] | None, remove: Iterable[str], clear: bool) -> dict[str, object]:
    return {"properties": properties or {}, "remove": name_list("remove", remove), "clear": clear}


def name_list(parameter: str, names: Iterable[str]) -> list[str]:
    if isinstance(names, str):
        raise TypeError(f"{parameter} must be a list of names: write [{names!r}]")
    return list(names)


def versioning_argument(versioning: Versioning | None) -> object:
    match versioning:
        case None:
            return None
        case Newest(count):
            return {"Newest": count}
        case int() if versioning >= 2:
            return {"Keep": versioning}
        case "off":
            # The Rust library's name for this mode.
            return "Suspended"
        case "paused" | "suspended":
            return "Paused"
        case "disabled" | "unlimited":
            return versioning.capitalize()
    raise Invalid(
        f"versioning must be 'off', 'disabled', 'unlimited', 'paused', 2 or more, or Newest(n), "
        f"not {versioning!r}"
    )


def entries(page_after: Callable[[tuple[str, int | None] | None], Page[T]]) -> Iterator[T]:
    """Yields the entries of all pages, fetching each page on demand."""
    page = page_after(None)
    yield from page.entries
    while page.next:
        page = page_after(page.next)
        yield from page.entries
