"""Copies share the stored data of their source, and stay whole without it."""

import base64
import hashlib
import pathlib
from collections.abc import Callable
from typing import Any

import pytest

from support.data import md5
from support.objects import BY_CLUSTER, LARGE, Key, by_customer, crc32, etag, set_versioning
from support.store import Store, raises_s3_error
from support.waiting import eventually_true

# Large enough for chunks of its own.
TAIL = LARGE[-300_000:]
WHOLE = LARGE + TAIL

# The inode of each chunk file.
Chunks = dict[str, int]


@pytest.fixture(scope="module")
def store(start: Callable[..., Store]) -> Store:
    return start("--delete-grace", "1s", tls=True)


@pytest.fixture
def source(s3: Any, bucket: str) -> Key:
    return Key(s3, bucket, "source")


@pytest.fixture
def copy(s3: Any, bucket: str) -> Key:
    return Key(s3, bucket, "copy")


class Volumes:
    """Watches the chunk files of a store."""

    def __init__(self, store: Store) -> None:
        self.folders = [pathlib.Path(volume) for volume in store.ready["volumes"]]
        self.seen = set(self.paths())

    def paths(self) -> list[pathlib.Path]:
        return [path for folder in self.folders for path in folder.glob("chunks/*/*.*.*.*")]

    def added(self) -> Chunks:
        """The chunks that are new since the last call."""
        new = set(self.paths()) - self.seen
        self.seen |= new
        assert new
        return {str(path): path.stat().st_ino for path in new}

    def added_links_of(self, stored: Chunks) -> Chunks:
        """Like `added`, and each must be another name of a stored file."""
        links = self.added()
        assert set(links.values()) <= set(stored.values()), "data was stored again"
        return links

    def assert_rewritten(self, stored: Chunks) -> None:
        assert set(self.added().values()).isdisjoint(stored.values())


@pytest.fixture
def volumes(store: Store) -> Volumes:
    return Volumes(store)


def wait_for_deletion(chunks: Chunks) -> None:
    eventually_true(lambda: not any(pathlib.Path(path).exists() for path in chunks), seconds=120)


def sha256(data: bytes) -> str:
    return base64.b64encode(hashlib.sha256(data).digest()).decode()


def assert_has_both_parts(key: Key, **secret: str) -> None:
    assert key.read(ChecksumMode="ENABLED", **secret) == WHOLE
    assert key.read(Range=f"bytes={len(LARGE) - 3}-{len(LARGE) + 2}", **secret) == LARGE[-3:] + TAIL[:3]
    last = key.get_object(PartNumber=2, ChecksumMode="ENABLED", **secret)
    assert (last["Body"].read(), last["PartsCount"]) == (TAIL, 2)


def copy_ranges(key: Key, ranges: list[tuple[Key, int, int]], **more: Any) -> tuple[list[dict[str, Any]], Any]:
    """Makes an object of ranges of others. Returns the results of the parts, and of the completion."""
    upload = key.upload(**more)
    for number, (source, start, end) in enumerate(ranges, 1):
        part = key.upload_part_copy(UploadId=upload.id, PartNumber=number, CopySource=source.names,
                                    CopySourceRange=f"bytes={start}-{end - 1}")["CopyPartResult"]
        del part["LastModified"]
        upload.parts.append(part | {"PartNumber": number})
    return upload.parts, upload.complete()


def test_source_and_copies_outlive_each_other(main: Any, bucket: str, source: Key, copy: Key, volumes: Volumes) -> None:
    done = source.upload(LARGE, TAIL, ChecksumAlgorithm="CRC32", Metadata={"a": "b"}, Tagging="t=1").complete()
    stored = volumes.added()
    result = copy.copy_object(CopySource=source.names)["CopyObjectResult"]
    links = volumes.added_links_of(stored)
    head = copy.head_object(ChecksumMode="ENABLED")
    for field in ["ETag", "ChecksumCRC32", "ChecksumType"]:
        assert result[field] == head[field] == done[field]
    assert (head["Metadata"], head["TagCount"]) == ({"a": "b"}, 1)

    moved = Key(main.s3, bucket, "moved")
    ranges = [(source, 0, len(LARGE)), (source, len(LARGE), len(WHOLE))]
    parts, completed = copy_ranges(moved, ranges, ChecksumAlgorithm="CRC32")
    volumes.added_links_of(stored)
    assert [part["ChecksumCRC32"] for part in parts] == [crc32(LARGE), crc32(TAIL)]
    assert (completed["ETag"], completed["ChecksumCRC32"]) == (done["ETag"], done["ChecksumCRC32"])

    main.swift.copy_object(bucket, "source", f"/{bucket}/swift")
    volumes.added_links_of(stored)
    assert "Uploads" not in main.s3.list_multipart_uploads(Bucket=bucket)

    main.swift.copy_object(bucket, "copy", f"/{bucket}/second")
    volumes.added_links_of(stored)
    copy.delete_object()
    wait_for_deletion(links)
    assert_has_both_parts(source)
    source.delete_object()
    wait_for_deletion(stored)
    for name in ["moved", "swift", "second"]:
        assert_has_both_parts(Key(main.s3, bucket, name))


@pytest.mark.parametrize("encryption", [{}, BY_CLUSTER, by_customer("a")], ids=["clear", "sse-s3", "sse-c"])
def test_new_metadata_makes_a_version_of_the_same_data(s3: Any, bucket: str, source: Key, volumes: Volumes,
                                                       encryption: dict[str, str]) -> None:
    secret = {} if encryption == BY_CLUSTER else encryption
    set_versioning(s3, bucket)
    first = source.upload(LARGE, TAIL, **encryption).complete()
    stored = volumes.added()
    opened = {f"CopySource{name}": value for name, value in secret.items()}
    second = source.copy_object(CopySource=source.names, MetadataDirective="REPLACE", Metadata={"mtime": "7"},
                                **opened, **encryption)
    volumes.added_links_of(stored)
    assert second["CopyObjectResult"]["ETag"] == first["ETag"] and second["VersionId"] != first["VersionId"]
    assert source.head_object(**secret)["Metadata"] == {"mtime": "7"}
    restored = source.copy_object(CopySource=source.names | {"VersionId": first["VersionId"]}, **opened, **encryption)
    volumes.added_links_of(stored)
    source.delete_object(VersionId=first["VersionId"])
    head = source.head_object(**secret)
    assert (head["Metadata"], head["VersionId"]) == ({}, restored["VersionId"])
    assert_has_both_parts(source, **secret)


def test_a_checksum_that_is_not_stored_is_computed(source: Key, copy: Key, volumes: Volumes) -> None:
    source.upload(LARGE, TAIL, ChecksumAlgorithm="CRC32").complete()
    stored = volumes.added()
    for algorithm, expected in [("CRC32", crc32(WHOLE)), ("SHA256", sha256(WHOLE))]:
        result = copy.copy_object(CopySource=source.names, ChecksumAlgorithm=algorithm)["CopyObjectResult"]
        volumes.added_links_of(stored)
        for shown in [result, copy.head_object(ChecksumMode="ENABLED")]:
            assert (shown[f"Checksum{algorithm}"], shown["ChecksumType"]) == (expected, "FULL_OBJECT")
        assert_has_both_parts(copy)
    assert "ChecksumCRC32" not in copy.head_object(PartNumber=1, ChecksumMode="ENABLED")


def test_parts_are_linked_from_whole_objects_and_under_other_numbers(s3: Any, bucket: str, source: Key, copy: Key,
                                                                     volumes: Volumes) -> None:
    plain = Key(s3, bucket, "plain")
    plain.put_object(Body=LARGE[::-1])
    source.upload(LARGE, TAIL).complete()
    stored = volumes.added()
    ranges = [(plain, 0, len(LARGE)), (source, 0, len(LARGE)), (source, len(LARGE), len(WHOLE))]
    parts, done = copy_ranges(copy, ranges, ChecksumAlgorithm="SHA256")
    volumes.added_links_of(stored)
    bodies = [LARGE[::-1], LARGE, TAIL]
    assert [part["ChecksumSHA256"] for part in parts] == [sha256(body) for body in bodies]
    assert (done["ETag"], copy.read()) == (etag(*bodies), b"".join(bodies))


@pytest.mark.parametrize(("start_at", "end"), [(0, len(LARGE) - 1), (1, len(LARGE)), (0, len(WHOLE))])
def test_a_range_that_is_no_part_is_written(source: Key, copy: Key, start_at: int, end: int) -> None:
    source.upload(LARGE, TAIL).complete()
    _, done = copy_ranges(copy, [(source, start_at, end)])
    assert (done["ETag"], copy.read()) == (etag(WHOLE[start_at:end]), WHOLE[start_at:end])


@pytest.mark.parametrize(("stored_as", "copied_as"), [
    ({}, BY_CLUSTER), (BY_CLUSTER, {}), ({}, {"StorageClass": "SINGLE"})])
def test_another_key_or_policy_writes_the_data(source: Key, copy: Key, volumes: Volumes, stored_as: dict[str, str],
                                               copied_as: dict[str, str]) -> None:
    source.upload(TAIL, **stored_as).complete()
    stored = volumes.added()
    assert copy.copy_object(CopySource=source.names, **copied_as)["CopyObjectResult"]["ETag"] == f'"{md5(TAIL)}"'
    volumes.assert_rewritten(stored)
    copy_ranges(copy, [(source, 0, len(TAIL))], **copied_as)
    volumes.assert_rewritten(stored)
    got = copy.get_object()
    assert got["Body"].read() == TAIL and copied_as.items() <= got.items()


def test_an_encrypted_part_is_written_under_the_key_of_its_upload(source: Key, copy: Key) -> None:
    source.upload(TAIL, **BY_CLUSTER).complete()
    copy_ranges(copy, [(source, 0, len(TAIL))], **BY_CLUSTER)
    assert copy.read() == TAIL


def test_the_link_of_an_object_without_an_md5_gets_one(store: Store, main: Any, bucket: str, source: Key, copy: Key,
                                                       volumes: Volumes) -> None:
    def put(*more: str) -> None:
        store.cairn("object", "put", bucket, "source", "-", "--no-md5", "--account", "main", *more, input=TAIL)

    put()
    stored = volumes.added()
    _, done = copy_ranges(copy, [(source, 0, len(TAIL))])
    volumes.added_links_of(stored)
    assert done["ETag"] == etag(TAIL)

    put("--append")
    stored |= volumes.added()
    result = copy.copy_object(CopySource=source.names)["CopyObjectResult"]
    volumes.added_links_of(stored)
    assert result["ETag"] == copy.head_object()["ETag"] == f'"{md5(TAIL * 2)}"' and copy.read() == TAIL * 2
    main.swift.copy_object(bucket, "source", f"/{bucket}/swift")
    volumes.added_links_of(stored)
    assert Key(main.s3, bucket, "swift").head_object()["ETag"] == result["ETag"]
    copy_ranges(copy, [(source, 0, 2 * len(TAIL))])
    assert copy.read() == TAIL * 2


@pytest.mark.parametrize("quota", ["--quota=6MiB", "--property=quota-bytes=6000000"])
def test_new_metadata_needs_no_room_in_the_quota(store: Store, s3: Any, bucket: str, source: Key, copy: Key,
                                                 quota: str) -> None:
    source.upload(LARGE, TAIL).complete()
    store.cairn("bucket", "set", bucket, quota, "--account", "main")
    with raises_s3_error(403, "QuotaExceeded"):
        copy.copy_object(CopySource=source.names)
    source.copy_object(CopySource=source.names, MetadataDirective="REPLACE", Metadata={"mtime": "7"})
    assert (source.head_object()["Metadata"], source.read()) == ({"mtime": "7"}, WHOLE)
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_a_link_obeys_conditions_and_locks(main: Any, source: Key) -> None:
    bucket = main.bucket(ObjectLockEnabledForBucket=True)
    source.upload(TAIL).complete()
    headers = {"x-amz-copy-source": "{Bucket}/{Key}".format(**source.names), "if-none-match": "*",
               "x-amz-object-lock-legal-hold": "ON"}
    assert [main.send("PUT", f"/{bucket}/copy", headers=headers).status for _ in range(2)] == [200, 412]
    head = Key(main.s3, bucket, "copy").head_object()
    assert (head["ETag"], head["ObjectLockLegalHoldStatus"]) == (etag(TAIL), "ON")
