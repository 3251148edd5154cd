"""Copies to stores that lack a feature or lose data. A proxy gives a real MinIO those habits."""

import contextlib
import http.client
import http.server
import os
import shutil
import threading

import pytest

from support.data import unique
from support.minio_server import PASSWORD, Minio
from support.store import MIB, Store
from support.waiting import eventually

pytestmark = [pytest.mark.long, pytest.mark.needs("minio", "mc")]


class Proxy(http.server.BaseHTTPRequestHandler):
    """The bucket's name selects the habit."""

    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def refuse(self, status, code):
        self.answer(status, [], f"<Error><Code>{code}</Code></Error>".encode())

    def answer(self, status, headers, body):
        self.send_response_only(status)
        for name, value in headers:
            self.send_header(name, value)
        if not any(name.lower() == "content-length" for name, _ in headers):
            self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)

    def forward(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        habit, dropped = self.path[1:].partition("-")[0], {"transfer-encoding"}
        if habit == "r2" and ("x-amz-tagging" in self.headers or "?tagging" in self.path):
            return self.refuse(501, "NotImplemented")
        if habit == "r2" and self.command == "POST" and "uploadId" in self.path:
            return self.refuse(400, "InvalidPart")
        if habit == "unlistable" and "list-type" in self.path and "max-keys=1&" not in self.path + "&":
            return self.refuse(400, "InvalidRequest")
        if habit == "garage":
            dropped.add("x-amz-server-side-encryption")
        connection = http.client.HTTPConnection(self.server.minio)
        connection.request(self.command, self.path, body, dict(self.headers))
        response = connection.getresponse()
        data = response.read()
        if self.command == "GET" and self.path in self.server.rotten:
            data = bytes(len(data))
        if self.command == "PUT":
            self.server.rotten.discard(self.path)
        self.answer(response.status, [pair for pair in response.getheaders() if pair[0].lower() not in dropped], data)
        connection.close()

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward


@contextlib.contextmanager
def with_remotes(directory, **remotes):
    """`remotes` has the further settings of each remote."""
    with Minio(directory) as minio, http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        proxy.minio, proxy.rotten = minio.address, set()
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        file = directory / "key.toml"
        file.touch(0o600)
        file.write_text(f"key_id = 'root'\nkey = '{PASSWORD}'\n")
        settings = "".join(f"[[s3.remote]]\nname = '{name}'\nurl = 'http://127.0.0.1:{proxy.server_port}'\n"
                           f"key_file = '{file}'\naccounts = ['main']\nmode = 'copy'\n{more}\n"
                           for name, more in remotes.items())
        with Store(settings=settings) as store:
            yield store, minio.s3(), proxy
        proxy.shutdown()


@pytest.fixture(scope="module")
def sites(tmp_path_factory):
    with with_remotes(tmp_path_factory.mktemp("targets"), strict="") as sites:
        yield sites


@pytest.fixture(scope="module")
def lenient_sites(tmp_path_factory):
    with with_remotes(tmp_path_factory.mktemp("targets"), lenient="tags = false\nencrypt = false") as sites:
        yield sites


class Copy:
    def __init__(self, sites, habit, remote="strict"):
        self.store, self.target, self.proxy = sites
        self.bucket = unique(habit)
        self.source.create_bucket(Bucket=self.bucket)
        self.target.create_bucket(Bucket=self.bucket)
        self.run("start", "--to", remote, "--wait", "0s")

    @property
    def source(self):
        return self.store.user().client()

    def run(self, action, *options, code=0):
        return self.store.cairn("replication", action, self.bucket, "-a", "main", *options, code=code)

    def put(self, name, data=b"data", **more):
        self.source.put_object(Bucket=self.bucket, Key=name, Body=data, **more)

    def wait_for(self, names, text=b""):
        def check():
            listed = self.target.list_objects_v2(Bucket=self.bucket).get("Contents", [])
            assert [one["Key"] for one in listed] == names
            assert text in self.run("status", "--names")

        eventually(check, 90)


def test_tagged_objects_and_uneven_parts_reach_a_store_that_refuses_them(sites):
    strict = Copy(sites, "r2")
    strict.put("tagged", Tagging="team=web")
    upload = {"Bucket": strict.bucket, "Key": "uneven"}
    upload["UploadId"] = strict.source.create_multipart_upload(**upload)["UploadId"]
    parts = [{"PartNumber": n, "ETag": strict.source.upload_part(**upload, PartNumber=n, Body=bytes(size))["ETag"]}
             for n, size in enumerate((5 * MIB, 6 * MIB, 100), 1)]
    strict.source.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    strict.wait_for(["tagged", "uneven"], b"tags = false")


def test_a_remote_without_tags_is_equal_without_them(lenient_sites):
    lenient = Copy(lenient_sites, "r2", "lenient")
    lenient.put("tagged", Tagging="team=web")
    assert lenient.run("verify", "--read-data").startswith(b"EQUAL")


def test_an_encrypted_object_stays_at_no_target_that_ignores_encryption(sites):
    strict = Copy(sites, "garage")
    strict.put("plain")
    strict.put("secret", ServerSideEncryption="AES256")
    strict.wait_for(["plain"], b"encrypt = false")
    strict.run("verify", code=1)


def test_a_remote_without_encryption_gets_encrypted_objects(lenient_sites):
    lenient = Copy(lenient_sites, "garage", "lenient")
    lenient.put("plain")
    lenient.put("secret", ServerSideEncryption="AES256")
    lenient.wait_for(["plain", "secret"])


def test_changes_are_sent_while_the_comparison_fails(sites):
    copy = Copy(sites, "unlistable")
    names = [f"new/{number:03}" for number in range(150)]
    for name in names:
        copy.put(name)
    copy.wait_for(names)
    assert b"the comparison failed" in copy.run("verify", code=1)


def test_reading_the_data_finds_and_repairs_other_bytes_and_tags(sites):
    copy = Copy(sites, "plain")
    for name in ("rotten", "tagged", "whole"):
        copy.put(name)
    assert b"Not compared: the data, metadata and tags" in copy.run("verify")
    copy.proxy.rotten.add(f"/{copy.bucket}/rotten")
    copy.target.put_object_tagging(Bucket=copy.bucket, Key="tagged", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    copy.run("verify")
    copy.run("verify", "--read-data", code=1)
    assert not copy.proxy.rotten
    assert copy.run("verify", "--read-data").startswith(b"EQUAL")
    assert copy.target.get_object_tagging(Bucket=copy.bucket, Key="tagged")["TagSet"] == []


def test_a_deletion_from_an_old_disk_image_pauses_the_copy(sites):
    copy = Copy(sites, "plain")
    store, image = copy.store, f"{copy.store.directory}/image"
    copy.put("report", b"old")
    copy.run("status", "--wait", "60s")
    key_file = next(line for line in open(f"{store.directory}/cairn.toml") if "key_file" in line).split("'")[1]
    os.rename(key_file, key_file + ".away")
    store.stop()
    store.start()
    copy.source.delete_object(Bucket=copy.bucket, Key="report")
    store.stop()
    shutil.copytree(store.data, image)
    store.start()
    copy.put("report", b"newer")
    os.rename(key_file + ".away", key_file)
    copy.run("resume")
    copy.run("status", "--wait", "60s")
    store.stop()
    shutil.rmtree(store.data)
    os.rename(image, store.data)
    store.start()

    def check():
        assert b"paused" in copy.run("status")

    eventually(check, 90)
    assert copy.target.get_object(Bucket=copy.bucket, Key="report")["Body"].read() == b"newer"
