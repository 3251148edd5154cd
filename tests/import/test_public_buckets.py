"""A bucket from another store than MinIO is never more open than at its source. A second Cairn plays that store."""

import json
import types

import pytest
from importing import Import, Proxy

from support.store import Store, raises_s3_error

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def stores():
    with Store() as source, Store() as store, Proxy(f"127.0.0.1:{source.port}") as proxy:
        user = source.user()
        secret = f'key_id = "{user.access_key}"\nkey = "{user.secret_key}"\n'
        yield types.SimpleNamespace(user=user, old=user.s3, store=store, proxy=proxy,
                                    run=Import(store, proxy.url, secret=secret))
    assert not store.faults()


@pytest.fixture
def bucket(stores):
    """Has a public policy, and two objects."""
    stores.proxy.behave()
    name = stores.user.bucket()
    for key in "a", "b":
        stores.old.put_object(Bucket=name, Key=key, Body=b"x")
    stores.old.put_bucket_policy(Bucket=name, Policy=policy(name))
    return name


def policy(bucket, *more):
    common = {"Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    return json.dumps({"Version": "2012-10-17", "Statement": [common | it for it in ({"Effect": "Allow"}, *more)]})


def is_public(stores, bucket):
    return stores.store.fetch("GET", f"{stores.store.url}/{bucket}/a").status == 200


def answer(stores, applies, status, body=b""):
    def tamper(request, reply):
        if applies(request):
            reply.status, reply.body = status, body
    stores.proxy.tamper = tamper


def test_a_public_bucket_is_named_and_stays_public_under_a_new_name(stores, bucket):
    option = f"--bucket={bucket}=new-{bucket}"
    assert stores.run.run(option, "--plan")[f"new-{bucket}"]["public"]
    assert stores.run.finish(option)[f"new-{bucket}"]["state"] == "equal" and is_public(stores, f"new-{bucket}")


def test_one_object_that_the_source_withholds_keeps_the_bucket_private(stores, bucket):
    answer(stores, lambda request: "authorization" not in request.headers and request.path.endswith("/b"), 403)
    for options in ["--plan"], []:
        assert "--allow-public" in stores.run.text("--bucket", bucket, *options, code=1)
    assert not is_public(stores, bucket)
    stores.run.finish("--bucket", bucket, "--allow-public", bucket)
    assert is_public(stores, bucket)


def test_accepting_all_differences_publishes_nothing(stores, bucket):
    answer(stores, lambda request: "authorization" not in request.headers, 403)
    stores.run.finish("--bucket", bucket, "--accept-differences")
    stores.store.user().s3.put_object(Bucket=bucket, Key="a", ACL="public-read")
    assert not is_public(stores, bucket)


@pytest.mark.parametrize("status", [200, 403])
def test_a_policy_that_is_rejected_or_unreadable_closes_the_bucket(stores, bucket, status):
    stores.run.run("--bucket", bucket)
    assert is_public(stores, bucket)
    deny = {"Effect": "Deny", "Condition": {"StringEquals": {"new:key": "x"}}}
    body = policy(bucket, deny).encode()
    answer(stores, lambda request: request.path.endswith(("?policy", "?policy=")), status, body)
    stores.run.run("--bucket", bucket, code=1)
    assert not is_public(stores, bucket)
    with raises_s3_error(403):
        stores.store.user("main:reader", "reader").read(bucket, "a")
    stores.proxy.behave()
    stores.old.delete_bucket_policy(Bucket=bucket)
    stores.run.finish("--bucket", bucket)
    assert stores.store.user("main:reader").read(bucket, "a") == b"x"


def test_a_public_access_block_is_copied_with_the_policy_that_it_restricts(stores, bucket):
    block = dict.fromkeys(["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"], True)
    stores.old.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
    assert stores.run.finish("--bucket", bucket)[bucket]["state"] == "equal" and not is_public(stores, bucket)
    new = stores.store.user().s3
    assert new.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"] == block
    assert new.get_bucket_policy(Bucket=bucket)["Policy"] == policy(bucket)
