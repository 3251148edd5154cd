"""Every route to an object checks the right permissions. The rules themselves are tested in the crate s3."""

import datetime
import json
import time

import pytest

from support.store import MIB, over_both, raises_s3_error


def denied():
    return raises_s3_error(403, "AccessDenied")


def statement(effect, action, resource, **condition):
    return {"Effect": effect, "Action": f"s3:{action}", "Resource": f"arn:aws:s3:::{resource}", "Condition": condition}


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def put_policy(s3, bucket, *statements):
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(*[one | {"Principal": "*"} for one in statements]))


def test_outsiders_are_denied_and_cannot_probe_names(main, other, anonymous, bucket):
    main.s3.put_object(Bucket=bucket, Key="there")
    upload = main.s3.create_multipart_upload(Bucket=bucket, Key="there")["UploadId"]
    requests = [("DELETE", ""), ("GET", ""), ("GET", "?versions"), ("GET", "?uploads"), ("GET", "?location")]
    requests += [(method, f"?{it}") for method in ("GET", "PUT", "DELETE") for it in ("policy", "cors", "tagging")]
    for key in ("/there", "/absent"):
        requests += [(method, key) for method in ("GET", "PUT", "DELETE")]
        requests += [("GET", f"{key}?{it}") for it in ("acl", "tagging", "retention", "legal-hold", "versionId=null")]
        requests += [(method, f"{key}?uploadId={upload}") for method in ("GET", "DELETE")]
        requests += [("PUT", f"{key}?uploadId={upload}&partNumber=1"), ("PUT", f"{key}?acl")]
        requests += [("POST", f"{key}?uploads"), ("POST", f"{key}?restore"), ("DELETE", f"{key}?tagging")]
    for user in (other, anonymous):
        assert [it for it in requests if user.send(it[0], f"/{bucket}{it[1]}").status != 403] == []


def test_roles_limit_s3_requests(main, writer, reader):
    place = {"Bucket": main.bucket(ObjectLockEnabledForBucket=True), "Key": "k"}
    writer.s3.put_object(**place, Body=b"x", ACL="private", Tagging="a=b")
    writer.s3.put_object_legal_hold(**place, LegalHold={"Status": "ON"})
    assert reader.read(*place.values()) == b"x"
    for attempt in [
        lambda: writer.s3.put_object_legal_hold(**place, LegalHold={"Status": "OFF"}),
        lambda: writer.s3.put_object(**place, ACL="public-read"),
        lambda: writer.bucket(ACL="public-read"),
        lambda: writer.bucket(ObjectLockEnabledForBucket=True),
        lambda: reader.s3.delete_object(**place),
        reader.bucket,
    ]:
        with denied() as response:
            attempt()
        assert "role" in response["Error"]["Message"]


def test_the_policy_of_a_key_narrows_every_operation(main, bucket):
    main.s3.put_object(Bucket=bucket, Key="secret")
    narrow = main.with_new_key(policy=policy(statement("Allow", "*", f"{bucket}/app/*")))
    narrow.s3.put_object(Bucket=bucket, Key="app/k")
    for attempt in [
        narrow.s3.list_buckets,
        narrow.bucket,
        lambda: narrow.s3.copy_object(Bucket=bucket, Key="app/k", CopySource=f"{bucket}/secret"),
        lambda: narrow.s3.delete_bucket_policy(Bucket=bucket),
    ]:
        with denied():
            attempt()
    narrow.s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "app/k"}, {"Key": "secret"}]})
    assert main.keys(bucket) == ["secret"]


@over_both
def test_a_policy_can_test_source_address_and_tls(store, s3, anonymous, bucket):
    secure = {"aws:SecureTransport": bool(store.certificate)}
    for network, status in [("127.0.0.0/8", 200), ("192.0.2.0/24", 403)]:
        source = {"aws:SourceIp": network}
        put_policy(s3, bucket, statement("Allow", "ListBucket", bucket, Bool=secure, IpAddress=source))
        assert anonymous.send("GET", f"/{bucket}").status == status
        assert anonymous.send("GET", f"/{bucket}", headers={"x-forwarded-for": "192.0.2.1"}).status == 403


def test_conditions_see_the_values_in_bodies(main, s3):
    bucket = main.bucket(ObjectLockEnabledForBucket=True)
    place, objects = {"Bucket": bucket, "Key": "k"}, f"{bucket}/*"
    version = s3.put_object(**place)["VersionId"]
    put_policy(
        s3, bucket,
        statement("Deny", "DeleteObjectVersion", objects, StringEquals={"s3:VersionId": version}),
        statement("Deny", "PutObjectTagging", objects, StringNotEquals={"s3:RequestObjectTag/a": "good"}),
        statement("Deny", "PutObjectRetention", objects, StringNotEquals={"s3:object-lock-mode": "GOVERNANCE"}),
    )
    response = s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "k", "VersionId": version}]})
    assert [error["Code"] for error in response["Errors"]] == ["AccessDenied"]
    s3.put_object_tagging(**place, Tagging={"TagSet": [{"Key": "a", "Value": "good"}]})
    with denied():
        s3.put_object_tagging(**place, Tagging={"TagSet": [{"Key": "a", "Value": "bad"}]})
    source = main.bucket()
    s3.put_object(Bucket=source, Key="k", Tagging="a=bad")
    with denied():
        s3.copy_object(**place, CopySource=f"{source}/k")
    until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
    with denied():
        s3.put_object_retention(**place, Retention={"Mode": "COMPLIANCE", "RetainUntilDate": until})
    s3.put_object_retention(**place, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": until})
    guard = statement("Deny", "BypassGovernanceRetention", objects, StringEquals={"s3:VersionId": version})
    put_policy(s3, bucket, guard)
    deletion = {"Objects": [{"Key": "k", "VersionId": version}]}
    response = s3.delete_objects(Bucket=bucket, Delete=deletion, BypassGovernanceRetention=True)
    assert [error["Code"] for error in response["Errors"]] == ["AccessDenied"]


def test_parts_need_not_repeat_the_headers_that_a_policy_demands(main, other, bucket):
    place, acl = {"Bucket": bucket, "Key": "k"}, "bucket-owner-full-control"
    put_policy(main.s3, bucket, statement("Allow", "PutObject", f"{bucket}/*", StringEquals={"s3:x-amz-acl": acl}))
    with denied():
        other.s3.create_multipart_upload(**place)
    place["UploadId"] = other.s3.create_multipart_upload(**place, ACL=acl)["UploadId"]
    tag = other.s3.upload_part(**place, PartNumber=1, Body=b"x")["ETag"]
    other.s3.complete_multipart_upload(**place, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": tag}]})
    assert main.read(bucket, "k") == b"x"


def test_copies_and_new_versions_inherit_no_grants(main, s3, anonymous, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=bytes(MIB), ACL="public-read")
    assert anonymous.read(bucket, "k") == bytes(MIB)
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/k")
    main.swift.put_object(bucket, "k", b"y")
    for key in ("k", "copy"):
        with denied():
            anonymous.read(bucket, key)


def test_the_expected_owner_is_checked_on_both_sides_of_a_copy(s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", ExpectedBucketOwner="main")
    for name in ("ExpectedBucketOwner", "ExpectedSourceBucketOwner"):
        with denied():
            s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/k", **{name: "other"})


@pytest.mark.parametrize("kind", ["link", "static", "dynamic"])
def test_links_and_manifests_of_swift_reveal_no_other_objects(main, other, bucket, kind):
    main.s3.put_object(Bucket=bucket, Key="secret", Body=b"hidden")
    target = f"{bucket}/secret"
    if kind == "static":
        main.swift.put_object(bucket, "front", json.dumps([{"path": target}]), query_string="multipart-manifest=put")
    else:
        header = "x-symlink-target" if kind == "link" else "x-object-manifest"
        main.swift.put_object(bucket, "front", b"", headers={header: target})
    put_policy(main.s3, bucket, statement("Allow", "GetObject", f"{bucket}/front"), statement("Allow", "List*", bucket))
    with denied():
        other.read(bucket, "front")
    with denied():
        other.s3.copy_object(Bucket=other.bucket(), Key="k", CopySource=f"{bucket}/front")
    main.s3.put_object_acl(Bucket=bucket, Key="secret", GrantRead="id=other")
    assert other.read(bucket, "front") == b"hidden"


def test_symlinks_and_manifests_do_not_reveal_which_names_exist(main, other, bucket):
    own = other.bucket()
    link = {"x-symlink-target": f"{bucket}/absent", "x-symlink-target-account": "AUTH_main"}
    other.swift.put_object(own, "link", b"", headers=link)
    assert other.send("HEAD", f"/{own}/link").status == 403
    main.swift.put_object(bucket, "front", b"", headers={"x-object-manifest": f"{bucket}/absent"})
    main.s3.put_object_acl(Bucket=bucket, Key="front", ACL="public-read")
    assert other.send("HEAD", f"/{bucket}/front").status == 403


def test_a_locked_version_can_be_made_private(main, s3, anonymous):
    place = {"Bucket": main.bucket(ObjectLockEnabledForBucket=True), "Key": "k"}
    s3.put_object(**place, ACL="public-read", ObjectLockLegalHoldStatus="ON")
    s3.put_object_acl(**place, ACL="private")
    with denied():
        anonymous.s3.get_object(**place)


@pytest.mark.parametrize("header, good, bad", [("x-amz-server-side-encryption", "AES256", [None, ""]),
                                               ("if-none-match", "*", [None, "", '"tag"'])])
def test_a_header_that_a_policy_requires_cannot_be_empty_or_ineffective(s3, bucket, writer, header, good, bad):
    statement = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{bucket}/*",
                 "Condition": {"Null": {f"s3:{header}": "true"}}}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [statement]}))
    for value in [*bad, good]:
        assert writer.send("PUT", f"/{bucket}/k", "x", {header: value}).status == (200 if value == good else 403)


def test_the_error_for_a_disabled_acl_suggests_one_that_works(main):
    bucket = main.bucket(ObjectOwnership="BucketOwnerEnforced")
    with raises_s3_error(400, "AccessControlListNotSupported") as response:
        main.s3.put_object(Bucket=bucket, Key="k", ACL="private")
    assert "--s3-acl bucket-owner-full-control" in response["Error"]["Message"]
    main.s3.put_object(Bucket=bucket, Key="k", ACL="bucket-owner-full-control")


def test_bulk_deletes_allowed_by_a_policy_are_rate_limited(start):
    owner = start("--object-rate", "2").user()
    bucket = owner.bucket()
    allowed = {"Effect": "Allow", "Action": "s3:DeleteObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    s3 = owner.with_new_key(policy=json.dumps({"Version": "2012-10-17", "Statement": [allowed]})).s3
    began = time.monotonic()
    for _ in range(4):
        assert s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "k"}]})["Deleted"]
    assert time.monotonic() - began >= 1.5


def test_a_policy_can_demand_conditional_deletions(main, other, bucket):
    tag = [main.s3.put_object(Bucket=bucket, Key=key, Body=b"x")["ETag"] for key in "abcd"][0]
    put_policy(main.s3, bucket, statement("Allow", "DeleteObject", f"{bucket}/*", Null={"s3:if-match": "false"}),
               statement("Allow", "PutObject", f"{bucket}/*"), statement("Allow", "GetObject", f"{bucket}/a"))
    objects = [{"Key": "a", "ETag": tag}, {"Key": "b"}, {"Key": "c", "ETag": tag}, {"Key": "d", "ETag": "*"}]
    response = other.s3.delete_objects(Bucket=bucket, Delete={"Objects": objects})
    assert [(it["Key"], it["Code"]) for it in response["Errors"]] == [("b", "AccessDenied"), ("c", "AccessDenied")]
    # Without the right to read, neither request may test a guess of the ETag.
    with denied():
        other.s3.delete_object(Bucket=bucket, Key="c", IfMatch=tag)
    with denied():
        other.s3.put_object(Bucket=bucket, Key="c", IfNoneMatch=tag)
    assert main.keys(bucket) == ["b", "c"]


def test_a_policy_names_only_principals_that_exist(s3, writer, bucket):
    def deny(principal):
        denial = statement("Deny", "GetObject", f"{bucket}/*") | {"Principal": {"AWS": principal}}
        s3.put_bucket_policy(Bucket=bucket, Policy=policy(denial))

    for principal in ["main:writer", "arn:aws:iam::main:user/wirter", "arn:aws:iam::mian:root"]:
        with raises_s3_error(400, "MalformedPolicy"):
            deny(principal)
    deny(["arn:aws:iam::main:user/writer", "main"])
