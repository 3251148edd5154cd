"""An operator changes the cluster's secret, and looks at the jobs of gateways."""

import pathlib
import shutil

from support.store import User, raises_s3_error
from support.waiting import eventually


def restarted(user, secret):
    """The user, after the server was started with another secret."""
    store = user.store
    store.stop()
    shutil.copy(secret, pathlib.Path(store.data, "secret"))
    store.start()
    return User(store, user.name, user.password, user.access_key, user.secret_key)


def test_a_new_secret_loses_nothing_while_the_old_file_exists(start, tmp_path):
    store = start()
    user = store.user()
    bucket = user.bucket()
    user.s3.put_object(Bucket=bucket, Key="sealed", Body=b"one", ServerSideEncryption="AES256")
    user.s3.put_object(Bucket=bucket, Key="plain", Body=b"two")
    first, second, third = (tmp_path / name for name in "123")
    shutil.copy(pathlib.Path(store.data, "secret"), first)
    for file in second, third:
        store.cairn("secret", "new", file)

    # In the right order.
    assert b"same secret" in store.cairn("secret", "change", first, first, code=2)
    assert store.json("secret", "change", first, second) == {"secrets": 2}
    user = restarted(user, second)
    assert store.json("secret", "change", "--done") == {"secrets": 1}
    assert user.read(bucket, "sealed") == b"one"

    # The file is replaced before the command runs: only S3 is unavailable meanwhile.
    user = restarted(user, third)
    assert user.swift.get_object(bucket, "plain")[1] == b"two"
    with raises_s3_error(503):
        user.read(bucket, "plain")
    store.cairn("secret", "change", second, third)
    assert user.read(bucket, "sealed") == b"one"

    # No remaining secret file can decrypt the master key.
    user = restarted(user, first)
    assert b"--lose-keys" in store.cairn("secret", "reset", first, code=2)
    store.cairn("secret", "reset", first, "--lose-keys")
    with raises_s3_error(403, "InvalidAccessKeyId"):
        user.read(bucket, "plain")
    assert user.with_new_key().read(bucket, "plain") == b"two"


def test_the_command_line_shows_lifecycle_passes(store, s3, bucket):
    show = "container", "show", bucket, "--account", "main"
    assert store.json(*show)["jobs"] is None
    s3.put_object(Bucket=bucket, Key="old")
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Date": "2020-01-01T00:00:00Z"}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})

    def has_ended():
        assert store.json(*show)["jobs"]["lifecycle"]["ended"]

    eventually(has_ended)
    assert b"1 action applied, 0 failed" in store.cairn(*show)
    assert store.json("cluster", "status")["jobs"]["lifecycle"]["done"] >= 1
    assert b"\nlifecycle   last pass" in store.cairn("cluster", "status")
