"""Builds and runs the container image with Podman, in a storage that is deleted when this process ends."""

import atexit
import functools
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from support.loopback import CALLERS_NETWORK_SETTINGS

ROOT = Path(__file__).resolve().parents[2]

# The longest time of one command, in seconds.
TIMEOUT = 300

BUILD = ["build", "--format", "docker", "--pull=never", "--build-arg", "FROM=package"]

# Podman's default limits exceed what a sandbox may grant, and its default managers need systemd.
SETTINGS = """
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
http_proxy = false
[network]
network_backend = "netavark"
network_config_dir = "{home}/networks"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
lock_type = "file"
pull_policy = "never"
tmp_dir = "{home}/tmp"
"""

STORAGE = """
[storage]
driver = "overlay"
graphroot = "{home}/storage"
runroot = "{home}/run"
"""


@functools.cache
def environment() -> dict[str, str]:
    """The environment in which `podman` uses this process's storage."""
    home = Path(tempfile.mkdtemp(prefix="cairn-podman-"))
    (home / "containers.conf").write_text(SETTINGS.format(home=home))
    (home / "storage.conf").write_text(STORAGE.format(home=home))
    atexit.register(remove_storage, home)
    # The caller's other variables could name an engine or a store of their own.
    return {
        "PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin",
        "HOME": str(home),
        "CONTAINERS_CONF": f"{home}/containers.conf",
        "CONTAINERS_STORAGE_CONF": f"{home}/storage.conf",
    }


def remove_containers() -> None:
    podman("pod", "rm", "--all", "--force", "--time", "0")
    podman("rm", "--all", "--force", "--time", "0")
    podman("volume", "prune", "--force")
    podman("network", "prune", "--force")


def remove_storage(home: Path) -> None:
    remove_containers()
    podman("image", "unmount", "--all", "--force")
    subprocess.run(["umount", "--quiet", home / "storage/overlay"], check=False)
    shutil.rmtree(home)


def run(*command: str, check: bool = True, **variables: str) -> subprocess.CompletedProcess[str]:
    done = subprocess.run(
        command, env=environment() | variables, stdin=subprocess.DEVNULL, capture_output=True, text=True,
        timeout=TIMEOUT,
    )
    if check and done.returncode:
        raise RuntimeError(f"{' '.join(command)} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done


def podman(*args: str) -> str:
    """The output of a command that must succeed."""
    return run("podman", *args).stdout.strip()


def load(*command: str) -> str:
    """Loads the archive that a command prints in the caller's environment, and returns the image's name."""
    with tempfile.NamedTemporaryFile(prefix="cairn-image-") as archive:
        subprocess.run(command, stdout=archive, check=True)
        return podman("load", "--quiet", "--input", archive.name).split()[-1]


def architecture() -> str:
    return run("dpkg", "--print-architecture").stdout.strip()


@functools.cache
def package(binary: Path) -> Path:
    """The directory with the build contexts of both images."""
    out = tempfile.mkdtemp(dir=environment()["HOME"])
    contexts = Path(out, "static", architecture())
    libraries = re.findall(r"(/\S+) \(0x", run("ldd", str(binary), check=False).stdout)
    # deploy/package refuses a dynamic binary, so a static program holds its place.
    static = "/sbin/ldconfig" if libraries else str(binary)
    run(f"{ROOT}/deploy/package", "--static", architecture(), "--binary", static, "--out", out)
    if libraries:
        for context in ("image", "image-compat"):
            run("strip", "-o", f"{contexts}/{context}/usr/local/bin/cairn", str(binary))
        run("cp", "--parents", *libraries, f"{contexts}/image")
    return contexts


def build(binary: Path, tag: str) -> None:
    """Builds the last stage of deploy/Containerfile around a binary."""
    podman(*BUILD, "--file", f"{ROOT}/deploy/Containerfile", "--tag", tag, f"{package(binary)}/image")


def build_compat(binary: Path, tag: str) -> None:
    """Builds the image localhost/base, and on it the last stage of deploy/Containerfile.compat."""
    # apt may need the caller's proxy, and the cache must outlive this storage.
    variables = CALLERS_NETWORK_SETTINGS | {"XDG_CACHE_HOME": os.environ.get("XDG_CACHE_HOME", f"{Path.home()}/.cache")}
    run(f"{ROOT}/deploy/compat/base", architecture(), "localhost/base", check=True, **variables)
    podman(*BUILD, "--build-arg", "BASE=localhost/base", "--network=none",
           "--file", f"{ROOT}/deploy/Containerfile.compat", "--tag", tag, f"{package(binary)}/image-compat")


def compressed_bytes(tag: str) -> int:
    """The size of the image with gzip, as a registry would store it."""
    with tempfile.TemporaryDirectory(prefix="cairn-image-") as out:
        podman("save", "--format", "docker-dir", "--compress", "--output", out, tag)
        return sum(file.stat().st_size for file in Path(out).iterdir())
