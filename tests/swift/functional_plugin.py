"""Loaded into pytest by `functional` and `s3-tests`: gives every worker its own accounts, and records the outcomes."""

import json
import os


def pytest_configure(config):
    # Workers run concurrently, and the tests empty their accounts.
    worker = os.environ.get("PYTEST_XDIST_WORKER")
    if worker:
        directory = os.environ["CAIRN_TEST_FUNCTIONAL"]
        os.environ["SWIFT_TEST_CONFIG_FILE"] = os.path.join(directory, worker + ".conf")
    else:
        config.pluginmanager.register(Outcomes(os.environ["CAIRN_TEST_FUNCTIONAL"]))


class Outcomes:
    """Writes lines of JSON for each test, with its name, outcome, duration and failure message."""

    def __init__(self, directory):
        self.file = open(os.path.join(directory, "outcomes"), "w", buffering=1)
        self.seen = {}

    def pytest_runtest_logreport(self, report):
        before = self.seen.get(report.nodeid)
        outcome = report.outcome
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
