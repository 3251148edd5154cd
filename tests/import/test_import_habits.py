"""`cairn import` from stand-ins with the habits of AWS, Google, R2, Ceph and SeaweedFS."""

import gzip
import itertools
import json
import os
import time

import pytest
from importing import Import
from stand_in import VERSIONING, StandIn, Version, error, play_minio

from support.data import unique
from support.store import Store, raises_s3_error

pytestmark = pytest.mark.long

LOCK = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>{}</ObjectLockConfiguration>"


@pytest.fixture(scope="module")
def store():
    with Store() as server:
        server.user()
        yield server
    assert not server.faults()


@pytest.fixture
def source():
    with StandIn() as server:
        yield server


@pytest.fixture
def run(store, source):
    return Import(store, source.url)


@pytest.fixture
def bucket(source):
    name = unique("bucket")
    source.buckets[name] = [Version("a")]
    return name


def reasons(report):
    return "\n".join(one["reason"] for one in report["differences"])


def test_a_marker_that_is_not_encoded_skips_nothing(source, bucket, run, store):
    names = [f"10%3A00/a+{number}" for number in range(7)]
    source.buckets[bucket] = [Version(name, id="v") for name in names]
    source.documents["versioning"], source.page_size, source.key_marker = VERSIONING, 2, lambda key: key
    assert run.finish()[bucket]["state"] == "equal"
    assert store.user().keys(bucket) == names


def test_pages_may_come_in_any_order(source, bucket, run, store):
    names = ["v1/a", "v1/b", "v1/c", "v1-old/a", "v1.1/a", "a", "v1.pdf"]
    source.buckets[bucket], source.page_size = [Version(name, name.encode()) for name in names], 2
    assert run.run("--plan")[bucket]["versions"] == run.run()[bucket]["versions"] == len(names)
    del source.buckets[bucket][1], names[1]
    assert run.finish()[bucket]["removed"] == 1
    assert store.user().keys(bucket) == sorted(names)
    assert run.finish()[bucket]["differences"] == []


@pytest.mark.parametrize("days", [[1, 2, 3, 4, 5], [4, 2, 5, 3, 1]], ids=["oldest first", "markers first"])
def test_the_history_has_the_order_of_its_times(source, bucket, run, store, days):
    source.documents["versioning"], source.page_size = VERSIONING, 2
    source.buckets[bucket] = [Version("a", b"%d" % day if day % 2 else None, f"v{day}", day == 5, day) for day in days]
    run.finish()
    for day in 5, 3:
        assert store.user().read(bucket, "a") == b"%d" % day
        store.user().s3.delete_object(Bucket=bucket, Key="a", VersionId=f"v{day}")
        assert store.user().keys(bucket) == []
        store.user().s3.delete_object(Bucket=bucket, Key="a", VersionId=f"v{day - 1}")


def test_a_second_listing_supplies_an_omitted_object(source, bucket, run, store):
    source.buckets[bucket].append(Version("omitted"))
    source.is_listed = lambda request, version: version.key == "a" or "versions" in request.query
    assert "two listings have 1 and 2" in str(run.finish()[bucket]["notes"])
    assert store.user().keys(bucket) == ["a", "omitted"]


def test_an_incomplete_listing_of_versions_stays_a_difference(source, bucket, run, store):
    source.documents["versioning"] = VERSIONING
    source.buckets[bucket] += [Version("omitted", b"new", "v2", day=2), Version("omitted", b"old", "v1", False)]
    source.is_listed = lambda request, version: (
        version.key.startswith(request.query.get("prefix", "a")) or "list-type" in request.query)
    for _ in range(2):
        [difference] = run.finish(code=1)[bucket]["differences"]
        assert "omits 1 current" in difference["reason"] and "--accept" in difference["reason"]
    run.finish("--accept", difference["id"])
    assert [store.user().read(bucket, "omitted", VersionId=id) for id in ("v1", "v2")] == [b"old", b"new"]


def test_unknown_features_are_differences_that_are_accepted_one_by_one(source, bucket, run, store):
    source.documents |= {
        "versioning": VERSIONING,
        "object-lock": LOCK.format("<Rule><DefaultRetention><DefaultEventHold/></DefaultRetention></Rule>"),
        "logging": "<BucketLoggingStatus><LoggingEnabled><TargetBucket>b</TargetBucket></LoggingEnabled>"
                   "</BucketLoggingStatus>"}
    headers = {"x-amz-object-lock-event-hold": "ON", "x-amz-novel": "1"}
    source.buckets[bucket] = [Version("held", id="v", headers=headers)]
    report = run.finish(code=1)[bucket]
    assert all(word in reasons(report) for word in ("DefaultEventHold", "logging", "event-hold: ON", "x-amz-novel"))
    first, *others = [one["id"] for one in report["differences"]]
    assert run.finish("--accept", ",".join(others), code=1)[bucket]["state"] == "different"
    assert run.finish("--accept", ",".join(others), "--accept", first)[bucket]["state"] == "accepted"
    with raises_s3_error(403):
        store.user().s3.delete_object(Bucket=bucket, Key="held", VersionId="v")


@pytest.mark.parametrize("options", [[], ["--read-data"]], ids=["listed", "read"])
def test_an_object_that_the_source_unpacks_arrives_as_stored(source, bucket, run, store, options):
    packed = Version("app.js", gzip.compress(b"text" * 99), headers={"content-encoding": "gzip"})
    source.buckets[bucket].append(packed)

    def unpack(request):
        if request.key == "app.js" and not request.query and "gzip" not in request.headers.get("accept-encoding", ""):
            return 200, b"text" * 99, {"etag": f"W/{packed.etag}"}
        assert "accept-encoding" not in request.headers["authorization"]

    source.intercept = unpack
    run.finish(*options)
    assert store.user().read(bucket, "app.js") == packed.data


def test_a_copy_run_names_what_it_left_out(source, bucket, run):
    source.intercept = lambda request: error(404, "NoSuchKey") if request.key else None
    assert run.run()[bucket]["left_out"] == ["a"]
    assert "a  left out" in run.text()


def test_expired_credentials_are_read_again(source, bucket, run):
    source.buckets[bucket] = [Version(f"{number:02}") for number in range(40)]
    requests, valid = itertools.count(), [0]

    def write_key(token):
        new = run.file.with_suffix(".new")
        new.touch(0o600)
        new.write_text(f'key_id = "id"\nkey = "secret"\ntoken = "token-{token}"\n')
        os.replace(new, run.file)
        valid[0] = token

    def expire(request):
        if (number := next(requests)) % 70 == 69:
            write_key(number)
        if int(request.headers["x-amz-security-token"].removeprefix("token-")) < valid[0]:
            return error(400, "ExpiredToken")

    write_key(0)
    source.intercept = expire
    assert run.finish()[bucket]["copied"] == 40 and valid[0] > 100


def test_the_import_waits_for_new_credentials(source, bucket, run):
    run.file.write_text('key_id = "id"\nkey = "secret"\ntoken = "old"\n')
    refusals = []

    def expire(request):
        if request.headers["x-amz-security-token"] == "old" and (refusals or request.bucket):
            refusals.append(request.command)
            if len(refusals) == 4:
                run.file.write_text('key_id = "id"\nkey = "secret"\ntoken = "new"\n')
            return error(400, "ExpiredToken")

    source.intercept = expire
    assert "write new ones" in run.text("--finish") and refusals[0] == "HEAD"


@pytest.mark.parametrize("refusal", [error(503, "SlowDown"), error(498, ""), error(429, "", retry_after="8")])
def test_a_throttle_is_waited_out(source, bucket, run, refusal):
    times = []

    def throttle(request):
        if "list-type" in request.query:
            times.append(time.monotonic())
            return refusal if times[-1] < times[0] + 7 else None

    source.intercept = throttle
    output = run.text()
    assert "asks for fewer requests" in output and "1 copied" in output
    assert times[1] - times[0] >= int(refusal[2].get("retry-after", 0))


def test_buckets_that_fail_stop_no_other(source, bucket, run, store):
    far, taken = unique("a-far"), store.user().bucket()
    store.user().s3.put_object(Bucket=taken, Key="mine")
    source.buckets |= {far: [], taken: [], "Old_Name": []}
    source.intercept = lambda request: (
        error(301, "PermanentRedirect", x_amz_bucket_region="moon-1") if request.bucket == far else None)
    lines = [json.loads(line) for line in run.text("--json", "--finish", code=2).splitlines()]
    reports = {line["bucket"]: line for line in lines if "bucket" in line}
    assert "moon-1" in reasons(reports[far]) and "already has objects" in reasons(reports[taken])
    assert reports[bucket]["state"] == "copied" and store.user().keys(bucket) == ["a"]
    ids = [one["id"] for report in reports.values() for one in report["differences"]]
    assert run.finish("--accept", ",".join(ids))[bucket]["state"] == "equal"
    assert store.user().keys(taken) == ["mine"]


def test_a_setting_that_cannot_be_read_stops_no_object(source, bucket, run, store):
    source.intercept = lambda request: error(403, "AccessDenied") if "object-lock" in request.query else None
    assert "object-lock cannot be read" in reasons(run.run(code=1)[bucket])
    assert store.user().keys(bucket) == ["a"]


def test_settings_of_ceph_and_aws_are_translated(source, bucket, run, store):
    tags = "".join(f"<Tag><Key>{key}</Key><Value>&amp;</Value></Tag>" for key in ("aws:cloudformation:stack", "team"))
    source.documents |= {
        "tagging": f"<Tagging><TagSet>{tags}</TagSet></Tagging>",
        "publicAccessBlock": "<BlockPublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy>"
                             "</BlockPublicAccessBlockConfiguration>"}
    assert "aws:" in str(run.finish()[bucket]["notes"])
    new = store.user().s3
    assert new.get_bucket_tagging(Bucket=bucket)["TagSet"] == [{"Key": "team", "Value": "&"}]
    assert new.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"]["BlockPublicPolicy"]


def test_a_plan_shows_the_settings_that_will_be_rejected(source, bucket, run):
    source.documents["lifecycle"] = (
        "<LifecycleConfiguration><Rule><ID>r</ID><Filter/><Status>Enabled</Status><Transition><Days>30</Days>"
        "<StorageClass>GLACIER</StorageClass></Transition></Rule></LifecycleConfiguration>")
    for options in ["--plan"], []:
        assert "lifecycle is rejected" in reasons(run.run(*options, code=1)[bucket])


@pytest.mark.parametrize("options", [[], ["--read-data"]], ids=["listed", "read"])
def test_the_operators_kms_key_stays_and_is_used(source, bucket, run, store, options):
    new, key = store.user().s3, unique("payroll")
    store.cairn("kms", "create", f"main:{key}")
    new.create_bucket(Bucket=bucket)
    new.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={
        "Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": key}}]})
    source.documents["encryption"] = (
        "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>"
        "</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>")
    run.finish(*options)
    assert key in str(new.get_bucket_encryption(Bucket=bucket))
    assert new.head_object(Bucket=bucket, Key="a")["SSEKMSKeyId"].endswith(key)


def test_large_accounts_and_requester_pays_buckets_of_aws(source, bucket, run):
    def refuse(request):
        if not request.bucket and "max-buckets" not in request.query:
            return error(400, "InvalidArgument")
        if request.bucket and request.headers["x-amz-request-payer"] != "requester":
            return error(403, "AccessDenied")

    source.intercept = refuse
    run.text(code=4)
    assert run.finish("--requester-pays")[bucket]["state"] == "equal"


def test_minios_count_is_awaited_before_the_finish(source, bucket, run):
    counts = [0]

    def as_minio(request):
        if "datausageinfo" in request.path:
            count = counts.pop(0) if len(counts) > 1 else counts[0]
            usage = {"lastUpdate": "2999-01-01T00:00:00Z", "bucketsUsageInfo": {bucket: {"objectsCount": count}}}
            return 200, json.dumps(usage), {}
        if request.bucket == "minio":
            return error(404, "NotFound")
        if not request.bucket:
            owner = "02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4"
            return 200, source.respond(request)[1].replace("<Buckets>", f"<Owner><ID>{owner}</ID></Owner><Buckets>"), {}

    source.intercept = as_minio
    source.buckets[bucket].append(Version("b"))
    counts[:] = [3]
    assert "counts 3 objects, but 2 were found" in reasons(run.run("--finish", "--count-wait", "2s", code=1)[bucket])
    counts[:] = [0, 1, 2]
    assert run.run("--count-wait", "1m")[bucket]["notes"] == [] and counts == [2]
    # The count still has the object that was deleted last. The finish waits for the next one.
    del source.buckets[bucket][1]
    counts[:] = [2, 1]
    output = run.text("--finish")
    assert "EQUAL" in output and "--also" in output.splitlines()[-1]
    counts[:] = [0, 0, 1]
    assert run.run("--finish", "--reopen")[bucket]["state"] == "equal" and counts == [1]


def test_a_count_that_is_too_low_is_no_difference(source, bucket, run):
    source.buckets[bucket].append(Version("b"))
    play_minio(source, bucket, {"objectsCount": 1})
    assert run.run("--finish", "--count-wait", "2s")[bucket]["state"] == "equal"


def test_a_count_that_matches_does_not_rule_out_hidden_objects(source, bucket, run):
    source.buckets[bucket].append(Version("a/b"))
    source.is_listed = lambda request, version: version.key == "a"
    play_minio(source, bucket, {"objectsCount": 1})
    assert "--also" in run.text("--finish", "--count-wait", "2s").splitlines()[-1]


def test_an_account_that_lists_its_buckets_only_by_pages(source, bucket, run):
    source.intercept = lambda request: (
        error(400, "InvalidArgument") if not request.bucket and "max-buckets" not in request.query else None)
    assert run.finish()[bucket]["state"] == "equal"


def test_an_event_hold_of_one_version_is_a_difference(source, bucket, run):
    source.documents |= {"versioning": VERSIONING, "object-lock": LOCK.format("")}
    source.buckets[bucket] = [Version("held", id="v", headers={"x-amz-object-lock-event-hold": "ON"})]
    assert "event-hold: ON" in reasons(run.finish(code=1)[bucket])


def test_a_bucket_in_another_region_stops_no_copy(source, bucket, run, store):
    far = unique("a-far")
    source.buckets = {far: []} | source.buckets
    source.intercept = lambda request: (
        error(301, "PermanentRedirect", x_amz_bucket_region="moon-1") if request.bucket == far else None)
    assert "moon-1" in run.start().communicate()[0]
    assert store.user().keys(bucket) == ["a"]
