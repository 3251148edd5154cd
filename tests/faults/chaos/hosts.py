"""A cluster of four hosts. With the privileges for it, each has its own network namespace and file systems."""

import contextlib
import os
import shutil
import subprocess
from pathlib import Path

from support.daemon import Daemon, free_addresses
from support.http import Http
from support.server import Store

# Set by tests/chaos if it could create the namespaces.
ISOLATED = "CAIRN_TEST_OWN_NETWORK" in os.environ

HOSTS, METAS = 4, 3
SETTINGS = "--partitions 4 --delete-grace 2s --volume-grace 15s --upload-limit 1m --pack-after 2s --pack-grace 5s"


def run(line: str) -> str:
    return subprocess.run(line.split(), check=True, capture_output=True, text=True).stdout.strip()


class Disk:
    """A directory, with a file system of its own if the cluster is isolated."""

    def __init__(self, path: Path) -> None:
        self.path, self.image = path, path.with_suffix(".image")
        self.make()

    def make(self) -> None:
        self.path.mkdir()
        if ISOLATED:
            run(f"mkfs.ext4 -q -m 0 -e remount-ro {self.image} 1G")
            self.mount()

    def mount(self) -> None:
        run(f"mount -o loop {self.image} {self.path}")

    def fail(self) -> None:
        """Injects a file system error, which makes ext4 remount read-only."""
        device = Path(run(f"findmnt -n -o SOURCE {self.path}")).name
        Path(f"/sys/fs/ext4/{device}/trigger_fs_error").write_text("1")

    def repair(self) -> None:
        run(f"umount {self.path}")
        subprocess.run(["e2fsck", "-fy", self.image], capture_output=True, check=False)
        self.mount()

    def destroy(self) -> None:
        shutil.rmtree(self.path, ignore_errors=True)

    def pull(self) -> None:
        if ISOLATED:
            run(f"umount --lazy {self.path}")
            self.image.unlink()
        self.destroy()

    def chunks(self) -> list[Path]:
        return list(self.path.glob("chunks/*/*"))


class Cluster:
    def __init__(self, binary: str, scratch: Path, stack: contextlib.ExitStack) -> None:
        self.binary, self.scratch, self.stack = binary, scratch, stack
        metas, chunks, (front, admin) = self.set_up_network()
        secret, peers = f"{scratch}/secret", ",".join(metas)
        self.store = Store(binary, f"{scratch}/credentials.toml", Http(f"http://{front}"))
        self.store.cli("secret", "new", secret)
        self.disks = [[Disk(scratch / f"disk{host}{letter}") for letter in "ab"] for host in range(HOSTS)]
        stack.callback(self.pull_disks)
        for host in range(HOSTS):
            self.write_settings(host)
        self.metas = [
            self.start(host, "meta", f"--listen {address} --secret {secret} --peers {peers} {SETTINGS}")
            for host, address in enumerate(metas)
        ]
        self.chunks = [
            self.start(host, "chunk", f"--listen {at} --secret {secret} --meta {peers} --config {scratch}/{host}.toml")
            for host, at in enumerate(chunks)
        ]
        line = f"gateway --listen {front} --admin-listen {admin} --cdn-listen none --secret {secret} --meta {peers}"
        self.gateway = Daemon(binary, f"{scratch}/gateway", *line.split())
        stack.callback(self.gateway.kill)
        for daemon in [*self.metas, *self.chunks, self.gateway]:
            daemon.ready()
        line = f"user create root --role operator --secret-file {secret} --meta {peers} --out {self.store.credentials}"
        self.store.cli(*line.split())
        self.store.wait_until_healthy()

    def set_up_network(self) -> tuple[list[str], list[str], list[str]]:
        """Sets up the network. Returns the addresses of the metadata nodes, the chunk servers and the gateway."""
        if not ISOLATED:
            free = free_addresses(METAS + HOSTS + 2)
            return free[:METAS], free[METAS:-2], free[-2:]
        run("mount -t tmpfs none /run")
        for line in ("link set lo up", "link add hub up type bridge", "address add 10.77.0.100/24 dev hub"):
            run(f"ip {line}")
        for host in range(HOSTS):
            run(f"ip netns add host{host}")
            run(f"ip link add to{host} up master hub type veth peer name wire netns host{host}")
            for line in ("link set lo up", "link set wire up", f"address add 10.77.0.{host + 1}/24 dev wire"):
                run(f"ip -n host{host} {line}")
        metas = [f"10.77.0.{host + 1}:7800" for host in range(METAS)]
        return metas, [f"10.77.0.{host + 1}:7810" for host in range(HOSTS)], free_addresses(2)

    def start(self, host: int, role: str, options: str) -> Daemon:
        name = f"{self.scratch}/{role}{host}"
        enter = ["nsenter", f"--net=/run/netns/host{host}"] if ISOLATED else []
        daemon = Daemon("env", name, *enter, self.binary, role, "--data", name, *options.split())
        self.stack.callback(daemon.kill)
        return daemon

    def restart(self, daemon: Daemon) -> None:
        daemon.start(self.binary if daemon is self.gateway else "env")

    def write_settings(self, host: int) -> None:
        volumes = [f"{disk.path}=host{host}.{disk.path.name}" for disk in self.disks[host]]
        (self.scratch / f"{host}.toml").write_text(f"[chunk]\nvolumes = {volumes}\n")

    def pull_disks(self) -> None:
        for disk in self.all_disks():
            disk.pull()

    def all_disks(self) -> list[Disk]:
        return [disk for disks in self.disks for disk in disks]
