#!/usr/bin/env python3
"""Compares the CPU time of two builds of the server.

In each round, both binaries run `cairn server` on a new data directory. They get the same S3 requests in short
alternating turns, so that a change in the machine's speed affects both. A PUT of 4 KiB includes packing its object.
Use an idle machine, and TMPDIR=/dev/shm: the CPU time of disk syncs varies more than two builds differ.
"""

import argparse
import contextlib
import json
import statistics
import tempfile
from collections import Counter, defaultdict
from pathlib import Path

from subject import UNSIGNED, USER, Subject, positive, run, started

# The number of objects per turn, by size in KiB.
OBJECTS = {4: 500, 1024: 20}

# Turns of each binary in a round, for each kind of request.
TURNS = 8


def attach_policies(subject: Subject, file: Path) -> None:
    """Gives the user 20 policies, half of them through a group. Each has an Allow, and a Deny with a condition."""
    subject.server.cli("iam", "group", "create", "bench:team")
    subject.server.cli("iam", "user", "set", USER, "--join", "team")
    for n in range(20):
        allow = {"Effect": "Allow", "Action": ["s3:Get*", "s3:PutObject"], "Resource": f"arn:aws:s3:::bucket-{n}/*"}
        condition = {"IpAddress": {"aws:SourceIp": f"192.0.2.{n}"}}
        deny = {"Effect": "Deny", "Action": "s3:*", "Resource": "arn:aws:s3:::bucket-*/*", "Condition": condition}
        file.write_text(json.dumps({"Version": "2012-10-17", "Statement": [allow, deny]}))
        subject.server.cli("iam", "policy", "put", f"bench:p{n}", str(file))
        holder = ("user", "set", USER) if n % 2 else ("group", "set", "bench:team")
        subject.server.cli("iam", *holder, "--attach", f"p{n}")


def measure(subjects: list[Subject], kib: int, encrypted: bool) -> dict[str, list[float]]:
    """Each server's CPU seconds for one request of each method."""
    size, objects = kib << 10, OBJECTS[kib]
    [bucket] = {subject.new_bucket(UNSIGNED) for subject in subjects}
    for subject in subjects * encrypted:
        subject.put_headers = {"x-amz-server-side-encryption": "AES256"}
    costs = {}
    for method in "PUT", "GET", "HEAD":
        began = [subject.server.daemon.cpu_seconds() for subject in subjects]
        requests = Counter[Subject]()
        for turn in range(TURNS):
            paths = [f"{bucket}/{turn}-{n}" for n in range(objects)]
            for subject in subjects[:: -1 if turn % 2 else 1]:
                if method == "PUT":
                    requests[subject] += len(subject.fill(UNSIGNED, paths, size))
                else:
                    # A HEAD is as cheap for a large object as for a small one, so it needs as many requests.
                    targets = paths * (OBJECTS[4] // objects if method == "HEAD" else 2)
                    min_bytes = size * (method == "GET")
                    calls = [subject.call(UNSIGNED, method, path, min_bytes=min_bytes) for path in targets]
                    requests[subject] += len(subject.send(UNSIGNED, calls))
        for subject in subjects * (method == "PUT"):
            subject.wait_for_packs()
        spent = [subject.server.daemon.cpu_seconds() - at for subject, at in zip(subjects, began, strict=True)]
        costs[method] = [seconds / requests[subject] for subject, seconds in zip(subjects, spent, strict=True)]
    for subject in subjects:
        subject.put_headers = {}
    return costs


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", help="the binary to compare with")
    parser.add_argument("new", help="the binary to measure")
    parser.add_argument("--rounds", type=positive, default=12, help="rounds, of which the median is shown (12)")
    parser.add_argument("--at-once", type=positive, default=8, help="connections (8)")
    parser.add_argument("--policies", action="store_true", help="the new server has 20 policies, and audits reads too")
    parser.add_argument("--encrypted", action="store_true", help="both servers store the objects with SSE-S3")
    options = parser.parse_args()
    rows: dict[str, list[list[float]]] = defaultdict(list)
    for number in range(options.rounds):
        order = -1 if number % 2 else 1
        with contextlib.ExitStack() as stack:
            scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="cairn-bench-")))
            audit = {"audit_file": str(scratch / "audit"), "audit_reads": "true"} if options.policies else {}
            subjects = [
                stack.enter_context(started(binary, options.at_once, pack_after="1s", **settings))
                for binary, settings in [(options.old, {}), (options.new, audit)][::order]
            ]
            if options.policies:
                attach_policies(subjects[::order][1], scratch / "policy.json")
            for kib in OBJECTS:
                for method, costs in measure(subjects, kib, options.encrypted).items():
                    rows[f"{method} {kib} KiB"].append(costs[::order])
    print(f"| CPU seconds per 1000 | old | new | new / old | lowest | highest |\n{'|---' * 6}|")
    for request, pairs in rows.items():
        old, new = (1000 * statistics.median(side) for side in zip(*pairs, strict=True))
        ratios = [new / old for old, new in pairs]
        spread = f"{min(ratios):.2f} | {max(ratios):.2f}"
        print(f"| {request} | {old:.3f} | {new:.3f} | {statistics.median(ratios):.2f} | {spread} |")


if __name__ == "__main__":
    run(main)
