"""An account: its properties, its sums and the list of its containers."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Unpack

from . import _decode
from ._caller import Caller
from ._options import Bounds, changes, checked, entries
from .answers import AccountInfo, ContainerEntry, Page


class Account:
    """An account by its name, from `Client.account`."""

    def __init__(self, caller: Caller) -> None:
        self._call, self.name = caller, caller.fixed["account"]

    def __repr__(self) -> str:
        return f"<cairn.Account {self.name}>"

    def create(self, *, properties: Mapping[str, str] | None = None) -> bool:
        """Creates the account. Returns False, and changes nothing, if it exists."""
        return bool(self._call("account.create", properties=properties))

    def show(self) -> AccountInfo:
        """The sums and properties."""
        return _decode.answer(AccountInfo, self._call("account.show"))

    def configure(
        self, *, properties: Mapping[str, str] | None = None, remove: Iterable[str] = (), clear: bool = False
    ) -> None:
        """Sets and removes properties; `clear` first removes all."""
        self._call("account.update", None, **changes(properties, remove, clear))

    def destroy(self) -> None:
        """Deletes the account; `Conflict` if it has containers."""
        self._call("account.delete")

    def list(self, **bounds: Unpack[Bounds]) -> Iterator[ContainerEntry]:
        """The containers in byte order of names. The list follows them with a short delay."""
        return entries(lambda resume: self.page(resume=resume, **bounds))

    def page(
        self, *, limit: int | None = None, delimiter: str | None = None, resume: tuple[str, int | None] | None = None,
        **bounds: Unpack[Bounds],
    ) -> Page[ContainerEntry]:
        """One page of containers. Names with `delimiter` behind the prefix are folded into `prefixes`."""
        known = checked(Bounds.__annotations__, bounds)
        page = self._call("account.list", None, limit=limit, delimiter=delimiter, resume=resume, **known)
        return _decode.page(ContainerEntry, page)

    def refresh(self) -> None:
        """Brings the list of containers and the sums up to date."""
        self._call("account.refresh")

    def flush(self) -> None:
        """Empties the list of containers and the sums. The containers stay, and are listed again when they change."""
        self._call("account.flush")
