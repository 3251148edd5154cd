"""Records the packets between the hosts of a `Bridge`."""

import contextlib
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

from support.waiting import expect

# S3 is plain HTTP until an operator adds a certificate. Its clients are no part of the cluster.
S3_PORT = 9000


@contextlib.contextmanager
def recording(file: Path) -> Iterator[None]:
    """Writes all packets of a `with` block to the file, and fails if it has missed any."""
    command = ["tcpdump", "-i", "hub", "-Z", "root", "-B", "262144", "--immediate-mode", "-w", str(file),
               f"not tcp port {S3_PORT}"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as tcpdump:
        try:
            assert tcpdump.stderr
            expect("listening on" in (line := tcpdump.stderr.readline()), line)
            yield
        finally:
            tcpdump.terminate()
        totals = tcpdump.stderr.read()
    expect(re.search(r"^0 packets dropped by kernel", totals, re.MULTILINE), totals)


def found_in(file: Path, values: dict[str, bytes]) -> list[str]:
    """The names of the values that a recording has in clear."""
    packets = file.read_bytes()
    return [name for name, value in values.items() if value in packets]
