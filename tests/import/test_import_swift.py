"""`cairn import` from a real OpenStack Swift, and from Cairn's Swift API."""

import json
import pathlib
import subprocess
import sys
import time

import pytest
import swiftclient
from importing import Import, Proxy, differences

from support.data import content, md5, unique
from support.store import Store
from support.waiting import eventually, eventually_true

pytestmark = pytest.mark.long

NAME = "My Files_ä"
HEADERS = ("x-object-meta-", "x-object-manifest", "x-static-large-object", "x-symlink-", "x-delete-at", "etag",
           "content-type", "content-disposition")


@pytest.fixture(params=["openstack", "cairn"])
def old(request, tmp_path):
    if request.param == "cairn":
        with Store() as source:
            source.user().swift.head_account()
            yield source.user().swift
        return
    script = pathlib.Path(__file__).with_name("swift_server.py")
    command = [sys.executable, "-Wignore", script]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as server:
        try:
            url = server.stdout.readline().strip()
            assert url
            yield swiftclient.Connection(preauthurl=url, preauthtoken="any", retries=0)
        finally:
            server.kill()


def read(swift, container, name, query):
    headers, body = swift.get_object(container, name, query_string=query)
    return {key: value for key, value in headers.items() if key.startswith(HEADERS)}, md5(body)


def contents(swift):
    objects = {(one["name"], query): (one["bytes"], one["last_modified"], read(swift, NAME, one["name"], query))
               for one in swift.get_container(NAME)[1] for query in ("", "symlink=get")}
    versions = [(one["name"], one["version_id"], one["is_latest"], "x-deleted" in one["content_type"]
                 or read(swift, "history", one["name"], f"version-id={one['version_id']}"))
                for one in swift.get_container("history", query_string="versions")[1]]
    return objects, versions


def test_a_swift_account_arrives(old, store):
    old.put_container(NAME, {"X-Container-Meta-Color": "red", "X-Container-Meta-Gone": "1", "X-Container-Read": ".r:*"})
    old.put_container("segments", {"X-Container-Write": "other:user"})
    old.put_container("history")
    etags = [old.put_object("segments", f"s/{n}", content(n, 300_000)) for n in range(2)]
    manifest = json.dumps([{"path": f"/segments/s/{n}"} for n in range(2)])
    for name in "a b+//ä", "removed", "posted":
        old.put_object(NAME, name, name.encode(), content_type="text/x", headers={
            "X-Object-Meta-A": "ä", "Content-Disposition": "inline", "X-Delete-At": str(int(time.time()) + 86400)})
    old.put_object(NAME, "dynamic", b"", headers={"X-Object-Manifest": "segments/s/"})
    old.put_object(NAME, "static link", b"",
                   headers={"X-Symlink-Target": "segments/s/1", "X-Symlink-Target-Etag": etags[1]})
    old.put_object("history", "unversioned", b"0")
    old.post_container("history", {"X-Versions-Enabled": "true"})
    for container in NAME, "history":
        old.put_object(container, "static", manifest, content_type="video/x", query_string="multipart-manifest=put")
        old.put_object(container, "link", b"", headers={"X-Symlink-Target": "segments/s/0"})
    for name in "deleted", "deleted", "kept", "kept":
        old.put_object("history", name, unique(name))
    old.delete_object("history", "deleted")

    run, new = Import(store, old.url, "--token-file", old.token), store.user().swift
    reports = run.run(code=1)
    assert [differences(one) for one in reports.values()] == [
        {}, {}, {None: "x-container-write is not copied: other:user"}]
    old.post_container("segments", {"X-Container-Write": ""})
    old.post_container(NAME, {"X-Container-Meta-Gone": "", "X-Container-Meta-Quota-Count": "1"})
    old.delete_object(NAME, "removed")
    old.post_object(NAME, "posted", {"X-Object-Meta-B": "2"})
    old.post_object("history", "kept", {"X-Object-Meta-B": "2"})
    assert {one["state"] for one in run.run("--finish").values()} == {"equal"}
    assert contents(new) == contents(old)

    def has_the_settings():
        headers = new.head_container(NAME)
        names = "meta-color", "meta-gone", "meta-quota-count", "read"
        assert [headers.get("x-container-" + name) for name in names] == ["red", None, "1", ".r:*"]

    eventually(has_the_settings)


@pytest.mark.parametrize("old", ["cairn"], indirect=True)
def test_a_public_container_stays_public_among_private_buckets(old):
    old.put_container("site", {"X-Container-Read": ".r:*"})
    old.put_object("site", "page", b"1")
    with Store("--private-buckets") as store:
        url, _ = store.user().swift.get_auth()
        Import(store, old.url, "--token-file", old.token).run("--finish")
        eventually_true(lambda: store.fetch("GET", f"{url}/site/page").status == 200)


@pytest.mark.parametrize("old", ["openstack"], indirect=True)
def test_an_expired_token_is_read_again(old, store):
    old.put_container("files")
    old.put_object("files", "a", b"1")
    address = old.url.split("/")[2]
    with Proxy(address) as proxy:
        run = Import(store, old.url.replace(f"http://{address}", proxy.url), "--token-file", "first")

        def expire(request, reply):
            if request.path.partition("?")[0].endswith("/a") and request.headers["x-auth-token"] == "first":
                run.file.write_text("second")
                reply.status = 401

        proxy.tamper = expire
        assert run.finish()["files"]["state"] == "equal" and run.file.read_text() == "second"
    assert store.user().swift.get_object("files", "a")[1] == b"1"
