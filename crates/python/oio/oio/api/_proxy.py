"""`proxy_client`: Cairn has no proxy, so the methods of `ObjectStorageApi` implement its routes."""

from collections.abc import Mapping
from json import dumps, loads
from typing import TYPE_CHECKING, Any
from urllib.parse import parse_qsl, urlsplit

from ..common import exceptions as exc
from ..common.easy_value import true_value
from .base import HttpApi, Response

if TYPE_CHECKING:
    from .object_storage import ObjectStorageApi

ENDPOINT = "cairn://proxy/v3.0"

# The proxy's settings that apply to Cairn: a new container keeps one version.
CONFIG = {"meta2.max_versions": "1"}


class ProxyClient(HttpApi):
    """Accepts `_request("GET", "config")`, and routes such as `NAMESPACE/content/touch` with their `params`."""

    def __init__(self, api: "ObjectStorageApi") -> None:
        super().__init__(ENDPOINT)
        self._api, self.ns = api, api.namespace

    def _direct_request(
        self, method: str, url: str, headers: Mapping[str, object] | None = None, data: str | bytes | None = None,
        json: object = None, params: Mapping[str, object] | None = None, admin_mode: bool = False,
        pool_manager: Any = None, **kwargs: Any,
    ) -> tuple[Any, Any]:
        if not url.startswith(f"{ENDPOINT}/"):
            return super()._direct_request(method, url, headers, data, json, params, admin_mode, pool_manager, **kwargs)
        route = url.removeprefix(f"{ENDPOINT}/").partition("?")[0].removeprefix(f"{self.ns}/")
        try:
            sent = loads(data) if data else json
        except ValueError as error:
            raise exc.ClientException(400, 400, f"the body of {route} is not JSON: {error}") from None
        query = {**dict(parse_qsl(urlsplit(url).query)), **(params or {})}
        body = self._dispatch(f"{method} {route}", query, sent, kwargs | {"headers": headers})
        if body is None:
            return Response(204, "No Content"), b""
        return Response(200, "OK", dumps(body).encode()), body

    def _dispatch(self, request: str, query: dict[str, Any], sent: Any, kwargs: dict[str, Any]) -> object:
        api, account, name, path = self._api, query.get("acct", ""), query.get("ref", ""), query.get("path")
        kwargs |= {key: query.get(key) for key in ("cid", "content", "version")}
        clear = true_value(str(query.get("flush")))
        match request:
            case "GET config":
                return dict(CONFIG)
            case "GET container/show" | "POST container/get_properties":
                return api.container_get_properties(account, name, **kwargs)
            case "POST content/get_properties":
                return {"properties": api.object_get_properties(account, name, path, **kwargs)["properties"]}
            case "POST container/set_properties":
                properties, system = (sent or {}).get("properties"), (sent or {}).get("system")
                api.container_set_properties(account, name, properties, clear, system=system, **kwargs)
            case "POST content/set_properties":
                api.object_set_properties(account, name, path, (sent or {}).get("properties"), clear=clear, **kwargs)
            case "POST container/del_properties":
                api.container_del_properties(account, name, sent or (), **kwargs)
            case "POST content/del_properties":
                api.object_del_properties(account, name, path, sent or (), **kwargs)
            case "POST container/touch":
                api.container_touch(account, name, **kwargs)
            case "POST content/touch":
                api.object_touch(account, name, path, **kwargs)
            case "POST container/destroy":
                api.container_delete(account, name, **kwargs)
            case "POST content/delete":
                api.object_delete(account, name, path, **kwargs)
            case "POST content/drain":
                api.object_drain(account, name, path, **kwargs)
            case _:
                message = f"Cairn has no proxy, and {request} has no counterpart: use the methods of ObjectStorageApi"
                raise exc.ClientException(501, 501, message)
        return None
