"""Lifecycle rules, applied by real passes in days of two seconds.

A pass visits the keys in order. So an object has survived a pass once a newer object with a later key is gone.
"""

from datetime import UTC, datetime, timedelta
from email.utils import format_datetime

import pytest

from support.store import raises_s3_error
from support.waiting import eventually, wait_until

EXPIRE = {"Expiration": {"Days": 1}}
NONCURRENT = {"NoncurrentVersionExpiration": {"NoncurrentDays": 1}}
MARKERS = {"Expiration": {"ExpiredObjectDeleteMarker": True}}
PAST = {"Expiration": {"Date": datetime(2020, 1, 1, tzinfo=UTC)}}


@pytest.fixture(scope="module")
def store(start):
    # No command orders a pass. The server polls for jobs ten times a day, so a shorter day keeps it busy.
    return start("--lifecycle-day", "2s")


class Bucket:
    def __init__(self, s3, name):
        self.s3, self.name = s3, name

    def rules(self, *rules):
        rules = [{"ID": f"r{n}", "Status": "Enabled", "Filter": {}} | rule for n, rule in enumerate(rules)]
        self.s3.put_bucket_lifecycle_configuration(Bucket=self.name, LifecycleConfiguration={"Rules": rules})
        assert self.s3.get_bucket_lifecycle_configuration(Bucket=self.name)["Rules"] == rules

    def versioning(self, status="Enabled"):
        self.s3.put_bucket_versioning(Bucket=self.name, VersioningConfiguration={"Status": status})

    def put(self, key, **more):
        return key, self.s3.put_object(Bucket=self.name, Key=key, **more).get("VersionId", "null")

    def delete(self, *keys):
        self.s3.delete_objects(Bucket=self.name, Delete={"Objects": [{"Key": key} for key in keys], "Quiet": True})

    def wait_for(self, versions, markers=()):
        """Waits until only these versions and markers are left. The loss of one of the versions is no timeout."""
        def listed():
            page = self.s3.list_object_versions(Bucket=self.name, MaxKeys=20)
            found = [(one["Key"], one["VersionId"]) for one in page.get("Versions", [])]
            assert page["IsTruncated"] or set(versions) <= set(found)
            return found, [one["Key"] for one in page.get("DeleteMarkers", [])]

        expected = versions, list(markers)
        wait_until(f"only {expected} are left", lambda: listed() == expected, pause=0.2)


@pytest.fixture
def ruled(s3, bucket):
    yield Bucket(s3, bucket)
    s3.delete_bucket_lifecycle(Bucket=bucket)


def test_only_objects_that_an_enabled_rule_matches_expire(ruled):
    kept = [ruled.put("a", Body="xx", Tagging="k=v"), ruled.put("logs/small", Body="x", Tagging="k=v"),
            ruled.put("logs/untagged", Body="xx")]
    ruled.put("logs/z", Body="xx", Tagging="k=v&more=1")
    narrow = {"And": {"Prefix": "logs/", "Tags": [{"Key": "k", "Value": "v"}], "ObjectSizeGreaterThan": 1}}
    ruled.rules(EXPIRE | {"Filter": narrow}, PAST | {"Status": "Disabled"}, {"Expiration": {"Days": 10_000}})
    ruled.wait_for(kept)
    ruled.put("logs/zz", Body="for a later pass", Tagging="k=v")
    ruled.wait_for(kept)


@pytest.mark.parametrize("status", ["Enabled", "Suspended"])
def test_an_expired_version_stays_below_a_marker(ruled, status):
    ruled.versioning()
    version = ruled.put("k")
    ruled.versioning(status)
    ruled.rules(PAST)
    ruled.wait_for([version], ["k"])
    ruled.rules(NONCURRENT | MARKERS)
    ruled.wait_for([])


def test_the_newest_noncurrent_versions_stay(ruled):
    ruled.put("k")
    ruled.versioning()
    versions = [ruled.put("k") for _ in range(4)]
    ruled.put("z")
    witnesses = [ruled.put("z") for _ in range(3)]
    ruled.rules({"NoncurrentVersionExpiration": {"NoncurrentDays": 1, "NewerNoncurrentVersions": 2}})
    ruled.wait_for(versions[:0:-1] + witnesses[::-1])


def test_a_restored_version_is_the_newest_noncurrent_one(store, ruled):
    ruled.versioning()
    restored = ruled.put("k")
    ruled.put("k")
    store.cairn("object", "make-current", ruled.name, "k", "-a", "main", "--version", restored[1])
    current = ruled.put("k")
    ruled.rules({"NoncurrentVersionExpiration": {"NoncurrentDays": 1, "NewerNoncurrentVersions": 1}})
    ruled.wait_for([current, restored])


def test_the_version_that_a_restored_one_displaced_expires(store, ruled):
    ruled.versioning()
    restored = ruled.put("k")
    ruled.put("k")
    store.cairn("object", "make-current", ruled.name, "k", "-a", "main", "--version", restored[1])
    ruled.rules(NONCURRENT)
    ruled.wait_for([restored])


def test_a_marker_at_the_end_of_a_page_still_covers_its_version(ruled):
    ruled.versioning()
    version = ruled.put("k")
    ruled.delete(*map(str, range(999)), "k")
    ruled.delete("z")
    ruled.rules(MARKERS)
    ruled.wait_for([version], ["k"])


def test_locked_versions_stay_until_they_are_released(s3, bucket, ruled):
    ruled.versioning()
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    modes, until = ["COMPLIANCE", "GOVERNANCE"], datetime.now(UTC) + timedelta(days=1)
    retained = [ruled.put(mode, ObjectLockMode=mode, ObjectLockRetainUntilDate=until) for mode in modes]
    held = ruled.put("held", ObjectLockLegalHoldStatus="ON")
    ruled.put("z")
    ruled.rules(PAST | NONCURRENT)
    ruled.wait_for([*retained, held], [*modes, "held"])
    s3.put_object_legal_hold(Bucket=bucket, Key="held", VersionId=held[1], LegalHold={"Status": "OFF"})
    ruled.wait_for(retained, modes)


def test_old_uploads_are_aborted(s3, bucket, ruled):
    for key in "a", "tmp/a", "tmp/a":
        upload = s3.create_multipart_upload(Bucket=bucket, Key=key)["UploadId"]
    s3.upload_part(Bucket=bucket, Key=key, UploadId=upload, PartNumber=1, Body="x")
    ruled.rules({"Filter": {"Prefix": "tmp/"}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}},
                {"AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 10_000}}, EXPIRE)

    def check():
        assert [one["Key"] for one in s3.list_multipart_uploads(Bucket=bucket)["Uploads"]] == ["a"]
    eventually(check, 90)


def test_a_pass_reads_only_below_the_prefixes_of_its_rules(store, s3, bucket, ruled):
    for key in "a", "logs/1", "logs/old/2", "m", "tmp/3", "z":
        ruled.put(key)
        s3.create_multipart_upload(Bucket=bucket, Key=key)
    expire = {"Expiration": {"Days": 10_000}}
    abort = {"AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 10_000}}

    def wait_for_pass(seen, actions, *prefixes):
        ruled.rules(*(actions | {"Filter": {"Prefix": prefix}} for prefix in prefixes))

        def check():
            assert store.json("container", "show", bucket, "--account", "main")["jobs"]["lifecycle"]["seen"] == seen
        eventually(check, 90)

    wait_for_pass(3, expire, "tmp/", "logs/old/", "empty/", "logs/")
    wait_for_pass(2, abort, "tmp/", "empty/", "logs/old/")
    wait_for_pass(6, abort, "")
    wait_for_pass(4, expire | abort, "z", "a")


def test_responses_report_expiry_dates_in_real_days(s3, bucket, ruled):
    def end(start):
        return start.astimezone(UTC).replace(hour=0, minute=0, second=0) + timedelta(days=1001)

    ruled.rules({"Expiration": {"Days": 1000}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1000}})
    put, head = s3.put_object(Bucket=bucket, Key="k"), s3.head_object(Bucket=bucket, Key="k")
    date = format_datetime(end(head["LastModified"]), usegmt=True)
    assert put["Expiration"] == head["Expiration"] == f'expiry-date="{date}", rule-id="r0"'
    upload = s3.create_multipart_upload(Bucket=bucket, Key="k")
    [listed] = s3.list_multipart_uploads(Bucket=bucket)["Uploads"]
    assert (upload["AbortDate"], upload["AbortRuleId"]) == (end(listed["Initiated"]), "r0")


def test_the_minimum_transition_size_is_reported_even_without_transitions(s3, bucket, ruled):
    def put(size):
        rules = {"Rules": [{"Status": "Disabled", "Filter": {}} | EXPIRE]}
        return s3.put_bucket_lifecycle_configuration(
            Bucket=bucket, LifecycleConfiguration=rules, TransitionDefaultMinimumObjectSize=size)

    for size in "varies_by_storage_class", "all_storage_classes_128K":
        for response in put(size), s3.get_bucket_lifecycle_configuration(Bucket=bucket):
            assert response["TransitionDefaultMinimumObjectSize"] == size
    with raises_s3_error(400, "InvalidArgument"):
        put("64K")


def test_nothing_expires_in_a_container_with_a_swift_archive(store, main, ruled):
    ruled.rules(PAST)
    main.swift.post_container(ruled.name, {"x-history-location": main.bucket()})
    with raises_s3_error(409, "InvalidBucketState"):
        ruled.rules(EXPIRE)
    kept = ruled.put("k")

    def has_failed():
        assert store.json("container", "show", ruled.name, "--account", "main")["jobs"]["lifecycle"]["failed"]

    eventually(has_failed, 90)
    ruled.wait_for([kept])


def test_a_dynamic_large_object_matches_no_size(main, ruled):
    main.swift.put_object(ruled.name, "large", b"", headers={"x-object-manifest": "segments/large"})
    ruled.put("small")
    ruled.rules(PAST | {"Filter": {"ObjectSizeLessThan": 10}})
    ruled.wait_for([("large", "null")])
