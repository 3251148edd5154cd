"""A version of an object as one string: account, container, name, version and content ID."""

from urllib.parse import quote, unquote


def encode_fullpath(account: str, container: str, path: str, version: int | str, content_id: str) -> str:
    parts = [account, container, path, version, content_id]
    if not all(parts):
        raise ValueError(f"a full path needs all of account, container, path, version and content id: {parts}")
    return "/".join(quote(str(part), safe="") for part in parts)


def decode_fullpath(fullpath: str) -> tuple[str, ...]:
    if fullpath.count("/") != 4:
        raise ValueError(f"a full path has five parts, and {fullpath!r} does not")
    return tuple(map(unquote, fullpath.split("/")))
