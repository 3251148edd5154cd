"""OpenIO's `ObjectStorageApi`."""

from typing import Any

from ._accounts import Accounts
from ._blobs import BlobClient
from ._calls import deprecated
from ._containers import Containers
from ._contents import Contents
from ._objects import Objects


class ObjectStorageApi(Accounts, Containers, Contents, Objects):
    """Accounts, containers and objects of a Cairn store.

    Its credentials are the first of: `credentials=`, the file that CAIRN_CREDENTIALS names,
    `~/.config/cairn/NAMESPACE.toml`, the files that the command line finds. Unknown keywords are ignored.
    """

    @property
    def blob_client(self) -> BlobClient:
        return BlobClient(self._client)

    _blob_client = blob_client

    @property
    def container(self) -> Containers:
        """Applications reach `content_purge` this way."""
        return self


class ObjectStorageAPI(ObjectStorageApi):
    """The former name."""

    def __init__(self, namespace: str, endpoint: str | None = None, **kwargs: Any) -> None:
        deprecated("ObjectStorageApi")
        super().__init__(namespace, **kwargs)
