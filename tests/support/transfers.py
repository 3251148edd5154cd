"""What the tests of transfers share: buckets, keys, and trees of files."""

import json
import os
import stat
import subprocess
import zlib
from pathlib import Path
from typing import Any, NamedTuple

from support.data import unique
from support.store import Store
from support.temporary import CALL_TIMEOUT
from support.waiting import TIMEOUT_SECONDS

FAILURE, USAGE, DENIED, NOT_FOUND = 1, 2, 4, 5

BUCKETS = {"plain": [], "versioned": ["--versioning", "unlimited"],
           "locked": ["--lock", "--retention-mode", "compliance", "--retention-days", "1"]}

# `uploader` may only list and upload. `fenced` may do everything but read below a folder `private`.
KEYS = ["operator", "bucket", "uploader", "fenced"]


class Entry(NamedTuple):
    """A file, a link with its target as data, or a directory."""

    kind: str
    data: bytes = b""
    mode: int = 0
    mtime_ns: int = 0


class Client:
    """The command line with one kind of key for a bucket."""

    def __init__(self, store: Store, bucket: str, key: str = "operator") -> None:
        self.binary = store.binary
        self.environment = store.environment | {"CAIRN_TIMEOUT": CALL_TIMEOUT} | login(store, bucket, key)

    def run(self, *words: object, code: int = 0, **more: Any) -> subprocess.CompletedProcess[str]:
        """Runs `cairn object WORDS`."""
        more.setdefault("stdin", subprocess.DEVNULL)
        done = subprocess.run([self.binary, "object", *map(str, words)], env=self.environment, capture_output=True,
                              text=True, timeout=TIMEOUT_SECONDS, **more)
        assert done.returncode == code, (words, done.stdout, done.stderr)
        return done

    def rows(self, *words: object, code: int = 0) -> list[Any]:
        return [json.loads(line) for line in self.run(*words, "--json", code=code).stdout.splitlines()]

    def names(self, bucket: str) -> list[str]:
        return [row["name"] for row in self.rows("list", bucket)]


def login(store: Store, bucket: str, key: str) -> dict[str, str]:
    if key == "operator":
        return {"CAIRN_CREDENTIALS": store.ready["credentials"]}
    if key == "bucket":
        created = store.json("key", "create", "--bucket", bucket)
        access_key, secret_key = created["access_key"], created["secret_key"]
    else:
        user = store.user("default:transfers", "writer").with_new_key(policy=policy_of(bucket, key))
        access_key, secret_key = user.access_key, user.secret_key
    return {"CAIRN_ADDRESS": store.ready["address"], "CAIRN_ACCESS_KEY": access_key, "CAIRN_SECRET_KEY": secret_key}


def policy_of(bucket: str, key: str) -> str:
    """The rights of each kind of key but the operator's."""
    arn = f"arn:aws:s3:::{bucket}"
    actions = {"bucket": "GetObject PutObject DeleteObject ListBucket", "uploader": "PutObject ListBucket",
               "fenced": "*"}
    statements = [{"Effect": "Allow", "Action": [f"s3:{action}" for action in actions[key].split()],
                   "Resource": [arn, f"{arn}/*"]}]
    if key == "fenced":
        statements.append({"Effect": "Deny", "Action": "s3:GetObject", "Resource": f"{arn}/*private/*"})
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def new_bucket(store: Store, kind: str = "plain") -> str:
    name = unique("bucket")
    store.cairn("bucket", "create", name, *BUCKETS[kind])
    return name


def set_time(path: Path, data: bytes) -> None:
    """Sets a time in the past that depends on the data."""
    mtime_ns = 1_500_000_000 * 10**9 + zlib.crc32(data) * 1001
    os.utime(path, ns=(mtime_ns, mtime_ns), follow_symlinks=False)


def write(path: Path, text: str = "text", mode: int = 0o644) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(mode)
    set_time(path, text.encode())
    return path


def link(path: Path, target: str) -> None:
    path.symlink_to(target)
    set_time(path, target.encode())


def mode_of(path: Path) -> int:
    return stat.S_IMODE(path.lstat().st_mode)


def read_tree(root: Path, prefix: str = "") -> dict[str, Entry]:
    """All entries by their relative paths. A directory's ends with a slash."""
    entries = {}
    for path in root.iterdir() if root.exists() else []:
        name, mtime_ns = prefix + path.name, path.lstat().st_mtime_ns
        if path.is_symlink():
            entries[name] = Entry("link", os.readlink(path).encode(), 0, mtime_ns)
        elif path.is_dir():
            entries[name + "/"] = Entry("directory", mode=mode_of(path))
            entries |= read_tree(path, name + "/")
        else:
            entries[name] = Entry("file", path.read_bytes(), mode_of(path), mtime_ns)
    return entries
