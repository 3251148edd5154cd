"""The suites that are too long for CI. Each is a few commands, run one after the other against a release build."""

import contextlib
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import IO

from runner import machine
from runner.installing import TESTS, TREE
from runner.jobs import TARGET, declared_tools, named_binary
from runner.tools import KUBERNETES_VERSIONS, Environment, Toolbox

LOGS = TARGET / "long"


def cargo(*arguments: str | Path) -> None:
    if subprocess.run(["cargo", *arguments], cwd=TREE).returncode:
        sys.exit("error: the build has failed")


def release_binary() -> Environment:
    named = named_binary()
    if not named:
        cargo("build", "--release", "--locked", "--package", "cairn")
    return {"CAIRN_TEST_BIN": named or os.path.realpath(TARGET / "release/cairn")}


def binary_if_named() -> Environment:
    return {"CAIRN_TEST_BIN": named_binary() or ""}


def static_binary() -> Environment:
    named = os.environ.get("CAIRN_TEST_STATIC_BIN")
    if not named:
        cargo("rustc", "--release", "--locked", "--package", "cairn", "--bin", "cairn",
              "--", "-Ctarget-feature=+crt-static")
        # The next release build replaces release/cairn with a dynamic binary.
        named = str(shutil.copy(TARGET / "release/cairn", TARGET / "cairn-static"))
    return {"CAIRN_TEST_STATIC_BIN": os.path.realpath(named, strict=True)}


def binary_and_checker() -> Environment:
    manifest = TESTS / "faults/network/checker/Cargo.toml"
    cargo("build", "--release", "--locked", "--quiet", "--manifest-path", manifest, "--target-dir", TARGET / "checker")
    return release_binary() | {"CAIRN_TEST_CHECKER": str(TARGET / "checker/release/checker")}


def binary_and_libraries() -> Environment:
    """A program of the Rust library, and the wheel of the Python module, unless the caller names them."""
    example = os.environ.get("CAIRN_TEST_EXAMPLE")
    if not example:
        cargo("build", "--release", "--locked", "--package", "cairn-client", "--example", "files")
        example = str(TARGET / "release/examples/files")
    wheel = os.environ.get("CAIRN_TEST_WHEEL")
    if not wheel:
        wheels = TARGET / "wheels"
        shutil.rmtree(wheels, ignore_errors=True)
        maturin = ["maturin", "build", "--quiet", "--release", "--manifest-path", "crates/python/Cargo.toml"]
        toolbox = Toolbox()
        toolbox.install(["python"])
        environment = os.environ | toolbox.environment(["python"])
        if subprocess.run([*maturin, "--out", str(wheels)], cwd=TREE, env=environment).returncode:
            sys.exit("error: the build has failed")
        [wheel] = map(str, wheels.iterdir())
    libraries = {"CAIRN_TEST_EXAMPLE": os.path.realpath(example), "CAIRN_TEST_WHEEL": os.path.realpath(wheel)}
    return release_binary() | libraries


@dataclass(frozen=True)
class Step:
    """A command that runs in tests/. The caller's arguments are appended."""

    command: str
    # The suite is skipped if one of these is missing.
    tools: str = "python"
    build: Callable[[], Environment] = release_binary
    variables: Environment = field(default_factory=dict)
    # Without one of these, the suite does less.
    optional_tools: str = ""
    inherits_environment: bool = True
    # For the suites that start many stores, or measure one.
    in_memory: bool = False

    def required_tools(self) -> list[str]:
        return self.tools.split()

    def all_tools(self) -> list[str]:
        return self.required_tools() + self.optional_tools.split()


def pytest(paths: str, options: str = "", tools: str = "python", build: Callable[[], Environment] = release_binary,
           variables: Environment | None = None, in_memory: bool = False) -> Step:
    """Runs the tests in `paths`, unless the caller names files."""
    places = [TESTS / path for path in paths.split()]
    files = [file for place in places for file in (sorted(place.glob("*.py")) if place.is_dir() else [place])]
    return Step(f"python -m pytest -o 'testpaths={paths}' {options}", tools, build, variables or {},
                optional_tools=" ".join(declared_tools(*filter(Path.is_file, files))), in_memory=in_memory)


# For the scripts that need only the standard library.
PYTHON = shlex.quote(sys.executable)

# PYTHONUNBUFFERED keeps the logs current. No SDK may ask a cloud's metadata service for credentials.
COMMON = {"PYTHONDONTWRITEBYTECODE": "1", "PYTHONUNBUFFERED": "1", "AWS_EC2_METADATA_DISABLED": "true"}
FULL_SIZE = {"CAIRN_TEST_FULL": "yes"}
# The suite has a network of its own, so its tests may reach other addresses than the loopback ones.
OWN_NETWORK = {"CAIRN_TEST_OWN_NETWORK": "yes"}

# What support/image.py needs to build an image.
IMAGE_TOOLS = "podman binutils dpkg"


def full_size(files: str) -> list[Step]:
    return [pytest(files, "-s --timeout=1800", variables=FULL_SIZE, in_memory=True)]


def kubernetes(version: str) -> Step:
    """In a new network namespace every port is free, and no packet can leave.

    The empty environment hides the caller's clusters and proxies.
    """
    step = pytest("packaging/kubernetes", "-p no:logging -s --timeout=0",
                  f"python {IMAGE_TOOLS} namespaces openssl kubernetes-{version}", static_binary,
                  OWN_NETWORK | {"CAIRN_TEST_LOGS": str(LOGS / "kubernetes" / version)})
    return replace(step, command=f"unshare --net {step.command}", inherits_environment=False)


SUITES = {
    "slow": [Step("./run --slow", "", binary_if_named)],
    "rustdoc": [Step("cargo doc --config cargo-config.toml --locked --workspace --no-deps --document-private-items", "",
                     dict, {"RUSTDOCFLAGS": "-D warnings", "CARGO_TARGET_DIR": str(TARGET)})],
    "simulation": [Step("./simulate --tests", "", dict)],
    "chaos": [Step(f"{PYTHON} faults/chaos/main.py", "", optional_tools="mounts namespaces")],
    "endurance": [Step(f"{PYTHON} faults/endurance/main.py", "mounts fuse", optional_tools="haproxy")],
    "endurance-cluster": [Step(f"{PYTHON} faults/endurance/main.py --shape cluster", "mounts fuse haproxy")],
    "network": [pytest("faults/network", "--timeout=600", "python root namespaces haproxy nft", binary_and_checker,
                       OWN_NETWORK)],
    "capture": [pytest("faults/capture", "--timeout=1800", "python git root namespaces tcpdump", binary_and_libraries,
                       OWN_NETWORK, in_memory=True)],
    "incidents": [pytest("faults/incidents", "-s --timeout=1800")],
    "rolling": [Step("python released/rolling.py", "python git", optional_tools="namespaces")],
    "sets": [pytest("faults/sets", "-rfEsP --timeout=600 -o timeout_func_only=true")],
    "growth": [Step("python released/reencoding.py growth")],
    "load": [pytest("swift/test_reallife.py", "-s", variables=FULL_SIZE)],
    "crowd": full_size("rights/test_crowds.py rights/test_growth.py"),
    "memory": [Step("python faults/memory/main.py", "python root curl")],
    "activity": full_size("operating/test_activity_bounds.py operating/test_trace.py"),
    "alerts": full_size("operating/test_alerts.py"),
    "life": full_size("operating/test_server_life.py"),
    "steps": full_size("operating/test_steps.py operating/test_early_findings.py"),
    "space": full_size("operating/test_space.py"),
    "api": [Step(f"{PYTHON} released/api.py", "git", dict)],
    "admin-api": [pytest("admin-api", "-s --timeout=1800", "python-admin-api", in_memory=True)],
    "s3-tests": [Step("python s3/ceph/ceph_tests.py", "python git openssl", in_memory=True)],
    "identity": [pytest("identity", "", "python identity minio mc aws chromium openssl", in_memory=True)],
    "sites": [pytest("sites", "--timeout=1800", "python git", variables=FULL_SIZE, in_memory=True)],
    "import": [pytest("import", "--timeout=1800", "python-import minio mc openssl", in_memory=True)],
    "browser": [pytest("console/browser", "--timeout=900", "python chromium fonts")],
    "python": [Step("python/run", optional_tools="mounts exfat")],
    "object-store": [Step("cargo test --locked --manifest-path ../crates/object-store/Cargo.toml", "curl",
                          variables={"CARGO_TARGET_DIR": str(TARGET / "object-store")})],
    "publishing": [Step(f"{PYTHON} packaging/publishing.py", "git")],
    "buckets": [Step("python buckets/main.py", "python-buckets minio")],
    "containers": [pytest("packaging/containers", "--timeout=0 -o tmp_path_retention_policy=none",
                          f"python {IMAGE_TOOLS} compose minio mc haproxy mmdebstrap strace systemd", static_binary,
                          OWN_NETWORK)],
    "kubernetes": [kubernetes(version) for version in KUBERNETES_VERSIONS],
    "image": [Step(f"{PYTHON} packaging/image_from_source.py", IMAGE_TOOLS, dict)],
    "aarch64": [Step("./aarch64", "aarch64", dict)],
    "aarch64-server": [Step("./aarch64 --server", "aarch64 binutils dpkg", dict)],
    "fuzz": [Step("fuzz/run", "c++", dict)],
}

# What runs if no suite is named. The fuzzer alone takes hours.
USUAL_SUITES = [name for name in SUITES if name != "fuzz"]


def succeeds(command: list[str], environment: Environment, log: IO[bytes] | None) -> bool:
    """If the runner is interrupted, the command's processes get one Ctrl-C, and the time to clean up."""
    def obey_interruption() -> None:
        # A shell makes the jobs in its background ignore this signal.
        signal.signal(signal.SIGINT, signal.SIG_DFL)

    with subprocess.Popen(command, cwd=TESTS, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                          process_group=0, preexec_fn=obey_interruption) as process:
        try:
            return process.wait() == 0
        finally:
            if process.returncode is None:
                os.killpg(process.pid, signal.SIGINT)


def run_step(step: Step, arguments: list[str], toolbox: Toolbox, log: IO[bytes] | None) -> bool:
    built = {} if {"-h", "--help"} & set(arguments) else step.build()
    inherited = dict(os.environ) if step.inherits_environment else {}
    environment = inherited | COMMON | built | step.variables | toolbox.environment(step.all_tools())
    parent = None
    if step.in_memory:
        parent = environment["TMPDIR"] = machine.scratch_parent(free_gib=8)
    directory, keeps_files = Path(tempfile.mkdtemp(prefix="cairn-", dir=parent)), False
    try:
        # Some tests run a program as another user.
        directory.chmod(0o755)
        environment["PYTEST_DEBUG_TEMPROOT"] = str(directory)
        has_passed = succeeds([*shlex.split(step.command), *arguments], environment, log)
        keeps_files = not has_passed and any(directory.glob("*/pytest-0/*"))
        return has_passed
    finally:
        if keeps_files:
            print(f"the files of the failed tests are in {directory}", flush=True)
        else:
            shutil.rmtree(directory, ignore_errors=True)


def run(names: list[str], arguments: list[str], toolbox: Toolbox) -> bool:
    """Shows the output of a single suite. That of several is kept in files. Returns whether none has failed."""
    passed, failed, skipped = 0, 0, 0
    LOGS.mkdir(parents=True, exist_ok=True)
    for name in names:
        began, path = time.monotonic(), LOGS / f"{name}.log"
        if reason := toolbox.lacks(tool for step in SUITES[name] for tool in step.required_tools()):
            print(f"skipped {name} for lack of {reason}", flush=True)
            skipped += 1
            continue
        print(f"running {name}" + (f", with its output in {path}" if len(names) > 1 else ""), flush=True)
        with path.open("wb") if len(names) > 1 else contextlib.nullcontext() as log:
            has_passed = all([run_step(step, arguments, toolbox, log) for step in SUITES[name]])
        print(f"{'ok' if has_passed else 'FAILED':7} {name} after {time.monotonic() - began:.0f} s", flush=True)
        for tool in dict.fromkeys(tool for step in SUITES[name] for tool in step.all_tools()):
            if tool in toolbox.missing:
                print(f"{name} has skipped what needs {tool}: {toolbox.missing[tool]}", flush=True)
        passed, failed = passed + has_passed, failed + (not has_passed)
    print(f"{passed} passed, {failed} failed, {skipped} skipped")
    return passed > 0 and not failed
