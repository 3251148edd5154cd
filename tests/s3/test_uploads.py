"""Multipart uploads."""

import base64
import hashlib

import pytest

from support.objects import LARGE, Key, crc32, etag, set_versioning
from support.signer import Response
from support.store import raises_s3_error


@pytest.fixture
def key(s3, bucket):
    return Key(s3, bucket)


def test_parts_with_the_checksums_of_an_sdk_become_an_object(key):
    upload = key.upload(LARGE, b"left out", b"end", Metadata={"a": "b"})
    done = upload.complete(upload.parts[::2], MpuObjectSize=len(LARGE) + 3)
    head = key.head_object()
    assert done["ETag"] == head["ETag"] == etag(LARGE, b"end")
    assert head["Metadata"] == {"a": "b"} and "PartsCount" not in head
    assert key.read(Range="bytes=-5") == LARGE[-2:] + b"end"
    last = key.get_object(PartNumber=2)
    assert (last["Body"].read(), last["PartsCount"]) == (b"end", 2)
    assert last["ContentRange"] == f"bytes {len(LARGE)}-{len(LARGE) + 2}/{len(LARGE) + 3}"
    copy = key.copy_object(CopySource=key.names, MetadataDirective="REPLACE")["CopyObjectResult"]
    assert (copy["ETag"], copy["ChecksumCRC64NVME"]) == (done["ETag"], done["ChecksumCRC64NVME"])


def test_an_empty_part_makes_an_empty_object(key):
    key.upload(b"").complete()
    assert key.read() == key.read(PartNumber=1) == b""


def test_a_wrong_completion_leaves_the_upload_open(main, bucket, key):
    upload = key.upload(b"a", b"b")
    upload.send(1, b"again")
    replaced, two, one = upload.parts
    for parts, code in [([], "MalformedXML"), ([two | {"PartNumber": 3}], "InvalidPart"), ([replaced], "InvalidPart"),
                        ([one, one], "InvalidPartOrder"), ([two, one], "InvalidPartOrder"),
                        ([one, two], "EntityTooSmall")]:
        with raises_s3_error(400, code):
            upload.complete(parts)
    with raises_s3_error(400, "InvalidRequest"):
        upload.complete([one], MpuObjectSize=1)
    for number in [0, 10_001]:
        with raises_s3_error(400, "InvalidArgument"):
            upload.send(number, b"")
    with raises_s3_error(404, "NoSuchUpload"):
        key.list_parts(Key="another", UploadId=upload.id)
    assert main.keys(bucket) == []
    upload.complete([one])
    assert key.read() == b"again"


def test_a_retried_completion_gets_the_first_response(s3, bucket, key):
    set_versioning(s3, bucket)
    upload = key.upload(b"a", b"b")
    first, second = (upload.complete(upload.parts[:1], IfNoneMatch="*") | {"ResponseMetadata": 0} for _ in range(2))
    assert first == second
    for late in [upload.complete, lambda: upload.send(1, b""), lambda: key.list_parts(UploadId=upload.id),
                 lambda: key.abort_multipart_upload(UploadId=upload.id)]:
        with raises_s3_error(404, "NoSuchUpload"):
            late()
    assert key.read() == b"a"


def test_a_part_is_rejected_if_its_upload_is_aborted_meanwhile(main, bucket, key):
    upload = key.upload(b"a")
    target = f"/{bucket}/key?uploadId={upload.id}&partNumber=2"
    with main.request("PUT", target, b"b", {"expect": "100-continue"}).open() as socket:
        assert b" 100 " in socket.recv(100)
        key.abort_multipart_upload(UploadId=upload.id)
        socket.sendall(b"b")
        assert Response(socket).error == (404, "NoSuchUpload")
    with raises_s3_error(404, "NoSuchUpload"):
        upload.complete()


def test_the_server_computes_the_checksum_that_the_upload_chose(key):
    composite = base64.b64encode(hashlib.sha256(hashlib.sha256(b"a").digest()).digest()).decode()
    assert key.upload(b"a", ChecksumAlgorithm="SHA256").complete()["ChecksumSHA256"] == f"{composite}-1"
    attributes = key.get_object_attributes(ObjectAttributes=["ETag", "Checksum"])
    assert (attributes["ETag"], attributes["Checksum"]["ChecksumSHA256"]) == (etag(b"a").strip('"'), composite)


def test_crcs_of_sent_and_copied_parts_combine(key):
    for algorithm, kind in [("CRC64NVME", "COMPOSITE"), ("SHA256", "FULL_OBJECT")]:
        with raises_s3_error(400, "InvalidRequest"):
            key.upload(ChecksumAlgorithm=algorithm, ChecksumType=kind)
    key.put_object(Body=b"01234")
    upload = key.upload(LARGE, ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")
    copied = key.upload_part_copy(UploadId=upload.id, PartNumber=2, CopySource=key.names, CopySourceRange="bytes=1-3")
    assert copied["CopyPartResult"]["ChecksumCRC32"] == crc32(b"123")
    upload.parts.append({"PartNumber": 2, "ETag": copied["CopyPartResult"]["ETag"]})
    with raises_s3_error(400, "InvalidPart"):
        upload.complete([upload.parts[0] | {"ChecksumCRC32": crc32(b"")}])
    with raises_s3_error(400, "BadDigest"):
        upload.complete(ChecksumCRC32=crc32(b""))
    upload.complete(ChecksumCRC32=crc32(LARGE + b"123"))
    assert key.read() == LARGE + b"123"


def test_uploads_and_parts_are_listed_in_pages(s3, bucket, key):
    def pages(listing, **more):
        return s3.get_paginator(listing).paginate(Bucket=bucket, PaginationConfig={"PageSize": 1}, **more)

    ids = [Key(s3, bucket, name).upload().id for name in ["a", "a", "b/1", "b/2", "c"]]
    listed = pages("list_multipart_uploads", Delimiter="/").build_full_result()
    assert [upload["UploadId"] for upload in listed["Uploads"]] == [*ids[:2], ids[4]]
    assert listed["CommonPrefixes"] == [{"Prefix": "b/"}]
    parts = pages("list_parts", Key="key", UploadId=key.upload(b"a", b"bb", b"").id)
    assert [[part["Size"] for part in page["Parts"]] for page in parts] == [[1], [2], [0]]


def test_strangers_learn_nothing_of_uploads(other, bucket, key):
    for upload in [key.upload().id, "unknown"]:
        for method, more in [("GET", ""), ("DELETE", ""), ("POST", ""), ("PUT", "&partNumber=1")]:
            assert other.send(method, f"/{bucket}/key?uploadId={upload}{more}").error == (403, "AccessDenied")
