"""`cairn://` against `support.transfer_model`."""

from pathlib import Path

import fsspec
import pytest

from support.store import Store
from support.transfer_model import SEEDS, Move, Route, clash, plain_files, play
from support.transfers import login, read_tree

OPTIONS = {"CAIRN_CREDENTIALS": "credentials", "CAIRN_ADDRESS": "address", "CAIRN_ACCESS_KEY": "access_key_id",
           "CAIRN_SECRET_KEY": "secret_access_key"}


class Fsspec(Route):
    always_overwrites = True
    stops_at_failure = True

    def __init__(self, store: Store, seed: int, directory: Path) -> None:
        super().__init__(store, seed, directory)
        key = login(store, self.bucket, self.key)
        self.fs = fsspec.filesystem("cairn", skip_instance_cache=True, **{OPTIONS[name]: key[name] for name in key})
        self.root = f"{self.bucket}/{self.prefix}"

    def upload(self, source: Path) -> None:
        """fsspec would follow the links, so it gets a copy without them."""
        files, copy = plain_files(source), self.directory / f"copy{self.draw.random()}"
        for name, entry in files.items():
            (copy / name).parent.mkdir(parents=True, exist_ok=True)
            (copy / name).write_bytes(entry.data)
        self.fs.put(f"{copy}/", self.root, recursive=True)
        self.objects |= files

    def move(self, move: Move) -> bool:
        source, target = self.root + move.source, self.root + move.target
        try:
            if source.endswith("/"):
                self.fs.mv(source, target, recursive=True)
            else:
                self.fs.mv([source], [target])
        except PermissionError:
            return False
        return True

    def check_download(self, target: Path) -> None:
        expected = self.readable_data()
        if expected is None or any(clash(one, other) for one in self.objects for other in self.objects):
            with pytest.raises(OSError):
                self.fs.get(self.root, f"{target}/", recursive=True)
            return
        try:
            self.fs.get(self.root, f"{target}/", recursive=True)
        except PermissionError:
            assert not all(map(self.may_read, self.objects))
            return
        assert {name: entry.data for name, entry in read_tree(target).items() if entry.kind == "file"} == expected


@pytest.mark.parametrize("seed", range(SEEDS))
def test_fsspec_agrees_with_the_model(store: Store, tmp_path: Path, seed: int) -> None:
    play(Fsspec(store, seed, tmp_path))
