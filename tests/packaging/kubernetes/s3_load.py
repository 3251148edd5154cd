"""Light S3 traffic through the ready endpoints of a release's Service."""

import contextlib
import functools
import random
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import boto3  # type: ignore
from botocore.config import Config  # type: ignore
from botocore.exceptions import BotoCoreError, ClientError  # type: ignore
from control_plane import Release

ACCESS_KEY, SECRET_KEY, BUCKET = "app", "secret-of-the-test", "uploads"
MAX_OBJECTS = 5000

# As many as boto3 makes by default.
ATTEMPTS = 5


@functools.cache
def s3_client(address: str, access_key: str = ACCESS_KEY, secret_key: str = SECRET_KEY) -> Any:
    config = Config(retries={"total_max_attempts": 1}, connect_timeout=2, read_timeout=20, region_name="us-east-1")
    keys = {"aws_access_key_id": access_key, "aws_secret_access_key": secret_key}
    return boto3.client("s3", endpoint_url=f"http://{address}:9000", config=config, **keys)


def body(number: int) -> bytes:
    """Objects alternate between inline data and chunks."""
    return random.Random(number).randbytes(200_000 if number % 2 else 2_000)


class Load:
    def __init__(self, release: Release) -> None:
        self.release = release
        self.acknowledged = self.retries = 0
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

    def write(self) -> None:
        self.request(lambda s3: s3.put_object(Bucket=BUCKET, Key=str(self.acknowledged), Body=body(self.acknowledged)))
        self.acknowledged += 1

    def read(self, number: int) -> None:
        found = self.request(lambda s3: s3.get_object(Bucket=BUCKET, Key=str(number))["Body"].read())
        assert found == body(number), f"object {number} has other bytes"

    def read_all(self) -> None:
        for number in range(self.acknowledged):
            self.read(number)
        print(f"{self.acknowledged} writes read back; {self.retries} retries; slowest request {self.slowest:.1f} s")

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        stop = threading.Event()

        def repeat() -> None:
            while not stop.wait(0.4) and self.acknowledged < MAX_OBJECTS:
                self.write()
                self.read(random.randrange(self.acknowledged))

        self.write()
        self.write()
        with ThreadPoolExecutor() as threads:
            task = threads.submit(repeat)
            try:
                yield
            finally:
                stop.set()
                task.result()
