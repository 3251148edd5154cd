"""boto3, MinIO's client and obstore with their default settings."""

import io
import pathlib
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import boto3
import obstore
import pytest
import requests
from minio import Minio
from minio.commonconfig import ComposeSource, CopySource
from minio.deleteobjects import DeleteObject
from minio.versioningconfig import VersioningConfig
from obstore.exceptions import AlreadyExistsError, PreconditionError
from obstore.store import S3Store

from support.data import content, unique
from support.programs import ODD_NAME, is_multipart
from support.store import MIB, over_both

pytestmark = over_both


@pytest.fixture
def resource(store, main):
    return boto3.resource("s3", endpoint_url=store.url, verify=store.certificate, aws_access_key_id=main.access_key,
                          aws_secret_access_key=main.secret_key)


def test_boto3_transfers(resource):
    bucket, data, back = resource.create_bucket(Bucket=unique("boto3")), content(1, 9 * MIB), io.BytesIO()
    bucket.Versioning().enable()
    bucket.upload_fileobj(io.BytesIO(data), ODD_NAME, {"Metadata": {"color": "red"}})
    assert bucket.Object(ODD_NAME).metadata == {"color": "red"}
    assert bucket.Object(ODD_NAME).get()["Body"].read() == data
    bucket.copy({"Bucket": bucket.name, "Key": ODD_NAME}, "copy")
    bucket.download_fileobj("copy", back)
    assert back.getvalue() == data
    assert [(one.key, one.e_tag[-3:]) for one in bucket.objects.page_size(1)] == [("copy", '-2"'), (ODD_NAME, '-2"')]
    bucket.objects.delete()
    assert len(list(bucket.object_versions.page_size(3))) == 4
    bucket.object_versions.delete()
    bucket.delete()


def test_boto3_presigned_urls_and_forms(store, resource, bucket):
    client, names = resource.meta.client, {"Bucket": bucket, "Key": ODD_NAME}
    assert store.fetch("PUT", client.generate_presigned_url("put_object", names), b"linked").status == 200
    link = client.generate_presigned_url("get_object", names)
    assert store.fetch("GET", link).body == b"linked"
    form = client.generate_presigned_post(**names)
    posted = requests.post(form["url"], form["fields"], files={"file": b"posted"}, verify=store.certificate)
    assert posted.status_code == 204, posted.text
    assert store.fetch("GET", link).body == b"posted"


def test_minio(store, main, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", store.certificate or "")
    client = Minio(f"127.0.0.1:{store.port}", main.access_key, main.secret_key, secure=bool(store.certificate))
    bucket, data = unique("minio"), content(2, 6 * MIB)
    client.make_bucket(bucket)
    assert bucket in [one.name for one in client.list_buckets()]
    client.set_bucket_versioning(bucket, VersioningConfig("Enabled"))
    assert client.put_object(bucket, "large", io.BytesIO(data), len(data)).etag.endswith("-2")
    client.put_object(bucket, ODD_NAME, io.BytesIO(b"odd"), 3, metadata={"color": "red"})
    client.copy_object(bucket, "copy", CopySource(bucket, ODD_NAME))
    assert client.stat_object(bucket, "copy").metadata["x-amz-meta-color"] == "red"
    client.compose_object(bucket, "large", [ComposeSource(bucket, "large"), ComposeSource(bucket, ODD_NAME)])
    assert client.get_object(bucket, "large", offset=4 * MIB).data == data[4 * MIB:] + b"odd"
    assert store.fetch("GET", client.presigned_get_object(bucket, ODD_NAME)).body == b"odd"
    versions = list(client.list_objects(bucket, recursive=True, include_version=True))
    assert [one.object_name for one in versions] == ["copy", "large", "large", ODD_NAME]
    assert not list(client.remove_objects(bucket, [DeleteObject(one.object_name, one.version_id) for one in versions]))
    client.remove_bucket(bucket)
    assert not client.bucket_exists(bucket)


@pytest.fixture
def objects(store, main, bucket):
    """obstore wraps the crate object_store, which Delta Lake and Polars use too."""
    options = {"allow_http": True}
    if store.certificate:
        options = {"root_certificate": pathlib.Path(store.certificate).read_bytes()}
    return S3Store(bucket, endpoint=store.url, access_key_id=main.access_key, secret_access_key=main.secret_key,
                   client_options=options)


def test_obstore(store, main, bucket, objects):
    data = content(3, 6 * MIB)
    objects.put("table/large", data)
    assert is_multipart(main, bucket, "table/large")
    assert objects.get_range("table/large", start=5 * MIB - 2, length=4).to_bytes() == data[5 * MIB - 2:][:4]
    assert [one["e_tag"] for one in objects.list().collect()] == [objects.head("table/large")["e_tag"]]
    objects.rename("table/large", "moved/a b+c")
    assert objects.list_with_delimiter()["common_prefixes"] == ["moved"]
    assert store.fetch("GET", obstore.sign(objects, "GET", "moved/a b+c", timedelta(hours=1))).body == data
    objects.delete(["moved/a b+c", "missing"])
    assert main.keys(bucket) == []


def test_obstore_commits_have_one_winner(objects):
    def race(round, mode, loss):
        def commit(data):
            try:
                return data, objects.put("log/0.json", data, mode=mode)
            except loss:
                return None

        with ThreadPoolExecutor(8) as pool:
            [(data, result)] = filter(None, pool.map(commit, [bytes([round, writer]) for writer in range(8)]))
        assert objects.get("log/0.json").bytes().to_bytes() == data
        return result

    created = race(1, "create", AlreadyExistsError)
    race(2, {"e_tag": created["e_tag"]}, PreconditionError)
