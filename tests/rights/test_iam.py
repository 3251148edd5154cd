"""The IAM API and the console's pages for it: their bounds, and what ceph's tests of IAM do not cover."""

import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import requests

from support.data import unique
from support.iam import client, denied, manager, new_user, policy
from support.store import User, raises_s3_error

BUILT_IN = "arn:aws:iam::aws:policy/"
TRUST = json.dumps({"Statement": {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "*"}}})


def assume(user, role):
    keys = client(user, "sts").assume_role(RoleArn=role["Arn"], RoleSessionName="test")["Credentials"]
    return client(User(user.store, "", None, keys["AccessKeyId"], keys["SecretAccessKey"]), token=keys["SessionToken"])


@pytest.fixture(scope="module")
def store(start):
    return start("--audit-file", "audit.jsonl")


@pytest.fixture
def account():
    return unique("iam")


@pytest.fixture
def admin(store, account):
    return manager(store, f"{account}:admin")


@pytest.fixture
def iam(admin):
    return client(admin)


def test_only_a_policy_allows_iam(store, main, admin):
    denied(client(main).list_users)
    denied(client(main).get_user, UserName="missing")
    assert "cairn iam" in denied(client(store.user("boss", "operator")).list_users)
    denied(client(admin.with_new_key(policy=policy("*"))).create_access_key)
    with raises_s3_error(403, "SignatureDoesNotMatch"):
        client(User(store, "", None, admin.access_key, "another secret")).list_users()
    with raises_s3_error(403, "InvalidClientTokenId"):
        client(User(store, "", None, "UNKNOWN", "another secret")).list_users()
    assert "MissingAuthenticationToken" in requests.post(store.url, {"Action": "ListUsers"}).text


def test_calls_stay_within_the_account(store, iam):
    stranger = manager(store, "foreign:stranger")
    arn = client(stranger).create_policy(PolicyName="p", PolicyDocument=policy("s3:*"))["Policy"]["Arn"]
    iam.create_policy(PolicyName="p", PolicyDocument=policy("s3:*"))
    assert denied(iam.get_policy, PolicyArn=arn) == denied(iam.get_policy, PolicyArn=arn + "-missing")
    denied(iam.delete_policy, PolicyArn=arn)
    denied(iam.attach_user_policy, UserName="admin", PolicyArn=arn)
    for name in ("stranger", stranger.name, "operator"):
        with raises_s3_error(404, "NoSuchEntity"):
            iam.create_access_key(UserName=name)
    with raises_s3_error(404, "NoSuchEntity"):
        iam.update_access_key(AccessKeyId=stranger.access_key, Status="Inactive")
    with raises_s3_error(404, "NoSuchEntity"):
        iam.delete_access_key(AccessKeyId=stranger.access_key)
    holders = iam.list_entities_for_policy(PolicyArn=BUILT_IN + "IAMFullAccess")["PolicyUsers"]
    assert [user["UserName"] for user in holders + iam.list_users()["Users"]] == ["admin", "admin"]


def test_restrictions_of_keys_hold(store, account, iam):
    disabled = store.user(f"{account}:app", "member")
    narrowed, limited = disabled.with_new_key(policy=policy("s3:GetObject")), disabled.with_new_key()
    store.cairn("key", "set", disabled.access_key, "--disable")
    store.cairn("iam", "limit", limited.name, "--key", limited.access_key, "--requests", 100)
    iam.update_access_key(UserName="app", AccessKeyId=disabled.access_key, Status="Inactive")
    denied(iam.update_access_key, UserName="app", AccessKeyId=disabled.access_key, Status="Active")
    for key in (disabled, narrowed, limited):
        denied(iam.delete_access_key, UserName="app", AccessKeyId=key.access_key)
    with raises_s3_error(409, "DeleteConflict"):
        iam.delete_user(UserName="app")


def test_base_roles_hold(store, account, iam):
    clerk = client(manager(store, f"{account}:clerk", "reader"))
    denied(clerk.create_access_key, UserName="admin")
    denied(clerk.create_login_profile, UserName="ADMIN", Password="long enough")
    iam.create_access_key(UserName="clerk")
    store.cairn("user", "create", f"{account}:images", "--role", "service")
    denied(iam.create_login_profile, UserName="images", Password="long enough")
    denied(iam.delete_user, UserName="images")

    store.cairn("iam", "role", "create", f"{account}:staff", "--issuer", "https://sso.test", "--audience", "cairn",
                "--claim", "groups=staff", "--base-role", "admin")
    denied(iam.update_assume_role_policy, RoleName="staff", PolicyDocument=TRUST)
    denied(iam.update_role, RoleName="staff", MaxSessionDuration=7200)
    iam.update_role(RoleName="staff", Description="keeps its base role")
    denied(iam.delete_role, RoleName="staff")


def test_limits_hold(store, account, admin, iam):
    iam.create_user(UserName="app")
    store.cairn("iam", "limit", f"{account}:app", "--requests", 100)
    iam.update_user(UserName="app", NewPath="/moved/")
    denied(iam.delete_user, UserName="app")

    by_user, by_key = manager(store, f"{account}:limited"), admin.with_new_key()
    store.cairn("iam", "limit", by_user.name, "--requests", 1000)
    store.cairn("iam", "limit", by_key.name, "--key", by_key.access_key, "--requests", 1000)
    role = iam.create_role(RoleName="manager", AssumeRolePolicyDocument=TRUST)["Role"]
    iam.attach_role_policy(RoleName="manager", PolicyArn=BUILT_IN + "IAMFullAccess")
    for limited in (client(by_user), client(by_key), assume(by_user, role)):
        limited.list_users()
        assert "limits" in denied(limited.create_user, UserName="free")
        assert "limits" in denied(limited.create_access_key, UserName="app")
    assume(admin, role).create_user(UserName="free")


def test_decision_sees_the_stored_path_and_spelling(store, account, iam):
    lead, users = client(new_user(store, iam, "lead")), f"arn:aws:iam::{account}:user"
    iam.create_user(UserName="Boss", Path="/team/")
    iam.put_user_policy(UserName="lead", PolicyName="a", PolicyDocument=policy("iam:*", f"{users}/team/*"))
    iam.put_user_policy(UserName="lead", PolicyName="d", PolicyDocument=policy("iam:*", f"{users}/team/Boss", "Deny"))
    lead.create_user(UserName="new", Path="/team/")
    lead.create_access_key(UserName="NEW")
    denied(lead.create_access_key, UserName="boss")
    denied(lead.create_user, UserName="outside")
    denied(lead.update_user, UserName="new", NewPath="/")
    denied(lead.update_user, UserName="lead", NewPath="/team/")
    assert denied(lead.get_user, UserName="admin") == denied(lead.get_user, UserName="missing")


def test_default_version_of_a_policy_is_in_effect(store, iam):
    app = new_user(store, iam, "app")
    named = {"PolicyArn": iam.create_policy(PolicyName="p", Path="/a/", PolicyDocument=policy("s3:*"))["Policy"]["Arn"]}
    iam.attach_user_policy(UserName="app", **named)
    narrow = policy("s3:GetObject", "arn:aws:s3:::logs/a b+%41&<é")
    for _ in range(4):
        iam.create_policy_version(PolicyDocument=narrow, **named)
    with raises_s3_error(409, "LimitExceeded"):
        iam.create_policy_version(PolicyDocument=narrow, **named)
    app.s3.list_buckets()
    iam.set_default_policy_version(VersionId="v2", **named)
    denied(app.s3.list_buckets)
    assert iam.get_policy_version(VersionId="v2", **named)["PolicyVersion"]["Document"] == json.loads(narrow)
    with raises_s3_error(409, "DeleteConflict"):
        iam.delete_policy_version(VersionId="v2", **named)
    iam.delete_policy_version(VersionId="v5", **named)
    iam.create_policy_version(PolicyDocument=policy("s3:*"), SetAsDefault=True, **named)
    app.s3.list_buckets()
    pages = iam.get_paginator("list_policy_versions").paginate(PaginationConfig={"PageSize": 2}, **named)
    assert list(pages.search("Versions[].VersionId")) == ["v6", "v4", "v3", "v2", "v1"]

    for only, names in [({"Scope": "Local"}, ["p"]), ({"PathPrefix": "/a/"}, ["p"]),
                        ({"Scope": "AWS", "OnlyAttached": True}, ["IAMFullAccess"])]:
        assert [one["PolicyName"] for one in iam.list_policies(**only)["Policies"]] == names
    assert not iam.list_entities_for_policy(EntityFilter="Role", **named)["PolicyUsers"]
    assert not iam.list_attached_user_policies(UserName="app", PathPrefix="/b/")["AttachedPolicies"]
    with raises_s3_error(409, "DeleteConflict"):
        iam.delete_policy(**named)
    denied(iam.create_policy_version, PolicyArn=BUILT_IN + "readonly", PolicyDocument=narrow)


def test_login_profile_is_the_password_and_no_log_has_secrets(store, account, iam):
    def logs_in(password):
        headers = {"X-Auth-User": f"{account}:app", "X-Auth-Key": password}
        return requests.get(store.ready["swift"] + "/auth/v1.0", headers=headers).ok

    app = new_user(store, iam, "app")
    with raises_s3_error(400, "PasswordPolicyViolation"):
        iam.create_login_profile(UserName="app", Password="short")
    iam.create_login_profile(UserName="app", Password="first-sesame")
    assert logs_in("first-sesame")
    iam.update_login_profile(UserName="app", Password="second-sesame")
    assert logs_in("second-sesame") and not logs_in("first-sesame")
    iam.delete_login_profile(UserName="app")
    assert not logs_in("second-sesame")
    denied(client(app).delete_user, UserName="admin")

    audit = Path(store.directory, "audit.jsonl").read_text()
    assert not any(secret in audit + store.log() for secret in ("sesame", app.secret_key))
    lines = [line for line in map(json.loads, audit.splitlines()) if line["api"] == "iam"]
    events = [(line.get("user"), line["action"], line["result"]) for line in lines]
    created = lines[events.index((f"{account}:admin", "iam:CreateAccessKey", "ok"))]
    assert created["target"] == f"user {account}:app, key {app.access_key}"
    assert events.count((f"{account}:app", "iam:DeleteUser", "denied")) == 1


def test_concurrent_changes_are_all_kept(iam):
    tags = [{"Key": f"k{n}", "Value": "v"} for n in range(10)]
    with ThreadPoolExecutor(len(tags)) as pool:
        list(pool.map(lambda tag: iam.tag_user(UserName="admin", Tags=[tag]), tags))
    iam.untag_user(UserName="admin", TagKeys=["K0"])
    assert iam.list_user_tags(UserName="admin")["Tags"] == iam.get_user()["User"]["Tags"] == tags[1:]


def test_rejected_call_changes_nothing(iam):
    with raises_s3_error(400, "ValidationError"):
        iam.create_user(UserName="bounded", PermissionsBoundary=BUILT_IN + "readonly")
    with raises_s3_error(400, "MalformedPolicyDocument"):
        iam.create_policy(PolicyName="p", PolicyDocument=policy("s3:GetObjekt"))
    with raises_s3_error(400, "MalformedPolicyDocument"):
        iam.create_role(RoleName="r", AssumeRolePolicyDocument=policy("s3:*"))
    with raises_s3_error(400, "InvalidAction"):
        iam.create_instance_profile(InstanceProfileName="p")
    summary = iam.get_account_summary()["SummaryMap"]
    assert [summary[kind] for kind in ("Users", "Policies", "Roles")] == [1, 0, 0]


def test_tags_of_s3_control_get_the_error_that_terraform_expects(main):
    response = main.send("GET", "/v20180820/tags/arn", headers={"x-amz-account-id": "111111111111"})
    assert (response.status, response.text("Code")) == (405, "MethodNotAllowed")


def test_console_needs_the_same_rights(store, account, admin, iam):
    def statuses(user):
        url, session = store.ready["console"], requests.Session()
        session.headers["Sec-Fetch-Site"] = "same-origin"
        session.post(f"{url}/login", {"user": user.name, "key": user.password}, allow_redirects=False)
        steps = [("GET", "iam"), ("GET", "identity?kind=user&name=admin"),
                 ("POST", "identity?kind=group&name=g&do=create"),
                 ("POST", "identity?kind=group&name=g&do=add&other=admin")]
        return [session.request(method, f"{url}/{page}", params={"account": account}, allow_redirects=False).status_code
                for method, page in steps]

    viewer = store.user(f"{account}:viewer")
    assert statuses(viewer) == statuses(manager(store, "foreign:stranger")) == [403] * 4
    iam.attach_user_policy(UserName="viewer", PolicyArn=BUILT_IN + "IAMReadOnlyAccess")
    assert statuses(viewer) == [200, 200, 403, 403]
    assert statuses(admin) == [200, 200, 303, 303]
    assert [user["UserName"] for user in iam.get_group(GroupName="g")["Users"]] == ["admin"]
