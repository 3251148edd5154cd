"""Copy mode, set up through S3's own calls: to a real MinIO, and to a second Cairn over TLS."""

import base64
import json
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
from swiftclient import ClientException

from support.data import content, unique
from support.minio_server import PASSWORD, Minio
from support.store import MIB, Store, raises_s3_error
from support.waiting import eventually

pytestmark = [pytest.mark.long, pytest.mark.needs("minio", "mc")]

ENABLED = {"Status": "Enabled"}


@pytest.fixture(scope="module")
def sites(tmp_path_factory):
    """The source, and a client for each of its remotes."""
    directory = tmp_path_factory.mktemp("copy")
    with Minio(directory) as minio, Store(tls=True) as second:
        user, settings = second.user(), ""
        for name, url, key_id, key, more in [
            ("minio", minio.url, "root", PASSWORD, ""),
            ("wrong", minio.url, "root", "not-the-password", ""),
            ("cairn", second.url, user.access_key, user.secret_key, f"ca_file = '{second.certificate}'"),
            ("untrusted", second.url, user.access_key, user.secret_key, ""),
        ]:
            file = directory / f"{name}.toml"
            file.touch(0o600)
            file.write_text(f"key_id = '{key_id}'\nkey = '{key}'\n")
            settings += (f"[[s3.remote]]\nname = '{name}'\nurl = '{url}'\nkey_file = '{file}'\n"
                         f"accounts = ['main']\nmode = 'copy'\n{more}\n")
        with Store(settings=settings, tls=True) as store:
            store.user().bucket()
            store.cairn("kms", "create", "main:payroll")
            yield store, {"minio": minio.s3(), "cairn": user.s3}
    assert store.faults() + second.faults() == []


class Copy:
    """Two buckets of the same name, at the source and at a remote."""

    def __init__(self, sites, remote):
        self.store, self.remote, self.target = sites[0], remote, sites[1][remote]
        self.bucket = self.store.user().bucket()
        self.target.create_bucket(Bucket=self.bucket)

    @property
    def source(self):
        return self.store.user().s3

    def enable_versioning(self):
        for side in self.source, self.target:
            side.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration=ENABLED)

    def rule(self, priority=1, prefix="", deletes="Enabled"):
        return {"ID": str(priority), "Priority": priority, "Filter": {"Prefix": prefix}, **ENABLED,
                "DeleteMarkerReplication": {"Status": deletes},
                "Destination": {"Bucket": f"arn:aws:s3:::{self.bucket}"}}

    def start(self, *rules, remote=None, caller=None):
        config = {"Role": f"arn:cairn:replication:::{remote or self.remote}", "Rules": list(rules) or [self.rule()]}
        (caller or self.source).put_bucket_replication(Bucket=self.bucket, ReplicationConfiguration=config)
        return config

    def put(self, key, body=b"data", **more):
        return self.source.put_object(Bucket=self.bucket, Key=key, Body=body, **more)

    def put_parts(self, key, **more):
        upload = {"Bucket": self.bucket, "Key": key}
        upload |= {"UploadId": self.source.create_multipart_upload(**upload, **more)["UploadId"]}
        parts = [{"PartNumber": n,
                  "ETag": self.source.upload_part(**upload, PartNumber=n, Body=content(unique("seed"), size))["ETag"]}
                 for n, size in [(1, 5 * MIB + 1), (3, 6 * MIB), (7, 9)]]
        self.source.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})

    def run(self, command, *more):
        return self.store.json("replication", command, self.bucket, "-a", "main", *more)

    def wait(self):
        self.run("status", "--wait", "2m")

    def wait_for_status(self, key, status):
        def has_status():
            assert self.source.head_object(Bucket=self.bucket, Key=key)["ReplicationStatus"] == status
        eventually(has_status)

    def read(self, side, key):
        found = side.get_object(Bucket=self.bucket, Key=key)
        metadata = {name.lower(): value for name, value in found["Metadata"].items() if "cairn-" not in name.lower()}
        tags = sorted(map(str, side.get_object_tagging(Bucket=self.bucket, Key=key)["TagSet"]))
        return (found["Body"].read(), metadata, tags, "ServerSideEncryption" in found,
                [found.get(name) for name in ("ContentType", "CacheControl", "ContentEncoding")])

    def assert_equal(self, keys):
        self.wait()
        assert [key for key in keys if self.read(self.source, key) != self.read(self.target, key)] == []
        assert self.run("verify")["equal"]

    def listed(self, side, field, prefix=""):
        """A field of each version."""
        pages = side.get_paginator("list_object_versions").paginate(Bucket=self.bucket, Prefix=prefix)
        return [version[field] for page in pages for version in page.get("Versions", [])]


@pytest.fixture(params=["minio", "cairn"])
def copy(request, sites):
    return Copy(sites, request.param)


def test_every_kind_of_object_arrives_once(copy, tmp_path):
    copy.enable_versioning()
    for key in ["a", "d-e", "d.e", "d/", "d/e", "d0", "ü +%41&?#=", " space "]:
        copy.put(key, b"" if key.endswith("/") else key.encode())
    copy.put("headers", ContentType="a/b; c=d", CacheControl="no-cache", ContentEncoding="gzip",
             Metadata={"color": "dark  red"}, Tagging="a=b%20c&d=%2B")
    copy.put("full-metadata", Metadata={"a": "x" * 2030})
    copy.put_parts("parts", Tagging="a=b")
    copy.start()
    copy.put("sse-s3", content(unique("seed"), MIB), ServerSideEncryption="AES256")
    copy.put("sse-kms", ServerSideEncryption="aws:kms", SSEKMSKeyId="payroll")
    copy.put_parts("sse-parts", ServerSideEncryption="AES256")
    (tmp_path / "native").write_bytes(content(unique("seed"), MIB))
    copy.store.cairn("object", "put", "-a", "main", copy.bucket, "native", tmp_path / "native")
    keys = copy.listed(copy.source, "Key")
    copy.assert_equal(keys)
    assert copy.listed(copy.target, "ETag", "parts") == copy.listed(copy.source, "ETag", "parts")

    before = copy.listed(copy.target, "VersionId")
    for key in keys:
        copy.source.put_object_tagging(Bucket=copy.bucket, Key=key, Tagging={"TagSet": [{"Key": "n", "Value": "1"}]})
    copy.assert_equal(keys)
    copy.source.delete_object_tagging(Bucket=copy.bucket, Key="headers")
    copy.assert_equal(["headers"])
    assert copy.listed(copy.target, "VersionId") == before


def test_history_arrives_in_order_and_outlives_the_source(copy):
    copy.enable_versioning()
    ids = [copy.put("k", b"x" * size)["VersionId"] for size in range(5)]
    copy.start()
    ids += [copy.put("k", b"x" * size)["VersionId"] for size in range(5, 60)]
    copy.assert_equal(["k"])
    assert copy.listed(copy.target, "Size") == list(reversed(range(60)))
    copy.source.delete_object(Bucket=copy.bucket, Key="k", VersionId=ids.pop())
    copy.assert_equal(["k"])
    for version in ids:
        copy.source.delete_object(Bucket=copy.bucket, Key="k", VersionId=version)
    copy.wait()
    with raises_s3_error(404):
        copy.read(copy.target, "k")
    copy.put("k", b"x" * 99)
    copy.wait()
    assert copy.listed(copy.target, "Size") == [99, 58, *reversed(range(60))]


def test_rules_select_names_and_deletions(copy):
    config = copy.start(copy.rule(1, "in/"), copy.rule(2, "in/kept", "Disabled"))
    assert copy.source.get_bucket_replication(Bucket=copy.bucket)["ReplicationConfiguration"] == config
    for key in "a", "in/changed", "in/gone", "in/kept", "z":
        copy.put(key)
    copy.assert_equal(["in/gone", "in/kept"])
    for key in "in/gone", "in/kept":
        copy.source.delete_object(Bucket=copy.bucket, Key=key)
    copy.put("in/changed", Metadata={"only": "metadata"})
    copy.assert_equal(["in/changed"])
    assert copy.listed(copy.target, "Key") == ["in/changed", "in/kept"]


def test_comparisons_cross_the_pages_of_both_sides(copy):
    def fill(side, numbers):
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda n: side.put_object(Bucket=copy.bucket, Key=f"{n:04} +", Body=b"x"), numbers))

    fill(copy.source, range(0, 2200, 2))
    fill(copy.target, range(1, 2200, 2))
    copy.start()
    copy.wait()
    report = copy.run("verify")
    assert (report["equal"], report["versions"], report["extra"]) == (True, 1100, 1100)
    copy.target.put_object(Bucket=copy.bucket, Key="1000 +", Body=b"y")
    copy.target.delete_object(Bucket=copy.bucket, Key="2198 +")
    copy.store.cairn("replication", "verify", copy.bucket, "-a", "main", code=1)
    copy.assert_equal(["1000 +", "2198 +"])


def test_names_that_cannot_be_copied_fail_alone(sites):
    copy = Copy(sites, "minio")
    copy.enable_versioning()
    key = base64.b64encode(content(unique("seed"), 24)).decode()
    old = copy.put("sse-c", SSECustomerAlgorithm="AES256", SSECustomerKey=key)["VersionId"]
    bad = ["x//y", "../up", "/good"]
    copy.put("good", b"good")
    copy.put("sse-c", b"plain")
    copy.start()
    copy.wait_for_status("good", "COMPLETED")
    for key in bad:
        copy.put(key)
    copy.store.user().swift.put_object(copy.bucket, "large", b"", headers={"X-Object-Manifest": f"{copy.bucket}/good"})
    for key in [*bad, "sse-c", "large"]:
        copy.wait_for_status(key, "FAILED")
    assert [copy.read(copy.target, key)[0] for key in ("good", "sse-c")] == [b"good", b"plain"]

    copy.source.delete_object(Bucket=copy.bucket, Key="sse-c", VersionId=old)
    [manifest] = copy.listed(copy.source, "VersionId", "large")
    copy.source.delete_object(Bucket=copy.bucket, Key="large", VersionId=manifest)
    for key in bad:
        copy.source.delete_object(Bucket=copy.bucket, Key=key)
    copy.assert_equal(["good", "sse-c"])
    assert copy.listed(copy.target, "Key") == ["good", "sse-c"]


@pytest.mark.parametrize("is_versioned", [False, True])
def test_an_object_that_the_target_does_not_list_is_a_difference(copy, is_versioned):
    """MinIO does not list `a/b` beside `a`, so an import would not bring it back."""
    if is_versioned:
        copy.enable_versioning()
    keys = ["a", "a-b", "a/b", "a/c/d", "e/f"]
    for key in keys:
        copy.put(key)
    copy.start()
    if copy.remote == "cairn":
        return copy.assert_equal(keys)
    copy.wait_for_status("e/f", "COMPLETED")

    def differs():
        assert not copy.store.json("replication", "status", copy.bucket, "-a", "main")["queued"]
        copy.store.cairn("replication", "verify", copy.bucket, "-a", "main", code=1)

    eventually(differs)
    for key in "a/b", "a/c/d":
        copy.wait_for_status(key, "FAILED")
        assert copy.target.get_object(Bucket=copy.bucket, Key=key)["Body"].read() == b"data"
    for key in "a", "a-b", "e/f":
        copy.wait_for_status(key, "COMPLETED")


def test_a_tenants_rule_to_a_forbidden_remote_is_not_kept(sites, tmp_path):
    store = sites[0]
    tenant = store.user("tenant:admin")
    bucket, credentials = tenant.bucket(), tmp_path / "credentials.toml"
    credentials.touch(0o600)
    credentials.write_text(f'address = "{store.ready["address"]}"\nuser = "{tenant.name}"\nkey = "{tenant.password}"\n')
    start = ("replication", "start", bucket, "--to", "minio/stolen", "--credentials", credentials)
    for options in (), ("--wait", "0s"):
        assert b"there is no remote minio for account tenant" in store.cairn(*start, *options, code=2)
    assert bucket not in store.cairn("cluster", "health").decode()


def test_objects_of_others_are_neither_deleted_nor_taken_from_another_copy(sites):
    copy, second = Copy(sites, "minio"), Copy(sites, "minio")
    copy.source.put_bucket_versioning(Bucket=copy.bucket, VersioningConfiguration=ENABLED)
    copy.put("index", b"first")
    copy.put("gone")
    copy.source.delete_object(Bucket=copy.bucket, Key="gone")
    copy.target.put_object(Bucket=copy.bucket, Key="gone", Body=b"precious")
    copy.start()
    copy.wait()
    copy.source.delete_object(Bucket=copy.bucket, Key="gone")

    second.put("index", b"second")
    second.start(copy.rule())
    second.wait_for_status("index", "FAILED")
    second.put("index", b"first", Tagging="of=second")
    second.wait_for_status("index", "FAILED")
    second.source.delete_object(Bucket=second.bucket, Key="index")
    second.wait()
    report = copy.run("verify")
    assert (report["equal"], report["versions"], report["extra"]) == (True, 1, 1)
    assert [copy.read(copy.target, key)[0] for key in ("index", "gone")] == [b"first", b"precious"]


def test_an_equal_object_of_another_copy_does_not_count_as_copied(sites):
    copy, second = Copy(sites, "minio"), Copy(sites, "minio")
    for source in copy, second:
        source.put("index", b"equal")
    copy.start()
    copy.wait()
    second.start(copy.rule())
    second.wait_for_status("index", "FAILED")


def test_a_comparison_finds_an_equal_object_of_another_copy(sites):
    copy, second = Copy(sites, "minio"), Copy(sites, "minio")
    for source in copy, second:
        source.put("index", b"equal")
    second.start(copy.rule())
    second.wait()
    copy.target.delete_object(Bucket=copy.bucket, Key="index")
    copy.start()
    copy.wait()
    copy.store.cairn("replication", "verify", second.bucket, "-a", "main", code=1)
    assert copy.run("verify")["equal"]


@pytest.mark.parametrize("is_queued", [False, True])
def test_a_source_whose_disks_were_rolled_back_pauses(sites, tmp_path, is_queued):
    copy, store = Copy(sites, "minio"), sites[0]

    def replace_while_stopped(source, destination):
        store.stop()
        shutil.rmtree(destination)
        shutil.copytree(source, destination)
        store.start()
        store.users["main:admin"] = store.user().with_new_key()

    copy.put("k", b"old")
    copy.start()
    copy.wait()
    if is_queued:
        # Another bucket's mark keeps the name in the queue.
        copy.target.put_object(Bucket=copy.bucket, Key="k", Metadata={"cairn-source": "other"})
        copy.put("k", b"queued")
        copy.wait_for_status("k", "FAILED")
    replace_while_stopped(store.data, tmp_path)
    copy.target.delete_object(Bucket=copy.bucket, Key="k")
    copy.put("k", b"newer")
    copy.wait()
    replace_while_stopped(tmp_path, store.data)
    store.cairn("replication", "verify", copy.bucket, "-a", "main", code=1)
    assert copy.run("status")["state"] == "paused"
    assert copy.read(copy.target, "k")[0] == b"newer"
    copy.run("resume", "--discard")
    copy.assert_equal(["k"])


def test_a_target_that_encrypts_with_kms_compares_equal(sites):
    copy = Copy(sites, "minio")
    default = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "test"}}
    copy.target.put_bucket_encryption(Bucket=copy.bucket, ServerSideEncryptionConfiguration={"Rules": [default]})
    copy.put("small")
    copy.put_parts("parts")
    copy.start()
    copy.wait()
    assert copy.listed(copy.target, "ETag") != copy.listed(copy.source, "ETag")
    assert copy.run("verify")["equal"]


def test_a_rule_needs_a_working_remote_and_the_right_to_read(sites):
    copy = Copy(sites, "minio")
    for remote, words in [("wrong", "check the key file"), ("untrusted", "not trusted"), ("other", "other")]:
        with raises_s3_error(400, "InvalidRequest") as response:
            copy.start(remote=remote)
        assert words in response["Error"]["Message"]
    for action, resource in [("s3:GetObject", f"arn:aws:s3:::{copy.bucket}/secret/*"),
                             ("s3:GetObjectTagging", "*"),
                             ("kms:Decrypt", "arn:aws:kms:*:*:key/payroll")]:
        statements = [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"},
                      {"Effect": "Deny", "Action": action, "Resource": resource}]
        limited = copy.store.user().with_new_key(policy=json.dumps({"Version": "2012-10-17", "Statement": statements}))
        with raises_s3_error(403):
            copy.start(caller=limited.s3)
    with raises_s3_error(404, "ReplicationConfigurationNotFoundError"):
        copy.source.get_bucket_replication(Bucket=copy.bucket)
    stranger = copy.store.user("other:admin")
    copy.bucket = stranger.bucket()
    copy.target.create_bucket(Bucket=copy.bucket)
    with raises_s3_error(400):
        copy.start(caller=stranger.s3)


def test_a_replica_tells_writers_of_both_apis_why_it_rejects_them(sites):
    store, bucket = sites[0], unique("replica")
    s3, swift, at = store.user().s3, store.user().swift, {"Bucket": bucket, "Key": "k"}
    s3.create_bucket(Bucket=bucket)
    s3.put_object(**at, Body=b"kept")
    store.cairn("replication", "accept", bucket, "-a", "main", "--user", "main:admin", "--discard")
    for write in [
        lambda: s3.put_object(**at, Body=bytes(MIB)), lambda: s3.delete_object_tagging(**at),
        lambda: s3.put_object_acl(**at, ACL="public-read"),
        lambda: s3.copy_object(Bucket=bucket, Key="c", CopySource=at),
        lambda: s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration=ENABLED),
    ]:
        with raises_s3_error(409, "InvalidBucketState") as response:
            write()
        assert "read-only replica" in response["Error"]["Message"]
    for write in [
        lambda: swift.put_object(bucket, "k", b""), lambda: swift.post_object(bucket, "k", {"X-Delete-After": "9"}),
        lambda: swift.copy_object(bucket, "k", f"/{bucket}/c"), lambda: swift.delete_object(bucket, "k"),
        lambda: swift.delete_container(bucket),
    ]:
        with pytest.raises(ClientException) as caught:
            write()
        assert caught.value.http_status == 409 and b"read-only replica" in caught.value.http_response_content
    assert store.user().read(bucket, "k") == b"kept"
