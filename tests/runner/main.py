"""Installs what the chosen tests need, builds them, and runs them.

  tests/run                       the crates' tests but the slowest, and the cluster tests of tests/cluster/quick.txt
  tests/run --all                 the tests of CI: all crates and suites, without those of tests/slow.txt
  tests/run --slow                the tests of tests/slow.txt; CAIRN_TEST_BIN may name another binary for them
  tests/run --all --slow          both
  tests/run NAME [TEXT]...        the tests of a crate or a suite whose names contain one of the texts
  tests/run --long                all long suites, which takes hours
  tests/run --long NAME [ARG]...  one long suite; the arguments go to pytest or to the suite's script
  tests/run --install ...         only installs what those tests need
  tests/run --tools TOOL...       installs tools of tests/runner/tools.py, and prints their variables for a shell

Exit codes: 1 if a test or the build has failed, 2 for wrong arguments, 3 if an installation has failed.
"""

import os
import shlex
import signal
import sys
import textwrap
from typing import NoReturn

from runner import jobs, long_suites, machine, slow
from runner.installing import TESTS, TREE, InstallFailed, find_program
from runner.jobs import Job, Kind
from runner.report import Report, longest_first, say
from runner.schedule import Scheduler
from runner.tools import Toolbox

# These crates have workspaces of their own, and long suites test them.
SEPARATE_CRATES = {"object-store", "python"}
CRATES = sorted({path.parent.name for path in TREE.glob("crates/*/Cargo.toml")} - SEPARATE_CRATES)

# The folders that CI gives to pytest. A suite that shares its name with a crate is written with a slash.
PYTEST_SUITES = ["manual", "swift", "sites/", "rights", "s3/", "operating", "clients", "console/", "released"]

SUITES = ["cluster", "simulation", *PYTEST_SUITES]

# The choices that draw on all crates and suites.
ALL, SLOW, BOTH = WIDE_CHOICES = "--all", "--slow", "--all --slow"

# The tests of some crates create certificates.
BASIC_TOOLS = ["cc", "openssl"]


def usage() -> str:
    names = {"Crates": CRATES, "Suites": sorted(SUITES), "Long suites": list(long_suites.SUITES)}
    return "\n".join([__doc__, *(textwrap.fill(f"{kind}: {' '.join(listed)}", 110) for kind, listed in names.items())])


def fail(code: int, message: str) -> NoReturn:
    print(f"error: {message}", file=sys.stderr)
    sys.exit(code)


def python_jobs(choice: str, texts: list[str], toolbox: Toolbox) -> list[Job]:
    suites = PYTEST_SUITES if choice in WIDE_CHOICES else [choice] if choice in PYTEST_SUITES else []
    return [job for suite in suites for job in jobs.pytest_jobs(suite.rstrip("/"), texts, toolbox)]


def rust_jobs(built: jobs.Build, choice: str, texts: list[str]) -> list[Job]:
    if choice in CRATES:
        return jobs.crate_jobs(built, choice, texts)
    if choice == "cluster":
        return jobs.cluster_jobs(built, texts)
    if choice == "simulation":
        return jobs.simulation_jobs(built, texts)
    if choice in PYTEST_SUITES:
        return []
    crates, cluster = jobs.crate_jobs(built, None, []), jobs.cluster_jobs(built, [])
    quick = jobs.quick_tests(cluster)
    if choice in WIDE_CHOICES:
        return [*crates, *jobs.example_jobs(), *cluster, *jobs.simulation_jobs(built, [])]
    quick_crates = [job for job in crates if job.name not in jobs.SLOW_PROGRAMS]
    return [job for job in cluster if job.name in quick] + quick_crates


def chosen_part(choice: str, listed: list[Job]) -> list[Job]:
    """A crate or a suite that is chosen by its name runs with its slow tests."""
    usual_jobs, slow_jobs = slow.divide(listed)
    return {ALL: usual_jobs, SLOW: slow_jobs, BOTH: usual_jobs + slow_jobs}.get(choice, listed)


def tools_of(choice: str, texts: list[str], toolbox: Toolbox) -> list[str]:
    """What can be known before the build, so that a failed installation shows early."""
    tools = [tool for job in chosen_part(choice, python_jobs(choice, texts, toolbox)) for tool in job.tools]
    if choice in WIDE_CHOICES or (choice == "cluster" and not texts):
        tools += jobs.declared_tools(*(TESTS / "cluster").rglob("*.rs"))
    elif not choice:
        tools += jobs.declared_tools(*map(jobs.cluster_file, sorted(jobs.listed_names(jobs.QUICK))))
    return tools


def run_tests(choice: str, texts: list[str], toolbox: Toolbox) -> bool:
    named = jobs.named_binary() if choice == SLOW else None
    if named and os.path.basename(named) != "cairn":
        fail(2, f"some tests find the binary on the PATH, so copy {named} to a file with the name cairn")
    built = jobs.build()
    for text in texts:
        if not (python_jobs(choice, [text], toolbox) or rust_jobs(built, choice, [text])):
            fail(2, f"no test of {choice} has {text} in its name")
    selected = [*python_jobs(choice, texts, toolbox), *rust_jobs(built, choice, texts)]
    if choice in WIDE_CHOICES:
        slow.check_list(selected)
    selected = longest_first(chosen_part(choice, selected))
    toolbox.install(tool for job in selected for tool in job.tools)
    has_large_stores = any(job.is_heavy or job.kind == Kind.PYTEST for job in selected)
    with machine.scratch_directory(free_gib=3 if has_large_stores else 1) as scratch:
        binary = named or built.binary
        variables = {"CAIRN_TEST_BIN": binary, "CAIRN_TEST_SCRATCH": str(scratch), "PYTHONDONTWRITEBYTECODE": "1"}
        scheduler, report = Scheduler(toolbox, variables, scratch), Report(selected)

        def run(batch: list[Job]) -> None:
            for finished in scheduler.run(batch):
                if finished:
                    report.record(finished)
                report.show_progress([running.job for running in scheduler.running])

        say(f"running {len(selected)} jobs on {scheduler.cores} cores")
        try:
            run(selected)
            for job in report.timed_out():
                say(f"running {job} again, alone")
                run([job])
        finally:
            scheduler.stop()
    if not any(one.outcome.passed or one.outcome.failures or one.outcome.skips for one in report.finished.values()):
        fail(2, f"{choice} has run no test")
    if not texts or choice in ("cluster", "simulation"):
        report.save_times()
    return report.conclude()


def print_variables(names: list[str], toolbox: Toolbox) -> None:
    toolbox.install(names)
    if reason := toolbox.lacks(names):
        fail(3, reason)
    for variable, value in toolbox.environment(names).items():
        print(f"export {variable}={shlex.quote(value)}")


def dispatch(arguments: list[str]) -> bool:
    toolbox, only_installs = Toolbox(), arguments[:1] == ["--install"]
    choice, *rest = arguments[only_installs:] or [""]
    if sorted([choice, *rest]) == [ALL, SLOW]:
        choice, rest = BOTH, []
    if choice in ("-h", "--help"):
        print(usage())
        return True
    if choice == "--tools":
        print_variables(rest, toolbox)
        return True

    long_names = []
    if choice == "--long":
        long_names = rest[:1] or long_suites.USUAL_SUITES
        if long_names[0] not in long_suites.SUITES:
            fail(2, f"there is no long suite {long_names[0]}\n\n{usage()}")
        tools = [tool for name in long_names for step in long_suites.SUITES[name] for tool in step.all_tools()]
    else:
        choice = choice if choice in SUITES else choice.rstrip("/")
        if choice in long_suites.SUITES and choice not in (*CRATES, *SUITES):
            fail(2, f"{choice} is a long suite: run tests/run --long {choice}")
        if choice not in (*CRATES, *SUITES) and (rest or choice not in ("", *WIDE_CHOICES)):
            fail(2, f"there is no crate, suite or option {' '.join([choice, *rest])}\n\n{usage()}")
        tools = tools_of(choice, rest, toolbox)

    if not find_program("cargo"):
        fail(3, "Cairn needs a Rust toolchain (https://rustup.rs)")
    toolbox.install([*BASIC_TOOLS, *tools])
    if reason := toolbox.lacks(BASIC_TOOLS):
        fail(3, reason)
    if only_installs:
        for name, reason in toolbox.missing.items():
            print(f"tests will be skipped for lack of {name}: {reason}")
        if not toolbox.missing:
            print("all tools of these tests are installed")
        return True
    return long_suites.run(long_names, rest[1:], toolbox) if long_names else run_tests(choice, rest, toolbox)


def main() -> None:
    for interruption in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(interruption) != signal.SIG_IGN:
            signal.signal(interruption, lambda number, _: sys.exit(128 + number))
    try:
        sys.exit(not dispatch(sys.argv[1:]))
    except InstallFailed as error:
        fail(3, str(error))
