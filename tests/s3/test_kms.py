"""SSE-KMS with built-in keys. `tests/identity/test_vault.py` has a real Vault."""

import base64
import json
import pathlib
import subprocess

import pytest
from swiftclient.utils import generate_temp_url

from support.console import ConsoleSession
from support.data import unique
from support.objects import BY_CLUSTER, Key, by_kms, encrypt_by_default
from support.store import raises_s3_error
from support.waiting import eventually

DATA = b"the clear text"
READS = {"s3 get", "s3 copy", "s3 part copy", "s3 symlink", "s3 manifest", "swift get", "swift copy", "swift symlink",
         "swift manifest", "console get", "native get"}
WRITES = {"s3 put", "s3 upload", "s3 part", "swift put", "console put", "native put"}
LINKS = {"s3 link", "swift link"}


@pytest.fixture
def kms_key(store, main):
    return store.json("kms", "create", f"main:{unique('key')}")["name"]


class Paths:
    """Every way to read or write under a KMS key, which is the default of a new bucket."""

    def __init__(self, owner, kms_key):
        self.bucket, self.plain = bucket, plain = owner.bucket(), owner.bucket()
        encrypt_by_default(owner.s3, bucket, kms_key)
        Key(owner.s3, bucket).put_object(Body=DATA)
        owner.swift.put_object(plain, "symlink", b"", headers={"x-symlink-target": f"{bucket}/key"})
        owner.swift.put_object(plain, "manifest", json.dumps([{"path": f"/{bucket}/key"}]),
                               query_string="multipart-manifest=put")
        encrypt_by_default(owner.s3, plain)
        self.parts = {name: f"/{name}/key?partNumber=1&uploadId={Key(owner.s3, name).upload().id}"
                      for name in (bucket, plain)}

    def denied_to(self, user):
        store, bucket, plain = user.store, self.bucket, self.plain
        url, token = user.swift.get_auth()
        browser = ConsoleSession(store, user.name, bucket, user.password)
        credentials = pathlib.Path(store.directory, unique("credentials"))
        credentials.touch(0o600)
        credentials.write_text(f'address = "{store.ready["address"]}"\nuser = "{user.name}"\nkey = "{user.password}"\n')
        source = {"x-amz-copy-source": f"/{bucket}/key", "x-copy-from": f"/{bucket}/key"}

        def swift(method, target, body=b"", headers=None):
            return store.fetch(method, url + target, body, {"x-auth-token": token} | (headers or {}))

        def console(method, page, **more):
            reply = browser.request(method, page, params={"account": "main"}, **more)
            return reply.status_code, reply.content

        def native(verb, name):
            done = subprocess.run([store.binary, "object", verb, bucket, name, "-", "--credentials", credentials],
                                  input=DATA, capture_output=True, env=store.environment, timeout=120)
            return {0: 200, 4: 403}.get(done.returncode, 500), done.stdout or done.stderr

        replies = {"s3 upload": user.send("POST", f"/{bucket}/new?uploads"),
                   "s3 part": user.send("PUT", self.parts[bucket], DATA),
                   "s3 part copy": user.send("PUT", self.parts[plain], b"", source)}
        for api, send in ("s3", user.send), ("swift", swift):
            replies |= {f"{api} get": send("GET", f"/{bucket}/key"), f"{api} head": send("HEAD", f"/{bucket}/key"),
                        f"{api} put": send("PUT", f"/{bucket}/{api}", DATA),
                        f"{api} copy": send("PUT", f"/{plain}/copy", b"", source),
                        f"{api} link": send("PUT", f"/{bucket}/{api}-link", b"", source),
                        f"{api} symlink": send("GET", f"/{plain}/symlink"),
                        f"{api} manifest": send("GET", f"/{plain}/manifest")}
        results = {name: (reply.status, reply.body) for name, reply in replies.items()} | {
            "console get": console("GET", "download?name=key"),
            "console put": console("POST", f"upload-whole?name=console&taken=replace&size={len(DATA)}", data=DATA),
            "native get": native("get", "key"), "native put": native("put", "native")}
        for name, (status, body) in results.items():
            # Swift does not disclose why a segment cannot be read.
            assert status in (200, 201, 409 if name == "swift manifest" else 403), (name, status, body)
            assert (DATA in body) == (status == 200 and name.endswith(("get", "symlink", "manifest"))), name
        return {name for name, (status, _) in results.items() if status >= 400}


def test_a_deny_holds_at_every_api(store, main, kms_key):
    paths = Paths(main, kms_key)
    for action, name, denied in [("Decrypt", kms_key, READS | LINKS), ("GenerateDataKey", kms_key, WRITES | LINKS),
                                 ("*", "another", set())]:
        user = store.user(f"main:{(policy := unique('denied'))}")
        statement = {"Effect": "Deny", "Action": f"kms:{action}", "Resource": f"arn:aws:kms:*:main:key/{name}"}
        store.cairn("iam", "policy", "put", user.name, "-", input=json.dumps({"Statement": [statement]}).encode())
        store.cairn("iam", "user", "set", user.name, "--attach", policy)
        assert paths.denied_to(user) == denied
    for name in ["s3", "swift", "console", "native", "s3-link", "swift-link"]:
        got = Key(main.s3, paths.bucket, name).get_object()
        assert (got["Body"].read(), got["ServerSideEncryption"], got["SSEKMSKeyId"]) == (DATA, "aws:kms", kms_key)


def test_a_disabled_key_serves_no_api_and_a_rotated_key_reads_old_objects(start):
    store = start()
    main = store.user()
    store.cairn("kms", "create", "main:k")
    paths = Paths(main, "k")
    assert store.json("kms", "rotate", "main:k")["version"] == 2
    store.cairn("kms", "disable", "main:k")

    def is_disabled():
        for method, name in ("GET", "key"), ("PUT", "probe"):
            assert b"main:k is disabled" in main.send(method, f"/{paths.bucket}/{name}").body

    eventually(is_disabled)
    assert paths.denied_to(main) == READS | WRITES | LINKS
    assert [(row["name"], row["enabled"]) for row in store.rows("kms", "list", "main")] == [("k", False)]
    store.cairn("kms", "enable", "main:k")
    # A restart empties the caches.
    store.stop()
    store.start()
    assert paths.denied_to(main.with_new_key()) == set()


def test_only_the_keys_account_uses_it(store, main, other, anonymous, s3, bucket, kms_key):
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:*Object", "Resource": f"arn:aws:s3:::{bucket}/*"}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [statement]}))
    s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration={"IndexDocument": {"Suffix": "index"}})
    main.swift.post_container(bucket, {"x-container-meta-temp-url-key": "secret"})
    temp_url = store.ready["swift"] + generate_temp_url(f"/v1/AUTH_main/{bucket}/key", 3600, "secret", "GET")
    for encryption, status in (BY_CLUSTER, 200), (by_kms(kms_key), 403):
        Key(s3, bucket).put_object(Body=DATA, **encryption)
        replies = [other.send("GET", f"/{bucket}/key"), anonymous.send("GET", f"/{bucket}/key"),
                   store.website(bucket, "/key"), store.fetch("GET", temp_url)]
        assert [reply.status for reply in replies] == [status] * 4
    assert store.fetch("GET", s3.generate_presigned_url("get_object", Key(s3, bucket).names)).body == DATA
    with raises_s3_error(403):
        Key(other.s3, bucket).put_object(**by_kms(kms_key))
    for name in kms_key, f"arn:aws:kms::main:key/{kms_key}":
        with raises_s3_error(400):
            Key(other.s3, other.bucket()).put_object(**by_kms(name))


def test_a_policy_sees_through_the_spellings_of_a_key(s3, bucket, kms_key):
    key, arn = Key(s3, bucket), f"arn:aws:kms:us-east-1:main:key/{kms_key}"
    for operator in "StringNotEquals", "StringEquals":
        deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{bucket}/*",
                "Condition": {operator: {"s3:x-amz-server-side-encryption-aws-kms-key-id": arn}}}
        s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [deny]}))
        for name in kms_key, f"alias/{kms_key}", arn:
            if operator == "StringEquals":
                with raises_s3_error(403):
                    key.put_object(**by_kms(name))
            else:
                assert key.upload(DATA, **by_kms(name)).complete()["SSEKMSKeyId"] == kms_key


def test_a_swift_copy_keeps_the_key(main, s3, bucket, kms_key):
    Key(s3, bucket).put_object(Body=DATA, **by_kms(kms_key))
    for headers, data in ({}, DATA), ({"range": "bytes=4-"}, DATA[4:]):
        main.swift.copy_object(bucket, "key", f"/{bucket}/copy", headers=headers)
        got = Key(s3, bucket, "copy").get_object()
        assert (got["Body"].read(), got["SSEKMSKeyId"]) == (data, kms_key)


def test_no_request_is_stored_with_less_than_it_asks_for(store, main, s3, bucket, kms_key):
    key, context = Key(s3, bucket), base64.b64encode(b'{"a": "b"}').decode()
    absent_vault = store.json("kms", "create", f"main:{unique('key')}", "--vault", "absent/k")["name"]
    for status, options in [(400, {"ServerSideEncryption": "aws:kms"}), (400, by_kms("unknown")),
                            (501, by_kms(kms_key) | {"SSEKMSEncryptionContext": context}), (503, by_kms(absent_vault))]:
        for send in key.put_object, key.upload:
            with raises_s3_error(status):
                send(**options)
    with raises_s3_error(400):
        encrypt_by_default(s3, bucket, "unknown")
    headers = {"x-amz-server-side-encryption": "aws:kms", "x-amz-server-side-encryption-aws-kms-key-id": absent_vault}
    for upload in key.upload(), key.upload(**by_kms(kms_key)):
        assert main.send("PUT", f"/{bucket}/key?partNumber=1&uploadId={upload.id}", b"", headers).status == 400
    assert main.keys(bucket) == []


def test_the_command_line_rejects_bad_keys(store, kms_key):
    for arguments in ["name"], ["main:a b"], ["main:alias/a"], ["main:a", "--vault=v"], ["main:a", "--vault=v/.."]:
        store.cairn("kms", "create", *arguments, code=2)
    assert b"exists" in store.cairn("kms", "create", f"main:{kms_key}", code=6)
    assert b"does not exist" in store.cairn("kms", "rotate", "main:unknown", code=5)
