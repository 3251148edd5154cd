"""After `cairn import --users`, MinIO's keys work at Cairn with the same rights, also for real applications."""

import contextlib
import json
import os
import subprocess

import deltalake
import pyarrow
import pytest
from botocore.exceptions import ClientError
from importing import Import

from support.minio_server import PASSWORD
from support.store import MIB, User, raises_s3_error

pytestmark = [pytest.mark.long, pytest.mark.needs("minio", "mc")]

DOCS = "arn:aws:s3:::docs"
POLICIES = {
    "home": [("Allow", "s3:GetObject s3:PutObject", DOCS + "/${aws:username}/*")],
    "docs": [("Allow", "s3:*", DOCS + "/*")],
    "no-delete": [("Deny", "s3:DeleteObject", "arn:aws:s3:::*")],
    "no-read": [("Deny", "s3:GetObject s3:ListBucket s3:GetObjectTagging", DOCS + "/*")],
    "plain": [("Allow", "s3:*Object s3:ListBucket s3:DeleteObjectTagging", DOCS + "/*")],
    "by-id": [("Allow", "s3:GetObjectVersion", DOCS + "/*")],
    "writeonly": [("Allow", "s3:PutObject", DOCS + "/*")],
}
USERS = {"ann": "home", "bob": "readwrite", "cid": "", "dan": "readwrite", "eve": "readwrite", "fay": "writeonly",
         "gus": "", "hal": "consoleAdmin", "ida": "readonly docs", "jan": "readwrite no-read", "kim": "plain",
         "lee": "by-id", "max": "plain no-read"}
SERVICE_ACCOUNTS = {"ann-app": "ann", "ann-wide": "ann --policy docs.json", "bob-narrow": "bob --policy docs.json",
                    "bob-off": "bob", "dan-app": "dan", "eve-app": "eve", "root-app": "root --policy docs.json"}


def admin(minio, *commands):
    for command in commands:
        minio.mc("admin", *command.split())


def run_import(minio, store, *options, code=0):
    output = Import(store, minio.url).text("--users", "--json", *options, code=code)
    [report] = [line["users"] for line in map(json.loads, output.splitlines()) if "users" in line]
    return report


def finish(minio, store):
    return run_import(minio, store, "--finish", "--count-wait", "0s")


def at_cairn(store, key, secret=PASSWORD):
    return User(store, access_key=key, secret_key=secret).s3


def allowed_calls(root, s3):
    allowed = set()
    for bucket, name in ("docs", "ann/a"), ("docs", "other/a"), ("private", "a"):
        key = {"Key": name}
        version = key | {"VersionId": root.put_object(Bucket=bucket, **key)["VersionId"]}
        for call, arguments in [("list_objects_v2", {}), ("list_object_versions", {}), ("get_bucket_versioning", {}),
                                ("delete_bucket_policy", {}), ("get_object", key), ("get_object", version),
                                ("get_object_tagging", version), ("delete_object_tagging", version),
                                ("put_object", key), ("delete_object", key), ("delete_object", version)]:
            with contextlib.suppress(ClientError):
                getattr(s3, call)(Bucket=bucket, **arguments)
                allowed.add((call, bucket, name, *arguments))
    return allowed


def test_each_key_keeps_its_rights(minio, store):
    for bucket in "docs", "private":
        minio.s3().create_bucket(Bucket=bucket)
        minio.mc("version", "enable", f"old/{bucket}")
    for name, rules in POLICIES.items():
        statements = [{"Effect": effect, "Action": actions.split(), "Resource": [arn]}
                      for effect, actions, arn in rules]
        (minio.directory / f"{name}.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": statements}))
        admin(minio, f"policy create old {name} {name}.json")
    for user, policies in USERS.items():
        admin(minio, f"user add old {user} {PASSWORD}")
        if policies:
            admin(minio, f"policy attach old {policies} --user {user}")
    for key, options in SERVICE_ACCOUNTS.items():
        admin(minio, f"user svcacct add old {options} --access-key {key} --secret-key {PASSWORD}")
    admin(minio, "group add old team bob gus", "policy attach old docs no-delete --group team",
          "group add old former eve", "group disable old former", "user disable old dan",
          "user svcacct disable old bob-off")
    keys = ["root", *USERS, *SERVICE_ACCOUNTS]

    assert finish(minio, store)["keys"] == len(keys)
    old = {key: allowed_calls(minio.s3(), minio.s3(key)) for key in keys}
    new = {key: allowed_calls(at_cairn(store, "root"), at_cairn(store, key)) for key in keys}
    # In Cairn, a Deny of ListBucket also outweighs `s3:*` for listings of versions.
    old["jan"] -= {("list_object_versions", "docs", name) for name in ("ann/a", "other/a")}
    assert {key: old[key] ^ new[key] for key in keys if old[key] != new[key]} == {}
    assert [len(new[key]) for key in ("root", "ann-wide", "cid")] == [33, 3, 0]


def test_a_later_run_follows_changes_and_leaves_other_users_alone(minio, store):
    minio.s3().create_bucket(Bucket="docs")
    store.user("main:taken", "reader")
    for user in "ann", "bob", "cid":
        admin(minio, f"user add old {user} {PASSWORD}", f"policy attach old readwrite --user {user}")
    assert run_import(minio, store, "--plan")["keys"] == 4 and "main:ann" not in store.cairn("user", "list").decode()
    run_import(minio, store)
    admin(minio, "user add old ann another-secret", "user remove old bob", "policy detach old readwrite --user cid",
          f"user add old taken {PASSWORD}")

    differences = run_import(minio, store, code=1)["differences"]
    assert [text.partition(":")[0] for text in differences] == ["user taken", "access key taken"]
    at_cairn(store, "ann", "another-secret").list_objects_v2(Bucket="docs")
    assert store.user("main:taken").keys("docs") == []
    for key in "ann", "bob", "cid", "taken":
        with raises_s3_error(403):
            at_cairn(store, key).list_objects_v2(Bucket="docs")


def add_application(minio):
    minio.s3().create_bucket(Bucket="data")
    minio.s3().put_bucket_versioning(Bucket="data", VersioningConfiguration={"Status": "Enabled"})
    admin(minio, f"user add old app {PASSWORD}", "policy attach old readwrite --user app")
    return {"AWS_ACCESS_KEY_ID": "app", "AWS_SECRET_ACCESS_KEY": PASSWORD, "AWS_REGION": "us-east-1"}


@pytest.mark.needs("restic")
def test_restic_continues_with_its_old_key(minio, store, tmp_path):
    environment = os.environ | add_application(minio) | {"RESTIC_PASSWORD": PASSWORD}

    def restic(server, *arguments):
        return subprocess.check_output(["restic", "--no-cache", "-r", f"s3:{server.url}/data", *arguments],
                                       env=environment, cwd=tmp_path, timeout=300)

    def back_up(server):
        (tmp_path / "file").write_bytes(data := os.urandom(24 * MIB))
        restic(server, "backup", "file")
        return data

    restic(minio, "init")
    back_up(minio)
    run_import(minio, store)
    data = back_up(minio)
    finish(minio, store)
    restic(store, "check", "--read-data")
    assert restic(store, "dump", "latest", "file") == data
    data = back_up(store)
    assert len(json.loads(restic(store, "snapshots", "--json"))) == 3
    restic(store, "forget", "--keep-last", "1", "--prune")
    restic(store, "check", "--read-data")
    assert restic(store, "dump", "latest", "file") == data


def test_a_delta_table_continues_with_its_old_key(minio, store):
    key, url = add_application(minio), "s3://data/table"
    old, new = (key | {"AWS_ENDPOINT_URL": server.url, "AWS_ALLOW_HTTP": "true"} for server in (minio, store))

    def append(options, numbers):
        rows = pyarrow.table({"n": list(numbers), "part": [f"a b:{number % 2}" for number in numbers]})
        deltalake.write_deltalake(url, rows, mode="append", partition_by=["part"], storage_options=options)

    def read(version=None):
        return sorted(deltalake.DeltaTable(url, version, new).to_pyarrow_table()["n"].to_pylist())

    append(old, range(1000))
    append(old, range(1000, 2000))
    table = deltalake.DeltaTable(url, storage_options=old)
    table.delete("n < 500")
    table.create_checkpoint()
    finish(minio, store)
    assert (read(0), read()) == (list(range(1000)), list(range(500, 2000)))
    assert list(deltalake.DeltaTable(url, storage_options=new).history()) == list(table.history())
    append(new, range(2000, 3000))
    deltalake.DeltaTable(url, storage_options=new).optimize.compact()
    assert read() == list(range(500, 3000))
