"""Temporary keys and single sign-on with `aws sts`, boto3, mc, oidc-provider-mock and Chromium."""

import json
import os
import shutil
import subprocess
import sys
import threading
from urllib.parse import parse_qsl, urlsplit

import pytest
import requests
from oidc_provider_mock import app
from playwright.sync_api import expect, sync_playwright
from werkzeug.serving import make_server

from support.loopback import SETTINGS
from support.store import Store

pytestmark = pytest.mark.long

ROLE = "arn:aws:iam::acme:role/analyst"
USERS = {"ann": ["data"], "bob": ["data", "ops"], "eve": []}


@pytest.fixture(scope="module")
def provider():
    os.environ["AUTHLIB_INSECURE_TRANSPORT"] = "1"
    server = make_server("127.0.0.1", 0, app(require_nonce=True), threaded=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.port}"
    for name, groups in USERS.items():
        claims = {"email": f"{name}@example.test", "groups": groups}
        requests.put(f"{url}/users/{name}", json=claims, timeout=60).raise_for_status()
    yield url
    server.shutdown()


@pytest.fixture(scope="module")
def store(provider, tmp_path_factory):
    secret = tmp_path_factory.mktemp("sso") / "secret"
    secret.write_text("the-client-secret")
    with Store(settings=f"""
            [[oidc]]
            issuer = "{provider}"
            [oidc.console]
            client_id = "cairn"
            secret_file = "{secret}"
            label = "Acme"
            roles = ["acme:analyst", "ops"]""") as store:
        trust = "--issuer", provider, "--audience", "cairn", "--claim"
        store.cairn("object", "put", "--create-bucket", "-a", "acme", "reports", "a", "-", input=b"figures")
        store.cairn("iam", "role", "create", "acme:analyst", *trust, "groups=data", "--attach", "AmazonS3FullAccess")
        store.cairn("iam", "role", "create", "ops", *trust, "groups=ops", "--base-role", "operator")
        yield store
    assert not store.faults() and "the-client-secret" not in store.final_log


@pytest.fixture
def token_file(provider, tmp_path):
    common = {"client_id": "cairn", "redirect_uri": provider}
    login = common | {"response_type": "code", "scope": "openid", "nonce": tmp_path.name}
    back = requests.post(f"{provider}/oauth2/authorize", {"sub": "ann"}, params=login, allow_redirects=False,
                         timeout=60)
    grant = common | dict(parse_qsl(urlsplit(back.headers["location"]).query), grant_type="authorization_code")
    tokens = requests.post(f"{provider}/oauth2/token", grant, auth=("cairn", "any"), timeout=60).json()
    (tmp_path / "token").write_text(tokens["id_token"] + "\n")
    return str(tmp_path / "token")


@pytest.fixture
def run(store, tmp_path):
    def run(*command, **variables):
        variables |= SETTINGS | {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "AWS_ENDPOINT_URL": store.url,
                                 "AWS_DEFAULT_REGION": "us-east-1", "AWS_PAGER": ""}
        return subprocess.check_output(command, env=variables, text=True, stdin=subprocess.DEVNULL, timeout=200)

    return run


@pytest.mark.needs("aws")
def test_aws_sts(store, run, token_file, tmp_path):
    def aws(command, key):
        names = {"AccessKeyId": "ACCESS_KEY_ID", "SecretAccessKey": "SECRET_ACCESS_KEY",
                 "SessionToken": "SESSION_TOKEN"}
        variables = {f"AWS_{names[name]}": value for name, value in key.items() if name in names}
        return run("aws", "--endpoint-url", store.url, *command.split(), **variables)

    user, trust = store.user("acme:ci", "reader"), tmp_path / "trust.json"
    trust.write_text(json.dumps({"Statement": {"Effect": "Allow", "Action": "sts:AssumeRole",
                                               "Principal": {"AWS": "arn:aws:iam::acme:user/ci"}}}))
    store.cairn("iam", "role", "create", "acme:deploy", "--trust-file", trust, "--attach", "readonly")
    own = {"AccessKeyId": user.access_key, "SecretAccessKey": user.secret_key}
    assume = "--role-session-name job --role-arn"
    for command, signer, name in [
        ("get-session-token", own, "user/ci"),
        (f"assume-role {assume} arn:xxx:xxx:xxx:xxxx", own, "user/ci"),
        (f"assume-role {assume} arn:aws:iam::acme:role/deploy", own, "assumed-role/deploy/job"),
        (f"assume-role-with-web-identity {assume} {ROLE} --web-identity-token file://{token_file}", {}, "analyst/job"),
    ]:
        key = json.loads(aws(f"sts {command}", signer))["Credentials"]
        assert json.loads(aws("sts get-caller-identity", key))["Arn"].endswith(name)
        assert aws("s3 cp s3://reports/a -", key) == "figures"


def test_boto3_fetches_its_keys(run, token_file):
    program = "import boto3; print(boto3.client('s3').get_object(Bucket='reports', Key='a')['Body'].read())"
    assert "figures" in run(sys.executable, "-c", program, AWS_ROLE_ARN=ROLE, AWS_WEB_IDENTITY_TOKEN_FILE=token_file)


@pytest.mark.needs("mc")
def test_mc_fetches_its_keys(store, run, token_file, tmp_path):
    variables = {"MC_HOST_c": store.url, "MC_STS_ENDPOINT_c": store.url, "MC_ROLE_ARN_c": ROLE,
                 "MC_WEB_IDENTITY_TOKEN_FILE_c": token_file}
    (tmp_path / "new").write_text("from mc")
    run("mc", "cp", tmp_path / "new", "c/reports/new", **variables)
    assert run("mc", "cat", "c/reports/new", **variables) == "from mc"


@pytest.mark.needs("chromium")
def test_single_sign_on_with_chromium(store):
    # Under this name, the console is another site than the provider, so that SameSite applies.
    console = store.ready["console"].replace("127.0.0.1", "cairn.test")
    options = ["--no-proxy-server",
               "--host-resolver-rules=MAP cairn.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
    expect.set_options(timeout=60_000)
    with sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=options).new_page()
        page.set_default_timeout(60_000)

        def press(*names):
            for name in names:
                page.locator(f":is(a, button):text-is('{name}')").first.click()

        def sign_on(user):
            press("Log in with Acme")
            page.get_by_placeholder("sub").fill(user)
            press("Authorize")

        page.goto(console)
        sign_on("eve")
        expect(page.get_by_role("alert")).to_contain_text("No role accepts eve@example.test")
        sign_on("ann")
        page.get_by_role("link", name="reports").click()
        with page.expect_file_chooser() as chooser:
            press("Upload files")
        chooser.value.set_files({"name": "notes.txt", "mimeType": "text/plain", "buffer": b"notes"})
        page.get_by_role("link", name="notes.txt").click()
        press("Share…", "Create the link")
        assert requests.get(page.locator("#link").inner_text(), timeout=60).content == b"notes"
        press("Log out")
        sign_on("bob")
        press("ops", "Health", "Volumes")
        expect(page.locator("header")).to_contain_text("ops/bob@example.test")
        expect(page.locator("h1")).to_contain_text("Volumes")
