"""Incidents of two sites, handled on the command line. S3 listings and downloads check the outcome."""

import http.client
import itertools
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import pytest

from support.data import content
from support.sites import BUCKET, SECRET_KEY
from support.store import MIB, raises_s3_error
from support.waiting import eventually

pytestmark = pytest.mark.long


def seconds(status):
    assert status["complete_up_to"], status
    return datetime.fromisoformat(status["complete_up_to"]).timestamp()


def write_until_killed(site, writer, log):
    """Creates, overwrites and deletes objects. Logs each acknowledged write, with the times before and after it."""
    for step in itertools.count():
        name = f"{writer}/{step % 7 if step % 2 else step}"
        data = None if step % 10 == 9 else content(f"{writer}{step}", 200_000 if step % 16 == 0 else 500)
        began = time.time()
        try:
            response = site.admin.send("PUT" if data else "DELETE", f"/{BUCKET}/{name}", data or b"")
        except (OSError, http.client.HTTPException):
            return
        assert response.status < 300, response
        log.append((began, time.time(), name, response.headers["x-amz-version-id"], data))


def switch(source, replica):
    """The manual's planned switch."""
    source.cairn("bucket", "set", BUCKET, "--frozen")
    assert source.replication("verify")["left_out"] == 0
    replica.replication("promote")
    replica.mirror_to(source)


@pytest.mark.parametrize("disks", ["destroyed", "intact"])
def test_a_site_fails_under_load(sites, disks):
    (a, b), log = sites, []
    a.mirror_to(b)

    def has_reported_enough():
        assert len(log) > 300 and seconds(b.replication("status")) > log[300][1]

    with ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(write_until_killed, a, writer, log) for writer in "wxyz"]
        try:
            eventually(has_reported_enough, 180)
            promised = seconds(a.replication("status"))
        finally:
            a.kill()
    for writer in writers:
        writer.result()
    with raises_s3_error(409, "InvalidBucketState"):
        b.put("too early")
    promoted, survived = b.replication("promote"), b.contents()
    for _, ended, name, version, data in log:
        if ended < max(promised, seconds(promoted)) or (name, version) in survived:
            assert survived[name, version][1] == data

    # The rewind that `promote` suggests gives each object its state of that moment.
    b.cairn("bucket", "rewind", BUCKET, "--to", promoted["complete_up_to"], "--apply")
    current = {name: data for (name, _), ((*_, is_latest), data) in b.contents().items() if is_latest}
    possible = {name: [None] for name in current}
    for began, ended, name, _, data in log:
        if began <= seconds(promoted):
            possible[name] = [data] if ended < seconds(promoted) else [data, *possible.get(name, [None])]
    assert not [name for name in possible if current.get(name) not in possible[name]]

    b.put("w/1", b"overwritten at B")
    b.put("new at B", content(1, MIB))
    b.admin.s3.delete_object(Bucket=BUCKET, Key=log[0][2], VersionId=log[0][3])
    expected = b.contents()
    if disks == "destroyed":
        shutil.rmtree(a.data)
        a.start()
        b.mirror_to(a)
    else:
        # A takes writes until it reaches B.
        b.stop()
        a.start()
        a.put("straggler")
        b.start()
        assert a.replication("status", "--wait", "3m", code=1)["paused"] == "promoted"
        assert "--discard" in a.accept(code=6)
        unsent = {row["name"] for row in a.rows("replication", "status", BUCKET, "--names")}
        assert unsent >= {name for name, _ in a.versions().keys() - survived.keys()} >= {"straggler"}
        b.mirror_to(a, "--discard")
    switch(b, a)
    assert a.contents() == expected == b.contents()
    a.put("back at A")
    assert a.replication("verify")["versions"] == len(expected) + 1


@pytest.mark.parametrize("keep", ["target", "source"])
def test_a_restored_source_waits_for_a_decision(sites, keep):
    a, b = sites
    a.put("old", content(1, MIB))
    a.mirror_to(b)
    a.back_up()
    a.put("old", b"after the backup")
    a.put("only at B", content(2, MIB))
    a.catch_up()
    at_target = b.contents()
    a.restore()
    a.put("old", b"after the restore")
    at_source, status = a.contents(), a.replication("status")
    assert (status["paused"], status["complete_up_to"]) == ("source_restored", None)
    assert a.warnings() == ["replication_paused"]
    assert "newer data" in a.replication("verify", code=1)
    assert "newer data" in a.replication("start", "--to", "mirror", code=1)
    assert "--discard" in a.replication("resume", code=6)
    assert b.contents() == at_target

    if keep == "target":
        b.replication("promote")
        b.mirror_to(a, "--discard")
        switch(b, a)
    else:
        a.replication("resume", "--discard")
    a.replication("verify")
    assert a.contents() == b.contents() == (at_target if keep == "target" else at_source)


@pytest.mark.parametrize("how", ["restored", "rebuilt"])
def test_a_replica_gets_back_what_it_lost(sites, how):
    a, b = sites
    doomed = a.put("deleted later", content(1, MIB))
    a.put("kept", content(2, MIB))
    a.mirror_to(b)
    b.back_up()
    a.put("after the backup", content(3, MIB))
    a.admin.s3.delete_object(Bucket=BUCKET, Key="deleted later", VersionId=doomed)
    a.catch_up()
    if how == "restored":
        b.restore()
    else:
        b.kill()
        shutil.rmtree(b.data)
        b.start()
        assert "cannot verify" in a.replication("verify", code=1)
        b.accept()
    a.replication("resume")
    assert a.replication("verify")["versions"] == 2
    assert a.contents() == b.contents()


def test_a_rebuilt_source_does_not_empty_its_replica(sites):
    a, b = sites
    a.put("only copy")
    a.mirror_to(b)
    a.kill()
    shutil.rmtree(a.data)
    a.start()
    a.cairn("bucket", "create", BUCKET)
    b.accept()
    assert "another source" in a.replication("start", "--to", "mirror", code=1)
    assert b.admin.read(BUCKET, "only copy") == b"data"


def test_a_full_target_takes_deletions_and_catches_up(sites):
    a, b = sites
    doomed = a.put("deleted later")
    a.mirror_to(b)
    b.cairn("bucket", "set", BUCKET, "--quota", "1MiB")
    a.put("large", content(1, 2 * MIB))
    written = time.time()
    a.admin.s3.delete_object(Bucket=BUCKET, Key="deleted later", VersionId=doomed)

    def only_the_write_fails():
        rows = a.rows("replication", "status", BUCKET, "--names")
        assert [(row["name"], row["reason"]) for row in rows] == [("large", "full")]
        assert a.gauge("failed") == 1 and a.gauge("lag_seconds") > 0

    eventually(only_the_write_fails, 120)
    assert not b.versions() and seconds(a.replication("status")) <= written
    assert a.warnings() == ["replication_failed"]
    a.replication("verify", code=1)
    b.cairn("bucket", "set", BUCKET, "--quota", "1GiB")
    a.replication("resume")
    a.catch_up()
    assert a.contents() == b.contents() and not a.warnings()


def test_a_wrong_key_is_reported_and_loses_no_change(sites):
    a, b = sites
    b.accept()
    a.set_remote_key("not-the-secret")
    message = a.replication("start", "--to", "mirror", code=1)
    assert "key_file" in message and "not-the-secret" not in message + a.log()
    a.put("meanwhile")
    status = a.replication("status")
    assert (status["error_reason"], status["complete_up_to"], status["queued"]) == ("denied", None, 1)
    a.set_remote_key(SECRET_KEY)
    a.replication("start", "--to", "mirror")
    a.catch_up()
    assert a.contents() == b.contents()


def test_a_forgotten_flag_does_not_turn_deletions_on(sites):
    a, b = sites
    b.cairn("bucket", "create", BUCKET)
    a.replication("start", "--to", "copy", "--prefix", "a/", "--keep-deleted")
    assert "--keep-deleted" in a.replication("start", "--to", "copy", "--prefix", "a/", code=6)
    assert a.replication("status")["selection"] == 'prefix "a/" without deletions'
    assert a.replication("start", "--to", "copy", "--keep-deleted")["selection"] == "all objects without deletions"


def test_no_loop_forms(sites):
    a, b = sites
    a.put("from A")
    a.mirror_to(b)
    assert "replica" in b.replication("start", "--to", "mirror", code=6)
    b.replication("promote")
    b.put("from B")
    before = a.contents(), b.contents()
    assert "accept" in b.replication("start", "--to", "mirror", code=1)
    assert "no replication rule" in b.replication("start", "--to", "copy", code=1)
    assert (a.contents(), b.contents()) == before
