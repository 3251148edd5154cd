"""Grants to accounts that an earlier release has deleted. Whoever gets such a name next must not inherit them."""

from s3_store import ask, client, key_pair, policy

from support.server import Server
from support.waiting import expect, wait_until

# Each is named in another kind of grant.
DELETED = ["bypolicy", "bybucket", "byobject", "bycondition"]
# Never had a user. An upgrade to the feature level 13 cannot tell it from a deleted account.
EMPTIED = "emptied"


def create_admin(server: Server, account: str) -> str:
    user = f"{account}:admin"
    access_key, secret_key = key_pair(user)
    server.cli("account", "create", account)
    server.cli("user", "create", user, "--role", "admin", "--key", f"key of {user}")
    server.cli("key", "create", user, "--access-key", access_key, "--secret-key", secret_key)
    return user


def fill(server: Server) -> None:
    s3 = client(server, create_admin(server, "grantor"))
    for account in [*DELETED, EMPTIED]:
        server.cli("account", "create", account)
    # Up to 0.5, an account could have users and no record.
    if server.run("user", "create", "stays:first", "--role", "reader").returncode:
        server.cli("user", "create", "stays:first", "--role", "reader", "--create-account")
    s3.create_bucket(Bucket="shared", GrantRead=f"id=bybucket, id={EMPTIED}, id=stays")
    listing = policy(Action="s3:ListBucket", Principal={"AWS": "bypolicy"}, Resource="arn:aws:s3:::shared")
    s3.put_bucket_policy(Bucket="shared", Policy=listing)
    s3.create_bucket(Bucket="tested")
    condition = {"StringEquals": {"aws:PrincipalAccount": "bycondition"}}
    listing = policy(Action="s3:ListBucket", Principal="*", Resource="arn:aws:s3:::tested", Condition=condition)
    s3.put_bucket_policy(Bucket="tested", Policy=listing)
    s3.put_object(Bucket="shared", Key="last", GrantRead="id=byobject")
    for account in DELETED:
        server.cli("account", "delete", account)


def may_read(server: Server, account: str) -> bool:
    s3 = client(server, f"{account}:admin")
    answers = [ask(s3.list_objects_v2, Bucket=bucket, Prefix="last") for bucket in ("shared", "tested")]
    answers.append(ask(s3.get_object, Bucket="shared", Key="last"))
    expect(all(it == "AccessDenied" or isinstance(it, dict) for it in answers), f"{account} gets {answers}")
    return answers != ["AccessDenied"] * 3


def check(server: Server, old_level: int) -> None:
    """`old_level` is the feature level at which the store was filled.

    In the archive of 0.3, more objects precede the one with the grant than a conversion reads at once.
    """
    listed = {row["name"] for row in server.cli("account", "list")}
    expect("stays" in listed and listed.isdisjoint(DELETED), f"the accounts are {listed}")
    suspended = [*DELETED, EMPTIED] if old_level < 13 else DELETED
    for account in [*DELETED, EMPTIED, "stays"]:
        create_admin(server, account)
        expect(may_read(server, account) == (account not in suspended), f"the grants of {account} are wrong")
    for account in suspended:
        server.cli("account", "set", account, "--inherit-grants")
    wait_until("--inherit-grants takes effect", lambda: all(may_read(server, it) for it in suspended), pause=0.5)
