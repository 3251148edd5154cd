"""The console over plain HTTP: permissions, CSRF protection and transfers. The tests in browser/ use Chromium."""

import io
import os
import re
import tarfile

import boto3
import pytest
import requests

from support.build import binary
from support.console import PART, SAME_ORIGIN, ConsoleSession
from support.data import unique
from support.temporary import TemporaryServer


@pytest.fixture(scope="module")
def server():
    with TemporaryServer(binary()) as daemon:
        for user, role in (("a:admin", "admin"), ("a:writer", "writer"), ("a:reader", "reader"), ("b:admin", "admin")):
            daemon.cairn("user", "create", "--create-account", user, "--role", role, "--key", "a key")
        yield daemon
    assert not daemon.faults()


@pytest.fixture
def container(server):
    name = unique("console")
    server.cairn("object", "put", "--create-bucket", "-a", "a", name, "o", "-", input=b"0123456789")
    return name


READS = ["files", "folder", "object?name=o", "download?name=o", "settings"]
WRITES = ["files", "upload-begin?name=n&size=1", "upload-whole?name=n&size=0", "delete?chosen=oo&sure",
          "delete?whole&sure", "settings?do=quota&quota=1", "object?name=o&version=1&do=tags",
          "object?name=o&version=1&do=remove", "object?name=o&version=1&do=current", "restore?chosen=oo&sure",
          "rename?chosen=oo&to_name=n&sure", "move?chosen=oo&to_prefix=d&sure", "copy?chosen=oo&to_name=n&sure"]
ADMIN_WRITES = ["settings?do=public", "settings?do=expire&days=1", "settings?do=policy"]
CLUSTER_READS = ["health", "volumes", "volume?volume=1", "rebuild?volume=1", "work", "cluster", "user?user=operator"]
CLUSTER_WRITES = ["volume?volume=1&do=lock", "rebalance", "host?host=h&do=pause", "work?worker=scrub&do=run",
          "policy?name=EC42", "user?user=operator&do=key", "user?user=new&role=operator&do=create",
          "key?user=operator&do=create"]


@pytest.mark.parametrize("user, gets, posts", [
    ("b:admin", READS + CLUSTER_READS, WRITES + ADMIN_WRITES + CLUSTER_WRITES + ["tar?chosen=f", "share?name=o&host=http://h&seconds=9"]),
    ("a:reader", CLUSTER_READS, WRITES + ADMIN_WRITES + CLUSTER_WRITES),
    ("a:writer", CLUSTER_READS, ADMIN_WRITES + CLUSTER_WRITES),
    ("a:admin", CLUSTER_READS, CLUSTER_WRITES),
])
def test_a_user_has_the_rights_of_the_command_line(server, container, user, gets, posts):
    visitor = ConsoleSession(server, user, container)
    statuses = {page: visitor.get(page).status_code for page in gets}
    statuses |= {f"POST {page}": visitor.post(page).status_code for page in posts}
    assert statuses == dict.fromkeys(statuses, 403)
    assert server.cairn("object", "get", "-a", "a", container, "o", "-") == b"0123456789"


def test_an_operator_opens_every_page_and_a_stranger_none(server, container):
    operator = ConsoleSession(server, None, container)
    for page in READS + CLUSTER_READS + ["access", "share?name=o"]:
        assert operator.get(page).status_code == 200, page
        stranger = requests.get(f"{operator.url}/{page}", allow_redirects=False, timeout=120)
        assert stranger.headers["location"].partition("?then=")[0] == "login"
        assert "default-src" in stranger.headers["content-security-policy"]
    assert operator.post("files", headers={"Sec-Fetch-Site": "same-site"}).status_code == 403


def test_a_swift_token_is_not_a_valid_session_cookie(server):
    login = {"X-Auth-User": "a:admin", "X-Auth-Key": "a key"}
    token = requests.get(server.ready["swift"] + "/auth/v1.0", headers=login, timeout=120).headers["X-Auth-Token"]
    cookies = {"cairn-1": re.search("[0-9a-f]{64,}", token)[0]}
    assert requests.get(server.ready["console"] + "/files", cookies=cookies, timeout=120).url.endswith("/login")


def test_a_download_resumes_only_the_same_version(server, container):
    reader = ConsoleSession(server, "a:reader", container)
    rest = {"Range": "bytes=7-", "If-Range": reader.get("download?name=o").headers["etag"]}
    part = reader.get("download?name=o", headers=rest)
    assert (part.status_code, part.content, part.headers["content-range"]) == (206, b"789", "bytes 7-9/10")
    server.cairn("object", "put", "-a", "a", container, "o", "-", input=b"other bytes")
    assert reader.get("download?name=o", headers=rest).content == b"other bytes"
    assert reader.get("download?name=o", headers={"Range": "bytes=99-"}).status_code == 416


def test_a_tar_download_is_complete_or_aborted(server, container):
    server.cairn("object", "put", "-a", "a", container, "../up", "-", input=bytes(600_000))
    reader = ConsoleSession(server, "a:reader", container)
    with tarfile.open(fileobj=io.BytesIO(reader.post("tar?chosen=f").content)) as tar:
        assert [(it.name, it.size) for it in tar] == [("%../up", 600_000), ("o", 10)]
    with pytest.raises(requests.RequestException):
        reader.post("tar?chosen=f&chosen=omissing")


def test_parts_are_encrypted_resumed_and_read_by_s3(server, container):
    key = server.json("key", "create", "a:admin")
    s3 = boto3.client("s3", endpoint_url=server.ready["s3"], region_name="us-east-1",
                      aws_access_key_id=key["access_key"], aws_secret_access_key=key["secret_key"])
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    s3.put_bucket_encryption(Bucket=container, ServerSideEncryptionConfiguration={"Rules": [rule]})
    writer, content = ConsoleSession(server, "a:writer", container), os.urandom(PART + 5)
    file = {"name": "large", "size": len(content), "modified": 7}
    upload = {"name": "large", "upload": writer.upload("begin", **file)["upload"]}
    assert "error" in writer.upload("part", b"1234", part=2, **upload)
    assert writer.upload("part", content[PART:], part=2, **upload) == {}
    assert "missing" in writer.upload("complete", **upload)["error"]
    assert writer.upload("begin", **file)["stored"] == [2]
    assert writer.upload("begin", **file | {"modified": 8})["stored"] == []
    assert writer.upload("part", content[:PART], part=1, **upload) == {}
    assert writer.upload("complete", **upload) == writer.upload("complete", **upload) == {}
    assert writer.upload("begin", **file) == {"exists": True}
    for name, outcome in (("small", {}), ("o", {"exists": True})):
        assert writer.upload("whole", b"abc", name=name, size=3) == outcome
    assert s3.head_object(Bucket=container, Key="small")["ServerSideEncryption"] == "AES256"
    for user in ("a:reader", "b:admin"):
        assert ConsoleSession(server, user, container).post("upload-whole?name=n&size=0").status_code == 403
    got = s3.get_object(Bucket=container, Key="large", Range=f"bytes={PART - 5}-")
    assert (got["ServerSideEncryption"], got["Metadata"], got["Body"].read()) == ("AES256", {}, content[-10:])
    assert writer.get("download?name=large", headers={"Range": "bytes=-10"}).content == content[-10:]


def test_a_stale_login_link_and_a_planted_session_are_rejected(server, container):
    server.cairn("user", "create", "a:late", "--role", "reader")
    link = server.json("console", "--user", "a:late")["link"]
    server.cairn("user", "set", "a:late", "--role", "admin")
    response = requests.post(server.ready["console"] + "/enter", {"link": link}, headers=SAME_ORIGIN, timeout=120)
    assert "older than the user" in response.text and not response.cookies
    victim, planted = ConsoleSession(server, "a:admin", container), ConsoleSession(server, "b:admin", container)
    victim.cookies.set("cairn-planted", planted.cookies.values()[0])
    assert "two sessions" in victim.get("files").text


def test_a_container_with_an_open_upload_is_not_empty(server, container):
    admin = ConsoleSession(server, "a:admin", container)
    assert admin.post("delete?chosen=oo&sure").status_code == 303
    upload = admin.upload("begin", name="large", size=PART + 1, modified=1)["upload"]
    assert admin.upload("part", b"x", name="large", upload=upload, part=2) == {}
    assert "incomplete uploads of 1 B" in admin.post("delete?whole").text
    assert admin.post("delete?whole&sure").status_code == 400
    assert admin.post("delete?whole&sure", {"typed": container}).status_code == 303


def test_a_shortcut_replaces_no_policy(server, container):
    admin = ConsoleSession(server, "a:admin", container)
    assert [admin.post("settings?do=public&sure").status_code for _ in range(2)] == [303, 409]


def test_a_reader_sees_chunks_and_a_reseller_no_backups(server, container):
    server.cairn("object", "put", "-a", "a", container, "large", "-", input=bytes(200_000))
    reader = ConsoleSession(server, "a:reader", container)
    assert "survives the loss of any 2 volumes" in reader.get("object?name=large").text
    server.cairn("user", "create", "seller", "--role", "reseller", "--key", "a key")
    reseller = ConsoleSession(server, "seller", container)
    assert reseller.get("folder").status_code == 200
    assert reseller.get("folder", params={"account": ".cairn", "container": "backups"}).status_code == 403


def test_a_failed_delete_of_a_locked_bucket_restores_no_deleted_object(server):
    server.cairn("container", "create", "-a", "a", "deeds", "--lock", "--retention-mode", "governance",
                 "--retention-days", "1")
    server.cairn("object", "put", "-a", "a", "deeds", "o", "-", input=b"kept")
    writer = ConsoleSession(server, "a:writer", "deeds")
    assert writer.post("delete?chosen=oo&sure").status_code == 303
    assert "Still there: 1 object" in writer.post("delete?whole&sure&typed=deeds").text
    assert writer.get("download?name=o").status_code == 404


def test_deleting_a_bucket_deletes_its_versions_and_markers(server):
    server.cairn("container", "create", "-a", "a", "drafts", "--versioning", "unlimited")
    writer = ConsoleSession(server, "a:writer", "drafts")
    for name in "aab":
        assert writer.upload("whole", b"x", name=name, size=1, taken="replace") == {}
    assert writer.post("delete?chosen=oa&sure").status_code == 303
    assert writer.post("delete?whole&sure&typed=drafts").status_code == 303
    assert writer.get("folder").status_code == 404
