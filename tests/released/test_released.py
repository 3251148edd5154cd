"""The scripts of tests/released that need boto3."""

from pathlib import Path

import pytest
import single
from s3_store import ask, client, key_pair, policy
from scripts import RELEASED, run_script
from store import unpack

from support.build import binary
from support.server import Server


def test_the_objects_of_release_0_1_can_be_changed(tmp_path: Path) -> None:
    unpack(single.FIRST_ARCHIVE, str(tmp_path))
    with Server(binary(), f"{tmp_path}/store") as server:
        single.write(server)


def test_a_store_of_release_0_2_responds_as_before() -> None:
    run_script("s3_store.py", "check", binary(), RELEASED / "ba7f173-s3.tar.xz")


def test_the_upgrade_logs_the_buckets_whose_policies_bound_only_s3(tmp_path: Path) -> None:
    unpack(str(RELEASED / "ba7f173-s3.tar.xz"), str(tmp_path))
    with Server(binary(), f"{tmp_path}/store") as server:
        lines = [line for line in server.daemon.log().splitlines() if "now also bind Swift" in line]
    assert len(lines) == 1 and "site" in lines[0], lines


@pytest.mark.parametrize("kind", ["s3", "rights"])
def test_a_store_of_release_0_3_responds_as_before(kind: str) -> None:
    run_script(f"{kind}_store.py", "check", binary(), RELEASED / f"f114170-{kind}.tar.xz")


def test_a_swift_archive_of_release_0_3_takes_nobody_past_a_deny(tmp_path: Path) -> None:
    """That release did not record who had set the archive of the container `history`."""
    unpack(str(RELEASED / "f114170.tar.xz"), str(tmp_path))

    def put_twice(server: Server, key: str) -> list[bool]:
        s3 = client(server, "alpha:admin")
        return [isinstance(ask(s3.put_object, Bucket="history", Key=key, Body="data"), dict) for _ in range(2)]

    def count_archived(server: Server) -> int:
        return int(client(server, "alpha:admin").list_objects_v2(Bucket="archive")["KeyCount"])

    with Server(binary(), f"{tmp_path}/store") as server:
        access_key, secret_key = key_pair("alpha:admin")
        server.cli("key", "create", "alpha:admin", "--access-key", access_key, "--secret-key", secret_key)
        denies = {"viewer": ("s3:PutObject", "*"), "outsider": ("s3:GetObject", "arn:aws:s3:::history/secret/*")}
        for name, (action, resource) in denies.items():
            deny = policy(Effect="Deny", Action=action, Resource=resource)
            server.cli("user", "create", f"alpha:{name}", "--role", "writer", "--key", f"key of {name}")
            server.cli("iam", "policy", "put", f"alpha:{name}", "-", data=deny.encode())
            server.cli("iam", "user", "set", f"alpha:{name}", "--attach", name)
        archived = count_archived(server)
        assert put_twice(server, "open/a") == [True, True], "a Deny in both buckets has stopped the archive"
        assert put_twice(server, "secret/a") == [True, False], "the archive has taken a version past a Deny"
        assert count_archived(server) == archived + 1
        server.cli("bucket", "set", "history", "--account", "alpha", "--property", "swift:x-versions-location=archive")
    with Server(binary(), f"{tmp_path}/store") as server:
        assert put_twice(server, "secret/a") == [True, True], "setting the archive again has no effect"


@pytest.mark.timeout(900)
@pytest.mark.parametrize("kind", ["s3", "rights", "minio", "mirror", "sets"])
def test_a_store_of_release_0_4_responds_as_before(kind: str) -> None:
    run_script(f"{kind}_store.py", "check", binary(), RELEASED / f"2f7a978-{kind}.tar.xz")


@pytest.mark.timeout(900)
@pytest.mark.parametrize("kind", ["s3", "rights", "minio", "mirror", "sets"])
def test_a_store_of_release_0_5_responds_as_before(kind: str) -> None:
    run_script(f"{kind}_store.py", "check", binary(), RELEASED / f"004e2329-{kind}.tar.xz")


@pytest.mark.parametrize("kind", ["disks", "minio-disks"])
def test_a_server_of_release_0_5_starts_from_the_copies_of_its_metadata(kind: str) -> None:
    run_script("disks_store.py", "check", binary(), RELEASED / f"004e2329-{kind}.tar.xz")


@pytest.mark.timeout(900)
def test_metadata_of_release_0_2_is_restored_after_two_conversions() -> None:
    run_script("reencoding.py", "restore", binary())
