"""Compares two S3 buckets version by version. It uses only boto3, and shares nothing with the import."""

import hashlib
import math
from concurrent.futures import ThreadPoolExecutor

HEADERS = ["ContentLength", "LastModified", "ContentType", "ContentEncoding", "ContentLanguage", "ContentDisposition",
           "CacheControl", "ExpiresString", "Metadata", "ObjectLockMode"]


def describe(s3, bucket, listed):
    which = {"Bucket": bucket, "Key": listed["Key"], "VersionId": listed["VersionId"]}
    facts = which | {"Bucket": None, "IsLatest": listed["IsLatest"], "Time": int(listed["LastModified"].timestamp())}
    if "Size" not in listed:
        return facts
    got = s3.get_object(**which)
    data, until, etag = got["Body"].read(), got.get("ObjectLockRetainUntilDate"), got["ETag"]
    assert (listed["ETag"], listed["Size"]) == (etag, len(data))
    if got.get("ServerSideEncryption") == "aws:kms" and "-" not in etag:
        etag = f'"{hashlib.md5(data).hexdigest()}"'
    tags = s3.get_object_tagging(**which)["TagSet"] if got.get("TagCount") else []
    return facts | {name: got.get(name) for name in HEADERS} | {
        "SHA256": hashlib.sha256(data).hexdigest(), "ETag": etag, "Encrypted": "ServerSideEncryption" in got,
        "Until": until and math.ceil(until.timestamp()), "Hold": got.get("ObjectLockLegalHoldStatus") == "ON",
        "Tags": {tag["Key"]: tag["Value"] for tag in tags}, "CRC32": "-" in etag or got.get("ChecksumCRC32")}


def contents(s3, bucket, skip=()):
    """All versions in the order of the listing, and then all delete markers."""
    pages = list(s3.get_paginator("list_object_versions").paginate(Bucket=bucket))
    listed = [one for kind in ("Versions", "DeleteMarkers") for page in pages for one in page.get(kind, [])]
    with ThreadPoolExecutor(4) as pool:
        return list(pool.map(lambda one: describe(s3, bucket, one), [one for one in listed if one["Key"] not in skip]))


def assert_equal(old, new, bucket, skip=()):
    """Returns the number of versions and delete markers."""
    expected, found = contents(old, bucket, skip), contents(new, bucket, skip)
    for one, other in zip(expected, found, strict=True):
        assert one == other, f"\n{one}\n{other}"
    return len(found)
