"""Upgrades from the third release, f114170."""

from pathlib import Path

import rights_store
import second

ARCHIVE = str(Path(__file__).with_name("f114170.tar.xz"))
LEVEL = 12


def upgrade(old: str, new: str, scratch: str) -> None:
    """every daemon of a cluster is replaced under load"""
    second.upgrade(old, new, scratch, LEVEL)


def back(old: str, new: str, scratch: str) -> None:
    """the released store is raised, written to, refused by its release, and put back"""
    second.back(old, new, scratch, ARCHIVE)


def rights(old: str, new: str, scratch: str) -> None:
    """a new store with identities, KMS keys, a goal and a replica answers as before"""
    rights_store.make(old, f"{scratch}/store.tar.xz")
    rights_store.check(new, f"{scratch}/store.tar.xz")
