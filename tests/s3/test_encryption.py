"""Encryption with the cluster's key (SSE-S3) and with the keys of customers (SSE-C)."""

import base64
import itertools
import json
import pathlib

import pytest
from swiftclient import ClientException

from support.data import md5, unique
from support.objects import BY_CLUSTER, LARGE, Key, by_customer, crc32, encrypt_by_default, etag
from support.store import over_tls, raises_s3_error


def b64(data):
    return base64.b64encode(data).decode()


@pytest.fixture
def key(s3, bucket):
    return Key(s3, bucket)


def test_no_clear_text_and_no_key_reaches_the_disks(start):
    store = start(tls=True)
    user = store.user()
    bucket, clear, secret = user.bucket(), unique("clear").encode(), unique("secret").encode()
    Key(user.s3, bucket, "clear").put_object(Body=clear * 100)
    Key(user.s3, bucket, "customer").put_object(Body=secret * 100, **by_customer("k"))
    encrypt_by_default(user.s3, bucket)
    Key(user.s3, bucket, "parts").upload(secret * 100).complete()
    user.swift.put_object(bucket, "swift", secret * 100)
    assert store.stop() == 0
    wanted, found = [clear, secret, b"k" * 32, base64.b64encode(b"k" * 32)], set()
    for path in filter(pathlib.Path.is_file, pathlib.Path(store.directory).rglob("*")):
        found.update(filter(path.read_bytes().__contains__, wanted))
    assert found == {clear}


@over_tls
def test_only_the_customers_key_reads(store, main, bucket, key):
    stored = key.put_object(Body=b"abc", **by_customer("a"))
    assert stored["SSECustomerKeyMD5"]
    assert key.read(**by_customer("a")) == b"abc"
    for wrong in [{}, by_customer("b")]:
        with raises_s3_error(400, "InvalidRequest"):
            key.read(**wrong)
    with raises_s3_error(400, "InvalidRequest"):
        key.copy_object(Key="copy", CopySource=key.names)
    with pytest.raises(ClientException, match="403"):
        main.swift.get_object(bucket, "key")
    with pytest.raises(ClientException, match="403"):
        main.swift.copy_object(bucket, "key", f"/{bucket}/copy")
    assert main.keys(bucket) == ["key"]


@over_tls
def test_etags_and_checksums_reveal_nothing_without_the_customers_key(store, s3, bucket, key):
    mine = by_customer("a")
    tag = key.put_object(Body=b"abc", ContentMD5=b64(bytes.fromhex(md5(b"abc"))), **mine)["ETag"]
    assert tag == s3.list_objects_v2(Bucket=bucket)["Contents"][0]["ETag"] != f'"{md5(b"abc")}"'
    assert key.put_object(Body=b"abc", IfMatch=tag, **by_customer("b"))["ETag"] != tag
    upload = key.upload(b"abc", ChecksumAlgorithm="CRC32", **mine)
    (part,) = key.list_parts(UploadId=upload.id)["Parts"]
    assert part["ETag"] != f'"{md5(b"abc")}"' and "ChecksumCRC32" not in part
    # For this operation boto3 sends the key as it is given.
    encoded = {"SSECustomerKey": b64(b"a" * 32), "SSECustomerKeyMD5": b64(bytes.fromhex(md5(b"a" * 32)))}
    assert "ChecksumCRC32" in key.list_parts(UploadId=upload.id, **mine | encoded)["Parts"][0]
    assert upload.complete(**mine)["ETag"] != etag(b"abc")
    assert "ChecksumCRC32" in key.head_object(ChecksumMode="ENABLED", **mine)
    assert "checksum" not in store.json("object", "show", bucket, "key", "--account", "main")
    key.put_object(Key="plain", Body=b"abc", ChecksumAlgorithm="CRC32")
    listed = store.rows("object", "list", bucket, "--account", "main")
    assert [row["name"] for row in listed if "checksum" in row] == ["plain"]


def test_a_customers_key_needs_tls(key):
    with raises_s3_error(400, "InvalidArgument"):
        key.put_object(**by_customer("a"))


@over_tls
def test_ranges_across_part_boundaries_are_decrypted(store, key):
    mine = by_customer("a")
    upload = key.upload(LARGE, b"the end", **mine)
    for wrong in [{}, by_customer("b")]:
        with raises_s3_error(400, "InvalidRequest"):
            key.upload_part(UploadId=upload.id, PartNumber=3, **wrong)
    assert upload.complete()["ETag"].endswith('-2"')
    assert key.read(**mine) == LARGE + b"the end"
    for count in [3, 7, 100]:
        assert key.read(Range=f"bytes=-{count}", **mine) == (LARGE + b"the end")[-count:]


@over_tls
def test_copies_go_from_every_kind_of_encryption_to_every_other(store, s3, bucket, key):
    sources = [({}, {}), (BY_CLUSTER, {}), (by_customer("a"), by_customer("a", "CopySource"))]
    targets = [({}, {}), (BY_CLUSTER, {}), (by_customer("b"), by_customer("b"))]
    copy = Key(s3, bucket, "copy")
    for (stored, opened), (copied, read) in itertools.product(sources, targets):
        key.put_object(Body=b"abc", **stored)
        copy.copy_object(CopySource=key.names, **opened, **copied)
        got = copy.get_object(**read)
        assert (got["Body"].read(), "ServerSideEncryption" in got) == (b"abc", copied == BY_CLUSTER)
        assert (got["ETag"] == f'"{md5(b"abc")}"') == (not read)


@over_tls
def test_a_copy_shares_stored_bytes_only_under_the_same_key(store, s3, bucket, key):
    def stored_hash(name):
        return store.json("object", "show", bucket, name, "--account", "main")["hash"]

    tag = key.put_object(Body=b"abc", **by_customer("a"))["ETag"]
    for letter in "ab":
        keys = by_customer("a", "CopySource") | by_customer(letter)
        copy = key.copy_object(Key=letter, CopySource=key.names, **keys)["CopyObjectResult"]
        assert (stored_hash(letter) == stored_hash("key")) == (copy["ETag"] == tag) == (letter == "a")


@pytest.mark.parametrize("size", [0, 1, 65536, 65537, 300_000])
def test_sizes_and_ranges_are_those_of_the_clear_text(main, s3, bucket, key, size):
    data = LARGE[:size]
    assert key.put_object(Body=data, **BY_CLUSTER)["ETag"] == f'"{md5(data)}"'
    assert key.head_object()["ContentLength"] == s3.list_objects_v2(Bucket=bucket)["Contents"][0]["Size"] == size
    assert main.swift.get_container(bucket)[1][0]["bytes"] == size
    assert key.read(ChecksumMode="ENABLED") == data
    for first in range(0, size, 65535):
        assert key.read(Range=f"bytes={first}-{first + 2}") == data[first:first + 3]


def test_parts_have_the_sizes_of_their_clear_text(key):
    short = key.upload(LARGE[:-8], b"x", **BY_CLUSTER)
    with raises_s3_error(400, "EntityTooSmall"):
        short.complete()
    upload = key.upload(LARGE, b"the end", ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT", **BY_CLUSTER)
    listed = key.list_parts(UploadId=upload.id)["Parts"]
    upload.complete(MpuObjectSize=len(LARGE) + 7, ChecksumCRC32=crc32(LARGE + b"the end"))
    for parts in listed, key.get_object_attributes(ObjectAttributes=["ObjectParts"])["ObjectParts"]["Parts"]:
        assert [part["Size"] for part in parts] == [len(LARGE), 7]
    assert key.read(PartNumber=2) == b"the end"


def test_swift_applies_the_buckets_default_encryption(main, s3, bucket):
    swift = main.swift
    swift.put_object(bucket, "before", b"abc")
    encrypt_by_default(s3, bucket)
    assert swift.put_object(bucket, "put", b"abc", etag=md5(b"abc")) == md5(b"abc")
    with pytest.raises(ClientException, match="422"):
        swift.put_object(bucket, "put", b"other", etag=md5(b"abc"))
    swift.post_object(bucket, "put", {"x-object-meta-a": "b"})
    swift.copy_object(bucket, "before", f"/{bucket}/written")
    swift.copy_object(bucket, "put", f"/{bucket}/linked")
    swift.put_object(bucket, "large", json.dumps([{"path": f"/{bucket}/put"}]), query_string="multipart-manifest=put")
    Key(s3, bucket, "parts").upload(b"abc").complete()
    for name in ["put", "written", "linked", "large", "parts"]:
        assert s3.head_object(Bucket=bucket, Key=name)["ServerSideEncryption"] == "AES256"
        assert swift.get_object(bucket, name)[1] == main.read(bucket, name) == b"abc"


def test_a_policy_that_demands_encryption_lets_the_parts_of_an_encrypted_upload_pass(s3, bucket, key):
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{bucket}/*",
            "Condition": {"StringNotEquals": {"s3:x-amz-server-side-encryption": "AES256"}}}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [deny]}))
    with raises_s3_error(403):
        key.upload()
    key.upload(b"abc", **BY_CLUSTER).complete()


def test_the_command_line_stores_no_clear_text_in_an_encrypted_bucket(store, main, s3, bucket):
    s3.put_object(Bucket=bucket, Key="clear", Body=b"x")
    encrypt_by_default(s3, bucket)
    put = "put", bucket, "clear", "-"
    for line in (*put, "--append"), ("link", bucket, "clear", bucket, "new"):
        assert b"encrypt" in store.cairn("object", *line, "--account", "main", input=b"y", code=2)
    store.cairn("object", "put", bucket, "native", "-", "--account", "main", input=b"y")
    assert s3.head_object(Bucket=bucket, Key="native")["ServerSideEncryption"] == "AES256"
    Key(s3, bucket, "parts").upload(b"z").complete()
    store.cairn("container", "snapshot", bucket, copy := bucket + "-copy", "--account", "main")
    assert [main.read(copy, name) for name in main.keys(copy)] == [b"x", b"y", b"z"]
