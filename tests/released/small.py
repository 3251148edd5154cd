"""Programs of the first release on small contents, which that release does not know."""

from single import ARCHIVE
from store import compare, content, unpack

from support.daemon import ANY_PORT, Daemon
from support.http import Http
from support.server import Server, Store
from support.waiting import expect, wait_until

USES = ("read", "range", "append", "truncate", "link", "locate", "swift", "copy", "replace", "delete", "look")


def body(name: str) -> bytes:
    return content(name, 4096)


def state(store: Store, container: str, name: str) -> str:
    small = store.cli("object", "locate", container, name, "-a", "alpha")["small"]
    return str(small["state"]) if small else "chunks"


def use(old: Store, new: Store, container: str) -> None:
    """Each use meets a content of its own, in the state that the container is named after."""

    def run(store: Store, line: str) -> bytes:
        verb, *rest = line.split()
        done = store.run("object", verb, container, *rest, "-a", "alpha", data=b"more")
        expect(not done.returncode, f"{store.binary}, {container}: {line}: {done.stderr.decode()}")
        return done.stdout

    for name in USES:
        expect(state(new, container, name) == container, f"{name} is not {container}")
    expect(run(old, "get read -") == body("read"), "the old command line misreads")
    expect(run(old, "get range - --range 5-9") == body("range")[5:10], "the old command line misreads a range")
    expect(run(old, "locate locate --check").count(b"whole") == 6, "the old command line finds no chunks")
    for line in ("put append - --append", "truncate truncate 5", f"link link {container} linked", "put replace -"):
        run(old, line)
    for line in ("delete delete", "show look", "head look", "set look -p a=b", "list"):
        run(old, line)
    token, path = old.swift.login("alpha:admin", "key of alpha:admin"), f"/v1/AUTH_alpha/{container}"
    expect(old.swift.ok("GET", f"{path}/swift", token)[1] == body("swift"), "the old gateway misreads")
    old.swift.ok("PUT", f"{path}/copied", token | {"X-Copy-From": f"{container}/copy"}, b"")
    old.swift.ok("HEAD", f"{path}/look", token)
    expect(old.swift.ask("GET", f"{path}/delete", token).status == 404, "a deleted object is there")
    expect(state(new, container, "look") == container, "a request that needs no bytes unpacked a content")
    old.cli("container", "snapshot", container, f"{container}-snapshot", "-a", "alpha")

    expected = {name: body(name) for name in USES if name != "delete"}
    expected |= {"append": body("append") + b"more", "truncate": body("truncate")[:5], "replace": b"more"}
    expected |= {"linked": body("link"), "copied": body("copy")}
    for name, data in expected.items():
        expect(run(old, f"get {name} -") == data, f"{container}/{name} has other bytes")
        for place in (path, f"{path}-snapshot"):
            expect(new.swift.ok("GET", f"{place}/{name}", token)[1] == data, f"{place}/{name} has other bytes")


def old_clients(old: str, new: str, scratch: str) -> None:
    """the old command line and gateway use waiting and packed contents in the raised store"""
    answers, data = unpack(ARCHIVE, scratch), f"{scratch}/store"
    for container, wait in (("waiting", "5m"), ("packed", "100ms")):
        with Server(new, data, "--pack-after", wait) as store:
            for name in USES:
                store.cli("object", "put", "--create-bucket", container, name, "-", "-a", "alpha", data=body(name))
            if container == "packed":
                wait_until("all are packed", lambda: not store.cli("cluster", "status")["waiting"]["contents"])
            listen = ["--listen", ANY_PORT, "--admin-listen", ANY_PORT, "--cdn-listen", "none"]
            place = ["--meta", store.daemon.ready()["address"], "--secret", f"{data}/secret"]
            with Daemon(old, f"{scratch}/gateway", "gateway", *listen, *place) as gateway:
                use(Store(old, store.credentials, Http(gateway.ready()["swift"])), store, container)
    with Server(new, data) as store:
        contents = {question: answer for question, answer in answers.items() if question.startswith("content ")}
        compare(contents, store, "beside small contents")
