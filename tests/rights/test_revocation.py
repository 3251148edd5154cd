"""Each kind of credential is revoked in each way, and then tried at every API and the console.

A revocation must end the credentials that it names, everywhere, and no others. All ways share one server and one wait.
"""

import html
import json
import re
import secrets
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlencode

import pytest
import requests
from botocore.auth import S3SigV4Auth, S3SigV4QueryAuth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from support.build import released
from support.console import SAME_ORIGIN
from support.data import unique
from support.iam import policy
from support.store import Store, User, serving
from support.temporary import TemporaryServer
from support.waiting import eventually, wait_until

DATA = b"the private bytes"
PAIR = {"CAIRN_S3_ACCESS_KEY": "app", "CAIRN_S3_SECRET_KEY": "change-me-now", "CAIRN_S3_BUCKETS": "films"}

# The manual's bound for every revocation.
REVOCATION_SECONDS = 5


def get(url, **more):
    return requests.get(url, allow_redirects=False, timeout=120, **more)


def post(url, fields=None, **more):
    return requests.post(url, fields, headers=SAME_ORIGIN, allow_redirects=False, timeout=120, **more)


def second_gateway(store):
    gateway = TemporaryServer(store.binary, ["--admin-listen", "127.0.0.1:0", "--console-listen", "127.0.0.1:0"])
    gateway.command = ["gateway", "--meta", store.ready["address"], "--secret", f"{store.data}/secret"]
    return gateway


class Doors:
    """Tries credentials at the APIs of a gateway, and with the command line. Each attempt reads the object `o`."""

    def __init__(self, store, gateway, account, bucket):
        self.store, self.gateway, self.account, self.bucket = store, gateway, account, bucket
        self.place = {"account": account, "container": bucket, "name": "o"}

    def console(self, page):
        return f"{self.gateway.ready['console']}/{page}"

    def log_in(self, name, secret):
        return post(self.console("login"), {"user": name, "key": secret}).cookies.get_dict()

    def has_session(self, cookies):
        return get(self.console("download"), params=self.place, cookies=cookies).content == DATA

    def share(self, cookies):
        """A new link, and the page that ends it."""
        fields = {"host": self.gateway.ready["s3"], "seconds": 604800}
        page = post(self.console("share"), fields, params=self.place, cookies=cookies).text
        return [html.unescape(re.search(it, page)[1]) for it in ('id="link"[^>]*>([^<]*)', 'action="(end-link[^"]*)')]

    def swift_token(self, name, secret):
        login = {"X-Auth-User": name, "X-Auth-Key": secret}
        return get(self.gateway.ready["swift"] + "/auth/v1.0", headers=login).headers.get("X-Auth-Token")

    def has_token(self, token):
        url = f"{self.gateway.ready['swift']}/v1/AUTH_{self.account}/{self.bucket}/o"
        return get(url, headers={"X-Auth-Token": token}).content == DATA

    def signed(self, key, service, method, target, body=b""):
        """Without boto3, whose clients take longer to create than these requests take."""
        form = {} if service == "s3" else {"Content-Type": "application/x-www-form-urlencoded"}
        request = AWSRequest(method, self.gateway.ready["s3"] + target, form, body)
        (S3SigV4Auth if service == "s3" else SigV4Auth)(Credentials(*key), service, "us-east-1").add_auth(request)
        response = requests.request(method, request.url, headers=dict(request.headers), data=body, timeout=120)
        assert response.status_code in (200, 400, 403), response.text
        return response

    def call(self, key, service, action, **fields):
        version = {"iam": "2010-05-08", "sts": "2011-06-15"}[service]
        return self.signed(key, service, "POST", "/", urlencode({"Action": action, "Version": version} | fields))

    def temporary_key(self, key, action, **fields):
        text = self.call(key, "sts", action, **fields).text
        return [re.search(f"<{name}>([^<]*)", text)[1] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")]

    def presigned_url(self, key):
        request = AWSRequest("GET", f"{self.gateway.ready['s3']}/{self.bucket}/o")
        S3SigV4QueryAuth(Credentials(*key), "s3", "us-east-1").add_auth(request)
        return request.url

    def command(self, fields, *words):
        file = Path(self.store.directory, unique("credentials"))
        file.touch(0o600)
        fields = {"address": self.store.ready["address"]} | fields
        file.write_text("".join(f"{name} = {json.dumps(value)}\n" for name, value in fields.items()))
        return [self.store.binary, "object", *words, "--account", self.account, "--credentials", file]

    def reads_natively(self, fields):
        command = self.command(fields, "get", self.bucket, "o", "-")
        return subprocess.run(command, capture_output=True, env={}, timeout=120).stdout == DATA

    def opened_by_password(self, name, secret):
        opened = {"swift": self.has_token(self.swift_token(name, secret)),
                  "console": self.has_session(self.log_in(name, secret)),
                  "native": self.reads_natively({"user": name, "key": secret})}
        return {api for api, is_open in opened.items() if is_open}

    def opened_by_key(self, *key):
        opened = {"s3": self.signed(key, "s3", "GET", f"/{self.bucket}/o").content == DATA,
                  "iam": self.call(key, "iam", "ListRoles").ok, "sts": self.call(key, "sts", "GetSessionToken").ok}
        if len(key) == 2:
            opened |= {"console": self.has_session(self.log_in(*key)),
                       "native": self.reads_natively({"access_key": key[0], "secret_key": key[1]})}
        return {api for api, is_open in opened.items() if is_open}


class Holder:
    """The admin of an account, who has one credential of each kind."""

    def __init__(self, store, gateway):
        self.store, self.account, self.bucket = store, unique("account"), unique("bucket")
        self.name, self.role = f"{self.account}:admin", f"{self.account}:reader"
        # A password of the generated form needs no Argon2id.
        self.password, self.key = f"cairn_{secrets.token_hex(32)}", (unique("key"), secrets.token_hex(20))
        self.doors = Doors(store, gateway, self.account, self.bucket)
        self.at_server = Doors(store, store, self.account, self.bucket)
        self.uploads = {}

    def declarations(self):
        return f"""
            [account.{self.account}]
            bucket.{self.bucket} = {{}}
            role.reader = {{ base_role = "reader", trust_file = "{self.trust("admin")}" }}
            user.other.base_role = "member"
            user.admin.base_role = "admin"
            user.admin.policies = ["IAMFullAccess"]
            user.admin.password.file = "{self.file(self.password)}"
            user.admin.keys.{self.key[0]}.secret.file = "{self.file(self.key[1])}"
            """

    def collect_credentials(self):
        doors = self.doors
        assert doors.signed(self.key, "s3", "PUT", f"/{self.bucket}/o", DATA).ok
        self.temporary_key = doors.temporary_key(self.key, "GetSessionToken")
        arn = f"arn:aws:iam::{self.account}:role/reader"
        self.role_key = doors.temporary_key(self.key, "AssumeRole", RoleArn=arn, RoleSessionName="job")
        self.presigned = doors.presigned_url(self.key)
        self.session, self.other_session = (doors.log_in(self.name, self.password) for _ in range(2))
        (self.link, self.end_link), (self.other_link, _) = (doors.share(self.session) for _ in range(2))
        self.swift_token = doors.swift_token(self.name, self.password)
        self.login_link = self.store.json("console", "--user", self.name)["link"]

    def file(self, text):
        path = Path(self.store.directory, unique("file"))
        path.touch(0o600)
        path.write_text(text)
        return path

    def trust(self, *users):
        names = [f"arn:aws:iam::{self.account}:user/{user}" for user in users]
        statement = {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": names}}
        return self.file(json.dumps({"Version": "2012-10-17", "Statement": [statement]}))

    def set_trust(self, *users):
        self.store.cairn("iam", "role", "set", self.role, "--trust-file", self.trust(*users))

    def set_secret_key(self):
        secret = self.file("another secret key")
        declared = f'account.{self.account}.user.admin.keys.{self.key[0]}.secret.file = "{secret}"'
        self.store.cairn("apply", self.file(declared))

    def post(self, page, fields=None):
        """Posts at the first server, although the credentials are tried at the second gateway."""
        response = post(self.at_server.console(page), fields, cookies=self.session)
        assert response.status_code == 303, response.text
        return response

    def begin_uploads(self):
        """Two commands log in, and keep their tokens while they wait for the end of their input."""
        logins = {"native token": {"user": self.name, "key": self.password},
                  "native token of the key": {"access_key": self.key[0], "secret_key": self.key[1]}}
        for kind, fields in logins.items():
            command = self.doors.command(fields, "put", self.bucket, unique("upload"), "-")
            self.uploads[kind] = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                                                  stderr=subprocess.DEVNULL, env={})
        for upload in self.uploads.values():
            # More than a pipe holds, so the command has begun to read.
            upload.stdin.write(bytes(140_000))
            upload.stdin.flush()

    def end_uploads(self):
        for upload in self.uploads.values():
            upload.communicate(timeout=120)

    def opened(self):
        """The places that each credential opens, but for those that work only once."""
        doors = self.doors

        def at(place, is_open):
            return {place} if is_open else set()

        return {"password": doors.opened_by_password(self.name, self.password),
                "access key": doors.opened_by_key(*self.key),
                "temporary key": doors.opened_by_key(*self.temporary_key),
                "role's key": doors.opened_by_key(*self.role_key),
                "presigned URL": at("s3", get(self.presigned).content == DATA),
                "session": at("console", doors.has_session(self.session)),
                "other session": at("console", doors.has_session(self.other_session)),
                "share link": at("s3", get(self.link).content == DATA),
                "other share link": at("s3", get(self.other_link).content == DATA),
                "Swift token": at("swift", doors.has_token(self.swift_token))}

    def opened_once(self):
        cookies = post(self.doors.console("enter"), {"link": self.login_link}).cookies.get_dict()
        opened = {kind: set() if upload.returncode else {"native"} for kind, upload in self.uploads.items()}
        return opened | {"login link": {"console"} if self.doors.has_session(cookies) else set()}


OPENS = {"password": {"swift", "console", "native"}, "access key": {"s3", "iam", "sts", "native"},
         "temporary key": {"s3", "iam"}, "role's key": {"s3"}, "presigned URL": {"s3"}, "session": {"console"},
         "other session": {"console"}, "share link": {"s3"}, "other share link": {"s3"}, "Swift token": {"swift"},
         "login link": {"console"}, "native token": {"native"}, "native token of the key": {"native"}}

# While its password or key is valid, a command logs in again by itself. So only their end shows in a native token.
LOGINS = {"session", "other session", "Swift token", "login link"}
SESSIONS = {"temporary key", "role's key", "share link", "other share link"}
OF_KEY = {"access key", "temporary key", "role's key", "presigned URL", "native token of the key"}


def commands(*lines):
    def run(holder):
        names = {"USER": holder.name, "ACCOUNT": holder.account, "KEY": holder.key[0], "ROLE": holder.role}
        for line in lines:
            holder.store.cairn(*(names.get(word, word) for word in line.split()))
    return run


def deny_all(holder):
    fields = {"UserName": "admin", "PolicyName": "locked", "PolicyDocument": policy("*", effect="Deny")}
    assert holder.at_server.call(holder.key, "iam", "PutUserPolicy", **fields).ok


# Each way, and the credentials that it ends.
WAYS = {
    "a wider trust policy": (lambda holder: holder.set_trust("admin", "other"), set()),
    "a new password": (commands("user set USER --new-password"), LOGINS | {"password", "native token"}),
    "another base role": (commands("user set USER --role writer"), LOGINS),
    "a suspended user": (commands("user set USER --disable"), set(OPENS)),
    "a lifted suspension": (commands("user set USER --disable", "user set USER --enable"), LOGINS | SESSIONS),
    "a suspended account": (commands("account set ACCOUNT --disable"), set(OPENS)),
    "a deleted user": (commands("user delete USER"), set(OPENS)),
    "a user who is created again": (commands("user delete USER", "user create USER --role admin"), set(OPENS)),
    "a Deny": (deny_all, set(OPENS)),
    "revoked sessions": (commands("iam revoke USER"), LOGINS | SESSIONS),
    "a disabled key": (commands("key set KEY --disable"), OF_KEY),
    "a deleted key": (commands("key delete KEY"), OF_KEY),
    "an expired key": (commands("key set KEY --expires 2s"), OF_KEY),
    "a new secret key": (Holder.set_secret_key, OF_KEY),
    "a revoked role": (commands("iam revoke ROLE --role"), {"role's key"}),
    "a deleted role": (commands("iam role delete ROLE"), {"role's key"}),
    "a narrower trust policy": (lambda holder: holder.set_trust("other"), {"role's key"}),
    "a logout": (lambda holder: holder.post("logout"), {"session"}),
    "an ended link": (lambda holder: holder.post(holder.end_link), {"share link"}),
    "a used login link": (lambda holder: holder.post("enter", {"link": holder.login_link}), {"login link"}),
}


@pytest.fixture(scope="module")
def store():
    with serving() as store:
        yield store


@pytest.fixture(scope="module")
def revoked(store):
    """For each way, a holder whom it has hit five seconds ago."""
    def revoke(way):
        holder = holders[way]
        holder.begin_uploads()
        # This fills the gateway's caches. The ways that end few credentials show that all of them worked.
        assert holder.doors.has_session(holder.session)
        assert get(holder.presigned).content == get(holder.link).content == DATA
        WAYS[way][0](holder)

    with second_gateway(store) as gateway, ThreadPoolExecutor(5) as pool:
        holders = {way: Holder(store, gateway) for way in WAYS}
        Path(store.directory, "holders.toml").write_text("".join(map(Holder.declarations, holders.values())))
        store.cairn("apply", Path(store.directory, "holders.toml"))
        list(pool.map(Holder.collect_credentials, holders.values()))
        list(pool.map(revoke, WAYS))
        time.sleep(REVOCATION_SECONDS)
        list(pool.map(Holder.end_uploads, holders.values()))
        yield holders


@pytest.mark.parametrize("way", WAYS)
def test_a_revocation_ends_its_credentials_everywhere_and_no_others(revoked, way):
    holder, (_, ended) = revoked[way], WAYS[way]
    expected = {kind: set() if kind in ended else places for kind, places in OPENS.items()}
    assert holder.opened() | holder.opened_once() == expected


@pytest.mark.parametrize("way", ["nothing", "use", "user set USER --new-password", "user set USER --role reseller",
                                 "user set USER --disable", "user delete USER", "iam revoke USER"])
def test_a_join_token_and_a_login_link_end_with_their_operator(store, way, tmp_path):
    name, credentials = unique("operator"), tmp_path / "credentials.toml"
    store.cairn("user", "create", name, "--role", "operator", "--out", credentials)
    token = store.json("token", "--role", "gateway", "--credentials", credentials)["token"]
    console = store.ready["console"]
    link = store.json("console", "--user", "operator", "--url", console, "--credentials", credentials)["link"]

    def use():
        join = [store.binary, "join", token, "--data", tmp_path / unique("data"), "--listen", "127.0.0.1:1"]
        has_joined = subprocess.run(join, capture_output=True, env={}, timeout=120).returncode == 0
        return has_joined, bool(post(f"{console}/enter", {"link": link}).cookies)

    if way == "use":
        use()
    elif way != "nothing":
        store.cairn(*way.replace("USER", name).split())
    assert use() == (way == "nothing",) * 2


def test_a_password_and_a_secret_key_of_a_user_cannot_be_equal(store):
    store.cairn("user", "create", "default:twice", "--role", "reader", "--password", "the password")
    create = "key", "create", "default:twice", "--access-key", "TWICE", "--secret-key"
    assert b"is the password of default:twice" in store.cairn(*create, "the password", code=2)
    store.cairn(*create, "the secret key")
    change = "user", "set", "default:twice", "--password", "the secret key"
    assert b"access key TWICE" in store.cairn(*change, code=2)


def with_pair(**variables):
    store = Store("--audit-file", "audit.jsonl")
    store.environment |= PAIR | variables
    return store


def doors_of_pair(store):
    User(store, "", None, "app", "change-me-now").s3.put_object(Bucket="films", Key="o", Body=DATA)
    return Doors(store, store, "default", "films")


def restart(store):
    store.stop()
    store.start()


@pytest.mark.parametrize("is_operator", ["false", "true"])
def test_the_pair_of_the_variables_is_only_an_access_key(is_operator):
    with with_pair(CAIRN_CONSOLE_KEY_IS_OPERATOR=is_operator) as store:
        doors = doors_of_pair(store)
        assert doors.opened_by_key("app", "change-me-now") == {"s3", "sts", "native", "console"}
        assert not doors.opened_by_password("default:s3-admin", "change-me-now")
        session, logged_out = (doors.log_in("app", "change-me-now") for _ in range(2))
        assert (get(doors.console("volumes"), cookies=session).status_code == 200) == (is_operator == "true")
        assert post(doors.console("logout"), cookies=logged_out).headers["location"] == "login"
        restart(store)
        shouted = {name: token.upper() for name, token in logged_out.items()}
        assert [doors.has_session(it) for it in (session, logged_out, shouted)] == [True, False, False]

        def create_key():
            cookies = doors.log_in("app", "change-me-now")
            return post(doors.console("key?user=default:s3-admin&do=create"), cookies=cookies).status_code

        def is_audited():
            lines = map(json.loads, Path(store.directory, "audit.jsonl").read_text().split("\n")[:-1])
            return any((line["action"], line.get("key")) == ("iam:CreateAccessKey", "app") for line in lines)

        assert create_key() == 200
        wait_until("the audit log names the key", is_audited)
        # A restriction of the key binds its logins, and they cannot escape with another key.
        store.cairn("key", "set", "app", "--expires", "1d")
        assert create_key() == 403
        store.cairn("key", "set", "app", "--no-expiry", "--policy", "-", input=policy("s3:ListBucket").encode())
        assert create_key() == 403 and not doors.has_session(session)
        store.cairn("key", "set", "app", "--no-policy")

        session = doors.log_in("app", "change-me-now")
        link, _ = doors.share(session)
        assert get(link).content == DATA
        store.cairn("key", "set", "app", "--disable")

        def has_ended():
            assert not doors.has_session(session) and get(link).content != DATA
            assert not doors.opened_by_key("app", "change-me-now")

        eventually(has_ended)
        store.cairn("key", "set", "app", "--enable")
        store.environment["CAIRN_S3_SECRET_KEY"] = "another secret"
        restart(store)
        assert not doors.has_session(session) and not doors.opened_by_key("app", "change-me-now")
        assert doors.has_session(doors.log_in("app", "another secret"))


@pytest.mark.long
@pytest.mark.needs("git")
@pytest.mark.parametrize(("before", "secret_key"), [
    (None, "change-me-now"), (None, "another secret"), (None, None),
    ("key delete app", "change-me-now"), ("key delete app", None),
    ("user set default:s3-admin --password its-own-password", "change-me-now")])
def test_a_store_of_0_5_loses_the_secret_key_as_a_password(before, secret_key):
    store = with_pair()
    new, store.binary = store.binary, str(released())
    with store:
        doors = doors_of_pair(store)
        session = doors.log_in("app", "change-me-now")
        token = doors.swift_token("default:s3-admin", "change-me-now")
        assert doors.has_session(session) and doors.has_token(token)
        if before:
            store.cairn(*before.split())
        store.binary = new
        store.environment["CAIRN_S3_ACCESS_KEY"] = "app" if secret_key else ""
        store.environment["CAIRN_S3_SECRET_KEY"] = secret_key or ""
        restart(store)
        assert not doors.opened_by_password("default:s3-admin", "change-me-now")
        assert not doors.has_session(session) and not doors.has_token(token)
        assert doors.has_session(doors.log_in("app", secret_key or "change-me-now")) == (before != "key delete app")
        assert bool(doors.opened_by_password("default:s3-admin", "its-own-password")) == ("own" in (before or ""))
