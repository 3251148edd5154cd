"""Stores objects in an emulated server, and reads them back without two of its six volumes.

Usage: emulated.py COMMAND..., where the command runs cairn. `tests/aarch64 --server` calls this.
"""

import hashlib
import os
import shlex
import shutil
import sys
import tempfile
from pathlib import Path

from support.server import Server
from support.signer import Request, Response
from support.waiting import expect


def round_trip(binary: str, data: Path) -> None:
    objects = {f"/box/{size}": os.urandom(size) for size in (0, 1000, 200_000, 9_000_001)}
    with Server(binary, str(data)) as server:
        key = server.cli("key", "create", "operator")

        def send(method: str, path: str, body: bytes = b"") -> Response:
            request = Request(server.daemon.ready()["s3"], None, method, path, body)
            response = request.sign(key["access_key"], key["secret_key"]).send()
            expect(response.status == 200, f"{method} {path}: {response}")
            return response

        send("PUT", "/box")
        for path, body in objects.items():
            tag = send("PUT", path, body).headers["etag"]
            expect(tag == f'"{hashlib.md5(body).hexdigest()}"', f"{path} has a wrong entity tag")
            expect(send("GET", path).body == body, f"{path} differs")
        server.daemon.stop()
        for volume in "12":
            shutil.rmtree(data / "volumes" / volume)
        server.daemon.start(binary)
        for path, body in objects.items():
            expect(send("GET", path).body == body, f"{path} differs without two volumes")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="cairn-emulated-") as scratch:
        wrapper = Path(scratch, "cairn")
        wrapper.write_text(f'#!/bin/sh\nexec {shlex.join(sys.argv[1:])} "$@"\n')
        wrapper.chmod(0o755)
        round_trip(str(wrapper), Path(scratch, "data"))
    print("the round trip passed")
