"""RenameObject, and what `cairn mv` has in common with it."""

import contextlib
import datetime
import json
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import quote

import pytest
from botocore.exceptions import ClientError  # type: ignore[import-untyped]

from support.data import unique
from support.objects import BY_CLUSTER, LARGE, Key, by_customer, encrypt_by_default, put_in_parts, set_versioning
from support.policies import document, s3_statement
from support.store import Store, User, raises_s3_error
from support.waiting import TIMEOUT_SECONDS
from support.webhooks import notify, webhook

CHUNKS = LARGE[:300_000]
PAST, FUTURE = (datetime.datetime(year, 1, 1, tzinfo=datetime.UTC) for year in (2001, 2090))

# Renames an object of a bucket, and returns whether that has succeeded.
Mover = Callable[[User, str, str, str], bool]


@pytest.fixture(scope="module")
def store(start: Callable[..., Store]) -> Iterator[Store]:
    with webhook("plain") as hook:
        yield start("--audit-file", "audit.jsonl", "--lifecycle-day", "1s", tls=True, settings=hook)


def rename(user: User, bucket: str, source: str, target: str, **more: Any) -> Any:
    return user.s3.rename_object(Bucket=bucket, Key=target, RenameSource=quote(f"/{bucket}/{source}"), **more)


def by_s3(user: User, bucket: str, source: str, target: str) -> bool:
    try:
        rename(user, bucket, source, target)
    except ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] in (400, 403), error
        return False
    return True


def by_command(user: User, bucket: str, source: str, target: str) -> bool:
    store = user.store
    login = {"CAIRN_ACCESS_KEY": str(user.access_key), "CAIRN_SECRET_KEY": str(user.secret_key),
             "CAIRN_ADDRESS": store.ready["address"]}
    command = [store.binary, "mv", "--overwrite", f"s3://{bucket}/{source}", f"s3://{bucket}/{target}"]
    done = subprocess.run(command, env=store.environment | login, capture_output=True, timeout=TIMEOUT_SECONDS)
    print(done.stderr.decode())
    return done.returncode == 0


both_ways = pytest.mark.parametrize("move", [by_s3, by_command])


def fill(s3: Any, bucket: str, *names: str) -> None:
    """Stores objects whose data is their name."""
    for name in names:
        s3.put_object(Bucket=bucket, Key=name, Body=name.encode())


def put_every_kind(s3: Any, bucket: str, **options: Any) -> dict[str, bytes]:
    objects = {"empty": b"", "small": b"small", "chunks": CHUNKS}
    for name, data in objects.items():
        s3.put_object(Bucket=bucket, Key=name, Body=data, **options)
    upload = Key(s3, bucket, "parts").upload(LARGE, b"tail", ChecksumAlgorithm="CRC32", **options)
    upload.complete(**upload.customer)
    return objects | {"parts": LARGE + b"tail"}


@both_ways
@pytest.mark.parametrize("encryption", [{}, BY_CLUSTER], ids=["plain", "encrypted"])
def test_an_object_stays_as_it_is(main: User, s3: Any, bucket: str, move: Mover, encryption: dict[str, str]) -> None:
    def state(name: str) -> tuple[Any, ...]:
        key = Key(s3, bucket, name)
        head = key.head_object(ChecksumMode="ENABLED")
        del head["ResponseMetadata"], head["LastModified"]
        return head, key.get_object_tagging()["TagSet"], key.head_object(PartNumber=1)["ContentLength"], key.read()

    objects = put_every_kind(s3, bucket, Tagging="k=v", Metadata={"m": "1"}, ContentType="a/b", CacheControl="no-cache",
                             ACL="public-read", **encryption)
    for name in objects:
        before = state(name)
        assert move(main, bucket, name, f"new/{name} é")
        assert state(f"new/{name} é") == before
        assert len(s3.get_object_acl(Bucket=bucket, Key=f"new/{name} é")["Grants"]) == 1
    assert main.keys(bucket) == sorted(f"new/{name} é" for name in objects)
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


@both_ways
def test_a_customer_key_is_not_needed(main: User, s3: Any, bucket: str, move: Mover) -> None:
    for name, data in put_every_kind(s3, bucket, **by_customer("k")).items():
        assert move(main, bucket, name, "new")
        assert main.read(bucket, "new", **by_customer("k")) == data


@both_ways
def test_plaintext_gets_the_default_encryption(store: Store, main: User, s3: Any, bucket: str, move: Mover) -> None:
    objects = put_every_kind(s3, bucket, Tagging="k=v")
    encrypt_by_default(s3, bucket)
    limit(store, bucket, sum(map(len, objects.values())))
    for name, data in objects.items():
        assert move(main, bucket, name, f"new/{name}")
        got = s3.get_object(Bucket=bucket, Key=f"new/{name}")
        assert (got["ServerSideEncryption"], got["TagCount"], got["Body"].read()) == ("AES256", 1, data)
    assert len(main.keys(bucket)) == len(objects)


def limit(store: Store, bucket: str, size: int) -> None:
    store.cairn("bucket", "set", bucket, "--account", "main", "--quota", size)


@both_ways
def test_a_full_bucket_renames_what_it_need_not_keep(store: Store, main: User, bucket: str, move: Mover) -> None:
    objects = put_every_kind(main.s3, bucket)
    limit(store, bucket, sum(map(len, objects.values())))
    assert [move(main, bucket, name, f"new/{name}") for name in ("small", "chunks", "parts")] == [True, True, False]
    set_versioning(main.s3, bucket)
    assert not move(main, bucket, "new/small", "again")
    assert main.keys(bucket) == ["empty", "new/chunks", "new/small", "parts"]
    assert "Uploads" not in main.s3.list_multipart_uploads(Bucket=bucket)


@both_ways
def test_a_locked_version_stays_under_its_name(main: User, s3: Any, move: Mover) -> None:
    bucket = main.bucket(ObjectLockEnabledForBucket=True)
    version = s3.put_object(Bucket=bucket, Key="a", Body=b"a", ObjectLockLegalHoldStatus="ON")["VersionId"]
    rule = {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 9999}}
    lock = {"ObjectLockEnabled": "Enabled", "Rule": rule}
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=lock)
    assert move(main, bucket, "a", "b")
    assert [marker["Key"] for marker in s3.list_object_versions(Bucket=bucket)["DeleteMarkers"]] == ["a"]
    assert s3.head_object(Bucket=bucket, Key="a", VersionId=version)["ObjectLockLegalHoldStatus"] == "ON"
    head = s3.head_object(Bucket=bucket, Key="b")
    assert (head["ObjectLockMode"], head.get("ObjectLockLegalHoldStatus", "OFF")) == ("GOVERNANCE", "OFF")


@both_ways
def test_a_rename_needs_the_rights_of_a_copy_and_a_deletion(main: User, s3: Any, bucket: str, move: Mover) -> None:
    s3.put_object(Bucket=bucket, Key="from/small", Tagging="k=v", Body=b"a")
    put_in_parts(s3, bucket, "from/parts", [b"a"], Tagging="k=v")
    needed = [("GetObject", "from"), ("GetObjectTagging", "from"), ("DeleteObject", "from"), ("PutObject", "to"),
              ("PutObjectTagging", "to")]
    for action, folder in needed:
        policy = document(s3_statement("*", "*", "Allow"), s3_statement(action, f"{bucket}/{folder}/*"))
        user = main.with_new_key(policy=policy)
        assert not any(move(user, bucket, f"from/{name}", f"to/{name}") for name in ("small", "parts")), action
    assert main.keys(bucket) == ["from/parts", "from/small"]

    policy = document(*(s3_statement(action, f"{bucket}/{folder}/*", "Allow") for action, folder in needed))
    user = main.with_new_key(policy=policy)
    assert all(move(user, bucket, f"from/{name}", f"to/{name}") for name in ("small", "parts"))
    main.swift.put_object(bucket, "from/expiring", b"a", headers={"X-Delete-After": "9999"})
    assert not move(user, bucket, "from/expiring", "to/expiring")
    assert move(main, bucket, "from/expiring", "to/expiring")
    assert "x-delete-at" in main.swift.head_object(bucket, "to/expiring")


def test_policies_see_a_copy_and_a_deletion(main: User, s3: Any, bucket: str) -> None:
    def denying(action: str, condition: dict[str, Any]) -> User:
        denial = s3_statement(action, f"{bucket}/*", Condition=condition)
        return main.with_new_key(policy=document(s3_statement("*", "*", "Allow"), denial))

    fill(s3, bucket, "plain", "target")
    s3.put_object(Bucket=bucket, Key="secret", **BY_CLUSTER)
    user = denying("PutObject", {"Null": {"s3:x-amz-server-side-encryption": "true"}})
    assert not by_s3(user, bucket, "plain", "new") and by_s3(user, bucket, "secret", "new")
    headers = {"x-amz-rename-source": "plain", "x-amz-server-side-encryption": "AES256"}
    assert user.send("PUT", f"/{bucket}/new?renameObject", headers=headers).error == (400, "InvalidRequest")
    assert not by_s3(denying("PutObject", {"StringLike": {"s3:x-amz-copy-source": "*/pl*"}}), bucket, "plain", "new")

    user = denying("DeleteObject", {"Null": {"s3:if-match": "true"}})
    tags = {name: s3.head_object(Bucket=bucket, Key=name)["ETag"] for name in ("plain", "target")}
    with raises_s3_error(403):
        rename(user, bucket, "plain", "target", DestinationIfMatch=tags["target"])
    rename(user, bucket, "plain", "target", SourceIfMatch=tags["plain"])


@both_ways
def test_a_bucket_policy_sees_the_source(main: User, s3: Any, bucket: str, move: Mover) -> None:
    fill(s3, bucket, "secret/é %41", "open")
    put_in_parts(s3, bucket, "secret/parts", [b"a"])
    condition = {"StringEquals": {"s3:x-amz-copy-source": [f"{bucket}/secret/é %41", f"{bucket}/secret/parts"]}}
    denial = s3_statement("PutObject", f"{bucket}/*", Principal="*", Condition=condition)
    s3.put_bucket_policy(Bucket=bucket, Policy=document(denial))
    assert not any(move(main, bucket, name, "new") for name in ("secret/é %41", "secret/parts"))
    assert move(main, bucket, "open", "new")


@both_ways
def test_encrypting_needs_no_right_to_versions(main: User, s3: Any, bucket: str, move: Mover) -> None:
    fill(s3, bucket, "a")
    encrypt_by_default(s3, bucket)
    policy = document(s3_statement("*", "*", "Allow"), s3_statement("GetObjectVersion", "*"))
    assert move(main.with_new_key(policy=policy), bucket, "a", "b") and main.read(bucket, "b") == b"a"


def test_no_object_replaces_what_it_refers_to(main: User, bucket: str) -> None:
    fill(main.s3, bucket, "data é")
    swift, path = main.swift, quote(f"{bucket}/data é")
    swift.put_object(bucket, "link", b"", headers={"x-symlink-target": path})
    swift.put_object(bucket, "chain", b"", headers={"x-symlink-target": f"{bucket}/link"})
    swift.put_object(bucket, "dynamic", b"", headers={"x-object-manifest": path})
    swift.put_object(bucket, "static", json.dumps([{"path": f"/{bucket}/data é"}]),
                     query_string="multipart-manifest=put")
    for name in "chain", "link", "dynamic", "static":
        with raises_s3_error(400):
            rename(main, bucket, name, "data é")
        rename(main, bucket, name, "new")
        assert main.read(bucket, "new") == "data é".encode()


def test_preconditions_name_their_header(main: User, s3: Any, bucket: str) -> None:
    fill(s3, bucket, "a", "b")
    a, b = (s3.head_object(Bucket=bucket, Key=name)["ETag"] for name in "ab")
    source = "x-amz-rename-source-"
    for target, condition, header in [
            ("b", {"DestinationIfNoneMatch": "*"}, "If-None-Match"), ("b", {"DestinationIfMatch": a}, "If-Match"),
            ("a", {"DestinationIfNoneMatch": "*"}, "If-None-Match"), ("c", {"DestinationIfMatch": b}, "If-Match"),
            ("b", {"DestinationIfUnmodifiedSince": PAST}, "If-Unmodified-Since"),
            ("c", {"DestinationIfModifiedSince": PAST}, "If-Modified-Since"),
            ("b", {"SourceIfMatch": b, "DestinationIfMatch": b}, source + "If-Match"),
            ("c", {"SourceIfNoneMatch": "*"}, source + "If-None-Match"),
            ("c", {"SourceIfUnmodifiedSince": PAST}, source + "If-Unmodified-Since")]:
        with raises_s3_error(412, "PreconditionFailed") as response:
            rename(main, bucket, "a", target, **condition)
        assert response["Error"]["Condition"] == header
    rename(main, bucket, "a", "a")
    rename(main, bucket, "a", "b", SourceIfMatch=a, DestinationIfMatch=b, DestinationIfUnmodifiedSince=FUTURE)
    rename(main, bucket, "b", "c", SourceIfModifiedSince=PAST, DestinationIfNoneMatch="*")
    assert main.keys(bucket) == ["c"] and main.read(bucket, "c") == b"a"


def test_a_retry_changes_nothing(main: User, writer: User, s3: Any, bucket: str) -> None:
    def version(name: str) -> str:
        renamed = rename(main, bucket, name, f"new/{name}", ClientToken="token", DestinationIfNoneMatch="*")
        return str(renamed["ResponseMetadata"]["HTTPHeaders"]["x-amz-version-id"])

    set_versioning(s3, bucket)
    with raises_s3_error(404, "NoSuchKey"):
        version("small")
    for name in put_every_kind(s3, bucket):
        with ThreadPoolExecutor() as pool:
            versions = set(pool.map(version, [name] * 4))
        with raises_s3_error(404, "NoSuchKey"):
            rename(writer, bucket, name, f"new/{name}", ClientToken="token")
        fill(s3, bucket, name)
        assert versions == {version(name)} == {s3.head_object(Bucket=bucket, Key=f"new/{name}")["VersionId"]}
        assert main.read(bucket, name) == name.encode()
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_a_retry_after_a_rejection_is_applied(store: Store, main: User, bucket: str) -> None:
    set_versioning(main.s3, bucket)
    fill(main.s3, bucket, "a")
    limit(store, bucket, 1)
    with raises_s3_error(403, "QuotaExceeded"):
        rename(main, bucket, "a", "b", ClientToken="token")
    limit(store, bucket, 2)
    for _ in range(2):
        rename(main, bucket, "a", "b", ClientToken="token")
    assert main.keys(bucket) == ["b"]


def test_concurrent_renames_overwrite_nothing(main: User, bucket: str) -> None:
    def claim(name: str) -> int:
        headers = {"x-amz-rename-source": name, "if-none-match": "*"}
        return main.send("PUT", f"/{bucket}/target?renameObject", headers=headers).status

    names = list("abcdef")
    fill(main.s3, bucket, *names)
    with ThreadPoolExecutor(len(names)) as pool:
        assert sorted(pool.map(claim, names)) == [200] + [412] * 5
    assert sorted(main.read(bucket, name).decode() for name in main.keys(bucket)) == names


def test_the_source_is_found_in_every_spelling(main: User, s3: Any, bucket: str) -> None:
    def send(source: str, agent: str = "sdk") -> tuple[int, str | None]:
        headers = {"x-amz-rename-source": source, "user-agent": agent}
        return main.send("PUT", f"/{bucket}/new?renameObject", headers=headers).error

    name = "dir/é +%41"
    for source in name, quote(name), quote(f"/{name}"), quote(f"{bucket}/{name}", safe=""):
        fill(s3, bucket, name)
        assert send(source) == (200, None) and main.keys(bucket) == ["new"]
    fill(s3, bucket, "a", "%61", f"{bucket}/a")
    assert [send(source) for source in ("%61", f"{bucket}/a", "")] == [(400, "InvalidArgument")] * 3
    assert send("%61", "mountpoint-s3/1.19.0") == (200, None)
    assert send("%61", "mountpoint-s3/1.19.0") == (404, "NoSuchKey")
    other = main.bucket()
    fill(s3, other, "a")
    assert send(f"/{other}/a") == (404, "NoSuchKey")
    assert send(f"/{bucket}/{bucket}/a") == (200, None) and main.keys(bucket) == ["a", "new"]


@both_ways
def test_a_bucket_with_an_archive_refuses(main: User, bucket: str, move: Mover) -> None:
    fill(main.s3, bucket, "a")
    main.swift.post_container(bucket, {"X-History-Location": main.bucket()})
    assert not move(main, bucket, "a", "b") and main.keys(bucket) == ["a"]


def test_the_events_are_those_of_a_copy_and_a_deletion(main: User, s3: Any, bucket: str) -> None:
    fill(s3, bucket, "a")
    put_in_parts(s3, bucket, "parts", [b"a"])
    inbox = notify(s3, bucket)
    rename(main, bucket, "a", "b")
    rename(main, bucket, "parts", "c")
    inbox.wait_for("ObjectCreated:Copy b", "ObjectRemoved:Delete a", "ObjectCreated:Copy c",
                   "ObjectRemoved:Delete parts")


@contextlib.contextmanager
def audited(store: Store) -> Iterator[list[dict[str, str]]]:
    """Afterwards the list holds the audit lines of the block."""
    lines: list[dict[str, str]] = []
    with open(f"{store.directory}/audit.jsonl") as audit:
        audit.seek(0, 2)
        yield lines
        lines += map(json.loads, audit)


@both_ways
def test_both_names_get_an_audit_line(store: Store, main: User, bucket: str, move: Mover) -> None:
    source, target = unique("from"), unique("to")
    fill(main.s3, bucket, source)
    with audited(store) as lines:
        assert move(main, bucket, source, target)
    found = [(line["action"], line["object"], line["result"], line["user"], line["target"])
             for line in lines if line.get("object") in (source, target)]
    change = f"rename of {source} to {target}"
    assert sorted(found) == [("s3:DeleteObject", source, "ok", main.name, change),
                             ("s3:PutObject", target, "ok", main.name, change)]
