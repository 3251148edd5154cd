"""`cairn import` from a MinIO whose responses are wrong, and with wrong input."""

import itertools
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from compare import assert_equal
from importing import Import, Proxy, differences, put_parts

from support.data import content
from support.store import MIB

pytestmark = [pytest.mark.long, pytest.mark.needs("minio", "mc")]


@pytest.fixture
def old(minio):
    s3 = minio.s3()
    s3.create_bucket(Bucket="data", ObjectLockEnabledForBucket=True)
    for key in "abc":
        s3.put_object(Bucket="data", Key=key, Body=key)
    return s3


@pytest.fixture
def proxy(minio):
    with Proxy(minio.address) as server:
        yield server


@pytest.fixture
def run(store, proxy, old):
    return Import(store, proxy.url)


def is_download(request, reply):
    return request.command == "GET" and "ETag" in reply.headers


def in_listings(change):
    def tamper(request, reply):
        if b"<ListVersionsResult" in reply.body:
            reply.body = change(reply.body)
    return tamper


def test_a_flipped_byte_is_found(old, proxy, run, store):
    old.put_object(Bucket="data", Key="small", Body=b"!1")
    old.put_object(Bucket="data", Key="large", Body=b"!" + content(1, MIB))
    old.put_object(Bucket="data", Key="kms", Body=b"!2", ServerSideEncryption="aws:kms")
    put_parts(old, "data", "parts", {1: bytes(5 * MIB), 2: b"!3"})

    def flip(request, reply):
        reply.body = re.sub(b"^!", b"?", reply.body)

    proxy.tamper = flip
    found = differences(run.run(code=1)["data"])
    assert list(found) == ["large", "parts", "small"] and all("its ETag" in reason for reason in found.values())
    assert store.user().keys("data") == ["a", "b", "c", "kms"]
    proxy.behave()
    # No MD5 covers this version, so only the second reading finds the fault.
    assert list(differences(run.finish(code=1)["data"])) == ["kms"]
    run.finish()
    assert_equal(old, store.user().s3, "data")


def test_a_null_version_that_becomes_a_marker_is_no_difference(old, proxy, run, store):
    old.create_bucket(Bucket="suspended")
    old.put_bucket_versioning(Bucket="suspended", VersioningConfiguration={"Status": "Suspended"})
    old.put_object(Bucket="suspended", Key="gone", Body=b"data")
    listings = {}

    def keep_listings(request, reply):
        if b"<ListVersionsResult" in reply.body and b"<Key>gone" in reply.body:
            reply.body = listings.setdefault("first", reply.body)
            old.delete_object(Bucket="suspended", Key="gone")

    proxy.tamper = keep_listings
    assert run.run()["suspended"]["left_out"] == ["gone"]
    assert list(differences(run.finish(code=1)["suspended"])) == ["gone"]
    proxy.behave()
    run.finish()
    assert_equal(old, store.user().s3, "suspended")


def test_a_deletion_between_the_download_and_the_tags_is_no_difference(old, proxy, run, store):
    old.create_bucket(Bucket="suspended")
    old.put_bucket_versioning(Bucket="suspended", VersioningConfiguration={"Status": "Suspended"})
    old.put_object(Bucket="suspended", Key="gone", Body=b"data", Tagging="a=b")
    statuses = []

    def delete_after_download(request, reply):
        # Without tags in the listing, the import requests them.
        reply.body = re.sub(b"<UserTags>.*?</UserTags>", b"", reply.body)
        if "/gone" in request.path and "tagging" in request.path:
            statuses.append(reply.status)
        elif "/gone" in request.path and is_download(request, reply):
            old.delete_object(Bucket="suspended", Key="gone")

    proxy.tamper = delete_after_download
    assert run.run()["suspended"]["differences"] == []
    assert 405 in statuses
    run.finish()
    assert_equal(old, store.user().s3, "suspended")


def test_a_bucket_is_missing_only_if_its_listing_says_so(old, proxy, run, store):
    def deny_buckets(request, reply):
        if request.command == "HEAD" and request.path.rstrip("/") == "/data":
            reply.status = 404

    proxy.tamper = deny_buckets
    assert "NoSuchBucket" in run.text("--bucket", "absent", code=5)
    run.finish()
    assert_equal(old, store.user().s3, "data")


def test_a_flipped_byte_on_the_disk_is_found(minio, old, store):
    old.put_object(Bucket="data", Key="rotten", Body=bytes(3 * MIB))
    [file] = minio.directory.glob("data/data/rotten/*/part.1")
    file.write_bytes(file.read_bytes()[:-1] + b"\1")
    assert list(differences(Import(store, minio.url).finish(code=1)["data"])) == ["rotten"]
    assert store.user().keys("data") == ["a", "b", "c"]


def test_a_wrong_listing_removes_nothing(proxy, run, store):
    run.run()
    endless = b"<IsTruncated>true</IsTruncated><NextKeyMarker>%d</NextKeyMarker>"
    pages = itertools.count()
    for change, message in [
        (lambda xml: xml.replace(b"<Key>b<", b"<Key>z<"), "listed wrongly"),
        (lambda xml: xml.replace(b"<IsTruncated>false</IsTruncated>", endless % next(pages)), "out of order"),
        (lambda xml: xml[:len(xml) // 2], "not valid"),
        (lambda xml: xml + b" " * (9 * MIB), "not valid"),
        (lambda xml: xml.replace(b"<IsLatest>true", b"<IsLatest>false"), "listed wrongly"),
        (lambda xml: xml.replace(b"<Size>1<", b"<Size>2<"), "lists 2 bytes"),
        (lambda xml: xml.replace(b"<Key>c<", b"<Key>" + b"c" * 1025 + b"<"), "1024"),
    ]:
        proxy.tamper = in_listings(change)
        assert message in run.text("--finish", "--count-wait", "0s", code=1)
        assert store.user().keys("data") == ["a", "b", "c"]
    proxy.tamper = in_listings(lambda xml: re.sub(b"<Version>.*</Version>", b"", xml))
    assert "now empty" in run.text(code=1)
    proxy.tamper = in_listings(lambda xml: re.sub(b"<Version><Key>b.*</Version>", b"", xml))
    assert run.run()["data"]["removed"] == 0


def test_a_time_in_the_future_is_a_difference(proxy, run):
    proxy.tamper = in_listings(lambda xml: xml.replace(b"<LastModified>2", b"<LastModified>3", 1))
    assert list(differences(run.run(code=1)["data"])) == ["a"]


def test_the_version_between_two_pages_may_vanish(old, proxy, run, store):
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda n: old.put_object(Bucket="data", Key=f"many-{n % 11:02}", Body=str(n)), range(1045)))

    def delete_the_last(xml):
        proxy.behave()
        version = re.search(b"<NextVersionIdMarker>(.+?)<", xml)[1].decode()
        old.delete_object(Bucket="data", Key="many-10", VersionId=version)
        old.put_object(Bucket="data", Key="many-10", Body=b"newest")
        return xml

    proxy.tamper = in_listings(delete_the_last)
    assert run.run()["data"]["copied"] == assert_equal(old, store.user().s3, "data") == 1048


def test_a_writer_keeps_the_import_from_finishing(old, proxy, run):
    proxy.tamper = in_listings(lambda xml: old.put_object(Bucket="data", Key="late") and xml)
    assert "stop all writers" in differences(run.finish(code=1)["data"])["late"]


def test_broken_downloads_are_repeated_and_parts_are_kept(old, proxy, run, store):
    put_parts(old, "data", "parts", {1: bytes(5 * MIB), 2: b"end"})
    old.put_object(Bucket="data", Key="large", Body=bytes(MIB))
    seen = set()

    def break_once(request, reply):
        if reply.body == b"end":
            reply.status = 403
        elif is_download(request, reply) and request.path not in seen:
            seen.add(request.path)
            reply.cut = len(reply.body) // 2

    proxy.tamper = break_once
    assert list(differences(run.run(code=1)["data"])) == ["parts"]
    proxy.behave()
    assert run.finish()["data"]["copied_bytes"] == 3
    assert_equal(old, store.user().s3, "data")


def test_a_lost_response_of_the_gateway_starts_a_new_session(old, run, store):
    with Proxy(f"127.0.0.1:{store.port}") as gateway:
        def lose(request, reply):
            if "cairn-replica=sync" in request.path:
                reply.cut = 0
                gateway.behave()

        gateway.tamper = lose
        run.arguments[run.arguments.index(store.url)] = gateway.url
        run.finish()
        assert gateway.tamper is not lose
    assert_equal(old, store.user().s3, "data")


def test_another_store_needs_neither_metadata_in_listings_nor_md5s(old, proxy, run, store):
    def disguise(request, reply):
        assert "minio" not in request.path and "metadata" not in request.path
        del reply.headers["Server"]
        reply.body = re.sub(b"(<ETag>&#34;|<ID>)....", rb"\1ffff", reply.body)
        if "ETag" in reply.headers:
            reply.headers.replace_header("ETag", '"ffff' + reply.headers["ETag"][5:])

    proxy.tamper = disguise
    assert "--ignore-etags" in run.text(code=1)
    run.run("--ignore-etags")
    old.put_object_tagging(Bucket="data", Key="a", Tagging={"TagSet": [{"Key": "k", "Value": "v"}]})
    old.put_object_legal_hold(Bucket="data", Key="b", LegalHold={"Status": "ON"})
    report = run.run("--ignore-etags", "--finish")["data"]
    assert (report["updated"], report["reread"]) == (2, 3)
    assert_equal(old, store.user().s3, "data")


def test_a_key_that_cannot_see_locks_proves_nothing(minio, old, store):
    (minio.directory / "policy").write_text("""{"Version": "2012-10-17", "Statement": [{"Effect": "Allow",
        "Action": ["s3:List*", "s3:GetBucket*", "s3:Get*Configuration", "s3:GetObject"],
        "Resource": "arn:aws:s3:::*"}]}""")
    minio.mc(*"admin user svcacct add old root --access-key weak --secret-key weak-secret --policy policy".split())
    run = Import(store, minio.url, secret='key_id = "weak"\nkey = "weak-secret"')
    assert "admin:ExportIAM" in run.text("--users", code=4)
    output = run.text("--finish", code=1)
    assert all(f"may not read the {what}" in output for what in ("tagging", "retention", "legal-hold"))
    assert "count of objects cannot be read" in output


def test_a_full_target_stops_the_import(old, run, store):
    run.run()
    store.cairn("container", "set", "data", "-a", "main", "--quota", "1KiB")
    old.put_object(Bucket="data", Key="large", Body=bytes(20 * MIB))
    assert "make room" in run.text(code=1)
    store.cairn("container", "set", "data", "-a", "main", "--quota", "1GiB")
    assert run.finish()["data"]["copied"] == 1


def test_wrong_input_changes_nothing(minio, old, proxy, run, store):
    user = store.user()
    for s3 in old, user.s3:
        s3.create_bucket(Bucket="used")
    user.s3.put_object(Bucket="used", Key="mine")
    assert "already has objects" in run.text("--bucket", "used", code=6)
    assert "bucket missing" in run.text("--bucket", "missing", code=5)
    assert "lowercase" in run.text("--bucket", "data=Data", code=2)
    assert "two buckets" in run.text("--bucket", "data", "--bucket", "used=data", code=2)

    def redirect(request, reply):
        reply.status, reply.body, reply.headers["Location"] = 307, b"", minio.url

    proxy.tamper = redirect
    assert "redirects are not followed" in run.text(code=2)
    proxy.behave()
    assert "no path" in Import(store, minio.url + "/data").text("--plan", code=2)
    for url in minio.url, "http://" + store.ready["address"], store.url + "/data":
        swapped = Import(store, minio.url)
        swapped.arguments[swapped.arguments.index(store.url)] = url
        assert "--gateway" in swapped.text("--plan", code=2)
    assert [one["Name"] for one in user.s3.list_buckets()["Buckets"]] == ["used"] and user.keys("used") == ["mine"]

    run.run("--bucket", "data")
    assert "from another URL or bucket" in run.text("--bucket", "used=data", code=6)
    elsewhere = Import(store, proxy.url)
    elsewhere.arguments[-1] = "other"
    assert "-a main" in elsewhere.text("--users", code=6) and b"other" not in store.cairn("user", "list")
    run.file.write_text('key_id = "root"\nkey = "wrong"')
    assert "check the key file" in run.text(code=4)
    assert user.keys("data") == ["a", "b", "c"]


def test_a_deleted_bucket_is_reported_and_kept(minio, old, run, store):
    old.create_bucket(Bucket="late")
    old.put_object(Bucket="late", Key="a")
    run.run()
    minio.mc("rb", "--force", "old/late")
    assert "no longer has" in differences(run.finish(code=1)["late"])[None]
    assert run.finish("--accept-differences")["late"]["state"] == "accepted"
    assert store.user().keys("late") == ["a"] and list(run.finish()) == ["data"]


def test_only_an_early_promotion_can_be_discarded(old, run, store):
    new = store.user().s3
    run.run()
    store.cairn("replication", "promote", "data", "-a", "main")
    for key in "a", "mine":
        new.put_object(Bucket="data", Key=key)
    assert "--discard" in run.text(code=6)
    assert run.finish("--discard")["data"]["removed"] == 2
    assert_equal(old, new, "data")
    assert run.finish("--discard")["data"]["state"] == "finished"
    assert "already has objects" in run.text("--discard", "--bucket", "other=data", code=6)
