"""Reads what a test program reports."""

import re
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree

# The first words of a failure that is only a timeout: those of the harnesses' waits, of pytest-timeout, of Python's
# subprocess and sockets, and of boto3.
TIMEOUT = re.compile(r"not within |(\w+\.)*(TimedOut|TimeoutExpired|TimeoutError|ReadTimeoutError)\b|Failed: Timeout ")


@dataclass
class Outcome:
    passed: int = 0
    # The message of each failed test.
    failures: list[str] = field(default_factory=list)
    # The reason of each skipped test.
    skips: list[str] = field(default_factory=list)
    has_daemon_panic: bool = False

    def is_only_timeout(self) -> bool:
        """Whether the tests may run again. Wrong data or a panic must never be repeated away."""
        return bool(self.failures) and all(map(TIMEOUT.match, self.failures)) and not self.has_daemon_panic


def of_rust(output: str) -> Outcome:
    """From the output of Rust's test harness. A test that `needs!` has ended early passes there, and prints why."""
    outcome = Outcome(skips=re.findall(r"(?m)\bskipped for lack of (.*)", output))
    failed = 0
    for counts in re.findall(r"(?m)^test result: \w+\. (\d+) passed; (\d+) failed", output):
        outcome.passed += int(counts[0])
        failed += int(counts[1])
    outcome.passed -= len(outcome.skips)
    if failed:
        # The output of a failed cluster test ends with its daemons' logs.
        own, _, logs = output.partition("\n--- end of ")
        messages = re.findall(r"(?m)panicked at .*\n(.*)", own)
        is_all_timeouts = len(messages) >= failed and all(map(TIMEOUT.match, messages))
        outcome.failures = [messages[0] if is_all_timeouts else "failed"] * failed
        outcome.has_daemon_panic = "panicked at" in logs
    return outcome


def of_pytest(output: str, report: Path) -> Outcome:
    """From pytest's JUnit report."""
    outcome = Outcome(has_daemon_panic="panicked at" in output)
    for case in ElementTree.parse(report).iter("testcase") if report.exists() else ():
        if faults := [*case.iter("failure"), *case.iter("error")]:
            messages = [re.sub(r'^failed on \w+ with "', "", fault.get("message", "")) for fault in faults]
            outcome.failures.append(next((one for one in messages if not TIMEOUT.match(one)), messages[0]))
        elif (skipped := case.find("skipped")) is not None:
            outcome.skips.append(skipped.get("message", ""))
        else:
            outcome.passed += 1
    return outcome
