"""Ordinary keys can do the same after an import as at MinIO. `test_rights.py` compares awkward ones call by call."""

import pytest
from importing import Import
from minio_policies import BUCKET_POLICIES, POLICIES, anonymous, policy, rule, works

from support.minio_server import PASSWORD, Minio
from support.store import Store, User

pytestmark = [pytest.mark.long, pytest.mark.needs("minio", "mc")]

KEYS = {"app": POLICIES["app"], "clerk": [rule("Allow", "s3:*", "payroll payroll/*")],
        "intern": [rule("Allow", "s3:*", "*"), rule("Deny", "s3:*", "payroll payroll/*")],
        "home": POLICIES["home"], "versions": POLICIES["versions"]}


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    """MinIO and Cairn, each with a function that returns a key's client, and with its name for `payroll`."""
    with Minio(tmp_path_factory.mktemp("minio")) as minio, Store() as store:
        root, buckets = minio.s3(), ["docs", *BUCKET_POLICIES]
        for bucket in *buckets, "payroll":
            root.create_bucket(Bucket=bucket)
            root.put_object(Bucket=bucket, Key="k")
        for bucket, statements in BUCKET_POLICIES.items():
            root.put_bucket_policy(Bucket=bucket, Policy=policy(*statements))
        for key, statements in KEYS.items():
            (minio.directory / "policy.json").write_text(policy(*statements))
            minio.mc("admin", "policy", "create", "old", key, "policy.json")
            minio.mc("admin", "user", "add", "old", key, PASSWORD)
            minio.mc("admin", "policy", "attach", "old", key, "--user", key)
        Import(store, minio.url).text("--users", "--finish", "--count-wait", "0s", "--bucket=payroll=wages",
                                      *(f"--bucket={name}" for name in buckets))
        yield [(minio, minio.s3, "payroll"),
               (store, lambda key: User(store, access_key=key, secret_key=PASSWORD).s3, "wages")]
    assert not store.faults()


def test_an_upload_with_a_public_acl_stays_private(servers):
    for server, s3, _ in servers:
        s3("intern").put_object(Bucket="docs", Key="invoice", ACL="public-read")
        assert anonymous(server, "docs/invoice") == 403


def test_policies_follow_a_renamed_bucket(servers):
    for _, s3, bucket in servers:
        assert [works(s3(key).get_object, Bucket=bucket, Key="k") for key in ("clerk", "intern")] == [True, False]


def test_a_bucket_policy_changes_nothing_for_keys(servers):
    for _, s3, _ in servers:
        uploads = works(s3("intern").put_object, Bucket="assets", Key="new")
        assert (uploads, works(s3("home").get_object, Bucket="named", Key="k")) == (True, False)


def test_the_key_of_one_bucket_keeps_its_calls(servers):
    for _, s3, _ in servers:
        app, key = s3("app"), {"Bucket": "docs", "Key": "new"}
        assert [works(app.list_buckets), works(app.put_object, **key, Tagging="a=b"),
                works(app.put_object, **key, ACL="public-read")] == [True] * 3


def test_an_allow_that_minio_ignores_grants_nothing(servers):
    for _, s3, _ in servers:
        assert not works(s3("versions").delete_object, Bucket="docs", Key="k", VersionId="null")
