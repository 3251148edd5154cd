#!/usr/bin/env python3
"""Does this release open a store that an earlier one wrote?

    tests/released/store.py check BINARY ARCHIVE        opens a copy with BINARY, twice, and compares: every answer
                                                        in the archive must still be given; there may be more
    tests/released/store.py make BINARY ARCHIVE [SEED]  fills a new store with everything that BINARY can store and
                                                        packs it with its answers; SEED adds some hundred random
                                                        operations, with the server killed in between

    tests/released/store.py accept BINARY ARCHIVE       takes the answers of BINARY into the archive where they
                                                        differ, and names them: say why in the commit

All start `cairn server` on free ports of 127.0.0.1 and stop it.
"""

import hashlib
import json
import os
import pathlib
import random
import shutil
import sys
import tarfile
import tempfile
import time
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any

from support.http import Headers
from support.server import Server, Store
from support.waiting import Failed, expect

# The answers of a store, by question.
Answers = dict[str, Any]

# 2100-01-01, in seconds since 1970: when objects with an end expire.
FAR = 4102444800


def content(name: str, size: int) -> bytes:
    """Bytes that follow from the name and compress well."""
    seed = hashlib.sha256(name.encode()).digest()
    return (seed * (size // 32 + 1))[:size]


SIZES = {"empty": 0, "one": 1, "inline": 4096, "block": 65536, "block+1": 65537, "stripe-1": 262143, "three": 3_000_001}


def fill(store: Store) -> None:
    c = store.cli
    c("policy", "set", "SMALLCHUNKS", "ec/algo=rs_vand,k=4,m=2", "--chunk-blocks", "2")
    c("policy", "set", "MIXED", "ec/algo=rs_vand,k=3,m=2", "--small-bytes", "100KiB", "--small-policy", "THREECOPIES")
    c("account", "create", "alpha", "beta", "--property", "owner=ada")
    for user, role in (
        ("alpha:admin", "admin"),
        ("alpha:reader", "reader"),
        ("beta:guest", "member"),
        ("reseller", "reseller"),
    ):
        c("user", "create", user, "--role", role, "--key", "key of " + user)
    a = ("--account", "alpha")
    for name, options in {
        "plain": (),
        "two": ("--policy", "TWOCOPIES"),
        "three": ("--policy", "THREECOPIES"),
        "mixed": ("--policy", "MIXED"),
        "small-chunks": ("--policy", "SMALLCHUNKS"),
        "all-versions": ("--versioning", "unlimited"),
        "keep2": ("--versioning", "2"),
        "quota": ("--quota", "10MiB"),
        "once": ("--versioning", "disabled"),
        "empty": ("--property", "colour=blue"),
    }.items():
        c("container", "create", name, *options, *a)
    for container in ("plain", "two", "three", "mixed", "small-chunks"):
        for name, size in SIZES.items():
            c(
                "object",
                "put",
                container,
                "sizes/" + name,
                "-",
                "--property",
                "size=" + str(size),
                *a,
                data=content(name, size),
            )
    for name in ("Ünïcode 名前 🎈", "a%20b+c&d", "dir/", "dir//x", "z" * 1000, "new\nline"):
        c("object", "put", "plain", name, "-", "--md5", "--mime-type", "text/x-odd", *a, data=name.encode())
    for n in range(5):
        for container in ("all-versions", "keep2"):
            c("object", "put", container, "again", "-", *a, data=content(str(n), 1000 * n))
    c("object", "put", "all-versions", "gone", "-", *a, data=b"gone")
    c("object", "delete", "all-versions", "gone", *a)
    for part in ("one ", "two ", "three"):
        c("object", "put", "plain", "appended", "-", "--append", *a, data=part.encode() * 20000)
    c("object", "truncate", "plain", "appended", "100000", *a)
    c("object", "link", "small-chunks", "sizes/three", "plain", "link", *a)
    c("object", "put", "plain", "drained", "-", *a, data=content("drained", 100000))
    c("object", "drain", "plain", "drained", *a)
    c("object", "put", "once", "only", "-", *a, data=b"only")
    c("container", "snapshot", "two", "two-snapshot", *a)
    c("container", "set", "three", "--frozen", *a)
    # Through Swift
    token = store.swift.login("alpha:admin", "key of alpha:admin")

    def s(method: str, path: str, headers: Headers | None = None, body: bytes | None = None) -> tuple[Headers, bytes]:
        return store.swift.ok(method, "/v1/AUTH_alpha" + path, {**token, **(headers or {})}, body)

    s("POST", "", {"X-Account-Meta-Temp-URL-Key": "secret", "X-Account-Meta-Colour": "red"})
    s(
        "PUT",
        "/web",
        {
            "X-Container-Read": ".r:*,.rlistings",
            "X-Container-Meta-Web-Index": "index.html",
            "X-Container-Meta-Web-Error": "error.html",
        },
    )
    s("PUT", "/web/index.html", {"Content-Type": "text/html"}, b"<p>hello</p>")
    s("PUT", "/segments")
    s("PUT", "/large")
    manifest = []
    for n in range(3):
        headers, _ = s("PUT", f"/segments/s/{n}", None, content(f"s{n}", 70000))
        manifest.append({"path": f"/segments/s/{n}", "etag": headers["etag"].strip('"'), "size_bytes": 70000})
    s("PUT", "/large/slo?multipart-manifest=put", {"Content-Type": "video/mp4"}, json.dumps(manifest).encode())
    s("PUT", "/large/dlo", {"X-Object-Manifest": "segments/s/"}, b"")
    s("PUT", "/large/link", {"X-Symlink-Target": "large/slo"}, b"")
    s("PUT", "/large/later", {"X-Delete-At": str(FAR), "X-Object-Meta-Why": "later"}, b"later")
    s("PUT", "/history")
    s("PUT", "/archive")
    s("POST", "/history", {"X-Versions-Location": "archive"})
    s("PUT", "/null-versions")
    s("PUT", "/null-versions/o", None, b"before")
    s("PUT", "/null-versions/p", None, b"before")
    s("POST", "/null-versions", {"X-Versions-Enabled": "true"})
    for n in range(3):
        s("PUT", "/history/o", {"X-Object-Meta-N": str(n)}, str(n).encode())
        s("PUT", "/null-versions/o", {"X-Object-Meta-N": str(n)}, str(n).encode())
    s("DELETE", "/null-versions/p")
    s("PUT", "/null-versions/ends", {"X-Delete-At": str(FAR)}, b"ends")
    _, listing = s("GET", "/null-versions?versions&format=json&prefix=o")
    oldest = [v["version_id"] for v in json.loads(listing) if v["version_id"] != "null"][-1]
    s("PUT", f"/null-versions/o?version-id={oldest}", None, b"")
    s("POST", "/null-versions", {"X-Versions-Enabled": "false"})


def draw(store: Store, seed: str) -> None:
    """Runs random operations on a few names."""
    random.seed(seed)
    c, a = store.cli, ("--account", "beta")
    c("account", "create", "beta")
    for n, versioning in enumerate(("1", "unlimited", "3")):
        c("container", "create", f"c{n}", "--versioning", versioning, *a)
    for step in range(300):
        container, name = f"c{random.randrange(3)}", f"o{random.randrange(12)}"
        size = random.choice((0, 10, 3000, 50_000, 262_144, 900_000))
        put = ("object", "put", container, name, "-")
        policy = random.choice(((), ("--policy", "TWOCOPIES"), ("--policy", "THREECOPIES")))
        store.run(
            *random.choices(
                (
                    (*put, *policy, "--property", f"step={step}"),
                    (*put, "--append"),
                    ("object", "truncate", container, name, "5"),
                    ("object", "delete", container, name),
                    ("object", "drain", container, name),
                    ("object", "link", container, name, "c1", name + "-link"),
                    ("object", "set", container, name, "--property", "a=b"),
                    ("container", "purge", container, "--keep", "2"),
                ),
                weights=(40, 15, 8, 12, 3, 12, 8, 2),
            )[0],
            *a,
            data=content(str(step), size),
        )


# Headers of Swift's answers that must stay as they were.
HEADERS = (
    "content-length",
    "content-type",
    "etag",
    "last-modified",
    "x-timestamp",
    "x-delete-at",
    "x-static-large-object",
    "x-object-manifest",
    "x-object-version-id",
    "x-versions-location",
    "x-versions-enabled",
    "x-storage-policy",
    "x-container-object-count",
    "x-container-bytes-used",
    "x-account-object-count",
    "x-account-bytes-used",
    "x-account-container-count",
    "x-container-read",
)


def look(store: Store) -> Answers:
    """Asks the store for all that it can tell: the answers, by question."""
    seen = {}
    c = store.cli
    seen["users"] = c("user", "list")
    seen["policies"] = c("policy", "list")
    for account in ("alpha", "beta"):
        a = ("--account", account)
        seen[f"account {account}"] = c("account", "show", account)
        containers = c("container", "list", *a)
        seen[f"containers {account}"] = containers
        for container in sorted(names(containers)):
            seen[f"container {account}/{container}"] = c("container", "show", container, *a)
            versions = c("object", "list", container, "--versions", "--properties", *a)
            seen[f"versions {account}/{container}"] = versions
            for entry in entries(versions):
                if entry.get("marker") or entry.get("deleted") or entry.get("drained"):
                    continue
                name, version = entry["name"], entry["version"]
                body = store.run("object", "get", container, name, "-", "--version", str(version), *a).stdout
                seen[f"content {account}/{container}/{name}/{version}"] = [len(body), hashlib.sha256(body).hexdigest()]
    token = store.swift.login("alpha:admin", "key of alpha:admin")
    reseller = store.swift.login("alpha:reseller", "key of reseller")

    def ask(path: str, headers: Headers) -> bytes:
        status, answer, body = store.swift.ask("GET", "/v1/AUTH_alpha" + path, headers)
        kept = {k: v for k, v in answer.items() if k in HEADERS or "-meta-" in k}
        # The text of an error names its request.
        said = [kept, len(body), hashlib.sha256(body).hexdigest()] if status < 400 else []
        seen[f"GET {path}"] = [status, *said]
        return body

    for container in json.loads(ask("?format=json", token)):
        path = "/" + container["name"]
        ask(path + "?format=json", reseller)
        listing = (
            json.loads(ask(path + "?format=json&versions", token) or b"[]")
            if container["name"] == "null-versions"
            else []
        )
        for entry in listing:
            if entry.get("name"):
                ask(f"{path}/{entry['name']}?version-id={entry['version_id']}", token)
        for entry in json.loads(store.swift.ask("GET", "/v1/AUTH_alpha" + path + "?format=json", token)[2] or b"[]"):
            ask(f"{path}/{urllib.parse.quote(entry['name'])}", token)
    ask("/web/", {})
    return seen


def entries(listing: Any) -> list[Any]:
    if isinstance(listing, list):
        return listing
    return next((v for v in listing.values() if isinstance(v, list)), [])


def names(listing: Any) -> list[str]:
    return [e["name"] if isinstance(e, dict) else e for e in entries(listing)]


def missing(old: Any, new: Any, where: str = "") -> Iterator[str]:
    """Names everything in the old answer that the new one lacks or contradicts."""
    if isinstance(old, dict) and isinstance(new, dict):
        for key, value in old.items():
            if key not in new:
                yield f"{where}.{key} is gone"
            else:
                yield from missing(value, new[key], f"{where}.{key}")
    elif isinstance(old, list) and isinstance(new, list):
        if len(old) != len(new):
            yield f"{where}: {len(old)} before, {len(new)} now"
        for n, (a, b) in enumerate(zip(old, new, strict=False)):
            yield from missing(a, b, f"{where}[{n}]")
    # Releases up to 0.5 had another word for this mode.
    elif old != new and not (where.endswith(".versioning") and old == "suspended" and new == "off"):
        yield f"{where}: {str(old)[:80]!r} before, {str(new)[:80]!r} now"


def make(binary: str, archive: str, seed: str | None = None) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        data = f"{scratch}/store"
        with Server(binary, data) as store:
            fill(store)
        for part in range(3 if seed else 0):
            with Server(binary, data, "--snapshot-log", "16KiB") as store:
                draw(store, f"{seed} {part}")
                store.daemon.kill()
        with Server(binary, data) as store:
            seen = settled(store)
        answers = pathlib.Path(scratch, "answers.json")
        answers.write_text(json.dumps(seen, indent=1, ensure_ascii=False, sort_keys=True))
        pack(archive, data, answers)
    print(f"{len(seen)} answers")


def settled(store: Store) -> Answers:
    """The answers once they stay the same: counters reach their accounts a moment later."""
    before = None
    while (seen := look(store)) != before:
        before = seen
        time.sleep(1)
    return seen


def unpack(archive: str, directory: str) -> Answers:
    """Unpacks the store into `directory`/store, and returns its answers."""
    with tarfile.open(archive) as packed:
        packed.extractall(directory)
    answers: Answers = json.loads(pathlib.Path(directory, "answers.json").read_text())
    return answers


def compare(before: Answers, store: Store, when: str) -> None:
    expect_answers(before, look(store), when)


def expect_answers(before: Answers, now: Answers, when: str) -> None:
    faults = list(missing(before, now))
    expect(not faults, "\n".join([f"{when}: {len(faults)} answers differ", *faults[:20]]))


def expect_highest_level(store: Store) -> None:
    levels = store.cli("cluster", "status", "--wait", "2m")["levels"]
    expect(levels["current"] == levels["known"], f"the store is not raised: {levels}")


def check(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        before = unpack(archive, scratch)
        # The second time it opens what this release wrote itself.
        for attempt in ("opened", "opened again"):
            with Server(binary, f"{scratch}/store") as store:
                compare(before, store, attempt)
    print(f"all {len(before)} answers as before, twice")


def accept(binary: str, archive: str) -> None:
    """Takes over the answers that differ, where a change of them is right."""
    with tempfile.TemporaryDirectory() as scratch:
        before = unpack(archive, scratch)
        shutil.copytree(f"{scratch}/store", f"{scratch}/opened")
        with Server(binary, f"{scratch}/opened") as store:
            seen = look(store)
        answers = pathlib.Path(scratch, "answers.json")
        for question, answer in before.items():
            for change in missing(answer, seen.get(question), question):
                print(change)
                before[question] = seen[question]
        answers.write_text(json.dumps(before, indent=1, ensure_ascii=False, sort_keys=True))
        pack(archive, f"{scratch}/store", answers)


def pack(archive: str, data: str, answers: pathlib.Path) -> None:
    """Leaves out the 48 MiB of ballast that each metadata node creates again."""
    with tarfile.open(archive, "w:xz", preset=9) as packed:
        packed.add(data, "store", filter=lambda member: None if member.name.endswith("/ballast") else member)
        packed.add(answers, "answers.json")


if __name__ == "__main__":
    verbs: dict[str, Callable[..., None]] = {"make": make, "check": check, "accept": accept}
    if len(sys.argv) < 4 or sys.argv[1] not in verbs:
        sys.exit(__doc__)
    try:
        verbs[sys.argv[1]](os.path.abspath(sys.argv[2]), *sys.argv[3:])
    except Failed as failure:
        sys.exit(str(failure))
