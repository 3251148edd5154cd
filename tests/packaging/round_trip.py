"""Stores objects with the files of a release, and reads them back.

  round_trip.py FILE...               Debian packages, archives, images and wheels for this machine's architecture
  round_trip.py --command COMMAND...  a command that runs cairn, such as an emulator with a binary

Wheels are installed together, and use the server of a package or an archive. Images need root and Podman.
"""

import functools
import hashlib
import json
import os
import secrets
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from support import image, waiting
from support.daemon import ENVIRONMENT
from support.server import Server
from support.signer import Request, Response
from support.waiting import expect, wait_until

# Empty, inline, in chunks, and in several stripes.
SIZES = (0, 1000, 200_000, 9_000_001)

# What each wheel does with `data`, by the name of its package.
PROGRAMS = {
    "cairn_store": """
import cairn
box = cairn.Client(account="wheels").container("native")
box.create()
box.put("object", data)
read = box.read("object")
""",
    "oio": """
import oio
api = oio.ObjectStorageApi("NS")
api.container_create("wheels", "oio")
api.object_create("wheels", "oio", obj_name="object", data=data)
read = b"".join(api.object_fetch("wheels", "oio", "object")[1])
""",
}


class Bucket:
    """A bucket of random objects. `key` is the document of `cairn key create`."""

    def __init__(self, url: str, key: dict[str, str]) -> None:
        self.url, self.key = url, key
        self.objects = {f"/box/{size}": os.urandom(size) for size in SIZES}

    def send(self, method: str, path: str, body: bytes = b"") -> Response:
        request = Request(self.url, None, method, path, body)
        response = request.sign(self.key["access_key"], self.key["secret_key"]).send()
        expect(response.status == 200, f"{method} {path}: {response}")
        return response

    def store(self) -> None:
        self.send("PUT", "/box")
        for path, body in self.objects.items():
            tag = self.send("PUT", path, body).headers["etag"]
            expect(tag == f'"{hashlib.md5(body).hexdigest()}"', f"{path} has a wrong entity tag")

    def verify(self) -> None:
        for path, body in self.objects.items():
            expect(self.send("GET", path).body == body, f"{path} differs")


def try_binary(binary: Path, scratch: Path) -> None:
    """Also reads without two of the six volumes, so that this processor's kernels must decode."""
    data = scratch / "data"
    with Server(str(binary), str(data)) as server:
        bucket = Bucket(server.daemon.ready()["s3"], server.cli("key", "create", "operator"))
        bucket.store()
        bucket.verify()
        server.daemon.stop()
        for volume in "12":
            shutil.rmtree(data / "volumes" / volume)
        server.daemon.start(str(binary))
        bucket.url = server.daemon.ready()["s3"]
        bucket.verify()


def try_command(command: list[str], scratch: Path) -> None:
    wrapper = scratch / "cairn"
    wrapper.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    wrapper.chmod(0o755)
    try_binary(wrapper, scratch)


def try_image(tag: str) -> None:
    """Runs the image's default command, and waits for its own health check."""
    # As MinIO does, the compatibility image starts only with a key.
    key = ["--env=MINIO_ROOT_USER=root", f"--env=MINIO_ROOT_PASSWORD={secrets.token_hex(20)}"]
    container = image.podman("run", "--detach", "--publish=127.0.0.1::9000", *(key if "compat" in tag else []), tag)

    def is_healthy() -> bool:
        is_running = image.podman("inspect", "--format={{.State.Running}}", container) == "true"
        expect(is_running, f"the container of {tag} has ended")
        return image.run("podman", "healthcheck", "run", container, check=False).returncode == 0

    try:
        wait_until(f"the container of {tag} is healthy", is_healthy, pause=0.5)
        created = image.podman("exec", container, "cairn", "key", "create", "operator", "--json")
        bucket = Bucket(f"http://{image.podman('port', container, '9000')}", json.loads(created))
        bucket.store()
        bucket.verify()
    except Exception as failure:
        failure.add_note(image.run("podman", "logs", container, check=False).stderr[-4000:])
        raise
    finally:
        image.remove_containers()


def try_wheels(wheels: list[Path], binary: Path, scratch: Path) -> None:
    """pip refuses a wheel whose tags do not fit this machine."""
    subprocess.run([sys.executable, "-m", "venv", scratch / "python"], check=True)
    python: list[str | Path] = [scratch / "python/bin/python", "-I"]
    subprocess.run([*python, "-m", "pip", "--quiet", "--disable-pip-version-check", "install", "--no-index", *wheels],
                   check=True)
    with Server(str(binary), str(scratch / "data")) as server:
        for wheel in wheels:
            steps = PROGRAMS[wheel.name.partition("-")[0]]
            program = f"import os\ndata = os.urandom({max(SIZES)})\n{steps}\nassert read == data, 'the object differs'"
            subprocess.run([*python, "-c", program], env=ENVIRONMENT | {"CAIRN_CREDENTIALS": server.credentials},
                           check=True, timeout=waiting.TIMEOUT_SECONDS)
            print(f"ok  {wheel.name}")


def unpack(file: Path, directory: Path) -> Path:
    """Returns the binary of a Debian package or an archive."""
    if file.suffix == ".deb":
        subprocess.run(["dpkg-deb", "--extract", file, directory], check=True)
    else:
        subprocess.run(["tar", "--extract", "--file", file, "--directory", directory], check=True)
    [binary] = [path for path in directory.rglob("cairn") if path.is_file() and path.stat().st_mode & 0o111]
    return binary


def try_files(files: list[Path], scratch: Path) -> None:
    wheels = [file for file in files if file.suffix == ".whl"]
    images = [file for file in files if file.name.endswith("-image.tar.gz")]
    packages = [file for file in files if file not in wheels + images]
    for file in files:
        if not file.is_file() or not file.name.endswith((".deb", ".tar.gz", ".whl")):
            sys.exit(f"error: {file} is not a Debian package, an archive, an image or a wheel")
    if wheels and not packages:
        sys.exit("error: wheels need a server; also name a package or an archive")

    new_directory = functools.partial(tempfile.mkdtemp, dir=scratch)
    for file in packages:
        binary = unpack(file, Path(new_directory()))
        try_binary(binary, Path(new_directory()))
        print(f"ok  {file.name}")
    for file in images:
        try_image(image.load("zcat", str(file)))
        print(f"ok  {file.name}")
    if wheels:
        try_wheels(wheels, binary, Path(new_directory()))


def main(arguments: list[str]) -> None:
    is_command = arguments[:1] == ["--command"]
    if not arguments[is_command:] or arguments[is_command].startswith("-"):
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory(prefix="cairn-round-trip-") as scratch:
        if is_command:
            try_command(arguments[1:], Path(scratch))
        else:
            try_files(list(map(Path, arguments)), Path(scratch))
    print("the round trip passed")


if __name__ == "__main__":
    main(sys.argv[1:])
