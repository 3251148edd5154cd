"""A real MinIO and simulated providers on 127.0.0.1, each with the bucket `cloud`."""

import base64
import contextlib
import json
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

import boto3  # type: ignore
import botocore.config  # type: ignore

from support import minio
from support.daemon import free_addresses
from support.http import Http
from support.waiting import wait_until

# The name, ID and size of a version or a delete marker.
File = tuple[str, str, int]


def s3_client(url: str, key_id: str, key: str) -> Any:
    config = botocore.config.Config(s3={"addressing_style": "path"}, read_timeout=300)
    return boto3.client(
        "s3", "us-east-1", endpoint_url=url, aws_access_key_id=key_id, aws_secret_access_key=key, config=config
    )


class S3:
    scheme, key_id, key = "s3", "id-of-the-provider", "secret-of-the-provider"

    def attach(self, stack: contextlib.ExitStack, address: str, process: subprocess.Popen[bytes]) -> None:
        stack.callback(stack.enter_context(process).kill)
        self.url = f"http://{address}"
        self.client = s3_client(self.url, self.key_id, self.key)

    def responds(self, method: str, path: str) -> bool:
        try:
            return Http(self.url).ask(method, path).status == 200
        except OSError:
            return False

    def files(self, prefix: str) -> list[File]:
        listed = self.client.list_object_versions(Bucket="cloud", Prefix=prefix)
        entries = listed.get("Versions", []) + listed.get("DeleteMarkers", [])
        return [(it["Key"], it["VersionId"], it.get("Size", 0)) for it in entries]

    def delete(self, name: str, version: str) -> None:
        self.client.delete_object(Bucket="cloud", Key=name, VersionId=version)


class Moto(S3):
    def __init__(self, stack: contextlib.ExitStack, versions: bool) -> None:
        host, port = (address := free_addresses(1)[0]).split(":")
        command = [sys.executable, "-m", "moto.server", "-H", host, "-p", port]
        self.attach(stack, address, subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        wait_until("moto serves", lambda: self.responds("PUT", "/cloud"))
        if versions:
            self.client.put_bucket_versioning(Bucket="cloud", VersioningConfiguration={"Status": "Enabled"})


class Minio(S3):
    """With `versions` the bucket has object lock too, but no retention."""

    def __init__(self, stack: contextlib.ExitStack, scratch: Path, versions: bool) -> None:
        address, data = free_addresses(1)[0], scratch / "minio"
        environment = minio.environment(scratch, self.key_id, self.key)
        self.attach(stack, address, minio.start(["--address", address, str(data)], environment))
        wait_until("MinIO serves", lambda: self.responds("GET", "/minio/health/cluster"))
        self.client.create_bucket(Bucket="cloud", ObjectLockEnabledForBucket=versions)

    def retain(self, days: int) -> None:
        """Sets the default retention. With 0 it is removed, also from the versions that have it."""
        rule = {"Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": days}}} if days else {}
        configuration = {"ObjectLockEnabled": "Enabled", **rule}
        self.client.put_object_lock_configuration(Bucket="cloud", ObjectLockConfiguration=configuration)
        for name, version, _ in [] if days else self.files(""):
            with contextlib.suppress(self.client.exceptions.ClientError):  # Cairn deletes old versions meanwhile.
                self.client.put_object_retention(
                    Bucket="cloud", Key=name, VersionId=version, Retention={}, BypassGovernanceRetention=True
                )


class SlowLine:
    """A relay to a provider. All its connections share one uplink."""

    def __init__(self, stack: contextlib.ExitStack, url: str, bytes_per_second: int) -> None:
        self.port, self.rate = int(url.rpartition(":")[2]), bytes_per_second
        self.lock, self.free_at = threading.Lock(), 0.0
        self.listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near, far = self.listener.accept()[0], socket.create_connection(("127.0.0.1", self.port))
                for ends in ((near, far, True), (far, near, False)):
                    threading.Thread(target=self.relay, args=ends, daemon=True).start()

    def relay(self, source: socket.socket, target: socket.socket, is_uplink: bool) -> None:
        with contextlib.suppress(OSError):
            while piece := source.recv(32_000):
                if is_uplink:
                    with self.lock:
                        self.free_at = sent = max(self.free_at, time.monotonic()) + len(piece) / self.rate
                    time.sleep(max(0, sent - time.monotonic()))
                target.sendall(piece)
            target.shutdown(socket.SHUT_WR)


class B2:
    scheme = "b2"

    def __init__(self, stack: contextlib.ExitStack) -> None:
        command = [sys.executable, str(Path(__file__).with_name("b2_over_http.py"))]
        process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        stack.callback(process.kill)
        assert process.stdout
        self.url, *self.master_key = json.loads(process.stdout.readline()).values()
        self.bucket = self.call("create_bucket", bucketName="cloud", bucketType="allPrivate")["bucketId"]
        rights = ["listFiles", "readFiles", "writeFiles", "deleteFiles"]
        limits = {"bucketIds": [self.bucket], "namePrefix": None, "validDurationSeconds": None}
        key = self.call("create_key", capabilities=rights, keyName="cairn", **limits)
        self.key_id, self.key = key["applicationKeyId"], key["applicationKey"]

    def call(self, name: str, **arguments: object) -> Any:
        def post(name: str, token: str, body: bytes | None) -> Any:
            return json.loads(Http(self.url).ok("POST", f"/b2api/v4/b2_{name}", {"authorization": token}, body)[1])

        basic = base64.b64encode(":".join(self.master_key).encode()).decode()
        login = post("authorize_account", f"Basic {basic}", None)
        arguments |= {"accountId": login["accountId"]} if name.startswith("create_") else {}
        return post(name, login["authorizationToken"], json.dumps(arguments).encode())

    def control(self, action: str) -> None:
        Http(self.url).ok("POST", f"/control/{action}")

    def files(self, prefix: str) -> list[File]:
        listed = self.call("list_file_versions", bucketId=self.bucket, prefix=prefix, maxFileCount=10000)
        return [(it["fileName"], it["fileId"], it["contentLength"]) for it in listed["files"]]

    def delete(self, name: str, version: str) -> None:
        self.call("delete_file_version", fileName=name, fileId=version)
