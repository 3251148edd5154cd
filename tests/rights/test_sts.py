"""Temporary keys and single sign-on, with an issuer of our own. tests/identity has the real counterparts."""

import html
import json
import re
from pathlib import Path

import pytest
import requests

from support.console import SAME_ORIGIN
from support.data import unique
from support.issuer import CLIENT_SECRET, Issuer, Signer, client, service
from support.policies import READ, allowing
from support.store import Store, raises_s3_error
from support.temporary import TemporaryServer
from support.waiting import eventually

HOME = "arn:aws:iam::main:role/home"


@pytest.fixture(scope="module")
def issuer():
    with Issuer() as issuer:
        yield issuer


@pytest.fixture(scope="module")
def dead_issuer():
    with Issuer() as issuer:
        issuer.is_down = True
        yield issuer


@pytest.fixture(scope="module")
def store(issuer, dead_issuer, tmp_path_factory):
    files = tmp_path_factory.mktemp("sts")
    (files / "secret").write_text(CLIENT_SECRET + "\r\n", encoding="utf-16")
    (files / "home.json").write_text(allowing({"Action": "s3:*", "Resource": "arn:aws:s3:::homes/${jwt:sub}/*"}))
    trust = f'issuer = "{issuer.url}", audience = "cairn"'
    (files / "store.toml").write_text(f"""
        [account.main.bucket.homes]
        [account.main.policy.home]
        file = "home.json"
        [account.main.role.home]
        policies = ["home"]
        trust = {{ {trust}, claims.groups = ["staff"] }}
        [role.ops]
        base_role = "operator"
        trust = {{ {trust}, claims."realm.roles" = ["ops"] }}""")
    console = f'console = {{ client_id = "cairn", secret_file = "{files}/secret", roles = ["main:home", "ops"] }}'
    settings = "".join(f'[[oidc]]\nissuer = "{one.url}"\n{console}\n' for one in (issuer, dead_issuer))
    with Store("--audit-file", "audit.jsonl", "--log", "debug", settings=settings) as store:
        store.cairn("apply", files / "store.toml")
        store.cairn("iam", "user", "set", store.user().name, "--attach", "IAMFullAccess")
        store.secrets = issuer.secrets
        yield store
        logs = store.log() + str(audit(store))
    assert not store.faults()
    assert not [secret for secret in issuer.secrets + dead_issuer.secrets if secret in logs]


def audit(store):
    return [json.loads(line) for line in Path(store.directory, "audit.jsonl").read_text().splitlines()]


def key_of(store, response):
    key = response["Credentials"]
    store.secrets += [key["SecretAccessKey"], key["SessionToken"][-30:]]
    return key


def assume(store, token, **more):
    arguments = {"RoleArn": HOME, "RoleSessionName": "job", "WebIdentityToken": token} | more
    return key_of(store, client(store.url, "sts").assume_role_with_web_identity(**arguments))


def create_role(main, name, user, **statement):
    principal = {"AWS": service(user).get_caller_identity()["Arn"]}
    trust = allowing({"Action": "sts:AssumeRole", "Principal": principal} | statement)
    return service(main, "iam").create_role(RoleName=name, AssumeRolePolicyDocument=trust)["Role"]["Arn"]


@pytest.mark.parametrize("version", ["s3", "s3v4"])
def test_a_token_works_in_headers_presigned_urls_and_forms(store, main, bucket, version):
    key = key_of(store, service(main).get_session_token())
    client(store.url, "s3", key).put_object(Bucket=bucket, Key="header", Body=b"data")
    assert audit(store)[-1]["key"] == key["AccessKeyId"]
    good = key["SessionToken"]
    for token, statuses in ((good, (200, 204)), (good[:40] + good[:39:-1], (400, 400)), (None, (403, 403))):
        s3 = client(store.url, "s3", key | {"SessionToken": token}, signature_version=version)
        url = s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "header"})
        form = s3.generate_presigned_post(bucket, "form")
        posted = requests.post(form["url"], form["fields"], files={"file": b"data"}, timeout=120)
        assert (store.fetch("GET", url).status, posted.status_code) == statuses
    assert main.keys(bucket) == ["form", "header"]


def test_a_token_needs_its_own_key_and_cluster(store, main, http_store):
    key, second = (key_of(store, service(main).get_session_token()) for _ in range(2))
    client(store.url, "s3", key).list_buckets()
    for url, change, status, code in [
        (http_store.url, {}, 400, "InvalidToken"),
        (store.url, {"AccessKeyId": second["AccessKeyId"]}, 400, "InvalidToken"),
        (store.url, {"AccessKeyId": main.access_key, "SecretAccessKey": main.secret_key}, 400, "InvalidToken"),
        (store.url, {"SecretAccessKey": second["SecretAccessKey"]}, 403, "SignatureDoesNotMatch"),
    ]:
        with raises_s3_error(status, code):
            client(url, "s3", key | change).list_buckets()
    assert audit(store)[-1].items() >= {"result": "denied", "key": key["AccessKeyId"]}.items()


def test_a_session_cannot_widen_its_rights(store, main, reader, bucket):
    main.s3.put_object(Bucket=bucket, Key="a")
    everything = allowing({"Action": ["s3:*", "kms:Decrypt"], "Resource": "*"})
    for user, text in ((main, READ), (reader, everything), (main.with_new_key(policy=READ), everything)):
        s3 = client(store.url, "s3", key_of(store, service(user).assume_role(Policy=text)))
        s3.get_object(Bucket=bucket, Key="a")
        with raises_s3_error(403, "AccessDenied"):
            s3.put_object(Bucket=bucket, Key="a")
    key, role = key_of(store, service(main).get_session_token()), create_role(main, unique("role"), main)
    sts, iam = client(store.url, "sts", key), client(store.url, "iam", key)
    for call in (sts.get_session_token, sts.assume_role, iam.create_access_key,
                 lambda: sts.assume_role(RoleArn=role, RoleSessionName="job")):
        with raises_s3_error(403, "AccessDenied"):
            call()


def test_assume_role_checks_the_trust_and_its_parameters(store, main, other, reader):
    role = create_role(main, "partner", other, Condition={"StringEquals": {"sts:ExternalId": "42"}})
    good = {"RoleArn": role, "RoleSessionName": "job", "ExternalId": "42"}
    key = key_of(store, service(other).assume_role(**good))
    assert client(store.url, "sts", key).get_caller_identity()["Arn"].endswith(":assumed-role/partner/job")
    messages = set()
    for user, change in ((reader, {}), (other, {"ExternalId": "43"}), (other, {"RoleArn": role + "s"}),
                         (other, {"RoleArn": "arn:aws:iam::123456789012:role/partner"})):
        with raises_s3_error(403, "AccessDenied") as response:
            service(user).assume_role(**good | change)
        messages.add(response["Error"]["Message"])
    assert len(messages) == 1
    for name, value, code in [
        ("DurationSeconds", 899, "ValidationError"), ("DurationSeconds", 3601, "ValidationError"),
        ("RoleSessionName", "a/b", "ValidationError"), ("RoleArn", "", "ValidationError"),
        ("PolicyArns", [{"arn": "a"}], "ValidationError"), ("SerialNumber", "1", "ValidationError"),
        ("Policy", "", "MalformedPolicyDocument"), ("Policy", READ + " " * 2048, "PackedPolicyTooLarge"),
    ]:
        with raises_s3_error(400, code):
            service(other).assume_role(**good | {name: value})


@pytest.mark.parametrize("end", ["revoke", "revoke the user", "disable the key", "recreate the role"])
def test_sessions_end(store, main, writer, end):
    name, user, iam = unique("role"), writer.with_new_key(), service(main, "iam")
    response = service(user).assume_role(RoleArn=create_role(main, name, user), RoleSessionName="job")
    sts = client(store.url, "sts", key_of(store, response))
    sts.get_caller_identity()
    if end == "revoke":
        store.cairn("iam", "revoke", f"main:{name}", "--role")
    elif end == "revoke the user":
        store.cairn("iam", "revoke", user.name)
    elif end == "disable the key":
        iam.update_access_key(UserName="writer", AccessKeyId=user.access_key, Status="Inactive")
    else:
        iam.delete_role(RoleName=name)
        create_role(main, name, user)
    # Any change through the gateway empties its caches.
    iam.create_group(GroupName=name)
    with raises_s3_error(403, "InvalidClientTokenId"):
        sts.get_caller_identity()


def test_policies_and_the_audit_log_see_a_web_identity(store, issuer):
    s3 = client(store.url, "s3", assume(store, issuer.token(aud=["other", "cairn"], groups=["x", "staff"])))
    s3.put_object(Bucket="homes", Key="ann/a")
    assert audit(store)[-1].items() >= {"user": "main:assumed-role/home/job", "subject": "ann"}.items()
    wildcard = client(store.url, "s3", assume(store, issuer.token(sub="*", groups="staff")))
    for one in (s3, wildcard):
        with raises_s3_error(403, "AccessDenied"):
            one.put_object(Bucket="homes", Key="bob/a")


def test_a_bad_web_token_is_rejected_with_its_reason(store, issuer, dead_issuer):
    staff = {"groups": ["staff"]}
    altered = issuer.token(**staff).rpartition(".")[0] + "." + issuer.token().rpartition(".")[2]
    with Issuer() as unlisted:
        for token, code, words in [
            (issuer.token(exp=1, **staff), "ExpiredTokenException", "expired at 1970"),
            (issuer.token(aud="other", **staff), "InvalidIdentityToken", "audience"),
            (altered, "InvalidIdentityToken", "wrong signature"),
            (Signer(issuer.url).token(**staff), "InvalidIdentityToken", "wrong signature"),
            (unlisted.token(**staff), "InvalidIdentityToken", "no [[oidc]]"),
            ("nonsense", "InvalidIdentityToken", "not a signed JWT"),
            (dead_issuer.token(**staff), "IDPCommunicationError", "log has the cause"),
            (issuer.token(groups=["guests"]), "AccessDenied", "may not assume"),
        ]:
            with raises_s3_error(403 if code == "AccessDenied" else 400, code) as response:
                assume(store, token)
            assert words in response["Error"]["Message"] and audit(store)[-1]["result"] == "denied"
    assert "trust policy" in audit(store)[-1]["reason"] and not unlisted.connections


def test_a_provider_record_without_audiences_accepts_no_token(store, issuer):
    store.cairn("iam", "user", "set", store.user("bare:admin").name, "--attach", "IAMFullAccess")
    iam = service(store.user("bare:admin"), "iam")
    provider = iam.create_open_id_connect_provider(Url=issuer.url, ClientIDList=["cairn"])["OpenIDConnectProviderArn"]
    trust = allowing({"Action": "sts:AssumeRoleWithWebIdentity", "Principal": {"Federated": provider}})
    role = iam.create_role(RoleName="any", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    assume(store, issuer.token(), RoleArn=role)
    iam.remove_client_id_from_open_id_connect_provider(OpenIDConnectProviderArn=provider, ClientID="cairn")
    with raises_s3_error(400, "InvalidIdentityToken"):
        assume(store, issuer.token(), RoleArn=role)


class Browser(requests.Session):
    def __init__(self, store):
        super().__init__()
        self.url, self.secrets = store.ready["console"], store.secrets
        self.headers.update(SAME_ORIGIN)

    def request(self, method, page, **more):
        response = super().request(method, f"{self.url}/{page}", **more | {"allow_redirects": False, "timeout": 120})
        self.secrets += self.cookies.values()
        return response

    def begin(self, issuer, **more):
        return self.get("sso", params={"provider": issuer.url.removeprefix("http://")} | more)

    def sign_on(self, issuer, callback=None, **claims):
        parameters = issuer.authorize(self.begin(issuer).headers["location"], **claims)
        return self.get("sso-callback", params=parameters | (callback or {}))

    def is_logged_in(self):
        return self.get("files").status_code == 200


def test_a_single_sign_on_returns_to_the_wanted_page(store, issuer):
    for wanted, reached in (("folder?container=homes", "folder?container=homes"), ("//a.example", "./")):
        browser = Browser(store)
        parameters = issuer.authorize(browser.begin(issuer, then=wanted).headers["location"], groups=["staff"])
        assert browser.get("sso-callback", params=parameters).headers["location"] == reached


def test_a_single_sign_on_has_the_rights_of_its_role_until_it_is_revoked(store, issuer):
    browser = Browser(store)
    browser.sign_on(issuer, groups=["staff"], email="ann@example.test")
    assert browser.is_logged_in()
    assert browser.post("upload-whole?container=homes&name=ann/sso&size=4", b"data").status_code == 200
    line = {"api": "console", "user": "main:assumed-role/home/ann@example.test", "subject": "ann", "object": "ann/sso"}
    assert audit(store)[-1].items() >= line.items()
    for page in ("upload-whole?container=homes&name=bob/sso&size=0", "key?user=main:admin&do=create", "rebalance"):
        assert browser.post(page).status_code == 403
    shared = browser.post("share?container=homes&name=ann/sso", {"host": store.url, "seconds": 86400}).text
    link = html.unescape(re.search('id="link"[^>]*>([^<]*)', shared)[1])
    assert store.fetch("GET", link).body == b"data" and int(re.search(r"Expires=(\d+)", link)[1]) <= 3600
    values = re.findall("export AWS_[AS][A-Z_]*=([^<\n]*)", browser.post("temporary-key").text)
    key = dict(zip(("AccessKeyId", "SecretAccessKey", "SessionToken"), values, strict=True))
    client(store.url, "s3", key).head_object(Bucket="homes", Key="ann/sso")

    def has_ended():
        assert not browser.is_logged_in() and store.fetch("GET", link).status == 400

    store.cairn("iam", "revoke", "main:home", "--role")
    eventually(has_ended)


def test_another_gateway_finishes_the_choice_of_a_role_only_for_the_same_login(store, issuer):
    browser, stranger = Browser(store), Browser(store)
    page = browser.sign_on(issuer, groups=["staff"], realm={"roles": ["ops"]}).text
    state, _, ops = re.findall('value="([^"]*)"', page)
    own_state = issuer.authorize(stranger.begin(issuer).headers["location"])["state"]
    for one in (state, own_state):
        assert stranger.post("sso", {"state": one, "role": ops}).status_code == 403
    assert not browser.is_logged_in()
    gateway = TemporaryServer(store.binary, ["--admin-listen", "127.0.0.1:0", "--console-listen", "127.0.0.1:0"])
    gateway.command = ["gateway", "--meta", store.ready["address"], "--secret", f"{store.data}/secret"]
    with gateway:
        browser.url = gateway.ready["console"]
        browser.post("sso", {"state": state, "role": ops})
        assert [browser.get(page).status_code for page in ("cluster", "access", "iam")] == [200] * 3


@pytest.mark.parametrize("change, words", [
    ({"callback": {"state": "other"}}, "another browser"),
    ({"callback": {"code": "other"}}, "log has the cause"),
    ({"callback": {"code": "", "error": "access_denied"}}, "access_denied"),
    ({"callback": {"iss": "other"}}, "another provider"),
    ({"iss": "other"}, "another issuer"),
    ({"nonce": "other"}, "(nonce)"),
    ({"aud": "other"}, "another client"),
    ({"azp": "other"}, "another client"),
    ({"exp": 1}, "expired"),
    ({"groups": []}, "No role accepts ann"),
])
def test_a_bad_single_sign_on_ends_at_the_login_form(store, issuer, change, words):
    browser = Browser(store)
    page = browser.sign_on(issuer, **{"groups": ["staff"]} | change).text
    assert words in page and 'type="password"' in page and audit(store)[-1]["result"] == "denied"
    assert not browser.is_logged_in()


def test_passwords_and_known_keys_work_while_the_providers_are_down(store, main, issuer, dead_issuer, monkeypatch):
    assume(store, issuer.token(groups=["staff"]))
    monkeypatch.setattr(issuer, "is_down", True)
    assume(store, issuer.token(groups=["staff"]))
    browser = Browser(store)
    assert browser.begin(dead_issuer).status_code == browser.sign_on(issuer, groups=["staff"]).status_code == 503

    def log_in():
        connections, visitor = issuer.connections + dead_issuer.connections, Browser(store)
        assert "Log in with" in visitor.get("login").text
        visitor.post("login", {"user": main.name, "key": main.password})
        assert visitor.is_logged_in() and connections == issuer.connections + dead_issuer.connections

    # The gateway's own check of a failed provider may come in between.
    eventually(log_in)
