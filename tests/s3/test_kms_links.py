"""A new name for the data of a KMS key needs the rights of a copy, although no key is used."""

from pathlib import Path

import pytest

from support.console import ConsoleSession
from support.data import content, unique
from support.objects import by_kms, put_in_parts
from support.policies import document, statement
from support.store import MIB, Store, User, raises_s3_error
from support.waiting import eventually

NAMES = ["chunks", "parts", "small"]


class Restricted:
    """A bucket with each layout of SSE-KMS data, and a user to whom a policy denies one action."""

    def __init__(self, owner: User, action: str, denied_key: str | None = None) -> None:
        self.store = store = owner.store
        self.bucket, self.key, name = owner.bucket(), unique("key"), unique("denied")
        store.cairn("kms", "create", f"{owner.account}:{self.key}")
        owner.s3.put_object(Bucket=self.bucket, Key="small", Body=b"1", **by_kms(self.key))
        owner.s3.put_object(Bucket=self.bucket, Key="chunks", Body=content(1, MIB), **by_kms(self.key))
        put_in_parts(owner.s3, self.bucket, "parts", [content(1, MIB)], **by_kms(self.key))
        self.user = user = store.user(f"{owner.account}:{name}")
        policy = document(statement("Deny", f"kms:{action}", f"arn:aws:kms:*:*:key/{denied_key or self.key}"))
        store.cairn("iam", "policy", "put", user.name, "-", input=policy.encode())
        store.cairn("iam", "user", "set", user.name, "--attach", name)
        self.credentials = Path(store.directory, unique("credentials"))
        self.credentials.touch(0o600)
        self.credentials.write_text(
            f'address = "{store.ready["address"]}"\nuser = "{user.name}"\nkey = "{user.password}"\n')

    def cairn(self, *words: str, code: int = 0) -> str:
        output = self.store.cairn(*words, "-a", self.user.account, "--credentials", self.credentials, code=code)
        return " ".join(output.decode().split())

    def rename(self, name: str, to: str) -> None:
        self.user.s3.rename_object(Bucket=self.bucket, Key=to, RenameSource=f"/{self.bucket}/{name}")

    def assert_no_new_name(self, other: str, reason: str) -> None:
        bucket, browser = self.bucket, ConsoleSession(self.store, self.user.name, self.bucket, self.user.password)
        for name in NAMES:
            assert reason in self.cairn("object", "link", bucket, name, other, "new", code=4)
            for verb, target in ("cp", other), ("mv", other), ("mv", bucket):
                assert reason in self.cairn(verb, f"s3://{bucket}/{name}", f"s3://{target}/new", code=4)
            with raises_s3_error(403):
                self.rename(name, "new")
            assert browser.get("object", params={"account": self.user.account, "name": name}).status_code == 200
        assert (self.user.keys(bucket), self.user.keys(other)) == (NAMES, [])


@pytest.mark.parametrize("action", ["Decrypt", "GenerateDataKey"])
def test_a_deny_stops_every_new_name_and_nothing_else(main: User, bucket: str, action: str) -> None:
    denied = Restricted(main, action)
    denied.assert_no_new_name(bucket, f"kms:{action}")
    assert f"kms:{action}" in denied.cairn("bucket", "snapshot", denied.bucket, unique("snapshot"), code=4)
    for name in NAMES:
        assert name in denied.cairn("ls", f"s3://{denied.bucket}/")
        denied.cairn("object", "show", denied.bucket, name)
        denied.cairn("object", "locate", denied.bucket, name)
        denied.cairn("rm", f"s3://{denied.bucket}/{name}")
    assert main.keys(denied.bucket) == []


def test_a_disabled_key_stops_every_new_name_but_a_snapshot(store: Store, main: User, bucket: str) -> None:
    allowed, snapshot = Restricted(main, "*", "another"), unique("snapshot")
    store.cairn("kms", "disable", f"{main.account}:{allowed.key}")

    def gateway_knows() -> None:
        assert main.send("GET", f"/{allowed.bucket}/small").status == 403

    eventually(gateway_knows)
    allowed.assert_no_new_name(bucket, "is disabled")
    allowed.cairn("bucket", "snapshot", allowed.bucket, snapshot)


def test_a_deny_of_another_key_stops_nothing(main: User, bucket: str) -> None:
    allowed = Restricted(main, "*", "another")
    for name in NAMES:
        data = main.read(allowed.bucket, name)
        allowed.rename(name, "renamed")
        allowed.cairn("object", "link", allowed.bucket, "renamed", bucket, name)
        assert main.read(bucket, name) == data


def test_a_swift_archive_needs_the_key_from_the_user_who_set_it(main: User, bucket: str) -> None:
    denied = Restricted(main, "Decrypt")
    denied.user.swift.post_container(denied.bucket, {"x-history-location": bucket})
    reply = main.send("DELETE", f"/{denied.bucket}/small")
    assert (reply.status, b"kms:Decrypt" in reply.body, main.keys(bucket)) == (403, True, [])
    main.swift.post_container(denied.bucket, {"x-history-location": bucket})
    denied.user.s3.delete_object(Bucket=denied.bucket, Key="small")
    assert main.keys(denied.bucket) == ["chunks", "parts"]
