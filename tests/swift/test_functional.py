"""OpenStack Swift's own functional tests. CAIRN_TEST_SWIFT_ONLY selects some of them, as `-k` would.

Every test must pass, except those in `functional-known.txt`. Those must not pass, which keeps the list current.
A skipped test counts as not passing, so that a server cannot pass by hiding its capabilities.
"""

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from support import known
from support.build import TREE

KNOWN = Path(__file__).with_name("functional-known.txt")

# One account for each worker; see users.json.
ACCOUNTS = ["test", "more"]

# Longer than the slowest test takes on a busy machine.
TEST_SECONDS = 120

CONFIGURATION = """\
[func_test]
auth_uri = {url}/auth/v1.0
account = {account}
username = tester
password = testing
account2 = {account}2
username2 = tester2
password2 = testing2
username3 = tester3
password3 = testing3
account5 = {account}5
username5 = tester5
password5 = testing5
service_prefix = SERVICE
account6 = test6
username6 = root6
password6 = testing6
collate = C
insecure = no
storage_domain = example.net
"""


def configure(server, directory):
    """Creates the users, and each worker's configuration."""
    server.key(None, "root6")
    for number, account in enumerate(ACCOUNTS):
        for suffix, user in ("", "tester"), ("2", "tester2"), ("", "tester3"), ("5", "tester5"):
            server.key(account + suffix, user)
        (directory / f"gw{number}.conf").write_text(CONFIGURATION.format(url=server.url, account=account))


def run(only, directory):
    """Runs the tests, and returns their outcomes."""
    swift = Path(os.environ["CAIRN_TEST_SWIFT_SOURCE"])
    # The xdist controller also reads a configuration, while it collects the tests.
    environment = os.environ | {
        "CAIRN_TEST_FUNCTIONAL": str(directory), "TMPDIR": str(directory), "SWIFT_TEST_IN_PROCESS": "false",
        "SWIFT_TEST_CONFIG_FILE": str(directory / "gw0.conf"), "PYTHONPATH": f"{swift}{os.pathsep}{TREE}/tests",
        "PYTHONDONTWRITEBYTECODE": "1"}
    tests = sorted(f"test/functional/{name}" for name in os.listdir(swift / "test/functional")
                   if name == "tests.py" or name.startswith("test_"))
    command = [sys.executable, "-m", "pytest", "-p", "support.functional_plugin", "-p", "no:cacheprovider", "-q", "-W",
               "ignore", "--tb=short", "--no-header", "-n", str(len(ACCOUNTS)), "--dist", "loadscope",
               f"--timeout={TEST_SECONDS}", "-k", only, *tests]
    done = subprocess.run(command, cwd=swift, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace")
    # 0: all passed; 1: some failed.
    assert done.returncode in (0, 1), done.stdout[-4000:]
    return known.read_outcomes(directory, "test/functional/")


@pytest.mark.needs("swift-sources")
@pytest.mark.timeout(1100)
def test_the_functional_tests_end_as_known(server, tmp_path):
    began, only = time.monotonic(), os.environ.get("CAIRN_TEST_SWIFT_ONLY", "")
    configure(server, tmp_path)
    outcomes = run(only, tmp_path)
    if not known.compare("functional", outcomes, KNOWN, not only, time.monotonic() - began):
        pytest.fail(f"the outcomes differ from {KNOWN.name}: see the output", pytrace=False)
