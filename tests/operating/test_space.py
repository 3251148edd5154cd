"""`cairn usage` against what was stored and against `du`. With CAIRN_TEST_FULL, the store holds more than 1 GiB."""

import contextlib
import json
import os
import subprocess
import time
from pathlib import Path

import pytest
import requests

from support.build import binary
from support.daemon import Daemon, free_addresses
from support.server import Store
from support.store import MIB, serving
from support.waiting import eventually, wait_until

FULL = bool(os.environ.get("CAIRN_TEST_FULL"))
UNIT = (128 if FULL else 1) * MIB
SMALL = 50_000
SMALL_COUNT = 1000 if FULL else 20


def du(paths):
    done = subprocess.run(["du", "-scB1", *paths], capture_output=True, text=True)
    # du fails if the server renames a file meanwhile, and `eventually` retries only after an assertion.
    assert done.returncode == 0, done.stderr
    return int(done.stdout.splitlines()[-1].split()[0])


def volumes_of(store):
    return sorted(Path(store.data, "volumes").iterdir())


def terms_of(report):
    return {term["name"]: term["bytes"] for term in report["terms"]}


def pause(store, *workers):
    for worker in workers:
        store.cairn("worker", "set", worker, "--pause", "1h")


def upload_part(s3, bucket, key, data):
    """Returns the arguments that complete the upload."""
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etag = s3.upload_part(**upload, PartNumber=1, Body=data)["ETag"]
    return upload | {"MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": etag}]}}


def store_large_objects(store):
    """Leaves 7 units current, 2 old, 1 uploading and 3 deleted. Of the 13, 1 is discarded and 2 share their files."""
    s3 = store.user().s3
    data = os.urandom(UNIT)
    s3.create_bucket(Bucket="versions")
    s3.put_bucket_versioning(Bucket="versions", VersioningConfiguration={"Status": "Enabled"})
    for _ in range(3):
        s3.put_object(Bucket="versions", Key="report", Body=data)
    s3.create_bucket(Bucket="plain")
    s3.put_object(Bucket="plain", Key="encrypted", Body=data, ServerSideEncryption="AES256")
    for key in ("kept", "source", "deleted", "discarded"):
        s3.put_object(Bucket="plain", Key=key, Body=data)
    for key in ("kept", "source"):
        store.cairn("object", "link", "-a", "main", "plain", key, "plain", f"copy-of-{key}")
    store.cairn("object", "discard-data", "-a", "main", "plain", "discarded", "--yes")
    upload_part(s3, "plain", "open", data)
    for key in ("parts", "deleted-parts"):
        s3.complete_multipart_upload(**upload_part(s3, "plain", key, data))
    for key in ("source", "deleted", "deleted-parts"):
        s3.delete_object(Bucket="plain", Key=key)


def pack_small_objects(store):
    s3 = store.user().s3
    s3.create_bucket(Bucket="small")
    for number in range(SMALL_COUNT):
        s3.put_object(Bucket="small", Key=str(number), Body=os.urandom(SMALL))
    wait_until("the objects are packed", lambda: not terms_of(store.json("usage"))["inline"])


def leave_inline_data_and_half_empty_packs(store):
    s3 = store.user().client()
    # This comes first, because a paused packer makes clients write chunks.
    s3.put_object(Bucket="small", Key="inline", Body=os.urandom(SMALL))
    pause(store, "packs")
    for number in range(0, SMALL_COUNT, 2):
        s3.delete_object(Bucket="small", Key=str(number))


def plant_chunks(directory, count):
    """Creates files with the names of chunks of the directory `00`, and returns their size on the disk."""
    directory.mkdir(exist_ok=True)
    files = [directory / f"{count:032x}.{number}.0.{1:016x}" for number in range(count)]
    for file in files:
        file.write_bytes(b"stray")
    return du(files)


def test_the_sum_of_the_space_agrees_with_du():
    with serving("--pack-after", "1s") as store:
        pause(store, "comparison", "repair", "scrub", "backup")
        store_large_objects(store)
        pack_small_objects(store)
        store.stop()
        volumes = volumes_of(store)
        # More than a page of a directory.
        stray = plant_chunks(volumes[0] / "chunks/00", 1030)
        trash = plant_chunks(volumes[1] / "trash", 3)
        store.options[store.options.index("--pack-after") + 1] = "5m"
        store.start()
        store.cairn("cluster", "status", "--wait", "1m")
        leave_inline_data_and_half_empty_packs(store)

        def agreeing_report():
            report = store.json("usage", "--measure")
            on_disks = report["space"]["measurement"]["on_disks"]
            assert report["space"]["measurement"]["chunk_files"] > 0
            actual = du(volumes)
            print(f"\nsum {report['sum']}, on the disks {on_disks}, du {actual}: {report['sum'] / actual - 1:+.4%}")
            assert report["sum"] == pytest.approx(actual, rel=0.02)
            assert on_disks == pytest.approx(actual, rel=0.02)
            assert report["sum"] == on_disks, "a store at rest adds up to the byte"
            return report

        # The volumes still write their indexes after the start.
        report = eventually(agreeing_report, 60)
        terms = terms_of(report)
        print(*(f"{size:>14}  {name}" for name, size in terms.items()), sep="\n")
        assert sum(terms.values()) == report["sum"]
        assert not FULL or terms["current"] + terms["old"] + terms["uploads"] + terms["discarded"] >= 1 << 30

        half_of_small = SMALL * SMALL_COUNT // 2
        backups = sum(row["sizes"]["current_bytes"] for row in report["usage"]["accounts"] if row["account"] != "main")
        assert terms["current"] - backups == 7 * UNIT + half_of_small + SMALL
        exact = {"old": 2 * UNIT, "uploads": UNIT, "discarded": -UNIT, "inline": -SMALL, "unreferenced": stray,
                 "trash": trash, "missing": 0, "remote": 0, "unmeasured": 0}
        assert {name: terms[name] for name in exact} == exact
        assert 0 < terms["encryption"] < UNIT / 100
        assert 0 < terms["checksums"] < UNIT / 10
        # A pack that loses its only object is deleted.
        assert 0 < terms["pack_unused"] < 1.1 * half_of_small
        # The code has 4 data and 2 parity chunks. The discarded data waits for deletion too.
        packs = half_of_small + terms["pack_unused"]
        assert terms["redundancy"] == pytest.approx((9 * UNIT + packs) / 2, rel=0.02)
        assert terms["deletions"] == pytest.approx(4 * UNIT * 1.5, rel=0.1)
        assert terms["shared"] == pytest.approx(-2 * UNIT * 1.5, rel=0.03)

        for file in volumes[2].glob("chunks/*/*"):
            file.unlink()
        assert b"The sum and the disks differ" in store.cairn("usage"), "no term is a remainder"


def test_the_sizes_of_folders(store, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for key, size in [("a/1", 1), ("a/1", 20), ("a/b/2", 300), ("c\x1b[2J/3", 4000), ("top", 5)]:
        s3.put_object(Bucket=bucket, Key=key, Body=bytes(size))
    s3.delete_object(Bucket=bucket, Key="a/b/2")
    command = ["bucket", "du", "-a", "main", bucket]

    def folders(*prefix):
        rows = store.json(*command, *prefix)["folders"]
        return [(row["prefix"], row["sizes"]["current_bytes"], row["sizes"]["old_bytes"]) for row in rows]

    assert folders() == [("c\x1b[2J/", 4000, 0), ("a/", 20, 301)]
    assert folders("a/") == [("a/b/", 0, 300)]
    assert b"\x1b" not in store.cairn(*command)
    buckets = store.json("usage", "-a", "main", "--limit", "10000")["usage"]["buckets"]
    assert [row["sizes"] for row in buckets if row["bucket"] == bucket] == [store.json(*command)["total"]]
    assert b"no such bucket" in store.cairn("bucket", "du", "-a", "main", "absent-bucket", code=5)
    commands = [("bucket", "show"), ("container", "show"), ("object", "list")]
    [error] = {store.cairn(*words, "-a", "main", "absent-bucket", code=5) for words in commands}
    assert b"container" not in error


def test_an_admin_sees_the_space_of_one_account(store, tmp_path):
    def credentials(role):
        store.cairn("user", "create", "--create-account", f"sized:{role}", "--role", role, "--out", tmp_path / role)
        return "--credentials", tmp_path / role

    admin = credentials("admin")
    for name, size in [("sized-a", 10), ("sized-b", 200)]:
        store.cairn("bucket", "create", name, "--quota", "1MiB", *admin)
        store.cairn("object", "put", name, "object", "-", *admin, input=bytes(size))
    store.cairn("account", "set", "sized", "--quota", "5MiB")
    report = store.json("usage", "--limit", "1", *admin)
    assert report["space"] is None
    [account] = report["usage"]["accounts"]
    assert (account["buckets"], account["sizes"]["current_bytes"], account["quota_bytes"]) == (2, 210, 5 * MIB)
    assert [(row["bucket"], row["quota_bytes"]) for row in report["usage"]["buckets"]] == [("sized-b", MIB)]
    store.cairn("usage", "-a", "main", *admin, code=4)
    assert b"needs an operator" in store.cairn("usage", "--measure", *admin, code=4)
    store.cairn("usage", *credentials("writer"), code=4)
    for command in "usage", "top", "trace":
        store.cairn(command, "-a", "absent-account", code=5)


@pytest.mark.long
def test_gauges_of_space_follow_buckets_and_the_forecast_survives_a_restart():
    [address] = free_addresses(1)
    with serving("--listen", address, "--metrics-by-bucket") as store:
        def has_gauge():
            metrics = requests.get(f"http://{address}/metrics", timeout=60).text
            return 'cairn_bucket_bytes{account="default",bucket="brief",kind="current"} 0' in metrics

        store.cairn("bucket", "create", "brief")
        wait_until("the bucket has a gauge", has_gauge, pause=0.5)
        store.cairn("bucket", "delete", "brief")
        wait_until("the gauge is gone", lambda: not has_gauge(), pause=0.5)
        assert store.json("usage")["space"]["forecast"] is None

        history = Path(store.data, "meta/space-history.json")
        wait_until("the first sample is saved", history.exists)
        store.stop()
        [sample] = json.loads(history.read_text())
        history.write_text(json.dumps([sample | {"time": int((time.time() - 86_400) * 1e6), "used": 0}]))
        store.start()
        wait_until("there is a forecast", lambda: b"At the rate of the last 1d 0h" in store.cairn("usage"))


@pytest.mark.long
def test_the_space_of_three_servers_of_which_one_stops(tmp_path):
    secret = str(tmp_path / "secret")
    subprocess.run([binary(), "secret", "new", secret], check=True, capture_output=True)
    addresses = free_addresses(3)
    with contextlib.ExitStack() as stack:
        servers = []
        disks = []
        for number, address in enumerate(addresses):
            data = str(tmp_path / f"server{number}")
            options = ["--data", data, "--secret", secret, "--listen", address, "--peers", ",".join(addresses)]
            options += ["--swift-listen", "127.0.0.1:0"]
            for name in "ab":
                disks.append(tmp_path / f"disk{number}{name}")
                disks[-1].mkdir()
                options += ["--volume", f"{disks[-1]}=host{number}.{name}"]
            servers.append(stack.enter_context(Daemon(binary(), data, "server", *options)))
        announcements = [server.ready() for server in servers]
        operator = Store(binary(), announcements[0]["credentials"], None)
        operator.wait_until_healthy()
        admin = Store(binary(), str(tmp_path / "admin"), None)
        operator.cli("user", "create", "--create-account", "acme:admin", "--role", "admin", "--out", admin.credentials)
        for number in range(8):
            admin.cli("object", "put", "--create-bucket", f"bucket{number}", "object", "-", data=os.urandom(4 * MIB))
        assert admin.cli("usage")["usage"]["total"]["current_bytes"] == 32 * MIB

        def agrees_with(measured):
            done = operator.run("usage", "--json")
            assert done.returncode == 0, done.stderr
            report = json.loads(done.stdout)
            assert len(report["space"]["measurement"]["unmeasured_volumes"]) == len(disks) - len(measured)
            assert report["sum"] == pytest.approx(du(measured), rel=0.02)

        eventually(lambda: agrees_with(disks))
        operator.cli("cluster", "health", "--may-stop", "host2", "--wait", "1m")
        servers[2].stop()
        eventually(lambda: agrees_with(disks[:4]), 60)


def test_clearing_the_properties_keeps_the_quotas(store, bucket):
    place = (bucket, "-a", "main")
    store.cairn("bucket", "set", *place, "-p", "quota-count=5", "-p", "a=b")
    assert store.json("bucket", "set", *place, "--replace", "-p", "c=d")["properties"] == {"quota-count": "5", "c": "d"}
    assert store.json("bucket", "unset", *place, "--all-properties")["properties"] == {"quota-count": "5"}
    assert store.json("bucket", "unset", *place, "-p", "quota-count")["properties"] == {}
