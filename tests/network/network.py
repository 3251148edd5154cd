"""The manual's cluster of three servers, each in a network namespace. This process reaches all of them at all times."""

import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from processes import Daemon, eventually
from wire import Request, Response

HOSTS = [1, 2, 3]
ACCESS_KEY = "networktest"
SECRET_KEY = "network-test-secret"
BUCKET = "bucket"


def run(line: str) -> None:
    subprocess.run(line.split(), check=True)


def address(host: int) -> str:
    return f"10.77.0.{host}"


class Cluster:
    def __init__(self, scratch: Path, stack: contextlib.ExitStack) -> None:
        self.binary = os.environ["CAIRN_BIN"]
        self.scratch = scratch
        self.connect_hosts(stack)
        run(f"{self.binary} secret new {scratch}/secret")
        self.servers = {host: self.start(host) for host in HOSTS}
        for server in self.servers.values():
            stack.callback(server.kill)
        for server in self.servers.values():
            server.ready()
        self.cairn("cluster status --wait 2m").check_returncode()
        assert self.request(1, "PUT", "").send().status == 200

    def connect_hosts(self, stack: contextlib.ExitStack) -> None:
        run("mount -t tmpfs none /run")
        stack.callback(run, "umount --lazy /run")
        run("ip link add hub up type bridge")
        stack.callback(run, "ip link delete hub")
        run(f"ip address add {address(100)}/24 dev hub")
        for host in HOSTS:
            run(f"ip netns add node{host}")
            run(f"ip link add to{host} up master hub type veth peer name wire netns node{host}")
            stack.callback(run, f"ip link delete to{host}")
            for line in "link set lo up", "link set wire up", f"address add {address(host)}/24 dev wire":
                run(f"ip -n node{host} {line}")
            self.filter(host, "add table ip faults")
            self.filter(host, "add chain ip faults arriving { type filter hook input priority 0 ; }")

    def start(self, host: int) -> Daemon:
        name = f"{self.scratch}/node{host}"
        disks = [Path(f"{name}{letter}") for letter in "abc"]
        for disk in disks:
            disk.mkdir()
        volumes = ",".join(f"{disk}=node{host}.{disk.name[-1]}" for disk in disks)
        peers = ",".join(f"{address(peer)}:7800" for peer in HOSTS)
        line = (
            f"CAIRN_S3_ACCESS_KEY={ACCESS_KEY} CAIRN_S3_SECRET_KEY={SECRET_KEY} nsenter --net=/run/netns/node{host} "
            f"{self.binary} server --data {name} --secret {self.scratch}/secret --listen {address(host)}:7800 "
            f"--peers {peers} --s3-listen {address(host)}:9000 --cluster-tls required --volume {volumes}"
        )
        return Daemon("env", name, *line.split())

    def filter(self, host: int, command: str) -> None:
        run(f"nsenter --net=/run/netns/node{host} nft {command}")

    def cut(self, one: int, other: int, packets: str = "") -> None:
        """Drops the packets between two hosts. `packets` selects some of them, in the words of nftables."""
        self.filter(one, f"add rule ip faults arriving ip saddr {address(other)} {packets} drop")
        self.filter(other, f"add rule ip faults arriving ip saddr {address(one)} {packets} drop")

    def isolate(self, host: int, packets: str = "") -> None:
        for other in set(HOSTS) - {host}:
            self.cut(host, other, packets)

    def heal(self) -> None:
        for host in HOSTS:
            self.filter(host, "flush chain ip faults arriving")

    def throttle(self, host: int, rate: str) -> None:
        bucket = f"root tbf rate {rate} burst 3000 latency 100ms"
        run(f"tc qdisc add dev to{host} {bucket}")
        run(f"tc -n node{host} qdisc add dev wire {bucket}")

    def bytes_sent(self, host: int) -> int:
        shown = subprocess.check_output(["ip", "-json", "-stats", "link", "show", f"to{host}"])
        return int(json.loads(shown)[0]["stats64"]["rx"]["bytes"])

    def cairn(self, line: str) -> subprocess.CompletedProcess[str]:
        environment = {"CAIRN_CREDENTIALS": f"{self.scratch}/node1/credentials.toml"}
        return subprocess.run([self.binary, *line.split()], env=environment, capture_output=True, text=True)

    def status(self) -> Any:
        return eventually("the status is shown", lambda: json.loads(self.cairn("cluster status --json").stdout or "null"))

    def partitions_led(self) -> dict[int, int]:
        led = {node["address"]: node["leads"] for node in self.status()["nodes"]}
        return {host: led[f"{address(host)}:7800"] for host in HOSTS}

    def by_leadership(self) -> list[int]:
        """The hosts, first the one that leads the most partitions."""
        led = self.partitions_led()
        return sorted(HOSTS, key=lambda host: -led[host])

    def request(self, host: int, method: str, name: str, body: bytes = b"") -> Request:
        request = Request(f"http://{address(host)}:9000", None, method, f"/{BUCKET}/{name}", body)
        return request.sign(ACCESS_KEY, SECRET_KEY)

    def put(self, host: int, name: str, body: bytes) -> Response:
        return self.request(host, "PUT", name, body).send()

    def get(self, host: int, name: str) -> Response:
        return self.request(host, "GET", name).send()


@contextlib.contextmanager
def started(scratch: Path) -> Iterator[Cluster]:
    with contextlib.ExitStack() as stack:
        yield Cluster(scratch, stack)
