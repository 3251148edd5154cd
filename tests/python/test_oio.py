"""The parts of `oio` that OpenIO's own tests leave out."""

import hashlib
import io
import os
import pickle
import shutil
import time
import uuid

import cairn
import pytest
from oio import ObjectStorageApi
from oio.common import exceptions as exc
from oio.common.utils import cid_from_name

DATA = os.urandom(2_500_000)
MD5 = hashlib.md5(DATA).hexdigest().upper()

METHODS = {
    "account": "create delete show list update set_properties del_properties refresh flush get_properties",
    "all_accounts": "refresh",
    "container": "create create_many touch delete flush list show snapshot get_properties set_properties "
                 "del_properties purge update refresh",
    "object": "create touch drain delete delete_many truncate list locate analyze fastcopy link fetch get_properties "
              "show update set_properties del_properties head change_policy create_ext",
    "resolve": "cid",
}


def fetch(api, *names, **options):
    return b"".join(api.object_fetch(*names, **options)[1])


def test_it_has_the_42_methods_of_4_2_and_four_of_6_0():
    names = {f"{noun}_{verb}" for noun, verbs in METHODS.items() for verb in verbs.split()}
    assert len(names) == 46 and names <= set(dir(ObjectStorageApi))


def test_the_namespace_selects_the_credentials_file(credentials, tmp_path, monkeypatch, at):
    monkeypatch.delenv("CAIRN_CREDENTIALS", raising=False)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    (tmp_path / "cairn").mkdir()
    shutil.copy(credentials, tmp_path / "cairn/NS.toml")
    assert at[0] in ObjectStorageApi("NS").account_list()
    with pytest.raises(exc.ConfigurationException, match="OTHER.*CAIRN_CREDENTIALS"):
        ObjectStorageApi("OTHER")


def test_sources_and_ranges(api, at, tmp_path):
    (tmp_path / "a").write_bytes(DATA)
    with open(tmp_path / "a", "rb") as file:
        for source in str(tmp_path / "a"), file:
            assert api.object_create(*at, source, etag=MD5)[1:] == (len(DATA), MD5)
    ranges = [(1, 2), (None, 3), (len(DATA) - 1, None), (len(DATA), len(DATA) + 5)]
    assert fetch(api, *at, "a", ranges=ranges) == DATA[1:3] + DATA[-3:] + DATA[-1:]
    for data in iter(["é", b"!"]), io.StringIO("é!"):
        api.object_create(*at, obj_name="b", data=data)
        assert fetch(api, *at, "b") == "é!".encode()


def test_chunk_urls_return_their_metachunks(api, at):
    chunks = api.object_create(*at, obj_name="a", data=DATA)[0]
    assert [chunk["pos"] for chunk in chunks] == [f"{n}.{index}" for n in range(3) for index in range(6)]
    assert b"".join(api.blob_client.chunk_get(chunks[-1]["url"])[1]) == DATA[2 << 20 :]
    assert not any("error" in chunk for chunk in api.object_locate(*at, "a", chunk_info=True)[1])


def test_ids_can_replace_names(api, at):
    meta = api.object_create_ext(*at, obj_name="a", data=b"1")[3]
    assert api.resolve_cid(cid_from_name(*at)) == at
    assert fetch(api, None, None, None, cid=cid_from_name(*at) + ".1", content=meta["id"]) == b"1"


def test_a_change_of_policy_keeps_the_object(api, at):
    api.object_create(*at, obj_name="a", data=DATA, mime_type="text/x", properties={"a": "1"})
    before = api.object_get_properties(*at, "a")
    chunks, size, md5, meta = api.object_change_policy(*at, "a", "EC42")
    assert chunks and (size, md5, meta["version"], meta["id"]) == (len(DATA), MD5, before["version"], before["id"])
    assert fetch(api, *at, "a") == DATA
    with pytest.raises(exc.Conflict):
        api.object_change_policy(*at, "a", "EC42")
    with pytest.raises(exc.NoSuchObject):
        api.object_change_policy(*at, "b", "EC42")
    meta = api.object_get_properties(*at, "a")
    assert (meta["policy"], meta["hash"], meta["mime_type"], meta["properties"]) == ("EC42", MD5, "text/x", {"a": "1"})


def test_empty_values_and_lists_remove_properties(api, at):
    api.object_create(*at, obj_name="a", data=b"", properties={"a": "1", "b": "2", "c": ""})
    api.object_set_properties(*at, "a", {"a": ""})
    assert api.object_list(*at, properties=True)["objects"][0]["properties"] == {"b": "2"}
    api.object_del_properties(*at, "a", [])
    assert api.object_get_properties(*at, "a")["properties"] == {}
    account = uuid.uuid4().hex
    api.account_set_properties(account, {"a": "1", "b": "2"})
    api.account_del_properties(account, ["a"])
    assert api.account_get_properties(account)["properties"] == {"b": "2"}


def test_clearing_properties_keeps_system_properties(api, at):
    system = {"sys.m2.policy.storage": "EC42", "sys.m2.quota": "9", "sys.m2.policy.version": "4",
              "sys.m2.policy.version.delete_exceeding": "1", "sys.m2.keep_deleted_delay": "60"}
    api.container_set_properties(*at, {"a": "1"}, system=system)
    api.container_del_properties(*at, [])
    shown = api.container_get_properties(*at)
    assert shown["properties"] == {} and system.items() <= shown["system"].items()
    with pytest.raises(exc.ClientException, match="sys.m2.usage is not writable"):
        api.container_set_properties(*at, system={"sys.m2.usage": "0"})


def test_a_status_freezes_and_thaws(api, at):
    api.container_set_properties(*at, system={"sys.status": str(2**32 - 1)})
    with pytest.raises(exc.ServiceBusy):
        api.object_create(*at, obj_name="a", data=b"1")
    api.container_set_properties(*at, system={"sys.status": "0"})
    assert api.object_create(*at, obj_name="a", data=b"1")[1] == 1


def test_deleted_objects_are_listed_on_request(api, at):
    api.container_set_properties(*at, system={"sys.m2.policy.version": "-1"})
    for name in "ab":
        api.object_create(*at, obj_name=name, data=b"1")
    api.object_delete(*at, "a")
    listed = api.object_list(*at, deleted=True)["objects"]
    assert [(one["name"], one["deleted"], one["size"]) for one in listed] == [("a", True, None), ("b", False, 1)]


def test_a_drained_object_is_touched_but_not_read(api, at):
    api.object_create(*at, obj_name="a", data=DATA)
    api.object_drain(*at, "a")
    api.object_touch(*at, "a")
    with pytest.raises(exc.ClientException) as raised:
        fetch(api, *at, "a")
    assert (raised.value.http_status, raised.value.status) == (410, 427)
    assert isinstance(raised.value.__cause__, cairn.Drained)


def broken():
    yield b"1"
    raise OSError("the disk failed")


@pytest.mark.parametrize(("call", "error"), [
    (lambda api, at: api.object_fetch(*at, "absent"), exc.NoSuchObject),
    (lambda api, at: api.object_fetch("absent", "box", "a"), exc.NoSuchContainer),
    (lambda api, at: api.container_delete(*at), exc.ContainerNotEmpty),
    (lambda api, at: api.container_show(*at, deadline=time.monotonic() - 1), exc.DeadlineReached),
    (lambda api, at: api.object_create(*at, obj_name="b"), exc.MissingData),
    (lambda api, at: api.object_create(*at, data=b"1"), exc.MissingName),
    (lambda api, at: api.object_create(*at, "absent"), exc.FileNotFound),
    (lambda api, at: api.object_create(*at, obj_name="b", data=broken()), exc.SourceReadError),
    (lambda api, at: api.object_create(*at, obj_name="b", data=b"1", etag=MD5), exc.EtagMismatch),
    (lambda api, at: api.object_delete(*at, "a", version="latest"), exc.ClientException),
])
def test_exceptions_are_openios_and_can_be_pickled(api, at, call, error):
    api.object_create(*at, obj_name="a", data=b"1")
    with pytest.raises(error) as raised:
        call(api, at)
    assert str(pickle.loads(pickle.dumps(raised.value))) == str(raised.value)
    assert [one["name"] for one in api.object_list(*at)["objects"]] == ["a"]
