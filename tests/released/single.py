"""The upgrade of the stores that a single server wrote, and the way back."""

import hashlib
import json
import re
import subprocess
from collections.abc import Callable
from pathlib import Path

from store import FAR, compare, expect_highest_level, unpack

from support.build import PREVIOUS_LEVEL, PREVIOUS_RELEASE
from support.daemon import Daemon
from support.http import Http
from support.server import Server, Store, start_server
from support.waiting import Failed, expect, wait_until

ARCHIVE = str(Path(__file__).with_name(f"{PREVIOUS_RELEASE}.tar.xz"))
FIRST_ARCHIVE = str(Path(__file__).with_name("9e4b56e.tar.xz"))

# Whether a server that upgrades the store in a directory has come to a step.
Moments = dict[str, Callable[[Path, Daemon], bool]]


def noted_level(data: Path) -> int:
    return int(json.loads((data / "meta/node.json").read_text()).get("level", 1))


COPYING: Moments = {
    "the copy is begun": lambda data, _: any(data.glob("meta-before-*")),
    "the copy is whole": lambda data, _: any(data.glob("meta-before-*[0-9]")),
}
CONVERTING: Moments = {
    "the conversion is noted": lambda data, _: noted_level(data) > 1,
    "the store is converted": lambda _, server: "converted the metadata" in server.log(),
}
RAISING: Moments = {
    "the level is noted": lambda data, _: noted_level(data) > PREVIOUS_LEVEL,
    "a partition is raised": lambda _, server: "a partition was raised" in server.log(),
    "the store is raised": lambda _, server: "raised to a new level" in server.log(),
}


def back(old: str, new: str, scratch: str) -> None:
    """the released store is raised, written to, refused by its release, and put back"""
    # The command in the log must quote this path.
    scratch = f"{scratch}/an operator's disk"
    answers, data = unpack(ARCHIVE, scratch), f"{scratch}/store"
    with Server(new, data) as store:
        compare(answers, store, "raised")
        write(store)
    expect_refusal(old, data)
    go_back(store.daemon, old, data)
    with Server(old, data) as store:
        compare(answers, store, "put back")
    with Server(new, data) as store:
        compare(answers, store, "raised again")


def kills(old: str, new: str, scratch: str) -> None:
    """the way back stays open if the server is killed during the raise"""
    kill_and_go_back(ARCHIVE, COPYING | RAISING, old, new, scratch)


def conversion(old: str, new: str, scratch: str) -> None:
    """a server is killed while it converts the store of the first release, whose copy the old release then opens"""
    kill_and_go_back(FIRST_ARCHIVE, COPYING | CONVERTING, old, new, scratch)


def kill_and_go_back(archive: str, moments: Moments, old: str, new: str, scratch: str) -> None:
    for number, (moment, has_come) in enumerate(moments.items()):
        answers, data = unpack(archive, f"{scratch}/{number}"), f"{scratch}/{number}/store"
        with start_server(new, data, "--log", "warn,cairn=info,meta=info,cairn_operator=debug") as server:
            wait_until(moment, lambda: has_come(Path(data), server), pause=0.0001)
            server.kill()
        left = [copy.name for copy in Path(data).glob("meta-before-*")]
        raised = server.log().count("a partition was raised")
        print(f"killed when {moment}: {left}, {raised} partitions raised", flush=True)
        with Server(new, data) as store:
            compare(answers, store, "raised after the kill")
            write(store)
            store.daemon.kill()
        go_back(store.daemon, old, data)
        with Server(old, data) as store:
            compare(answers, store, "put back after the kill")


def change_pointers(store: Store) -> None:
    """Changes the objects whose current version the first release named by a pointer."""
    token = store.swift.login("alpha:admin", "key of alpha:admin")
    for name, change, header, value in (
        ("ends", f"set --delete-at {FAR + 1}", "x-delete-at", str(FAR + 1)),
        ("ends", "unset --delete-at", "x-delete-at", None),
        ("o", "set --mime-type text/x-changed", "content-type", "text/x-changed"),
    ):
        path = f"/v1/AUTH_alpha/null-versions/{name}"
        _, before = store.swift.ok("GET", path, token)
        store.cli("object", *change.split(), "null-versions", name, "-a", "alpha")
        headers, content = store.swift.ok("GET", path, token)
        expect((headers.get(header), content) == (value, before), f"{name} after {change}: {headers} {content!r}")


def write(store: Store) -> None:
    """Changes old objects of a raised store, and uses the new features."""
    expect_highest_level(store)
    change_pointers(store)
    for line in (
        "container set all-versions --keep-newest 2 --lock",
        "object put all-versions again - --legal-hold",
        "object put plain new -",
        "object delete plain sizes/block",
    ):
        store.cli(*line.split(), "-a", "alpha", data=b"new")
    token = store.swift.login("alpha:admin", "key of alpha:admin")
    store.swift.ok("PUT", "/v1/AUTH_alpha/null-versions/o", token, b"new")


def files(data: str) -> set[tuple[Path, bytes]]:
    return {(path, hashlib.sha256(path.read_bytes()).digest()) for path in Path(data).rglob("*") if path.is_file()}


def expect_refusal(old: str, data: str) -> None:
    before = files(data)
    with start_server(old, data) as server:
        wait_until("the old release ends on the raised store", lambda: server.process.poll() is not None)
    said = server.log().strip()
    expect(server.process.returncode == 1 and "this version of cairn knows" in said, f"no clear refusal: {said}")
    changed = sorted({str(path) for path, _ in before ^ files(data)})
    expect(not changed, f"the old release changed the raised store: {changed}")
    print(f"the old release changes no file, and says: {said}", flush=True)


def go_back(server: Daemon, old: str, data: str) -> None:
    """Runs the command in the server's log. The old release then advises to give up the later objects."""
    command = re.search(r"stop the server and run `(.*)`", server.log())
    if not command:
        raise Failed("the server's log does not say how to go back")
    subprocess.run(["sh", "-c", command[1]], check=True)
    with start_server(old, data) as daemon:
        ready = daemon.ready()
        store = Store(old, ready["credentials"], Http(ready["swift"]))
        # The old release notices the rollback as each volume registers.
        advice = ["garbage", "allow", *sorted(path.name for path in Path(data, "volumes").iterdir())]
        wait_until(f"the advice {advice}", lambda: " ".join(advice).encode() in store.run("cluster", "status").stdout)
        store.cli(*advice)
