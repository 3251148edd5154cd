"""OpenIO's `ObjectStorageApi`."""

from collections.abc import Callable
from functools import wraps
from typing import Any, TypeVar, cast

from ..common.easy_value import float_value
from ..common.utils import timeout_to_deadline
from ._accounts import Accounts
from ._blobs import BlobClient
from ._calls import deprecated
from ._containers import Containers
from ._contents import Contents
from ._objects import Objects
from ._proxy import ProxyClient

Method = TypeVar("Method", bound=Callable[..., Any])


def patch_kwargs(fnc: Method) -> Method:
    """For methods of subclasses: adds the constructor's TIMEOUT_KEYS and EXTRA_KEYWORDS, and a missing deadline."""

    @wraps(fnc)
    def patched(self: Any, *args: Any, **kwargs: Any) -> Any:
        kwargs = self._global_kwargs | kwargs
        if "deadline" not in kwargs and (timeout := float_value(kwargs.get("read_timeout"), 0.0)):
            kwargs["deadline"] = timeout_to_deadline(timeout)
        return fnc(self, *args, **kwargs)

    return cast(Method, patched)


class ObjectStorageApi(Accounts, Containers, Contents, Objects):
    """The accounts, containers and objects of a Cairn cluster.

    The credentials are the first of: `credentials=`, the file in CAIRN_CREDENTIALS,
    `~/.config/cairn/NAMESPACE.toml`, and the files that the command line uses. A keyword without effect is logged
    once.
    """

    @property
    def blob_client(self) -> BlobClient:
        return BlobClient(self)

    _blob_client = blob_client

    @property
    def proxy_client(self) -> ProxyClient:
        return ProxyClient(self)

    @property
    def container(self) -> Containers:
        """Applications reach `content_purge` this way."""
        return self


class ObjectStorageAPI(ObjectStorageApi):
    """The former name."""

    def __init__(self, namespace: str, endpoint: str | None = None, **kwargs: Any) -> None:
        deprecated("ObjectStorageApi")
        super().__init__(namespace, endpoint=endpoint, **kwargs)
