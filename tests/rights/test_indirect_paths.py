"""Policies bind the requests that reach an object through another object, a signature, a setting or a job.

Each path is tried with `open/a`, which shows that it works, and with `secret/a`, which a policy protects.
"""

import contextlib
import hmac
import io
import json
import pathlib
import subprocess
import tarfile
import time

import pytest
import requests

from support.console import ConsoleSession
from support.data import md5, unique
from support.policies import document, s3_statement
from support.store import raises_s3_error
from support.swift import swift
from support.waiting import eventually

DATA = b"the data"
BLOCKS = ("BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets")
FAR_FUTURE = 9_000_000_000


@pytest.fixture(scope="module")
def store(start):
    return start("--audit-file", "audit.jsonl", "--cdn-listen", "127.0.0.1:0", "--lifecycle-day", "3s")


@pytest.fixture
def bucket(main):
    name = main.bucket()
    for key in ("open/a", "secret/a"):
        main.s3.put_object(Bucket=name, Key=key, Body=DATA)
    return name


@pytest.fixture
def deny(s3, bucket):
    """Replaces the bucket's policy with a Deny for everybody."""
    def put(action, keys="/secret/*", *others, **more):
        s3.put_bucket_policy(Bucket=bucket,
                             Policy=document(s3_statement(action, bucket + keys, Principal="*", **more), *others))
    return put


def attach(user, *statements):
    name = unique("policy")
    user.store.cairn("iam", "policy", "put", f"main:{name}", "-", input=document(*statements).encode())
    user.store.cairn("iam", "user", "set", user.name, "--attach", name)
    return user


def is_allowed_natively(user, *command):
    store = user.store
    credentials = pathlib.Path(store.directory, "user.toml")
    credentials.touch(0o600)
    credentials.write_text(f'address = "{store.ready["address"]}"\nuser = "{user.name}"\nkey = "{user.password}"\n')
    done = subprocess.run([store.binary, *command, "--credentials", credentials], input=b"", capture_output=True,
                          env=store.environment, timeout=120)
    assert done.returncode in (0, 4), done.stderr
    return done.returncode == 0


def audited(store, bucket, action, api):
    """The object and the result of each audit line."""
    lines = map(json.loads, pathlib.Path(store.directory, "audit.jsonl").read_text().split("\n")[:-1])
    wanted = {"bucket": bucket, "action": f"s3:{action}", "api": api}
    return sorted((line.get("object"), line["result"]) for line in lines if wanted.items() <= line.items())


def copies(user, bucket, source, target):
    """The set of answers, allowed or not, to all ways of copying."""
    statuses = [user.send("PUT", f"/{bucket}/{target}", headers={"x-amz-copy-source": f"{bucket}/{source}"}).status,
                swift(user, "PUT", f"{bucket}/{target}", x_copy_from=f"{bucket}/{source}").status,
                swift(user, "COPY", f"{bucket}/{source}", destination=f"{bucket}/{target}").status]
    report = swift(user, "COPY", f"{bucket}/{source}?heartbeat=on", destination=f"{bucket}/{target}",
                   accept="application/json")
    statuses.append(int(json.loads(report.body)["Response Status"][:3]))
    assert set(statuses) <= {200, 201, 403}
    return {status != 403 for status in statuses} | {
        is_allowed_natively(user, "object", "link", bucket, source, bucket, target)}


def test_copies_and_links_need_both_ends(store, writer, bucket, deny):
    deny("*")
    assert copies(writer, bucket, "open/a", "open/b") == {True}
    assert copies(writer, bucket, "secret/a", "open/c") == {False}
    assert copies(writer, bucket, "open/a", "secret/b") == {False}
    upload = writer.s3.create_multipart_upload(Bucket=bucket, Key="open/d")["UploadId"]
    with raises_s3_error(403):
        writer.s3.upload_part_copy(Bucket=bucket, Key="open/d", UploadId=upload, PartNumber=1,
                                   CopySource=f"{bucket}/secret/a")
    assert writer.keys(bucket) == ["open/a", "open/b", "secret/a"]
    assert audited(store, bucket, "PutObject", "swift") == [("open/b", "ok")] * 3 + [("secret/b", "denied")] * 3
    assert audited(store, bucket, "GetObject", "swift") == [("secret/a", "denied")] * 3
    assert audited(store, bucket, "GetObject", "s3") == [("secret/a", "denied")] * 2
    assert audited(store, bucket, "PutObject", "s3").count(("open/b", "ok")) == 1


def test_a_copy_needs_the_rights_for_what_it_inherits(writer, bucket, deny):
    writer.s3.put_object(Bucket=bucket, Key="tagged", Tagging="k=v")
    swift(writer, "PUT", f"{bucket}/expiring", x_delete_after="1000")
    deny("PutObjectTagging")
    assert copies(writer, bucket, "tagged", "secret/b") == {False}
    deny("DeleteObject")
    assert swift(writer, "COPY", f"{bucket}/expiring", destination=f"{bucket}/secret/a").status == 403
    assert swift(writer, "COPY", f"{bucket}/tagged", destination=f"{bucket}/secret/a").status == 201


def test_discarding_a_snapshot_deletes_a_bucket(writer, bucket, deny):
    deny("DeleteBucket", "")
    assert not is_allowed_natively(writer, "bucket", "snapshot", f"{bucket}-source", bucket, "--discard")


def test_a_snapshot_needs_every_version(writer, bucket, deny):
    assert is_allowed_natively(writer, "bucket", "snapshot", bucket, f"{bucket}-1")
    deny("GetObject*")
    assert not is_allowed_natively(writer, "bucket", "snapshot", bucket, f"{bucket}-2")
    assert writer.send("GET", f"/{bucket}-2/secret/a").status == 404
    assert writer.read(f"{bucket}-1", "secret/a") == DATA, "a copy does not inherit the policy"


def put_references(user, bucket, folder):
    """Stores each kind of object that refers to `folder/a`, and returns the statuses by name."""
    target = f"{bucket}/{folder}/a"
    kinds = {
        "symlink": ("", "", {"x_symlink_target": target}),
        "static-link": ("", "", {"x_symlink_target": target, "x_symlink_target_etag": md5(DATA)}),
        "dlo": ("", "", {"x_object_manifest": target}),
        "slo": ("?multipart-manifest=put", json.dumps([{"path": target}]), {}),
        "nested": ("?multipart-manifest=put", json.dumps([{"path": f"{bucket}/{folder}-slo"}]), {}),
    }
    return {f"{folder}-{kind}": swift(user, "PUT", f"{bucket}/{folder}-{kind}{query}", body, **headers).status
            for kind, (query, body, headers) in kinds.items()}


@pytest.mark.parametrize("by_tag", [False, True])
def test_manifests_and_symlinks_are_decided_when_they_are_read(store, writer, bucket, deny, by_tag):
    writer.s3.put_object(Bucket=bucket, Key="secret/a", Body=DATA, Tagging="class=secret")
    names = put_references(writer, bucket, "open") | put_references(writer, bucket, "secret")
    assert set(names.values()) == {201}
    if by_tag:
        deny("GetObject", "/*", Condition={"StringEquals": {"s3:ExistingObjectTag/class": "secret"}})
    else:
        deny("GetObject")
    for name in (*names, "open/a", "secret/a"):
        is_open = name.startswith("open")
        for response in (swift(writer, "GET", f"{bucket}/{name}"), writer.send("GET", f"/{bucket}/{name}")):
            assert response.body == DATA if is_open else response.status in (403, 409), (name, response)
        assert is_allowed_natively(writer, "object", "get", bucket, name, "-") == is_open, name
    for api in ("s3", "swift"):
        assert audited(store, bucket, "GetObject", api) == [("secret/a", "denied")] * 6
    statuses = put_references(writer, bucket, "secret")
    assert (statuses["secret-static-link"], statuses["secret-slo"]) == (403, 400)


def test_an_allow_reaches_no_further_through_references(store, writer, bucket):
    names = put_references(writer, bucket, "open") | put_references(writer, bucket, "secret")
    member = attach(store.user("main:member", "member"),
                    *(s3_statement("GetObject", f"{bucket}/{keys}", "Allow") for keys in ("open*", "secret-*")),
                    s3_statement("ListBucket", bucket, "Allow", Condition={"StringLike": {"s3:prefix": "open/*"}}))
    for name in names:
        assert (swift(member, "GET", f"{bucket}/{name}").body == DATA) == name.startswith("open"), name
    queries = ("prefix=open/", "path=open", "", "prefix=open/&path=secret", "prefix=open/&versions")
    assert [swift(member, "GET", f"{bucket}?{query}").status for query in queries] == [200, 200, 403, 403, 403]


def test_making_a_version_current_needs_the_right_to_read_it(main, bucket, deny):
    main.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    deny("GetObjectVersion")
    for key, status in (("open/a", 201), ("secret/a", 403)):
        old, _ = (main.s3.put_object(Bucket=bucket, Key=key)["VersionId"] for _ in range(2))
        assert swift(main, "PUT", f"{bucket}/{key}?version-id={old}").status == status


@pytest.mark.parametrize("action", ["GetObject", "PutObject", "DeleteObject"])
def test_an_archive_needs_all_keys_of_both_containers(main, writer, bucket, deny, action):
    other, third = main.bucket(), main.bucket()
    deny(action)
    for container, archive, status in ((bucket, other, 403), (other, bucket, 403), (other, third, 204)):
        assert swift(writer, "POST", container, x_history_location=archive).status == status
        setting = f"swift:x-history-location={archive}"
        assert is_allowed_natively(main, "bucket", "set", container, "-p", setting) == (status == 204)
    assert swift(writer, "PUT", unique("new"), x_versions_location=bucket).status == 403


@pytest.mark.parametrize("way", ["s3", "swift", "manifest"])
def test_bulk_deletions_decide_and_log_each_name(store, writer, bucket, deny, way):
    deny("DeleteObject")
    keys, expected = ("open/a", "secret/a"), [("open/a", "ok"), ("secret/a", "denied")]
    if way == "s3":
        errors = writer.s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in keys]})["Errors"]
        assert [(error["Key"], error["Code"]) for error in errors] == [("secret/a", "AccessDenied")]
    elif way == "swift":
        report = swift(writer, "POST", "?bulk-delete", "\n".join(f"{bucket}/{key}" for key in keys))
        assert b"secret/a, 403 Forbidden" in report.body
    else:
        manifest = json.dumps([{"path": f"{bucket}/{key}"} for key in keys])
        swift(writer, "PUT", f"{bucket}/slo?multipart-manifest=put", manifest)
        assert b"secret/a, 403 Forbidden" in swift(writer, "DELETE", f"{bucket}/slo?multipart-manifest=delete").body
        expected.append(("slo", "ok"))
    assert writer.keys(bucket) == ["secret/a"]
    assert audited(store, bucket, "DeleteObject", "s3" if way == "s3" else "swift") == expected


def tar_of(*names):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name in names:
            archive.addfile(tarfile.TarInfo(name))
    return buffer.getvalue()


def test_each_file_of_an_uploaded_tar_is_decided(store, writer, bucket, deny):
    deny("PutObject")
    report = swift(writer, "PUT", f"{bucket}?extract-archive=tar", tar_of("secret/b", "open/b"))
    assert b"secret/b, 403 Forbidden" in report.body
    assert writer.keys(bucket) == ["open/a", "open/b", "secret/a"]
    assert audited(store, bucket, "PutObject", "swift") == [("open/b", "ok"), ("secret/b", "denied")]


def test_each_file_of_a_downloaded_tar_is_decided(store, writer, bucket, deny):
    put_references(writer, bucket, "secret")
    deny("GetObject")
    browser = ConsoleSession(store, writer.name, bucket, writer.password)

    def has_data(chosen):
        received = b""
        with contextlib.suppress(requests.RequestException):
            for byte in browser.post("tar", params={"account": "main", "chosen": chosen}, stream=True).iter_content():
                received += byte
        return DATA in received

    assert has_data("fopen/")
    assert not any(map(has_data, ("fsecret/", "osecret-symlink", "osecret-nested")))


def test_presigned_urls_and_forms_have_the_signers_rights(store, bucket):
    signer = attach(store.user("main:signer"), s3_statement("*", f"{bucket}/secret/*")).s3
    for key, statuses in (("open/a", (200, 204)), ("secret/a", (403, 403))):
        read = store.fetch("GET", signer.generate_presigned_url("get_object", {"Bucket": bucket, "Key": key}))
        form = signer.generate_presigned_post(bucket, key)
        posted = requests.post(form["url"], form["fields"], files={"file": b"new"}, timeout=120)
        assert (read.status, posted.status_code) == statuses
    assert ("secret/a", "denied") in audited(store, bucket, "PutObject", "s3")


def test_temporary_urls_and_swift_forms_are_denied_as_anonymous(store, main, anonymous, bucket, deny):
    def sign(*lines):
        return hmac.new(b"key", "\n".join(map(str, lines)).encode(), "sha256").hexdigest()

    swift(main, "POST", bucket, x_container_meta_temp_url_key="key")
    deny("*")
    for folder, expected in (("open", [200, 201, 204, 201]), ("secret", [401] * 4)):
        path, statuses = f"/v1/AUTH_main/{bucket}/{folder}/", []
        for method in ("GET", "PUT", "DELETE"):
            query = f"temp_url_expires={FAR_FUTURE}&temp_url_sig={sign(method, FAR_FUTURE, path + 'a')}"
            statuses.append(swift(anonymous, method, f"{bucket}/{folder}/a?{query}").status)
        fields = {"max_file_size": 9, "max_file_count": 1, "expires": FAR_FUTURE}
        fields["signature"] = sign(path, "", *fields.values())
        posted = requests.post(store.ready["swift"] + path, fields, files={"file": ("b", b"new")}, timeout=120)
        assert [*statuses, posted.status_code] == expected
    assert audited(store, bucket, "PutObject", "swift") == [
        ("open/a", "ok"), ("open/b", "ok"), ("secret/a", "denied"), ("secret/b", "denied")]


def test_a_denied_admin_gets_no_key_or_acl_that_would_let_it_in(store, main, bucket):
    admin = attach(store.user("main:denied"), s3_statement("*BucketAcl", bucket))
    for path, header in ((bucket, "x-container-meta-temp-url-key"), (bucket, "x-container-read"),
                         ("", "x-account-meta-temp-url-key")):
        assert [swift(user, "POST", path, **{header: "text"}).status for user in (main, admin)] == [204, 403]
        assert [swift(user, "HEAD", path).headers.get(header) for user in (main, admin)] == ["text", None]
    assert swift(admin, "PUT", bucket, listener="cdn").status == 403
    assert audited(store, bucket, "PutBucketAcl", "swift") == [(None, "denied")] * 3 + [(None, "ok")] * 2


def publish(user, bucket):
    acl = swift(user, "POST", bucket, x_container_read=".r:*,.rlistings,other:admin", x_container_meta_web_index="a")
    return acl.status, swift(user, "PUT", bucket, listener="cdn").status


def public_reads(store, bucket, folder):
    """The statuses of an object and of a site's index page, through the ACL and the CDN."""
    return {store.fetch("GET", f"{base}/AUTH_main/{bucket}/{folder}/{name}").status
            for base in (store.ready["swift"] + "/v1", store.ready["cdn"] + "/cdn") for name in ("a", "")}


def test_denies_bind_public_acls_the_cdn_and_websites(store, main, bucket, deny):
    deny("GetObject", "/secret/a", s3_statement("GetObject", f"{bucket}/*", "Allow", Principal="*"))
    main.s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration={"IndexDocument": {"Suffix": "a"},
                                                                    "ErrorDocument": {"Key": "secret/a"}})
    assert store.website(bucket, "/open/").body == DATA
    page = store.website(bucket, "/secret/")
    assert page.status == 403 and DATA not in page.body
    assert public_reads(store, bucket, "open") == {401, 404}, "a policy publishes nothing outside S3"
    assert publish(main, bucket) == (204, 201)
    assert [public_reads(store, bucket, folder) for folder in ("open", "secret")] == [{200}, {401}]


@pytest.mark.parametrize("block", BLOCKS)
def test_the_public_access_block_binds_swift(store, main, other, bucket, block):
    publish(main, bucket)
    main.s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={block: True})
    assert public_reads(store, bucket, "open") == {200 if block.startswith("Block") else 401}
    assert swift(other, "GET", f"{bucket}/open/a").status == 200, "a named user is not the public"
    is_blocked = block == "BlockPublicAcls"
    assert publish(main, bucket) == ((403, 403) if is_blocked else (204, 202))
    assert is_allowed_natively(main, "bucket", "set", bucket, "-p", "swift:x-container-read=.r:*") != is_blocked
    assert swift(main, "POST", bucket, listener="cdn", x_cdn_enabled="false").status == 202


def test_setting_an_expiry_needs_the_right_to_delete(writer, bucket, deny):
    deny("DeleteObject")
    for key, statuses in (("open/a", [201, 202]), ("secret/a", [403, 403])):
        is_open, path = key == "open/a", f"{bucket}/{key}"
        assert [swift(writer, method, path, x_delete_after="999").status for method in ("PUT", "POST")] == statuses
        report = swift(writer, "PUT", f"{bucket}?extract-archive=tar", tar_of(key), x_delete_after="999")
        assert (b"201 Created" in report.body) == is_open
        assert is_allowed_natively(writer, "object", "put", bucket, key, "-", "--delete-at", "+1d") == is_open
    assert writer.read(bucket, "secret/a") == DATA


def test_lifecycle_and_expiry_ignore_denies(store, main, bucket, deny):
    rules = {"Rules": [{"Status": "Enabled", "Filter": {"Prefix": "secret/"}, "Expiration": {"Days": 1}}]}
    deny("PutLifecycleConfiguration", "")
    with raises_s3_error(403):
        main.s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration=rules)
    assert swift(main, "POST", f"{bucket}/open/a", x_delete_after="3").status == 202
    deny("DeleteObject*", "/*")
    main.s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration=rules)

    def are_deleted():
        assert main.keys(bucket) == []
        assert ("secret/a", "ok") in audited(store, bucket, "DeleteObject", "lifecycle")

    eventually(are_deleted)


def test_conditions_see_what_a_swift_request_does_and_not_what_it_claims(main, bucket, deny):
    deny("PutObject", Condition={"Null": {"s3:x-amz-server-side-encryption": "true"}})
    assert swift(main, "PUT", f"{bucket}/secret/b", x_amz_server_side_encryption="AES256").status == 403
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    main.s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    assert swift(main, "PUT", f"{bucket}/secret/b").status == 201
    deny("PutObject", Condition={"Null": {"s3:if-none-match": "true"}})
    assert swift(main, "PUT", f"{bucket}/secret/c", if_none_match="*").status == 201
    assert b"403" in swift(main, "PUT", f"{bucket}?extract-archive=tar", tar_of("secret/a"), if_none_match="*").body


def test_changes_made_elsewhere_hold_after_five_seconds(start):
    store = start()
    user = store.user()
    bucket = user.bucket()
    for key in ("by-bucket", "by-user"):
        user.s3.put_object(Bucket=bucket, Key=key)
    policy = document(s3_statement("GetObject", f"{bucket}/by-bucket", Principal="*"))
    user.s3.put_bucket_policy(Bucket=bucket, Policy=policy)

    def statuses(key):
        return user.send("GET", f"/{bucket}/{key}").status, swift(user, "GET", f"{bucket}/{key}").status

    assert (statuses("by-bucket"), statuses("by-user")) == ((403, 403), (200, 200))
    attach(user, s3_statement("GetObject", f"{bucket}/by-user"))
    # Requests in between must not prolong the life of cached entries.
    for _ in range(5):
        statuses("by-user")
        time.sleep(1)
    assert statuses("by-bucket") == statuses("by-user") == (403, 403)
