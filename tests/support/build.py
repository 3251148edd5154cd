"""Finds or builds the binary to test."""

import json
import os
import subprocess
import sys
from pathlib import Path

TREE = Path(__file__).resolve().parents[2]


def binary() -> str:
    """Returns CAIRN_BIN if it is set, and otherwise builds the binary from this tree."""
    if named := os.environ.get("CAIRN_BIN"):
        return os.path.abspath(named)
    done = subprocess.run(["cargo", "build", "-p", "cairn", "--locked", "--message-format=json-render-diagnostics"],
                          cwd=TREE, stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit("cargo build failed")
    made = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
    return [str(one["executable"]) for one in made if one.get("executable")
            and one["target"]["name"] == "cairn"][-1]
