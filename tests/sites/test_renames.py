"""A target gets an object's new name before it loses the old one."""

import pytest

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
