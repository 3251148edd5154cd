"""Builds and runs the container image with Podman, in a storage that is deleted when this process ends."""

import atexit
import functools
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

# The longest time of one command, in seconds.
TIMEOUT = 300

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


def build(binary: Path, tag: str) -> None:
    """Builds the last stage of deploy/Containerfile around a static binary."""
    architecture = run("dpkg", "--print-architecture").stdout.strip()
    with tempfile.TemporaryDirectory(prefix="cairn-image-") as out:
        run(f"{ROOT}/deploy/package", "--static", architecture, "--binary", str(binary), "--out", out)
        podman("build", "--format", "docker", "--pull=never", "--build-arg", "FROM=package",
               "--file", f"{ROOT}/deploy/Containerfile", "--tag", tag, f"{out}/static/{architecture}/image")


def compressed_bytes(tag: str) -> int:
    """The size of the image with gzip, as a registry would store it."""
    with tempfile.TemporaryDirectory(prefix="cairn-image-") as out:
        podman("save", "--format", "docker-dir", "--compress", "--output", out, tag)
        return sum(file.stat().st_size for file in Path(out).iterdir())
