"""Requests that tools written for MinIO send to the S3 port."""

import io

import minio
import pytest
from minio.commonconfig import SnowballObject

from support.store import User


@pytest.fixture
def client(main):
    return minio.Minio(f"127.0.0.1:{main.store.port}", main.access_key, main.secret_key, secure=False)


def test_a_tar_file_is_not_stored_in_place_of_its_files(main, client, bucket):
    with pytest.raises(minio.S3Error, match="unpacking of tar files"):
        client.upload_snowball_objects(bucket, [SnowballObject("a", data=io.BytesIO(b"a"), length=1)])
    assert main.keys(bucket) == []


def test_a_forced_deletion_is_complete_or_rejected(main, bucket):
    main.s3.put_object(Bucket=bucket, Key="k")
    force = {"x-minio-force-delete": "true"}
    for path in (f"/{bucket}/k", f"/{bucket}"):
        response = main.send("DELETE", path, headers=force)
        assert response.status == 501 and "forced deletion" in response.text("Message")
    main.s3.delete_object(Bucket=bucket, Key="k")
    assert main.send("DELETE", f"/{bucket}", headers=force).status == 204


def test_a_listing_has_the_metadata_and_tags_that_the_caller_may_read(main, other, client, bucket):
    main.s3.put_object(Bucket=bucket, Key="k", ContentType="text/x", CacheControl="no-cache", Tagging="a+b=c%26",
                       Metadata={"my-color": "<red>", "odd$": "x"})
    (entry,) = client.list_objects(bucket, include_user_meta=True)
    assert entry.metadata == {"content-type": "text/x", "cache-control": "no-cache", "X-Amz-Meta-My-Color": "<red>"}
    assert main.send("GET", f"/{bucket}?versions&metadata=true").text("UserTags") == "a%20b=c%26"
    main.s3.put_bucket_acl(Bucket=bucket, GrantRead="id=other")
    response = other.send("GET", f"/{bucket}?list-type=2&metadata=true")
    assert (response.text("Key"), response.text("UserMetadata"), response.text("UserTags")) == ("k", None, None)


def test_other_apis_get_501_and_hide_no_objects(store, main, anonymous):
    for user, method, path in [(main, "GET", "/minio/admin/v3/list-users"), (main, "POST", "/minio/admin/v3/service"),
                               (anonymous, "GET", "/minio/v2/metrics/cluster"),
                               (anonymous, "GET", "/minio/health/cluster?maintenance=true")]:
        assert user.send(method, path).error == (501, "NotImplemented"), path

    main.s3.create_bucket(Bucket="minio")
    for key in ("health/live", "admin/v3/info"):
        main.s3.put_object(Bucket="minio", Key=key, Body=b"mine")
        link = main.s3.generate_presigned_url("get_object", {"Bucket": "minio", "Key": key})
        assert main.read("minio", key) == store.fetch("GET", link).body == b"mine"
    assert anonymous.send("GET", "/minio/health/live").body == b"live\n"
    assert main.send("GET", "/minio/admin/v3/info", headers={"user-agent": "MinIO madmin-go/3"}).status == 403


def test_the_admin_api_names_the_matching_command(main: User) -> None:
    commands = {"update-service-account": "key create", "update-group-members": "iam group create",
                "set-bucket-quota": "bucket set", "storageinfo": "cluster status", "other": "user --help"}
    for call, command in commands.items():
        response = main.send("PUT", f"/minio/admin/v3/{call}", headers={"user-agent": "MinIO madmin-go/3"})
        assert f"use `cairn {command}" in response.text("Message")
