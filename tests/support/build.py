"""Finds or builds the binary to test, and that of the previous release."""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from support.loopback import build_environment

TREE = Path(__file__).resolve().parents[2]

# The commit of the only release whose programs work with this tree's, and its feature level.
PREVIOUS_RELEASE = "004e2329"
PREVIOUS_LEVEL = 14

# A release's own profile optimises every crate and macro, which takes longer than it saves these tests.
UNOPTIMISED = ["--config=profile.dev.opt-level=0", '--config=profile.dev.package."*".opt-level=0']


def build(source: Path, target: Path, *options: str) -> Path:
    command = ["cargo", "build", "--locked", "--bin", "cairn", "--target-dir", str(target), *options]
    subprocess.run(command, cwd=source, env=build_environment(), check=True)
    return target / "debug/cairn"


def released() -> Path:
    """The binary of the previous release. It is built from git once, and kept outside the tree."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "cairn-tests")
    binary = cache / f"cairn-{PREVIOUS_RELEASE}"
    if not binary.exists():
        cache.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=cache) as source:
            archive = subprocess.check_output(["git", "archive", PREVIOUS_RELEASE], cwd=TREE)
            subprocess.run(["tar", "-x", "-C", source], input=archive, check=True)
            build(Path(source), Path(source, "target"), *UNOPTIMISED).rename(binary)
    return binary


def binary() -> str:
    """Returns CAIRN_TEST_BIN if it is set, and otherwise builds the binary from this tree."""
    if named := os.environ.get("CAIRN_TEST_BIN"):
        return os.path.abspath(named)
    done = subprocess.run(["cargo", "build", "-p", "cairn", "--locked", "--message-format=json-render-diagnostics"],
                          cwd=TREE, env=build_environment(), stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit("cargo build failed")
    made = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
    return [str(one["executable"]) for one in made if one.get("executable")
            and one["target"]["name"] == "cairn"][-1]
