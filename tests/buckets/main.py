"""Tests a server with six disks and one remote volume against each provider.

The providers are moto's S3 and a real MinIO, each with and without versioning, a simulated Backblaze B2, and MinIO
behind a slow link.
"""

import argparse
import contextlib
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from providers import B2, S3, Minio, Moto, SlowLine, s3_client

from support import build
from support.daemon import ENVIRONMENT
from support.http import Http
from support.server import Server
from support.waiting import Failed, expect, wait_until

CHUNKS = "cairn/chunks/"

PROVIDERS = ("s3", "s3-versions", "b2", "minio", "minio-versions", "slow-line")

SETTINGS = """
[metadata]
partitions = 2
delete_grace = "1s"
volume_grace = "1s"

[[server.buckets]]
url = "{provider.scheme}://cloud/cairn"
endpoint = "{provider.url}"
key_file = "{key_file}"
capacity = "1TiB"
class = "cold"
beat = "2s"
"""


class Scenario:
    def __init__(self, binary: str, provider: S3 | B2, scratch: Path, stack: contextlib.ExitStack) -> None:
        self.provider, self.scratch, key_file = provider, scratch, scratch / "key.toml"
        key_file.touch(0o600)
        key_file.write_text(f'key_id = "{provider.key_id}"\nkey = "{provider.key}"\n')
        (scratch / "cairn.toml").write_text(SETTINGS.format(provider=provider, key_file=key_file))
        self.store = stack.enter_context(Server(binary, str(scratch / "data"), "--config", str(scratch / "cairn.toml")))
        self.cli = self.store.cli
        self.cli("policy", "set", "COLD", "plain/nb_copy=1", "--class", "cold", "--chunk-blocks", "128")
        self.cli("container", "create", "cold", "--policy", "COLD")

    def read(self, name: str) -> bytes:
        return self.store.run("object", "get", "cold", name, "-").stdout

    def begin_upload(self, name: str) -> subprocess.Popen[bytes]:
        env = {**ENVIRONMENT, "CAIRN_CREDENTIALS": self.store.credentials}
        command = [self.store.binary, "object", "put", "cold", name, "-", "--timeout", "5s"]
        return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=env)

    def wait_for_problem(self, words: str) -> None:
        wait_until(words, lambda: words in str(self.cli("cluster", "status")["problems"]), pause=0.5)

    def wait_until_empty(self) -> None:
        wait_until("the bucket has no chunk", lambda: not self.provider.files(CHUNKS), pause=2)

    def ordinary_policies_avoid_the_bucket(self) -> None:
        for number in range(20):
            self.cli("object", "put", "cold", f"disk{number}", "-", "--policy", "SINGLE", data=os.urandom(140_000))
        self.cli("rebalance", "--wait", "60s")
        expect(not self.provider.files(CHUNKS), "an ordinary policy wrote to the bucket")

    def large_objects_round_trip_in_every_api(self) -> None:
        content = os.urandom(200_000_000)
        self.cli("user", "create", "default:admin", "--role", "admin", "--key", "the key of the test")
        key, token = (
            self.cli("key", "create", "default:admin"),
            self.store.swift.login("default:admin", "the key of the test"),
        )
        s3 = s3_client(self.store.daemon.ready()["s3"], key["access_key"], key["secret_key"])
        self.cli("object", "put", "cold", "large", "-", data=content)
        expect(sum(size for *_, size in self.provider.files(CHUNKS)) > len(content), "the bucket lacks bytes")
        expect(self.read("large") == content, "the library read other bytes")
        expect(self.store.swift.ok("GET", "/v1/AUTH_default/cold/large", token)[1] == content, "Swift read other bytes")
        expect(s3.get_object(Bucket="cold", Key="large")["Body"].read() == content, "S3 read other bytes")

        part = content[:20_000_000]
        self.store.swift.ok("PUT", "/v1/AUTH_default/cold/swift", token, part)
        s3.put_object(Bucket="cold", Key="s3", Body=part)
        self.cli("object", "link", "cold", "s3", "cold", "link")
        self.cli("object", "delete", "cold", "large", "s3")
        expect(self.read("swift") == self.read("link") == part, "the gateway wrote other bytes")
        self.cli("object", "delete", "cold", "swift", "link")
        self.wait_until_empty()

    def upload_failures_are_retried(self) -> None:
        content, upload = os.urandom(10_000_000), self.begin_upload("troubled")
        assert isinstance(self.provider, B2) and upload.stdin
        for action in ("fail-uploads?n=2", "expire-tokens", "lose-answers?n=1"):
            self.provider.control(action)
            upload.stdin.write(content)
        expect(not (stderr := upload.communicate()[1]) or not upload.returncode, stderr.decode())
        self.provider.control("expire-tokens")
        expect(self.read("troubled") == content * 3, "other bytes")
        self.cli("object", "delete", "cold", "troubled")
        self.wait_until_empty()

    def an_exceeded_cap_is_reported(self) -> None:
        assert isinstance(self.provider, B2)
        self.cli("object", "put", "cold", "before", "-", data=b"before")
        self.provider.control("exceed-cap?kind=storage")
        self.wait_for_problem("storage_cap_exceeded")
        refused = self.store.run("object", "put", "cold", "capped", "-", "--timeout", "2s", data=b"capped")
        expect(refused.returncode and b"raise the cap" in refused.stderr, refused.stderr.decode())
        expect(self.read("before") == b"before", "reads fail")
        self.cli("object", "delete", "cold", "before")
        self.wait_until_empty()
        self.provider.control("exceed-cap?kind=none")
        self.store.wait_until_healthy()

    def a_retention_is_reported(self) -> None:
        assert isinstance(self.provider, Minio)
        self.provider.retain(days=1)
        self.wait_for_problem("deletions fail")
        self.cli("object", "put", "cold", "retained", "-", data=b"retained")
        self.cli("object", "delete", "cold", "retained")
        self.provider.retain(days=0)
        self.wait_until_empty()
        self.store.wait_until_healthy()

    def concurrent_uploads_are_all_stored(self) -> None:
        """The slow link needs 70 s for all of them."""
        with ThreadPoolExecutor(11) as pool:
            content = os.urandom(4_000_000)
            list(pool.map(lambda name: self.cli("object", "put", "cold", str(name), "-", data=content), range(11)))
        expect(self.read("10") == content, "other bytes")

    def deleted_chunks_set_the_brake(self) -> None:
        tree = self.scratch / "tree"
        tree.mkdir()
        for number in range(130):
            (tree / str(number)).write_text("bytes")
        self.cli("container", "create", "many", "--policy", "COLD")
        self.cli("object", "put", "-r", "many", str(tree))
        for name, version, _ in self.provider.files(CHUNKS):
            self.provider.delete(name, version)
        self.store.run("worker", "run", "comparison", "--wait", "60s")
        self.wait_for_problem("went missing in a day")
        expect(self.cli("cluster", "status")["repairs_queued"] <= 100, "the brake did not limit the repairs")
        self.cli("container", "flush", "many")
        next((self.scratch / "data/buckets").glob("*/brake")).unlink()
        self.store.wait_until_healthy()

    def a_crash_leaves_no_partial_chunk(self) -> None:
        upload = self.begin_upload("killed")
        assert upload.stdin
        upload.stdin.write(os.urandom(28_000_000))
        wait_until("a chunk is in the bucket", lambda: self.provider.files(CHUNKS))
        self.store.daemon.kill()
        upload.kill()
        upload.communicate()
        sizes = {size for *_, size in self.provider.files(CHUNKS)}
        expect(len(sizes) == 1 and min(sizes) > 8 << 20, f"chunks of {sizes} bytes")
        self.store.daemon.arguments += ("--upload-limit", "2s")
        self.store.daemon.start(self.store.binary)
        self.store.swift = Http(self.store.daemon.ready()["swift"])
        self.store.wait_until_healthy()
        self.cli("worker", "set", "comparison", "--period", "2s")
        self.wait_until_empty()

    def the_key_is_not_logged_or_stored(self) -> None:
        self.store.daemon.stop()
        expect(len(files := self.provider.files("cairn/")) <= 3, f"old versions are left: {files}")
        for file in [self.scratch / "data.log", *filter(Path.is_file, (self.scratch / "data").rglob("*"))]:
            expect(self.provider.key.encode() not in file.read_bytes(), f"the key is in {file}")


def start_provider(name: str, scratch: Path, stack: contextlib.ExitStack) -> S3 | B2:
    if name == "b2":
        return B2(stack)
    if name.startswith("s3"):
        return Moto(stack, versions=name == "s3-versions")
    provider = Minio(stack, scratch, versions=name == "minio-versions")
    if name == "slow-line":
        provider.url = SlowLine(stack, provider.url, 640_000).url
    return provider


def run_provider(binary: str, name: str) -> None:
    with contextlib.ExitStack() as stack:
        scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="cairn-buckets-")))
        provider = start_provider(name, scratch, stack)
        try:
            test = Scenario(binary, provider, scratch, stack)
            steps = [test.ordinary_policies_avoid_the_bucket, test.large_objects_round_trip_in_every_api]
            steps += [test.upload_failures_are_retried, test.an_exceeded_cap_is_reported] * (name == "b2")
            steps += [test.deleted_chunks_set_the_brake] * (name == "s3")
            steps += [test.a_retention_is_reported] * (name == "minio-versions")
            steps += [test.a_crash_leaves_no_partial_chunk, test.the_key_is_not_logged_or_stored]
            for step in [test.concurrent_uploads_are_all_stored] if name == "slow-line" else steps:
                step()
                print(f"ok  {name}: {step.__name__.replace('_', ' ')}", flush=True)
        except Failed as failure:
            sys.exit(f"FAILED  {name}: {failure}\n{(scratch / 'data.log').read_text()[-3000:]}")


def main() -> None:
    parser = argparse.ArgumentParser("tests/run --long buckets", description=__doc__)
    parser.add_argument("providers", nargs="*", metavar="PROVIDER", help=f"only some of: {', '.join(PROVIDERS)}")
    names = parser.parse_args().providers or PROVIDERS
    if unknown := [name for name in names if name not in PROVIDERS]:
        parser.error(f"unknown provider {unknown[0]}: choose from {', '.join(PROVIDERS)}")
    binary = build.binary()
    for name in names:
        run_provider(binary, name)


if __name__ == "__main__":
    main()
