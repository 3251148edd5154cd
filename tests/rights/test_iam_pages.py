"""IAM's listings, page by page."""

import html
import re

import pytest

from support.console import ConsoleSession
from support.data import unique
from support.iam import client

NAMES = ["alice", "Bob", "bob2", "CAROL", "dave"]


@pytest.fixture
def admin(store):
    admin = store.user(f"{unique('pages')}:zadmin")
    store.cairn("iam", "user", "set", admin.name, "--attach", "IAMFullAccess")
    return admin


def pages(iam, call, **arguments):
    return list(iam.get_paginator(call).paginate(**arguments, PaginationConfig={"PageSize": 2}))


def test_pages_join_to_the_whole_listing(admin):
    iam = client(admin)
    readonly = "arn:aws:iam::aws:policy/readonly"
    iam.create_group(GroupName="staff")
    iam.attach_group_policy(GroupName="staff", PolicyArn=readonly)
    document = '{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": "*"}}'
    for number, name in enumerate(NAMES):
        iam.create_user(UserName=name, Path="/odd/" if number % 2 else "/")
        iam.add_user_to_group(GroupName="staff", UserName=name.swapcase())
        iam.attach_user_policy(UserName=name, PolicyArn=readonly)
        iam.create_policy(PolicyName=name, PolicyDocument=document)

    def listed(call, entries, field, **arguments):
        return [entry[field] for page in pages(iam, call, **arguments) for entry in page[entries]]

    assert listed("list_users", "Users", "UserName") == [*NAMES, "zadmin"]
    assert listed("list_users", "Users", "UserName", PathPrefix="/odd/") == NAMES[1::2]
    assert sorted(listed("get_group", "Users", "UserName", GroupName="staff")) == sorted(NAMES)
    built_in = listed("list_policies", "Policies", "PolicyName", Scope="AWS")
    assert "readonly" in built_in and listed("list_policies", "Policies", "PolicyName", Scope="Local") == NAMES
    assert listed("list_policies", "Policies", "PolicyName") == sorted(NAMES + built_in, key=str.lower)
    for only, users, groups in (({}, NAMES, ["staff"]), ({"EntityFilter": "User"}, NAMES, []),
                                ({"EntityFilter": "Group"}, [], ["staff"])):
        call = "list_entities_for_policy"
        assert sorted(listed(call, "PolicyUsers", "UserName", PolicyArn=readonly, **only)) == sorted(users)
        assert listed(call, "PolicyGroups", "GroupName", PolicyArn=readonly, **only) == groups


def test_the_console_lists_200_names_at_a_time(store, admin):
    iam = client(admin)
    for number in range(201):
        iam.create_group(GroupName=f"group{number:03}")
    browser = ConsoleSession(store, admin.name, None, admin.password)
    browser.params = {"account": admin.account}
    first = browser.get("iam").text
    assert "group199" in first and "name=group200" not in first
    browser.params = {}
    second = browser.get(html.unescape(re.search(r'href="([^"]*)">Next page', first)[1])).text
    assert "group200" in second and "group199" not in second
