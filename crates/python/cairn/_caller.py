"""Calls into the native module, each with its deadline, trace ID, account and container."""

import json
import os
import re
import time
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Self

from . import _native
from .errors import Invalid

ACCESS_KEY = "access_key_id", "secret_access_key"
PASSWORD = "user", "key"
CHOICES = (
    "pass either a credentials file, or all of address, access_key_id and secret_access_key, "
    "or all of address, user and key"
)


class Login:
    """Credentials. They are pickled as the path of their file, never with a password or a secret key."""

    def __init__(self, session: _native.Session, path: str | None, from_file: bool) -> None:
        self.session, self._path, self._from_file = session, path, from_file
        self.owner: dict[str, str] | None = None  # the user and the account of an access key, once they are known

    @classmethod
    def of(
        cls, credentials: str | os.PathLike[str] | None, address: str | Sequence[str] | None, public_key: str | None,
        **given: str | None,
    ) -> Self:
        """Checks the arguments of `Client`. No message has a value, because a secret may be in the wrong place."""
        kinds = [pair for pair in (ACCESS_KEY, PASSWORD) if any(given[name] is not None for name in pair)]
        if not kinds and address is None and public_key is None:
            return cls.read(credentials)
        if len(kinds) > 1:
            raise Invalid("pass either access_key_id and secret_access_key, or user and key (a password), but not both")
        if kinds == [ACCESS_KEY] and address is None and _is_address(credentials):
            credentials, address = None, str(credentials)
        if credentials is not None:
            raise Invalid(f"a credentials file cannot be combined with other credentials: {CHOICES}")
        if not kinds:
            raise Invalid(f"address and public_key need an access key or a user: {CHOICES}")
        name, secret = (given[keyword] for keyword in kinds[0])
        if not (address and name and secret):
            missing = "address" if not address else kinds[0][bool(name)]
            raise Invalid(f"{missing} is missing or empty: {CHOICES}")
        addresses = [address] if isinstance(address, str) else address
        if any("://" in one for one in addresses):
            raise Invalid("address must be the host:port of a metadata node (see `cairn member list`), not a URL")
        start = _native.Session.from_access_key if kinds == [ACCESS_KEY] else _native.Session.from_key
        return cls(start(addresses, name, secret, public_key), None, from_file=False)

    @classmethod
    def read(cls, path: str | os.PathLike[str] | None, user: str | None = None) -> Self:
        session = _native.Session.from_file(path)
        if user not in (None, session.name):
            raise Invalid(f"the client was pickled as {user}, but this process has credentials for {session.name}")
        return cls(session, None if path is None else os.path.abspath(path), from_file=True)

    def __reduce__(self) -> tuple[Any, ...]:
        if not self._from_file:
            keyword = "secret_access_key" if self.session.has_access_key else "key"
            raise TypeError(f"a client created with {keyword}= cannot be pickled: create it from a credentials file")
        return Login.read, (self._path, self.session.name)


def _is_address(value: object) -> bool:
    return isinstance(value, str) and re.fullmatch(r"(\w+://)?[^/]+:\d+/?", value) is not None


@dataclass(frozen=True)
class Caller:
    login: Login
    deadline: float | None = None  # on the clock of time.monotonic()
    fixed: dict[str, Any] = field(default_factory=dict)

    def with_arguments(self, **arguments: str | float) -> Self:
        """Returns a copy that adds these arguments to every call."""
        return replace(self, fixed=self.fixed | arguments)

    def __call__(self, call: str, /, path: str | os.PathLike[str] | None = None, **arguments: object) -> Any:
        return json.loads(self.login.session.call(call, self._encode(arguments), path))

    def upload(self, **arguments: object) -> _native.Upload:
        return self.login.session.upload(self._encode(arguments))

    def download(self, **arguments: object) -> _native.Download:
        return self.login.session.download(self._encode(arguments))

    def _encode(self, arguments: dict[str, object]) -> bytes:
        within = None if self.deadline is None else max(0.0, self.deadline - time.monotonic())
        text = json.dumps({**self.fixed, **arguments, "within": within}, ensure_ascii=False, default=_mapping)
        try:
            return text.encode()
        except UnicodeEncodeError as error:
            raise Invalid(f"names and properties must be valid Unicode, and {text[error.start]!r} is not") from None


def _mapping(value: Any) -> dict[object, object]:
    if not hasattr(value, "keys"):
        raise TypeError(f"a {type(value).__name__} cannot be a name, a number or a property")
    return dict(value)
