"""Tests every cell of the table in deploy/docs/reference/roles.md. An action succeeded if its effect is visible."""

import io
import json
import re
import tarfile
import time
from pathlib import Path

import pytest
import requests

from support.build import TREE
from support.data import unique
from support.people import APIS, Person

RANKS = {"service": 0, "member": 0, "reader": 1, "writer": 2, "admin": 3, "reseller": 4, "operator": 5, "nobody": 6}
RATE = 5


def table():
    """The lowest role by action and API."""
    page = Path(TREE, "deploy/docs/reference/roles.md").read_text()
    text = page.partition("| action | S3 | Swift | console | native |\n")[2]
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in text.partition("\n\n")[0].splitlines()[1:]]
    cells = {(action, api): role for action, *roles in rows for api, role in zip(APIS, roles, strict=True)}
    return {cell: role for cell, role in cells.items() if role != "-"}


class World:
    """The account `a` with a user of each role, and an admin of another account who tries the same."""

    def __init__(self, store):
        self.people = [Person(store, "b:admin", "admin", "a")]
        self.people += [Person(store, f"a:{role}" if rank < 4 else f"the-{role}", role, "a")
                        for role, rank in RANKS.items() if role != "nobody"]
        self.admin, self.operator = self.people[-3], self.people[-1]

    def empty(self):
        # S3 finds the bucket of another account only if S3 created it.
        name = unique("box")
        assert self.admin.s3("PUT", f"/{name}") == ""
        return name

    def filled(self, headers=None):
        name = self.empty()
        if headers:
            assert self.operator.swift("POST", name, headers).startswith("204")
        assert self.admin.s3("PUT", f"/{name}/the-name", "the-content") == ""
        return name

    def versioned(self):
        """A bucket whose object has an old version, and that version's ID in S3 and Swift, and as a number."""
        name = self.filled({"X-Versions-Enabled": "true"})
        old = self.admin.user.send("HEAD", f"/{name}/the-name").headers["x-amz-version-id"]
        assert self.admin.s3("PUT", f"/{name}/the-name", "new") == ""
        return name, old, old.replace(".", "").ljust(16, "0")

    def lockable(self, headers=None):
        name = unique("box")
        assert self.admin.s3("PUT", f"/{name}", headers={"x-amz-bucket-object-lock-enabled": "true"}) == ""
        assert self.admin.s3("PUT", f"/{name}/the-name", "the-content", headers) == ""
        return name

    def shows(self, path, text=""):
        response = self.operator.swift("HEAD", path)
        return response.startswith("20") and text in response

    def hold(self, box):
        return "<Status>ON" in self.admin.s3("GET", f"/{box}/the-name?legal-hold")

    def version(self, box):
        page = self.operator.console("GET", "object", box, name="the-name")
        return re.search(r'version(?:=|" value=")(\d+)', page)[1]

    def keys(self, person):
        return self.operator.console("GET", "user", user=person.name)


def writes(name):
    return {"s3": lambda p, box: p.s3("PUT", f"/{box}/{name}", "new"),
            "swift": lambda p, box: p.swift("PUT", f"{box}/{name}", body="new"),
            "console": lambda p, box: p.console("POST", "upload-whole", box, "new", name=name, size=3, taken="replace"),
            "native": lambda p, box: p.native(f"object put {box} {name} -", "new")}


CREATES = {"s3": lambda p, box: p.s3("PUT", f"/{box}"),
           "swift": lambda p, box: p.swift("PUT", box),
           "console": lambda p, box: p.console("POST", "files", box),
           "native": lambda p, box: p.native(f"container create {box}")}


def actions(w):
    """For each action: a function that makes its subject, its request at each API, and a test of its effect."""
    def holds(status, button, command):
        body = f"<LegalHold><Status>{status}</Status></LegalHold>"
        return {"s3": lambda p, box: p.s3("PUT", f"/{box}/the-name?legal-hold", body),
                "console": lambda p, box: p.console("POST", "object", box, name="the-name", do=button,
                                                    version=w.version(box)),
                "native": lambda p, box: p.native(f"object {command} {box} the-name --legal-hold")}

    def exists(p, box, reply):
        # S3 creates the buckets of resellers and operators in the account `default`.
        return w.shows(box) or (":" not in p.name and f"<Name>{box}<" in p.s3("GET", "/"))

    def exceeded(p, box, reply):
        is_stored = w.shows(f"{box}/new")
        assert is_stored or p is w.people[0] or RANKS[p.role] < RANKS["writer"] or "quota" in reply, reply
        return is_stored

    def limit_account(value):
        assert w.operator.swift("POST", "", {"X-Account-Quota-Bytes": value}).startswith("204")

    def in_full_account():
        limit_account("")
        box = w.filled()
        limit_account("1")
        return box

    def disable_key(p):
        w.operator.console("POST", "key", user=p.name, id=p.user.access_key, do="off")
        return p.user.access_key

    def enabled_key(p, _, reply):
        is_enabled = ">Enable<" not in w.keys(p)
        w.operator.console("POST", "key", user=p.name, id=p.user.access_key, do="on")
        return is_enabled

    def public(box):
        return json.dumps({"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                                         "Resource": f"arn:aws:s3:::{box}/*"}})

    def settings(box):
        return w.operator.console("GET", "settings", box)

    versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    lock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
    return {
        "list objects": (w.filled, {
            "s3": lambda p, box: p.s3("GET", f"/{box}"),
            "swift": lambda p, box: p.swift("GET", box),
            "console": lambda p, box: p.console("GET", "folder", box),
            "native": lambda p, box: p.native(f"object list {box}"),
        }, lambda p, box, reply: "the-name" in reply),
        "read an object": (w.filled, {
            "s3": lambda p, box: p.s3("GET", f"/{box}/the-name"),
            "swift": lambda p, box: p.swift("GET", f"{box}/the-name"),
            "console": lambda p, box: p.console("GET", "download", box, name="the-name"),
            "native": lambda p, box: p.native(f"object get {box} the-name -"),
        }, lambda p, box, reply: "the-content" in reply),
        "read an old version": (w.versioned, {
            "s3": lambda p, it: p.s3("GET", f"/{it[0]}/the-name?versionId={it[1]}"),
            "swift": lambda p, it: p.swift("GET", f"{it[0]}/the-name?version-id={it[1]}"),
            "console": lambda p, it: p.console("GET", "download", it[0], name="the-name", version=it[2]),
            "native": lambda p, it: p.native(f"object get {it[0]} the-name - --version {it[2]}"),
        }, lambda p, it, reply: "the-content" in reply),
        "delete a version": (w.versioned, {
            "s3": lambda p, it: p.s3("DELETE", f"/{it[0]}/the-name?versionId={it[1]}"),
            "swift": lambda p, it: p.swift("DELETE", f"{it[0]}/the-name?version-id={it[1]}"),
            "console": lambda p, it: p.console("POST", "object", it[0], name="the-name", version=it[2], do="remove"),
            "native": lambda p, it: p.native(f"object delete {it[0]} the-name --version {it[2]}"),
        }, lambda p, it, reply: not w.shows(f"{it[0]}/the-name?version-id={it[1]}")),
        "write an object": (w.empty, writes("new"), lambda p, box, reply: w.shows(f"{box}/new")),
        "delete an object": (w.filled, {
            "s3": lambda p, box: p.s3("DELETE", f"/{box}/the-name"),
            "swift": lambda p, box: p.swift("DELETE", f"{box}/the-name"),
            "console": lambda p, box: p.console("POST", "delete", box, chosen="othe-name", sure="yes"),
            "native": lambda p, box: p.native(f"object delete {box} the-name"),
        }, lambda p, box, reply: not w.shows(f"{box}/the-name")),
        "create a bucket": (lambda: unique("box"), CREATES, exists),
        "delete a bucket": (w.empty, {
            "s3": lambda p, box: p.s3("DELETE", f"/{box}"),
            "swift": lambda p, box: p.swift("DELETE", box),
            "console": lambda p, box: p.console("POST", "delete", box, whole="yes", sure="yes"),
            "native": lambda p, box: p.native(f"container delete {box}"),
        }, lambda p, box, reply: not w.shows(box)),
        "change versioning": (w.empty, {
            "s3": lambda p, box: p.s3("PUT", f"/{box}?versioning", versioning),
            "swift": lambda p, box: p.swift("POST", box, {"X-Versions-Enabled": "true"}),
            "console": lambda p, box: p.console("POST", "settings", box, do="versions",
                                                versions="every version is kept"),
            "native": lambda p, box: p.native(f"container set {box} --versioning unlimited"),
        }, lambda p, box, reply: w.shows(box, "'x-versions-enabled': 'True'")),
        "change the storage policy": (w.empty, {
            "console": lambda p, box: p.console("POST", "settings", box, do="storage", storage="TWOCOPIES"),
            "native": lambda p, box: p.native(f"container set {box} --policy TWOCOPIES"),
        }, lambda p, box, reply: w.shows(box, "TWOCOPIES")),
        "turn object lock on": (lambda: w.filled({"X-Versions-Enabled": "true"}), {
            "s3": lambda p, box: p.s3("PUT", f"/{box}?object-lock", lock),
            "native": lambda p, box: p.native(f"container set {box} --lock"),
        }, lambda p, box, reply: "objects can be locked" in settings(box)),
        "set a legal hold": (w.lockable, holds("ON", "hold", "lock"), lambda p, box, reply: w.hold(box)),
        "release a legal hold": (lambda: w.lockable({"x-amz-object-lock-legal-hold": "ON"}),
                                 holds("OFF", "release", "unlock"), lambda p, box, reply: not w.hold(box)),
        "make a bucket public": (w.empty, {
            "s3": lambda p, box: p.s3("PUT", f"/{box}?policy", public(box)),
            "swift": lambda p, box: p.swift("POST", box, {"X-Container-Read": ".r:*"}),
            "console": lambda p, box: p.console("POST", "settings", box, do="public", sure="yes"),
            "native": lambda p, box: p.native(f"container set {box} -p swift:x-container-read=.r:*"),
        }, lambda p, box, reply: w.shows(box, ".r:*") or "s3:GetObject" in w.admin.s3("GET", f"/{box}?policy")),
        "read the keys of temporary URLs": (lambda: w.filled({"X-Container-Meta-Temp-URL-Key": "the-key"}), {
            "swift": lambda p, box: p.swift("HEAD", box),
            "native": lambda p, box: p.native(f"container show {box}"),
        }, lambda p, box, reply: "the-key" in reply),
        "set a key of temporary URLs": (w.empty, {
            "swift": lambda p, box: p.swift("POST", box, {"X-Container-Meta-Temp-URL-Key": "the-key"}),
            "native": lambda p, box: p.native(f"container set {box} -p temp-url-key=the-key"),
        }, lambda p, box, reply: w.shows(box, "the-key")),
        "change a bucket's quota": (w.empty, {
            "swift": lambda p, box: p.swift("POST", box, {"X-Container-Meta-Quota-Bytes": "9"}),
            "console": lambda p, box: p.console("POST", "settings", box, do="quota", quota=9),
            "native": lambda p, box: p.native(f"container set {box} --quota 9GiB"),
        }, lambda p, box, reply: w.shows(box, "quota-bytes") or 'value="9GiB"' in settings(box)),
        "change an account's quota": (lambda: limit_account("9"), {
            "swift": lambda p, _: p.swift("POST", "", {"X-Remove-Account-Quota-Bytes": "x"}),
            "native": lambda p, _: p.native("account unset a -p quota-bytes"),
        }, lambda p, _, reply: not w.shows("", "quota-bytes")),
        "exceed a bucket's quota": (
            lambda: w.filled({"X-Container-Meta-Quota-Bytes": "12"}), writes("new"), exceeded),
        "exceed an account's quota": (in_full_account, writes("new"), exceeded),
        "create an access key of one's own": (lambda: None, {
            "console": lambda p, _: p.console("POST", "key", user=p.name, do="create"),
            "native": lambda p, _: p.native(f"key create {p.name}"),
        }, lambda p, _, reply: any(key != p.user.access_key and key in reply
                                  for key in re.findall(r"<code>(\w+)</code>", w.keys(p)))),
        "enable a key that an operator disabled": (lambda: None, {
            "console": lambda p, _: p.console("POST", "key", user=p.name, id=disable_key(p), do="on"),
            "native": lambda p, _: p.native(f"key set {disable_key(p)} --enable"),
        }, enabled_key),
        "create a user": (lambda: unique("a:user"), {
            "console": lambda p, name: p.console("POST", "user", user=name, role="reader", do="create"),
            "native": lambda p, name: p.native(f"user create {name} --role reader"),
        }, lambda p, name, reply: name in w.operator.console("GET", "access")),
    }


CELLS = table()
RATES = {cell: role for cell, role in CELLS.items() if cell[0].endswith("-rate`")}


@pytest.fixture(scope="module")
def world(start):
    return World(start())


def test_the_table_has_a_cell_for_each_request(world):
    tried = {(action, api) for action, (_, requests_, _) in actions(world).items() for api in requests_}
    assert tried == CELLS.keys() - RATES.keys() and len(RATES) == 2 * len(APIS)


@pytest.mark.parametrize("action, api", [cell for cell in CELLS if cell not in RATES])
def test_roles(world, action, api):
    prepare, requests_, has_effect = actions(world)[action]
    subject, is_used = None, True
    try:
        for person in world.people:
            subject = prepare() if is_used else subject
            reply = requests_[api](person, subject)
            is_done = has_effect(person, subject, reply)
            # The admin of another account has the rights of a member here.
            rank = 0 if person is world.people[0] else RANKS[person.role]
            assert is_done == (rank >= RANKS[CELLS[action, api]]), (person.name, reply)
            is_used = (is_done and not action.startswith(("read", "list"))) or action == "create a bucket"
    finally:
        if "account's quota" in action:
            world.operator.swift("POST", "", {"X-Account-Quota-Bytes": ""})


@pytest.mark.parametrize("api", APIS)
def test_an_object_is_replaced_in_a_full_container(world, api):
    box = world.filled({"X-Container-Meta-Quota-Bytes": "11", "X-Container-Meta-Quota-Count": "1"})
    reply = writes("the-name")[api](world.admin, box)
    assert world.admin.s3("GET", f"/{box}/the-name") == "new", reply


@pytest.mark.parametrize("quota, most", [("Bytes", "5"), ("Count", "1")])
def test_a_swift_archive_counts_against_the_quota_of_its_account(world, quota, most):
    writer = newcomer(world.admin.store)
    reseller = Person(writer.store, world.people[-2].name, "reseller", writer.account)
    writer.swift("PUT", "archive")
    writer.swift("PUT", "box", {"X-Versions-Location": "archive"})
    assert reseller.swift("POST", "", {f"X-Account-Quota-{quota}": most}).startswith("204")
    assert writer.swift("PUT", "box/o", body="old").startswith("201")
    assert writer.swift("PUT", "box/o", body="new").startswith("413")
    assert "'x-container-object-count': '0'" in writer.swift("HEAD", "archive")


@pytest.fixture(scope="module")
def limited(start):
    return start("--object-rate", str(RATE), "--bucket-rate", str(RATE))


def newcomer(store):
    """A writer in a new account, which has no burst allowance yet."""
    account = unique("account")
    return Person(store, f"{account}:writer", "writer", account)


def delays(store):
    metrics = requests.get(f"http://{store.ready['address']}/metrics", timeout=120).text
    return re.findall(r"^cairn_gateway_slowed_total .*", metrics, re.MULTILINE)


def is_limited(request, times=4):
    began = time.monotonic()
    for _ in range(times):
        request()
    return time.monotonic() - began >= (times - 1) / RATE


@pytest.mark.parametrize("action, api", RATES)
def test_rates(limited, action, api):
    writer, box = newcomer(limited), unique("box")
    assert writer.swift_session and writer.console_session
    if "object" in action:
        writer.swift("PUT", box)
    request = writes("new")[api] if "object" in action else lambda p, _: CREATES[api](p, unique("box"))
    before = delays(limited)
    took_long = is_limited(lambda: request(writer, box))
    assert took_long if RATES[action, api] == "nobody" else delays(limited) == before
    assert writer.swift("GET", box if "object" in action else "").startswith("200")


def test_swift_bulk_operations_and_copies_are_rate_limited(limited):
    writer, packed = newcomer(limited), io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name in "abcd":
            archive.addfile(tarfile.TarInfo(f"unpacked/{name}"))
    began = time.monotonic()
    assert "Files Created: 4" in writer.swift("PUT", "?extract-archive=tar", body=packed.getvalue())
    assert time.monotonic() - began >= 3 / RATE
    for name in ("copies", "deletions"):
        writer.swift("PUT", name)
    sources = iter("abcd")
    assert is_limited(lambda: writer.swift("COPY", f"unpacked/{next(sources)}", {"Destination": "copies/copy"}))
    assert is_limited(lambda: writer.swift("POST", "?bulk-delete", {"Content-Type": "text/plain"}, "deletions/o"))
    stranger, before = Person(limited, "other:admin", "admin", writer.account), delays(limited)
    assert all(stranger.swift("PUT", "guarded/o").startswith("403") for _ in range(4))
    assert delays(limited) == before
