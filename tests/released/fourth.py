"""Upgrades from the fourth release, 2f7a978."""

import subprocess
import sys
from pathlib import Path

import second

from support.waiting import expect

HERE = Path(__file__).parent
LEVEL = 13


def upgrade(old: str, new: str, scratch: str) -> None:
    """every daemon of a cluster is replaced under load"""
    second.upgrade(old, new, scratch, LEVEL)


def back(old: str, new: str, scratch: str) -> None:
    """the released store is raised, written to, refused by its release, and put back"""
    second.back(old, new, scratch, f"{HERE}/2f7a978.tar.xz")


def sets(old: str, new: str, scratch: str) -> None:
    """the servers of two replica sets are replaced, and partitions move between the releases"""
    run_script("sets", "roll", new, old)


def mirror(old: str, new: str, scratch: str) -> None:
    """an account is mirrored and switched while only one of its sites is upgraded"""
    run_script("mirror", "check", new, old)
    run_script("mirror", "check", old, new)


def run_script(kind: str, verb: str, binary: str, other_binary: str) -> None:
    """These scripts enter a network namespace, so each needs its own process."""
    command = [f"{HERE}/{kind}_store.py", verb, binary, f"{HERE}/2f7a978-{kind}.tar.xz", other_binary]
    expect(not subprocess.run([sys.executable, "-B", *command]).returncode, " ".join(command))
