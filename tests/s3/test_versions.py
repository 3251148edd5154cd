"""Versions, delete markers and locks."""

import pytest

from support.objects import Key, set_versioning
from support.store import raises_s3_error

RETAINED = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": "2100-01-01"}


def test_responses_identify_a_delete_marker(main, s3, bucket):
    set_versioning(s3, bucket)
    key = Key(s3, bucket)
    key.put_object(Body=b"a")
    marker = key.delete_object()["VersionId"]
    current, by_id = (main.send("GET", f"/{bucket}/key{query}") for query in ["", f"?versionId={marker}"])
    assert (current.error, current.headers["x-amz-delete-marker"]) == ((404, "NoSuchKey"), "true")
    assert by_id.error == (405, "MethodNotAllowed") and by_id.headers["last-modified"]
    with raises_s3_error(400, "InvalidRequest"):
        key.copy_object(CopySource=key.names | {"VersionId": marker})
    assert key.delete_object(VersionId=marker)["DeleteMarker"] and key.read() == b"a"
    with raises_s3_error(404, "NoSuchVersion"):
        key.read(VersionId=marker)


def test_a_delete_marker_does_not_match_a_star(s3, bucket):
    set_versioning(s3, bucket)
    key = Key(s3, bucket)
    key.delete_object(IfMatch="*")
    key.put_object()
    assert key.delete_object(IfMatch="*")["DeleteMarker"]
    with raises_s3_error(412, "PreconditionFailed"):
        key.delete_object(IfMatch="*")
    errors = s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "key", "ETag": "*"}]})["Errors"]
    assert errors[0]["Code"] == "PreconditionFailed"
    assert len(s3.list_object_versions(Bucket=bucket)["DeleteMarkers"]) == 1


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
    with raises_s3_error(403, "AccessDenied"):
        key.delete_object(VersionId=version)
    with raises_s3_error(403, "AccessDenied"):
        key.put_object_retention(VersionId=version, Retention={})
    deletion = {"Bucket": bucket, "Delete": {"Objects": [{"Key": "key", "VersionId": version}]}}
    for user, bypass in [(main, False), (writer, True)]:
        errors = user.s3.delete_objects(BypassGovernanceRetention=bypass, **deletion)["Errors"]
        assert errors[0]["Code"] == "AccessDenied"
    assert key.read(VersionId=version) == b"a"
    assert "Errors" not in main.s3.delete_objects(BypassGovernanceRetention=True, **deletion)


def test_versioning_has_the_answers_that_terraform_expects(main, s3):
    bucket = main.bucket(ObjectLockEnabledForBucket=True)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled", "MFADelete": "Disabled"})
    assert s3.get_bucket_versioning(Bucket=bucket)["MFADelete"] == "Disabled"
    with raises_s3_error(409, "InvalidBucketState") as response:
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    words = "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed"
    assert words in response["Error"]["Message"]


def test_versioning_cannot_be_enabled_while_only_the_newest_versions_are_kept(store, s3, bucket):
    change = "container", "set", bucket, "--account", "main"
    store.cairn(*change, "--keep-newest", 2)
    with raises_s3_error(409, "InvalidBucketState"):
        set_versioning(s3, bucket)
    store.cairn(*change, "--versioning", "unlimited")
    set_versioning(s3, bucket)


def test_a_retention_can_last_until_the_year_9999(main, s3):
    key = {"Bucket": main.bucket(ObjectLockEnabledForBucket=True), "Key": "k"}
    s3.put_object(**key, **RETAINED | {"ObjectLockRetainUntilDate": "9999-12-31T23:59:59Z"})
    assert s3.head_object(**key)["ObjectLockRetainUntilDate"].year == 9999


@pytest.mark.parametrize("header", ["x-object-manifest", "x-symlink-target"])
def test_manifests_and_symlinks_cannot_be_locked(main, s3, header):
    key = {"Bucket": main.bucket(ObjectLockEnabledForBucket=True), "Key": "k"}
    main.swift.put_object(*key.values(), b"", headers={header: key["Bucket"] + "/content"})
    with raises_s3_error(501):
        s3.put_object_retention(**key, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": "2100-01-01"})
    with raises_s3_error(501):
        s3.put_object_legal_hold(**key, LegalHold={"Status": "ON"})
    s3.put_object_legal_hold(**key, LegalHold={"Status": "OFF"})


def test_retention_dates_are_rounded_up(main, s3):
    key = Key(s3, main.bucket(ObjectLockEnabledForBucket=True))
    headers = {"x-amz-object-lock-mode": "GOVERNANCE",
               "x-amz-object-lock-retain-until-date": "2100-01-01T00:00:05.900Z"}
    assert main.send("PUT", f"/{key.names['Bucket']}/key", headers=headers).status == 200
    assert key.head_object()["ObjectLockRetainUntilDate"].second == 6
    key.put_object_retention(Retention={"Mode": "GOVERNANCE", "RetainUntilDate": "2100-01-01T00:00:07.001Z"})
    assert key.get_object_retention()["Retention"]["RetainUntilDate"].second == 8


def test_unsupported_locks_are_rejected(main, s3):
    bucket = main.bucket(ObjectLockEnabledForBucket=True)
    hold = {"x-amz-object-lock-event-hold": "ON", "x-amz-object-lock-event-hold-duration-years": "7"}
    assert main.send("PUT", f"/{bucket}/key", headers=hold).error == (501, "NotImplemented")
    assert main.send("POST", f"/{bucket}/key?uploads", headers=hold).error == (501, "NotImplemented")
    s3.put_object(Bucket=bucket, Key="key")
    with raises_s3_error(501, "NotImplemented"):
        Key(s3, bucket).put_object_retention(Retention={"Mode": "GOVERNANCE", "EventHold": "ON"})
    upload = Key(s3, bucket, "parts").upload(b"a")
    late = main.send("POST", f"/{bucket}/parts?uploadId={upload.id}", headers={"x-amz-object-lock-legal-hold": "ON"})
    assert "CreateMultipartUpload" in late.text("Message")
