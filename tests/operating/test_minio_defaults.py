"""The settings that give MinIO's defaults, each on and off."""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import requests

from support.console import ConsoleSession
from support.data import unique
from support.issuer import client, service
from support.policies import READ, allowing
from support.store import Store, User, raises_s3_error
from support.waiting import eventually_true

ACCESS_KEY = "first"
SECRET_KEY = "first-secret"
ORIGIN = {"origin": "https://app.test"}
PREFLIGHT = ORIGIN | {"access-control-request-method": "PUT", "access-control-request-headers": "x-amz-acl"}
ALLOWED = "access-control-allow-origin"
SETTINGS = {"CAIRN_S3_CORS_ORIGINS": "https://*.test", "CAIRN_IGNORE_PUBLIC_ACLS": "on",
            "CAIRN_FILTER_BUCKET_LIST": "on", "CAIRN_IGNORE_UNKNOWN_ROLES": "on", "CAIRN_CONSOLE_KEY_IS_OPERATOR": "on",
            "CAIRN_DENY_ANONYMOUS_BUCKET_LIST": "on", "CAIRN_ACCEPT_EMPTY_POLICY": "on"}


@pytest.fixture(scope="module", params=[True, False], ids=["on", "off"])
def is_on(request: pytest.FixtureRequest) -> bool:
    return bool(request.param)


@pytest.fixture(scope="module")
def store(is_on: bool) -> Iterator[Store]:
    store = Store("--audit-file", "audit.jsonl")
    store.environment |= {"CAIRN_S3_ACCESS_KEY": ACCESS_KEY, "CAIRN_S3_SECRET_KEY": SECRET_KEY,
                          "CAIRN_S3_BUCKETS": "declared,open:public"} | (SETTINGS if is_on else {})
    with store:
        yield store
    assert not store.faults()


def test_an_unsigned_list_of_buckets_is_denied(store: Store) -> None:
    response = store.anonymous.send("GET", "/")
    assert (response.status, b"AccessDenied" in response.body) == (403, True)
    assert store.anonymous.send("GET", "/health/ready").status == 200


@pytest.mark.parametrize(("text", "is_empty"), [
    ('{"Version": "2012-10-17", "Statement": []}', True),
    ('{"ID": "", "Statement": null}', True),
    ('{"Version": "2012-10-17"}', False),
    ('{"Statement": [{}]}', False),
    ('{"Statement": [{}], "Statement": []}', False),
    ('{"Statement": [], "Statements": [{}]}', False),
])
def test_an_empty_policy_makes_a_bucket_private(store: Store, main: User, bucket: str, is_on: bool, text: str,
                                                is_empty: bool) -> None:
    public = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    main.s3.put_object(Bucket=bucket, Key="k")
    main.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [public]}))
    if is_on and is_empty:
        main.s3.put_bucket_policy(Bucket=bucket, Policy=text)
        assert store.anonymous.send("GET", f"/{bucket}/k").status == 403
    else:
        with raises_s3_error(400, "MalformedPolicy"):
            main.s3.put_bucket_policy(Bucket=bucket, Policy=text)
        assert store.anonymous.send("GET", f"/{bucket}/k").status == 200


def test_default_origins_apply_where_no_bucket_has_rules(store: Store, main: User, bucket: str, is_on: bool) -> None:
    expected = ORIGIN["origin"] if is_on else None
    for path in "/", "/missing", f"/{bucket}/k":
        response = store.anonymous.send("OPTIONS", path, headers=PREFLIGHT)
        assert (response.status == 200, response.headers[ALLOWED]) == (is_on, expected)
        assert main.send("GET", path, headers=ORIGIN).headers[ALLOWED] == expected
    for path in f"/{bucket}/k?X-Amz-Signature=0", "/?Action=GetCallerIdentity":
        assert store.anonymous.send("GET", path, headers=ORIGIN).headers[ALLOWED] == expected
    assert ("Origin" in main.send("GET", f"/{bucket}").headers.get("vary", "")) == is_on

    response = store.anonymous.send("OPTIONS", f"/{bucket}/k", headers=PREFLIGHT | {"origin": "https://app.example"})
    assert (response.status, response.headers[ALLOWED]) == (403, None)
    assert ALLOWED not in store.website(bucket, headers=ORIGIN).headers
    for method in "GET", "OPTIONS":
        assert ALLOWED not in store.fetch(method, store.ready["console"] + "/login", headers=PREFLIGHT).headers

    rule = {"AllowedOrigins": ["https://other.test"], "AllowedMethods": ["GET", "PUT"]}
    main.s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
    assert store.anonymous.send("OPTIONS", f"/{bucket}/k", headers=PREFLIGHT).status == 403
    assert ALLOWED not in main.send("GET", f"/{bucket}", headers=ORIGIN).headers


def test_the_bucket_list_shows_what_a_key_may_list(main: User, bucket: str, is_on: bool) -> None:
    main.bucket()
    narrow = main.with_new_key(policy=allowing({"Action": "s3:ListBucket", "Resource": f"arn:aws:s3:::{bucket}"}))
    response = narrow.send("GET", "/")
    assert (response.status, response.texts("Name")) == ((200, [bucket]) if is_on else (403, []))


def test_only_unknown_roles_are_ignored(store: Store, main: User, other: User, bucket: str, is_on: bool) -> None:
    main.s3.put_object(Bucket=bucket, Key="k")
    for account in "123456789012", "main", "nobody":
        arguments = {"RoleArn": f"arn:aws:iam::{account}:role/dummy", "RoleSessionName": "job", "Policy": READ}
        if is_on:
            session = client(store.url, "s3", service(main).assume_role(**arguments)["Credentials"])
            session.head_object(Bucket=bucket, Key="k")
            with raises_s3_error(403):
                session.put_object(Bucket=bucket, Key="k")
        else:
            with raises_s3_error(403) as response:
                service(main).assume_role(**arguments)
            assert "arn:xxx:xxx:xxx:xxxx" in response["Error"]["Message"]
    trust = Path(store.directory, "trust.json")
    trust.write_text(allowing({"Action": "sts:AssumeRole", "Principal": {"AWS": "arn:aws:iam::main:user/admin"}}))
    store.cairn("iam", "role", "create", "main:own", "--trust-file", trust)
    role = "arn:aws:iam::main:role/own"
    assert "AssumedRoleUser" in service(main).assume_role(RoleArn=role, RoleSessionName="job")
    with raises_s3_error(403):
        service(other).assume_role(RoleArn=role, RoleSessionName="job")


def test_only_the_configured_pair_is_the_operator(store: Store, is_on: bool) -> None:
    def is_operator(user: str, key: str) -> bool:
        session = ConsoleSession(store, user, "", key)
        session.params = {}
        assert "declared" in session.get("files").text
        return bool(session.get("volumes").status_code == 200)

    def is_audited() -> bool:
        lines = map(json.loads, Path(store.directory, "audit.jsonl").read_text().split("\n")[:-1])
        return any(line.get("user") == "operator" and line.get("key") == ACCESS_KEY for line in lines)

    assert is_operator(ACCESS_KEY, SECRET_KEY) == is_on
    eventually_true(lambda: is_audited() == is_on)
    store.cairn("user", "set", "default:s3-admin", "--key", "another key")
    assert not is_operator("default:s3-admin", "another key")
    assert not is_operator(ACCESS_KEY, "another key")

    # The last operator cannot be suspended.
    store.cairn("user", "create", "second", "--role", "operator", "--key", "another key")
    store.cairn("user", "set", "operator", "--disable")
    try:
        assert not is_operator(ACCESS_KEY, SECRET_KEY)
    finally:
        subprocess.run([store.binary, "user", "set", "operator", "--enable", "--meta", store.ready["address"],
                        "--secret-file", Path(store.data, "secret")], env={}, check=True, timeout=120)


def test_calls_that_only_publish_do_not_succeed_in_vain(store: Store, main: User, is_on: bool) -> None:
    bucket = main.bucket(ACL="public-read")
    assert store.anonymous.send("GET", f"/{bucket}").status == (403 if is_on else 200)
    main.s3.put_object(Bucket=bucket, Key="k")
    for path in f"/{bucket}?acl", f"/{bucket}/k?acl":
        assert main.send("PUT", path, headers={"x-amz-acl": "public-read"}).status == (501 if is_on else 200)
        assert main.send("PUT", path, headers={"x-amz-acl": "private"}).status == 200
    main.s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    assert main.send("PUT", f"/{bucket}/k", headers={"x-amz-acl": "public-read"}).status == 403


def upload_publicly(user: User, bucket: str) -> list[str]:
    """Stores an object with `public-read` in each way, and returns their paths."""
    public = {"Bucket": bucket, "ACL": "public-read"}
    user.s3.put_object(Key="put", **public)
    user.s3.copy_object(Key="copy", CopySource=f"{bucket}/put", **public)
    upload_id = user.s3.create_multipart_upload(Key="parts", **public)["UploadId"]
    upload = {"Bucket": bucket, "Key": "parts", "UploadId": upload_id}
    part = {"PartNumber": 1, "ETag": user.s3.upload_part(PartNumber=1, Body=b"x", **upload)["ETag"]}
    user.s3.complete_multipart_upload(MultipartUpload={"Parts": [part]}, **upload)
    form = user.s3.generate_presigned_post(bucket, "form", {"acl": "public-read"}, [{"acl": "public-read"}])
    requests.post(form["url"], form["fields"], files={"file": b"x"}, timeout=120).raise_for_status()
    return [f"/{bucket}/{key}" for key in ("put", "copy", "parts", "form")]


def test_public_uploads_stay_private_after_the_setting_has_gone(store: Store, is_on: bool) -> None:
    """Restarts the server without the settings, so this test comes last."""
    def statuses(paths: list[str]) -> set[int]:
        return {store.anonymous.send("GET", path).status for path in paths}

    admin = store.user("default:admin")
    console = ConsoleSession(store, admin.name, "", admin.password)
    console.params = {}
    console.post("files", {"container": "console"}).raise_for_status()
    store.cairn("bucket", "create", "cli")
    admin.swift.put_container("swift")
    marked = [admin.bucket(), "declared", "console"]
    paths = []
    for bucket in *marked, "cli", "swift":
        # This reserves the name, without which strangers cannot address the bucket.
        admin.s3.put_bucket_acl(Bucket=bucket, ACL="private")
        paths += upload_publicly(admin, bucket)
    assert statuses(paths) == {403 if is_on else 200}
    assert statuses(upload_publicly(admin, "open")) == {200}

    assert store.stop() == 0
    store.environment = {name: value for name, value in store.environment.items() if name not in SETTINGS}
    store.start()
    for bucket in marked:
        paths.append(f"/{bucket}/{unique('later')}")
        assert admin.send("PUT", paths[-1], headers={"x-amz-acl": "public-read"}).status == 200
    assert statuses(paths) == {403 if is_on else 200}
