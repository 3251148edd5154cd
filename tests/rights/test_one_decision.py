"""One table of actions, APIs and policies: every API gives the same answer, with the same effect and an audit line.

`test_indirect_paths.py` covers the requests that reach an object through another.
"""

import base64
import collections
import hashlib
import json
import pathlib
import subprocess
import time
from typing import NamedTuple

import pytest

from support.console import ConsoleSession
from support.store import Store

APIS = ("s3", "swift", "console", "native")
# The native API after a login with the access key. It allows what both S3 and a login with the password allow.
KEY = "key"
VERSIONING = b"<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>"
HOLD = b"<LegalHold><Status>ON</Status></LegalHold>"
TAGS = b"<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"

# The request of each API, or None if the API has none. {b} is the bucket, {o} an object of that API in it, and {v} the
# object's version as that API writes it.
ACTIONS = {
    "GetObject": ("GET /{b}/{o}", "GET /{b}/{o}", "GET download?name={o}", "object get {b} {o} -"),
    "GetObjectVersion": ("GET /{b}/{o}?versionId={v}", "GET /{b}/{o}?version-id={v}",
                         "GET download?name={o}&version={v}", "object get {b} {o} - --version {v}"),
    "ListBucket": ("GET /{b}", "GET /{b}", "GET folder", "object list {b}"),
    "ListBucketVersions": ("GET /{b}?versions", "GET /{b}?versions&format=json", None, "object list {b} --versions"),
    "PutObject": ("PUT /{b}/{o}-new", "PUT /{b}/{o}-new", "POST upload-whole?name={o}-new&size=0",
                  "object put {b} {o}-new -"),
    "DeleteObject": ("DELETE /{b}/{o}", "DELETE /{b}/{o}", "POST delete?chosen=o{o}&sure", "object delete {b} {o}"),
    "DeleteObjectVersion": ("DELETE /{b}/{o}?versionId={v}", "DELETE /{b}/{o}?version-id={v}",
                            "POST object?name={o}&version={v}&do=remove", "object delete {b} {o} --version {v}"),
    "PutObjectVersionTagging": ("PUT /{b}/{o}?tagging&versionId={v}", None,
                                "POST object?name={o}&version={v}&do=tags&tag=k&value=v", None),
    "PutObjectLegalHold": ("PUT /{b}/{o}?legal-hold", None, "POST object?name={o}&version={v}&do=hold",
                           "object lock {b} {o} --legal-hold"),
    "PutBucketVersioning": ("PUT /{b}?versioning", "POST /{b}",
                            "POST settings?do=versions&versions="
                            "paused:+a+write+replaces+the+version+written+without+versioning",
                            "container set {b} --versioning paused"),
    "CreateBucket": ("PUT /{b}", "PUT /{b}", "POST files", "container create {b}"),
    "DeleteBucket": ("DELETE /{b}", "DELETE /{b}", "POST delete?whole&sure", "container delete {b}"),
}
S3_BODIES = {"PutObjectVersionTagging": TAGS, "PutObjectLegalHold": HOLD, "PutBucketVersioning": VERSIONING}

# Each API needs a bucket of its own for these.
OF_BUCKETS = ("PutBucketVersioning", "CreateBucket", "DeleteBucket")


class Case(NamedTuple):
    """A user, and a statement about exactly the action under test."""

    base_role: str
    holder: str | None
    effect: str | None
    allowed_at: tuple[str, ...]
    condition: dict | None = None
    account: str = "a"


CASES = {
    "member": Case("member", None, None, ()),
    "bucketallow": Case("member", "bucket", "Allow", APIS),
    "groupallow": Case("member", "group", "Allow", APIS),
    "bucketdeny": Case("admin", "bucket", "Deny", ()),
    "userdeny": Case("admin", "user", "Deny", ()),
    # Only the native API has TLS here, also with a key.
    "tlsonly": Case("admin", "group", "Deny", ("native", KEY), {"Bool": {"aws:SecureTransport": "false"}}),
    "localonly": Case("admin", "user", "Deny", APIS, {"NotIpAddress": {"aws:SourceIp": "127.0.0.1/32"}}),
    "protocol": Case("admin", "bucket", "Deny", ("swift", "native"),
                     {"StringEquals": {"cairn:Protocol": ["s3", "console"]}}),
    "foreign": Case("admin", "bucket", "Allow", ("s3",), account="b"),
}
TABLE = [(name, action) for name, case in CASES.items() for action in ACTIONS
         if (case.holder, action) != ("bucket", "CreateBucket")]


def policy(case, buckets, **more):
    """`buckets` maps each action to the bucket of its statement."""
    more |= {"Condition": case.condition} if case.condition else {}
    return json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": case.effect, "Action": f"s3:{action}", **more,
         "Resource": f"arn:aws:s3:::{bucket}" + "/*" * ("Object" in action)} for action, bucket in buckets.items()]})


class Caller:
    """The user of a case, at every API."""

    def __init__(self, store, name):
        case = CASES[name]
        self.store, self.user = store, store.user(f"{case.account}:{name}", case.base_role)
        if case.holder in ("user", "group"):
            text = policy(case, {action: f"{name}-{action.lower()}-*" for action in ACTIONS})
            store.cairn("iam", "policy", "put", f"a:{name}", "-", input=text.encode())
            if case.holder == "group":
                store.cairn("iam", "group", "create", f"a:{name}", "--attach", name)
            store.cairn("iam", "user", "set", f"a:{name}", "--join" if case.holder == "group" else "--attach", name)
        self.token = self.user.swift.get_auth()[1]
        self.browser = ConsoleSession(store, self.user.name, "", self.user.password)
        self.credentials = pathlib.Path(store.directory, f"{name}.toml")
        self.credentials.touch(0o600)
        self.credentials.write_text(
            f'address = "{store.ready["address"]}"\nuser = "{self.user.name}"\nkey = "{self.user.password}"\n')

    def send(self, api, action, bucket, request):
        """Returns "ok", "denied", or the unexpected answer."""
        if api in ("native", KEY):
            login = {"CAIRN_CREDENTIALS": str(self.credentials)} if api == "native" else {
                "CAIRN_ADDRESS": self.store.ready["address"], "CAIRN_ACCESS_KEY": self.user.access_key,
                "CAIRN_SECRET_KEY": self.user.secret_key}
            done = subprocess.run([self.store.binary, *request.split(), "-a", "a"], input=b"", capture_output=True,
                                  env=self.store.environment | login, timeout=120)
            return {0: "ok", 4: "denied"}.get(done.returncode, done.stderr)
        method, target = request.split()
        if api == "s3":
            body = S3_BODIES.get(action, b"")
            headers = {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()} if body else {}
            status = self.user.send(method, target, body, headers).status
        elif api == "swift":
            headers = {"x-auth-token": self.token} | ({"x-versions-enabled": "false"} if method == "POST" else {})
            status = self.store.fetch(method, f"{self.store.ready['swift']}/v1/AUTH_a{target}", b"", headers).status
        else:
            status = self.browser.request(method, target, params={"container": bucket}).status_code
        return "ok" if status < 400 else {403: "denied"}.get(status, status)


@pytest.fixture(scope="module")
def store():
    with Store("--audit-file", "audit.jsonl") as store:
        yield store
    assert not store.faults()


@pytest.fixture(scope="module")
def callers(store):
    return {name: Caller(store, name) for name in CASES}


def create_bucket(owner, bucket, action, name):
    owner.s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket="Hold" in action)
    if "Version" in action:
        owner.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    if (case := CASES[name]).holder == "bucket":
        principal = {"AWS": f"arn:aws:iam::{case.account}:user/{name}"}
        owner.s3.put_bucket_policy(Bucket=bucket, Policy=policy(case, {action: bucket}, Principal=principal))


def state(owner, bucket, key):
    """All that the actions can change. Swift's HEAD of a container bypasses the gateway's cache."""
    token = {"x-auth-token": owner.swift.token or owner.swift.get_auth()[1]}
    container = owner.store.fetch("HEAD", f"{owner.swift.url}/{bucket}", b"", token).headers
    version = owner.send("HEAD", f"/{bucket}/{key}").headers
    return [container.get("x-container-object-count"), container.get("x-versions-enabled"),
            *(version.get(name) for name in ("etag", "x-amz-tagging-count", "x-amz-object-lock-legal-hold"))]


# When the latest rejections were seen. Beyond 100 in a second, the audit log only counts them.
rejection_times = collections.deque([0.0], maxlen=50)


@pytest.mark.parametrize("name, action", TABLE)
def test_every_api_decides_alike(store, callers, name, action):
    owner, caller, is_change = store.user("a:owner"), callers[name], not action.startswith(("Get", "List"))
    got, expected, version = {}, {}, ""
    for api, request in zip((*APIS, KEY), (*ACTIONS[action], ACTIONS[action][-1]), strict=True):
        if not request:
            continue
        bucket = f"{name}-{action.lower()}-{api if action in OF_BUCKETS else 'all'}"
        if action != "CreateBucket" and (action in OF_BUCKETS or api == "s3"):
            create_bucket(owner, bucket, action, name)
        if action not in OF_BUCKETS:
            version = owner.send("PUT", f"/{bucket}/{api}", b"data").headers.get("x-amz-version-id", "")
        before = is_change and state(owner, bucket, api)
        time.sleep(max(0, rejection_times[0] + 1 - time.monotonic()))
        with open(f"{store.directory}/audit.jsonl") as audit:
            audit.seek(0, 2)
            result = caller.send(api, action, bucket, request.format(b=bucket, o=api, v=spelt(api, version)))
            lines = [json.loads(line) for line in audit if "cairn:Login" not in line]
        rejection_times.extend(time.monotonic() for line in lines if line["result"] == "denied")
        line = {"user": caller.user.name, "api": api, "result": result}
        line |= {"api": "native", "key": caller.user.access_key} if api == KEY else {}
        line |= {"bucket": bucket, "action": f"s3:{action}"} if result == "ok" else {}
        got[api] = {"result": result, "changed": is_change and state(owner, bucket, api) != before,
                    "audited": any(line.items() <= written.items() for written in lines)}
        allowed_at = set(CASES[name].allowed_at)
        allowed = api in allowed_at or (api == KEY and {"s3", "native"} <= allowed_at)
        expected[api] = {"result": "ok" if allowed else "denied", "changed": is_change and allowed,
                         "audited": is_change or not allowed}
    assert got == expected


def spelt(api, version):
    """S3's version ID as another API writes it."""
    return version if api in ("s3", "swift") else version.replace(".", "").ljust(16, "0")
