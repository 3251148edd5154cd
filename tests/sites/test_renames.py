"""A target gets an object's new name before it loses the old one."""

import re

import pytest

from support.advice import run
from support.data import content
from support.sites import BUCKET
from support.waiting import eventually

LARGE = 200_000


def names(site):
    return site.admin.keys(BUCKET)


def contents(site):
    return {name: site.admin.read(BUCKET, name) for name in names(site)}


@pytest.mark.parametrize("mode", ["mirror", "copy"])
def test_an_old_name_stays_while_its_new_name_fails_and_other_deletions_go_on(sites, mode):
    a, b = sites
    s3 = a.admin.s3
    objects = {name: content(name, LARGE) for name in ("first", "last", "log", "log.1", "unrelated")}
    for name, data in objects.items():
        a.put(name, data)
    if mode == "mirror":
        b.accept()
    else:
        b.cairn("bucket", "create", BUCKET)
    a.replication("start", "--to", mode)
    a.catch_up()

    b.cairn("bucket", "set", BUCKET, "--quota", "1000")
    for old, new in ("first", "z"), ("last", "middle"), ("middle", "a"), ("log.1", "log.2"), ("log", "log.1"):
        s3.rename_object(Bucket=BUCKET, Key=new, RenameSource=old)
    s3.delete_object(Bucket=BUCKET, Key="unrelated")
    del objects["unrelated"]

    def only_failures_remain():
        status = a.replication("status")
        assert (status["queued"], names(b)) == (0, list(objects)), status

    eventually(only_failures_remain, 60)
    assert contents(b) == objects

    b.cairn("bucket", "set", BUCKET, "--quota", "1GiB")
    a.catch_up()
    renamed = {"a": "last", "log.1": "log", "log.2": "log.1", "z": "first"}
    assert contents(b) == {new: objects[old] for new, old in renamed.items()}


def test_swapped_objects_are_kept_within_the_quota_and_named_by_the_promotion(sites):
    a, b = sites
    a.cairn("bucket", "set", BUCKET, "--versioning", "off")
    objects = {name: content(name, LARGE) for name in ("blue", "green", "red", "white")}
    for name, data in objects.items():
        a.put(name, data)
    b.accept()
    a.replication("start", "--to", "mirror")
    a.catch_up()

    def swap(first, second):
        """B takes the new `first`, and lacks the key for the new `second`."""
        a.cairn("worker", "set", "replication", "--pause", "1h")
        a.admin.s3.copy_object(Bucket=BUCKET, Key="swap", CopySource=f"{BUCKET}/{first}",
                               ServerSideEncryption="aws:kms", SSEKMSKeyId="missing")
        for old, new in (second, first), ("swap", second):
            a.admin.s3.rename_object(Bucket=BUCKET, Key=new, RenameSource=old)
        a.cairn("worker", "set", "replication", "--resume")

    def is_replaced():
        assert b.admin.read(BUCKET, "blue") == objects["green"]

    def is_counted():
        assert [row["bytes"] for row in b.rows("bucket", "list", "-a", ".cairn") if "kept-" in row["name"]] == [LARGE]

    def is_refused():
        failures = a.cairn("replication", "status", BUCKET, "--names").decode()
        assert re.search("red .*cannot keep it aside: .*quota", failures), failures

    a.cairn("kms", "create", f"{a.admin.account}:missing")
    swap("blue", "green")
    eventually(is_replaced, 60)
    eventually(is_counted, 60)
    b.cairn("bucket", "set", BUCKET, "--quota", "1000")
    swap("red", "white")
    eventually(is_refused, 60)
    assert b.admin.read(BUCKET, "red") == objects["red"]

    promoted = run(b, "replication", "promote", BUCKET)
    [store] = re.findall(r"`cairn object list (kept-\S+)", promoted.stderr)
    assert b.cairn("object", "get", store, "blue", "-", "-a", ".cairn") == objects["blue"]
