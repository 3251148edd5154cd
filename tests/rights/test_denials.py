"""Every call has an action that a Deny binds, and is judged by all of its effects."""


import pytest
from restricted import DENIED, Person

from support.data import unique
from support.policies import document, statement
from support.store import raises_s3_error
from support.waiting import eventually

CONFLICT = 6


@pytest.fixture(scope="module")
def store(start):
    return start("--audit-file", "audit.jsonl")


@pytest.fixture
def main(store):
    return store.user("a:owner")


def in_bucket(bucket):
    return [f"object change-policy {bucket} key SINGLE", f"object repair {bucket} key", f"bucket touch {bucket}",
            f"bucket set {bucket} --policy SINGLE", f"bucket set {bucket} --quota 1GiB",
            f"bucket set {bucket} -p quota-bytes=1000000"]


@pytest.mark.parametrize("action", ["*", "s3:*", "cairn:*"])
def test_a_deny_binds_the_calls_that_s3_lacks(store, main, bucket, action):
    main.s3.put_object(Bucket=bucket, Key="key", Body=b"data")
    lines = [line for line in in_bucket(bucket) if action != "cairn:*" or "touch" not in line]
    lines += ["account set a -p colour=red"] * (action != "s3:*")
    admin = Person(store, "admin", statement("Deny", action))
    assert admin.codes(lines) == dict.fromkeys(lines, DENIED)
    assert admin.swift("POST", bucket, {"x-container-meta-quota-bytes": "1"}) == 403
    assert admin.swift("PUT", unique("box"), {"x-storage-policy": "SINGLE"}) == 403
    assert admin.swift("POST", "", {"x-account-meta-colour": "red"}) == (204 if action == "s3:*" else 403)
    assert admin.console(bucket).post("settings?do=quota&quota=1").status_code == 403
    assert Person(store, "admin").codes(lines) == dict.fromkeys(lines, 0)


def test_one_action_is_denied_at_every_way_to_its_effect(store, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="key", Body=b"data")
    admin = Person(store, "admin", statement("Deny", ["cairn:SetStoragePolicy", "cairn:ChangePolicies"]))
    lines = [f"object change-policy {bucket} key SINGLE", f"bucket set {bucket} --policy SINGLE",
             f"bucket create {unique('box')} --policy SINGLE"]
    assert admin.codes(lines) == dict.fromkeys(lines, DENIED)
    rule = {"Status": "Enabled", "Filter": {}, "Transitions": [{"Days": 1, "StorageClass": "SINGLE"}]}
    with raises_s3_error(403):
        admin.user.s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    assert admin.run(f"bucket set {bucket} --quota 1GiB").returncode == 0


def test_a_deny_of_a_storage_class_binds_native_calls(store, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="key", Body=b"data")
    single = {"StringEquals": {"s3:x-amz-storage-class": "SINGLE"}}
    writer = Person(store, "writer", statement("Deny", "s3:PutObject", Condition=single))
    for policy, code in ("SINGLE", DENIED), ("THREECOPIES", 0):
        lines = [f"object put {bucket} new - --policy {policy}", f"object change-policy {bucket} key {policy}"]
        assert writer.codes(lines) == dict.fromkeys(lines, code)


def test_a_denied_name_is_not_revealed(store, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="secret/key", Body=b"data")
    writer = Person(store, "writer", statement("Deny", "s3:GetObject*", f"arn:aws:s3:::{bucket}/secret/*"))
    lines = [f"object {verb} {bucket} secret/{name} {policy}" for name in ("key", "missing")
             for verb, policy in (("change-policy", "SINGLE"), ("repair", ""))]
    assert writer.codes(lines) == dict.fromkeys(lines, DENIED)


def test_no_allow_replaces_a_base_role(store, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="key", Body=b"data")
    lines = [line for line in in_bucket(bucket) if "touch" not in line]
    assert Person(store, "member", statement("Allow", "*")).codes(lines) == dict.fromkeys(lines, DENIED)
    admin = Person(store, "admin", statement("Allow", "*"))
    lines = ["account set a --quota 1TiB", "user list", "cluster status", "iam group create a:own", "iam policy list b"]
    assert admin.codes(lines) == dict.fromkeys(lines, DENIED)


@pytest.mark.parametrize("effect, action, cause", [("Allow", "cairn:SetQuota", "only a base role"),
                                                   ("Deny", "cairn:SetQuotas", "unknown")])
def test_a_statement_without_effect_is_rejected(store, effect, action, cause):
    text = document(statement(effect, action)).encode()
    assert cause in store.cairn("iam", "policy", "put", "a:useless", "-", input=text, code=2).decode()


def test_a_bucket_policy_binds_its_account_but_no_operator(store, main, bucket):
    denial = statement("Deny", "cairn:SetQuota", f"arn:aws:s3:::{bucket}", Principal="*")
    main.s3.put_bucket_policy(Bucket=bucket, Policy=document(denial))
    assert Person(store, "admin").run(f"bucket set {bucket} --quota 1GiB").returncode == DENIED
    store.cairn("bucket", "set", bucket, "-a", "a", "--quota", "1GiB")


def test_a_deny_binds_operators_and_resellers(store, main, bucket):
    of_accounts = ["account list", "account create c", "account set a --quota 1TiB", f"bucket show {bucket} -a a"]
    reseller = Person(store, "reseller", statement("Deny", "*"))
    assert reseller.codes(of_accounts) == dict.fromkeys(of_accounts, DENIED)
    assert reseller.swift("POST", "", {"x-account-quota-bytes": "1"}) == 403
    operator = Person(store, "operator", statement("Deny", "*"))
    lines = [*of_accounts, "cluster status", "user list", "user create a:new --role admin", "key create a:owner",
             "kms create a:key", "worker set scrub --pause 1m", f"bucket set {bucket} -a a --frozen",
             f"iam user set {operator.name} --detach {operator.name}"]
    assert operator.codes(lines) == dict.fromkeys(lines, DENIED)
    assert operator.console().get("health").status_code == 403


def test_a_deny_of_iam_binds_an_operators_commands(store, main):
    operator = Person(store, "operator", statement("Deny", ["iam:Create*", "iam:Attach*", "kms:CreateKey"]))
    lines = ["user create a:new --role admin", "key create a:owner", "iam group create a:new", "kms create a:new",
             "iam user set a:owner --attach IAMFullAccess"]
    assert operator.codes(lines) == dict.fromkeys(lines, DENIED)
    assert operator.run("user list").returncode == 0


def test_denied_tags_and_locks_are_left_out(store, main):
    bucket = main.bucket(ObjectLockEnabledForBucket=True)
    main.s3.put_object(Bucket=bucket, Key="key", Body=b"data", Tagging="project=apollo", ObjectLockLegalHoldStatus="ON")
    hidden = ["s3:GetObjectTagging", "s3:GetObjectLegalHold"]
    for statements, shows in ((), True), ((statement("Deny", hidden),), False):
        writer = Person(store, "writer", *statements)
        shown = writer.run(f"object show {bucket} key")
        assert (shown.returncode, "apollo" in shown.stdout, "hold" in shown.stdout) == (0, shows, shows)
        assert ("apollo" in writer.console(bucket).get("object?name=key").text) == shows
        assert writer.run(f"object get {bucket} key -").stdout == "data"
        # A copy would silently lack the tags.
        assert writer.run(f"object link {bucket} key {bucket} copy").returncode == (0 if shows else DENIED)


def test_a_deny_hides_the_settings_of_a_bucket_at_every_api(store, main):
    bucket = main.bucket(ObjectLockEnabledForBucket=True)
    main.swift.post_container(bucket, {"x-container-meta-colour": "crimson", "x-container-meta-web-index": "welcome"})

    def seen(action):
        person = Person(store, "admin", statement("Deny", action))
        shown = person.run(f"bucket show {bucket} --json")
        headers = str(person.user.swift.head_container(bucket))
        page = person.console(bucket).get("settings").text
        return {"native": shown.returncode, "tag": ("crimson" in shown.stdout, "crimson" in headers),
                "website": ("welcome" in shown.stdout, "welcome" in headers),
                "versioning": ("x-versions-enabled" in headers, "every version is kept" in page),
                "lock": "objects can be locked" in page}

    everything = {"native": 0, "tag": (True, True), "website": (True, True), "versioning": (True, True), "lock": True}
    no_native = everything | {"native": DENIED, "tag": (False, True), "website": (False, True)}
    assert seen("s3:DeleteBucket") == everything
    assert seen("s3:GetBucketTagging") == no_native | {"tag": (False, False)}
    assert seen("s3:GetBucketWebsite") == no_native | {"website": (False, False)}
    assert seen("s3:GetBucketVersioning") == no_native | {"versioning": (False, False)}
    assert seen("s3:GetBucketObjectLockConfiguration") == no_native | {"lock": False}


def test_a_change_by_a_user_who_may_not_see_the_bucket_is_reported_as_it_ends(store, main):
    bucket = main.bucket()
    person = Person(store, "admin", statement("Deny", "s3:GetBucketTagging"))
    assert person.run(f"bucket set {bucket} --property colour=red --json").returncode == 0
    assert person.run(f"bucket unset {bucket} --all-properties").returncode == DENIED
    assert main.swift.head_container(bucket)["x-container-meta-colour"] == "red"


@pytest.mark.parametrize("api", ["swift", "native"])
def test_a_later_deny_for_the_user_who_set_an_archive_stops_it(store, main, bucket, api):
    archive, setter = main.bucket(), Person(store, "writer")
    if api == "swift":
        assert setter.swift("POST", bucket, {"x-history-location": archive}) == 204
    else:
        assert setter.run(f"bucket set {bucket} -p swift:x-history-location={archive}").returncode == 0
    for change in f"set {bucket} -p swift:archive-user={main.name}", f"unset {bucket} -p swift:archive-user":
        assert "set the archive again" in setter.run(f"bucket {change}").stderr
    assert setter.run(f"bucket set {bucket} -p swift:archive-user={setter.name} -p colour=red").returncode == 0
    name = unique("deny")
    deny = statement("Deny", "s3:GetObject", f"arn:aws:s3:::{bucket}/*")
    store.cairn("iam", "policy", "put", f"a:{name}", "-", input=document(deny).encode())
    store.cairn("iam", "user", "set", setter.name, "--attach", name)

    def is_stopped():
        assert main.send("PUT", f"/{bucket}/key", b"secret").status == 403

    eventually(is_stopped)
    archived = main.keys(archive)
    with raises_s3_error(403) as response:
        main.s3.delete_object(Bucket=bucket, Key="key")
    assert "the user who set the archive" in response["Error"]["Message"]
    assert main.keys(archive) == archived
    main.swift.post_container(bucket, {"x-history-location": archive})
    main.s3.put_object(Bucket=bucket, Key="key")
    assert len(main.keys(archive)) == len(archived) + 1


@pytest.mark.parametrize("size", [0, 10, 1_000_000])
def test_the_command_line_discards_no_version_that_belongs_into_an_archive(store, main, size):
    bucket, archive, data = main.bucket(), main.bucket(), b"x" * size
    main.swift.post_container(bucket, {"x-history-location": archive})

    def run(*arguments, code=0):
        return store.cairn("object", *arguments, "-a", "a", input=data, code=code)

    run("put", bucket, "new", "-")
    main.s3.put_object(Bucket=bucket, Key="key", Body=b"old")
    run("put", bucket, "key", "-", code=CONFLICT)
    run("link", bucket, "new", bucket, "key", code=CONFLICT)
    run("truncate", bucket, "key", "0", code=CONFLICT)
    run("drain", bucket, "key", "--yes", code=CONFLICT)
    run("delete", bucket, "key", code=CONFLICT)
    run("delete", bucket, "key", "new", code=CONFLICT)
    assert "Swift archive" in Person(store, "writer").run(f"object put {bucket} key -").stderr
    assert (main.read(bucket, "key"), main.read(bucket, "new")) == (b"old", data)

    run("delete", bucket, "new", "--version", str(store.json("object", "show", bucket, "new", "-a", "a")["version"]))
    old_version = store.json("object", "show", bucket, "key", "-a", "a")["version"]
    store.cairn("bucket", "set", bucket, "-a", "a", "--versioning", "unlimited")
    run("put", bucket, "key", "-")
    run("truncate", bucket, "key", "0", "--version", str(old_version), code=CONFLICT)
    run("drain", bucket, "key", "--yes", code=CONFLICT)
    assert main.read(bucket, "key", VersionId="null") == b"old"
    store.cairn("bucket", "set", bucket, "-a", "a", "--keep-newest", "1")
    run("put", bucket, "key", "-", code=CONFLICT)
    store.cairn("bucket", "empty", bucket, "-a", "a", "--all-versions", "--yes")
    assert main.keys(bucket) == []


def test_an_archive_takes_no_version_past_a_deny_for_the_sender(store, main, bucket):
    archive = main.bucket()
    main.swift.post_container(bucket, {"x-versions-location": archive})
    for body in b"old", b"new":
        main.s3.put_object(Bucket=bucket, Key="key", Body=body)
    blind = Person(store, "writer", statement("Deny", "s3:GetObject", f"arn:aws:s3:::{bucket}/*"))
    assert [blind.swift("PUT", f"{bucket}/{key}") for key in ("key", "other")] == [403, 201]
    for action in "s3:GetObject", "s3:DeleteObject":
        outsider = Person(store, "writer", statement("Deny", action, f"arn:aws:s3:::{archive}/*"))
        assert outsider.swift("DELETE", f"{bucket}/key") == 403
    assert main.read(bucket, "key") == b"new"
    assert Person(store, "writer").swift("DELETE", f"{bucket}/key") == 204
    assert main.read(bucket, "key") == b"old"
