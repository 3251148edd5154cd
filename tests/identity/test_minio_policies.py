"""The policies that a real MinIO exports load, and decide as they did there.

With CAIRN_TEST_UPDATE_EXPORT=1, the export also replaces the copy that the tests of the crate `s3` read.
"""

import contextlib
import json
import os
import pathlib
import zipfile

import pytest
from botocore.exceptions import ClientError

from support.minio_server import PASSWORD, Minio
from support.store import Store

pytestmark = [pytest.mark.long, pytest.mark.needs("minio", "mc")]

COPY = pathlib.Path(__file__).parents[2] / "crates/s3/src/access/decide/minio-policies.json"
BUCKET = "arn:aws:s3:::docs"


def allow(actions, *resources, **more):
    return {"Effect": "Allow", "Action": actions.split(), **({"Resource": resources} if resources else {}), **more}


def policy(*statements, **more):
    return {"Version": "2012-10-17", "Statement": statements, **more}


POLICIES = {
    "home": policy(allow("s3:ListBucket", BUCKET, Condition={"StringLike": {"s3:prefix": "${aws:username}/*"}}),
                   allow("s3:GetObject s3:PutObject", BUCKET + "/${aws:username}/*"), ID="homes"),
    "sso-home": policy(allow("s3:*", BUCKET + "/${jwt:preferred_username}/*")),
    "no-delete": policy(allow("s3:*", BUCKET, BUCKET + "/*", Sid="same"),
                        allow("s3:DeleteObject", BUCKET + "/*", Effect="Deny", Sid="same"),
                        allow("admin:CreateServiceAccount", Effect="Deny"), allow("kms:CreateKey", Effect="Deny")),
    "extensions": policy(allow("s3:ListenBucketNotification s3:ListenNotification s3:ForceDeleteBucket s3:HeadBucket "
                               "s3:PutObjectFanOut s3:ResetBucketReplicationState s3:DeleteBucketCors", BUCKET + "*"),
                         allow("kms:KeyStatus", "arn:minio:kms:::app-*"),
                         allow("sts:AssumeRoleWithWebIdentity",
                               Condition={"NumericLessThanEquals": {"sts:DurationSeconds": "3600"}})),
    "local": policy(allow("s3:GetObject", BUCKET + "/*", Condition={"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}),
                    allow("s3:PutObject", BUCKET + "/*", Condition={"Bool": {"aws:SecureTransport": True}})),
    "objects-only": policy(allow("s3:*", BUCKET + "/*")),
}


@pytest.fixture(scope="module")
def minio(tmp_path_factory):
    with Minio(tmp_path_factory.mktemp("minio")) as server:
        yield server


@pytest.fixture(scope="module")
def export(minio):
    for name, document in POLICIES.items():
        (minio.directory / "policy.json").write_text(json.dumps(document))
        minio.mc("admin", "policy", "create", "old", name, "policy.json")
    minio.mc("admin", "cluster", "iam", "export", "old")
    with zipfile.ZipFile(minio.directory / "old-iam-info.zip") as archive:
        return archive.read("iam-assets/policies.json")


def in_order(value):
    """MinIO writes its sets in random order."""
    if isinstance(value, dict):
        return {name: in_order(member) for name, member in sorted(value.items())}
    return sorted(map(in_order, value), key=str) if isinstance(value, list) else value


def allowed_calls(admin, s3, user):
    allowed = set()
    for folder in user, "other":
        key = {"Key": f"{folder}/a"}
        admin.put_object(Bucket="docs", **key)
        for call, arguments in [("list_objects_v2", {"Prefix": f"{folder}/"}), ("get_object", key),
                                ("put_object", key), ("delete_object", key)]:
            with contextlib.suppress(ClientError):
                getattr(s3, call)(Bucket="docs", **arguments)
                allowed.add((call, folder))
    return allowed


def test_the_copy_in_the_tree_is_what_minio_exports(export):
    if os.environ.get("CAIRN_TEST_UPDATE_EXPORT"):
        COPY.write_bytes(export)
    assert in_order(json.loads(COPY.read_bytes())) == in_order(json.loads(export))


def test_imported_policies_decide_as_in_minio(minio, export):
    with Store() as store:
        old_admin, new_admin = minio.s3("root"), store.user().s3
        for admin in old_admin, new_admin:
            admin.create_bucket(Bucket="docs")
        store.json("iam", "policy", "import", "main", "-", input=export)
        old, new = {}, {}
        for name in json.loads(export):
            minio.mc("admin", "user", "add", "old", name, PASSWORD)
            minio.mc("admin", "policy", "attach", "old", name, "--user", name)
            old[name] = allowed_calls(old_admin, minio.s3(name), name)
            user = store.user(f"main:{name}", "member")
            store.json("iam", "user", "set", user.name, "--attach", name)
            new[name] = allowed_calls(new_admin, user.s3, name)
    assert len(new["consoleAdmin"]) == 8 and len(new["home"]) == 3
    assert new == old
