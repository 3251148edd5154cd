"""Storing, reading and copying objects, with conditions and repeated calls."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import eventually, md5, refused
from objects import Key, crc32, set_versioning
from wire import Answer

METADATA = {"ContentType": "text/x", "CacheControl": "no-cache", "ContentDisposition": "inline",
            "ContentLanguage": "de", "ContentEncoding": "br", "Metadata": {"color": "red", "empty": ""}}


@pytest.fixture
def key(s3, bucket):
    return Key(s3, bucket)


def test_an_object_keeps_its_metadata_and_has_an_md5(key):
    assert key.put_object(Body=b"abc", Tagging="a=1&b", **METADATA)["ETag"] == f'"{md5(b"abc")}"'
    head = key.head_object(ChecksumMode="ENABLED")
    assert METADATA.items() <= head.items()
    assert (head["ChecksumCRC32"], head["TagCount"], head.get("StorageClass")) == (crc32(b"abc"), 2, None)
    assert key.get_object(ResponseContentType="a/b")["ContentType"] == "a/b"
    key.delete_object_tagging()
    assert key.get_object_tagging()["TagSet"] == []


@pytest.mark.parametrize(("headers", "error"), [
    ({"x-amz-meta-a": "x" * 2048}, (400, "MetadataTooLarge")),
    ({"content-type": "x" * 600}, (400, "MetadataTooLarge")),
    ({"x-amz-meta-": "x"}, (400, "InvalidArgument")),
    ({"x-amz-storage-class": "GLACIER"}, (400, "InvalidStorageClass")),
    ({"x-amz-object-lock-legal-hold": "ON"}, (400, "InvalidRequest")),
    ({"x-amz-object-lock-mode": "GOVERNANCE"}, (400, "InvalidArgument")),
    ({"x-amz-server-side-encryption": "aws:kms"}, (501, "NotImplemented")),
    ({"x-amz-copy-source": "only-a-bucket"}, (400, "InvalidArgument")),
    ({"if-match": "*"}, (404, "NoSuchKey")),
])
def test_bad_headers_store_nothing(main, bucket, headers, error):
    assert main.send("PUT", f"/{bucket}/key", b"", headers).error == error
    assert main.keys(bucket) == []


def test_ranges(main, bucket, key):
    key.put_object(Body=b"0123456789")
    for asked, status, body in [("2-3", 206, b"23"), ("-3", 206, b"789"), ("8-99", 206, b"89"),
                                ("0-1,4-5", 200, b"0123456789"), ("5-2", 200, b"0123456789")]:
        got = main.send("GET", f"/{bucket}/key", headers={"range": f"bytes={asked}", "x-amz-checksum-mode": "ENABLED"})
        assert (got.status, got.body, "x-amz-checksum-crc32" in got.headers) == (status, body, status == 200)
    assert key.head_object(Range="bytes=2-3")["ContentLength"] == 2
    with refused(416, "InvalidRange"):
        key.read(Range="bytes=10-")
    with refused(400, "InvalidRequest"):
        key.read(Range="bytes=0-1", PartNumber=1)
    with refused(400, "InvalidArgument"):
        key.read(ResponseContentType="a\r\nb: c")


def test_entity_tags_win_over_dates(key):
    tag = key.put_object(Body=b"a")["ETag"]
    modified = key.head_object()["LastModified"]
    assert key.read(IfMatch=tag, IfUnmodifiedSince="2001-01-01") == b"a"
    assert key.read(IfNoneMatch="other", IfModifiedSince=modified) == b"a"
    with refused(304):
        key.read(IfModifiedSince=modified)
    with refused(412):
        key.read(IfUnmodifiedSince="2001-01-01")


@pytest.mark.parametrize("versions", [False, True])
def test_one_of_many_creations_wins(main, bucket, key, versions):
    if versions:
        set_versioning(main.s3, bucket)
        key.delete_object()
    with ThreadPoolExecutor(8) as pool:
        statuses = list(pool.map(lambda n: main.send("PUT", f"/{bucket}/key", str(n), {"if-none-match": "*"}).status,
                                 range(8)))
    assert sorted(statuses) == [200] + [412] * 7
    assert int(key.read()) == statuses.index(200)


def test_a_small_upload_to_a_frozen_bucket_is_refused_before_the_body(store, main, bucket):
    store.cairn("container", "set", bucket, "--frozen", "--account", "main")

    def is_refused():
        with main.request("PUT", f"/{bucket}/key", b"x", {"expect": "100-continue"}).open() as socket:
            assert socket.recv(12) == b"HTTP/1.1 409"

    # The gateway may remember the bucket as it was.
    eventually(is_refused)


def test_a_condition_is_refused_before_the_body(main, bucket, key):
    key.put_object()
    with main.request("PUT", f"/{bucket}/key", b"x", {"if-none-match": "*", "expect": "100-continue"}).open() as socket:
        assert Answer(socket).error == (412, "PreconditionFailed")


@pytest.mark.parametrize(("method", "headers"), [
    ("PUT", {"if-none-match": "*"}),
    ("PUT", {"if-none-match": "*", "x-amz-server-side-encryption": "AES256"}),
    ("PUT", {"if-none-match": "*", "x-amz-copy-source": "{}/source"}),
    ("DELETE", {}),
])
def test_a_repeated_call_gets_the_first_answer(main, s3, bucket, key, method, headers):
    def send(call, attempt):
        sent = {name: value.format(bucket) for name, value in headers.items()}
        sent |= {"amz-sdk-invocation-id": call, "amz-sdk-request": f"attempt={attempt}; max=5"}
        body = b"abc" if method == "PUT" and "x-amz-copy-source" not in sent else b""
        answer = main.send(method, f"/{bucket}/key", body, sent)
        return answer.status, answer.headers["x-amz-version-id"]

    set_versioning(s3, bucket)
    s3.put_object(Bucket=bucket, Key="source", Body=b"abc")
    first = send("one", 1)
    assert first[1] and send("one", 2) == first != send("another", 2)
    assert method == "DELETE" or key.read() == b"abc"


def test_a_copy_keeps_or_replaces_metadata_and_tags(s3, bucket, key):
    source = Key(s3, bucket, "a +%?&=/é")
    source.put_object(Body=b"abc", Tagging="a=1", WebsiteRedirectLocation="/x", **METADATA)
    assert key.copy_object(CopySource=source.names)["CopyObjectResult"]["ChecksumCRC32"] == crc32(b"abc")
    source.delete_object()
    head = key.head_object()
    assert METADATA.items() <= head.items() and head["TagCount"] == 1 and "WebsiteRedirectLocation" not in head
    with refused(400, "InvalidRequest"):
        key.copy_object(CopySource=key.names)
    key.copy_object(CopySource=key.names, MetadataDirective="REPLACE", Metadata={"a": "b"}, TaggingDirective="REPLACE")
    assert (key.head_object()["Metadata"], key.get_object_tagging()["TagSet"]) == ({"a": "b"}, [])
    key.copy_object(CopySource=key.names, ChecksumAlgorithm="SHA256")
    assert "ChecksumSHA256" in key.head_object(ChecksumMode="ENABLED") and key.read() == b"abc"


def test_a_storage_class_is_a_policy(key):
    key.put_object(Body=b"abc", StorageClass="SINGLE")
    assert key.head_object()["StorageClass"] == "SINGLE"
    key.copy_object(CopySource=key.names, StorageClass="STANDARD")
    assert "StorageClass" not in key.head_object() and key.read() == b"abc"


def test_each_key_of_a_deletion_has_its_own_outcome(main, s3, bucket):
    for name in "ab":
        s3.put_object(Bucket=bucket, Key=name)
    listed = [{"Key": "x" * 1025}, {"Key": "a", "Size": 1}, {"Key": "b"}, {"Key": "none", "ETag": "x"}]
    done = s3.delete_objects(Bucket=bucket, Delete={"Objects": listed, "Quiet": True})
    assert [error["Code"] for error in done["Errors"]] == ["KeyTooLongError", "PreconditionFailed"]
    assert "Deleted" not in done and main.keys(bucket) == ["a"]


@pytest.mark.parametrize("method, query, headers, status", [
    ("PUT", "", {"content-range": "bytes 5-17/20"}, 501),
    ("PUT", "", {"if-unmodified-since": "Mon, 01 Jan 2001 00:00:00 GMT"}, 501),
    ("PUT", "", {"if-modified-since": "Mon, 01 Jan 2001 00:00:00 GMT"}, 501),
    ("PUT", "?versionId=5", {}, 400),
    ("PUT", "", {"x-amz-checksum-foo": "AA=="}, 400),
    ("PUT", "", {"x-amz-decoded-content-length": 3, "x-amz-content-sha256": "UNSIGNED-PAYLOAD"}, 400),
    ("POST", "?uploads", {"if-none-match": "*"}, 501),
])
def test_a_write_is_refused_rather_than_obeyed_in_part(main, bucket, method, query, headers, status):
    assert main.send(method, f"/{bucket}/key{query}", "3\r\nabc\r\n0\r\n\r\n", headers).status == status
    assert main.keys(bucket) == []
