"""Tools that know only the served OpenAPI document: a generated client, and schemathesis."""

import collections
import importlib
import json
import os
import subprocess
from pathlib import Path

import pytest

from support.signer import Request
from support.store import User, raises_s3_error, serving

PATH = "/_cairn/admin/v1/"
SEED = os.environ.get("CAIRN_TEST_SEED", "1")
EXAMPLES = 100


@pytest.fixture
def store():
    with serving() as store:
        yield store


@pytest.fixture
def portal(store):
    """An operator with an admin key."""
    store.cairn("user", "create", "the-portal", "--role", "operator")
    return User(store, "the-portal").with_new_key("--admin")


@pytest.fixture
def document(store, tmp_path):
    path = tmp_path / "openapi.json"
    path.write_bytes(store.anonymous.send("GET", PATH + "openapi.json").body)
    return path


def test_a_generated_client_creates_a_team_with_a_quota_and_a_key(store, portal, document, tmp_path, monkeypatch):
    # The generator only warns about an operation or a schema that it leaves out.
    subprocess.run(["openapi-python-client", "generate", "--path", document, "--meta", "none", "--fail-on-warning",
                    "--output-path", tmp_path / "generated"], cwd=tmp_path, check=True)
    monkeypatch.syspath_prepend(tmp_path)
    generated, models = map(importlib.import_module, ("generated", "generated.models"))

    def sign(request):
        signed = Request(store.url, None, request.method, request.url.raw_path.decode(), request.content)
        request.headers.update(signed.sign(portal.access_key, portal.secret_key).headers)
        return request

    with generated.Client(store.url, httpx_args={"auth": sign, "trust_env": False}) as client:
        def call(operation, body):
            return importlib.import_module(f"generated.api.default.{operation}").sync(client=client, body=body)

        assert call("create_account", models.CreateAccount(account="team", quota=1000)).created
        assert call("create_user", models.CreateUser(user="team:ann", role=models.Role.ADMIN)).password
        assert call("create_bucket", models.CreateBucket(account="team", bucket="plans")).created
        key = call("create_key", models.CreateKey(user="team:ann", buckets=["plans"]))
        assert call("get_account", models.GetAccount(account="team")).quota == 1000
        assert call("get_account", models.GetAccount(account="taem")).error.kind == "not_found"

    ann = User(store, "team:ann", None, key.access_key, key.secret_key)
    ann.s3.put_object(Bucket="plans", Key="small", Body=b"data")
    assert ann.read("plans", "small") == b"data"
    with raises_s3_error(403, "QuotaExceeded"):
        ann.s3.put_object(Bucket="plans", Key="large", Body=bytes(2000))


def test_schemathesis_finds_no_server_error(store, portal, document, tmp_path):
    store.user("team:ann").s3.create_bucket(Bucket="plans")
    store.cairn("key", "create", "team:ann", "--access-key", "anns-key", "--secret-key-file", "-", input=b"her-secret")
    statuses = tmp_path / "statuses"
    variables = {"SCHEMATHESIS_HOOKS": str(Path(__file__).with_name("hooks.py")), "CAIRN_TEST_USER": portal.name,
                 "CAIRN_TEST_ACCESS_KEY": portal.access_key, "CAIRN_TEST_SECRET_KEY": portal.secret_key,
                 "CAIRN_TEST_STATUSES": str(statuses)}
    checks = "not_a_server_error,content_type_conformance,response_schema_conformance"
    subprocess.run(["schemathesis", "run", document, "--url", store.url, "--seed", SEED, "--checks", checks,
                    "--max-examples", str(EXAMPLES), "--generation-database", "none", "--max-redirects", "0",
                    "--suppress-health-check", "all", "--request-timeout", "120", "--no-color",
                    "--generation-with-security-parameters", "false"],
                   cwd=tmp_path, env=os.environ | variables, check=True)

    counts = collections.Counter(tuple(line.split()) for line in statuses.read_text().splitlines())
    print(f"{counts.total()} requests", *(f"{path} {status}: {n}" for (path, status), n in sorted(counts.items())),
          sep="\n")
    # A run in which only the signature or the parser responds has shown nothing.
    reached = {path for path, status in counts if status in ("200", "404", "409")}
    assert reached == json.loads(document.read_text())["paths"].keys()
    assert portal.send("POST", PATH + "ListUsers").status == 200
