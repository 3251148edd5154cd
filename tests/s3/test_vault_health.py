"""Redirects, retries and health, with a stand-in for Vault. `tests/identity/test_vault.py` has a real one."""

import base64
import contextlib
import http.server
import json
import threading
from pathlib import Path

import pytest
import requests

from support.advice import follow
from support.console import ConsoleSession
from support.data import unique
from support.objects import Key, by_kms, encrypt_by_default
from support.store import Store, raises_s3_error
from support.temporary import TemporaryServer
from support.waiting import eventually


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers.get("content-length", 0)))
        server, headers = self.server, {}
        server.paths.append(self.path)
        data = {"ciphertext": "vault:v1:x", "plaintext": base64.b64encode(bytes(32)).decode()} | server.token
        status, body = 200, {"data": data, "auth": {"lease_duration": server.token.get("period")}}
        if server.error:
            status, body = server.error[0], {"errors": server.error[1:]}
        elif "/transit/" in self.path and server.passing:
            status = server.passing.pop(0)
        elif "/transit/" in self.path and server.redirect:
            status, headers = 307, {"location": server.redirect + self.path}
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    do_POST = do_GET


class StandIn(http.server.ThreadingHTTPServer):
    """Its token is so short-lived that a gateway checks it every second."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        self.reset()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def reset(self):
        self.paths, self.passing, self.error, self.redirect = [], [], None, None
        self.token = {"ttl": 2, "period": 4, "renewable": True}

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


@pytest.fixture(scope="module")
def servers():
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(StandIn()) for _ in range(4)]


@pytest.fixture(autouse=True)
def reset(servers):
    for server in servers:
        server.reset()


def settings(name, server, directory):
    (directory / "token").write_text("token")
    return f'[[vault]]\nname = "{name}"\nurl = "{server.url}"\ntoken_file = "{directory}/token"\naccounts = ["a"]\n'


@pytest.fixture(scope="module")
def store(request, servers, tmp_path_factory):
    """With the parameter `redirects`, Vault may redirect to the second server."""
    text = settings("corp", servers[0], tmp_path_factory.mktemp("vault"))
    text += 'key_lifetime = "0s"\n'
    if getattr(request, "param", None) == "redirects":
        text += f'redirect_urls = ["{servers[1].url}"]\n'
    with Store("--audit-file", "audit.jsonl", settings=text) as store:
        yield store
    assert not store.faults()


@pytest.fixture
def main(store):
    return store.user("a:admin")


def new_key(store, vault="corp"):
    return store.json("kms", "create", f"a:{unique('key')}", "--vault", f"{vault}/key")["name"]


@pytest.mark.parametrize("store", ["redirects"], indirect=True)
def test_a_call_is_retried_and_follows_a_redirect_only_to_a_configured_server(store, servers, main, bucket):
    standby, active, stranger, _ = servers
    key, name = Key(main.s3, bucket), new_key(store)
    standby.passing, standby.redirect = [412, 500], active.url
    key.put_object(Body=b"data", **by_kms(name))
    assert key.read() == b"data" and "/v1/transit/decrypt/key" in active.paths
    standby.redirect = stranger.url
    with raises_s3_error(503):
        key.read()
    assert not stranger.paths and "redirect_urls" in store.log()


def test_a_passing_failure_fails_no_upload(store, servers, main, bucket):
    key, name = Key(main.s3, bucket), new_key(store)
    servers[0].passing = [412, 500]
    key.put_object(Body=b"data", **by_kms(name))
    assert servers[0].passing == [] and key.read() == b"data"


def test_health_warns_for_a_separate_gateway_that_serves_no_request(store, servers, tmp_path):
    vault = servers[3]
    (tmp_path / "cairn.toml").write_text(settings("far", vault, tmp_path))
    gateway = TemporaryServer(store.binary, ["--admin-listen", "127.0.0.1:0", "--config", f"{tmp_path}/cairn.toml"])
    gateway.command = ["gateway", "--meta", store.ready["address"], "--secret", f"{store.data}/secret"]

    def warns(*expected):
        def check():
            warnings = [one for one in store.json("cluster", "health")["warnings"] if one.get("vault") == "far"]
            assert [one.get("reason", one["kind"]).split(",")[0] for one in warnings] == list(expected)

        eventually(check)

    def renews():
        assert vault.paths.count("/v1/auth/token/renew-self") >= 2

    def write_new_token():
        vault.reset()
        (tmp_path / "token").write_text("new token")

    with gateway:
        eventually(renews)
        warns()
        vault.token["renewable"] = False
        warns("vault_token_expiring")
        follow(store, "vault_token_expiring", by_hand=write_new_token, says="into the gateway's token_file")
        vault.error = [503, "Vault is sealed"]
        warns("is sealed")
        assert b"Vault far is sealed" in store.cairn("cluster", "health")
        vault.error = [403, "permission denied"]
        warns("rejects the token")
        follow(store, "vault_failing", by_hand=write_new_token, says="[[vault]] settings or token_file")


def test_a_failure_is_counted_and_a_console_upload_has_its_line(store, servers, main, bucket):
    encrypt_by_default(main.s3, bucket, new_key(store))
    servers[0].error = [503, "Vault is sealed"]
    ConsoleSession(store, main.name, bucket, main.password).upload("whole", b"x", name="key", size=1)
    lines = map(json.loads, Path(store.directory, "audit.jsonl").read_text().splitlines())
    failed = [(line["action"], line["object"]) for line in lines
              if (line["api"], line["result"]) == ("console", "failed")]
    assert failed == [("s3:PutObject", "key")]
    metrics = requests.get(f"http://{store.ready['address']}/metrics", timeout=120).text
    assert int(metrics.split('cairn_gateway_vault_failures_total{vault="corp"} ')[1].split()[0]) > 0


def test_only_a_key_that_vault_never_filled_can_be_deleted(store, main, bucket):
    name = new_key(store, "misspelt")
    with raises_s3_error(503):
        Key(main.s3, bucket).put_object(**by_kms(name))
    store.cairn("kms", "delete", f"a:{name}")
    store.cairn("kms", "create", f"a:{name}", "--vault", "corp/key")
    Key(main.s3, bucket).put_object(**by_kms(name))
    store.cairn("kms", "rotate", f"a:{name}")
    store.cairn("kms", "create", "a:built-in")
    for used in name, "built-in":
        assert b"can only be disabled" in store.cairn("kms", "delete", f"a:{used}", code=6)
