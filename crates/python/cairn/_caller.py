"""Calls into the native module, each with its deadline, trace ID, account and container."""

import json
import os
import time
from dataclasses import dataclass, field, replace
from typing import Any, Self

from . import _native
from .errors import Invalid


class Login:
    """Credentials. They are pickled as the path of their file, never with a key."""

    def __init__(self, session: _native.Session, path: str | None, from_file: bool) -> None:
        self.session, self._path, self._from_file = session, path, from_file

    @classmethod
    def read(cls, path: str | os.PathLike[str] | None, user: str | None = None) -> Self:
        session = _native.Session.from_file(path)
        if user not in (None, session.user):
            raise Invalid(f"the client was pickled as {user}, but this process has credentials for {session.user}")
        return cls(session, None if path is None else os.path.abspath(path), from_file=True)

    def __reduce__(self) -> tuple[Any, ...]:
        if not self._from_file:
            raise TypeError("a client created with key= cannot be pickled: create it from a credentials file")
        return Login.read, (self._path, self.session.user)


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
