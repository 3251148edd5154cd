"""Simulated providers on 127.0.0.1, each with the bucket `cloud`."""

import base64
import json
import subprocess
import sys
from pathlib import Path

import boto3
import botocore.config
from processes import Http, eventually, free_addresses


def s3_client(url, key_id, key):
    config = botocore.config.Config(s3={"addressing_style": "path"}, read_timeout=300)
    return boto3.client(
        "s3", "us-east-1", endpoint_url=url, aws_access_key_id=key_id, aws_secret_access_key=key, config=config
    )


class Moto:
    scheme, key_id, key = "s3", "id-of-the-provider", "secret-of-the-provider"

    def __init__(self, stack, versions):
        host, port = free_addresses(1)[0].split(":")
        command = [sys.executable, "-m", "moto.server", "-H", host, "-p", port]
        process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        stack.callback(process.kill)
        self.url = f"http://{host}:{port}"
        self.client = s3_client(self.url, self.key_id, self.key)
        eventually("moto serves", self.create)
        if versions:
            self.client.put_bucket_versioning(Bucket="cloud", VersioningConfiguration={"Status": "Enabled"})

    def create(self):
        try:
            return Http(self.url).ask("PUT", "/cloud").status == 200
        except OSError:
            return None

    def files(self, prefix):
        """Name, id and length of every version and marker."""
        listed = self.client.list_object_versions(Bucket="cloud", Prefix=prefix)
        entries = listed.get("Versions", []) + listed.get("DeleteMarkers", [])
        return [(it["Key"], it["VersionId"], it.get("Size", 0)) for it in entries]

    def delete(self, name, version):
        self.client.delete_object(Bucket="cloud", Key=name, VersionId=version)


class B2:
    scheme = "b2"

    def __init__(self, stack):
        command = [sys.executable, Path(__file__).with_name("b2_over_http.py")]
        process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        stack.callback(process.kill)
        self.url, self.key_id, self.key = json.loads(process.stdout.readline()).values()
        self.bucket = self.call("create_bucket", bucketName="cloud", bucketType="allPrivate")["bucketId"]

    def call(self, name, **arguments):
        def post(name, token, body):
            return json.loads(Http(self.url).ok("POST", f"/b2api/v2/b2_{name}", {"authorization": token}, body)[1])

        basic = base64.b64encode(f"{self.key_id}:{self.key}".encode()).decode()
        login = post("authorize_account", f"Basic {basic}", None)
        arguments |= {"accountId": login["accountId"]} if name == "create_bucket" else {}
        return post(name, login["authorizationToken"], json.dumps(arguments).encode())

    def control(self, action):
        Http(self.url).ok("POST", f"/control/{action}")

    def files(self, prefix):
        listed = self.call("list_file_versions", bucketId=self.bucket, prefix=prefix, maxFileCount=10000)
        return [(it["fileName"], it["fileId"], it["contentLength"]) for it in listed["files"]]

    def delete(self, name, version):
        self.call("delete_file_version", fileName=name, fileId=version)
