"""The programs that the manual names for `cairn://`, with an access key. `test_parquet.py` has more of pyarrow."""

import dask.dataframe as dd
import duckdb
import fsspec
import numpy as np
import pandas as pd
import pytest
import xarray
import zarr
from upath import UPath

FRAME = pd.DataFrame({"n": np.arange(10), "x": np.arange(10) / 2})

# Zarr 3 warns of what xarray writes by default.
pytestmark = pytest.mark.filterwarnings("ignore:Consolidated metadata")


@pytest.fixture
def key(make_key):
    return make_key()


@pytest.fixture
def database(key):
    with duckdb.connect(config={"autoinstall_known_extensions": False}) as connection:
        connection.register_filesystem(fsspec.filesystem("cairn", **key))
        yield connection


class Unprintable:
    def __str__(self):
        raise KeyError

    __repr__ = __reduce__ = __str__


@pytest.mark.parametrize("name", ["a.csv", "a.csv.gz", "a.csv.zip", "a.pickle", "a.stata"])
def test_a_failed_write_of_pandas_keeps_the_old_object(key, box, monkeypatch, name):
    box.put(name, b"old")
    frame, write = FRAME.assign(last=Unprintable()), f"to_{name.split('.')[1]}"
    if write == "to_stata":
        # This writer closes its file in `except`.
        frame = FRAME
        monkeypatch.setattr(pd.io.stata.StataWriter, "_write_data", lambda *_: str(Unprintable()))
    with pytest.raises((KeyError, TypeError)):
        getattr(frame, write)(f"cairn://box/{name}", storage_options=key)
    assert box.read(name) == b"old"


def test_a_failed_write_of_pandas_through_a_cache_keeps_the_old_object(key, box):
    box.put("a.csv", b"old")
    with pytest.raises(KeyError):
        FRAME.assign(last=Unprintable()).to_csv("simplecache::cairn://box/a.csv", storage_options={"cairn": key})
    assert box.read("a.csv") == b"old"


def test_pandas_appends_in_a_versioned_bucket(key, box):
    box.configure(versioning="unlimited")
    for _ in range(2):
        FRAME.to_csv("cairn://box/a.csv", mode="a", header=False, storage_options=key)
    assert box.read("a.csv").decode() == 2 * FRAME.to_csv(header=False)


def test_pandas_reports_a_wrong_secret(key):
    with pytest.raises(PermissionError, match="access key"):
        pd.read_csv("cairn://box/a.csv", storage_options=key | {"secret_access_key": "mistyped-secret"})


def test_zarr(key, box):
    array = zarr.create_array("cairn://box/z", shape=(40,), chunks=(5,), shards=(20,), dtype="i4", storage_options=key)
    array[:] = np.arange(40)
    assert list(zarr.open_array("cairn://box/z", storage_options=key)[18:22]) == [18, 19, 20, 21]
    zarr.create_array("cairn://box/z", shape=(1,), dtype="i4", overwrite=True, storage_options=key)
    assert list(box) == ["z/zarr.json"]


def test_xarray(key):
    dataset = xarray.Dataset({"height": ("n", np.arange(10.0))})
    for mode in "w-", "w":
        dataset.chunk(4).to_zarr("cairn://box/x", mode=mode, storage_options=key)
    dataset.to_zarr("cairn://box/x", append_dim="n", storage_options=key)
    assert xarray.open_zarr("cairn://box/x", storage_options=key).height.sum().compute() == 90


def test_dask(key):
    frame = dd.from_pandas(FRAME, npartitions=3)
    frame.to_csv("cairn://box/csv/*.csv", index=False, storage_options=key)
    frame.to_parquet("cairn://box/parquet", storage_options=key)
    assert dd.read_csv("cairn://box/csv/*.csv", storage_options=key).n.sum().compute() == 45
    assert dd.read_parquet("cairn://box/parquet", storage_options=key).compute().equals(FRAME)


def test_the_workers_of_dask_take_the_secret_from_their_environment(key, box, monkeypatch):
    box.put("a.csv", b"n\n1\n2\n")
    monkeypatch.setenv("CAIRN_ACCESS_KEY", key["access_key_id"])
    monkeypatch.setenv("CAIRN_SECRET_KEY", key["secret_access_key"])
    total = dd.read_csv("cairn://box/a.csv", storage_options=key).n.sum()
    assert total.compute(scheduler="processes", num_workers=1) == 3


def test_duckdb(database):
    database.execute("create table t as select * from range(5)")
    for name in "a.csv", "a.csv", "a.parquet":
        database.execute(f"copy t to 'cairn://box/{name}'")
        assert database.execute(f"select count(*) from 'cairn://box/{name}'").fetchall() == [(5,)]
    database.execute("export database 'cairn://box/export'; drop table t; import database 'cairn://box/export'")
    assert database.execute("select sum(range) from t").fetchall() == [(10,)]


@pytest.mark.parametrize("name", ["a.csv", "a.parquet", "new.csv", "new.parquet"])
def test_a_failed_write_of_duckdb_changes_nothing(database, box, name):
    box.put("a.csv", b"old")
    box.put("a.parquet", b"old")
    failing = "select case when range < 300000 then range else error('failed') end from range(400000)"
    with pytest.raises(duckdb.Error, match="failed"):
        database.execute(f"copy ({failing}) to 'cairn://box/{name}'")
    database.close()
    assert {name: box.read(name)[:9] for name in box} == {"a.csv": b"old", "a.parquet": b"old"}


@pytest.mark.filterwarnings("ignore:UPath 'cairn' filesystem not explicitly implemented")
def test_upath(key, box):
    folder = UPath("cairn://box/folder", **key)
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "a.txt").write_text("text")
    (folder / "a.txt").rename(folder / "b.txt")
    assert [(path.name, path.read_text(), path.stat().st_size) for path in folder.iterdir()] == [("b.txt", "text", 4)]
    assert [path.name for path in folder.glob("*.txt")] == ["b.txt"]
    (folder / "b.txt").unlink()
    assert list(box) == []
