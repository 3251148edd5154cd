"""Builds the tests, runs the test programs concurrently, and prints one line of totals.

  tests/run                     the crates' tests, and the cluster tests of tests/cluster/quick.txt
  tests/run --rest              the other cluster tests, the real clients of S3 and Swift, and the manual
  tests/run --all               both
  tests/run gateway             the tests of one crate
  tests/run cluster gateway::   the tests of a crate, or of `cluster`, whose names contain one of these texts
"""

import argparse
import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass, field, replace
from pathlib import Path

TREE = Path(__file__).resolve().parents[1]
QUICK = TREE / "tests/cluster/quick.txt"

# Always the whole workspace: `cargo test -p` would select other features, and build the dependencies again.
CARGO_TEST = ["cargo", "test", "--workspace", "--locked"]

# Most tests wait more than they compute. The harness of the cluster tests applies its own, lower limit.
TEST_THREADS = {"crates": 4, "cluster": 16}

# Programs that run concurrently, by the kind of their tests.
PROGRAMS = {"crates": 2, "cluster": 1, "clients": 1}


@dataclass(frozen=True)
class Job:
    """A program that runs tests."""

    name: str
    kind: str
    command: list[str]
    directory: Path = TREE
    environment: dict[str, str] = field(default_factory=dict)

    def with_arguments(self, *arguments: str) -> "Job":
        return replace(self, command=[*self.command, *arguments])


@dataclass(frozen=True)
class Build:
    crates: list[Job]
    cluster: Job
    binary: str


def build() -> Build:
    cargo = subprocess.run(
        [*CARGO_TEST, "--no-run", "--message-format=json-render-diagnostics"], stdout=subprocess.PIPE, text=True
    )
    if cargo.returncode:
        sys.exit("the tests do not compile")
    # Writing back gigabytes of new programs would stall the tests' fsyncs for seconds, and cause elections.
    os.sync()
    jobs, binary = [], ""
    for artifact in map(json.loads, cargo.stdout.splitlines()):
        if not (program := artifact.get("executable")):
            continue
        if not artifact["profile"]["test"]:
            binary = program
            continue
        directory, target = Path(artifact["manifest_path"]).parent, artifact["target"]
        name = f"{directory.name}/{target['name']}" if target["kind"] == ["test"] else directory.name
        name, kind = ("cluster", "cluster") if name == "cairn/cluster" else (name, "crates")
        threads = os.environ.get("RUST_TEST_THREADS", str(TEST_THREADS[kind]))
        jobs.append(Job(name, kind, [program], directory, {"RUST_TEST_THREADS": threads}))
    # Large programs take longest, so they start first.
    jobs.sort(key=lambda job: -os.path.getsize(job.command[0]))
    [cluster] = [job for job in jobs if job.kind == "cluster"]
    return Build([job for job in jobs if job.kind == "crates"], cluster, binary)


def quick_tests(cluster: Job) -> list[str]:
    names = [line for line in QUICK.read_text().splitlines() if line and not line.startswith("#")]
    listed = subprocess.check_output([*cluster.command, "--list"], text=True)
    if unknown := [name for name in names if f"{name}: test" not in listed.splitlines()]:
        sys.exit(f"{QUICK} names tests that do not exist: {', '.join(unknown)}")
    return names


def select(built: Build, options: argparse.Namespace) -> list[Job]:
    if options.crate:
        jobs = [job for job in [built.cluster, *built.crates] if job.name.partition("/")[0] == options.crate]
        return [job.with_arguments(*options.filters) for job in jobs]
    crates = [*built.crates, Job("examples in the documentation", "crates", [*CARGO_TEST, "--doc"])]
    clients = [
        Job(f"clients/{part}", "clients", ["tests/clients/run", part, "--binary", built.binary])
        for part in ("s3", "swift")
    ]
    clients.append(Job("manual", "clients", [sys.executable, "-B", "tests/manual.py", "--binary", built.binary]))
    if options.all:
        return [built.cluster, *clients, *crates]
    quick = quick_tests(built.cluster)
    if options.rest:
        return [built.cluster.with_arguments("--exact", *(f"--skip={name}" for name in quick)), *clients]
    return [built.cluster.with_arguments("--exact", *quick), *crates]


def count(output: str) -> Counter[str]:
    """Adds up the closing lines of Rust's test harness, of pytest and of tests/clients/known.py."""
    counts: Counter[str] = Counter()
    for line in output.splitlines():
        if found := re.match(r"test result: \w+\. (\d+) passed; (\d+) failed; (\d+) ignored", line):
            counts.update(passed=int(found[1]), failed=int(found[2]), skipped=int(found[3]))
        elif found := re.match(r"of (\d+) tests (\d+) passed, .* (\d+) of them not as known", line):
            tests, passed, failed = map(int, found.groups())
            counts.update(passed=passed, failed=failed, skipped=max(tests - passed - failed, 0))
        elif re.match(r"\d+ \w+(, \d+ \w+)* in [\d.]+s", line):
            for number, outcome in re.findall(r"(\d+) (passed|failed|skipped|error)", line):
                counts["failed" if outcome == "error" else outcome] += int(number)
    return counts


def totals(counts: Counter[str]) -> str:
    return f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped"


class Runner:
    """Runs each job in a process group of its own, so that no daemon outlives an interruption."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.running: set[int] = set()
        self.stopped = False

    def run(self, job: Job) -> tuple[Counter[str], str]:
        """The counts of a job, and its report: a line, after the job's output if it failed."""
        began = time.monotonic()
        with tempfile.TemporaryFile("w+", errors="replace") as log:
            with self.lock:
                if self.stopped:
                    return Counter(), ""
                process = subprocess.Popen(
                    job.command,
                    cwd=job.directory,
                    env=os.environ | job.environment,
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=subprocess.STDOUT,
                    process_group=0,
                )
                self.running.add(process.pid)
            code = process.wait()
            with self.lock:
                self.running.remove(process.pid)
            log.seek(0)
            output = log.read()
        counts, seconds = count(output), time.monotonic() - began
        if code == 0:
            return counts, f"ok      {job.name}: {counts['passed']} tests in {seconds:.0f} s"
        # A program that crashes prints no totals.
        counts["failed"] = max(counts["failed"], 1)
        details = re.sub(r"(?m)^test .*(\.\.\. ok|has been running for over .*)\n", "", output)
        return counts, f"{details}\nFAILED  {job.name}: exit code {code} after {seconds:.0f} s"

    def stop(self) -> None:
        with self.lock:
            self.stopped = True
            for group in self.running:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(group, signal.SIGTERM)


def run_all(jobs: list[Job]) -> Counter[str]:
    runner, counts, failed = Runner(), Counter[str](), []
    with contextlib.ExitStack() as stack:
        pools = {kind: stack.enter_context(ThreadPoolExecutor(size)) for kind, size in PROGRAMS.items()}
        stack.callback(runner.stop)
        futures = {pools[job.kind].submit(runner.run, job): job for job in jobs}
        print(f"running {len(jobs)} test programs", flush=True)
        for future in as_completed(futures):
            of_job, report = future.result()
            print(report, flush=True)
            counts.update(of_job)
            if of_job["failed"]:
                failed.append(futures[future].name)
    if failed:
        print(f"tests failed in {', '.join(failed)}")
    return counts


def main() -> None:
    parser = argparse.ArgumentParser(
        "tests/run", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    crates = sorted(path.parent.name for path in TREE.glob("crates/*/Cargo.toml") if path.parent.name != "python")
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--rest", action="store_true", help="run the tests that a plain tests/run leaves out")
    which.add_argument("--all", action="store_true", help="run both")
    which.add_argument("crate", nargs="?", choices=["cluster", *crates], metavar="CRATE", help="or `cluster`")
    parser.add_argument("filters", nargs="*", metavar="TEXT", help="a part of the names of tests")
    options = parser.parse_args()
    for interruption in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(interruption) != signal.SIG_IGN:
            signal.signal(interruption, lambda number, _: sys.exit(128 + number))

    jobs = select(build(), options)
    counts = run_all(jobs)
    if not counts.total():
        sys.exit(f"no test of {options.crate} has {' or '.join(options.filters)} in its name")
    print(totals(counts))
    sys.exit(counts["failed"] > 0)


if __name__ == "__main__":
    main()
