"""Suspensions, access keys that expire, what a session takes from its user, and who gets a name."""

import json
import pathlib
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest
import requests
from botocore.exceptions import ClientError
from swiftclient.utils import generate_temp_url

from support.console import ConsoleSession
from support.data import unique
from support.issuer import Issuer, client
from support.store import Store, User, raises_s3_error
from support.waiting import eventually

# The promised five seconds, and time for the last request that began within them.
DELAY_SECONDS = 5.2
# Exit codes of the command line.
DENIED = 4
NOT_FOUND = 5
CONFLICT = 6


def policy(effect, action, **more):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": effect, "Action": action, **more}]})


@pytest.fixture(scope="module")
def issuer():
    with Issuer() as issuer:
        yield issuer


@pytest.fixture(scope="module")
def store(issuer):
    with Store("--cdn-listen", "127.0.0.1:0", settings=f'[[oidc]]\nissuer = "{issuer.url}"\n') as store:
        yield store
    assert not store.faults()


def new_user(store, role="admin", account=None):
    return store.user(f"{account or unique('account')}:{unique('user')}", role)


def service(user, name):
    return client(user.store.url, name, {"AccessKeyId": user.access_key, "SecretAccessKey": user.secret_key})


def private_file(store, text):
    path = pathlib.Path(store.directory, unique("file") + ".toml")
    path.touch(0o600)
    path.write_text(text)
    return path


def run_as(user, *arguments, **more):
    """Runs the command line with a user's password."""
    text = f'address = "{user.store.ready["address"]}"\nuser = "{user.name}"\nkey = "{user.password}"\n'
    return user.store.cairn(*arguments, "--credentials", private_file(user.store, text), **more)


def create_role(store, account, user):
    """A role with all rights in `account` that trusts `user`. Returns the arguments of AssumeRole."""
    name = unique("role")
    principal = {"AWS": f"arn:aws:iam::{user.name.replace(':', ':user/')}"}
    store.cairn("iam", "role", "create", f"{account}:{name}", "--attach", "readwrite", "--attach", "IAMFullAccess",
                "--trust-file", "-", input=policy("Allow", "sts:AssumeRole", Principal=principal).encode())
    return {"RoleArn": f"arn:aws:iam::{account}:role/{name}", "RoleSessionName": "job"}


def session(store, response, name="s3"):
    return client(store.url, name, response["Credentials"])


def is_allowed(call, **arguments):
    try:
        call(**arguments)
    except ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] in (400, 403), error
        return False
    return True


def is_served(response):
    assert response.status_code in (200, 303, 401, 403), response.text
    return response.status_code == 200


def working(ways):
    return {name for name, works in ways.items() if works()}


def ways_of_user(store, user, bucket, foreign_role):
    """Returns the credentials that a lifted suspension revives, and those that stay invalid."""
    url, token = user.swift.get_auth()
    login = {"X-Auth-User": user.name, "X-Auth-Key": user.password}
    browser = ConsoleSession(store, user.name, bucket, user.password)
    link = user.s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "o"})
    own = session(store, service(user, "sts").get_session_token())
    assumed = session(store, service(user, "sts").assume_role(**foreign_role))
    lasting = {
        "key": lambda: is_allowed(user.s3.list_buckets),
        "sts": lambda: is_allowed(service(user, "sts").get_caller_identity),
        "presigned": lambda: is_served(requests.get(link)),
        "password": lambda: is_served(requests.get(store.ready["swift"] + "/auth/v1.0", headers=login)),
    }
    return lasting, {
        "token": lambda: is_served(requests.get(f"{url}/{bucket}/o", headers={"X-Auth-Token": token})),
        "console": lambda: is_served(browser.get("access")),
        "session": lambda: is_allowed(own.list_buckets),
        "foreign role": lambda: is_allowed(assumed.list_buckets),
    }


def ways_into_account(store, issuer, admin, bucket, stranger):
    """Like `ways_of_user`, for the callers that are no users of the account."""
    account, cdn = admin.account, store.ready["cdn"]
    admin.s3.put_bucket_policy(Bucket=bucket, Policy=policy(
        "Allow", "s3:GetObject", Principal="*", Resource=f"arn:aws:s3:::{bucket}/*"))
    admin.s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration={"IndexDocument": {"Suffix": "o"}})
    admin.swift.post_account({"X-Account-Meta-Temp-URL-Key": "secret"})
    admin.swift.post_container(bucket, {"X-Container-Read": ".r:*"})
    token = {"X-Auth-Token": admin.swift.get_auth()[1]}
    public = requests.put(f"{cdn}/v1/AUTH_{account}/{bucket}", headers=token).headers["X-CDN-URI"]
    path = f"/v1/AUTH_{account}/{bucket}/o"
    temp_url = store.ready["swift"] + generate_temp_url(path, 600, "secret", "GET")
    store.cairn("iam", "role", "create", f"{account}:web", "--attach", "readwrite", "--issuer", issuer.url,
                "--audience", "cairn", "--claim", "sub=ann")
    web = {"RoleArn": f"arn:aws:iam::{account}:role/web", "RoleSessionName": "job", "WebIdentityToken": issuer.token()}
    assume_web = client(store.url, "sts").assume_role_with_web_identity
    of_web = session(store, assume_web(**web))
    role = create_role(store, account, stranger)
    of_stranger = session(store, service(stranger, "sts").assume_role(**role))
    copy = {"Bucket": stranger.bucket(), "Key": "o", "CopySource": f"{bucket}/o"}
    lasting = {
        "anonymous": lambda: is_allowed(store.anonymous.s3.head_object, Bucket=bucket, Key="o"),
        "stranger": lambda: is_allowed(stranger.s3.head_object, Bucket=bucket, Key="o"),
        "copy": lambda: is_allowed(stranger.s3.copy_object, **copy),
        "website": lambda: store.website(bucket).status == 200,
        "swift acl": lambda: is_served(requests.get(store.ready["swift"] + path)),
        "temp url": lambda: is_served(requests.get(temp_url)),
        "cdn": lambda: is_served(requests.get(f"{public}/o")),
        "assume web": lambda: is_allowed(assume_web, **web),
        "assume": lambda: is_allowed(service(stranger, "sts").assume_role, **role),
    }
    return lasting, {
        "web session": lambda: is_allowed(of_web.list_buckets),
        "stranger's session": lambda: is_allowed(of_stranger.list_buckets),
    }


def test_a_suspension_ends_every_way_in(store, issuer):
    stranger = new_user(store)
    cases = []
    for noun in ("user", "account"):
        user = new_user(store)
        bucket = user.bucket()
        user.s3.put_object(Bucket=bucket, Key="o", Body=b"data")
        lasting, ending = ways_of_user(store, user, bucket, create_role(store, stranger.account, user))
        if noun == "account":
            more_lasting, more_ending = ways_into_account(store, issuer, user, bucket, stranger)
            lasting |= more_lasting
            ending |= more_ending
        name = user.name if noun == "user" else user.account
        cases.append(SimpleNamespace(noun=noun, name=name, user=user, bucket=bucket, lasting=lasting,
                                     ways=lasting | ending))
    operator = User(store, "operator").with_new_key()
    for case in cases:
        assert working(case.ways) == set(case.ways)
        run_as(case.user, case.noun, "set", case.name, "--disable", code=DENIED)
        store.cairn(case.noun, "set", case.name, "--disable")
    time.sleep(DELAY_SECONDS)
    for case in cases:
        assert working(case.ways) == set()
        assert b"suspended" in run_as(case.user, "bucket", "list", code=DENIED)
        assert store.json(case.noun, "show", case.name)["suspended"]
        assert [row["suspension"] for row in store.rows("user", "list", "--account", case.user.account)] == [case.noun]
        store.cairn("iam", "check", case.user.name, "s3:ListBucket", case.bucket, code=1)
        assert operator.read(case.bucket, "o") == b"data"
        assert store.cairn("object", "get", "-a", case.user.account, case.bucket, "o", "-") == b"data"
    assert [row["name"] for row in store.rows("account", "list") if row["suspended"]] == [cases[1].name]
    assert ConsoleSession(store, None, "").get("access").text.count("suspended</strong>") == 2
    assert is_allowed(stranger.s3.list_buckets)
    for case in cases:
        store.cairn(case.noun, "set", case.name, "--enable")

    def only_lasting_ways_work():
        assert [working(case.ways) for case in cases] == [set(case.lasting) for case in cases]
    eventually(only_lasting_ways_work)


def test_only_an_operator_lifts_a_suspension(store):
    admin = new_user(store)
    store.cairn("iam", "user", "set", admin.name, "--attach", "IAMFullAccess")
    name = f"{admin.account}:leaver"
    password = private_file(store, "a long password")
    declared = private_file(store, f'[account.{admin.account}.user.leaver]\nbase_role = "member"\n'
                                   f'password = {{ file = "{password}" }}\n')
    store.cairn("apply", declared)
    store.cairn("user", "set", name, "--suspend")
    with raises_s3_error(409, "DeleteConflict"):
        service(admin, "iam").delete_user(UserName="leaver")
    service(admin, "iam").tag_user(UserName="leaver", Tags=[{"Key": "k", "Value": "v"}])
    assert b"new password" not in store.cairn("apply", declared)
    assert store.json("user", "show", name)["suspended"]
    assert b"last operator" in store.cairn("user", "set", "operator", "--disable", code=CONFLICT)
    store.cairn("account", "set", "misspelt", "--disable", code=NOT_FOUND)


def test_a_key_expires_with_its_sessions_and_urls(store):
    user = new_user(store)
    store.cairn("iam", "user", "set", user.name, "--attach", "IAMFullAccess")
    bucket = user.bucket()
    role = create_role(store, user.account, user)
    brief = user.with_new_key("--expires", "1h")
    sts = service(brief, "sts")
    given = sts.get_session_token()
    assert given["Credentials"]["Expiration"].timestamp() <= time.time() + 3600
    assumed = sts.assume_role(**role)
    for iam in (service(brief, "iam"), session(store, assumed, "iam")):
        with raises_s3_error(403, "AccessDenied"):
            iam.create_access_key(UserName=user.name.partition(":")[2])
    for change in (["set", "--expires", "2h"], ["set", "--no-expiry"], ["delete"]):
        run_as(user, "key", *change, brief.access_key, code=DENIED)
    link = brief.s3.generate_presigned_url("list_objects", {"Bucket": bucket}, 7200)
    ways = {
        "key": lambda: is_allowed(brief.s3.list_buckets),
        "presigned": lambda: is_served(requests.get(link)),
        "session": lambda: is_allowed(session(store, given).list_buckets),
        "role": lambda: is_allowed(session(store, assumed).list_buckets),
    }
    assert working(ways) == set(ways)
    run_as(user, "key", "set", brief.access_key, "--expires", "2s")
    time.sleep(DELAY_SECONDS)
    assert working(ways) == set()
    assert [row["access_key"] for row in store.rows("key", "list", user.name) if row["expired"]] == [brief.access_key]
    assert is_allowed(user.s3.list_buckets)


def test_a_session_has_the_denies_and_limits_of_its_user(store):
    owner = new_user(store)
    bucket = owner.bucket()
    users = [new_user(store, "member", owner.account) for _ in range(4)]
    denied, named, slow_key, slow_user = users
    sessions = [session(store, service(user, "sts").assume_role(**create_role(store, owner.account, user)))
                for user in users]
    at_home = policy("Deny", "s3:PutObject", NotResource=f"arn:aws:s3:::{bucket}/${{aws:username}}/*")
    store.cairn("iam", "policy", "put", f"{owner.account}:home", "-", input=at_home.encode())
    store.cairn("iam", "user", "set", denied.name, "--attach", "home")
    principal = {"AWS": f"arn:aws:iam::{named.name.replace(':', ':user/')}"}
    owner.s3.put_bucket_policy(Bucket=bucket, Policy=policy(
        "Deny", "s3:PutObject", Principal=principal, Resource=f"arn:aws:s3:::{bucket}/*"))
    store.cairn("iam", "limit", slow_key.name, "--key", slow_key.access_key, "--requests", "1")
    store.cairn("iam", "limit", slow_user.name, "--requests", "1")

    def all_bind():
        for s3 in sessions[:2]:
            assert not is_allowed(s3.put_object, Bucket=bucket, Key="elsewhere")
        for s3 in sessions[2:]:
            link = s3.generate_presigned_url("list_buckets")
            assert 503 in [requests.get(link).status_code for _ in range(5)]
    eventually(all_bind, 15)
    sessions[0].put_object(Bucket=bucket, Key=denied.name.partition(":")[2] + "/o")


CREATIONS = {
    "command": lambda user, name: run_as(user, "bucket", "create", name),
    "locked": lambda user, name: run_as(user, "bucket", "create", name, "--lock"),
    "first put": lambda user, name: run_as(user, "object", "put", "--create-bucket", name, "o", "-"),
    "snapshot": lambda user, name: run_as(user, "bucket", "snapshot", user.bucket(), name),
    "swift": lambda user, name: user.swift.put_container(name),
    "console": lambda user, name: ConsoleSession(user.store, user.name, name, user.password).post(
        "files", {"container": name}, params={"account": user.account, "container": None}),
}


@pytest.mark.parametrize("way", CREATIONS)
def test_every_api_reserves_the_name_of_a_bucket(main, other, way):
    name = unique("bucket")
    CREATIONS[way](main, name)
    with raises_s3_error(409, "BucketAlreadyExists"):
        other.s3.create_bucket(Bucket=name)


def test_a_name_is_free_only_when_no_account_has_such_a_bucket(store, main, other):
    third = new_user(store)
    name = main.bucket()
    other.swift.put_container(name)
    main.swift.delete_container(name)
    with raises_s3_error(409, "BucketAlreadyExists"):
        third.s3.create_bucket(Bucket=name)
    # The other account has not queued for the name.
    main.s3.create_bucket(Bucket=name)
    main.s3.delete_bucket(Bucket=name)
    main.s3.create_bucket(Bucket=name)
    for user in (other, main):
        run_as(user, "bucket", "delete", name)
    third.s3.create_bucket(Bucket=name)


def test_a_user_keeps_no_key_id_from_the_operator(store):
    member = new_user(store, "member")
    secret = private_file(store, "the operator's secret")

    def create(key_id, **more):
        return run_as(member, "key", "create", member.name, "--access-key", key_id, "--secret-key", "0123456789",
                      **more)

    def declare(key_id, **more):
        text = f'[account.shop.user.loki]\nbase_role = "writer"\nkeys.{key_id}.secret = {{ file = "{secret}" }}\n'
        return store.cairn("apply", private_file(store, text), **more)

    create("WANTED")
    assert member.name.encode() in declare("WANTED")
    assert [row["access_key"] for row in store.rows("key", "list", "shop:loki")] == ["WANTED"]
    store.cairn("key", "delete", "WANTED")
    assert b"deleted access key" in create("WANTED", code=CONFLICT)
    # An operator's own key is never taken from its user.
    declare(member.access_key, code=2)
    assert is_allowed(service(member, "sts").get_caller_identity)


def test_an_account_is_deleted_after_its_identities(store, issuer):
    user = new_user(store, "writer")
    account = user.account
    store.cairn("account", "set", account, "--quota", "1KiB")
    store.cairn("iam", "role", "create", f"{account}:web", "--issuer", issuer.url, "--claim", "sub=ann",
                "--audience", "cairn")
    store.cairn("iam", "group", "create", f"{account}:staff")
    store.cairn("bucket", "create", "-a", account, "Unlisted")
    store.cairn("account", "set", account, "--disable")
    store.cairn("account", "flush", account)
    for obstacle, remedy in [
        (user.name, ["user", "delete", user.name]),
        ("role", ["iam", "role", "delete", f"{account}:web"]),
        ("group", ["iam", "group", "delete", f"{account}:staff"]),
        ("suspended", ["account", "set", account, "--enable"]),
        ("does not list", ["bucket", "delete", "-a", account, "Unlisted"]),
    ]:
        assert obstacle.encode() in store.cairn("account", "delete", account, code=CONFLICT)
        store.cairn(*remedy)
    store.cairn("account", "delete", account)
    heir = new_user(store, account=account)
    store.cairn("iam", "user", "set", heir.name, "--attach", "IAMFullAccess")
    assert service(heir, "iam").list_open_id_connect_providers()["OpenIDConnectProviderList"] == []


def test_the_users_of_a_deleted_account_do_not_reach_its_successor(store):
    user = new_user(store)
    account = user.account
    store.cairn("account", "create", account)
    role = create_role(store, account, user)["RoleArn"].rpartition("/")[2]
    assert b"iam role delete" in store.cairn("account", "delete", account, code=CONFLICT)
    store.cairn("iam", "role", "delete", f"{account}:{role}")
    assert user.send("GET", "/").status == 200
    store.cairn("account", "delete", account)
    bucket = new_user(store, account=account).bucket()

    def is_rejected():
        assert user.send("GET", f"/{bucket}").status == 403

    eventually(is_rejected)


def test_the_successor_of_a_deleted_account_inherits_its_grants_only_on_request(store):
    owner, first = new_user(store), new_user(store)
    account = first.account
    store.cairn("account", "create", account)
    by_policy, by_acl = owner.bucket(), owner.bucket()
    owner.s3.put_bucket_policy(Bucket=by_policy, Policy=policy(
        "Allow", "s3:ListBucket", Principal={"AWS": account}, Resource=f"arn:aws:s3:::{by_policy}"))
    owner.s3.put_object(Bucket=by_acl, Key="o", GrantRead=f"id={account}")
    owner.swift.post_container(by_acl, {"X-Container-Read": account})
    role = create_role(store, owner.account, first)
    store.cairn("user", "delete", first.name)
    store.cairn("account", "delete", account)

    del store.users[first.name]
    heir = store.user(first.name)
    own, token = heir.bucket(), {"X-Auth-Token": heir.swift.get_auth()[1]}
    foreign = {
        "policy": lambda: is_allowed(heir.s3.list_objects_v2, Bucket=by_policy),
        "object ACL": lambda: is_allowed(heir.s3.get_object, Bucket=by_acl, Key="o"),
        "Swift ACL": lambda: is_served(requests.get(f"{owner.swift.url}/{by_acl}/o", headers=token)),
        "role": lambda: is_allowed(service(heir, "sts").assume_role, **role),
        "webhooks": lambda: is_allowed(heir.s3.put_bucket_notification_configuration, Bucket=own,
                                       NotificationConfiguration={}),
    }
    assert working(foreign) == set()
    run_as(heir, "replication", "start", own, "--to", "partner/bucket", code=DENIED)

    heir.swift.put_object(own, "o", b"1")
    assert run_as(heir, "object", "get", own, "o", "-") == b"1"
    sts = service(heir, "sts")
    for arguments in create_role(store, account, heir), {"RoleArn": "arn:xxx:xxx:xxx:xxxx", "RoleSessionName": "job"}:
        assert session(store, sts.assume_role(**arguments)).list_objects_v2(Bucket=own)["KeyCount"] == 1

    def has_inherited():
        assert working(foreign) == set(foreign)

    store.cairn("account", "set", account, "--inherit-grants")
    eventually(has_inherited)


def test_an_account_that_has_only_users_can_be_deleted_with_its_grants(store):
    owner, first = new_user(store), new_user(store)
    bucket = owner.bucket()
    owner.s3.put_object(Bucket=bucket, Key="o", GrantRead=f"id={first.account}")
    assert is_allowed(first.s3.get_object, Bucket=bucket, Key="o")
    store.cairn("account", "delete", first.account)
    store.cairn("account", "delete", first.account, code=5)
    heir = new_user(store, account=first.account)
    assert not is_allowed(heir.s3.get_object, Bucket=bucket, Key="o")
    store.cairn("account", "delete", heir.account)

    def is_suspended():
        assert heir.send("GET", "/").status == 403

    eventually(is_suspended)


def test_a_new_ttl_does_not_publish_a_container_that_is_made_private_meanwhile(store):
    admin = new_user(store)
    url = f"{store.ready['cdn']}/v1/AUTH_{admin.account}/{admin.bucket()}"
    token = {"X-Auth-Token": admin.swift.get_auth()[1]}

    def post(headers):
        return requests.post(url, headers=token | headers).status_code

    with ThreadPoolExecutor(2) as pool:
        for _ in range(20):
            assert requests.put(url, headers=token).ok
            assert list(pool.map(post, [{"X-TTL": "60"}, {"X-CDN-Enabled": "False"}])) == [202, 202]
            settings = requests.head(url, headers=token).headers
            assert (settings["X-CDN-Enabled"], settings["X-TTL"]) == ("False", "60")


def test_a_remaining_user_keeps_the_quota_of_its_account(store):
    writer = new_user(store, "writer")
    store.cairn("account", "set", writer.account, "--quota", "1KiB")
    assert writer.name.encode() in store.cairn("account", "delete", writer.account, code=CONFLICT)
    assert writer.send("PUT", f"/{writer.bucket()}/large", bytes(1_000_000)).status >= 400
