"""Mirrors beyond the sizes of a gateway's pages and slots."""

import concurrent.futures
import contextlib
import random

import botocore.exceptions
import pytest

from support.sites import BUCKET, two_sites

pytestmark = pytest.mark.long

BUCKETS = [f"bucket-{number}" for number in range(10)]


def change(s3, bucket, rng):
    target = {"Bucket": bucket, "Key": rng.choice("abc")}
    options = rng.choice([{}, {"ServerSideEncryption": "AES256"}, {"Metadata": {"n": str(rng.random())}}])
    data = rng.randbytes(rng.choice([0, 10, 10, 5000, 200_000, 400_000]))
    match rng.randrange(10):
        case 0:
            s3.delete_object(**target)
        case 1:
            listed = s3.list_object_versions(Bucket=bucket, Prefix=target["Key"])
            if entries := listed.get("Versions", []) + listed.get("DeleteMarkers", []):
                s3.delete_object(**target, VersionId=rng.choice(entries)["VersionId"])
        case 2:
            s3.put_object_tagging(**target, Tagging={"TagSet": [{"Key": "n", "Value": str(rng.random())}]})
        case 3:
            target["UploadId"] = s3.create_multipart_upload(**target, **options)["UploadId"]
            part = {"PartNumber": 2, "ETag": s3.upload_part(**target, PartNumber=2, Body=data)["ETag"]}
            s3.complete_multipart_upload(**target, MultipartUpload={"Parts": [part]})
        case 4:
            s3.copy_object(**target, CopySource=f"{bucket}/a", MetadataDirective="REPLACE", **options)
        case 5 if bucket in BUCKETS[3:]:
            status = rng.choice(["Enabled", "Suspended"])
            s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})
        case _:
            s3.put_object(**target, Body=data, **options)


def change_often(s3, bucket, seed):
    rng = random.Random(f"{bucket} {seed}")
    for _ in range(40):
        # The object may be missing, or a delete marker.
        with contextlib.suppress(botocore.exceptions.ClientError):
            change(s3, bucket, rng)


def contents(s3, bucket):
    listed = s3.list_object_versions(Bucket=bucket)
    for entry in listed.get("Versions", []):
        target = {"Bucket": bucket, "Key": entry["Key"], "VersionId": entry["VersionId"]}
        read = s3.get_object(**target)
        entry["read"] = hash(read["Body"].read()), read["Metadata"], read.get("ServerSideEncryption")
        entry["tags"] = s3.get_object_tagging(**target)["TagSet"]
    return listed.get("Versions", []) + listed.get("DeleteMarkers", [])


def test_ten_mirrors_follow_random_changes_while_both_sites_crash():
    with two_sites() as (a, b), concurrent.futures.ThreadPoolExecutor(len(BUCKETS)) as pool:
        a.cairn("bucket", "create", *BUCKETS)
        for bucket in BUCKETS:
            b.cairn("replication", "accept", bucket, "--user", "s3-admin")
            a.cairn("replication", "start", bucket, "--to", "mirror", "--wait", "0s")
        for seed, victim in enumerate([b, a, b]):
            for writer in [pool.submit(change_often, a.admin.s3, bucket, seed) for bucket in BUCKETS]:
                writer.result()
            victim.kill()
            victim.start()
        for bucket in BUCKETS:
            a.cairn("replication", "status", bucket, "--wait", "3m")
            assert contents(a.admin.s3, bucket) == contents(b.admin.s3, bucket) != []
            assert a.json("replication", "verify", bucket)["equal"]


def test_a_name_with_more_than_a_page_of_versions_arrives_and_is_purged():
    with two_sites() as (a, b), concurrent.futures.ThreadPoolExecutor(10) as pool:
        list(pool.map(a.put, ["before", *["many"] * 1100, "next"]))
        a.mirror_to(b)
        assert a.versions() == b.versions()
        assert a.replication("verify")["versions"] == 1102
        a.cairn("object", "purge", BUCKET, "many", "--keep", "1")
        a.catch_up()
        assert a.contents() == b.contents() and len(b.versions()) == 3
