"""The last use of access keys."""

import time

from support.data import unique
from support.iam import client, denied, manager, new_user, policy
from support.store import Store, User, raises_s3_error
from support.waiting import wait_until


def last_used(user):
    [key] = [key for key in user.store.rows("key", "list", user.name) if key["access_key"] == user.access_key]
    return key["last_used"]


def test_a_valid_signature_is_a_use(store):
    admin = manager(store, f"{unique('uses')}:admin")
    mistyped = admin.with_new_key()
    mistyped.secret_key = "not-the-secret"
    disabled = admin.with_new_key()
    store.cairn("key", "set", disabled.access_key, "--disable")
    restricted = admin.with_new_key(policy=policy("s3:GetObject"))
    began = int(time.time())
    for user in (mistyped, disabled, restricted):
        assert user.send("PUT", f"/{unique('bucket')}").status == 403
    iam = client(admin)

    def recorded():
        response = iam.get_access_key_last_used(AccessKeyId=restricted.access_key)
        assert response["UserName"] == "admin"
        return response["AccessKeyLastUsed"].get("LastUsedDate")

    used = wait_until("the use is recorded", recorded, pause=0.2)
    assert began <= used.timestamp() == last_used(restricted) <= time.time()
    assert last_used(mistyped) is last_used(disabled) is None
    assert b"not recorded" in store.cairn("key", "list", admin.name)


def test_a_session_uses_its_key_and_a_stopping_server_reports_that():
    with Store() as store:
        user = store.user()
        keys = client(user, "sts").get_session_token()["Credentials"]
        # The crash loses the use that requested the session.
        store.daemon.kill()
        store.start()
        session = User(store, "", None, keys["AccessKeyId"], keys["SecretAccessKey"])
        client(session, "sts", keys["SessionToken"]).get_caller_identity()
        store.stop()
        store.start()
        assert last_used(user)


def test_the_keys_of_others_look_missing(store, other):
    admin = manager(store, f"{unique('uses')}:admin")
    iam = client(admin)
    for key in (other.access_key, "CKMISSING000000000000"):
        with raises_s3_error(404, "NoSuchEntity"):
            iam.get_access_key_last_used(AccessKeyId=key)

    user = new_user(store, iam, "ann")
    own = policy("iam:GetAccessKeyLastUsed", iam.get_user(UserName="ann")["User"]["Arn"])
    iam.put_user_policy(UserName="ann", PolicyName="own", PolicyDocument=own)
    ask = client(user).get_access_key_last_used
    assert ask(AccessKeyId=user.access_key)["UserName"] == "ann"
    assert denied(ask, AccessKeyId=admin.access_key) == denied(ask, AccessKeyId="CKMISSING000000000000")
