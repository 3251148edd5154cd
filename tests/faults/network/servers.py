"""The manual's cluster, with one server in each network namespace."""

import contextlib
import http.client
import json
import math
import os
import subprocess
import time
from abc import ABC, abstractmethod
from pathlib import Path
from typing import Any

from namespaces import Network

from support.bridge import address, on_host
from support.daemon import Daemon
from support.http import Headers
from support.signer import Request, Response
from support.waiting import wait_until

ACCESS_KEY = "networktest"
SECRET_KEY = "network-test-secret"
BUCKET = "bucket"
MIB = 1 << 20


class Servers(ABC):
    """An S3 store with a server on each host."""

    def __init__(self, network: Network) -> None:
        self.network = network

    @abstractmethod
    def process(self, host: int) -> subprocess.Popen[bytes]:
        """The server of a host."""

    @abstractmethod
    def restart(self, host: int) -> None:
        """Stops a server as planned, and starts it again."""

    @abstractmethod
    def wait_until_healthy(self) -> None:
        """Waits until the store has recovered from a fault."""

    def by_leadership(self) -> list[int]:
        """The hosts, first the one that leads the bucket, and last one that leads neither it nor the directory."""
        return self.network.hosts

    def request(self, host: int, method: str, name: str, body: bytes = b"", headers: Headers | None = None) -> Request:
        target = f"/{BUCKET}{'/' if name[:1] not in ('', '?') else ''}{name}"
        return Request(f"http://{address(host)}:9000", None, method, target, body, headers).sign(ACCESS_KEY, SECRET_KEY)

    def put(self, host: int, name: str, body: bytes) -> Response:
        return self.request(host, "PUT", name, body).send()

    def get(self, host: int, name: str) -> Response:
        return self.request(host, "GET", name).send()

    def put_slowly(self, host: int, name: str, body: bytes, seconds: int) -> Response:
        with self.request(host, "PUT", name, body).open() as connection:
            piece = len(body) // (4 * seconds) + 1
            for start in range(0, len(body), piece):
                connection.sendall(body[start : start + piece])
                time.sleep(0.25)
            return Response(connection)


def send_within(request: Request, seconds: float) -> Response | None:
    """The response, or None if the client has given up."""
    try:
        with request.open() as connection:
            connection.settimeout(seconds)
            connection.sendall(request.body)
            return Response(connection, request.method)
    except (OSError, http.client.HTTPException):
        return None


class Cluster(Servers):
    def __init__(self, network: Network, scratch: Path, stack: contextlib.ExitStack) -> None:
        super().__init__(network)
        self.binary = os.environ["CAIRN_TEST_BIN"]
        self.scratch, self.credentials = scratch, f"{scratch}/node1/credentials.toml"
        self.cairn(f"secret new {scratch}/secret").check_returncode()
        self.servers = {host: self.start(host) for host in network.hosts}
        for server in self.servers.values():
            stack.callback(server.kill)
        for server in self.servers.values():
            server.ready()
        self.wait_until_healthy()
        self.wait_until_leaders_are_spread()
        assert self.put(1, "", b"").status == 200
        # Each of the 16 partitions has the ids with one first digit.
        self.bucket_partition = 1 + int(json.loads(self.cairn(f"bucket show {BUCKET} --json").stdout)["id"][0], 16)

    def start(self, host: int) -> Daemon:
        name = f"{self.scratch}/node{host}"
        disks = [Path(f"{name}{letter}") for letter in "abc"]
        for disk in disks:
            disk.mkdir()
        volumes = ",".join(f"{disk}=node{host}.{disk.name[-1]}" for disk in disks)
        peers = ",".join(f"{address(peer)}:7800" for peer in self.network.hosts)
        line = (
            f"{self.binary} server --data {name} --secret {self.scratch}/secret --listen {address(host)}:7800 "
            f"--peers {peers} --s3-listen {address(host)}:9000 --cluster-tls required --volume {volumes}"
        )
        keys = f"CAIRN_S3_ACCESS_KEY={ACCESS_KEY}", f"CAIRN_S3_SECRET_KEY={SECRET_KEY}"
        return Daemon("env", name, *keys, *self.variables(host), *on_host(host), *line.split())

    def variables(self, host: int) -> list[str]:
        """Further environment variables of a host's server, each as NAME=VALUE."""
        return []

    def process(self, host: int) -> subprocess.Popen[bytes]:
        return self.servers[host].process

    def restart(self, host: int) -> None:
        self.cairn(f"cluster health --may-stop node{host} --wait 5m").check_returncode()
        self.servers[host].replace("env")
        self.servers[host].ready()

    def wait_until_healthy(self) -> None:
        done = self.cairn("cluster status --wait 2m")
        assert done.returncode == 0, done.stdout + done.stderr

    def wait_until_leaders_are_spread(self) -> None:
        most = math.ceil(len(self.terms()) / len(self.network.hosts)) + 1
        wait_until("the leaders are spread", lambda: max(self.partitions_led().values()) <= most or None)

    def cairn(self, line: str) -> subprocess.CompletedProcess[str]:
        environment = {"CAIRN_CREDENTIALS": self.credentials}
        return subprocess.run([self.binary, *line.split()], env=environment, capture_output=True, text=True)

    def status(self) -> Any:
        return wait_until("a status", lambda: json.loads(self.cairn("cluster status --json").stdout or "null"))

    def terms(self) -> list[int]:
        return [partition["term"] for partition in self.status()["partitions"]]

    def partitions_led(self) -> dict[int, int]:
        led = {node["address"]: node["leads"] for node in self.status()["nodes"]}
        return {host: led[f"{address(host)}:7800"] for host in self.network.hosts}

    def by_leadership(self) -> list[int]:
        status = self.status()
        hosts = {f"{address(host)}:7800": host for host in self.network.hosts}
        nodes = {node["id"]: hosts[node["address"]] for node in status["nodes"]}
        leaders = {partition["id"]: nodes.get(partition["leader"]) for partition in status["partitions"]}
        return sorted(self.network.hosts, key=lambda host: (host != leaders[self.bucket_partition], host != leaders[0]))
