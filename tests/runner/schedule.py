"""Runs jobs within one budget of cores.

A job for each core always runs. Tests with daemons mostly wait, so further jobs start, but only while a core is idle.
A test with nine daemons thus takes more of the budget than a test with one, and so does any test on a slow machine.
"""

import contextlib
import math
import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from runner import machine, outcomes
from runner.jobs import NOTHING_SELECTED, Job, Kind
from runner.outcomes import Outcome
from runner.tools import Toolbox

MAX_JOBS_PER_CORE = 4

# The space for stores that each concurrent job should find.
BYTES_PER_JOB = 400 << 20

# Another job starts if this much of a core was idle for this long, since the last start.
MIN_IDLE_CORES = 0.4
IDLE_SECONDS = 0.5

# The tests' own timeouts are shorter. This one ends a test that hangs without any.
MAX_JOB_SECONDS = 1200

POLL_SECONDS = 0.05


@dataclass(frozen=True)
class Finished:
    job: Job
    outcome: Outcome
    output: str = ""
    seconds: float = 0
    # Of the job's processes and of all that they have waited for.
    cpu_seconds: float = 0


class Running:
    """A job in a process group and a directory of its own, so that no daemon and no store outlives it."""

    def __init__(self, job: Job, environment: dict[str, str], scratch: Path) -> None:
        self.job, self.began = job, time.monotonic()
        self.deadline = self.began + MAX_JOB_SECONDS
        self.directory = Path(tempfile.mkdtemp(prefix="", dir=scratch))
        self.directory.chmod(0o1777)
        self.log, self.report = self.directory / "output", self.directory / "report.xml"
        command = list(job.command)
        if job.kind == Kind.PYTEST:
            command.append(f"--junitxml={self.report}")
        elif job.kind == Kind.SIMULATION:
            command = ["nice", "-n", "19", *command]
        environment = environment | {"TMPDIR": str(self.directory)}
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(command, cwd=job.directory, env=environment, stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log, process_group=0)

    def has_ended(self) -> bool:
        """Does not reap the process, so that the id of its group stays valid."""
        return os.waitid(os.P_PID, self.process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None

    def is_overdue(self) -> bool:
        return time.monotonic() > self.deadline

    def send(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    def finish(self) -> Finished:
        self.send(signal.SIGKILL)
        machine.unmount_below(self.directory)
        _, status, usage = os.wait4(self.process.pid, 0)
        code = self.process.returncode = os.waitstatus_to_exitcode(status)
        output = self.log.read_text(errors="replace")
        if self.job.kind == Kind.PYTEST:
            outcome = outcomes.of_pytest(output, self.report)
            code = 0 if code == NOTHING_SELECTED else code
        else:
            outcome = outcomes.of_rust(output)
        if code and not outcome.failures:
            outcome.failures.append(f"killed after {MAX_JOB_SECONDS} s" if self.is_overdue() else f"exit code {code}")
            output += f"\n{outcome.failures[0]}\n"
        shutil.rmtree(self.directory, ignore_errors=True)
        return Finished(self.job, outcome, output, time.monotonic() - self.began, usage.ru_utime + usage.ru_stime)


class Scheduler:
    def __init__(self, toolbox: Toolbox, variables: dict[str, str], scratch: Path) -> None:
        self.toolbox, self.variables, self.scratch = toolbox, variables, scratch
        jobs_with_space = max(shutil.disk_usage(scratch).free // BYTES_PER_JOB, 1)
        self.max_jobs = min(MAX_JOBS_PER_CORE * machine.cores(), jobs_with_space)
        self.cores = min(machine.cores(), self.max_jobs)
        self.running: list[Running] = []
        self.meter = machine.IdleMeter()

    def run(self, jobs: list[Job]) -> Iterator[Finished | None]:
        """Yields each job when it has ended, and `None` in between."""
        timed = [job for job in jobs if job.kind != Kind.SIMULATION]
        simulated = [job for job in jobs if job.kind == Kind.SIMULATION]
        while timed or simulated or self.running:
            for _ in range(self.room_for_timed_jobs()):
                if job := self.take_next(timed):
                    yield self.start(job)
                    self.meter = machine.IdleMeter()
            for _ in range(min(self.cores - self.count(is_simulated=True), len(simulated))):
                yield self.start(simulated.pop(0))
            time.sleep(POLL_SECONDS)
            # Other jobs may keep a simulation from running at all.
            for running in self.running:
                if running.job.kind == Kind.SIMULATION and self.count(is_simulated=False):
                    running.deadline = time.monotonic() + MAX_JOB_SECONDS
            for running in [one for one in self.running if one.has_ended() or one.is_overdue()]:
                self.running.remove(running)
                yield running.finish()
            yield None

    def take_next(self, waiting: list[Job]) -> Job | None:
        """Heavy jobs run one after the other, so each comes as early as it can."""
        wants_heavy = not any(one.job.is_heavy for one in self.running) and any(job.is_heavy for job in waiting)
        position = next((position for position, job in enumerate(waiting) if job.is_heavy == wants_heavy), None)
        return None if position is None else waiting.pop(position)

    def count(self, is_simulated: bool) -> int:
        return sum((one.job.kind == Kind.SIMULATION) == is_simulated for one in self.running)

    def room_for_timed_jobs(self) -> int:
        running = self.count(is_simulated=False)
        if running < self.cores:
            return self.cores - running
        if self.meter.seconds() < IDLE_SECONDS:
            return 0
        idle, self.meter = self.meter.idle_cores(), machine.IdleMeter()
        return min(math.ceil(idle - MIN_IDLE_CORES), self.max_jobs - running)

    def start(self, job: Job) -> Finished | None:
        """Returns the job as skipped if there is no Python to run it."""
        if job.kind == Kind.PYTEST and (reason := self.toolbox.lacks(["python"])):
            return Finished(job, Outcome(skips=[reason]))
        environment = os.environ | self.variables | self.toolbox.environment(job.tools)
        self.running.append(Running(job, environment, self.scratch))
        return None

    def stop(self) -> None:
        """Ends the running jobs. pytest gets a moment to unmount and to stop its servers."""
        for running in self.running:
            running.send(signal.SIGINT)
        deadline = time.monotonic() + 5
        while time.monotonic() < deadline and not all(running.has_ended() for running in self.running):
            time.sleep(POLL_SECONDS)
        while self.running:
            self.running.pop().finish()
