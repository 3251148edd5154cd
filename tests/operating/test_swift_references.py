"""No move breaks a large object or a symlink of Swift."""

import io
import json
import tarfile
from urllib.parse import quote

import pytest

from support.console import ConsoleSession, chosen, hidden_fields, run_rounds
from support.policies import document, s3_statement
from support.store import User

DATA = b"data"
KINDS = ["static", "dynamic", "symlink"]
TIME = "1700000000.123456"

# The end of the segment's container, the segment, and the manifest.
NAMED_AFTER_MANIFEST = [
    ("", "d/sdk/000001", "d/sdk"),
    ("", "pyrax.1", "pyrax"),
    ("", f".file-segments/d/rclone é/{TIME}/4/00000001", "d/rclone é"),
    ("_segments", f"d/swift/slo/{TIME}/4/4/00000001", "d/swift"),
    ("+segments", "s3api/upload/1", "s3api"),
]
NAMED_OTHERWISE = [
    ("", f"old/{TIME}/4/4/00000001", "renamed"),
    ("", ".segments/random/1", "hidden"),
    ("_segments", "segments/123/abc/0000000000000001", "ncw"),
    (".segments", "random/1", "dotted"),
]


def refer(main: User, kind: str, referrer: tuple[str, str], segment: tuple[str, str]) -> None:
    """Stores a segment, and an object that serves it. Each is given by its container and its name."""
    main.swift.put_container(segment[0])
    main.swift.put_object(*segment, DATA)
    path = "/".join(segment)
    if kind == "static":
        main.swift.put_object(*referrer, json.dumps([{"path": f"/{path}"}]), query_string="multipart-manifest=put")
    elif kind == "dynamic":
        main.swift.put_object(*referrer, b"", headers={"x-object-manifest": quote(path[:-1])})
    else:
        main.swift.put_object(*referrer, b"", headers={"x-symlink-target": quote(path)})


def fill_first_page(main: User, bucket: str) -> None:
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for number in range(1000):
            tar.addfile(tarfile.TarInfo(f"!/{number}"))
    main.swift.put_object(bucket, None, archive.getvalue(), query_string="extract-archive=tar")
    assert len(main.keys(bucket, Prefix="!/")) == 1000


def mv(main: User, *words: str, code: int = 0) -> str:
    return main.store.cairn("mv", "--account", main.account, *words, code=code).decode()


def console(user: User, bucket: str) -> ConsoleSession:
    session = ConsoleSession(user.store, user.name, bucket, user.password)
    session.params["account"] = user.account
    return session


def read(main: User, bucket: str, name: str) -> bytes:
    return bytes(main.swift.get_object(bucket, name)[1])


@pytest.mark.parametrize("kind", KINDS)
def test_any_reference_within_a_small_bucket_is_found(main: User, bucket: str, kind: str) -> None:
    refer(main, kind, (bucket, "z/large"), (bucket, "d/part-a"))
    main.swift.put_object(bucket, "d/free", DATA)
    url, refusal = f"s3://{bucket}", f"{bucket}/z/large takes its data"
    browser = console(main, bucket)
    matches = dict(hidden_fields(browser.get("folder?search=part")))["chosen"]
    for selected in chosen("d/"), chosen("d/part-a"), matches:
        assert refusal in run_rounds(browser, "move", [selected], to_prefix="e").page
    assert refusal in mv(main, f"{url}/d/part-a", f"{url}/e/", "--dry-run", code=2)
    assert refusal in mv(main, "-r", f"{url}/d", f"{url}/e", code=1)
    assert refusal in mv(main, f"{url}/z/large", f"{url}/d/part-a", f"{url}/e/", code=2)
    assert main.keys(bucket) == ["d/part-a", "e/free", "e/large"] and read(main, bucket, "e/large") == DATA
    main.swift.delete_object(bucket, "e/large")
    mv(main, "-r", f"{url}/d", f"{url}/e")


def test_the_layouts_of_clients_are_found_in_a_large_bucket(main: User, bucket: str) -> None:
    fill_first_page(main, bucket)
    other, browser = main.bucket(), console(main, bucket)
    for number, (suffix, segment, manifest) in enumerate(NAMED_AFTER_MANIFEST + NAMED_OTHERWISE):
        container, refusal = bucket + suffix, f"{bucket}/{manifest} takes its data"
        refer(main, KINDS[number % 2], (bucket, manifest), (container, segment))
        assert refusal in mv(main, f"s3://{container}/{segment}", f"s3://{other}/moved", code=2)
        if folder := segment.rpartition("/")[0]:
            assert refusal in mv(main, "-r", f"s3://{container}/{folder}", f"s3://{other}", code=1)
        browser.params["container"] = container
        assert refusal in run_rounds(browser, "move", [chosen(segment)], to_container=other).page
        assert read(main, bucket, manifest) == DATA
    assert main.keys(other) == []


def test_rename_object_finds_the_manifest_by_a_segments_name(main: User, bucket: str) -> None:
    for suffix, segment, manifest in NAMED_AFTER_MANIFEST:
        if not suffix:
            refer(main, "dynamic", (bucket, manifest), (bucket, segment))
            with pytest.raises(main.s3.exceptions.ClientError, match="takes its data"):
                main.s3.rename_object(Bucket=bucket, Key="moved", RenameSource=quote(f"/{bucket}/{segment}"))
            main.swift.delete_object(bucket, manifest)
            main.s3.rename_object(Bucket=bucket, Key="moved", RenameSource=quote(f"/{bucket}/{segment}"))


def test_a_manifest_that_is_its_own_segment_moves_only_if_empty(main: User, bucket: str) -> None:
    url = f"s3://{bucket}"
    main.swift.put_object(bucket, "large/1", DATA)
    main.swift.put_object(bucket, "large", b"first ", headers={"x-object-manifest": f"{bucket}/large"})
    assert "includes its own" in mv(main, f"{url}/large", f"{url}/moved", code=2)
    main.swift.put_object(bucket, "large", b"", headers={"x-object-manifest": f"{bucket}/large"})
    mv(main, f"{url}/large", f"{url}/moved")
    assert read(main, bucket, "moved") == DATA


def test_a_segment_stays_if_its_manifest_cannot_be_looked_for(main: User, bucket: str) -> None:
    segments = f"{bucket}.segments"
    refer(main, "static", (bucket, "large"), (segments, "large/1"))
    user = main.store.user(f"main:{bucket}", "member")
    policy = document(s3_statement("*", "*", "Allow"), s3_statement("GetObject", f"{bucket}/*"))
    main.store.cairn("iam", "policy", "put", user.name, "-", input=policy.encode())
    main.store.cairn("iam", "user", "set", user.name, "--attach", bucket)
    page = run_rounds(console(user, segments), "rename", [chosen("large/")], to_name="moved").page
    assert "is named like a segment" in page and read(main, bucket, "large") == DATA


def test_a_bucket_that_is_only_named_like_one_of_segments_moves(main: User, bucket: str) -> None:
    for container in f"{bucket}_segments", f"no-{bucket}_segments":
        main.swift.put_container(container)
        main.swift.put_object(container, "film/001", DATA)
        mv(main, "-r", f"s3://{container}/film", f"s3://{container}/clip")


@pytest.mark.parametrize("kind", KINDS)
def test_moving_back_mends_a_reference_from_an_unrelated_bucket(main: User, bucket: str, kind: str) -> None:
    other = main.bucket()
    refer(main, kind, (other, "large"), (bucket, "d/001"))
    mv(main, "-r", f"s3://{bucket}/d", f"s3://{bucket}/e")
    mv(main, "-r", f"s3://{bucket}/e", f"s3://{bucket}/d")
    assert read(main, other, "large") == DATA
