"""Starts this tree's binary under the names `minio` and `cairn`, in a directory of the test."""

import subprocess
from pathlib import Path
from typing import Any

import boto3  # type: ignore[import-untyped]

from support.build import binary
from support.daemon import ANY_PORT, Daemon

SECRET = "first-secret"
KEY = {"MINIO_ROOT_USER": "app", "MINIO_ROOT_PASSWORD": SECRET}
SETTINGS = {"CAIRN_LISTEN": ANY_PORT, "CAIRN_PARTITIONS": "1", "MINIO_ADDRESS": ANY_PORT, "HOME": "."}


def link_names(home: Path) -> Path:
    for name in ("minio", "cairn"):
        (home / name).symlink_to(binary())
    return home


def serve(home: Path, command: str, variables: dict[str, str]) -> Daemon:
    program, *arguments = command.split()
    return Daemon(str(home / program), str(home / "server"), *arguments, environment=SETTINGS | variables,
                  directory=str(home))


def run(home: Path, command: str, variables: dict[str, str]) -> subprocess.CompletedProcess[str]:
    program, *arguments = command.split()
    return subprocess.run([home / program, *arguments], env=variables, cwd=home, capture_output=True, text=True,
                          timeout=120)


def client(server: Daemon, **options: Any) -> Any:
    return boto3.client("s3", endpoint_url=server.ready()["s3"], region_name="us-east-1", aws_access_key_id="app",
                        aws_secret_access_key=SECRET, **options)
