"""Renames and copies that the restored metadata lacks: their data returns under the old names."""

import shutil
from pathlib import Path

import pytest

from support.data import content
from support.objects import BY_CLUSTER, LARGE, Key, by_customer
from support.store import Store
from support.waiting import wait_until

PARTS = [LARGE, content("last part", 1000)]
CUSTOMER = by_customer("c")

# For each name in the backup, its parts or its data, and the options of its upload.
BEFORE = {
    "plain": (content(1, 300_000), {"Metadata": {"kept": "yes"}, "Tagging": "a=b"}),
    "twice": (content(2, 300_000), {}),
    "first": (content(3, 300_000), {}),
    "sealed": (content(4, 300_000), BY_CLUSTER),
    "customer": (content(5, 300_000), CUSTOMER),
    "touched": (content(6, 300_000), {"Metadata": {"kept": "yes"}}),
    "rotated": (content(7, 300_000), {}),
    "small": (b"small", {}),
    "parts": (PARTS, {}),
    "sealed-parts": (PARTS, BY_CLUSTER),
    "copied-parts": (PARTS, {}),
}
LOG = [content(8, 200_000), content(9, 200_000)]
LATER, SUCCESSOR = content(10, 300_000), content(11, 300_000)


def data_of(name):
    data, _ = BEFORE[name]
    return b"".join(data) if isinstance(data, list) else data


def rename(s3, old, new):
    s3.rename_object(Bucket="files", Key=new, RenameSource=old)


def wait_until_stored_once(store):
    def is_done():
        try:
            shares_file = any(file.stat().st_nlink > 1 for file in Path(store.data).glob("volumes/*/chunks/*/*"))
        except FileNotFoundError:
            return False
        return not shares_file and store.json("cluster", "status")["waiting"]["contents"] == 0

    wait_until("the objects are packed, and the chunks of old names deleted", is_done)


def write_around_a_backup(store, backup):
    s3 = store.user().s3
    s3.create_bucket(Bucket="files")
    for name, (data, options) in BEFORE.items():
        if isinstance(data, list):
            Key(s3, "files", name).upload(*data, **options).complete()
        else:
            Key(s3, "files", name).put_object(Body=data, **options)
    for piece in LOG:
        store.cairn("object", "put", "-a", "main", "files", "log", "-", "--append", input=piece)
    # Its footers name an object that the backup does not have.
    rename(s3, "first", "second")
    wait_until_stored_once(store)
    store.cairn("backup", backup)
    backed_up = s3.list_objects_v2(Bucket="files")["Contents"]

    Key(s3, "files", "later").put_object(Body=LATER)
    for name in "plain twice second sealed customer rotated small parts sealed-parts log later".split():
        rename(s3, name, f"new/{name}")
    rename(s3, "new/twice", "newer/twice")
    Key(s3, "files", "rotated").put_object(Body=SUCCESSOR)
    Key(s3, "files", "touched").copy_object(CopySource="files/touched", MetadataDirective="REPLACE")
    wait_until_stored_once(store)
    Key(s3, "files", "copy").copy_object(CopySource="files/copied-parts")
    return backed_up


def restore(store, *sources):
    store.stop()
    shutil.rmtree(f"{store.data}/meta")
    store.cairn("restore", *sources, "--data", f"{store.data}/meta", "--address", store.ready["address"])
    store.environment["CAIRN_LISTEN"] = store.ready["address"]
    store.start()


@pytest.fixture
def store():
    with Store("--pack-after", "100ms", "--delete-grace", "1s", tls=True) as store:
        yield store


def test_renamed_objects_return_under_their_old_names(store):
    backed_up = write_around_a_backup(store, backup := f"{store.directory}/backup")
    restore(store, backup)
    store.cairn("recovery", "show", "--wait", "1m")
    s3 = store.user().client()

    plan = store.json("recovery", "put-back", "--plan")
    assert plan["healed"] == 9
    copies = {entry["object"]: entry["detail"] for entry in plan["left"] if entry["reason"] == "copy"}
    assert copies["first"] == "copied into main/files, data back in main/files/second"
    assert copies["copied-parts"].startswith("copied into main/files"), "the lost copy is reported"
    store.cairn("recovery", "put-back", code=1)
    assert store.json("recovery", "put-back", "--plan")["healed"] == 0
    # A small object is stored again under its new name. Its old pack may be gone.
    dropped = {lost["object"] for lost in store.json("recovery", "drop-lost")["dropped"]}
    assert dropped <= {"small"}
    store.cairn("recovery", "finish")

    expected = {name: data_of(name) for name in BEFORE.keys() - dropped}
    expected |= {"second": expected.pop("first"), "log": b"".join(LOG), "later": LATER, "rotated": SUCCESSOR,
                 "new/small": b"small"}
    listed = s3.list_objects_v2(Bucket="files")["Contents"]
    assert {one["Key"] for one in listed} == set(expected)
    for name, data in expected.items():
        assert Key(s3, "files", name).read(**CUSTOMER if name == "customer" else {}) == data, name
    assert {one["Key"] for one in backed_up if one not in listed} == {"rotated", *dropped}, "ETags and dates stay"
    for name in "plain", "touched":
        assert Key(s3, "files", name).head_object()["Metadata"] == {"kept": "yes"}
    assert Key(s3, "files", "plain").get_object_tagging()["TagSet"] == [{"Key": "a", "Value": "b"}]
    # Its old name has a newer object.
    assert [one["Key"] for one in s3.list_objects_v2(Bucket="salvaged")["Contents"]] == ["main/files/rotated.copy"]
    assert Key(s3, "salvaged", "main/files/rotated.copy").read() == data_of("rotated")


def test_without_a_backup_renamed_objects_return_under_their_first_names(store):
    s3 = store.user().s3
    s3.create_bucket(Bucket="files")
    Key(s3, "files", "plain").put_object(Body=LATER)
    Key(s3, "files", "parts").upload(*PARTS).complete()
    Key(s3, "files", "small").put_object(Body=b"small")
    for old, new in ("plain", "a"), ("a", "b"), ("parts", "c"), ("small", "d"):
        rename(s3, old, new)
    wait_until_stored_once(store)

    del store.environment["CAIRN_PARTITIONS"]
    restore(store, "--without-backup", *Path(store.data).glob("volumes/*"))
    store.cairn("recovery", "show", "--wait", "1m")
    store.cairn("recovery", "put-back", "--unknown-completion", code=1)
    for name, data in ("plain", LATER), ("parts", b"".join(PARTS)), ("d", b"small"):
        store.cairn("object", "get", "-a", "main", "files", name, file := Path(store.directory, name))
        assert file.read_bytes() == data, name
