"""One server, or the manual's cluster, with its volumes on model hard disks."""

import contextlib
import re
from pathlib import Path

from support.daemon import ANY_PORT, ENVIRONMENT, Daemon, free_addresses
from support.haproxy import load_balancer
from support.hard_disks import HardDisks
from support.http import Http
from support.recording import ACCESS_KEY, SECRET_KEY
from support.server import Store


class HardDiskStore(Store):
    """One server with six disks, or three with three disks each behind HAProxy. `url` serves S3.

    The metadata and the logs are in `directory`. The servers are killed when `stack` ends.
    """

    def __init__(self, stack: contextlib.ExitStack, binary: str, directory: Path, hosts: int, *options: str) -> None:
        super().__init__(binary, f"{directory}/node1/credentials.toml", Http(""))
        is_cluster = hosts > 1
        self.disks = HardDisks(stack, 3 * hosts if is_cluster else 6)
        self.addresses = free_addresses(hosts)
        if is_cluster:
            secret = f"{directory}/secret"
            self.run("secret", "new", secret).check_returncode()
            options += ("--secret", secret, "--peers", ",".join(self.addresses), "--cluster-tls", "required")
        environment = ENVIRONMENT | {"CAIRN_S3_ACCESS_KEY": ACCESS_KEY, "CAIRN_S3_SECRET_KEY": SECRET_KEY}
        # As the images and the systemd units do.
        environment.setdefault("MALLOC_ARENA_MAX", "4")
        self.servers: list[Daemon] = []
        with self.disks.instant():
            for index, address in enumerate(self.addresses):
                host = f"node{index + 1}"
                data = f"{directory}/{host}"
                volumes = [f"--volume={disk.path}={host}.{disk.path.name}" for disk in self.disks.all[index::hosts]]
                server = Daemon(binary, data, "server", "--data", data, "--listen", address, "--swift-listen", ANY_PORT,
                                "--cdn-listen", "none", "--log", "info,access=warn", *volumes, *options,
                                environment=environment)
                stack.callback(server.kill)
                self.servers.append(server)
            self.gateways: list[str] = [server.ready()["s3"] for server in self.servers]
            self.swift = Http(self.servers[0].ready()["swift"])
            self.cli("member", "list", "--voters", str(hosts), "--wait", "2m")
            self.wait_until_healthy()
        self.url = stack.enter_context(load_balancer(self.gateways, directory)) if is_cluster else self.gateways[0]

    def metric(self, name: str) -> int:
        """The sum of a counter over all servers and labels. A counter that has never risen may be absent."""
        pages = [Http(f"http://{address}").ok("GET", "/metrics")[1].decode() for address in self.addresses]
        return sum(map(int, re.findall(rf"^{name}(?:{{.*}})? (\d+)$", "\n".join(pages), re.MULTILINE)))

    def cpu_seconds(self) -> float:
        return sum(server.cpu_seconds() for server in self.servers)
