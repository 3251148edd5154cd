"""The condition keys of published policies."""

import json
import ssl
import urllib.error
import urllib.request

import pytest
import requests

from support.console import SAME_ORIGIN
from support.data import unique
from support.store import over_tls, raises_s3_error


def bucket_policy(bucket, *conditions, effect="Deny"):
    rule = {"Effect": effect, "Principal": "*", "Action": "s3:*",
            "Resource": [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]}
    return json.dumps({"Version": "2012-10-17", "Statement": [rule | {"Condition": one} for one in conditions]})


def user_with(store, *statements):
    user = store.user(f"main:{(name := unique('user'))}")
    store.cairn("iam", "policy", "put", user.name, "-", input=json.dumps({"Statement": statements}).encode())
    store.cairn("iam", "user", "set", user.name, "--attach", name)
    return user


@over_tls
@pytest.mark.parametrize("oldest", ["1.2", "1.3"])
def test_the_tls_version_is_that_of_the_connection_at_every_api(store, main, bucket, oldest):
    main.s3.put_object(Bucket=bucket, Key="key", Body=b"data")
    too_old = {"NumericLessThan": {"s3:TlsVersion": oldest}}
    main.s3.put_bucket_policy(Bucket=bucket, Policy=bucket_policy(bucket, too_old))
    swift, token = main.swift.get_auth()
    console = store.ready["console"]
    login = requests.post(f"{console}/login", {"user": main.name, "key": main.password}, headers=SAME_ORIGIN,
                          verify=store.certificate, allow_redirects=False, timeout=120)
    cookie = "; ".join(f"{name}={value}" for name, value in login.cookies.items())
    urls = [main.s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "key"}), f"{swift}/{bucket}/key",
            f"{console}/download?account=main&container={bucket}&name=key"]

    def read(url, version):
        context = ssl.create_default_context(cafile=store.certificate)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        context.maximum_version = version
        request = urllib.request.Request(url, headers={"x-auth-token": token, "cookie": cookie})
        try:
            with urllib.request.urlopen(request, context=context, timeout=120) as response:
                return response.read()
        except urllib.error.HTTPError as error:
            with error:
                return error.code

    assert [read(url, ssl.TLSVersion.TLSv1_3) for url in urls] == [b"data"] * 3
    assert [read(url, ssl.TLSVersion.TLSv1_2) for url in urls] == [b"data" if oldest == "1.2" else 403] * 3


def test_the_signature_version_holds_for_urls_and_forms(store, main, bucket):
    version_2 = {"StringEquals": {"s3:signatureversion": "AWS"}}
    main.s3.put_bucket_policy(Bucket=bucket, Policy=bucket_policy(bucket, version_2))
    main.s3.put_object(Bucket=bucket, Key="key")
    for version, statuses in ("s3v4", (200, 204)), ("s3", (403, 403)):
        s3 = main.client(signature_version=version)
        url = s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "key"})
        form = s3.generate_presigned_post(bucket, "form", {"x-amz-algorithm": "AWS4-HMAC-SHA256"},
                                          [["starts-with", "$x-amz-algorithm", ""]])
        posted = requests.post(form["url"], form["fields"], files={"file": b"data"}, timeout=120)
        assert (store.fetch("GET", url).status, posted.status_code) == statuses


def test_a_presigned_upload_has_an_unsigned_payload(store, main, bucket):
    unsigned = {"StringEquals": {"s3:x-amz-content-sha256": "UNSIGNED-PAYLOAD"}}
    main.s3.put_bucket_policy(Bucket=bucket, Policy=bucket_policy(bucket, unsigned))
    assert main.send("PUT", f"/{bucket}/key", b"data").status == 200
    url = main.client(signature_version="s3v4").generate_presigned_url("put_object", {"Bucket": bucket, "Key": "key"})
    assert store.fetch("PUT", url, b"data").status == 403


def test_the_location_is_that_of_the_request(store):
    user = user_with(store, {"Effect": "Deny", "Action": "s3:CreateBucket", "Resource": "*",
                             "Condition": {"StringNotEquals": {"s3:LocationConstraint": "eu-west-1"}}})
    user.bucket(CreateBucketConfiguration={"LocationConstraint": "eu-west-1"})
    for more in {}, {"CreateBucketConfiguration": {"LocationConstraint": "sa-east-1"}}:
        with raises_s3_error(403):
            user.bucket(**more)


def test_a_deny_for_a_group_holds_at_s3_and_swift(store, main, bucket):
    member = store.user(f"main:{(group := unique('group'))}")
    store.cairn("iam", "group", "create", f"main:{group}")
    store.cairn("iam", "user", "set", member.name, "--join", group)
    main.s3.put_bucket_policy(Bucket=bucket, Policy=bucket_policy(bucket, {"StringEquals": {"aws:groups": group}}))
    for user, status in (main, 200), (member, 403):
        url, token = user.swift.get_auth()
        assert user.send("GET", f"/{bucket}").status == status
        assert store.fetch("GET", f"{url}/{bucket}?format=json", headers={"x-auth-token": token}).status == status


@pytest.mark.parametrize("key", ["aws:PrincipalOrgID", "aws:SourceArn", "aws:SourceAccount", "aws:SourceVpce"])
def test_a_key_about_other_parts_of_aws_is_absent(main, anonymous, bucket, key):
    main.s3.put_bucket_policy(Bucket=bucket, Policy=bucket_policy(bucket, {"StringLike": {key: "*"}}, effect="Allow"))
    assert anonymous.send("GET", f"/{bucket}").status == 403
    main.s3.put_bucket_policy(Bucket=bucket, Policy=bucket_policy(bucket, {"StringNotEquals": {key: "ours"}}))
    assert main.send("GET", f"/{bucket}").status == 403


def test_an_error_names_the_statement(s3, bucket):
    good = {"Bool": {"aws:SecureTransport": "false"}}
    for bad in {"StringEquals": {"aws:Planet": "a"}}, {"StringEquals": {"aws:username": "main:admin"}}:
        with raises_s3_error(400, "MalformedPolicy") as response:
            s3.put_bucket_policy(Bucket=bucket, Policy=bucket_policy(bucket, good, bad))
        assert "statement 2: " in response["Error"]["Message"]
