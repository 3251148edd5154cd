"""SSE-KMS with a real Vault over TLS, whose token has only the rights that the manual lists."""

import json
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from support.console import ConsoleSession
from support.daemon import free_addresses
from support.data import content, unique
from support.objects import LARGE, Key, by_kms, encrypt_by_default
from support.store import Store, make_certificates, raises_s3_error
from support.waiting import eventually

pytestmark = [pytest.mark.long, pytest.mark.needs("identity")]

DATA = content(1, 200_000)
POLICY = "\n".join(f'path "transit/{operation}/cairn-*" {{ capabilities = ["update"] }}'
                   for operation in ("datakey/wrapped", "decrypt", "rewrap"))


class Vault:
    def __init__(self, directory):
        [address] = free_addresses(1)
        self.url, self.authority = f"https://{address}", make_certificates(directory)
        self.token_file, self.audit_file, self.root, self.tokens = directory / "token", directory / "audit", "", []
        listener = {"address": address, "tls_cert_file": "server.pem", "tls_key_file": "server.key"}
        (directory / "vault.json").write_text(json.dumps({
            "storage": {"inmem": {}}, "listener": [{"tcp": listener}], "api_addr": self.url, "disable_mlock": True,
            "disable_clustering": True}))

    def call(self, path, **body):
        try:
            reply = requests.post(f"{self.url}/v1/{path}", json=body, headers={"x-vault-token": self.root},
                                  verify=self.authority, timeout=120)
        except requests.ConnectionError as error:
            raise AssertionError(error) from error
        assert reply.ok, reply.text
        return reply.content and reply.json()

    def set_up(self):
        secrets = eventually(lambda: self.call("sys/init", secret_shares=1, secret_threshold=1), 120)
        self.root, self.unseal_key = secrets["root_token"], secrets["keys"][0]
        self.call("sys/unseal", key=self.unseal_key)
        self.call("sys/mounts/transit", type="transit")
        self.call("sys/audit/file", type="file", options={"file_path": str(self.audit_file)})
        self.call("sys/policies/acl/cairn", policy=POLICY)
        self.issue_token()

    def issue_token(self, **options):
        self.tokens.append(self.call("auth/token/create", policies=["cairn"], **options)["auth"]["client_token"])
        self.token_file.write_text(self.tokens[-1] + "\n")

    def count(self, path):
        lines = map(json.loads, self.audit_file.read_text().splitlines())
        return sum((line["type"], line["request"]["path"]) == ("request", path) for line in lines)


@pytest.fixture(scope="module")
def vault(tmp_path_factory):
    vault = Vault(directory := tmp_path_factory.mktemp("vault"))
    with subprocess.Popen(["vault", "server", "-config=vault.json", "-log-level=warn"], cwd=directory) as process:
        try:
            vault.set_up()
            yield vault
        finally:
            process.kill()


@pytest.fixture(scope="module")
def store(vault):
    trust = f'ca_file = "{vault.authority}"\n'
    entries = {"cached": trust, "uncached": trust + 'key_lifetime = "0s"\n', "untrusted": ""}
    settings = "".join(f'[[vault]]\nname = "{name}"\nurl = "{vault.url}"\ntoken_file = "{vault.token_file}"\n'
                       f'accounts = ["a"]\n{more}' for name, more in entries.items())
    with Store(settings=settings) as store:
        yield store
    assert not store.faults()
    assert not any(token in store.final_log for token in vault.tokens)


@pytest.fixture
def user(store):
    return store.user("a:admin")


def new_key(vault, user, entry="uncached", **options):
    """Creates a transit key, a KMS key and a bucket with that default. Returns their common name."""
    name = unique("cairn")
    vault.call(f"transit/keys/{name}", **options)
    assert user.store.json("kms", "create", f"{user.account}:{name}", "--vault", f"{entry}/{name}")["pending"]
    user.s3.create_bucket(Bucket=name)
    encrypt_by_default(user.s3, name, name)
    return name


@pytest.mark.parametrize("derived", [False, True])
def test_racing_first_uploads_share_one_key_and_one_decryption(vault, store, user, derived):
    name = new_key(vault, user, "cached", derived=derived)
    keys = [Key(user.s3, name, str(number)) for number in range(8)]
    with ThreadPoolExecutor(8) as pool:
        assert all(pool.map(lambda key: key.put_object(Body=DATA)["BucketKeyEnabled"], keys))
    assert all(key.read() == DATA for key in keys)
    assert vault.count(f"transit/decrypt/{name}") == 1


def test_gateways_serve_the_objects_and_the_command_line_does_not(vault, store, user):
    name = new_key(vault, user)
    browser = ConsoleSession(store, user.name, name, user.password)
    Key(user.s3, name).upload(LARGE, DATA).complete()
    user.swift.put_object(name, "swift", DATA)
    assert browser.upload("whole", DATA, name="console", size=len(DATA)) == {}
    for key, data in ("key", LARGE + DATA), ("swift", DATA), ("console", DATA):
        assert Key(user.s3, name, key).head_object()["SSEKMSKeyId"] == name
        assert user.read(name, key) == user.swift.get_object(name, key)[1] == data
        assert browser.get(f"download?name={key}").content == data
    for verb in "get", "put":
        assert b"only gateways" in store.cairn("object", verb, name, "key", "-", "-a", "a", input=b"x", code=2)
    with raises_s3_error(501):
        Key(user.s3, name).put_object(BucketKeyEnabled=False, **by_kms(name))


def test_a_sealed_vault_gives_503_until_it_is_unsealed(vault, store, user):
    name, cached, unused = new_key(vault, user), new_key(vault, user, "cached"), new_key(vault, user)
    for bucket in name, cached:
        Key(user.s3, bucket).put_object(Body=DATA)
    vault.call("sys/seal")
    try:
        for send in Key(user.s3, name).read, Key(user.s3, name).put_object, Key(user.s3, unused).put_object:
            with raises_s3_error(503, "ServiceUnavailable"):
                send()
        assert Key(user.s3, name).head_object()["ContentLength"] == len(DATA)
        assert user.read(cached, "key") == DATA
    finally:
        vault.call("sys/unseal", key=vault.unseal_key)
    assert "Vault is sealed" in store.log()
    assert (user.read(name, "key"), user.keys(unused)) == (DATA, [])


def rotate(store, user, name):
    """Rotates the KMS key, and uploads until that has taken effect. Returns the key's row in the listing."""
    assert store.json("kms", "rotate", f"a:{name}")["pending"]

    def upload():
        Key(user.s3, name, "new").put_object(Body=DATA)
        (row,) = (row for row in store.rows("kms", "list") if row["name"] == name)
        assert not row["pending"]
        return row

    row = eventually(upload)
    assert user.read(name, "new") == DATA
    return row


def test_after_a_rotation_vault_can_destroy_its_old_version(vault, store, user):
    name = new_key(vault, user)
    Key(user.s3, name).put_object(Body=DATA)
    upload = Key(user.s3, name, "open").upload()
    vault.call(f"transit/keys/{name}/rotate")
    assert user.read(name, "key") == DATA
    row = rotate(store, user, name)
    assert (row["version"], row["oldest_vault_version"]) == (2, 2)
    vault.call(f"transit/keys/{name}/config", min_decryption_version=2, min_encryption_version=2)
    vault.call(f"transit/keys/{name}/trim", min_available_version=2)
    upload.send(1, DATA)
    upload.complete()
    assert all(user.read(name, key) == DATA for key in ("key", "open", "new"))


def test_a_version_that_vault_retired_too_early_is_kept(vault, store, user):
    name = new_key(vault, user)
    Key(user.s3, name).put_object(Body=DATA)
    vault.call(f"transit/keys/{name}/rotate")
    vault.call(f"transit/keys/{name}/config", min_decryption_version=2)
    store.cairn("kms", "rotate", f"a:{name}")

    def accepts_uploads():
        assert user.send("PUT", f"/{name}/new").status == 200

    eventually(accepts_uploads)
    assert f"{name} (needs v1)".encode() in store.cairn("kms", "list")
    with raises_s3_error(503):
        user.read(name, "key")
    vault.call(f"transit/keys/{name}/config", min_decryption_version=1)
    assert user.read(name, "key") == DATA


def test_a_revoked_token_is_replaced_without_a_restart(vault, user):
    key = Key(user.s3, new_key(vault, user))
    key.put_object(Body=DATA)
    vault.call("auth/token/revoke", token=vault.tokens[-1])
    with raises_s3_error(503):
        key.read()
    vault.issue_token()
    assert key.read() == DATA


def test_an_unlisted_account_or_an_untrusted_certificate_sends_no_request(vault, store, user):
    for sender, entry in (store.user("b:admin"), "cached"), (user, "untrusted"):
        name = new_key(vault, sender, entry)
        with raises_s3_error(503):
            Key(sender.s3, name).put_object()
        assert vault.count(f"transit/datakey/wrapped/{name}") == 0


def warns(store, expected):
    def check():
        warnings = [one for one in store.json("cluster", "health")["warnings"] if one.get("vault") == "uncached"]
        assert [one.get("reason", one["kind"]).split(",")[0] for one in warnings] == expected

    eventually(check, 60)


def test_a_periodic_token_outlives_its_period(vault, store, user):
    key = Key(user.s3, new_key(vault, user))
    key.put_object(Body=DATA)
    vault.issue_token(no_parent=True, period="15s")
    ends = time.monotonic() + 25
    while time.monotonic() < ends:
        assert key.read() == DATA
        time.sleep(1)
    warns(store, [])
    vault.issue_token()


def test_health_warns_of_the_end_of_a_token_and_of_a_seal(vault, store):
    vault.call("auth/token/revoke", token=vault.tokens[-1])
    warns(store, ["rejects the token"])
    vault.issue_token(ttl="1h", explicit_max_ttl="2h")
    warns(store, ["vault_token_expiring"])
    vault.issue_token()
    vault.call("sys/seal")
    try:
        warns(store, ["is sealed"])
    finally:
        vault.call("sys/unseal", key=vault.unseal_key)
    warns(store, [])
