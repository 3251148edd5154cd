"""The keywords that fsspec's callers pass to any file system, and that `cairn://` has no use for."""

from collections.abc import Iterable, Mapping
from typing import Any

from ._options import checked

HINTS = frozenset({
    # Listings are never cached.
    "refresh", "use_listings_cache", "listings_expiry_time", "max_paths",
    # The file system is synchronous. zarr wraps it, but passes `asynchronous` first.
    "asynchronous", "loop", "batch_size", "callback",
    # These apply only to a file that is open for reading.
    "block_size", "cache_type", "cache_options",
    # Directories need not be made.
    "auto_mkdir",
    # pandas tries this after a denial, and must get the denial again.
    "anon",
})


def without_hints(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in options.items() if name not in HINTS}


def check_hints(options: Mapping[str, Any], known: Iterable[str] = ()) -> None:
    """Rejects a keyword that is neither a hint nor `known`, so that a misspelt option does not pass."""
    checked(known, without_hints(options))
