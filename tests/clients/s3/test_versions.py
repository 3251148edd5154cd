"""Versions, delete markers and locks."""

import pytest
from harness import refused
from objects import Key, set_versioning

RETAINED = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": "2100-01-01"}


def test_a_delete_marker_tells_itself(main, s3, bucket):
    set_versioning(s3, bucket)
    key = Key(s3, bucket)
    key.put_object(Body=b"a")
    marker = key.delete_object()["VersionId"]
    current, by_id = (main.send("GET", f"/{bucket}/key{query}") for query in ["", f"?versionId={marker}"])
    assert (current.error, current.headers["x-amz-delete-marker"]) == ((404, "NoSuchKey"), "true")
    assert by_id.error == (405, "MethodNotAllowed") and by_id.headers["last-modified"]
    with refused(400, "InvalidRequest"):
        key.copy_object(CopySource=key.names | {"VersionId": marker})
    assert key.delete_object(VersionId=marker)["DeleteMarker"] and key.read() == b"a"
    with refused(404, "NoSuchVersion"):
        key.read(VersionId=marker)


def test_a_suspended_bucket_has_one_null_marker(s3, bucket):
    set_versioning(s3, bucket, "Suspended")
    assert [Key(s3, bucket).delete_object()["VersionId"] for _ in range(3)] == ["null"] * 3
    assert len(s3.list_object_versions(Bucket=bucket)["DeleteMarkers"]) == 1


@pytest.mark.parametrize("write", [
    lambda key: key.put_object(Body=b"a", **RETAINED),
    lambda key: key.copy_object(CopySource=key.names, MetadataDirective="REPLACE", **RETAINED),
    lambda key: key.upload(b"a", **RETAINED).complete(),
], ids=["put", "copy", "parts"])
def test_a_lock_holds_on_every_path_and_allows_new_versions(main, writer, write):
    bucket = main.bucket(ObjectLockEnabledForBucket=True)
    key = Key(main.s3, bucket)
    key.put_object(Body=b"a")
    version = write(key)["VersionId"]
    key.put_object(Body=b"b")
    with refused(403, "AccessDenied"):
        key.delete_object(VersionId=version)
    with refused(403, "AccessDenied"):
        key.put_object_retention(VersionId=version, Retention={})
    deletion = {"Bucket": bucket, "Delete": {"Objects": [{"Key": "key", "VersionId": version}]}}
    for user, bypass in [(main, False), (writer, True)]:
        errors = user.s3.delete_objects(BypassGovernanceRetention=bypass, **deletion)["Errors"]
        assert errors[0]["Code"] == "AccessDenied"
    assert key.read(VersionId=version) == b"a"
    assert "Errors" not in main.s3.delete_objects(BypassGovernanceRetention=True, **deletion)


def test_versioning_is_not_promised_while_only_the_newest_are_kept(store, s3, bucket):
    change = "container", "set", bucket, "--account", "main"
    store.cairn(*change, "--keep-newest", 2)
    with refused(409, "InvalidBucketState"):
        set_versioning(s3, bucket)
    store.cairn(*change, "--versioning", "unlimited")
    set_versioning(s3, bucket)


def test_a_retention_can_last_until_the_year_9999(main, s3):
    key = {"Bucket": main.bucket(ObjectLockEnabledForBucket=True), "Key": "k"}
    s3.put_object(**key, **RETAINED | {"ObjectLockRetainUntilDate": "9999-12-31T23:59:59Z"})
    assert s3.head_object(**key)["ObjectLockRetainUntilDate"].year == 9999


@pytest.mark.parametrize("header", ["x-object-manifest", "x-symlink-target"])
def test_an_object_with_its_content_in_others_is_not_locked(main, s3, header):
    key = {"Bucket": main.bucket(ObjectLockEnabledForBucket=True), "Key": "k"}
    main.swift.put_object(*key.values(), b"", headers={header: key["Bucket"] + "/content"})
    with refused(501):
        s3.put_object_retention(**key, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": "2100-01-01"})
    with refused(501):
        s3.put_object_legal_hold(**key, LegalHold={"Status": "ON"})
    s3.put_object_legal_hold(**key, LegalHold={"Status": "OFF"})
