"""Compares the outcomes of another project's tests with the list of those that are known not to pass."""

import json
import os
import sys
from pathlib import Path
from typing import Any

# For each test: its outcome, its seconds, and its message if it has not passed.
Outcomes = dict[str, dict[str, Any]]


def read_known(path: Path) -> dict[str, tuple[str, str]]:
    """The tests that do not pass: test -> (outcome, reason)."""
    tests = {}
    with open(path) as file:
        for number, line in enumerate(file, 1):
            line = line.split("#", 1)[0].strip()
            if not line:
                continue
            fields = line.split(None, 2)
            if len(fields) != 3 or fields[0] not in ("failed", "error", "skipped"):
                sys.exit(f"{path}:{number}: not 'failed|error|skipped TEST REASON': {line}")
            tests[fields[1]] = (fields[0], fields[2])
    return tests


def read_outcomes(directory: str | Path, prefix: str) -> Outcomes:
    """The records of `functional_plugin`."""
    outcomes: Outcomes = {}
    with open(os.path.join(directory, "outcomes")) as file:
        for line in file:
            one = json.loads(line)
            outcomes.setdefault(one["test"].removeprefix(prefix), {}).update(one)
    return outcomes


def write_outcomes(outcomes: Outcomes, path: Path) -> None:
    with open(path, "w") as file:
        for test, one in sorted(outcomes.items()):
            message = " ".join(one.get("message", "").split())[-200:]
            file.write(f"{one['outcome']} {test} {one.get('seconds', 0)} {message}\n")


def compare(name: str, outcomes: Outcomes, path: Path, whole: bool, seconds: float) -> bool:
    """Prints the differences from the list at `path`, and returns True if there are none. `whole`: all tests ran."""
    expected, known = read_known(path), os.path.basename(path)
    wrong, count = [], {"passed": 0, "failed": 0, "error": 0, "skipped": 0}
    for test, one in sorted(outcomes.items()):
        count[one["outcome"]] += 1
        should, reason = expected.get(test, ("passed", ""))
        if one["outcome"] == should:
            continue
        if test not in expected:
            wrong.append(f"{one['outcome'].upper()} {test}\n{one.get('message', '')}")
        elif one["outcome"] == "passed":
            wrong.append(f"PASSED {test}\nit is on the list of {known}: {reason}")
        elif "skipped" in (should, one["outcome"]):
            wrong.append(f"{one['outcome'].upper()} {test}\n{known} expects {should}: {reason}\n"
                         f"{one.get('message', '')}")
    if whole:
        wrong += [f"GONE {test}\nit is on the list, but there is no such test" for test in expected
                  if test not in outcomes]
    for difference in wrong:
        print(difference, end="\n\n")
    print(f"of {len(outcomes)} tests {count['passed']} passed, {count['failed'] + count['error']} failed and "
          f"{count['skipped']} were skipped, {len(wrong)} of them not as known, in {seconds:.0f} s")
    print(f"{name}: {len(outcomes) - len(wrong)} as expected, {len(wrong)} not")
    return bool(outcomes) and not wrong
