"""The client: credentials, deadlines, and the way to accounts and containers."""

import copy
import os
import time
from collections.abc import Sequence
from dataclasses import replace
from typing import Self

from . import _native
from ._caller import Caller, Login
from .account import Account
from .container import Container
from .errors import Invalid


class Client:
    """Access to a store. It connects at its first call; threads and forked children may share it.

    It reads the file `credentials`, or takes `address` (one `host:port` or several), `user`, `key` and, for TLS,
    `public_key`. Without either it finds credentials as the command line does. Its own account is `account`, else
    that of the credentials, else "default".
    """

    def __init__(
        self, credentials: str | os.PathLike[str] | None = None, *, address: str | Sequence[str] | None = None,
        user: str | None = None, key: str | None = None, public_key: str | None = None, account: str | None = None,
    ) -> None:
        if (address, user, key, public_key) == (None, None, None, None):
            login = Login.read(credentials)
        elif address and user and key and credentials is None:
            addresses = [address] if isinstance(address, str) else address
            login = Login(_native.Session.from_key(addresses, user, key, public_key), None, from_file=False)
        else:
            raise Invalid("give either a file of credentials, or all of address, user and key")
        self._call = Caller(login)
        self._account = (login.session.account or "default") if account is None else account
        self.user = login.session.user

    def __repr__(self) -> str:
        return f"<cairn.Client {self.user}>"

    def within(self, seconds: float) -> Self:
        """The same client, whose calls end `seconds` from now. The flow of a download's bytes is not bounded."""
        deadline = time.monotonic() + seconds
        if self._call.deadline is not None:
            deadline = min(deadline, self._call.deadline)
        return self._with(replace(self._call, deadline=deadline))

    def traced(self, trace_id: str) -> Self:
        """The same client, whose calls show this id in the servers' logs and in errors."""
        return self._with(self._call.given(trace=trace_id))

    def account(self, name: str | None = None) -> Account:
        """An account; the client's own without a name."""
        return Account(self._in(name))

    def accounts(self) -> list[str]:
        """The names of all accounts."""
        return list(self._call("accounts.list"))

    def container(self, name: str, *, account: str | None = None) -> Container:
        """A container, in the client's own account unless another is named."""
        return Container(self._in(account).given(container=name))

    def resolve(self, container_id: str) -> Container:
        """The container with an id."""
        account, name = self._call("accounts.resolve", id=container_id)
        return self.container(name, account=account)

    def _in(self, account: str | None) -> Caller:
        return self._call.given(account=self._account if account is None else account)

    def _with(self, caller: Caller) -> Self:
        client = copy.copy(self)
        client._call = caller
        return client
