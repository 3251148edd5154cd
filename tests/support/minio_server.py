"""One MinIO with its clients, boto3 and `mc`. `mc` must be in PATH."""

import base64
import os
import pathlib
import subprocess
from typing import Any, Self

import boto3  # type: ignore[import-untyped]
from botocore.config import Config  # type: ignore[import-untyped]

from support import minio
from support.daemon import free_addresses

PASSWORD = "only-for-this-test"


class Minio:
    """Runs while it is entered. The root user is `root`, and mc's alias is `old`. A built-in KMS has the key `test`."""

    def __init__(self, directory: pathlib.Path, *options: str) -> None:
        [self.address] = free_addresses(1)
        self.url = f"http://{self.address}"
        self.directory = pathlib.Path(directory)
        self.options = options
        self.environment = minio.environment(directory, "root", PASSWORD) | {
            "MINIO_KMS_SECRET_KEY": "test:" + base64.b64encode(os.urandom(32)).decode(),
            "MC_HOST_old": f"http://root:{PASSWORD}@{self.address}",
        }

    def __enter__(self) -> Self:
        arguments = ["--quiet", "--address", self.address, *self.options, "data"]
        self.process = minio.start(arguments, self.environment, output=None, directory=self.directory)
        try:
            self.mc("ready", "old")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()

    def mc(self, *arguments: str) -> str:
        return subprocess.check_output(["mc", *arguments], env=self.environment, cwd=self.directory, text=True,
                                       timeout=120)

    def s3(self, key: str = "root", secret: str = PASSWORD) -> Any:
        return boto3.client("s3", endpoint_url=self.url, region_name="us-east-1", aws_access_key_id=key,
                            aws_secret_access_key=secret, config=Config(max_pool_connections=32))
