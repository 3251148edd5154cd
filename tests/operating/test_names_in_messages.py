"""Commands take what S3 shows, and their messages name things as the user typed them."""

import re
import shlex
import subprocess
from pathlib import Path

import pytest

from support.build import binary
from support.store import Store

MISSING = ["bucket show X", "bucket du X", "bucket delete X", "bucket empty X", "bucket purge X --keep 1",
           "bucket set X --quota 1GiB", "bucket unset X --quota", "bucket rewind X --to 2020-01-01T00:00:00Z",
           "bucket snapshot X copy", "object list X", "object show X o", "object get X o -", "object delete X o",
           "object delete X o p", "object delete X o --version null", "object touch X o", "object explain X o",
           "object put X o - --no-autocreate", "object show X 11111111111111111111111111111111 --content",
           "replication status X", "replication stop X"]


def failure(*arguments, directory, **variables):
    """The message of a command or a daemon that fails."""
    done = subprocess.run([binary(), *arguments], cwd=directory, env={"HOME": str(directory)} | variables,
                          capture_output=True, text=True, timeout=120)
    assert done.returncode, done.stdout
    return done.stderr[done.stderr.index("error: "):]


def test_a_missing_bucket_has_its_name(store, main, bucket):
    messages = {command: store.cairn(*command.replace("X", "misspelt").split(), "-a", main.account, code=5).decode()
                for command in MISSING}
    assert {key: text for key, text in messages.items() if "no such bucket: misspelt" not in text} == {}
    # The other commands add the words that older scripts match.
    assert [key for key, text in messages.items() if key.startswith("bucket") and "container" in text] == []


def test_a_bucket_is_not_called_a_container(store, main, bucket):
    scope = ("-a", main.account)
    store.cairn("bucket", "set", bucket, *scope, "-p", "quota-bytes=1")
    said = store.cairn("object", "put", bucket, "o", "-", *scope, input=b"data", code=1)
    assert f"bucket {bucket} has a limit".encode() in said
    store.cairn("bucket", "set", bucket, *scope, "--frozen")
    assert f"bucket {bucket} is frozen".encode() in store.cairn("object", "put", bucket, "o", "-", *scope, code=6)
    store.cairn("bucket", "set", bucket, *scope, "--thaw")


def test_version_takes_the_ids_of_s3_and_delete_markers_are_counted(store, main, s3, bucket):
    def cairn(*arguments, **more):
        return store.cairn(*arguments, "-a", main.account, **more).decode()

    s3.put_object(Bucket=bucket, Key="o", Body=b"null")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(Bucket=bucket, Key="o", Body=b"second")["VersionId"]
    markers = [s3.delete_object(Bucket=bucket, Key=key)["VersionId"] for key in ("o", "o", "p")]
    assert "3 delete markers" in cairn("bucket", "show", bucket)
    assert "3 delete markers" in cairn("bucket", "du", bucket)
    assert f"{bucket} has 3 delete markers" in cairn("usage", "--limit", 1000)
    shown = store.json("bucket", "show", bucket, "-a", main.account)
    assert shown["delete_markers"] == {"count": 3, "is_complete": True}

    assert cairn("object", "get", bucket, "o", "-", "--version", "null") == "null"
    assert cairn("object", "get", bucket, "o", "-", "--version", version) == "second"
    older = cairn("object", "list", bucket, "--versions", "--marker", "o", "--version-marker", version, "--limit", 1)
    assert "old, null" in older
    assert 'no version "unknown"' in cairn("object", "delete", bucket, "o", "--version", "unknown", code=5)
    cairn("object", "delete", bucket, "o", "p", "--version", "null", code=2)
    for selected in ("null", version, markers[0]):
        cairn("object", "delete", bucket, "o", "--version", selected)
    left = s3.list_object_versions(Bucket=bucket)
    assert "Versions" not in left and [marker["VersionId"] for marker in left["DeleteMarkers"]] == markers[1:]


def test_lost_credentials_lead_to_a_command_that_works():
    with Store() as store:
        file = Path(store.ready["credentials"])
        for _ in range(2):
            store.stop()
            file.unlink()
            store.start()
            said = failure("bucket", "list", directory=store.directory, CAIRN_CREDENTIALS=str(file))
            assert said.startswith("error: CAIRN_CREDENTIALS: no credentials") and f"--out {file}`" in said
            said = failure("bucket", "list", directory=store.directory, CAIRN_DATA=store.data)
            assert f"--secret-file {store.data}/secret" in said
            command = shlex.split(re.findall("`cairn (user create [^`]*)`", store.log())[-1])
            subprocess.run([binary(), *command, "--timeout", "50s"], check=True, capture_output=True, env={})
            store.ready["credentials"] = str(file)
            store.cairn("user", "list")
        store.cairn("user", "set", command[2], "--new-key")
        assert b"--secret-file" in store.cairn("bucket", "list", code=4)


@pytest.mark.parametrize("variables, settings, origin", [
    ({"CAIRN_TRANSFER_MEMORY": "1MiB"}, "", "CAIRN_TRANSFER_MEMORY"),
    ({}, '[limits]\ntransfer_memory = "1MiB"', "`transfer_memory` in [limits] of cairn.toml"),
])
def test_a_bad_setting_is_named_where_it_was_set(tmp_path, variables, settings, origin):
    (tmp_path / "cairn.toml").write_text(settings)
    said = failure("server", "--config", "cairn.toml", directory=tmp_path, CAIRN_LISTEN="127.0.0.1:0", **variables)
    assert said.startswith(f"error: {origin}: ")
