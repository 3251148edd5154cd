"""Nothing takes bytes or redundancy from a locked version, history from a rewind, or parity below the minimum."""

import contextlib
import json
import pathlib
import re
import subprocess
from datetime import UTC, datetime, timedelta

import pytest
import swiftclient

from support.data import content, unique
from support.store import MIB, raises_s3_error
from support.waiting import eventually_true

CHUNKED, SMALL = content(1, 300_000), content(2, 1000)
# Longer than a worker needs to notice its pause.
SETTINGS = '[metadata]\npack_after = "1500ms"\n'
NO_DELETION = ["s3:DeleteObjectVersion", "s3:PutBucketVersioning", "s3:PutLifecycleConfiguration"]


@pytest.fixture(scope="module")
def store(start):
    return start(settings=SETTINGS)


def run_as(user, *arguments, input=b""):
    credentials = pathlib.Path(user.store.directory, unique("credentials"))
    credentials.touch(0o600)
    credentials.write_text(
        f'address = "{user.store.ready["address"]}"\nuser = "{user.name}"\nkey = "{user.password}"\n')
    return subprocess.run([user.store.binary, *map(str, arguments), "--credentials", credentials], input=input,
                          capture_output=True, env=user.store.environment, timeout=120)


def user_with(store, role, effect, actions):
    user = store.user("main:" + unique("user"), role)
    document = {"Version": "2012-10-17", "Statement": [{"Effect": effect, "Action": actions, "Resource": "*"}]}
    store.cairn("iam", "policy", "put", user.name, "-", input=json.dumps(document).encode())
    store.cairn("iam", "user", "set", user.name, "--attach", user.name.split(":")[1])
    return user


def chunks(store, bucket, key):
    """The number of an object's chunks in its first metachunk, or 0 while it is inline."""
    text = store.cairn("object", "locate", bucket, key, "-a", "main", "--json").decode()
    return len(set(re.findall(r'"position": ?(\d+)', text)))


def policy_of(store, bucket, key):
    return store.json("object", "show", bucket, key, "-a", "main")["policy"]


def hold(s3, bucket, key, status="ON"):
    s3.put_object_legal_hold(Bucket=bucket, Key=key, LegalHold={"Status": status})


def put_in_parts(s3, bucket, key):
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etag = s3.upload_part(**upload, PartNumber=1, Body=CHUNKED)["ETag"]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})


def put_shapes(store, s3, bucket):
    """Stores each shape twice, as `locked-SHAPE` and `free-SHAPE`, and leaves the packer paused. Returns the data."""
    data = {}
    for shape, body in (("packed", SMALL), ("chunked", CHUNKED), ("parts", CHUNKED), ("inline", SMALL)):
        for key in (f"locked-{shape}", f"free-{shape}"):
            data[key] = body
            if shape == "parts":
                put_in_parts(s3, bucket, key)
            else:
                s3.put_object(Bucket=bucket, Key=key, Body=body)
        if shape == "packed":
            eventually_true(lambda: chunks(store, bucket, "free-packed") > 0)
    # Not earlier: while the packer is paused, small objects get chunks of their own.
    store.cairn("worker", "set", "packs", "--pause", "1h")
    return data


def assert_only_the_free_are_single(store, main, bucket, data, width):
    for key, body in data.items():
        eventually_true(lambda key=key: chunks(store, bucket, key) == (width if key.startswith("locked") else 1))
        assert main.read(bucket, key) == body


def test_a_writer_deletes_only_the_chunks_of_a_failed_upload(start):
    store = start()
    main, writer = store.user(), store.user("main:writer", "writer")
    bucket = main.bucket(ObjectLockEnabledForBucket=True)
    assert run_as(writer, "object", "put", bucket, "a", "-", input=CHUNKED).returncode == 0
    hold(main.s3, bucket, "a")

    def files():
        return sorted(path for path in pathlib.Path(store.data).glob("**/chunks/*/*"))

    before = files()
    assert len(before) == 6
    assert run_as(writer, "object", "put", bucket, "a", "-", "--append", input=content(3, MIB)).returncode == 4
    assert files() == before
    assert main.read(bucket, "a") == CHUNKED


def test_a_lock_drops_a_queued_request_for_less_redundancy(store, main, s3):
    bucket = main.bucket(ObjectLockEnabledForBucket=True)
    store.cairn("worker", "set", "reencode", "--pause", "1h")
    data = put_shapes(store, s3, bucket)
    for key in data:
        store.cairn("object", "change-policy", bucket, key, "SINGLE", "-a", "main")
        if key.startswith("locked"):
            hold(s3, bucket, key)
    store.cairn("worker", "set", "reencode", "--resume")
    eventually_true(lambda: policy_of(store, bucket, "free-inline") == "SINGLE")
    store.cairn("worker", "set", "packs", "--resume")

    for key in filter(lambda key: key.startswith("locked"), data):
        # This fails once the old request is gone.
        eventually_true(lambda key=key: run_as(main, "object", "change-policy", bucket, key, "SINGLE").returncode == 4)
        assert policy_of(store, bucket, key) == "EC42"
    assert_only_the_free_are_single(store, main, bucket, data, 6)
    store.cairn("object", "change-policy", bucket, "locked-chunked", "THREECOPIES", "--wait", "60s", "-a", "main")


@pytest.mark.parametrize("has_goal", [False, True])
def test_a_weaker_goal_skips_locked_versions_until_their_locks_end(start, has_goal):
    store = start(settings=SETTINGS)
    main = store.user()
    if has_goal:
        store.cairn("redundancy", "set", "--disk-failures", "2", "--force", "--yes")
    bucket = main.bucket(ObjectLockEnabledForBucket=True)
    data = put_shapes(store, main.s3, bucket)
    width = chunks(store, bucket, "locked-chunked")
    for key in ("locked-packed", "locked-chunked"):
        hold(main.s3, bucket, key)
    for key in ("locked-parts", "locked-inline"):
        retention = {"Mode": "COMPLIANCE", "RetainUntilDate": datetime.now(UTC) + timedelta(days=1)}
        main.s3.put_object_retention(Bucket=bucket, Key=key, Retention=retention)

    weaker = ("redundancy", "set", "--host-failures", "0", "--force")
    assert b"skips 4 locked versions" in store.cairn(*weaker, "--plan")
    plan = store.json(*weaker, "--yes")
    half = 2 * len(CHUNKED) + 2 * len(SMALL)
    assert (plan["locked_objects"], plan["locked_bytes"]) == (4, half)
    is_inline = chunks(store, bucket, "free-inline") == 0
    assert plan["weakened_bytes"] == half - len(SMALL) * is_inline
    store.cairn("worker", "set", "packs", "--resume")
    assert_only_the_free_are_single(store, main, bucket, data, width)
    [status] = store.rows("redundancy", "show", "--wait", "60s")
    assert (status["done"], status["locked_objects"], status["bytes_to_rewrite"]) == (True, 4, 0)

    for key in ("locked-packed", "locked-chunked"):
        hold(main.s3, bucket, key, "OFF")
    [status] = store.rows("redundancy", "show", "--wait", "60s")
    assert status["locked_objects"] == 2
    assert [chunks(store, bucket, key) for key in ("locked-packed", "locked-chunked")] == [1, 1]


def test_an_append_to_a_versioned_bucket_needs_the_right_to_delete_versions(store, main, s3, writer):
    denied = user_with(store, "writer", "Deny", NO_DELETION)
    uploader = user_with(store, "member", "Allow", "s3:PutObject")
    for versioning, code in (("off", 0), ("unlimited", 4), ("paused", 4)):
        bucket = main.bucket()
        store.cairn("bucket", "set", bucket, "-a", "main", "--versioning", versioning)
        s3.put_object(Bucket=bucket, Key="log", Body=b"1")
        for user, expected in ((denied, code), (uploader, code), (writer, 0)):
            done = run_as(user, "object", "put", bucket, "log", "-", "--append", input=b"2")
            assert done.returncode == expected, done.stderr
        assert main.read(bucket, "log") == (b"12" if code else b"1222")


def test_a_user_who_may_not_delete_versions_cannot_defeat_a_rewind(store, main, s3):
    user = user_with(store, "writer", "Deny", NO_DELETION)
    bucket = main.bucket()
    s3.put_object(Bucket=bucket, Key="null", Body=b"good")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})

    def native(*arguments):
        return lambda key: run_as(user, "object", arguments[0], bucket, key, *arguments[1:], input=b"junk")

    def post(**headers):
        return lambda key: user.swift.post_object(bucket, key, {k.replace("_", "-"): v for k, v in headers.items()})

    ways = {
        "append": native("put", "-", "--append"),
        "truncate": native("truncate", "0"),
        "discard": native("discard-data"),
        "touch": native("touch"),
        "appended-earlier": native("touch"),
        "set": native("set", "-p", "a=b"),
        "expire": native("set", "--delete-at", "+1s"),
        "symlink": native("set", "-p", f"swift:x-symlink-target={bucket}/note"),
        "slo": native("set", "-p", "swift:slo=abc 3"),
        "post": post(X_Object_Meta_A="b"),
        "post-expiry": post(X_Delete_After="1"),
        "manifest": post(X_Object_Manifest=f"{bucket}/note"),
        "null": lambda key: user.swift.delete_object(bucket, key, query_string="version-id=null"),
    }
    for key in ways.keys() - {"null"}:
        s3.put_object(Bucket=bucket, Key=key, Body=b"go" if key == "appended-earlier" else b"good")
    store.cairn("object", "put", bucket, "appended-earlier", "-", "--append", "-a", "main", input=b"od")
    s3.put_object(Bucket=bucket, Key="note", Body=b"pay us")
    then = store.json("bucket", "show", bucket, "-a", "main")["modified"]

    for key, way in ways.items():
        with contextlib.suppress(swiftclient.ClientException):
            way(key)
        if key != "manifest":
            user.s3.put_object(Bucket=bucket, Key=key, Body=b"pay us")
    for arguments in (("set", "--keep-newest", "1"), ("set", "--versioning", "off"), ("purge", "--keep", "1"),
                      ("empty", "--all-versions", "--yes"), ("set", "-p", "swift:x-history-location=other")):
        assert run_as(user, "bucket", arguments[0], bucket, *arguments[1:]).returncode == 4, arguments
    assert run_as(user, "replication", "accept", bucket, "--user", user.name).returncode != 0

    rewind = ("bucket", "rewind", bucket, "-a", "main", "--to", then, "--apply")
    report = store.json(*rewind)
    assert report["failed"] == 0
    assert [s3.head_object(Bucket=bucket, Key=key)["Metadata"] for key in ("set", "post")] == [{}, {}]
    assert {key: main.read(bucket, key) for key in ways} == dict.fromkeys(ways, b"good")


def test_a_rewind_reports_an_append_to_an_empty_version(store, main, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket=bucket, Key="log")
    then = store.json("bucket", "show", bucket, "-a", "main")["modified"]
    store.cairn("object", "put", bucket, "log", "-", "--append", "-a", "main", input=b"later")
    store.cairn("object", "touch", bucket, "log", "-a", "main")
    assert store.json("bucket", "rewind", bucket, "-a", "main", "--to", then)["failed"] == 1


def test_a_manifest_is_pointed_elsewhere_only_with_the_right_to_delete_versions(store, main, s3, bucket, writer):
    user = user_with(store, "writer", "Deny", NO_DELETION)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    main.swift.put_object(bucket, "large", b"", headers={"X-Object-Manifest": f"{bucket}/good"})
    then = store.json("bucket", "show", bucket, "-a", "main")["modified"]
    user.swift.post_object(bucket, "large", {"X-Object-Manifest": f"{bucket}/good", "X-Object-Meta-A": "b"})
    assert store.json("bucket", "rewind", bucket, "-a", "main", "--to", then)["failed"] == 0
    for headers in ({}, {"X-Object-Manifest": f"{bucket}/bad"}):
        with pytest.raises(swiftclient.ClientException) as caught:
            user.swift.post_object(bucket, "large", headers)
        assert caught.value.http_status == 403
    assert run_as(user, "object", "set", bucket, "large", "-p", "swift:x-object-manifest=a/b").returncode == 4
    writer.swift.post_object(bucket, "large", {"X-Object-Manifest": f"{bucket}/bad"})
    assert store.json("bucket", "rewind", bucket, "-a", "main", "--to", then)["failed"] == 1


def test_the_minimum_parity_binds_every_way_to_choose_a_policy(start, tmp_path):
    store = start(settings=SETTINGS)
    store.cairn("worker", "set", "reencode", "--pause", "1h")
    main, s3 = store.user(), store.user().s3
    bucket, weak = main.bucket(), main.bucket()
    store.cairn("bucket", "set", weak, "-a", "main", "--policy", "SINGLE")
    s3.put_object(Bucket=weak, Key="old", Body=CHUNKED)
    for key, body in (("chunked", CHUNKED), ("small", SMALL), ("witness", CHUNKED)):
        s3.put_object(Bucket=bucket, Key=key, Body=body)
    assert b"cluster set --min-parity 2" in store.cairn("cluster", "health")
    eventually_true(lambda: chunks(store, bucket, "small") > 0)
    for key, policy in (("chunked", "SINGLE"), ("small", "SINGLE"), ("witness", "THREECOPIES")):
        store.cairn("object", "change-policy", bucket, key, policy, "-a", "main")

    assert run_as(main, "cluster", "set", "--min-parity", "2").returncode == 4
    assert b"EC42" in store.cairn("cluster", "set", "--min-parity", "3", code=6)
    assert store.json("cluster", "set", "--min-parity", "2", "--plan")["min_parity"] == 0
    assert store.json("cluster", "set", "--min-parity", "2")["forbidden"] == ["SINGLE", "TWOCOPIES"]
    assert b"min-parity" not in store.cairn("cluster", "health")

    for body, arguments in (
        (CHUNKED, ("object", "put", bucket, "a", "-", "--policy", "TWOCOPIES")),
        (SMALL, ("object", "put", bucket, "a", "-", "--policy", "SINGLE")),
        (SMALL, ("object", "put", weak, "old", "-", "--append")),
        (b"", ("object", "change-policy", bucket, "witness", "SINGLE")),
        (b"", ("object", "link", weak, "old", bucket, "a")),
        (b"", ("bucket", "snapshot", weak, "copy")),
        (b"", ("bucket", "set", bucket, "--policy", "SINGLE")),
        (b"", ("bucket", "create", "new", "--policy", "SINGLE")),
    ):
        done = run_as(main, *arguments, input=body)
        assert done.returncode != 0 and b"minimum parity" in done.stderr, (arguments, done.stderr)
    assert b"minimum parity" in store.cairn("redundancy", "set", "--host-failures", "0", "--force", "--plan", code=6)
    declared = tmp_path / "store.toml"
    declared.write_text('[account.main.bucket.declared]\nstorage_policy = "SINGLE"\n')
    assert b"minimum parity" in store.cairn("apply", declared, "--plan", code=2)
    rule = {"Status": "Enabled", "Filter": {}, "Transitions": [{"Days": 1, "StorageClass": "SINGLE"}]}
    with raises_s3_error(400, "InvalidStorageClass"):
        s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    with raises_s3_error(400, "InvalidStorageClass"):
        s3.create_multipart_upload(Bucket=bucket, Key="a", StorageClass="SINGLE")
    with pytest.raises(swiftclient.ClientException) as caught:
        main.swift.put_container("new", {"X-Storage-Policy": "SINGLE"})
    assert caught.value.http_status == 400

    s3.put_object(Bucket=weak, Key="chunked", Body=CHUNKED)
    s3.put_object(Bucket=weak, Key="small", Body=SMALL)
    put_in_parts(s3, weak, "parts")
    s3.copy_object(Bucket=weak, Key="s3-copy", CopySource=f"{weak}/old")
    main.swift.copy_object(weak, "old", f"/{weak}/swift-copy")
    assert {policy_of(store, weak, key) for key in main.keys(weak) if key != "old"} == {"EC42"}

    store.cairn("worker", "set", "reencode", "--resume")
    eventually_true(lambda: policy_of(store, bucket, "witness") == "THREECOPIES")
    store.cairn("cluster", "set", "--min-parity", "0")
    s3.put_object(Bucket=weak, Key="again", Body=CHUNKED)
    assert [policy_of(store, bucket, key) for key in ("chunked", "small")] == ["EC42", "EC42"]
    assert policy_of(store, weak, "again") == "SINGLE"
