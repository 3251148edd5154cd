"""After a restore, each command names the next one, and `drop-lost` drops exactly what is gone."""

import contextlib
import json
import re
import shlex
import shutil
import subprocess
from pathlib import Path

from support import server
from support.build import binary
from support.daemon import ENVIRONMENT, Daemon, free_addresses
from support.data import content
from support.http import Http
from support.store import Store
from support.waiting import TIMEOUT_SECONDS, wait_until

LARGE = 200_000


def chunk_files(directory):
    return {path for path in Path(directory).glob("**/chunks/*/*") if path.is_file()}


def at_one_address(*options):
    return Store("--listen", *free_addresses(1), *options)


def restore(store, backup):
    store.stop()
    shutil.rmtree(f"{store.data}/meta")
    store.cairn("restore", backup, "--data", f"{store.data}/meta", "--address", store.ready["address"])
    store.start()


def test_three_servers_return_with_five_commands_of_which_each_prints_the_next(tmp_path):
    addresses = free_addresses(3)
    credentials = f"{tmp_path}/server0/credentials.toml"
    root = server.Store(binary(), credentials, Http(""))
    root.cli("secret", "new", secret := f"{tmp_path}/secret")

    def put(name, body):
        root.cli("object", "put", "files", name, "-", data=body)

    with contextlib.ExitStack() as stack:
        servers = []
        for number, address in enumerate(addresses):
            data = f"{tmp_path}/server{number}"
            Path(data).mkdir(mode=0o700)
            shutil.copy(secret, data)
            servers.append(Daemon(binary(), data, "server", "--data", data, "--listen", address, "--partitions", "2",
                                  "--secret", f"{data}/secret",
                                  "--peers", ",".join(addresses), "--swift-listen", "none", "--delete-grace", "1s",
                                  f"--volume={tmp_path}/volume{number}=host{number}.a"))
            stack.callback(servers[-1].kill)
        for daemon in servers:
            daemon.ready()
        root.wait_until_healthy()
        for number, name in enumerate(["overwritten", "deleted"]):
            put(name, content(number, LARGE))
        doomed = chunk_files(tmp_path)
        put("unchanged", content(2, LARGE))
        root.cli("backup", backup := f"{tmp_path}/backup")
        put("overwritten", content(3, LARGE))
        put("added", content(4, LARGE))
        root.cli("object", "delete", "files", "deleted")
        wait_until("the old chunks are deleted", lambda: not doomed & chunk_files(tmp_path))
        for daemon in servers:
            daemon.kill()
        for daemon in servers:
            shutil.rmtree(f"{daemon.name}/meta")

        def paste(line):
            """Runs a command, and returns the one in the last line of its output."""
            done = subprocess.run([binary(), *shlex.split(line)[1:]], capture_output=True, text=True,
                                  stdin=subprocess.DEVNULL, env=ENVIRONMENT | {"CAIRN_CREDENTIALS": credentials},
                                  timeout=TIMEOUT_SECONDS)
            print(f"$ {line}\n{done.stderr}{done.stdout}")
            assert done.returncode == 0
            printed = re.search(r"(cairn [^`]*)`?$", done.stdout.splitlines()[-1])
            return printed[1] if printed else None

        commands = []
        command = paste(f"cairn restore {backup} --data {servers[0].name}/meta --address {addresses[0]}")
        for daemon in servers:
            daemon.start(binary())
        for daemon in servers:
            daemon.ready()
        while command and len(commands) < 4:
            if commands:
                assert f"`{command}`" in root.run("cluster", "status").stdout.decode().splitlines()[0]
            commands.append(command)
            command = paste(command)
        assert [line.split()[2] for line in commands] == ["show", "put-back", "drop-lost", "finish"]
        assert command is None

        root.cli("member", "list", "--voters", "3", "--wait", "1m")
        root.wait_until_healthy()
        root.cli("cluster", "health", "--require-tolerance", "2", "--wait", "1m")
        wait_until("a backup is stored", lambda: b"was backed up" in root.run("cluster", "health").stdout)
        assert [row["name"] for row in root.cli("object", "list", "files")] == ["added", "overwritten", "unchanged"]
        for name, seed in ("unchanged", 2), ("overwritten", 3), ("added", 4):
            assert root.run("object", "get", "files", name, "-").stdout == content(seed, LARGE)


def test_drop_lost_drops_by_version_and_keeps_what_is_locked():
    with at_one_address("--audit-file", "audit.jsonl", "--pack-after", "200ms") as store:
        s3 = store.user().s3
        s3.create_bucket(Bucket="files", ObjectLockEnabledForBucket=True)

        def put(key, size=LARGE, **more):
            s3.put_object(Bucket="files", Key=key, Body=content(size, size), **more)

        put("current-lost")
        intact = chunk_files(store.data)
        put("current-lost", LARGE + 1)
        put("old-lost")
        put("locked", ObjectLockLegalHoldStatus="ON")
        store.cairn("object", "link", "files", "old-lost", "files", "link", "-a", "main")
        upload = s3.create_multipart_upload(Bucket="files", Key="upload")["UploadId"]
        s3.upload_part(Bucket="files", Key="upload", UploadId=upload, PartNumber=1, Body=content(1, LARGE))
        unpacked = chunk_files(store.data)
        put("packed", 100)
        wait_until("the pack is stored", lambda: not store.json("cluster", "health")["waiting"])
        assert chunk_files(store.data) > unpacked
        doomed = chunk_files(store.data) - intact
        put("old-lost", LARGE + 2)
        store.cairn("backup", backup := f"{store.directory}/backup")
        store.stop()
        for file in doomed:
            file.unlink()
        # After a crash, a start rebuilds the index from the files.
        store.start()
        store.process.kill()
        restore(store, backup)

        assert store.json("recovery", "show", "--wait", "1m")["next"]["command"] == "cairn recovery drop-lost"
        listed = subprocess.run([store.binary, "cluster", "lost", "--credentials", store.ready["credentials"]],
                                capture_output=True, text=True).stdout
        assert "`cairn recovery drop-lost`" in listed.splitlines()[-1]
        plan = store.json("recovery", "drop-lost", "--plan")
        assert [(row["object"], bool(row["becomes_current"])) for row in plan["dropped"]] == [
            ("current-lost", True), ("link", False), ("old-lost", False), ("packed", False), ("upload", False)]
        assert [(row["object"], row["reason"]) for row in plan["kept"]] == [("locked", "locked")]

        done = store.json("recovery", "drop-lost")
        assert (done["dropped"], done["kept"], done["next"]["step"]) == (plan["dropped"], plan["kept"], "finish")
        assert store.json("recovery", "drop-lost")["dropped"] == []
        s3 = store.user().client()
        versions = s3.list_object_versions(Bucket="files")
        assert [(row["Key"], row["Size"]) for row in versions["Versions"]] == [
            ("current-lost", LARGE), ("locked", LARGE), ("old-lost", LARGE + 2)]
        assert "DeleteMarkers" not in versions and "Uploads" not in s3.list_multipart_uploads(Bucket="files")
        assert store.cairn("object", "get", "files", "current-lost", "-", "-a", "main") == content(LARGE, LARGE)

        assert store.json("recovery", "finish")["next"]["command"] == "cairn cluster lost"
        assert b"--version VERSION" in store.cairn("cluster", "lost")
        assert b"the recovery is finished" in store.cairn("recovery", "drop-lost", code=6)
        store.stop()
        lines = [json.loads(line) for line in Path(store.directory, "audit.jsonl").read_text().splitlines()]
        assert {line["object"] for line in lines if line.get("api") == "recovery"} == {
            row["object"] for row in plan["dropped"]}
        assert "cairn:DropLost" in {line.get("action") for line in lines}


def test_a_pack_of_known_objects_is_not_unclaimed_and_finish_names_what_it_gives_up():
    with at_one_address("--pack-after", "5m") as store:
        store.cairn("object", "put", "files", "small", "-", input=b"inline at the time of the backup")
        store.cairn("backup", backup := f"{store.directory}/backup")
        store.stop()
        store.options[-1] = "200ms"
        store.start()
        wait_until("the pack is stored", lambda: not store.json("cluster", "health")["waiting"])
        assert chunk_files(store.data)
        restore(store, backup)
        report = store.json("recovery", "show", "--wait", "1m")
        assert (report["unclaimed"], report["next"]["command"]) == (0, "cairn recovery finish")

        store.cairn("object", "put", "files", "later", "-", input=content(1, LARGE))
        restore(store, backup)
        shown = store.cairn("recovery", "show", "--wait", "1m", "--timeout", "41s")
        assert shown.endswith(b" cairn recovery put-back --timeout 41s\n")
        assert b"given up    6 chunks" in store.cairn("recovery", "finish")


def test_a_disk_that_the_backup_lacks_holds_up_drop_lost_and_finish(tmp_path):
    disks = [tmp_path / name for name in "abcd"]
    for disk in disks:
        disk.mkdir()
    with at_one_address(*(f"--volume={disk}" for disk in disks[:3])) as store:
        store.cairn("backup", backup := tmp_path / "backup")
        store.stop()
        store.options.append(f"--volume={disks[3]}")
        store.start()
        store.stop()
        disks[3].rename(away := tmp_path / "away")
        restore(store, backup)
        wait_until("the known disks are searched", lambda: len(store.json("recovery", "show")["searched"]) == 3)
        for command in "drop-lost", "finish":
            assert f"{store.ready['address']} cannot open 1 volume" in store.cairn("recovery", command, code=6).decode()

        store.stop()
        away.rename(disks[3])
        store.start()
        assert len(store.json("recovery", "show", "--wait", "1m")["searched"]) == 4
        store.cairn("recovery", "finish")
