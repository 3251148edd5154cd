"""Installs Debian's packages, and pinned packages of conda-forge and PyPI into a cache outside the tree."""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
TREE = TESTS.parent
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "cairn-tests")

# Only root has these directories on its PATH.
SYSTEM_PATH = ["/usr/sbin", "/sbin"]


class Missing(Exception):
    """This machine lacks something, and this user cannot install it. The tests that need it are skipped."""


class InstallFailed(Exception):
    """An installation was tried, and has failed."""


def run(*command: str | Path, directory: Path | None = None, environment: dict[str, str] | None = None) -> None:
    if subprocess.run(command, cwd=directory, env=os.environ | (environment or {}), stdout=sys.stderr).returncode:
        raise InstallFailed(f"this command has failed: {' '.join(map(str, command))}")


def succeeds(*command: str | Path) -> bool:
    try:
        return not subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True).returncode
    except OSError:
        return False


def find_program(name: str) -> str | None:
    return shutil.which(name, path=os.pathsep.join([os.environ["PATH"], *SYSTEM_PATH]))


def may_use_apt() -> bool:
    if not find_program("apt-get"):
        return False
    can_ask_for_password = sys.stdin.isatty() and find_program("sudo") is not None
    return os.geteuid() == 0 or can_ask_for_password or succeeds("sudo", "--non-interactive", "true")


def apt(function: str, *arguments: str) -> None:
    """Calls a function of deploy/apt.sh."""
    run("sh", "-c", '. "$0" && "$@"', TREE / "deploy/apt.sh", function, *arguments)


def cached(name: str, inputs: list[str | Path], install: Callable[[Path], None]) -> Path:
    """Returns the directory that `install` has filled. Its name has a hash of the inputs, so nothing stale is used."""
    texts = [one.read_text() if isinstance(one, Path) else one for one in inputs]
    directory = CACHE / f"{name}-{hashlib.sha256(repr(texts).encode()).hexdigest()[:16]}"
    if (directory / "complete").exists():
        return directory
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{directory}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "complete").exists():
            print(f"installing {name} into {directory}", file=sys.stderr)
            shutil.rmtree(directory, ignore_errors=True)
            install(directory)
            (directory / "complete").touch()
    return directory


def conda(name: str, *packages: str) -> Path:
    """Returns the prefix of these packages of conda-forge."""
    def install(prefix: Path) -> None:
        if not find_program("micromamba"):
            raise Missing(f"install micromamba, which fetches {' and '.join(packages)} from conda-forge")
        run("micromamba", "create", "--quiet", "--yes", "--prefix", prefix, "--override-channels", "--channel",
            "conda-forge", *packages)

    return cached(name, list(packages), install)


def pip(python: Path, *arguments: str | Path, environment: dict[str, str] | None = None) -> None:
    run(python, "-m", "pip", "--quiet", "--disable-pip-version-check", *arguments, environment=environment)


def virtual_environment(name: str, python: str, requirements: Path, *options: str) -> Path:
    """Returns the directory with the programs of a virtual environment."""
    def install(directory: Path) -> None:
        run(python, "-m", "venv", directory)
        pip(directory / "bin/python", "install", *options, "--requirement", requirements)

    version = subprocess.check_output([python, "-VV"], text=True)
    return cached(name, [requirements, version], install) / "bin"
