"""A real MinIO on this machine. `minio` and `mc` must be in PATH."""

import base64
import os
import pathlib
import socket
import subprocess

import boto3
from botocore.config import Config

PASSWORD = "only-for-this-test"


class Minio:
    """Runs while it is entered. The root user is `root`, and mc's alias is `old`. A built-in KMS has the key `test`."""

    def __init__(self, directory, *options):
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.address = f"127.0.0.1:{free.getsockname()[1]}"
        self.directory, self.options, self.url = pathlib.Path(directory), options, f"http://{self.address}"
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(directory), "MINIO_UPDATE": "off",
                            "MINIO_BROWSER": "off", "MINIO_ROOT_USER": "root", "MINIO_ROOT_PASSWORD": PASSWORD,
                            "MINIO_KMS_SECRET_KEY": "test:" + base64.b64encode(os.urandom(32)).decode(),
                            "MC_HOST_old": f"http://root:{PASSWORD}@{self.address}"}

    def __enter__(self):
        command = ["minio", "server", "--quiet", "--address", self.address, *self.options, "data"]
        self.process = subprocess.Popen(command, env=self.environment, cwd=self.directory)
        try:
            self.mc("ready", "old")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def mc(self, *arguments):
        return subprocess.check_output(["mc", *arguments], env=self.environment, cwd=self.directory, text=True,
                                       timeout=120)

    def s3(self, key="root", secret=PASSWORD):
        return boto3.client("s3", endpoint_url=self.url, region_name="us-east-1", aws_access_key_id=key,
                            aws_secret_access_key=secret, config=Config(max_pool_connections=32))
