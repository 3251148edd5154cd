"""A command's verdict claims only what the command has checked."""

import json
import os
import subprocess
from pathlib import Path

import requests

from support.store import MIB, Store, raises_s3_error
from support.waiting import eventually


def run(store: Store, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = store.environment | (variables or {"CAIRN_CREDENTIALS": store.ready["credentials"]})
    return subprocess.run([store.binary, *arguments], env=environment, capture_output=True, text=True, timeout=120)


def test_a_check_finds_a_corrupt_chunk_and_notes_name_a_volume_that_is_down(tmp_path: Path) -> None:
    with Store() as store:
        store.cairn("worker", "set", "repair", "--pause", "1h")
        store.cairn("object", "put", "--create-bucket", "c", "o", "-", input=os.urandom(MIB))
        locate = ("object", "locate", "c", "o", "--check")
        assert store.cairn(*locate).count(b"intact") == 6

        chunk = max(Path(store.data, "volumes").glob("*/chunks/*/*"), key=lambda path: path.stat().st_size)
        with chunk.open("r+b") as file:
            file.seek(1000)
            file.write(bytes(64))
        # A reader may not have the disks read whole chunks.
        reader = store.user("default:reader", "reader")
        unread = run(store, *locate, CAIRN_ADDRESS=store.ready["address"], CAIRN_ACCESS_KEY=reader.access_key or "",
                     CAIRN_SECRET_KEY=reader.secret_key or "")
        assert unread.stdout.count("present") == 6 and "data may not have been read" in unread.stderr, unread

        checked = run(store, *locate, "--json")
        states = sorted((it["state"], it["data_read"]) for it in json.loads(checked.stdout)["chunks"])
        assert (checked.returncode, states) == (1, [("damaged", True)] + [("whole", True)] * 5)

        store.cairn("backup", tmp_path / "backup")
        assert b"Only this file was checked" in store.cairn("backup", "check", tmp_path / "backup")

        assert "leaves out" not in run(store, "worker", "list").stderr
        store.stop()
        volume = max(Path(store.data, "volumes").iterdir())
        volume.rename(volume.parent.parent / "pulled")
        store.start()

        def names_the_volume() -> None:
            assert "leaves out volumes that are down" in run(store, "worker", "list").stderr
            body = requests.get(store.ready["health"], timeout=30).text
            warnings = [line for line in body.splitlines() if line.startswith("warning: ")]
            assert warnings and run(store, "ready", store.ready["address"]).stderr.splitlines() == warnings
            assert "unreachable" in run(store, "object", "repair", "c", "o", "--no-wait").stderr

        eventually(names_the_volume)


def test_activity_names_a_disabled_key_only_if_it_has_signed(store: Store) -> None:
    user = store.user("retired:admin")
    disabled, forged = user.with_new_key(), user.with_new_key()
    forged.secret_key = "wrong"
    for key in forged, disabled:
        store.cairn("key", "set", key.access_key, "--disable")
        with raises_s3_error(403, "InvalidAccessKeyId"):
            key.s3.list_buckets()

    def names_the_key() -> None:
        callers = store.json("top", "--account", "retired", "--window", "60s")["activity"]["tables"]["callers"]
        assert [row["key"] for row in callers if row["name"] == user.name] == [disabled.access_key]

    eventually(names_the_key)
