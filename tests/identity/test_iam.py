"""The IAM API with `aws iam`, and with OpenTofu's AWS provider."""

import contextlib
import http.client
import http.server
import json
import os
import shutil
import socketserver
import subprocess
import threading
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from support.store import Store, User, raises_s3_error

pytestmark = [pytest.mark.long, pytest.mark.needs("aws")]


class Proxy(http.server.BaseHTTPRequestHandler):
    """The proxy for every host but 127.0.0.1. Stands in for the store's wildcard DNS record, and refuses the rest."""

    def do_GET(self):
        store = self.server.store
        if not (store.has_wildcard and urlsplit(self.path).netloc.endswith(f".127.0.0.1:{store.port}")):
            self.server.refused.append(self.path)
            return self.send_error(403)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", store.port)) as connection:
            connection.request(self.command, self.path, body, dict(self.headers))
            response = connection.getresponse()
            self.send_response(response.status)
            self.end_headers()
            self.wfile.write(response.read())

    do_CONNECT = do_DELETE = do_HEAD = do_POST = do_PUT = do_GET


@pytest.fixture
def store():
    with Store() as store:
        store.has_wildcard = False
        yield store
    assert not store.faults()


@pytest.fixture
def run(store, tmp_path):
    """Runs a program with the key of an admin who manages IAM, and returns its output."""
    admin = store.user("acme:admin")
    store.cairn("iam", "user", "set", admin.name, "--attach", "IAMFullAccess")
    with socketserver.TCPServer(("127.0.0.1", 0), Proxy) as proxy:
        proxy.store, proxy.refused, url = store, [], f"http://127.0.0.1:{proxy.server_address[1]}"
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        environment = os.environ | {
            "AWS_ACCESS_KEY_ID": admin.access_key, "AWS_SECRET_ACCESS_KEY": admin.secret_key, "HOME": str(tmp_path),
            "AWS_DEFAULT_REGION": "us-east-1", "TF_VAR_endpoint": store.url, "TF_INPUT": "0",
            "TF_CLI_CONFIG_FILE": str(tmp_path / ".tofurc"),
            "http_proxy": url, "https_proxy": url, "no_proxy": "127.0.0.1"}

        def run(*command, fails=False):
            done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)
            assert not proxy.refused
            assert bool(done.returncode) == fails, done.stdout[-4000:] + done.stderr
            return done.stderr if fails else done.stdout

        yield run
        proxy.shutdown()


def test_aws_iam(store, run):
    def iam(command, *more, **options):
        return run("aws", "--endpoint-url", store.url, "iam", *command.split(), *more, **options)

    document = json.dumps({"Statement": {"Effect": "Allow", "Action": "s3:ListAllMyBuckets", "Resource": "*"}})
    arn = json.loads(iam("create-policy --policy-name list --policy-document", document))["Policy"]["Arn"]
    iam("create-user --user-name loki --tags Key=team,Value=red")
    iam("create-group --group-name loggers")
    iam("add-user-to-group --group-name loggers --user-name loki")
    iam("attach-group-policy --group-name loggers --policy-arn", arn)
    key = json.loads(iam("create-access-key --user-name loki"))["AccessKey"]
    loki = User(store, "acme:loki", None, key["AccessKeyId"], key["SecretAccessKey"])
    loki.s3.list_buckets()
    assert json.loads(iam("list-users --page-size 1 --query Users[].UserName")) == ["admin", "loki"]
    assert "first delete its access keys" in iam("delete-user --user-name loki", fails=True)
    iam("update-access-key --user-name loki --status Inactive --access-key-id", loki.access_key)
    with raises_s3_error(403, "InvalidAccessKeyId"):
        loki.s3.list_buckets()


@pytest.mark.needs("identity")
@pytest.mark.timeout(900)
def test_opentofu_applies_plans_no_change_and_destroys(store, run, tmp_path):
    tools = Path(os.environ["CAIRN_TEST_IDENTITY_TOOLS"])
    provider = next((tools / "plugins").rglob("terraform-provider-aws*"))
    # With this override, OpenTofu needs no `init` and no registry.
    (tmp_path / ".tofurc").write_text(
        f'provider_installation {{\n dev_overrides {{\n "hashicorp/aws" = "{provider.parent}"\n }}\n}}\n')
    for name in "iam.tf", "buckets.tf":
        shutil.copy(Path(__file__).with_name(name), tmp_path)

    for team, other in (("red", "blue"), ("blue", "red")):
        store.has_wildcard = team == "blue"
        run("tofu", "apply", "-no-color", "-auto-approve", f"-var=team={team}")
        run("tofu", "plan", "-no-color", "-detailed-exitcode", f"-var=team={team}")
        loki = User(store, "acme:loki", None, *json.loads(run("tofu", "output", "-json", "key")))
        loki.s3.put_object(Bucket="logs", Key=f"{team}/a")
        with raises_s3_error(403, "AccessDenied"):
            loki.s3.put_object(Bucket="logs", Key=f"{other}/a")

    run("tofu", "destroy", "-no-color", "-auto-approve", "-var=team=blue")
    left = json.loads(run("aws", "--endpoint-url", store.url, "iam", "get-account-summary"))["SummaryMap"]
    assert [left[kind] for kind in ("Users", "Groups", "Roles", "Policies", "Providers")] == [1, 0, 0, 0, 0]
    assert not store.user("acme:admin").s3.list_buckets()["Buckets"]
