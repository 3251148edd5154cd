"""What Cairn advises does no harm, and works when it is pasted."""

import contextlib
import glob
import os
import re
import shutil
import subprocess

from botocore.exceptions import ClientError

from support.advice import follow
from support.build import binary
from support.daemon import free_addresses
from support.store import Store
from support.temporary import TemporaryServer
from support.waiting import eventually


@contextlib.contextmanager
def chunk_server(store, *locations):
    """A further chunk server of the store, with a volume at each location."""
    server = TemporaryServer(binary(), [f"--volume={location}={location}" for location in locations])
    for location in locations:
        os.mkdir(os.path.join(server.directory, location))
    server.command = ["chunk", "--data", server.data, "--meta", store.ready["address"],
                      "--secret", f"{store.data}/secret"]
    with server:
        yield server


def test_cluster_lost_lists_only_the_unreadable_objects_of_a_pack():
    with Store("--pack-after", "5m", "--partitions", "1") as store:
        user = store.user()
        bucket = user.bucket()
        bodies = {f"small{number:02}": os.urandom(50_000) for number in range(20)}
        for key, body in bodies.items():
            user.s3.put_object(Bucket=bucket, Key=key, Body=body)
        store.stop()
        store.options[store.options.index("5m")] = "100ms"
        store.start()

        def assert_packed():
            assert all(store.json("object", "locate", bucket, key, "-a", "main")["chunks"] for key in bodies)

        eventually(assert_packed)
        # One data chunk and both parity chunks.
        for path in glob.glob(f"{store.data}/volumes/*/chunks/*/*"):
            if path.split(".")[-2] in "045":
                os.remove(path)
        s3 = user.client()

        def is_readable(key):
            try:
                return s3.get_object(Bucket=bucket, Key=key)["Body"].read() == bodies[key]
            except ClientError:
                return False

        unreadable = {key for key in bodies if not is_readable(key)}
        assert 0 < len(unreadable) < len(bodies)
        store.cairn("object", "repair", bucket, min(unreadable), "-a", "main", "--wait", "60s", code=1)
        assert {lost["object"] for lost in store.rows("cluster", "lost")} == unreadable


def test_cluster_lost_explains_the_lost_part_of_an_incomplete_upload():
    with Store("--volume-silence", "1s") as store:
        user = store.user()
        upload = {"Bucket": user.bucket(), "Key": "film"}
        upload["UploadId"] = user.s3.create_multipart_upload(**upload)["UploadId"]
        user.s3.upload_part(**upload, PartNumber=1, Body=os.urandom(1 << 20))
        for number in "123":
            shutil.rmtree(shutil.move(f"{store.data}/volumes/{number}", f"{store.data}/dead"))

        def assert_explained(expected):
            listed = subprocess.run([store.binary, "cluster", "lost", "--credentials", store.ready["credentials"]],
                                    capture_output=True, text=True, check=True)
            assert "No object is known to be unreadable" in listed.stdout
            assert ("incomplete multipart uploads" in listed.stderr) == expected, listed

        eventually(lambda: assert_explained(True))
        user.s3.abort_multipart_upload(**upload)
        # The parts are purged in the background, and each call starts a census.
        eventually(lambda: store.cairn("cluster", "health"))
        eventually(lambda: assert_explained(False))


def test_host_rebuild_spares_the_new_machine_that_has_the_old_name():
    with Store("--volume-silence", "1s") as store:
        def assert_states(expected):
            volumes = [one for one in store.rows("volume", "list") if one["location"].startswith("node2.")]
            assert [(one["liveness"], one["administrative"]) for one in volumes] == expected

        with chunk_server(store, "node2.a", "node2.b"):
            eventually(lambda: assert_states([("up", "in")] * 2))
            assert b"is up" in store.cairn("host", "rebuild", "node2", "--no-wait", code=6)
        with chunk_server(store, "node2.a", "node2.b"):
            eventually(lambda: assert_states([("down", "in")] * 2 + [("up", "in")] * 2))
            for flags in ([], ["--force"]):
                store.cairn("host", "rebuild", "node2", "--no-wait", *flags)
                eventually(lambda: assert_states([("down", "out")] * 2 + [("up", "in")] * 2))


def test_the_hardware_that_status_asks_for_protects_against_the_loss_of_a_host():
    with Store("--partitions", "1") as store, contextlib.ExitStack() as servers:
        def add_hardware():
            servers.enter_context(chunk_server(store, "node2.b", "node3.a", "node3.b"))

        store.cairn("object", "put", "--create-bucket", "films", "film", "-", input=os.urandom(300_000))
        servers.enter_context(chunk_server(store, "node2.a"))
        follow(store, "host_needed", by_hand=add_hardware, says="add 1 disk to node2 and 1 host with 2 disks")


def test_a_name_of_a_loopback_address_is_reported():
    # The resolver gives this name the address 127.0.0.1, as /etc/hosts of Debian gives a machine's name 127.0.1.1.
    with Store("--listen", "2130706433:0") as store:
        assert "is the loopback address 127.0.0.1" in store.log()
        done = subprocess.run([binary(), "token", "--role", "server", "--credentials", store.ready["credentials"]],
                              capture_output=True, text=True, check=True)
        assert "is the loopback address 127.0.0.1" in done.stderr


def test_the_possible_goal_is_accepted(store):
    refusal = store.cairn("redundancy", "set", "--disk-failures", "7", code=6).decode()
    flags = re.search(r"Possible now: (.*)", refusal)[1].split()
    assert not store.json("redundancy", "set", *flags, "--plan")["applied"]


def test_a_wrong_secret_is_named_and_no_restore_is_advised(tmp_path):
    with Store("--cluster-tls", "required") as store:
        subprocess.run([binary(), "secret", "new", tmp_path / "secret"], check=True, capture_output=True)
        own, absent = free_addresses(2)
        peers = ",".join([store.ready["address"], own, absent])
        command = [binary(), "meta", "--data", tmp_path / "meta", "--listen", own, "--peers", peers,
                   "--secret", tmp_path / "secret", "--cluster-tls", "required"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as node:
            try:
                line = next(line for line in node.stderr if "to admit this one" in line)
            finally:
                node.kill()
        assert "secret differs" in line and "backup" not in line
