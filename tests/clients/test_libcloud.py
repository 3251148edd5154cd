"""The storage examples of Apache Libcloud's documentation, with its driver for S3."""

import io
import json
import subprocess
import sys
import tarfile

import libcloud.security
import pytest
from libcloud.storage.providers import get_driver
from libcloud.storage.types import ContainerDoesNotExistError, ContainerIsNotEmptyError, Provider

from support.build import TREE
from support.data import content, unique
from support.programs import program, write_tree
from support.store import over_both

pytestmark = over_both


def settings(user):
    return {"key": user.access_key, "secret": user.secret_key, "host": "127.0.0.1", "port": user.store.port,
            "secure": bool(user.store.certificate)}


@pytest.fixture
def driver(store, main, monkeypatch):
    monkeypatch.setattr(libcloud.security, "CA_CERTS_PATH", store.certificate)
    return get_driver(Provider.S3)(**settings(main))


def test_metadata_of_an_upload(driver, bucket):
    container, data = driver.get_container(bucket), content(1, 200_000)
    metadata = {"owner": "myuser", "created": "2014-02-2"}
    driver.upload_object_via_stream(io.BytesIO(data), container, "backup.tar.gz", extra={"meta_data": metadata})
    stored = container.get_object("backup.tar.gz")
    assert stored.meta_data == metadata and b"".join(stored.as_stream()) == data


def test_parts_of_an_object(driver, bucket, tmp_path):
    (tmp_path / "digits").write_bytes(b"0123456789")
    container = driver.get_container(bucket)
    container.upload_object(str(tmp_path / "digits"), "digits")
    [stored] = container.list_objects()
    for start, end in [(0, 1), (0, 2), (5, 6), (5, 10)]:
        assert next(driver.download_object_range_as_stream(stored, start, end)) == b"0123456789"[start:end]


def test_a_backup_from_a_pipe(driver, tmp_path):
    name, files = unique("backups"), write_tree(tmp_path, 6)
    with pytest.raises(ContainerDoesNotExistError):
        driver.get_container(name)
    container = driver.create_container(name)
    with subprocess.Popen(["tar", "czpf", "-", "-C", tmp_path, "."], stdout=subprocess.PIPE) as pipe:
        stored = container.upload_object_via_stream(pipe.stdout, "backup.tar.gz")
    with tarfile.open(fileobj=io.BytesIO(b"".join(stored.as_stream()))) as tar:
        assert {one.name[2:]: tar.extractfile(one).read() for one in tar if one.isfile()} == files
    with pytest.raises(ContainerIsNotEmptyError):
        container.delete()
    assert stored.delete() and container.delete()


def test_concurrent_downloads_with_gevent(store, tmp_path):
    user = store.user("libcloud:admin")
    python = program(user, tmp_path, sys.executable, PYTHONPATH=str(TREE / "tests"))
    assert python("-m", "support.gevent_downloads", "s3", json.dumps(settings(user)), ".") == "60 downloaded\n"


def test_a_static_website(store, driver, s3, bucket):
    container = driver.get_container(bucket)
    for name, page in {"index.html": b"<p>Hello</p>", "error.html": b"<p>404</p>"}.items():
        driver.upload_object_via_stream(io.BytesIO(page), container, name, extra={"acl": "public-read"})
    # Only the driver for Cloud Files has a method for this.
    s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"},
                                                               "ErrorDocument": {"Key": "error.html"}})
    index = store.website(bucket)
    assert (index.body, index.headers["content-type"]) == (b"<p>Hello</p>", "text/html")
    assert store.website(bucket, "/missing").body == b"<p>404</p>"
