"""Versioning under concurrent writes and deletes, and requests that must be rejected."""

import concurrent.futures
import time

import pytest
import requests
from containers import delete, error_status, put, read, versions

from support.data import unique
from support.waiting import eventually

ACCOUNT = "cli"

# Rounds of each race. A bug of this kind typically shows once in ten to twenty rounds.
ROUNDS = 40


@pytest.fixture
def conn(server):
    return server.connection(ACCOUNT)


@pytest.fixture
def container(create):
    return create({"X-Versions-Enabled": "true"})


@pytest.fixture
def clients(server):
    """Three clients."""
    connections = [server.connection(ACCOUNT) for _ in range(3)]
    yield connections
    for client in connections:
        client.close()


def race(clients, *works):
    """Runs the functions concurrently, each with its own client, and returns their results."""
    with concurrent.futures.ThreadPoolExecutor(len(works)) as pool:
        return list(pool.map(lambda client, work: work(client), clients, works))


def copy(conn, container, name, version):
    """The status of a copy of a version."""
    headers = {"X-Auth-Token": conn.token, "Destination": f"{container}/copy"}
    return requests.request("COPY", f"{conn.url}/{container}/{name}?version-id={version}", headers=headers).status_code


def listed(conn, container):
    return [row["name"] for row in conn.get_container(container)[1]]


@pytest.mark.parametrize("suspended", [False, True])
def test_without_its_delete_marker_an_object_stays_deleted(conn, container, suspended):
    one, two = put(conn, container, "a", b"1"), put(conn, container, "a", b"2")
    put(conn, container, "b", b"", None)
    conn.delete_object(container, "a")
    conn.delete_object(container, "b")
    # Also for a marker on top of a restored version.
    put(conn, container, "c", b"3")
    put(conn, container, "c", b"4")
    put(conn, container, "c", b"", f"version-id={versions(conn, container, prefix='c')[1][1]}")
    conn.delete_object(container, "c")
    if suspended:
        conn.post_container(container, {"X-Versions-Enabled": "false"})
    markers = {name: version for name, version, _, is_marker in versions(conn, container) if is_marker}
    assert sorted(markers) == ["a", "b", "c"]
    for name, marker in markers.items():
        response = {}
        conn.delete_object(container, name, query_string=f"version-id={marker}", response_dict=response)
        assert response["headers"]["x-object-current-version-id"] == "null"
        assert read(conn, container, name) is None
    assert listed(conn, container) == []
    assert conn.head_container(container)["x-container-object-count"] == "0"
    assert versions(conn, container, prefix="a") == [("a", two, False, False), ("a", one, False, False)]
    assert read(conn, container, "a", one) == b"1"


@pytest.mark.parametrize("headers", [{}, {"X-Versions-Enabled": "true"}, {"X-Versions-Enabled": "false"}])
def test_a_put_to_the_null_version_is_rejected(conn, create, headers):
    container = create(headers)
    put(conn, container, "a", b"precious")
    assert error_status(put, conn, container, "a", b"", "version-id=null") == 400
    assert error_status(conn.put_object, container, "a", b"", query_string="version-id=null",
                        headers={"X-Symlink-Target": "x/y"}) == 400
    assert error_status(conn.put_object, container, "a", b"[]",
                        query_string="version-id=null&multipart-manifest=put") == 400
    assert read(conn, container, "a") == b"precious"
    assert len(versions(conn, container)) == 1


def test_versioning_and_archives_are_mutually_exclusive(conn, create):
    archive = create()
    for header in ("X-Versions-Location", "X-History-Location"):
        assert error_status(conn.put_container, unique("kept"),
                            headers={header: archive, "X-Versions-Enabled": "true"}) == 400
        kept, archived = create({"X-Versions-Enabled": "true"}), create({header: archive})
        assert error_status(conn.post_container, kept, {header: archive}) == 400
        assert error_status(conn.post_container, archived, {"X-Versions-Enabled": "true"}) == 400
        conn.post_container(kept, {"X-Versions-Enabled": "false"})
        assert error_status(conn.post_container, kept, {header: archive}) == 400
        # One request can switch from an archive to versioning.
        conn.post_container(archived, {header.replace("X-", "X-Remove-"): "x", "X-Versions-Enabled": "true"})


def test_a_version_listing_continues_after_a_null_version(conn, create):
    container = create()
    put(conn, container, "a", b"0")
    put(conn, container, "b", b"0")
    conn.post_container(container, {"X-Versions-Enabled": "true"})
    first = put(conn, container, "a", b"1")
    conn.post_container(container, {"X-Versions-Enabled": "false"})
    put(conn, container, "a", b"2")
    whole = versions(conn, container)
    assert [row[1] for row in whole][0::3] == ["null", "null"] and whole[1][1] == first
    rows = []
    while page := versions(conn, container, limit=1,
                           **({"marker": rows[-1][0], "version_marker": rows[-1][1]} if rows else {})):
        rows += page
    assert rows == whole
    assert error_status(versions, conn, container, version_marker=first) == 400
    assert copy(conn, container, "a", first) == 201
    assert read(conn, container, "copy") == b"1"
    conn.post_container(container, {"X-Versions-Enabled": "true"})
    put(conn, container, "b", b"1")
    assert copy(conn, container, "b", "null") == 404


def test_deleting_a_version_does_not_hide_a_concurrent_put(clients, conn, container):
    for number in range(ROUNDS):
        name = f"o{number}"
        put(conn, container, name, b"0")
        current = put(conn, container, name, b"1")
        race(clients, lambda c: delete(c, container, name, current), lambda c: put(c, container, name, b"2"))
        assert read(conn, container, name) == b"2"
        assert [data for _, _, data, _ in versions(conn, container, prefix=f"{name}")].count(True) == 1
    assert len(listed(conn, container)) == ROUNDS


def test_a_concurrent_restore_and_delete_stay_consistent(clients, conn, container):
    for number in range(ROUNDS):
        name = f"o{number}"
        version = put(conn, container, name, b"1")
        if number % 2:
            put(conn, container, name, b"2")
        race(clients, lambda c: error_status(put, c, container, name, b"", f"version-id={version}"),
             lambda c: delete(c, container, name, version))
        assert read(conn, container, name, version) is None
        there = read(conn, container, name) is not None
        assert (name in listed(conn, container)) == there
    conn.post_container(container, {"X-Versions-Enabled": "false"})
    for name, version, *_ in versions(conn, container):
        delete(conn, container, name, version)
    assert versions(conn, container) == listed(conn, container) == []
    eventually(lambda: conn.delete_container(container))


@pytest.mark.parametrize("header", ["X-Versions-Location", "X-History-Location"])
def test_an_archive_keeps_every_concurrently_overwritten_object(clients, conn, create, header):
    archive, source = create(), create()
    container = create({header: archive})
    for client in range(2):
        put(conn, source, f"s{client}", f"copy {client}".encode())
    stored = []

    def work(c):
        client = clients.index(c)
        for number in range(ROUNDS // 2):
            content = f"{client} {number}".encode()
            put(c, container, "o", content)
            stored.append(content)
            if client < 2 and number % 5 == 0:
                put(c, container, "o", b"", **{"X-Copy-From": f"{source}/s{client}"})

    race(clients, work, work, work)
    archived = [read(conn, archive, name) for name in listed(conn, archive)]
    kept = archived + [read(conn, container, "o")]
    assert set(stored) | {b"copy 0", b"copy 1"} == set(kept)
    # No old version remains in the container itself.
    assert len(versions(conn, container)) == 1
    assert conn.head_container(container)["x-container-bytes-used"] == str(len(kept[-1]))


def test_a_history_archive_keeps_every_deleted_object(clients, conn, create):
    archive = create()
    container = create({"X-History-Location": archive})
    stored = []

    def writes(c):
        for number in range(ROUNDS):
            put(c, container, "o", str(number).encode())
            stored.append(str(number).encode())

    def deletes(c):
        for _ in range(ROUNDS):
            assert error_status(c.delete_object, container, "o") in (None, 404)

    race(clients, writes, deletes, deletes)
    kept = {read(conn, archive, name) for name in listed(conn, archive)} | {read(conn, container, "o")}
    assert kept >= set(stored)
    put(conn, container, "o", b"last")
    conn.delete_object(container, "o")
    assert read(conn, container, "o") is None
    # Neither versions nor markers remain in the container itself.
    assert versions(conn, container) == listed(conn, container) == []
    assert conn.head_container(container)["x-container-bytes-used"] == "0"


@pytest.mark.parametrize("headers", [{}, {"X-Versions-Enabled": "true"}, "suspended", "X-Versions-Location"])
def test_x_if_delete_at_does_not_delete_a_concurrent_put(clients, conn, create, headers):
    container = create(headers if isinstance(headers, dict) else
                     {headers: create()} if headers != "suspended" else {"X-Versions-Enabled": "true"})
    if headers == "suspended":
        conn.post_container(container, {"X-Versions-Enabled": "false"})
    for number in range(ROUNDS):
        name = f"o{number}"
        put(conn, container, name, b"ends", **{"X-Delete-At": "9000000000"})
        race(clients, lambda c: put(c, container, name, b"stays"),
             lambda c: error_status(c.delete_object, container, name, headers={"X-If-Delete-At": "9000000000"}))
        assert read(conn, container, name) == b"stays"


@pytest.mark.parametrize("header", [None, "X-Versions-Enabled", "X-Versions-Location", "X-History-Location"])
def test_x_if_delete_at_does_not_delete_an_object_whose_expiry_was_postponed(clients, conn, create, header):
    container = create(header and {header: "true" if header == "X-Versions-Enabled" else create()})
    for number in range(ROUNDS // 4):
        name = f"o{number}"
        put(conn, container, name, b"", **{"X-Delete-At": "9000000000"})
        statuses = race(clients, lambda c: error_status(c.post_object, container, name, {"X-Delete-At": "9000000001"}),
                        lambda c: error_status(c.delete_object, container, name,
                                               headers={"X-If-Delete-At": "9000000000"}))
        assert (*statuses, read(conn, container, name)) in [(None, 412, b""), (404, None, None)]


def slow_put(conn, container, name, meanwhile, **headers):
    """Stores an object, and calls `meanwhile` after sending more than the network buffers can hold."""
    most = b"slow " * (4 << 20)

    def content():
        yield most
        meanwhile()
        yield b"and steady"

    put(conn, container, name, content(), **headers)
    return most + b"and steady"


@pytest.mark.parametrize("header", ["X-Versions-Location", "X-History-Location"])
@pytest.mark.parametrize("name", ["o", "n" * 1010])
def test_an_object_created_during_an_upload_is_overwritten_without_an_archive(clients, conn, header, name):
    container = unique("kept")
    conn.put_container(container, headers={header: unique("nowhere")})
    data = slow_put(clients[0], container, name, lambda: put(conn, container, name, b"quick"))
    assert read(conn, container, name) == data
    assert conn.head_container(container)["x-container-bytes-used"] == str(len(data))
    # An object that exists before the upload starts does need the archive.
    assert error_status(put, conn, container, name, b"later") == 412
    conn.post_container(container, {header.replace("X-", "X-Remove-"): "x"})
    conn.delete_object(container, name)
    conn.delete_container(container)


@pytest.mark.parametrize("header", ["X-Versions-Location", "X-History-Location"])
def test_an_object_changed_during_an_upload_is_archived_with_the_change(clients, conn, create, header):
    archive = create()
    container = create({header: archive})
    put(conn, container, "o", b"precious", **{"X-Delete-At": "9000000000"})
    slow_put(clients[0], container, "o", lambda: conn.post_object(container, "o", {"X-Object-Meta-K": "new"}))
    [name] = listed(conn, archive)
    headers, data = conn.get_object(archive, name)
    assert (data, headers["x-object-meta-k"]) == (b"precious", "new") and "x-delete-at" not in headers


def test_an_object_deleted_during_an_upload_is_not_archived(clients, conn, create):
    archive = create()
    container = create({"X-Versions-Location": archive})
    put(conn, container, "o", b"first")
    put(conn, container, "o", b"second")

    def delete_and_look():
        conn.delete_object(container, "o")
        assert read(conn, container, "o") == b"first" and listed(conn, archive) == []

    data = slow_put(clients[0], container, "o", delete_and_look)
    assert read(conn, container, "o") == data
    assert [read(conn, archive, name) for name in listed(conn, archive)] == [b"first"]
    conn.delete_object(container, "o")
    assert read(conn, container, "o") == b"first" and listed(conn, archive) == []


def test_versions_that_are_enabled_during_an_upload_are_kept(clients, conn, create):
    container = create({"X-Versions-Enabled": "true"})
    conn.post_container(container, {"X-Versions-Enabled": "false"})
    put(conn, container, "o", b"null")

    def enable():
        conn.post_container(container, {"X-Versions-Enabled": "true"})
        put(conn, container, "o", b"second")

    slow_put(clients[0], container, "o", enable)
    contents = {read(conn, container, "o", version) for _, version, is_latest, _ in versions(conn, container)
                if not is_latest}
    assert contents == {b"null", b"second"}


@pytest.mark.parametrize("headers", [{}, {"X-Versions-Enabled": "true"}])
def test_an_expired_object_does_not_block_a_slow_conditional_upload(clients, conn, create, headers):
    container = create(headers)
    put(conn, container, "o", b"1", **{"X-Delete-After": "1"})

    def has_expired():
        assert read(conn, container, "o") is None

    eventually(has_expired)
    # The background task may or may not delete the expired object during the upload.
    data = slow_put(clients[0], container, "o", lambda: time.sleep(3), **{"If-None-Match": "*"})
    assert read(conn, container, "o") == data


def test_an_expiring_put_succeeds_despite_a_concurrent_delete(clients, conn, container):
    for number in range(ROUNDS):
        name = f"o{number}"
        put(conn, container, name, b"0")
        race(clients, lambda c: put(c, container, name, b"1", **{"X-Delete-After": "100"}),
             lambda c: c.delete_object(container, name))


def test_concurrent_puts_leave_one_null_version(clients, conn, container):
    kept = put(conn, container, "o", b"0")
    conn.post_container(container, {"X-Versions-Enabled": "false"})

    def work(c):
        for number in range(ROUNDS // 2):
            put(c, container, "o", str(number).encode())

    race(clients, work, work, work)
    assert versions(conn, container) == [("o", "null", True, False), ("o", kept, False, False)]


def test_concurrent_deletes_of_a_missing_object_return_404(clients, conn, container):
    for number in range(ROUNDS // 2):
        name = f"o{number}"
        deletes = [lambda c: error_status(c.delete_object, container, name)] * 2
        *deleted, seen = race(clients, *deletes, lambda c: listed(c, container))
        assert set(deleted) == {404}
        assert read(conn, container, name) is None
        # The delete markers never appear in the object listing.
        assert seen == []
    # Each delete creates a marker.
    assert len(versions(conn, container)) == ROUNDS


def test_copies_succeed_while_the_source_is_overwritten(clients, conn, create):
    container = create()
    put(conn, container, "o", b"0" * 1000)
    copy = {"X-Copy-From": f"{container}/o"}

    def writes(c):
        for number in range(ROUNDS * 3):
            put(c, container, "o", str(number % 10).encode() * 1000)

    def copies(c):
        for number in range(ROUNDS * 3):
            put(c, container, f"c{number % 5}", b"", **copy)

    race(clients, writes, copies, copies)
    for number in range(5):
        assert len(set(read(conn, container, f"c{number}"))) == 1
