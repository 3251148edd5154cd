"""An upload of unknown size stops at its quota, without reading the rest of its source."""

import contextlib
import select
import socket
import subprocess
from urllib.parse import urlsplit

import pytest

from support.data import unique
from support.store import MIB
from support.waiting import TIMEOUT_SECONDS

# Far more than the buffers of a pipe or a socket, and less than a metachunk.
SOURCE_MIB = 96
QUOTAS = {"bucket": "bucket set {bucket} -a {account} --quota {limit}",
          "property": "bucket set {bucket} -a {account} --property quota-bytes={limit}",
          "account": "account set {account} --quota {limit}"}


@pytest.fixture(params=QUOTAS)
def limited(request, store):
    """A user, and a bucket that has room for 4 MiB."""
    user = store.user(unique("limited") + ":admin")
    bucket = user.bucket()
    store.cairn(*QUOTAS[request.param].format(bucket=bucket, account=user.account, limit=4 * MIB).split())
    return user, bucket


def pipe(user, bucket, mebibytes):
    """Returns how many MiB `cairn object put` has taken, and its errors."""
    environment = user.store.environment | {"CAIRN_ADDRESS": user.store.ready["address"],
                                            "CAIRN_ACCESS_KEY": user.access_key, "CAIRN_SECRET_KEY": user.secret_key}
    command = [user.store.binary, "object", "put", f"s3://{bucket}/piped", "-"]
    taken = 0
    with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as put:
        with contextlib.suppress(BrokenPipeError):
            while taken < mebibytes:
                put.stdin.write(bytes(MIB))
                taken += 1
        return taken, put.communicate(timeout=TIMEOUT_SECONDS)[1]


def test_a_pipe_fills_its_quota_and_stops_there(limited):
    user, bucket = limited
    for _ in "new", "replaced":
        pipe(user, bucket, 4)
        assert user.read(bucket, "piped") == bytes(4 * MIB)
    taken, errors = pipe(user, bucket, SOURCE_MIB)
    assert b"quota" in errors and taken < SOURCE_MIB
    assert user.read(bucket, "piped") == bytes(4 * MIB)


def test_a_chunked_upload_through_swift_is_refused_before_its_end(limited):
    user, bucket = limited
    storage, token = user.swift.get_auth()
    url = urlsplit(storage)
    with socket.create_connection((url.hostname, url.port), TIMEOUT_SECONDS) as connection:
        connection.sendall(f"PUT {url.path}/{bucket}/chunked HTTP/1.1\r\nHost: {url.netloc}\r\n"
                           f"X-Auth-Token: {token}\r\nTransfer-Encoding: chunked\r\n\r\n".encode())
        with contextlib.suppress(ConnectionError):
            for _ in range(SOURCE_MIB):
                if select.select([connection], [], [], 0)[0]:
                    break
                connection.sendall(b"%x\r\n%b\r\n" % (MIB, bytes(MIB)))
        assert connection.recv(12) == b"HTTP/1.1 413"
    assert user.keys(bucket) == []
