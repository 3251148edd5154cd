"""Shows progress, failures, times and totals, and keeps the times and the output of failures."""

import contextlib
import json
import os
import re
import sys
import time
from collections import Counter

from runner.jobs import TARGET, Job, Kind
from runner.schedule import Finished

LOGS = TARGET / "test-logs"
TIMES = TARGET / "test-times.json"

# More jobs than this that pass only when repeated are a fault, not bad luck.
MAX_FLAKY = 2

SLOWEST_SHOWN = 20
PROGRESS_SECONDS = 1 if sys.stdout.isatty() else 30


def recorded_times() -> dict[str, dict[str, float]]:
    """The wall and CPU seconds of each job's latest run."""
    with contextlib.suppress(OSError, ValueError):
        return dict(json.loads(TIMES.read_text()))
    return {}


def longest_first(jobs: list[Job]) -> list[Job]:
    """Keeps the order of the jobs that have never run, and puts them first."""
    times = recorded_times()
    return sorted(jobs, key=lambda job: -times.get(str(job), {}).get("seconds", float("inf")))


def own_seconds(finished: Finished) -> float:
    """The wall time, without the time that a simulation has left to other jobs."""
    return finished.cpu_seconds if finished.job.kind == Kind.SIMULATION else finished.seconds


def say(text: str) -> None:
    """Prints over the line of progress."""
    print(("\r\033[K" if sys.stdout.isatty() else "") + text, flush=True)


class Report:
    def __init__(self, jobs: list[Job]) -> None:
        self.total = len(jobs)
        self.unfinished = Counter(job.suite for job in jobs)
        self.finished: dict[Job, Finished] = {}
        # The jobs that have timed out, and then passed alone.
        self.flaky: list[Job] = []
        self.began = self.shown = time.monotonic()

    def record(self, finished: Finished) -> None:
        job = finished.job
        if finished.outcome.failures:
            self.show_failure(finished)
        if job in self.finished:
            if not finished.outcome.failures:
                self.flaky.append(job)
            self.finished[job] = finished
            return
        self.finished[job] = finished
        self.unfinished[job.suite] -= 1
        if not self.unfinished[job.suite]:
            of_suite = [one for one in self.finished.values() if one.job.suite == job.suite]
            verdict = "FAILED" if any(one.outcome.failures for one in of_suite) else "ok"
            say(f"{verdict:7} {job.suite}: {counts(of_suite)}, {sum(one.cpu_seconds for one in of_suite):.0f} s of CPU")

    def show_failure(self, finished: Finished) -> None:
        LOGS.mkdir(parents=True, exist_ok=True)
        is_repeat = finished.job in self.finished
        log = LOGS / (re.sub(r"[^\w.]+", "-", str(finished.job)) + (".again.log" if is_repeat else ".log"))
        log.write_text(finished.output)
        say(re.sub(r"(?m)^test .*(\.\.\. ok|has been running for over .*)\n", "", finished.output))
        verdict = "TIMEOUT" if finished.outcome.is_only_timeout() else "FAILED"
        load = os.getloadavg()[0]
        say(f"{verdict:7} {finished.job} after {finished.seconds:.0f} s, at a load of {load:.1f}: see {log}")

    def show_progress(self, running: list[Job]) -> None:
        if time.monotonic() - self.shown < PROGRESS_SECONDS or not running:
            return
        self.shown = time.monotonic()
        line = f"{self.shown - self.began:4.0f} s  {len(self.finished)} of {self.total} done; running {running[0]}"
        line += f" and {len(running) - 1} more" if len(running) > 1 else ""
        if sys.stdout.isatty():
            print("\r\033[K" + line[: os.get_terminal_size().columns - 1], end="", flush=True)
        else:
            print(line, flush=True)

    def timed_out(self) -> list[Job]:
        """The jobs to run again, alone: none if the run fails anyway."""
        failed = [one for one in self.finished.values() if one.outcome.failures]
        may_pass = len(failed) <= MAX_FLAKY and all(one.outcome.is_only_timeout() for one in failed)
        return [one.job for one in failed] if may_pass else []

    def save_times(self) -> None:
        times = {str(job): {"seconds": round(own_seconds(one), 1), "cpu_seconds": round(one.cpu_seconds, 1)}
                 for job, one in self.finished.items()}
        TIMES.write_text(json.dumps(recorded_times() | times, indent=1, sort_keys=True) + "\n")

    def conclude(self) -> bool:
        """Prints the slowest jobs and the totals. Returns whether the run has passed."""
        finished = sorted(self.finished.values(), key=lambda one: -own_seconds(one))
        if len(finished) > SLOWEST_SHOWN:
            say(f"the slowest, of all in {TIMES}:\n   wall     CPU")
            for one in finished[:SLOWEST_SHOWN]:
                say(f"{own_seconds(one):5.0f} s {one.cpu_seconds:5.0f} s  {one.job}")
        for reason, count in Counter(reason for one in finished for reason in one.outcome.skips).most_common():
            say(f"skipped {count}: {reason}")
        failed = [one.job for one in finished if one.outcome.failures]
        for job in failed:
            say(f"FAILED  {job}")
        flaky = f"; flaky, passed alone after a timeout: {', '.join(map(str, self.flaky))}" if self.flaky else ""
        say(f"{counts(finished)} in {time.monotonic() - self.began:.0f} s{flaky}")
        return not failed


def counts(finished: list[Finished]) -> str:
    passed = sum(one.outcome.passed for one in finished)
    failed = sum(len(one.outcome.failures) for one in finished)
    skipped = sum(len(one.outcome.skips) for one in finished)
    return f"{passed} passed, {failed} failed, {skipped} skipped"
