"""Clients see the same before and after the takeover of MinIO's drives, despite damage and a killed start."""

import contextlib
import functools
import random
import shutil
import time

import pytest
from botocore.exceptions import ConnectionClosedError, EndpointConnectionError
from minio_stores import (
    CALLERS,
    Cairn,
    Drives,
    ask,
    client,
    copy_files,
    differences,
    fill,
    flip,
    noise,
    observe,
    stale_copy,
)

from support.http import Http
from support.store import Store
from support.waiting import wait_until

pytestmark = pytest.mark.needs("minio", "mc")

OLD = pytest.mark.needs("minio-2023")

# The number of drives, whether they are sealed, and the damage to the first ones.
SHAPES = {
    "one": (1, False, []),
    "one-sealed": (1, True, []),
    "four": (4, False, []),
    "four-stale": (4, False, ["stale"]),
    "four-missing": (4, False, ["missing"]),
    "six-sealed": (6, True, []),
    "six-rotten": (6, True, ["part.*", "part.* xl.meta"]),
}


@pytest.fixture(scope="module")
def filled(tmp_path_factory):
    """Returns drives that no test may change."""
    @functools.cache
    def make(count, is_sealed, release):
        return fill(Drives(tmp_path_factory.mktemp("minio"), count, is_sealed, release))

    return make


def choose_damage(count, pick):
    """Half of the drives hold parity. The records stay intact on a majority, without which MinIO writes nothing."""
    first = pick.choice(["missing", "stale", "part.* xl.meta"])
    further = [pick.choice(["stale", "xl.meta", "part.* xl.meta"]) for _ in range(count // 2 - 2)]
    return dict(zip(pick.sample(range(count), count // 2), [first, *further, "part.*"], strict=True))


def damage(drives, original, kinds, pick):
    """A drive goes `missing` or `stale`, or its files with the given names rot."""
    print(f"damage: {kinds}")
    for order, (number, kind) in enumerate(kinds.items()):
        drive = drives.paths[number]
        if kind in ("missing", "stale"):
            shutil.rmtree(drive)
            drive.mkdir()
            if kind == "stale":
                copy_files(stale_copy(original.paths[number]), drive)
            continue
        for path in sorted(path for name in kind.split() for path in drive.rglob(name)):
            # The object `reduced` has one parity shard.
            if path.stat().st_size and (order == 0 or "reduced" not in path.relative_to(drive).parts):
                flip(path, pick)


def watch(cairn, condition):
    """Until the condition holds, each request must get the right answer, a 503, or no connection."""
    http = Http(cairn.url)
    requests = [(client(cairn.url, CALLERS[caller]), bucket, right) for caller, bucket, right in [
        ("root", "versions", noise("probe", 100)), ("reader by a group", "plain", noise("probe", 300)),
        ("anonymous", "public", noise("probe", 100)), ("disabled", "plain", 403), ("narrow service", "versions", 403)]]

    def is_ready():
        status = http.ask("GET", "/minio/health/ready").status
        assert status in (200, 503)
        return status == 200

    def look():
        assert "the takeover waits" not in cairn.log(), cairn.messages()
        assert cairn.process.poll() is None, cairn.messages()
        with contextlib.suppress(ConnectionError, ConnectionClosedError, EndpointConnectionError):
            assert http.ask("GET", "/minio/health/live").status == 200
            was_ready = is_ready()
            for s3, bucket, right in requests:
                got = ask(s3.get_object, Bucket=bucket, Key="probe")
                answer = got.get("Refused") or got["Body"].read()
                assert (answer == right and is_ready()) or (answer == 503 and not was_ready), (bucket, answer)
        return condition()

    wait_until("the start has got that far", look, pause=0.1)


def kill_a_start(drives, pick):
    """Kills it shortly after its first write, or during the copy."""
    with Cairn(drives) as cairn:
        stage, longest = pick.choice([(lambda: any(drives.home.glob("disk*/_cairn")), 0.3),
                                      *[(lambda: cairn.has_logged("to copy"), 1.0)] * 3])
        wait_until("the stage of the kill", stage, pause=0.005)
        moment = time.monotonic() + pick.uniform(0, longest)
        watch(cairn, lambda: time.monotonic() > moment)
        cairn.kill()
        print(f"killed after: {cairn.messages()[-300:]}")


def check_takeover(original, home, kinds, pick):
    drives = original.copy_to(home)
    damage(drives, original, kinds, pick)
    files = drives.files()
    kill_a_start(drives, pick)
    with Cairn(drives) as cairn:
        watch(cairn, cairn.announced)
        assert differences(drives.seen, observe(cairn.url)) == []
        cairn.s3.put_object(Bucket="plain", Key="new", Body=b"new")
        cairn.s3.delete_object(Bucket="plain", Key="copy")
        cairn.s3.delete_bucket(Bucket="empty")
        changed = observe(cairn.url)
    with Cairn(drives) as cairn:
        assert differences(changed, observe(cairn.finished().url)) == []
        assert "taking over" not in cairn.log()
    assert drives.files() == files


def check_seed(original, home, seed):
    pick = random.Random(seed)
    check_takeover(original, home, choose_damage(original.count, pick), pick)


@pytest.mark.parametrize(("count", "is_sealed", "release", "seed"), [
    (4, False, "2025", 1),
    pytest.param(6, True, "2023", 2, marks=OLD),
])
def test_a_killed_start_on_damaged_drives_loses_nothing(filled, tmp_path, count, is_sealed, release, seed):
    check_seed(filled(count, is_sealed, release), tmp_path, seed)


@pytest.mark.parametrize("release", ["2025", pytest.param("2023", marks=OLD)])
@pytest.mark.parametrize(("count", "is_sealed"), [(4, False), (6, True)])
@pytest.mark.parametrize("turn", range(2))
def test_further_seeds(filled, tmp_path, count, is_sealed, release, turn):
    check_seed(filled(count, is_sealed, release), tmp_path, f"{count} {release} {turn}")


@pytest.mark.parametrize("release", ["2025", pytest.param("2023", marks=OLD)])
@pytest.mark.parametrize("shape", SHAPES)
def test_every_shape(filled, tmp_path, shape, release):
    count, is_sealed, kinds = SHAPES[shape]
    check_takeover(filled(count, is_sealed, release), tmp_path, dict(enumerate(kinds)), random.Random(shape + release))


def test_the_drives_are_imported_into_an_ordinary_store(filled, tmp_path):
    drives = filled(4, False, "2025").copy_to(tmp_path)
    entries = set(tmp_path.rglob("*"))
    files = drives.files()
    with Store("--partitions", "1") as store:
        store.user()
        store.environment |= drives.variables
        command = ["import", *drives.paths, "-a", "main", "--users", "--finish"]
        assert b"--gateway" in store.cairn(*command, code=2)
        assert b"EQUAL" in store.cairn(*command, "--gateway", store.url)
        assert differences(drives.seen, observe(store.url)) == []
    assert (set(tmp_path.rglob("*")), drives.files()) == (entries, files)
