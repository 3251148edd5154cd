"""The keywords that all methods share: timeouts, deadlines, request IDs, `cid`, `content` and `perfdata`."""

import logging
import math
import os
import re
import time
import warnings
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import cairn

from ..common import exceptions as exc
from ..common.easy_value import float_value
from ._errors import translated

Keywords = Mapping[str, Any]
Properties = Mapping[str, str | None]
Version = int | str | None

# Every method accepts these, besides the timeouts and the extra keywords.
COMMON_KEYWORDS = frozenset({"deadline", "timeout", "perfdata", "headers", "reqid", "req_id"})

# The library does not retry a request this close to its deadline, so a failure then counts as a timeout.
LAST_PAUSE_SECONDS = 1.0

# Keywords of OpenIO that have no effect, with the reason that is logged.
NO_EFFECT = {
    "batch": "Cairn chooses the batches of a snapshot",
    "chunk_checksum_algo": "chunks always have Cairn's own checksums",
    "endpoint": "the addresses come from the credentials",
    "headers": "only the header X-oio-req-id is sent, and only if it is passed to a method",
    "key_file": "the servers hold the keys of providers",
    "pool_manager": "the client keeps its own connections",
}


class Calls:
    """The base class of the mixins of `ObjectStorageApi`."""

    TIMEOUT_KEYS: tuple[str, ...] = ("connection_timeout", "read_timeout", "write_timeout")
    EXTRA_KEYWORDS: tuple[str, ...] = ("chunk_checksum_algo", "autocreate")

    def __init__(self, namespace: str, logger: logging.Logger | None = None, **kwargs: Any) -> None:
        self.namespace, self.logger = namespace, logger or logging.getLogger("oio")
        self._warned: set[str] = set()
        self._perfdata = kwargs.get("perfdata")
        self._global_kwargs: dict[str, Any] = {"autocreate": True}
        self._global_kwargs |= {key: kwargs[key] for key in self.EXTRA_KEYWORDS if key in kwargs}
        self._global_kwargs |= {key: self._timeout(kwargs, key) for key in self.TIMEOUT_KEYS if key in kwargs}
        self._warn_of_others(kwargs, ("credentials", "perfdata"))
        try:
            self._client = cairn.Client(kwargs.get("credentials") or _credentials_of(namespace))
        except cairn.Error as error:
            raise exc.ConfigurationException(f"namespace {namespace}: {error}") from error

    def _keyword(self, kwargs: Keywords, key: str) -> Any:
        return kwargs.get(key, self._perfdata if key == "perfdata" else self._global_kwargs.get(key))

    def _timeout(self, kwargs: Keywords, key: str) -> float | None:
        """Returns seconds, or None for no timeout. As in OpenIO, 0 means no timeout."""
        value = self._keyword(kwargs, key)
        try:
            seconds = float_value(value, 0.0)
        except (TypeError, ValueError):
            seconds = math.nan
        if not seconds >= 0:
            self._warn(key, f"{value!r} is not a number of seconds")
        return seconds if 0 < seconds < 2**32 else None

    def _warn(self, key: str, reason: str) -> None:
        """Logs once. Python's `warnings` would abort programs that turn warnings into errors."""
        if key not in self._warned:
            self._warned.add(key)
            self.logger.warning("the keyword %s has no effect: %s", key, reason)

    def _warn_of_others(self, kwargs: Keywords, accepted: Iterable[str]) -> None:
        known = {*accepted, *self.TIMEOUT_KEYS, *self.EXTRA_KEYWORDS} - {"chunk_checksum_algo"}
        for key, value in kwargs.items():
            if key not in known and value is not None:
                self._warn(key, NO_EFFECT.get(key, "Cairn's oio does not support it here"))

    def _add_perfdata(self, kwargs: Keywords, **seconds: float) -> None:
        if (perfdata := self._keyword(kwargs, "perfdata")) is not None:
            perfdata.update({key: perfdata.get(key, 0.0) + more for key, more in seconds.items()})

    def _deadline(self, kwargs: Keywords) -> float | None:
        if kwargs.get("deadline") is not None:
            return float(kwargs["deadline"])
        timeout = self._timeout(kwargs, "timeout") or self._timeout(kwargs, "read_timeout")
        return None if timeout is None else time.monotonic() + timeout

    def _client_for(self, kwargs: Keywords) -> cairn.Client:
        """Returns a client with the deadline, the connection timeout and the request ID of a call."""
        client = self._client
        if (deadline := self._deadline(kwargs)) is not None:
            client = client.within(deadline - time.monotonic())
        if timeout := self._timeout(kwargs, "connection_timeout"):
            client = client.connecting_within(timeout)
        headers = {key.lower(): value for key, value in (kwargs.get("headers") or {}).items()}
        if request_id := headers.pop("x-oio-req-id", None) or kwargs.get("reqid") or kwargs.get("req_id"):
            client = client.traced(re.sub(r"[^A-Za-z0-9_.:/=+-]", "_", request_id)[:128])
        self._warn_of_others({"headers": headers or None}, ())
        return client

    @contextmanager
    def _call(self, kwargs: Keywords, *own: str) -> Iterator[cairn.Client]:
        """`own` lists the keywords that the method handles itself."""
        self._warn_of_others(kwargs, (*COMMON_KEYWORDS, *own))
        start = time.monotonic()
        if kwargs.get("deadline") is not None and kwargs["deadline"] <= start:
            raise exc.DeadlineReached("the deadline had passed before the call")
        deadline = self._deadline(kwargs) or math.inf
        with translated():
            try:
                yield self._client_for(kwargs)
            except cairn.Unavailable as error:
                if type(error) is cairn.Unavailable and time.monotonic() >= deadline - LAST_PAUSE_SECONDS:
                    raise exc.ServiceTimeout(503, 503, str(error)) from error
                raise
        self._add_perfdata(kwargs, resolve=0.0, meta2=time.monotonic() - start)

    @contextmanager
    def _container(self, account: str, container: str, kwargs: Keywords, *own: str) -> Iterator[cairn.Container]:
        with self._call(kwargs, "cid", *own) as client:
            try:
                if cid := kwargs.get("cid"):
                    yield client.resolve(cid.partition(".")[0])
                else:
                    yield container_handle(client, account, container)
            except cairn.NoSuchAccount as error:
                raise exc.NoSuchContainer(error) from error

    @contextmanager
    def _object(
        self, account: str, container: str, obj: str | None, version: Version, kwargs: Keywords, *own: str
    ) -> Iterator[tuple[cairn.Container, str, int | None]]:
        with self._container(account, container, kwargs, "content", *own) as bucket:
            if content := kwargs.get("content"):
                yield bucket, *bucket.resolve(content)
            elif not obj:
                raise exc.ClientException(message="the object needs a name or a content ID")
            else:
                yield bucket, obj, None if version in (None, "") else number("version", version)


def _credentials_of(namespace: str) -> Path | None:
    """Returns the namespace's credentials file, unless it does not exist or CAIRN_CREDENTIALS is set."""
    path = Path(os.environ.get("XDG_CONFIG_HOME") or os.path.expanduser("~/.config"), "cairn", f"{namespace}.toml")
    return path if not os.environ.get("CAIRN_CREDENTIALS") and os.path.exists(path) else None


def container_handle(client: cairn.Client, account: str | None, container: str | None) -> cairn.Container:
    if not account or not container:
        raise exc.ClientException(message="a container needs an account and a name")
    return client.container(container, account=account)


def number(name: str, value: Any) -> int:
    try:
        return int(value)
    except (TypeError, ValueError):
        raise exc.ClientException(message=f"{name} must be a number, not {value!r}") from None


def non_empty(properties: Properties | None) -> dict[str, str]:
    """In OpenIO, a property with an empty value does not exist."""
    return {key: value for key, value in (properties or {}).items() if value is not None and value != ""}


def changes(properties: Properties | None, remove: Iterable[str] | None = None) -> dict[str, Any]:
    """Returns the keywords for an update in `cairn`. An empty value removes its property."""
    kept = non_empty(properties)
    return {"properties": kept, "remove": [*(remove or ()), *(key for key in properties or () if key not in kept)]}


def deprecated(instead: str) -> None:
    warnings.warn(f"deprecated: use {instead}", DeprecationWarning, stacklevel=3)
