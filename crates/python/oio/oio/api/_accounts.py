"""The methods for accounts."""

from collections.abc import Iterable
from contextlib import suppress
from typing import Any

import cairn

from ._calls import Calls, Properties, changes, deprecated, number


class Accounts(Calls):
    def account_create(self, account: str, **kwargs: Any) -> bool:
        """Returns whether the account is new."""
        with self._call(kwargs) as client:
            return client.account(account).create()

    def account_delete(self, account: str, **kwargs: Any) -> None:
        with self._call(kwargs) as client:
            client.account(account).destroy()

    def account_list(self, **kwargs: Any) -> list[str]:
        with self._call(kwargs) as client:
            return client.accounts()

    def account_show(self, account: str, **kwargs: Any) -> dict[str, Any]:
        """Returns the usage totals, and the properties as `metadata`."""
        with self._call(kwargs) as client:
            info = client.account(account).show()
        return {
            "id": info.name, "ns": self.namespace, "ctime": f"{info.created.timestamp():.5f}",
            "containers": info.containers, "objects": info.objects, "bytes": info.size, "metadata": info.properties,
        }

    def account_get_properties(self, account: str, **kwargs: Any) -> dict[str, Any]:
        """Returns the usage totals, and the properties as `properties`."""
        result = self.account_show(account, **kwargs)
        result["properties"] = result.pop("metadata")
        return result

    def account_set_properties(self, account: str, properties: Properties, **kwargs: Any) -> None:
        """Creates the account if necessary."""
        self._update_account(account, properties, None, kwargs)

    def account_del_properties(self, account: str, properties: Iterable[str], **kwargs: Any) -> None:
        self._update_account(account, None, properties, kwargs)

    def account_update(
        self, account: str, metadata: Properties | None, to_delete: Iterable[str] | None = None, **kwargs: Any
    ) -> None:
        deprecated("account_set_properties")
        self._update_account(account, metadata, to_delete, kwargs)

    def account_refresh(self, account: str | None = None, **kwargs: Any) -> None:
        """Recomputes an account's container listing and totals, or those of all accounts if none is given."""
        with self._call(kwargs) as client:
            if account is not None:
                return client.account(account).refresh()
            for name in client.accounts():
                with suppress(cairn.NoSuchAccount):
                    client.account(name).refresh()

    def all_accounts_refresh(self, **kwargs: Any) -> None:
        deprecated("account_refresh")
        self.account_refresh(None, **kwargs)

    def account_flush(self, account: str, **kwargs: Any) -> None:
        """Clears the container listing and the totals. The containers remain."""
        with self._call(kwargs) as client:
            client.account(account).flush()

    def container_list(
        self, account: str, limit: int | None = None, marker: str | None = None, end_marker: str | None = None,
        prefix: str | None = None, delimiter: str | None = None, **kwargs: Any,
    ) -> list[list[Any]]:
        """Returns a page of rows: name, objects, bytes, 1 for a prefix or else 0, modification time."""
        with self._call(kwargs) as client:
            page = client.account(account).page(
                limit=number("limit", limit) if limit else None, delimiter=delimiter or None,
                prefix=prefix, marker=marker or None, end_marker=end_marker or None,
            )
        rows: list[list[Any]] = [[one.name, one.objects, one.size, 0, one.modified.timestamp()] for one in page.entries]
        return sorted(rows + [[name, 0, 0, 1, 0] for name in page.prefixes])

    def _update_account(
        self, name: str, properties: Properties | None, remove: Iterable[str] | None, kwargs: dict[str, Any]
    ) -> None:
        change = changes(properties, remove)
        with self._call(kwargs) as client:
            account = client.account(name)
            try:
                account.configure(**change)
            except cairn.NoSuchAccount:
                account.create()
                account.configure(**change)
