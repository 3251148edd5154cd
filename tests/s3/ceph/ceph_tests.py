"""Runs ceph/s3-tests against a `cairn server` of their own.

  tests/run --long s3-tests                     all selections
  tests/run --long s3-tests main                those that are in no other selection
  tests/run --long s3-tests main -k multipart   some of them
  tests/run --long s3-tests encryption          the tests of SSE-C, SSE-S3 and SSE-KMS, over TLS
  tests/run --long s3-tests lifecycle           those of lifecycle passes, with days of some seconds
  tests/run --long s3-tests transition          those of lifecycle transitions, with three storage classes, over TLS
  tests/run --long s3-tests iam                 those of the IAM API and of identity policies
  tests/run --long s3-tests sts                 those of temporary keys

Every test must pass, except those in known-SELECTION.txt, and those must not. CAIRN_TEST_BIN names the binary.
S3_TESTS names a clone of ceph/s3-tests, or the commit is fetched. Concurrent runs are safe.
"""

import argparse
import configparser
import contextlib
import fcntl
import importlib
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from support import known
from support.build import TREE
from support.daemon import log_errors
from support.signer import REGION
from support.store import Store

HERE = Path(__file__).resolve().parent

ORIGIN, COMMIT = "https://github.com/ceph/s3-tests", "8f0ae7b404a3a2fcf7038bf1e6bf29544fe9b6a3"

# Marks that the selections of S3 leave out: other services of AWS, extensions of Ceph's gateway and tests that it fails
# itself, signatures of version 2 in headers, and access logs.
LEFT_OUT = " or ".join("""
    auth_aws2 cloud_transition cloud_restore target_by_bucket iam_account iam_cross_account iam_role iam_tenant iam_user
    group group_policy role_policy session_policy user_policy abac_test webidentity_test test_of_sts sns s3select
    storage_class appendobject bucket_logging bucket_logging_cleanup fails_without_logging_rollover fails_on_rgw
    s3website_routing_rules s3website_redirect_location""".split())
ENCRYPTION = "encryption or sse_s3 or bucket_encryption"
SELECTIONS = {"main": f"not ({ENCRYPTION} or lifecycle_expiration or lifecycle_transition)",
              "encryption": f"({ENCRYPTION}) and not lifecycle_transition",
              "lifecycle": "lifecycle_expiration and not lifecycle_transition", "transition": "lifecycle_transition"}

# The selections that run a whole file.
FILES = {"iam": "test_iam.py", "sts": "test_sts.py"}

# The module with a selection's own set-up. It may define:
#   server_options(directory)    a context manager around the server's life, which yields more options for it
#   configure(store, settings)   changes the tests' configuration
#   PLUGINS                      more plug-ins of pytest
SET_UPS = {"iam": "ceph_iam", "sts": "ceph_sts", "encryption": "ceph_encryption", "transition": "ceph_encryption"}

# The storage classes besides STANDARD. The tests move objects in every direction, which AWS's names would not allow.
CLASSES = "EC22, TWOCOPIES"

DAY_SECONDS = 10

# Longer than the longest test takes on a busy machine.
TEST_SECONDS = 300

# The account behind each section of their configuration.
ACCOUNTS = {"s3 main": "main", "s3 alt": "alt", "s3 tenant": "tenant", "iam": "main", "iam root": "main",
            "iam alt root": "alt"}


def source():
    """The directory with the tests, unpacked at the first run."""
    directory = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "cairn-tests", f"s3-tests-{COMMIT[:7]}")
    directory.mkdir(parents=True, exist_ok=True)
    with open(directory / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "complete").exists():
            git = ["git", "-C", os.environ.get("S3_TESTS", directory)]
            if "S3_TESTS" not in os.environ:
                subprocess.run([*git, "init", "--quiet"], check=True)
                if subprocess.run([*git, "fetch", "--quiet", "--depth=1", ORIGIN, COMMIT]).returncode:
                    sys.exit(f"cannot fetch {ORIGIN}: name a clone of it with S3_TESTS=DIRECTORY")
            archive = subprocess.check_output([*git, "archive", COMMIT])
            subprocess.run(["tar", "-x", "-C", directory], input=archive, check=True)
            (directory / "complete").touch()
    return directory


def configure(store, selection, set_up):
    """Creates the users, and returns the path of the tests' configuration."""
    settings = configparser.RawConfigParser({"host": "127.0.0.1", "port": store.port, "ssl_verify": False,
                                             "is_secure": bool(store.certificate)})
    settings["fixtures"] = {"bucket prefix": "t-{random}-"}
    for section, account in ACCOUNTS.items():
        user = store.user(f"{account}:admin")
        settings[section] = {"display_name": account, "user_id": account, "email": f"{account}@example.com",
                             "access_key": user.access_key, "secret_key": user.secret_key, "tenant": "",
                             "api_name": REGION, "lc_debug_interval": DAY_SECONDS}
    if selection == "transition":
        settings["s3 main"]["storage_classes"] = CLASSES
    # Two tests name this account in a policy, and a principal must exist.
    store.user("s3tenant1:admin")
    if hasattr(set_up, "configure"):
        set_up.configure(store, settings)
    path = os.path.join(store.directory, "s3-tests.conf")
    with open(path, "w") as file:
        settings.write(file)
    return path


def run(store, selection, set_up, only):
    """Runs the tests, and returns their outcomes."""
    environment = dict(os.environ, S3TEST_CONF=configure(store, selection, set_up), S3_USE_SIGV4="1",
                       CAIRN_TEST_FUNCTIONAL=store.directory, PYTHONPATH=f"{TREE}/tests{os.pathsep}{HERE}")
    # Some tests of forms verify the server's certificate in spite of `ssl_verify`.
    environment["CAIRN_TEST_AUTHORITY"] = store.certificate or ""
    command = [sys.executable, "-m", "pytest", "-p", "support.loopback", "-p", "support.functional_plugin",
               "-p", "no:cacheprovider", "-q", "-W", "ignore", "--tb=short", "--no-summary",
               f"--timeout={TEST_SECONDS}", "-k", only]
    for plugin in getattr(set_up, "PLUGINS", []):
        command += ["-p", plugin]
    if selection in FILES:
        command.append(f"s3tests/functional/{FILES[selection]}")
    else:
        command += ["-m", f"({SELECTIONS[selection]}) and not ({LEFT_OUT})",
                    "s3tests/functional/test_s3.py", "s3tests/functional/test_headers.py"]
    code = subprocess.run(command, cwd=source(), env=environment, stdin=subprocess.DEVNULL).returncode
    # 0: all passed; 1: some failed; 5: none was selected.
    if code not in (0, 1, 5):
        sys.exit(f"pytest ended with {code}")
    return known.read_outcomes(store.directory, "s3tests/functional/")


def check(selection, arguments):
    """Runs a selection on a new server. Returns whether all went as known, or None if `-k` has left no test."""
    began = time.monotonic()
    # Some tests wait two days for a rule of one. Rounding up to midnight can take all of that, so days are shorter.
    options = ["--lifecycle-day", f"{DAY_SECONDS - 1}s"] if selection in ("lifecycle", "transition") else []
    # The suite publishes by ACLs, and expects a new bucket to have no public access block.
    options.append("--allow-public-acls")
    set_up = importlib.import_module(SET_UPS[selection]) if selection in SET_UPS else None
    with contextlib.ExitStack() as stack:
        if hasattr(set_up, "server_options"):
            scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="cairn-s3-tests-")))
            options += stack.enter_context(set_up.server_options(scratch))
        store = stack.enter_context(Store(*options, tls=selection in ("encryption", "transition")))
        outcomes = run(store, selection, set_up, arguments.only)
    if arguments.outcomes:
        known.write_outcomes(outcomes, arguments.outcomes)
    if arguments.log:
        arguments.log.write_text(store.final_log)
    print(log_errors(store.final_log), *store.faults(), sep="\n")
    if arguments.only and not outcomes and not store.faults():
        return None
    listed = HERE / f"known-{selection}.txt"
    as_known = known.compare(f"s3-tests {selection}", outcomes, listed, not arguments.only, time.monotonic() - began)
    return as_known and not store.faults()


def main():
    selections = [*SELECTIONS, *FILES]
    parser = argparse.ArgumentParser(prog="tests/run --long s3-tests", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("selection", nargs="?", choices=selections)
    parser.add_argument("-k", dest="only", default="", metavar="EXPRESSION", help="only these tests, as for pytest")
    parser.add_argument("--outcomes", metavar="FILE", type=Path, help="write a line for each test")
    parser.add_argument("--log", metavar="FILE", type=Path, help="keep the server's log")
    arguments = parser.parse_args()
    if (arguments.outcomes or arguments.log) and not arguments.selection:
        parser.error("--outcomes and --log need a selection")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended"))
    sys.stdout.reconfigure(line_buffering=True)

    results = {one: check(one, arguments) for one in ([arguments.selection] if arguments.selection else selections)}
    if failed := [selection for selection, has_passed in results.items() if has_passed is False]:
        sys.exit(f"not as known: {', '.join(failed)}")
    if not any(results.values()):
        sys.exit(f"no test matches {arguments.only}")


if __name__ == "__main__":
    main()
