"""Framing, lengths and checksums of bodies. A body that is rejected changes nothing."""

import base64
import contextlib
import hashlib
import random
import socket
import time
import zlib

import pytest
import xxhash

from support.data import content, md5
from support.signer import Response, sha256
from support.store import MIB, over_both

SIGNED = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
SIGNED_TRAILER, UNSIGNED_TRAILER = f"{SIGNED}-TRAILER", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
CRC32 = "x-amz-checksum-crc32"
ANNOUNCED = {"x-amz-trailer": CRC32}

# Too large to be stored inline: its bytes reach the volumes before they are verified.
DATA = content("bodies", 200_000)


def b64(data):
    return base64.b64encode(data).decode()


def crc32(data):
    return b64(zlib.crc32(data).to_bytes(4))


TRAILER = f"{CRC32}:{crc32(DATA)}"


def chunked(user, bucket, framing, headers=None, trailer=None, data=DATA, target="k"):
    usual = {"x-amz-content-sha256": framing, "content-encoding": "aws-chunked",
             "x-amz-decoded-content-length": len(data)}
    request = user.request("PUT", f"/{bucket}/{target}", headers=usual | (headers or {}))
    signs = framing != UNSIGNED_TRAILER
    for chunk in [data[at:at + 65536] for at in range(0, len(data), 65536)] + [b""]:
        signature = f";chunk-signature={request.sign_chunk(sha256(chunk))}" if signs else ""
        request.body += f"{len(chunk):x}{signature}\r\n".encode() + (chunk and chunk + b"\r\n")
    lines = [trailer] if trailer else []
    if trailer and signs:
        lines.append("x-amz-trailer-signature:" + request.sign_trailer(trailer.encode() + b"\n"))
    request.body += "".join(f"{line}\r\n" for line in [*lines, ""]).encode()
    return request


@pytest.fixture
def unchanged(main, bucket):
    """A bucket whose object `k` must stay as it is."""
    assert main.send("PUT", f"/{bucket}/k", "before").status == 200
    yield bucket
    assert main.read(bucket, "k") == b"before"


@pytest.mark.parametrize("framing, headers, trailer, kept", [
    (SIGNED, {}, None, "CRC64NVME"),
    (SIGNED_TRAILER, ANNOUNCED, TRAILER, "CRC32"),
    (UNSIGNED_TRAILER, ANNOUNCED, TRAILER, "CRC32"),
    (UNSIGNED_TRAILER, {}, None, "CRC64NVME"),
    pytest.param(SIGNED, ANNOUNCED | {CRC32: crc32(DATA)}, None, "CRC32", id="java"),
])
def test_chunks_are_decoded(main, s3, bucket, framing, headers, trailer, kept):
    assert chunked(main, bucket, framing, headers, trailer).send().error == (200, None)
    got = s3.get_object(Bucket=bucket, Key="k", ChecksumMode="ENABLED")
    assert (got["Body"].read(), got["ETag"]) == (DATA, f'"{md5(DATA)}"')
    assert f"Checksum{kept}" in got and "ContentEncoding" not in got


@over_both
def test_boto3_stores_neither_trailer_nor_its_encoding(s3, bucket):
    for data in b"", DATA:
        s3.put_object(Bucket=bucket, Key="k", Body=data, ContentEncoding="gzip")
        got = s3.get_object(Bucket=bucket, Key="k", ChecksumMode="ENABLED")
        assert (got["Body"].read(), got["ContentEncoding"], got["ChecksumCRC32"]) == (data, "gzip", crc32(data))


@pytest.mark.parametrize("framing, headers, trailer, code", [
    (SIGNED, ANNOUNCED | {CRC32: crc32(b"other")}, None, "BadDigest"),
    (SIGNED, ANNOUNCED, None, "InvalidRequest"),
    (SIGNED_TRAILER, ANNOUNCED | {CRC32: crc32(DATA)}, TRAILER, "InvalidRequest"),
    (SIGNED_TRAILER, ANNOUNCED, None, "MalformedTrailerError"),
    (UNSIGNED_TRAILER, {"x-amz-trailer": "x-amz-checksum-crc32c"}, TRAILER, "MalformedTrailerError"),
    (UNSIGNED_TRAILER, {}, TRAILER, "MalformedTrailerError"),
    (UNSIGNED_TRAILER, ANNOUNCED, f"{CRC32}:{crc32(b'other')}", "BadDigest"),
    (UNSIGNED_TRAILER, ANNOUNCED | {"x-amz-sdk-checksum-algorithm": "SHA1"}, TRAILER, "InvalidRequest"),
    (SIGNED, {"x-amz-decoded-content-length": 0}, None, "IncompleteBody"),
    (SIGNED, {"x-amz-decoded-content-length": 3 * 65536}, None, "IncompleteBody"),
    (SIGNED, {"x-amz-decoded-content-length": len(DATA) + 1}, None, "IncompleteBody"),
    (SIGNED, {"x-amz-decoded-content-length": (5 << 30) + 1}, None, "EntityTooLarge"),
])
def test_chunks_must_be_as_announced(main, unchanged, framing, headers, trailer, code):
    assert chunked(main, unchanged, framing, headers, trailer).send().error == (400, code)


def test_signed_chunks_cannot_be_changed(main, unchanged):
    request = chunked(main, unchanged, SIGNED_TRAILER, ANNOUNCED, TRAILER)
    body = request.body
    for changed, error in [
        (body.replace(DATA[-9:], bytes(9)), (403, "SignatureDoesNotMatch")),
        (body[body.index(b"10000;chunk", 1):], (403, "SignatureDoesNotMatch")),
        (body.replace(crc32(DATA).encode(), b"AAAAAA=="), (403, "SignatureDoesNotMatch")),
        (body[:body.index(b"x-amz-trailer-signature")] + b"\r\n", (400, "MalformedTrailerError")),
        (body[:body.rindex(b"0;chunk")], (400, "IncompleteBody")),
    ]:
        request.body = changed
        assert request.send().error == error


@pytest.mark.parametrize("data", [b"", b"small", DATA], ids=len)
def test_a_plain_body_must_be_as_announced(main, unchanged, data):
    for headers, code in [
        ({"x-amz-content-sha256": sha256(b"other")}, "XAmzContentSHA256Mismatch"),
        ({"x-amz-content-sha256": "none"}, "InvalidArgument"),
        ({"x-amz-content-sha256": None}, "InvalidRequest"),
        ({"content-md5": b64(bytes(16))}, "BadDigest"),
        ({"content-md5": md5(data)}, "InvalidDigest"),
        ({CRC32: crc32(b"other")}, "BadDigest"),
        ({CRC32: crc32(data), "x-amz-checksum-sha1": b64(bytes(20))}, "InvalidRequest"),
    ]:
        assert main.send("PUT", f"/{unchanged}/k", data, headers).error == (400, code), headers


@pytest.mark.parametrize("headers", [{}, {"x-amz-server-side-encryption": "AES256"}], ids=["plain", "encrypted"])
def test_the_signed_hash_of_a_large_object_or_part_is_checked(main, unchanged, headers):
    data = content("signed", 5 * MIB + 77)
    encryption = {"ServerSideEncryption": "AES256"} if headers else {}
    upload = main.s3.create_multipart_upload(Bucket=unchanged, Key="k", **encryption)
    part = f"/{unchanged}/k?partNumber=1&uploadId={upload['UploadId']}"
    for target, more in [(f"/{unchanged}/k", headers), (part, {})]:
        request = main.request("PUT", target, data, more)
        request.body = data[:-1] + bytes([data[-1] ^ 1])
        assert request.send().error == (400, "XAmzContentSHA256Mismatch")
    assert "Parts" not in main.s3.list_parts(Bucket=unchanged, Key="k", UploadId=upload["UploadId"])
    assert main.send("PUT", part, data).status == 200
    assert main.send("PUT", f"/{unchanged}/other", data, headers).status == 200
    assert main.read(unchanged, "other") == data


@pytest.mark.parametrize("seed", range(6))
def test_a_body_may_pause_anywhere_in_a_batch(main, bucket, seed):
    draw = random.Random(seed)
    data = content(seed, draw.choice([MIB, 4 * MIB, 8 * MIB]) + draw.choice([-1, 0, 1, 300_001]))
    pauses = sorted(draw.choice([draw.randrange(len(data)), 256 * 1024, len(data) - 1]) for _ in range(3))
    with main.request("PUT", f"/{bucket}/k", data).open() as connection:
        for start, end in zip([0, *pauses], [*pauses, len(data)], strict=True):
            connection.sendall(data[start:end])
            time.sleep(0.3)
        assert Response(connection).headers["etag"] == f'"{md5(data)}"'
    assert main.read(bucket, "k") == data


def test_a_body_needs_a_length(main, unchanged):
    assert main.send("PUT", f"/{unchanged}/k", headers={"content-length": None}).error == (411, "MissingContentLength")


@pytest.mark.parametrize("headers, sent", [
    ({"content-length": 10}, b"short"),
    ({"content-length": len(DATA) + 1}, DATA),
    ({"transfer-encoding": "chunked"}, b"5\r\nshort\r\n"),
], ids=["small", "large", "no length"])
def test_a_body_that_ends_early(main, unchanged, headers, sent):
    request = main.request("PUT", f"/{unchanged}/k", headers=headers | {"x-amz-content-sha256": "UNSIGNED-PAYLOAD"})
    with request.open() as connection:
        connection.sendall(sent)
        connection.shutdown(socket.SHUT_WR)
        assert Response(connection).error == (400, "IncompleteBody")


def test_every_checksum_is_verified_and_kept(main, bucket):
    data = b"123456789"
    sums = {"crc32": "cbf43926", "crc32c": "e3069283", "crc64nvme": "ae8b14860a799888",
            "xxhash64": xxhash.xxh64_hexdigest(data), "xxhash3": xxhash.xxh3_64_hexdigest(data),
            "xxhash128": xxhash.xxh3_128_hexdigest(data)}
    sums |= {name: hashlib.new(name, data).hexdigest() for name in ("md5", "sha1", "sha256", "sha512")}
    for name, digits in sums.items():
        header, value, target = f"x-amz-checksum-{name}", b64(bytes.fromhex(digits)), f"/{bucket}/k"
        assert main.send("PUT", target, data, {header: value}).headers[header] == value
        assert main.send("PUT", target, "other", {header: value}).error == (400, "BadDigest")
        assert main.send("HEAD", target, headers={"x-amz-checksum-mode": "ENABLED"}).headers[header] == value


def test_a_bulk_deletion_needs_any_one_checksum(main, bucket):
    body = b"<Delete>%b</Delete>" % (b"<Object><Key>%b</Key></Object>" % (b"k" * 1000) * 80)
    for headers, error in [
        ({CRC32: crc32(body)}, (200, None)),
        ({"content-md5": b64(hashlib.md5(body).digest())}, (200, None)),
        ({}, (400, "InvalidRequest")),
        ({CRC32: crc32(b"other")}, (400, "BadDigest")),
        ({"content-md5": b64(bytes(16))}, (400, "BadDigest")),
        ({CRC32: crc32(body), "content-length": 9 << 20}, (400, "MaxMessageLengthExceeded")),
    ]:
        assert main.send("POST", f"/{bucket}?delete", body, headers).error == error, headers


def test_a_setting_is_decoded_and_verified_too(main, s3, bucket):
    body = b"<Tagging><TagSet><Tag><Key>a</Key><Value>1</Value></Tag></TagSet></Tagging>"
    assert chunked(main, bucket, SIGNED, data=body, target="?tagging").send().status in (200, 204)
    request = main.request("PUT", f"/{bucket}?tagging", body)
    request.body = body.replace(b"1", b"2")
    assert request.send().error == (400, "XAmzContentSHA256Mismatch")
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == [{"Key": "a", "Value": "1"}]


def test_slow_anonymous_xml_bodies_do_not_block_the_owner(main, anonymous, bucket):
    headers = {"content-length": 2 * MIB, "content-md5": "A" * 22 + "=="}
    with contextlib.ExitStack() as stack:
        # Together they announce more than the gateway's 256 MiB budget for XML bodies.
        for _ in range(130):
            request = anonymous.request("POST", f"/{bucket}?delete", "", headers)
            stack.enter_context(request.open()).sendall(b" " * 66000)
        objects = [{"Key": f"{n:01000}"} for n in range(70)]
        assert len(main.s3.delete_objects(Bucket=bucket, Delete={"Objects": objects})["Deleted"]) == 70
