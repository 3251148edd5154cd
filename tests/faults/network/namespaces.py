"""The faults of the links between hosts. No fault cuts this process off from a host."""

import collections
import contextlib
import fcntl
import json
import multiprocessing
import os
import random
import select
import struct
import subprocess
import time
from collections.abc import Iterator

from support.bridge import Bridge, address, on_host, run

TUNSETIFF = 0x400454CA
IFF_TAP_WITHOUT_HEADER = 0x1002


class Network(Bridge):
    def __init__(self, count: int, stack: contextlib.ExitStack) -> None:
        super().__init__(count, stack)
        for host in self.hosts:
            self.filter(host, "add table ip faults")
            self.filter(host, "add chain ip faults arriving { type filter hook input priority 0 ; }")

    def filter(self, host: int, command: str) -> None:
        subprocess.run([*on_host(host), "nft", command], check=True)

    def others(self, host: int) -> list[int]:
        return [other for other in self.hosts if other != host]

    def drop(self, sender: int, receiver: int, packets: str = "") -> None:
        """Drops the packets in one direction. `packets` selects some of them, in the words of nftables."""
        self.filter(receiver, f"add rule ip faults arriving ip saddr {address(sender)} {packets} drop")

    def cut(self, one: int, other: int, packets: str = "") -> None:
        self.drop(one, other, packets)
        self.drop(other, one, packets)

    def isolate(self, host: int, packets: str = "") -> None:
        for other in self.others(host):
            self.cut(host, other, packets)

    def heal(self) -> None:
        for host in self.hosts:
            self.filter(host, "flush chain ip faults arriving")

    @contextlib.contextmanager
    def throttled(self, host: int, rate: str, queue: str = "burst 3000 latency 100ms") -> Iterator[None]:
        """Limits a host's link in each direction. `rate` and `queue` are in the words of tc-tbf(8)."""
        devices = [("tc", f"to{host}"), (f"tc -n node{host}", "wire")]
        for tc, device in devices:
            run(f"{tc} qdisc add dev {device} root tbf rate {rate} {queue}")
        try:
            yield
        finally:
            for tc, device in devices:
                run(f"{tc} qdisc delete dev {device} root")

    @contextlib.contextmanager
    def delayed(self, host: int, seconds: float, loss: float = 0) -> Iterator[None]:
        """Delays a host's packets in each direction, and loses a fraction. Not all kernels have netem."""
        run("ip link add detour up type bridge")
        ends = open_tap("near", "hub"), open_tap("far", "detour")
        forwarder = multiprocessing.Process(target=forward, args=(ends, seconds, loss))
        forwarder.start()
        run(f"ip link set to{host} master detour")
        try:
            yield
        finally:
            run(f"ip link set to{host} master hub")
            forwarder.kill()
            forwarder.join()
            for end in ends:
                os.close(end)
            run("ip link delete detour")

    def bytes_sent(self, host: int) -> int:
        shown = subprocess.check_output(["ip", "-json", "-stats", "link", "show", f"to{host}"])
        return int(json.loads(shown)[0]["stats64"]["rx"]["bytes"])


def open_tap(name: str, bridge: str) -> int:
    tap = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP_WITHOUT_HEADER))
    run(f"ip link set {name} up txqueuelen 20000 master {bridge}")
    return tap


def forward(ends: tuple[int, int], seconds: float, loss: float) -> None:
    queue: collections.deque[tuple[float, int, bytes]] = collections.deque()
    while True:
        wait = max(queue[0][0] - time.monotonic(), 0) if queue else None
        for end in select.select(ends, [], [], wait)[0]:
            frame = os.read(end, 1 << 16)
            if random.random() >= loss:
                queue.append((time.monotonic() + seconds, ends[1 - ends.index(end)], frame))
        while queue and queue[0][0] <= time.monotonic():
            _, end, frame = queue.popleft()
            os.write(end, frame)
