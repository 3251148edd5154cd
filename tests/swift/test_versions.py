"""Versioned containers: every operation that writes or deletes keeps versions as a plain PUT or DELETE does."""

import io
import json
import tarfile
import time

import pytest
import requests
from containers import delete, error_status, put, read, versions
from swiftclient import ClientException

from support.data import md5, unique
from support.waiting import eventually

ACCOUNT = "cli"


@pytest.fixture
def conn(server):
    return server.connection(ACCOUNT)


@pytest.fixture
def container(create):
    return create({"X-Versions-Enabled": "true"})


def bulk_delete(conn, *paths):
    response = conn.post_account({"Accept": "application/json", "Content-Type": "text/plain"},
                               query_string="bulk-delete", data="\n".join(paths).encode())[1]
    response = json.loads(response)
    return response["Number Deleted"], response["Number Not Found"], response["Errors"]


def test_an_older_version_can_be_made_current(conn, container):
    one, two, three = [put(conn, container, "a", text, **{"Content-Type": kind}) for text, kind in
                       [(b"1", "x/one"), (b"22", "x/two"), (b"333", "x/three")]]
    assert conn.get_object(container, "a", query_string="version-id=")[1] == b"333"
    used = int(conn.head_container(container)["x-container-bytes-used"])
    assert put(conn, container, "a", b"", f"version-id={one}") == one
    headers, data = conn.get_object(container, "a")
    assert (data, headers["content-type"], headers["etag"], headers["x-object-version-id"]) == \
        (b"1", "x/one", md5(b"1"), one)
    assert conn.get_object(container, "a", headers={"Range": "bytes=0-0"})[1] == b"1"
    # Restoring creates no new version: the listing and the counters gain nothing.
    assert versions(conn, container) == [("a", three, False, False), ("a", two, False, False), ("a", one, True, False)]
    for limit in (1, 2):
        page, rows = None, []
        while page is None or page:
            last = rows[-1] if rows else None
            more = {"marker": last[0], "version_marker": last[1]} if last else {}
            page = versions(conn, container, limit=limit, **more)
            rows += page
        assert rows == versions(conn, container)
    row, = conn.get_container(container)[1]
    assert (row["hash"], row["bytes"], row["content_type"], row["version_symlink"]) == (md5(b"1"), 1, "x/one", True)
    assert row["symlink_path"] == f"/v1/AUTH_{ACCOUNT}/{container}/a?version-id={one}"
    head = conn.head_container(container)
    assert (head["x-container-object-count"], int(head["x-container-bytes-used"])) == ("1", used)
    # A POST to the object changes the restored version.
    conn.post_object(container, "a", {"X-Object-Meta-Colour": "red"})
    for version in (None, f"version-id={one}"):
        assert conn.head_object(container, "a", query_string=version)["x-object-meta-colour"] == "red"
    # Once that version is deleted, no version is current, and the others remain.
    delete(conn, container, "a", one)
    assert read(conn, container, "a") is read(conn, container, "a", one) is None
    assert conn.get_container(container)[1] == []
    assert versions(conn, container) == [("a", three, False, False), ("a", two, False, False)]
    put(conn, container, "a", b"", f"version-id={two}")
    four = put(conn, container, "a", b"4444")
    assert versions(conn, container)[0] == ("a", four, True, False)
    assert read(conn, container, "a") == b"4444"
    with pytest.raises(ClientException, match="400"):
        put(conn, container, "a", b"x", f"version-id={two}")
    with pytest.raises(ClientException, match="404"):
        put(conn, container, "a", b"", f"version-id={one}")


def test_expiry_removes_the_current_object_but_keeps_its_version(conn, container):
    first = put(conn, container, "a", b"first")
    second = put(conn, container, "a", b"second", **{"X-Delete-After": "8"})
    other = put(conn, container, "b", b"other")
    conn.post_object(container, "b", {"X-Delete-After": "8", "X-Object-Meta-Colour": "red"})
    assert int(conn.head_object(container, "a")["x-delete-at"]) <= time.time() + 9
    assert read(conn, container, "a") == b"second"
    # Postpone the expiry, then bring it forward again.
    conn.post_object(container, "b", {"X-Delete-After": "1000"})
    conn.post_object(container, "b", {"X-Delete-After": "8", "X-Object-Meta-Colour": "blue"})

    def has_expired():
        assert read(conn, container, "a") is read(conn, container, "b") is None
        assert conn.get_container(container)[1] == []

    eventually(has_expired)
    assert versions(conn, container) == \
        [("a", second, False, False), ("a", first, False, False), ("b", other, False, False)]
    assert read(conn, container, "a", second) == b"second"
    assert read(conn, container, "b", other) == b"other"
    head = conn.head_object(container, "b", query_string=f"version-id={other}")
    assert head["x-object-meta-colour"] == "blue" and "x-delete-at" not in head
    put(conn, container, "a", b"", f"version-id={first}")
    assert read(conn, container, "a") == b"first"


def test_expiry_deletes_an_unversioned_object(conn, container):
    kept = put(conn, container, "a", b"kept")
    conn.post_container(container, {"X-Versions-Enabled": "false"})
    put(conn, container, "a", b"not kept", **{"X-Delete-After": "4"})

    def gone():
        assert read(conn, container, "a") is None
        assert len(versions(conn, container)) <= 1

    eventually(gone)
    assert versions(conn, container) == [("a", kept, False, False)]
    assert read(conn, container, "a", kept) == b"kept"


def test_deleting_in_bulk_keeps_versions(conn, container, create):
    plain = create()
    first = put(conn, container, "a", b"1")
    put(conn, plain, "p", b"p")
    assert bulk_delete(conn, f"/{container}/a", f"/{plain}/p", f"/{container}/none") == (2, 1, [])
    rows = versions(conn, container)
    # Deleting a missing object also creates a delete marker.
    assert [(name, latest, marker) for name, _, latest, marker in rows] == \
        [("a", True, True), ("a", False, False), ("none", True, True)]
    assert read(conn, container, "a") is None and read(conn, container, "a", first) == b"1"
    assert conn.get_container(plain)[1] == []
    # With versioning disabled, unversioned objects are deleted, and existing versions remain.
    put(conn, container, "b", b"version")
    conn.post_container(container, {"X-Versions-Enabled": "false"})
    put(conn, container, "c", b"none")
    assert bulk_delete(conn, f"/{container}/b", f"/{container}/c") == (2, 0, [])
    assert conn.get_container(container)[1] == []
    assert [name for name, *_ in versions(conn, container)] == ["a", "a", "b", "none"]


@pytest.mark.parametrize("mode", ["X-Versions-Location", "X-History-Location"])
def test_deleting_in_bulk_restores_and_archives(conn, create, mode):
    archive = create()
    container = create({mode: archive})
    for text in (b"1", b"22"):
        put(conn, container, "a", text)
    assert len(conn.get_container(archive)[1]) == 1
    assert bulk_delete(conn, f"/{container}/a") == (1, 0, [])
    if mode == "X-Versions-Location":
        assert read(conn, container, "a") == b"1" and conn.get_container(archive)[1] == []
        assert bulk_delete(conn, f"/{container}/a", f"/{container}/a") == (1, 1, [])
    else:
        assert read(conn, container, "a") is None
        assert [row["bytes"] for row in conn.get_container(archive)[1]] == [1, 2, 0]
    # Without its archive, nothing is deleted.
    put(conn, container, "b", b"b")
    conn.post_container(container, {"X-History-Location": unique("nowhere")})
    deleted, missing, errors = bulk_delete(conn, f"/{container}/b")
    assert (deleted, missing) == (0, 0) and errors[0][1].startswith("412")
    assert read(conn, container, "b") == b"b"


def test_large_objects_with_versions(conn, container, create):
    segments = create()
    made_of = []
    for name, data in (("s1", b"one"), ("s2", b"two")):
        put(conn, segments, name, data)
        made_of.append({"path": f"/{segments}/{name}", "etag": md5(data), "size_bytes": 3})
    first = put(conn, container, "large", json.dumps(made_of), "multipart-manifest=put")
    second = put(conn, container, "large", json.dumps(made_of[:1]), "multipart-manifest=put")
    assert read(conn, container, "large") == b"one" and read(conn, container, "large", first) == b"onetwo"
    # A restored version is still a large object.
    put(conn, container, "large", b"", f"version-id={first}")
    headers, data = conn.get_object(container, "large")
    assert data == b"onetwo" and headers["x-static-large-object"] == "True"
    row, = conn.get_container(container)[1]
    assert row["bytes"] == 6 and row["slo_etag"] == headers["etag"]
    assert conn.get_object(container, "large", query_string="multipart-manifest=get")[0]["etag"].strip('"') == \
        row["hash"]
    # Deleting a specific version deletes its segments and the version.
    response = {}
    conn.delete_object(container, "large", query_string=f"multipart-manifest=delete&version-id={second}",
                       headers={"Accept": "application/json"}, response_dict=response)
    assert response["status"] == 200
    assert [row["name"] for row in conn.get_container(segments)[1]] == ["s2"]
    assert [version for _, version, _, _ in versions(conn, container)] == [first]
    # Deleting the current object also deletes the segments, and leaves a delete marker.
    conn.delete_object(container, "large", query_string="multipart-manifest=delete")
    assert conn.get_container(segments)[1] == []
    assert [(latest, marker) for _, _, latest, marker in versions(conn, container)] == [(True, True), (False, False)]


def test_segments_that_have_versions(conn, container, create):
    manifests = create()
    put(conn, container, "s1", b"one")
    put(conn, manifests, "large", json.dumps([{"path": f"/{container}/s1"}]), "multipart-manifest=put")
    put(conn, manifests, "dynamic", b"", **{"X-Object-Manifest": f"{container}/s"})
    # The manifest is valid again once the original segment is restored.
    first = versions(conn, container)[0][1]
    put(conn, container, "s1", b"other")
    with pytest.raises(ClientException, match="409"):
        conn.get_object(manifests, "large")
    assert read(conn, manifests, "dynamic") == b"other"
    put(conn, container, "s1", b"", f"version-id={first}")
    assert read(conn, manifests, "large") == read(conn, manifests, "dynamic") == b"one"
    conn.delete_object(manifests, "large", query_string="multipart-manifest=delete")
    assert conn.get_container(container)[1] == []
    assert read(conn, container, "s1", first) == b"one"


def test_archives_copies_and_quotas(conn, container, create):
    first = put(conn, container, "d/a", b"1")
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        entry = tarfile.TarInfo("d/a")
        entry.size = 2
        archive.addfile(entry, io.BytesIO(b"22"))
    conn.put_object(container, "", packed.getvalue(), query_string="extract-archive=tar")
    assert read(conn, container, "d/a") == b"22" and read(conn, container, "d/a", first) == b"1"
    assert len(versions(conn, container)) == 2
    # A copy creates a version. A version can be the source, even for a copy to an unversioned container.
    plain = create()
    response = requests.request("COPY", f"{conn.url}/{container}/d/a", params={"version-id": first}, timeout=30,
                              headers={"X-Auth-Token": conn.token, "Destination": f"{plain}/b"})
    assert response.status_code == 201
    assert read(conn, plain, "b") == b"1"
    conn.copy_object(plain, "b", f"/{container}/d/a", headers={"X-Delete-After": "1000"})
    assert read(conn, container, "d/a") == b"1" and "x-delete-at" in conn.head_object(container, "d/a")
    rows = versions(conn, container)
    assert len(rows) == 3 and rows[0][2] and "x-delete-at" not in conn.head_object(
        container, "d/a", query_string=f"version-id={rows[0][1]}")
    # All versions count.
    conn.post_container(container, {"X-Container-Meta-Quota-Bytes": "6"})

    def counted():
        assert conn.head_container(container)["x-container-bytes-used"] == "4"

    eventually(counted)
    put(conn, container, "d/a", b"22")
    with pytest.raises(ClientException, match="413"):
        put(conn, container, "d/a", b"3")
    conn.delete_object(container, "d/a")
    with pytest.raises(ClientException, match="413"):
        put(conn, container, "other", b"3")


def test_a_container_is_empty_when_all_versions_are_gone(conn):
    name = unique("kept")
    conn.put_container(name, headers={"X-Versions-Enabled": "true"})
    one = put(conn, name, "a", b"1")
    two = put(conn, name, "a", b"2")
    # Restores, an expiry and a delete all leave hidden records, which must not keep the container alive.
    put(conn, name, "a", b"", f"version-id={one}")
    put(conn, name, "a", b"", f"version-id={two}")
    conn.post_object(name, "a", {"X-Delete-After": "4"})

    def has_expired():
        assert read(conn, name, "a") is None

    eventually(has_expired)
    put(conn, name, "a", b"", f"version-id={two}")
    conn.delete_object(name, "a")
    put(conn, name, "a", b"", f"version-id={one}")
    conn.post_container(name, {"X-Versions-Enabled": "false"})
    with pytest.raises(ClientException, match="409"):
        conn.delete_container(name)
    for row_name, version, _, _ in versions(conn, name):
        delete(conn, name, row_name, version)
    assert versions(conn, name) == [] and conn.get_container(name)[1] == []
    conn.delete_container(name)


def test_restore_from_a_versioned_archive_uses_the_current_version(conn, container, create):
    kept = create({"X-Versions-Location": container})
    put(conn, kept, "o", b"first")
    put(conn, kept, "o", b"second")
    [(name, *_)] = versions(conn, container)
    put(conn, container, name, b"edited")
    before = versions(conn, container)[-1][1]
    put(conn, container, name, b"", f"version-id={before}")
    conn.delete_object(kept, "o")
    # The restored version's data comes back, not the record that points to it.
    assert read(conn, kept, "o") == b"first"
    assert read(conn, container, name) is None
    # In this container, the object has no version ID.
    conn.post_object(kept, "o", {"X-Delete-After": "1000"})
    headers, data = conn.get_object(kept, "o")
    assert data == b"first" and "x-delete-at" in headers and "x-object-version-id" not in headers
    # If the name is too long for the archive, the overwrite is rejected.
    put(conn, kept, "n" * 1010, b"1")
    assert error_status(put, conn, kept, "n" * 1010, b"2") == 412
    assert read(conn, kept, "n" * 1010) == b"1"
    conn.delete_object(kept, "n" * 1010)


def test_x_if_delete_at_must_match_the_objects_expiry(conn, container, create):
    for kept in (container, create({"X-Versions-Location": create()}), create()):
        put(conn, kept, "o", b"1", **{"X-Delete-At": "9000000000"})
        assert error_status(conn.delete_object, kept, "o", headers={"X-If-Delete-At": "1"}) == 412
        assert read(conn, kept, "o") == b"1"
        conn.delete_object(kept, "o", headers={"X-If-Delete-At": "9000000000"})
        assert read(conn, kept, "o") is None
        assert error_status(conn.delete_object, kept, "o", headers={"X-If-Delete-At": "9000000000"}) == 404


def test_x_if_delete_at_must_match_the_versions_expiry(conn, container):
    plain, ending = put(conn, container, "o", b"1"), put(conn, container, "o", b"2", **{"X-Delete-At": "9000000000"})
    for version, at in ((plain, "9000000000"), (ending, "1")):
        assert error_status(conn.delete_object, container, "o", headers={"X-If-Delete-At": at},
                            query_string=f"version-id={version}") == 412
    assert [version for _, version, *_ in versions(conn, container)] == [ending, plain]
    conn.delete_object(container, "o", headers={"X-If-Delete-At": "9000000000"}, query_string=f"version-id={ending}")
    assert [version for _, version, *_ in versions(conn, container)] == [plain]


def test_an_expired_object_counts_as_absent(conn, container, create):
    for kept in (container, create()):
        put(conn, kept, "o", b"1", **{"X-Delete-After": "6"})
        assert error_status(put, conn, kept, "o", b"2", **{"If-None-Match": "*"}) == 412
        # It counts as absent immediately, even before the background task has deleted it.
        while read(conn, kept, "o") is not None:
            time.sleep(0.01)
        put(conn, kept, "o", b"2", **{"If-None-Match": "*"})
        assert read(conn, kept, "o") == b"2"


def test_a_symlinks_target_is_not_a_version_of_the_symlink(conn, container, create):
    there = create({"X-Versions-Enabled": "true"})
    put(conn, there, "o", b"1")
    link = put(conn, container, "l", b"", **{"X-Symlink-Target": f"{there}/o"})
    for query, version in ((None, "null"), (f"version-id={link}", link)):
        headers, data = conn.get_object(container, "l", query_string=query)
        assert (data, headers["x-object-version-id"]) == (b"1", version)
        assert headers["content-location"] == f"/v1/AUTH_{ACCOUNT}/{there}/o"
    assert conn.head_object(container, "l", query_string="symlink=get")["x-object-version-id"] == link
    # A symlink within the container reports its target's version.
    version = put(conn, container, "o", b"2")
    put(conn, container, "l", b"", **{"X-Symlink-Target": f"{container}/o"})
    headers = conn.head_object(container, "l")
    assert (headers["x-object-version-id"], headers["content-location"]) == \
        (version, f"/v1/AUTH_{ACCOUNT}/{container}/o")


def test_long_content_types_survive_restore_and_expiry(conn, container):
    kind = "text/" + "x" * 251
    first = put(conn, container, "o", b"1", **{"Content-Type": kind, "X-Delete-After": "1000"})
    put(conn, container, "o", b"2")
    put(conn, container, "o", b"", f"version-id={first}")
    conn.post_object(container, "o", {"X-Delete-After": "1000"})
    headers, data = conn.get_object(container, "o")
    assert (headers["content-type"], data) == (kind, b"1") and "x-delete-at" in headers
    assert error_status(put, conn, container, "p", b"1", **{"Content-Type": kind + "x"}) == 400
    assert read(conn, container, "p") is None


def test_a_restored_version_keeps_its_expiry_unless_one_is_given(conn, create):
    container = create()
    put(conn, container, "o", b"1", **{"X-Delete-At": "9000000000"})
    assert "x-object-version-id" not in conn.head_object(container, "o")
    conn.post_container(container, {"X-Versions-Enabled": "true"})
    assert conn.head_object(container, "o")["x-object-version-id"] == "null"
    second = put(conn, container, "o", b"2")
    first = next(version for _, version, is_latest, _ in versions(conn, container) if not is_latest)
    modified = conn.head_object(container, "o", query_string=f"version-id={second}")["x-timestamp"]
    put(conn, container, "o", b"", f"version-id={first}")
    assert conn.head_object(container, "o")["x-delete-at"] == "9000000000"
    put(conn, container, "o", b"", f"version-id={second}", **{"X-Delete-At": "9000000001"})
    headers, data = conn.get_object(container, "o")
    assert (headers["x-delete-at"], data) == ("9000000001", b"2")
    # Restoring a version does not modify it.
    assert headers["x-timestamp"] == modified
    assert error_status(put, conn, container, "o", b"", f"version-id={first}", **{"X-Delete-At": "x"}) == 400
    assert error_status(put, conn, container, "o", b"", f"version-id={first}", **{"If-None-Match": "*"}) == 412
    assert read(conn, container, "o") == b"2"


def test_delete_markers_are_reported_and_block_container_deletion(conn, container):
    assert error_status(conn.delete_object, container, "o") == 404
    [(_, marker, _, is_marker)] = versions(conn, container)
    assert is_marker and error_status(conn.delete_container, container) == 409
    deleted, missing, [[_, why]] = bulk_delete(conn, f"/{container}")
    assert (deleted, missing) == (0, 0) and why.startswith("409")
    for method in ("GET", "HEAD"):
        place = f"{conn.url}/{container}/o?version-id={marker}"
        response = requests.request(method, place, headers={"X-Auth-Token": conn.token})
        assert (response.status_code, response.headers["X-Object-Version-Id"]) == (404, marker)
        assert "x-deleted" in response.headers["Content-Type"]
    delete(conn, container, "o", marker)
    eventually(lambda: conn.delete_container(container))
    conn.put_container(container)
