"""The suites that are too long for CI. Each is a few commands, run one after the other against a release build."""

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO

from runner.installing import TESTS, TREE
from runner.jobs import TARGET, declared_tools
from runner.tools import Environment, Toolbox

LOGS = TARGET / "long"


def cargo(*arguments: str | Path) -> None:
    if subprocess.run(["cargo", *arguments], cwd=TREE).returncode:
        sys.exit("error: the build has failed")


def release_binary() -> Environment:
    named = os.environ.get("CAIRN_TEST_BIN")
    if not named:
        cargo("build", "--release", "--locked", "--package", "cairn")
    elif not os.access(named, os.X_OK):
        sys.exit(f"error: CAIRN_TEST_BIN={named} is not executable: set it to a cairn binary, or unset it")
    return {"CAIRN_TEST_BIN": os.path.realpath(named or TARGET / "release/cairn")}


def static_binary() -> Environment:
    named = os.environ.get("CAIRN_TEST_STATIC_BIN")
    if not named:
        cargo("rustc", "--release", "--locked", "--package", "cairn", "--bin", "cairn", "--", "-Ctarget-feature=+crt-static")
        # The next release build replaces release/cairn with a dynamic binary.
        named = str(shutil.copy(TARGET / "release/cairn", TARGET / "cairn-static"))
    return {"CAIRN_TEST_STATIC_BIN": os.path.realpath(named, strict=True)}


def binary_and_checker() -> Environment:
    manifest = TESTS / "faults/network/checker/Cargo.toml"
    cargo("build", "--release", "--locked", "--quiet", "--manifest-path", manifest, "--target-dir", TARGET / "checker")
    return release_binary() | {"CAIRN_TEST_CHECKER": str(TARGET / "checker/release/checker")}


@dataclass(frozen=True)
class Step:
    """A command that runs in tests/. The caller's arguments are appended."""

    command: str
    tools: str = "python"
    build: Callable[[], Environment] = release_binary
    variables: Environment = field(default_factory=dict)

    def required_tools(self) -> list[str]:
        return self.tools.split()

    def all_tools(self) -> list[str]:
        """With those that single tests need."""
        paths = [TESTS / word for word in self.command.split() if "pytest" in self.command]
        files = [file for path in paths for file in (path.glob("test_*.py") if path.is_dir() else [path])]
        return [*self.required_tools(), *declared_tools(*filter(Path.is_file, files))]


PYTEST = "python -m pytest"
FULL_SIZE = {"CAIRN_TEST_FULL": "yes"}
# In a new network namespace every port is free, and no packet can leave.
OWN_NETWORK = {"CAIRN_TEST_OWN_NETWORK": "yes"}


def full_size(files: str) -> list[Step]:
    return [Step(f"{PYTEST} -s {files}", variables=FULL_SIZE)]


def kubernetes(version: str) -> Step:
    variables = OWN_NETWORK | {"CAIRN_TEST_LOGS": str(LOGS / "kubernetes" / version)}
    return Step(f"unshare --net {PYTEST} -p no:logging -s --timeout=0 packaging/kubernetes",
                f"python podman namespaces kubernetes-{version}", static_binary, variables)


SUITES = {
    "simulation": [Step("./simulate --tests", "", dict)],
    "chaos": [Step("python3 faults/chaos/main.py", "mounts namespaces")],
    "endurance": [Step("python3 -u faults/endurance/main.py", "mounts fuse")],
    "endurance-cluster": [Step("python3 -u faults/endurance/main.py --shape cluster", "mounts fuse haproxy")],
    "network": [Step(f"unshare --net --mount {PYTEST} --timeout=600 faults/network",
                     "python root namespaces haproxy nft", binary_and_checker, OWN_NETWORK)],
    "rolling": [Step("python released/rolling.py", "python git")],
    "sets": [Step(f"{PYTEST} -rP --timeout=600 -o timeout_func_only=true faults/sets", "python git")],
    "growth": [Step("python released/reencoding.py growth")],
    "load": full_size("swift/test_reallife.py"),
    "crowd": full_size("rights/test_crowds.py rights/test_growth.py"),
    "activity": full_size("operating/test_activity_bounds.py operating/test_trace.py"),
    "space": full_size("operating/test_space.py"),
    "api": [Step("python3 released/api.py", "git", dict)],
    "s3-tests": [Step("python s3/ceph/ceph_tests.py", "python git openssl")],
    "identity": [Step(f"{PYTEST} identity", "python identity minio mc aws chromium openssl")],
    "sites": [Step(f"{PYTEST} --timeout=1800 sites", "python git", variables=FULL_SIZE)],
    "import": [Step(f"{PYTEST} --timeout=1800 import", "python-import minio mc openssl")],
    "browser": [Step(f"{PYTEST} console/browser", "python chromium fonts")],
    "python": [Step("python/run")],
    "buckets": [Step("python buckets/main.py", "python-buckets minio")],
    "containers": [Step(f"{PYTEST} --timeout=0 packaging/containers",
                        "python podman compose minio mc haproxy mmdebstrap strace systemd", static_binary, OWN_NETWORK)],
    "kubernetes": [kubernetes("1.29"), kubernetes("1.34")],
    "image": [Step("python3 packaging/image_from_source.py", "podman", dict)],
    "aarch64": [Step("./aarch64", "", dict), Step("./aarch64 --server", "", dict)],
}


def run_suite(name: str, arguments: list[str], toolbox: Toolbox, log: IO[bytes] | None) -> bool:
    has_passed = True
    for step in SUITES[name]:
        variables = step.build() | step.variables | toolbox.environment(step.all_tools())
        with tempfile.TemporaryDirectory(prefix="cairn-", ignore_cleanup_errors=True) as directory:
            os.chmod(directory, 0o755)
            variables |= {"PYTEST_DEBUG_TEMPROOT": directory, "PYTHONDONTWRITEBYTECODE": "1"}
            with subprocess.Popen([*step.command.split(), *arguments], cwd=TESTS, env=os.environ | variables,
                                  stdin=subprocess.DEVNULL, stdout=log, stderr=log) as process:
                try:
                    has_passed &= process.wait() == 0
                finally:
                    process.terminate()
    return has_passed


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
            has_passed = run_suite(name, arguments, toolbox, log)
        print(f"{'ok' if has_passed else 'FAILED':7} {name} after {time.monotonic() - began:.0f} s", flush=True)
        passed, failed = passed + has_passed, failed + (not has_passed)
    print(f"{passed} passed, {failed} failed, {skipped} skipped")
    return passed > 0 and not failed
