"""Builds the tests, and divides them into jobs: a crate's test program, a test with daemons, or a file for pytest."""

import enum
import json
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from runner.installing import TESTS, TREE
from runner.tools import Toolbox

TARGET = TREE / os.environ.get("CARGO_TARGET_DIR", "target")
QUICK = TESTS / "cluster/quick.txt"

# Always the whole workspace: `cargo test -p` would select other features, and build the dependencies again.
CARGO_TEST = ["cargo", "test", "--config", str(TESTS / "cargo-config.toml"), "--workspace", "--locked"]

# Most tests of the crates wait more than they compute.
CRATE_THREADS = 4

# The crates' test programs that a plain `tests/run` leaves out, so that it stays within five minutes.
SLOW_PROGRAMS = {"client/store"}

# The simulation's tests in CI. The others are too slow without optimisation, and belong to the long suite.
SIMULATION_MODULES = ("fixed_seeds::", "regressions::", "scripted::", "linearizability::", "responses::")

# pytest's exit code if `-k` or `-m` has left no test.
NOTHING_SELECTED = 5


class Kind(enum.Enum):
    RUST = enum.auto()
    PYTEST = enum.auto()
    # Has no real clock, so it can take whatever time the other jobs leave.
    SIMULATION = enum.auto()


@dataclass(frozen=True)
class Job:
    suite: str
    name: str
    kind: Kind
    command: tuple[str, ...]
    directory: Path = TREE
    # The tools that some of its tests need.
    tools: tuple[str, ...] = ()
    # May wait for the lock of `Scene::heavy`, so it would be useless to start two.
    is_heavy: bool = False

    def __str__(self) -> str:
        return f"{self.suite} {self.name}".strip()


@dataclass(frozen=True)
class Program:
    """A test program of the workspace."""

    crate: str
    # The name of an integration test's target, or nothing for the tests within the crate.
    target: str
    path: str
    directory: Path
    main: Path


@dataclass(frozen=True)
class Build:
    programs: list[Program]
    binary: str


def build() -> Build:
    if "RUSTFLAGS" in os.environ:
        # Cargo then ignores the flags of its configuration.
        os.environ["RUSTFLAGS"] += " --cfg tokio_unstable"
    command = [*CARGO_TEST, "--no-run", "--message-format=json-render-diagnostics"]
    cargo = subprocess.run(command, cwd=TREE, stdout=subprocess.PIPE, text=True)
    if cargo.returncode:
        sys.exit("error: the tests do not compile")
    programs, binary = [], ""
    for artifact in map(json.loads, cargo.stdout.splitlines()):
        if not (path := artifact.get("executable")):
            continue
        directory, target = Path(artifact["manifest_path"]).parent, artifact["target"]
        if artifact["profile"]["test"]:
            name = target["name"] if target["kind"] == ["test"] else ""
            programs.append(Program(directory.name, name, path, directory, Path(target["src_path"])))
        elif target["name"] == "cairn":
            binary = path
    # Large programs take longest.
    programs.sort(key=lambda program: -os.path.getsize(program.path))
    return Build(programs, binary)


def named_binary() -> str | None:
    """The binary that the caller wants to test in place of this tree's."""
    named = os.environ.get("CAIRN_TEST_BIN")
    if named and not os.access(named, os.X_OK):
        sys.exit(f"error: CAIRN_TEST_BIN={named} is not executable: set it to a cairn binary, or unset it")
    return os.path.realpath(named) if named else None


def declared_tools(*files: Path) -> tuple[str, ...]:
    """The tools that these files name in `needs!(…)` or `pytest.mark.needs(…)`."""
    declarations = [found for file in files for found in re.findall(r"\bneeds!?\(([^)]*)\)", file.read_text())]
    return tuple(dict.fromkeys(name for names in declarations for name in re.findall(r'"([^"]+)"', names)))


def test_names(program: Program) -> list[str]:
    return re.findall(r"(?m)^(.*): test$", subprocess.check_output([program.path, "--list"], text=True))


def matches(name: str, texts: list[str]) -> bool:
    return not texts or any(text in name for text in texts)


def crate_jobs(built: Build, crate: str | None, texts: list[str]) -> list[Job]:
    """The test programs of one crate, or of all."""
    jobs = []
    for program in built.programs:
        if program.target != "cluster" and program.crate != "simulation" and crate in (None, program.crate):
            if texts and not any(matches(name, texts) for name in test_names(program)):
                continue
            command = (program.path, f"--test-threads={CRATE_THREADS}", *texts)
            name = f"{program.crate}/{program.target}".rstrip("/")
            jobs.append(Job("crates", name, Kind.RUST, command, program.directory))
    return jobs


def example_jobs() -> list[Job]:
    """The examples in the documentation of all crates."""
    return [Job("examples", "", Kind.RUST, (*CARGO_TEST, "--doc"))]


def cluster_jobs(built: Build, texts: list[str]) -> list[Job]:
    [program] = [program for program in built.programs if program.target == "cluster"]
    jobs = []
    for name in test_names(program):
        if matches(name, texts):
            command = (program.path, "--exact", name, "--nocapture")
            file = cluster_file(name)
            jobs.append(Job("cluster", name, Kind.RUST, command, program.directory, declared_tools(file),
                            "Scene::heavy" in file.read_text()))
    return jobs


def cluster_file(test: str) -> Path:
    """The file of the test's module, or of the nearest module around that has one."""
    module = TESTS.joinpath("cluster", *test.split("::")[:-1])
    files = (file for path in (module, *module.parents) for file in (Path(f"{path}.rs"), path / "mod.rs"))
    return next(filter(Path.exists, files))


def listed_names(file: Path) -> set[str]:
    return {line for line in file.read_text().splitlines() if line and not line.startswith("#")}


def quick_tests(cluster: list[Job]) -> set[str]:
    names = listed_names(QUICK)
    if unknown := names - {job.name for job in cluster}:
        sys.exit(f"error: {QUICK} names tests that do not exist: {', '.join(sorted(unknown))}")
    return names


def simulation_jobs(built: Build, texts: list[str]) -> list[Job]:
    """Any test of the simulation can be chosen by its name."""
    [program] = [program for program in built.programs if program.crate == "simulation"]
    return [Job("simulation", name, Kind.SIMULATION, (program.path, "--exact", name), program.directory)
            for name in test_names(program) if (matches(name, texts) if texts else name.startswith(SIMULATION_MODULES))]


def pytest_jobs(suite: str, texts: list[str], toolbox: Toolbox) -> list[Job]:
    """The files of a folder, the largest first. Tests with the mark `long` are left out."""
    selection = ("-k", " or ".join(texts)) if texts else ()
    command = ("python", "-m", "pytest", "--quiet", "-m", "not long", *selection)
    files = sorted((TESTS / suite).glob("test_*.py"), key=lambda file: -file.stat().st_size)
    files = [file for file in files if not re.search(r"(?m)^pytestmark = .*\bmark\.long\b", file.read_text())]
    if texts:
        files = files_with_tests(files, command, toolbox)
    return [Job(suite, file.name, Kind.PYTEST, (*command, str(file)), tools=("python", *declared_tools(file)))
            for file in files]


def files_with_tests(files: list[Path], command: tuple[str, ...], toolbox: Toolbox) -> list[Path]:
    """The files in which pytest selects a test, so that the tools of the others are not installed."""
    toolbox.install(["python"])
    if toolbox.lacks(["python"]):
        return files
    environment = os.environ | toolbox.environment(["python"]) | {"PYTHONDONTWRITEBYTECODE": "1"}
    listed = subprocess.run([*command, "--collect-only", *files], env=environment, capture_output=True, text=True)
    # After an error, each file's own job reports it.
    if listed.returncode not in (0, NOTHING_SELECTED):
        return files
    return [file for file in files if f"/{file.name}::" in listed.stdout]
