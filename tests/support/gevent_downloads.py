"""Libcloud's example of concurrent downloads with gevent, which patches the sockets of its whole process.

Usage: python -m support.gevent_downloads PROVIDER JSON DIRECTORY
"""

from gevent import monkey  # type: ignore[import-untyped]

monkey.patch_all()

import io  # noqa: E402
import json  # noqa: E402
import os  # noqa: E402
import sys  # noqa: E402
from typing import Any  # noqa: E402

from gevent.pool import Pool  # type: ignore[import-untyped]  # noqa: E402
from libcloud.storage.providers import get_driver  # noqa: E402

provider, settings, directory = sys.argv[1:]


def driver() -> Any:
    return get_driver(provider)(**json.loads(settings))


def download(container: str, name: str) -> None:
    own = driver()
    one = own.get_object(container, name)
    own.download_object(one, os.path.join(directory, f"{container}-{name}"))


first = driver()
expected = {}
for number in range(3):
    container = first.create_container(f"downloads-{number}")
    for each in range(20):
        data = os.urandom(1_000 * each)
        first.upload_object_via_stream(io.BytesIO(data), container, f"file-{each}")
        expected[f"{container.name}-file-{each}"] = data

pool, jobs = Pool(20), []
for container in first.list_containers():
    for one in container.list_objects():
        jobs.append(pool.spawn(download, container.name, one.name))
pool.join(raise_error=True)
assert len(jobs) == len(expected) and all(job.successful() for job in jobs)

for name, data in expected.items():
    with open(os.path.join(directory, name), "rb") as file:
        assert file.read() == data, name
for container in first.list_containers():
    for one in container.list_objects():
        one.delete()
    container.delete()
print(f"{len(jobs)} downloaded")
