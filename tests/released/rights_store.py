#!/usr/bin/env python3
"""Does this release open what feature level 12 added: IAM, KMS keys, goals, re-encoded objects, replicas? Needs boto3.

    tests/released/rights_store.py check BINARY ARCHIVE   opens a copy with BINARY, twice, and compares: every answer
                                                          in the archive must still be given; there may be more
    tests/released/rights_store.py make BINARY ARCHIVE    fills a new store, kills its server, and packs the store with
                                                          its answers

Both start `cairn server` on free ports of 127.0.0.1 and stop it.
"""

import os
import sys
import tempfile
from collections.abc import Callable
from typing import Any

import s3_store
from s3_store import SMALLEST_PART, ask, client, key_pair, policy, upload_parts
from store import Answers, content

from support.server import Server
from support.waiting import Failed, wait_until

USERS = {"acme:admin": "admin", "acme:reader": "member", "acme:denied": "admin", "acme:mirror": "admin"}

# Encrypted objects do not compress, so they are short. With this limit, the longest still get chunks of their own.
SMALL_BYTES = 4096
SIZES = (0, 300, 9000)
CIPHERS: dict[str, dict[str, str]] = {
    "clear": {},
    "s3": {"ServerSideEncryption": "AES256"},
    "kms": {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "payroll"},
}


def create_identities(server: Server) -> None:
    server.cli("account", "create", *sorted({user.partition(":")[0] for user in USERS if ":" in user}))
    for user, role in USERS.items():
        server.cli("user", "create", user, "--role", role, "--key", f"key of {user}")
        access_key, secret_key = key_pair(user)
        server.cli("key", "create", user, "--access-key", access_key, "--secret-key", secret_key)
    server.cli("iam", "user", "set", "acme:admin", "--attach", "IAMFullAccess")
    iam = client(server, "acme:admin", "iam")
    created = iam.create_policy(PolicyName="read", PolicyDocument=policy(Action="s3:ListBucket", Resource="*"))
    arn = created["Policy"]["Arn"]
    read = policy(Action="s3:GetObject", Resource="*")
    iam.create_policy_version(PolicyArn=arn, SetAsDefault=True, PolicyDocument=read)
    iam.create_group(GroupName="readers")
    iam.attach_group_policy(GroupName="readers", PolicyArn=arn)
    iam.add_user_to_group(GroupName="readers", UserName="reader")
    iam.tag_user(UserName="reader", Tags=[{"Key": "team", "Value": "blue"}])
    no_key = policy(Effect="Deny", Action="kms:Decrypt", Resource="*")
    iam.put_user_policy(UserName="denied", PolicyName="no-key", PolicyDocument=no_key)
    trust = policy(Action="sts:AssumeRole", Principal={"AWS": "arn:aws:iam::acme:user/reader"})
    iam.create_role(RoleName="deploy", AssumeRolePolicyDocument=trust)
    iam.attach_role_policy(RoleName="deploy", PolicyArn=arn)


def put_objects(s3: Any, turn: str) -> None:
    for name, cipher in CIPHERS.items():
        for size in SIZES:
            s3.put_object(Bucket="mixed", Key=f"{name}/{size}", Body=content(turn + name, size), **cipher)


def fill_and_reencode(server: Server) -> None:
    create_identities(server)
    server.cli("kms", "create", "acme:payroll")
    s3 = client(server, "acme:admin")
    for bucket in ("mixed", "replica"):
        s3.create_bucket(Bucket=bucket)
    s3.put_bucket_versioning(Bucket="mixed", VersioningConfiguration={"Status": "Enabled"})
    put_objects(s3, "before")
    upload_parts(s3, "mixed", "parts", (SMALLEST_PART, 1000))
    upload_parts(s3, "mixed", "open", (9000,), complete=False)
    s3.delete_object(Bucket="mixed", Key="clear/0")
    server.cli("kms", "rotate", "acme:payroll")
    locate = ("object", "locate", "mixed", "kms/300", "--account", "acme")
    wait_until("a small object is packed", lambda: server.cli(*locate)["chunks"], pause=0.5)
    server.cli("redundancy", "set", "--disk-failures", "3", "--force", "--yes")
    server.cli("redundancy", "show", "--wait", "5m")
    server.cli("replication", "accept", "replica", "--account", "acme", "--user", "mirror")


def look(server: Server) -> Answers:
    iam = client(server, "acme:admin", "iam")
    s3 = client(server, "acme:admin")
    seen = {call: ask(getattr(iam, call)) for call in ("list_users", "list_groups", "list_roles")}
    seen["policies"] = ask(iam.list_policies, Scope="Local")
    seen["policy versions"] = ask(iam.list_policy_versions, PolicyArn=seen["policies"]["Policies"][0]["Arn"])
    seen["group"] = ask(iam.get_group, GroupName="readers")
    seen["inline"] = ask(iam.get_user_policy, UserName="denied", PolicyName="no-key")
    seen["tags"] = ask(iam.list_user_tags, UserName="reader")
    seen["kms"] = server.cli("kms", "list")
    seen["storage policies"] = server.cli("policy", "list")
    seen["uploads"] = ask(s3.list_multipart_uploads, Bucket="mixed")
    seen["write to the replica"] = ask(s3.put_object, Bucket="replica", Key="x", Body="x")
    seen["versions"] = ask(s3.list_object_versions, Bucket="mixed")
    for version in seen["versions"]["Versions"]:
        at = {"Bucket": "mixed", "Key": version["Key"], "VersionId": version["VersionId"]}
        answers = [ask(s3.get_object, **at), ask(s3.get_object, **at, Range="bytes=-7")]
        seen["get {Key} {VersionId}".format(**at)] = answers
    for user in ("acme:reader", "acme:denied"):
        for key in ("s3/9000", "kms/9000"):
            seen[f"{user} {key}"] = ask(client(server, user).get_object, Bucket="mixed", Key=key)
        sts = client(server, user, "sts")
        session = ask(sts.assume_role, RoleArn="arn:aws:iam::acme:role/deploy", RoleSessionName="job")
        seen[f"{user} assumes"] = session if isinstance(session, str) else session["AssumedRoleUser"]["Arn"]
    return seen


def make(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        data, small = f"{scratch}/store", f"--small-bytes={SMALL_BYTES}"
        with Server(binary, data, small, "--pack-after=1s", "--partitions=2") as server:
            fill_and_reencode(server)
        # A new gateway knows the rotated key at once.
        with Server(binary, data, small) as server:
            put_objects(client(server, "acme:admin"), "after")
            server.daemon.kill()
        s3_store.pack_with_answers(binary, archive, data, look)


def check(binary: str, archive: str) -> None:
    s3_store.check(binary, archive, look)


if __name__ == "__main__":
    verbs: dict[str, Callable[[str, str], None]] = {"make": make, "check": check}
    if len(sys.argv) != 4 or sys.argv[1] not in verbs:
        sys.exit(__doc__)
    try:
        verbs[sys.argv[1]](os.path.abspath(sys.argv[2]), sys.argv[3])
    except Failed as failure:
        sys.exit(str(failure))
