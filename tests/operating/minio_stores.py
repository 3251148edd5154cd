"""Drives that a real MinIO has filled, the servers that start on them, and what their clients see.

Contents are the same in every run. Version IDs and times are MinIO's, so a test compares two results of `observe`.
"""

import base64
import contextlib
import hashlib
import json
import math
import random
import re
import shlex
import shutil
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Self

import boto3  # type: ignore[import-untyped]
from botocore import UNSIGNED  # type: ignore[import-untyped]
from botocore.config import Config  # type: ignore[import-untyped]
from botocore.exceptions import BotoCoreError, ClientError  # type: ignore[import-untyped]

from support import as_minio, minio, waiting
from support.build import binary
from support.daemon import ANY_PORT, Daemon, free_addresses
from support.http import Http
from support.store import MIB, make_certificates
from support.waiting import expect, wait_until

# An access key and its secret.
Key = tuple[str, str]
# The answers of a server, by the subject of the question.
Seen = dict[str, Any]

ROOT = (as_minio.KEY["MINIO_ROOT_USER"], as_minio.SECRET)
CALLERS: dict[str, Key | None] = {
    "root": ROOT,
    "writer": ("alice", "alice-secret"),
    "reader by a group": ("bob", "bob-secret-1"),
    "disabled": ("carol", "carol-secret"),
    "without a policy": ("dave", "dave-secret-1"),
    "removed": ("erin", "erin-secret-1"),
    "inheriting service": ("ALICEALL", "alice-all-secret"),
    "narrow service": ("ALICENARROW", "alice-narrow-secret"),
    "service of root": ("ROOTSERVICE", "root-service-secret"),
    "anonymous": None,
}
SEALING = {"MINIO_KMS_SECRET_KEY": "site-key:" + base64.b64encode(bytes(range(32))).decode(),
           "MINIO_COMPRESSION_ENABLE": "on", "MINIO_COMPRESSION_ALLOW_ENCRYPTION": "on"}
UNTIL = datetime(2040, 1, 1, tzinfo=UTC)


def add_md5(request: Any, **_: object) -> None:
    """MinIO of 2023 takes no other checksum for locks and settings."""
    if request.method == "PUT" and "Content-MD5" not in request.headers and "Content-Encoding" not in request.headers:
        body = request.data.getvalue() if hasattr(request.data, "getvalue") else request.data
        if body:
            digest = hashlib.md5(body.encode() if isinstance(body, str) else body).digest()
            request.headers["Content-MD5"] = base64.b64encode(digest).decode()


def client(url: str, key: Key | None = ROOT, certificate: str | None = None) -> Any:
    """Without retries, which would hide a 503."""
    config = Config(signature_version="s3v4" if key else UNSIGNED, retries={"total_max_attempts": 1},
                    request_checksum_calculation="when_required", response_checksum_validation="when_required")
    key_id, secret = key or (None, None)
    s3 = boto3.client("s3", endpoint_url=url, region_name="us-east-1", aws_access_key_id=key_id,
                      aws_secret_access_key=secret, verify=certificate, config=config)
    s3.meta.events.register("before-sign.s3", add_md5)
    # MinIO may reset a connection after a refusal, so none is used twice.
    s3.meta.events.register("before-send.s3", lambda request, **_: request.headers.update({"Connection": "close"}))
    return s3


def ask(call: Callable[..., dict[str, Any]], **arguments: object) -> dict[str, Any]:
    """The answer, or a refusal's status under `Refused`."""
    try:
        return call(**arguments)
    except ClientError as error:
        return {"Refused": error.response["ResponseMetadata"]["HTTPStatusCode"]}


def flip(path: Path, pick: random.Random | None = None) -> None:
    """Flips a bit of a file: any, or else one in the middle."""
    data = bytearray(path.read_bytes())
    data[pick.randrange(len(data)) if pick else len(data) // 2] ^= 1
    path.write_bytes(data)


def copy_files(source: Path, target: Path) -> None:
    subprocess.run(["cp", "-a", "--no-target-directory", source, target], check=True)


@dataclass(frozen=True)
class Drives:
    """The directories `disk1`, `disk2` and so on in `home`. Sealed drives have compression and a KMS key."""

    home: Path
    count: int = 1
    is_sealed: bool = False
    release: str = "2025"
    # What the clients of MinIO saw at the end.
    seen: Seen = field(default_factory=dict)

    @property
    def paths(self) -> list[Path]:
        return [self.home / f"disk{number}" for number in range(1, self.count + 1)]

    @property
    def pattern(self) -> str:
        return "disk1" if self.count == 1 else f"disk{{1...{self.count}}}"

    @property
    def variables(self) -> dict[str, str]:
        """Those of the MinIO, which its successor gets too."""
        return as_minio.KEY | (SEALING if self.is_sealed else {})

    def copy_to(self, home: Path) -> Self:
        copy = replace(self, home=as_minio.link_names(home))
        for source, target in zip(self.paths, copy.paths, strict=True):
            copy_files(source, target)
        return copy

    def files(self) -> dict[Path, bytes | None]:
        """MinIO's directories, and its files with their digests."""
        tops = [top for drive in self.paths for top in drive.iterdir() if not top.name.startswith(("_cairn", ".cairn"))]
        return {path: hashlib.sha256(path.read_bytes()).digest() if path.is_file() else None
                for top in tops for path in (top, *top.rglob("*"))}

    def refusal(self, variables: dict[str, str] | None = None, command: str = "") -> str:
        """The message of a start that must fail, and must write nothing."""
        def times() -> dict[Path, int]:
            return {path: path.lstat().st_mtime_ns for path in self.home.rglob("*")}

        before = times()
        settings = as_minio.SETTINGS | (self.variables if variables is None else variables)
        done = as_minio.run(self.home, command or f"minio server --console-address {ANY_PORT} {self.pattern}", settings)
        assert done.returncode == 2, done.stderr
        assert times() == before
        return " ".join(done.stderr.split())


@dataclass
class Minio:
    """A running MinIO. mc's alias is `old`."""

    url: str
    s3: Any
    environment: dict[str, str]

    def mc(self, *arguments: str | Path) -> None:
        subprocess.run(["mc", *arguments], env=self.environment, stdout=subprocess.DEVNULL, check=True,
                       timeout=waiting.TIMEOUT_SECONDS)

    def put(self, bucket: str, key: str, size: int = 100, body: bytes | None = None, **more: object) -> Any:
        return self.s3.put_object(Bucket=bucket, Key=key, Body=noise(key, size) if body is None else body, **more)

    def put_parts(self, bucket: str, key: str, parts: dict[int, bytes], completes: bool = True, **more: str) -> None:
        upload = {"Bucket": bucket, "Key": key}
        upload["UploadId"] = self.s3.create_multipart_upload(**upload, **more)["UploadId"]
        sent = [{"PartNumber": number, "ETag": self.s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}
                for number, body in parts.items()]
        if completes:
            self.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": sent})


@contextlib.contextmanager
def real_minio(drives: Drives, tls: bool = False) -> Iterator[Minio]:
    for path in drives.paths:
        path.mkdir(exist_ok=True)
    [address] = free_addresses(1)
    url = f"{'https' if tls else 'http'}://{address}"
    # With MINIO_CI_CD, the drives may be directories of the system's disk.
    environment = minio.environment(drives.home, *ROOT) | drives.variables | {
        "MINIO_CI_CD": "on", "MC_HOST_old": url.replace("//", f"//{':'.join(ROOT)}@")}
    arguments, certificate = ["--quiet", "--address", address, drives.pattern], None
    if tls:
        (certificates := drives.home / "certificates").mkdir()
        certificate = make_certificates(str(certificates))
        shutil.copy(certificates / "server.pem", certificates / "public.crt")
        shutil.copy(certificates / "server.key", certificates / "private.key")
        arguments = ["--certs-dir", str(certificates), *arguments]
    s3 = client(url, certificate=certificate)
    process = minio.start(arguments, environment, output=None, directory=drives.home, release=drives.release)

    def serves() -> bool:
        expect(process.poll() is None, "MinIO has ended")
        with contextlib.suppress(OSError, BotoCoreError):
            return "Buckets" in ask(s3.list_buckets) and (
                tls or Http(url).ask("GET", "/minio/health/cluster").status == 200)
        return False

    try:
        wait_until("MinIO serves", serves, pause=0.1)
        yield Minio(url, s3, environment)
    finally:
        process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(waiting.TIMEOUT_SECONDS)
        process.kill()
        process.wait()


class Cairn(Daemon):
    """Cairn under the name `minio`, with MinIO's command and variables. `support.advice` takes it as a store."""

    def __init__(self, drives: Drives, variables: dict[str, str] | None = None) -> None:
        [address] = free_addresses(1)
        self.url, self.binary, self.drives = f"http://{address}", binary(), drives
        self.s3 = client(self.url)
        settings = as_minio.SETTINGS | drives.variables | {"MINIO_ADDRESS": address} | (variables or {})
        super().__init__(str(drives.home / "minio"), str(drives.home / "server"), "server", "--console-address",
                         ANY_PORT, drives.pattern, environment=settings, directory=str(drives.home))

    @property
    def credentials(self) -> Path:
        return next(self.drives.home.glob("disk*/_cairn/credentials.toml"))

    def messages(self) -> str:
        """The fields of the log's whole lines, without requests and the quoting of JSON."""
        entries = [json.loads(line) for line in self.log().split("\n")[:-1] if line.startswith("{")]
        return "\n".join(" ".join(map(str, entry.get("fields", entry).values())) for entry in entries
                         if entry.get("target") != "access")

    def has_logged(self, words: str) -> bool:
        """A server that has ended, or that waits or serves without these words, fails the test."""
        is_settled = self.announced() or "the takeover waits" in self.messages()
        is_logged = words in self.messages()
        expect(is_logged or not is_settled, f"the log lacks {words!r}:\n{self.messages()}")
        return is_logged

    def finished(self) -> Self:
        """Waits until it serves, and fails as soon as the takeover waits for the operator."""
        def serves() -> bool:
            expect("the takeover waits" not in self.log(), self.messages())
            return bool(self.announced())

        wait_until("the takeover is finished", serves)
        return self

    def advised_commands(self) -> list[str]:
        """Waits until the takeover waits for the operator, and returns the imports that the log names."""
        wait_until("the takeover waits", lambda: self.has_logged("the takeover waits"))
        return re.findall(r"`(cairn import [^`]+)`", self.messages())

    def paste(self, command: str, code: int = 0) -> str:
        """Runs a command with the server's variables, as in its container. Returns both outputs."""
        program, *arguments = shlex.split(command)
        done = subprocess.run([self.drives.home / program, *arguments], cwd=self.drives.home, text=True,
                              env=self.drives.variables | {"CAIRN_CREDENTIALS": str(self.credentials)},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=waiting.TIMEOUT_SECONDS)
        assert done.returncode == code, f"{command}: {done.stdout}"
        return done.stdout

    def assert_unavailable(self, bucket: str) -> None:
        http, name = Http(self.url), {"Bucket": bucket, "Key": "absent"}
        assert [http.ask("GET", f"/minio/health/{probe}").status for probe in ("live", "ready")] == [200, 503]
        assert http.ask("GET", f"/{bucket}/absent").status == 503
        answers = [ask(self.s3.list_buckets), ask(self.s3.list_objects_v2, Bucket=bucket),
                   *(ask(call, **name) for call in (self.s3.get_object, self.s3.put_object, self.s3.delete_object))]
        assert answers == [{"Refused": 503}] * len(answers)


def noise(name: str, size: int) -> bytes:
    return random.Random(name).randbytes(size)


def prose(name: str, size: int) -> bytes:
    """Text that compresses well."""
    pick = random.Random(name)
    words = [pick.randbytes(4).hex() for _ in range(40)]
    lines = [" ".join(pick.choices(words, k=12)) + "\n" for _ in range(300)]
    return "".join(pick.choices(lines, k=size // 100 + 1)).encode()[:size]


def policy(actions: list[str], *resources: str, **more: object) -> str:
    names = [f"arn:aws:s3:::{name}" for name in resources]
    statement = {"Effect": "Allow", "Action": actions, "Resource": names, **more}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


def fill_plain(old: Minio) -> None:
    for bucket in ("plain", "public", "empty"):
        old.s3.create_bucket(Bucket=bucket)
    for size in (0, 1, 5000, 128 * 1024 - 1, 128 * 1024 + 1, 600_001, MIB, 2 * MIB + 3):
        old.put("plain", f"size/{size}", size)
    # MinIO serves `hides/child`, but may not list it.
    for key in ("probe", "folder/", "ü ñ+%20&=?#/日本.bin", "a-b", "a/b", "a0", "deep/" * 12 + "end", "gone",
                "replaced", "hides", "hides/child"):
        old.put("plain", key, 0 if key.endswith("/") else 300)
    old.put("plain", "described", ContentType="image/png", CacheControl="max-age=60", ContentDisposition="attachment",
            ContentLanguage="de", Metadata={"owner": "team 7", "mtime": "1.5"}, Tagging="kind=a%20b&year=2024")
    old.put("plain", "crc", 9000, ChecksumAlgorithm="CRC32")
    old.put("plain", "reduced", 700_000, StorageClass="REDUCED_REDUNDANCY")
    old.put("plain", "log.txt", body=prose("log", 3 * MIB), ContentType="text/plain")
    old.put("plain", "small.json", body=prose("json", 20_000), ContentType="application/json")
    old.put_parts("plain", "parts", {1: noise("1", 5 * MIB + 7), 4: noise("4", 1234)})
    old.put_parts("plain", "parts.csv", {1: prose("1", 5 * MIB), 2: prose("2", 70_000)}, ContentType="text/csv")
    old.put_parts("plain", "unfinished", {1: noise("u", 1000)}, completes=False)
    old.s3.copy_object(Bucket="plain", Key="copy", CopySource="plain/size/600001")
    old.put("public", "probe")
    old.s3.put_bucket_policy(Bucket="public", Policy=policy(["s3:GetObject"], "public/*", Principal={"AWS": ["*"]}))
    old.s3.put_bucket_tagging(Bucket="plain", Tagging={"TagSet": [{"Key": "team", "Value": "seven"}]})
    old.mc("ilm", "rule", "add", "--prefix", "tmp/", "--expire-days", "3000", "old/plain")
    old.mc("quota", "set", "old/plain", "--size", "1GiB")


def fill_versions(old: Minio) -> None:
    old.s3.create_bucket(Bucket="versions")
    # These are null versions.
    old.put("versions", "doc", 10)
    old.put("versions", "probe")
    old.s3.put_bucket_versioning(Bucket="versions", VersioningConfiguration={"Status": "Enabled"})
    ids = [old.put("versions", "doc", size)["VersionId"] for size in (20, 400_000, 30, 40)]
    old.s3.delete_object(Bucket="versions", Key="doc", VersionId=ids[2])
    old.s3.put_object_tagging(Bucket="versions", Key="doc", VersionId=ids[0],
                              Tagging={"TagSet": [{"Key": "k", "Value": "v"}]})
    for key in ("deleted", "back"):
        old.put("versions", key)
        old.s3.delete_object(Bucket="versions", Key=key)
    old.put("versions", "back", 50)


def fill_locked(old: Minio) -> None:
    old.s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    for mode in ("COMPLIANCE", "GOVERNANCE"):
        old.put("locked", mode.lower(), ObjectLockMode=mode, ObjectLockRetainUntilDate=UNTIL, ChecksumAlgorithm="CRC32")
    old.put("locked", "held-later")
    old.s3.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration={
        "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 3000}}})
    old.put("locked", "by-default", ChecksumAlgorithm="CRC32")


def fill_sealed(old: Minio) -> None:
    old.s3.create_bucket(Bucket="sealed")
    old.mc("encrypt", "set", "sse-s3", "old/sealed")
    for size in (0, 100, 65_536, MIB + 1):
        old.put("sealed", f"size/{size}", size)
    old.put("sealed", "folder/", 0)
    old.put("sealed", "log.txt", body=prose("sealed", 2 * MIB), ContentType="text/plain")
    old.put_parts("sealed", "parts", {1: noise("s1", 5 * MIB), 3: noise("s3", 99)})
    old.put_parts("sealed", "parts.csv", {1: prose("s1", 5 * MIB), 2: prose("s2", 9000)}, ContentType="text/csv")
    old.put("sealed", "kms", 200_000, ServerSideEncryption="aws:kms", SSEKMSKeyId="site-key")


def add_users(old: Minio, home: Path) -> None:
    keys = {name: key for name, key in CALLERS.items() if key}
    for name in ("writer", "reader by a group", "disabled", "without a policy", "removed"):
        old.mc("admin", "user", "add", "old", *keys[name])
    reads = home / "reads.json"
    reads.write_text(policy(["s3:GetObject", "s3:ListBucket"], "plain", "plain/*"))
    old.mc("admin", "policy", "create", "old", "reads-plain", reads)
    old.mc("admin", "group", "add", "old", "readers", "bob")
    old.mc("admin", "policy", "attach", "old", "reads-plain", "--group", "readers")
    for user in ("alice", "carol", "erin"):
        old.mc("admin", "policy", "attach", "old", "readwrite", "--user", user)
    for name, parent in (("inheriting service", "alice"), ("narrow service", "alice"), ("service of root", ROOT[0])):
        old.mc("admin", "user", "svcacct", "add", "old", parent, "--access-key", keys[name][0], "--secret-key",
               keys[name][1], *(["--policy", str(reads)] if name == "narrow service" else []))


def change(old: Minio) -> None:
    """What a stale drive misses."""
    old.s3.delete_object(Bucket="plain", Key="gone")
    old.put("plain", "replaced", body=noise("second", 300))
    old.put("plain", "late", 500_000)
    old.put("versions", "doc", 60)
    old.s3.put_object_tagging(Bucket="plain", Key="size/5000", Tagging={"TagSet": [{"Key": "late", "Value": "yes"}]})
    old.s3.put_object_legal_hold(Bucket="locked", Key="held-later", LegalHold={"Status": "ON"})
    old.mc("admin", "user", "disable", "old", "carol")
    old.mc("admin", "user", "remove", "old", "erin")


def stale_copy(drive: Path) -> Path:
    """Where `fill` keeps the drive as it was before the last changes."""
    return drive.with_name(f"stale-{drive.name}")


def fill(drives: Drives) -> Drives:
    """Stores every kind of object, setting and user."""
    with real_minio(drives) as old:
        fill_plain(old)
        fill_versions(old)
        fill_locked(old)
        if drives.is_sealed:
            fill_sealed(old)
        add_users(old, drives.home)
    for drive in drives.paths:
        copy_files(drive, stale_copy(drive))
    with real_minio(drives) as old:
        change(old)
        return replace(drives, seen=observe(old.url))


def fill_few(drives: Drives, buckets: tuple[str, ...] = ("photos",), size: int = 600_000) -> Drives:
    """Each bucket gets the objects `small`, which is inside its xl.meta, and `large`."""
    with real_minio(drives) as old:
        for bucket in buckets:
            old.s3.create_bucket(Bucket=bucket)
            old.put(bucket, "small")
            old.put(bucket, "large", body=noise(bucket, size))
        return replace(drives, seen=observe_data(old.s3))


def describe_version(s3: Any, **name: str) -> Seen:
    got = ask(s3.get_object, **name)
    if "Refused" in got:
        return got
    headers = ["ContentLength", "ContentType", "CacheControl", "ContentDisposition", "ContentLanguage",
               "ObjectLockMode", "ObjectLockLegalHoldStatus"]
    # The ETag of an object with SSE-KMS changes.
    headers += [] if name["Key"] == "kms" else ["ETag"]
    until = got.get("ObjectLockRetainUntilDate")
    return {header: got[header] for header in headers if header in got} | {
        # Whole seconds keep the promise, if they are rounded up.
        "retained until": until and math.ceil(until.timestamp()),
        "sha256": hashlib.sha256(got["Body"].read()).hexdigest(),
        "modified": int(got["LastModified"].timestamp()),
        "encrypted": "ServerSideEncryption" in got,
        "tags": {tag["Key"]: tag["Value"] for tag in ask(s3.get_object_tagging, **name).get("TagSet", [])},
        "metadata": {key.lower(): value for key, value in got["Metadata"].items()},
    }


def describe_bucket(s3: Any, bucket: str) -> Seen:
    rules = ask(s3.get_bucket_lifecycle_configuration, Bucket=bucket).get("Rules", [])
    encryption = ask(s3.get_bucket_encryption, Bucket=bucket).get("ServerSideEncryptionConfiguration", {})
    return {
        "versioning": ask(s3.get_bucket_versioning, Bucket=bucket).get("Status"),
        "lock": ask(s3.get_object_lock_configuration, Bucket=bucket).get("ObjectLockConfiguration"),
        "tags": ask(s3.get_bucket_tagging, Bucket=bucket).get("TagSet") or [],
        "expiry": [rule.get("Expiration", {}).get("Days") for rule in rules],
        "ciphers": [rule["ApplyServerSideEncryptionByDefault"]["SSEAlgorithm"] for rule in encryption.get("Rules", [])],
    }


def describe_rights(user: Any, root: Any) -> Seen:
    buckets = ("plain", "versions", "public")
    answers = {f"get {bucket}": ask(user.get_object, Bucket=bucket, Key="probe") for bucket in buckets}
    answers["list plain"] = ask(user.list_objects_v2, Bucket="plain", MaxKeys=1)
    answers["put empty"] = ask(user.put_object, Bucket="empty", Key="probe", Body=b"x")
    ask(root.delete_object, Bucket="empty", Key="probe")
    return {request: answer.get("Refused", 200) for request, answer in answers.items()}


def observe_data(s3: Any) -> Seen:
    """The buckets with their settings and versions. Writes nothing."""
    seen = {}
    for bucket in (entry["Name"] for entry in s3.list_buckets()["Buckets"]):
        seen[bucket] = describe_bucket(s3, bucket)
        listed = s3.list_object_versions(Bucket=bucket)
        for kind in ("Versions", "DeleteMarkers"):
            for entry in listed.get(kind, []):
                key, version = entry["Key"], entry["VersionId"]
                about = describe_version(s3, Bucket=bucket, Key=key, VersionId=version) if kind == "Versions" else {}
                seen[f"{bucket}/{key}?{version}"] = about | {"kind": kind, "latest": entry["IsLatest"]}
    return seen


def observe(url: str) -> Seen:
    """Everything that `fill` has stored, and the rights of each caller."""
    s3 = client(url)
    seen = observe_data(s3)
    seen["plain/hides/child?null"] = describe_version(s3, Bucket="plain", Key="hides/child")
    return seen | {f"rights of {name}": describe_rights(client(url, key), s3) for name, key in CALLERS.items()}


def differences(expected: Seen, got: Seen) -> list[str]:
    return [f"{name}: expected {expected.get(name)}, got {got.get(name)}"
            for name in sorted({*expected, *got}) if expected.get(name) != got.get(name)]
