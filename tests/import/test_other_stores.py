"""Imports from and copies to real MinIO, Garage, SeaweedFS and Ceph. Results are compared with what was written."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
import swiftclient
from importing import Import, put_parts
from other_stores import Ceph, Garage, SeaweedFS

from support.data import content
from support.minio_server import PASSWORD, Minio
from support.store import MIB, Store

pytestmark = pytest.mark.long

ENABLED = {"Status": "Enabled"}

# Any page ends with a name that has %, + and /. In byte order the last folder comes first, and folder by folder last.
NAMES = ([f"v1/hour=10%3A00/a+b %2B/{number:04}%25+" for number in range(1020)]
         + [f"v1.1/100%/{number:02}+%2F" for number in range(30)] + ["v1.pdf", "v1-old/%", "\u00e4/+"])


@pytest.fixture(scope="module", params=[
    pytest.param("minio", marks=pytest.mark.needs("minio", "mc")),
    pytest.param("garage", marks=pytest.mark.needs("garage")),
    pytest.param("seaweedfs", marks=pytest.mark.needs("seaweedfs")),
    pytest.param("ceph", marks=pytest.mark.needs("ceph"))])
def other(request, tmp_path_factory):
    kind = {"minio": Minio, "garage": Garage, "seaweedfs": SeaweedFS, "ceph": Ceph}[request.param]
    with kind(tmp_path_factory.mktemp(request.param)) as server:
        if kind is Minio:
            server.key, server.secret, server.has_versions = "root", PASSWORD, True
        yield server


def key_text(other):
    return f'key_id = "{other.key}"\nkey = "{other.secret}"\n'


def each(work, items):
    with ThreadPoolExecutor(8) as pool:
        return list(pool.map(work, items))


def fill(s3, bucket):
    """Returns the data and the version id of each name."""
    def put(name):
        reply = s3.put_object(Bucket=bucket, Key=name, Body=name.encode())
        # Garage returns an id although it has no versioning.
        return name.encode(), reply["VersionId"] if bucket == "versioned" else None

    written = dict(zip(NAMES, each(put, NAMES), strict=True))
    parts = {1: content(1, 5 * MIB), 2: b"end"}
    put_parts(s3, bucket, "parts+%", parts)
    return written | {"parts+%": (b"".join(parts.values()), None)}


def wrong_names(s3, bucket, written):
    def is_right(name):
        data, version = written[name]
        got = s3.get_object(Bucket=bucket, Key=name)
        return got["Body"].read() == data and version in (None, got.get("VersionId"))

    return [name for name, right in zip(written, each(is_right, written), strict=True) if not right]


@pytest.mark.parametrize("bucket", ["plain", "versioned"])
def test_every_object_is_imported(other, store, bucket):
    if bucket == "versioned" and not other.has_versions:
        pytest.skip("this store has no versioning")
    old, new = other.s3(), store.user().s3
    old.create_bucket(Bucket=bucket)
    history = []
    if bucket == "versioned":
        old.put_bucket_versioning(Bucket=bucket, VersioningConfiguration=ENABLED)
        for body in b"1", b"2", None, b"3":
            which = {"Bucket": bucket, "Key": "history%+"}
            reply = old.put_object(**which, Body=body) if body else old.delete_object(**which)
            history.append((reply["VersionId"], body))
    written = fill(old, bucket)
    run = Import(store, other.url, secret=key_text(other))
    if isinstance(other, SeaweedFS) and bucket == "versioned":
        # After the end of a page, its listing of versions skips the folders that come earlier in byte order.
        [difference] = run.finish("--bucket", bucket, code=1)[bucket]["differences"]
        assert "omits 32 current objects" in difference["reason"]
        report = run.finish("--bucket", bucket, "--accept", difference["id"])[bucket]
    else:
        report = run.finish("--bucket", bucket, "--read-data")[bucket]
    assert report["versions"] == len(written) + len(history)
    assert wrong_names(new, bucket, written) == []
    for version, body in reversed(history):
        if body:
            assert store.user().read(bucket, "history%+") == body
        else:
            assert store.user().send("GET", f"/{bucket}/history%25%2B").status == 404
        new.delete_object(Bucket=bucket, Key="history%+", VersionId=version)
    assert run.finish("--bucket", bucket)[bucket]["differences"] == []


def test_every_object_is_copied(other, tmp_path):
    file = tmp_path / "key.toml"
    file.touch(0o600)
    file.write_text(key_text(other))
    settings = (f"[[s3.remote]]\nname = 'far'\nurl = '{other.url}'\nkey_file = '{file}'\n"
                "accounts = ['main']\nmode = 'copy'\n")
    other.s3().create_bucket(Bucket="copied")
    with Store(settings=settings) as store:
        store.user().s3.create_bucket(Bucket="copied")
        written = fill(store.user().s3, "copied")
        store.cairn("replication", "start", "copied", "-a", "main", "--to", "far/copied")
        store.cairn("replication", "status", "copied", "-a", "main", "--wait", "2m")
        assert wrong_names(other.s3(), "copied", written) == []
        assert store.json("replication", "verify", "copied", "-a", "main")["equal"]


def test_a_static_large_object_of_ceph_arrives_with_its_contents(other, store):
    if not isinstance(other, Ceph):
        pytest.skip("only Ceph has a Swift API")
    old = swiftclient.Connection(f"{other.url}/auth/v1.0", "root:swift", other.secret, retries=0)
    old.put_container("large")
    segments = [content(number, MIB + number) for number in range(2)]
    manifest = [{"path": f"/large/s/{number}", "etag": old.put_object("large", f"s/{number}", data),
                 "size_bytes": len(data)} for number, data in enumerate(segments)]
    old.put_object("large", "whole", json.dumps(manifest), query_string="multipart-manifest=put")
    assert Import(store, old.url, "--token-file", old.token).finish("--bucket", "large")["large"]["state"] == "equal"
    assert store.user().swift.get_object("large", "whole")[1] == b"".join(segments)
