"""Runs a `cairn server` for the tests, and the command line against it."""

import json
import os
import re
import select
import shutil
import subprocess
import sys
import tempfile

TREE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

# In the environment, so that a flag can replace them.
FREE_PORTS = {name: "127.0.0.1:0" for name in ("CAIRN_LISTEN", "CAIRN_SWIFT_LISTEN", "CAIRN_S3_LISTEN")}

# The maximum time for a debug build on a busy machine to start, stop, or run a command.
TIMEOUT_SECONDS = 120

# The same for one call of a command that must succeed. The default of ten seconds would make every test a timed one.
CALL_TIMEOUT = "50s"


def in_memory():
    """Returns a tmpfs directory if it has enough free space. On some disks, deleting a store takes ten seconds."""
    path = "/dev/shm"
    return path if os.access(path, os.W_OK) and shutil.disk_usage(path).free > 8 << 30 else None


class Daemon:
    """A `cairn server` in a temporary directory, with the defaults of a first start: EC42 over six volumes."""

    def __init__(self, binary, options=(), parent=None):
        self.binary, self.options, self.process = binary, list(options), None
        self.directory = tempfile.mkdtemp(prefix="cairn-clients-", dir=parent)
        self.data = os.path.join(self.directory, "data")
        self.command = ["server", "--data", self.data]
        self.environment = {key: value for key, value in os.environ.items() if not key.startswith("CAIRN_")}

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.exit_code = self.stop()
        self.final_log = self.log()
        shutil.rmtree(self.directory, ignore_errors=True)

    def start(self):
        """Returns once the server is ready. Each start uses new ports."""
        with open(os.path.join(self.directory, "log"), "ab") as log:
            self.process = subprocess.Popen(
                [self.binary, *self.command, "--json", *self.options], cwd=self.directory,
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, env=FREE_PORTS | self.environment)
        line = select.select([self.process.stdout], [], [], TIMEOUT_SECONDS)[0] and self.process.stdout.readline()
        if not line:
            raise RuntimeError(f"the server did not start:\n{self.log()[-8000:]}")
        self.ready = json.loads(line)

    def stop(self):
        """Stops the server cleanly, and returns its exit code."""
        if not self.process:
            return None
        self.process.terminate()
        try:
            self.process.wait(TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            self.process.kill()
        self.process.stdout.close()
        return self.process.wait()

    def log(self):
        with open(os.path.join(self.directory, "log"), errors="replace") as log:
            return log.read()

    def cairn(self, *arguments, code=0, input=b""):
        """Runs the command line as the first operator. Returns stdout, or stderr if the expected `code` is not 0."""
        timeout = {} if code else {"CAIRN_TIMEOUT": CALL_TIMEOUT}
        done = subprocess.run([self.binary, *map(str, arguments)], input=input, capture_output=True,
                              env=timeout | self.environment | {"CAIRN_CREDENTIALS": self.ready["credentials"]},
                              timeout=TIMEOUT_SECONDS)
        assert done.returncode == code, f"{arguments}: {done.returncode}, {done.stderr!r}\n{log_errors(self.log())}"
        return done.stderr if code else done.stdout

    def json(self, *arguments, **more):
        """The one document of a command with `--json`."""
        return json.loads(self.cairn(*arguments, "--json", **more))

    def rows(self, *arguments):
        """The documents of a listing with `--json`."""
        return [json.loads(line) for line in self.cairn(*arguments, "--json").splitlines()]

    def faults(self):
        """Returns the stopped server's panics, and its exit code if that is not 0."""
        panics = re.findall(r".*panicked.*\n?.*", self.final_log)[:20]
        return panics + ([f"the server exited with code {self.exit_code}"] if self.exit_code else [])


def log_errors(log):
    """The last warnings, errors and failed requests of a server's log."""
    return "\n".join(line for line in log.splitlines() if " INFO " not in line or " status=5" in line)[-4000:]


def binary():
    """Returns CAIRN_BIN if it is set, and otherwise builds the binary from this tree."""
    if named := os.environ.get("CAIRN_BIN"):
        return os.path.abspath(named)
    done = subprocess.run(["cargo", "build", "-p", "cairn", "--locked", "--message-format=json-render-diagnostics"],
                          cwd=TREE, stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit("cargo build failed")
    made = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
    return [one["executable"] for one in made if one.get("executable")
            and one["target"]["name"] == "cairn"][-1]
