"""`HttpApi`, OpenIO's generic HTTP client."""

import http.client
import time
from collections.abc import Mapping
from contextlib import closing, suppress
from dataclasses import dataclass, field
from importlib import import_module
from json import dumps, loads
from typing import Any
from urllib.parse import urlencode, urlsplit

from ..common import exceptions as exc
from ..common.easy_value import float_value, true_value

CONNECTION_TIMEOUT, READ_TIMEOUT = 2.0, 30.0
CONNECTIONS = {"http": http.client.HTTPConnection, "https": http.client.HTTPSConnection}


@dataclass(frozen=True)
class Response:
    """The attributes of urllib3's response that applications read."""

    status: int
    reason: str
    data: bytes = b""
    headers: http.client.HTTPMessage = field(default_factory=http.client.HTTPMessage)


class HttpApi:
    """Sends requests to one endpoint, through urllib3's `pool_manager` if given, or else on a new connection each."""

    def __init__(self, endpoint: str | None = None, pool_manager: Any = None, **kwargs: Any) -> None:
        self.endpoint, self.pool_manager = endpoint, pool_manager
        self.admin_mode = true_value(kwargs.get("admin_mode", False))
        self._timeouts = {key: kwargs[key] for key in ("connection_timeout", "read_timeout") if key in kwargs}

    def _request(self, method: str, url: str, endpoint: str | None = None, **kwargs: Any) -> tuple[Any, Any]:
        """As `_direct_request`, for a URL below the endpoint."""
        if not (endpoint := endpoint or self.endpoint):
            raise ValueError("there is no endpoint: pass endpoint= here or to the constructor")
        return self._direct_request(method, f"{endpoint.rstrip('/')}/{url.lstrip('/')}", **kwargs)

    def _direct_request(
        self, method: str, url: str, headers: Mapping[str, object] | None = None, data: str | bytes | None = None,
        json: object = None, params: Mapping[str, object] | None = None, admin_mode: bool = False,
        pool_manager: Any = None, **kwargs: Any,
    ) -> tuple[Any, Any]:
        """Returns the response and its body, decoded if it is JSON. A status from 400 up raises `ClientException`."""
        sent = {key: str(value) for key, value in (headers or {}).items()}
        if self.admin_mode or admin_mode:
            sent["x-oio-admin"] = "1"
        if json is not None:
            sent["Content-Type"], data = "application/json", dumps(json)
        if query := urlencode({key: value for key, value in (params or {}).items() if value is not None}):
            url += ("&" if "?" in url else "?") + query
        request = method, url, sent, data.encode() if isinstance(data, str) else data
        timeouts, pool = _timeouts(self._timeouts | kwargs), pool_manager or self.pool_manager
        response = _send_by_pool(pool, *request, timeouts) if pool else _send(*request, timeouts)
        body = response.data
        with suppress(ValueError):
            body = loads(body)
        if response.status >= 400:
            details = body if isinstance(body, dict) else {}
            error = exc.from_status(response.status, details.get("message") or response.reason)
            error.status = details.get("status")
            raise error
        return response, body


def _timeouts(kwargs: Mapping[str, Any]) -> tuple[float, float]:
    """Returns the connect timeout and the read timeout, in seconds."""
    both = float_value(kwargs.get("timeout"), None)
    connect = both or float_value(kwargs.get("connection_timeout"), None) or CONNECTION_TIMEOUT
    read = both or float_value(kwargs.get("read_timeout"), None)
    if kwargs.get("deadline") is None:
        return connect, read or READ_TIMEOUT
    if (left := kwargs["deadline"] - time.monotonic()) <= 0:
        raise exc.DeadlineReached("the deadline had passed before the request")
    return min(connect, left), min(read or left, left)


def _send(method: str, url: str, headers: dict[str, str], body: bytes | None, timeouts: tuple[float, float]) -> Any:
    parts = urlsplit(url)
    if parts.scheme not in CONNECTIONS or not parts.hostname:
        raise exc.OioException("a URL must begin with http:// or https:// and a host")
    target = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
    try:
        with closing(CONNECTIONS[parts.scheme](parts.netloc.rpartition("@")[2], timeout=timeouts[0])) as connection:
            connection.connect()
            connection.sock.settimeout(timeouts[1])
            connection.request(method, target, body, headers)
            response = connection.getresponse()
            return Response(response.status, response.reason, response.read(), response.headers)
    except (OSError, http.client.HTTPException) as error:
        kind = exc.OioTimeout if isinstance(error, TimeoutError) else exc.OioNetworkException
        raise kind(f"{method} to {parts.hostname} failed: {error}") from error


def _send_by_pool(
    pool: Any, method: str, url: str, headers: dict[str, str], body: bytes | None, timeouts: tuple[float, float]
) -> Any:
    # The package does not depend on urllib3, but an application that passes a pool has it installed.
    urllib3 = import_module("urllib3")
    timeout, errors = urllib3.Timeout(connect=timeouts[0], read=timeouts[1]), urllib3.exceptions
    try:
        return pool.request(method, url, headers=headers, body=body, timeout=timeout, retries=False)
    except errors.HTTPError as error:
        timed_out = isinstance(error, errors.TimeoutError) and not isinstance(error, errors.NewConnectionError)
        kind = exc.OioTimeout if timed_out else exc.OioNetworkException
        raise kind(f"{method} to {urlsplit(url).hostname} failed: {error}") from error
