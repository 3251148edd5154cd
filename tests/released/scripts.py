"""Runs the scripts of this directory. Some enter namespaces, so each needs its own process."""

import subprocess
import sys
from pathlib import Path

RELEASED = Path(__file__).parent


def run_script(name: str, *arguments: str | Path) -> None:
    done = subprocess.run([sys.executable, "-B", RELEASED / name, *arguments], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
