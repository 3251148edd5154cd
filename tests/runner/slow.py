"""Divides jobs into those of CI and the slow ones, which tests/slow.txt names."""

import re
import sys
from dataclasses import replace

from runner.installing import TESTS
from runner.jobs import Job, listed_names

LIST = TESTS / "slow.txt"


def slow_functions(job: Job, names: set[str]) -> list[str]:
    """The named tests in the job's file of Python, each with or without its parameters."""
    return sorted(name.removeprefix(f"{job}::") for name in names if name.startswith(f"{job}::"))


def divide(jobs: list[Job]) -> tuple[list[Job], list[Job]]:
    """Returns the jobs of CI and the slow ones. A file with some slow tests becomes one of each."""
    names = listed_names(LIST)
    usual, slow = [], []
    for job in jobs:
        if str(job) in names:
            slow.append(job)
        elif functions := slow_functions(job, names):
            *pytest, file = job.command
            deselections = (f"--deselect={job.suite}/{job.name}::{function}" for function in functions)
            usual.append(replace(job, command=(*pytest, *deselections, file)))
            selections = (f"{file}::{function}" for function in functions)
            slow.append(replace(job, name=f"{job.name} (slow)", command=(*pytest, *selections)))
        else:
            usual.append(job)
    return usual, slow


def check_list(all_jobs: list[Job]) -> None:
    """pytest deselects by prefix, so a test whose name begins with a listed one would run nowhere."""
    names = listed_names(LIST)
    known = {str(job) for job in all_jobs}
    for job in all_jobs:
        for function in slow_functions(job, names):
            prefix = function.partition("[")[0]
            text = (TESTS / job.suite / job.name).read_text()
            if re.findall(rf"(?m)^def ({prefix}\w*)", text) == [prefix]:
                known.add(f"{job}::{function}")
    if unknown := names - known:
        sys.exit(f"error: these lines of {LIST} match no test, or several: {', '.join(sorted(unknown))}")
