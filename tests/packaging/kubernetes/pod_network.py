"""The pods' network: a bridge, a network namespace for each pod, and a caching name server."""

import contextlib
import socket
import struct
import threading
import time
from collections.abc import Iterator

from control_plane import ControlPlane, path_of, run

SUBNET = "10.244.0"
NAME_SERVER = f"{SUBNET}.1"

# How long the name server repeats an answer, even if the pod has moved. CoreDNS usually does so for 30 seconds.
CACHE_SECONDS = 3


@contextlib.contextmanager
def pod_namespace(name: str, address: str) -> Iterator[str]:
    """Creates a network namespace on the bridge, and yields its path."""
    link = name[-12:]
    run("ip", "netns", "add", name)
    try:
        # The hardware address follows the IP address, so that a reused address leaves no stale ARP entry.
        peer = f"peer name eth0 address 02:00:{socket.inet_aton(address).hex(':')} netns {name}"
        run("ip", "-batch", "-", stdin=f"link add name {link} master pods up type veth {peer}\n")
        inside = f"link set lo up\naddress add {address}/24 dev eth0\nlink set eth0 up\n"
        run("ip", "-netns", name, "-batch", "-", stdin=inside)
        yield f"/run/netns/{name}"
        run("ip", "link", "delete", "dev", link)
    finally:
        run("ip", "netns", "delete", name)


class PodNetwork:
    def __init__(self, plane: ControlPlane) -> None:
        self.plane = plane
        self.records: dict[str, str] = {}
        self.cache: dict[str, tuple[float, str | None]] = {}
        run("ip", "link", "add", "pods", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        run("ip", "address", "add", f"{NAME_SERVER}/24", "dev", "pods")
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((NAME_SERVER, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def update_records(self) -> None:
        """Derives the pods' names from the endpoints of Services, as CoreDNS does."""
        records = {}
        for item in self.plane.call("GET", path_of("endpointslices"))["items"]:
            service = f"{item['metadata']['labels']['kubernetes.io/service-name']}.{item['metadata']['namespace']}"
            for endpoint in item["endpoints"] or []:
                if endpoint["conditions"]["ready"] and "hostname" in endpoint:
                    records[f"{endpoint['hostname']}.{service}.svc.cluster.local"] = endpoint["addresses"][0]
        self.records = records

    def resolve(self, name: str) -> str | None:
        if name not in self.cache or self.cache[name][0] < time.monotonic():
            self.cache[name] = (time.monotonic() + CACHE_SECONDS, self.records.get(name))
        return self.cache[name][1]

    def serve(self) -> None:
        """Answers queries for A records (RFC 1035, section 4.1)."""
        while True:
            query, client = self.socket.recvfrom(512)
            labels, end = [], 12
            while length := query[end]:
                labels.append(query[end + 1 : end + 1 + length].decode())
                end += 1 + length
            address, answer = self.resolve(".".join(labels)), b""
            if address and query[end + 1 : end + 3] == b"\0\1":
                answer = struct.pack("!HHHIH", 0xC00C, 1, 1, CACHE_SECONDS, 4) + socket.inet_aton(address)
            header = query[:2] + struct.pack("!5H", 0x8580 if address else 0x8583, 1, bool(answer), 0, 0)
            self.socket.sendto(header + query[12 : end + 5] + answer, client)
