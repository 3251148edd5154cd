"""Storage classes: lifecycle transitions between them, RestoreObject, and changes of the default policy."""

import json
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from support.data import noise
from support.objects import BY_CLUSTER, LARGE, Key, by_customer, set_versioning
from support.store import Store, User, raises_s3_error
from support.waiting import eventually

PAST = datetime(2020, 1, 1, tzinfo=UTC)

# Too large for a pack.
CHUNKED = noise(1, 300_000)

SETTINGS = """
[server]
volumes = ["a", "b", "c", "d", { path = "slow-a", class = "slow" }, { path = "slow-b", class = "slow" }]
[metadata]
default_policy = "THREECOPIES"
delete_grace = "1s"
pack_after = "100ms"
"""


@pytest.fixture(scope="module")
def store(start: Callable[..., Store]) -> Store:
    store = start("--lifecycle-day", "1s", settings=SETTINGS, tls=True)
    store.cairn("policy", "set", "GLACIER_IR", "plain/nb_copy=2", "--class", "slow")
    store.cairn("policy", "set", "GLACIER", "ec/algo=rs_vand,k=2,m=2")
    return store


class Bucket:
    def __init__(self, user: User) -> None:
        self.user, self.s3, self.name = user, user.s3, user.bucket()

    def key(self, name: str) -> Key:
        return Key(self.s3, self.name, name)

    def rules(self, *actions: dict[str, Any], **more: str) -> None:
        rules = [{"ID": f"r{n}", "Status": "Enabled", "Filter": {}} | rule for n, rule in enumerate(actions)]
        put = self.s3.put_bucket_lifecycle_configuration(
            Bucket=self.name, LifecycleConfiguration={"Rules": rules}, **more)
        got = self.s3.get_bucket_lifecycle_configuration(Bucket=self.name)
        del put["ResponseMetadata"], got["ResponseMetadata"]
        assert (put, got) == (more, more | {"Rules": rules})

    def versions(self) -> Any:
        return self.s3.list_object_versions(Bucket=self.name).get("Versions", [])

    def wait_for(self, *classes: str) -> None:
        def check() -> None:
            assert tuple(one["StorageClass"] for one in self.versions()) == classes
        eventually(check, 90)

    def wait_for_pass(self, **counts: int) -> None:
        def check() -> None:
            shown = self.user.store.json("container", "show", self.name, "--account", "main")
            assert {name: shown["jobs"]["lifecycle"][name] for name in counts} == counts
        eventually(check, 90)


@pytest.fixture
def ruled(main: User) -> Iterator[Bucket]:
    bucket = Bucket(main)
    yield bucket
    main.s3.delete_bucket_lifecycle(Bucket=bucket.name)


def to(storage_class: str) -> dict[str, Any]:
    return {"Transitions": [{"Date": PAST, "StorageClass": storage_class}]}


def test_objects_move_to_slow_disks_and_back_and_only_their_class_changes(store: Store, ruled: Bucket) -> None:
    set_versioning(ruled.s3, ruled.name)
    data = {"empty": b"", "small": b"small", "plain": CHUNKED, "sse-s3": CHUNKED, "sse-c": CHUNKED}
    customer = {"sse-c": by_customer("a")}
    for name, body in data.items():
        encryption = BY_CLUSTER if name == "sse-s3" else customer.get(name, {})
        ruled.key(name).put_object(Body=body, Metadata={"k": "v"}, Tagging="t=1", **encryption)
    ruled.key("parts").upload(LARGE, b"tail", **BY_CLUSTER).complete()
    ruled.key("link").copy_object(CopySource=ruled.key("plain").names)
    data |= {"parts": LARGE + b"tail", "link": CHUNKED}

    def read(name: str, storage_class: str) -> Any:
        got = ruled.key(name).get_object(ChecksumMode="ENABLED", **customer.get(name, {}))
        assert got.pop("Body").read() == data[name] and got.pop("StorageClass", "STANDARD") == storage_class
        return got | {"ResponseMetadata": None}

    def has_chunks(on_slow_disks: bool) -> None:
        files = Path(store.directory).glob("slow-?/chunks/**/*")
        try:
            stored = sum(file.stat().st_size for file in files if file.is_file())
        except FileNotFoundError as deleted:
            raise AssertionError from deleted
        assert stored > 2 * sum(map(len, data.values())) if on_slow_disks else stored < len(CHUNKED)

    before = [read(name, "STANDARD") for name in data]
    for target in "GLACIER_IR", "STANDARD":
        ruled.rules({"Transitions": [{"Days": 0, "StorageClass": target}]})
        ruled.wait_for(*[target] * len(data))
        eventually(lambda: has_chunks(target == "GLACIER_IR"), 90)
        assert [read(name, target) for name in data] == before
        assert ruled.key("parts").read(PartNumber=2) == b"tail"
        assert ruled.key("parts").read(Range="bytes=-9") == data["parts"][-9:]
        copy = Bucket(ruled.user).key("copy")
        copy.copy_object(CopySource=ruled.key("sse-s3").names, **BY_CLUSTER)
        assert copy.read() == CHUNKED and "StorageClass" not in copy.head_object()


def test_large_objects_and_symlinks_of_swift_survive_a_transition(main: User, ruled: Bucket) -> None:
    put, segment = main.swift.put_object, f"{ruled.name}/segment"
    manifest = [{"path": segment, "etag": put(ruled.name, "segment", CHUNKED)}]
    put(ruled.name, "static", json.dumps(manifest), query_string="multipart-manifest=put")
    put(ruled.name, "dynamic", b"", headers={"x-object-manifest": segment})
    put(ruled.name, "symlink", b"", headers={"x-symlink-target": segment})
    listing = main.swift.get_container(ruled.name)[1]
    ruled.rules(to("EC22"))
    ruled.wait_for(*["EC22"] * 4)
    assert main.swift.get_container(ruled.name)[1] == listing
    assert all(main.swift.get_object(ruled.name, one["name"])[1] == CHUNKED for one in listing)


def test_noncurrent_versions_move_except_the_newest(ruled: Bucket) -> None:
    set_versioning(ruled.s3, ruled.name)
    for _ in range(3):
        ruled.key("k").put_object(Body=b"x")
    transition = {"NoncurrentDays": 0, "NewerNoncurrentVersions": 1, "StorageClass": "EC22"}
    ruled.rules({"NoncurrentVersionTransitions": [transition]})
    ruled.wait_for("STANDARD", "STANDARD", "EC22")


def test_an_expired_version_moves_if_it_stays_below_a_marker(ruled: Bucket) -> None:
    set_versioning(ruled.s3, ruled.name)
    ruled.key("kept").put_object(Body=b"x")
    set_versioning(ruled.s3, ruled.name, "Suspended")
    ruled.key("null").put_object(Body=b"x")
    ruled.rules(to("EC22"), {"Expiration": {"Date": PAST}})
    ruled.wait_for("EC22")
    assert ruled.user.keys(ruled.name) == []


def test_later_passes_do_not_queue_a_waiting_transition_again(store: Store, ruled: Bucket) -> None:
    ruled.key("k").put_object(Body=CHUNKED)
    with ExitStack() as stack:
        store.cairn("worker", "set", "reencode", "--pause", "1h")
        stack.callback(store.cairn, "worker", "set", "reencode", "--resume")
        ruled.rules(to("EC22"))
        ruled.wait_for_pass(seen=1, done=0, failed=0)
        ruled.s3.delete_bucket_lifecycle(Bucket=ruled.name)
    ruled.wait_for("EC22")


def test_an_unusable_class_is_reported_and_delays_no_expiry(ruled: Bucket) -> None:
    ruled.key("a").put_object(Body=CHUNKED)
    ruled.key("z").put_object(Body=CHUNKED)
    ruled.rules(to("EC124"), {"Filter": {"Prefix": "z"}, "Expiration": {"Date": PAST}})
    ruled.wait_for_pass(seen=1, failed=1)
    ruled.wait_for("STANDARD")


def test_a_locked_version_moves_only_if_it_keeps_its_parity(ruled: Bucket) -> None:
    set_versioning(ruled.s3, ruled.name)
    ruled.s3.put_object_lock_configuration(Bucket=ruled.name, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    ruled.key("held").put_object(Body=CHUNKED, ObjectLockLegalHoldStatus="ON")
    ruled.key("z").put_object(Body=CHUNKED)
    ruled.rules(to("SINGLE"))
    ruled.wait_for_pass(seen=2, done=0, failed=0)
    ruled.wait_for("STANDARD", "SINGLE")
    ruled.rules(to("EC22"))
    ruled.wait_for("EC22", "EC22")
    assert ruled.key("held").head_object()["ObjectLockLegalHoldStatus"] == "ON"


def test_the_minimum_size_is_honoured(ruled: Bucket) -> None:
    ruled.key("a").put_object(Body=b"x")
    ruled.key("z").put_object(Body=CHUNKED)
    ruled.rules(to("GLACIER"), TransitionDefaultMinimumObjectSize="all_storage_classes_128K")
    ruled.wait_for_pass(seen=2, done=0)
    ruled.wait_for("STANDARD", "GLACIER")
    ruled.rules(to("GLACIER"), TransitionDefaultMinimumObjectSize="varies_by_storage_class")
    ruled.wait_for("GLACIER", "GLACIER")


def test_a_rule_needs_a_defined_class(store: Store, ruled: Bucket) -> None:
    with raises_s3_error(400, "InvalidStorageClass") as response:
        ruled.rules({"Expiration": {"Days": 1}}, to("ONEZONE_IA"))
    assert "cairn storage-policy set" in response["Error"]["Message"]
    with raises_s3_error(404, "NoSuchLifecycleConfiguration"):
        ruled.s3.get_bucket_lifecycle_configuration(Bucket=ruled.name)
    store.cairn("policy", "set", "ONEZONE_IA", "plain/nb_copy=2")
    ruled.rules(to("ONEZONE_IA"))


def test_every_object_is_restored_already(reader: User, ruled: Bucket) -> None:
    key = Key(reader.s3, ruled.name, "k")
    with raises_s3_error(404, "NoSuchKey"):
        key.restore_object()
    ruled.key("k").put_object(Body=b"x", StorageClass="GLACIER")
    assert key.read() == b"x" and key.head_object()["Restore"].startswith('ongoing-request="false", expiry-date=')
    for more in {}, {"RestoreRequest": {"Days": 1, "GlacierJobParameters": {"Tier": "Bulk"}}}:
        assert key.restore_object(**more)["ResponseMetadata"]["HTTPStatusCode"] == 200
    with raises_s3_error(501, "NotImplemented"):
        key.restore_object(RestoreRequest={"Type": "SELECT"})
    assert reader.send("POST", f"/{ruled.name}/k?restore", b"<Other/>").status == 400
    assert ruled.user.send("PUT", f"/{ruled.name}/k?restore").status == 405


@pytest.mark.parametrize("command, default", [
    ("policy set EC22 --default", "EC22"), ("redundancy set --disk-failures 1 --force --yes", "STANDARD")])
def test_old_objects_keep_their_class_under_a_new_default(command: str, default: str) -> None:
    with Store() as store:
        user = store.user()
        bucket = Bucket(user)
        old = bucket.key("a")
        old.put_object(Body=CHUNKED)
        bucket.key("b").put_object(Body=b"small")
        bucket.key("c").put_object(Body=CHUNKED, StorageClass="SINGLE")
        upload = old.upload(b"part")
        store.cairn(*command.split())

        def gateway_knows() -> None:
            assert user.swift.head_container(bucket.name)["x-storage-policy"] == default
        eventually(gateway_knows)
        bucket.key("d").put_object(Body=CHUNKED)
        bucket.key("e").put_object(Body=CHUNKED, StorageClass="EC42")
        # A goal makes the former default an alias of its own policy.
        is_alias = default == "STANDARD"
        expected = ["STANDARD", "STANDARD", "SINGLE", "STANDARD", "STANDARD" if is_alias else "EC42"]
        assert [one["StorageClass"] for one in bucket.versions()] == expected
        assert "StorageClass" not in old.head_object()
        assert old.get_object_attributes(ObjectAttributes=["StorageClass"])["StorageClass"] == "STANDARD"
        assert old.list_parts(UploadId=upload.id)["StorageClass"] == "STANDARD"
        [listed] = [one for one in user.swift.get_capabilities()["swift"]["policies"] if "EC42" in one["aliases"]]
        assert listed["name"] == ("STANDARD" if is_alias else "EC42")
        if is_alias:
            user.swift.put_container(bucket.name, {"x-storage-policy": "EC42"})
    assert not store.faults()
