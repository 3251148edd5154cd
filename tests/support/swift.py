"""Raw requests to the Swift API of a store that also serves S3."""

from support.signer import Response
from support.store import User


def swift(user: User, method: str, path: str, body: bytes = b"", listener: str = "swift", **headers: str) -> Response:
    """Sends a request for a path in the account `main`. In the names of headers, `_` stands for `-`."""
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    if user.name:
        headers["x-auth-token"] = user.swift.token or user.swift.get_auth()[1]
    return user.store.fetch(method, f"{user.store.ready[listener]}/v1/AUTH_main/{path}", body, headers)
