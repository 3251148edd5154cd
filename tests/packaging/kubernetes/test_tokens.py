"""Service account tokens of the real API server as web identities."""

import json
import os
from pathlib import Path

import boto3  # type: ignore
import pytest
from botocore.exceptions import ClientError  # type: ignore
from control_plane import SERVER, ControlPlane, path_of

from support.server import Server

ROLE = "arn:aws:iam::acme:role/loki"


@pytest.fixture(scope="module")
def tokens(plane: ControlPlane) -> dict[str, str]:
    accounts = path_of("serviceaccounts", "default")
    for name in ("loki", "cairn"):
        plane.call("POST", accounts, {"metadata": {"name": name}})

    def token(name: str, audience: str) -> str:
        request = {"spec": {"audiences": [audience]}}
        return str(plane.call("POST", f"{accounts}/{name}/token", request)["status"]["token"])

    return {"good": token("loki", "s3"), "other account": token("cairn", "s3"), "for the API": token("cairn", SERVER)}


@pytest.mark.parametrize("files", ["ca_file token_file", "jwks_file", "ca_file", "token_file"])
def test_a_service_account_assumes_a_role(
    plane: ControlPlane, tokens: dict[str, str], files: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    settings = "".join(f'{name} = "{tmp_path / name}"\n' for name in files.split())
    contents = {
        "ca_file": (plane.home / "cert").read_text(),
        "token_file": tokens["for the API"],
        "jwks_file": json.dumps(plane.call("GET", "/openid/v1/jwks")),
        "token": tokens["good"],
        "settings": f'[[oidc]]\nissuer = "{SERVER}"\n{settings}',
    }
    for name, text in contents.items():
        (tmp_path / name).write_text(text)
    with Server(os.environ["CAIRN_TEST_STATIC_BIN"], f"{tmp_path}/data", "--config", f"{tmp_path}/settings") as store:
        claims = "--claim=sub=system:serviceaccount:default:loki", "--claim=kubernetes.io.namespace=default"
        trust = "--issuer", SERVER, "--audience=s3", *claims
        store.cli("account", "create", "acme")
        store.cli("iam", "role", "create", "acme:loki", "--attach=readwrite", *trust)
        monkeypatch.setenv("AWS_ENDPOINT_URL", store.daemon.ready()["s3"])
        monkeypatch.setenv("AWS_DEFAULT_REGION", "us-east-1")
        monkeypatch.setenv("AWS_MAX_ATTEMPTS", "1")
        monkeypatch.setenv("AWS_ROLE_ARN", ROLE)
        monkeypatch.setenv("AWS_WEB_IDENTITY_TOKEN_FILE", f"{tmp_path}/token")
        # Fetching the keys needs both the authority and a bearer token.
        errors = {"good": "IDPCommunicationError"}
        if files not in ("ca_file", "token_file"):
            boto3.Session().client("s3").create_bucket(Bucket="logs")
            errors = {"other account": "AccessDenied", "for the API": "InvalidIdentityToken"}
        for name, code in errors.items():
            (tmp_path / "token").write_text(tokens[name])
            with pytest.raises(ClientError, match=code):
                boto3.Session().client("s3").list_buckets()
    assert not [token for token in tokens.values() if token[-40:] in store.daemon.log()]
