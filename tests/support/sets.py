"""A cluster of separate daemons whose metadata nodes form replica sets."""

import contextlib
import itertools
import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

from support.cluster import Cluster
from support.daemon import ANY_PORT, Daemon, free_addresses
from support.http import Http
from support.server import Store
from support.signer import Request, Response
from support.waiting import expect, wait_until

SET_SIZE = 3


@dataclass
class MetaNode:
    address: str
    daemon: Daemon

    @property
    def data(self) -> str:
        return self.daemon.name


@dataclass
class Tenant:
    """An account's admin, with the command line and S3."""

    account: str
    store: Store
    s3_url: str
    access_key: str
    secret_key: str

    def s3(self, method: str, target: str, body: bytes = b"", headers: dict[str, str] | None = None) -> Response:
        return Request(self.s3_url, None, method, target, body, headers).sign(self.access_key, self.secret_key).send()

    def ok(self, method: str, target: str, body: bytes = b"", headers: dict[str, str] | None = None) -> Response:
        response = self.s3(method, target, body, headers)
        expect(response.status < 300, f"{method} {target}: {response}")
        return response


class SetCluster(Cluster):
    """Set 0, a chunk server and a gateway. All daemons are killed at the end of a `with` block."""

    def __init__(self, binary: str, directory: Path, partitions: int, *meta_options: str) -> None:
        self.meta_options = meta_options
        self.joins = itertools.count(1)
        with contextlib.ExitStack() as on_failure:
            super().__init__(binary, directory, on_failure, free_addresses(SET_SIZE))
            founding = ["--peers", self.peers, "--partitions", str(partitions)]
            self.sets = {0: [self.start_meta(address, *founding) for address in self.founders]}
            self.expect_all_ready()
            self.start("chunk", ANY_PORT, *(f"--volume={directory}/volume{n}=host{n}.a" for n in range(6)))
            self.create_operator()
            self.root.wait_until_healthy()
            self.s3_url = self.start_gateway(binary)
            self.stack = on_failure.pop_all()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stack.close()

    def start_meta(self, address: str, *options: str, data: str = "") -> MetaNode:
        return MetaNode(address, self.start("meta", address, *self.meta_options, *options, data=data))

    def start_gateway(self, binary: str) -> str:
        """Returns the URL of S3."""
        gateway = self.start("gateway", ANY_PORT, "--admin-listen", ANY_PORT, "--lifecycle-day", "2s", command=[binary])
        return str(gateway.ready()["s3"])

    def join(self, number: int, host: str | None = None) -> MetaNode:
        """Starts a node that joins a set, and does not wait for it. `host` is a name for this machine.

        By default each node gets a spelling of 127.0.0.1 with more zeros, which passes for a host of its own.
        """
        host = host or f"127.0.0.{'0' * next(self.joins)}1"
        [address] = free_addresses(1)
        machine = self.new_path("machine")
        token = self.root.cli("token", "--role", "meta", *(["--set", str(number)] if number else []))["token"]
        advertised = address.replace("127.0.0.1", host)
        self.root.cli("join", token, "--data", machine, "--listen", address, "--advertise", advertised)
        node = self.start_meta(address, "--config", f"{machine}/cairn.toml")
        node.address = advertised
        self.sets.setdefault(number, []).append(node)
        return node

    def grow(self, *numbers: int) -> None:
        """Fills these sets with nodes, and waits until the partitions are spread."""
        for number in numbers:
            while len(self.sets.get(number, [])) < SET_SIZE:
                self.join(number)
        for node in self.nodes():
            node.daemon.ready()
        wait_until("the partitions are spread over the sets", self.is_balanced, pause=0.5)
        self.wait_for_voters()

    def nodes(self) -> list[MetaNode]:
        return [node for nodes in self.sets.values() for node in nodes]

    def wait_for_voters(self) -> None:
        self.root.cli("member", "list", "--voters", str(len(self.nodes())), "--wait", "2m")

    def report(self) -> Any:
        return self.root.cli("member", "move")

    def held(self) -> dict[int, list[int]]:
        """The data partitions of each set."""
        return {row["set"]: row["partitions"] for row in self.report()["sets"]}

    def objections(self, node: MetaNode) -> list[str]:
        """The kinds of reasons why a node may not stop."""
        done = self.root.run("cluster", "health", "--may-stop", node.address, "--json")
        assert done.stdout, done.stderr
        return [objection["kind"] for objection in json.loads(done.stdout)["objections"]]

    def is_balanced(self) -> bool:
        if len(self.sets) == 1:
            return True
        held = self.held()
        counts = [len(held.get(number, [])) for number in self.sets]
        return max(counts) - min(counts) <= 1 and not self.report()["moves"]

    def remove_sets(self, *numbers: int) -> None:
        for number in numbers:
            self.root.cli("member", "drain", "--set", str(number))
        wait_until("the sets are drained", lambda: not any(self.held()[it] for it in numbers), pause=0.5)
        for number in numbers:
            self.root.cli("member", "remove", "--set", str(number))
            for node in self.sets.pop(number):
                node.daemon.kill()
        self.wait_for_voters()

    def restart(self, nodes: list[MetaNode]) -> None:
        for node in nodes:
            node.daemon.kill()
            node.daemon.start(self.binary)
        for node in nodes:
            node.daemon.ready()

    def restore(self, backup: str) -> None:
        """Replaces all metadata nodes with one that is restored from a backup, and finishes the recovery."""
        for node in self.nodes():
            node.daemon.kill()
        address, data = self.founders[0], self.new_path("meta")
        self.root.cli("restore", backup, "--data", data, "--address", address)
        config = self.directory / "restored.toml"
        config.write_text('[metadata]\ntakeover_after = "5s"\n')
        self.sets = {0: [self.start_meta(address, "--config", str(config), data=data)]}
        self.sets[0][0].daemon.ready()
        self.root.cli("recovery", "show", "--wait", "2m")
        self.root.cli("recovery", "finish")

    def tenant(self, account: str) -> Tenant:
        credentials = f"{self.directory}/{account}.toml"
        self.root.cli("account", "create", account)
        self.root.cli("user", "create", f"{account}:admin", "--role", "admin", "--out", credentials)
        key = self.root.cli("key", "create", f"{account}:admin")
        store = Store(self.binary, credentials, Http(""))
        return Tenant(account, store, self.s3_url, key["access_key"], key["secret_key"])
