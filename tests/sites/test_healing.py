"""Two sites heal each other, and `verify` knows what either has lost."""

import datetime
import os
import shutil
import signal
import subprocess
import time

import pytest

from support.build import binary, released
from support.data import content, unique
from support.sites import BUCKET, lose_chunks, two_sites
from support.store import MIB
from support.waiting import eventually, wait_until


def try_read(site, name):
    """The object's bytes, or None if the read fails."""
    try:
        return site.admin.read(BUCKET, name)
    except Exception:
        return None


def is_readable(site, name, data):
    return try_read(site, name) == data


def wait_until_packed(site):
    def check():
        assert not site.json("cluster", "status")["waiting"]["contents"]

    eventually(check, 90)


def wait_until_lost(site, name):
    def check():
        # The read makes the site notice the loss.
        try_read(site, name)
        assert name in [row["object"] for row in site.rows("cluster", "lost")]

    eventually(check, 90)


def store_every_kind(site):
    """Writes a locked version of each kind. Returns their bytes and the arguments to read them, by name."""
    s3 = site.admin.s3
    s3.put_object_lock_configuration(Bucket=BUCKET, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
    locked = {"Bucket": BUCKET, "ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": until}
    stored = {}
    for suffix, encryption in [("", {}), ("-encrypted", {"ServerSideEncryption": "AES256"})]:
        for name, size in [("small", 1000), ("large", 5 * MIB)]:
            stored[name + suffix] = content(unique("seed"), size)
            s3.put_object(Key=name + suffix, Body=stored[name + suffix], **locked, **encryption)
        upload = {"Bucket": BUCKET, "Key": "parts" + suffix}
        upload["UploadId"] = s3.create_multipart_upload(Key=upload["Key"], **locked, **encryption)["UploadId"]
        pieces = {2: content(unique("seed"), 5 * MIB), 7: content(unique("seed"), 1000)}
        parts = [{"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=data)["ETag"]}
                 for number, data in pieces.items()]
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
        stored[upload["Key"]] = b"".join(pieces.values())
    return stored


@pytest.mark.long
def test_reading_the_data_heals_every_kind_of_locked_version_at_either_site(sites):
    a, b = sites
    stored = store_every_kind(a)
    a.mirror_to(b)
    before = a.versions()
    for site in (b, a):
        wait_until_packed(site)
        lose_chunks(site)
        result = a.replication("verify", "--read-data")
        assert result["equal"] and result["data_read"]
        assert {name: site.admin.read(BUCKET, name) for name in stored} == stored
        assert site.versions() == before
        assert site.rows("cluster", "lost") == []
        assert site.saved_by_compression() > 0


@pytest.mark.long
def test_reading_the_data_does_not_trust_files_that_a_server_still_has_open(sites):
    a, b = sites
    data = content(unique("seed"), 1000)
    a.put("small", data)
    a.mirror_to(b)
    for site in (a, b):
        wait_until_packed(site)
        assert is_readable(site, "small", data)
        lose_chunks(site)
        assert a.replication("verify", "--read-data")["equal"]
        # The time for which a chunk server keeps a file open.
        time.sleep(5)
        assert is_readable(site, "small", data)


@pytest.mark.long
def test_a_known_loss_is_healed_at_the_next_contact(sites):
    a, b = sites
    data = content(unique("seed"), 2 * MIB)
    a.put("film", data)
    a.mirror_to(b)
    for site in (a, b):
        lose_chunks(site)

        def read_after_a_contact():
            a.put("another")
            return try_read(site, "film")

        assert wait_until("the object is readable", read_after_a_contact, pause=0.2) == data


@pytest.mark.parametrize("is_locked", [False, True])
def test_an_appended_version_comes_back_to_either_site(sites, is_locked):
    a, b = sites
    data = content(unique("seed"), 2 * MIB)
    a.admin.s3.put_object_lock_configuration(Bucket=BUCKET, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    for piece in data[:MIB], data[MIB:]:
        a.cairn("object", "put", BUCKET, "log", "-", "--append", input=piece)
    if is_locked:
        until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
        a.admin.s3.put_object_retention(
            Bucket=BUCKET, Key="log", Retention={"Mode": "COMPLIANCE", "RetainUntilDate": until})
    before = a.versions()
    a.mirror_to(b)
    for site in b, a:
        lose_chunks(site)
        assert a.replication("verify", "--read-data")["equal"]
        assert is_readable(site, "log", data) and site.versions() == before


@pytest.mark.long
@pytest.mark.needs("git")
@pytest.mark.parametrize("first", ["lock", "lock and read", "heal and lock"])
def test_a_locked_appended_version_that_the_last_release_has_mirrored_comes_back(first):
    """Reading the data records the hash at both sites. Without a hash, the replica gets the version again."""
    release, data = str(released()), content(unique("seed"), 2 * MIB)
    with two_sites(binaries=(release, release)) as (a, b):
        a.admin.s3.put_object_lock_configuration(
            Bucket=BUCKET, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
        for piece in data[:MIB], data[MIB:]:
            a.cairn("object", "put", BUCKET, "log", "-", "--append", input=piece)
        a.mirror_to(b)
        for site in b, a:
            site.stop()
            site.binary = binary()
            site.start()
        # The first contact after the upgrade starts a comparison, which would replace that of `verify`.
        a.catch_up()

        def is_equal():
            assert a.replication("verify", "--read-data")["equal"]

        if first == "heal and lock":
            lose_chunks(a)
            is_equal()
        a.admin.s3.put_object_legal_hold(Bucket=BUCKET, Key="log", LegalHold={"Status": "ON"})
        a.catch_up()
        before = a.versions()
        if first == "lock and read":
            is_equal()
        for site in (b,) if first == "lock" else (a, b):
            lose_chunks(site)
            eventually(is_equal, 120)
            assert is_readable(site, "log", data) and site.versions() == before


@pytest.mark.long
@pytest.mark.parametrize("has_unsent_data", [False, True])
def test_a_version_without_a_hash_comes_back_unless_the_replica_has_older_data(sites, has_unsent_data):
    a, b = sites
    data = content(unique("seed"), 2 * MIB)
    for piece in data[:MIB], data[MIB:]:
        a.cairn("object", "put", BUCKET, "log", "-", "--append", input=piece)
    a.cairn("object", "set", BUCKET, "log", "-p", "state=sent")
    a.mirror_to(b)
    b.kill()
    if has_unsent_data:
        a.cairn("object", "truncate", BUCKET, "log", str(MIB))
        a.cairn("object", "put", BUCKET, "log", "-", "--append", input=content(unique("seed"), MIB))
    lose_chunks(a)
    a.cairn("object", "set", BUCKET, "log", "-p", "state=unsent")
    wait_until_lost(a, "log")
    b.start()

    def is_healed():
        assert a.replication("verify", "--read-data")["equal"]

    if has_unsent_data:
        assert a.replication("verify", "--read-data", code=1)["names"] == ["log"]
        assert not is_readable(a, "log", data)
    else:
        eventually(is_healed, 120)
        assert is_readable(a, "log", data)
        assert b.admin.s3.head_object(Bucket=BUCKET, Key="log")["Metadata"] == {"state": "unsent"}


@pytest.mark.long
def test_a_locked_version_takes_no_bytes_from_before_its_last_change(sites):
    a, b = sites
    a.admin.s3.put_object_lock_configuration(Bucket=BUCKET, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    for _ in range(2):
        a.cairn("object", "put", BUCKET, "log", "-", "--append", input=content(unique("seed"), MIB))
    a.mirror_to(b)
    b.kill()
    a.cairn("object", "truncate", BUCKET, "log", str(MIB))
    a.cairn("object", "put", BUCKET, "log", "-", "--append", input=content(unique("seed"), MIB))
    a.admin.s3.put_object_legal_hold(Bucket=BUCKET, Key="log", LegalHold={"Status": "ON"})
    lose_chunks(a)
    wait_until_lost(a, "log")
    b.start()
    assert a.replication("verify", code=1)["names"] == ["log"]
    environment = a.environment | {"CAIRN_CREDENTIALS": a.ready["credentials"]}
    notes = subprocess.run([a.binary, "cluster", "lost"], env=environment, capture_output=True, text=True).stderr
    assert "log is not healed" in notes and "can come back" not in notes


@pytest.mark.long
def test_an_append_to_a_lost_version_leaves_all_bytes_at_one_of_the_sites(sites):
    a, b = sites
    data = content(unique("seed"), MIB)
    a.put("log", data)
    a.mirror_to(b)
    lose_chunks(a)
    output = a.cairn("object", "put", BUCKET, "log", "-", "--append", input=b"tail")
    assert b"the new bytes survive the loss of 2 volumes" in output
    # If the source has noticed the loss before it sends the change, the name fails instead of being compared.
    verdict = a.replication("verify", "--read-data", code=1)
    assert verdict["names"] == ["log"] or verdict["failed"] == 1, verdict
    assert is_readable(b, "log", data)
    assert a.cairn("object", "get", BUCKET, "log", "-", "--range", f"{MIB}-") == b"tail"


def test_a_version_that_both_sites_have_lost_is_a_difference(sites):
    a, b = sites
    a.put("film", content(unique("seed"), 2 * MIB))
    a.mirror_to(b)
    lose_chunks(a)
    lose_chunks(b)
    wait_until_lost(b, "film")
    for options in [(), ("--read-data",)]:
        result = a.replication("verify", *options, code=1)
        assert (result["equal"], result["names"], result["target_losses_checked"]) == (False, ["film"], True)


def test_a_replica_that_is_rolled_back_within_a_session_gets_its_objects_again(sites):
    a, b = sites
    a.mirror_to(b)
    a.put("before")
    a.catch_up()
    b.process.send_signal(signal.SIGSTOP)
    shutil.copytree(b.data, f"{b.directory}/image")
    b.process.send_signal(signal.SIGCONT)
    a.put("lost")
    a.catch_up()
    a.process.send_signal(signal.SIGSTOP)
    try:
        b.kill()
        shutil.rmtree(b.data)
        os.rename(f"{b.directory}/image", b.data)
        b.start()
    finally:
        a.process.send_signal(signal.SIGCONT)
    a.put("after")
    a.catch_up()
    assert b.contents() == a.contents()


def test_a_replica_that_has_lost_a_locked_version_is_not_equal_without_it(sites):
    a, b = sites
    data, until = content(unique("seed"), 2 * MIB), datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
    a.admin.s3.put_object_lock_configuration(Bucket=BUCKET, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    a.admin.s3.put_object(Bucket=BUCKET, Key="film", Body=data, ObjectLockMode="COMPLIANCE",
                          ObjectLockRetainUntilDate=until)
    a.mirror_to(b)
    a.stop()
    lose_chunks(b)
    wait_until_lost(b, "film")
    a.start()
    assert a.replication("verify")["equal"]
    assert is_readable(b, "film", data)


def test_a_failback_restores_what_the_old_site_has_lost(sites):
    a, b = sites
    data = content(unique("seed"), 2 * MIB)
    a.put("film", data)
    a.mirror_to(b)
    b.replication("promote")
    lose_chunks(a)
    wait_until_lost(a, "film")
    b.mirror_to(a)
    b.cairn("bucket", "set", BUCKET, "--frozen")
    assert b.replication("verify")["equal"]
    a.replication("promote")
    assert is_readable(a, "film", data)
