"""The cluster, and the clients that the bench compares. A *leg* is one client: a process on a host of its own.

A client gets its settings as JSON in BENCH_SETTINGS. Each line of its input is a batch of requests, as JSON. It sends
them, to the gateways in turn if it speaks S3, verifies what it reads, and prints the seconds. At any error it exits.
"""

import contextlib
import dataclasses
import json
import os
import select
import subprocess
import sys
from pathlib import Path

from namespaces import Network
from servers import ACCESS_KEY, BUCKET, SECRET_KEY, Cluster
from workloads import PATTERN_BYTES, Request

from support import loopback, signer
from support.bridge import address, on_host
from support.daemon import cpu_seconds
from support.http import Headers
from support.waiting import expect, wait_until

BATCH_TIMEOUT_SECONDS = 600


class TlsCluster(Cluster):
    """The libraries use the cluster's TLS, so the gateways use TLS too."""

    def __init__(self, network: Network, scratch: Path, stack: contextlib.ExitStack) -> None:
        self.authority = f"{scratch}/authority.crt"
        self.gateways = {host: f"https://{address(host)}:9000" for host in network.hosts}
        names = ",".join(f"IP:{address(host)}" for host in network.hosts)
        create = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes"
        for options in (
            f"-subj /CN=authority -keyout authority.key -out {self.authority}",
            f"-subj /CN=gateway -keyout gateway.key -out gateway.crt -CA {self.authority} -CAkey authority.key "
            f"-addext basicConstraints=CA:FALSE -addext subjectAltName={names}",
        ):
            subprocess.run(f"{create} {options}".split(), cwd=scratch, check=True, capture_output=True)
        super().__init__(network, scratch, stack)

    def variables(self, host: int) -> list[str]:
        return [
            f"CAIRN_TLS_CERT={self.scratch}/gateway.crt",
            f"CAIRN_TLS_KEY={self.scratch}/gateway.key",
            "CAIRN_DEFAULT_POLICY=EC42",
            # The bench waits for the packs, so that no sample pays for an earlier one.
            "CAIRN_PACK_AFTER=1s",
        ]

    def request(
        self, host: int, method: str, name: str, body: bytes = b"", headers: Headers | None = None
    ) -> signer.Request:
        target = super().request(host, method, name).target
        request = signer.Request(self.gateways[host], self.authority, method, target, body, headers)
        return request.sign(ACCESS_KEY, SECRET_KEY)

    def wait_for_packs(self) -> None:
        def waiting() -> int:
            return int((self.status().get("waiting") or {}).get("contents", 0))

        wait_until("all small objects are packed", lambda: not waiting(), pause=0.3)


class Leg:
    def __init__(self, name: str, command: list[str], environment: dict[str, str], stack: contextlib.ExitStack) -> None:
        self.name = name
        self.process = subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        text=True)
        stack.callback(self.process.wait)
        stack.callback(self.process.kill)

    def send(self, requests: list[Request], concurrency: int) -> float:
        """Returns the seconds from the first request to the last response."""
        assert self.process.stdin and self.process.stdout
        batch = {"concurrency": concurrency, "requests": [dataclasses.asdict(request) for request in requests]}
        with contextlib.suppress(BrokenPipeError):
            print(json.dumps(batch), file=self.process.stdin, flush=True)
        has_output = select.select([self.process.stdout], [], [], BATCH_TIMEOUT_SECONDS)[0]
        expect(has_output, f"{self.name} has not finished its requests within {BATCH_TIMEOUT_SECONDS} s")
        line = self.process.stdout.readline()
        expect(line, f"{self.name} has failed; its error is above")
        return float(line)

    def cpu_seconds(self) -> float:
        return cpu_seconds(self.process.pid)


def start_legs(interface: str, cluster: TlsCluster, host: int, stack: contextlib.ExitStack) -> tuple[Leg, Leg]:
    """The library's leg and the S3 leg of `object_store` or `fsspec`."""
    pattern = cluster.scratch / "pattern"
    if not pattern.exists():
        pattern.write_bytes(os.urandom(PATTERN_BYTES))
    settings = {
        "account": "default", "bucket": BUCKET, "gateways": list(cluster.gateways.values()), "pattern": str(pattern),
        "access_key": ACCESS_KEY, "secret_key": SECRET_KEY, "authority": cluster.authority,
    }
    environment = loopback.SETTINGS | {name: os.environ[name] for name in ("PATH", "PYTHONPATH")} | {
        "HOME": str(cluster.scratch),
        "BENCH_SETTINGS": json.dumps(settings),
        "CAIRN_CREDENTIALS": f"{cluster.scratch}/node1/credentials.toml",
    }
    if interface == "fsspec":
        program = [sys.executable, "-B", str(Path(__file__).with_name("fsspec_client.py"))]
    else:
        program = [os.path.abspath(os.environ["CAIRN_BENCH_CLIENT"])]

    def start(protocol: str) -> Leg:
        return Leg(f"{interface} with {protocol}", [*on_host(host), *program, protocol], environment, stack)

    return start("cairn"), start("s3")
