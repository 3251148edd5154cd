"""Compression as an operator meets it: the gain, the switch, and the command for stored data."""

import os
from pathlib import Path

import pytest

from support.store import serving
from support.waiting import eventually

TEXT = b"".join(b"%d GET /films/%d 200\n" % (line, line * 7919 % 1000) for line in range(200_000))


@pytest.fixture
def store():
    with serving("--delete-grace", "0s") as store:
        yield store


def chunk_bytes(store):
    return sum(file.stat().st_size for file in Path(store.data).glob("volumes/*/chunks/*/*"))


def saved(store):
    terms = store.json("usage", "--measure")["terms"]
    return -sum(term["bytes"] for term in terms if term["name"] == "compression")


def test_text_takes_less_disk_than_its_size_and_the_gain_is_shown(store):
    user = store.user()
    bucket = user.bucket()
    user.s3.put_object(Bucket=bucket, Key="log", Body=TEXT)
    assert chunk_bytes(store) < len(TEXT) / 2
    assert user.read(bucket, "log") == TEXT
    assert user.read(bucket, "log", Range="bytes=1000000-1004095") == TEXT[1_000_000:1_004_096]
    assert len(TEXT) / 2 < saved(store) < len(TEXT)
    assert store.json("status")["saved_by_compression"] == saved(store)
    assert b"by compression" in store.cairn("status")


def test_noise_and_encrypted_objects_are_not_compressed(store):
    user = store.user()
    bucket = user.bucket()
    user.s3.put_object(Bucket=bucket, Key="film", Body=os.urandom(1_000_000))
    user.s3.put_object(Bucket=bucket, Key="secret", Body=TEXT, ServerSideEncryption="AES256")
    store.cairn("worker", "run", "reencode", "--wait", "1m")
    assert saved(store) == 0
    assert user.read(bucket, "secret") == TEXT


def test_stored_data_follows_the_switch_after_a_pass(store):
    user = store.user()
    bucket = user.bucket()
    assert store.json("cluster", "set", "--compression", "off", "--plan") == {"compression": True, "changed": False}
    assert store.json("cluster", "set", "--compression", "off") == {"compression": False, "changed": True}
    etag = user.s3.put_object(Bucket=bucket, Key="log", Body=TEXT)["ETag"]
    assert saved(store) == 0
    assert b"off for new data" in store.cairn("status")
    store.cairn("cluster", "set", "--compression", "on")
    assert b"1 rewritten" in store.cairn("worker", "run", "reencode", "--wait", "1m")
    assert saved(store) > len(TEXT) / 2
    assert user.read(bucket, "log", IfMatch=etag) == TEXT

    def old_chunks_are_deleted():
        assert chunk_bytes(store) < len(TEXT) / 2

    eventually(old_chunks_are_deleted)
