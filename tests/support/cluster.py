"""A cluster of separate daemons of any release."""

import collections
import contextlib
from collections.abc import Sequence
from pathlib import Path

from support.daemon import Daemon
from support.http import Headers, Http
from support.server import Store


class Cluster:
    """A subclass starts its daemons, and then calls `create_operator`. They are killed when `stack` ends.

    `founders` are the addresses of the first metadata nodes. `root` is the operator's command line.
    """

    def __init__(self, binary: str, directory: Path, stack: contextlib.ExitStack, founders: list[str]) -> None:
        self.binary, self.directory, self.stack, self.founders = binary, directory, stack, founders
        self.peers, self.secret = ",".join(founders), f"{directory}/secret"
        self.daemons: list[Daemon] = []
        self.path_counts = collections.Counter[str]()
        self.root = Store(binary, f"{directory}/root.toml", Http(""))
        self.root.cli("secret", "new", self.secret)

    def new_path(self, kind: str) -> str:
        self.path_counts[kind] += 1
        return f"{self.directory}/{kind}{self.path_counts[kind] - 1}"

    def start(self, role: str, address: str, *options: str, data: str = "", command: Sequence[str] = ()) -> Daemon:
        """Does not wait. The daemon's name is its data directory. `command` takes the place of the binary."""
        data = data or self.new_path(role)
        program, *words = command or [self.binary]
        usual = {"meta": ["--data", data], "chunk": ["--data", data, "--meta", self.peers],
                 "gateway": ["--meta", self.peers, "--cdn-listen", "none"]}[role]
        daemon = Daemon(program, data, *words, role, "--listen", address, "--secret", self.secret, *usual, *options)
        self.stack.callback(daemon.kill)
        self.daemons.append(daemon)
        return daemon

    def expect_all_ready(self) -> None:
        for daemon in self.daemons:
            daemon.ready()

    def create_operator(self) -> None:
        self.expect_all_ready()
        self.root.cli("user", "create", "root", "--role", "operator", "--secret-file", self.secret,
                      "--meta", self.peers, "--out", self.root.credentials)

    def create_swift_admin(self, account: str, key: str) -> Headers:
        """Creates an account with the user `admin`. Returns its token from the gateway `root.swift`."""
        self.root.cli("account", "create", account)
        self.root.cli("user", "create", f"{account}:admin", "--role", "admin", "--key", key)
        return self.root.swift.login(f"{account}:admin", key)
