"""Nothing on MinIO's drives is lost without a word: not by the copy, a return to MinIO, or the removal of its files."""

import fcntl
import os
import subprocess
from dataclasses import replace

import pytest
from minio_stores import Cairn, Drives, differences, fill_few, observe_data, real_minio

from support import as_minio
from support.store import Store

pytestmark = pytest.mark.needs("minio", "mc")


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    drives = fill_few(Drives(tmp_path_factory.mktemp("minio")), ("music", "photos"))
    with real_minio(drives) as old:
        old.mc("admin", "user", "add", "old", "alice", "alice-secret")
        old.mc("admin", "policy", "attach", "old", "readwrite", "--user", "alice")
    return drives


@pytest.fixture
def drives(original, tmp_path):
    return original.copy_to(tmp_path)


def test_nothing_is_finished_while_minio_takes_changes(drives):
    with real_minio(drives) as old, Store("--partitions", "1") as store:
        store.user()
        command = ["import", *drives.paths, "-a", "main", "--users", "--finish", "--gateway", store.url]
        store.environment |= drives.variables
        for change, words in (
            (lambda: old.mc("admin", "user", "remove", "old", "alice"), "a user or a policy has changed"),
            (lambda: old.s3.create_bucket(Bucket="late"), "a bucket was created"),
            (lambda: old.put("music", "late"), "the bucket music has changed"),
        ):
            # A full pipe holds the import at its first result, which follows the count and the users.
            reader, writer = os.pipe()
            os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
            arguments = [store.binary, *command, "--credentials", store.ready["credentials"]]
            with (subprocess.Popen(arguments, env=drives.variables, stdout=writer, stderr=subprocess.PIPE) as copy,
                  open(reader, "rb") as results):
                os.close(writer)
                assert b"to copy" in copy.stderr.readline()
                change()
                assert b"EQUAL" not in results.read()
                assert f"{words} during the copy: stop MinIO" in copy.stderr.read().decode()
            assert copy.returncode == 6
        assert store.cairn(*command).count(b"EQUAL") == 3


def test_a_bucket_that_has_moved_is_no_other_data_for_the_users(drives):
    (drives.paths[0] / "photos/link").symlink_to(drives.home)
    with Cairn(drives) as cairn:
        [command] = cairn.advised_commands()
        assert "EQUAL" in cairn.paste("cairn import disk1 --users --finish --bucket music")
        (drives.paths[0] / "music").rename(drives.home / "removed")
        assert "DIFFERENCE:" not in cairn.paste(command)
        cairn.ready()
        assert differences(drives.seen, observe_data(cairn.s3)) == []


def test_the_script_keeps_what_was_not_copied(drives):
    disk = drives.paths[0]
    (disk / "photos/link").symlink_to(drives.home)
    (disk / "backup").mkdir()
    foreign = {disk / "backup/part.1", disk / "music/notes.txt"}
    for path in foreign:
        path.write_text("not MinIO's")
    with Cairn(drives) as cairn:
        [command] = cairn.advised_commands()
        assert "symbolic link" in cairn.messages()
        # The operator's shell has none of the server's variables.
        refusal = as_minio.run(drives.home, command, {})
        assert refusal.returncode == 2 and "MINIO_ROOT_USER" in refusal.stderr
        assert as_minio.run(drives.home, command, drives.variables).returncode == 0
        cairn.ready()
    files, script = drives.files(), ["sh", disk / "_cairn/remove-minio-files.sh"]
    refusal = subprocess.run(script, capture_output=True, text=True)
    assert refusal.returncode == 1 and "of these buckets: photos." in refusal.stderr and drives.files() == files
    subprocess.run([*script, "--force"], check=True)
    assert {path for path, digest in drives.files().items() if digest} == foreign


def test_a_bucket_that_minio_deletes_later_does_not_come_back(drives):
    with Cairn(drives) as cairn:
        cairn.finished()
    with real_minio(drives) as old:
        old.mc("rb", "--force", "old/music")
    assert "the bucket music has changed" in drives.refusal()


@pytest.mark.parametrize("release", ["2025", pytest.param("2023", marks=pytest.mark.needs("minio-2023"))])
def test_odd_names_and_copies_are_read(tmp_path, release):
    drives = Drives(as_minio.link_names(tmp_path), is_sealed=True, release=release)
    with real_minio(drives) as old:
        old.s3.create_bucket(Bucket="odd")
        old.s3.put_bucket_versioning(Bucket="odd", VersioningConfiguration={"Status": "Enabled"})
        old.put("odd", "<a&b> \"'\t\b\f\u2028é", ServerSideEncryption="AES256")
        old.put("odd", "copied")
        old.s3.copy_object(Bucket="odd", Key="copied", CopySource="odd/copied", MetadataDirective="REPLACE")
        drives = replace(drives, seen=observe_data(old.s3))
    with Cairn(drives) as cairn:
        assert differences(drives.seen, observe_data(cairn.finished().s3)) == []
