"""The client: credentials, deadlines, and handles for accounts and containers."""

import copy
import os
import time
from collections.abc import Sequence
from dataclasses import replace
from typing import Self

from ._caller import Caller, Login
from .account import Account
from .container import Container


class Client:
    """A client for a cluster. It connects on first use, and may be shared by threads and forked children.

    Pass `address` (one `host:port` of a metadata node, or several) with an S3 access key as `access_key_id` and
    `secret_access_key`, or with a `user` and its password as `key`. Or pass the path of a `credentials` file. With none
    of these, the client finds credentials as the command line does.

    All connections use TLS. With a password, also pass the cluster's `public_key`, or a false server could obtain it.

    The default account is `account`, else that of the credentials, else "default". The account of an access key is
    asked from the cluster, by the first call of `container` or `account` that needs it.
    """

    def __init__(
        self, credentials: str | os.PathLike[str] | None = None, *, address: str | Sequence[str] | None = None,
        access_key_id: str | None = None, secret_access_key: str | None = None,
        user: str | None = None, key: str | None = None, public_key: str | None = None, account: str | None = None,
    ) -> None:
        login = Login.of(
            credentials, address, public_key,
            access_key_id=access_key_id, secret_access_key=secret_access_key, user=user, key=key,
        )
        self._call = Caller(login)
        self._account = login.session.account if account is None else account

    def __repr__(self) -> str:
        return f"<cairn.Client {self._call.login.session.name}>"

    @property
    def user(self) -> str:
        """The user's name. With an access key, the client logs in to learn it."""
        session = self._call.login.session
        return self._owner()["user"] if session.has_access_key else session.name

    def within(self, seconds: float) -> Self:
        """Returns a client whose calls time out `seconds` from now. This does not limit a download's data transfer."""
        deadline = time.monotonic() + seconds
        if self._call.deadline is not None:
            deadline = min(deadline, self._call.deadline)
        return self._with(replace(self._call, deadline=deadline))

    def connecting_within(self, seconds: float) -> Self:
        """Returns a client whose connection attempts, and calls without any connection, time out after `seconds`."""
        return self._with(self._call.with_arguments(connection_timeout=seconds))

    def traced(self, trace_id: str) -> Self:
        """Returns a client that sends this ID with its calls. It appears in the servers' logs and in errors."""
        return self._with(self._call.with_arguments(trace=trace_id))

    def account(self, name: str | None = None) -> Account:
        """Returns a handle for an account, by default the client's own."""
        return Account(self._in(name))

    def accounts(self) -> list[str]:
        """Returns the names of all accounts."""
        return list(self._call("accounts.list"))

    def container(self, name: str, *, account: str | None = None) -> Container:
        """Returns a handle for a container, by default in the client's own account."""
        return Container(self._in(account).with_arguments(container=name))

    def resolve(self, container_id: str) -> Container:
        """Returns a handle for the container with this ID."""
        account, name = self._call("accounts.resolve", id=container_id)
        return self.container(name, account=account)

    def _in(self, account: str | None) -> Caller:
        return self._call.with_arguments(account=self._default_account() if account is None else account)

    def _default_account(self) -> str:
        if self._account is not None:
            return self._account
        return self._owner()["account"] if self._call.login.session.has_access_key else "default"

    def _owner(self) -> dict[str, str]:
        # Threads may ask twice. A lock could be inherited in its locked state by a forked child.
        login = self._call.login
        login.owner = login.owner or self._call("accounts.own")
        return login.owner

    def _with(self, caller: Caller) -> Self:
        client = copy.copy(self)
        client._call = caller
        return client
