"""A command that fails, or that breaks something, says what to do next; and that works."""

import os
import re
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from support.build import binary
from support.daemon import free_addresses
from support.store import Store
from support.waiting import TIMEOUT_SECONDS, eventually


def run(store, *arguments, credentials=None, code=0):
    """All that a command prints."""
    environment = store.environment | {"CAIRN_CREDENTIALS": str(credentials or store.ready["credentials"])}
    done = subprocess.run([store.binary, *map(str, arguments)], env=environment, capture_output=True, text=True,
                          stdin=subprocess.DEVNULL, timeout=TIMEOUT_SECONDS)
    assert done.returncode == code, done.stderr
    return done.stdout + done.stderr


def advised(text):
    return shlex.split(re.search("`cairn ([^`]*)`", text)[1])


def test_restore_says_how_to_replace_a_user_that_is_newer_than_the_backup(tmp_path):
    with Store("--listen", *free_addresses(1)) as store:
        store.cairn("backup", tmp_path / "backup")
        store.cairn("user", "create", "newer", "--role", "operator", "--out", tmp_path / "newer.toml")
        shutil.copy(tmp_path / "newer.toml", store.ready["credentials"])
        store.stop()
        shutil.rmtree(f"{store.data}/meta")
        printed = run(store, "restore", tmp_path / "backup", "--data", f"{store.data}/meta",
                      "--address", store.ready["address"])
        store.start()
        assert "a restore went back" in run(store, "recovery", "show", code=4)
        os.rename(store.ready["credentials"], tmp_path / "old.toml")
        run(store, *shlex.split(re.search("(?m)^  cairn (user create .*)", printed)[1]))
        run(store, "recovery", "show", "--wait", "60s")


def test_a_new_credentials_file_replaces_none_and_names_the_console(tmp_path):
    file = tmp_path / "second.toml"
    with Store("--console-listen", "127.0.0.1:0") as store:
        store.cairn("user", "create", "second", "--role", "operator", "--out", file)
        assert run(store, "console", credentials=file).startswith(store.ready["console"] + "/enter")
        before = file.read_text()
        refusal = run(store, "user", "create", "third", "--role", "operator", "--out", file, code=6)
        assert "no user was created" in refusal and file.read_text() == before
        store.cairn("user", "show", "third", code=5)


def test_changing_the_own_password_says_how_to_mend_the_credentials(store, tmp_path):
    file = tmp_path / "own.toml"
    store.cairn("user", "create", "forgetful", "--role", "operator", "--out", file)
    store.cairn("user", "create", "colleague", "--role", "operator")
    assert "warning" not in run(store, "user", "set", "colleague", "--new-password", credentials=file)
    printed = run(store, "user", "set", "forgetful", "--new-password", credentials=file)
    assert f"{file} has the old password" in printed
    password = re.search(r"(?m)^password +(\S+)", printed)[1]
    file.write_text(re.sub("(?m)^key = .*", f'key = "{password}"', file.read_text()))
    run(store, "user", "list", credentials=file)


def test_put_counts_volumes_and_make_current_leads_to_the_versions(store):
    store.cairn("bucket", "create", "drafts", "--versioning", "unlimited")
    stored = store.cairn("object", "put", "drafts", "my plan", "-", input=os.urandom(1 << 20)).decode()
    assert "survives the loss of 2 volumes" in stored
    assert b"only as safe as the metadata" in store.cairn("object", "put", "drafts", "small", "-", input=b"x")
    store.cairn("object", "delete", "drafts", "my plan")
    listing = run(store, *advised(run(store, "object", "make-current", "drafts", "my plan", code=2)))
    assert re.search(r"version (\d+)", stored)[1] in listing
    assert "the current version]" not in " ".join(run(store, "object", "make-current", "--help").split())


def test_a_missing_account_is_spelled_out(store):
    set_quota = ("account", "set", "newco", "--quota", "1GiB")
    run(store, *advised(run(store, *set_quota, code=5)))
    run(store, *set_quota)
    assert "default:payroll" in run(store, "kms", "create", "payroll", code=2)


@pytest.mark.parametrize("way", ["volumes.json", "wiped"])
def test_a_reload_makes_a_volume_of_a_plain_directory_at_a_dead_disks_path(tmp_path, way):
    disks = [tmp_path / f"disk{number}" for number in range(7)]
    volumes = [f"--volume={disk}=host.{disk.name}" for disk in disks]
    with Store("--listen", *free_addresses(1), "--volume-silence", "2s", *volumes) as store:
        def expect_up(count):
            assert store.json("cluster", "status")["volumes"]["up"] == count

        store.stop()
        shutil.rmtree(disks[0])
        store.start()
        eventually(lambda: expect_up(6))
        dead = next(volume["id"] for volume in store.rows("volume", "list") if volume["liveness"] != "up")
        assert re.search("/wiped` there .* reload the server", run(store, "volume", "rebuild", dead, "--no-wait"))
        disks[0].mkdir()
        if way == "wiped":
            (disks[0] / "wiped").touch()
        else:
            record = Path(store.data, "volumes.json")
            without = re.sub(rf'"{re.escape(str(disks[0]))}": *"\w+",', "", record.read_text())
            assert without != record.read_text()
            record.write_text(without)
        store.process.send_signal(signal.SIGUSR1)
        eventually(lambda: expect_up(7))


@pytest.mark.parametrize(("command", "words"), [
    ("", "did not respond"), ("secret change", "one full restart"), ("recovery claim", "stand_in_keys"),
    ("replication status", "`comparing`"), ("object set", "`swift:`"), ("object unset", "`swift:`"),
    ("object link", "`swift:`"), ("object purge", "restored version"), ("apply", "Bad input"),
    ("iam check", "Resellers"), ("key create", "stays reserved"), ("object put", "SSE-C"), ("import", "SeaweedFS"),
])
def test_the_long_help_adds_details_to_the_short(command, words):
    short, long = (" ".join(subprocess.check_output([binary(), *command.split(), flag], text=True).split())
                   for flag in ("-h", "--help"))
    assert words in long and words not in short
    assert "Example" in long or "Quick start" in long
