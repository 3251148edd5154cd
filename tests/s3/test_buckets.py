"""Creating, listing and deleting buckets, and their settings."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.data import unique
from support.store import raises_s3_error

TAGS = [{"Key": "a", "Value": "<é>"}]


@pytest.fixture(scope="module")
def strict(start):
    """The admin at a server whose operator has restricted new buckets."""
    return start("--private-buckets", "--s3-region", "here").user()


def names(user, **more):
    return [bucket["Name"] for bucket in user.s3.list_buckets(**more)["Buckets"]]


def test_a_bucket_name_is_reserved_until_the_bucket_is_deleted(s3, other, bucket):
    s3.create_bucket(Bucket=bucket)
    with raises_s3_error(409, "BucketAlreadyExists"):
        other.s3.create_bucket(Bucket=bucket)
    assert bucket not in names(other)
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    s3.delete_bucket(Bucket=bucket)
    other.s3.create_bucket(Bucket=bucket)
    with raises_s3_error(403) as response:
        s3.head_bucket(Bucket=bucket)
    assert response["ResponseMetadata"]["HTTPHeaders"]["x-amz-bucket-region"] == "us-east-1"


def test_one_of_two_accounts_wins_a_name(main, other):
    name = unique("race")
    with ThreadPoolExecutor() as pool:
        statuses = list(pool.map(lambda user: user.send("PUT", f"/{name}").status, [main, other] * 2))
    assert statuses in ([200, 409] * 2, [409, 200] * 2)


def test_a_new_bucket_inherits_nothing_from_its_name(main, anonymous):
    bucket = main.bucket(ACL="public-read")
    assert anonymous.keys(bucket) == []
    main.s3.delete_bucket(Bucket=bucket)
    main.s3.create_bucket(Bucket=bucket)
    with raises_s3_error(403, "AccessDenied"):
        anonymous.keys(bucket)


def test_another_accounts_bucket_does_not_capture_uploads_to_a_container(main, other):
    name = unique("mine")
    other.s3.create_bucket(Bucket=name, ACL="public-read-write")
    main.swift.put_container(name)
    main.s3.put_object(Bucket=name, Key="k")
    assert (main.keys(name), other.keys(name)) == (["k"], [])


def test_a_container_is_shared_through_s3_only_by_its_s3_acl(main, anonymous):
    name = unique("shared")
    main.swift.put_container(name, {"x-container-read": ".r:*,.rlistings"})
    with raises_s3_error(403, "AccessDenied"):
        anonymous.keys(name)
    main.s3.put_bucket_acl(Bucket=name, ACL="public-read")
    assert anonymous.keys(name) == []


def test_operators_have_the_account_default_and_reach_all_buckets(store, main, bucket):
    operator = store.user("buckets-operator", "operator")
    assert operator.s3.get_bucket_acl(Bucket=operator.bucket())["Owner"]["ID"] == "default"
    operator.s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    assert main.read(bucket, "k") == b"x"


def test_a_host_below_localhost_names_a_bucket(main, bucket):
    assert main.send("PUT", "/photos/a", headers={"host": f"{bucket}.localhost:9000"}).status == 200
    assert main.keys(bucket) == ["photos/a"]
    assert "--s3-domain store.localhost" in main.send("GET", "/", headers={"host": "store.localhost"}).text("Message")


def test_buckets_are_listed_in_pages(main, anonymous):
    prefix = unique("page")
    main.swift.put_container(prefix + "Not_S3")
    for letter in "abc":
        main.s3.create_bucket(Bucket=prefix + letter)
    pages = main.s3.get_paginator("list_buckets").paginate(Prefix=prefix, MaxBuckets=2)
    assert ["".join(one["Name"][-1] for one in page["Buckets"]) for page in pages] == ["ab", "c"]
    assert names(main, BucketRegion="elsewhere") == []
    with raises_s3_error(403, "AccessDenied"):
        names(anonymous)
    assert main.send("GET", "/?max-buckets=0").error == (400, "InvalidArgument")


def test_a_delete_marker_blocks_bucket_deletion(s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.delete_object(Bucket=bucket, Key="k")
    with raises_s3_error(409, "BucketNotEmpty"):
        s3.delete_bucket(Bucket=bucket)


@pytest.mark.parametrize(("more", "code"), [
    ({"ACL": "open"}, "InvalidArgument"),
    ({"GrantRead": "id=nobody"}, "InvalidArgument"),
    ({"GrantRead": "id=main", "ACL": "private"}, "InvalidRequest"),
    ({"ACL": "public-read", "ObjectOwnership": "BucketOwnerEnforced"}, "InvalidBucketAclWithObjectOwnership"),
])
def test_a_rejected_creation_leaves_the_name_free(s3, other, more, code):
    name = unique("refused")
    with raises_s3_error(400, code):
        s3.create_bucket(Bucket=name, **more)
    other.s3.create_bucket(Bucket=name)


def test_a_creation_ignores_no_setting(main):
    bucket = main.bucket(CreateBucketConfiguration={"Tags": TAGS})
    assert main.s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == TAGS
    with raises_s3_error(409, "BucketAlreadyOwnedByYou"):
        main.s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    with raises_s3_error(409, "BucketAlreadyOwnedByYou"):
        main.s3.create_bucket(Bucket=bucket, ACL="public-read")


def test_any_region_is_accepted_unless_one_is_configured(main, strict):
    main.bucket(CreateBucketConfiguration={"LocationConstraint": "eu-west-1"})
    strict.bucket(CreateBucketConfiguration={"LocationConstraint": "here"})
    with raises_s3_error(400, "InvalidLocationConstraint"):
        strict.bucket(CreateBucketConfiguration={"LocationConstraint": "eu-west-1"})


def test_tags_are_confirmed_with_the_status_that_minio_js_demands(s3, bucket):
    assert s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": TAGS})["ResponseMetadata"]["HTTPStatusCode"] == 200


def test_unset_settings_read_as_on_aws(main, s3, bucket):
    for setting, code in {
        "policy": "NoSuchBucketPolicy", "cors": "NoSuchCORSConfiguration", "website": "NoSuchWebsiteConfiguration",
        "lifecycle": "NoSuchLifecycleConfiguration", "tagging": "NoSuchTagSet", "metrics&id=a": "NoSuchConfiguration",
        "encryption": "ServerSideEncryptionConfigurationNotFoundError",
        "object-lock": "ObjectLockConfigurationNotFoundError", "ownershipControls": "OwnershipControlsNotFoundError",
        "publicAccessBlock": "NoSuchPublicAccessBlockConfiguration",
        "replication": "ReplicationConfigurationNotFoundError",
    }.items():
        assert main.send("GET", f"/{bucket}?{setting}").error == (404, code)
    for setting in ["versioning", "logging", "accelerate_configuration", "notification_configuration"]:
        assert list(getattr(s3, f"get_bucket_{setting}")(Bucket=bucket)) == ["ResponseMetadata"]
    assert s3.get_bucket_request_payment(Bucket=bucket)["Payer"] == "BucketOwner"
    assert s3.list_bucket_inventory_configurations(Bucket=bucket)["IsTruncated"] is False


def test_unsupported_and_malformed_settings_are_rejected(main, s3, bucket):
    for setting in ["accelerate", "logging", "analytics&id=a", "inventory&id=a", "abac"]:
        assert main.send("PUT", f"/{bucket}?{setting}", b"<a/>").error == (501, "NotImplemented")
    with raises_s3_error(501):
        s3.put_bucket_request_payment(Bucket=bucket, RequestPaymentConfiguration={"Payer": "Requester"})
    with raises_s3_error(501):
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled", "MFADelete": "Enabled"})
    with raises_s3_error(501):
        rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms:dsse"}}
        s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    for setting in ["acl", "policy", "versioning", "tagging", "encryption", "publicAccessBlock", "ownershipControls"]:
        for body in [b"", b"<a/>", b"\xff"]:
            assert main.send("PUT", f"/{bucket}?{setting}", body).status == 400, (setting, body)


def test_private_buckets_have_the_defaults_of_aws(strict):
    user = strict
    bucket = user.bucket(ACL="private")
    assert all(user.s3.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"].values())
    user.s3.put_object(Bucket=bucket, Key="k", ACL="bucket-owner-full-control")
    with raises_s3_error(400, "AccessControlListNotSupported"):
        user.s3.put_object(Bucket=bucket, Key="k", ACL="public-read")
    with raises_s3_error(400, "InvalidBucketAclWithBlockPublicAccessError"):
        user.bucket(ACL="public-read", ObjectOwnership="ObjectWriter")


def test_a_repeated_creation_completes_the_defaults_of_an_unused_bucket(strict):
    unused, used = strict.bucket(), strict.bucket()
    for bucket in (unused, used):
        # This leaves a bucket as an interrupted CreateBucket does.
        strict.s3.delete_public_access_block(Bucket=bucket)
        strict.s3.delete_bucket_ownership_controls(Bucket=bucket)
    strict.s3.put_object(Bucket=used, Key="k")
    strict.s3.create_bucket(Bucket=unused)
    strict.s3.create_bucket(Bucket=used)
    assert all(strict.s3.get_public_access_block(Bucket=unused)["PublicAccessBlockConfiguration"].values())
    with raises_s3_error(400, "AccessControlListNotSupported"):
        strict.s3.put_object(Bucket=unused, Key="k", ACL="public-read")
    strict.s3.put_object(Bucket=used, Key="k", ACL="public-read")


def test_a_container_whose_name_is_taken_cannot_be_shared(main, s3, other):
    def allow(principal):
        statement = {"Effect": "Allow", "Principal": {"AWS": principal}, "Action": "s3:GetObject",
                     "Resource": f"arn:aws:s3:::{name}/*"}
        s3.put_bucket_policy(Bucket=name, Policy=json.dumps({"Statement": [statement]}))

    name = other.bucket()
    main.swift.put_container(name)
    website = {"IndexDocument": {"Suffix": "index.html"}}
    for share in (lambda: allow("*"), lambda: allow("other"), lambda: s3.put_bucket_acl(Bucket=name, ACL="public-read"),
                  lambda: s3.put_bucket_website(Bucket=name, WebsiteConfiguration=website)):
        with raises_s3_error(409, "InvalidBucketState"):
            share()
    allow("main")
    s3.put_bucket_acl(Bucket=name, ACL="private")
