"""Upgrades stores of the earlier releases to this one, with the real programs of both."""

import argparse
import os
import shutil
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import encryption
import later
import reencoding
import second
import single
import third

from support import build
from support.waiting import Failed

RELEASES: dict[str, dict[str, Callable[[str, str, str], None]]] = {
    "9e4b56e": {
        "unraised": single.unraised,
        "back": single.back,
        "kills": single.kills,
    },
    "ba7f173": {
        "cluster": second.upgrade,
        "back": second.back,
        "s3": second.s3,
        "encryption": encryption.formats,
        "restore": reencoding.restore,
        "reencoding": reencoding.old_clients,
    },
    "f114170": {
        "cluster": third.upgrade,
        "back": third.back,
        "s3": second.s3,
        "rights": third.rights,
        "archives": third.swift_archives,
        "gateway": third.old_gateway_archives,
        "deleted": third.deleted,
    },
    "2f7a978": later.Release("2f7a978", 13).parts(),
    "004e2329": later.Release("004e2329", 14).parts(),
}


def main() -> None:
    parser = argparse.ArgumentParser("tests/run --long rolling", description=__doc__)
    parser.add_argument("--release", choices=RELEASES, help="upgrade only from this release")
    parser.add_argument("--old", type=Path, metavar="BINARY", help="of that release; by default it is built from git")
    parser.add_argument("--new", type=Path, metavar="BINARY", help="by default $CAIRN_TEST_BIN")
    parts = sorted({name for of_release in RELEASES.values() for name in of_release})
    parser.add_argument("--only", action="append", choices=parts, help="run this part; may be repeated")
    options = parser.parse_args()
    for binary in (options.old, options.new):
        if binary and not (binary.is_file() and os.access(binary, os.X_OK)):
            parser.error(f"{binary} is not a program")
    # With --old alone, the binary is that of the first release.
    releases = [options.release] if options.release else ["9e4b56e"] if options.old else list(RELEASES)
    chosen = [(it, name) for it in releases for name in options.only or RELEASES[it] if name in RELEASES[it]]
    if not chosen:
        parser.error(f"{releases[0]} has only the parts {', '.join(RELEASES[releases[0]])}")
    new = options.new or Path(build.binary())
    for release, name in chosen:
        old, part = options.old or build.released(release), RELEASES[release][name]
        print(f"== {release}, {name}: {part.__doc__}", flush=True)
        scratch = tempfile.mkdtemp(prefix="cairn-rolling-")
        try:
            part(str(old.resolve()), str(new.resolve()), scratch)
        except Failed as failure:
            sys.exit(f"FAILED: {failure}\nLogs and data are in {scratch}")
        shutil.rmtree(scratch)
    print("all passed")


if __name__ == "__main__":
    main()
