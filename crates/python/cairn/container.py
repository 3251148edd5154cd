"""Containers: their settings, listings and maintenance."""

from collections.abc import Iterable, Iterator, Mapping
from datetime import timedelta
from types import EllipsisType
from typing import Unpack

from . import _decode, _native
from ._options import Bounds, changes, checked, entries, versioning_argument
from .answers import ContainerInfo, ObjectEntry, Page, Removed, Versioning
from .objects import Objects


class Container(Objects):
    """A handle for a container, from `Client.container`. See `create`, and `autocreate` in `PutOptions`."""

    def __repr__(self) -> str:
        return f"<cairn.Container {self.account}/{self.name}>"

    @property
    def id(self) -> str:
        """The container's ID, which is derived from its account and name."""
        return _native.container_id(self.account, self.name)

    def create(
        self, *, properties: Mapping[str, str] | None = None,
        policy: str | None = None, versioning: Versioning | None = None, quota: int | None = None,
    ) -> bool:
        """Creates the container, and its account if necessary. Returns False, and changes nothing, if it exists."""
        kept = versioning_argument(versioning)
        return bool(self._call("container.create", properties=properties, policy=policy, versioning=kept, quota=quota))

    def show(self) -> ContainerInfo:
        """Returns the container's settings, usage totals and properties."""
        return _decode.result(ContainerInfo, self._call("container.show"))

    def configure(
        self, *, properties: Mapping[str, str] | None = None, remove: Iterable[str] = (), clear: bool = False,
        policy: str | None | EllipsisType = ..., versioning: Versioning | None = None,
        quota: int | None | EllipsisType = ...,
    ) -> None:
        """Changes properties and settings. `policy=None` is the cluster's default, `quota=None` is no limit."""
        self._call(
            "container.update", None, **changes(properties, remove, clear), versioning=versioning_argument(versioning),
            policy=[] if policy is ... else [policy], quota=[] if quota is ... else [quota],
        )

    def destroy(self) -> None:
        """Deletes the container. Raises `Conflict` if it has objects."""
        self._call("container.delete")

    def list(
        self, *, versions: bool = False, properties: bool = False, **bounds: Unpack[Bounds]
    ) -> Iterator[ObjectEntry]:
        """Lists the objects in byte order of names; with `versions`, all versions and delete markers, newest first."""
        return entries(lambda resume: self.page(versions=versions, properties=properties, resume=resume, **bounds))

    def __iter__(self) -> Iterator[str]:
        return (entry.name for entry in self.list())

    def page(
        self, *, limit: int | None = None, delimiter: str | None = None, resume: tuple[str, int | None] | None = None,
        versions: bool = False, properties: bool = False, with_deleted: bool = False, **bounds: Unpack[Bounds],
    ) -> Page[ObjectEntry]:
        """Returns one page of objects. Names with `delimiter` after the prefix are grouped into `prefixes`."""
        page = self._call(
            "container.list", None, limit=limit, delimiter=delimiter, resume=resume, versions=versions,
            properties=properties, with_deleted=with_deleted, **checked(Bounds.__annotations__, bounds),
        )
        return _decode.page(ObjectEntry, page)

    def flush(self, *, fast: bool = False) -> Removed:
        """Deletes all objects, as `delete` does. With `fast`, permanently deletes every version."""
        return _decode.result(Removed, self._call("container.flush", fast=fast))

    def purge(
        self, name: str | None = None, *, keep: int | None = None, markers_older_than: timedelta | None = None
    ) -> Removed:
        """Permanently deletes all but the newest `keep` versions; the default is the limit of the versioning.

        With `markers_older_than`, objects that were deleted at least that long ago lose all their versions.
        """
        age = None if markers_older_than is None else -(-markers_older_than // timedelta(seconds=1))
        return _decode.result(Removed, self._call("container.purge", name=name, keep=keep, markers_older_than=age))

    def snapshot(self, to: "Container") -> None:
        """Creates `to` as a frozen container with all of this container's versions."""
        self._call("container.snapshot", to_account=to.account, to_container=to.name)

    def freeze(self) -> None:
        """Makes the container read-only until `thaw`."""
        self._call("container.freeze")

    def thaw(self) -> None:
        """Makes the container writable again."""
        self._call("container.thaw")

    def refresh(self) -> bool:
        """Recounts the objects and updates the account's totals. Returns whether the container exists."""
        return bool(self._call("container.refresh"))

    def mark_changed(self) -> None:
        """Updates the container's modification time, and notifies the account and the bucket's webhooks."""
        self._call("container.touch")
