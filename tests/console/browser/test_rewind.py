"""An operator rewinds a bucket, and undoes that."""

import datetime
import re

import boto3
import pytest

pytestmark = [pytest.mark.long, pytest.mark.needs("chromium", "fonts")]


def test_a_bucket_is_rewound_after_a_plan(tab, server):
    bucket = server.container("--versioning", "unlimited")
    server.put(bucket, "doc", b"good")
    micros = server.cli("bucket", "show", bucket)["modified"]
    for name in "doc", "docs", "other":
        server.put(bucket, name, b"bad")
    tab.open(f"settings?container={bucket}")
    then = datetime.datetime(1970, 1, 1) + datetime.timedelta(microseconds=micros)
    tab.page.get_by_label("Time in UTC").fill(str(then))
    tab.page.get_by_label("Prefix").fill("doc")
    tab.press("Plan a rewind")
    tab.says("Nothing has changed yet")
    tab.check("rewind")
    assert server.get(bucket, "doc") == b"bad"

    tab.press("Rewind")
    tab.says("undoes this one")
    assert (server.names(bucket), server.get(bucket, "doc")) == (["doc", "other"], b"good")
    tab.press("Undo…", "Rewind")
    tab.says("undoes this one")
    assert (server.names(bucket), server.get(bucket, "doc")) == (["doc", "docs", "other"], b"bad")


def test_a_rewind_stops_at_permanently_deleted_versions(tab, server):
    bucket = server.container("--versioning", "unlimited")
    server.put(bucket, "doc", b"good")
    micros = server.cli("bucket", "show", bucket)["modified"]
    server.put(bucket, "doc", b"bad")
    server.cli("bucket", "purge", bucket, "--keep", "1")
    tab.open(f"settings?container={bucket}")
    then = datetime.datetime(1970, 1, 1) + datetime.timedelta(microseconds=micros)
    tab.page.get_by_label("Time in UTC").fill(str(then))
    tab.press("Plan a rewind")
    tab.says("Cannot rewind completely")
    tab.forgive("409")
    tab.press("Plan without those versions…", "Rewind")
    tab.says("without the permanently deleted versions")
    assert server.names(bucket) == []


def client_with_new_key(server, user):
    server.cli("user", "create", user, "--role", "admin")
    key = server.cli("key", "create", user)
    s3 = boto3.client("s3", "us-east-1", endpoint_url=server.daemon.ready()["s3"],
                      aws_access_key_id=key["access_key"], aws_secret_access_key=key["secret_key"])
    return key["access_key"], s3


def last_change(server, bucket):
    micros = server.cli("bucket", "show", bucket)["modified"]
    return str(datetime.datetime(1970, 1, 1) + datetime.timedelta(microseconds=micros))


def test_a_versions_writer_leads_to_a_rewind_of_its_key(tab, server):
    bucket = server.container("--versioning", "unlimited")
    key, s3 = client_with_new_key(server, "default:<b>etl")
    server.put(bucket, "doc", b"good")
    then = last_change(server, bucket)
    version = s3.put_object(Bucket=bucket, Key="doc", Body=b"bad")["VersionId"]
    s3.put_object_tagging(Bucket=bucket, Key="doc", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    s3.put_object(Bucket=bucket, Key="<i>shared", Body=b"bad")
    server.put(bucket, "<i>shared", b"later")

    tab.open(f"object?container={bucket}&name=doc")
    for words in f"ID {version}", f"Writer: default:<b>etl (key {key})", "Changed in place":
        tab.says(words)
    assert tab.page.get_by_role("link", name=re.compile(r"\d\d:\d\d:\d\d UTC")).count() == 2
    tab.check("writers")
    tab.press("Undo this key's changes…")
    tab.page.get_by_label("Time in UTC").fill(then)
    tab.check("rewind-key-form")
    tab.press("Plan a rewind")
    tab.says("Kept, because somebody else wrote later")
    tab.says("<i>shared")
    tab.check("rewind-key")
    assert server.get(bucket, "doc") == b"bad"

    tab.press("Rewind")
    tab.says("The key's versions stay")
    assert not tab.control("Undo…").count()
    assert (server.get(bucket, "doc"), server.get(bucket, "<i>shared")) == (b"good", b"later")


def test_a_rewind_names_a_wrong_key_and_keeps_the_key_after_a_refusal(tab, server):
    def plan(key):
        tab.open(f"settings?container={bucket}")
        tab.press("Undo what one key did…")
        tab.page.get_by_label("Access key ID").fill(key)
        tab.page.get_by_label("Time in UTC").fill(then)
        tab.press("Plan a rewind")

    bucket = server.container("--versioning", "unlimited")
    key, s3 = client_with_new_key(server, "default:runaway")
    then = last_change(server, bucket)
    server.put(bucket, "doc")
    plan("<b>TYPO")
    tab.says("<b>TYPO")
    tab.says("Nothing to rewind")
    tab.says("The key changed no object here")

    s3.delete_object(Bucket=bucket, Key="junk", VersionId=s3.put_object(Bucket=bucket, Key="junk")["VersionId"])
    s3.put_object(Bucket=bucket, Key="junk")
    plan(key)
    tab.says("The gap in the bucket's history ends")
    tab.forgive("409")
    tab.press("Plan without those versions…", "Rewind")
    tab.says("The key's versions stay")
    assert server.names(bucket) == ["doc"]
