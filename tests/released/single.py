"""The upgrade of the released store, which a single server wrote, and the way back."""

import contextlib
import functools
import hashlib
import json
import re
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

from store import FAR, Answers, compare, expect_highest_level, look, unpack

from support.daemon import ANY_PORT, Daemon
from support.http import Http
from support.server import Server, Store, start_server
from support.waiting import Failed, expect, wait_until

ARCHIVE = str(Path(__file__).with_name("9e4b56e.tar.xz"))


@functools.cache
def own_answers(old: str) -> Answers:
    """The old release's answers from the untouched store. Those in the archive include later corrections."""
    with tempfile.TemporaryDirectory() as scratch:
        questions = unpack(ARCHIVE, scratch).keys()
        with Server(old, f"{scratch}/store") as store:
            answers = look(store)
    expect(answers.keys() == questions, "the old release does not find the contents of its store")
    return answers


def unraised(old: str, new: str, scratch: str) -> None:
    """new daemons answer as before from the released store while it is not raised"""
    answers, data = unpack(ARCHIVE, scratch), f"{scratch}/store"
    with contextlib.ExitStack() as stack:

        def start(binary: str, role: str, *options: str) -> dict[str, str]:
            common = ["--listen", ANY_PORT, "--secret", f"{data}/secret"]
            return stack.enter_context(Daemon(binary, f"{scratch}/{role}", role, *common, *options)).ready()

        # `cairn server` would raise the store, and a new gateway would wait for that.
        meta = start(new, "meta", "--data", f"{data}/meta")["address"]
        start(new, "chunk", "--meta", meta, "--data", data, *(f"--volume={v}" for v in Path(data).glob("volumes/*")))
        swift = start(old, "gateway", "--meta", meta, "--admin-listen", ANY_PORT, "--cdn-listen", "none")["swift"]
        credentials = Path(data, "credentials.toml")
        credentials.write_text(re.sub(r"127\.0\.0\.1:\d+", meta, credentials.read_text()))
        store = Store(new, str(credentials), Http(swift))
        store.wait_until_healthy()
        compare(own_answers(old), Store(old, store.credentials, store.swift), "not raised, old clients")
        native = {question: answer for question, answer in answers.items() if not question.startswith("GET ")}
        compare(native, store, "not raised, new command line")
        change_pointers(store)
        expect(store.cli("cluster", "status")["levels"]["current"] == 0, "the store was raised")


def back(old: str, new: str, scratch: str) -> None:
    """the released store is raised, written to, refused by its release, and put back"""
    # The command in the log must quote this path.
    scratch = f"{scratch}/an operator's disk"
    answers, data = unpack(ARCHIVE, scratch), f"{scratch}/store"
    with Server(new, data) as store:
        compare(answers, store, "raised")
        write(store)
    expect_refusal(old, data)
    go_back(store.daemon)
    with Server(old, data) as store:
        compare(own_answers(old), store, "put back")
    with Server(new, data) as store:
        compare(answers, store, "raised again")


def kills(old: str, new: str, scratch: str) -> None:
    """the way back stays open if the server is killed during the raise"""
    moments: dict[str, Callable[[Path, Daemon], bool]] = {
        "the copy is begun": lambda data, _: any(data.glob("meta-before-*")),
        "the copy is whole": lambda data, _: any(data.glob("meta-before-*[0-9]")),
        "the level is noted": lambda data, _: "level" in json.loads((data / "meta/node.json").read_text()),
        "a partition is raised": lambda _, server: "a partition was raised" in server.log(),
        "the store is raised": lambda _, server: "raised to a new level" in server.log(),
    }
    for number, (moment, has_come) in enumerate(moments.items()):
        answers, data = unpack(ARCHIVE, f"{scratch}/{number}"), f"{scratch}/{number}/store"
        with start_server(new, data, "--log", "warn,cairn=info,cairn_client=debug") as server:
            wait_until(moment, lambda: has_come(Path(data), server), pause=0.0001)
            server.kill()
        left = [copy.name for copy in Path(data).glob("meta-before-*")]
        raised = server.log().count("a partition was raised")
        print(f"killed when {moment}: {left}, {raised} partitions raised", flush=True)
        with Server(new, data) as store:
            compare(answers, store, "raised after the kill")
            write(store)
            store.daemon.kill()
        go_back(store.daemon)
        with Server(old, data) as store:
            compare(own_answers(old), store, "put back after the kill")


def change_pointers(store: Store) -> None:
    """Changes the objects whose current version the old gateway named by a pointer."""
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


def go_back(server: Daemon) -> None:
    command = re.search(r"stop the server and run `(.*)`", server.log())
    if not command:
        raise Failed("the server's log does not say how to go back")
    subprocess.run(["sh", "-c", command[1]], check=True)
