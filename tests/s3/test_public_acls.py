"""An upload alone never publishes: a new bucket blocks public ACLs until its owner lifts the block."""

import pathlib

import pytest

from support.console import ConsoleSession
from support.store import raises_s3_error
from support.waiting import eventually_true

FLAGS = {"BlockPublicAcls": True, "IgnorePublicAcls": True, "BlockPublicPolicy": False, "RestrictPublicBuckets": False}
EVERYBODY = 'uri="http://acs.amazonaws.com/groups/global/AllUsers"'


@pytest.fixture(scope="module")
def store(start):
    return start("--allow-public-acls=false")


def upload(user, bucket):
    """The status of an upload with `public-read`, and that of a stranger's download."""
    sent = user.send("PUT", f"/{bucket}/k", headers={"x-amz-acl": "public-read"})
    return sent.status, user.store.anonymous.send("GET", f"/{bucket}/k").status


def apply(store, text):
    file = pathlib.Path(store.directory, "declared.toml")
    file.write_text(text)
    return store.cairn("apply", str(file))


def test_every_new_bucket_blocks_public_acls(store, main):
    main.s3.create_bucket(Bucket="by-s3")
    main.swift.put_container("by-swift")
    store.cairn("bucket", "create", "by-command", "-a", "main")
    store.cairn("bucket", "create", "by-lock", "--lock", "-a", "main")
    store.cairn("bucket", "snapshot", "by-s3", "by-snapshot", "-a", "main")
    store.cairn("bucket", "set", "by-snapshot", "--thaw", "-a", "main")
    apply(store, "[account.main.bucket.by-apply]")
    for name in ("by-s3", "by-swift", "by-command", "by-lock", "by-snapshot", "by-apply"):
        assert upload(main, name) == (403, 403), name
        assert main.s3.get_public_access_block(Bucket=name)["PublicAccessBlockConfiguration"] == FLAGS, name


def test_the_command_line_shows_whether_a_bucket_is_public(store, bucket):
    place = (bucket, "-a", "main")
    assert b"public      no\npublic ACLs block\n" in store.cairn("bucket", "show", *place)
    assert store.json("bucket", "set", *place, "--public")["public"] == {"through": ["S3"], "acls": "ignore"}
    store.cairn("bucket", "unset", *place, "--public")
    assert store.json("bucket", "set", *place, "--public-acls", "allow")["public"] == {"through": [], "acls": "allow"}


def test_every_way_to_set_a_public_acl_is_rejected(main, s3, bucket):
    place = {"Bucket": bucket, "Key": "k"}
    s3.put_object(**place, ACL="private")
    for call in (lambda: s3.put_object(**place, ACL="authenticated-read"),
                 lambda: s3.put_object(**place, GrantRead=EVERYBODY),
                 lambda: s3.copy_object(Bucket=bucket, Key="copy", CopySource=place, ACL="public-read"),
                 lambda: s3.create_multipart_upload(**place, ACL="public-read"),
                 lambda: s3.put_object_acl(**place, ACL="public-read"),
                 lambda: s3.put_bucket_acl(Bucket=bucket, ACL="public-read")):
        with raises_s3_error(403, "AccessDenied"):
            call()
    with raises_s3_error(400, "InvalidBucketAclWithBlockPublicAccessError"):
        main.bucket(ACL="public-read")


def test_the_owner_lifts_the_block_through_s3(main, s3, bucket):
    s3.delete_public_access_block(Bucket=bucket)
    with raises_s3_error(404, "NoSuchPublicAccessBlockConfiguration"):
        s3.get_public_access_block(Bucket=bucket)
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    # Some clients send this before their uploads.
    s3.create_bucket(Bucket=bucket, ACL="public-read")
    assert upload(main, bucket) == (200, 200)


def test_the_command_line_and_a_declaration_lift_the_block(store, main, bucket):
    store.cairn("bucket", "set", bucket, "--public-acls", "allow", "-a", "main")
    declared = "[account.main.bucket.lifted]\nblock_public_access = false"
    apply(store, declared)
    assert b"no changes" in apply(store, declared)
    assert upload(main, "lifted") == upload(main, bucket) == (200, 200)
    store.cairn("bucket", "set", bucket, "--public-acls", "block", "-a", "main")
    eventually_true(lambda: upload(main, bucket) == (403, 403))


def test_the_console_lifts_the_block_after_a_question(store, main, writer, bucket):
    browser, of_writer = (ConsoleSession(store, user.name, bucket, user.password) for user in (main, writer))
    browser.params["account"] = of_writer.params["account"] = "main"
    assert "Allow public ACLs?" in browser.post("settings", {"do": "allow-acls"}).text
    assert of_writer.post("settings?sure=yes", {"do": "allow-acls"}).status_code == 403
    assert upload(main, bucket) == (403, 403)
    browser.post("settings?sure=yes", {"do": "allow-acls"})
    assert upload(main, bucket) == (200, 200)


def test_a_public_bucket_accepts_the_acl_and_only_its_policy_publishes(store, main, bucket):
    store.cairn("bucket", "set", bucket, "--public", "-a", "main")
    assert upload(main, bucket) == (200, 200)
    store.cairn("bucket", "unset", bucket, "--public", "-a", "main")
    main.s3.delete_public_access_block(Bucket=bucket)
    assert store.anonymous.send("GET", f"/{bucket}/k").status == 403


def test_the_owner_publishes_through_swift(store, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="k")
    main.swift.post_container(bucket, {"X-Container-Read": ".r:*"})
    assert store.fetch("GET", f"{main.swift.url}/{bucket}/k").status == 200
    assert upload(main, bucket) == (403, 403)
