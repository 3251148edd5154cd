"""Starts the MinIO that a variable names. The tools `minio` and `minio-2023` of runner/tools.py set these."""

import os
import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import IO

RELEASES = {"2025": "CAIRN_TEST_MINIO", "2023": "CAIRN_TEST_MINIO_2023"}

# The settings for 4+2 on six directories.
ERASURE_CODING = {
    "MINIO_STORAGE_CLASS_STANDARD": "EC:2",
    # Otherwise a cluster rejects directories on the root file system.
    "MINIO_ROOTDRIVE_THRESHOLD_SIZE": "1MiB",
}


def environment(home: Path, user: str, password: str) -> dict[str, str]:
    return {
        "PATH": os.environ["PATH"],
        "HOME": str(home),
        "MINIO_ROOT_USER": user,
        "MINIO_ROOT_PASSWORD": password,
        "MINIO_UPDATE": "off",
        "MINIO_BROWSER": "off",
    }


def start(arguments: Iterable[str], environment: dict[str, str], wrapper: Iterable[str] = (),
          output: IO[bytes] | int | None = subprocess.DEVNULL,
          directory: Path | None = None, release: str = "2025") -> subprocess.Popen[bytes]:
    """Starts `minio server`, through the command `wrapper` if there is one. Does not wait."""
    command = [*wrapper, os.path.abspath(os.environ[RELEASES[release]]), "server", *arguments]
    return subprocess.Popen(command, env=environment, cwd=directory, stdout=output, stderr=output)
