"""The methods for containers."""

from collections.abc import Iterable
from contextlib import suppress
from typing import Any

import cairn

from ..common import exceptions as exc
from . import _system
from ._calls import Calls, Properties, changes, container_handle, deprecated, non_empty, number


class Containers(Calls):
    def container_create(
        self, account: str, container: str, properties: Properties | None = None, **kwargs: Any
    ) -> bool:
        """Returns whether the container is new. `system` has its system properties."""
        system = kwargs.get("system") or {}
        settings, frozen = _system.settings(system, None), _system.frozen(system)
        properties = {**(properties or {}), **_system.kept_as_properties(system)}
        with self._container(account, container, kwargs, "system") as bucket:
            new = bucket.create(properties=non_empty(properties), **settings)
            if new and frozen:
                bucket.freeze()
            return new

    def container_create_many(
        self, account: str, containers: Iterable[str], properties: Properties | None = None, **kwargs: Any
    ) -> list[tuple[str, bool]]:
        """Returns each name, and whether its container is new."""
        return [(name, self.container_create(account, name, properties, **kwargs)) for name in containers]

    def container_delete(self, account: str, container: str, **kwargs: Any) -> None:
        with self._container(account, container, kwargs) as bucket:
            try:
                bucket.destroy()
            except cairn.Frozen:
                raise
            except cairn.Conflict as error:
                raise exc.ContainerNotEmpty(409, 438, str(error)) from error

    def container_get_properties(
        self, account: str, container: str, properties: object = None, **kwargs: Any
    ) -> dict[str, dict[str, str]]:
        """Returns all `properties`, and the `system` properties."""
        with self._container(account, container, kwargs) as bucket:
            return _system.all_properties(bucket.show(), self.namespace)

    def container_show(self, account: str, container: str, **kwargs: Any) -> dict[str, dict[str, str]]:
        return self.container_get_properties(account, container, **kwargs)

    def container_set_properties(
        self, account: str, container: str, properties: Properties | None = None, clear: bool = False, **kwargs: Any
    ) -> None:
        """Sets properties, and system properties with `system`. `clear` first removes all user properties."""
        system = kwargs.get("system") or {}
        frozen = _system.frozen(system)
        with self._container(account, container, kwargs, "system") as bucket:
            before = bucket.show() if system or clear or not properties else None
            settings = _system.settings(system, before.versioning if before else None)
            kept = {_system.DELAY: before.properties.get(_system.DELAY)} if before and clear else {}
            properties = {**kept, **(properties or {}), **_system.kept_as_properties(system)}
            if frozen is False:
                bucket.thaw()
            # An update without changes would be a touch, and send its event.
            if properties or settings or (clear and frozen is None):
                bucket.configure(**changes(properties), clear=clear, **settings)
            if frozen:
                bucket.freeze()

    def container_del_properties(self, account: str, container: str, properties: Iterable[str], **kwargs: Any) -> None:
        """Removes the listed properties, or all properties if the list is empty."""
        names = dict.fromkeys(properties)
        self.container_set_properties(account, container, names, clear=not names, **kwargs)

    def container_update(
        self, account: str, container: str, metadata: Properties | None, clear: bool = False, **kwargs: Any
    ) -> None:
        deprecated("container_set_properties")
        self.container_set_properties(account, container, metadata, clear or not metadata, **kwargs)

    def container_flush(self, account: str, container: str, fast: bool = False, **kwargs: Any) -> None:
        """Deletes all objects. With `fast`, permanently deletes every version."""
        with self._container(account, container, kwargs) as bucket:
            bucket.flush(fast=fast)

    def container_purge(self, account: str, container: str, maxvers: int | str | None = None, **kwargs: Any) -> None:
        """Deletes all but the newest `maxvers` versions; the default is the container's limit."""
        self._purge(account, container, None, maxvers, kwargs)

    def content_purge(
        self, account: str, reference: str, path: str, maxvers: int | str | None = None, **kwargs: Any
    ) -> None:
        """As `container_purge`, for one object."""
        self._purge(account, reference, path, maxvers, kwargs)

    def container_touch(self, account: str, container: str, **kwargs: Any) -> None:
        """Reports the container's state to its account and to the bucket's webhooks."""
        with self._container(account, container, kwargs) as bucket:
            bucket.mark_changed()

    def container_refresh(self, account: str, container: str, attempts: int = 3, **kwargs: Any) -> None:
        """Recounts the objects, and touches the container."""
        with self._container(account, container, kwargs) as bucket:
            bucket.refresh()
            bucket.mark_changed()

    def container_snapshot(
        self, account: str, container: str, dst_account: str, dst_container: str, batch: int = 100, **kwargs: Any
    ) -> None:
        """Creates a frozen container with the same objects."""
        with self._container(account, container, kwargs) as bucket:
            self._warn_of_others({"batch": None if batch == 100 else batch}, ())
            # As in OpenIO, the snapshot creates its account.
            with suppress(cairn.Denied):
                self._client.account(dst_account).create()
            bucket.snapshot(container_handle(self._client, dst_account, dst_container))

    def resolve_cid(self, cid: str, **kwargs: Any) -> tuple[str, str]:
        """Returns the account and the name of the container with this ID."""
        with self._container("", "", kwargs | {"cid": cid}) as bucket:
            return bucket.account, bucket.name

    def _purge(
        self, account: str, container: str, name: str | None, maxvers: int | str | None, kwargs: dict[str, Any]
    ) -> None:
        keep = None if maxvers is None else number("maxvers", maxvers)
        with self._container(account, container, kwargs) as bucket:
            delay = _system.deleted_delay(bucket.show())
            if keep is None or keep >= 0:
                bucket.purge(name, keep=keep, markers_older_than=delay)
