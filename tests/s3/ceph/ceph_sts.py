"""The set-up for the STS tests of ceph/s3-tests, and a plug-in of pytest for them.

Most of the tests write ARNs with an empty account, which is Ceph's default tenant. In Cairn that means no account, so
the plug-in translates between it and the account `main`. The issuer is only a name: its keys are in a file.
"""

import importlib
import json
import re
from collections.abc import Iterator
from configparser import RawConfigParser
from pathlib import Path
from typing import Any

import ceph_iam
import pytest
from botocore.client import BaseClient

from support.issuer import CLIENT_ID, Signer
from support.store import Store

PLUGINS = ["ceph_sts"]


def configure(store: Store, settings: RawConfigParser) -> None:
    signer, keys = Signer("http://localhost:8080/auth/realms/test"), Path(store.directory, "keys.json")
    keys.write_text(json.dumps(signer.keys))
    keys.with_name("cairn.toml").write_text(
        f'[[oidc]]\nissuer = "{signer.url}"\njwks_file = "{keys}"\ndefault_audiences = ["{CLIENT_ID}"]\n')
    store.stop()
    store.start()
    settings["DEFAULT"]["port"] = str(store.port)
    ceph_iam.configure(store, settings)
    token = signer.token(azp="app")
    settings["webidentity"] = {"token": token, "user_token": token, "aud": CLIENT_ID, "sub": "ann", "azp": "app",
                               "thumbprint": "A" * 40, "KC_REALM": "test"}


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        # It waits for the end of a session of 15 minutes.
        if item.name == "test_assume_role_creds_expiry":
            item.add_marker(pytest.mark.timeout(1200))


@pytest.fixture(autouse=True)
def default_tenant(monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest) -> Iterator[None]:
    send = BaseClient._make_api_call

    def translate(client: Any, operation: str, arguments: dict[str, Any]) -> Any:
        texts = {name: text.replace("iam:::", "iam::main:") for name, text in arguments.items() if type(text) is str}
        response = send(client, operation, arguments | texts)
        if operation == "CreateRole":
            response["Role"]["Arn"] = re.sub(r"::\d{12}:", ":::", response["Role"]["Arn"])
        return response

    if "get_caller_identity" not in request.node.name:
        monkeypatch.setattr(BaseClient, "_make_api_call", translate)
    yield
    # A test that fails leaves its provider behind, and the next could not create it.
    iam = importlib.import_module("s3tests.functional").get_iam_client()
    for provider in iam.list_open_id_connect_providers()["OpenIDConnectProviderList"]:
        iam.delete_open_id_connect_provider(OpenIDConnectProviderArn=provider["Arn"])
