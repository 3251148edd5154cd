"""Two sites that have each other as remotes."""

import contextlib
import glob
import json
import os
import pathlib
import shutil
import subprocess
from collections.abc import Iterator
from typing import Any

from support.daemon import free_addresses
from support.store import Store, User

ACCESS_KEY, SECRET_KEY = "MIRROR", "the-secret-of-the-user-mirror"
BUCKET = "photos"


class Site(Store):
    """A server that keeps its addresses. Its remotes `mirror` and `copy` are the other site."""

    def __init__(self, address: str, s3: str, remote: str, binary: str | None = None) -> None:
        super().__init__("--listen", address, "--s3-listen", s3)
        self.address = address
        self.binary = binary or self.binary
        self.environment |= {"CAIRN_S3_ACCESS_KEY": ACCESS_KEY, "CAIRN_S3_SECRET_KEY": SECRET_KEY}
        self.admin = User(self, "default:s3-admin", None, ACCESS_KEY, SECRET_KEY)
        self.set_remote(remote)
        self.set_remote_key(SECRET_KEY)

    def set_remote(self, address: str) -> None:
        remote = ("[[s3.remote]]\nname = '{0}'\nmode = '{0}'\nurl = 'http://{1}'\n"
                  "key_file = 'key'\naccounts = ['default']\n")
        settings = remote.format("mirror", address) + remote.format("copy", address)
        pathlib.Path(self.directory, "cairn.toml").write_text(settings)

    def set_remote_key(self, secret: str) -> None:
        file = pathlib.Path(self.directory, "key")
        file.touch(0o600)
        file.write_text(f"key_id = '{ACCESS_KEY}'\nkey = '{secret}'\n")

    def kill(self) -> None:
        self.process.kill()
        self.stop()

    def back_up(self) -> None:
        self.cairn("backup", f"{self.directory}/backup")

    def restore(self) -> None:
        self.kill()
        shutil.rmtree(f"{self.data}/meta")
        self.cairn("restore", f"{self.directory}/backup", "--data", f"{self.data}/meta", "--address", self.address)
        self.start()
        self.cairn("recovery", "show", "--wait", "100s")
        self.cairn("recovery", "finish")

    def replication(self, action: str, *options: str, code: int = 0) -> Any:
        """Runs `cairn replication` on the bucket. Returns its result, or else its error message."""
        done = subprocess.run([self.binary, "replication", action, BUCKET, *options, "--json"], capture_output=True,
                              env=self.environment | {"CAIRN_CREDENTIALS": self.ready["credentials"]})
        assert done.returncode == code, (action, options, done.stdout, done.stderr)
        return json.loads(done.stdout) if done.stdout else json.loads(done.stderr)["error"]["message"]

    def accept(self, *options: str, code: int = 0) -> Any:
        return self.replication("accept", "--user", "s3-admin", *options, code=code)

    def mirror_to(self, target: "Site", *options: str) -> None:
        target.accept(*options)
        self.replication("start", "--to", "mirror")
        self.catch_up()

    def catch_up(self, timeout: str = "3m") -> Any:
        return self.replication("status", "--wait", timeout)

    def warnings(self) -> list[str]:
        kinds = [warning["kind"] for warning in self.json("cluster", "health", "--wait", "60s")["warnings"]]
        return [kind for kind in kinds if kind.startswith("replication")]

    def gauge(self, name: str) -> float:
        lines = self.fetch("GET", f"http://{self.address}/metrics").body.decode().splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith(f"cairn_replication_{name} "))

    def put(self, name: str, data: bytes = b"data") -> Any:
        return self.admin.s3.put_object(Bucket=BUCKET, Key=name, Body=data).get("VersionId")

    def versions(self) -> dict[tuple[str, str], Any]:
        """S3's listing of all versions and markers, by name and version id."""
        pages = self.admin.s3.get_paginator("list_object_versions").paginate(Bucket=BUCKET)
        return {(one["Key"], one["VersionId"]): (one.get("ETag"), one["LastModified"], one["IsLatest"])
                for page in pages for one in page.get("Versions", []) + page.get("DeleteMarkers", [])}

    def contents(self) -> dict[tuple[str, str], Any]:
        """The same, with the bytes of each version."""
        return {(name, version): (listed, listed[0] and self.admin.read(BUCKET, name, VersionId=version))
                for (name, version), listed in self.versions().items()}


def lose_chunks(site: Site) -> None:
    """Removes more chunks of every object than its parity, and tells nobody."""
    files = glob.glob(f"{site.data}/volumes/[1-4]/chunks/*/*")
    assert files
    for file in files:
        os.remove(file)


@contextlib.contextmanager
def two_sites(binaries: tuple[str | None, str | None] = (None, None)) -> Iterator[tuple[Site, Site]]:
    """The sites A and B. A has the bucket, with versioning."""
    address_a, s3_a, address_b, s3_b = free_addresses(4)
    with Site(address_a, s3_a, s3_b, binaries[0]) as a, Site(address_b, s3_b, s3_a, binaries[1]) as b:
        a.cairn("bucket", "create", BUCKET, "--versioning", "unlimited")
        yield a, b
    assert not a.faults() + b.faults()
