"""Runs archived servers at their original ports, by which peers and remotes know them."""

import contextlib
import fcntl
import json
import os
import socket
import struct
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from store import Answers, pack

from support.daemon import Daemon, log_errors
from support.waiting import Failed

# From netdevice(7).
SIOCSIFFLAGS = 0x8914
IFF_UP = 1


def enter_own_network() -> None:
    """Restarts the script in new namespaces. There the ports of an archive are free, and disks can be mounted."""
    if "CAIRN_TEST_OWN_NETWORK" not in os.environ:
        unshare = ["unshare", "--net", "--mount", *(["--map-root-user"] if os.geteuid() else [])]
        os.execvpe("unshare", [*unshare, sys.executable, "-B", *sys.argv], os.environ | {"CAIRN_TEST_OWN_NETWORK": "1"})
    with socket.socket() as handle:
        fcntl.ioctl(handle, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))


@contextlib.contextmanager
def killed_afterwards(daemon: Daemon) -> Iterator[Daemon]:
    try:
        yield daemon
    except Exception:
        print(f"--- {daemon.name}\n{log_errors(daemon.log())}", file=sys.stderr)
        raise
    finally:
        daemon.kill()


def pack_servers(archive: str, directory: str, answers: Answers) -> None:
    """Leaves out the daemons' output."""
    for output in [*Path(directory).glob("*.log"), *Path(directory).glob("*.out")]:
        output.unlink()
    file = Path(directory).with_name("answers.json")
    file.write_text(json.dumps(answers, indent=1, sort_keys=True))
    pack(archive, directory, file)


def main(usage: str | None, **verbs: Callable[..., None]) -> None:
    if len(sys.argv) < 4 or sys.argv[1] not in verbs:
        sys.exit(usage)
    enter_own_network()
    try:
        verbs[sys.argv[1]](*map(os.path.abspath, sys.argv[2:]))
    except Failed as failure:
        sys.exit(str(failure))
