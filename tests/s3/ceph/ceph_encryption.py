"""The KMS keys that ceph's tests of encryption expect."""

import configparser

from support.store import Store


def configure(store: Store, settings: configparser.RawConfigParser) -> None:
    for setting, name in (("kms_keyid", "testkey-1"), ("kms_keyid2", "testkey-2")):
        store.cairn("kms", "create", f"main:{name}")
        settings["s3 main"][setting] = name
