"""What boto3, mc and rclone do with their defaults, with and without TLS, and what a server costs at rest."""

import contextlib
import io
import os
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median
from typing import NamedTuple

import boto3  # type: ignore[import-not-found, import-untyped, unused-ignore]
from contenders import BUCKET, MINIO_HOST, Contender, start_cairn, start_minio

from support.waiting import expect

MIB = 1 << 20

# The CPU time of a workload includes work that a store does this long after its last response, in seconds.
AFTERMATH = 0.3


class Cost(NamedTuple):
    cpu_seconds: float
    seconds: float
    mib_read: float


class Application:
    """A user of one store."""

    def __init__(self, store: Contender, home: Path, certificates: Path | None) -> None:
        self.store = store
        self.file = home / "file"
        self.bucket = BUCKET.lstrip("/")
        self.s3 = boto3.client(
            "s3",
            endpoint_url=store.urls[0],
            region_name="us-east-1",
            aws_access_key_id=store.access_key,
            aws_secret_access_key=store.secret_key,
            verify=str(certificates / "public.crt") if certificates else None,
        )
        self.s3.create_bucket(Bucket=self.bucket)
        remote = {"TYPE": "s3", "PROVIDER": "Minio", "ENDPOINT": store.urls[0], "ACCESS_KEY_ID": store.access_key,
                  "SECRET_ACCESS_KEY": store.secret_key}
        self.environment = {f"RCLONE_CONFIG_STORE_{name}": value for name, value in remote.items()} | {
            "PATH": os.environ["PATH"],
            "HOME": str(home),
            "MC_HOST_store": store.urls[0].replace("://", f"://{store.access_key}:{store.secret_key}@"),
        }

    def run(self, key: str, body: bytes) -> dict[str, Cost]:
        def tool(command: str) -> None:
            subprocess.run(command.split(), env=self.environment, check=True, capture_output=True)

        def download() -> None:
            received = io.BytesIO()
            self.s3.download_fileobj(self.bucket, key, received)
            expect(received.getvalue() == body, f"{self.store.name} returns wrong data")

        def read_ranges(size: int, count: int) -> None:
            def read(start: int) -> None:
                response = self.s3.get_object(Bucket=self.bucket, Key=key, Range=f"bytes={start}-{start + size - 1}")
                expect(response["Body"].read() == body[start : start + size], f"{self.store.name}: a wrong range")

            with ThreadPoolExecutor(8) as pool:
                list(pool.map(read, random.Random(size).sample(range(len(body) - size), count)))

        self.file.write_bytes(body)
        workloads: dict[str, Callable[[], None]] = {
            "upload by mc": lambda: tool(f"mc --insecure cp {self.file} store{BUCKET}/{key}-mc"),
            "upload by rclone": lambda: tool(f"rclone --no-check-certificate copyto {self.file} store:{BUCKET}/{key}r"),
            "upload by boto3, as the aws CLI": lambda: self.s3.upload_fileobj(io.BytesIO(body), self.bucket, key),
            "cold download": download,
            "warm download": download,
            "2,000 warm ranges of 64 KiB": lambda: read_ranges(65536, 2000),
            "100 cold ranges of 4 KiB": lambda: read_ranges(4096, 100),
            "100 cold ranges of 1 MiB": lambda: read_ranges(MIB, 100),
            "copy in parts": lambda: self.s3.copy({"Bucket": self.bucket, "Key": key}, self.bucket, f"{key}-copy"),
        }
        return {name: self.measure(work, is_cold="cold" in name) for name, work in workloads.items()}

    def measure(self, work: Callable[[], None], is_cold: bool) -> Cost:
        os.sync()
        if is_cold:
            self.store.drop_page_cache()
        cpu_before, read_before, began = self.store.cpu_seconds(), self.bytes_read(), time.monotonic()
        work()
        seconds = time.monotonic() - began
        time.sleep(AFTERMATH)
        return Cost(self.store.cpu_seconds() - cpu_before, seconds, (self.bytes_read() - read_before) / MIB)

    def bytes_read(self) -> int:
        return sum(proc_field(Path(f"/proc/{pid}/io"), "read_bytes") for pid in self.store.pids)


def proc_field(file: Path, name: str) -> int:
    return next(int(line.split()[1]) for line in file.read_text().splitlines() if line.startswith(f"{name}:"))


def make_certificates(scratch: str) -> Path:
    directory = Path(tempfile.mkdtemp(dir=scratch))
    command = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=bench -keyout private.key -out public.crt -addext"
    names = f"subjectAltName=IP:127.0.0.1,IP:{MINIO_HOST}"
    subprocess.run([*command.split(), names], cwd=directory, check=True, capture_output=True)
    return directory


@contextlib.contextmanager
def applications(scratch: str, options: list[str], certificates: Path | None,
                 machines: int = 1) -> Iterator[list[Application]]:
    if certificates:
        options = [*options, "--tls-cert", f"{certificates}/public.crt", "--tls-key", f"{certificates}/private.key"]
    with contextlib.ExitStack() as stack:
        ours, theirs, home = (Path(stack.enter_context(tempfile.TemporaryDirectory(dir=scratch))) for _ in range(3))
        yield [
            Application(start_cairn(stack, ours, machines, options), home, certificates),
            Application(start_minio(stack, theirs, machines, certificates=certificates), home, certificates),
        ]


def workloads_table(scratch: str, rounds: int, setups: list[int], options: list[str]) -> Iterator[str]:
    yield "| workload | servers | TLS | CPU s | MinIO | ratio | seconds | MinIO | MiB read from the disk | MinIO |"
    yield "|---" * 10 + "|"
    body = os.urandom(512 * MIB)
    tls = make_certificates(scratch)
    # Cairn's servers always use TLS among themselves, and MinIO's only if its clients do.
    for machines, certificates in [case for case in [(1, None), (1, tls), (3, tls)] if case[0] in setups]:
        print(f"measuring applications {'with' if certificates else 'without'} TLS", file=sys.stderr)
        with applications(scratch, options, certificates, machines) as both:
            results = [[application.run(str(turn), body) for application in both] for turn in range(rounds)]
        for name in results[0][0]:
            costs = [[result[side][name] for result in results] for side in (0, 1)]
            cairn, minio = (Cost(*map(median, zip(*side, strict=True))) for side in costs)
            ratio = median(ours[name].cpu_seconds / theirs[name].cpu_seconds for ours, theirs in results)
            yield (
                f"| {name} | {machines} | {'yes' if certificates else 'no'} | {cairn.cpu_seconds:.2f} "
                f"| {minio.cpu_seconds:.2f} | {ratio:.2f} | {cairn.seconds:.1f} | {minio.seconds:.1f} "
                f"| {cairn.mib_read:.0f} | {minio.mib_read:.0f} |"
            )


def rest_table(scratch: str, options: list[str]) -> Iterator[str]:
    def counters(store: Contender) -> list[float]:
        return [100 * store.cpu_seconds(), proc_field(Path(f"/proc/{store.pids[0]}/io"), "write_bytes")]

    settling_seconds, seconds = 45, 60
    print("measuring the servers at rest", file=sys.stderr)
    with applications(scratch, options, None) as both:
        for application in both:
            for key in "abc":
                application.s3.put_object(Bucket=application.bucket, Key=key, Body=os.urandom(MIB))
        time.sleep(settling_seconds)
        before = [counters(application.store) for application in both]
        time.sleep(seconds)
        yield "| at rest | % of a core | bytes written a second |\n|---|---|---|"
        for application, start in zip(both, before, strict=True):
            pairs = zip(start, counters(application.store), strict=True)
            percent, written = ((last - first) / seconds for first, last in pairs)
            yield f"| {application.store.name} | {percent:.2f} | {written:.0f} |"
