"""Upgrades stores of the previous release to this one, with the real programs of both."""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import cluster
import reencoding
import rights_store
import s3_store
import single

from support import build
from support.waiting import Failed, expect

HERE = Path(__file__).parent


def s3(old: str, new: str, scratch: str) -> None:
    """a store that was filled through S3, with large encrypted parts, answers as before"""
    s3_store.make(old, f"{scratch}/store.tar.xz", (s3_store.SMALLEST_PART, 1000))
    s3_store.check(new, f"{scratch}/store.tar.xz")


def rights(old: str, new: str, scratch: str) -> None:
    """a new store with identities, KMS keys, a goal and a replica answers as before"""
    rights_store.make(old, f"{scratch}/store.tar.xz")
    rights_store.check(new, f"{scratch}/store.tar.xz")


def sets(old: str, new: str, scratch: str) -> None:
    """the servers of two replica sets are replaced, and partitions move between the releases"""
    run_script("sets", "roll", new, build.PREVIOUS_RELEASE, old)


def mirror(old: str, new: str, scratch: str) -> None:
    """an account is mirrored and switched while only one of its sites is upgraded"""
    run_script("mirror", "check", new, build.PREVIOUS_RELEASE, old)
    run_script("mirror", "check", old, build.PREVIOUS_RELEASE, new)


def floor(old: str, new: str, scratch: str) -> None:
    """a new node refuses a cluster that the old release runs at the level of 0.4, and its advice leads on"""
    run_script("cluster", "roll", new, "2f7a978", old)


def run_script(kind: str, verb: str, binary: str, release: str, other_binary: str) -> None:
    """These scripts enter a network namespace, so each needs its own process."""
    command = [f"{HERE}/{kind}_store.py", verb, binary, f"{HERE}/{release}-{kind}.tar.xz", other_binary]
    expect(not subprocess.run([sys.executable, "-B", *command]).returncode, " ".join(command))


PARTS: dict[str, Callable[[str, str, str], None]] = {
    "cluster": cluster.upgrade,
    "floor": floor,
    "back": single.back,
    "kills": single.kills,
    "conversion": single.conversion,
    "s3": s3,
    "rights": rights,
    "sets": sets,
    "mirror": mirror,
    "reencoding": reencoding.old_clients,
}


def main() -> None:
    parser = argparse.ArgumentParser("tests/run --long rolling", description=__doc__)
    parser.add_argument("--old", type=Path, metavar="BINARY", help="by default it is built from git")
    parser.add_argument("--new", type=Path, metavar="BINARY", help="by default $CAIRN_TEST_BIN")
    parser.add_argument("--only", action="append", choices=PARTS, help="run this part; may be repeated")
    options = parser.parse_args()
    for binary in (options.old, options.new):
        if binary and not (binary.is_file() and os.access(binary, os.X_OK)):
            parser.error(f"{binary} is not a program")
    old, new = options.old or build.released(), options.new or Path(build.binary())
    for name in options.only or PARTS:
        part = PARTS[name]
        print(f"== {name}: {part.__doc__}", flush=True)
        scratch = tempfile.mkdtemp(prefix="cairn-rolling-")
        try:
            part(str(old.resolve()), str(new.resolve()), scratch)
        except Failed as failure:
            sys.exit(f"FAILED: {failure}\nLogs and data are in {scratch}")
        shutil.rmtree(scratch)
    print("all passed")


if __name__ == "__main__":
    main()
