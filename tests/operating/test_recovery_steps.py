"""Status names the restore, each command names the next one, and `drop-lost` drops exactly what is gone."""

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


class ThreeServers:
    """Three servers, and an operator without a terminal who pastes what Cairn prints."""

    def __init__(self, directory, stack, disks):
        self.addresses = free_addresses(3)
        self.credentials = f"{directory}/server0/credentials.toml"
        self.root = server.Store(binary(), self.credentials, Http(""))
        self.root.cli("secret", "new", secret := f"{directory}/secret")
        self.daemons = []
        for number, address in enumerate(self.addresses):
            data = f"{directory}/server{number}"
            volumes = [f"--volume={directory}/disk{number}{disk}=host{number}.{disk}" for disk in disks]
            self.daemons.append(Daemon(binary(), data, "server", "--data", data, "--listen", address,
                                       "--secret", secret, "--peers", ",".join(self.addresses), "--partitions", "2",
                                       "--swift-listen", "none", "--delete-grace", "1s", *volumes))
            stack.callback(self.daemons[-1].kill)
        for daemon in self.daemons:
            daemon.ready()
        self.root.wait_until_healthy()

    def put(self, name, seed):
        self.root.cli("object", "put", "--create-bucket", "files", name, "-", data=content(seed, LARGE))

    def lose_metadata(self, *numbers):
        for daemon in self.daemons:
            daemon.kill()
        for number in numbers:
            shutil.rmtree(f"{self.daemons[number].name}/meta")

    def paste(self, line, code=0):
        """Runs a command, and returns what it printed, with its errors first."""
        done = subprocess.run([binary(), *shlex.split(line)[1:]], capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, env=ENVIRONMENT, timeout=TIMEOUT_SECONDS)
        print(f"$ {line}\n{done.stderr}{done.stdout}")
        assert done.returncode == code
        return done.stderr + done.stdout

    def status(self, code=0, options=""):
        printed = self.paste(f"cairn cluster status --credentials {self.credentials} {options}", code)
        # A busy machine adds lines of progress.
        return re.sub(r"(?m)^waiting for .*\n", "", printed)

    def start_and_ask(self):
        """Returns the server to stop, and the restore that status prints."""
        assert "start every server" in self.status(3, "--timeout 1s")
        for daemon in self.daemons:
            daemon.start(binary())
        pattern = re.compile(r"Next: restore.*\n1\. Stop the server (\S+)\.\n.*\n +(cairn restore .*)")
        steps = wait_until("all servers wait", lambda: pattern.search(self.status(3, "--timeout 1s")))
        return self.daemons[self.addresses.index(steps[1])], steps[2]

    def follow(self, daemon, command, has_dead_disk=False):
        """Restores on a server, and follows the commands to their end. Returns them, and the restore's output."""
        daemon.kill()
        output = restored = self.paste(command)
        address = self.addresses[self.daemons.index(daemon)]
        assert f"Next: start {address}," in self.status(3, "--timeout 1s")
        daemon.start(binary())
        commands = [command]
        while (printed := re.search(r"(cairn [^`]*)`?$", output.splitlines()[-1])) and len(commands) < 6:
            command = printed[1]
            if len(commands) == 1:
                for each in self.daemons:
                    each.ready()
            else:
                # The servers have their own credentials.
                step = command.split(" --credentials")[0]
                assert f"`{step} --credentials {self.credentials}`" in self.status().splitlines()[0]
            output = self.paste(command, int(has_dead_disk and " show " in command))
            commands.append(command)
        self.root.cli("member", "list", "--voters", "3", "--wait", "1m")
        self.root.wait_until_healthy()
        return [re.match(r"cairn (?:recovery |volume )?(\S+)", line)[1] for line in commands], restored

    def assert_has(self, **seeds):
        assert [row["name"] for row in self.root.cli("object", "list", "files")] == sorted(seeds)
        for name, seed in seeds.items():
            assert self.root.run("object", "get", "files", name, "-").stdout == content(seed, LARGE)


def test_three_servers_return_with_five_commands_of_which_each_prints_the_next(tmp_path):
    with contextlib.ExitStack() as stack:
        servers = ThreeServers(tmp_path, stack, "a")
        root = servers.root
        servers.put("overwritten", 0)
        servers.put("deleted", 1)
        doomed = chunk_files(tmp_path)
        servers.put("unchanged", 2)
        root.cli("worker", "run", "backup", "--wait", "1m")
        servers.put("overwritten", 3)
        servers.put("added", 4)
        root.cli("object", "delete", "files", "deleted")
        wait_until("the old chunks are deleted", lambda: not doomed & chunk_files(tmp_path))
        servers.lose_metadata(0, 1, 2)

        commands, restored = servers.follow(*servers.start_and_ask())
        assert commands == ["restore", "show", "put-back", "drop-lost", "finish"]
        assert "1 bucket: default/files" in restored and "restored 1 bucket " in restored
        root.cli("cluster", "health", "--require-full-redundancy", "--wait", "1m")
        wait_until("a backup is stored", lambda: b"was backed up" in root.run("cluster", "health").stdout)
        servers.assert_has(unchanged=2, overwritten=3, added=4)


def test_one_survivor_of_three_and_a_blank_disk_need_no_order_and_end_healthy(tmp_path):
    with contextlib.ExitStack() as stack:
        servers = ThreeServers(tmp_path, stack, "ab")
        servers.root.cli("backup", backup := f"{tmp_path}/backup")
        # Without the first server, the second has to acknowledge every change.
        servers.daemons[0].stop()
        servers.put("first", 0)
        servers.put("second", 1)
        servers.lose_metadata(0, 2)
        shutil.rmtree(tmp_path / "disk2b")
        (tmp_path / "disk2b").mkdir()

        survivor, command = servers.start_and_ask()
        assert survivor is servers.daemons[1] and "--accept-loss" not in command
        assert "stop its server" in servers.paste(command, 1)
        from_backup = f"cairn restore {backup} --data {tmp_path}/new --address {servers.addresses[0]}"
        assert f"{servers.addresses[1]} runs, and still has its metadata" in servers.paste(from_backup, 1)

        commands, restored = servers.follow(survivor, command, has_dead_disk=True)
        assert commands == ["restore", "show", "rebuild", "finish"]
        assert f"{survivor.name}/meta-old. Keep it" in restored and Path(survivor.name, "meta-old/node.json").exists()
        servers.assert_has(first=0, second=1)


def test_drop_lost_drops_by_version_and_keeps_what_is_locked_frozen_or_replicated():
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
        for bucket in "frozen", "replica":
            s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
            s3.put_object(Bucket=bucket, Key=bucket, Body=content(2, LARGE))
        store.cairn("bucket", "set", "frozen", "-a", "main", "--frozen")
        store.cairn("replication", "accept", "replica", "-a", "main", "--user", "admin", "--discard")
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
        assert [(row["object"], row["reason"]) for row in plan["kept"]] == [
            ("locked", "locked"), ("frozen", "frozen"), ("replica", "replicated")]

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
        store.cairn("object", "put", "--create-bucket", "files", "small", "-",
                    input=b"inline at the time of the backup")
        store.cairn("backup", backup := f"{store.directory}/backup")
        store.stop()
        store.options[-1] = "200ms"
        store.start()
        wait_until("the pack is stored", lambda: not store.json("cluster", "health")["waiting"])
        assert chunk_files(store.data)
        restore(store, backup)
        report = store.json("recovery", "show", "--wait", "1m")
        assert (report["unclaimed"], report["next"]["command"]) == (0, "cairn recovery finish")

        store.cairn("object", "put", "--create-bucket", "files", "later", "-", input=content(1, LARGE))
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
