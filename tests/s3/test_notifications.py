"""Events of buckets, delivered to webhooks that the tests run on 127.0.0.1."""

import threading

import pytest

from support.advice import follow
from support.data import md5
from support.store import Store, raises_s3_error
from support.waiting import eventually
from support.webhooks import ALL, HANG_UP, INBOXES, SECRET, notify, webhook


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    trusted, strange = tmp_path_factory.mktemp("trusted"), tmp_path_factory.mktemp("strange")
    with (webhook("plain") as plain, webhook("secured", trusted) as secured, webhook("untrusted", strange) as untrusted,
          webhook("others", account="other") as others, webhook("second", inbox_prefix="second:") as second):
        # Short days make the gateway look for jobs more often.
        store = Store("--lifecycle-day", "1s", settings=plain + secured + untrusted + others + second)
        store.environment["SSL_CERT_FILE"] = str(trusted / "authority.pem")
        with store:
            yield store
    assert not store.faults()
    assert SECRET not in store.final_log and "not-for-the-log" not in store.final_log


@pytest.mark.parametrize("name", ["plain", "secured"])
def test_a_message_describes_the_change(s3, bucket, name):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    inbox = notify(s3, bucket, name)
    assert inbox.tests == 1
    version = s3.put_object(Bucket=bucket, Key="a b/+é", Body=b"abc")["VersionId"]
    s3.delete_object(Bucket=bucket, Key="k")
    inbox.wait_for("ObjectCreated:Put a+b/%2B%C3%A9", "ObjectRemoved:DeleteMarkerCreated k")
    first, second = inbox.records
    assert first["s3"]["object"].items() >= {"size": 3, "eTag": md5(b"abc"), "versionId": version}.items()
    assert first["s3"]["object"]["sequencer"] < second["s3"]["object"]["sequencer"]
    assert first["s3"]["configurationId"] == "rule"
    assert first["userIdentity"] == {"principalId": "main:admin"}
    assert first["requestParameters"] == {"sourceIPAddress": "127.0.0.1"}


def test_touches_send_their_events(store, s3, bucket):
    def touch_bucket(status):
        def check():
            assert (status, 1, 3) in inbox.states
        inbox.status = status
        store.cairn("container", "touch", bucket, "--account", "main")
        eventually(check, 120)

    s3.put_object(Bucket=bucket, Key="a", Body=b"abc")
    inbox = notify(s3, bucket)
    store.cairn("object", "touch", bucket, "a", "--account", "main")
    inbox.wait_for("ObjectCreated:Put a")
    assert inbox.records[0]["s3"]["object"].items() >= {"size": 3, "eTag": md5(b"abc")}.items()
    touch_bucket(500)
    inbox.status = 200
    store.cairn("object", "touch", bucket, "a", "--account", "main")
    inbox.wait_for(*["ObjectCreated:Put a"] * 2)
    touch_bucket(503)
    inbox.fails_with(504)
    touch_bucket(200)
    assert [status for status, *_ in inbox.states].count(500) == 1


def test_every_kind_of_write_and_delete_sends_an_event(main, s3, bucket):
    inbox = notify(s3, bucket)
    main.swift.put_object(bucket, "swift", b"x")
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/swift")
    upload = {"Bucket": bucket, "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    with raises_s3_error(412):
        s3.put_object(Bucket=bucket, Key="copy", IfNoneMatch="*")
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "copy"}]})
    rule = {"Status": "Enabled", "Prefix": "parts", "Expiration": {"Date": "2020-01-01"}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    inbox.wait_for("ObjectCreated:Put swift", "ObjectCreated:Copy copy", "ObjectCreated:CompleteMultipartUpload parts",
                   "ObjectRemoved:Delete copy", "LifecycleExpiration:Delete parts")


def test_only_the_events_that_a_rule_names_are_sent(s3, bucket):
    inbox = notify(s3, bucket, Events=ALL[:1], Filter={"Key": {"FilterRules": [{"Name": "suffix", "Value": ".jpg"}]}})
    for key in "a.jpg", "b.txt", "c.jpg":
        s3.put_object(Bucket=bucket, Key=key)
        s3.delete_object(Bucket=bucket, Key=key)
    inbox.wait_for("ObjectCreated:Put a.jpg", "ObjectCreated:Put c.jpg")
    s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={})
    assert "QueueConfigurations" not in s3.get_bucket_notification_configuration(Bucket=bucket)


def test_events_wait_in_order_for_a_failing_webhook_and_hold_up_no_other_bucket(main, s3, bucket):
    second = main.bucket()
    failing, working = notify(s3, bucket), notify(s3, second)
    failing.status = 500
    for key in "cba":
        s3.put_object(Bucket=bucket, Key=key)
    failing.fails_with(500)
    assert main.store.json("cluster", "status")["jobs"]["notifications"]["undelivered"] >= 3
    assert b" notifications undelivered" in main.store.cairn("cluster", "status")

    def is_reported():
        assert "events_failing" in str(main.store.json("cluster", "health", "--wait", "60s")["warnings"])

    eventually(is_reported)
    s3.put_object(Bucket=second, Key="k")
    working.wait_for("ObjectCreated:Put k")
    failing.fails_with(HANG_UP)
    follow(main.store, "events_failing", by_hand=lambda: setattr(failing, "status", 200), says="repair the webhook")
    failing.wait_for(*(f"ObjectCreated:Put {key}" for key in "cba"))


def test_a_failing_webhook_holds_up_no_other_webhook_of_its_bucket(s3, bucket):
    rules = [{"QueueArn": f"arn:cairn:sqs:::{name}", "Events": ALL,
              "Filter": {"Key": {"FilterRules": [{"Name": "prefix", "Value": name}]}}} for name in ("plain", "second")]
    s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={"QueueConfigurations": rules})
    failing, working = INBOXES[bucket], INBOXES[f"second:{bucket}"]
    failing.status = 500
    for key in "plain1", "second1", "plain2", "second2":
        s3.put_object(Bucket=bucket, Key=key)
    working.wait_for("ObjectCreated:Put second1", "ObjectCreated:Put second2")
    s3.put_object(Bucket=bucket, Key="second3")
    working.wait_for(*(f"ObjectCreated:Put second{number}" for number in (1, 2, 3)))
    failing.status = 200
    failing.wait_for("ObjectCreated:Put plain1", "ObjectCreated:Put plain2")
    assert working.statuses == [200] * 4, "an event was repeated"


def test_queued_events_outlast_their_rules(s3, bucket):
    inbox = notify(s3, bucket)
    inbox.status = 500
    s3.put_object(Bucket=bucket, Key="a")
    s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={})
    s3.put_object(Bucket=bucket, Key="without rules")
    notify(s3, bucket, skip=True, Events=ALL[1:2])
    s3.delete_object(Bucket=bucket, Key="a")
    s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={})
    inbox.status = 200
    inbox.wait_for("ObjectCreated:Put a", "ObjectRemoved:Delete a")


def test_deleting_a_bucket_waits_only_for_a_webhook_that_works(main, s3):
    working, failing = main.bucket(), main.bucket()
    inbox, dead = notify(s3, working), notify(s3, failing)
    dead.status = 500
    keys = [str(number) for number in range(5)]
    for bucket in working, failing:
        for key in keys:
            s3.put_object(Bucket=bucket, Key=key)
        s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in keys]})
        s3.delete_bucket(Bucket=bucket)
    assert len(inbox.records) == 2 * len(keys)


def test_a_hanging_webhook_leaves_workers_to_other_accounts(main, s3, other):
    buckets, its_bucket, released = [main.bucket() for _ in range(20)], other.bucket(), threading.Event()
    hanging, working = [notify(s3, bucket, skip=True) for bucket in buckets], notify(other.s3, its_bucket, "others")
    for bucket, inbox in zip(buckets, hanging, strict=False):
        inbox.hangs_until = released
        s3.put_object(Bucket=bucket, Key="k")
    other.s3.put_object(Bucket=its_bucket, Key="k")
    working.wait_for("ObjectCreated:Put k")
    tried = sum(bool(inbox.statuses) for inbox in hanging)
    released.set()
    assert tried < len(buckets), "the event waited for the older ones of another account"
    for inbox in hanging:
        inbox.wait_for("ObjectCreated:Put k")


def test_a_webhook_must_be_allowed_to_the_account(s3, bucket, other):
    for client, its_bucket, name in (s3, bucket, "unknown"), (other.s3, other.bucket(), "plain"):
        for skip in False, True:
            with raises_s3_error(400, "InvalidArgument"):
                notify(client, its_bucket, name, skip)
        assert not INBOXES[its_bucket].statuses


def test_a_webhook_must_accept_the_test_event(s3, bucket):
    INBOXES[bucket].status = 307
    for name, why in ("untrusted", "cannot be reached"), ("plain", "responded with 307"):
        with raises_s3_error(400, "InvalidArgument") as response:
            notify(s3, bucket, name)
        assert why in response["Error"]["Message"]
    assert "QueueConfigurations" not in s3.get_bucket_notification_configuration(Bucket=bucket)
    assert notify(s3, bucket, skip=True).statuses == [307]
