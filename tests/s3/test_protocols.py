"""The same objects through S3, Swift and the command line."""

import json

import pytest
import requests
from swiftclient import ClientException

from support.data import md5
from support.objects import BY_CLUSTER, LARGE, Key, set_versioning


@pytest.fixture
def key(s3, bucket):
    return Key(s3, bucket)


@pytest.fixture
def cairn(store, bucket):
    """Runs `cairn object VERB` for the key."""
    return lambda verb, *more, **how: store.cairn("object", verb, bucket, "key", *more, "--account", "main", **how)


def test_an_object_of_s3(main, bucket, key, cairn):
    key.put_object(Body=b"abc", ContentType="a/b", CacheControl="no-cache", Metadata={"color": "red"}, Tagging="t=1")
    headers, body = main.swift.get_object(bucket, "key")
    shared = {"etag": md5(b"abc"), "content-type": "a/b", "cache-control": "no-cache", "x-object-meta-color": "red"}
    assert shared.items() <= headers.items() and body == cairn("get", "-") == b"abc"
    assert json.loads(cairn("show", "--json"))["properties"]["color"] == "red"
    main.swift.post_object(bucket, "key", {"x-object-meta-size": "9"})
    main.swift.copy_object(bucket, "key", f"/{bucket}/copy")
    for name in ["key", "copy"]:
        head = key.head_object(Key=name)
        assert (head["Metadata"], head["TagCount"]) == ({"size": "9"}, 1)


def test_objects_of_swift_and_of_the_command_line(main, bucket, key, cairn):
    def check(body):
        got = key.get_object()
        assert (got["Body"].read(), got["ContentType"], got["Metadata"]) == (body, "a/b", {"color": "red"})
        assert got["ETag"] == main.s3.list_objects_v2(Bucket=bucket)["Contents"][0]["ETag"]
        key.put_object(IfMatch=got["ETag"])

    main.swift.put_object(bucket, "key", b"swift", content_type="a/b", headers={"x-object-meta-color": "red"})
    check(b"swift")
    cairn("put", "-", "--mime-type", "a/b", "--property", "color=red", input=b"cairn")
    check(b"cairn")


def test_swift_sees_a_multipart_object_as_a_plain_one_without_an_md5(main, bucket, key, cairn):
    tag, whole = key.upload(LARGE, b"end", ContentType="a/b").complete()["ETag"], LARGE + b"end"
    headers, body = main.swift.get_object(bucket, "key")
    assert body == cairn("get", "-") == whole and "etag" not in headers
    [listed] = main.swift.get_container(bucket)[1]
    assert (listed["hash"], listed["content_type"], listed.get("slo_etag")) == ("", "a/b", None)
    main.swift.post_object(bucket, "key", {"content-type": "c/d"})
    assert key.head_object()["ETag"] == tag
    main.swift.copy_object(bucket, "key", f"/{bucket}/copy")
    assert key.head_object(Key="copy")["ETag"] == tag and key.read(Key="copy") == whole


@pytest.mark.parametrize("kind", ["static", "dynamic", "link"])
def test_s3_reads_and_copies_swift_large_objects_and_symlinks(main, bucket, key, kind):
    main.swift.put_object(bucket, "s/1", b"abc")
    Key(main.s3, bucket, "s/2").upload(b"def").complete()
    manifest = json.dumps([{"path": f"/{bucket}/s/{number}"} for number in "12"])
    main.swift.put_object(bucket, "static", manifest, query_string="multipart-manifest=put")
    main.swift.put_object(bucket, "dynamic", b"", headers={"x-object-manifest": f"{bucket}/s/"})
    main.swift.put_object(bucket, "link", b"", headers={"x-symlink-target": f"{bucket}/static"})
    large = Key(main.s3, bucket, kind)
    head = large.head_object()
    assert (head["ContentLength"], head["Metadata"], head["ETag"][-3:]) == (6, {}, '-0"')
    assert (large.read(), large.read(Range="bytes=2-3", IfMatch=head["ETag"])) == (b"abcdef", b"cd")
    key.copy_object(CopySource=large.names)
    main.swift.delete_object(bucket, "s/1")
    assert main.swift.get_object(bucket, "key")[1] == b"abcdef"


def test_all_see_the_same_versions(main, bucket, key, cairn):
    set_versioning(main.s3, bucket)
    first = key.upload(b"s3").complete()["VersionId"]
    main.swift.put_object(bucket, "key", b"swift")
    number = json.loads(cairn("show", "--json"))["version"]
    cairn("put", "-", input=b"cairn")
    key.delete_object()
    _, *listed = main.swift.get_container(bucket, query_string="versions")[1]
    for version, body in zip(listed, [b"cairn", b"swift", b"s3"], strict=True):
        assert main.swift.get_object(bucket, "key", query_string=f"version-id={version['version_id']}")[1] == body
        assert key.read(VersionId=version["version_id"]) == body
    assert (key.read(VersionId=first), cairn("get", "-", "--version", number)) == (b"s3", b"swift")


def test_a_lock_holds_against_swift(main):
    bucket = main.bucket(ObjectLockEnabledForBucket=True)
    Key(main.s3, bucket).put_object(ObjectLockLegalHoldStatus="ON")
    version = main.swift.head_object(bucket, "key")["x-object-version-id"]
    with pytest.raises(ClientException, match="403"):
        main.swift.delete_object(bucket, "key", query_string=f"version-id={version}")


def test_s3_keeps_the_archive_of_swift(main, bucket, key):
    archive = main.bucket()
    main.swift.post_container(bucket, {"x-history-location": archive})
    key.put_object(Body=b"one")
    key.upload(b"two", **BY_CLUSTER).complete()
    key.put_object(Body=b"three")
    main.s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "key"}]})
    assert sorted(main.read(archive, name) for name in main.keys(archive)) == [b"", b"one", b"three", b"two"]
    assert main.keys(bucket) == []


def test_the_command_line_does_not_return_ciphertext(key, cairn):
    key.put_object(Body=b"abc", **BY_CLUSTER)
    assert cairn("get", "-") == b"abc"


def test_a_quota_of_swift_holds_for_unknown_lengths_and_parts(main, s3, bucket, key):
    main.swift.post_container(bucket, {"x-container-meta-quota-bytes": "1000"})
    upload = key.upload(b"x" * 900)
    second = s3.create_multipart_upload(Bucket=bucket, Key="second")["UploadId"]
    assert main.send("PUT", f"/{bucket}/second?uploadId={second}&partNumber=1", "x" * 101).error[1] == "QuotaExceeded"
    form = s3.generate_presigned_post(bucket, "form")
    assert "QuotaExceeded" in requests.post(form["url"], form["fields"], files={"file": b"x" * 101}).text
    with pytest.raises(ClientException, match="413"):
        main.swift.put_object(bucket, "chunked", iter([b"x" * 101]))
    assert requests.post(form["url"], form["fields"], files={"file": b"x" * 100}).ok
    upload.complete()
