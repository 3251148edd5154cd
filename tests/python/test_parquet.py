"""pandas and pyarrow through `cairn://`."""

import re
import shutil
from pathlib import Path

import cairn
import fsspec
import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from support.temporary import TemporaryServer
from support.waiting import wait_until

MANUAL = Path(__file__).parents[2] / "deploy/docs/use/libraries.md"
ROWS = 400_000
FRAME = pd.DataFrame({"n": np.arange(ROWS), "x": np.random.default_rng(1).random(ROWS), "part": np.arange(ROWS) % 2})


def write(options, folder):
    fs, table = fsspec.filesystem("cairn", **options), pa.Table.from_pandas(FRAME)
    FRAME.to_parquet(f"cairn://box/{folder}/pandas", storage_options=options)
    pq.write_table(table, f"box/{folder}/pyarrow", filesystem=fs, row_group_size=ROWS // 4)
    pq.write_to_dataset(table, f"box/{folder}/dataset", partition_cols=["part"], filesystem=fs)


def check(options, folder):
    fs = fsspec.filesystem("cairn", **options)
    for name in "pandas", "pyarrow":
        assert pd.read_parquet(f"cairn://box/{folder}/{name}", storage_options=options).equals(FRAME)
        assert pq.read_table(f"box/{folder}/{name}", columns=["x"], filesystem=fs).to_pandas().equals(FRAME[["x"]])
    odd = pq.read_table(f"box/{folder}/dataset", filters=[("part", "=", 1)], filesystem=fs).sort_by("n")
    assert np.array_equal(odd["x"], FRAME["x"][1::2])


def test_parquet_with_two_of_six_volumes_gone(server_binary, tmp_path):
    """EC42's write quorum is five chunks, so the last write is with one volume gone."""
    volumes = [tmp_path / f"volume{n}" for n in range(6)]

    def lose_a_volume():
        server.stop()
        shutil.rmtree(volumes.pop(0))
        server.options = [f"--volume={volume}" for volume in volumes]
        server.start()
        fsspec.get_filesystem_class("cairn").clear_instance_cache()  # the server has a new port
        wait_until("the lost volumes are down", lambda: len(volumes) == sum(
            volume["liveness"] == "up" for volume in server.rows("volume", "list")))

    with TemporaryServer(server_binary, [f"--volume={volume}" for volume in volumes]) as server:
        options = {"credentials": server.ready["credentials"]}
        cairn.Client(**options).container("box").create(policy="EC42")
        write(options, "six")
        lose_a_volume()
        write(options, "five")
        lose_a_volume()
        check(options, "six")
        check(options, "five")
        with pytest.raises(cairn.Unavailable, match="cairn status"):
            FRAME[::-1].to_parquet("cairn://box/six/pandas", storage_options=options)
        check(options, "six")
    assert not server.faults()


def test_urls_need_no_options_and_no_import(python, credentials):
    cairn.Client(credentials).container("urls").create()
    assert python("-c", """if True:
        import pandas as pd, pyarrow.parquet as pq
        pd.DataFrame({"n": [1, 2]}).to_parquet("cairn://urls/a")
        pd.read_parquet("cairn://urls/a").to_csv("cairn://urls/a.csv.gz", index=False)
        pq.write_table(pq.read_table("fsspec+cairn://urls/a"), "fsspec+cairn://urls/b")
        print(list(pd.read_csv("cairn://urls/a.csv.gz").n), list(pd.read_parquet("cairn://urls/b").n))
    """) == "[1, 2] [1, 2]\n"


def test_the_manuals_examples_run(python, as_documented, tmp_path):
    module, urls = map(as_documented, re.findall(r"```python\n(.*?)```", MANUAL.read_text(), re.DOTALL))
    (tmp_path / "cat.jpg").write_bytes(b"a cat")
    assert "2026/cat.jpg 5" in python("-c", module)
    assert "['photos/cairns.parquet']" in python("-c", urls)
