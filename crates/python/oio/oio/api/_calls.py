"""The keywords that all methods share: deadlines, request ids, `cid`, `content` and `perfdata`."""

import logging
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


class Calls:
    """The base of the parts of `ObjectStorageApi`."""

    def __init__(self, namespace: str, logger: logging.Logger | None = None, **kwargs: Any) -> None:
        self.namespace, self.logger = namespace, logger or logging.getLogger("oio")
        self._defaults = kwargs
        try:
            self._client = cairn.Client(kwargs.get("credentials") or _credentials_of(namespace))
        except cairn.Error as error:
            raise exc.ConfigurationException(f"namespace {namespace}: {error}") from error

    def _keyword(self, kwargs: Keywords, key: str, default: Any = None) -> Any:
        return kwargs.get(key, self._defaults.get(key, default))

    def _spent(self, kwargs: Keywords, **seconds: float) -> None:
        if (perfdata := self._keyword(kwargs, "perfdata")) is not None:
            perfdata.update({key: perfdata.get(key, 0.0) + more for key, more in seconds.items()})

    @contextmanager
    def _call(self, kwargs: Keywords) -> Iterator[cairn.Client]:
        client, start = self._client, time.monotonic()
        if kwargs.get("deadline") is not None:
            if kwargs["deadline"] <= start:
                raise exc.DeadlineReached("the deadline had passed before the call")
            client = client.within(kwargs["deadline"] - start)
        elif timeout := float_value(self._keyword(kwargs, "read_timeout"), None):
            client = client.within(timeout)
        headers = {key.lower(): value for key, value in (kwargs.get("headers") or {}).items()}
        if request_id := headers.get("x-oio-req-id") or kwargs.get("reqid") or kwargs.get("req_id"):
            client = client.traced(re.sub(r"[^A-Za-z0-9_.:/=+-]", "_", request_id)[:128])
        with translated():
            yield client
        self._spent(kwargs, resolve=0.0, meta2=time.monotonic() - start)

    @contextmanager
    def _container(self, account: str, container: str, kwargs: Keywords) -> Iterator[cairn.Container]:
        with self._call(kwargs) as client:
            try:
                if cid := kwargs.get("cid"):
                    yield client.resolve(cid.partition(".")[0])
                else:
                    yield named(client, account, container)
            except cairn.NoSuchAccount as error:
                raise exc.NoSuchContainer(error) from error

    @contextmanager
    def _object(
        self, account: str, container: str, obj: str | None, version: Version, kwargs: Keywords
    ) -> Iterator[tuple[cairn.Container, str, int | None]]:
        with self._container(account, container, kwargs) as box:
            if content := kwargs.get("content"):
                yield box, *box.resolve(content)
            elif not obj:
                raise exc.ClientException(message="the object needs a name or a content id")
            else:
                yield box, obj, None if version in (None, "") else number("version", version)


def _credentials_of(namespace: str) -> Path | None:
    """The namespace's own file, unless there is none or CAIRN_CREDENTIALS names another."""
    path = Path(os.environ.get("XDG_CONFIG_HOME") or os.path.expanduser("~/.config"), "cairn", f"{namespace}.toml")
    return path if not os.environ.get("CAIRN_CREDENTIALS") and os.path.exists(path) else None


def named(client: cairn.Client, account: str | None, container: str | None) -> cairn.Container:
    if not account or not container:
        raise exc.ClientException(message="a container needs an account and a name")
    return client.container(container, account=account)


def number(name: str, value: Any) -> int:
    try:
        return int(value)
    except (TypeError, ValueError):
        raise exc.ClientException(message=f"{name} must be a number, not {value!r}") from None


def present(properties: Properties | None) -> dict[str, str]:
    """In OpenIO, a property with an empty value does not exist."""
    return {key: value for key, value in (properties or {}).items() if value is not None and value != ""}


def changes(properties: Properties | None, remove: Iterable[str] | None = None) -> dict[str, Any]:
    """The keywords of an update in `cairn`. An empty value removes its property."""
    kept = present(properties)
    return {"properties": kept, "remove": [*(remove or ()), *(key for key in properties or () if key not in kept)]}


def deprecated(instead: str) -> None:
    warnings.warn(f"deprecated: use {instead}", DeprecationWarning, stacklevel=3)
