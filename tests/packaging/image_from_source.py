"""Builds deploy/Containerfile from the files that .dockerignore lets through, and stores and reads objects with it.

Nothing is pulled. If the caller's Podman has the image with Rust, Podman builds all stages. Otherwise the command of
the build stage runs on this machine, in the files that Podman has selected, and Podman builds the rest.
"""

import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from round_trip import try_image

from support import image
from support.image import ROOT, podman
from support.waiting import expect

CONTAINERFILE = ROOT / "deploy/Containerfile"
TAG = "localhost/cairn"


@dataclass(frozen=True)
class Stage:
    base: str
    # The defaults of its build arguments.
    arguments: dict[str, str]
    command: str
    # The directory that the next stage copies, relative to the source.
    result: str


def build_stage() -> Stage:
    """Accepts only the instructions that `build_on_host` imitates."""
    found = re.search(
        r"^FROM (\S+) AS build\n((?:ARG \w+=\w+\n)*)WORKDIR (\S+)\nCOPY \. \.\nRUN (.*)\n"
        r"FROM scratch AS source\nCOPY --from=build \3/(\S+) /\n",
        re.sub(r"(?m)^(#.*)?\n", "", CONTAINERFILE.read_text()).replace("\\\n", ""), re.MULTILINE)
    if not found:
        sys.exit(f"error: the build stage of {CONTAINERFILE} has other instructions than {__file__} expects")
    base, arguments, _, command, result = found.groups()
    return Stage(base, dict(re.findall(r"ARG (\w+)=(\w+)", arguments)), command, result)


def export_context(scratch: Path) -> Path:
    (scratch / "Containerfile").write_text("FROM scratch\nCOPY . /\n")
    podman("build", "--file", f"{scratch}/Containerfile", "--tag", "localhost/context", str(ROOT))
    return shutil.copytree(podman("image", "mount", "localhost/context"), scratch / "source", symlinks=True)


def build_on_host(stage: Stage, scratch: Path) -> None:
    source = export_context(scratch)
    # The build in a container has neither earlier output nor the caller's flags.
    flags = ("CARGO_TARGET_", "CARGO_BUILD_", "CARGO_PROFILE_", "RUSTFLAGS")
    environment = {name: value for name, value in os.environ.items() if not name.startswith(flags)}
    subprocess.run(["/bin/sh", "-c", stage.command], cwd=source, env=environment | stage.arguments, check=True)
    podman(*image.BUILD, "--file", str(CONTAINERFILE), "--tag", TAG, str(source / stage.result))


def build_in_podman(stage: Stage, scratch: Path) -> None:
    """The build has no network, so it gets the crates from this machine's Cargo."""
    image.load("podman", "save", stage.base)
    cargo = scratch / "cargo"
    subprocess.run(["cargo", "vendor", "--quiet", "--locked", "--respect-source-config", cargo / "vendor"],
                   cwd=ROOT, stdout=subprocess.DEVNULL, check=True)
    (cargo / "config.toml").write_text(
        '[source]\ncrates-io.replace-with = "vendor"\nvendor.directory = "/.cargo/vendor"\n')
    # Not `podman`, which hides the progress and has a time limit.
    subprocess.run(["podman", "build", "--format=docker", "--pull=never", "--network=none",
                    f"--volume={cargo}:/.cargo:ro", "--file", CONTAINERFILE, "--tag", TAG, ROOT],
                   env=image.environment(), check=True)


def main() -> None:
    expect(not sys.argv[1:], "this suite takes no arguments")
    # So that the storage and the build's gigabytes are deleted.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    stage = build_stage()
    with tempfile.TemporaryDirectory(prefix="cairn-source-") as scratch:
        if subprocess.run(["podman", "image", "exists", stage.base]).returncode == 0:
            way = "Podman builds all stages"
            build = build_in_podman
        else:
            way = f"the build stage runs on this machine, with its Rust, because Podman lacks {stage.base}"
            build = build_on_host
        print(way, flush=True)
        build(stage, Path(scratch))
    try_image(TAG)
    print(f"the image stores and reads objects; {way}")


if __name__ == "__main__":
    main()
