"""A standalone gateway streams bodies, and never buffers a whole one."""

import contextlib
import hashlib
import os
import pathlib
import re
import resource
import subprocess

from support.daemon import log_errors
from support.data import content, md5, noise
from support.signer import Request, Response, sha256
from support.store import MIB, serving
from support.temporary import TemporaryServer
from support.waiting import TimedOut, eventually

LIMIT_MIB = 256

# The chunks of an object with the default policy, EC42.
CHUNKS = 6


class Gateway(TemporaryServer):
    """A `cairn gateway` of a store."""

    def __init__(self, store):
        super().__init__(store.binary, ["--admin-listen", "127.0.0.1:0"])
        self.command = ["gateway", "--meta", store.ready["address"], "--secret", f"{store.data}/secret"]
        # Stacks count as memory, so their number must not depend on the machine.
        self.environment["TOKIO_WORKER_THREADS"] = "2"

    def put(self, user, target, headers):
        return Request(self.ready["s3"], None, "PUT", target, headers=headers).sign(user.access_key, user.secret_key)

    def peak_mib(self):
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) // 1024


@contextlib.contextmanager
def bounded_gateway(store):
    with Gateway(store) as gateway:
        yield gateway
        print(f"the gateway's memory: {gateway.peak_mib()} MiB at most")
        assert gateway.peak_mib() < LIMIT_MIB
    assert not gateway.faults()


def run_on_new_store(scenario):
    """Runs a scenario with a store and a gateway of its own.

    The scenarios fill up to a gigabyte of new pages, for which a virtual machine may stall for seconds. Uploads then
    fail as they must with hung disks, so a failure counts as a timeout if the volumes were marked down.
    """
    with serving() as store, bounded_gateway(store) as gateway:
        try:
            main = store.user("main:admin")
            scenario(store, gateway, main, main.bucket())
        except (AssertionError, OSError) as failure:
            if "is marked down" in store.log():
                raise TimedOut(f"the volumes have stalled: {failure}") from failure
            raise


def chunk_files(store):
    """Lists the chunk files, including those that are still being written."""
    folders = [f"{volume}/{name}" for volume in store.ready["volumes"] for name in ("chunks", "tmp")]
    return [f"{path}/{name}" for folder in folders for path, _, files in os.walk(folder) for name in files]


def test_aborting_half_of_64_uploads_leaves_no_chunks_of_them():
    run_on_new_store(abort_half_of_64_uploads)


def abort_half_of_64_uploads(store, gateway, main, bucket):
    # Together they are more than the limit. The volumes must grow by their size, so they do not compress.
    data, before = noise("crowd", 5 * MIB), len(chunk_files(store))
    headers = {"content-length": len(data), "x-amz-content-sha256": sha256(data)}
    keys = [f"{number:02}" for number in range(64)]

    def volumes_hold(objects):
        assert len(chunk_files(store)) - before == objects * CHUNKS

    def volumes_received(size):
        stored = 0
        for path in chunk_files(store):
            with contextlib.suppress(FileNotFoundError):
                stored += os.path.getsize(path)
        assert stored >= len(keys) * size * 1.5

    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(gateway.put(main, f"/{bucket}/{key}", headers).open()) for key in keys]
        for at in range(0, len(data), MIB):
            for connection in connections:
                connection.sendall(data[at:min(at + MIB, len(data) - 1)])
            # The sockets would hold all bodies, more than a busy machine writes before the chunks time out.
            eventually(lambda size=at: volumes_received(size))
        eventually(lambda: volumes_hold(64))
        # Otherwise the first fsync waits for all these bytes, and on a slow disk the volumes time out.
        subprocess.run(["sync", "--file-system", store.data], check=True)
        for ending, broken in zip(connections[::2], connections[1::2], strict=True):
            ending.sendall(data[-1:])
            broken.close()
        responses = [Response(connection) for connection in connections[::2]]
    assert {response.headers["etag"] for response in responses} == {f'"{md5(data)}"'}, log_errors(gateway.log())
    eventually(lambda: volumes_hold(32))
    assert main.keys(bucket) == keys[::2]
    assert main.read(bucket, keys[0]) == data


def test_a_signed_chunk_of_a_gibibyte_passes_a_limited_gateway():
    run_on_new_store(send_signed_gibibyte)


def send_signed_gibibyte(_store, gateway, main, bucket):
    # The limit is on the heap and all stacks, used or not.
    resource.prlimit(gateway.process.pid, resource.RLIMIT_DATA, (LIMIT_MIB * MIB, LIMIT_MIB * MIB))
    pieces, size, digest = [content("chunk", MIB)] * 1024, 1024 * MIB, hashlib.sha256()
    for piece in pieces:
        digest.update(piece)
    request = gateway.put(main, f"/{bucket}/k", {"x-amz-content-sha256": "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
                                                 "x-amz-decoded-content-length": size, "x-amz-storage-class": "SINGLE"})
    first = f"{size:x};chunk-signature={request.sign_chunk(digest.hexdigest())}\r\n".encode()
    last = f"\r\n0;chunk-signature={request.sign_chunk(sha256(b''))}\r\n\r\n".encode()
    request.headers["content-length"] = len(first) + size + len(last)
    with request.open() as connection:
        for piece in first, *pieces, last:
            connection.sendall(piece)
        assert Response(connection).error == (200, None)
    assert main.read(bucket, "k", Range=f"bytes={size - MIB}-") == pieces[-1]
