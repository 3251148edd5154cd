"""Upgrades from the fourth release and the later ones."""

import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import second
import third

from support.waiting import expect

HERE = Path(__file__).parent


@dataclass
class Release:
    commit: str
    level: int

    def parts(self) -> dict[str, Callable[[str, str, str], None]]:
        return {"cluster": self.upgrade, "back": self.back, "s3": second.s3, "rights": third.rights, "sets": self.sets,
                "mirror": self.mirror}

    def upgrade(self, old: str, new: str, scratch: str) -> None:
        """every daemon of a cluster is replaced under load"""
        second.upgrade(old, new, scratch, self.level)

    def back(self, old: str, new: str, scratch: str) -> None:
        """the released store is raised, written to, refused by its release, and put back"""
        second.back(old, new, scratch, f"{HERE}/{self.commit}.tar.xz")

    def sets(self, old: str, new: str, scratch: str) -> None:
        """the servers of two replica sets are replaced, and partitions move between the releases"""
        self.run_script("sets", "roll", new, old)

    def mirror(self, old: str, new: str, scratch: str) -> None:
        """an account is mirrored and switched while only one of its sites is upgraded"""
        self.run_script("mirror", "check", new, old)
        self.run_script("mirror", "check", old, new)

    def run_script(self, kind: str, verb: str, binary: str, other_binary: str) -> None:
        """These scripts enter a network namespace, so each needs its own process."""
        command = [f"{HERE}/{kind}_store.py", verb, binary, f"{HERE}/{self.commit}-{kind}.tar.xz", other_binary]
        expect(not subprocess.run([sys.executable, "-B", *command]).returncode, " ".join(command))
