"""What a gateway's audit lines say about KMS keys and credentials."""

import contextlib
import json
from pathlib import Path

import pytest
import requests
from botocore.exceptions import ClientError

from support.console import ConsoleSession
from support.data import unique
from support.issuer import client
from support.objects import encrypt_by_default
from support.store import User

# A refusal after the start of a response breaks the connection.
BROKEN = (requests.ConnectionError, requests.exceptions.ChunkedEncodingError)


@pytest.fixture(scope="module")
def store(start):
    return start("--audit-file", "audit.jsonl", "--audit-reads", "--log", "debug")


@pytest.fixture
def main(store):
    return store.user("a:admin")


@contextlib.contextmanager
def one_line(store, **fields):
    """Expects one new line that has these fields, and no other rejection or failure. None stands for no field."""
    with open(f"{store.directory}/audit.jsonl") as audit:
        audit.seek(0, 2)
        yield
        # The response to a change waits for all earlier lines.
        store.user("a:admin").bucket()
        lines = [json.loads(line) for line in audit if line.endswith("\n")]
    lines = [line for line in lines if line["result"] != "ok" or line["action"] == fields.get("action")]
    assert [{name: line.get(name) for name in fields} for line in lines] == [fields], lines


def swift(store, token, method, path):
    requests.request(method, f"{store.ready['swift']}/v1/AUTH_a/{path}", headers={"x-auth-token": token}, timeout=120)


@pytest.mark.parametrize("cause", ["policy", "disabled"])
def test_a_denied_kms_key_has_one_line(store, main, bucket, cause):
    name = unique("key")
    user = store.user(f"a:{name}")
    store.cairn("kms", "create", user.name)
    main.swift.put_object(bucket, "large", b"", headers={"x-object-manifest": f"{bucket}/part/"})
    main.swift.put_object(bucket, "part/1", b"plain")
    store.cairn("object", "put", "-a", "a", "--kms-key", name, bucket, "part/2.txt", "-", input=b"text")
    if cause == "policy":
        text = json.dumps({"Statement": [{"Effect": "Deny", "Action": "kms:*", "Resource": "*"}]})
        store.cairn("iam", "policy", "put", user.name, "-", input=text.encode())
        store.cairn("iam", "user", "set", user.name, "--attach", name)
        reason = f"denied by statement 1 of policy {name}"
    else:
        store.cairn("kms", "disable", user.name)
        reason = f"KMS key a:{name} is disabled"
    encrypt_by_default(main.s3, bucket, name)
    browser = ConsoleSession(store, user.name, bucket, user.password)
    token, path = user.swift.get_auth()[1], f"{bucket}/part/2.txt"
    line = {"result": "denied", "bucket": bucket, "object": "part/2.txt", "target": f"key/{name}"}
    for action, send in [
        ("Decrypt", lambda: user.send("GET", f"/{path}")),
        ("Decrypt", lambda: swift(store, token, "GET", path)),
        ("Decrypt", lambda: swift(store, token, "GET", f"{bucket}/large")),
        ("Decrypt", lambda: browser.get("object?name=part/2.txt")),
        ("Decrypt", lambda: browser.get("download?name=part/2.txt")),
        ("Decrypt", lambda: browser.post("tar?chosen=fpart/")),
        ("GenerateDataKey", lambda: user.send("PUT", f"/{path}")),
        ("GenerateDataKey", lambda: swift(store, token, "PUT", path)),
        ("GenerateDataKey", lambda: browser.upload("whole", name="part/2.txt", size=0, taken="replace")),
    ]:
        with one_line(store, action=f"kms:{action}", reason=reason, **line), contextlib.suppress(*BROKEN):
            send()
    main.swift.post_container(bucket, {"x-container-read": "b:admin"})
    token = store.user("b:admin").swift.get_auth()[1]
    with one_line(store, reason="only users of the same account can use a KMS key", **line):
        swift(store, token, "GET", path)


def test_a_write_without_its_vault_has_failed(store, main, bucket):
    store.cairn("kms", "create", "a:remote", "--vault", "missing/key")
    encrypt_by_default(main.s3, bucket, "remote")
    token = main.swift.get_auth()[1]
    for send in (lambda: main.send("PUT", f"/{bucket}/key"), lambda: swift(store, token, "PUT", f"{bucket}/key")):
        with one_line(store, action="s3:PutObject", result="failed"):
            send()


def test_a_share_link_has_a_line(store, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="key")
    browser = ConsoleSession(store, main.name, bucket, main.password)
    with one_line(store, action="cairn:CreateShareLink", user=main.name, object="key"):
        page = browser.post(f"share?name=key&host={store.url}&seconds=60").text
    key = page.split("X-Amz-Credential=")[1].split("%2F")[0]
    with one_line(store, action="cairn:EndShareLink", user=main.name, key=key, object="key"):
        browser.post(f"end-link?user={main.name}&id={key}")


@pytest.mark.parametrize("token", [{}, {"SessionToken": "stale"}])
def test_a_secret_in_place_of_the_id_is_not_logged(store, main, token):
    swapped = {"AccessKeyId": main.secret_key, "SecretAccessKey": main.access_key} | token
    for call in client(store.url, "s3", swapped).list_buckets, client(store.url, "sts", swapped).get_caller_identity:
        with one_line(store, result="denied", key=None), pytest.raises(ClientError):
            call()
    with one_line(store, result="denied", key=main.access_key):
        User(store, "", None, main.access_key, "a wrong secret").send("GET", "/")
    assert main.secret_key not in store.log() + Path(store.directory, "audit.jsonl").read_text()


def test_an_invalid_credential_is_the_reason(store, bucket):
    for token in ("wrong", "AUTH_tkwrong"):
        with one_line(store, reason="the token is invalid, expired or revoked"):
            swift(store, token, "GET", bucket)
    user = store.user("a:leaver")
    key = {"AccessKeyId": user.access_key, "SecretAccessKey": user.secret_key}
    session = client(store.url, "s3", client(store.url, "sts", key).get_session_token()["Credentials"])
    # Unlike the command line, the IAM API clears the gateway's caches.
    admin = store.user("a:manager")
    store.cairn("iam", "user", "set", admin.name, "--attach", "IAMFullAccess")
    iam = client(store.url, "iam", {"AccessKeyId": admin.access_key, "SecretAccessKey": admin.secret_key})
    iam.update_access_key(UserName="leaver", AccessKeyId=user.access_key, Status="Inactive")
    for s3 in user.s3, session:
        with one_line(store, user=user.name, reason="the access key is disabled"), pytest.raises(ClientError):
            s3.list_buckets()
