"""Hosts in network namespaces, joined to this process by a bridge. They have no route to the outside. Needs root."""

import contextlib
import ctypes
import functools
import subprocess

from support.waiting import expect

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000


def run(line: str) -> str:
    return subprocess.run(line.split(), check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


@functools.cache
def isolate() -> bool:
    """Moves this process into network and mount namespaces of its own, once. Older threads stay outside.

    Returns False without the privileges for it.
    """
    if ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET):
        return False
    run("mount --make-rprivate /")
    return True


def address(host: int) -> str:
    return f"10.77.0.{host}"


def on_host(host: int) -> list[str]:
    """The words in front of a command that runs on a host."""
    return ["nsenter", f"--net=/run/netns/node{host}"]


class Bridge:
    """The hosts 1 to `count`, until `stack` ends. The link `toN` joins host N to the bridge `hub`."""

    def __init__(self, count: int, stack: contextlib.ExitStack) -> None:
        expect(isolate(), "network namespaces cannot be created here")
        self.hosts = list(range(1, count + 1))
        run("mount -t tmpfs none /run")
        stack.callback(run, "umount --lazy /run")
        run("ip link set lo up")
        run("ip link add hub up type bridge")
        stack.callback(run, "ip link delete hub")
        run(f"ip address add {address(100)}/24 dev hub")
        for host in self.hosts:
            run(f"ip netns add node{host}")
            run(f"ip link add to{host} up master hub type veth peer name wire netns node{host}")
            stack.callback(run, f"ip link delete to{host}")
            for line in "link set lo up", "link set wire up", f"address add {address(host)}/24 dev wire":
                run(f"ip -n node{host} {line}")
