"""The data disks hold the secret together, and no single one holds it. Objects whose key is lost count as lost."""

import contextlib
import itertools
import json
import os
import shutil
import subprocess
import tempfile
import tomllib
from pathlib import Path

import pytest

from support.advice import follow
from support.as_minio import KEY, SETTINGS, client, link_names, run, serve
from support.build import binary
from support.mounted_disks import MountedDisks
from support.store import Store
from support.waiting import wait_until

DISKS = "minio server disk{1...4}"
needs_mounts = pytest.mark.needs("mounts")


@contextlib.contextmanager
def store_on_disks(tmp_path, count, volumes=lambda disks: disks):
    """A store with an encrypted object, and a function that reads it with the first access key."""
    with MountedDisks(tmp_path, count) as disks:
        paths = ",".join(map(str, volumes(disks.paths)))
        with Store("--volume", paths, "--partitions", "1", "--volume-silence", "2s") as store:
            user = store.user()
            bucket = user.bucket()
            user.s3.put_object(Bucket=bucket, Key="sealed", Body=b"data", ServerSideEncryption="AES256")
            yield store, disks, lambda: user.client().get_object(Bucket=bucket, Key="sealed")["Body"].read()


def held_by(*sources):
    """The secret that these volumes hold together, if any."""
    with tempfile.TemporaryDirectory() as directory:
        out = Path(directory, "secret")
        done = subprocess.run([binary(), "secret", "export", *sources, "--out", out], capture_output=True)
        return out.read_text() if done.returncode == 0 else None


def assert_split(disks, secret):
    assert all(held_by(*pair) == secret for pair in itertools.combinations(disks, 2))
    for disk in disks:
        assert held_by(disk) is None
        for file in (file for file in disk.rglob("*") if file.is_file() and file.name != "ballast"):
            assert secret[:64].encode() not in file.read_bytes(), file


def secret_of(store):
    return Path(store.data, "secret").read_text()


def status_of(store):
    return store.cairn("status").decode()


def lose_system_disk(store):
    def has_copies():
        warnings = store.json("cluster", "health")["warnings"]
        return any(it["kind"] == "metadata_copies" and it["current"] >= it["needed"] > 0 for it in warnings)

    wait_until("the metadata is copied", has_copies)
    store.daemon.kill()
    shutil.rmtree(store.data)


@needs_mounts
def test_the_secret_returns_after_each_step_of_a_rotation(tmp_path):
    with store_on_disks(tmp_path, 3) as (store, disks, read):
        assert "any 2 of 3 data disks hold the secret together" in status_of(store)
        for _ in range(3):
            store.cairn("secret", "next", f"{store.data}/secret", "--now")
            store.stop()
            store.start()
            secret = secret_of(store)
            lose_system_disk(store)
            store.start()
            assert secret_of(store) == secret and read() == b"data"
        assert_split(disks.paths, secret)


@needs_mounts
def test_damaged_files_are_replaced_and_a_named_secret_gets_no_shares(tmp_path):
    with store_on_disks(tmp_path, 3) as (store, disks, read):
        secret = secret_of(store)
        store.stop()
        Path(store.data, "secret").write_text("damage")
        (disks.paths[0] / "secret.share").write_text("damage")
        store.start()
        assert read() == b"data"
        assert_split(disks.paths, secret)

        store.stop()
        store.options += ["--secret", f"{store.data}/secret"]
        store.start()
        assert not list(tmp_path.glob("disk*/secret*")) and "keep a copy" in status_of(store)
        # A store of an earlier release has no shares either.
        store.stop()
        del store.options[-2:]
        store.start()
        assert_split(disks.paths, secret)


@needs_mounts
def test_volumes_on_one_disk_count_once(tmp_path):
    def volumes(disks):
        return [disk / name for disk in disks for name in "ab"] + ["data/own"]

    with store_on_disks(tmp_path, 2, volumes) as (store, disks, _):
        first, second = disks.paths
        assert held_by(first / "a", first / "b") is None
        assert held_by(first / "a", second / "b") == secret_of(store)
        assert not Path(store.data, "own/secret.share").exists()


@needs_mounts
def test_the_last_data_disk_gets_the_whole_secret_once_the_other_is_given_up(tmp_path):
    with store_on_disks(tmp_path, 2) as (store, disks, read):
        store.stop()
        disks.destroy(disks.paths[1])
        store.start()
        assert held_by(disks.paths[0]) is None

        def down():
            return [volume["id"] for volume in store.rows("volume", "list") if volume["liveness"] == "down"]

        wait_until("the volume is down", down)
        store.cairn("volume", "rebuild", *down(), "--no-wait")
        wait_until("the last disk has the secret", lambda: held_by(disks.paths[0]) == secret_of(store))
        assert read() == b"data"


@needs_mounts
def test_one_data_disk_survives_the_system_disk_and_status_says_what_it_holds(tmp_path):
    with store_on_disks(tmp_path, 1) as (store, _, read):
        assert "one data disk alone holds the whole secret" in status_of(store)
        lose_system_disk(store)
        store.start()
        assert read() == b"data"


@needs_mounts
def test_a_restore_from_data_disks_brings_the_secret_back(tmp_path):
    with store_on_disks(tmp_path, 3) as (store, disks, _):
        secret, address = secret_of(store), store.ready["address"]
        lose_system_disk(store)
        subprocess.run([binary(), "restore", *disks.paths[:2], "--data", f"{store.data}/meta", "--address", address,
                        "--accept-loss"], check=True)
        assert secret_of(store) == secret


@contextlib.contextmanager
def minio(home, variables=None):
    """A server with an encrypted object, which it must be able to read."""
    with serve(home, DISKS, KEY | (variables or {})) as server:
        s3 = client(server)
        if server.ready()["created"]:
            s3.create_bucket(Bucket="files")
            s3.put_object(Bucket="files", Key="sealed", Body=b"data", ServerSideEncryption="AES256")
        assert s3.get_object(Bucket="files", Key="sealed")["Body"].read() == b"data"
        yield server


def test_no_disk_of_minio_has_the_secret_and_its_path_still_serves_commands(tmp_path):
    home = link_names(tmp_path)
    disks = [home / f"disk{number}" for number in (1, 2, 3, 4)]
    secrets = []
    # The variable is meant for commands, and does not decline the shares.
    for name in "disk1/_cairn/secret", "disk1/.cairn/secret", "disk3/_cairn/secret":
        with minio(home, {"CAIRN_SECRET_FILE": name}):
            secrets.append(held_by(home / name))
            reset = run(home, "cairn secret reset disk1/_cairn/secret --lose-keys", {"CAIRN_DATA": "disk1"})
            assert reset.returncode and "is not lost" in reset.stderr, reset.stderr
            step = run(home, "cairn secret next disk1/_cairn/secret --now", {"CAIRN_DATA": "disk1"})
            assert step.returncode == 0, step.stderr
    with minio(home):
        listed = run(home, "cairn user list --secret-file disk1/_cairn/secret", {"CAIRN_DATA": "disk1"})
        assert "operator" in listed.stdout, listed.stderr
    secrets.append(held_by(*disks))
    assert len(set(secrets)) == 4 and secrets[3][:64] != secrets[0][:64]
    assert_split(disks, secrets[3])


def test_the_whole_copies_of_an_earlier_release_become_shares(tmp_path):
    home = link_names(tmp_path)
    disks = [home / f"disk{number}" for number in (1, 2, 3, 4)]
    with minio(home):
        secret = held_by(*disks)
    for disk in disks:
        (disk / "_cairn-volume/secret.share").unlink()
    for disk in disks[1:]:
        (disk / "_cairn/secret").touch(0o600)
        (disk / "_cairn/secret").write_text(secret)
    with minio(home):
        pass
    assert_split(disks, secret)


def test_a_wrong_secret_destroys_no_share_and_the_right_one_can_be_named(tmp_path):
    home = link_names(tmp_path)
    with minio(home):
        assert run(home, "cairn secret export disk1/_cairn/secret --out right", {}).returncode == 0
    assert run(home, "cairn secret new wrong", {}).returncode == 0
    with serve(home, DISKS, KEY | {"CAIRN_SECRET_FILE": "wrong"}) as server, contextlib.suppress(Exception):
        # The declared key cannot be checked, so the start may fail.
        server.ready()
    assert held_by(home / "disk1", home / "disk2") == (home / "right").read_text()
    with minio(home, {"CAIRN_SECRET_FILE": "right"}):
        assert not list(home.glob("disk*/_cairn-volume/secret*"))
    refused = run(home, DISKS, SETTINGS | KEY)
    assert refused.returncode == 2 and "CAIRN_SECRET_FILE" in refused.stderr, refused.stderr


def users_seen_by(home, file):
    return run(home, f"cairn user list --credentials {file}", {})


def test_no_disk_of_minio_alone_logs_in(tmp_path):
    home = link_names(tmp_path)
    with minio(home):
        file = home / "disk1/_cairn/credentials.toml"
        assert "operator" in users_seen_by(home, file).stdout
        assert "secret_key" not in file.read_text()
        copy = shutil.copy(file, home / "copy.toml")
        refused = users_seen_by(home, copy)
        assert refused.returncode and "is encrypted" in refused.stderr, refused.stderr


def test_the_credentials_of_an_earlier_release_stop_working_on_every_disk(tmp_path):
    home = link_names(tmp_path)
    own, former = (home / f"disk{number}/_cairn/credentials.toml" for number in (1, 2))
    with minio(home):
        for name in "own", "former":
            create = f"user create {name} --role operator --out {name}.toml"
            for command in create, f"key create {name} --save {name}.toml":
                run(home, f"cairn {command}", {"CAIRN_DATA": "disk1"}).check_returncode()
    shutil.copy(home / "own.toml", own)
    shutil.copy(home / "former.toml", former)
    with minio(home):
        assert "operator" in users_seen_by(home, own).stdout
        assert "secret_key" not in own.read_text() and not former.exists()
        address = tomllib.loads(own.read_text())["address"]
        for name in "own", "former":
            text = (home / f"{name}.toml").read_text()
            old = tomllib.loads(text.replace("# access_key", "access_key").replace("# secret_key", "secret_key"))
            for fields in ("user", "key"), ("access_key", "secret_key"):
                lines = [f'address = "{address}"'] + [f'{field} = "{old[field]}"' for field in fields]
                (home / f"{name}.toml").write_text("\n".join(lines))
                refused = users_seen_by(home, f"{name}.toml")
                assert refused.returncode and "nothing listens" not in refused.stderr, refused.stderr


def test_a_named_path_that_stands_for_the_shares_keeps_them(tmp_path):
    home = link_names(tmp_path)
    disks = [home / f"disk{number}" for number in (1, 2, 3, 4)]
    with minio(home):
        secret = held_by(*disks)
    with minio(home, {"CAIRN_SECRET_FILE": "disk1/secret"}):
        assert "operator" in users_seen_by(home, "disk1/_cairn/credentials.toml").stdout
    assert_split(disks, secret)


def test_a_named_secret_that_is_mounted_from_a_data_disk_stays(tmp_path):
    home = link_names(tmp_path)
    with minio(home):
        run(home, "cairn secret export disk1/_cairn/secret --out disk2/_cairn/secret", {}).check_returncode()
    # Like a bind mount, a hard link gives the same inode a second path.
    os.link(home / "disk2/_cairn/secret", home / "mounted")
    with minio(home, {"CAIRN_SECRET_FILE": "mounted"}):
        assert not list(home.glob("disk*/_cairn-volume/secret*"))
        assert (home / "disk2/_cairn/secret").exists()
        assert "operator" in users_seen_by(home, "disk1/_cairn/credentials.toml").stdout


def test_status_advises_saving_the_named_secret_and_not_an_old_copy():
    with Store("--partitions", "1") as store:
        store.stop()
        named = shutil.copy(f"{store.data}/secret", f"{store.directory}/named")
        store.options += ["--secret", named]
        store.start()
        assert f"keep a copy of {named} " in status_of(store)


def give_up_secret(store):
    os.remove(f"{store.data}/secret")
    subprocess.run([binary(), "secret", "reset", f"{store.data}/secret", "--lose-keys"], check=True)


@contextlib.contextmanager
def unmounted(disks):
    for disk in disks.paths:
        disks.unmount(disk)
    yield
    for disk in disks.paths:
        disks.mount(disk)


@needs_mounts
def test_a_reset_is_cancelled_if_the_disks_return_before_the_start(tmp_path):
    with store_on_disks(tmp_path, 3) as (store, disks, read):
        secret = secret_of(store)
        store.stop()
        with unmounted(disks):
            give_up_secret(store)
        store.start()
        assert secret_of(store) == secret and read() == b"data"
        assert_split(disks.paths, secret)


@needs_mounts
def test_shares_that_return_after_a_reset_are_set_aside(tmp_path):
    with store_on_disks(tmp_path, 3) as (store, disks, _):
        secret = secret_of(store)
        store.stop()
        shares = {disk / "secret.share": (disk / "secret.share").read_bytes() for disk in disks.paths}
        for file in shares:
            file.unlink()
        give_up_secret(store)
        store.start()
        store.stop()
        for file, share in shares.items():
            file.write_bytes(share)
        store.start()
        assert secret_of(store) != secret
        assert_split(disks.paths, secret_of(store))
        copies = [tmp_path / f"copy{number}" for number in (1, 2)]
        for disk, copy in zip(disks.paths[:2], copies, strict=True):
            copy.mkdir()
            (aside,) = disk.glob("secret.share.replaced-*")
            shutil.copy(aside, copy / "secret.share")
            shutil.copy(disk / "volume.json", copy)
        assert held_by(*copies) == secret


@needs_mounts
def test_a_second_recovery_revokes_the_credentials_of_the_first(tmp_path):
    with store_on_disks(tmp_path, 3) as (store, _, read):
        lose_system_disk(store)
        store.start()
        file = Path(store.ready["credentials"])
        lost = file.read_text()
        lose_system_disk(store)
        store.start()
        assert read() == b"data" and 'result="failed"' not in store.log()
        assert store.cairn("user", "list").decode().count("operator@") == 1
        new = tomllib.loads(file.read_text())
        old = tomllib.loads(lost.replace("# access_key", "access_key").replace("# secret_key", "secret_key"))
        copy = tmp_path / "lost.toml"
        copy.touch(0o600)
        for login, fields in (new, ("user", "key")), (old, ("user", "key")), (old, ("access_key", "secret_key")):
            lines = [f'address = "{new["address"]}"'] + [f'{field} = "{login[field]}"' for field in fields]
            copy.write_text("\n".join(lines))
            done = subprocess.run([binary(), "bucket", "list", "--account", "main", "--credentials", copy], env={},
                                  capture_output=True)
            assert (done.returncode == 0) == (login is new), done


def failing_report(store, *words):
    done = subprocess.run([binary(), *words, "--json"], env={"CAIRN_CREDENTIALS": store.ready["credentials"]},
                          capture_output=True)
    assert done.returncode == 1, done
    return json.loads(done.stdout)


def test_objects_under_a_lost_master_key_are_lost_until_they_are_deleted():
    with Store("--partitions", "1") as store:
        user = store.user()
        bucket = user.bucket()
        store.cairn("kms", "create", "main:key")
        managed = {"ServerSideEncryption": "AES256"}
        objects = {"small": (10, managed), "large": (300_000, managed), "plain": (10, {}),
                   "kms": (10, {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "key"})}
        for name, (size, encryption) in objects.items():
            user.s3.put_object(Bucket=bucket, Key=name, Body=os.urandom(size), **encryption)
        store.cairn("kms", "disable", "main:key")
        store.cairn("cluster", "health")

        store.stop()
        os.remove(f"{store.data}/secret")
        subprocess.run([binary(), "secret", "reset", f"{store.data}/secret", "--lose-keys"], check=True)
        store.start()
        user.with_new_key().s3.put_object(Bucket=bucket, Key="later", Body=b"data", **managed)
        status = failing_report(store, "status")
        assert status["state"] == "critical" and "their key is lost" in status["verdict"]
        assert failing_report(store, "cluster", "health")["verdict"]["kind"] == "lost"
        lost = store.rows("cluster", "lost")
        assert [it["object"] for it in lost] == ["kms", "large", "small"]

        def delete_lost():
            for it in lost:
                store.cairn("object", "delete", bucket, it["object"], "--account", "main", "--version", it["version"])

        follow(store, "keys_lost", by_hand=delete_lost, says="delete the versions that `cairn cluster lost` lists")
        store.cairn("cluster", "health")


def test_the_manuals_commands_export_the_secret(tmp_path):
    page = Path(__file__).parents[2] / "deploy/docs/operate/backup-and-restore.md"
    commands = [line for line in page.read_text().splitlines() if line.startswith("cairn secret export")]
    assert commands
    home = link_names(tmp_path)
    with minio(home):
        pass
    paths = {"/disks/a": "disk3", "/disks/b": "disk4", "/data1/_cairn/secret": "disk1/_cairn/secret"}
    for number, command in enumerate(commands):
        paths["/root/cairn.secret"] = f"exported{number}"
        run(home, " ".join(paths.get(word, word) for word in command.split()), {}).check_returncode()
        assert (home / f"exported{number}").read_text() == held_by(home / "disk1", home / "disk2")
