"""A `cairn server` as a process of the tests, and the command line on its store."""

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

# The longest that a debug build on a busy machine takes to start, to stop, or to run a command.
PATIENCE_SECONDS = 120


class Daemon:
    """A `cairn server` in a directory of its own: EC42 over six volumes, as a first start makes them."""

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
        self.ended = self.stop()
        self.said = self.log()
        shutil.rmtree(self.directory, ignore_errors=True)

    def start(self):
        """Returns once it serves. Each start takes other ports."""
        with open(os.path.join(self.directory, "log"), "ab") as log:
            self.process = subprocess.Popen(
                [self.binary, *self.command, "--json", *self.options], cwd=self.directory,
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, env=FREE_PORTS | self.environment)
        line = select.select([self.process.stdout], [], [], PATIENCE_SECONDS)[0] and self.process.stdout.readline()
        if not line:
            raise RuntimeError(f"the server did not start:\n{self.log()[-8000:]}")
        self.ready = json.loads(line)

    def stop(self):
        """Ends it in order; its exit code."""
        if not self.process:
            return None
        self.process.terminate()
        try:
            self.process.wait(PATIENCE_SECONDS)
        except subprocess.TimeoutExpired:
            self.process.kill()
        self.process.stdout.close()
        return self.process.wait()

    def log(self):
        with open(os.path.join(self.directory, "log"), errors="replace") as log:
            return log.read()

    def cairn(self, *arguments, code=0, input=b""):
        """Runs the command line as the first operator; the bytes of its output, or of its error if `code` is one."""
        done = subprocess.run([self.binary, *map(str, arguments)], input=input, capture_output=True,
                              env=self.environment | {"CAIRN_CREDENTIALS": self.ready["credentials"]},
                              timeout=PATIENCE_SECONDS)
        assert done.returncode == code, (arguments, done.returncode, done.stderr)
        return done.stderr if code else done.stdout

    def json(self, *arguments, **more):
        """The one document of a command with `--json`."""
        return json.loads(self.cairn(*arguments, "--json", **more))

    def rows(self, *arguments):
        """The documents of a listing with `--json`."""
        return [json.loads(line) for line in self.cairn(*arguments, "--json").splitlines()]

    def faults(self):
        """After its end: its panics, and an exit code other than 0."""
        panics = re.findall(r".*panicked.*\n?.*", self.said)[:20]
        return panics + ([f"the server did not stop as asked: {self.ended}"] if self.ended else [])


def troubles(log):
    """The last warnings, errors and failed requests of a server's log."""
    return "\n".join(line for line in log.splitlines() if " INFO " not in line or " status=5" in line)[-4000:]


def binary():
    """The binary that CAIRN_BIN names, or else the one that `cargo build` makes of this tree."""
    if named := os.environ.get("CAIRN_BIN"):
        return os.path.abspath(named)
    done = subprocess.run(["cargo", "build", "-p", "cairn", "--locked", "--message-format=json-render-diagnostics"],
                          cwd=TREE, stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit("cargo build failed")
    made = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
    return [one["executable"] for one in made if one.get("executable")
            and one["target"]["name"] == "cairn"][-1]
