"""Errors that are also built-in ones, and what those of `cairn://` advise."""

import contextlib
import os
import pickle
import zipfile
from pathlib import Path

import cairn
import fsspec
import pandas as pd
import pytest

from support.cluster import Cluster
from support.daemon import free_addresses
from support.waiting import wait_until

BUILT_IN = {
    cairn.Denied: PermissionError, cairn.Locked: PermissionError,
    cairn.TimedOut: TimeoutError, cairn.DeadlineReached: TimeoutError,
    cairn.NoSuchAccount: FileNotFoundError, cairn.NoSuchContainer: FileNotFoundError,
    cairn.NoSuchObject: FileNotFoundError, cairn.AlreadyExists: FileExistsError, cairn.ObjectExists: FileExistsError,
}
ERRORS = [kind for kind in vars(cairn).values() if isinstance(kind, type) and issubclass(kind, cairn.Error)]
FRAME = pd.DataFrame({"n": [1, 2]})


@pytest.mark.parametrize("kind", ERRORS)
def test_an_error_keeps_its_message_and_kind(kind):
    error = kind("the message")
    error.kind = "special"
    for one in error, pickle.loads(pickle.dumps(error)):
        assert (type(one), str(one), one.args, one.kind) == (kind, "the message", ("the message",), "special")
    assert isinstance(error, BUILT_IN[kind]) if kind in BUILT_IN else not isinstance(error, OSError)


@pytest.mark.parametrize("source", [b"1", bytes(8 << 20), Path(__file__)], ids=["small", "large", "path"])
def test_only_if_absent_raises_file_exists(box, source):
    version = box.put("a", b"old").version
    with pytest.raises(FileExistsError) as raised:
        box.put("a", source, if_absent=True)
    assert isinstance(raised.value, cairn.PreconditionFailed) and raised.value.kind == "precondition"
    with pytest.raises(cairn.PreconditionFailed) as raised:
        box.put("a", source, if_version=version + 1)
    assert not isinstance(raised.value, OSError)


@pytest.mark.parametrize(("mode", "data"), [("x", "new"), ("xb", bytes(8 << 20))], ids=["text", "bytes"])
def test_mode_x_raises_file_exists_through_the_io_wrappers(box, mode, data):
    box.put("a", b"old")
    with pytest.raises(FileExistsError), box.open("a", mode) as file:
        file.write(data)
    assert box.read("a") == b"old"


def test_a_wrong_password_is_not_taken_for_a_missing_file(login):
    options = login | {"key": login["key"][::-1]}
    fs = fsspec.filesystem("cairn", **options)
    calls = [fs.exists, fs.isdir, fs.isfile, fs.ls, fs.find, fs.cat, fs.touch, lambda path: list(fs.walk(path)),
             lambda path: fs.glob(f"{path}/*"), lambda path: pd.read_parquet(path, storage_options=options),
             lambda path: FRAME.to_parquet(path, storage_options=options)]
    for call in calls:
        with pytest.raises(PermissionError, match="check the credentials") as raised:
            call("cairn://box/a")
        assert options["key"] not in str(raised.value)


def test_a_misspelt_bucket_is_reported_and_not_created(fs, options, client):
    fs.pipe("box/d/a", b"1")
    calls = [fs.ls, fs.find, fs.cat, fs.touch, fs.mkdir, fs.rm, lambda path: fs.mkdir("bxo"),
             lambda path: fs.glob(f"{path}/*"), lambda path: fs.put(__file__, path),
             lambda path: fs.copy("box/d", path, recursive=True), lambda path: fs.mv("box/d/a", path),
             lambda path: FRAME.to_csv(path, storage_options=options),
             lambda path: FRAME.to_parquet(path, storage_options=options),
             lambda path: FRAME.to_parquet("cairn://bxo", partition_cols=["n"], storage_options=options)]
    for call in calls:
        with pytest.raises(FileNotFoundError, match=f"`cairn bucket create bxo -a {options['account']}`"):
            call("cairn://bxo/a")
    assert not fs.exists("bxo") and not client.container("bxo").refresh()
    assert fs.cat("box/d/a") == b"1"


def test_a_missing_container_is_named_by_the_module(client, box):
    misspelt = client.container("bxo")
    box.put("a", b"1")
    calls = [misspelt.show, misspelt.page, lambda: misspelt.read("a"), lambda: misspelt.put("a", b""),
             lambda: box.link("a", "b", to=misspelt)]
    for call in calls:
        with pytest.raises(cairn.NoSuchContainer, match=f"`cairn bucket create bxo -a {box.account}`") as raised:
            call()
        assert misspelt.id not in str(raised.value)


def test_an_unreachable_cluster_is_not_taken_for_a_missing_file(login):
    [address] = free_addresses(1)
    fs = fsspec.filesystem("cairn", **login | {"address": address}, connection_timeout=0.3)
    for call in fs.exists, fs.cat, fs.touch:
        with pytest.raises(TimeoutError, match="internal ports"):
            call("box/a")


def test_unreachable_chunk_servers_are_reported(server_binary, tmp_path):
    with contextlib.ExitStack() as stack:
        meta, chunk = free_addresses(2)
        cluster = Cluster(server_binary, tmp_path, stack, [meta])
        cluster.start("meta", meta, "--peers", meta)
        chunks = cluster.start("chunk", chunk, *(f"--volume={tmp_path}/volume{n}=host.{n}" for n in range(6)))
        cluster.create_operator()
        cluster.root.wait_until_healthy()
        cairn.Client(cluster.root.credentials).container("box").create(policy="EC42")
        fs = fsspec.filesystem("cairn", credentials=cluster.root.credentials)
        fs.pipe("box/a", os.urandom(1 << 20))
        chunks.kill()
        for call in fs.cat, lambda path: zipfile.ZipFile(fs.open(path)), lambda path: fs.pipe(path, bytes(1 << 20)):
            with pytest.raises(cairn.Unavailable, match="`cairn status`.*internal ports"):
                call("box/a")


def test_a_write_names_a_chunk_server_that_is_up_and_out_of_reach(server_binary, tmp_path):
    with contextlib.ExitStack() as stack:
        meta, chunk, advertised = free_addresses(3)
        cluster = Cluster(server_binary, tmp_path, stack, [meta])
        cluster.start("meta", meta, "--peers", meta)
        volumes = (f"--volume={tmp_path}/volume{n}=host.{n}" for n in range(6))
        cluster.start("chunk", chunk, "--advertise", advertised, *volumes)
        cluster.create_operator()
        wait_until("six volumes", lambda: cluster.root.run("volume", "list", "--json").stdout.count(b'"up"') == 6)
        box = cairn.Client(cluster.root.credentials).container("box")
        box.create(policy="EC42")
        fs = fsspec.filesystem("cairn", credentials=cluster.root.credentials)
        for put, name in (box.put, "a"), (fs.pipe, "box/a"):
            with pytest.raises(cairn.Unavailable, match=f"server at {advertised} .*internal ports.*or else use S3$"):
                put(name, bytes(1 << 20))
