"""A bucket has one quota of bytes, however it is set, and only its own account learns the figures."""

import io
import json
import tarfile

import pytest

from support.store import MIB, Store, User, raises_s3_error
from support.swift import swift

HEADER = "x-container-meta-quota-bytes"


def set_quota(user: User, bucket: str, way: str, limit: int | None) -> None:
    if way == "header":
        assert swift(user, "POST", bucket, **{HEADER: "" if limit is None else str(limit)}).status == 204
    elif limit is None:
        user.store.cairn("bucket", "unset", bucket, "-a", "main", "--quota" if way == "flag" else "-pquota-bytes")
    else:
        setting = f"--quota={limit}" if way == "flag" else f"-pquota-bytes={limit}"
        user.store.cairn("bucket", "set", bucket, "-a", "main", setting)


def shown(user: User, bucket: str) -> int | None:
    """The quota, on which the command line and Swift must agree."""
    quota: int | None = user.store.json("bucket", "show", bucket, "-a", "main")["quota"]
    assert swift(user, "HEAD", bucket).headers[HEADER] == (None if quota is None else str(quota))
    return quota


@pytest.mark.parametrize("first, second", [("flag", "header"), ("flag", "property"), ("header", "flag")])
def test_each_way_changes_the_same_limit(main: User, bucket: str, first: str, second: str) -> None:
    for way, limit in [(first, 10), (second, 30), (first, 40), (second, 20)]:
        set_quota(main, bucket, way, limit)
        assert shown(main, bucket) == limit
    main.s3.put_object(Bucket=bucket, Key="o", Body=bytes(20))
    set_quota(main, bucket, second, None)
    assert shown(main, bucket) is None
    main.s3.put_object(Bucket=bucket, Key="p", Body=bytes(100))


@pytest.mark.parametrize("flag, value", [(10, 20), (20, 10)])
def test_of_two_stored_limits_the_lower_counts(store: Store, main: User, bucket: str, flag: int, value: int) -> None:
    store.cairn("bucket", "set", bucket, "-a", "main", "--quota", flag, "-p", f"quota-bytes={value}")
    assert shown(main, bucket) == 10
    assert b"limit of 10 bytes" in swift(main, "PUT", f"{bucket}/o", bytes(25)).body


@pytest.mark.parametrize("way", ["flag", "header"])
@pytest.mark.parametrize("size", [11, MIB])
def test_the_error_has_the_figures_at_every_api(store: Store, main: User, writer: User, bucket: str, way: str,
                                                size: int) -> None:
    set_quota(main, bucket, way, 10)
    figures = f"bucket {bucket} has a limit of 10 bytes".encode()
    by_s3, by_swift = writer.send("PUT", f"/{bucket}/o", bytes(size)), swift(writer, "PUT", f"{bucket}/o", bytes(size))
    assert (by_s3.error, by_swift.status) == ((403, "QuotaExceeded"), 413)
    by_command = store.cairn("object", "put", bucket, "o", "-", "-a", "main", input=bytes(size), code=1)
    assert [said for said in (by_s3.body, by_swift.body, by_command) if figures not in said] == []


def test_a_bulk_report_names_the_quota(main: User, bucket: str) -> None:
    set_quota(main, bucket, "flag", 10)
    archive, entry = io.BytesIO(), tarfile.TarInfo("o")
    entry.size = 11
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.addfile(entry, io.BytesIO(bytes(11)))
    report = swift(main, "PUT", f"{bucket}?extract-archive=tar", archive.getvalue(), accept="application/json")
    [[_, reason]] = json.loads(report.body)["Errors"]
    assert reason.startswith("413 ") and "limit of 10 bytes" in reason


def test_the_quota_of_an_account_is_named_as_such(store: Store) -> None:
    user = store.user("counted:admin")
    store.cairn("account", "set", "counted", "-p", "swift:x-account-quota-count=0")
    with raises_s3_error(403, "QuotaExceeded"):
        user.s3.put_object(Bucket=(bucket := user.bucket()), Key="o")
    assert b"account counted has a limit of 0 objects" in user.send("PUT", f"/{bucket}/o").body


def test_strangers_get_no_figures(store: Store, main: User, other: User, anonymous: User, bucket: str) -> None:
    set_quota(main, bucket, "flag", 77)
    main.s3.put_bucket_acl(Bucket=bucket, ACL="public-read-write")
    assert swift(main, "POST", bucket, x_container_write=other.name).status == 204
    url = main.client(signature_version="s3v4").generate_presigned_url("put_object", {"Bucket": bucket, "Key": "o"})
    responses = [other.send("PUT", f"/{bucket}/o", bytes(78)), anonymous.send("PUT", f"/{bucket}/o", bytes(78)),
                 store.fetch("PUT", url, bytes(78)), swift(other, "PUT", f"{bucket}/o", bytes(78))]
    assert [response.status for response in responses] == [403, 403, 403, 413]
    assert [it for it in responses if b"quota" not in it.body or b"limit" in it.body] == []
    assert swift(main, "POST", bucket, x_container_read=other.name).status == 204
    head = swift(other, "HEAD", bucket)
    assert (head.status, head.headers[HEADER]) == (204, None)


def test_an_owner_by_acl_lifts_only_a_quota_that_was_set_by_the_header(store: Store, other: User) -> None:
    admin = store.user("lender:admin")
    bucket = admin.bucket()
    admin.swift.post_account({"x-account-access-control": json.dumps({"admin": [other.name]})})

    def change(limit: str) -> tuple[int, int | None]:
        headers = {"x-auth-token": other.swift.get_auth()[1], HEADER: limit}
        response = store.fetch("POST", f"{store.ready['swift']}/v1/AUTH_lender/{bucket}", headers=headers)
        return response.status, store.json("bucket", "show", bucket, "-a", "lender")["quota"]

    assert [change(limit) for limit in ("10", "20", "")] == [(204, 10), (204, 20), (204, None)]
    store.cairn("bucket", "set", bucket, "-a", "lender", "--quota", "10")
    assert [change(limit) for limit in ("11", "", "5", "10")] == [(403, 10), (403, 10), (204, 5), (204, 10)]
    admin.swift.post_container(bucket, {HEADER: "20"})
    assert change("21") == (403, 20)
