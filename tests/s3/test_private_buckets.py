"""With `--private-buckets`, every new bucket has the defaults of AWS, whichever way created it."""

import io
import pathlib
import tarfile

import pytest
import swiftclient

from support.console import ConsoleSession
from support.daemon import ANY_PORT, Daemon
from support.store import User, raises_s3_error

PUBLIC = {"X-Container-Read": ".r:*"}


@pytest.fixture(scope="module")
def store(start):
    return start("--private-buckets")


def assert_private(user, bucket):
    assert all(user.s3.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"].values()), bucket
    rules = user.s3.get_bucket_ownership_controls(Bucket=bucket)["OwnershipControls"]["Rules"]
    assert rules == [{"ObjectOwnership": "BucketOwnerEnforced"}], bucket


def apply(store, text):
    file = pathlib.Path(store.directory, "declared.toml")
    file.write_text(text)
    return store.cairn("apply", file).decode()


def create_at_gateway(user):
    """Creates a bucket in each way that a gateway offers, and returns their names."""
    user.s3.create_bucket(Bucket="by-s3")
    user.swift.put_container("by-swift")
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.addfile(tarfile.TarInfo("by-archive/k"))
    url, token = user.swift.get_auth()
    user.store.fetch("PUT", f"{url}?extract-archive=tar", archive.getvalue(), {"x-auth-token": token})
    return ["by-s3", "by-swift", "by-archive"]


def assert_swift_refuses_public_acls(user):
    for send, name in [(user.swift.put_container, "public"), (user.swift.post_container, "by-swift")]:
        with pytest.raises(swiftclient.ClientException) as refusal:
            send(name, PUBLIC)
        assert refusal.value.http_status == 403 and b"block" in refusal.value.http_response_content
    with raises_s3_error(404):
        user.s3.head_bucket(Bucket="public")


def test_public_acls_are_allowed_only_once_acls_are_enabled(store, main):
    allow = ["bucket", "set", bucket := main.bucket(), "-a", "main", "--public-acls", "allow"]
    assert b"delete-bucket-ownership-controls" in store.cairn(*allow, code=1)
    assert_private(main, bucket)
    main.s3.delete_bucket_ownership_controls(Bucket=bucket)
    store.cairn(*allow)
    assert b"public ACLs allow" in store.cairn("bucket", "show", bucket, "-a", "main")


def test_every_way_creates_a_private_bucket(store, main):
    names = create_at_gateway(main)
    browser = ConsoleSession(store, main.name, "by-console", main.password)
    browser.params["account"] = main.account
    assert browser.post("files").status_code == 303
    store.cairn("bucket", "create", "by-command", "-a", "main")
    store.cairn("bucket", "create", "by-lock", "--lock", "-a", "main")
    store.cairn("object", "put", "by-upload", "k", "-", "--create-bucket", "-a", "main")
    apply(store, "[account.main.bucket.by-apply]")
    for name in [*names, "by-console", "by-command", "by-lock", "by-upload", "by-apply"]:
        assert_private(main, name)

    assert_swift_refuses_public_acls(main)
    refusal = store.cairn("bucket", "create", "public", "-p", "swift:x-container-read=.r:*", "-a", "main", code=4)
    assert b"new buckets block public access" in refusal
    # The defaults are no more than that.
    main.s3.delete_public_access_block(Bucket="by-swift")
    main.swift.put_container("by-swift", PUBLIC)


def test_apply_plans_the_defaults_unless_a_bucket_is_declared_public(store, main):
    text = "[account.main.bucket.closed]\n[account.main.bucket.open]\npublic = true"
    plan = apply(store, text)
    assert (plan.count("ownership"), plan.count("public access block")) == (2, 1), plan
    assert apply(store, text) == "no changes\n"
    assert_private(main, "closed")
    main.s3.put_object(Bucket="open", Key="k")
    assert store.anonymous.send("GET", "/open/k").status == 200
    with raises_s3_error(400, "AccessControlListNotSupported"):
        main.s3.put_object(Bucket="open", Key="k", ACL="public-read")


def test_the_flag_of_a_gateway_binds_that_gateway(start):
    store = start()
    admin = store.user()
    ports = ["--listen", ANY_PORT, "--s3-listen", ANY_PORT, "--admin-listen", ANY_PORT, "--cdn-listen", "none"]
    cluster = ["--meta", store.ready["address"], "--secret", f"{store.data}/secret"]
    arguments = ["gateway", *ports, *cluster, "--private-buckets"]
    with Daemon(store.binary, f"{store.directory}/gateway", *arguments) as gateway:
        store.ready |= {api: gateway.ready()[api] for api in ("s3", "swift")}
        user = User(store, admin.name, admin.password, admin.access_key, admin.secret_key)
        for name in create_at_gateway(user):
            assert_private(user, name)
        assert_swift_refuses_public_acls(user)
