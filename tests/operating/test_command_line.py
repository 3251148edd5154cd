"""`cairn key`, the S3 listeners, the welcome message and the first operator's access key."""

import contextlib
import json
import re
import socket
import subprocess
import tomllib
from pathlib import Path

import pytest

from support.programs import program
from support.store import Store, User
from support.waiting import eventually

READ_ONLY = json.dumps({"Version": "2012-10-17",
                        "Statement": [{"Effect": "Allow", "Action": ["s3:Get*", "s3:List*"], "Resource": "*"}]})


def saved(store, file):
    """The user of the access key in a file of credentials."""
    return User(store, **dict(re.findall(r'^(access_key|secret_key) = "(.*)"$', Path(file).read_text(), re.MULTILINE)))


def test_keys_are_changed_and_deleted(store, bucket):
    deleted = store.user("main:keys")
    disabled, narrowed, freed = deleted.with_new_key(), deleted.with_new_key(), deleted.with_new_key(policy=READ_ONLY)
    store.cairn("key", "set", freed.access_key, "--disable")

    def expect_statuses(*statuses):
        users = (deleted, disabled, narrowed, freed)
        assert tuple(user.send("PUT", f"/{bucket}/key").status for user in users) == statuses

    expect_statuses(200, 200, 200, 403)
    assert store.json("key", "delete", deleted.access_key) == {"access_key": deleted.access_key, "deleted": True}
    store.cairn("key", "set", disabled.access_key, "--disable")
    store.cairn("key", "set", narrowed.access_key, "--policy", "-", input=READ_ONLY.encode())
    store.cairn("key", "set", freed.access_key, "--enable", "--no-policy")
    assert {key["access_key"]: (key["enabled"], key["policy"]) for key in store.rows("key", "list", "main:keys")} == {
        disabled.access_key: (False, None), narrowed.access_key: (True, READ_ONLY), freed.access_key: (True, None)}
    eventually(lambda: expect_statuses(403, 403, 403, 200))
    assert narrowed.keys(bucket) == ["key"]
    output = (store.cairn("key", "list") + store.cairn("key", "list", "--json")).decode() + store.log()
    assert freed.access_key in output and freed.secret_key not in output


def test_a_key_pair_can_be_imported(store, main, other, bucket):
    brought = main.with_new_key("--access-key", "brought", "--secret-key", "-old/secret+key")
    assert (brought.access_key, brought.secret_key) == ("brought", "-old/secret+key")
    for user in (main, other):
        store.cairn("key", "create", user.name, "--access-key", "brought", "--secret-key", "another secret", code=6)
    assert brought.keys(bucket) == []
    piped = store.json("key", "create", main.name, "--access-key", "piped", "--secret-key-file", "-",
                       input=b"from a pipe\n")
    assert piped["secret_key"] == "from a pipe"


@pytest.mark.parametrize("line, code", [
    ("create main:nobody", 5),
    ("create main:admin --access-key alone", 2),
    ("create main:admin --secret-key quite-alone", 2),
    ("create main:admin --access-key a/b --secret-key long-enough", 2),
    ("create main:admin --access-key fine --secret-key short", 2),
    ("create main:admin --policy -", 2),
    ("create main:admin --policy missing.json", 2),
    ("set missing", 2),
    ("set missing --enable --disable", 2),
    ("set missing --disable", 5),
    ("delete missing", 5),
])
def test_bad_input_changes_no_key(store, main, line, code):
    def keys():
        # The gateway may report the uses of earlier tests at any time.
        return [key | {"last_used": None} for key in store.rows("key", "list")]

    before = keys()
    store.cairn("key", *line.split(), code=code, input=READ_ONLY.replace("Action", "Actoin").encode())
    assert keys() == before


def test_the_first_operator_of_a_cluster_gets_a_key(store, main, tmp_path):
    file = tmp_path / "root.toml"
    store.cairn("user", "create", "first", "--role", "operator", "--secret-file", f"{store.data}/secret", "--out", file)
    first = saved(store, file)
    assert "secret_key" not in store.json("key", "create", "first", "--save", file)
    store.cairn("key", "create", main.name, "--save", file, code=2)
    second = saved(store, file)
    assert first.access_key != second.access_key
    assert [user.send("GET", "/").status for user in (first, second)] == [200, 200]


def test_new_credentials_get_the_public_key_even_from_a_caller_without_it(store, tmp_path):
    own = tomllib.loads(Path(store.ready["credentials"]).read_text())
    unpinned, new = tmp_path / "unpinned.toml", tmp_path / "new.toml"
    unpinned.touch(0o600)
    unpinned.write_text("".join(f'{name} = "{own[name]}"\n' for name in ("address", "user", "key")))
    store.cairn("user", "create", "pinned", "--role", "operator", "--out", new, "--credentials", unpinned)
    assert tomllib.loads(new.read_text())["public_key"] == own["public_key"]


def test_an_older_file_gets_a_key_and_a_deleted_key_stays_deleted():
    with Store() as store:
        file = Path(store.ready["credentials"])
        fields = tomllib.loads(file.read_text())
        store.stop()
        file.write_text("".join(f'{name} = "{fields[name]}"\n' for name in ("address", "user", "key")))
        store.start()
        assert tomllib.loads(file.read_text())["public_key"] == fields["public_key"]
        operator = saved(store, file)
        store.cairn("object", "put", "--create-bucket", "photos", "cat", "-", input=b"cat")
        assert operator.read("photos", "cat") == b"cat"
        store.cairn("key", "delete", operator.access_key)
        store.stop()
        store.start()
        assert saved(store, file).send("GET", "/").error == (403, "InvalidAccessKeyId")


@contextlib.contextmanager
def running(store, *arguments):
    """Another daemon with the store's binary."""
    environment = {name: value for name, value in store.environment.items() if name != "CAIRN_PARTITIONS"}
    with subprocess.Popen([store.binary, *arguments], env=environment, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.terminate()
            process.communicate()


@pytest.mark.needs("aws", "rclone")
def test_the_commands_of_the_welcome_message_work(store, main, tmp_path):
    ports = [f"--{name}listen=127.0.0.1:0" for name in ("", "swift-", "s3-")]
    with running(store, "server", "--data", tmp_path / "my data", "--log=warn", *ports) as server:
        welcome = ""
        while "boto3" not in welcome and (line := server.stdout.readline()):
            welcome += line
        assert saved(store, tmp_path / "my data/credentials.toml").secret_key not in welcome
        output = program(main, tmp_path, "sh", "-ec")(welcome.split("credentials.toml:\n")[1])
    assert ["films" in line for line in output.splitlines()] == [True] * 3


def gateway(store, *options):
    return running(store, "gateway", "--json", "--meta", store.ready["address"], "--secret", f"{store.data}/secret",
                   "--admin-listen=127.0.0.1:0", "--website-listen=none", *options)


def test_a_gateway_for_s3_alone(store, s3, bucket):
    s3.put_object(Bucket=bucket, Key="key", Body=b"shared")
    link = s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "key"})
    with gateway(store, "--listen=none", "--s3-listen=127.0.0.1:0") as process:
        ready = json.loads(process.stdout.readline())
        assert not {"swift", "cdn", "website"} & set(ready)
        assert store.fetch("GET", link.replace(store.url, ready["s3"])).body == b"shared"


def test_a_policy_and_a_deleted_key_reach_a_second_gateway(store, main, s3, bucket):
    def expect_statuses(*statuses):
        assert tuple(store.fetch("GET", url).status for url in (link, link.partition("?")[0])) == statuses

    user = main.with_new_key()
    s3.put_object(Bucket=bucket, Key="key")
    public = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    link = user.s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "key"})
    with gateway(store, "--listen=none", "--s3-listen=127.0.0.1:0") as process:
        link = link.replace(store.url, json.loads(process.stdout.readline())["s3"])
        expect_statuses(200, 403)
        s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [public]}))
        store.cairn("key", "delete", user.access_key)
        eventually(lambda: expect_statuses(403, 200), 15)


def test_a_busy_port_is_fatal_only_if_it_was_configured(store):
    # A loopback address on which no other test listens.
    host = "127.0.90.1"
    with contextlib.ExitStack() as stack:
        with gateway(store, f"--listen={host}:0", "--s3-listen=none") as process:
            assert "s3" not in json.loads(process.stdout.readline())
        try:
            socket.create_server((host, 9000)).close()
        except OSError:
            pytest.skip("another program has port 9000")
        first = stack.enter_context(gateway(store, f"--listen={host}:0"))
        assert json.loads(first.stdout.readline())["s3"] == f"http://{host}:9000"
        second = stack.enter_context(gateway(store, f"--listen={host}:0"))
        assert {"swift", "s3"} & set(json.loads(second.stdout.readline())) == {"swift"}
        assert "starting without the S3 API" in second.stderr.readline()
        third = stack.enter_context(gateway(store, f"--listen={host}:0", f"--s3-listen={host}:9000"))
        assert third.wait() == 1 and "--s3-listen" in third.stderr.read()
