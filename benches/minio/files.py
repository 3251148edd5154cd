"""What it takes to move a folder and to find a name: Cairn's commands beside mc and rclone on MinIO."""

import contextlib
import os
import random
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from contenders import BUCKET, Contender, start_cairn, start_minio

from support.waiting import expect, wait_until

KIB, MIB = 1 << 10, 1 << 20

# The folder that is moved: how many files it has up to each size. mc uploads the last two kinds in parts.
FOLDER = [(7000, 16 * KIB), (2500, 256 * KIB), (490, 4 * MIB), (10, 64 * MIB)]
LARGE_FILE_MIB = 2048

# The bucket that is searched has folders with this many names.
NAMES_IN_FOLDER = 10_000
WANTED = "invoice.pdf"


class Run(NamedTuple):
    output: str
    seconds: float
    # Of the command and the server together.
    cpu_seconds: float


class Tools:
    """The commands, set up for both stores. mc calls them `cairn` and `minio`, and rclone knows only `minio`."""

    def __init__(self, cairn: Contender, minio: Contender, cairn_root: Path, home: Path) -> None:
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(home),
            "CAIRN_CREDENTIALS": f"{cairn_root}/host0/credentials.toml",
            "CAIRN_ACCOUNT": "bench",
            "RCLONE_CONFIG_MINIO_TYPE": "s3",
            "RCLONE_CONFIG_MINIO_PROVIDER": "Minio",
            "RCLONE_CONFIG_MINIO_ENDPOINT": minio.urls[0],
            "RCLONE_CONFIG_MINIO_ACCESS_KEY_ID": minio.access_key,
            "RCLONE_CONFIG_MINIO_SECRET_ACCESS_KEY": minio.secret_key,
        }
        for store in (cairn, minio):
            store.create_bucket()
            self.run(store, "mc", "alias", "set", store.name.lower(), store.urls[0], store.access_key, store.secret_key)

    def run(self, store: Contender, program: str, *arguments: str) -> Run:
        def cpu_seconds() -> float:
            commands = resource.getrusage(resource.RUSAGE_CHILDREN)
            return commands.ru_utime + commands.ru_stime + store.cpu_seconds()

        path = os.environ["CAIRN_TEST_BIN"] if program == "cairn" else program
        cpu_before, began = cpu_seconds(), time.monotonic()
        done = subprocess.run([path, *arguments], env=self.environment, capture_output=True, text=True)
        expect(done.returncode == 0, f"{program} {' '.join(arguments)}: {done.stderr[-600:]}")
        return Run(done.stdout, time.monotonic() - began, cpu_seconds() - cpu_before)


def rows(task: str, runs: dict[str, Run]) -> Iterator[str]:
    """The first run is Cairn's."""
    ours = next(iter(runs.values()))
    for command, run in runs.items():
        ratio = "" if run is ours else f"{ours.seconds / run.seconds:.3f}"
        yield f"| {task if run is ours else ''} | `{command}` | {run.seconds:.1f} | {run.cpu_seconds:.1f} | {ratio} |"


def write_folder(folder: Path) -> int:
    """Returns the number of files."""
    draw, noise = random.Random(1), os.urandom(64 * MIB)
    sizes = [draw.randint(limit // 4, limit) for count, limit in FOLDER for _ in range(count)]
    draw.shuffle(sizes)
    for number, size in enumerate(sizes):
        file = folder / f"album{number % 100}" / f"file{number}"
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(noise[:size])
    with (folder / "film").open("wb") as film:
        film.writelines([noise] * (LARGE_FILE_MIB // 64))
    return len(sizes) + 1


def move_rows(scratch: str, options: list[str]) -> Iterator[str]:
    print("measuring the move of a folder", file=sys.stderr)
    with contextlib.ExitStack() as stack:
        ours, theirs, home = (Path(tempfile.mkdtemp(dir=scratch)) for _ in range(3))
        cairn, minio = start_cairn(stack, ours, 1, options), start_minio(stack, theirs, 1)
        tools = Tools(cairn, minio, ours, home)
        count = write_folder(home / "folder")
        for store in (cairn, minio):
            tools.run(store, "mc", "cp", "-q", "-r", f"{home}/folder/", f"{store.name.lower()}{BUCKET}/a/")
        wait_until("all small objects are packed", cairn.is_settled, 1)

        def move(store: Contender, target: str, *command: str) -> Run:
            os.sync()
            run = tools.run(store, *command)
            names = tools.run(store, "mc", "find", f"{store.name.lower()}{BUCKET}").output.splitlines()
            is_moved = len(names) == count and all(f"{BUCKET}/{target}/" in name for name in names)
            expect(is_moved, f"{command[0]} has not moved the folder")
            return run

        yield from rows(f"move {count - 1:,} objects and one of 2 GiB", {
            "cairn mv -r": move(cairn, "b", "cairn", "mv", "-r", f"s3:/{BUCKET}/a/", f"s3:/{BUCKET}/b/"),
            "mc mv -r": move(minio, "b", "mc", "mv", "-q", "-r", f"minio{BUCKET}/a/", f"minio{BUCKET}/b/"),
            "rclone move": move(minio, "c", "rclone", "move", f"minio:{BUCKET}/b", f"minio:{BUCKET}/c"),
        })


def find_rows(scratch: str, options: list[str], folders: int) -> Iterator[str]:
    print("measuring the search for a name", file=sys.stderr)
    with contextlib.ExitStack() as stack:
        ours, theirs, home = (Path(tempfile.mkdtemp(dir=scratch)) for _ in range(3))
        cairn = start_cairn(stack, ours, 1, options)
        # MinIO lists fastest with one drive.
        no_parity = {"MINIO_STORAGE_CLASS_STANDARD": ""}
        minio = start_minio(stack, theirs, 1, directories=[theirs / "disk"], settings=no_parity)
        tools = Tools(cairn, minio, ours, home)
        names = [f"IMG_{number:05}.jpg" for number in range(NAMES_IN_FOLDER)]
        (home / "folder").mkdir()
        for name in names:
            (home / "folder" / name).touch()

        for folder in range(folders):
            tools.run(cairn, "cairn", "cp", "-r", f"{home}/folder/", f"s3:/{BUCKET}/{folder}/")
            # Uploads would take MinIO an hour. An object is a directory with a file that does not depend on its name.
            tools.run(minio, "mc", "cp", f"{home}/folder/{names[0]}", f"minio{BUCKET}/{folder}/")
            directory = theirs / f"disk{BUCKET}/{folder}"
            for name in names[1:]:
                (directory / name).mkdir()
                (directory / name / "xl.meta").hardlink_to(directory / names[0] / "xl.meta")

        def find(store: Contender, *command: str) -> Run:
            path = f"{BUCKET}/{folders // 2}/{WANTED}"
            tools.run(store, "mc", "cp", f"{home}/folder/{names[0]}", f"{store.name.lower()}{path}")
            os.sync()
            run = tools.run(store, *command, "--name", WANTED)
            expect([line.endswith(path) for line in run.output.splitlines()] == [True], f"found: {run.output[:600]}")
            return run

        yield from rows(f"find one name among {folders * NAMES_IN_FOLDER:,}", {
            "cairn find": find(cairn, "cairn", "find", f"s3:/{BUCKET}"),
            "mc find": find(minio, "mc", "find", f"minio{BUCKET}"),
        })


def files_table(scratch: str, options: list[str], names: int) -> Iterator[str]:
    yield "| task | command | seconds | CPU s | Cairn's share of the seconds |\n|---|---|---|---|---|"
    yield from move_rows(scratch, options)
    yield from find_rows(scratch, options, max(1, names // NAMES_IN_FOLDER))
