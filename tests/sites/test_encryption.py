"""A mirror over TLS between sites with different keys, written by a user with the fewest rights."""

import json
import pathlib

import pytest

from support.data import content
from support.store import MIB, Store, raises_s3_error
from support.waiting import eventually_true

pytestmark = pytest.mark.long

BUCKET = "vault"
CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}
KINDS = {"plain": {}, "s3": {"ServerSideEncryption": "AES256"}, "customer": CUSTOMER,
         "kms": {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "at-source"}}
POLICY = {"Version": "2012-10-17", "Statement": [
    {"Effect": "Allow", "Action": "s3:ReplicateObject", "Resource": f"arn:aws:s3:::{BUCKET}/*"},
    {"Effect": "Allow", "Action": "s3:ListBucketVersions", "Resource": f"arn:aws:s3:::{BUCKET}"},
    {"Effect": "Allow", "Action": "kms:GenerateDataKey", "Resource": "*"}]}


def replication(store, action, *options):
    return store.json("replication", action, BUCKET, "-a", "main", *options)


@pytest.fixture
def sites(tmp_path):
    with Store(tls=True, settings="[audit]\nfile = 'audit.jsonl'") as b:
        key, file = b.user("main:mirror").with_new_key(policy=json.dumps(POLICY)), tmp_path / "key"
        file.touch(0o600)
        file.write_text(f"key_id = '{key.access_key}'\nkey = '{key.secret_key}'\n")
        remote = (f"[[s3.remote]]\nname = 'b'\nmode = 'mirror'\nurl = '{b.url}'\nkey_file = '{file}'\n"
                  f"ca_file = '{b.certificate}'\naccounts = ['main']\n")
        with Store(tls=True, settings=remote) as a:
            for store, name in (a, "at-source"), (b, "at-replica"):
                store.user().s3.create_bucket(Bucket=BUCKET)
                store.cairn("kms", "create", f"main:{name}")
            rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "at-replica"}}
            b.user().s3.put_bucket_encryption(Bucket=BUCKET, ServerSideEncryptionConfiguration={"Rules": [rule]})
            replication(b, "accept", "--user", "mirror")
            yield a, b
    assert not a.faults() + b.faults()


def test_every_kind_of_encryption_is_readable_at_the_replica(sites):
    (a, b), objects = sites, []
    s3 = a.user().s3
    for kind, headers in KINDS.items():
        secret = CUSTOMER if kind == "customer" else {}
        for size in 0, 100, 200_000, MIB, 6 * MIB:
            where, data = {"Bucket": BUCKET, "Key": f"{kind}-{size}"}, content(kind, size)
            objects.append((where | secret, data))
            if size <= MIB:
                s3.put_object(**where, **headers, Body=data)
                continue
            upload = where | secret | {"UploadId": s3.create_multipart_upload(**where, **headers)["UploadId"]}
            parts = [{"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=part)["ETag"]}
                     for number, part in [(2, data[:5 * MIB]), (7, data[5 * MIB:])]]
            s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    # Without a default at the source, the replica's own would keep the unencrypted objects out.
    default = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    s3.put_bucket_encryption(Bucket=BUCKET, ServerSideEncryptionConfiguration={"Rules": [default]})
    replication(a, "start", "--to", "b")
    replication(a, "status", "--wait", "2m")
    assert replication(a, "verify")["versions"] == len(objects)

    for where, data in objects:
        original, copy = (site.user().s3.get_object(**where, ChecksumMode="ENABLED") for site in sites)
        assert original["Body"].read() == copy["Body"].read() == data, where
        for field in "ETag", "ServerSideEncryption", "ChecksumCRC32", "ChecksumCRC64NVME":
            assert copy.get(field) == original.get(field), (where, field)
        assert copy.get("SSEKMSKeyId") == (original.get("SSEKMSKeyId") and "at-replica")
    with raises_s3_error(400):
        b.user().read(BUCKET, "customer-100")

    s3.delete_object(Bucket=BUCKET, Key="kms-100")
    replication(a, "status", "--wait", "2m")
    lines = map(json.loads, pathlib.Path(b.directory, "audit.jsonl").read_text().splitlines())
    logged = [(line["user"], line["action"], line["result"]) for line in lines if line.get("object") == "kms-100"]
    assert logged == [("main:mirror", "s3:ReplicateObject", "ok"), ("main:mirror", "s3:ReplicateDelete", "ok")]


@pytest.mark.parametrize("site, key", [(0, "main:at-source"), (1, "main:at-replica")])
def test_a_disabled_key_stops_only_its_objects(sites, site, key):
    a, b = sites
    for kind in "kms", "s3":
        a.user().s3.put_object(Bucket=BUCKET, Key=kind, Body=b"data", **KINDS[kind])
    sites[site].cairn("kms", "disable", key)
    # The gateway caches keys, by name for writes and by number for reads.
    if site == 0:
        eventually_true(lambda: a.user().send("GET", f"/{BUCKET}/kms").status == 403, 120)
    else:
        other, sse = b.user().bucket(), "x-amz-server-side-encryption"
        headers = {sse: "aws:kms", f"{sse}-aws-kms-key-id": "at-replica"}
        eventually_true(lambda: b.user().send("PUT", f"/{other}/probe", b"", headers).status == 403, 120)
    replication(a, "start", "--to", "b")
    eventually_true(lambda: replication(a, "status").items() >= {("failed", 1), ("queued", 0)}, 120)
    assert b.user().keys(BUCKET) == ["s3"]
    assert f"{key} is disabled" in replication(a, "status", "--names")["failure"]

    sites[site].cairn("kms", "enable", key)
    eventually_true(lambda: b.user().keys(BUCKET) == ["kms", "s3"], 120)
    assert b.user().read(BUCKET, "kms") == b"data"
