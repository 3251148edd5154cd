"""Runs `cairn trace` beside a test."""

import contextlib
import json
import subprocess
from pathlib import Path

from support.data import unique
from support.waiting import eventually, wait_until


class Trace:
    """A `cairn trace --json` that writes to files."""

    def __init__(self, store, credentials, flags):
        self.output = Path(store.directory, unique("trace"))
        self.notes = self.output.with_suffix(".notes")
        with self.output.open("w") as output, self.notes.open("w") as notes:
            self.process = subprocess.Popen([store.binary, "trace", "--json", "--credentials", credentials, *flags],
                                            stdout=output, stderr=notes, env=store.environment)

    def wait_for_note(self, field):
        def has_note():
            notes = self.notes.read_text()
            assert not self.process.poll(), notes
            return f'"{field}"' in notes

        wait_until(f"the trace reports {field}", has_note)

    def records_until(self, name):
        """All records, once the object `name` has one."""
        def read():
            records = [json.loads(line) for line in self.output.read_text().split("\n")[:-1]]
            assert any(record["object"] == name for record in records), (records, self.notes.read_text())
            return records

        return eventually(read)


@contextlib.contextmanager
def tracing(store, *flags, credentials=None):
    trace = Trace(store, credentials or store.ready["credentials"], flags)
    try:
        trace.wait_for_note("started")
        yield trace
    finally:
        trace.process.kill()
        trace.process.wait()
