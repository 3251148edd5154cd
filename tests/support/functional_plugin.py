"""A plug-in of pytest for other projects' tests: records the outcomes, and gives every worker its own accounts."""

import json
import os

import pytest


def pytest_configure(config: pytest.Config) -> None:
    # Workers run concurrently, and the tests empty their accounts.
    worker = os.environ.get("PYTEST_XDIST_WORKER")
    if worker:
        directory = os.environ["CAIRN_TEST_FUNCTIONAL"]
        os.environ["SWIFT_TEST_CONFIG_FILE"] = os.path.join(directory, worker + ".conf")
    else:
        config.pluginmanager.register(Outcomes(os.environ["CAIRN_TEST_FUNCTIONAL"]))


class Outcomes:
    """Writes lines of JSON for each test, with its name, outcome, duration and failure message."""

    def __init__(self, directory: str) -> None:
        self.file = open(os.path.join(directory, "outcomes"), "w", buffering=1)
        self.seen: dict[str, str] = {}

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        before = self.seen.get(report.nodeid)
        outcome: str = report.outcome
        if outcome == "failed" and report.when != "call":
            outcome = "error"
        if before and (outcome == "passed" or before != "passed"):
            outcome = before
        self.seen[report.nodeid] = outcome
        if report.when == "teardown" or (report.when == "setup" and outcome != "passed"):
            self.file.write(json.dumps({"test": report.nodeid, "outcome": outcome,
                                        "seconds": round(report.duration, 2)}) + "\n")
        if report.outcome == "skipped" or report.outcome == "failed":
            message = report.longrepr[2] if isinstance(report.longrepr, tuple) else str(report.longrepr)
            self.file.write(json.dumps({"test": report.nodeid, "outcome": outcome, "message": message}) + "\n")
        elif report.when == "call":
            self.file.write(json.dumps({"test": report.nodeid, "outcome": outcome,
                                        "seconds": round(report.duration, 2)}) + "\n")
