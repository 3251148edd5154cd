"""Compression as an operator meets it: the gain, the switch, and the command for stored data."""

import os
import shutil
import subprocess
import time
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from support.daemon import free_addresses
from support.data import content, noise
from support.objects import Key
from support.store import Store, serving
from support.waiting import eventually, wait_until

TEXT = b"".join(b"%d GET /films/%d 200\n" % (line, line * 7919 % 1000) for line in range(200_000))


@pytest.fixture
def store():
    with serving("--delete-grace", "0s") as store:
        yield store


def chunk_bytes(store):
    return sum(file.stat().st_size for file in Path(store.data).glob("volumes/*/chunks/*/*"))


def test_text_takes_less_disk_than_its_size_and_the_gain_is_shown(store):
    user = store.user()
    bucket = user.bucket()
    user.s3.put_object(Bucket=bucket, Key="log", Body=TEXT)
    assert chunk_bytes(store) < len(TEXT) / 2
    assert user.read(bucket, "log") == TEXT
    assert user.read(bucket, "log", Range="bytes=1000000-1004095") == TEXT[1_000_000:1_004_096]
    assert len(TEXT) / 2 < store.saved_by_compression() < len(TEXT)
    assert store.json("status")["saved_by_compression"] == store.saved_by_compression()
    assert b"by compression" in store.cairn("status")


def test_noise_and_encrypted_objects_are_not_compressed(store):
    user = store.user()
    bucket = user.bucket()
    user.s3.put_object(Bucket=bucket, Key="film", Body=os.urandom(1_000_000))
    user.s3.put_object(Bucket=bucket, Key="secret", Body=TEXT, ServerSideEncryption="AES256")
    store.cairn("worker", "run", "reencode", "--wait", "1m")
    assert store.saved_by_compression() == 0
    assert user.read(bucket, "secret") == TEXT


def test_stored_data_follows_the_switch_after_a_pass(store):
    user = store.user()
    bucket = user.bucket()
    assert store.json("cluster", "set", "--compression", "off", "--plan") == {"compression": True, "changed": False}
    assert store.json("cluster", "set", "--compression", "off") == {"compression": False, "changed": True}
    etag = user.s3.put_object(Bucket=bucket, Key="log", Body=TEXT)["ETag"]
    assert store.saved_by_compression() == 0
    assert b"off for new data" in store.cairn("status")
    store.cairn("cluster", "set", "--compression", "on")
    assert b"1 rewritten" in store.cairn("worker", "run", "reencode", "--wait", "1m")
    assert store.saved_by_compression() > len(TEXT) / 2
    assert user.read(bucket, "log", IfMatch=etag) == TEXT

    def old_chunks_are_deleted():
        assert chunk_bytes(store) < len(TEXT) / 2

    eventually(old_chunks_are_deleted)


def test_parts_are_copied_from_any_range_of_compressed_parts(store):
    user = store.user()
    bucket, parts = user.bucket(), [TEXT + content(1, 1 << 20), TEXT[:300_001]]
    source, target, whole = Key(user.s3, bucket, "source"), Key(user.s3, bucket, "target"), b"".join(parts)
    source.upload(*parts).complete()
    upload, copied = target.upload(), []
    ranges = [(262_143, len(whole) - 7), (len(parts[0]) - 1, len(parts[0]) + 200_000)]
    for number, (first, last) in enumerate(ranges, 1):
        part = target.upload_part_copy(UploadId=upload.id, PartNumber=number, CopySource=source.names,
                                       CopySourceRange=f"bytes={first}-{last}")
        copied.append({"PartNumber": number, "ETag": part["CopyPartResult"]["ETag"]})
    target.complete_multipart_upload(UploadId=upload.id, MultipartUpload={"Parts": copied})
    source.delete_object()
    assert target.read() == b"".join(whole[first:last + 1] for first, last in ranges)
    assert store.saved_by_compression() > len(TEXT) / 2


def test_a_pass_that_cannot_decompress_an_open_upload_fails(store):
    user = store.user()
    upload = Key(user.s3, user.bucket()).upload(TEXT)
    store.cairn("cluster", "set", "--compression", "off")
    store.cairn("worker", "run", "reencode", "--wait", "1m", code=1)
    upload.complete()
    store.cairn("worker", "run", "reencode", "--wait", "1m")
    assert store.saved_by_compression() == 0


def put_from_pipe(store, bucket, name):
    options = ["-a", "main", "--credentials", store.ready["credentials"]]
    command = [store.binary, "object", "put", bucket, name, "-", *options]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)


def test_text_at_20_kb_per_second_outlasts_the_patience_of_chunk_servers(store):
    user = store.user()
    bucket, text = user.bucket(), b"the same line again\n" * 90_000
    with put_from_pipe(store, bucket, "log") as put:
        for start in range(0, len(text), 20_000):
            put.stdin.write(text[start:start + 20_000])
            put.stdin.flush()
            time.sleep(1)
    assert put.returncode == 0 and user.read(bucket, "log") == text
    assert store.saved_by_compression() > 0


def restore(store, backup):
    store.process.kill()
    store.stop()
    shutil.rmtree(f"{store.data}/meta")
    store.cairn("restore", backup, "--data", f"{store.data}/meta", "--address", store.ready["address"])
    store.start()
    store.cairn("recovery", "show", "--wait", "1m")


def test_an_upload_that_was_cut_short_is_salvaged_up_to_its_last_whole_metachunk():
    with Store("--listen", *free_addresses(1)) as store:
        store.cairn("storage-policy", "set", "SHORT", "ec/k=4,m=2", "--chunk-blocks", "4", "--default")
        bucket = store.user().bucket()
        store.cairn("backup", backup := f"{store.directory}/backup")
        with put_from_pipe(store, bucket, "log") as put:
            put.stdin.write(TEXT[:2_500_000])
            put.stdin.flush()
            wait_until("two metachunks are stored",
                       lambda: len(list(Path(store.data).glob("volumes/*/chunks/*/*"))) == 12)
            put.kill()
        assert chunk_bytes(store) < 2 << 20
        restore(store, backup)
        store.cairn("recovery", "claim", "found", "--secret-file", f"{store.data}/secret", code=1)
        s3 = store.user().client()
        [found] = s3.list_objects_v2(Bucket="found")["Contents"]
        assert s3.get_object(Bucket="found", Key=found["Key"])["Body"].read() == TEXT[:2 << 20]


def test_drop_lost_keeps_the_readable_objects_of_a_compressed_pack():
    with Store("--listen", *free_addresses(1), "--pack-after", "5m", "--partitions", "1") as store:
        user = store.user()
        bucket = user.bucket()
        bodies = {f"small{number:02}": noise(number, 25_000).hex().encode() for number in range(30)}
        for key, body in bodies.items():
            user.s3.put_object(Bucket=bucket, Key=key, Body=body)
        store.stop()
        store.options[store.options.index("5m")] = "100ms"
        store.start()
        wait_until("the objects are packed", lambda: store.json("cluster", "status")["waiting"]["contents"] == 0)
        assert store.saved_by_compression() > 500_000
        store.cairn("backup", backup := f"{store.directory}/backup")
        store.stop()
        # One data chunk and both parity chunks.
        for path in Path(store.data).glob("volumes/*/chunks/*/*"):
            if path.name.split(".")[-2] in "145":
                path.unlink()
        # After a crash, a start rebuilds the index from the files.
        store.start()
        restore(store, backup)
        s3 = user.client()

        def is_readable(key):
            try:
                return s3.get_object(Bucket=bucket, Key=key)["Body"].read() == bodies[key]
            except ClientError:
                return False

        readable = set(filter(is_readable, bodies))
        assert 0 < len(readable) < len(bodies)
        assert {row["object"] for row in store.json("recovery", "drop-lost")["dropped"]} == bodies.keys() - readable
        assert all(map(is_readable, readable))
