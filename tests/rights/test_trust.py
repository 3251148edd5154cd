"""Which trust policies are accepted, and which tokens they admit."""

import json
import re

import pytest

from support.data import unique
from support.issuer import Signer, client
from support.store import Store, raises_s3_error

GITHUB, GOOGLE, PRIVATE = "token.actions.githubusercontent.com", "accounts.google.com", "sso.test"
SIGNERS = {name: Signer(f"https://{name}") for name in (GITHUB, GOOGLE, PRIVATE)}


@pytest.fixture(scope="module")
def key_files(tmp_path_factory):
    return tmp_path_factory.mktemp("keys")


@pytest.fixture(scope="module")
def store(key_files):
    settings = ""
    for name, signer in SIGNERS.items():
        (keys := key_files / name).write_text(json.dumps(signer.keys))
        settings += f'[[oidc]]\nissuer = "{signer.url}"\njwks_file = "{keys}"\n'
    with Store(settings=settings) as store:
        store.cairn("iam", "user", "set", store.user().name, "--attach", "IAMFullAccess")
        for signer in SIGNERS.values():
            store.cairn("iam", "role", "create", f"main:{unique('first')}", "--issuer", signer.url,
                        "--audience", "cairn", "--claim", "sub=first")
        yield store
    assert not store.faults()


@pytest.fixture
def iam(main):
    return client(main.store.url, "iam", {"AccessKeyId": main.access_key, "SecretAccessKey": main.secret_key})


def statement(issuer, condition, effect="Allow"):
    """`condition` is like `StringEquals sub ann bob`."""
    operator, claim, *values = condition.split()
    return {"Effect": effect, "Action": "sts:AssumeRoleWithWebIdentity", "Principal": {"Federated": issuer},
            "Condition": {operator: {f"{issuer}:{claim}": values}}}


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def assume(store, role, issuer=PRIVATE, **claims):
    return client(store.url, "sts").assume_role_with_web_identity(
        RoleArn=f"arn:aws:iam::main:role/{role}", RoleSessionName="job",
        WebIdentityToken=SIGNERS[issuer].token(**claims))["Credentials"]


def test_only_google_may_leave_out_the_scheme_of_its_issuer(store, iam):
    for issuer in GOOGLE, PRIVATE:
        iam.create_role(RoleName=issuer, AssumeRolePolicyDocument=policy(statement(issuer, "StringEquals sub ann")))
    assume(store, GOOGLE, GOOGLE, iss=GOOGLE)
    with raises_s3_error(400, "InvalidIdentityToken"):
        assume(store, PRIVATE, iss=PRIVATE)


def test_no_token_is_accepted_without_the_file_of_keys(store, iam, key_files):
    iam.create_role(RoleName="filed", AssumeRolePolicyDocument=policy(statement(PRIVATE, "StringEquals sub ann")))
    assume(store, "filed", sub="ann")
    keys = key_files / PRIVATE
    text = keys.read_text()
    try:
        for withdraw in (lambda: keys.write_text(""), keys.unlink):
            withdraw()
            with raises_s3_error(400, "IDPCommunicationError"):
                assume(store, "filed", sub="ann")
    finally:
        keys.write_text(text)
    assume(store, "filed", sub="ann")


def test_an_operator_role_needs_a_claim_in_each_statement(store, tmp_path):
    named = statement(PRIVATE, "StringEquals groups storage")
    for condition in ["StringEquals aud cairn", "StringLike sub ann *", "StringNotEquals sub bob", "Null sub false"]:
        text = policy(named, statement(PRIVATE, condition))
        error = store.cairn("iam", "role", "create", "ops", "--base-role", "operator", "--trust-file", "-",
                            input=text.encode(), code=2)
        assert re.search(b"statement 2: .* must require a claim", error), condition
    (tmp_path / "trust.json").write_text(text)
    (tmp_path / "store.toml").write_text('[role.ops]\nbase_role = "operator"\ntrust_file = "trust.json"\n')
    assert b"must require a claim" in store.cairn("apply", tmp_path / "store.toml", code=2)
    assert b"must require a claim" in store.cairn(
        "iam", "role", "create", "ops", "--base-role", "operator", "--issuer", f"https://{PRIVATE}",
        "--audience", "cairn", "--claim", "azp=cairn", code=2)


def test_a_role_for_github_must_name_the_owner(store, iam):
    iam.create_role(RoleName="deploy", AssumeRolePolicyDocument=policy(statement(GITHUB, "StringLike sub repo:acme/*")))
    for condition in ["StringEquals aud cairn", "StringLike sub repo:*", "StringEquals ref refs/heads/main"]:
        text = policy(statement(GITHUB, condition))
        with raises_s3_error(400, "MalformedPolicyDocument"):
            iam.create_role(RoleName="open", AssumeRolePolicyDocument=text)
        with raises_s3_error(400, "MalformedPolicyDocument"):
            iam.update_assume_role_policy(RoleName="deploy", PolicyDocument=text)
    assume(store, "deploy", GITHUB, sub="repo:acme/app:ref:refs/heads/main")
    with raises_s3_error(403):
        assume(store, "deploy", GITHUB, sub="repo:stranger/app:ref:refs/heads/main")


def test_a_listed_azp_counts_as_the_audience(store):
    store.cairn("iam", "role", "create", "main:backup", "--issuer", f"https://{PRIVATE}", "--audience", "backup")
    assume(store, "backup", aud="account", azp="backup")
    with raises_s3_error(400, "InvalidIdentityToken"):
        assume(store, "backup", aud="account", azp="wiki")
    with raises_s3_error(403):
        assume(store, "backup", aud="account", azp="cairn")


@pytest.mark.parametrize("overage", [{"_claim_names": {"groups": "src1"}}, {"hasgroups": True}])
def test_a_deny_holds_for_groups_that_the_token_only_refers_to(store, iam, bucket, overage):
    everybody = statement(PRIVATE, "StringEquals aud cairn")
    staff, reader = unique("staff"), unique("reader")
    iam.create_role(RoleName=staff, AssumeRolePolicyDocument=policy(
        everybody, statement(PRIVATE, "ForAnyValue:StringEquals groups contractors", "Deny")))
    assume(store, staff)
    with raises_s3_error(403) as response:
        assume(store, staff, **overage)
    assert "the claim groups, which the token only refers to" in response["Error"]["Message"]

    iam.create_role(RoleName=reader, AssumeRolePolicyDocument=policy(everybody))
    rule = {"Action": "s3:*", "Resource": "*"}
    contractors = {"ForAnyValue:StringEquals": {"jwt:groups": "contractors"}}
    iam.put_role_policy(RoleName=reader, PolicyName="p", PolicyDocument=policy(
        rule | {"Effect": "Allow"}, rule | {"Effect": "Deny", "Condition": contractors}))
    client(store.url, "s3", assume(store, reader)).list_objects_v2(Bucket=bucket)
    with raises_s3_error(403) as response:
        client(store.url, "s3", assume(store, reader, **overage)).list_objects_v2(Bucket=bucket)
    assert "only referred to" in response["Error"]["Message"]
