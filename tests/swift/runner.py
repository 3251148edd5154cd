"""Runs the tests with real clients of Swift and S3 against `cairn server`.

  tests/clients/run                          everything, on a server of its own
  tests/clients/run --binary target/debug/cairn clients -k listings
  tests/clients/run swift                    two parts for Swift: clients and functional
  tests/clients/run functional --only Slo    Swift's own functional tests alone
  tests/clients/run s3 -k rclone             those of S3, which start their own servers
  tests/clients/run --full                   the load tests at full size: 5 GB, and a minute of 64 clients
  tests/clients/run --url http://127.0.0.1:8080   against a server that runs and has the users of users.json

The Swift tests share one server. It is always stopped and its data removed; its log is shown if a test fails.
"""

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
import time

from support.build import binary
from support.daemon import log_errors
from support.temporary import TemporaryServer, in_memory

HERE = os.path.dirname(os.path.abspath(__file__))

SERVER = ["--storage-domain", "example.net"]


def make_users(server):
    with open(os.path.join(HERE, "users.json")) as file:
        for user in json.load(file):
            account = ["--account", user["account"]] if user["account"] else []
            server.cairn("user", "create", *account, "--user", user["user"], "--role", user["role"], "--key",
                         user["key"])


def run(command, environment, directory):
    """Runs a part in its own process group, so that none of its processes outlives an interruption."""
    process = subprocess.Popen(command, cwd=directory, env=environment, start_new_session=True)
    try:
        return process.wait()
    except BaseException:
        os.killpg(process.pid, signal.SIGTERM)
        process.wait()
        raise


def parts(which, rest, url):
    """Returns the commands of the selected parts."""
    clients = [sys.executable, "-m", "pytest", "-q", "-n", "2", "--dist", "loadfile", "--tb=short", *(
        rest if which == "clients" and rest else ["--ignore=test_reallife.py"])]
    functional = [sys.executable, "functional", url, *(rest if which == "functional" else [])]
    life = [sys.executable, "-m", "pytest", "-q", "-s", "test_reallife.py", *(rest if which == "reallife" else [])]
    every = {"clients": clients, "functional": functional, "reallife": life}
    groups = {"all": every, "swift": ["clients", "functional"]}
    return {name: every[name] for name in groups.get(which, [which])}


def main():
    parser = argparse.ArgumentParser(prog="tests/clients/run", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", help="cairn [default: CAIRN_TEST_BIN, or cargo builds it]")
    parser.add_argument("--url", help="use this running server instead of starting one")
    parser.add_argument("--server", action="append", default=[], metavar="OPTION",
                        help="one more option for the server; may be repeated")
    parser.add_argument("--full", action="store_true", help="run the load tests (reallife, crowd) at full size")
    parser.add_argument("part", nargs="?", default="all",
                        choices=["all", "swift", "clients", "functional", "reallife", "s3"])
    arguments, rest = parser.parse_known_args()
    if arguments.full:
        os.environ.update(CAIRN_TEST_REALLIFE_GB="5", CAIRN_TEST_REALLIFE_OBJECTS="100000", CAIRN_TEST_REALLIFE_SECONDS="60",
                          CAIRN_TEST_FULL="yes")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended"))

    if arguments.url:
        if arguments.part == "s3":
            parser.error("the tests of S3 start their own servers: leave --url out")
        sys.exit(any(run_parts(parts(arguments.part, rest, arguments.url), {"CAIRN_TEST_SWIFT": arguments.url})))
    cairn = os.path.abspath(arguments.binary) if arguments.binary else binary()
    codes = [] if arguments.part == "s3" else swift(cairn, arguments, rest)
    if arguments.part in ("all", "s3"):
        chosen = rest if arguments.part == "s3" and rest else ["-n", "2", "--dist", "loadfile"]
        command = [sys.executable, "-m", "pytest", "-q", "--tb=short", *chosen]
        codes += run_parts({"s3": command}, {"CAIRN_TEST_BIN": cairn}, os.path.join(HERE, "s3"))
    sys.exit(any(codes))


def swift(cairn, arguments, rest):
    """Runs the Swift parts against one server, and returns their exit codes."""
    with TemporaryServer(cairn, SERVER + arguments.server, None if arguments.full else in_memory()) as server:
        make_users(server)
        url = server.ready["swift"]
        codes = run_parts(parts(arguments.part, rest, url),
                     {"CAIRN_TEST_SWIFT": url, "CAIRN_TEST_SERVER_PID": str(server.process.pid)})
        if server.process.poll() is not None:
            print(f"the server exited unexpectedly with code {server.process.returncode}")
            codes.append(1)
    if any(codes):
        print("warnings and errors in the server's log, and requests that it failed:")
        print(log_errors(server.final_log))
    for fault in server.faults():
        print(fault)
        codes.append(1)
    return codes


def run_parts(commands, more, directory=HERE):
    """Runs the parts one after another, and returns their exit codes."""
    codes = []
    with tempfile.TemporaryDirectory(prefix="cairn-clients-") as temporary:
        environment = dict(os.environ, PYTEST_DEBUG_TEMPROOT=temporary, **more)
        for name, command in commands.items():
            began = time.monotonic()
            codes.append(run(command, environment, directory))
            print(f"{name} {'passed' if codes[-1] == 0 else 'failed'} after {time.monotonic() - began:.0f} s",
                  flush=True)
    return codes


if __name__ == "__main__":
    main()
