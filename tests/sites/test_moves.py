"""An account's replica keeps an object aside if its old name is sent before its new one."""

import uuid

import pytest
from accounts import ACCOUNT, at, catch_up, replication, set_up

from support.data import content
from support.waiting import eventually

OBJECTS = {name: content(name, size) for name, size in
           {"small": 100, "large": 400_000, "blue": 2000, "green": 3000, "unrelated": 100}.items()}


@pytest.fixture
def mirrored(sites, tmp_path):
    """Both sites have the objects in the bucket `old`, and the empty bucket `new`."""
    a, b = sites
    a.cairn("account", "create", ACCOUNT)
    admin = a.user(f"{ACCOUNT}:admin")
    for bucket in "old", "new":
        admin.s3.create_bucket(Bucket=bucket)
    for name, data in OBJECTS.items():
        admin.s3.put_object(Bucket="old", Key=name, Body=data)
    set_up(a, b, tmp_path / "sites.toml")
    catch_up(a)
    return a, b, admin


def kept(site, view):
    """The objects in the buckets that a command has named."""
    return {row["name"]: site.cairn("object", "get", store, row["name"], "-", "-a", ".cairn")
            for store in view["kept"] for row in site.rows("object", "list", store, "-a", ".cairn")}


def wait_for_names(user, names):
    def has_names():
        assert user.keys("old") == names

    eventually(has_names, 60)


def move_to_full_bucket(b, admin):
    b.cairn("bucket", "set", "new", "-a", ACCOUNT, "--quota", "10")
    for name in "small", "large":
        admin.s3.copy_object(Bucket="new", Key=name, CopySource=f"old/{name}")
    for name in "small", "large", "unrelated":
        admin.s3.delete_object(Bucket="old", Key=name)
    wait_for_names(at(b, admin), ["blue", "green"])


def test_a_failover_names_the_objects_that_had_moved_to_another_bucket(mirrored):
    a, b, admin = mirrored
    move_to_full_bucket(b, admin)
    a.stop()
    assert b"cairn object list kept-" in b.cairn("replication", "failover", "--plan", "-a", ACCOUNT)
    assert kept(b, replication(b, "failover")) == {name: OBJECTS[name] for name in ("small", "large")}
    assert at(b, admin).keys("new") == []


def test_kept_objects_are_deleted_once_their_new_names_have_arrived(mirrored):
    a, b, admin = mirrored
    move_to_full_bucket(b, admin)
    assert replication(b, "status", "--all")["kept"]
    b.cairn("bucket", "set", "new", "-a", ACCOUNT, "--quota", "1GiB")
    catch_up(a)
    assert at(b, admin).keys("new") == ["large", "small"]

    def keeps_nothing():
        # An idle job has its next turn only after minutes.
        admin.s3.put_object(Bucket="old", Key="other", Body=b"")
        assert replication(b, "status", "--all")["kept"] == []

    eventually(keeps_nothing, 90)


def test_of_two_swapped_objects_the_one_that_is_replaced_first_is_kept(mirrored):
    a, b, admin = mirrored
    a.cairn("worker", "set", "replication", "--pause", "1h")
    # B lacks the key, so it takes the new `blue`, and never the new `green`.
    a.cairn("kms", "create", f"{ACCOUNT}:missing")
    admin.s3.copy_object(Bucket="old", Key="swap", CopySource="old/blue",
                         ServerSideEncryption="aws:kms", SSEKMSKeyId="missing")
    for old, new in ("green", "blue"), ("swap", "green"):
        admin.s3.rename_object(Bucket="old", Key=new, RenameSource=old)
    a.cairn("worker", "set", "replication", "--resume")

    def is_replaced():
        assert at(b, admin).read("old", "blue") == OBJECTS["green"]

    eventually(is_replaced, 60)
    assert kept(b, replication(b, "status", "--all")) == {"blue": OBJECTS["blue"]}


def test_an_object_is_kept_if_only_a_comparison_finds_its_rename(mirrored):
    a, b, admin = mirrored
    b.cairn("bucket", "set", "old", "-a", ACCOUNT, "--quota", "10")
    replication(a, "stop", "--all")
    admin.s3.rename_object(Bucket="old", Key="renamed", RenameSource="large")
    replication(b, "accept", "--all", "--from", "other", "--discard")
    replication(a, "start", "--all", "--to", "other")
    wait_for_names(at(b, admin), ["blue", "green", "small", "unrelated"])
    assert kept(b, replication(b, "status", "--all")) == {"large": OBJECTS["large"]}


@pytest.mark.long
def test_an_object_is_kept_if_it_moves_again_far_behind_in_the_queue(mirrored):
    a, b, admin = mirrored
    a.cairn("worker", "set", "replication", "--pause", "1h")
    admin.s3.copy_object(Bucket="old", Key="step", CopySource="old/large")
    admin.s3.delete_object(Bucket="old", Key="large")
    for number in range(1100):
        admin.s3.put_object(Bucket="old", Key=f"other/{number}", Body=b"")
    # B lacks the key, so the last name never arrives.
    a.cairn("kms", "create", f"{ACCOUNT}:missing")
    admin.s3.copy_object(Bucket="old", Key="last", CopySource="old/step",
                         ServerSideEncryption="aws:kms", SSEKMSKeyId="missing")
    admin.s3.delete_object(Bucket="old", Key="step")
    a.cairn("worker", "set", "replication", "--resume")

    def is_deleted():
        assert "large" not in at(b, admin).keys("old")

    eventually(is_deleted, 60)
    assert kept(b, replication(b, "status", "--all")) == {"large": OBJECTS["large"]}


@pytest.mark.long
def test_what_a_long_queue_makes_the_replica_keep_is_deleted_while_it_is_still_long(mirrored):
    a, b, admin = mirrored
    b.cairn("bucket", "set", "new", "-a", ACCOUNT, "--quota", "10")
    for number in range(3100):
        admin.s3.put_object(Bucket="new", Key=str(number), Body=b"more than the quota")
    admin.s3.copy_object(Bucket="new", Key="large", CopySource="old/large")
    for name in "large", "unrelated":
        admin.s3.delete_object(Bucket="old", Key=name)
    wait_for_names(at(b, admin), ["blue", "green", "small"])

    def keeps_only_the_moved_object():
        # A new name, because the replica would keep an overwritten object too.
        admin.s3.put_object(Bucket="old", Key=str(uuid.uuid4()), Body=b"")
        stores = replication(b, "status", "--all")["kept"]
        assert [row["name"] for it in stores for row in b.rows("object", "list", it, "-a", ".cairn")] == ["large"]

    eventually(keeps_only_the_moved_object, 180)
