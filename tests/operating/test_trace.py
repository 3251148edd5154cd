"""Traces show no signature, and no name that their reader may not list."""

import json
from urllib.parse import parse_qs, urlsplit

import pytest
from traces import tracing

from support.data import unique
from support.people import Person
from support.signer import Response
from support.waiting import eventually


@pytest.mark.parametrize(("version", "parameter"), [("s3v4", "X-Amz-Signature"), ("s3", "Signature")])
def test_a_valid_presigned_url_leaves_no_signature(store, main, bucket, version, parameter):
    client = main.client(signature_version=version)
    url = client.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "shared"})
    signature = parse_qs(urlsplit(url).query)[parameter][0]
    with tracing(store) as trace:
        assert store.fetch("PUT", url, b"text").status == 200
        main.send("GET", f"/{bucket}/{bucket}")
        records = trace.records_until(bucket)
    [record] = [record for record in records if (record["bucket"], record["object"]) == (bucket, "shared")]
    assert (record["status"], record["key"]) == (200, main.access_key)
    shown = json.dumps([records, store.json("top")])
    for secret in [signature, f"{parameter}=", main.secret_key]:
        assert secret not in shown


@pytest.mark.parametrize("holder", ["user", "bucket"])
def test_a_deny_of_listing_hides_names(store, holder):
    account = unique("account")
    admin = Person(store, f"{account}:admin", "admin", account)
    bucket = admin.user.bucket()
    deny = {"Effect": "Deny", "Action": "s3:ListBucket", "Resource": f"arn:aws:s3:::{bucket}",
            "Condition": {"StringNotLike": {"s3:prefix": "public*"}}}
    if holder == "user":
        policy = json.dumps({"Version": "2012-10-17", "Statement": [deny]})
        store.cairn("iam", "policy", "put", f"{account}:blind", "-", input=policy.encode())
        store.cairn("iam", "user", "set", admin.name, "--attach", f"{account}:blind")
    else:
        policy = json.dumps({"Version": "2012-10-17", "Statement": [deny | {"Principal": "*"}]})
        admin.user.s3.put_bucket_policy(Bucket=bucket, Policy=policy)
    assert "s3:ListBucket" in admin.native(f"object list {bucket}")

    def top_with_upload():
        shown = admin.native("top --json")
        assert "PutObject" in shown
        return shown

    with (tracing(store, credentials=admin.credentials) as whole,
          tracing(store, "--prefix", "p", credentials=admin.credentials) as filtered):
        with admin.user.request("PUT", f"/{bucket}/private", b"text").open() as connection:
            assert "private" not in eventually(top_with_upload)
            connection.sendall(b"text")
            assert Response(connection).status == 200
        admin.s3("PUT", f"/{bucket}/public")
        uploads = [record for record in whole.records_until("public") if record["operation"] == "PutObject"]
        assert sorted(record["object"] for record in uploads) == ["", "public"]
        assert len(filtered.records_until("public")) == 1
