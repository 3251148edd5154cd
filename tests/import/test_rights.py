"""After an import nobody can do more than before, and `--plan` names each loss. The tests share their servers."""

import base64
import datetime
import hashlib
import json
import types
import uuid

import pytest
from importing import Import
from minio_policies import BUCKET_POLICIES, POLICIES, anonymous, policy, rule, works

from support.minio_server import PASSWORD, Minio
from support.store import Store, User, raises_s3_error
from support.waiting import eventually_true

pytestmark = [pytest.mark.long, pytest.mark.needs("minio", "mc")]


BUILT_IN = ["readonly", "writeonly", "readwrite"]
SERVICE_ACCOUNTS = {"not-users-app": "not-users", "narrowed": "readwrite --policy app.json",
                    "root-app": "root --policy owner.json"}
GAINING = ["by-group", "by-new-name"]
OPTIONS = ["--users", "--json", "--count-wait", "0s", "--bucket=docs=files",
           *(f"--bucket={name}" for name in ("other", "download", *BUCKET_POLICIES))]


def reports(output):
    lines = [json.loads(line) for line in output.splitlines() if line.startswith("{")]
    return {line.get("bucket", "users"): line for line in lines}


def fill(minio):
    root = minio.s3()
    for bucket in "docs", "other", "download", *BUCKET_POLICIES:
        root.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
        root.put_object(Bucket=bucket, Key="k")
    minio.mc("anonymous", "set", "download", "old/download")
    for bucket, statements in BUCKET_POLICIES.items():
        root.put_bucket_policy(Bucket=bucket, Policy=policy(*statements))
    commands = []
    for name, statements in POLICIES.items():
        (minio.directory / f"{name}.json").write_text(policy(*statements))
        commands.append(f"policy create old {name} {name}.json")
    for name in *POLICIES, *BUILT_IN:
        commands += [f"user add old {name} {PASSWORD}", f"policy attach old {name} --user {name}"]
    expiry = datetime.date.today() + datetime.timedelta(30)
    for key, options in (SERVICE_ACCOUNTS | {"brief": f"app --expiry {expiry}"}).items():
        commands.append(f"user svcacct add old {options} --access-key {key} --secret-key {PASSWORD}")
    for command in *commands, "group add old team by-group":
        minio.mc("admin", *command.split())


@pytest.fixture(scope="module")
def moved(tmp_path_factory):
    """Both stores after an import that renames `docs`, and that leaves the keys which would gain disabled."""
    with Minio(tmp_path_factory.mktemp("minio")) as minio, Store() as store:
        fill(minio)
        run = Import(store, minio.url)
        plan = reports(run.text(*OPTIONS, "--plan", code=1))
        run.text(*OPTIONS, "--finish", "--accept-differences")
        yield types.SimpleNamespace(minio=minio, store=store, run=run, plan=plan, old=minio.s3,
                                    new=lambda key: User(store, access_key=key, secret_key=PASSWORD).s3)
    assert not store.faults()


def add_md5(request, **_):
    request.headers["Content-MD5"] = base64.b64encode(hashlib.md5(request.body).digest()).decode()


def allowed_calls(server, root, s3, user, bucket):
    """Each call that works, by its name in the plan and its variant."""
    s3.meta.events.register("before-sign.s3.DeleteObjects", add_md5)
    docs, tags = {"Bucket": bucket}, {"Tagging": {"TagSet": []}}
    website = {"WebsiteConfiguration": {"IndexDocument": {"Suffix": "index.html"}}}
    results = {
        ("s3:ListAllMyBuckets", ""): works(s3.list_buckets),
        ("s3:ListAllMyBuckets", "other"): works(s3.list_buckets) and "'other'" in str(s3.list_buckets()["Buckets"]),
        ("s3:ListBucket", ""): works(s3.list_objects_v2, **docs, MaxKeys=1),
        ("s3:ListBucket", "prefix"): works(s3.list_objects_v2, **docs, MaxKeys=1, Prefix=""),
        ("s3:ListBucket", "other"): works(s3.list_objects_v2, Bucket="other"),
        ("s3:ListBucketVersions", ""): works(s3.list_object_versions, **docs, MaxKeys=1),
        ("s3:GetBucketVersioning", ""): works(s3.get_bucket_versioning, **docs),
        ("s3:GetBucketAcl", ""): works(s3.get_bucket_acl, **docs),
        ("s3:PutBucketAcl", "private"): works(s3.put_bucket_acl, **docs, ACL="private"),
        ("s3:PutBucketAcl", "public"): works(s3.put_bucket_acl, **docs, ACL="public-read"),
        ("s3:PutBucketWebsite", ""): user != "root" and works(s3.put_bucket_website, **docs, **website),
    }
    for folder, tag in ("shared", "secret"), (user, "open"):
        key = docs | {"Key": f"{folder}/{uuid.uuid4()}"}
        new = docs | {"Key": key["Key"] + "-new"}
        first, version = (key | {"VersionId": root.put_object(**key, Tagging=f"class={tag}")["VersionId"]}
                          for _ in range(2))
        bulk = {"Objects": [{"Key": first["Key"], "VersionId": first["VersionId"]}]}
        results |= {(name, f"{tag} {variant}"): result for (name, variant), result in {
            ("s3:GetObject", ""): works(s3.get_object, **key),
            ("s3:GetObjectVersion", ""): works(s3.get_object, **version),
            ("s3:GetObjectAttributes", ""): works(s3.get_object_attributes, **key, ObjectAttributes=["ETag"]),
            ("s3:GetObjectVersionTagging", ""): works(s3.get_object_tagging, **version),
            ("s3:GetObjectAcl", ""): works(s3.get_object_acl, **key),
            ("s3:PutObjectAcl", "private"): works(s3.put_object_acl, **key, ACL="private"),
            ("s3:PutObjectAcl", "public"): works(s3.put_object_acl, **key, ACL="public-read"),
            ("s3:PutObject", ""): works(s3.put_object, **new),
            ("s3:PutObject with tags", ""): works(s3.put_object, **new, Tagging="a=b"),
            ("s3:PutObject by copying tags", ""): works(s3.copy_object, **new, CopySource=key),
            ("s3:PutObject", "public"): works(s3.put_object, **new, ACL="public-read"),
            ("publishing", ""): anonymous(server, f"{bucket}/{new['Key']}") == 200,
            ("s3:PutObjectVersionTagging", ""): works(s3.put_object_tagging, **version, **tags),
            ("s3:DeleteObjectVersion in bulk", ""): works(s3.delete_objects, **docs, Delete=bulk),
            ("s3:DeleteObject", ""): works(s3.delete_object, **key),
            ("s3:DeleteObjectVersion", ""): works(s3.delete_object, **version),
        }.items()}
    return {call for call, result in results.items() if result}


@pytest.mark.parametrize("key", ["root", *POLICIES, *BUILT_IN, *SERVICE_ACCOUNTS])
def test_no_key_gains_and_the_plan_names_each_loss(moved, key):
    old = allowed_calls(moved.minio, moved.old("root"), moved.old(key), key, "docs")
    new = allowed_calls(moved.store, moved.new("root"), moved.new(key), key, "files")
    planned = moved.plan["users"]["users"]["rights"].get(key, {"gains": {}, "losses": {}})
    assert new - old == set()
    assert bool(planned["gains"]) == (key in GAINING)
    if key not in GAINING:
        assert {name for name, _ in old - new} <= set(planned["losses"])
    if key in ("root", "app", "owner", "home", "not-users-app", *BUILT_IN):
        assert new == old != set()


def test_ordinary_keys_take_few_lines_of_the_plan(moved):
    users = moved.plan["users"]["users"]
    assert not {"root", "app", "brief", "owner", "home", "readonly", "readwrite"} & set(users["rights"])
    assert users["policies"] == len(POLICIES)
    assert [name for name, report in moved.plan.items() if report.get("public")] == ["download", "assets"]


def test_a_key_lists_its_own_buckets_and_other_users_of_cairn_do_not(moved):
    assert [bucket["Name"] for bucket in moved.new("app").list_buckets()["Buckets"]] == ["files"]
    native = moved.store.user("main:native", "member")
    moved.store.cairn("iam", "user", "set", "main:native", "--attach", "app")
    native.s3.list_objects_v2(Bucket="files")
    with raises_s3_error(403):
        native.s3.list_buckets()


def test_a_key_keeps_its_expiry(moved):
    moved.new("brief").list_objects_v2(Bucket="files")
    [key] = [line for line in moved.store.cairn("key", "list").decode().splitlines() if line.startswith("brief")]
    assert str(datetime.date.today() + datetime.timedelta(30)) in key


@pytest.mark.parametrize("key", ["root", "readwrite"])
def test_a_later_bucket_stays_private(moved, key):
    s3, bucket = moved.new(key), f"later-{key}"
    s3.create_bucket(Bucket=bucket, ACL="public-read")
    s3.put_object(Bucket=bucket, Key="k", ACL="public-read")
    s3.put_object(Bucket=bucket, Key="shared", GrantRead="id=default")
    assert [anonymous(moved.store, path) for path in (bucket, f"{bucket}/k")] == [403, 403]
    assert len(s3.get_object_acl(Bucket=bucket, Key="shared")["Grants"]) == 1
    named = rule("Allow", "s3:GetObject", f"{bucket}/*", Principal={"AWS": "arn:aws:iam::main:user/home"})
    with raises_s3_error(403):
        s3.put_bucket_policy(Bucket=bucket, Policy=policy(named))
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(named | {"Principal": "*"}))
    assert anonymous(moved.store, f"{bucket}/k") == 200
    assert not works(moved.new("home").get_object, Bucket=bucket, Key="k")


def test_only_admins_lift_the_block_of_acls(moved):
    with raises_s3_error(403):
        moved.new("readwrite").delete_public_access_block(Bucket="other")
    moved.store.user().s3.put_object(Bucket="other", Key="by-admin", ACL="public-read")
    assert anonymous(moved.store, "other/by-admin") == 403


def test_a_password_opens_no_acl_of_swift(moved):
    moved.store.user("main:swift", "admin")
    moved.store.cairn("iam", "user", "set", "main:swift", "--attach", "minio-rules")
    swift = moved.store.user("main:swift").swift
    swift.put_container("by-swift")
    with pytest.raises(Exception, match="403"):
        swift.post_container("by-swift", {"X-Container-Read": ".r:*"})


def test_bucket_policies_bind_only_anonymous_requests(moved):
    for server, s3 in (moved.minio, moved.old), (moved.store, moved.new):
        version = s3("root").head_object(Bucket="download", Key="k")["VersionId"]
        assert works(s3("readwrite").put_object, Bucket="assets", Key="new")
        assert not any(works(s3("home").get_object, Bucket=name, Key="k") for name in ("named", "assets", "download"))
        paths = "assets/k", "named/k", f"download/k?versionId={version}", "download?versions"
        assert [anonymous(server, path) for path in paths] == [200, 403, 200, 200]


def test_a_reader_learns_that_an_object_is_missing(moved):
    for server, s3 in (moved.minio, moved.old), (moved.store, moved.new):
        for key, status in ("readonly", 404), ("writeonly", 403):
            with raises_s3_error(status):
                s3(key).get_object(Bucket="other", Key="none")
        assert [anonymous(server, f"{bucket}/none") for bucket in ("assets", "other")] == [404, 403]


def test_mc_can_still_make_a_bucket_private(moved):
    moved.minio.environment["MC_HOST_new"] = moved.store.url.replace("//", f"//root:{PASSWORD}@")
    moved.minio.mc("anonymous", "set", "none", "new/download")
    with raises_s3_error(404):
        moved.new("root").get_bucket_policy(Bucket="download")


def test_a_later_run_remembers_the_rename_and_accepts_one_gain(moved):
    options = "--users", "--json", "--finish", "--count-wait", "0s", "--bucket=other"
    line = reports(moved.run.text(*options, code=1))["users"]
    ids = {text.split()[2]: id for text, id in zip(line["users"]["differences"], line["difference_ids"], strict=True)}
    assert list(ids) == [f"{key}:" for key in GAINING]
    moved.run.text(*options, "--accept", ids["by-new-name:"], code=1)
    # The gateway may have cached the disabled key, for at most five seconds.
    eventually_true(lambda: works(moved.new("by-new-name").get_object, Bucket="files", Key="k"), 6)
    keys = "app", "not-docs", "by-new-name", "by-group"
    assert [works(moved.new(key).get_object, Bucket="files", Key="k") for key in keys] == [True, False, True, False]


def test_a_rename_without_the_users_is_refused(moved):
    assert "know bucket docs as files: add --users" in moved.run.text("--bucket=docs", code=2)


def test_an_export_that_fails_comes_with_advice(moved):
    statement = {"Effect": "Deny", "NotAction": ["s3:GetObject"], "Resource": ["arn:aws:s3:::*"]}
    (moved.minio.directory / "odd.json").write_text(policy(statement))
    moved.minio.mc("admin", "policy", "create", "old", "odd", "odd.json")
    assert "NotAction" in moved.run.start("--users", "--plan").communicate()[0]
    moved.minio.mc("admin", "policy", "remove", "old", "odd")
