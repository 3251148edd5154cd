"""Accounts: their properties, usage totals and container listings."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Unpack

from . import _decode
from ._caller import Caller
from ._options import Bounds, changes, checked, entries
from .answers import AccountInfo, ContainerEntry, Page


class Account:
    """A handle for an account, from `Client.account`."""

    def __init__(self, caller: Caller) -> None:
        self._call, self.name = caller, caller.fixed["account"]

    def __repr__(self) -> str:
        return f"<cairn.Account {self.name}>"

    def create(self, *, properties: Mapping[str, str] | None = None) -> bool:
        """Creates the account. Returns False, and changes nothing, if it exists."""
        return bool(self._call("account.create", properties=properties))

    def show(self) -> AccountInfo:
        """Returns the account's usage totals and properties."""
        return _decode.result(AccountInfo, self._call("account.show"))

    def configure(
        self, *, properties: Mapping[str, str] | None = None, remove: Iterable[str] = (), clear: bool = False
    ) -> None:
        """Sets and removes properties; `clear` first removes all."""
        self._call("account.update", None, **changes(properties, remove, clear))

    def destroy(self) -> None:
        """Deletes the account. Raises `Conflict` if it has containers."""
        self._call("account.delete")

    def list(self, **bounds: Unpack[Bounds]) -> Iterator[ContainerEntry]:
        """Lists the containers in byte order of their names. The listing reflects changes after a short delay."""
        return entries(lambda resume: self.page(resume=resume, **bounds))

    def page(
        self, *, limit: int | None = None, delimiter: str | None = None, resume: tuple[str, int | None] | None = None,
        **bounds: Unpack[Bounds],
    ) -> Page[ContainerEntry]:
        """Returns one page of containers. Names with `delimiter` after the prefix are grouped into `prefixes`."""
        known = checked(Bounds.__annotations__, bounds)
        page = self._call("account.list", None, limit=limit, delimiter=delimiter, resume=resume, **known)
        return _decode.page(ContainerEntry, page)

    def refresh(self) -> None:
        """Recomputes the container listing and the usage totals."""
        self._call("account.refresh")

    def flush(self) -> None:
        """Clears the container listing and the usage totals. The containers remain, and reappear when they change."""
        self._call("account.flush")
