"""The users for the IAM tests of ceph/s3-tests."""

from configparser import RawConfigParser

from support.store import Store


def sign_in(store: Store, settings: RawConfigParser, section: str, name: str, role: str = "admin",
            manages_iam: bool = False) -> None:
    """Makes a section of the configuration stand for the user `account:name`."""
    user = store.user(name, role)
    if manages_iam:
        store.cairn("iam", "user", "set", name, "--attach", "IAMFullAccess")
    # The tests take a root's ID for that of its account, and other IDs for user names.
    user_id = user.account if section.endswith("root") else name.partition(":")[2]
    settings[section].update(access_key=user.access_key, secret_key=user.secret_key, user_id=user_id)


def configure(store: Store, settings: RawConfigParser) -> None:
    sign_in(store, settings, "iam", "main:admin", manages_iam=True)
    sign_in(store, settings, "s3 alt", "main:alt")
    # One test expects an account's number as the owner in an ACL, which shows the account's name.
    sign_in(store, settings, "iam root", "111111111111:root", manages_iam=True)
    sign_in(store, settings, "iam alt root", "222222222222:root", manages_iam=True)
