#!/usr/bin/env python3
"""Measures the CPU cost of reading with two disks missing.

Two servers of one binary store objects as EC42 on six volumes. Then two volumes of one server fail. Both servers get
the same S3 GETs in short alternating turns, so that a change in the machine's speed affects both.
Use a release build and an idle machine. The data, 1.6 GB, is stored in TMPDIR.
"""

import argparse
import statistics

from subject import UNSIGNED, Subject, positive, run, started

from support.waiting import expect, wait_until

# The number of objects, by size in KiB. Each object loses other positions, so a few objects would not be typical.
OBJECTS = {64: 500, 256: 200, 1024: 100, 16384: 20}

VOLUMES, FAILED = 6, 2


def volumes_up(subject: Subject) -> int:
    return sum(volume["liveness"] == "up" for volume in subject.server.cli("volume", "list"))


def fail_volumes(subject: Subject) -> None:
    """Makes volumes look unmounted. No volume is spare, so their chunks cannot be rebuilt."""
    expect(volumes_up(subject) == VOLUMES, f"the server does not have {VOLUMES} working volumes")
    for identity in sorted(subject.data.glob("volumes/*/volume.json"))[:FAILED]:
        identity.unlink()
    wait_until(f"{FAILED} volumes are down", lambda: volumes_up(subject) == VOLUMES - FAILED, pause=0.5)


def measure(subjects: list[Subject], paths: list[str], size: int, turns: int) -> list[list[float]]:
    """For each turn, each server's CPU seconds for one GET. An extra first turn warms the caches."""
    costs = []
    for turn in range(turns + 1):
        order = -1 if turn % 2 else 1
        costs.append([subject.cost(UNSIGNED, "GET", paths, min_bytes=size) for subject in subjects[::order]][::order])
    return costs[1:]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--turns", type=positive, default=10, help="turns, of which the median is shown (10)")
    parser.add_argument("--at-once", type=positive, default=8, help="connections (8)")
    options = parser.parse_args()
    with (
        started(options.binary, options.at_once, pack_after="1s") as healthy,
        started(options.binary, options.at_once, pack_after="1s") as degraded,
    ):
        subjects = [healthy, degraded]
        [bucket] = {subject.new_bucket(UNSIGNED) for subject in subjects}
        paths = {kib: [f"{bucket}/{kib}-{n}" for n in range(objects)] for kib, objects in OBJECTS.items()}
        for subject in subjects:
            for kib in OBJECTS:
                subject.fill(UNSIGNED, paths[kib], kib << 10)
            subject.wait_for_packs()
        fail_volumes(degraded)
        print(f"| CPU seconds per 1000 | healthy | degraded | ratio | lowest | highest |\n{'|---' * 6}|")
        for kib in OBJECTS:
            pairs = measure(subjects, paths[kib], kib << 10, options.turns)
            medians = " | ".join(f"{1000 * statistics.median(side):.3f}" for side in zip(*pairs, strict=True))
            ratios = [degraded_cost / healthy_cost for healthy_cost, degraded_cost in pairs]
            spread = f"{min(ratios):.2f} | {max(ratios):.2f}"
            print(f"| GET {kib} KiB | {medians} | {statistics.median(ratios):.2f} | {spread} |")


if __name__ == "__main__":
    run(main)
