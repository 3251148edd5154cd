"""`cairn import` from a real MinIO."""

import datetime
import itertools
import json
import pathlib
import random
import re
import shlex
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import boto3
import pytest
from compare import assert_equal
from importing import Import, Proxy, differences, put_parts

from support.data import content
from support.minio_server import PASSWORD, Minio
from support.store import MIB, User, make_certificates, raises_s3_error
from support.waiting import eventually

pytestmark = [pytest.mark.long, pytest.mark.needs("minio", "mc")]

LATER = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=2)
TAGS = {"TagSet": [{"Key": "changed", "Value": "a b+c"}]}


def set_versioning(s3, bucket, status):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


def fill(s3):
    """Creates the buckets `locked`, `mixed` and `plain`, with every kind of version."""
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.create_bucket(Bucket="mixed")
    s3.create_bucket(Bucket="plain")
    for key, status in enumerate(["Enabled", "Suspended", "Enabled", "Suspended"]):
        for name in range(key, 4):
            s3.put_object(Bucket="mixed", Key=f"history-{name}", Body=content(key, 10))
        s3.delete_object(Bucket="mixed", Key="history-3")
        set_versioning(s3, "mixed", status)
    for mode in "GOVERNANCE", "COMPLIANCE":
        s3.put_object(Bucket="locked", Key=mode, ObjectLockMode=mode, ObjectLockRetainUntilDate=LATER,
                      ObjectLockLegalHoldStatus="ON")
    for bucket in "locked", "plain":
        for key in "dir/", "a b+c%2F&?#<ä>\U0001f600", " ", "tab\tline\n":
            s3.put_object(Bucket=bucket, Key=key)
        s3.put_object(Bucket=bucket, Key="headers", Body=b"not gzip", Metadata={"a_b": "<c>", "empty": "", "a#b": "1"},
                      Tagging="a=b%20c&d=%2B", ContentType="text/x; y=z", ContentEncoding="gzip", ContentLanguage="de",
                      ContentDisposition="inline", CacheControl="no-cache", Expires=LATER)
    for cipher in None, "AES256", "aws:kms":
        more = {"ServerSideEncryption": cipher} if cipher else {}
        for size in 0, 100, 200_000, 300_000:
            s3.put_object(Bucket="locked", Key=f"whole-{cipher}", Body=content(size, size), **more)
        for first, last in (1, 2), (3, 7):
            put_parts(s3, "locked", f"parts-{cipher}", {first: content(first, 5 * MIB + first), last: b"end"}, **more)
    put_parts(s3, "plain", "one-part", {1: b""})
    put_parts(s3, "plain", "gaps", {1: content(1, 5 * MIB), 3: content(3, 5 * MIB + 3), 7: b""})
    # Concurrent writes get equal times in the listing.
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda n: s3.put_object(Bucket="locked", Key="busy", Body=str(n)) if n % 5
                      else s3.delete_object(Bucket="locked", Key="busy"), range(160)))


def write_until(stop, s3):
    dice, written = random.Random(1), []
    while not stop.wait(0.01):
        which = {"Bucket": dice.choice(["locked", "mixed", "plain"]), "Key": f"load/{dice.randrange(60)}"}
        action = dice.randrange(10)
        if action < 6:
            reply = s3.put_object(**which, Body=dice.randbytes(dice.choice([0, 50, 5000, 5000, 300_000])))
            if which["Bucket"] == "locked":
                written.append(which | {"VersionId": reply["VersionId"]})
        elif action < 8 or not written:
            s3.delete_object(**which)
        elif action == 8:
            s3.put_object_tagging(**dice.choice(written), Tagging=TAGS)
        else:
            s3.delete_object(**written.pop(dice.randrange(len(written))))


def test_minio_under_load_arrives_despite_twenty_kills(minio, store):
    old, new, stop = minio.s3(), store.user().s3, threading.Event()
    fill(old)
    with Proxy(minio.address) as proxy, ThreadPoolExecutor(1) as pool:
        run, load = Import(store, proxy.url), pool.submit(write_until, stop, old)
        try:
            for kill in range(20):
                # Each run has work left, and is killed in the midst of its downloads.
                bucket = ["locked", "locked", "mixed", "plain"][kill % 4]
                for n in range(25):
                    old.put_object(Bucket=bucket, Key=f"new/{kill}/{n}", Body=content(n, 11_000 * n))
                downloads, reached, killed = itertools.count(), threading.Event(), threading.Event()

                def hold(request, reply, downloads=downloads, reached=reached, killed=killed, at=kill + 4):
                    if request.command == "GET" and "ETag" in reply.headers and next(downloads) == at:
                        # The other transfers go on for a moment.
                        killed.wait(at % 5 / 10)
                        reached.set()
                        killed.wait(60)

                proxy.tamper = hold
                process = run.start("--bucket", bucket)
                reached.wait(120)
                process.kill()
                output = process.communicate()[0]
                killed.set()
                assert reached.is_set() and process.returncode == -9, output
            proxy.behave()
            assert {one["state"] for one in run.run().values()} == {"copied"}
        finally:
            stop.set()
        load.result()
        # None of these changes a version's time.
        old.put_object_tagging(Bucket="plain", Key="headers", Tagging=TAGS)
        old.delete_object_tagging(Bucket="locked", Key="headers")
        old.put_object_retention(Bucket="locked", Key="GOVERNANCE", Retention={}, BypassGovernanceRetention=True)
        old.put_object_legal_hold(Bucket="locked", Key="COMPLIANCE", LegalHold={"Status": "OFF"})
        old.put_object_retention(Bucket="locked", Key="COMPLIANCE", Retention={
            "Mode": "COMPLIANCE", "RetainUntilDate": LATER + datetime.timedelta(days=1)})
        reports = run.finish()
    assert 4 <= reports["locked"]["reread"] <= 8 and reports["plain"]["reread"] == 0
    for bucket in "locked", "mixed", "plain":
        assert (reports[bucket]["state"], reports[bucket]["versions"]) == ("equal", assert_equal(old, new, bucket))
        assert "Uploads" not in new.list_multipart_uploads(Bucket=bucket)
    assert b"cairn-import" not in store.cairn("user", "list")

    # Deleting the current version uncovers the same one on both sides, so markers and versions have the same order.
    def current(s3):
        page = s3.list_object_versions(Bucket="locked", Prefix="busy", MaxKeys=1)
        return [one["VersionId"] for one in page.get("Versions", []) + page.get("DeleteMarkers", []) if one["IsLatest"]]

    while ids := current(old):
        assert current(new) == ids
        for s3 in old, new:
            s3.delete_object(Bucket="locked", Key="busy", VersionId=ids[0])
    with raises_s3_error(403):
        new.delete_object(Bucket="locked", Key="COMPLIANCE", BypassGovernanceRetention=True,
                          VersionId=old.head_object(Bucket="locked", Key="COMPLIANCE")["VersionId"])


def test_settings_follow_the_source(minio, store):
    old, new, run, docs = minio.s3(), store.user().s3, Import(store, minio.url), {"Bucket": "docs"}
    old.create_bucket(**docs, ObjectLockEnabledForBucket=True)
    old.put_object(**docs, Key="early", Body=content(1, 2000))
    for command in ["anonymous set download old/docs", "tag set old/docs a=b", "encrypt set sse-kms test old/docs",
                    "ilm rule add --expire-days 9 --prefix tmp/ old/docs", "quota set old/docs --size 1000",
                    "retention set --default governance 1d old/docs"]:
        minio.mc(*command.split())
    assert "compliance" in run.text("--plan") and new.list_buckets()["Buckets"] == []
    assert "SSE-S3" in run.text()
    assert store.anonymous.read("docs", "early") == content(1, 2000)
    for setting, field in [("bucket_tagging", "TagSet"), ("bucket_lifecycle_configuration", "Rules"),
                           ("object_lock_configuration", "ObjectLockConfiguration"), ("bucket_versioning", "Status")]:
        assert getattr(new, "get_" + setting)(**docs)[field] == getattr(old, "get_" + setting)(**docs)[field]
    assert "AES256" in json.dumps(new.get_bucket_encryption(**docs))

    new.put_bucket_cors(**docs, CORSConfiguration={"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]})
    old.delete_bucket_policy(**docs)
    assert run.finish()["docs"]["state"] == "equal"
    assert new.get_bucket_cors(**docs)["CORSRules"]
    with raises_s3_error(404):
        new.get_bucket_policy(**docs)
    assert store.json("container", "show", "docs", "-a", "main")["quota"] == 1000
    early = new.head_object(**docs, Key="early")
    assert early["ServerSideEncryption"] == "AES256" and "ObjectLockMode" not in early


def test_a_deny_in_a_bucket_policy_covers_versions(minio, store):
    old, secret = minio.s3(), {"Bucket": "docs", "Key": "secret"}
    old.create_bucket(Bucket="docs", ObjectLockEnabledForBucket=True)
    secret["VersionId"] = old.put_object(**secret)["VersionId"]
    old.put_bucket_policy(Bucket="docs", Policy=json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": effect, "Principal": "*", "Action": actions, "Resource": "arn:aws:s3:::docs/*"}
        for effect, actions in [("Allow", ["s3:*"]), ("Deny", ["s3:GetObject", "s3:DeleteObject"])]]}))
    assert "s3:GetObjectVersion" in str(Import(store, minio.url).finish()["docs"]["notes"])
    for call in store.anonymous.s3.get_object, store.anonymous.s3.delete_object:
        with raises_s3_error(403):
            call(**secret)


def test_unsupported_settings_are_differences(minio, store):
    for command in ["mb old/docs", "version enable --exclude-folders old/docs",
                    "ilm rule add --expire-days 9 --expire-all-object-versions old/docs"]:
        minio.mc(*command.split())
    output = Import(store, minio.url).text(code=1)
    assert "2 DIFFERENCES" in output and "ExcludeFolders" in output and "lifecycle is rejected" in output


def test_hidden_objects_are_noticed_and_kept(tmp_path, store):
    minio = Minio(tmp_path)
    minio.environment["MINIO_SCANNER_SPEED"] = "fastest"
    with minio:
        old, run = minio.s3(), Import(store, minio.url)
        old.create_bucket(Bucket="plain")
        old.create_bucket(Bucket="versions", ObjectLockEnabledForBucket=True)
        for keys in ["a/known", "a/known"], ["a", "a/unknown"]:
            for bucket, key in itertools.product(["plain", "versions"], keys):
                old.put_object(Bucket=bucket, Key=key, Body=key)
            assert [one["removed"] for one in run.run().values()] == [0, 0]

        def the_scanner_has_counted():
            for report in run.run("--count-wait", "4s").values():
                assert "counts 3 objects, but 2 were found" in str(report["notes"])

        eventually(the_scanner_has_counted, 600)
        for report in run.run("--finish", "--count-wait", "4s", code=1).values():
            assert "counts 3 objects, but 2 were found" in differences(report)[None]
        (tmp_path / "also").write_text("plain/a/unknown\nversions/a/unknown\n")
        reports = run.run("--finish", "--also", tmp_path / "also")
        assert [(one["state"], one["versions"]) for one in reports.values()] == [("equal", 3), ("equal", 4)]
        assert store.user().read("versions", "a/unknown") == b"a/unknown"


def test_sse_c_is_a_difference_that_can_be_accepted(tmp_path, store):
    authority = make_certificates(tmp_path)
    (tmp_path / "certs").mkdir()
    shutil.copy(tmp_path / "server.pem", tmp_path / "certs/public.crt")
    shutil.copy(tmp_path / "server.key", tmp_path / "certs/private.key")
    minio = Minio(tmp_path, "--certs-dir", "certs")
    url = f"https://{minio.address}"
    minio.environment |= {"MC_HOST_old": f"https://root:{PASSWORD}@{minio.address}", "SSL_CERT_FILE": authority,
                          "MINIO_SITE_REGION": "moon-1"}
    with minio:
        old = boto3.client("s3", endpoint_url=url, region_name="moon-1", verify=authority, aws_access_key_id="root",
                           aws_secret_access_key=PASSWORD)
        old.create_bucket(Bucket="scans")
        old.put_object(Bucket="scans", Key="open", Body=b"1")
        old.put_object(Bucket="scans", Key="secret", Body=b"2", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
        run, user = Import(store, url), store.user()
        assert "--ca-file" in run.text(code=2)
        assert differences(run.finish("--ca-file", authority, code=1)["scans"]) == {"secret": "encrypted with SSE-C"}
        assert b"read-only" in user.send("PUT", "/scans/new").body
        assert run.finish("--ca-file", authority, "--accept-differences")["scans"]["state"] == "accepted"
        user.s3.put_object(Bucket="scans", Key="new")
        assert user.keys("scans") == ["new", "open"]


def test_the_commands_of_the_manual_work(tmp_path, store):
    page = (pathlib.Path(__file__).parents[2] / "deploy/docs/install/move-from-minio.md").read_text()
    minio = Minio(tmp_path)
    minio.environment["MINIO_SCANNER_SPEED"] = "fastest"
    with minio:
        minio.s3().create_bucket(Bucket="backups")
        minio.s3().put_object(Bucket="backups", Key="a", Body=b"1")
        run = Import(store, minio.url)
        values = {"https://minio:9000": minio.url, "https://cairn:9000": store.url, "old.toml": run.file}
        outputs = []
        for command in re.findall(r"^cairn (import https://minio.*)", page, re.MULTILINE):
            run.arguments = [values.get(word, word) for word in shlex.split(command)]
            outputs.append(run.text())
    assert len(outputs) == 3 and "read-only until --finish" in outputs[1] and "EQUAL" in outputs[2]
    assert User(store, access_key="root", secret_key=PASSWORD).read("backups", "a") == b"1"
