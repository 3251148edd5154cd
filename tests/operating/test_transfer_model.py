"""The command line and the console against `support.transfer_model`. `python/test_fsspec_model.py` adds fsspec."""

import io
import random
import subprocess
import tarfile
from collections.abc import Callable
from fnmatch import fnmatchcase
from pathlib import Path

import pytest
import requests

from support.console import ConsoleSession, chosen, run_rounds
from support.store import Store
from support.transfer_model import SEEDS, Move, Route, Tree, assert_same_tree, download, plain_files, play, upload
from support.transfers import DENIED, Client, policy_of, read_tree
from support.waiting import TIMEOUT_SECONDS

PATTERNS = ["*.tmp", "a/*", "a?", "*/private/*"]


def draw_exclusions(draw: random.Random) -> tuple[list[str], Callable[[str], bool]]:
    patterns = draw.sample(PATTERNS, draw.choice([0, 0, 1, 2]))

    def excludes(name: str) -> bool:
        directories = [name[:end] for end, character in enumerate(name) if character == "/"]
        if any(fnmatchcase(directory, it) for directory in directories for it in patterns):
            return True
        return any(fnmatchcase(name, it) for it in patterns if it.endswith("*") or not name.endswith("/"))

    return [f"--exclude={pattern}" for pattern in patterns], excludes


def without_modes(tree: Tree) -> Tree:
    return {name: entry._replace(mode=0) for name, entry in tree.items()}


class CommandLine(Route):
    minds_clashes = True

    def __init__(self, store: Store, seed: int, directory: Path) -> None:
        super().__init__(store, seed, directory)
        self.client = Client(store, self.bucket, self.key)

    def upload(self, source: Path) -> None:
        options, excludes = draw_exclusions(self.draw)
        delete = self.draw.random() < 0.6
        options += ["--delete", "--yes"] * delete + self.draw.choice([[], ["--checksum"], ["--jobs=1"], ["--encrypt"]])
        code = upload(read_tree(source), self.objects, excludes, delete, may_delete=self.key != "uploader")
        before = self.operator.rows("list", self.bucket, "--versions", "--properties")
        self.client.run("put", "-r", self.url, source, *options, "--dry-run", code=0 if code == DENIED else code)
        assert self.operator.rows("list", self.bucket, "--versions", "--properties") == before
        self.client.run("put", "-r", self.url, source, *options, code=code)

    def move(self, move: Move) -> bool:
        options = ["-r"] * move.source.endswith("/") + ["--overwrite"] * move.overwrite
        command = [self.client.binary, "mv", self.url + move.source, self.url + move.target, *options]
        return subprocess.run(command, env=self.client.environment, timeout=TIMEOUT_SECONDS).returncode == 0

    def check_download(self, target: Path) -> None:
        reader = self.operator if self.key == "uploader" else self.client
        options, excludes = draw_exclusions(self.draw)
        expected, code = download(self.objects, excludes, is_fenced=self.key == "fenced")
        reader.run("get", "-r", self.url, target, *options, code=code)
        assert_same_tree(target, expected)

        # The mirror keeps its own modes, and what it has of names in conflict.
        expected, code = download(self.objects)
        if code == 0:
            mirror = self.directory / "mirror"
            before, words = read_tree(mirror), ["get", "-r", self.url, mirror, "--delete"]
            planned = self.operator.rows(*words, "--dry-run")[-1]
            assert read_tree(mirror) == before
            assert self.operator.rows(*words, "--yes")[-1] == planned | {"dry_run": False}
            assert without_modes(read_tree(mirror)) == without_modes(expected)


class Console(Route):
    minds_clashes = True

    def __init__(self, store: Store, seed: int, directory: Path) -> None:
        super().__init__(store, seed, directory)
        name, password = None, None
        if self.key != "operator":
            # The console takes no access key, so a user gets the same rights.
            name = f"default:{self.bucket}"
            password = store.user(name, "member").password
            store.cairn("iam", "policy", "put", name, "-", input=policy_of(self.bucket, self.key).encode())
            store.cairn("iam", "user", "set", name, "--attach", self.bucket)
        self.session = ConsoleSession(store, name, self.bucket, password)
        self.session.params = {"account": "default", "container": self.bucket}

    def upload(self, source: Path) -> None:
        for name, entry in plain_files(source).items():
            taken = self.draw.choice(["", "replace", "replace"])
            fields = {"name": self.prefix + name, "size": len(entry.data), "taken": taken}
            response = self.session.upload("begin", modified=1, **fields)
            if "name" in response:
                response = self.session.upload("whole", entry.data, **fields)
            if name in self.objects and not taken:
                assert response == {"exists": True}
            else:
                assert response == {}
                self.objects[name] = entry

    def move(self, move: Move) -> bool:
        source, target = self.prefix + move.source, self.prefix + move.target
        fields = {"prefix": split(source)[0], "to_prefix": split(target)[0], "to_name": split(target)[1]}
        if move.overwrite:
            fields["taken"] = "replace"
        outcome = run_rounds(self.session, "move", [chosen(source)], **fields)
        assert outcome.status < 500
        return outcome.status < 400 and not outcome.failures and 'id="clashes"' not in outcome.page

    def check_download(self, target: Path) -> None:
        try:
            response = self.session.post("tar", {"chosen": [chosen(self.prefix)]}, params={"prefix": self.prefix})
            response.raise_for_status()
        except requests.RequestException:
            assert not all(map(self.may_read, self.objects))
            return
        with tarfile.open(fileobj=io.BytesIO(response.content)) as tar:
            files = {member.name: file.read() for member in tar if (file := tar.extractfile(member))}
        assert files == self.readable_data()


def split(name: str) -> tuple[str, str]:
    """The folder of a file or a folder, and its own name."""
    parent, slash, last = name.removesuffix("/").rpartition("/")
    return parent + slash, last


@pytest.mark.parametrize("seed", range(SEEDS))
def test_the_command_line_agrees_with_the_model(store: Store, tmp_path: Path, seed: int) -> None:
    play(CommandLine(store, seed, tmp_path))


# Four seeds have each kind of key and of bucket.
@pytest.mark.parametrize("seed", range(SEEDS // 3))
def test_the_console_agrees_with_the_model(store: Store, tmp_path: Path, seed: int) -> None:
    play(Console(store, seed, tmp_path))
