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

    The logs are in `directory`, and so is the metadata, unless `metadata_on_disk` puts it on each server's first disk.
    `disks` replaces the default ones. The servers are killed when `stack` ends.
    """

    def __init__(self, stack: contextlib.ExitStack, binary: str, directory: Path, hosts: int, *options: str,
                 disks: HardDisks | None = None, metadata_on_disk: bool = False) -> None:
        is_cluster = hosts > 1
        self.disks = disks or HardDisks(stack, 3 * hosts if is_cluster else 6)
        homes = [disk.path if metadata_on_disk else directory for disk in self.disks.all]
        # The data directory is then beside the volume, not inside it.
        self.volumes = [disk.path / "volume" if metadata_on_disk else disk.path for disk in self.disks.all]
        super().__init__(binary, f"{homes[0]}/node1/credentials.toml", Http(""))
        self.addresses = free_addresses(hosts)
        if is_cluster:
            secret = f"{directory}/secret"
            self.run("secret", "new", secret).check_returncode()
            options += ("--secret", secret, "--peers", ",".join(self.addresses), "--cluster-tls", "required")
        environment = ENVIRONMENT | {"CAIRN_S3_ACCESS_KEY": ACCESS_KEY, "CAIRN_S3_SECRET_KEY": SECRET_KEY}
        self.servers: list[Daemon] = []
        with self.disks.instant():
            for index, address in enumerate(self.addresses):
                host = f"node{index + 1}"
                own = list(zip(self.volumes, self.disks.all, strict=True))[index::hosts]
                volumes = [f"--volume={volume}={host}.{disk.path.name}" for volume, disk in own]
                server = Daemon(binary, f"{directory}/{host}", "server", "--data", f"{homes[index]}/{host}",
                                "--listen", address, "--swift-listen", ANY_PORT, "--cdn-listen", "none",
                                "--log", "info,access=warn", *volumes, *options, environment=environment)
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
