"""Runs command-line clients, with only an access key and a certificate in their environment."""

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from support import loopback
from support.data import content
from support.signer import REGION
from support.store import MIB, User

# Some clients are scripts of this Python's environment.
PATH = os.pathsep.join([os.path.dirname(sys.executable), os.environ["PATH"]])

# Clients differ in how they encode and sign these characters.
ODD_NAME = "schnee \u2603/a+b=c&d%20e#f~(g)"


def program(user: User, home: Path, *command: str, trust: str = "SSL_CERT_FILE",
            **variables: str) -> Callable[..., str]:
    """A function that runs the command with more arguments, in `home`. `trust` is its variable for certificates."""
    assert user.access_key and user.secret_key
    environment = loopback.SETTINGS | {
        "PATH": PATH, "HOME": str(home), "LANG": "C.UTF-8", "AWS_REGION": REGION, "AWS_ACCESS_KEY_ID": user.access_key,
        "AWS_SECRET_ACCESS_KEY": user.secret_key} | variables
    if user.store.certificate:
        environment[trust] = user.store.certificate

    def run(*arguments: str | Path, **more: Any) -> str:
        done = subprocess.run([*command, *arguments], cwd=home, env=environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=240, **more)
        assert done.returncode == 0, f"{arguments}\n{done.stdout}\n{done.stderr}"
        return str(done.stdout)

    return run


def write_tree(root: Path, large_mib: int) -> dict[str, bytes]:
    """Writes some small files and a large one, and returns their data by name."""
    files = {f"d{number % 3}/file {number}": content(number, number * 30_000) for number in range(7)}
    files |= {ODD_NAME: b"odd", "large": content("large", large_mib * MIB)}
    for name, data in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(data)
    return files


def same_trees(one: Path, other: Path) -> bool:
    return subprocess.run(["diff", "--brief", "--recursive", one, other]).returncode == 0


def is_multipart(user: User, bucket: str, key: str) -> bool:
    return "-" in user.s3.head_object(Bucket=bucket, Key=key)["ETag"]
