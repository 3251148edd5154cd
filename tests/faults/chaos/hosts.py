"""A cluster of four hosts. With the privileges for it, each has its own network namespace and file systems."""

import contextlib
import shutil
import subprocess
from pathlib import Path

from support.bridge import Bridge, address, isolate, on_host, run
from support.cluster import Cluster
from support.daemon import Daemon, free_addresses
from support.http import Http

HOSTS, METAS = 4, 3
SETTINGS = "--partitions 4 --delete-grace 2s --volume-grace 15s --upload-limit 1m --pack-after 2s --pack-grace 5s"


class Disk:
    """A directory, with a file system of its own if the cluster is isolated."""

    def __init__(self, path: Path) -> None:
        self.path, self.image = path, path.with_suffix(".image")
        self.make()

    def make(self) -> None:
        self.path.mkdir()
        if isolate():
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
        if isolate():
            run(f"umount --lazy {self.path}")
            self.image.unlink()
        self.destroy()

    def chunks(self) -> list[Path]:
        return list(self.path.glob("chunks/*/*"))


class HostCluster(Cluster):
    """Host N is host N + 1 of the bridge. The gateway runs beside the clients."""

    def __init__(self, binary: str, directory: Path, stack: contextlib.ExitStack) -> None:
        if isolate():
            ips = [address(host) for host in Bridge(HOSTS, stack).hosts]
            metas, chunks = [f"{ip}:7800" for ip in ips[:METAS]], [f"{ip}:7810" for ip in ips]
        else:
            metas, chunks = free_addresses(METAS), free_addresses(HOSTS)
        super().__init__(binary, directory, stack, metas)
        self.disks = [[Disk(directory / f"disk{host}{letter}") for letter in "ab"] for host in range(HOSTS)]
        stack.callback(self.pull_disks)
        for host in range(HOSTS):
            self.write_settings(host)
        for host, at in enumerate(metas):
            self.start("meta", at, "--peers", self.peers, *SETTINGS.split(), command=self.command(host))
        self.chunks = [self.start("chunk", at, "--config", f"{directory}/{host}.toml", command=self.command(host))
                       for host, at in enumerate(chunks)]
        front, admin = free_addresses(2)
        self.start("gateway", front, "--admin-listen", admin, command=["env", binary])
        self.root.swift = Http(f"http://{front}")
        self.create_operator()
        self.root.wait_until_healthy()

    def command(self, host: int) -> list[str]:
        return ["env", *(on_host(host + 1) if isolate() else []), self.binary]

    def restart(self, daemon: Daemon) -> None:
        daemon.start("env")
        daemon.ready()

    def write_settings(self, host: int) -> None:
        volumes = [f"{disk.path}=host{host}.{disk.path.name}" for disk in self.disks[host]]
        (self.directory / f"{host}.toml").write_text(f"[chunk]\nvolumes = {volumes}\n")

    def pull_disks(self) -> None:
        for disk in self.all_disks():
            disk.pull()

    def all_disks(self) -> list[Disk]:
        return [disk for disks in self.disks for disk in disks]
