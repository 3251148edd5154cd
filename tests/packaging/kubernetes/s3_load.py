"""Light S3 traffic through the ready endpoints of a release's Service."""

import functools
import random
import time
from collections.abc import Callable
from typing import Any

import boto3  # type: ignore
from botocore.config import Config  # type: ignore
from botocore.exceptions import BotoCoreError, ClientError  # type: ignore
from control_plane import Release

from support.writers import SequentialWriter

ACCESS_KEY, SECRET_KEY, BUCKET = "app", "secret-of-the-test", "uploads"

# As many as boto3 makes by default.
ATTEMPTS = 5


@functools.cache
def s3_client(address: str, access_key: str = ACCESS_KEY, secret_key: str = SECRET_KEY) -> Any:
    config = Config(retries={"total_max_attempts": 1}, connect_timeout=2, read_timeout=20, region_name="us-east-1")
    keys = {"aws_access_key_id": access_key, "aws_secret_access_key": secret_key}
    return boto3.client("s3", endpoint_url=f"http://{address}:9000", config=config, **keys)


class Service:
    """Repeats a request as boto3 would, but each time at a pod that is ready."""

    def __init__(self, release: Release) -> None:
        self.release = release
        self.retries = 0
        self.slowest = 0.0

    def request(self, send: Callable[[Any], Any]) -> Any:
        began, errors = time.monotonic(), []
        for attempt in range(ATTEMPTS):
            addresses = self.release.ready_addresses()
            assert addresses, "no pod is ready"
            try:
                response = send(s3_client(random.choice(addresses)))
                self.slowest = max(self.slowest, time.monotonic() - began)
                return response
            except (BotoCoreError, ClientError) as error:
                if isinstance(error, ClientError) and error.response["ResponseMetadata"]["HTTPStatusCode"] < 500:
                    raise
                print(f"{time.strftime('%T')}   retrying: {error}")
                errors.append(error)
            self.retries += 1
            time.sleep(2**attempt / 2)
        raise ExceptionGroup("a request failed", errors)

    def put(self, bucket: str, name: str, content: bytes) -> None:
        self.request(lambda s3: s3.put_object(Bucket=bucket, Key=name, Body=content))

    def get(self, bucket: str, name: str) -> bytes:
        return bytes(self.request(lambda s3: s3.get_object(Bucket=bucket, Key=name)["Body"].read()))


class Load(SequentialWriter):
    """Reads an earlier object after each write."""

    api: Service

    def __init__(self, service: Service) -> None:
        super().__init__("load", service, [BUCKET], pause_seconds=0.4)

    def step(self) -> None:
        super().step()
        self.read(random.randrange(self.acknowledged))

    def read_all(self) -> None:
        print(f"{len(self.verify())} writes read back; {self.api.retries} retries; "
              f"slowest request {self.api.slowest:.1f} s")
