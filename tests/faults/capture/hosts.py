"""A cluster with a network namespace for each of its hosts."""

import contextlib
import subprocess
from pathlib import Path

from wire import S3_PORT

from support.bridge import Bridge, address, on_host
from support.daemon import ENVIRONMENT, Daemon
from support.http import Http
from support.server import Store

FOUNDERS = (1, 2, 3)
PEERS = ",".join(f"{address(host)}:7800" for host in FOUNDERS)


class Hosts:
    """Four hosts, whose daemons are killed when `stack` ends. `root` is the operator's command line."""

    def __init__(self, binary: str, scratch: Path, stack: contextlib.ExitStack) -> None:
        Bridge(4, stack)
        self.binary = binary
        self.scratch = scratch
        self.stack = stack
        self.daemons: dict[tuple[str, int], Daemon] = {}
        self.secret = scratch / "secret"
        self.root = Store(binary, f"{self.data('server', 1)}/credentials.toml", Http(""))

    def data(self, role: str, host: int) -> str:
        return f"{self.scratch}/{role}{host}"

    def volumes(self, host: int) -> list[str]:
        disks = [self.scratch / f"disk{host}{letter}" for letter in "abc"]
        for disk in disks:
            disk.mkdir()
        return [f"--volume={disk}=node{host}.{disk.name[-1]}" for disk in disks]

    def start(self, role: str, host: int, *options: str) -> Daemon:
        """Does not wait."""
        s3 = ["--s3-listen", f"{address(host)}:{S3_PORT}"] if role in ("server", "gateway") else []
        daemon = Daemon("env", self.data(role, host), *on_host(host), self.binary, role, *s3, *options)
        self.stack.callback(daemon.kill)
        self.daemons[role, host] = daemon
        return daemon

    def join(self, host: int) -> None:
        data, token = self.data("server", host), self.root.cli("token", "--role", "server")["token"]
        command = [self.binary, "join", token, "--data", data, "--listen", f"{address(host)}:7800", *self.volumes(host)]
        subprocess.run([*on_host(host), *command], env=ENVIRONMENT, check=True, stdout=subprocess.DEVNULL)
        self.start("server", host, "--config", f"{data}/cairn.toml").ready()

    def found_by_joins(self) -> None:
        """The steps of "Run a cluster" in the manual."""
        options = ["--data", self.data("server", 1), "--listen", f"{address(1)}:7800", "--default-policy", "EC42"]
        self.start("server", 1, *options, *self.volumes(1)).ready()
        self.secret = Path(self.data("server", 1), "secret")
        for host in FOUNDERS[1:]:
            self.join(host)
        self.wait_until_ready()

    def found_servers(self, *options: str) -> None:
        self.root.cli("secret", "new", str(self.secret))
        for host in FOUNDERS:
            self.start("server", host, "--data", self.data("server", host), "--listen", f"{address(host)}:7800",
                       "--secret", str(self.secret), "--peers", PEERS, "--partitions", "2", "--default-policy", "EC42",
                       *self.volumes(host), *options)
        self.wait_until_ready()

    def found_daemons(self, *options: str) -> None:
        self.root.cli("secret", "new", str(self.secret))
        common = ["--secret", str(self.secret), *options]
        for host in FOUNDERS:
            self.start("meta", host, "--data", self.data("meta", host), "--listen", f"{address(host)}:7800",
                       "--peers", PEERS, "--partitions", "2", "--default-policy", "EC42", *common)
            self.start("chunk", host, "--data", self.data("chunk", host), "--listen", f"{address(host)}:7810",
                       "--meta", PEERS, *self.volumes(host), *common)
            self.start("gateway", host, "--meta", PEERS, "--admin-listen", f"{address(host)}:7820", *common)
        for daemon in self.daemons.values():
            daemon.ready()
        self.root.credentials = f"{self.scratch}/credentials.toml"
        self.root.cli("user", "create", "root", "--role", "operator", "--secret-file", str(self.secret),
                      "--meta", PEERS, "--out", self.root.credentials, "--timeout", "1m", *options)
        self.wait_until_ready()

    def wait_until_ready(self) -> None:
        for daemon in self.daemons.values():
            daemon.ready()
        self.root.cli("member", "list", "--voters", "3", "--wait", "2m")
        self.root.wait_until_healthy()

    def replace(self, role: str, host: int) -> None:
        """Restarts a daemon with the present `binary`."""
        daemon, prefix = self.daemons[role, host], on_host(host)
        daemon.arguments = (*prefix, self.binary, *daemon.arguments[len(prefix) + 1 :])
        daemon.replace("env")
        daemon.ready()
        self.root.wait_until_healthy()
