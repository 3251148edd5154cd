"""The stored data that the requests need. Each piece is made at its first use."""

import functools
import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

from clients import Client

from support.store import MIB, Store

# The requests come from several accounts, because one can use only half of the memory.
ACCOUNTS = 4

LARGE_BYTES = 64 * MIB


def long_name(number: int) -> str:
    """A name of 1,024 bytes, a tenth of which XML and URLs must escape."""
    return f"{number:05}".ljust(924, "n") + "&" * 100


def for_each(count: int, action: Callable[[int], object]) -> None:
    with ThreadPoolExecutor(32) as pool:
        list(pool.map(action, range(count)))


class Fixtures:
    """`entries` is the length of the longest lists, and a tenth of it that of the others."""

    def __init__(self, store: Store, entries: int) -> None:
        self.store, self.entries, self.page = store, entries, entries // 10
        self.admins = [Client(store, f"a{number}:admin", "admin") for number in range(ACCOUNTS)]
        # These reach the data of the first account, each with a share of its own.
        self.resellers = [Client(store, f"reseller{number}", "reseller") for number in range(ACCOUNTS)]
        self.owner = self.admins[0]
        for admin in self.admins:
            store.cairn("iam", "user", "set", admin.name, "--attach", "IAMFullAccess")
            admin.s3("PUT", f"/own-{admin.account}")

    def shared_bucket(self, name: str) -> str:
        """A new bucket of the first account that all accounts may use."""
        self.owner.s3("PUT", f"/{name}")
        accounts = [admin.account for admin in self.admins]
        statement = {"Effect": "Allow", "Principal": {"AWS": [f"arn:aws:iam::{one}:root" for one in accounts]},
                     "Action": "s3:*", "Resource": [f"arn:aws:s3:::{name}", f"arn:aws:s3:::{name}/*"]}
        policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
        self.owner.s3("PUT", f"/{name}?policy", policy.encode())
        return name

    @functools.cached_property
    def names(self) -> str:
        """A bucket with objects of one byte. They have the longest names, and all begin with 0."""
        bucket = self.shared_bucket("names")
        for_each(self.entries, lambda number: self.owner.s3("PUT", f"/{bucket}/{quote(long_name(number))}", b"x"))
        return bucket

    @functools.cached_property
    def described(self) -> str:
        """A bucket with versions and open uploads that have long names and many items of metadata."""
        bucket = self.shared_bucket("described")
        versioning = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
        self.owner.s3("PUT", f"/{bucket}?versioning", versioning)
        metadata = {f"x-amz-meta-k{number}": "v" * 18 for number in range(90)}

        def add(number: int) -> None:
            path = f"/{bucket}/{quote(long_name(number // 2))}"
            self.owner.s3("PUT", path, b"x", metadata)
            self.owner.s3("POST", f"{path}?uploads", headers=metadata)

        for_each(self.page, add)
        return bucket

    @functools.cached_property
    def upload(self) -> str:
        """The ID of the upload `parts/object`. Its parts have one byte: those of 5 MiB would fill 50 GB."""
        bucket = self.shared_bucket("parts")
        upload = self.owner.s3("POST", f"/{bucket}/object?uploads").text("UploadId")
        target = f"/{bucket}/object?uploadId={upload}&partNumber="
        for_each(self.entries, lambda number: self.owner.s3("PUT", f"{target}{number + 1}", b"x"))
        return str(upload)

    @functools.cached_property
    def buckets(self) -> int:
        """Gives the first account many buckets, and returns their number."""
        count = 2 * self.page
        for_each(count, lambda number: self.owner.s3("PUT", "/" + f"{number:05}".ljust(63, "b")))
        return count

    @functools.cached_property
    def sizes(self) -> str:
        """A bucket with the objects `small`, `inline`, `medium` and `large`."""
        bucket = self.shared_bucket("sizes")
        for name, size in {"small": 64 * 1024, "inline": 128 * 1024, "medium": MIB, "large": LARGE_BYTES}.items():
            self.owner.s3("PUT", f"/{bucket}/{name}", bytes(size))
        return bucket

    @functools.cached_property
    def manifest(self) -> bytes:
        """The manifest of a static large object with the most segments."""
        return json.dumps([{"path": f"/{self.names}/{long_name(number)}"} for number in range(self.page)]).encode()

    @functools.cached_property
    def large_objects(self) -> str:
        """The Swift path of a container with the large objects `static` and `dynamic`."""
        path = "/v1/AUTH_a0/" + self.shared_bucket("large-objects")
        self.owner.swift("PUT", f"{path}/static?multipart-manifest=put", self.manifest)
        self.owner.swift("PUT", f"{path}/dynamic", headers={"x-object-manifest": f"{self.names}/0"})
        return path
