#!/usr/bin/env python3
"""Measures the CPU cost of TLS between machines.

The command line uploads and downloads a large object to and from `cairn server`, alternately with and without the
cluster's public key in its credentials. The CPU time covers both processes, per 10^9 bytes of data.
Use a release build and an idle machine. The data is stored in TMPDIR.
"""

import argparse
import os
import resource
import shutil
import statistics
import subprocess
from collections import defaultdict
from pathlib import Path

from subject import Subject, positive, run, started


def cost(subject: Subject, credentials: Path, *arguments: str) -> float:
    def used() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime + subject.server.daemon.cpu_seconds()

    before = used()
    command = [subject.server.binary, "object", *arguments, "--credentials", str(credentials)]
    subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
    return used() - before


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--rounds", type=positive, default=15, help="rounds, of which the median is shown (15)")
    parser.add_argument("--mib", type=positive, default=256, help="the size of the object (256)")
    options = parser.parse_args()
    with started(options.binary, 1, delete_grace="1s", pack_grace="1s") as subject:
        plain, tls, file = (subject.data / name for name in ("credentials.toml", "tls.toml", "content"))
        key = subject.server.cli("secret", "status", str(subject.data / "secret"))["public_key"]
        shutil.copy(plain, tls)
        tls.write_text(f'{plain.read_text()}# public_key = "{key}"\n')
        file.write_bytes(os.urandom(options.mib << 20))
        costs = defaultdict[tuple[str, Path], list[float]](list)
        for turn in range(options.rounds):
            for credentials in (plain, tls) if turn % 2 else (tls, plain):
                for verb, place in ("put", str(file)), ("get", "-"):
                    seconds = cost(subject, credentials, verb, "bench", "large", place)
                    costs[verb, credentials].append(seconds / (options.mib << 20) * 1e9)
    print("| EC42 | plain, CPU s/GB | TLS | more | ratio |\n|---|---|---|---|---|")
    for verb in ("put", "get"):
        without, with_tls = (statistics.median(costs[verb, path]) for path in (plain, tls))
        extra, ratio = with_tls - without, with_tls / without
        print(f"| {verb.upper()} | {without:.2f} | {with_tls:.2f} | {extra:.2f} | {ratio:.2f} |")


if __name__ == "__main__":
    run(main)
