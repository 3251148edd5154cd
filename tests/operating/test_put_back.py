"""Salvage after a restore: `cairn recovery put-back`, and `claim` for the rest."""

import json
import os
import pty
import shutil
import subprocess

import pytest

from support.data import content
from support.objects import Key
from support.store import Store
from support.waiting import TIMEOUT_SECONDS, wait_until

# A whole number of stripes, so that only a mark shows the end.
OLD, NEW, NEWER = (content(seed, 1 << 20) for seed in range(3))
PARTS = [content(3, 5 << 20), content(4, 5 << 20), content(5, 1000)]


def recovery(store, *arguments):
    """The exit code and the document of a command."""
    done = subprocess.run([store.binary, "recovery", *arguments, "--json"], capture_output=True,
                          timeout=TIMEOUT_SECONDS,
                          env=store.environment | {"CAIRN_CREDENTIALS": store.ready["credentials"]})
    assert done.stdout, done.stderr
    return done.returncode, json.loads(done.stdout)


def put_back_on_terminal(store, answers):
    """What the command prints to an operator who types these lines."""
    keyboard, terminal = pty.openpty()
    with open(keyboard, "rb"), open(terminal, "rb"):
        os.write(keyboard, answers.encode())
        return subprocess.run([store.binary, "recovery", "put-back"], stdin=terminal, stderr=terminal, text=True,
                              stdout=subprocess.PIPE, timeout=TIMEOUT_SECONDS,
                              env=store.environment | {"CAIRN_CREDENTIALS": store.ready["credentials"]}).stdout


def reasons(entries):
    return sorted((entry["container"], entry["object"], entry["reason"]) for entry in entries)


def wait_for_packs(store):
    wait_until("the objects are packed", lambda: store.json("cluster", "status")["waiting"]["contents"] == 0)


def write_around_a_backup(store, backup):
    s3 = store.user().s3
    for bucket in "plain", "kept", "public", "gone", "secret":
        s3.create_bucket(Bucket=bucket)
    s3.put_bucket_versioning(Bucket="kept", VersioningConfiguration={"Status": "Enabled"})
    everybody = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::public/*"}
    s3.put_bucket_policy(Bucket="public", Policy=json.dumps({"Statement": everybody}))
    for name in "replaced", "deleted", "log", "expired":
        Key(s3, "plain", name).put_object(Body=OLD)
    Key(s3, "plain", "expired").delete_object()
    store.cairn("object", "put", "-a", "main", "secret", "key", "-", input=b"plain")
    encryption = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
    s3.put_bucket_encryption(Bucket="secret", ServerSideEncryptionConfiguration=encryption)
    upload = Key(s3, "plain", "parts").upload(PARTS[0])
    # A pack that is written after the backup would be found too, with the object that a put-back overwrites.
    wait_for_packs(store)

    store.cairn("backup", backup)

    for number in 2, 3:
        upload.send(number, PARTS[number - 1])
    upload.complete()
    gap = Key(s3, "plain", "gap").upload()
    gap.send(2, NEW)
    gap.complete()
    Key(s3, "kept", "saved").copy_object(CopySource="plain/replaced")
    for name in "replaced", "deleted", "newer", "source":
        Key(s3, "plain", name).put_object(Body=NEW)
    Key(s3, "kept", "copy").copy_object(CopySource="plain/source")
    store.cairn("object", "put", "-a", "main", "plain", "log", "-", "--append", input=b"more")
    for body in NEW, b"small", NEWER:
        Key(s3, "kept").put_object(Body=body)
    s3.create_bucket(Bucket="later")
    for bucket in "public", "gone", "later", "secret":
        Key(s3, bucket).put_object(Body=NEW)
    wait_for_packs(store)


@pytest.fixture(scope="module")
def store():
    with Store("--pack-after", "100ms") as store:
        write_around_a_backup(store, backup := f"{store.directory}/backup")
        assert store.saved_by_compression() > 0
        store.stop()
        shutil.rmtree(f"{store.data}/meta")
        store.cairn("restore", backup, "--data", f"{store.data}/meta", "--address", store.ready["address"])
        store.environment["CAIRN_LISTEN"] = store.ready["address"]
        store.start()
        store.cairn("recovery", "show", "--wait", "1m")
        yield store


def test_objects_return_where_that_is_safe_and_the_rest_is_listed(store):
    s3 = store.user().client()
    Key(s3, "plain", "deleted").delete_object()
    Key(s3, "plain", "newer").put_object(Body=NEWER)
    s3.delete_bucket(Bucket="gone")
    left = [("gone", "key", "deleted"), ("plain", "deleted", "deleted"), ("plain", "gap", "gap"),
            ("plain", "log", "piece"), ("plain", "newer", "newer"), ("plain", "parts", "multipart"),
            ("plain", "replaced", "copy"), ("plain", "source", "copy"), ("public", "key", "shared")]

    code, plan = recovery(store, "put-back", "--plan")
    assert (code, plan["objects"], reasons(plan["left"])) == (0, 7, left)
    assert [entry["object"] for entry in plan["replaced"]] == ["replaced", "key"]
    assert (plan["new_buckets"], plan["next"]["step"]) == (["main/later"], "put_back")
    assert Key(s3, "plain", "replaced").read() == OLD

    for written in 7, 0:
        code, report = recovery(store, "put-back")
        assert (code, report["objects"], reasons(report["left"])) == (1, written, left)
        assert report["next"]["step"] != "put_back"
    names = [one["Key"] for one in s3.list_objects_v2(Bucket="plain")["Contents"]]
    assert names == ["log", "newer", "replaced", "source"]
    assert [Key(s3, "plain", name).read() for name in names] == [OLD, NEWER, NEW, NEW]
    versions = [one["VersionId"] for one in s3.list_object_versions(Bucket="kept")["Versions"]]
    assert [Key(s3, "kept").read(VersionId=version) for version in versions] == [NEWER, b"small", NEW]
    assert Key(s3, "later").read() == Key(s3, "secret").read() == NEW
    assert Key(s3, "secret").head_object()["ServerSideEncryption"] == "AES256"
    assert "Contents" not in s3.list_objects_v2(Bucket="public")

    aside = [one["Key"].removeprefix("main/") for one in s3.list_objects_v2(Bucket="salvaged")["Contents"]]
    assert {"plain/gap.partial", "plain/log.partial", "plain/parts", "public/key"} <= set(aside)
    assert "plain/deleted" not in aside
    assert Key(s3, "salvaged", "main/plain/replaced.copy").read() == OLD
    assert Key(s3, "salvaged", "main/plain/parts").read() == b"".join(PARTS)
    assert "salvaged-2" not in [one["Name"] for one in s3.list_buckets()["Buckets"]]

    code, claimed = recovery(store, "claim", "found")
    assert (code, claimed["incomplete"], claimed["unknown_completion"], claimed["unnamed"]) == (1, 2, 1, 2)
    assert Key(s3, "found", "main/plain/parts").read() == b"".join(PARTS)
    copies = [one["Key"].removeprefix("main/") for one in s3.list_objects_v2(Bucket="found")["Contents"]]
    assert copies == ["gone/key", "plain/deleted", "plain/gap.partial", "plain/log.partial", "plain/newer",
                      "plain/parts", "plain/replaced.copy", "public/key"]

    assert recovery(store, "put-back", "--plan", "--unknown-completion")[1]["objects"] == 1
    assert "put back 0 objects" in put_back_on_terminal(store, "n\ny\n")
    assert "put back 1 object," in put_back_on_terminal(store, "y\ny\n")
    assert Key(s3, "plain", "parts").read() == b"".join(PARTS)
    Key(s3, "plain", "source").delete_object()
    assert recovery(store, "put-back", "--plan")[1]["objects"] == 0
