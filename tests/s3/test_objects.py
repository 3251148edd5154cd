"""Storing, reading and copying objects, with conditions and retries."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from support.data import md5
from support.objects import Key, crc32, set_versioning
from support.signer import Response
from support.store import raises_s3_error
from support.waiting import eventually, wait_until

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
    ({"x-amz-server-side-encryption": "aws:kms:dsse"}, (501, "NotImplemented")),
    ({"x-amz-copy-source": "only-a-bucket"}, (400, "InvalidArgument")),
    ({"x-amz-copy-source": "arn:aws:s3:us-east-1:1:accesspoint/a/object/k"}, (501, "NotImplemented")),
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
    with raises_s3_error(416, "InvalidRange"):
        key.read(Range="bytes=10-")
    with raises_s3_error(400, "InvalidRequest"):
        key.read(Range="bytes=0-1", PartNumber=1)
    with raises_s3_error(400, "InvalidArgument"):
        key.read(ResponseContentType="a\r\nb: c")


def test_etag_conditions_override_date_conditions(key):
    tag = key.put_object(Body=b"a")["ETag"]
    modified = key.head_object()["LastModified"]
    assert key.read(IfMatch=tag, IfUnmodifiedSince="2001-01-01") == b"a"
    assert key.read(IfNoneMatch="other", IfModifiedSince=modified) == b"a"
    with raises_s3_error(304):
        key.read(IfModifiedSince=modified)
    with raises_s3_error(412):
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


def test_a_small_upload_to_a_frozen_bucket_is_rejected_before_the_body(store, main, bucket):
    store.cairn("container", "set", bucket, "--frozen", "--account", "main")

    def is_rejected():
        with main.request("PUT", f"/{bucket}/key", b"x", {"expect": "100-continue"}).open() as socket:
            assert socket.recv(12) == b"HTTP/1.1 409"

    # The gateway may still have the bucket's old settings in its cache.
    eventually(is_rejected)


def test_a_failed_precondition_is_reported_before_the_body(main, bucket, key):
    key.put_object()
    with main.request("PUT", f"/{bucket}/key", b"x", {"if-none-match": "*", "expect": "100-continue"}).open() as socket:
        assert Response(socket).error == (412, "PreconditionFailed")


@pytest.mark.parametrize(("method", "headers"), [
    ("PUT", {"if-none-match": "*"}),
    ("PUT", {"if-none-match": "*", "x-amz-server-side-encryption": "AES256"}),
    ("PUT", {"if-none-match": "*", "x-amz-copy-source": "{}/source"}),
    ("DELETE", {}),
    ("DELETE", {"if-match": "*"}),
])
def test_a_retry_gets_the_first_response(main, s3, bucket, key, method, headers):
    def send(call, attempt):
        sent = {name: value.format(bucket) for name, value in headers.items()}
        sent |= {"amz-sdk-invocation-id": call, "amz-sdk-request": f"attempt={attempt}; max=5"}
        body = b"abc" if method == "PUT" and "x-amz-copy-source" not in sent else b""
        response = main.send(method, f"/{bucket}/key", body, sent)
        return response.status, response.headers["x-amz-version-id"]

    set_versioning(s3, bucket)
    s3.put_object(Bucket=bucket, Key="source", Body=b"abc")
    if "if-match" in headers:
        key.put_object()
    first = send("one", 1)
    assert first[1] and send("one", 2) == first != send("another", 2)
    assert method == "DELETE" or key.read() == b"abc"


def test_a_retry_keeps_an_object_without_an_md5_whose_etag_it_excludes(store, main, bucket):
    store.cairn("object", "put", bucket, "key", "-", "-a", "main", "--no-md5", input=b"")
    etag = main.send("HEAD", f"/{bucket}/key").headers["etag"]
    headers = {"if-none-match": etag, "amz-sdk-invocation-id": "one", "amz-sdk-request": "attempt=2; max=5"}
    assert main.send("PUT", f"/{bucket}/key", b"new", headers).error == (412, "PreconditionFailed")


@pytest.mark.parametrize("appended", [b"", b"more"])
def test_the_commit_knows_the_etag_of_an_object_without_an_md5(store, main, bucket, appended):
    store.cairn("object", "put", bucket, "key", "-", "-a", "main", "--no-md5", input=appended)
    if appended:
        store.cairn("object", "put", bucket, "key", "-", "-a", "main", "--append", input=appended)
    headers = {"if-match": main.send("HEAD", f"/{bucket}/key").headers["etag"]}
    assert main.send("PUT", f"/{bucket}/key", b"new", headers).status == 200
    assert main.send("PUT", f"/{bucket}/key", b"newer", headers).error == (412, "PreconditionFailed")


def test_a_copy_keeps_or_replaces_metadata_and_tags(s3, bucket, key):
    source = Key(s3, bucket, "a +%?&=/é")
    source.put_object(Body=b"abc", Tagging="a=1", WebsiteRedirectLocation="/x", **METADATA)
    assert key.copy_object(CopySource=source.names)["CopyObjectResult"]["ChecksumCRC32"] == crc32(b"abc")
    source.delete_object()
    head = key.head_object()
    assert METADATA.items() <= head.items() and head["TagCount"] == 1 and "WebsiteRedirectLocation" not in head
    with raises_s3_error(400, "InvalidRequest"):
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


def test_an_instant_class_of_aws_without_a_policy_is_only_a_name(s3, bucket, key):
    key.put_object(StorageClass="STANDARD_IA")
    assert (key.head_object()["StorageClass"], key.head_object()["Metadata"]) == ("STANDARD_IA", {})
    key.copy_object(CopySource=key.names, StorageClass="ONEZONE_IA")
    assert key.get_object_attributes(ObjectAttributes=["StorageClass"])["StorageClass"] == "ONEZONE_IA"
    key.copy_object(CopySource=key.names, StorageClass="STANDARD")
    assert "StorageClass" not in key.head_object()
    Key(s3, bucket, "parts").upload(b"abc", StorageClass="REDUCED_REDUNDANCY").complete()
    assert s3.head_object(Bucket=bucket, Key="parts")["StorageClass"] == "REDUCED_REDUNDANCY"
    assert [entry["StorageClass"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["STANDARD"] * 2
    with raises_s3_error(400, "InvalidStorageClass") as response:
        key.put_object(StorageClass="DEEP_ARCHIVE")
    assert "cairn storage-policy set" in response["Error"]["Message"]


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
def test_a_write_with_unsupported_options_is_rejected(main, bucket, method, query, headers, status):
    assert main.send(method, f"/{bucket}/key{query}", "3\r\nabc\r\n0\r\n\r\n", headers).status == status
    assert main.keys(bucket) == []


def test_the_access_log_records_a_complete_download(store, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="\x9b", Body=bytes(100_000))
    assert len(main.send("GET", f"/{bucket}/\x9b").body) == 100_000

    def logged():
        return [line for line in store.log().split("\n")[:-1] if f"method=GET path=/{bucket}/%C2%9B " in line]

    assert ["whole=true" in line for line in wait_until("the request is logged", logged)] == [True]


def test_a_412_names_its_condition(key):
    key.put_object(Body=b"abc")
    upload = key.upload(b"x")
    for header, attempt in [
        ("If-None-Match", lambda: key.put_object(IfNoneMatch="*", IfMatch="*")),
        ("If-None-Match", lambda: upload.complete(IfNoneMatch="*")),
        ("If-Match", lambda: key.delete_object(IfMatch="other")),
        ("If-Unmodified-Since", lambda: key.read(IfUnmodifiedSince="2001-01-01", IfNoneMatch="other")),
        ("x-amz-copy-source-If-Match", lambda: key.copy_object(Key="b", CopySource=key.names, CopySourceIfMatch="x")),
    ]:
        with raises_s3_error(412, "PreconditionFailed") as response:
            attempt()
        assert response["Error"]["Condition"] == header


def test_responses_stay_valid_xml_for_keys_with_control_characters(main, s3, bucket):
    key = Key(s3, bucket, "a\x01\ufffe")
    upload = key.upload(b"abc")
    assert key.list_parts(UploadId=upload.id)["Key"] == upload.complete()["Key"] == "a\ufffd\ufffd"
    assert s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "a\x01\ufffe"}]})["Deleted"]
    assert main.keys(bucket) == []
    assert main.send("GET", f"/{bucket}/%EF%BF%BE").error == (404, "NoSuchKey")


def test_a_bulk_delete_accepts_long_keys_that_need_escapes(s3, bucket):
    objects = [{"Key": f"{number:04}" + "&" * 1020} for number in range(420)]
    assert "Errors" not in s3.delete_objects(Bucket=bucket, Delete={"Objects": objects, "Quiet": True})
