"""The administrative operations: who may do each by the manual, and its request in every way in.

In a request, `$n` is the name of its subject, `$before` sorts just before that name, and `$caller` is the caller.
"""

import json
from collections.abc import Callable
from dataclasses import dataclass, field

# Without an account, an operator's `mc admin` works in `default`. So all subjects are there.
TENANTS = frozenset({"admin", "writer", "reader", "member", "service"})
ROLES = TENANTS | {"operator", "reseller", "viewer"}

OPERATORS = frozenset({"operator"})
RESELLERS = OPERATORS | {"reseller"}
ADMINS = RESELLERS | {"admin"}
WRITERS = ADMINS | {"writer"}
READERS = WRITERS | {"reader"}
VIEWERS = frozenset({"viewer"})

DOCUMENT = json.dumps({"Version": "2012-10-17", "Statement": [
    {"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::photos/*"]}]})
SECRET = "a-secret-of-the-test"
LARGEST_ACCOUNT = "the-largest-account"

# The subjects, as declarations.
ACCOUNT = "[account.$n]"
BUCKET = "[account.default.bucket.$n]"
POLICY = "[account.default.policy.$n]\nfile = 'document'"
USER = "[account.default.user.$n]\nbase_role = 'member'"
USER_WITH_KEY = USER + "\nkeys.$n-key.secret = { file = 'secret' }"
USER_WITH_POLICY = USER + "\npolicies = ['AmazonS3ReadOnlyAccess']"
OWN_KEY = "[$callers_table.keys.$n-key]\nsecret = { file = 'secret' }"


@dataclass(frozen=True)
class Operation:
    # A Deny of any one of these actions refuses the operation.
    actions: str
    # The base roles that may do it without a policy.
    roles: frozenset[str]
    # The further roles that may do it under an Allow of everything. `mc` and `iam` have IAM's rules instead.
    with_allow: frozenset[str] = frozenset()
    # The declarations of the subject.
    given: str = ""
    # For a change: whether it was made, given a `State` and the subject's name.
    is_done: Callable | None = None
    # What the response must name. A page of the console leaves out a list that is refused.
    lists: str = ""
    # Whether every way in may answer a caller who lacks the right with a smaller report.
    narrows: bool = False
    # Whether the subject looks missing to a caller without the right, as another user's key does.
    hides: bool = False
    # The roles that one way in refuses by design, although the others admit them.
    closed: dict[str, frozenset[str]] = field(default_factory=dict)
    # Whether the response must have the ID of a new key.
    returns_key: bool = False

    # The admin API's operation and its fields.
    api: tuple[str, dict] | None = None
    command: str | None = None
    # The method and the page. A POST's parameters are sent as a form.
    console: str | None = None
    # The method, the path below /minio/admin/v3/, and after a blank the body.
    mc: str | None = None
    # The IAM API's action, and its parameters.
    iam: str | None = None


def named_bucket(**more):
    return {"account": "default", "bucket": "$n"} | more


def association(policy):
    return json.dumps({"user": "$n", "policies": [policy]})


def is_attached(state, n):
    return "AmazonS3ReadOnlyAccess" in state.rights[n]["policyName"]


def is_disabled(state, n):
    return state.rights[n]["status"] == "disabled"


def owns_key(state, n):
    return any(key["user"] == f"default:{n}" for key in state.keys.values())


IN_BUCKET = "account=default&container=$n"
USERS_RIGHTS = "identity?account=default&kind=user&name=$n"
NAMED_POLICY = "identity?account=default&kind=policy&name=$n"
POLICY_ARN = "PolicyArn=arn:aws:iam::default:policy/$n"
BUILT_IN_ARN = "PolicyArn=arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
DENY_ALL = json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Action": "*", "Resource": "*"}]})

# A viewer's console has only the tabs Health, Activity and Space.
NO_TAB = {"console": VIEWERS}
# A command writes an identity with `cairn:PutIdentity` or `cairn:DeleteIdentity`, which no Allow grants: that is
# the recorded decision, and `crates/operate/DECISIONS.md` has the reason.
OPERATORS_COMMAND = {"command": TENANTS}

OPERATIONS = {
    "status": Operation(
        "cairn:GetStatus", OPERATORS | VIEWERS,
        api=("GetStatus", {}), command="status", console="GET health"),
    "usage of the store": Operation(
        "cairn:GetUsage", OPERATORS | VIEWERS, lists=LARGEST_ACCOUNT, narrows=True,
        api=("GetUsage", {}), command="usage", console="GET space"),
    "usage of an account": Operation(
        "s3:ListAllMyBuckets", ADMINS | VIEWERS,
        api=("GetUsage", {"account": "default"}), command="usage --account default",
        console="GET space?account=default"),

    "list accounts": Operation(
        "cairn:ListAccounts", RESELLERS | VIEWERS, given=ACCOUNT, lists="$n", closed=NO_TAB,
        api=("ListAccounts", {}), command="account list", console="GET files"),
    "show an account": Operation(
        "s3:ListAllMyBuckets", READERS | VIEWERS, TENANTS,
        api=("GetAccount", {"account": "default"}), command="account show default"),
    "show another account": Operation(
        "s3:ListAllMyBuckets", RESELLERS | VIEWERS, given=ACCOUNT,
        api=("GetAccount", {"account": "$n"}), command="account show $n"),
    "create an account": Operation(
        "cairn:CreateAccount", RESELLERS, is_done=lambda state, n: n in state.accounts,
        api=("CreateAccount", {"account": "$n"}), command="account create $n"),
    "set an account's quota": Operation(
        "cairn:SetAccountQuota", RESELLERS, given=ACCOUNT, is_done=lambda state, n: state.accounts[n]["quota"] == 5000,
        api=("UpdateAccount", {"account": "$n", "quota": 5000}), command="account set $n --quota 5000"),
    "suspend an account": Operation(
        "cairn:SetSuspended", OPERATORS, given=ACCOUNT, is_done=lambda state, n: state.accounts[n]["suspended"],
        api=("UpdateAccount", {"account": "$n", "suspended": True}), command="account set $n --disable"),
    "delete an account": Operation(
        "cairn:DeleteAccount", RESELLERS, given=ACCOUNT, is_done=lambda state, n: n not in state.accounts,
        api=("DeleteAccount", {"account": "$n"}), command="account delete $n"),

    "list users": Operation(
        "iam:ListUsers cairn:ListUsers", OPERATORS, given=USER, lists="$n",
        api=("ListUsers", {"account": "default"}), command="user list --account default",
        console="GET access?after=default:$before", mc="GET list-users", iam="ListUsers?MaxItems=1000"),
    "show a user": Operation(
        "iam:GetUser cairn:ShowUser", OPERATORS, given=USER,
        api=("GetUser", {"user": "default:$n"}), command="user show default:$n", console="GET user?user=default:$n",
        mc="GET user-info?accessKey=$n", iam="GetUser?UserName=$n"),
    "create a user": Operation(
        "iam:CreateUser cairn:PutUser", OPERATORS, is_done=lambda state, n: f"default:{n}" in state.users,
        api=("CreateUser", {"user": "default:$n", "role": "member"}), command="user create default:$n --role member",
        console="POST user?do=create&user=default:$n&role=member",
        mc="PUT add-user?accessKey=$n " + json.dumps({"secretKey": SECRET}), iam="CreateUser?UserName=$n"),
    "set a user's role": Operation(
        "iam:UpdateUser cairn:PutUser", OPERATORS, given=USER,
        is_done=lambda state, n: state.users[f"default:{n}"]["role"] == "reader",
        api=("UpdateUser", {"user": "default:$n", "role": "reader"}), command="user set default:$n --role reader",
        console="POST user?do=role&user=default:$n&role=reader"),
    "replace a user's password": Operation(
        "iam:UpdateLoginProfile", OPERATORS, given=USER,
        is_done=lambda state, n: state.users[f"default:{n}"]["changed"] > state.users[f"default:{n}"]["created"],
        api=("UpdateUser", {"user": "default:$n", "new_password": True}), command="user set default:$n --new-password",
        console="POST user?do=key&user=default:$n"),
    "suspend a user": Operation(
        "cairn:SetSuspended", OPERATORS, given=USER, is_done=lambda state, n: state.users[f"default:{n}"]["suspended"],
        api=("UpdateUser", {"user": "default:$n", "suspended": True}), command="user set default:$n --disable",
        console="POST user?do=suspend&user=default:$n"),
    "delete a user": Operation(
        "iam:DeleteUser cairn:DeleteUser", OPERATORS, given=USER,
        is_done=lambda state, n: f"default:{n}" not in state.users,
        api=("DeleteUser", {"user": "default:$n"}), command="user delete default:$n",
        console="POST user?do=delete&user=default:$n", mc="DELETE remove-user?accessKey=$n",
        iam="DeleteUser?UserName=$n"),

    "list a user's keys": Operation(
        "iam:ListAccessKeys", OPERATORS | VIEWERS, given=USER_WITH_KEY, lists="$n", closed=NO_TAB,
        api=("ListKeys", {"user": "default:$n"}), command="key list default:$n", console="GET user?user=default:$n",
        mc="GET list-service-accounts?user=$n", iam="ListAccessKeys?UserName=$n"),
    "create a user's key": Operation(
        "iam:CreateAccessKey", OPERATORS, given=USER, is_done=owns_key, returns_key=True,
        api=("CreateKey", {"user": "default:$n"}), command="key create default:$n",
        console="POST key?do=create&user=default:$n", mc='PUT add-service-account {"targetUser": "$n"}',
        iam="CreateAccessKey?UserName=$n"),
    "disable a user's key": Operation(
        "iam:UpdateAccessKey", OPERATORS, given=USER_WITH_KEY,
        is_done=lambda state, n: not state.keys[f"{n}-key"]["enabled"], hides=True,
        api=("UpdateKey", {"access_key": "$n-key", "enabled": False}), command="key set $n-key --disable",
        console="POST key?do=off&user=default:$n&id=$n-key",
        iam="UpdateAccessKey?UserName=$n&AccessKeyId=$n-key&Status=Inactive"),
    "delete a user's key": Operation(
        "iam:DeleteAccessKey", OPERATORS, given=USER_WITH_KEY, is_done=lambda state, n: not owns_key(state, n),
        hides=True,
        api=("DeleteKey", {"access_key": "$n-key"}), command="key delete $n-key",
        console="POST key?do=delete&user=default:$n&id=$n-key", mc="DELETE delete-service-account?accessKey=$n-key",
        iam="DeleteAccessKey?UserName=$n&AccessKeyId=$n-key"),

    "list one's own keys": Operation(
        "iam:ListAccessKeys", ROLES, given=OWN_KEY, lists="$n", closed=NO_TAB,
        api=("ListKeys", {"user": "$caller"}), command="key list $caller", console="GET access"),
    "create one's own key": Operation(
        "iam:CreateAccessKey", ROLES - VIEWERS, returns_key=True,
        api=("CreateKey", {"user": "$caller"}), command="key create $caller",
        console="POST key?do=create&user=$caller"),
    "disable one's own key": Operation(
        "iam:UpdateAccessKey", ROLES - VIEWERS, given=OWN_KEY,
        is_done=lambda state, n: not state.keys[f"{n}-key"]["enabled"],
        api=("UpdateKey", {"access_key": "$n-key", "enabled": False}), command="key set $n-key --disable",
        console="POST key?do=off&user=$caller&id=$n-key"),
    "delete one's own key": Operation(
        "iam:DeleteAccessKey", ROLES - VIEWERS, given=OWN_KEY, is_done=lambda state, n: f"{n}-key" not in state.keys,
        api=("DeleteKey", {"access_key": "$n-key"}), command="key delete $n-key",
        console="POST key?do=delete&user=$caller&id=$n-key"),

    "list buckets": Operation(
        "s3:ListAllMyBuckets", READERS | VIEWERS, TENANTS, given=BUCKET, lists="$n",
        api=("ListBuckets", {"account": "default"}), command="bucket list -a default",
        console="GET files?account=default&after=$before"),
    "show a bucket": Operation(
        "s3:GetBucketLocation", READERS, TENANTS, given=BUCKET,
        api=("GetBucket", named_bucket()), command="bucket show -a default $n", console=f"GET settings?{IN_BUCKET}"),
    "create a bucket": Operation(
        "s3:CreateBucket", WRITERS, TENANTS, is_done=lambda state, n: n in state.buckets,
        api=("CreateBucket", named_bucket()), command="bucket create -a default $n", console=f"POST files?{IN_BUCKET}"),
    "set a bucket's quota": Operation(
        "cairn:SetQuota", ADMINS, given=BUCKET, is_done=lambda state, n: state.buckets[n]["quota_bytes"] == 5000,
        api=("UpdateBucket", named_bucket(quota=5000)), command="bucket set -a default $n --quota 5000",
        console=f"POST settings?{IN_BUCKET}&do=quota&quota=5000B"),
    "purge a bucket": Operation(
        "s3:DeleteObjectVersion s3:DeleteObject", WRITERS, TENANTS, given=BUCKET,
        command="bucket purge -a default $n --keep 1",
        console=f"POST maintenance?{IN_BUCKET}&do=purge&keep=1&sure=yes"),
    "count a bucket again": Operation(
        "cairn:RefreshContainer", WRITERS, given=BUCKET,
        command="bucket refresh -a default $n", console=f"POST maintenance?{IN_BUCKET}&do=refresh"),
    "take a snapshot": Operation(
        "s3:CreateBucket s3:GetObject cairn:SetFrozen", WRITERS, given=BUCKET,
        is_done=lambda state, n: f"{n}-copy" in state.buckets,
        command="bucket snapshot -a default $n $n-copy",
        console=f"POST maintenance?{IN_BUCKET}&do=snapshot&to=$n-copy"),
    "delete a bucket": Operation(
        "s3:DeleteBucket", WRITERS, TENANTS, given=BUCKET, is_done=lambda state, n: n not in state.buckets,
        api=("DeleteBucket", named_bucket()), command="bucket delete -a default $n",
        console=f"POST delete?{IN_BUCKET}&whole=yes&sure=yes"),

    "apply declarations": Operation(
        "iam:CreateUser", OPERATORS, is_done=lambda state, n: f"default:{n}" in state.users,
        api=("Apply", {"declarations": USER}), command="apply user.toml"),

    "list policies": Operation(
        "iam:ListPolicies", OPERATORS, TENANTS, given=POLICY, lists="$n",
        command="iam policy list default", console="GET iam?account=default&policy=$before",
        mc="GET list-canned-policies", iam="ListPolicies?MaxItems=1000"),
    "show a policy": Operation(
        "iam:GetPolicyVersion", OPERATORS, TENANTS, given=POLICY, lists="photos",
        command="iam policy show default:$n", console=f"GET {NAMED_POLICY}", mc="GET info-canned-policy?name=$n",
        iam=f"GetPolicyVersion?{POLICY_ARN}&VersionId=v1"),
    "create a policy": Operation(
        "iam:CreatePolicy", OPERATORS, TENANTS, is_done=lambda state, n: f"default:{n}" in state.policies,
        closed=OPERATORS_COMMAND,
        command="iam policy put default:$n document.json", console=f"POST {NAMED_POLICY}&do=create&text={DOCUMENT}",
        mc=f"PUT add-canned-policy?name=$n {DOCUMENT}", iam=f"CreatePolicy?PolicyName=$n&PolicyDocument={DOCUMENT}"),
    "delete a policy": Operation(
        "iam:DeletePolicy", OPERATORS, TENANTS, given=POLICY,
        is_done=lambda state, n: f"default:{n}" not in state.policies, closed=OPERATORS_COMMAND,
        command="iam policy delete default:$n", console=f"POST {NAMED_POLICY}&do=delete",
        mc="DELETE remove-canned-policy?name=$n", iam=f"DeletePolicy?{POLICY_ARN}"),
    "attach a policy": Operation(
        "iam:AttachUserPolicy", OPERATORS, TENANTS, given=USER, is_done=is_attached, closed=OPERATORS_COMMAND,
        command="iam user set default:$n --attach AmazonS3ReadOnlyAccess",
        console=f"POST {USERS_RIGHTS}&do=attach&other=AmazonS3ReadOnlyAccess",
        mc="POST idp/builtin/policy/attach " + association("AmazonS3ReadOnlyAccess"),
        iam=f"AttachUserPolicy?UserName=$n&{BUILT_IN_ARN}"),
    "detach a policy": Operation(
        "iam:DetachUserPolicy", OPERATORS, TENANTS, given=USER_WITH_POLICY,
        is_done=lambda state, n: not is_attached(state, n), closed=OPERATORS_COMMAND,
        command="iam user set default:$n --detach AmazonS3ReadOnlyAccess",
        console=f"POST {USERS_RIGHTS}&do=detach&other=AmazonS3ReadOnlyAccess",
        mc="POST idp/builtin/policy/detach " + association("AmazonS3ReadOnlyAccess"),
        iam=f"DetachUserPolicy?UserName=$n&{BUILT_IN_ARN}"),
    "put an inline policy": Operation(
        "iam:PutUserPolicy", OPERATORS, TENANTS, given=USER, is_done=is_disabled,
        console=f"POST {USERS_RIGHTS}&do=save&other=minio-disabled&text={DENY_ALL}",
        mc="PUT set-user-status?accessKey=$n&status=disabled",
        iam=f"PutUserPolicy?UserName=$n&PolicyName=minio-disabled&PolicyDocument={DENY_ALL}"),

    # The remaining routes of `mc admin`, each beside the call of IAM with its action.
    "set a user's policies": Operation(
        "iam:AttachUserPolicy", OPERATORS, given=USER, is_done=is_attached,
        mc="PUT set-user-or-group-policy?userOrGroup=$n&policyName=AmazonS3ReadOnlyAccess",
        iam=f"AttachUserPolicy?UserName=$n&{BUILT_IN_ARN}"),
    "show a service account": Operation(
        "iam:ListAccessKeys", OPERATORS, given=USER_WITH_KEY,
        mc="GET info-service-account?accessKey=$n-key", iam="ListAccessKeys?UserName=$n"),
    "show an access key": Operation(
        "iam:ListAccessKeys", OPERATORS, given=USER_WITH_KEY,
        mc="GET info-access-key?accessKey=$n-key", iam="ListAccessKeys?UserName=$n"),
    "ask whether the server responds": Operation(
        "iam:ListUsers", OPERATORS, mc="GET info", iam="ListUsers?MaxItems=1"),
}
